//! The output options, and the two functions that print.

pub mod attach;
pub mod hosts_file;

use std::{
    io::{self, Write},
    path::Path,
};

use anyhow::{Context, Result};
pub use asterism_client::output::*;
use asterism_file::{Existing, Readers};
use clap::{ArgMatches, Args, ValueEnum};

#[derive(Debug, Clone, Args)]
pub struct OutputArgs {
    /// Output format
    #[arg(short, long, value_name = "FORMAT", value_enum, default_value_t = Format::Table)]
    pub output: Format,
}

impl Default for OutputArgs {
    fn default() -> Self {
        Self { output: Format::Table }
    }
}

/// The output formats of `network show`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum NetworkFormat {
    /// Human-readable text
    Table,
    /// Stable format for programs, versioned by `api`
    Json,
    /// The JSON document as YAML
    Yaml,
    /// A definition for `virsh net-define`
    Libvirt,
    /// The command that attaches a VM of Proxmox VE
    Proxmox,
    /// The commands that attach any device
    OvsVsctl,
}

/// The output formats of `vm list`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum VmFormat {
    /// Human-readable text
    Table,
    /// Stable format for programs, versioned by `api`
    Json,
    /// The JSON document as YAML
    Yaml,
    /// Lines for /etc/hosts: each VM's address in a subnet, with the VM's name
    Hosts,
}

/// The output formats of `check`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum CheckFormat {
    /// Human-readable text
    Table,
    /// Stable format for programs, versioned by `api`
    Json,
    /// The JSON document as YAML
    Yaml,
    /// For Nagios and Icinga: the finding in the first line, and their exit codes
    Nagios,
}

/// The output formats of `topology`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DrawingFormat {
    /// Human-readable tree
    Tree,
    /// Stable format for programs, versioned by `api`
    Json,
    /// The JSON document as YAML
    Yaml,
    /// Graphviz
    Dot,
    /// SVG image
    Svg,
}

/// Whether this output format is selected. Errors are printed as JSON, or for Nagios, too.
pub fn is_selected(matches: &ArgMatches, format: &str) -> bool {
    let mut matches = matches;
    while let Some((_, inner)) = matches.subcommand() {
        matches = inner;
    }
    let output = matches.try_get_raw("output").ok().flatten();
    output.is_some_and(|mut values| values.any(|value| value == format))
}

/// Prints data to stdout.
pub fn data(text: &str) -> Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(printable(text).as_bytes()).and_then(|()| out.flush()).context("writing to stdout")
}

/// Writes a file that an argument names.
pub fn file(path: &Path, content: &[u8], readers: Readers, existing: Existing) -> Result<()> {
    asterism_file::write(path, content, readers, existing)
        .with_context(|| format!("writing {}", path.display()))
}

/// Prints the report about a file: to stderr if the file itself went to stdout.
pub fn about_file(path: &Path, text: &str) -> Result<()> {
    if asterism_file::is_stdout(path) {
        notice(text.trim_end());
        return Ok(());
    }
    data(text)
}

/// Prints a message to stderr. Write errors are ignored, since they can't be reported.
pub fn notice(line: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", printable(line));
}

pub fn warnings(warnings: &[String]) {
    warnings.iter().for_each(|warning| notice(&format!("warning: {}", table::one_line(warning))));
}

/// Escapes the characters with which a text from a host could control the terminal. In a string of JSON or
/// YAML, the escape has the same value.
fn printable(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for (at, char) in text.char_indices() {
        if char.is_control() && !["\n", "\t", "\r\n"].iter().any(|it| text[at..].starts_with(it)) {
            shown += &format!("\\u{:04x}", u32::from(char));
        } else {
            shown.push(char);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::printable;

    #[test]
    fn control_characters_are_escaped_and_json_keeps_its_value() {
        let text = "br\u{1b}[2J\u{9b}\ré\t\r\n";
        assert_eq!(printable(text), "br\\u001b[2J\\u009b\\u000dé\t\r\n");
        let json = printable(&serde_json::to_string(text).unwrap());
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), text);
    }
}
