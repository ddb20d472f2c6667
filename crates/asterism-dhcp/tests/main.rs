//! The answers of the server to good, wrong and damaged requests.

#![allow(clippy::unwrap_used)]

mod findings;

use std::net::Ipv4Addr;

use asterism_dhcp::{AnswerKind, Duplicate, Interface, MAX_FRAME_BYTES, Server, duplicates};
use asterism_model::{
    NetworkId, Operation,
    addresses::SERVER_MAC,
    firewall::{Mac, Member, MemberReport},
};
use asterism_testkit::{
    dhcp::{DISCOVER, MESSAGE_START, REQUEST, option, request},
    model::{script, state},
};
use proptest::prelude::*;

const WEB: Mac = Mac([2, 0, 0, 0, 0, 1]);
const DB: Mac = Mac([2, 0, 0, 0, 0, 2]);
const STRANGER: Mac = Mac([2, 0, 0, 0, 0, 9]);

fn ip(last: u8) -> Ipv4Addr {
    [192, 168, 7, last].into()
}

/// `web` has .10, and `db` has .20.
fn server() -> Server {
    changed(&[])
}

/// The same after these changes of the network.
fn changed(updates: &[&str]) -> Server {
    let state = state(
        "pool p1
        network n p1 mtu=1400 subnet=192.168.7.0/24 range=192.168.7.100-192.168.7.199 router=192.168.7.1
        update n dns=9.9.9.9 dns=192.168.7.2 pin=vm:web@192.168.7.10 pin=vm:db@192.168.7.20",
    );
    let members = [(WEB, "web"), (DB, "db")]
        .map(|(mac, vm)| (mac, Some(Member { vm: vm.into(), ..Member::default() })));
    let networks = [(NetworkId(1), members.into())].into();
    let report =
        MemberReport { epoch: state.epoch(), networks, ready: [NetworkId(1)].into(), guests: [].into() };
    let mut state = state.after(&Operation::RecordMembers(report)).unwrap();
    for update in updates {
        state = state.after(&script::parse(&format!("update n {update}"), &state).operation).unwrap();
    }
    Server::of(&state.networks()[&NetworkId(1)]).unwrap()
}

#[test]
fn an_offer_has_the_address_the_mtu_and_a_valid_header() {
    let answer = server().answer(WEB, &request(WEB, DISCOVER, None, &[(61, b"clone")])).unwrap();
    assert!(matches!(answer.kind, AnswerKind::Offer(lease) if lease.address == ip(10)));
    let (frame, message) = (&answer.frames[0], &answer.frames[0][MESSAGE_START..]);
    assert_eq!([&frame[..6], &frame[6..12], &message[28..34]], [WEB.0, SERVER_MAC.0, WEB.0]);
    assert_eq!([&message[4..8], &message[16..20]], [[0xde, 0xad, 0xbe, 0xef], [192, 168, 7, 10]]);
    let sum: u32 = frame[14..34].chunks(2).map(|it| u32::from(it[0]) << 8 | u32::from(it[1])).sum();
    assert_eq!(sum % 0xffff, 0);
    let expected: [(u8, &[u8]); 9] = [
        (53, &[2]),
        (54, &[192, 168, 7, 254]),
        (1, &[255, 255, 255, 0]),
        (26, &1400_u16.to_be_bytes()),
        (3, &[192, 168, 7, 1]),
        (6, &[9, 9, 9, 9, 192, 168, 7, 2]),
        (51, &31_536_000_u32.to_be_bytes()),
        (58, &300_u32.to_be_bytes()),
        (61, b"clone"),
    ];
    for (code, value) in expected {
        assert_eq!(option(frame, code), Some(value), "option {code}");
    }
}

