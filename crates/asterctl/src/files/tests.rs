//! Tests of reading configuration files.

use std::fs;

use expect_test::expect;
use serde_json::json;
use tempfile::TempDir;

use super::*;
use crate::output::document;

const SAMPLE: &str = "\
pools:
- name: p1
networks:
- name: blue
  mtu: 1400
  pools:
    p1: {transport: lan}
";

fn directory(files: &[(&str, &[u8])]) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    for (name, content) in files {
        let path = dir.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }
    dir
}

fn read(content: impl AsRef<[u8]>) -> Result<Files, String> {
    let dir = directory(&[("a.yaml", content.as_ref())]);
    let files = Files::read(&[dir.path().into()]).and_then(|mut files| files.take_passwords().map(|_| files));
    files.map_err(|error| format!("{error:#}").replace(&format!("{}/", dir.path().display()), ""))
}

#[test]
fn encodings_and_layouts_give_the_same_configuration() {
    let expected = read(SAMPLE).unwrap().configuration;
    assert_eq!(expected.networks[0].mtu, Some(1400));
    let marked = format!("\u{feff}{SAMPLE}");
    let variants: [Vec<u8>; _] = [
        marked.replace('\n', "\r\n").into(),
        marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
        SAMPLE.replace('\n', "\r").into(),
        SAMPLE.replace('\n', "  # café\n\n").into(),
        SAMPLE.replace("networks:", "hosts:\n---\n---\nnetworks:").into(),
        SAMPLE.replace("mtu: 1400", "<<: {mtu: 1400}").into(),
        SAMPLE.replace("1400", "'1400'\n  requested_vni:").into(),
        format!("x-small: &small {{mtu: 1400}}\nx-none:\n{}", SAMPLE.replace("mtu: 1400", "<<: *small"))
            .into(),
        format!("{}{SAMPLE}...\n", "# comment\n".repeat(100)).into(),
        serde_json::to_string(&expected).unwrap().into(),
        serde_json::to_string_pretty(&expected).unwrap().replace("  ", "\t").into(),
    ];
    for variant in variants {
        assert_eq!(read(&variant).unwrap().configuration, expected, "{}", variant.escape_ascii());
    }
    let quoted = read(SAMPLE.replace("1400", "1400\n  is_encrypted: \"False\"")).unwrap().configuration;
    assert_eq!(quoted.networks[0].is_encrypted, Some(false));
}

#[test]
fn a_firewall_survives_an_export_and_no_empty_key_weakens_it() {
    let start = format!("{SAMPLE}  firewall:\n    mode: off\n    default: deny\n");
    let rest = "    addresses: {vm:db1: [192.168.7.2, 'fd00::']}
    groups: {no: [tag:web, 'vm:a: #b', mac:52:54:00:00:00:07, '::/0'], empty: []}
    rules:
    - {name: 10, action: allow, from: no, to: any, ports: [tcp/8000-8099, icmp]}";
    let configuration = read(format!("{start}{rest}")).unwrap().configuration;
    let exported = document::Document::one("Configuration", None, &configuration).to_yaml().unwrap();
    assert_eq!(read(exported).unwrap().configuration, configuration);
    assert!(read(format!("{SAMPLE}  firewall: none")).unwrap().configuration.networks[0].firewall.is_some());
    assert!(read(format!("{SAMPLE}  firewall:\n")).is_err());
    for key in ["rules:", "addresses:", "fail:", "groups:\n      banned:"] {
        assert!(read(format!("{start}    {key}\n")).is_err(), "{key}");
    }
}

#[test]
fn names_that_look_like_other_values_survive_an_export() {
    let names = ["no", "null", "true", "007", "7", "1e3", "0x10", "16", "1.10", "1_000", "2026-01-01"];
    let attached: BTreeMap<_, _> =
        names.map(|it| (it, json!({"transport": it, "preferred_host": it}))).into();
    let pem = "-----BEGIN CERTIFICATE-----\r\nAAAA\n-----END CERTIFICATE-----\n";
    let xapi = json!({"addresses": ["[fd00::1]"], "user": "AD\\a: #b", "trust": {"authority": pem}});
    let pools = names.map(|name| json!({"name": name, "xapi": xapi}));
    let all = json!({"pools": pools, "networks": [{"name": "y", "pools": attached}]});
    let all: Configuration = serde_json::from_value(all).unwrap();
    let document = document::Document::one("Configuration", None, &all);
    for text in [document.to_yaml().unwrap(), document.to_json().unwrap()] {
        assert_eq!(read(&text).unwrap().configuration, all, "{text}");
    }
}

