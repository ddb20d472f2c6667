//! The layout of the help. `-h` fits one screen; `--help` is the reference, with examples that can be pasted.

use std::{ffi::OsString, fmt::Write as _};

use clap::{Arg, Command, CommandFactory as _};

use crate::cli::Cli;

/// `-h` describes the commands of the first groups, and only names the others.
const DESCRIBED_GROUPS: usize = 2;
const GROUPS: [(&str, &[&str]); 7] = [
    ("Daily work", &["status", "network", "firewall", "pool", "host", "vm", "web"]),
    ("Diagnosis", &["doctor", "trace", "events"]),
    ("Details", &["topology", "explain", "plan", "whatif", "audit", "top", "support-bundle"]),
    ("Monitoring", &["check", "health", "verify", "alarm", "webhook"]),
    ("Configuration", &["interface", "address", "settings", "export", "apply", "adopt", "release"]),
    ("Controllers", &["controller", "leader", "upgrade", "backup", "secrets", "pki", "cluster"]),
    ("Tools", &["context", "proxy", "completions", "manual"]),
];
const SHORT_EXAMPLES: usize = 3;
/// `-h` leaves these out, and those of the connection.
const RARE_OPTIONS: [&str; 19] = [
    "detection",
    "wait_timeout",
    "wait_unreachable",
    "request_id",
    "no_range",
    "no_router",
    "no_dns",
    "no_pins",
    "routes",
    "unrouted",
    "reserved",
    "boot_file",
    "boot_server",
    "no_domain",
    "no_routes",
    "no_unrouted",
    "no_reserved",
    "no_boot",
    "domain",
];
/// Longer lists of valid values give way to the value's name.
const MAX_VALUES: usize = 30;

