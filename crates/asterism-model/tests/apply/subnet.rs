//! Subnets, and the addresses that their members get.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use asterism_model::{
    Command, NetworkId, NetworkState, Operation, PrivateNetwork, Reply, Timestamp,
    addresses::{GuestReport, RECLAIM_AFTER_MS, UNDO_MS},
    firewall::{Mac, Member, MemberReport},
    stored::{decode_state, encode_state},
};
use asterism_testkit::model::{script, state};
use expect_test::expect;

pub const LAB: &str = "init lab\nclaim c1\nlevel 7\npool p1\nhost p1/a 10.0.0.1\nnetwork n p1";
/// `refusals.rs` checks their texts.
pub const CASES: &[&str] = &[
    "update n router=10.0.0.1",
    "update n subnet=10.0.0.0/30",
    "update n subnet=fd00::/16",
    "update n subnet=224.0.0.0/24",
    "update n subnet=10.0.0.0/24 range=10.0.0.0-10.0.0.9",
    "update n subnet=10.0.0.0/24 router=10.0.1.1",
    "update n subnet=10.0.0.0/24 dns=0.0.0.0",
    "update n subnet=10.0.0.0/24 dns=1.1.1.1 dns=1.1.1.2 dns=1.1.1.3 dns=1.1.1.4",
    "update n subnet=10.0.0.0/24 pin=tag:web@10.0.0.1",
    "update n subnet=10.0.0.0/24 pin=vm:a@10.0.0.255",
    "update n subnet=10.0.0.0/24 pin=vm:a@10.0.0.254",
    "update n subnet=10.0.0.0/24 pin=vm:a@10.0.0.1 pin=vm:b@10.0.0.1",
    "update n subnet=10.0.0.0/24 pin=vm:a@-",
    "update n subnet=10.0.0.0/24 gateway=p1:site:120",
];

const ID: NetworkId = NetworkId(1);

pub struct Cluster(pub NetworkState);

pub fn mac(vm: u16) -> Mac {
    Mac::from_bits(0x0200_0000_0000 + u64::from(vm))
}

impl Cluster {
    pub fn with(options: &str) -> Self {
        Self(state(&format!("pool p1\nhost p1/a 10.0.0.1\nnetwork n p1 {options}")))
    }

    pub fn attempt(&mut self, line: &str) -> Reply {
        self.0.apply(&script::parse(line, &self.0))
    }

    pub fn run(&mut self, line: &str) {
        let reply = self.attempt(line);
        assert!(matches!(reply, Reply::Applied { .. }), "{line}: {reply:?}");
        assert_eq!(self.0.violations(), [""; 0]);
    }

    /// Records the VMs `vN` as present or as gone, so many milliseconds later.
    pub fn record(&mut self, vms: impl IntoIterator<Item = u16>, are_present: bool, later_ms: u64) {
        let member = |vm| are_present.then(|| Member { vm: format!("v{vm}"), ..Member::default() });
        self.report(
            vms.into_iter().map(|vm| (mac(vm), member(vm))).collect(),
            GuestReport::default(),
            later_ms,
        );
    }

    pub fn report(&mut self, members: BTreeMap<Mac, Option<Member>>, guests: GuestReport, later_ms: u64) {
        let (networks, guests) = ([(ID, members)].into(), [(ID, guests)].into());
        let report = MemberReport { epoch: self.0.epoch(), networks, ready: [ID].into(), guests };
        let operation = Operation::RecordMembers(report);
        self.0.apply(&Command {
            caller: None,
            request: None,
            at: Timestamp(self.0.clock().0 + later_ms),
            operation,
        });
        assert_eq!(self.0.violations(), [""; 0]);
    }

    pub fn network(&self) -> &PrivateNetwork {
        &self.0.networks()[&ID]
    }

    pub fn addresses(&self, vms: impl IntoIterator<Item = u16>) -> Vec<Option<Ipv4Addr>> {
        vms.into_iter().map(|vm| self.network().assigned_address(mac(vm))).collect()
    }
}

/// Controllers of all versions must assign the same addresses, so these values never change.
#[test]
fn the_first_addresses_follow_from_the_mac_addresses() {
    let mut cluster = Cluster::with("subnet=192.168.7.0/24");
    cluster.record(1..=3, true, 0);
    expect!["[Some(192.168.7.69), Some(192.168.7.41), Some(192.168.7.94)]"]
        .assert_eq(&format!("{:?}", cluster.addresses(1..=3)));
    assert_eq!(decode_state(&encode_state(&cluster.0)).unwrap(), cluster.0);
}

