//! Runs the commands of the tutorial. Each must print the lines below it, where `...` stands for any text.
//! It must print no other warning.

use std::{
    io::{BufRead as _, BufReader},
    process::{self, Command, Stdio},
};

use asterism_lab::{sandbox, wait};

use super::stage::{PATIENCE, Running, programs_are_built};

const TUTORIAL: &str = include_str!("../../../../docs/start/TUTORIAL.md");

#[test]
fn the_tutorial_works_as_written() {
    if !sandbox::can_run() || !programs_are_built() {
        return;
    }
    let mut steps = TUTORIAL.split("\n$ asterism-lab ").skip(1).map(|step| {
        let mut lines = step.lines().take_while(|line| *line != "```");
        let mut command = Command::new(env!("CARGO_BIN_EXE_asterism-lab"));
        command.arg(format!("--lab=tutorial-{}", process::id())).args(lines.next().unwrap().split(' '));
        (command, Vec::from_iter(lines.flat_map(|line| line.split("..."))))
    });
    let mut lab = Running(steps.next().unwrap().0.stderr(Stdio::piped()).spawn().unwrap());
    let lines = BufReader::new(lab.0.stderr.as_mut().unwrap()).lines();
    let greeting = lines.map(Result::unwrap).find(|line| !line.contains("--gateway")).unwrap();
    assert!(greeting.starts_with("Started"), "{greeting}");
    for (mut command, expected) in steps {
        let must_fail = expected.iter().any(|part| part.contains("100% packet loss"));
        // A reader types more slowly than the cluster reacts.
        wait::until(format!("{command:?} prints {expected:?}"), PATIENCE, || {
            let output = command.output().unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            let is_shown = |line: &str| {
                expected.iter().any(|part| part.starts_with("warning: ") && line.starts_with(part))
            };
            let is_expected = output.status.success() != must_fail
                && expected.iter().all(|part| text.contains(part))
                && text.lines().filter(|line| line.starts_with("warning: ")).all(is_shown);
            if is_expected { Ok(()) } else { Err(text) }
        })
        .unwrap();
    }
}
