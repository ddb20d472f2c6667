//! Tests that version 1 of the stored form stays readable. The files in `stored_v1/` are never regenerated.

mod stories;

use std::{collections::BTreeSet, fs, path::PathBuf};

use asterism_model::{
    Command, NetworkState, Refusal, StoredError, decode_command, decode_state, encode_command, encode_state,
    stored::digest,
};
use asterism_testkit::model::{self, script};
use serde_json::Value;
use stories::{
    ADOPTED, AUDITED, CERTIFIED, CONVERTED, CORRECTED, DISTRUSTED, DIVERGED, ENCRYPTED, EXTENDED, HISTORY,
    MEMBERS, MOVES, OBSERVED, RAISED, REFUSED, REFUSED_ADOPTED, REFUSED_MEMBERS, REFUSED_MOVES,
    REFUSED_UPDATES, REFUSED_XAPI, SITES, UNDONE, UPDATED, XAPI,
};

/// A line of script for each kind of operation, each with all of its parts somewhere.
const COMMANDS: &[(&str, &str)] = &[
    ("init_cluster", "@1700000000000 init lab id=42334"),
    ("open_session", "session"),
    ("claim_epoch", "claim c18446744073709551615"),
    ("add_pool", "s1#1 pool p9"),
    ("remove_pool", "remove-pool p9"),
    ("remove_pool_force", "remove-pool p9 force"),
    ("add_xapi_pool", "xapi-pool x9 pin=ab"),
    ("change_xapi_access", "access x9 address=https://[fd00::1]:8443"),
    (
        "record_inventory",
        "inventory x9 epoch=3 a#1@10.0.0.1,xenbr1=10.1.0.1/9000,cert=ab b#2@fd00::2,disabled,dead",
    ),
    ("record_pool_report", "report x9 trusts-other=cd epoch=3"),
    ("record_pool_report_trust", "report x9 trusts=cd epoch=3"),
    ("record_pool_report_refusal", "report x9 refuses epoch=3"),
    ("record_pool_report_acceptance", "report x9 accepts epoch=3"),
    ("add_host", "host p1/x lan=10.0.0.9 san=fd00::9/9000 ovsdb=ssl:[fd00::9]:6641 datapath=netdev"),
    ("add_host_unix", "host p1/x 10.0.0.9 ovsdb=unix:/run/openvswitch/db.sock"),
    (
        "update_host",
        "change-host p1/a lan=10.0.0.8 san=-/9000 wan=fd00::8/1500 remove=vm ovsdb=ssl:[fd00::8]:6641",
    ),
    ("update_host_least", "change-host p1/a"),
    ("enable_host", "enable p1/a"),
    ("disable_host", "disable p1/a"),
    ("remove_host", "remove p1/a force"),
    ("forget_host", "forget h4294967295 epoch=18446744073709551615"),
    ("create_network", "network n9 p1:san:a p2 encap=geneve mtu=1400 vni=16777215 prefer=p2 resilience=dual"),
    ("create_network_least", "network n9 p1"),
    ("update_network", "update n1 mtu=1400 resilience=single set=p3:san:a remove=p2 host=p1:b prefer=p3"),
    ("update_network_least", "update n1"),
    ("update_network_unset", "update n1 host=p1:- prefer=-"),
    ("record_uplinks", "uplinks h7 one epoch=9"),
    ("record_protected_ports", "protected-ports h7 missing epoch=9"),
    ("create_network_mesh", "network n9 p1 shape=mesh"),
    ("update_network_stars", "update n1 shape=stars"),
    ("adopt_topology_probers", "adopt epoch=3 based=9 n1:vni=7:probers=h1+h3"),
    ("adopt_topology_mesh", "adopt epoch=3 based=9 n1:vni=7:wiring=mesh:temporary=9 n2:vni=8:wiring=probing"),
    ("record_guard", "guard h7 present epoch=9"),
    ("record_guard_certificate", "guard h7 present certificate=hv-a epoch=9"),
    ("turn_tunnel_keys", "keys 00112233445566778899aabbccddeeff"),
    ("turn_tunnel_keys_first", "keys 00112233445566778899aabbccddeeff first"),
    ("create_network_encrypted", "network n9 p1 encrypted=yes"),
    ("update_network_encrypted", "update n1 encrypted=no"),
    ("create_network_certified", "network n9 p1 encrypted=yes by=certificates"),
    ("update_network_certified", "update n1 by=certificates"),
    ("report_divergence", "diverged c3 epoch=9 index=812"),
    ("correct_clock", "correct-clock 1700000000000 epoch=9"),
    ("change_settings", "settings bfd=100 mode=read-only"),
    ("change_settings_measure_paths", "settings measure-paths=false"),
    ("change_settings_set_max_revalidator", "settings set-max-revalidator=false"),
    ("change_settings_auto_extend", "settings auto-extend=true"),
    ("extend_network", "extend 7 pool=2 transport=xenbr1 epoch=3"),
    ("change_settings_least", "settings"),
    ("raise_level", "level 2"),
    ("reseal_secrets", "reseal 00ff 1:00>00ff:22"),
    ("move_center", "move n1 p1/a"),
    ("move_pool_center", "move-pool n1 p2"),
    ("create_network_fast", "network n9 p1 resilience=dual detection=fast"),
    ("update_network_normal", "update n1 detection=normal"),
    (
        "adopt_topology_moving",
        "adopt epoch=3 based=9 n1:vni=7:p1=h1+h2~h2>h3:p2=h4+h5~h4/standby:center=p1:next=p2~:cause=moved:evidence=no-BFD",
    ),
    (
        "adopt_topology_announced",
        "adopt epoch=3 based=9 n1:vni=7:p1=h1+h2:p2=h4+h5~h4/announced>h5:center=p1:next=p2~~:cause=moved",
    ),
    ("change_members_invite", "invite c4 10.0.0.4:7400 replaces=c2"),
    ("change_members_learner", "invite c4 [fd00::4]:7400 learner"),
    ("change_members_join", "join c4"),
    ("change_members_retire", "retire c2"),
    ("change_members_drain", "drain-node c1"),
    ("change_members_undrain", "undrain-node c1"),
    ("change_members_renew", "renew c3 10.0.0.3:7400"),
    ("change_members_readmit", "readmit c3 0000000000000000000000000000c0de"),
    ("restore_state", "restore c1 c2"),
    ("recover_cluster", "recover c1 c2 c3"),
    ("delete_network", "delete n1"),
    ("restore_network", "undelete n1"),
    ("rename_network", "rename n1 n2"),
    ("rename_host", "rename-host p1/a b"),
    ("rename_pool", "rename-pool p1 p2"),
    (
        "record_seen_rules",
        r#"json {"record_seen":{"epoch":1,"answered":[],"closed":{},"rules":{"7":{"revision":9,"hosts":[1]}}}}"#,
    ),
    (
        "bind_gateway",
        r#"json {"bind_gateway":{"network":7,"epoch":9,"gateway":{"pool":"x","bridge":"xapi1","confirmed":{"tag":120,"uuid":"00000000-0000-0000-0000-000000000001","label":"Office"}}}}"#,
    ),
    (
        "record_inventory_networks",
        "inventory x9 epoch=3 a#1@10.0.0.1,ip:xapi1,nic:xenbr2:eno2 net=xapi1:Office:1:120",
    ),
    ("limit_bfd", r#"json {"limit_bfd":{"host":7,"epoch":9,"min_ms":300}}"#),
    ("set_bfd_multiplier", r#"json {"set_bfd_multiplier":{"link":[1,2],"epoch":9,"multiplier":10}}"#),
    ("set_bfd_secret", r#"json {"set_bfd_secret":{"secret":[7,7,7,7,7,7,7,7,7,7,7,7,7,7,7,7]}}"#),
    (
        "record_history_of_pools",
        r#"json {"record_history":{"epoch":1,"report":{"number":1,"begun":[],"ended":[{"unreachable":1},{"unseen":1},{"apart":[1,2]}],"of_outages":[],"of_vms":[]}}}"#,
    ),
    ("record_seen", r#"json {"record_seen":{"epoch":1,"answered":[3],"closed":{"7":[1,2]}}}"#),
    ("revoke_certificate", r#"json {"revoke_certificate":{"name":"bob","key_id":"ab"}}"#),
    (
        "issue_token",
        r#"json {"issue_token":{"id":"cd","token":{"node":2,"expires":9000,"secret":"ef","used_by":null}}}"#,
    ),
    (
        "record_certificate",
        r#"json {"record_certificate":{"key_id":"ab","name":"node2","holder":{"node":2},"starts":1000,"ends":9000}}"#,
    ),
    (
        "issue_token_person",
        r#"json {"issue_token":{"id":"cd","token":{"node":null,"expires":9000,"secret":"ef","used_by":null,"person":{"key_id":"ab","name":"bob","holder":{"caller":"viewer"},"starts":1000,"ends":9000}}}}"#,
    ),
    ("record_denied_details", r#"json {"record_denied":{"method":"Write","subject":"x1","details":"{}"}}"#),
    (
        "change_webhook",
        r#"json {"change_webhook":{"name":"chat","receiver":{"secret":{"key":"00ff","sealed":"ab"},"is_text":true}}}"#,
    ),
    (
        "record_alarms",
        r#"json {"record_alarms":{"epoch":1,"number":1,"open":{"x":{"since":5,"is_critical":true,"fields":{"a":"b"}},"y":null},"quorum_returned":7,"events":[{"kind":"k","fields":{"a":"b"},"text":"t"}]}}"#,
    ),
    (
        "record_delivery",
        r#"json {"record_delivery":{"epoch":1,"webhook":"chat","through":99,"missed":0,"error":"e"}}"#,
    ),
    ("silence_alarm", r#"json {"silence_alarm":{"alarm":"x","until":9000,"reason":"r"}}"#),
    (
        "change_webhook_critical",
        r#"json {"change_webhook":{"name":"chat","receiver":{"secret":{"key":"00ff","sealed":"ab"},"is_text":true,"is_critical_only":true}}}"#,
    ),
    (
        "record_alarms_absences",
        r#"json {"record_alarms":{"epoch":1,"number":1,"open":{},"quorum_returned":null,"events":[],"ended_silences":{"x":9000},"absences":{"maintenance":{"host/p1/a":5},"empty_hosts":[1]}}}"#,
    ),
    ("use_token", r#"json {"use_token":{"id":"cd","attempt":"01","now":1000}}"#),
    (
        "record_history",
        r#"json {"record_history":{"epoch":1,"report":{"number":1,"begun":[{"fault":{"link":[1,2]},"since":5,"vms":[]}],"ended":[{"lost":1},{"silent":1}],"of_outages":[{"kind":"k","fields":{"a":"b"},"text":"t"}],"of_vms":[]}}}"#,
    ),
    ("record_denied", "by=bob:viewer@fd00::9 denied Write"),
    ("add_pool_for", "s1#1 by=alice:operator@10.0.0.9 pool p9"),
    (
        "batch",
        r#"batch {"preconditions":{"cluster":{"version":"ab"},"pool/p9":"absent","host/p1/a":"exists"},
        "steps":[{"resource":"pool/p9","operation":{"add_pool":{"name":"p9"}}}],
        "identity":{"cluster_id":"00000000000000000000000000000009","timeline":1,"last_host_id":2,
        "last_network_id":3,"hosts":{"p1/a":2},"networks":{"n1":{"id":3,"vni":7}}},"takes_over":true}"#,
    ),
    ("change_firewall", stories::FIREWALL_EDITS),
    ("record_sickness", stories::SICKNESS),
    ("record_lost_rules", stories::LOST_RULES),
    ("change_firewall_extended", stories::EXTENDED_FIREWALL),
    ("record_members", stories::FIREWALL_MEMBERS),
    ("update_network_subnet", stories::SUBNET_CHANGE),
    ("release_network", "release n1"),
    ("forget_network", "forget-network n7 epoch=3"),
    (
        "adopt_networks",
        "take n1 plugin=240 vni=7 encap=gre center=x2 one-star x1:10:xapi0:xenbr1:a x2:11:xapi3:xenbr0:b",
    ),
    ("adopt_networks_least", "take n1 x1:10:xapi0:xenbr1:a"),
    ("adopt_topology", "adopt epoch=3 based=9 n1:vni=7:p1=h1+h2:p2=h4:center=p1:cause=removed n2:vni=8"),
];

#[test]
fn commands_of_version_1_are_read_and_written_byte_for_byte() {
    for (name, line) in COMMANDS {
        let bytes = kept(&format!("commands/{name}.json"));
        let command = decode_command(&bytes).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(command, command_of(line), "{name} means what it meant");
        assert_eq!(text(&encode_command(&command)), text(&bytes), "{name}");
    }
}

#[test]
fn every_kind_of_operation_is_kept() {
    let variants = variants_of(include_str!("../../src/state/requests/command.rs"), "Operation");
    let kept = BTreeSet::from_iter(COMMANDS.iter().map(|(_, line)| variant(&command_of(line).operation)));
    assert!(variants.len() >= 14);
    assert_eq!(kept, variants);
    assert_eq!(fs::read_dir(directory().join("commands")).unwrap().count(), COMMANDS.len());
}

/// A state that is kept.
struct Kept {
    file: &'static str,
    /// The history that produces the state.
    history: fn() -> NetworkState,
    /// A replica that runs another version of this program must come to the same.
    digest: &'static str,
}

const STATES: [Kept; 23] = [
    Kept {
        file: "state_subnets.json",
        history: || model::World::of(&stories::SUBNETS.join("\n")).state,
        digest: "5fa3a82baffb72f8d44bfaf42164fcca36742c6999052e068784ed82cb353c3d",
    },
    Kept {
        file: "state_renamed.json",
        history: || model::World::of(stories::RENAMED).state,
        digest: "d5490642e6f269329f1efa857cfd0be33ce72b5c8ac068c8bb2e65db3779093c",
    },
    Kept {
        file: "state_silenced.json",
        history: || model::World::of(stories::SILENCED).state,
        digest: "9d352a94780cbc3ec2c5e74638be91cc5ae4e7b8016500f3359ec269b7e648a3",
    },
    Kept {
        file: "state_firewall_extended.json",
        history: || model::World::of(&[stories::FILTERED, &stories::LIMITED].concat().join("\n")).state,
        digest: "6078655a3b02c7c744d0988439257cd6396de74dc03d32bd214d01bd50dad2b1",
    },
    Kept {
        file: "state_firewall.json",
        history: || model::World::of(&stories::FILTERED.join("\n")).state,
        digest: "7bdba025779bcd25024095866892bb90b827adbd499c566faaa2d3be2cecd0a5",
    },
    Kept {
        file: "state_level_5.json",
        history: || model::World::of(SITES).state,
        digest: "83512b3de9edd64a18791dacd05e434e12e3f235dd802b5d6294d4b756e7d82c",
    },
    Kept {
        file: "state_observed.json",
        history: || model::World::of(&[UNDONE, OBSERVED].concat()).state,
        digest: "2e25bde927beb3570a7b06e5deb73500021210778a9b63c72c82d3f1829045a7",
    },
    Kept {
        file: "state_level_4.json",
        history: || model::World::of(UNDONE).state,
        digest: "c65b629b9902327e9e55cf1d9bc32bcd5c82432968b60b09f1b3a910fbd7785a",
    },
    Kept {
        file: "state_converted.json",
        history: || model::World::of(CONVERTED).state,
        digest: "020dbfa110655896a8ca48bb55ed3f9d86a2841da1aef82b8895ce8eb8fe36cd",
    },
    Kept {
        file: "state_extended.json",
        history: || model::World::of(EXTENDED).state,
        digest: "c1d1db255512ba20761cfc65827298124398f90824c287b1a21eb20064022b49",
    },
    Kept {
        file: "state_distrusted.json",
        history: || model::World::of(DISTRUSTED).state,
        digest: "26d8436ae3009e87a32607ed5656fe2acedcfaca3c73a6b7562c68c2bbb2452b",
    },
    Kept {
        file: "state_updated.json",
        history: || with_refusals(UPDATED, 1, REFUSED_UPDATES),
        digest: "b2e4971730aedab899a7852679b84a4ee162c8476f7c50dfb75edad31f247dc2",
    },
    Kept {
        file: "state_certified.json",
        history: || model::World::of(CERTIFIED).state,
        digest: "31274204aea40d6b584602bb6485e376d051129f0b45eaaa0fb1a04e7c096983",
    },
    Kept {
        file: "state_encrypted.json",
        history: || model::World::of(ENCRYPTED).state,
        digest: "c57af849e1fdc1fc0c042e36b6c41bd1ad44e514d06d242142d692f7996d259f",
    },
    Kept {
        file: "state_level_2.json",
        history: || model::World::of(RAISED).state,
        digest: "961de2fb083a4e056f3f2c76a823a6a3386e139a00804affa0bcfdd68939a646",
    },
    Kept {
        file: "state_level_3.json",
        history: || model::World::of(CORRECTED).state,
        digest: "5ca298fc89e15e0670a4b84f3377c684058813f725cc6838e6f2222b2aac1320",
    },
    Kept {
        file: "state_members.json",
        history: || with_refusals(MEMBERS, (2 << 32) + 1, REFUSED_MEMBERS),
        digest: "4b29175589bd2d2e7218a367aecfda5cf4c94ef24d72656f70ab910fb1975e0d",
    },
    Kept {
        file: "state.json",
        history: || with_refusals(HISTORY, 6, REFUSED),
        digest: "f2da138e2a46a2c94d2e81b9de887076f595a85e72191970ddaf9bc5bd1c0c77",
    },
    Kept {
        file: "state_moves.json",
        history: || with_refusals(MOVES, 3, REFUSED_MOVES),
        digest: "e9ac26d4270ba62cf8cec250991785139045c00600b2843c53bd6e9d0ddd058c",
    },
    Kept {
        file: "state_xapi.json",
        history: || with_refusals(XAPI, 2, REFUSED_XAPI),
        digest: "9f780df5666577826b7b9b50a3b09d2ce5119d9c31717bb9c30056e6f9f8317c",
    },
    Kept {
        file: "state_audit.json",
        history: || with_refusals(AUDITED, 2, &["by=bob:operator@fd00::9 pool p1"]),
        digest: "41794ece5c050b01ef09449468d38ab50cb3db1dc91cccbf03dca1767a140ad2",
    },
    Kept {
        file: "state_adopted.json",
        history: || with_refusals(ADOPTED, 1, REFUSED_ADOPTED),
        digest: "62716b1a705c04453388f64c6a71670f2faa81fb52a09f4fa0ea4f8b59b837c9",
    },
    Kept {
        file: "state_diverged.json",
        history: || model::World::of(DIVERGED).state,
        digest: "ed1bedd78cd190b891b2d86015f496f28f59908182982e40a8f33a8e5e0985c5",
    },
];

#[test]
fn states_of_version_1_are_read_and_written_byte_for_byte() {
    for Kept { file, history, digest: of_version_1 } in STATES {
        assert!(directory().join(file).exists(), "{file} is missing: {}", text(&encode_state(&history())));
        let bytes = kept(file);
        let state = decode_state(&bytes).unwrap();
        assert_eq!(text(&encode_state(&state)), text(&bytes), "{file}");
        assert_eq!(state.violations(), Vec::<String>::new(), "{file}");
        assert_eq!(state, history(), "{file}: the same history leads to the same state");
        assert_eq!(digest(&state), of_version_1, "{file}");
    }
}

/// The audit trail stores a refusal's text, so two versions with different texts would compute different
/// states.
#[test]
fn refusals_of_version_1_keep_their_text() {
    let mut sentences = BTreeSet::new();
    for Kept { file, .. } in STATES {
        let state: Value = serde_json::from_slice(&kept(file)).unwrap();
        for session in state["value"]["sessions"].as_object().unwrap().values() {
            let refused = &session["last"][1]["refused"];
            if !refused.is_null() {
                let refusal: Refusal = serde_json::from_value(refused.clone()).unwrap();
                sentences.insert(refusal.audit_text() + "\n");
            }
        }
    }
    let sentences: String = sentences.into_iter().collect();
    assert_eq!(sentences, text(&kept("refusals.txt")), "keep the old wording in `Refusal::audit_text`");
}

#[test]
fn the_kept_states_have_every_kind_of_event() {
    let variants = variants_of(include_str!("../../src/state/records/event.rs"), "EventKind");
    let mut met = BTreeSet::new();
    for Kept { file, .. } in STATES {
        let state = decode_state(&kept(file)).unwrap();
        met.extend(state.events().iter().map(|event| variant(&event.kind)));
    }
    assert_eq!(met, variants);
}

#[test]
fn a_newer_version_is_refused_by_name() {
    let state = r#"{"version":2,"value":{"anything":true}}"#;
    let error = decode_state(state.as_bytes()).unwrap_err();
    assert_eq!(
        error.to_string(),
        "stored state has version 2, and this program reads up to 1: run a newer version"
    );
    let error = decode_command(br#"{"version":7,"value":[]}"#).unwrap_err();
    assert_eq!(
        error.to_string(),
        "stored command has version 7, and this program reads up to 1: run a newer version"
    );
}

#[test]
fn a_field_that_is_not_known_is_refused_and_not_passed_over() {
    for (place, with_more) in [
        (r#""at":"#, r#""urgent":true,"at":"#),
        (r#"{"name":"p9"}"#, r#"{"name":"p9","color":"red"}"#),
        (r#"{"version":1,"#, r#"{"version":1,"extra":0,"#),
        (r#"{"version":1,"#, r#"{ "version":1,"#),
        (r#"{"version":1,"#, r#"{"version":0,"#),
    ] {
        let bytes = kept("commands/add_pool.json");
        let changed = text(&bytes).replacen(place, with_more, 1);
        assert_ne!(changed, text(&bytes), "{place} is there");
        let error = decode_command(changed.as_bytes()).unwrap_err();
        assert!(matches!(error, StoredError::Unknown { what: "command", .. }), "{with_more}: {error:?}");
    }
}

/// An outdated replica names the data that it does not know, and skips nothing.
#[test]
fn what_only_a_newer_version_knows_is_refused_by_name() {
    let state = text(&kept("state.json")).replacen(r#""clock":"#, r#""level":9,"clock":"#, 1);
    for (error, names) in [
        (
            decode_state(state.as_bytes()).unwrap_err(),
            "feature level 9 is not one that this version understands",
        ),
        (
            decode_command(br#"{"version":1,"value":{"at":1,"operation":{"raise_level":{"level":9}}}}"#)
                .unwrap_err(),
            "feature level 9 is not one that this version understands; expected 1 to 7",
        ),
        (
            decode_command(br#"{"version":1,"value":{"at":1,"operation":{"grow_wings":{"pairs":2}}}}"#)
                .unwrap_err(),
            "unknown variant `grow_wings`",
        ),
        (decode_command(&kept("state.json")).unwrap_err(), "missing field `at`"),
    ] {
        assert!(matches!(error, StoredError::Unknown { .. }) && error.is_newer(), "{error:?}");
        let message = asterism_model::chain(&error);
        assert!(message.contains(StoredError::UNKNOWN) && message.contains(names), "{message}");
    }
}

#[test]
fn damage_is_refused_by_name() {
    let whole = kept("state.json");
    let cut = &whole[..whole.len() - 1];
    let foreign = br#"{"some":"json"}"#;
    for (what, error) in [
        ("a cut state", decode_state(cut).unwrap_err()),
        ("nothing", decode_state(b"").unwrap_err()),
        ("foreign JSON", decode_state(foreign).unwrap_err()),
    ] {
        assert!(matches!(error, StoredError::Malformed { .. }), "{what}: {error:?}");
        assert!(
            error.to_string().ends_with("can't be read: it is damaged, or not from Asterism"),
            "{what}: {error}"
        );
        assert!(std::error::Error::source(&error).is_some(), "{what} has a cause");
    }
}

/// The state after a history and refused commands. Each of these has its own session, numbered from `first`.
fn with_refusals(history: &str, first: u64, refused: &[&str]) -> NetworkState {
    let mut world = model::World::of(history);
    for (session, line) in (first..).zip(refused) {
        world.apply(&script::parse("session", &world.state));
        world.apply(&script::parse(&format!("s{session}#1 {line}"), &world.state));
    }
    world.state
}

/// The command of a line, with what the kept state has where the line leaves something out.
fn command_of(line: &str) -> Command {
    script::parse(line, &NetworkState::default())
}

fn kept(file: &str) -> Vec<u8> {
    let path = directory().join(file);
    fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn directory() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/stored_v1")
}

fn text(bytes: &[u8]) -> &str {
    std::str::from_utf8(bytes).unwrap()
}

/// The names of an enum's variants in source code.
pub fn variants_of(source: &str, name: &str) -> BTreeSet<String> {
    let (_, body) = source.split_once(&format!("pub enum {name} {{")).unwrap();
    let (body, _) = body.split_once("\n}\n").unwrap();
    let is_variant = |line: &&str| line.starts_with(|first: char| first.is_ascii_uppercase());
    body.lines().filter_map(|line| line.strip_prefix("    ")).filter(is_variant).map(first_word).collect()
}

/// The name of an enum's variant.
pub fn variant(value: &impl std::fmt::Debug) -> String {
    first_word(format!("{value:?}"))
}

fn first_word(text: impl AsRef<str>) -> String {
    text.as_ref().split(|c: char| !c.is_ascii_alphanumeric()).next().unwrap().to_owned()
}
