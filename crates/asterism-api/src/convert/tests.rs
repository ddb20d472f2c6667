//! Tests round trips, field names in errors, and arbitrary input.

use std::fs;

use asterism_model::{
    AccessRole, Command, Drain, DrainExtent, HostId, NetworkState, Operation, RequestId, SessionId, Timestamp,
};
use asterism_testkit::model::generate;
use expect_test::expect;
use proptest::{collection::vec, prelude::*};
use prost::Message;
use serde_json::{Value, json};

use super::{enums::Mirror, *};
use crate::{Class, Failure, v1};

fn received(request: &v1::WriteRequest, role: AccessRole) -> Result<Operation, Failure> {
    Ok(operation_from_request(request, role)?)
}

fn of_json(json: impl ToString) -> v1::WriteRequest {
    v1::WriteRequest {
        operation: Some(v1::write_request::Operation::Json(json.to_string())),
        ..Default::default()
    }
}

/// Decodes and converts; an error must name a field.
fn take_in(bytes: &[u8]) -> Result<(), TestCaseError> {
    if let Ok(request) = v1::WriteRequest::decode(bytes)
        && let Err(failure) = received(&request, AccessRole::Operator)
    {
        prop_assert!(failure.is_invalid && !failure.field.is_empty(), "{failure:?}");
    }
    Ok(())
}

/// The model's examples of all stored operations, with the names of their files.
fn stored_operations() -> Vec<(String, Value)> {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../asterism-model/tests/stored_v1/commands");
    let mut all = Vec::from_iter(fs::read_dir(folder).unwrap().map(|file| {
        let path = file.unwrap().path();
        let operation = asterism_model::stored::decode_command(&fs::read(&path).unwrap()).unwrap().operation;
        (path.file_stem().unwrap().to_string_lossy().into_owned(), json!(operation))
    }));
    all.sort_by(|a, b| a.0.cmp(&b.0));
    all
}

/// The JSON pointers of all objects in a value.
fn objects(value: &Value, pointer: &str) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(fields) => fields.iter().map(|(key, it)| (key.replace('/', "~1"), it)).collect(),
        Value::Array(items) => items.iter().enumerate().map(|(index, it)| (index.to_string(), it)).collect(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => Vec::new(),
    };
    let inner = children.into_iter().flat_map(|(key, child)| objects(child, &format!("{pointer}/{key}")));
    inner.chain(value.is_object().then(|| pointer.to_owned())).collect()
}