#[test]
fn errors_give_line_and_column() {
    let xapi = |line| format!("- name: p1\n  xapi:\n    addresses: [a]\n    trust: first_use\n    {line}");
    let edits = [
        ("mtu:", "mut:"),
        ("1400", "1400\n  mtu: 1300"),
        ("1400", "70000"),
        ("1400", "01400"),
        ("1400", "1400.0"),
        ("1400", "{{ mtu }}"),
        ("1400", "*elsewhere"),
        ("1400", "1400\n  shape:"),
        ("networks:", "network:"),
        ("1400", "1400\n  encapsulation: vlan"),
        ("1400", "1400\n  requested_vni: 0"),
        ("1400", "1400\n  requested_vni: 1,000"),
        ("1400", "1400\n  is_encrypted: maybe"),
        ("{transport: lan}", "lan"),
        ("  mtu", "\tmtu"),
        ("blue", "dark blue"),
        ("blue", "!vault blue"),
        ("lan}", "lan}\n    p1: {transport: wan}"),
        ("lan}", "lan"),
        ("- name: blue\n ", "-"),
        ("networks:", "---\npools: [{name: p1}]\nnetworks:"),
        ("networks:", "api: asterism/v2\nnetworks:"),
        ("networks:", "hosts:\n- ovsdb: tcp:10.0.0.1\n  name: a\nnetworks:"),
        ("- name: p1", "  p1: {}"),
        ("- name: p1", &xapi("password: hunter2")),
        ("- name: p1", &xapi("password_file: missing")),
        ("- name: p1", &xapi("password_env: ASTERISM_TEST_UNSET")),
        (SAMPLE, "# nothing\n"),
    ];
    let errors = edits.map(|(old, new)| read(SAMPLE.replace(old, new)).err().expect(new) + "\n");
    expect![[r#"
        a.yaml:5:3: unknown field `mut`, expected one of `name`, `description`, `encapsulation`, `mtu`, `requested_vni`, `shape`, `resilience`, `detection`, `is_encrypted`, `authentication`, `pools`, `preferred_pool`, `gateway`, `tunnels`, `subnet`, `interfaces`, `firewall`
        a.yaml:6:3: duplicate mapping key `mtu` is not allowed here
        a.yaml:5:8: `70000` is not valid; expected a whole number up to 65535, without unit, separators or leading zeros
        a.yaml:5:8: the number has a leading zero or a point; expected a whole number up to 65535, without unit, separators or leading zeros
        a.yaml:5:8: the number has a leading zero or a point; expected a whole number up to 65535, without unit, separators or leading zeros
        a.yaml:5:8: invalid type: map, expected a whole number up to 65535, without unit, separators or leading zeros
        a.yaml:5:8: no anchor of this name precedes the alias in its document
        a.yaml:6:8: no value, expected `stars` or `mesh`
        a.yaml:3:1: unknown field `network`, expected one of `api`, `kind`, `settings`, `pools`, `hosts`, `networks`, `identity`
        a.yaml:6:18: unknown variant `vlan`, expected one of `vxlan`, `gre`, `geneve`
        a.yaml:6:18: `0` is not valid; expected a whole number from 1 to 16777215, without separators or leading zeros
        a.yaml:6:18: `1,000` is not valid; expected a whole number from 1 to 16777215, without separators or leading zeros
        a.yaml:6:17: `maybe` is not valid; expected true or false
        a.yaml:7:9: expected `key: value` pairs, with an ordinary space after each colon
        a.yaml:5:1: this line is indented with a tab; expected spaces
        a.yaml:4:9: `dark blue` is not a name: expected 1 to 63 of the letters a to z and A to Z, digits, `.`, `_` and `-`, beginning with a letter or digit
        a.yaml:4:16: unsupported tag `!vault`
        a.yaml:8:5: duplicate mapping key `p1` is not allowed here
        a.yaml:7:9: unclosed bracket '{'
        a.yaml:4:3: missing field `name`
        a.yaml:4:10: pool/p1 is already defined at a.yaml:2:3
        a.yaml:3:6: unknown variant `asterism/v2`, expected `asterism/v1`
        a.yaml:5:9: `a` is not a host: expected POOL/HOST
        a.yaml:2:3: expected a list: lines that start with `- `, or `[a, b]`
        a.yaml:6:5: unknown field `password`, expected one of `addresses`, `user`, `trust`, `password_file`, `password_env`
        a.yaml:6:5: password_file: missing can't be read: No such file or directory (os error 2)
        a.yaml:6:5: password_env: the variable ASTERISM_TEST_UNSET is not set
        the input defines nothing; expected `settings`, `pools`, `hosts` or `networks`
    "#]].assert_eq(&errors.concat());
}

#[test]
fn an_empty_value_removes_nothing() {
    let host = "hosts:\n- name: p1/a\n ";
    for lines in [
        "  gateway:",
        "identity:",
        "settings:\n  mode:",
        "---\npools:\n- name: x\n  xapi:",
        &format!("{host} datapath:"),
        &format!("{host} transports:\n    lan:\n      address: 10.0.0.1\n      outside:"),
    ] {
        let error = read(format!("{SAMPLE}{lines} # none\n")).err().expect(lines);
        assert!(error.contains("` has no value; expected "), "{error}");
        read(format!("{SAMPLE}{lines} null\n")).unwrap();
    }
    let is_complete = |line| read(format!("{SAMPLE}{line}")).unwrap().require_all().is_ok();
    assert!(is_complete("hosts: []") && !is_complete("hosts:"));
}

#[test]
fn a_description_may_be_folded_and_a_fence_is_named() {
    let files = read(format!("{SAMPLE}  description: >\n    Web\n    servers\n")).unwrap();
    assert_eq!(files.configuration.networks[0].description, "Web servers");
    let error = read(format!("```yaml\n{SAMPLE}```\n")).err().unwrap();
    assert_eq!(error, "a.yaml:1:1: this line is a Markdown fence; remove it");
}

#[test]
fn oversized_input_is_refused() {
    let error = read(vec![b'#'; read::MAX_BYTES + 1]).err().unwrap();
    assert_eq!(error, "a.yaml: the input is too large; expected at most 4 MiB in all");
    assert!(read(format!("pools: {}", "[".repeat(100_000))).is_err());
}

#[test]
fn a_field_is_located_in_its_document() {
    let files = read(format!("---\n---\nsettings: {{mode: active}}\nhosts:\n---\n{SAMPLE}")).unwrap();
    for (field, position) in [("mtu", ":10:3"), ("pools.p1.transport", ":12:10"), ("detection", ":9:3")] {
        let found = files.locate(&"network/blue".parse().unwrap(), field).unwrap();
        assert!(found.ends_with(position), "{field}: {found}");
    }
}

#[test]
fn a_directory_is_read_recursively_with_passwords_relative_to_each_file() {
    let dir = directory(&[
        ("a.YML", SAMPLE.as_bytes()),
        ("site/x.yaml", b"pools: [{name: x, xapi: {addresses: [a], trust: first_use, password_file: pw}}]"),
        ("site/pw", b"hunter2\r\n"),
        ("a.yaml~", b"{"),
        ("._a.yaml", b"{"),
        (".github/ci.yaml", b"{"),
    ]);
    let mut files = Files::read(&[dir.path().into()]).unwrap();
    assert_eq!(files.take_passwords().unwrap()["x"].text, "hunter2");
    let resources: Vec<String> = files.configuration.resources().map(String::from).collect();
    assert_eq!(resources, ["pool/p1", "pool/x", "network/blue"]);
    assert_eq!(default_variable(&"xcp-1.a".parse().unwrap()), "ASTERISM_XAPI_PASSWORD_XCP_1_A");
}

#[test]
fn input_with_a_gap_is_not_complete() {
    let gap = |make: &dyn Fn(&std::path::Path) -> std::io::Result<()>| {
        let dir = directory(&[("a.yaml", SAMPLE.as_bytes()), ("b.yaml", b"# none"), ("kept/.gitkeep", b"")]);
        make(dir.path()).unwrap();
        Files::read(&[dir.path().into()]).unwrap().require_all().err().map(|error| error.to_string())
    };
    assert_eq!(gap(&|_| Ok(())), None);
    for (found, expected) in [
        (
            gap(&|dir| std::os::unix::fs::symlink("../moved", dir.join("team"))),
            "team: the link can't be followed",
        ),
        (gap(&|dir| fs::write(dir.join("vault.yaml"), "\n")), "vault.yaml: the file is empty"),
        (gap(&|dir| fs::create_dir(dir.join("kept/module"))), "module: the directory is empty"),
    ] {
        assert!(found.as_ref().is_some_and(|found| found.contains(expected)), "{found:?}");
    }
}

#[test]
fn the_example_in_the_manual_is_valid() {
    let (_, rest) = include_str!("../../../../docs/reference/FILES.md").split_once("```yaml\n").unwrap();
    let dir = directory(&[("a.yaml", rest.split_once("```").unwrap().0.as_bytes())]);
    assert_eq!(Files::read(&[dir.path().into()]).unwrap().configuration.resources().count(), 7);
}
