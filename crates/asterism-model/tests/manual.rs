//! The manual's tables that repeat the code.

use std::collections::BTreeSet;

use asterism_model::problem::{Check, Kind};
use serde_json::Value;
use strum::VariantArray as _;

use crate::tidy;

const EVENTS: &str = include_str!("../../../docs/reference/EVENTS.md");

/// The cells of each row of all tables whose first column has this heading.
fn rows<'a>(page: &'a str, heading: &str) -> Vec<Vec<&'a str>> {
    let tables = page.split("\n\n").filter(|block| block.starts_with(&format!("| {heading} |")));
    let lines = tables.flat_map(|table| table.lines().skip(2));
    let rows = Vec::from_iter(lines.map(|line| line.split('|').skip(1).map(str::trim).collect()));
    assert!(!rows.is_empty(), "no table begins with `{heading}`");
    rows
}

fn code_spans(cell: &str) -> impl Iterator<Item = &str> {
    cell.split('`').skip(1).step_by(2)
}

/// The names in the first column.
fn names(page: &str, heading: &str) -> BTreeSet<String> {
    rows(page, heading).iter().flat_map(|row| code_spans(row[0])).map(str::to_owned).collect()
}

fn kinds(is_wanted: impl Fn(Kind) -> bool) -> BTreeSet<String> {
    Kind::VARIANTS.iter().filter(|kind| is_wanted(**kind)).map(Kind::to_string).collect()
}

/// A path whose parameters are replaced by `*`.
fn without_parameters(path: &str) -> String {
    let is_parameter = |part: &str| part.starts_with(|c: char| c == '{' || c.is_ascii_uppercase());
    Vec::from_iter(path.split('/').map(|part| if is_parameter(part) { "*" } else { part })).join("/")
}

/// `/a/{b,c}` stands for `/a/b` and `/a/c`.
fn expand(path: &str) -> Vec<String> {
    let Some((before, rest)) = path.split_once('{') else { return vec![path.into()] };
    let (choices, after) = rest.split_once('}').unwrap();
    choices.split(',').map(|choice| format!("{before}{choice}{after}")).collect()
}

#[test]
fn the_table_of_routes_is_that_of_openapi() {
    let mut listed = BTreeSet::new();
    for row in rows(include_str!("../../../docs/reference/HTTP-API.md"), "paths") {
        for path in code_spans(row[0]).flat_map(expand) {
            let path = format!("/v1{}", without_parameters(&path));
            listed.extend(row[1].split(", ").map(|method| (path.clone(), method.to_lowercase())));
        }
    }
    let openapi: Value = serde_json::from_str(include_str!("../../../docs/openapi.json")).unwrap();
    let served = openapi["paths"].as_object().unwrap().iter().flat_map(|(path, methods)| {
        methods.as_object().unwrap().keys().map(|method| (without_parameters(path), method.clone()))
    });
    assert_eq!(listed, BTreeSet::from_iter(served));
}

#[test]
fn the_table_of_checks_is_complete() {
    let all = Check::ALL.iter().map(|check| <&str>::from(check).to_owned());
    assert_eq!(names(include_str!("../../../docs/tasks/MONITORING.md"), "check"), BTreeSet::from_iter(all));
}

#[test]
fn the_tables_of_alarms_have_the_kinds_of_their_topics() {
    assert_eq!(names(EVENTS, "alarm"), kinds(|kind| kind.is_about_firewall() || kind == Kind::FramesLost));
    // Saturation has a section of its own.
    let of_paths = names(include_str!("../../../docs/troubleshooting/PATHS.md"), "alarm");
    assert_eq!(of_paths, kinds(|kind| kind.is_measured() && kind != Kind::Saturated));
    let of_subnets = names(include_str!("../../../docs/tasks/ADDRESSES.md"), "`alarm`");
    assert_eq!(of_subnets, kinds(Kind::is_about_subnet));
    let of_maintenance = names(include_str!("../../../docs/tasks/MAINTENANCE.md"), "alarm");
    assert!(of_maintenance.is_subset(&kinds(|_| true)), "{of_maintenance:?}");
}

#[test]
fn the_code_names_each_listed_event() {
    let sources = tidy::sources();
    for event in names(EVENTS, "events").union(&names(EVENTS, "event")) {
        assert!(sources.iter().any(|file| file.text.contains(&format!("\"{event}\""))), "{event}");
    }
}