#[test]
fn only_listed_operations_are_accepted_and_they_survive_the_wire() {
    let mut accepted = Vec::new();
    for (name, json) in stored_operations() {
        let Ok(operation) = received(&of_json(&json), AccessRole::Admin) else { continue };
        assert_eq!(json!(operation), json);
        let request = v1::WriteRequest::decode(&*v1::WriteRequest::from(&operation).encode_to_vec()).unwrap();
        assert_eq!(received(&request, AccessRole::Operator), Ok(operation));
        assert_eq!(received(&request, AccessRole::Viewer).unwrap_err().class, Class::NotPermitted, "{name}");
        accepted.push(json.as_object().and_then(|it| it.keys().next().cloned()).unwrap_or(name) + "\n");
    }
    accepted.dedup();
    expect![[r#"
        add_host
        add_pool
        change_firewall
        change_settings
        create_network
        delete_network
        disable_host
        enable_host
        move_center
        move_pool_center
        open_session
        release_addresses
        release_network
        remove_host
        remove_pool
        rename_host
        rename_network
        rename_pool
        restore_network
        update_host
        update_network
    "#]]
    .assert_eq(&accepted.concat());
}

#[test]
fn an_unknown_field_is_refused_at_any_depth() {
    for (name, json) in stored_operations() {
        for pointer in objects(&json, "") {
            let mut extended = json.clone();
            extended.pointer_mut(&pointer).unwrap()["not known"] = true.into();
            assert!(received(&of_json(extended), AccessRole::Admin).is_err(), "{name} at {pointer}");
        }
    }
}

#[test]
fn the_list_and_the_role_are_checked_before_the_fields() {
    let refusal = |json: Value, role| received(&of_json(json), role).unwrap_err();
    assert_eq!(refusal(json!({"add_pool": 7}), AccessRole::Viewer).class, Class::NotPermitted);
    let unlisted = refusal(json!({"restore_state": 7}), AccessRole::Admin);
    assert!(unlisted.message.contains("`restore_state` can't be requested; expected one of"), "{unlisted}");
}

#[test]
fn an_error_names_the_field_and_what_would_be_valid() {
    let host = |transport: Value| {
        let transports = json!({"storage": transport});
        let host =
            json!({"name": "a", "ovsdb": "tcp:127.0.0.1", "datapath": "system", "transports": transports});
        json!({"add_host": {"pool": "p1", "host": host}})
    };
    let update = |change: Value| json!({"update_network": {"network": "blue", "change": change}});
    let policy = json!({"mode": "off", "default": "allow"});
    let requests = [
        host(json!({"address": "10.20.1.1", "mtu": 70_000})),
        host(json!({"address": "10.20.1", "mtu": 1500})),
        host(json!({"address": "10.20.1.1", "mtu": 1500, "speed": 10})),
        update(json!({"prefer_hosts": {"p1": "a b"}})),
        update(json!({"subnet": {"ntp": "10.0.0.1"}})),
        json!({"change_settings": {"mode": "asleep"}}),
        json!({"change_firewall": {"network": "blue", "edits": [{"replace": policy}]}}),
        json!({"add_pool": {"name": "p1"}, "remove_pool": {"pool": "p1"}}),
    ];
    let errors =
        requests.map(|json| format!("{}\n", received(&of_json(json), AccessRole::Admin).unwrap_err()));
    expect![[r#"
        add_host.host.transports.storage.mtu: invalid value: integer `70000`, expected u16 at line 1 column 134
        add_host.host.transports.storage.address: invalid IP address syntax at line 1 column 120
        add_host.host.transports.storage.speed: unknown field; expected a field of version 0.5.0
        update_network.change.prefer_hosts.p1: `a b` is not a name: expected 1 to 63 of the letters a to z and A to Z, digits, `.`, `_` and `-`, beginning with a letter or digit at line 1 column 56
        update_network.change.subnet.ntp: unknown field; expected a field of version 0.5.0
        change_settings.mode: unknown variant `asleep`, expected `active` or `read_only` at line 1 column 35
        change_firewall.edits: `replace` can't be requested; expected single edits, or a configuration
        json: expected an object with exactly one operation
    "#]].assert_eq(&errors.concat());
}

proptest! {
    #[test]
    fn bytes_of_all_sorts_convert_or_give_a_named_error(bytes in vec(any::<u8>(), 0..200)) {
        take_in(&bytes)?;
    }

    /// Every other message that comes from a client and is converted.
    #[test]
    fn bytes_of_other_requests_convert_or_give_a_named_error(bytes in vec(any::<u8>(), 0..200)) {
        if let Ok(access) = v1::XapiAccess::decode(bytes.as_slice()) {
            let _ = super::access_from_proto(Some(&access)).and_then(super::AccessRequest::whole);
        }
        if let Ok(request) = v1::ListAuditRequest::decode(bytes.as_slice()) {
            let (entries, dropped) = super::list_audit(&NetworkState::default(), &request);
            prop_assert_eq!((entries.len(), dropped), (0, 0));
        }
        if let Ok(request) = v1::ReportDeniedRequest::decode(bytes.as_slice())
            && let Err(error) = super::denied_from_proto(request)
        {
            prop_assert_eq!(error.field, "role");
        }
    }

    #[test]
    fn damaged_requests_convert_or_give_a_named_error(
        (_, json) in prop::sample::select(stored_operations()),
        damage in vec((any::<prop::sample::Index>(), 0..128_u8), 1..6),
    ) {
        let mut bytes = of_json(json).encode_to_vec();
        for (index, byte) in damage {
            *index.get_mut(&mut bytes) = byte;
        }
        take_in(&bytes)?;
    }

    #[test]
    fn every_state_can_be_shown(operations in vec(generate::operation(), 0..30)) {
        let mut state = NetworkState::default();
        let init = Operation::InitCluster { cluster: asterism_model::ClusterId(1), name: "c".parse().unwrap() };
        for operation in std::iter::once(init).chain(operations) {
            let reply = state.apply(&Command { caller: None, request: None, at: Timestamp(1), operation });
            if let Err(refusal) = receipt(1, reply) {
                let status = tonic::Status::from(crate::ApiError::from(refusal.clone()));
                let failure = crate::Failure::from_status(&status);
                prop_assert!(!failure.reason.is_empty(), "{refusal:?}");
            }
        }
        for shown in state.networks().values() {
            prop_assert_eq!(network(&state, shown).pools.len(), topology(&state, shown).stars.len());
        }
        for shown in state.events() {
            prop_assert!(!event(shown).kind.is_empty());
        }
        let all = list_hosts(&state, &v1::ListHostsRequest::default()).unwrap();
        prop_assert_eq!(all.len(), state.hosts().len());
    }
}

#[test]
fn a_drain_keeps_its_extent() {
    for extent in [DrainExtent::Announced, DrainExtent::Standby, DrainExtent::All, DrainExtent::Cut] {
        let drain = Drain { host: HostId(7), extent };
        let message = super::topology::drain(&NetworkState::default(), drain);
        assert_eq!(message.extent().to_model(), Some(extent));
    }
}

#[test]
fn an_event_has_kind_fields_and_text() {
    let mut state = NetworkState::default();
    let init = Operation::InitCluster { cluster: asterism_model::ClusterId(1), name: "c".parse().unwrap() };
    let claim = Operation::ClaimEpoch { node: asterism_model::NodeId(2) };
    for operation in [init, claim] {
        state.apply(&Command { caller: None, request: None, at: Timestamp(5), operation });
    }
    let shown = event(state.events().back().unwrap());
    expect![[r#"
        Event {
            sequence: 2,
            at_ms: 5,
            kind: "epoch_claimed",
            fields: {
                "epoch": "1",
                "node": "2",
            },
            text: "controller 2 leads, epoch 1",
        }
    "#]]
    .assert_debug_eq(&shown);
}

#[test]
fn a_request_id_survives_the_wire() {
    let id = RequestId { session: SessionId(3), sequence: 4 };
    assert_eq!(request_id_from_proto(request_id_to_proto(id)), id);
}
