//! Tests each kind of pool difference, and that the resulting calls remove it.

use asterism_model::{HostId, ObservedAuthority, ObservedVm, PluginNetwork, PoolId, TunnelStatus, VmKind};
use asterism_testkit::pool::FakePool;
use expect_test::{Expect, expect};

use super::*;
use crate::{rows::pools::pool_target, testing::state};

mod firewall;
mod trust;
mod tunnels;

const POOL: &str = "
    xapi-pool x1
    inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2 c#3@10.0.0.3";

/// With one network, which has a VNI.
const CARRYING: &str = "
    network n x1:xenbr1
    adopt n1:vni=7:p1=h1:center=p1";

struct Fixture {
    state: NetworkState,
    pool: FakePool,
}

impl Fixture {
    fn of(script: &str) -> Self {
        let state = state(&format!("{POOL}{script}"));
        let xapi = state.pools()[&PoolId(1)].xapi().unwrap();
        let pool = FakePool::of(xapi.inventory.as_ref().unwrap());
        Self { state, pool }
    }

    /// The pool after all calls.
    fn settled(script: &str) -> Self {
        let mut fixture = Self::of(script);
        fixture.settle();
        fixture
    }

    /// The pool still has the network that the state has deleted.
    fn deleted() -> Self {
        Self { state: state(&format!("{POOL}{CARRYING}\ndelete n")), ..Self::settled(CARRYING) }
    }

    #[track_caller]
    fn assert_settled(&self) {
        assert_eq!(self.difference(), PoolDifference::default());
    }

    fn difference(&self) -> PoolDifference {
        let status = |_: HostId, _| Some(TunnelStatus { is_active: true, ..TunnelStatus::default() });
        let target = pool_target(&self.state, PoolId(1), status).unwrap();
        difference(&self.state, &target, &self.pool.shows)
    }

    /// Executes one call at a time until none is left.
    fn settle(&mut self) {
        for _ in 0..100 {
            let Some(call) = self.difference().calls.into_iter().next() else { return };
            assert_eq!(self.pool.call(&call), asterism_model::CallOutcome::Done, "{call}");
        }
        panic!("it never ends: {:?}", self.pool.done);
    }

    fn network(&mut self) -> &mut ObservedPoolNetwork {
        self.pool.shows.networks.values_mut().next().unwrap()
    }

    /// Checks the calls after an edit, and how many are needed until nothing differs.
    fn check(mut self, expected: Expect) {
        let found = self.difference();
        let before = self.pool.done.len();
        self.settle();
        let calls = found.calls.iter().map(|call| format!("{call}\n"));
        let obstacles = found.obstacles.iter().map(|obstacle| format!("! {obstacle}\n"));
        let count = format!("{} calls in all\n", self.pool.done.len() - before);
        expected.assert_eq(&calls.chain(obstacles).chain([count]).collect::<String>());
    }
}

#[test]
fn only_a_private_network_with_a_bridge_of_xapi_counts_as_imported() {
    let mut fixture = Fixture::settled(CARRYING);
    let mut inventory = fixture.state.pools()[&PoolId(1)].xapi().unwrap().inventory.clone().unwrap();
    let vlan = asterism_model::SiteNetwork { uuid: XapiUuid(9), label: "VLAN".into(), tags: [120].into() };
    inventory.networks.insert("xapi1".parse().unwrap(), vlan);
    let imported = |fixture: &Fixture| {
        crate::rows::pools::imports::imported(&fixture.state, PoolId(1), &inventory, &fixture.pool.shows)
            .len()
    };
    for (bridge, count) in [("ast1", 0), ("xenbr1", 0), ("xenapi", 0), ("xapi1", 0), ("xapi2", 1)] {
        fixture.network().bridge = bridge.into();
        assert_eq!(imported(&fixture), count, "{bridge}");
    }
    fixture.state = asterism_testkit::model::state_at(asterism_model::FeatureLevel::FLOOR, POOL);
    assert_eq!(imported(&fixture), 0, "an older controller could not read it");
}

#[test]
fn a_pool_that_carries_nothing_is_left_as_it_is() {
    Fixture::of("").assert_settled();
}

