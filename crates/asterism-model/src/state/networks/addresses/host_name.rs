//! Turns the name of a VM into a host name.

/// The longest part of a host name (RFC 1035 §2.3.4).
const MAX_LABEL: usize = 63;

/// A text as one part of a host name. Whoever names a VM must not be able to add other names, or to take
/// `localhost`.
pub fn host_name(text: &str) -> Option<String> {
    let words =
        Vec::from_iter(text.split(|it: char| !it.is_ascii_alphanumeric()).filter(|it| !it.is_empty()));
    let joined = format!("{:.MAX_LABEL$}", words.join("-").to_ascii_lowercase());
    let label = joined.trim_end_matches('-');
    // Resolvers take a number for an address. Proxmox VE numbers its VMs.
    let is_number = label.bytes().all(|it| it.is_ascii_digit());
    let prefix = if is_number || label == "localhost" || label.starts_with("ip6-") { "vm-" } else { "" };
    (!label.is_empty()).then(|| format!("{:.MAX_LABEL$}", [prefix, label].concat()))
}
