//! Events of VMs, waiting ports and duplicate MAC addresses, from successive pictures of hosts.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::ObservedGuest;
use asterism_planner::{
    LaneStatus, SessionEvidence, Tick,
    timing::{MIGRATION_GAP, MIGRATION_OVERLAP},
    vms::{VmChange, VmChange::*, VmTracker, Waiting, Waiting::*, ports},
};

use super::*;

const A: HostId = HostId(1);
const B: HostId = HostId(2);
const HOURS: Duration = Duration::from_secs(3 * 3600);
/// How often a switch stores its counters.
const UPDATE: Duration = Duration::from_secs(5);

type Changes = Vec<(HostId, VmChange)>;

struct Hosts {
    state: asterism_model::NetworkState,
    lanes: Vec<LaneStatus>,
    tracker: VmTracker,
    /// The counter of the one port on each host.
    frames: BTreeMap<HostId, u64>,
    now: Tick,
}

impl Hosts {
    /// A new leader that finds one port on host A.
    fn with(guest: ObservedGuest) -> Self {
        let world = world();
        let (state, lanes) =
            (asterism_model::NetworkState::clone(world.state()), world.leader().reconciler.lanes());
        let mut hosts = Self { state, lanes, tracker: VmTracker::default(), frames: [].into(), now: Tick(0) };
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

    /// The ports of these hosts send a frame, and the switches store their counters.
    fn send(&mut self, hosts: &[HostId]) -> Changes {
        hosts.iter().for_each(|host| *self.frames.entry(*host).or_default() += 1);
        self.pass(UPDATE)
    }

    fn change_leader(&mut self) -> Changes {
        self.tracker = VmTracker::default();
        self.pass(Duration::ZERO)
    }

    fn waiting(&self) -> Vec<(HostId, Waiting)> {
        self.lanes.iter().flat_map(|lane| lane.waiting_ports.values().map(|why| (lane.host, *why))).collect()
    }

    /// `web` has sent on host A, and host B gets a port that has not.
    fn with_second(guest: ObservedGuest) -> Self {
        let mut hosts = Self::with(web());
        hosts.frames = [(A, 100), (B, 0)].into();
        assert_eq!(hosts.set(B, [("vnet1", guest)]), []);
        hosts
    }

    fn pass(&mut self, time: Duration) -> Changes {
        self.now = self.now + time;
        let mut events = Vec::new();
        // The second round has the answers to the questions of the first.
        for _ in 0..2 {
            let asked = self.tracker.questions();
            self.tracker.count(|host, port| {
                self.frames
                    .get(&host)
                    .copied()
                    .filter(|_| asked.get(&host).is_some_and(|it| it.contains(port)))
            });
            events.extend(self.tracker.update(&self.state, &self.lanes, self.now));
        }
        self.tracker.mark(&mut self.lanes);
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
fn without_counters_a_mac_address_on_two_hosts_is_reported_once_in_the_end() {
    for (vm, delay) in [("web", MIGRATION_OVERLAP), ("clone", MIGRATION_GAP)] {
        let mut hosts = Hosts::with(web());
        assert_eq!(hosts.set(B, [("vnet1", ObservedGuest { vm: vm.into(), ..web() })]), []);
        assert_eq!((hosts.tracker.deadline(), hosts.tracker.duplicates()), (Some(hosts.now + delay), vec![]));
        assert_eq!(hosts.pass(delay), [(B, Appeared), (B, DuplicateMac { other: A })]);
        assert_eq!((hosts.pass(delay), hosts.waiting()), (vec![], vec![]));
        assert_eq!(hosts.tracker.duplicates()[0].ports, [(A, "vnet0".into()), (B, "vnet1".into())]);
        assert_eq!(hosts.set(A, []), [(B, DuplicateMacResolved)]);
        assert_eq!(hosts.tracker.duplicates(), []);
    }
}

#[test]
fn a_duplicate_lasts_while_one_of_its_hosts_is_silent() {
    let mut hosts = Hosts::with(web());
    hosts.set(B, [("vnet1", ObservedGuest { vm: "clone".into(), ..web() })]);
    hosts.pass(MIGRATION_GAP);
    for is_connected in [false, true, false] {
        assert_eq!((hosts.connect_a(is_connected), hosts.pass(HOURS)), (vec![], vec![]));
        assert_eq!(hosts.tracker.duplicates()[0].ports.len(), 2);
    }
    assert_eq!(hosts.set(A, []), []);
    assert_eq!(hosts.connect_a(true), [(B, DuplicateMacResolved), (A, Disappeared)]);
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

#[test]
fn a_port_waits_for_hours_and_under_any_leader_until_its_vm_arrives() {
    for changes_leader in [false, true] {
        let mut hosts = Hosts::with_second(web());
        assert_eq!(hosts.pass(HOURS), []);
        if changes_leader {
            assert_eq!(hosts.change_leader(), []);
        }
        (0..10).for_each(|_| assert_eq!(hosts.send(&[A]), []));
        assert_eq!((hosts.pass(HOURS), hosts.waiting()), (vec![], vec![(B, ForItsVm)]));

        // The old port's last frames are counted late, and it lingers.
        for senders in [&[A, B][..], &[A], &[B], &[B], &[B], &[B]] {
            assert_eq!((hosts.send(senders), hosts.waiting()), (vec![], vec![(A, Unused)]));
        }
        assert_eq!(hosts.pass(MIGRATION_OVERLAP / 2), []);
        assert_eq!((hosts.set(A, []), hosts.waiting()), (vec![(B, Moved { from: A })], vec![]));
        assert_eq!((hosts.pass(HOURS), hosts.tracker.questions()), (vec![], [].into()));
    }
}

#[test]
fn an_abort_is_no_event_for_a_new_leader_either() {
    let mut hosts = Hosts::with_second(web());
    assert_eq!(hosts.change_leader(), []);
    assert_eq!((hosts.set(B, []), hosts.pass(HOURS), hosts.waiting()), (vec![], vec![], vec![]));
}

#[test]
fn the_only_port_never_waits_for_its_vm() {
    let mut hosts = Hosts::with_second(web());
    assert_eq!((hosts.connect_a(false), hosts.pass(HOURS)), (vec![], vec![]), "the VM may still run there");
    assert_eq!(hosts.waiting(), [(B, Unused)]);
    assert_eq!((hosts.connect_a(true), hosts.waiting()), (vec![], vec![(B, ForItsVm)]));
    assert_eq!((hosts.set(A, []), hosts.waiting()), (vec![(B, Moved { from: A })], vec![]));
}

#[test]
fn a_vm_that_has_never_sent_runs_on_its_first_port() {
    for second in [Some(0), None] {
        let mut hosts = Hosts::with(web());
        hosts.frames = [(A, 0)].into_iter().chain(second.map(|frames| (B, frames))).collect();
        assert_eq!((hosts.set(B, [("vnet1", web())]), hosts.pass(HOURS)), (vec![], vec![]));
        assert_eq!(hosts.waiting(), [(B, ForItsVm)]);
        assert_eq!((hosts.change_leader(), hosts.waiting()), (vec![], vec![]), "either may be the first");
    }
}

#[test]
fn a_port_without_a_link_waits_and_needs_no_counters() {
    let device = |is_up| [("vif1.0", ObservedGuest { is_link_up: Some(is_up), ..web() })];
    let mut hosts = Hosts::with(web());
    assert_eq!((hosts.set(A, device(true)), hosts.set(B, device(false))), (vec![], vec![]));
    assert_eq!((hosts.pass(HOURS), hosts.tracker.questions()), (vec![], [].into()));
    assert_eq!((hosts.set(A, device(false)), hosts.waiting()), (vec![], vec![(B, ForItsVm)]));
    assert_eq!((hosts.set(B, device(true)), hosts.waiting()), (vec![], vec![(A, ForItsVm)]));
    assert_eq!(hosts.set(A, []), [(B, Moved { from: A })]);
}

#[test]
fn a_paused_copy_is_no_duplicate_until_it_has_sent_once() {
    let mut hosts = Hosts::with_second(ObservedGuest { vm: "copy".into(), ..web() });
    assert_eq!((hosts.pass(HOURS), hosts.waiting()), (vec![], vec![(B, Unused)]));
    assert_eq!((hosts.send(&[B]), hosts.waiting()), (vec![], vec![]));
    assert_eq!(hosts.pass(MIGRATION_GAP), [(B, Appeared), (B, DuplicateMac { other: A })]);
    assert_eq!((hosts.pass(HOURS), hosts.tracker.duplicates().len()), (vec![], 1));
}

#[test]
fn two_ports_of_one_vm_are_duplicates_soon_if_both_send_and_late_if_both_have_sent() {
    let duplicate = [(B, Appeared), (B, DuplicateMac { other: A })];
    let mut hosts = Hosts::with_second(web());
    assert_eq!([(); 3].map(|()| hosts.send(&[A, B])).concat(), duplicate);
    assert_eq!(hosts.waiting(), []);

    let mut hosts = Hosts::with_second(web());
    assert_eq!((hosts.pass(HOURS), hosts.send(&[B])), (vec![], vec![]));
    assert_eq!(hosts.pass(MIGRATION_OVERLAP), duplicate);
}

#[test]
fn a_counter_that_is_lost_excuses_no_port() {
    let mut hosts = Hosts::with_second(web());
    hosts.frames.remove(&B);
    assert_eq!(hosts.pass(UPDATE), []);
    assert_eq!(hosts.pass(MIGRATION_OVERLAP), [(B, Appeared), (B, DuplicateMac { other: A })]);
    hosts.frames.insert(B, 0);
    assert_eq!(hosts.pass(UPDATE), [(A, DuplicateMacResolved)]);
}

#[test]
fn a_port_of_proxmox_waits_before_it_has_its_mac_address() {
    let known = || [("tap100i0", ObservedGuest { vm: "100".into(), ..web() })];
    let bare = || known().map(|(port, guest)| (port, ObservedGuest { mac: String::new(), ..guest }));
    for (from, to) in [(A, B), (B, A)] {
        let mut hosts = Hosts::with(web());
        hosts.frames = [(from, 100), (to, 0)].into();
        hosts.set(A, []);
        hosts.pass(MIGRATION_GAP);
        assert_eq!((hosts.set(from, bare()), hosts.set(from, known())), (vec![(from, Appeared)], vec![]));
        assert_eq!((hosts.set(to, bare()), hosts.waiting()), (vec![], vec![(to, ForItsVm)]));
        assert_eq!((hosts.change_leader(), hosts.waiting()), (vec![], vec![(to, ForItsVm)]));
        assert_eq!((hosts.set(to, known()), hosts.pass(HOURS)), (vec![], vec![]));
        assert_eq!(hosts.set(from, []), [(to, Moved { from })]);
        assert_eq!(hosts.pass(HOURS), []);
    }
}
