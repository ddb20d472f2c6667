//! Runs the commands in `transcripts/*.txt`, and compares the replies.
//!
//! Empty lines divide a file into blocks. A block has comments after `#`, then commands after `>`, each with
//! its expected reply below. The first block is the set-up. Each other block is a case that starts from the
//! state after the set-up. `UPDATE_EXPECT=1` writes the actual replies into the files; review every change.

use std::fs;

use asterism_testkit::model::{self, World, run::transcript_of};
use expect_test::expect_file;

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/apply/transcripts");

#[test]
fn every_command_gets_the_reply_in_its_transcript() {
    let paths = fs::read_dir(DIRECTORY).unwrap().map(|entry| entry.unwrap().path());
    let paths: Vec<_> = paths.filter(|path| !path.ends_with("mod.rs")).collect();
    assert!(!paths.is_empty());
    for path in paths {
        let actual = run(&fs::read_to_string(&path).unwrap());
        expect_file![path].assert_eq(&actual);
    }
}

/// Returns the file with the actual replies.
fn run(file: &str) -> String {
    let (setup, cases) = file.split_once("\n\n").expect("a file has a set-up and cases");
    let mut blocks = vec![comments(setup) + &model::transcript(&commands(setup))];
    for case in cases.split("\n\n") {
        blocks.push(comments(case) + &transcript_of(World::of(&commands(setup)), &commands(case)));
    }
    blocks.join("\n")
}

fn comments(block: &str) -> String {
    block.lines().filter(|line| line.starts_with('#')).flat_map(|line| [line, "\n"]).collect()
}

fn commands(block: &str) -> String {
    block.split_inclusive('\n').filter_map(|line| line.strip_prefix("> ")).collect()
}
