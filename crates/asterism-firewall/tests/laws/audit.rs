//! An audit foresees enforcement: it passes each frame, and records exactly those that `enforce` withholds.

use asterism_firewall::{Traffic, is_learned};
use asterism_model::firewall::FirewallMode;
use asterism_openflow::Request;

use super::*;

#[test]
fn an_audit_records_what_enforcement_drops() {
    let all = paths(&[WEB, DB, ROUTER, OUTSIDE], &[WEB, DB, ROUTER, OUTSIDE, BROADCAST]);
    let ordinary = Vec::from_iter(all.into_iter().flat_map(ordinary_frames));
    // The request took another way, as behind a balancer, so this switch has not seen it.
    let answers = Vec::from_iter(paths(&[WEB, DB, OUTSIDE], &[WEB, DB, OUTSIDE]).into_iter().map(answer));
    let frames = prop_oneof![4 => select(ordinary), 1 => select(answers), 1 => select(exceptions(WEB, DB))];
    let records_multicasts = |flow: &Flow| flow.to_string().contains("cookie=0xa3,");
    check(histories(frames, evaluator::firewalls(), 30), law, records_multicasts, "the audit is wrong");
}

fn answer(path: Path) -> Vec<u8> {
    path.tcp(22, 40_000, SYN | ACK)
}

fn law(switch: &mut Switch, history: Vec<Step<Vec<u8>>>) -> TestCaseResult {
    let (mut firewall, mut ports) = (firewall(json!({})), ports());
    for step in history {
        match step {
            Step::Send(frame) => compare(switch, &firewall, &ports, &frame)?,
            Step::Change(new) => firewall = new,
            Step::Migrate(vm) => migrate(&mut ports, vm),
        }
    }
    Ok(())
}

fn compare(switch: &mut Switch, firewall: &Firewall, ports: &Ports, frame: &[u8]) -> TestCaseResult {
    let (from, to) = (frame[11], frame[5]);
    let entry = place(ports, from);
    let receivers = if to == BROADCAST { vec![WEB, DB, NEAR, ROUTER, OUTSIDE] } else { vec![to] };
    let exits = Vec::from_iter(receivers.iter().map(|to| place(ports, *to)).filter(|exit| *exit != entry));
    switch.install(&with_mode(firewall, FirewallMode::Enforce), ports);
    let enforced = switch.send_at(entry, frame);
    let is_withheld = exits.iter().any(|exit| !enforced.contains(exit));

    let audit = with_mode(firewall, FirewallMode::Audit);
    switch.install(&audit, ports);
    let dump = switch.dump(None);
    let records = dump.iter().filter(|flow| is_learned(flow) && flow.instructions.is_empty());
    switch.change(&Vec::from_iter(records.map(Request::DeleteExactly)));
    switch.command(&["fdb/flush"]);
    let audited = switch.send_at(entry, frame);
    prop_assert!(exits.iter().all(|exit| audited.contains(exit)), "the audit drops a frame");

    // A VM's own host records what it sends.
    if entry != UPLINK || from == OUTSIDE {
        let counters = switch.counters(&audit);
        let mut refused = counters
            .refused
            .iter()
            .filter(|record| !record.is_answer && record.attempt.from.mac == Some(mac(from)))
            .map(|record| audit.evaluate(&record.attempt));
        let is_named = refused.any(|verdict| !verdict.allowed || verdict.is_partial)
            || counters.dropped.iter().any(|count| count.port == u16::from(entry));
        prop_assert_eq!(is_named, is_withheld, "the audit is wrong: {:?}\n{}", counters, switch.trace(frame));

        // A count names no port, so it can't tell which rule a connection needs.
        let path = [v4(from, to), v6(from, to)].into_iter().find(|path| answer(*path) == frame);
        if let Some(path) = path.filter(|_| is_withheld) {
            let is_recorded = |attempt| counters.refused.iter().any(|record| record.attempt == attempt);
            let request = path.back().attempt(Traffic::Tcp(22));
            let is_forged = is_recorded(path.attempt(Traffic::Tcp(40_000)));
            prop_assert!(is_forged || is_recorded(request), "the audit hides a connection: {counters:?}");
        }
    }
    Ok(())
}
