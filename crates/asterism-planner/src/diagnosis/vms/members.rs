//! Decides which VM holds each MAC address of a network with a firewall or a subnet.
//!
//! | the recorded holder | then |
//! |---|---|
//! | has no port, and can only be on a lost host | a VM with a port replaces it after `HOLDER_LOSS` |
//! | runs | it stays, with its current name and tags |
//! | is on a host or in a pool that does not answer | it stays |
//! | is halted, or missing while all hosts and pools answer | a running VM with its address replaces it |
//! | is missing, and may have moved to where nothing answers | it is replaced after `MEMBER_ABSENCE` |
//! | is missing for that long, and all answer but lost hosts | it is forgotten |
//!
//! The first row that fits counts. A host is *lost* if it does not answer, and no tunnel leads to it. In a
//! network with leases, a holder that is halted or missing is also marked as halted.

use std::{
    cell::LazyCell,
    collections::{BTreeMap, BTreeSet},
};

use asterism_model::{
    Host, HostId, NetworkId, NetworkState, ObservedVm, Pool, PoolId, PrivateNetwork, VmKind,
    firewall::{Firewall, MAX_LABEL, MAX_MEMBERS, MAX_TAGS, Mac, Member, MemberReport, Selector},
};

use super::{PoolPictures, VmPort, pool_networks, ports};
use crate::{
    base::{
        tick::Tick,
        timing::{FIRST_MEMBERS, HOLDER_LOSS, MEMBER_ABSENCE},
    },
    evidence::Path,
    reconciler::LaneStatus,
};

/// About how much one report contains. A report is one command in the log, and a command may have 1 MiB. The
/// rest follows in the next report.
const MAX_REPORT_BYTES: usize = 128 << 10;

/// Follows the members of firewalls, which are the VMs that hold MAC addresses, during one leadership.
#[derive(Debug, Default)]
pub struct MemberTracker {
    /// Since when the recorded holder of an address is nowhere to be seen.
    missing_since: BTreeMap<(NetworkId, Mac), Tick>,
    /// Since when another VM has a port with an address whose holder can only be on a lost host.
    lost_since: BTreeMap<(NetworkId, Mac), Tick>,
    /// Since when a new firewall waits for its first list of members.
    unready_since: BTreeMap<NetworkId, Tick>,
}

impl MemberTracker {
    /// The changes of members that the state lacks; `None` if there are none. `lanes` are ordered by host.
    pub fn report(
        &mut self,
        state: &NetworkState,
        epoch: u64,
        lanes: &[LaneStatus],
        pools: &PoolPictures<'_>,
        now: Tick,
    ) -> Option<MemberReport> {
        let earlier = std::mem::take(self);
        let mut report = MemberReport { epoch, ..MemberReport::default() };
        let mut bytes = 0;
        let all_ports = LazyCell::new(|| {
            let mut all: BTreeMap<NetworkId, Vec<VmPort<'_>>> = BTreeMap::new();
            lanes.iter().flat_map(ports).for_each(|port| all.entry(port.network).or_default().push(port));
            all
        });
        for (&id, network) in state.networks().iter() {
            let Some(firewall) = network.member_record() else { continue };
            let has_leases = network.subnet().is_some() && network.addresses.has_leases();
            let mut census = NetworkCensus::default();
            census.add_pools(state, network, firewall, pools);
            census.add_hosts(state, network, lanes);
            for port in all_ports.get(&id).into_iter().flatten() {
                census.add_port(state, network, firewall, port);
            }
            let new = census.sightings.keys().filter(|mac| !firewall.members.contains_key(mac));
            let room = MAX_MEMBERS.saturating_sub(firewall.members.len());
            for &mac in firewall.members.keys().chain(new.take(room)) {
                let recorded = firewall.members.get(&mac);
                let holder = census.holder(mac, recorded, || {
                    let since = earlier.missing_since.get(&(id, mac)).copied().unwrap_or(now);
                    self.missing_since.insert((id, mac), since);
                    now >= since + MEMBER_ABSENCE
                });
                let successor = recorded.and_then(|recorded| census.successor(mac, recorded)).filter(|_| {
                    let since = earlier.lost_since.get(&(id, mac)).copied().unwrap_or(now);
                    self.lost_since.insert((id, mac), since);
                    now >= since + HOLDER_LOSS
                });
                let holder = successor.or(holder);
                let is_halted = holder.is_some_and(|it| has_leases && census.is_halted(mac, it));
                let is_same = match (holder, recorded) {
                    (Some(new), Some(old)) => new.is_same_vm_as(old) && is_halted == old.is_halted,
                    (new, old) => new == old,
                };
                if !is_same && bytes < MAX_REPORT_BYTES {
                    bytes += size_in_report(holder);
                    let holder = holder.map(|it| Member { is_halted, ..it.clone() });
                    report.networks.entry(id).or_default().insert(mac, holder);
                }
            }
            if !firewall.is_ready {
                let since = earlier.unready_since.get(&id).copied().unwrap_or(now);
                self.unready_since.insert(id, since);
                let is_complete = census.silent_pools.is_empty() && !census.has_untried_host;
                if bytes < MAX_REPORT_BYTES && (is_complete || now >= since + FIRST_MEMBERS) {
                    report.networks.entry(id).or_default();
                    report.ready.insert(id);
                }
            }
        }
        (!report.networks.is_empty()).then_some(report)
    }

