//! Each `asterctl` command in the manual names only subcommands and options that exist.

use std::{
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
};

use clap::error::{ContextKind, ErrorKind};

use crate::help;

const FOLDERS: [&str; 8] = [
    ".",
    "cluster-config",
    "cluster-config/host",
    "crates/asterctl",
    "docs/start",
    "docs/tasks",
    "docs/troubleshooting",
    "docs/reference",
];

fn pages() -> impl Iterator<Item = PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let entries = FOLDERS.into_iter().flat_map(move |folder| fs::read_dir(root.join(folder)).unwrap());
    entries.map(|entry| entry.unwrap().path()).filter(|path| path.extension().is_some_and(|it| it == "md"))
}

/// The commands in code blocks and in code spans, up to a pipe, a redirection or a comment.
fn commands(page: &str) -> Vec<String> {
    let mut code = Vec::new();
    for (index, part) in page.replace("\\\n", " ").split("```").enumerate() {
        if index % 2 == 0 {
            code.extend(part.split('`').skip(1).step_by(2).map(str::to_owned));
        } else {
            code.extend(part.lines().map(|line| line.split_once("$ ").map_or(line, |it| it.1).to_owned()));
        }
    }
    // Prose such as `asterctl -o json` means an option of many commands.
    let is_command = |it: &&str| it.starts_with("asterctl ") && !it.starts_with("asterctl -");
    let commands = code.iter().map(|it| it.trim()).filter(is_command);
    commands.filter_map(|it| it.split(['|', '>', '#']).next()).map(|it| it.replace(['[', ']'], "")).collect()
}

/// The subcommand or option that does not exist. Values may be placeholders, and arguments may be missing.
fn unknown_word(command: &str) -> Option<String> {
    let words = help::reordered(command.split_whitespace().map(OsString::from).collect());
    let error = help::command(&words).try_get_matches_from(&words).err()?;
    let unknown =
        error.get(ContextKind::InvalidSubcommand).or(error.get(ContextKind::InvalidArg))?.to_string();
    let is_option = error.kind() == ErrorKind::UnknownArgument && unknown.starts_with('-');
    let is_word = unknown.starts_with(char::is_lowercase);
    (is_option || error.kind() == ErrorKind::InvalidSubcommand && is_word).then_some(unknown)
}

#[test]
fn the_manual_names_only_commands_and_options_that_exist() {
    assert_eq!(unknown_word("asterctl network grow blue").as_deref(), Some("grow"));
    assert_eq!(unknown_word("asterctl network create blue --size 2").as_deref(), Some("--size"));
    let commands = Vec::from_iter(pages().flat_map(|page| commands(&fs::read_to_string(page).unwrap())));
    assert!(commands.len() > 200, "only {} commands were found", commands.len());
    let wrong = Vec::from_iter(commands.iter().filter(|command| unknown_word(command).is_some()));
    assert!(wrong.is_empty(), "{wrong:#?}");
}
