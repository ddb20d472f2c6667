//! Revocations and join tokens.

use asterism_model::{MemberChange, NetworkState, NodeId, Operation, StoredToken, Timestamp};
use asterism_testkit::model::World;

fn after(operations: &[Operation]) -> NetworkState {
    operations.iter().fold(World::of("init lab\nlevel 4").state, |state, it| state.after(it).unwrap())
}

fn issue(id: &str) -> Operation {
    let token =
        StoredToken { node: Some(NodeId(2)), expires: Timestamp(9), secret: "ab".into(), used_by: None };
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