    /// Whether time alone can lead to a report.
    pub fn is_waiting(&self) -> bool {
        !self.missing_since.is_empty() || !self.lost_since.is_empty() || !self.unready_since.is_empty()
    }
}

/// What the pictures show of one network.
#[derive(Default)]
struct NetworkCensus {
    sightings: BTreeMap<Mac, Vec<VmSighting>>,
    /// The XCP-ng pools that don't answer, or whose VMs are not watched yet.
    silent_pools: BTreeSet<PoolId>,
    silent_hosts: BTreeMap<HostId, SilentHost>,
    /// Whether a host does not answer, and no pool lists its VMs.
    has_silent_static_host: bool,
    /// Whether such a host is not lost, so that a VM may have moved there.
    has_hiding_host: bool,
    /// Whether the leader is still connecting to a host whose VMs no pool lists.
    has_untried_host: bool,
}

/// A host that does not answer.
struct SilentHost {
    pool: PoolId,
    /// Whether the leader has tried the host, and has no sign of life from it.
    is_lost: bool,
}

/// A VM with a certain MAC address, as a pool's record or a host's port shows it.
struct VmSighting {
    member: Member,
    /// Whether the VM is said to run. A pool still says so of the VMs on a dead host.
    runs: bool,
    /// Whether the VM has a port on a host that answers.
    has_port: bool,
    /// Whether the VM's port waits, like that of a paused copy.
    is_waiting: bool,
}

/// Orders the VMs that have one MAC address; the least gets it. A VM that runs needs the address most, and a
/// port on a host that answers proves more than a pool's record.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct HolderPreference {
    is_halted: bool,
    lacks_port: bool,
    is_waiting: bool,
}

/// Orders the sightings of one VM; the least is recorded. A migrating VM counts where it runs.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SightingPreference {
    is_halted: bool,
    is_waiting: bool,
}

impl NetworkCensus {
    fn add_pools(
        &mut self,
        state: &NetworkState,
        network: &PrivateNetwork,
        firewall: &Firewall,
        pools: &PoolPictures<'_>,
    ) {
        let named = LazyCell::new(|| firewall.policy().selectors());
        let tags_of = |vm: &ObservedVm| -> BTreeSet<String> {
            let further =
                vm.tags.iter().skip(MAX_TAGS).filter(|tag| named.contains(&Selector::Tag((*tag).clone())));
            vm.tags.iter().take(MAX_TAGS).chain(further).cloned().collect()
        };
        for &pool in
            network.pools.keys().filter(|pool| state.pools().get(pool).and_then(Pool::xapi).is_some())
        {
            let found = pools.get(&pool).map(|picture| pool_networks(state, network.id, picture));
            if found.as_ref().is_none_or(|found| found.iter().any(|(_, it)| it.fail_mode.is_none())) {
                self.silent_pools.insert(pool);
            }
            for vm in found.into_iter().flatten().flat_map(|(_, it)| it.vms.values()) {
                let Some(uuid) = vm.uuid.filter(|_| vm.kind == VmKind::Vm) else { continue };
                for (&mac, &runs) in &vm.macs {
                    let (name, tags) = (vm.label.clone(), tags_of(vm));
                    let member =
                        Member { vm: uuid.to_string(), name, tags, pool: Some(pool), ..Member::default() };
                    self.sightings.entry(mac).or_default().push(VmSighting {
                        member,
                        runs,
                        has_port: false,
                        is_waiting: false,
                    });
                }
            }
        }
    }

