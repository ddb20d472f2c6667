//! Tests that version 1 of the stored form stays readable. The files in `stored_v1/` are never regenerated.

mod commands;
mod stories;

use std::{collections::BTreeSet, fs, path::PathBuf};

use asterism_model::{
    Command, NetworkState, Refusal,
    stored::{StoredError, decode_command, decode_state, digest, encode_command, encode_state},
};
use asterism_testkit::model::{self, script};
use commands::COMMANDS;
use serde_json::Value;
use stories::{
    ADOPTED, AUDITED, CERTIFIED, CONVERTED, CORRECTED, DISTRUSTED, DIVERGED, ENCRYPTED, EXTENDED, HISTORY,
    MEMBERS, MOVES, OBSERVED, RAISED, REFUSED, REFUSED_ADOPTED, REFUSED_MEMBERS, REFUSED_MOVES,
    REFUSED_UPDATES, REFUSED_XAPI, SITES, UNDONE, UPDATED, XAPI,
};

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
    /// A controller that runs another version of this program must come to the same.
    digest: &'static str,
}

const STATES: [Kept; 25] = [
    Kept {
        file: "state_leases.json",
        history: || model::World::of(&stories::LEASES.join("\n")).state,
        digest: "d9e5bf0351376ad77eff17b7142a6841bb1ce970fc5166ed99bce2b5396276a1",
    },
    Kept {
        file: "state_secured.json",
        history: || model::World::of(&stories::SECURED.join("\n")).state,
        digest: "ec8105c66bab707862ee76b4ab2fb8d66bee72c8afc32116524e7b768bc22f29",
    },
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

/// An outdated controller names the data that it does not know, and skips nothing.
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
            "feature level 9 is not one that this version understands; expected 1 to 8",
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
