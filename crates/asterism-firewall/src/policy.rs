//! A firewall with its selectors resolved. Each group or selector that a rule names is one bit.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::OnceLock,
};

use asterism_model::firewall::{Action, End, Firewall, FirewallMode, MAX_ENDS, Mac, Prefix, Selector};
use asterism_openflow::{Flow, digest};

/// One bit for each `from` or `to` that something matches.
pub(crate) type Groups = u128;

#[derive(Debug, Clone)]
pub struct Policy {
    pub(crate) firewall: Firewall,
    /// `from` and `to` of each rule; no bit for `any`.
    pub(crate) ends: Vec<[Groups; 2]>,
    pub(crate) stations: BTreeMap<Mac, Station>,
    /// See [`Firewall::declared_addresses`].
    pub(crate) declared: BTreeMap<Selector, BTreeSet<Prefix>>,
    /// The groups that have the selector `outside`.
    pub(crate) outside: Groups,
    prefixes: Prefixes,
    /// Those that also match the addresses which a guest chooses.
    guest_prefixes: Prefixes,
    /// The addresses of each router's interfaces, by its VM.
    router_interfaces: BTreeMap<String, BTreeSet<Mac>>,
    /// Up to two members for each way in which rules can see a receiver. One of them may be the sender.
    pub(crate) receivers: Vec<Mac>,
    /// The flows that all hosts have.
    pub(crate) common_flows: OnceLock<Vec<Flow>>,
}

/// A member, or a MAC address that the policy names. The default stands for any other address.
#[derive(Debug, Clone, Default)]
pub(crate) struct Station {
    pub groups: Groups,
    /// Those of its groups that name it, and do not only contain its `addresses`.
    pub named: Groups,
    pub is_member: bool,
    pub is_router: bool,
    /// Its entries in `addresses`; none if it may use any address.
    pub declared_by: Vec<Selector>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Prefixes {
    groups: BTreeMap<Prefix, Groups>,
    lengths: BTreeSet<u8>,
}

impl Prefixes {
    pub fn all(&self) -> impl Iterator<Item = Prefix> {
        self.groups.keys().copied()
    }

    /// The groups of all prefixes that contain this one.
    pub fn groups_around(&self, inner: Prefix) -> Groups {
        let lengths = self.lengths.range(..=inner.length());
        union(lengths.filter_map(|length| self.groups.get(&Prefix::new(inner.address(), *length)?).copied()))
    }

    fn add(&mut self, prefix: Prefix, groups: Groups) {
        *self.groups.entry(prefix).or_default() |= groups;
        self.lengths.insert(prefix.length());
    }
}

impl Station {
    /// A VM that is not trusted.
    pub fn is_guest(&self) -> bool {
        self.is_member && !self.is_router
    }

    /// Whether the address is that of no VM. A host knows better for its own ports.
    pub fn is_outside(&self) -> bool {
        !self.is_member && !self.is_router
    }

    /// Other hosts can't tell which VM uses a shared address, so it has the groups and the rights of each.
    fn share_with(&mut self, owner: &Self) {
        let is_free = owner.declared_by.is_empty() || self.is_member && self.declared_by.is_empty();
        let declared = BTreeSet::from_iter(self.declared_by.iter().chain(&owner.declared_by).cloned());
        self.declared_by = if is_free { Vec::new() } else { declared.into_iter().collect() };
        self.groups |= owner.groups;
        self.named |= owner.named;
        self.is_router |= owner.is_router;
        self.is_member = true;
    }
}

impl Policy {
    pub fn of(firewall: &Firewall) -> Self {
        let written = firewall.policy();
        let (bits, ends) = bits(firewall);
        let mut named = BTreeMap::<&Selector, Groups>::new();
        let [mut prefixes, mut guest_prefixes, mut declarable] = <[Prefixes; 3]>::default();
        for (&(end, by_address), &bit) in &bits {
            for selector in written.selectors_of(end) {
                match *selector {
                    Selector::Prefix(prefix) if !prefix.is_multicast() => {
                        prefixes.add(prefix, bit);
                        declarable.add(prefix, bit);
                        if by_address {
                            guest_prefixes.add(prefix, bit);
                        }
                    }
                    Selector::Prefix(prefix) | Selector::Ip(prefix) => {
                        prefixes.add(prefix, bit);
                        guest_prefixes.add(prefix, bit);
                    }
                    Selector::Vm(_) | Selector::Tag(_) | Selector::Mac(_) | Selector::Outside => {
                        *named.entry(selector).or_default() |= bit
                    }
                }
            }
        }
        let mut policy = Self {
            firewall: firewall.clone(),
            ends,
            stations: BTreeMap::new(),
            declared: firewall.declared_addresses().into_owned(),
            outside: named.get(&Selector::Outside).copied().unwrap_or(0),
            guest_prefixes,
            router_interfaces: BTreeMap::new(),
            receivers: Vec::new(),
            prefixes,
            common_flows: OnceLock::new(),
        };
        policy.stations = policy.resolve(&named, &declarable);
        policy.index_members();
        policy
    }

    pub(crate) fn is_enforced(&self) -> bool {
        self.firewall.policy().mode == FirewallMode::Enforce
    }

