//! Views: the stable output types. They are serialised as JSON or YAML, or rendered as tables.
//!
//! Most are generated from the gRPC messages; `build/views.rs` lists them. Enums are snake_case strings, and
//! times are RFC 3339.

/// Includes the generated views of a module.
macro_rules! generated {
    ($module:literal) => {
        include!(concat!(env!("OUT_DIR"), "/", $module, ".rs"));
    };
}

pub mod adoption;
pub mod alarm;
pub mod audit;
pub mod backup;
pub mod certificate;
pub mod cluster;
pub mod config_changes;
pub mod diagnosis;
pub mod event;
pub mod explanation;
pub mod firewall;
pub mod forecast;
pub mod gateway;
pub mod host;
pub mod member;
pub mod network;
pub mod overview;
pub mod plan;
pub mod pool;
pub mod pool_check;
pub mod pool_vm;
pub mod probe;
pub mod receipt;
pub mod secrets;
pub mod settings;
pub mod shape;
pub mod sharing;
pub mod subnet;
#[cfg(test)]
mod tests;
pub mod topology;
pub mod trace;
pub mod traffic;
pub mod upgrade;
pub mod verification;
pub mod vif_map;
pub mod vm;
pub mod vm_details;
pub mod webhook;

use asterism_api::v1;
use serde::Serialize;

/// The content of a document.
pub trait View: Serialize {
    /// The document's `kind`. Lists append `List`.
    const KIND: &'static str;

    /// The item alone as text, with a final newline.
    fn text(&self) -> String;
}

/// An item whose lists are tables.
pub trait Row {
    const COLUMNS: &'static [&'static str];

    fn cells(&self) -> Vec<String>;
}

/// The log index at which a response was read.
pub fn index_of(mark: Option<v1::ReadMark>) -> u64 {
    mark.map_or(0, |mark| mark.index)
}

/// Milliseconds since the Unix epoch as RFC 3339; empty for 0, which stands for "never".
pub fn time(ms: u64) -> String {
    if ms == 0 {
        return String::new();
    }
    crate::time::millisecond_text(ms)
}

/// Truncates an RFC 3339 time to seconds, for tables.
pub fn time_short(rfc3339: &str) -> String {
    match rfc3339.split_once('.') {
        Some((seconds, _)) => format!("{seconds}Z"),
        None => rfc3339.to_owned(),
    }
}

/// Converts the numbers of a protobuf enum, for generated views.
fn words(known: &[(i32, &str)]) -> impl Fn(i32) -> String {
    |number| known.iter().find(|(it, _)| *it == number).map_or("unknown", |(_, word)| word).into()
}

/// Converts a protobuf enum name: `LANE_PHASE_WRITING` with the prefix `LANE_PHASE_` gives `writing`. An
/// unknown or unspecified value gives `unknown`.
pub fn word_of(name: Option<&'static str>, prefix: &str) -> String {
    match name.and_then(|name| name.strip_prefix(prefix)) {
        None | Some("UNSPECIFIED") => "unknown".to_owned(),
        Some(name) => name.to_ascii_lowercase(),
    }
}

/// Applies [`word_of`] to the numeric value of an enum field.
#[macro_export]
macro_rules! word {
    ($kind:ident, $prefix:literal, $number:expr) => {
        $crate::view::word_of(
            asterism_api::v1::$kind::try_from($number).ok().map(|value| value.as_str_name()),
            $prefix,
        )
    };
}
pub use word;
