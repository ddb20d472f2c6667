//! Runs the fuzzers' seeds and findings, whole and truncated, as ordinary tests.

#[path = "../../../chaos-tests/fuzz/src/lib.rs"]
mod fuzz;

use std::{fs, path::Path};

#[test]
fn bytes_that_were_met_before_are_taken_or_refused() {
    let seeds = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../chaos-tests/fuzz/seeds");
    for (name, enter) in fuzz::ENTRIES {
        let mut files = 0;
        for file in fs::read_dir(seeds.join(name)).unwrap() {
            let path = file.unwrap().path();
            let bytes = fs::read(&path).unwrap();
            let cuts = (0..bytes.len()).step_by(bytes.len() / 16 + 1);
            for end in cuts.chain([bytes.len()]) {
                let entered = std::panic::catch_unwind(|| enter(&bytes[..end]));
                assert!(entered.is_ok(), "{} up to byte {end}", path.display());
            }
            files += 1;
        }
        assert!(files > 0, "{name} has no seeds");
    }
}
