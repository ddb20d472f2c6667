//! What guests may still have after a change of a subnet, and declared interfaces.

use std::net::{IpAddr, Ipv4Addr};

use asterism_model::{
    FeatureLevel, NetworkChange, Operation, Reply,
    addresses::{GuestReport, InterfaceChange, Lease, UNDO_MS},
    firewall::{Mac, Member, Selector},
    stored::{decode_state, encode_state},
};
use asterism_testkit::model::{script, state_at};
use expect_test::expect;

use super::subnet::{Cluster, mac};

impl Cluster {
    fn offered(&self, vm: u16) -> Option<Lease> {
        self.network().addresses.assignments.get(mac(vm))?.offered
    }

    fn gets(&self, vm: u16) -> Option<Ipv4Addr> {
        self.offered(vm).map(|lease| lease.address)
    }

    /// The guests take what they are offered.
    fn renew(&mut self, vms: impl IntoIterator<Item = u16>) {
        let settled = vms.into_iter().map(|vm| (mac(vm), self.offered(vm))).collect();
        self.report([].into(), GuestReport { settled, ..GuestReport::default() }, 0);
    }

    fn name(&mut self, vm: u16, name: &str, is_halted: bool) {
        let member = Member { vm: format!("v{vm}"), name: name.into(), is_halted, ..Member::default() };
        self.report([(mac(vm), Some(member))].into(), GuestReport::default(), 0);
    }

    /// Returns the refusal.
    fn request(&mut self, operation: &Operation) -> Option<String> {
        self.0.after(operation).map(|next| self.0 = next).err().map(|refusal| refusal.to_string())
    }

    fn declare(&mut self, name: &str, change: Option<InterfaceChange>) -> Option<String> {
        let change =
            NetworkChange { interfaces: [(name.parse().unwrap(), change)].into(), ..Default::default() };
        self.request(&Operation::UpdateNetwork { network: "n".parse().unwrap(), change })
    }

    fn release(&mut self, address: Option<Ipv4Addr>) -> Option<String> {
        self.request(&Operation::ReleaseAddresses {
            network: "n".parse().unwrap(),
            addresses: address.into_iter().collect(),
        })
    }
}

fn ip(last: u8) -> Option<Ipv4Addr> {
    Some([10, 0, 0, last].into())
}

fn with_vms(options: &str, count: u16) -> Cluster {
    let mut cluster = Cluster::with(options);
    cluster.record(1..=count, true, 0);
    cluster
}

#[test]
fn an_address_passes_on_only_when_its_holder_has_given_it_up() {
    let mut cluster = with_vms("subnet=10.0.0.0/24", 2);
    cluster.run("firewall n mode=enforce assigned=true");
    let [first, second] = [1, 2].map(|vm| cluster.gets(vm));
    cluster.run(&format!("update n pin=vm:v2@{}", first.unwrap()));
    let may_use = |cluster: &Cluster, vm, address: Option<Ipv4Addr>| {
        let allowed = cluster.network().firewall.as_ref().unwrap().addresses_of(mac(vm));
        allowed.contains(&IpAddr::from(address.unwrap()).into())
    };
    assert_eq!(cluster.gets(2), second);
    assert!(
        may_use(&cluster, 1, first) && may_use(&cluster, 1, cluster.gets(1)) && !may_use(&cluster, 2, first)
    );
    assert_eq!(decode_state(&encode_state(&cluster.0)).unwrap(), cluster.0);

    cluster.renew([1]);
    assert_eq!(cluster.gets(2), first);
    assert!(!may_use(&cluster, 1, first) && may_use(&cluster, 2, first) && may_use(&cluster, 2, second));
}

#[test]
fn an_undone_change_returns_the_addresses_within_a_day_also_after_the_guests_have_moved() {
    for (change, undo) in [
        ("range=10.0.0.1-10.0.0.9", "range=-"),
        ("range=10.0.0.1-10.0.0.2", "range=-"),
        ("subnet=10.9.0.0/24", "subnet=10.0.0.0/24"),
        ("pin=vm:v1@10.0.0.41", "pin=vm:v1@-"),
        ("pin=vm:typo@10.0.0.41", "pin=vm:typo@-"),
        ("reserve=10.0.0.0/25", "reserve=-"),
    ] {
        for renewals in 0..3 {
            let mut cluster = with_vms("subnet=10.0.0.0/24", 3);
            let before = cluster.addresses(1..=3);
            cluster.run(&format!("update n {change}"));
            assert_ne!(cluster.addresses(1..=3), before, "{change}");
            (0..renewals).for_each(|_| cluster.renew(1..=3));
            cluster.run(&format!("update n {undo}"));
            assert_eq!(cluster.addresses(1..=3), before, "{change}");
            (0..2).for_each(|_| cluster.renew(1..=3));
            assert_eq!(Vec::from_iter((1..=3).map(|vm| cluster.gets(vm))), before, "{change}");
        }
    }
    let mut cluster = with_vms("subnet=10.0.0.0/24", 3);
    cluster.run("update n range=10.0.0.1-10.0.0.9");
    let moved = cluster.addresses(1..=3);
    cluster.renew(1..=3);
    cluster.record([], true, UNDO_MS);
    cluster.run("update n range=-");
    assert_eq!(cluster.addresses(1..=3), moved);
}