    pub(crate) fn station(&self, mac: Option<Mac>) -> Station {
        mac.and_then(|mac| self.stations.get(&mac)).cloned().unwrap_or_default()
    }

    pub(crate) fn prefixes_for(&self, is_guest: bool) -> &Prefixes {
        if is_guest { &self.guest_prefixes } else { &self.prefixes }
    }

    /// Those of `macs`, and for a router those of its other interfaces, which its bond takes over.
    pub(crate) fn further_macs(&self, mac: Mac) -> BTreeSet<Mac> {
        let mut further = self.firewall.further_macs_of(mac);
        let own = self.firewall.members.get(&mac).and_then(|member| self.router_interfaces.get(&member.vm));
        further.extend(
            own.filter(|own| own.contains(&mac)).into_iter().flatten().filter(|other| **other != mac),
        );
        further
    }

    /// Whether the limits do not apply to this VM.
    pub(crate) fn is_exempt(&self, mac: Mac) -> bool {
        let limits = self.firewall.policy().limits.as_ref();
        limits.is_some_and(|limits| {
            self.firewall.selectors_for(mac).iter().any(|it| limits.exempt.contains(it))
        })
    }

    fn index_members(&mut self) {
        let mut alike = BTreeMap::<_, Vec<Mac>>::new();
        for (&mac, member) in self.firewall.members.iter() {
            let station = self.station(Some(mac));
            alike.entry((station.groups, station.is_router)).or_default().push(mac);
            if station.is_router {
                self.router_interfaces.entry(member.vm.clone()).or_default().insert(mac);
            }
            for further in self.firewall.further_macs_of(mac) {
                if !self.firewall.members.contains_key(&further) {
                    self.stations.entry(further).or_default().share_with(&station);
                }
            }
        }
        self.receivers = alike.into_values().flat_map(|macs| macs.into_iter().take(2)).collect();
    }

    fn resolve(&self, named: &BTreeMap<&Selector, Groups>, declarable: &Prefixes) -> BTreeMap<Mac, Station> {
        let (firewall, written) = (&self.firewall, self.firewall.policy());
        let around =
            |prefixes: &BTreeSet<Prefix>| union(prefixes.iter().map(|it| declarable.groups_around(*it)));
        let declared: BTreeMap<_, _> = self.declared.iter().map(|(vm, its)| (vm, around(its))).collect();
        let station = |mac| {
            let mut selectors = firewall.selectors_for(mac);
            let by_name = union(selectors.iter().filter_map(|it| named.get(it).copied()));
            let is_router = firewall.is_router(mac);
            selectors.retain(|it| !is_router && declared.contains_key(it));
            let groups = by_name | union(selectors.iter().map(|it| declared[it]));
            Station {
                groups,
                named: by_name,
                is_member: firewall.members.contains_key(&mac),
                is_router,
                declared_by: selectors,
            }
        };
        let selectors = named.keys().chain(declared.keys()).copied().chain(&written.routers);
        let macs = selectors.filter_map(|it| if let Selector::Mac(mac) = it { Some(mac) } else { None });
        macs.chain(firewall.members.keys()).map(|mac| (*mac, station(*mac))).collect()
    }
}

impl PartialEq for Policy {
    fn eq(&self, other: &Self) -> bool {
        self.firewall == other.firewall
    }
}

impl Eq for Policy {}

/// A `from` or `to`, and whether its prefixes also match the addresses that guests choose.
type Use<'a> = (&'a End, bool);

/// The bit of each use of an end, and those of each rule. An end takes the first free bit after its digest,
/// and older rules choose first. So a new rule moves no bit, and a removed one few.
fn bits(firewall: &Firewall) -> (BTreeMap<Use<'_>, Groups>, Vec<[Groups; 2]>) {
    let written = firewall.policy();
    // Only a policy from before level 8 can need more bits than there are. A `deny` that lacks its bit
    // matches more, never less.
    let lacks_bits = written.bits() > MAX_ENDS;
    let mut by_age = Vec::from_iter(firewall.rules().enumerate());
    by_age.sort_by_key(|(_, (id, _))| *id);
    let (mut bits, mut taken) = (BTreeMap::new(), 0_u128);
    let (mut known, mut of_rules) = (BTreeMap::<(&End, Action), Groups>::new(), vec![[0; 2]; by_age.len()]);
    for (place, (_, rule)) in by_age {
        of_rules[place] = [&rule.from, &rule.to].map(|end| {
            *known.entry((end, rule.action)).or_insert_with(|| {
                let by_address = firewall.is_hardened && written.matches_any_address(rule, end);
                if *end == End::Any || by_address && lacks_bits {
                    return 0;
                }
                *bits.entry((end, by_address)).or_insert_with(|| {
                    let wanted = digest(end.to_string().as_bytes()) as u32 % Groups::BITS;
                    let bit = 1_u128.rotate_left(wanted + taken.rotate_right(wanted).trailing_ones());
                    taken |= bit;
                    bit
                })
            })
        });
    }
    (bits, of_rules)
}

fn union(groups: impl Iterator<Item = Groups>) -> Groups {
    groups.fold(0, |all, some| all | some)
}
