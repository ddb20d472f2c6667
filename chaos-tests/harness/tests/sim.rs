//! The model simulation as the program runs it.

use std::{collections::BTreeSet, process::Command};

use asterism_chaos::sim::{Options, run};

#[test]
fn a_seed_gives_one_trace_here_and_in_other_processes() {
    let digests: Vec<String> =
        (1..=3).map(|seed| format!("{seed} {}\n", run(seed, &Options::default()).digest)).collect();
    assert_eq!(digests.iter().collect::<BTreeSet<_>>().len(), 3);
    for _ in 0..2 {
        let program = Command::new(env!("CARGO_BIN_EXE_asterism-chaos"))
            .args(["sim", "--seeds", "1..3", "--digests"])
            .output()
            .unwrap();
        assert_eq!(String::from_utf8(program.stdout).unwrap(), digests.concat());
    }
}
