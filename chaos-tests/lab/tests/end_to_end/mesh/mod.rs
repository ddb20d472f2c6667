//! Mesh networks, and conversions between stars and a mesh.

mod conversion;
mod operation;

use std::collections::BTreeSet;

use asterism_lab::scenario::{Broadcasters, Received};
use asterism_lab::{HostName, Lab, Result, wait};

use crate::end_to_end::stage::{self, PATIENCE};

const NETWORK: &str = "blue";
const VNI: &str = "77";

/// Creates the network over two pools, with a VM on each host.
fn create(lab: &mut Lab, options: &str) -> Result<()> {
    let pools = format!("--pool {} --pool {}", lab.attachment(1), lab.attachment(2));
    lab.ctl(&format!("network create {NETWORK} {pools} --vni {VNI} {options} --wait verified"))?;
    stage::add_vms(lab, NETWORK, &lab.host_names())
}

fn vm_on(host: HostName) -> String {
    format!("{NETWORK}-{}", host.flat())
}

fn count_tunnels(lab: &Lab, host: HostName, condition: &str) -> Result<usize> {
    let find = format!("--bare --columns=name find Interface type=vxlan options:remote_ip!=flow {condition}");
    Ok(lab.host(host)?.vsctl().run(&find)?.split_whitespace().count())
}

pub(super) fn wait_for(what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    wait::until(what, PATIENCE, || condition()?.then_some(()).ok_or_else(|| "not yet".to_owned()))
}

fn assert_full_mesh(lab: &Lab) -> Result<()> {
    let network = lab.network(NETWORK)?;
    assert_eq!(network.root, None);
    for (host, rows) in lab.rows()? {
        let peers = lab.host_names().into_iter().filter(|peer| *peer != host);
        assert_eq!(
            rows.tunnels(network.id),
            peers.map(HostName::transport).collect::<BTreeSet<_>>(),
            "{host}"
        );
    }
    Ok(())
}

/// Waits until a new broadcast of each VM has reached its whole network. Returns the counts since the start.
pub(super) fn count_broadcasts(broadcasters: &Broadcasters) -> Result<Received> {
    let first = broadcasters.tally().calls();
    wait_for("a broadcast of each VM reaches all others", || {
        let tally = broadcasters.tally();
        let missing = |from| {
            let received = tally.since(from, |_| true);
            received.expected - received.heard
        };
        Ok((first..tally.calls()).any(|round| missing(round) == missing(round + 1)))
    })?;
    Ok(broadcasters.tally().since(0, |_| true))
}
