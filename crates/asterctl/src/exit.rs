//! Exit codes, and the output of failures.

use std::{
    env, fmt, io,
    process::{self, ExitCode},
};

use asterism_api::{Class, Failure, Reason};
use asterism_model::pasted;
use serde::Serialize;

use crate::output::{self, document::Document};

/// Shown by `--help`.
pub const HELP: &str = "\
Exit codes:
  0  success
  1  internal error, or output could not be written
  2  invalid arguments
  3  refused, with the reason; nothing changed
  4  not found: no pool, host or network of that name; nothing changed
  5  unavailable: no controller answers, no leader, or no quorum; nothing changed
  6  unknown outcome: no answer in time, the change may have been made;
     repeat the command with the --request-id from the message
  7  not permitted: the certificate is not trusted, or its role does not allow it
  8  committed, but --wait was not reached within --wait-timeout, or can't be;
     verify, trace: some links are still coming up;
     check, doctor, pool check: warnings;
     pki show: a certificate expires soon
  9  verify, trace: something is broken or degraded;
     check, doctor: critical problems;
     pool check: something prevents a private network;
     pool vif-map: an interface has no network in the other pool;
     pki show: a certificate is not valid
  10  --dry-run: changes are pending
  130  interrupted by Ctrl-C; the message says what continues in the background
`check -o nagios` has the codes of Nagios instead: 0 ok, 1 warning, 2 critical, 3 unknown or any error.";

/// A failure that has an exit code of its own.
#[derive(Debug)]
pub enum Problem {
    /// The arguments make no sense together, or something is missing.
    Usage(String),
    /// A file that can't be read.
    Certificate(String),
    /// The change is committed, but has not reached the hosts.
    NotReached(String),
    /// A verification or check found a problem.
    NotWell(String),
    /// The result is unknown, because no controller leads.
    Unavailable(String),
    /// A dry run found changes.
    ChangesPending,
    /// By Ctrl-C.
    Interrupted(String),
    /// The command's output has said it. Only the document for programs repeats it.
    Shown(Box<Self>),
}

impl Problem {
    pub fn shown(self) -> anyhow::Error {
        Self::Shown(Box::new(self)).into()
    }

    fn class(&self) -> (u8, &'static str) {
        match self {
            Self::Usage(_) => (2, "usage"),
            Self::Certificate(_) => (7, "not_permitted"),
            Self::NotReached(_) => (8, "not_reached"),
            Self::NotWell(_) => (9, "not_well"),
            Self::Unavailable(_) => (5, "unavailable"),
            Self::ChangesPending => (10, "changes_pending"),
            Self::Interrupted(_) => (130, "interrupted"),
            Self::Shown(problem) => problem.class(),
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Usage(text)
            | Self::Certificate(text)
            | Self::NotReached(text)
            | Self::NotWell(text)
            | Self::Unavailable(text)
            | Self::Interrupted(text) => f.write_str(text),
            Self::ChangesPending => f.write_str("changes are pending"),
            Self::Shown(problem) => write!(f, "{problem}"),
        }
    }
}

impl std::error::Error for Problem {}

/// Wrong usage that clap can't see.
pub fn usage(text: impl Into<String>) -> anyhow::Error {
    Problem::Usage(text.into()).into()
}

/// The stable shape of a failure for programs.
#[derive(Serialize)]
struct ErrorView<'a> {
    class: &'static str,
    #[serde(skip_serializing_if = "str::is_empty")]
    reason: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    field: &'a str,
    message: String,
}

/// Prints a failure to stderr, and returns its exit code.
pub fn report(error: &anyhow::Error, as_json: bool) -> ExitCode {
    if is_broken_pipe(error) {
        // `asterctl events | head`: the reader has seen enough.
        return ExitCode::SUCCESS;
    }
    let (code, class) = classify(error);
    if !as_json && matches!(error.downcast_ref(), Some(Problem::Shown(_))) {
        return ExitCode::from(code);
    }
    let message = [format!("{error:#}")].into_iter().chain(pasted_input()).collect::<Vec<_>>().join("; ");
    let text = if as_json {
        let failure = failure_in(error);
        let view = ErrorView {
            class,
            reason: failure.map_or("", |failure| &failure.reason),
            field: failure.map_or("", |failure| &failure.field),
            message,
        };
        let document = Document::one("Error", None, &view).to_json();
        document.unwrap_or(view.message)
    } else {
        format!("asterctl: {message}{}", hint(error))
    };
    output::notice(text.trim_end());
    ExitCode::from(code)
}

