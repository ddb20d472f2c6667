//! Revocations and join tokens.

use asterism_model::{
    AccessRole, CertificateHolder, KnownCertificate, MemberChange, NetworkState, NodeId, Operation,
    StoredToken, Timestamp,
};
use asterism_testkit::model::World;

fn after(operations: &[Operation]) -> NetworkState {
    operations.iter().fold(World::of("init lab\nlevel 5").state, |state, it| state.after(it).unwrap())
}

fn issue(id: &str) -> Operation {
    let token = StoredToken {
        node: Some(NodeId(2)),
        expires: Timestamp(9),
        secret: "ab".into(),
        used_by: None,
        person: None,
    };
    Operation::IssueToken { id: id.into(), token }
}

#[test]
fn neither_a_repeated_command_nor_a_restore_revives_a_token_or_a_certificate() {
    let use_by =
        |attempt: &str| Operation::UseToken { id: "t".into(), attempt: attempt.into(), now: Timestamp(0) };
    let revoke = Operation::RevokeCertificate { name: "bob".into(), key_id: "k".into() };
    let restore = Operation::RestoreState { state: after(&[issue("t")]).into(), members: [].into() };
    let state = after(&[issue("t"), use_by("first"), revoke, restore, issue("t"), use_by("second")]);
    assert_eq!(state.token("t", Timestamp(0)).unwrap().used_by.as_deref(), Some("first"));
    assert!(state.revoked_keys().contains("k"));
}

#[test]
fn a_token_ends_with_its_time_its_successor_or_its_node() {
    assert!(after(&[issue("t")]).token("t", Timestamp(8)).is_some());
    assert!(after(&[issue("t")]).token("t", Timestamp(9)).is_none());
    for end in [issue("next"), Operation::ChangeMembers(MemberChange::Retire { node: NodeId(2) })] {
        assert!(after(&[issue("t"), end]).token("t", Timestamp(0)).is_none());
    }
}

fn certificate(name: &str, key_id: &str, ends: u64) -> KnownCertificate {
    let (holder, starts, ends) =
        (CertificateHolder::Caller(AccessRole::Admin), Timestamp(0), Timestamp(ends));
    KnownCertificate { key_id: key_id.into(), name: name.into(), holder, starts, ends }
}

/// The token has the id of the key.
fn invite(name: &str, id: &str) -> Operation {
    let person = Some(certificate(name, id, 9).into());
    let token = StoredToken { node: None, expires: Timestamp(9), secret: "ab".into(), used_by: None, person };
    Operation::IssueToken { id: id.into(), token }
}

#[test]
fn a_persons_token_ends_with_their_next_one_or_their_revocation() {
    let revoke = Operation::RevokeCertificate { name: "eve".into(), key_id: "e".into() };
    let state =
        after(&[invite("ann", "a"), invite("bob", "b"), invite("bob", "c"), invite("eve", "e"), revoke]);
    let works = ["a", "b", "c", "e"].map(|id| state.token(id, Timestamp(0)).is_some());
    assert_eq!((works, state.certificates().len()), ([true, false, true, false], 4));
}

#[test]
fn tokens_of_people_leave_room_for_a_controller() {
    let state = after(&Vec::from_iter((0..16).map(|it| invite(&it.to_string(), &it.to_string()))));
    assert!(state.after(&invite("ann", "a")).is_err() && state.after(&issue("t")).is_ok());
}

#[test]
fn known_certificates_outlast_a_restore_and_the_first_to_expire_makes_room() {
    let record = |key: u64, ends| Operation::RecordCertificate(certificate("bob", &key.to_string(), ends));
    let restore = Operation::RestoreState { state: after(&[record(0, 5)]).into(), members: [].into() };
    let mut state = after(&[record(1, 9000), record(1, 2), restore]);
    assert_eq!(Vec::from_iter(state.certificates().values().map(|it| it.ends.0)), [5, 9000]);
    for operation in (2..=2000).map(|key| record(key, 10)) {
        state.apply(&asterism_model::Command { request: None, at: Timestamp(0), caller: None, operation });
    }
    assert!(state.certificates().len() == 2000 && !state.certificates().contains_key("0"));
}
