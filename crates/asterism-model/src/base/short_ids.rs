//! Ids in the names of bridges and ports. Linux allows only 15 bytes there, so they are written in base 36.

use crate::base::id::NetworkId;

/// The greatest id of a network or a host: five digits in base 36. A tunnel's name consists of `at`, two ids
/// and `-`, and so stays below 15 bytes.
pub const MAX_ID: u32 = 36_u32.pow(5) - 1;

/// The name of a network's bridge: `ast` and the network's id in base 36. At most 10 of the 15 bytes that
/// Linux allows.
pub fn bridge_name(network: NetworkId) -> String {
    "ast".chars().chain(base36(network.0)).collect()
}

/// The network whose bridge bears that name: the inverse of [`bridge_name`].
pub fn bridge_network(name: &str) -> Option<NetworkId> {
    from_base36(name.strip_prefix("ast")?).map(NetworkId)
}

/// The digits of a number in base 36. Allocates no memory, because a leader formats the names of all tunnels
/// very often.
pub(crate) fn base36(mut left: u32) -> impl Iterator<Item = char> {
    // Enough digits for the largest number.
    let mut digits = ['0'; 7];
    let mut first = digits.len();
    while left > 0 || first == digits.len() {
        first -= 1;
        digits[first] = char::from_digit(left % 36, 36).expect("a remainder by 36 is a digit in base 36");
        left /= 36;
    }
    digits.into_iter().skip(first)
}

/// Parses a number in base 36. Only the form that [`base36`] writes is valid: no sign, no leading zeros, no
/// capitals.
pub(crate) fn from_base36(digits: &str) -> Option<u32> {
    let is_shortest = digits == "0" || !digits.starts_with('0');
    let is_plain = digits.bytes().all(|digit| digit.is_ascii_digit() || digit.is_ascii_lowercase());
    if is_shortest && is_plain { u32::from_str_radix(digits, 36).ok() } else { None }
}
