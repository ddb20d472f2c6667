//! Sets up the laboratory: controllers on FUSE disks, three private networks and a VM on each host.
//! Half of the VMs only answer.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use asterism_api::v1::{Consistency, GetSettingsRequest, ListHostsRequest};
use asterism_lab::{BridgeRef, Cidr, HostName, Lab, LabError, Result, SITE_BRIDGE, VmSpec};
use asterism_model::HostId;

use super::{
    Options, addresses, client_pool::ClientPool, disk::Disk, firewall, nemesis, record::Record,
    traffic::Site, world::World,
};
use crate::sim::Rng;

/// The network that spans all pools, with a VM on each host.
pub(super) const MAIN: &str = "blue";
/// A second network with the same addresses, to check isolation.
pub(super) const OTHER: &str = "red";
/// A third one, which always has shared tunnels and is never changed. The others may share them.
pub(super) const BYSTANDER: &str = "teal";
/// The networks that have VMs.
pub(super) const NETWORKS: [&str; 3] = [MAIN, OTHER, BYSTANDER];
/// Its VLAN, if it shares the tunnels of a network with a gateway.
const BYSTANDER_TAG: u16 = 130;
/// Number of VMs in the second and third network; enough to detect a leak.
const OTHER_VMS: usize = 2;
/// Number of spare controllers, if the laboratory has room.
const SPARES: u8 = 3;
const CONTROLLERS_MAX: u8 = 9;
const TIMEOUT: Duration = Duration::from_secs(10);
/// The directory of a controller's leadership recordings.
pub(super) const RECORDS: &str = "leaderships";
/// Frequent snapshots keep logs short, so a returning controller needs a snapshot. Leaders record their
/// decisions for replay.
const SETTINGS: &str = "\n[raft]\nsnapshot_every = 100\n\n[record]\ndir = \"leaderships\"\n";

pub(super) fn build(options: &Options) -> Result<World> {
    let all = (options.nodes + SPARES).min(CONTROLLERS_MAX);
    let mut lab = Lab::builder()
        .pools(options.pools)
        .xapi_pools(options.xapi_pools)
        .hosts(options.hosts)
        .controllers(all)
        .controller_settings(SETTINGS)
        .leave_controllers_stopped()
        .build()?;
    let disks = mount_disks(&mut lab, all)?;
    (1..=all).try_for_each(|node| nemesis::prepare_clock(&mut lab, node))?;
    nemesis::prepare_sites(&mut lab, options, all)?;
    let members: Vec<u8> = (1..=options.nodes).collect();
    for node in &members {
        lab.controller_mut(*node)?.start()?;
    }
    lab.bootstrap_cluster_of(&members)?;
    let main = if is_main_shared(options) { "shared" } else { "own" };
    let attachment = |pool| {
        let preferred = preferred_host(options).filter(|host| host.pool == pool);
        let preference = preferred.map(|host| format!(",prefer={}", host.host_name())).unwrap_or_default();
        format!("--pool {}{preference}", lab.attachment(pool))
    };
    let pools = Vec::from_iter((1..=options.pools).map(attachment)).join(" ");
    for (network, tunnels) in [(MAIN, main), (OTHER, "own"), (BYSTANDER, "shared")] {
        // This MTU fits both kinds of tunnels.
        lab.ctl(&format!("network create {network} {pools} --tunnels {tunnels} --mtu 1446 --wait verified"))?;
    }
    if let Some(pool) = nemesis::gateway_pool(options) {
        add_gateways(&mut lab, pool, is_main_shared(options))?;
    }
    addresses::prepare(&lab, options)?;
    add_vms(&mut lab)?;
    lab.silence_half_of_the_vms()?;
    firewall::prepare(&mut lab, options)?;
    let client_pool = ClientPool::of(&lab, (1..=all).collect())?;
    let budget = setting(&client_pool)?;
    let host_ids = host_ids(&client_pool)?;
    Ok(World::new(lab, disks, client_pool, Arc::new(Record::new(budget)), options.clone(), host_ids))
}