    fn add_hosts(&mut self, state: &NetworkState, network: &PrivateNetwork, lanes: &[LaneStatus]) {
        let signs_of_life = LazyCell::new(|| SignsOfLife::of(state, lanes));
        for host in state.participants_of(network) {
            let lane = lanes.binary_search_by_key(&host.id, |lane| lane.host).ok().map(|at| &lanes[at]);
            if !lane.is_some_and(|lane| lane.evidence.answers() && lane.picture.is_some()) {
                let is_lost = lane.is_some_and(|lane| !lane.is_untried()) && !signs_of_life.cover(host);
                self.silent_hosts.insert(host.id, SilentHost { pool: host.pool, is_lost });
                self.has_silent_static_host |= host.xapi.is_none();
                self.has_hiding_host |= host.xapi.is_none() && !is_lost;
                self.has_untried_host |= host.xapi.is_none() && lane.is_none_or(LaneStatus::is_untried);
            }
        }
    }

    fn add_port(
        &mut self,
        state: &NetworkState,
        network: &PrivateNetwork,
        firewall: &Firewall,
        port: &VmPort<'_>,
    ) {
        let host = state.hosts().get(&port.host).filter(|host| network.spans(host));
        let (Some(host), Ok(mac)) = (host, port.guest.mac.parse::<Mac>()) else { return };
        let vm = Member::id_of(port.port, port.guest);
        let mut sightings = self.sightings.get_mut(&mac).into_iter().flatten();
        if let Some(listed) = sightings.find(|it| it.member.is(vm) && it.member.pool == Some(host.pool)) {
            listed.runs = true;
            listed.is_waiting = port.is_waiting && (listed.is_waiting || !listed.has_port);
            listed.has_port = true;
            return;
        }
        // A port has no name and no tags, so it must not replace or precede what a pool knows.
        let member = match firewall.members.get(&mac) {
            Some(recorded) if recorded.is(vm) && recorded.pool.is_some() && host.xapi.is_some() => {
                recorded.clone()
            }
            _ if self.silent_pools.contains(&host.pool) || vm.len() > MAX_LABEL => return,
            _ => Member { vm: vm.to_owned(), host: Some(host.id), ..Member::default() },
        };
        self.sightings.entry(mac).or_default().push(VmSighting {
            member,
            runs: true,
            has_port: true,
            is_waiting: port.is_waiting,
        });
    }

    /// The VM with a port that waits for the address, if the recorded holder can't be on a host that works.
    fn successor(&self, mac: Mac, recorded: &Member) -> Option<&Member> {
        let sightings = self.sightings.get(&mac)?;
        let own = || sightings.iter().filter(|it| it.member.vm == recorded.vm);
        let rival = sightings.iter().find(|it| it.has_port).filter(|_| !own().any(|it| it.has_port))?;
        let may_have_moved = !self.is_unheard(recorded) && own().next().is_none();
        let mut possible_hosts = self
            .silent_hosts
            .iter()
            .filter(|(id, host)| {
                may_have_moved || recorded.host == Some(**id) || recorded.pool == Some(host.pool)
            })
            .peekable();
        (possible_hosts.peek().is_some() && possible_hosts.all(|(_, host)| host.is_lost))
            .then_some(&rival.member)
    }

    /// Whether the member's recorded pool or host does not answer.
    fn is_unheard(&self, member: &Member) -> bool {
        member.pool.is_some_and(|pool| self.silent_pools.contains(&pool))
            || member.host.is_some_and(|host| self.silent_hosts.contains_key(&host))
    }

