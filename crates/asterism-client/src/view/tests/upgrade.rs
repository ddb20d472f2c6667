//! Upgrade status and cluster keys as text.

use super::*;
use crate::view::{secrets::SecretsView, upgrade::UpgradeView};

/// Node 2 runs a version without feature levels, and node 3 is unreachable.
fn status() -> v1::ClusterStatus {
    let controller = |node: u64, status| v1::Controller {
        node,
        address: format!("10.0.0.{node}:7400"),
        is_voter: true,
        status: Some(status),
        ..Default::default()
    };
    let reachable = |feature_level, keys: &[&str]| {
        v1::controller::Status::Reachable(v1::ControllerStatus {
            version: "0.1.0".into(),
            feature_level,
            secrets_keys: keys.iter().map(ToString::to_string).collect(),
            ..Default::default()
        })
    };
    v1::ClusterStatus {
        leader: Some(1),
        feature_level: 1,
        secrets: Some(v1::Secrets { key_id: None, sealed: [("0a0a0a0a".to_owned(), 2)].into() }),
        controllers: vec![
            controller(1, reachable(2, &["0a0a0a0a", "0b0b0b0b"])),
            controller(2, reachable(0, &["0a0a0a0a"])),
            controller(3, v1::controller::Status::Unreachable("connection refused".into())),
        ],
        ..Default::default()
    }
}

#[test]
fn an_upgrade_names_what_it_waits_for() {
    let mut view = UpgradeView::from(status());
    assert_eq!(view.opens.len(), asterism_model::FEATURES.len());
    view.opens.truncate(2);
    check_item(
        Format::Table,
        &view,
        expect![[r#"
            feature level:  1

            CONTROLLER  ADDRESS        VERSION      MAX LEVEL
            1           10.0.0.1:7400  0.1.0        2
            2           10.0.0.2:7400  0.1.0        0
            3           10.0.0.3:7400  unreachable  -

            `asterctl upgrade finalize` enables: alarms and silences that no rename concerns, marking an incomplete list of a host's VMs
            it waits for controller 1 to run a newer version: it supports level 2
            it waits for controller 2 to run a newer version: it supports level 0
            it waits for controller 3 to answer
        "#]],
    );
}

#[test]
fn nothing_is_waited_for_when_the_upgrade_is_finalized() {
    let mut finalized = status();
    finalized.feature_level = asterism_model::FeatureLevel::HIGHEST.number();
    let view = UpgradeView::from(finalized);
    assert!(view.opens.is_empty() && view.waits_for.is_empty(), "{view:?}");
    assert!(view.text().ends_with("All features are enabled.\n"));
}

#[test]
fn keys_are_shown_with_those_who_lack_them() {
    check_item(
        Format::Table,
        &SecretsView::from(status()),
        expect![[r#"
            KEY       CURRENT  SECRETS  ON CONTROLLERS  MISSING ON
            0a0a0a0a  yes      2        1, 2            3
            0b0b0b0b  no       0        1               2, 3
        "#]],
    );
}
