//! What the evidence about a guest says of it.

use asterism_dhcp::{
    AnswerKind, Exchanges, Finding, Interface, OVERDUE_S, Obstacle, Server, findings, report,
};
use asterism_model::{Timestamp, firewall::Mac};

use crate::{DB, STRANGER, WEB, changed, ip, server};

const LATER: u64 = 20;
const OVERDUE: u64 = OVERDUE_S as u64 + LATER;

fn at(seconds: u64) -> Timestamp {
    Timestamp(seconds * 1000)
}

/// Both guests with the leases of these servers.
fn guests([web, db]: [&Server; 2]) -> [Interface<'static>; 2] {
    [(WEB, "web", web), (DB, "db", db)]
        .map(|(mac, vm, server)| answered(mac, vm, AnswerKind::Ack(server.lease(mac).unwrap())))
}

fn answered(mac: Mac, vm: &str, answer: AnswerKind) -> Interface<'_> {
    let mut exchanges = Exchanges::default();
    exchanges.note(mac, answer, at(0));
    Interface { exchange: exchanges.get(mac), ..Interface::new(mac, vm) }
}

fn settled(server: &Server, guests: &[Interface<'_>]) -> Vec<Mac> {
    report(server, guests, [].into_iter(), at(LATER)).settled.into_keys().collect()
}

#[test]
fn a_change_is_pending_until_the_guest_has_it() {
    for (update, overdue) in
        [("pin=vm:web@192.168.7.11", Finding::KeepsAddress), ("unrouted=vm:web", Finding::KeepsSettings)]
    {
        let (old, new) = (server(), changed(&[update]));
        let before = guests([&old, &old]);
        assert_eq!(before[0].address_in_use(&new), Some(ip(10)));
        assert_eq!(findings(&new, &before, at(LATER)), [(WEB, Finding::Outdated)]);
        assert_eq!(findings(&new, &before, at(OVERDUE)), [(WEB, overdue)]);
        assert_eq!(settled(&new, &before), []);
        let after = guests([&new, &new]);
        assert_eq!((findings(&new, &after, at(OVERDUE)), settled(&new, &after)), (vec![], vec![WEB]));
    }
}

#[test]
fn a_new_leader_takes_arp_as_evidence_and_silence_as_none() {
    let (new, unknown) = (changed(&["pin=vm:web@192.168.7.11"]), Interface::new(WEB, "web"));
    let old = Interface { used: [ip(10)].into(), ..unknown.clone() };
    let moved = Interface { claims: [(ip(11), false)].into(), ..old.clone() };
    for (guest, in_use, is_settled) in
        [(unknown, None, false), (old, Some(10), false), (moved, Some(11), true)]
    {
        assert_eq!(guest.address_in_use(&new), in_use.map(ip));
        assert_eq!(findings(&new, std::slice::from_ref(&guest), at(LATER)).is_empty(), is_settled);
        assert_eq!(settled(&new, &[guest]) == [WEB], is_settled);
    }
}

#[test]
fn guests_in_two_subnets_are_apart() {
    let (old, new) = (server(), changed(&["subnet=10.0.0.0/24 range=- router=- pin=vm:web@- pin=vm:db@-"]));
    assert_eq!(findings(&new, &guests([&old, &old]), at(LATER)), [WEB, DB].map(|it| (it, Finding::Outdated)));
    assert_eq!(findings(&new, &guests([&new, &old]), at(LATER)), [(DB, Finding::Apart)]);
}

#[test]
fn a_guest_without_an_address_has_the_reason() {
    let found = |server: &Server, guest| {
        Vec::from_iter(findings(server, &[guest], at(LATER)).into_iter().map(|it| it.1))
    };
    let swapped = changed(&["pin=vm:web@192.168.7.20 pin=vm:db@192.168.7.10"]);
    assert_eq!(
        found(&swapped, answered(WEB, "web", AnswerKind::NoOffer)),
        [Finding::NoAddress(Obstacle::HeldBy(DB))]
    );
    assert_eq!(
        found(&server(), answered(WEB, "web", AnswerKind::Declined(ip(10)))),
        [Finding::Declined(ip(10))]
    );
    let bridged = Interface { asks_as: Some(STRANGER), ..Interface::new(WEB, "web") };
    assert_eq!(found(&server(), bridged), [Finding::AsksAs(STRANGER)]);
    let fixed = Interface { claims: [(ip(99), false)].into(), ..Interface::new(WEB, "web") };
    assert_eq!(found(&server(), fixed), [Finding::OtherAddress(ip(99))]);
}

#[test]
fn an_earlier_server_that_hides_a_machine_of_the_site_is_named() {
    let old = server();
    let moved = changed(&[&format!("reserve={}", old.address)]);
    for (has_gateway, finding) in [(true, Finding::KeepsServer(old.address)), (false, Finding::KeepsSettings)]
    {
        let new = Server { has_gateway, ..moved.clone() };
        assert_eq!(findings(&new, &guests([&old, &new]), at(OVERDUE)), [(WEB, finding)]);
    }
}
