//! The words that commands use for the keys and values that files and JSON spell differently.
//!
//! The replicated state stores them in the differences of events, so a change needs a feature level.

/// The word that commands use for a key of a file.
pub fn field(key: &str) -> &str {
    match key {
        "is_encrypted" => "encrypted",
        "requested_vni" => "vni",
        "standing" => "state",
        other => other,
    }
}

/// The word that commands use for a value of this key.
pub fn value<'a>(key: &str, value: &'a str) -> &'a str {
    if (key, value) == ("standing", "disabled") { "drained" } else { value }
}
