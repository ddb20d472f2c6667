//! Parses YAML, and JSON as a subset of it.

use anyhow::Result;
use asterism_model::{pasted::Pasted, text::without_type_names};
use serde::de::DeserializeOwned;
use serde_saphyr::{DuplicateKeyPolicy, Error, Location, MessageFormatter as _, UserMessageFormatter};

use super::read::{MAX_BYTES, Source};
use crate::exit::usage;

/// Returns the documents that are not empty. An error quotes no lines, since they might contain a password.
pub fn parse<T: DeserializeOwned>(source: &Source) -> Result<Vec<T>> {
    let options = serde_saphyr::options! {
        duplicate_keys: DuplicateKeyPolicy::Error,
        reject_unsupported_tags: true,
        with_snippet: false,
        // The library's limits on nesting and on the expansion of aliases still apply.
        budget: serde_saphyr::budget! {
            max_nodes: MAX_BYTES / 4,
            max_documents: 10_000,
            enforce_alias_anchor_ratio: false,
        },
    };
    serde_saphyr::from_str_multiple_with_options(&source.text, options).map_err(|error| {
        let problem = stray_line(source, &error)
            .unwrap_or_else(|| format!("{}: {}", position(source, error.location()), describe(&error)));
        usage(Pasted::explain(problem, &source.text))
    })
}

/// `FILE:LINE:COLUMN`, as editors read it.
pub fn position(source: &Source, location: Option<Location>) -> String {
    location.map_or_else(|| source.to_string(), |at| format!("{source}:{}:{}", at.line(), at.column()))
}

/// The parser stops near such a line, and describes its own state.
fn stray_line(source: &Source, error: &Error) -> Option<String> {
    let blames_tab = describe(error).split(' ').any(|word| matches!(word, "tab" | "tabs"));
    let first = error.location().map_or(0, |at| at.line());
    source.text.lines().zip(1..).find_map(|(line, number)| {
        let problem = if line.starts_with("```") {
            "this line is a Markdown fence; remove it"
        } else if blames_tab && number >= first && line.trim_start_matches(' ').starts_with('\t') {
            "this line is indented with a tab; expected spaces"
        } else {
            return None;
        };
        Some(format!("{source}:{number}:1: {problem}"))
    })
}

/// Replaces the messages that name Rust types or parser events.
fn describe(error: &Error) -> String {
    let message = UserMessageFormatter.format_message(error);
    let message = match message.as_ref() {
        "invalid u32" | "invalid u64" => "expected a whole number, without quotes",
        "invalid boolean" => "expected true or false",
        "expected string scalar" => "expected a text; quote it if it begins with `{` or `[`",
        "reference to unknown value" => "no anchor of this name precedes the alias in its document",
        other if other.starts_with("unknown variant `~`") => {
            &other.replace("unknown variant `~`", "no value")
        }
        "expected mapping start" => "expected `key: value` pairs, with an ordinary space after each colon",
        "expected sequence start" => "expected a list: lines that start with `- `, or `[a, b]`",
        other => other,
    };
    without_type_names(message).replace(char::is_control, " ")
}