#[test]
fn only_the_assigned_address_is_acknowledged() {
    let server = server();
    let kind = |mac, kind, own, options: &[(u8, &[u8])]| {
        server.answer(mac, &request(mac, kind, own, options)).map(|it| it.kind)
    };
    let [own, other, ours] = [10, 20, 254].map(|last| ip(last).octets());
    let lease = server.lease(WEB).unwrap();
    assert_eq!(kind(WEB, REQUEST, None, &[(50, &own), (54, &ours)]), Some(AnswerKind::Ack(lease)));
    assert_eq!(kind(WEB, REQUEST, Some(ip(10)), &[]), Some(AnswerKind::Ack(lease)), "a renewal");
    assert_eq!(kind(WEB, REQUEST, None, &[(50, &other)]), Some(AnswerKind::Nak(None)));
    assert_eq!(kind(WEB, REQUEST, Some(ip(20)), &[]), Some(AnswerKind::Nak(Some(ip(20)))));
    assert_eq!(kind(WEB, DISCOVER, None, &[(50, &other)]), Some(AnswerKind::Offer(lease)));
    assert_eq!(kind(WEB, REQUEST, None, &[(50, &own), (54, &other)]), None, "it chose another server");
    assert_eq!(kind(STRANGER, DISCOVER, None, &[]), Some(AnswerKind::NoOffer));
    assert_eq!(kind(STRANGER, REQUEST, Some(ip(150)), &[]), Some(AnswerKind::Nak(Some(ip(150)))));
    assert_eq!(kind(WEB, 4, None, &[(50, &own)]), Some(AnswerKind::Declined(ip(10))));
    assert_eq!(kind(WEB, 7, Some(ip(10)), &[]), Some(AnswerKind::Released));
}

/// The source and the target of each frame.
fn ends(server: &Server, request: &[u8]) -> Vec<[Ipv4Addr; 2]> {
    let address = |frame: &[u8], at: usize| Ipv4Addr::from(*frame[at..].first_chunk::<4>().unwrap());
    server.answer(WEB, request).unwrap().frames.iter().map(|it| [address(it, 26), address(it, 30)]).collect()
}

fn renewal(server: Ipv4Addr, options: &[(u8, &[u8])]) -> Vec<u8> {
    let mut frame = request(WEB, REQUEST, Some(ip(10)), options);
    frame[30..34].copy_from_slice(&server.octets());
    frame
}

#[test]
fn a_refusal_also_reaches_a_client_that_listens_only_at_its_address() {
    let (server, everyone) = (changed(&["pin=vm:web@192.168.7.11"]), Ipv4Addr::BROADCAST);
    assert_eq!(ends(&server, &renewal(ip(254), &[])), [[ip(254), ip(10)], [ip(254), everyone]]);
    let mut flagged = request(WEB, DISCOVER, None, &[]);
    flagged[MESSAGE_START + 10] = 0x80;
    assert_eq!(ends(&server, &flagged), [[ip(254), everyone]]);
}

#[test]
fn the_server_of_a_lease_keeps_answering() {
    let grown = changed(&["subnet=192.168.0.0/20"]).answer(WEB, &renewal(ip(254), &[])).unwrap();
    assert_eq!(option(&grown.frames[0], 1), Some(&[255, 255, 240, 0][..]));
    assert_eq!(option(&grown.frames[0], 54), Some(&ip(254).octets()[..]));

    // The guest starts again, and so connects to the new address.
    let moved = changed(&["reserve=192.168.7.254"]);
    assert_eq!(moved.addresses.servers(), [ip(253), ip(254)].into());
    assert_eq!(ends(&moved, &renewal(ip(254), &[]))[0], [ip(254), ip(10)]);
    assert_eq!(moved.answer(WEB, &renewal(ip(254), &[])).unwrap().kind, AnswerKind::Nak(Some(ip(10))));
}

#[test]
fn only_dhclient_starts_again_for_other_routes() {
    let is_granted = |update, wishes: &[u8]| {
        let answer = changed(&[update]).answer(WEB, &renewal(ip(254), &[(55, wishes)])).unwrap();
        matches!(answer.kind, AnswerKind::Ack(_))
    };
    assert!(!is_granted("router=192.168.7.3", &[1, 28, 2, 3]));
    assert!(is_granted("router=192.168.7.3", &[1, 3]) && is_granted("dns=-", &[1, 28, 2, 3]));
}

#[test]
fn an_offer_has_names_routes_and_a_boot_file_and_no_route_to_itself() {
    let settings =
        "domain=blue.internal route=10.9.0.0/16@192.168.7.20 boot-file=ipxe.efi boot-server=10.0.0.9";
    let offer = |updates: &[&str], mac| {
        changed(updates).answer(mac, &request(mac, DISCOVER, None, &[])).unwrap().frames.remove(0)
    };
    let web = offer(&[settings], WEB);
    assert_eq!([12, 15].map(|code| option(&web, code).unwrap()), [&b"web"[..], b"blue.internal"]);
    assert_eq!(option(&web, 121).unwrap(), [16, 10, 9, 192, 168, 7, 20, 0, 192, 168, 7, 1]);
    assert_eq!(
        [&web[MESSAGE_START + 20..][..4], &web[MESSAGE_START + 108..][..9]],
        [&[10, 0, 0, 9][..], b"ipxe.efi\0"]
    );
    assert_eq!(option(&offer(&[settings], DB), 121), None);

    let unrouted = offer(&[settings, "unrouted=vm:web"], WEB);
    assert_eq!([3, 121].map(|code| option(&unrouted, code)), [None, Some(&[16, 10, 9, 192, 168, 7, 20][..])]);
    assert_eq!(option(&offer(&["router=192.168.7.10"], WEB), 3), None);
}

