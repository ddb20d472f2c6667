//! The exit codes and failures of `check -o nagios`.
//!
//! Nagios reads only stdout, and takes exit code 2 for "critical". So each failure, even a wrong argument, is
//! one line there, with the state "unknown".

use std::{ffi::OsString, process::ExitCode};

use clap::CommandFactory as _;

use crate::{
    cli::Cli,
    exit::Problem,
    output::{self, nagios::State},
};

/// Whether words that the parser has refused are a `check` with this format.
pub fn is_asked_for(words: &[OsString]) -> bool {
    let (cli, words) = (Cli::command(), Vec::from_iter(words.iter().skip(1).map(|it| it.to_string_lossy())));
    let command = words.iter().find_map(|word| cli.find_subcommand(&**word));
    let has_two_words = words.windows(2).any(|it| matches!(&*it[0], "-o" | "--output") && it[1] == "nagios");
    let has_one_word = words.iter().any(|it| matches!(&**it, "-onagios" | "-o=nagios" | "--output=nagios"));
    command.is_some_and(|it| it.get_name() == "check") && (has_two_words || has_one_word)
}

/// Prints the first paragraph of the parser's message.
pub fn refuse(error: &clap::Error) -> ExitCode {
    let text = error.to_string();
    let lines = Vec::from_iter(text.lines().map(str::trim).take_while(|line| !line.is_empty()));
    unknown(&lines.join(" "))
}

/// The exit code for a result that is printed, or else for a failure, which this prints.
pub fn report(error: &anyhow::Error) -> ExitCode {
    let Some(Problem::Shown(result)) = error.downcast_ref() else { return unknown(&format!("{error:#}")) };
    let state = match **result {
        Problem::NotReached(_) => State::Warning,
        Problem::NotWell(_) => State::Critical,
        Problem::Usage(_)
        | Problem::Certificate(_)
        | Problem::Unavailable(_)
        | Problem::ChangesPending
        | Problem::Interrupted(_)
        | Problem::Shown(_) => State::Unknown,
    };
    ExitCode::from(state as u8)
}

fn unknown(why: &str) -> ExitCode {
    // The exit code tells it even if stdout is closed.
    drop(output::data(&State::Unknown.headline(why)));
    ExitCode::from(State::Unknown as u8)
}
