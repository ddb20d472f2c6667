//! The words that commands use for the keys and values that files and JSON spell differently.
//!
//! The replicated state stores them in the differences of events, so a change needs a feature level.

pub fn field(key: &str) -> &str {
    match key {
        "is_encrypted" => "encrypted",
        "requested_vni" => "vni",
        "standing" => "state",
        other => other,
    }
}

pub fn value<'a>(key: &str, value: &'a str) -> &'a str {
    if (key, value) == ("standing", "disabled") { "drained" } else { value }
}