    /// Whether a VM that no picture shows runs nowhere.
    fn is_complete(&self) -> bool {
        self.silent_pools.is_empty() && !self.has_hiding_host
    }

    /// Whether the holder of an address is known not to run. Without evidence, it stays as it is recorded.
    fn is_halted(&self, mac: Mac, holder: &Member) -> bool {
        let mut own =
            self.sightings.get(&mac).into_iter().flatten().filter(|it| it.member.vm == holder.vm).peekable();
        match own.peek() {
            Some(_) => own.all(|it| !it.runs),
            None => holder.is_halted || self.is_complete() && !self.is_unheard(holder),
        }
    }

    /// Whether the VM has no port, and its pool has a lost host on which it may be.
    fn may_be_lost(&self, sighting: &VmSighting) -> bool {
        !sighting.has_port
            && self.silent_hosts.values().any(|host| host.is_lost && sighting.member.pool == Some(host.pool))
    }

    /// The VM that should hold an address, by the table at the top of this file without its first row.
    /// `is_long_missing` is called only if the recorded holder is missing, since it starts a timer.
    fn holder<'a>(
        &'a self,
        mac: Mac,
        recorded: Option<&'a Member>,
        is_long_missing: impl FnOnce() -> bool,
    ) -> Option<&'a Member> {
        let sightings = || self.sightings.get(&mac).into_iter().flatten();
        let first = sightings().min_by_key(|it| HolderPreference {
            is_halted: !it.runs,
            lacks_port: !it.has_port,
            is_waiting: it.is_waiting,
        });
        let Some(recorded) = recorded else { return first.map(|it| &it.member) };
        let rival = first.filter(|it| it.runs && !self.may_be_lost(it)).map(|it| &it.member);
        // If neither port of a migrating VM waits, the first counts: the sightings have a fixed order.
        let own = sightings()
            .filter(|it| it.member.vm == recorded.vm)
            .min_by_key(|it| SightingPreference { is_halted: !it.runs, is_waiting: it.is_waiting });
        let all_answer = self.silent_pools.is_empty() && !self.has_silent_static_host;
        match own {
            Some(own) if own.runs => Some(&own.member),
            _ if self.is_unheard(recorded) => Some(recorded),
            Some(own) => rival.or(Some(&own.member)),
            None => match is_long_missing() {
                true if self.is_complete() => first.map(|it| &it.member),
                false if !all_answer && !recorded.is_halted => Some(recorded),
                true | false => rival.or(Some(recorded)),
            },
        }
    }
}

/// What the hosts that answer show of the others.
struct SignsOfLife {
    /// The hosts that answer, or to which a tunnel is up.
    hosts: BTreeSet<HostId>,
    /// The pools in which no host answers, but to which a tunnel is up. Nobody reports on the hosts behind
    /// that tunnel.
    pools: BTreeSet<PoolId>,
}

impl SignsOfLife {
    fn of(state: &NetworkState, lanes: &[LaneStatus]) -> Self {
        let answering = || lanes.iter().filter(|lane| lane.evidence.answers());
        let paths = answering().flat_map(|lane| lane.evidence.paths.iter());
        let peers = paths.filter(|(_, path)| matches!(path, Path::Up { .. })).map(|(peer, _)| *peer);
        let hosts = BTreeSet::from_iter(peers.chain(answering().map(|lane| lane.host)));
        let heard = BTreeSet::from_iter(answering().filter_map(|lane| state.pool_of(lane.host)));
        let pools = hosts.iter().filter_map(|host| state.pool_of(*host)).filter(|pool| !heard.contains(pool));
        Self { pools: pools.collect(), hosts }
    }

    fn cover(&self, host: &Host) -> bool {
        self.hosts.contains(&host.id) || self.pools.contains(&host.pool)
    }
}

/// Estimates the bytes of one entry in a report's JSON.
fn size_in_report(member: Option<&Member>) -> usize {
    let texts = member.into_iter().flat_map(|it| it.tags.iter().chain([&it.vm, &it.name]));
    64 + texts.map(|text| text.len() + 3).sum::<usize>()
}