/// Ends the process with the parser's message, or with the help that was asked for.
pub fn refuse_arguments(error: &clap::Error) -> ! {
    // The reader may have gone.
    let _ = error.print();
    if error.use_stderr() {
        pasted_input().iter().for_each(|note| output::notice(&format!("note: {note}")));
    }
    process::exit(error.exit_code())
}

fn pasted_input() -> Vec<String> {
    pasted::notes(env::args_os(), env::vars_os())
}

/// Where to look next.
fn hint(error: &anyhow::Error) -> &'static str {
    match failure_in(error) {
        Some(failure) if failure.is(Reason::NoQuorum) => {
            "\n`asterctl controller status` shows which controllers are missing; reads with --stale need no quorum"
        }
        // The field of a configuration begins with its resource, and `apply` has its own hint.
        Some(failure) if failure.is(Reason::PasswordMissing) && failure.field == "access.password" => {
            "; check the address, and add --password or --password-file"
        }
        Some(failure) if failure.is_unknown_call() && failure.message.is_empty() => {
            "the controller runs an older version, which lacks this command; see `asterctl upgrade status`"
        }
        Some(_) | None => "",
    }
}

/// The exit code and the name of its class.
fn classify(error: &anyhow::Error) -> (u8, &'static str) {
    if let Some(problem) = error.chain().find_map(|cause| cause.downcast_ref::<Problem>()) {
        return problem.class();
    }
    let Some(failure) = failure_in(error) else { return (1, "internal") };
    match failure.class {
        Class::Internal => (1, "internal"),
        Class::Refused => (3, "refused"),
        Class::NotFound => (4, "not_found"),
        Class::Unavailable => (5, "unavailable"),
        Class::OutcomeUnknown => (6, "outcome_unknown"),
        Class::NotPermitted => (7, "not_permitted"),
    }
}

fn failure_in(error: &anyhow::Error) -> Option<&Failure> {
    error.chain().find_map(|cause| cause.downcast_ref::<Failure>())
}

fn is_broken_pipe(error: &anyhow::Error) -> bool {
    let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
    causes.any(|cause| cause.kind() == io::ErrorKind::BrokenPipe)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_class_has_its_own_exit_code() {
        let classes = [
            (Class::Internal, 1),
            (Class::Refused, 3),
            (Class::NotFound, 4),
            (Class::Unavailable, 5),
            (Class::OutcomeUnknown, 6),
            (Class::NotPermitted, 7),
        ];
        for (class, code) in classes {
            let error = anyhow::Error::from(Failure::local(class, "x")).context("while testing");
            assert_eq!(classify(&error).0, code, "{class:?}");
        }
        assert_eq!(classify(&usage("x")).0, 2);
        assert_eq!(classify(&Problem::Certificate("x".into()).into()).0, 7);
        assert_eq!(classify(&Problem::NotReached("x".into()).into()).0, 8);
        assert_eq!(classify(&Problem::NotWell("x".into()).into()).0, 9);
        assert_eq!(classify(&anyhow::anyhow!("x")).0, 1);
    }

    #[test]
    fn every_exit_code_is_in_the_help() {
        for code in (0..=9).chain([130]) {
            assert!(HELP.lines().any(|line| line.starts_with(&format!("  {code}  "))), "{code}");
        }
    }

    #[test]
    fn a_reader_that_leaves_is_no_failure() {
        let error = anyhow::Error::from(io::Error::from(io::ErrorKind::BrokenPipe)).context("writing");
        assert!(is_broken_pipe(&error));
    }
}