/// The pools, hosts and network that operators work on.
pub(super) fn site(lab: &Lab, options: &Options) -> Site {
    let pools: BTreeSet<u8> = lab.hosts().map(|host| host.name().pool).collect();
    let attachments = pools.into_iter().map(|pool| lab.attachment(pool));
    let transport =
        |text: String| text.split_once(':').map(|(pool, name)| (pool.to_owned(), name.to_owned()));
    Site {
        transports: attachments.filter_map(transport).collect(),
        hosts: lab.host_names(),
        network: MAIN.into(),
        preferred: preferred_host(options),
    }
}

/// The host that all networks with VMs prefer, in four of seven runs. No operator can move its pool's center.
pub(super) fn preferred_host(options: &Options) -> Option<HostName> {
    let mut rng = Rng::of(options.seed, "preferred host");
    let mut up_to = |count: u8| u8::try_from(rng.between(1, count.into())).unwrap_or(1);
    (options.seed % 7).is_multiple_of(2).then(|| HostName::new(up_to(options.pools), up_to(options.hosts)))
}

/// In two thirds of the runs without a gateway, and in half of those with one in a static pool.
pub(super) fn is_main_shared(options: &Options) -> bool {
    match nemesis::gateway_pool(options) {
        None => !options.seed.is_multiple_of(3),
        Some(pool) => pool > options.xapi_pools && options.seed % 4 == 3,
    }
}

fn mount_disks(lab: &mut Lab, controllers: u8) -> Result<BTreeMap<u8, Disk>> {
    if Disk::available().is_err() {
        return Ok(BTreeMap::new());
    }
    let mount = |node: u8| {
        let dir = lab.controller_mut(node)?.data_dir();
        let disk = Disk::mount(&dir);
        Ok((
            node,
            disk.map_err(|source| LabError::io(format!("mounting a disk on {}", dir.display()), source))?,
        ))
    };
    (1..=controllers).map(mount).collect()
}

fn add_gateways(lab: &mut Lab, pool: u8, is_shared: bool) -> Result<()> {
    let cidr = Cidr::new([172, 16, 254, 1].into(), 16);
    let mut gateways = vec![(MAIN, lab.add_vlan(pool, MAIN, cidr)?)];
    if is_shared {
        lab.add_site_machine("workshop", BYSTANDER_TAG, BYSTANDER, cidr)?;
        gateways.push((BYSTANDER, format!("p{pool}:{SITE_BRIDGE},vlan={BYSTANDER_TAG}")));
    }
    gateways.iter().try_for_each(|(network, gateway)| lab.add_gateway(network, gateway))
}

fn add_vms(lab: &mut Lab) -> Result<()> {
    let hosts = lab.host_names();
    for (network, count) in [(MAIN, hosts.len()), (OTHER, OTHER_VMS), (BYSTANDER, OTHER_VMS)] {
        let bridge = BridgeRef::OfNetwork(lab.network(network)?.id);
        // From both ends of the list, so that the other network's VMs are of several pools, too.
        let ends = hosts.iter().step_by((hosts.len() / count).max(1)).take(count);
        lab.add_vms(ends.map(|host| VmSpec::new(network, bridge.clone(), *host)))?;
    }
    Ok(())
}

fn host_ids(client_pool: &ClientPool) -> Result<BTreeMap<HostId, HostName>> {
    let request = ListHostsRequest { consistency: Consistency::Linearizable.into(), pool: None, host: None };
    let answer = client_pool.ask(None, request, TIMEOUT);
    let answer =
        answer.map_err(|failure| LabError::Invalid { what: format!("listing the hosts: {failure}") })?;
    answer.hosts.into_iter().map(|host| Ok((HostId(host.id), host.name.parse()?))).collect()
}

/// The initial value of the setting that operators change.
fn setting(client_pool: &ClientPool) -> Result<u64> {
    let request = GetSettingsRequest { consistency: Consistency::Linearizable.into() };
    let answer = client_pool.ask(None, request, TIMEOUT);
    let answer =
        answer.map_err(|failure| LabError::Invalid { what: format!("reading the settings: {failure}") })?;
    Ok(answer.settings.unwrap_or_default().bfd_budget.into())
}