#[test]
fn a_request_for_settings_and_one_with_a_priority_get_answers() {
    let settings = server().answer(WEB, &request(WEB, 8, Some(ip(99)), &[])).unwrap().frames.remove(0);
    assert_eq!([3, 51].map(|code| option(&settings, code)), [Some(&ip(1).octets()[..]), None]);
    let plain = request(WEB, DISCOVER, None, &[]);
    let tagged = [&plain[..12], &[0x81, 0, 0xc0, 0], &plain[12..]].concat();
    assert_eq!(server().answer(WEB, &tagged), server().answer(WEB, &plain));
}

#[test]
fn requests_for_others_and_odd_frames_get_no_answer() {
    let (server, good) = (server(), request(WEB, DISCOVER, None, &[]));
    let with = |at: usize, byte| [&good[..at], &[byte], &good[at + 1..]].concat();
    for (what, frame) in [
        ("another source", with(11, 2)),
        ("another client", with(MESSAGE_START + 33, 2)),
        ("a relay", with(MESSAGE_START + 24, 10)),
        ("a fragment", with(20, 0x20)),
        ("an option beyond the end", with(MESSAGE_START + 241, 200)),
        ("a jumbo frame", [&good[..], &[0; MAX_FRAME_BYTES]].concat()),
    ] {
        assert_eq!(server.answer(WEB, &frame), None, "{what}");
    }
}

#[test]
fn arp_is_answered_only_for_the_server() {
    let ask = |last| {
        let arp =
            [&[0, 1, 8, 0, 6, 4, 0, 1][..], &WEB.0, &ip(10).octets(), &[0; 6], &ip(last).octets()].concat();
        server().answer(WEB, &[&[0xff; 6][..], &WEB.0, &[8, 6], &arp].concat())
    };
    let expected = [&[0, 2][..], &SERVER_MAC.0, &ip(254).octets(), &WEB.0, &ip(10).octets()].concat();
    assert_eq!(ask(254).unwrap().frames[0][20..], expected);
    assert_eq!(ask(20), None);
}

#[test]
fn an_address_is_a_duplicate_only_if_another_vm_needs_it() {
    const LASTING: u8 = 60;
    let found = |web: &[u8], db: (&str, &[u8])| {
        let claims = |lasts: &[u8]| lasts.iter().map(|last| (ip(*last), *last == LASTING)).collect();
        let web = Interface { claims: claims(web), ..Interface::new(WEB, "web") };
        duplicates(&server(), &[web, Interface { claims: claims(db.1), ..Interface::new(DB, db.0) }])
    };
    let duplicate = |last, owner, others: &[Mac]| {
        [Duplicate { address: ip(last), owner, others: others.iter().copied().collect() }]
    };
    assert_eq!(found(&[20], ("db", &[])), duplicate(20, Some(DB), &[WEB]));
    assert_eq!(found(&[254], ("db", &[])), duplicate(254, None, &[WEB]));
    assert_eq!(found(&[150], ("db", &[150])), duplicate(150, None, &[WEB, DB]));
    assert_eq!(found(&[150], ("db", &[])), [], "nobody else has it");
    assert_eq!(found(&[20], ("web", &[10])), [], "two interfaces of one VM");
    assert_eq!(found(&[1, 50], ("db", &[1, 50])), [], "virtual addresses outside of the range");
    assert_eq!(found(&[LASTING], ("db", &[LASTING])), duplicate(LASTING, None, &[WEB, DB]));
}

proptest! {
    #[test]
    fn a_damaged_request_gets_no_other_address_and_no_larger_frame(
        kind in 0..9_u8,
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..6),
        length in 200..700_usize,
    ) {
        let mut frame = request(WEB, kind, None, &[(50, &ip(10).octets()), (61, &[7; 255])]);
        damage.iter().for_each(|(at, byte)| *at.get_mut(&mut frame) = *byte);
        frame.resize(length, 0);
        for answer in server().answer(WEB, &frame).into_iter().flat_map(|it| it.frames) {
            let given = &answer[MESSAGE_START + 16..][..4];
            prop_assert!(given == ip(10).octets() || given == [0; 4]);
            prop_assert!(answer.len() <= 600);
        }
    }
}
