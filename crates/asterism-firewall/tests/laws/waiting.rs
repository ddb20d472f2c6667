//! A waiting port gets no unicast until it sends, or until the lease ends. Nothing else changes.

use std::collections::BTreeSet;

use asterism_firewall::waiting_lease;
use asterism_openflow::Request;

use super::*;

#[test]
fn a_waiting_port_loses_only_unicast_and_only_until_its_first_frame() {
    let all = paths(&[WEB, DB, ROUTER, FAR, OUTSIDE], &[WEB, DB, ROUTER, VIRTUAL, OUTSIDE, BROADCAST]);
    let frames = select(Vec::from_iter(all.into_iter().flat_map(ordinary_frames)));
    let waiting = proptest::sample::subsequence(vec![WEB, DB, ROUTER], 1..=3);
    let cases = (waiting, select(&["open", "closed"]), vec((frames, prop::bool::weighted(0.8)), 1..30));
    let reference = RefCell::new(Switch::with(&policy(json!({}))));
    let is_lease_check = |flow: &Flow| flow.to_string().contains("resubmit(,44)");
    check(
        cases,
        |switch, (waiting, fail, frames)| law([switch, &mut reference.borrow_mut()], &waiting, fail, frames),
        is_lease_check,
        "the receivers differ",
    );
}

#[test]
fn a_port_that_has_sent_before_a_leader_saw_it_does_not_wait() {
    let (policy, mut ports, [new, _]) = (policy(json!({})), ports(), NEW);
    let mut switch = Switch::with(&policy);
    switch.send_at(new, &v4(FAR, BROADCAST).arp(ARP, FAR));
    ports.vms.insert(new.into(), Admission::Member(mac(FAR)));
    ports.waiting.insert(new.into());
    switch.change(&[Request::Add(&waiting_lease())]);
    switch.install(&policy, &ports);
    assert_eq!(switch.send(&v4(DB, FAR).tcp(5432, 40_000, ACK)), [new, UPLINK]);
    let lease =
        switch.dump(Some(waiting_lease().table())).into_iter().find(|it| waiting_lease().is_shown_by(it));
    assert_eq!(lease.unwrap().timeouts_s, (0, 15), "it ends without a leader");
}

/// The second switch has no waiting port. Each frame comes with whether a leader has renewed the lease.
fn law(
    [switch, reference]: [&mut Switch; 2],
    waiting: &[u8],
    fail: &str,
    frames: Vec<(Vec<u8>, bool)>,
) -> TestCaseResult {
    let macs = json!({ "vm:db": [mac(VIRTUAL)] });
    let policy = policy(json!({ "default": "allow", "fail": fail, "rules": [], "macs": macs }));
    let (mut silent, lease) = (BTreeSet::from_iter(waiting.iter().copied()), waiting_lease());
    reference.reset();
    reference.install(&policy, &ports());
    switch
        .install(&policy, &Ports { waiting: waiting.iter().map(|port| (*port).into()).collect(), ..ports() });
    for (frame, has_lease) in frames {
        switch.change(&[if has_lease {
            Request::Add(&lease)
        } else {
            Request::Delete { cookie: lease.cookie() }
        }]);
        reference.clear_cache();
        silent.remove(&frame[11]);
        let mut expected = reference.send(&frame);
        expected.retain(|port| !(has_lease && frame[5] != BROADCAST && silent.contains(port)));
        prop_assert_eq!(switch.send(&frame), expected, "the receivers differ");
    }
    Ok(())
}
