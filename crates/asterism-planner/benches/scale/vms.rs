//! What 10,000 VMs cost the leader: memory, one migration, and queries.

use std::{collections::BTreeMap, hint::black_box, net::Ipv4Addr, sync::Arc};

use asterism_model::{
    HostId, ObjectRef, ObservedGuest, ObservedHost, ObservedPool, ObservedPoolNetwork, ObservedVm, Resilience,
};
use asterism_planner::{
    Event, LaneStatus, timing,
    vms::{Directory, VmChange, VmTracker, ports},
};

use crate::{leader, median, memory::resident, ms, setup};

const VMS: usize = 10_000;
const HOSTS: usize = 256;
const NETWORKS: usize = 10;
const RUNS: usize = 51;
const COPIES: usize = 8;
/// Only the hosts between the two places of a VM are flushed (ADR 27).
const MAX_WRITES: usize = 12;

pub fn report() {
    let state = setup::settled(NETWORKS, HOSTS, Resilience::Dual);
    let (mut reconciler, now) = leader::at_rest(state.clone());
    // The first VMs soon after a change of leader would cause a flush of their whole network.
    let now = now + timing::MAC_AGEING;
    let mut pictures = pictures(&reconciler.lanes());
    for (host, picture) in pictures.clone() {
        reconciler.handle(Event::Picture { host, picture }, now);
    }
    let lanes = reconciler.lanes();
    let track = || {
        let mut tracker = VmTracker::default();
        tracker.update(&state, &lanes, now);
        tracker
    };
    let guests = || -> Vec<_> {
        pictures.iter().flat_map(|(_, it)| it.bridges.values()).map(|bridge| bridge.guests.clone()).collect()
    };
    println!("\n{VMS} VMs on {HOSTS} hosts and {NETWORKS} networks");
    drop((
        weigh("ports in the hosts' pictures", guests),
        weigh("names and addresses", pool),
        weigh("event tracker", track),
    ));

    let mut tracker = time("first inventory of a leader", track);
    time("update without a change", || assert_eq!(tracker.update(&state, &lanes, now), []));
    time("one migration, with the reconciler", || {
        let (port, guest) = first_guests(&mut pictures[0].1).pop_first().unwrap();
        first_guests(&mut pictures[1].1).insert(port, guest);
        pictures.swap(0, 1);
        let (mut events, mut writes) = (Vec::new(), 0);
        for (host, picture) in pictures[..2].iter().cloned() {
            reconciler.handle(Event::Picture { host, picture }, now);
            writes += std::iter::from_fn(|| reconciler.poll_action()).count();
            events.extend(
                tracker.update(&state, &reconciler.lanes(), now).into_iter().map(|event| event.change),
            );
        }
        assert_eq!(events, [VmChange::Moved { from: pictures[1].0 }]);
        assert!(writes <= MAX_WRITES, "a migration caused {writes} writes");
    });
    let pool = pool();
    time("find one VM by address", || {
        let directory = Directory::of([&pool]);
        assert_eq!(lanes.iter().flat_map(ports).filter(directory.search("10.0.19.136")).count(), 1);
    });
    time("all VMs with their names", || {
        let directory = Directory::of([&pool]);
        assert_eq!(lanes.iter().flat_map(ports).filter_map(|it| directory.name(&it.guest.vm)).count(), VMS);
    });
}

fn time<T>(what: &str, run: impl FnMut() -> T) -> T {
    let (took, value) = median(RUNS, run);
    println!("{what:>36} {:>8} ms", ms(took));
    value
}

/// Prints the resident size of a value. The first copies use up freed memory; the caller keeps all copies, so
/// that the next value finds none.
fn weigh<T>(what: &str, make: impl Fn() -> T) -> Vec<T> {
    let mut copies: Vec<T> = (0..COPIES).map(|_| black_box(make())).collect();
    let before = resident();
    copies.extend((0..COPIES).map(|_| black_box(make())));
    println!("{what:>36} {:>8} KiB", resident().saturating_sub(before) / COPIES / 1024);
    copies
}

fn first_guests(picture: &mut Arc<ObservedHost>) -> &mut BTreeMap<String, ObservedGuest> {
    &mut Arc::make_mut(picture).bridges.values_mut().next().unwrap().guests
}

/// The hosts' pictures, with the VMs spread over all hosts and networks.
fn pictures(lanes: &[LaneStatus]) -> Vec<(HostId, Arc<ObservedHost>)> {
    let mut pictures: Vec<_> = lanes.iter().map(|lane| (lane.host, lane.picture.clone().unwrap())).collect();
    for number in 0..VMS {
        let bridges = &mut Arc::make_mut(&mut pictures[number % HOSTS].1).bridges;
        let bridge = bridges.values_mut().nth(number / HOSTS % NETWORKS).unwrap();
        let guest = ObservedGuest {
            mac: mac(number),
            vm: uuid(number),
            interface: uuid(VMS + number),
            ..ObservedGuest::default()
        };
        bridge.guests.insert(format!("vif{number}.0"), guest);
    }
    pictures
}

/// The names and addresses of all VMs.
fn pool() -> ObservedPool {
    let reference = |number| ObjectRef(format!("OpaqueRef:{}", uuid(number)));
    let vms = (0..VMS).zip(0x0a00_0000_u32..).map(|(number, address)| {
        let addresses = [(mac(number), [Ipv4Addr::from(address).into()].into())].into();
        let (uuid, label) = (uuid(number).parse().ok(), format!("vm{number}"));
        (reference(number), ObservedVm { uuid, label, addresses, ..ObservedVm::default() })
    });
    let network = ObservedPoolNetwork {
        uuid: uuid(0).parse().unwrap(),
        key: String::new(),
        label: String::new(),
        bridge: String::new(),
        mtu: 1450,
        tunnels: BTreeMap::new(),
        vms: vms.collect(),
        is_new: false,
        is_plugins: false,
        fail_mode: None,
        description: None,
    };
    ObservedPool { networks: [(reference(0), network)].into(), ..ObservedPool::default() }
}

fn mac(number: usize) -> String {
    format!("0a:00:00:00:{:02x}:{:02x}", number / 256, number % 256)
}

fn uuid(number: usize) -> String {
    format!("00000000-0000-4000-8000-{number:012x}")
}
