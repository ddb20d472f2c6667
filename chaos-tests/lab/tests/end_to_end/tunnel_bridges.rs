//! A network in use gets a firewall and loses it: a short pause, no loop, no election, and nothing is left.

use std::time::Duration;

use asterism_lab::{Host, Lab, Result, Underlay, probe::Probe, wait};

use super::stage::{self, CALM, PATIENCE, end_to_end};

pub(super) const ON: &str = "firewall set blue --mode enforce --default allow";
pub(super) const OFF: &str = "firewall set blue --mode off";
/// The manual states this limit.
const PAUSE: Duration = Duration::from_secs(3);

/// Runs a command under traffic.
pub(super) fn convert(lab: &Lab, probe: &Probe, command: &str) -> Result<()> {
    let (start, centers) = (probe.mark(), lab.star_centers("blue")?);
    lab.ctl(&format!("{command} --yes --wait verified"))?;
    probe.wait_until_calm(probe.mark(), CALM / 2, PATIENCE, |_| true)?;
    stage::assert_gaps_below(PAUSE, probe, start, |_| true)?;
    eprintln!("{command}: {}", probe.report(start));
    if !command.starts_with("firewall") || lab.star_centers("blue")? == centers {
        return Ok(());
    }
    Err(probe.failure(start, format!("`{command}` caused an election")))
}

/// Waits until each host's bridge has only its `NORMAL` flow, and no host has a row of a firewall.
pub(super) fn wait_until_clean(lab: &Lab, bridge: &str) -> Result<()> {
    lab.hosts().try_for_each(|host| {
        wait::until(format!("{} has no firewall", host.name()), PATIENCE, || {
            let others = "external_ids:asterism-network{!=}paths";
            let rows = host.vsctl().run(&format!("find bridge {others} -- find controller {others}"))?;
            let flows = flows(host, bridge)?;
            let is_left = ["asf", "asterism-firewall", "datapath-id", "OpenFlow", "service"]
                .iter()
                .any(|it| rows.contains(it));
            if flows.trim() == "priority=0 actions=NORMAL" && !is_left { Ok(()) } else { Err(flows + &rows) }
        })
    })
}

fn flows(host: &Host, bridge: &str) -> Result<String> {
    stage::shell(host, &format!("ovs-ofctl --no-stats dump-flows {bridge}")).run("dumping flows")
}

#[test]
fn a_firewall_comes_and_goes_under_traffic() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let probe = stage::probe(&lab)?;
        convert(&lab, &probe, ON)?;
        for host in lab.hosts() {
            let ports = host.vsctl().run("list-ports ast1")?;
            assert!(ports.lines().count() == 2 && ports.contains("am1-1"), "{ports}");
            assert_eq!(flows(host, "asf1")?.trim(), "priority=0 actions=NORMAL");
        }
        stage::assert_broadcasts_arrive_once(&lab)?;
        convert(&lab, &probe, OFF)?;
        wait_until_clean(&lab, "ast1")
    });
}

#[test]
fn a_firewall_stays_through_changes_of_the_tunnels_and_ends_with_its_network() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let probe = stage::probe(&lab)?;
        convert(&lab, &probe, &format!("{ON} --fail closed"))?;
        for command in [
            "network update blue --tunnels shared --mtu 1446",
            OFF,
            ON,
            "network update blue --tunnels own --mtu 1450",
            "network update blue --shape mesh",
        ] {
            convert(&lab, &probe, command)?;
        }
        for (host, edit) in lab.hosts().zip(["del-br asf1", "set-fail-mode asf1 secure", "del-port am1-1"]) {
            host.vsctl().run(edit)?;
        }
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::assert_broadcasts_arrive_once(&lab)?;

        // The VMs keep their bridges, which a firewall that fails closed would leave shut.
        convert(&lab, &probe, &format!("{ON} --fail open"))?;
        let late = lab.host_names()[0];
        lab.cut(late, Underlay::Management)?;
        lab.ctl("network delete blue --yes --wait committed")?;
        lab.restore(late, Underlay::Management)?;
        wait_until_clean(&lab, "ast1")
    });
}
