//! The parsers of untrusted input, each as a function that takes arbitrary bytes.
//!
//! Nothing may panic, and what is asserted here must hold. libFuzzer calls them (`targets/`), and so does a
//! test of every run with the bytes in `seeds/` (`crates/asterismd/tests/corpus.rs`).

use std::{fs, path::Path, sync::OnceLock};

use asterism_api::{Failure, convert, v1};
use asterism_model::{
    AccessRole, Command, NetworkState, Operation, Timestamp,
    stored::{decode_command, decode_state, encode_command, encode_state},
};
use asterism_openflow::{Reply, Request};
use asterism_ovsdb::{
    Limits,
    codec::Codec,
    message::Message as OvsdbMessage,
    observe::observe as observe_host,
    replica::{Replica, UpdateForm},
    schema::Schema,
};
use asterism_xapi::{
    events::Batch,
    guests::Guests,
    inventory::inventory,
    jsonrpc,
    observe::{Authorities, observe as observe_pool},
    plugin,
    records::{Class, Records},
};
use prost::Message as _;
use serde_json::{Value, json};

/// Takes any bytes.
pub type Entry = fn(&[u8]);

/// All of them, by the names of their directories in `seeds/`.
pub const ENTRIES: [(&str, Entry); 7] = [
    ("ovsdb", ovsdb),
    ("api", api),
    ("stored", stored),
    ("config", config),
    ("xapi", xapi),
    ("openflow", openflow),
    ("dhcp", dhcp),
];

/// A frame that a guest sends to the leader. Its answer must fit into the smallest MTU.
pub fn dhcp(frame: &[u8]) {
    let addresses = json!({
        "subnet": {"prefix": "192.168.7.0/24", "router": "192.168.7.1"},
        "assignments": {"02:00:00:00:00:01": {"address": "192.168.7.10"}},
    });
    let addresses = serde_json::from_value(addresses).expect("a subnet with an assignment");
    let server = asterism_dhcp::Server::new(&addresses, &Default::default(), 1446).expect("a subnet");
    if let Some(answer) = server.answer(asterism_model::firewall::Mac([2, 0, 0, 0, 0, 1]), frame) {
        assert!(answer.frames.iter().all(|frame| frame.len() <= 14 + 576));
    }
}

/// What a bridge sends: decoded, read as counters, and sent back as deletions.
pub fn openflow(mut bytes: &[u8]) {
    let policy = asterism_firewall::Policy::of(&Default::default());
    while let Ok(Some(decoded)) = asterism_openflow::decode(bytes) {
        assert!(decoded.length >= 8);
        bytes = &bytes[decoded.length..];
        if let Reply::Flows { flows, .. } = &decoded.reply {
            flows.iter().for_each(|flow| Request::DeleteExactly(flow).encode(0, &mut Vec::new()));
            for refused in asterism_firewall::read(&policy, flows).refused {
                policy.evaluate(&refused.attempt);
            }
        } else if let Reply::Echo(body) = &decoded.reply {
            Request::EchoReply(body).encode(decoded.xid, &mut Vec::new());
        }
    }
}

/// What a host's database sends: cut into messages, applied to a copy of its tables, and seen as a host.
pub fn ovsdb(bytes: &[u8]) {
    let schema = Schema::from_json(&vswitch()).expect("it has all columns");
    let mut codec = Codec::new(Limits::default());
    codec.feed(bytes);
    let mut copies = [UpdateForm::Whole, UpdateForm::Differences].map(|form| (form, Replica::default()));
    while let Ok(Some(value)) = codec.next_message() {
        let Ok(message) = OvsdbMessage::try_from(value) else { continue };
        let body = match message {
            OvsdbMessage::Request { params, .. } => params,
            OvsdbMessage::Notification(notification) => notification.params,
            OvsdbMessage::Reply { result: Ok(result), .. } => result,
            OvsdbMessage::Reply { result: Err(error), .. } => {
                let _ = (error.to_string(), error.is_unknown_method());
                continue;
            }
        };
        let _ = Schema::from_json(&body);
        // Updates follow the monitor's name, except in the answer to `monitor`.
        let updates = body.as_array().and_then(|members| members.last()).unwrap_or(&body);
        for (form, copy) in &mut copies {
            if copy.apply(&schema, *form, updates).is_err() {
                *copy = Replica::default();
            }
            let _ = observe_host(copy, 1);
        }
    }
}

/// Just what is read of Open vSwitch's schema.
fn vswitch() -> Value {
    let several = json!({ "type": { "key": "string", "min": 0, "max": "unlimited" } });
    let single = json!({ "type": "string" });
    let kind = |column| match column {
        "external_ids" | "other_config" | "bridges" | "ports" | "interfaces" | "options" | "bfd"
        | "bfd_status" => &several,
        _ => &single,
    };
    let mut schema = json!({});
    for table in asterism_ovsdb::schema::Table::ALL {
        for &column in table.columns() {
            schema["tables"][table.name()]["columns"][column] = kind(column).clone();
        }
    }
    schema
}