/// The command line for parsing these words, and for their help. Manual pages and completions have their own
/// layout.
pub fn command(words: &[OsString]) -> Command {
    let is_long = words.iter().any(|word| word == "--help" || word == "help");
    let root = Cli::command();
    let mut body = String::new();
    for (place, (title, names)) in GROUPS.into_iter().enumerate() {
        if is_long || place < DESCRIBED_GROUPS {
            let commands = names.iter().filter_map(|name| root.find_subcommand(name));
            body += &section(&root, title, commands.map(command_row));
        } else {
            let _ = writeln!(body, "{:<15} {}", format!("{title}:"), names.join(", "));
        }
    }
    if !is_long {
        body += "\n`asterctl COMMAND -h` explains a command. `--help` adds all options, and the exit codes.";
        return with_body(root, &body).mut_subcommands(short);
    }
    let row = |arg: &Arg| {
        let variable = arg.get_env().map(|name| format!(" [env: {}]", name.display())).unwrap_or_default();
        (usage(arg), format!("{}{}{variable}", arg.get_help().unwrap_or_default(), default(arg)))
    };
    let version = ("-V, --version".to_owned(), "Print the version; stands alone".to_owned());
    body += &section(&root, "Options of all commands", root.get_arguments().map(row).chain([version]));
    body += &examples(&root);
    with_body(root, &body).mut_args(|arg| arg.hide(true)).mut_subcommands(long)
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

fn long(command: Command) -> Command {
    let connection = "`asterctl --help` has the options of the connection, and the exit codes.";
    let body = format!("{{all-args}}\n\n{connection}\n\n{}", examples(&command));
    with_body(command, &body).mut_subcommands(long)
}

fn short(command: Command) -> Command {
    let mut body = section(&command, "Commands", command.get_subcommands().map(command_row));
    let is_shown = |arg: &&Arg| !RARE_OPTIONS.contains(&arg.get_id().as_str());
    let options =
        command.get_arguments().filter(is_shown).map(|arg| (usage(arg), summary(arg) + &default(arg)));
    body += &section(&command, "Arguments", options);
    if let Some((_, lines)) = examples(&command).split_once("Examples:\n") {
        let lines = Vec::from_iter(lines.lines().take(SHORT_EXAMPLES)).join("\n");
        let _ = write!(body, "Examples:\n{lines}\n\n`--help` says more.");
    }
    with_body(command, &body).mut_subcommands(short)
}

/// clap wraps `after_help`, but not the text of a template. A template loses nested braces, which a test
/// notices.
fn with_body(command: Command, body: &str) -> Command {
    command.help_template(format!("{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{body}"))
}

fn examples(command: &Command) -> String {
    command.get_after_help().unwrap_or_default().to_string()
}

/// Two aligned columns and an empty line; nothing if there are no rows.
fn section(command: &Command, title: &str, rows: impl Iterator<Item = (String, String)>) -> String {
    let rows = Vec::from_iter(rows);
    let Some(width) = rows.iter().map(|(name, _)| name.len()).max() else { return String::new() };
    let heading = command.get_styles().get_header();
    let mut text = format!("{heading}{title}:{heading:#}\n");
    for (name, about) in rows {
        let _ = writeln!(text, "{}", format!("  {name:<width$}  {about}").trim_end());
    }
    text + "\n"
}

fn command_row(command: &Command) -> (String, String) {
    (format!("{:<14}", command.get_name()), command.get_about().unwrap_or_default().to_string())
}

/// `--shape stars|mesh`. Of several optional parts of a value, only the first is shown.
fn usage(arg: &Arg) -> String {
    let valid = arg.get_possible_values();
    let valid = Vec::from_iter(valid.iter().filter(|it| !it.is_hide_set()).map(|it| it.get_name())).join("|");
    let name = arg.get_value_names().and_then(|names| names.first()).map_or("", |name| name.as_str());
    let value = if (1..=MAX_VALUES).contains(&valid.len()) && !arg.is_hide_possible_values_set() {
        valid.as_str()
    } else {
        name.find("][").map_or(name, |end| &name[..=end])
    };
    let flag = arg.get_short().map(|short| format!("-{short}, ")).unwrap_or_default();
    match arg.get_long() {
        None => value.to_owned(),
        Some(long) if arg.get_action().takes_values() => format!("{flag}--{long} {value}"),
        Some(long) => format!("{flag}--{long}"),
    }
}

/// The first sentence of an option's help.
fn summary(arg: &Arg) -> String {
    let mut help = arg.get_help().unwrap_or_default().to_string();
    let ends = [". ", " [default", " (stars only)"].into_iter().filter_map(|end| help.find(end));
    let end = ends.min().unwrap_or(help.len());
    help.truncate(end);
    help
}

fn default(arg: &Arg) -> String {
    arg.get_default_values().first().map(|it| format!(" [default: {}]", it.display())).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_command_is_listed_once() {
        let root = command(&[]);
        let mut all = Vec::from_iter(root.get_subcommands().map(Command::get_name));
        let mut listed = GROUPS.map(|(_, names)| names).concat();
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
        check(&command(&["--help".into()]));
    }

    fn help(line: &str) -> String {
        let words = Vec::from_iter(line.split(' ').map(OsString::from));
        command(&words).try_get_matches_from(&words).unwrap_err().to_string()
    }

    #[test]
    fn each_short_help_fits_one_screen() {
        fn check(command: &Command) {
            let help = command.clone().term_width(110).render_help().to_string();
            assert!(help.lines().count() <= 42, "{help}");
            command.get_subcommands().for_each(check);
        }
        check(&command(&[]));
        let [short, long] = ["-h", "--help"].map(|flag| help(&format!("asterctl network create {flag}")));
        assert!(short.contains("--shape stars|mesh ") && !short.contains("--request-id"), "{short}");
        assert!(long.contains("--request-id") && !long.contains("--endpoints"), "{long}");
        assert!(help("asterctl --help").contains("[env: ASTERISM_ENDPOINTS]"));
    }

    #[test]
    fn each_command_and_option_has_one_spelling_and_is_in_the_help() {
        fn check(command: &Command) {
            let name = command.get_name();
            assert!(!command.is_hide_set() && command.get_all_aliases().next().is_none(), "{name}");
            for arg in command.get_arguments() {
                assert!(!arg.is_hide_set() && arg.get_all_aliases().is_none(), "{name} {}", arg.get_id());
            }
            command.get_subcommands().for_each(check);
        }
        check(&Cli::command());
    }
}
