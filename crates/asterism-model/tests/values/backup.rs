use std::collections::BTreeMap;

use asterism_model::{ClusterId, Command, NetworkState, NodeId, Operation, Timestamp, backup::*};

fn sample() -> Backup {
    let mut state = NetworkState::default();
    let operation = Operation::InitCluster { cluster: ClusterId(7), name: "c".parse().unwrap() };
    state.apply(&Command { caller: None, request: None, at: Timestamp(1), operation });
    let taken = TakenAt {
        node: NodeId(2),
        members: BTreeMap::from([(NodeId(2), "10.0.0.2:7400".to_owned())]),
        index: 41,
        term: 3,
        time: Timestamp(1_700_000_000_000),
        program: "1.2.3".to_owned(),
    };
    Backup::of(&state, taken).unwrap()
}

#[test]
fn a_backup_reads_as_it_was_written() {
    let backup = sample();
    assert_eq!(Backup::decode(&backup.encode()).unwrap(), backup);
}

#[test]
fn any_changed_bit_and_any_cut_is_found() {
    let bytes = sample().encode();
    for bit in 0..bytes.len() * 8 {
        let mut flipped = bytes.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(Backup::decode(&flipped).is_err(), "bit {bit}");
    }
    for len in 0..bytes.len() {
        assert!(Backup::decode(&bytes[..len]).is_err(), "cut to {len}");
    }
    assert!(matches!(Backup::decode(&[bytes.as_slice(), b"x"].concat()), Err(BackupError::Checksum)));
}

#[test]
fn a_newer_format_is_distinguished_from_damage() {
    let text = String::from_utf8(sample().encode()).unwrap().replacen("snapshot 1", "snapshot 2", 1);
    let error = Backup::decode(text.as_bytes()).unwrap_err();
    assert_eq!(error.to_string(), "it has format 2, and this program reads up to 1: use a newer version");
}

#[test]
fn a_state_without_a_cluster_is_not_worth_keeping() {
    let taken = TakenAt {
        node: NodeId(1),
        members: BTreeMap::new(),
        index: 0,
        term: 0,
        time: Timestamp(0),
        program: String::new(),
    };
    assert_eq!(Backup::of(&NetworkState::default(), taken), None);
}