/// What callers ask of the admin service: converted, and applied to a state.
pub fn api(bytes: &[u8]) {
    // Mutations of plain JSON stay readable more often than those of a whole message.
    let of_json = std::str::from_utf8(bytes).ok().map(|json| v1::WriteRequest {
        operation: Some(v1::write_request::Operation::Json(json.into())),
        ..Default::default()
    });
    for request in v1::WriteRequest::decode(bytes).into_iter().chain(of_json) {
        let receive =
            |request: &v1::WriteRequest| convert::operation_from_request(request, AccessRole::Operator);
        match receive(&request) {
            Ok(operation) => {
                assert_eq!(receive(&(&operation).into()).ok().as_ref(), Some(&operation));
                apply(&mut begun(), operation);
            }
            Err(refusal) => assert!(!Failure::from(refusal).field.is_empty()),
        }
    }
    if let Ok(access) = v1::XapiAccess::decode(bytes) {
        let _ = convert::access_from_proto(Some(&access)).map(convert::AccessRequest::whole);
    }
    if let Ok(denied) = v1::ReportDeniedRequest::decode(bytes) {
        let _ = convert::denied_from_proto(denied);
    }
}

/// Decodes log entries and snapshots, encodes them again, and applies them.
pub fn stored(bytes: &[u8]) {
    if let Ok(command) = decode_command(bytes) {
        assert_eq!(decode_command(&encode_command(&command)).ok().as_ref(), Some(&command));
        let mut state = begun();
        state.apply(&command);
        assert_eq!(state.violations(), Vec::<String>::new());
    }
    if let Ok(state) = decode_state(bytes) {
        assert_eq!(decode_state(&encode_state(&state)).ok().as_ref(), Some(&state));
    }
}

/// A node's configuration, beside files of the names that the examples have.
pub fn config(bytes: &[u8]) {
    static FILES: OnceLock<tempfile::TempDir> = OnceLock::new();
    let files = FILES.get_or_init(|| {
        let files = tempfile::tempdir().expect("there is room for some files");
        for name in ["ca.pem", "cert.pem"] {
            put(&files.path().join(name), "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----\n");
        }
        put(&files.path().join("key.pem"), "-----BEGIN PRIVATE KEY-----\n-----END PRIVATE KEY-----\n");
        files
    });
    let path = files.path().join("node.toml");
    fs::write(&path, bytes).expect("there is room for a file");
    if let Err(refusal) = asterismd::Config::load(&path) {
        assert!(format!("{refusal:#}").contains("node.toml"), "{refusal:#}");
    }
}

fn put(path: &Path, text: &str) {
    fs::write(path, text).expect("there is room for a file");
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
    fs::set_permissions(path, private).expect("it is ours");
}

/// What a pool's XAPI answers: events, and all records by class; seen as an inventory and as a pool.
pub fn xapi(bytes: &[u8]) {
    let Ok(Ok(answer)) = jsonrpc::decode(bytes, 1) else { return };
    let _ = Batch::read(answer.clone());
    let mut records = Records::default();
    for class in Class::ALL {
        records.replace(class, &answer[class.event_name()]);
    }
    let _ = inventory(&records);
    observe_pool(&records, &Authorities::default(), &Guests::default());
    plugin::count_plugin_networks(&records);
}

/// A cluster with a pool, a host and a network, in the form in which operations are stored.
fn begun() -> NetworkState {
    let mut state = NetworkState::default();
    for operation in [
        r#"{"init_cluster":{"cluster":"00000000000000000000000000000007","name":"test"}}"#,
        r#"{"add_pool":{"name":"p1"}}"#,
        r#"{"add_host":{"pool":"p1","host":{"name":"a","ovsdb":"tcp:10.0.0.1:6640","datapath":"system",
            "transports":{"san":{"address":"10.1.0.1","mtu":9000}}}}}"#,
        r#"{"create_network":{"name":"blue","encapsulation":"vxlan","mtu":1400,"vni":null,"resilience":"dual",
            "pools":{"p1":{"transport":"san","preferred_host":null}},"preferred_pool":null}}"#,
    ] {
        let operation = serde_json::from_str(operation).expect("it is an operation");
        apply(&mut state, operation);
    }
    state
}

fn apply(state: &mut NetworkState, operation: Operation) {
    state.apply(&Command { caller: None, request: None, at: Timestamp(1000), operation });
    assert_eq!(state.violations(), Vec::<String>::new());
}