#[test]
fn a_network_is_made_with_all_that_it_needs() {
    let mut fixture = Fixture::of(CARRYING);
    fixture.settle();
    expect![[r#"
        install sdn-controller-ca.pem
        introduce an SDN controller
        create network n with bridge ast1
        create a tunnel on host 00000000-0000-0000-0000-000000000001
        set a tunnel's status on host 00000000-0000-0000-0000-000000000001
        create a tunnel on host 00000000-0000-0000-0000-000000000002
        set a tunnel's status on host 00000000-0000-0000-0000-000000000002"#]]
    .assert_eq(&fixture.pool.done.join("\n"));
    fixture.assert_settled();
}

#[test]
fn objects_that_the_pool_forgot_are_made_again() {
    let mut fixture = Fixture::settled(CARRYING);
    fixture.network().tunnels.remove(&XapiUuid(2));
    fixture.pool.shows.controllers.clear();
    fixture.check(expect![[r#"
        introduce an SDN controller
        create a tunnel on host 00000000-0000-0000-0000-000000000002
        3 calls in all
    "#]]);
}

#[test]
fn a_rebooted_host_is_plugged_once_it_is_enabled() {
    let mut fixture = Fixture::settled(CARRYING);
    fixture.network().tunnels.get_mut(&XapiUuid(1)).unwrap().is_attached = false;
    let host = fixture.pool.shows.hosts.get_mut(&XapiUuid(1)).unwrap();
    host.is_enabled = false;
    assert_eq!(fixture.difference().calls, []);
    fixture.pool.shows.hosts.get_mut(&XapiUuid(1)).unwrap().is_enabled = true;
    fixture.check(expect![[r#"
        plug a PIF on host 00000000-0000-0000-0000-000000000001
        1 calls in all
    "#]]);
}

#[test]
fn a_host_that_is_not_live_gets_no_calls() {
    let mut fixture = Fixture::of(CARRYING);
    fixture.pool.shows.hosts.get_mut(&XapiUuid(1)).unwrap().is_live = false;
    fixture.check(expect![[r#"
        create network n with bridge ast1
        ! this cluster's CA cannot be installed while host 00000000-0000-0000-0000-000000000001 is down (HOST_OFFLINE), so no host accepts connections from the cluster. Start the host, or remove it with `xe host-forget`
        3 calls in all
    "#]]);
}

#[test]
fn label_mtu_status_and_transport_follow_the_state() {
    let mut fixture = Fixture::settled(CARRYING);
    let network = fixture.network();
    network.label = "renamed".into();
    network.mtu = 9000;
    network.tunnels.get_mut(&XapiUuid(1)).unwrap().status.insert("active".into(), "false".into());
    network.tunnels.get_mut(&XapiUuid(2)).unwrap().transport = "xenbr9".parse().ok();
    fixture.check(expect![[r#"
        change network n
        set a tunnel's status on host 00000000-0000-0000-0000-000000000001
        destroy a tunnel on host 00000000-0000-0000-0000-000000000002
        5 calls in all
    "#]]);
}

#[test]
fn a_deleted_network_goes_with_its_tunnels() {
    Fixture::deleted().check(expect![[r#"
        destroy a tunnel on host 00000000-0000-0000-0000-000000000001
        destroy a tunnel on host 00000000-0000-0000-0000-000000000002
        3 calls in all
    "#]]);
}

/// Found by the simulation: a pool's database was restored to one without a controller, and its last network
/// was deleted before the repair. Its hosts accepted no controller and kept their tunnels.
#[test]
fn hosts_listen_after_the_last_network_too() {
    Fixture::of(&format!("\nlevel 2{CARRYING}\ndelete n")).check(expect![[r#"
        install sdn-controller-ca.pem
        2 calls in all
    "#]]);
    Fixture::of("\nlevel 2").assert_settled();
}

#[test]
fn a_deleted_network_stays_while_something_needs_it() {
    for is_plugged in [true, false] {
        let mut fixture = Fixture::deleted();
        fixture.network().vms = vms(&["web", "db"], is_plugged);
        fixture.check(expect![[r#"
            ! network n is deleted, and VM db, VM web have interfaces on it: move these interfaces to another network, or delete them; or connect them again: `asterctl network restore n`
            0 calls in all
        "#]]);
    }
    let mut fixture = Fixture::deleted();
    fixture.pool.shows.hosts.get_mut(&XapiUuid(2)).unwrap().is_live = false;
    fixture.check(expect![[r#"
        destroy a tunnel on host 00000000-0000-0000-0000-000000000001
        ! network n is deleted, and stays in the pool while host 00000000-0000-0000-0000-000000000002 is down
        1 calls in all
    "#]]);
}

#[test]
fn as_many_vms_are_named_as_fit_in_a_sentence() {
    let message = |names: &[&str], snapshots: &[&str], unknown: usize| {
        let mut fixture = Fixture::deleted();
        let mut all = vms(names, true);
        let of_kind = |vm: ObservedVm| ObservedVm { kind: VmKind::Snapshot, ..vm };
        all.extend(vms(snapshots, false).into_iter().map(|(reference, vm)| (reference, of_kind(vm))));
        let unknown_vms = (0..unknown).map(|vm| (ObjectRef(format!("stranger-{vm}")), ObservedVm::default()));
        all.extend(unknown_vms);
        fixture.network().vms = all;
        format!("{}\n", fixture.difference().obstacles[0])
    };
    let all = [
        message(&[], &[], 1),
        message(&[], &[], 3),
        message(&["web"], &["nightly"], 0),
        message(&["a", "b", "c", "d", "e", "f"], &[], 2),
    ];
    expect![[r#"
        network n is deleted, and 1 VM has an interface on it: move these interfaces to another network, or delete them; or connect them again: `asterctl network restore n`
        network n is deleted, and 3 VMs have interfaces on it: move these interfaces to another network, or delete them; or connect them again: `asterctl network restore n`
        network n is deleted, and VM web, snapshot nightly have interfaces on it: move these interfaces to another network, or delete them; for those of a snapshot, delete the snapshot; or connect them again: `asterctl network restore n`
        network n is deleted, and VM a, VM b, VM c, VM d, VM e and 3 more have interfaces on it: move these interfaces to another network, or delete them; or connect them again: `asterctl network restore n`
    "#]].assert_eq(&all.concat());
}

fn vms(names: &[&str], is_plugged: bool) -> BTreeMap<ObjectRef, ObservedVm> {
    let vm = |name: &&str| {
        let vm = ObservedVm { label: (*name).into(), is_plugged, ..ObservedVm::default() };
        (ObjectRef(format!("vm-{name}")), vm)
    };
    names.iter().map(vm).collect()
}

/// A network as a VM import creates it: without tunnels, and before the VM's interface.
#[test]
fn a_network_that_an_import_has_made_stays_for_its_vm_and_is_taken_over() {
    const ELSEWHERE: &str = "
        xapi-pool x2
        inventory x2 d#4@10.0.0.4,xenbr1=10.1.0.4
        network n x2:xenbr1";
    let mut fixture = Fixture::settled(CARRYING);
    let mut imported = fixture.network().clone();
    (imported.tunnels, imported.is_new) = (BTreeMap::new(), true);
    fixture.pool.shows.networks = [(ObjectRef("imported".into()), imported)].into();
    fixture.state = state(&format!("{POOL}{ELSEWHERE}"));
    assert_eq!(fixture.difference(), PoolDifference::default(), "its VM is to come");
    fixture.network().vms = vms(&["web"], false);
    fixture.network().is_new = false;
    let PoolDifference { calls, obstacles } = fixture.difference();
    assert_eq!(calls, []);
    expect![[r#"
        network n does not span pool x1, and VM web has an interface on it: `asterctl network update n --pool x1:xenbr1` connects them"#]]
    .assert_eq(&obstacles[0].to_string());

    fixture.state = state(&format!("{POOL}{ELSEWHERE}\nupdate n set=x1:xenbr1"));
    fixture.settle();
    assert_eq!(fixture.pool.shows.networks.keys().collect::<Vec<_>>(), [&ObjectRef("imported".into())]);
    assert_eq!(fixture.network().tunnels.len(), 2);
}

#[test]
fn networks_that_a_removed_pool_keeps_for_its_vms_block_nothing() {
    let removed = |is_plugged| {
        let mut fixture = Fixture::settled(CARRYING);
        fixture.state = state(&format!("{POOL}{CARRYING}\ndelete n\nremove-pool x1"));
        fixture.network().vms = vms(&["web"], is_plugged);
        fixture
    };
    removed(true).check(expect![[r#"
        ! pool x1 is removed, and VM web has an interface on its network n: unplug these interfaces, or `asterctl pool remove x1 --force`
        0 calls in all
    "#]]);
    let mut fixture = removed(false);
    fixture.settle();
    let left = leftovers(&fixture.state, PoolId(1), &fixture.pool.shows).count();
    assert_eq!((left, fixture.pool.shows.networks.len()), (0, 1));
    assert_eq!(fixture.network().tunnels, BTreeMap::new());
}

#[test]
fn networks_of_other_clusters_and_of_later_leaders_are_left_alone() {
    let mut fixture = Fixture::settled(CARRYING);
    let ours = fixture.network().clone();
    for key in ["00000000000000000000000000000001/1", "0000000000000000000000000000a57e/2", "nonsense"] {
        let foreign = ObservedPoolNetwork { key: key.into(), ..ours.clone() };
        fixture.pool.shows.networks.insert(ObjectRef(key.into()), foreign);
    }
    fixture.assert_settled();
}

#[test]
fn obstacles_are_reported() {
    let mut fixture = Fixture::of(&format!("{CARRYING}\nnetwork m x1:xenbr1"));
    let shows = &mut fixture.pool.shows;
    shows.authority = ObservedAuthority::Other;
    shows.controllers.push(asterism_model::ObservedController {
        controller: ObjectRef("other".into()),
        protocol: "ssl".into(),
        address: "10.9.9.9".into(),
    });
    shows.foreign_bridges.insert("ast1".into());
    shows.hosts.get_mut(&XapiUuid(2)).unwrap().transports.clear();
    fixture.check(expect![[r#"
        create network m with bridge ast2
        ! the pool trusts the certificates of another SDN controller: its `sdn-controller-ca.pem` is not this cluster's. Xen Orchestra's plugin sdn-controller installs one wherever it is loaded. Unless that controller must keep managing private networks here, run `xe pool-uninstall-ca-certificate name=sdn-controller-ca.pem`
        ! the pool's hosts connect to an SDN controller at 10.9.9.9 (ssl) instead of listening: forget it with `xe sdn-controller-forget`
        ! network n: another network of the pool has bridge ast1. Move its VMs, and delete it. If it is this network, run `xe network-param-set uuid=$(xe network-list bridge=ast1 --minimal) other-config:asterism-network=0000000000000000000000000000a57e/1`
        3 calls in all
    "#]]);
}

/// The inventory of a pool in which a host's NIC is bonded, or not any more: its address has gone from one
/// network to another.
const BONDED: &str = "
    inventory x1 a#1@10.0.0.1,xapi0=10.1.0.1 b#2@10.0.0.2,xapi0=10.1.0.2 c#3@10.0.0.3";

const UNBONDED: &str = "
    inventory x1 a#1@10.0.0.1,xenbr1=10.1.0.1 b#2@10.0.0.2,xenbr1=10.1.0.2 c#3@10.0.0.3";

impl Fixture {
    /// A host's address is on another network's PIF now, and the pool has moved its tunnel along, unless it
    /// is about to.
    fn move_address(&mut self, host: u128, from: &str, to: &str, has_moved_tunnel: bool) {
        let [from, to]: [asterism_model::TransportName; 2] = [from, to].map(|name| name.parse().unwrap());
        let uuid = XapiUuid(host);
        let transports = &mut self.pool.shows.hosts.get_mut(&uuid).unwrap().transports;
        let mut transport = transports.remove(&from).unwrap();
        transport.pif = ObjectRef(format!("pif-{to}-{host}"));
        transports.insert(to.clone(), transport);
        if has_moved_tunnel {
            self.network().tunnels.get_mut(&uuid).unwrap().transport = Some(to);
        }
    }
}

/// With a real pool, hosts lost the network permanently, and VMs could neither start on them nor migrate to
/// them.
#[test]
fn tunnels_stay_where_the_pool_has_moved_them() {
    let mut fixture = Fixture::settled(CARRYING);
    fixture.state = state(&format!("{POOL}{CARRYING}{BONDED}"));
    fixture.move_address(1, "xenbr1", "xapi0", true);
    // XAPI has not moved the tunnel yet.
    fixture.move_address(2, "xenbr1", "xapi0", false);
    fixture.check(expect![[r#"
        ! network n: the pool moved the tunnels of 2 of 2 hosts from xenbr1 to xapi0, for example because NICs were bonded. Traffic is not affected. When all hosts have xapi0, run `asterctl network update n --pool x1:xapi0`
        0 calls in all
    "#]]);

    // A host without a tunnel gets it on the new transport too.
    let mut fixture = Fixture::settled(CARRYING);
    fixture.state = state(&format!("{POOL}{CARRYING}{BONDED}\nupdate n host=x1:a"));
    for host in [1, 2] {
        fixture.move_address(host, "xenbr1", "xapi0", true);
    }
    fixture.network().tunnels.remove(&XapiUuid(2));
    fixture.check(expect![[r#"
        create a tunnel on host 00000000-0000-0000-0000-000000000002
        ! network n: the pool moved the tunnels of 2 of 2 hosts from xenbr1 to xapi0, for example because NICs were bonded. Traffic is not affected. When all hosts have xapi0, run `asterctl network update n --pool x1:xapi0,prefer=a`
        2 calls in all
    "#]]);
}

#[test]
fn a_move_is_permanent_once_the_network_has_the_new_transport() {
    let mut fixture = Fixture::settled(CARRYING);
    for host in [1, 2] {
        fixture.move_address(host, "xenbr1", "xapi0", true);
    }
    let bonded = format!("{POOL}{CARRYING}{BONDED}\nupdate n set=x1:xapi0");
    fixture.state = state(&bonded);
    fixture.assert_settled();

    // The bond is undone.
    let mut fixture = Fixture::settled(CARRYING);
    fixture.state = state(&format!("{bonded}{UNBONDED}"));
    fixture.check(expect![[r#"
        ! network n: the pool moved the tunnels of 2 of 2 hosts from xapi0 to xenbr1, for example because NICs were bonded. Traffic is not affected. When all hosts have xenbr1, run `asterctl network update n --pool x1:xenbr1`
        0 calls in all
    "#]]);
}

#[test]
fn no_tunnel_is_taken_away_before_there_is_a_place_for_the_next() {
    let mut fixture = Fixture::settled(CARRYING);
    fixture.pool.shows.hosts.get_mut(&XapiUuid(1)).unwrap().transports.clear();
    fixture.network().tunnels.get_mut(&XapiUuid(1)).unwrap().transport = Some("xapi7".parse().unwrap());
    fixture.check(expect![[r#"
        ! network n: host 00000000-0000-0000-0000-000000000001 has no PIF on xenbr1
        0 calls in all
    "#]]);
}

/// XAPI would refuse each call.
#[test]
fn tunnels_stay_while_the_pool_is_protected() {
    let mut fixture = Fixture::deleted();
    fixture.pool.shows.protection = Some(asterism_model::PoolProtection::HighAvailability);
    // XAPI protects only plugged tunnels.
    fixture.network().tunnels.get_mut(&XapiUuid(2)).unwrap().is_attached = false;
    fixture.check(expect![[r#"
        destroy a tunnel on host 00000000-0000-0000-0000-000000000002
        ! network n is deleted, and stays in the pool while high availability is enabled there (HA_IS_ENABLED; see `xe pool-ha-disable`)
        1 calls in all
    "#]]);
    let mut fixture = Fixture::settled(CARRYING);
    fixture.pool.shows.protection = Some(asterism_model::PoolProtection::RedoLog);
    fixture.network().tunnels.get_mut(&XapiUuid(1)).unwrap().protocol =
        Some(asterism_model::Encapsulation::Gre);
    fixture.check(expect![[r#"
        ! network n: its tunnel on host 00000000-0000-0000-0000-000000000001 has the wrong protocol or transport, and cannot be replaced while the redo log is enabled there (REDO_LOG_IS_ENABLED; see `xe pool-disable-redo-log`)
        0 calls in all
    "#]]);
}

/// This also covers networks that were adopted earlier.
#[test]
fn an_adopted_network_is_hidden_from_the_plugin_and_given_back_when_it_is_released() {
    let adopted = "\ntake n vni=7 x1:10:xapi0:xenbr1:a";
    let mut fixture = Fixture::of(&format!("\nlevel 3{adopted}"));
    let network = PluginNetwork {
        uuid: XapiUuid(10),
        label: "n".into(),
        bridge: "xapi0".into(),
        mtu: 1450,
        plugin: XapiUuid(240),
        encapsulation: Some("vxlan".into()),
        vni: Some("7".into()),
        is_encrypted: false,
        preferred_center: None,
        has_our_key: false,
        tunnels: BTreeMap::new(),
    };
    fixture.pool.shows.plugin_networks.insert(ObjectRef("network-x".into()), network);
    let hides = |fixture: &Fixture| fixture.pool.done.iter().filter(|what| what.starts_with("hide")).count();
    fixture.settle();
    assert_eq!(hides(&fixture), 1, "{:?}", fixture.pool.done);
    assert!(!fixture.network().is_plugins);
    // An older version left this key.
    fixture.network().is_plugins = true;
    fixture.settle();
    assert_eq!(hides(&fixture), 2);
}
