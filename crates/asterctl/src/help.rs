//! The layout of `--help`: commands grouped by task, and examples that can be pasted.

use std::{ffi::OsString, fmt::Write as _};

use clap::{Command, CommandFactory as _};

use crate::cli::Cli;

const GROUPS: [(&str, &[&str]); 5] = [
    ("Daily work", &["status", "network", "pool", "host", "vm", "settings", "web", "top"]),
    (
        "Diagnosis",
        &[
            "doctor",
            "check",
            "verify",
            "trace",
            "topology",
            "explain",
            "whatif",
            "events",
            "audit",
            "webhook",
            "support-bundle",
        ],
    ),
    ("Files and migration", &["export", "apply", "adopt", "release"]),
    ("Controllers", &["cluster", "member", "leader", "upgrade", "snapshot", "secrets", "pki"]),
    ("Tools", &["context", "proxy", "completions", "manual"]),
];

/// The command line for parsing and help. Manual pages and completions have their own layout.
pub fn command() -> Command {
    let root = Cli::command();
    let heading = root.get_styles().get_header();
    let mut body = String::new();
    for (title, names) in GROUPS {
        let _ = writeln!(body, "{heading}{title}:{heading:#}");
        for command in names.iter().filter_map(|name| root.find_subcommand(name)) {
            let _ =
                writeln!(body, "  {:<15} {}", command.get_name(), command.get_about().unwrap_or_default());
        }
        body.push('\n');
    }
    let _ = write!(body, "{heading}Options:{heading:#}\n{{options}}");
    lay_out(root, &body)
}

/// Accepts `version`, and `-o FORMAT` before the command. Each command has its own formats, so the option
/// can't be global.
pub fn reordered(mut words: Vec<OsString>) -> Vec<OsString> {
    let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
    match words.get(1).and_then(|word| word.to_str()) {
        Some("version") => words[1] = "--version".into(),
        Some("-o" | "--output") if end > 3 => words[1..end].rotate_left(2),
        Some(word) if word.starts_with("--output=") => words[1..end].rotate_left(1),
        _ => {}
    }
    words
}

/// clap wraps `after_help`, but not the text of a template. A template loses nested braces, which a test
/// notices.
fn lay_out(command: Command, body: &str) -> Command {
    let examples = command.get_after_help().unwrap_or_default();
    let template = format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{body}\n\n{examples}");
    command.help_template(template).mut_subcommands(|verb| lay_out(verb, "{all-args}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_is_listed_once_unless_another_answers_its_question() {
        let root = command();
        let mut all = Vec::from_iter(root.get_subcommands().map(Command::get_name));
        let mut listed = [GROUPS.map(|(_, names)| names).concat(), vec!["health", "plan"]].concat();
        all.sort_unstable();
        listed.sort_unstable();
        assert_eq!(listed, all);
    }

    #[test]
    fn examples_are_not_wrapped_on_a_narrow_terminal() {
        fn check(command: &Command) {
            let help = command.clone().term_width(40).render_long_help().to_string();
            assert!(help.contains(command.get_after_help().unwrap_or_default().to_string().trim()), "{help}");
            command.get_subcommands().for_each(check);
        }
        check(&command());
    }
}