#[test]
fn a_new_vm_waits_for_an_address_that_its_neighbours_reach() {
    let mut cluster = with_vms("subnet=10.0.0.0/29", 4);
    cluster.run("update n subnet=10.0.0.0/24");
    cluster.record(5..=6, true, 0);
    assert!(cluster.gets(5) < ip(6) && cluster.gets(5).is_some() && cluster.gets(6).is_none());
    cluster.renew(1..=3);
    assert_eq!(cluster.gets(6), None);
    assert_eq!(cluster.release(cluster.gets(4)), None);
    assert!(cluster.gets(6).is_some());
    assert_eq!(cluster.network().addresses.server(), ip(6));
}

#[test]
fn a_smaller_mask_waits_for_the_vms_outside_of_it() {
    let mut cluster = with_vms("subnet=10.0.0.0/24", 3);
    cluster.run("update n subnet=10.0.0.0/26");
    assert_eq!([1, 2, 3].map(|vm| cluster.offered(vm).unwrap().length), [24; 3]);
    cluster.renew(1..=3);
    assert_eq!([1, 2, 3].map(|vm| cluster.offered(vm).unwrap().length), [26; 3]);
}

#[test]
fn a_pin_goes_to_a_vm_that_runs_and_stays_through_a_reboot() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24");
    cluster.name(1, "db", true);
    cluster.name(2, "db", false);
    cluster.run("update n pin=vm:db@10.0.0.2");
    assert_eq!(cluster.gets(2), ip(2));
    cluster.name(1, "db", false);
    cluster.name(2, "db", true);
    assert_eq!(cluster.addresses([2]), [ip(2)]);
    cluster.name(3, "db", false);
    assert_eq!(cluster.gets(3), ip(2), "a rebuilt VM has it from its first lease");

    cluster.name(3, "renamed", false);
    let events = Vec::from_iter(cluster.0.events().iter().rev().take(2).map(|it| it.kind.to_string()));
    expect![[r#"
        network n: VM renamed gets 10.0.0.94 instead of 10.0.0.2, since a pin has begun or ceased to match it
        network n: VM db gets 10.0.0.2 instead of 10.0.0.69, since a pin has begun or ceased to match it"#]]
    .assert_eq(&events.join("\n"));
}

#[test]
fn an_address_in_use_is_the_last_resort_and_an_absent_one_can_be_released() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24 range=10.0.0.1-10.0.0.3");
    let in_use =
        || GuestReport { in_use: [1, 2].into_iter().filter_map(ip).collect(), ..GuestReport::default() };
    for vm in 1..=4 {
        cluster.report([(mac(vm), Some(Member::default()))].into(), in_use(), 0);
    }
    assert_eq!([1, 4].map(|vm| cluster.gets(vm)), [ip(3), None]);
    assert!(cluster.release(ip(3)).unwrap().contains("10.0.0.3 can't be released"));
    cluster.record([1], false, 0);
    assert_eq!((cluster.release(ip(3)), cluster.gets(4)), (None, ip(3)));
}

