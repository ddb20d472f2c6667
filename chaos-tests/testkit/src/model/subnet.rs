//! The options of script lines that describe a subnet.

use asterism_model::addresses::SubnetChange;

use super::script::{all_options, option, parse_as, parse_unless_dash};

/// `subnet=PREFIX`, `range=FIRST-LAST`, `router=ADDRESS`, `dns=ADDRESS` and `pin=VM@ADDRESS`. The value `-`
/// removes each of them.
pub(super) fn change(words: &[&str]) -> Option<Option<Box<SubnetChange>>> {
    if option(words, "subnet") == Some("-") {
        return Some(None);
    }
    let pins = all_options(words, "pin").map(|word| word.split_once('@').expect("VM@ADDRESS"));
    let change = SubnetChange {
        prefix: option(words, "subnet").map(parse_as),
        range: option(words, "range").map(parse_unless_dash),
        router: option(words, "router").map(parse_unless_dash),
        dns: option(words, "dns").map(|_| all_options(words, "dns").filter_map(parse_unless_dash).collect()),
        pins: pins.map(|(vm, address)| (parse_as(vm), parse_unless_dash(address))).collect(),
    };
    (change != SubnetChange::default()).then(|| Some(change.into()))
}
