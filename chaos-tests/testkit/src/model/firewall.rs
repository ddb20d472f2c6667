//! The script line `firewall NETWORK EDIT...`.

use asterism_model::{
    Operation,
    firewall::{Edit, FirewallChange, Rule},
};

use super::script::parse_as;

/// `mode=enforce`, `default=allow`, `fail=closed`, `assigned=true`, `remove`, `group=web,tag:web`,
/// `allow=NAME,FROM,TO,PORTS`, `deny=...`, `drop=RULE`
pub(super) fn change(network: &str, words: &[&str]) -> Operation {
    let edits = words.iter().map(|word| match Vec::from_iter(word.split(['=', ',']))[..] {
        ["remove"] => Edit::Remove,
        ["mode", mode] => Edit::Mode(parse_as(mode)),
        ["default", action] => Edit::Default(parse_as(action)),
        ["fail", mode] => Edit::Fail(parse_as(mode)),
        ["assigned", holds] => Edit::AssignedAddresses(parse_as(holds)),
        ["drop", rule] => Edit::RemoveRule(parse_as(rule)),
        ["group", name, ref selectors @ ..] => Edit::SetGroup {
            name: parse_as(name),
            selectors: selectors.iter().copied().map(parse_as).collect(),
        },
        [action, name, from, to, ref ports @ ..] => {
            let (from, to, ports) =
                (parse_as(from), parse_as(to), ports.iter().copied().map(parse_as).collect());
            Edit::SetRule {
                rule: Rule { name: parse_as(name), action: parse_as(action), from, to, ports },
                before: None,
            }
        }
        _ => panic!("there is no edit `{word}`"),
    });
    Operation::ChangeFirewall(FirewallChange { network: parse_as(network), edits: edits.collect() })
}
