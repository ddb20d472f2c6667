//! Warns of rules that do not mean what they seem to say.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    Listing,
    firewall::{Action, End, Firewall, Mac, Policy, Prefix, Rule, Selector, Service},
};

/// The warnings about a firewall, without those that an earlier policy had too. `has_outside` says whether
/// a gateway or a router leads to other machines.
pub fn advice(firewall: &Firewall, earlier: Option<&Policy>, has_outside: bool) -> Vec<String> {
    let (policy, mut warnings) = (&**firewall.policy(), Vec::new());
    // Most changes append a rule. Those before it need no second look.
    let same = earlier.filter(|earlier| earlier.groups == policy.groups).map_or(0, |earlier| {
        earlier.rules.iter().zip(&policy.rules).take_while(|(old, new)| old == new).count()
    });
    let known = earlier.map(|earlier| shadowed(earlier, same)).unwrap_or_default();
    let new = shadowed(policy, same).into_iter().filter(|(rule, _)| !known.contains_key(rule));
    let rules = Listing::from_iter(new.map(|(rule, first)| format!("{} (behind {})", rule.name, first.name)));
    if !rules.is_empty() {
        warnings.push(format!(
            "an earlier rule takes traffic from {rules}; the first match counts, and `--before` moves a rule"
        ));
    }

    let known = BTreeSet::from_iter(earlier.into_iter().flat_map(prefixes));
    let new = prefixes(policy).filter(|used| !known.contains(used)).map(|(_, prefix)| prefix);
    let (whole, narrow): (BTreeSet<_>, BTreeSet<_>) = new.partition(|prefix| prefix.length() == 0);
    if let Some(prefix) = whole.first() {
        warnings.push(format!(
            "{prefix} matches each VM that has `addresses`, and no other VM; for all behind the gateway write \
            `outside`, and for all machines `any`"
        ));
    }
    // Beside a gateway, an `allow` for a prefix is meant for the machines there.
    if !has_outside && !narrow.is_empty() {
        let is_missed = |mac: Mac| !firewall.is_router(mac) && firewall.addresses_of(mac).is_empty();
        let missed = firewall.members.iter().filter(|(mac, _)| is_missed(**mac));
        let missed = Listing::from_iter(BTreeSet::from_iter(missed.map(|(mac, _)| firewall.label(*mac))));
        let prefixes = Listing::from_iter(narrow);
        // A VM chooses its own address, so `ip:` would admit each of them.
        warnings.extend((!missed.is_empty()).then(|| {
            format!("{prefixes} can't match VMs without `addresses` ({missed}); name them with vm: or tag:")
        }));
    }
    let names_header = |rule: &&Rule| rule.ports.contains(&Service::AUTHENTICATION_HEADER);
    let rules = Listing::from_iter(policy.rules[same..].iter().filter(names_header).map(|rule| &rule.name));
    if !rules.is_empty() {
        warnings.push(format!("proto/51 in {rules} matches only IPv4; {}", Service::HEADER_IS_SKIPPED));
    }
    warnings
}

/// Each prefix in an `allow`, with the end that has it.
fn prefixes(policy: &Policy) -> impl Iterator<Item = (&End, Prefix)> {
    let allowances = policy.rules.iter().filter(|rule| rule.action == Action::Allow);
    BTreeSet::from_iter(allowances.flat_map(|rule| [&rule.from, &rule.to])).into_iter().flat_map(|end| {
        policy.selectors_of(end).filter_map(move |selector| {
            if let Selector::Prefix(prefix) = *selector
                && !prefix.is_multicast()
            {
                Some((end, prefix))
            } else {
                None
            }
        })
    })
}

/// The rules from `start` on, each with an earlier rule that takes all of its traffic. For a `deny`, a part
/// is enough, unless the `allow` lies wholly within it: that is an intended exception.
fn shadowed(policy: &Policy, start: usize) -> BTreeMap<&Rule, &Rule> {
    // There are millions of pairs of rules, but few different ends.
    let ends = Vec::from_iter([&End::Any].into_iter().chain(policy.ends()));
    let numbered = Vec::from_iter(policy.rules.iter().map(|rule| {
        [&rule.from, &rule.to].map(|end| ends.binary_search(&end).expect("all ends are listed in order"))
    }));
    let mut known = vec![vec![None; ends.len()]; ends.len()];
    let mut covers = |outer: usize, inner: usize| {
        *known[outer][inner].get_or_insert_with(|| contains(policy, ends[outer], ends[inner]))
    };
    let mut found = BTreeMap::new();
    for (place, (rule, &[from, to])) in policy.rules.iter().zip(&numbered).enumerate().skip(start) {
        let mut earlier =
            policy.rules[..place].iter().zip(&numbered).filter(|(first, _)| share_a_port(first, rule));
        let first = earlier.find(|&(first, &[first_from, first_to])| {
            let wider = [covers(first_from, from), covers(first_to, to), has_ports(first, rule)];
            let narrower = [covers(from, first_from), covers(to, first_to), has_ports(rule, first)];
            let ends_meet = (0..2).all(|end| wider[end] || narrower[end]);
            let undercuts = [first.action, rule.action] == [Action::Allow, Action::Deny];
            wider == [true; 3] || undercuts && ends_meet && narrower != [true; 3]
        });
        found.extend(first.map(|(first, _)| (rule, first)));
    }
    found
}

fn share_a_port(first: &Rule, second: &Rule) -> bool {
    first
        .ports
        .iter()
        .any(|one| second.ports.iter().any(|other| one.contains(*other) || other.contains(*one)))
}

fn has_ports(outer: &Rule, inner: &Rule) -> bool {
    inner.ports.iter().all(|port| outer.ports.iter().any(|service| service.contains(*port)))
}

fn contains(policy: &Policy, outer: &End, inner: &End) -> bool {
    let is_covered = |inner: &Selector| {
        policy.selectors_of(outer).any(|outer| match (outer, inner) {
            (Selector::Prefix(outer), Selector::Prefix(inner))
            | (Selector::Ip(outer), Selector::Ip(inner)) => outer.contains(*inner),
            _ => outer == inner,
        })
    };
    *outer == End::Any
        || outer == inner
        || policy.selectors_of(inner).next().is_some() && policy.selectors_of(inner).all(is_covered)
}
