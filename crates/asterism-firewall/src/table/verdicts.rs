//! The flows that ask the rules about each [`Kind`] of packet, and act on the answer.

use asterism_model::firewall::Action::Allow;
use asterism_openflow::{
    Action::{Call, Commit, Move, Set},
    Field,
};

use super::{
    Table,
    layout::*,
    packet::*,
    records::{ANSWERS, drop_as, forged},
    rules::decision,
};
use crate::DropReason;

const BFD_PORT: u16 = 3784;

impl Table<'_> {
    pub(super) fn judge(&mut self) {
        let free = [Set(decision(NO_RULE_ID, Allow))];
        self.add(JUDGE, GENERAL, &[is(Kind::Free)], &free);
        self.add(JUDGE, GENERAL, &[is(Kind::DhcpRequest)], &free);
        self.add(JUDGE, SPECIFIC, &[is(Kind::DhcpRequest), TO_GUEST], &[forged()]);
        // ARP passes whatever the rules say, so a guest's bridge would storm without spanning tree.
        self.add(
            JUDGE,
            SPECIFIC,
            &[SPANNING_TREE, address(Field::EthDst, BRIDGES), not(FROM_GUEST), TO_ROUTER],
            &free,
        );
        // This takes the place of the default, so a rule can still refuse it.
        for family in &FAMILIES {
            self.add(FORWARD, GENERAL, &[family.ip, VRRP, not(FROM_GUEST), TO_ROUTER], &free);
        }
        for (kind, first, second) in [
            (Kind::Segment, FORWARD, vec![Call(REVERSE)]),
            (Kind::Error, ANY_FORWARD, vec![Call(ANY_REVERSE)]),
            (Kind::Reply, REVERSE, vec![Set(is(Kind::Turned)), Call(FORWARD)]),
        ] {
            self.route(JUDGE, GENERAL, &[is(kind)], &[first, JUDGE_AGAIN]);
            self.add(JUDGE_AGAIN, GENERAL, &[is(kind), not(ALLOWED)], &second);
        }
        self.route(JUDGE, OTHERWISE, &[], &[FORWARD]);
    }

    pub(super) fn verdicts(&mut self, zone: u16) {
        self.route(VERDICT, GENERAL, &[ALLOWED], &[TO_UNKNOWN, DELIVER]);
        self.route(VERDICT, SPECIFIC, &[ALLOWED, is(Kind::Attempt)], &[COUNT, TO_UNKNOWN, DELIVER]);
        self.route(VERDICT, OTHERWISE, &[], &[COUNT, DROP]);
        // Storing clears the fields of the connection, so all rules are asked before it.
        let store = [Call(CONNECTIONS), Commit { zone, mark: Field::EthSrc }];
        let open = [&[Call(COUNT), Call(TO_UNKNOWN)][..], &store, &[Call(DELIVER)]].concat();
        for &Family { ip, .. } in &FAMILIES {
            self.add(VERDICT, SPECIFIC, &[ip, ALLOWED, is(Kind::Opening)], &open);
            self.add(VERDICT, SPECIFIC, &[ip, ALLOWED, is(Kind::Turned), not(IS_ICMP)], &open);
            // The userspace datapath shows no ports of fragments.
            self.add(VERDICT, EXCEPTION, &[ip, not(ALLOWED), UDP, FRAGMENT], &drop_as(DropReason::Fragments));
            // The rules may have allowed the request on another way, such as through a balancer. Only a
            // record of the answer then shows which rule is missing.
            let record_answer = [&[Call(DROP)][..], &drop_as(DropReason::OpenConnection)].concat();
            for answer in ANSWERS {
                self.add(VERDICT, EXCEPTION, &[&[ip, not(ALLOWED)], answer.matches].concat(), &record_answer);
            }
            // In an audit, a refused request is answered. Unless it is stored, its replies count as attempts.
            let refuse = [&[Call(COUNT), Call(DROP)][..], &store].concat();
            self.add(VERDICT, SPECIFIC, &[ip, not(ALLOWED), is(Kind::Opening), AUDITED], &refuse);
        }
        // These do not show who has opened the connection, so they are no attempts.
        for kind in [Kind::Segment, Kind::Turned, Kind::Error] {
            self.add(VERDICT, SPECIFIC, &[not(ALLOWED), is(kind)], &drop_as(DropReason::OpenConnection));
        }
        self.multicast_verdicts();
    }

    /// Only the receivers' hosts know them, so each of these counts and records.
    fn multicast_verdicts(&mut self) {
        let hit = [Move { from: MULTICAST_DECISION, to: DECISION, bits: 32 }, Call(HITS)];
        self.add(MULTICAST_VERDICT, OTHERWISE, &[is(Kind::Attempt)], &hit);
        self.add(MULTICAST_VERDICT, GENERAL, &[SOME_REFUSED], &[&hit[..], &[Call(DROP)]].concat());
        for kind in [Kind::Segment, Kind::Error] {
            self.add(
                MULTICAST_VERDICT,
                SPECIFIC,
                &[is(kind), SOME_REFUSED],
                &drop_as(DropReason::OpenConnection),
            );
        }
        // A gateway's beacons are meant for switches.
        self.add(MULTICAST_VERDICT, EXCEPTION, &V4.udp(BFD_PORT, &[FROM_UPLINK]), &[]);
    }
}
