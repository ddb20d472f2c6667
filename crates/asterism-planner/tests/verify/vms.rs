//! Events of VMs and duplicate MAC addresses, from successive pictures of hosts.

use std::time::Duration;

use asterism_model::ObservedGuest;
use asterism_planner::{
    LaneStatus, SessionEvidence, Tick,
    timing::{MIGRATION_GAP, MIGRATION_OVERLAP},
    vms::{VmChange, VmChange::*, VmTracker, ports},
};

use super::*;

const A: HostId = HostId(1);
const B: HostId = HostId(2);

type Changes = Vec<(HostId, VmChange)>;

struct Hosts {
    state: asterism_model::NetworkState,
    lanes: Vec<LaneStatus>,
    tracker: VmTracker,
    now: Tick,
}

impl Hosts {
    /// A new leader that finds one port on host A.
    fn with(guest: ObservedGuest) -> Self {
        let world = world();
        let (state, lanes) =
            (asterism_model::NetworkState::clone(world.state()), world.leader().reconciler.lanes());
        let mut hosts = Self { state, lanes, tracker: VmTracker::default(), now: Tick(0) };
        assert_eq!(hosts.set(A, [("vnet0", guest)]), []);
        hosts
    }

    fn set<const N: usize>(&mut self, host: HostId, guests: [(&str, ObservedGuest); N]) -> Changes {
        let lane = self.lanes.iter_mut().find(|lane| lane.host == host).unwrap();
        let bridge = Arc::make_mut(lane.picture.as_mut().unwrap()).bridges.values_mut().next().unwrap();
        bridge.guests = guests.map(|(port, guest)| (port.into(), guest)).into();
        self.pass(Duration::ZERO)
    }

    fn connect_a(&mut self, is_connected: bool) -> Changes {
        let since = self.now;
        self.lanes[0].evidence.session = if is_connected {
            SessionEvidence::Up { since }
        } else {
            SessionEvidence::Awaited { since, why: Default::default() }
        };
        self.pass(Duration::ZERO)
    }

    fn pass(&mut self, time: Duration) -> Changes {
        self.now = self.now + time;
        let events = self.tracker.update(&self.state, &self.lanes, self.now);
        assert!(self.tracker.deadline().is_none_or(|deadline| deadline > self.now));
        events.into_iter().map(|event| (event.host, event.change)).collect()
    }
}

fn web() -> ObservedGuest {
    ObservedGuest {
        mac: "0a:00:00:00:00:01".into(),
        vm: "web".into(),
        interface: "0".into(),
        ..Default::default()
    }
}

#[test]
fn a_migration_is_one_event_in_either_order_and_without_a_mac_address() {
    for guest in [web(), ObservedGuest { mac: String::new(), ..web() }] {
        let mut hosts = Hosts::with(guest.clone());
        assert_eq!(hosts.set(B, [("vnet7", guest.clone())]), []);
        assert_eq!(hosts.pass(MIGRATION_OVERLAP / 2), []);
        assert_eq!(hosts.set(A, []), [(B, Moved { from: A })]);

        assert_eq!(hosts.set(B, []), []);
        assert_eq!(hosts.pass(MIGRATION_GAP / 2), []);
        assert_eq!(hosts.set(A, [("vnet1", guest)]), [(A, Moved { from: B })]);
        assert_eq!(hosts.tracker.deadline(), None);
    }
}

#[test]
fn an_aborted_migration_and_a_reboot_are_no_events() {
    let mut hosts = Hosts::with(web());
    assert_eq!(hosts.set(B, [("vnet0", web())]), []);
    assert_eq!(hosts.set(B, []), []);
    assert_eq!(hosts.set(A, [("vnet1", web())]), []);
    assert_eq!(hosts.pass(MIGRATION_OVERLAP), []);
}

#[test]
fn ports_without_ids_are_unrelated_on_two_hosts() {
    let mut hosts = Hosts::with(ObservedGuest::default());
    assert_eq!(hosts.set(A, []), []);
    assert_eq!(hosts.set(B, [("vnet0", ObservedGuest::default())]), [(B, Appeared)]);
    assert_eq!(hosts.tracker.deadline(), Some(hosts.now + MIGRATION_GAP));
    assert_eq!(hosts.pass(MIGRATION_GAP), [(A, Disappeared)]);
}

#[test]
fn a_mac_address_on_two_hosts_is_reported_once_when_no_migration_explains_it() {
    for (vm, delay) in [("web", MIGRATION_OVERLAP), ("clone", MIGRATION_GAP)] {
        let mut hosts = Hosts::with(web());
        assert_eq!(hosts.set(B, [("vnet1", ObservedGuest { vm: vm.into(), ..web() })]), []);
        assert_eq!((hosts.tracker.deadline(), hosts.tracker.duplicates()), (Some(hosts.now + delay), vec![]));
        assert_eq!(hosts.pass(delay), [(B, Appeared), (B, DuplicateMac { other: A })]);
        assert_eq!(hosts.pass(delay), []);
        assert_eq!(hosts.tracker.duplicates()[0].ports, [(A, "vnet0".into()), (B, "vnet1".into())]);
        assert_eq!(hosts.set(A, []), [(B, DuplicateMacResolved)]);
        assert_eq!(hosts.tracker.duplicates(), []);
    }
}

#[test]
fn a_vm_of_a_silent_host_stays_until_it_starts_elsewhere() {
    let mut hosts = Hosts::with(web());
    for is_connected in [false, true, false] {
        assert_eq!(hosts.connect_a(is_connected), []);
        assert_eq!(hosts.pass(MIGRATION_OVERLAP), []);
    }
    assert_eq!(hosts.set(B, [("vnet0", web())]), [(B, Moved { from: A })]);
    hosts.set(A, [("vnet0", ObservedGuest { error: Some("No such device".into()), ..web() })]);
    assert_eq!(hosts.connect_a(true), []);
    assert_eq!(hosts.pass(MIGRATION_OVERLAP), [], "a stale port is no duplicate");
}

#[test]
fn the_vms_of_a_removed_host_disappear() {
    let mut hosts = Hosts::with(web());
    hosts.lanes.remove(0);
    assert_eq!(hosts.pass(Duration::ZERO), []);
    assert_eq!(hosts.pass(MIGRATION_GAP), [(A, Disappeared)]);
}

#[test]
fn the_two_devices_of_an_xcp_ng_interface_count_once() {
    let mut hosts = Hosts::with(web());
    let device = |is_up| ObservedGuest { is_link_up: Some(is_up), ..web() };
    for (has_drivers, used) in [(false, "tap1.0"), (true, "vif1.0")] {
        assert_eq!(hosts.set(A, [("vif1.0", device(has_drivers)), ("tap1.0", device(true))]), []);
        assert_eq!(hosts.pass(MIGRATION_OVERLAP), []);
        assert_eq!(ports(&hosts.lanes[0]).map(|port| port.port).collect::<Vec<_>>(), [used]);
    }
}

#[test]
fn two_pools_may_each_have_a_vm_100() {
    let guest = ObservedGuest { mac: String::new(), vm: "100".into(), ..web() };
    let mut hosts = Hosts::with(guest.clone());
    let all = hosts.state.hosts();
    let far = all.values().find(|host| host.pool != all[&A].pool).unwrap().id;
    assert_eq!(hosts.set(far, [("tap100i0", guest)]), [(far, Appeared)]);
    assert_eq!(hosts.set(A, []), []);
    assert_eq!(hosts.pass(MIGRATION_GAP), [(A, Disappeared)]);
}