#[test]
fn a_declared_interface_has_its_address_and_its_selectors_before_its_vm_and_after_a_deletion() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/24");
    let db = InterfaceChange { mac: Some(mac(1)), address: Some(ip(2)), tags: Some(["sql".into()].into()) };
    assert_eq!(
        [cluster.declare("db", Some(db.clone())), cluster.declare("web", Some(Default::default()))],
        [None, None]
    );
    let declared = |cluster: &Cluster| {
        let macs = cluster.network().addresses.interfaces.keys();
        Vec::<(Mac, Ipv4Addr)>::from_iter(
            macs.map(|mac| (*mac, cluster.network().assigned_address(*mac).unwrap())),
        )
    };
    let before = declared(&cluster);
    expect!["[(02:00:00:00:00:01, 10.0.0.2), (06:4d:0e:01:73:27, 10.0.0.245)]"]
        .assert_eq(&format!("{before:?}"));
    cluster.record([1], true, 0);
    let selectors = cluster.network().member_record().unwrap().selectors_for(mac(1));
    assert!(
        selectors.contains(&Selector::Vm("db".into())) && selectors.contains(&Selector::Tag("sql".into()))
    );
    assert_eq!(cluster.gets(1), ip(2));

    let refusals = [
        cluster.declare("copy", Some(db.clone())),
        cluster.declare("copy", Some(InterfaceChange { mac: None, ..db.clone() })),
        cluster.declare("db", Some(InterfaceChange { tags: Some([" ".into()].into()), ..db })),
        cluster.declare("mail", None),
    ];
    expect![[r#"
        interfaces of network `n`: `copy` and `db` both have 02:00:00:00:00:01; expected different MAC addresses
        subnet of network `n`: pins: interface `db` and interface `copy` both have 10.0.0.2; expected one VM for it
        interfaces of network `n`: interface `db`: tags: `tag: ` is not a selector: expected 1 to 200 bytes after the colon, without control characters and without spaces at the ends
        interfaces of network `n`: there is no interface `mail`, only db, web"#]].assert_eq(&refusals.map(Option::unwrap).join("\n"));
    cluster.run("delete n");
    assert_eq!(
        cluster.request(&Operation::RestoreNetwork { network: "n".parse().unwrap(), from: None }),
        None
    );
    assert_eq!(declared(&cluster), before);
}

#[test]
fn behind_a_gateway_only_the_range_is_ours() {
    let cluster = with_vms("subnet=10.0.0.0/24 range=10.0.0.100-10.0.0.199 gateway=p1:site:120", 1);
    assert_eq!(cluster.network().addresses.server(), ip(199));
}

#[test]
fn wrong_settings_are_refused_with_their_field() {
    let mut cluster = Cluster::with("subnet=10.0.0.0/16");
    let updates = "gateway=p1:site:120 domain=Blue domain=a..b route=10.0.1.0/24@10.0.0.1 route=0.0.0.0/0@10.0.0.1 \
        route=10.9.0.0/16@10.9.0.1 reserve=10.1.0.1 reserve=10.0.0.0/19 unrouted=outside boot-file=ä boot-server=10.0.0.9";
    let refusals =
        updates.split_whitespace().map(|update| match cluster.attempt(&format!("update n {update}")) {
            Reply::Refused(refusal) => format!("{refusal}\n"),
            reply => panic!("{update}: {reply:?}"),
        });
    expect![[r#"
        subnet of network `n`: range: behind a gateway, the site has addresses too; expected the ones for VMs, as in `--range 192.168.7.100-192.168.7.199`
        subnet of network `n`: domain: `Blue` is not valid; expected up to 64 lower-case letters, digits, dots and hyphens, such as blue.internal
        subnet of network `n`: domain: `a..b` is not valid; expected up to 64 lower-case letters, digits, dots and hyphens, such as blue.internal
        subnet of network `n`: routes: 10.0.1.0/24 can't have a route; expected an IPv4 prefix outside of the subnet, or `router` for the default route
        subnet of network `n`: routes: 0.0.0.0/0 can't have a route; expected an IPv4 prefix outside of the subnet, or `router` for the default route
        subnet of network `n`: route to 10.9.0.0/16: 10.9.0.1 is no host in 10.0.0.0/16; expected one of 10.0.0.1-10.0.255.254
        subnet of network `n`: reserved: 10.1.0.1 is not in 10.0.0.0/16; expected a part of it
        subnet of network `n`: reserved: there are 8192; the limit is 4096
        subnet of network `n`: unrouted: `outside` names no VM; expected vm:NAME, tag:TAG or mac:ADDRESS
        subnet of network `n`: boot_file: expected 1 to 127 ASCII characters without spaces
        subnet of network `n`: boot_server: expected a unicast address, and a `boot_file` to load there
    "#]].assert_eq(&String::from_iter(refusals));
}

#[test]
fn finalizing_gives_running_vms_the_leases_of_their_addresses() {
    let mut state =
        state_at(FeatureLevel::FLOOR, "pool p1\nhost p1/a 10.0.0.1\nnetwork n p1 subnet=10.0.0.0/24");
    assert!(state.check_open(&script::parse("update n domain=blue", &state).operation).is_err());
    let networks = [(asterism_model::NetworkId(1), [(mac(1), Some(Member::default()))].into())].into();
    let report =
        asterism_model::firewall::MemberReport { epoch: state.epoch(), networks, ..Default::default() };
    state = state.after(&Operation::RecordMembers(report)).unwrap();
    let mut cluster = Cluster(state);
    let before = cluster.addresses([1]);
    cluster.run("level 8");
    assert_eq!((vec![cluster.gets(1)], cluster.network().addresses.server()), (before, ip(254)));
}
