//! Programs, packages and release notes have one version, and it rises with the feature level.

use std::fs;

use asterism_model::FeatureLevel;

const VERSION: &str = env!("CARGO_PKG_VERSION");
/// The levels up to this one were all released as 0.1.0.
const LAST_LEVEL_OF_FIRST_VERSION: u32 = 4;

/// Otherwise `apt` sees no upgrade.
#[test]
fn each_feature_level_comes_with_a_higher_version() {
    let notes = read("docs/start/RELEASES.md");
    let first_version = |level: u32| {
        let row = notes.lines().find_map(|line| line.strip_prefix(&format!("| {level} | ")));
        let row =
            row.unwrap_or_else(|| panic!("docs/start/RELEASES.md lacks a row for feature level {level}"));
        numbers(row.split(' ').next().unwrap())
    };
    for level in LAST_LEVEL_OF_FIRST_VERSION + 1..=FeatureLevel::HIGHEST.number() {
        assert!(first_version(level) > first_version(level - 1), "feature level {level} needs a new version");
        assert!(
            first_version(level) <= numbers(VERSION),
            "raise the version in Cargo.toml for level {level}"
        );
    }
}

#[test]
fn packages_plugin_and_release_notes_have_the_version_of_the_programs() {
    for (file, before, after) in [
        ("cluster-config/packaging/changelog", "asterism (", '-'),
        ("cluster-config/xo-server-asterism/package.json", "\"version\": \"", '"'),
        ("docs/start/RELEASES.md", "## Version ", '\n'),
    ] {
        let text = read(file);
        let newest = text.split_once(before).and_then(|(_, rest)| rest.split(after).next());
        assert_eq!(newest, Some(VERSION), "{file}");
    }
}

fn numbers(version: &str) -> Vec<u32> {
    version.split('.').map(|number| number.parse().unwrap()).collect()
}

fn read(file: &str) -> String {
    fs::read_to_string(format!("{}/../../{file}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}
