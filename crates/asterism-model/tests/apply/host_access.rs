//! Hosts are known by their keys, and a replaced CA counts as trusted until each host refuses it.

use asterism_model::{
    CertificateFingerprint, Command, HostChange, HostId, NetworkState, NodeId, Operation, Reply,
    SealedSecret, Timestamp,
    host_access::{HostAccessReport, HostCaReplacement, HostKey, OtherKey},
};
use asterism_testkit::model::World;

const A: HostId = HostId(1);
const B: HostId = HostId(2);

fn key(own: u8, issuer: u8) -> HostKey {
    HostKey { own: CertificateFingerprint([own; 32]), issuer: CertificateFingerprint([issuer; 32]) }
}

fn apply(state: &mut NetworkState, operation: Operation) {
    let reply = state.apply(&Command { request: None, at: Timestamp(0), caller: None, operation });
    assert!(matches!(reply, Reply::Applied { .. }), "{reply:?}");
}

fn update(state: &mut NetworkState, host: &str, change: HostChange) {
    apply(state, Operation::UpdateHost { host: host.parse().unwrap(), change });
}

fn report(state: &mut NetworkState, report: HostAccessReport) {
    apply(state, Operation::RecordHostAccess(HostAccessReport { epoch: state.epoch(), ..report }));
}

fn two_hosts() -> NetworkState {
    let mut state =
        World::of("init lab\nclaim c1\nlevel 8\npool p1\nhost p1/a 10.0.0.1\nhost p1/b 10.0.0.2").state;
    for (host, endpoint) in [("p1/a", "ssl:10.1.0.1"), ("p1/b", "ssl:10.1.0.2")] {
        update(&mut state, host, HostChange { ovsdb: endpoint.parse().ok(), ..HostChange::default() });
    }
    report(
        &mut state,
        HostAccessReport { keys: [(A, key(1, 9)), (B, key(2, 9))].into(), ..Default::default() },
    );
    state
}

#[test]
fn another_key_counts_only_from_another_ca_or_after_an_update() {
    let mut state = two_hosts();
    assert_eq!(state.require_key_of(A, key(1, 9)), Ok(()));
    assert_eq!(state.require_key_of(A, key(2, 9)), Err(OtherKey::OfHost("p1/b".into())));
    assert_eq!(state.require_key_of(A, key(3, 8)), Ok(()));
    // A late report changes nothing.
    report(&mut state, HostAccessReport { keys: [(A, key(3, 9))].into(), ..Default::default() });
    assert_eq!(state.require_key_of(A, key(3, 9)), Err(OtherKey::Unknown));
    update(&mut state, "p1/a", HostChange { has_new_key: true, ..HostChange::default() });
    assert_eq!(state.require_key_of(A, key(3, 9)), Ok(()));
}

#[test]
fn a_replacement_locks_out_earlier_controllers_and_needs_its_own_refusals() {
    let mut state = two_hosts();
    let replace = |state: &mut NetworkState, ca: u8| {
        let secret = SealedSecret { key: "00ff".into(), sealed: "ab".into() };
        apply(state, Operation::ReplaceHostCa(HostCaReplacement { authority: key(ca, 0).own, secret }));
    };
    let refuse = |state: &mut NetworkState, ca: u8, host| {
        report(
            state,
            HostAccessReport { refusing: Some((key(ca, 0).own, [host].into())), ..Default::default() },
        );
        Vec::from_iter(state.hosts_trusting_former_ca().map(|host| host.id))
    };
    replace(&mut state, 1);
    assert_eq!(refuse(&mut state, 1, A), [B]);
    report(&mut state, HostAccessReport { relapsed: [A].into(), ..Default::default() });
    assert_eq!(refuse(&mut state, 1, B), [A]);

    apply(&mut state, Operation::RecoverCluster { survivor: NodeId(1), lost: [NodeId(2)].into() });
    replace(&mut state, 1);
    assert_eq!(Vec::from_iter(state.removed_with_host_key()), [NodeId(2)], "a repetition has the same key");
    replace(&mut state, 2);
    assert_eq!(state.removed_with_host_key().next(), None);
    assert_eq!(refuse(&mut state, 1, B), [A, B]);
}