#[test]
fn a_full_range_has_each_free_address_once_and_no_reserved_one() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/28 router=10.0.0.14 dns=10.0.0.1 pin=vm:other@10.0.0.2");
    cluster.record(1..=12, true, 0);
    let given = BTreeSet::from_iter(cluster.addresses(1..=12).into_iter().flatten().map(|it| it.octets()[3]));
    assert_eq!(given, BTreeSet::from_iter(3..=12), "DHCP answers from .13");
    assert_eq!(cluster.addresses(11..=12), [None, None]);

    let before = cluster.addresses(1..=10);
    cluster.run("update n subnet=10.0.0.0/27");
    assert_eq!(cluster.addresses(1..=10), before);
    assert!(cluster.addresses(11..=12).iter().all(Option::is_some));
}

#[test]
fn an_absent_vm_loses_its_address_only_to_a_full_range_and_after_a_day() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24 range=10.0.0.1-10.0.0.3");
    cluster.record(1..=2, true, 0);
    let before = cluster.addresses(1..=2);
    cluster.record([2], false, 0);
    cluster.record([1], false, 1000);
    cluster.record([3], true, RECLAIM_AFTER_MS / 2);
    cluster.record([4], true, 0);
    assert_eq!(cluster.addresses([1, 2, 4]), [before[0], before[1], None]);

    let due = cluster.network().next_reclaim().unwrap();
    cluster.record([], true, due.0 - cluster.0.clock().0);
    assert_eq!(cluster.addresses([1, 2, 4]), [before[0], None, before[1]], "the one that left first");
    assert_eq!(cluster.network().next_reclaim(), None);
    cluster.record([1], true, 10 * RECLAIM_AFTER_MS);
    assert_eq!(cluster.addresses([1]), [before[0]]);
}

#[test]
fn a_pin_takes_its_address_from_another_vm_and_follows_the_name() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24");
    cluster.record(1..=2, true, 0);
    let [taken, former] = [1, 2].map(|vm| cluster.addresses([vm])[0]);
    cluster.run(&format!("update n pin=vm:v2@{}", taken.unwrap()));
    assert_eq!(cluster.addresses([2]), [taken]);
    assert!(cluster.addresses([1])[0].is_some_and(|it| Some(it) != taken));

    // The VM is restored with another MAC address, while the original is still recorded.
    let copy = [(mac(0), Some(Member { vm: "v2".into(), ..Member::default() }))].into();
    cluster.report(copy, GuestReport::default(), 0);
    assert_eq!(cluster.addresses([2]), [taken]);
    cluster.record([2], false, 0);
    assert_eq!(cluster.addresses([0, 2]), [taken, former]);
    // The first holder of the address gives it up, and then the copy takes it.
    for mac in [1, 0].map(mac) {
        let settled = [(mac, cluster.network().addresses.assignments.get(mac).unwrap().offered)].into();
        cluster.report([].into(), GuestReport { settled, ..GuestReport::default() }, UNDO_MS);
    }
    cluster.run("update n pin=vm:v2@-");
    assert_eq!(cluster.addresses([0]), [taken]);
}

/// 200 VMs in a /24 collide so often that their addresses depend on the order in which they came.
#[test]
fn addresses_outlast_firewalls_removals_and_an_older_backup() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24");
    cluster.record(150..=200, true, 0);
    let backup = cluster.0.clone().for_restore();
    (1..150).rev().for_each(|vm| cluster.record([vm], true, 0));
    let before = cluster.addresses(1..=200);
    for line in ["firewall n mode=enforce", "firewall n remove"] {
        cluster.run(line);
        assert_eq!(cluster.network().member_record().unwrap().members.len(), 200, "{line}");
    }
    cluster.run("update n subnet=-");
    assert!(!cluster.network().has_flows() && cluster.network().member_record().is_none());
    cluster.run("update n subnet=10.0.0.0/24");
    cluster.run("delete n");
    let restore = Operation::RestoreNetwork { network: "n".parse().unwrap(), from: None };
    for operation in [restore, Operation::RestoreState { state: backup.into(), members: [].into() }] {
        cluster.0 = cluster.0.after(&operation).unwrap();
        cluster.record(1..=200, true, 0);
        assert_eq!(cluster.addresses(1..=200), before);
    }
}

#[test]
fn a_firewall_holds_vms_to_their_addresses_only_on_request() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24 range=10.0.0.7-10.0.0.7");
    cluster.record(1..=2, true, 0);
    let allowed = |cluster: &Cluster| {
        let firewall = cluster.network().firewall.as_ref().unwrap();
        format!("{:?}", [1, 2].map(|vm| firewall.addresses_of(mac(vm))))
    };
    cluster.run("firewall n mode=enforce");
    assert_eq!(allowed(&cluster), "[{}, {}]");
    cluster.run("firewall n assigned=true");
    assert_eq!(allowed(&cluster), "[{10.0.0.7}, {0.0.0.0}]", "a VM without an address may use none");
    cluster.run("update n subnet=-");
    assert_eq!(allowed(&cluster), "[{}, {}]");
}
