//! The options of script lines that describe a subnet.

use asterism_model::addresses::SubnetChange;

use super::script::{all_options, option, parse_as, parse_unless_dash};

/// `subnet=PREFIX`, `range=FIRST-LAST`, `router=ADDRESS`, `dns=ADDRESS`, `pin=VM@ADDRESS`, `domain=NAME`,
/// `route=PREFIX@ROUTER`, `unrouted=VM`, `reserve=PREFIX`, `boot-file=FILE` and `boot-server=ADDRESS`. The
/// value `-` removes each of them.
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
        domain: option(words, "domain").map(parse_unless_dash),
        routes: option(words, "route").map(|_| {
            let routes = all_options(words, "route").filter_map(|word| word.split_once('@'));
            routes.map(|(prefix, router)| (parse_as(prefix), parse_as(router))).collect()
        }),
        unrouted: option(words, "unrouted")
            .map(|_| all_options(words, "unrouted").filter_map(parse_unless_dash).collect()),
        reserved: option(words, "reserve")
            .map(|_| all_options(words, "reserve").filter_map(parse_unless_dash).collect()),
        boot_file: option(words, "boot-file").map(parse_unless_dash),
        boot_server: option(words, "boot-server").map(parse_unless_dash),
    };
    (change != SubnetChange::default()).then(|| Some(change.into()))
}
