//! What `verify` reports about a network's firewall and the flows of its subnet. Alarms follow from it.

use std::time::Duration;

use asterism_firewall::{Accident, DropReason, ENTRY_LIFE, MAX_CONNECTIONS_PER_S, MAX_PORTS};
use asterism_model::{
    HostId, Listing, NetworkState, PoolId, PrivateNetwork, XapiUuid,
    firewall::{Admission, Firewall, FirewallMode, MAX_MEMBERS, Member, Selector},
    problem::Harm,
};
use asterism_planner::{
    Tick,
    pools::PoolSession,
    verify::{Kind, Place, Problem},
    vms::firewall_conflicts,
};

use super::{Lack, addresses, forged, view::BridgeView};
use crate::{base::clock::Clock, leader::LeadingView};

pub const CLIENT_ONLY: &str = "switches can't call the leader, because its `ovsdb.tls.cert` does not allow server \
    use: run `asterctl pki renew ovsdb`, and copy both files to each controller";
const REFUSED_METER: &str = "check the log of its ovs-vswitchd, and reboot the host; after a crash, Open \
    vSwitch before 3.3.7 and 3.5.3 may refuse all meters until then";

/// How long a host may take for a table. A switch calls every 2 s.
const COME_UP: Duration = Duration::from_secs(10);
/// How long a repaired edit stays a problem, so that it raises an alarm.
const EDIT_MEMORY: Duration = Duration::from_secs(30);
/// How long a silent pool's old names and tags raise no alarm. It covers a restart of its toolstack.
const TAG_LIFE: Duration = Duration::from_secs(25);

pub fn problems(
    state: &NetworkState,
    leading: &LeadingView,
    network: &PrivateNetwork,
    clock: &Clock,
) -> Vec<Problem> {
    let Some(firewall) = network.member_record().filter(|_| network.has_flows()) else { return Vec::new() };
    let (now, purpose) = (clock.heard(), network.purpose_of_flows());
    let found = addresses::problems(state, leading, network, clock.wall());
    let mut inspector = Inspector { state, leading, network, firewall, found };
    for (host, bridge) in leading.firewalls.of(network.id) {
        inspector.inspect_table(host, bridge, now);
        if bridge.edited_at.is_some_and(|at| now < at + EDIT_MEMORY) {
            let repair = if bridge.lack.is_none() { "; the leader has restored them" } else { "" };
            let text = format!("other software changed the flows of the {purpose}{repair}");
            let remedy =
                "find what runs `ovs-ofctl` or sets `fail_mode` there; until each repair, rules may not hold";
            inspector.report(Harm::Risk, Kind::FirewallTampered, Some(host), &text, remedy);
        }
        if bridge.lacks_meters && network.subnet().is_some() {
            let text = "VMs that start get no address, since the switch has refused a meter";
            inspector.report(Harm::Risk, Kind::NoDhcp, Some(host), text, REFUSED_METER);
        }
        if network.active_firewall().is_some() {
            inspector.inspect_forgeries(host, bridge);
            inspector.inspect_ports(host, bridge);
        }
        inspector.inspect_limits(host, bridge);
    }
    for (pool, picture) in
        leading.pool_pictures().into_iter().filter(|(pool, _)| network.pools.contains_key(pool))
    {
        for text in firewall_conflicts(state, network.id, pool, picture) {
            inspector.report(Harm::Risk, Kind::FirewallTampered, None, &text, "");
        }
    }
    if network.active_firewall().is_some() {
        inspector.inspect_pools(now);
    }
    inspector.inspect_selectors();
    inspector.found
}

/// Why the network's rules may select the wrong VMs, in the words of [`problems`].
pub fn old_labels(state: &NetworkState, leading: &LeadingView, network: &PrivateNetwork) -> Option<String> {
    let firewall = network.active_firewall()?;
    let pool = network.pools.keys().find(|pool| silent_since(leading, **pool).is_some())?;
    selects_by_labels(firewall)
        .then(|| format!("network {}: {}", network.name, old_labels_text(&state.pool_label(*pool))))
}

fn old_labels_text(pool: &str) -> String {
    format!("the firewall decides by old names and tags of VMs, since pool {pool} does not answer")
}

fn selects_by_labels(firewall: &Firewall) -> bool {
    firewall.policy().selectors().iter().any(|selector| match selector {
        Selector::Tag(_) => true,
        Selector::Vm(name) => name.parse::<XapiUuid>().is_err(),
        Selector::Mac(_) | Selector::Prefix(_) | Selector::Ip(_) | Selector::Outside => false,
    })
}

fn silent_since(leading: &LeadingView, pool: PoolId) -> Option<Tick> {
    match leading.pools.get(&pool)?.session {
        PoolSession::Down { since, .. } => Some(since),
        PoolSession::Up { .. } => None,
    }
}

struct Inspector<'a> {
    state: &'a NetworkState,
    leading: &'a LeadingView,
    network: &'a PrivateNetwork,
    firewall: &'a Firewall,
    found: Vec<Problem>,
}

impl Inspector<'_> {
    fn is_enforced(&self) -> bool {
        self.firewall.policy().mode == FirewallMode::Enforce
    }

    fn inspect_table(&mut self, host: HostId, bridge: &BridgeView, now: Tick) {
        let Some(lack) = &bridge.lack else { return };
        let has_firewall = self.network.active_firewall().is_some();
        let remedy = match lack {
            // Other problems tell all about these.
            Lack::NoBridge | Lack::Silent { had_rules: true } => return,
            Lack::Silent { .. } if !has_firewall => return,
            Lack::Silent { .. } if self.leading.lane(host).is_none_or(|lane| lane.is_untried()) => return,
            Lack::Silent { .. } => {
                "it gets them when it answers; until then, its VMs may reach each other by older rules"
            }
            Lack::Held | Lack::Members => "see `asterctl status`",
            Lack::Rows => &format!("see `asterctl explain {}`", self.state.host_label(host)),
            Lack::NoPort(_) => "free that port, or change `[openflow] port` in the leader's configuration",
            Lack::NoCall { target, .. }
                if self.leading.firewalls.is_client_only && target.starts_with("ssl:") =>
            {
                CLIENT_ONLY
            }
            Lack::NoCall { .. } => {
                "let hosts reach that TCP port of all controllers; OPERATIONS: A host lacks a firewall's rules"
            }
            Lack::Refused(_) | Lack::Writing => "check the log of its ovs-vswitchd",
        };
        let (harm, remedy) = match bridge.lacks_since.filter(|_| *lack != Lack::Held) {
            Some(since) if now < since + COME_UP => (Harm::Pending, "check again in a moment"),
            Some(_) if self.is_enforced() => (Harm::Loss, remedy),
            Some(_) | None => (Harm::Risk, remedy),
        };
        let (rules, dhcp) =
            ("the firewall's current rules are not confirmed", "VMs that start may get no address");
        let (kind, text) = match (has_firewall, self.network.subnet()) {
            (true, None) => (Kind::FirewallOutdated, format!("{rules}: {lack}")),
            (true, Some(_)) => (Kind::FirewallOutdated, format!("{rules}, and {dhcp}: {lack}")),
            (false, _) => (Kind::NoDhcp, format!("{dhcp}: {lack}")),
        };
        self.report(harm, kind, Some(host), &text, remedy);
    }

    fn inspect_forgeries(&mut self, host: HostId, bridge: &BridgeView) {
        let Some(picture) = self.leading.evidence.pictures.get(&host) else { return };
        let Some(rows) = picture.firewalls.get(&self.network.id) else { return };
        for (&number, &forgery) in &bridge.forgeries {
            let Some(port) = self.port_name(host, number) else { continue };
            let guest = picture.bridges.get(&rows.bridge).and_then(|bridge| bridge.guests.get(&port));
            let Some(own) = guest.and_then(|guest| guest.mac.parse().ok()) else { continue };
            let Some([why, remedy]) = forged::explain(&self.network.name, self.firewall, own, forgery) else {
                continue;
            };
            let (harm, verb) =
                if self.is_enforced() { (Harm::Loss, "cuts") } else { (Harm::None, "would cut") };
            let text = format!("the firewall {verb} port {port} off: {why}");
            self.report(harm, Kind::FirewallForged, Some(host), &text, &remedy).ports.push(port);
        }
    }

    fn inspect_ports(&mut self, host: HostId, bridge: &BridgeView) {
        let Some(picture) = self.leading.evidence.pictures.get(&host) else { return };
        let Some(rows) = picture.firewalls.get(&self.network.id) else { return };
        for (number, count) in &bridge.floods {
            let port = self.port_name(host, *number);
            let who = port.as_ref().map_or_else(|| "senders elsewhere".into(), |port| format!("port {port}"));
            let text = format!(
                "{who} asked for {count} entries in the host's connection table within {ENTRY_LIFE:?}"
            );
            let remedy = format!(
                "a VM loses all beyond {MAX_CONNECTIONS_PER_S} a second unless it is exempt, and too many stop the \
                network's new exchanges, or the host's own connections: stop the sender or deny its UDP; or raise \
                `CONNECTION_LIMIT` and `nf_conntrack_max` on the hosts, and `[alarms] firewall_connections`"
            );
            self.report(Harm::Risk, Kind::FirewallConnections, Some(host), &text, &remedy).ports.extend(port);
        }
        let judge = |is_cut| if is_cut { (Harm::Loss, "cuts") } else { (Harm::None, "would cut") };
        let lane = self.leading.lane(host);
        let bridge_row = picture.bridges.get(&rows.bridge);
        let guests = bridge_row.into_iter().flat_map(|bridge| &bridge.guests);
        let is_guest = |port: &str| bridge_row.is_some_and(|it| !it.is_capture(port));
        for (port, guest) in guests.filter(|(port, _)| rows.ofports.contains_key(*port) && is_guest(port)) {
            let (why, remedy) = match self.firewall.admission(port, guest) {
                Admission::Unknown(_)
                    if self.firewall.policy().fails_closed() && self.has_silent_pool(host) =>
                {
                    ("its pool does not answer, so its VM is not known".into(), "see `asterctl pool show`")
                }
                Admission::Member(_) | Admission::Unknown(_) => continue,
                Admission::Taken(mac) => {
                    let holder =
                        self.firewall.members.get(&mac).map(|it| self.describe(it)).unwrap_or_default();
                    (
                        format!("{mac} belongs to another VM, {holder}"),
                        "stop one of them, or give it another MAC address; a VM on a lost host yields by itself",
                    )
                }
                Admission::NoAddress => (
                    "its MAC address is not known".into(),
                    "run `ovs-vsctl set Interface PORT external_ids:attached-mac=MAC`; on Proxmox VE, \
                     repeat `asterctl host prepare`",
                ),
            };
            let is_waiting = lane.is_some_and(|lane| lane.waiting_ports.contains_key(port));
            let (harm, verb) = judge(self.is_enforced() && !is_waiting);
            let when = if is_waiting { " once a VM runs on it" } else { "" };
            let text = format!("the firewall {verb} port {port} off{when}: {why}");
            self.report(harm, Kind::FramesLost, Some(host), &text, remedy).limit_to([port.clone()]);
        }
        if rows.ofports.len() > MAX_PORTS || self.firewall.members.len() >= MAX_MEMBERS {
            let text =
                format!("a firewall serves only {MAX_PORTS} ports on a host, and {MAX_MEMBERS} in all");
            let harm = if self.is_enforced() { Harm::Risk } else { Harm::None };
            self.report(harm, Kind::FramesLost, Some(host), &text, "move VMs to another host or network");
        }
    }

    fn inspect_limits(&mut self, host: HostId, bridge: &BridgeView) {
        if bridge.lacks_meters && self.network.active_firewall().is_some() {
            let text = "broadcasts and new connections have no limit, since the switch has refused a meter";
            self.report(Harm::Risk, Kind::FirewallOutdated, Some(host), text, REFUSED_METER);
        }
        for &Accident { port, reason } in &bridge.accidents {
            let Some(port) = self.port_name(host, port) else { continue };
            let (harm, effect) = if reason == DropReason::Loop {
                (Harm::Loss, "its switch blocks it while that lasts")
            } else if !self.is_enforced() {
                (Harm::Risk, "an audit lets them pass")
            } else if reason == DropReason::TooManyBroadcasts {
                (Harm::Risk, "the firewall drops the excess")
            } else {
                (Harm::Loss, "the firewall blocks it while that lasts")
            };
            let text = format!("port {port} sends {reason}; {effect}");
            let remedy = "look for a bridge or a scan in that VM; if it is intended, raise the limits or exempt the VM";
            self.report(harm, Kind::FramesLost, Some(host), &text, remedy).limit_to([port]);
        }
    }

    fn inspect_pools(&mut self, now: Tick) {
        for &pool in self.network.pools.keys() {
            if let Some(since) = silent_since(self.leading, pool)
                && selects_by_labels(self.firewall)
            {
                let pool = self.state.pool_label(pool);
                let text = old_labels_text(&pool);
                let remedy = format!("see `asterctl pool show {pool}`; rules with `mac:` work meanwhile");
                let harm = if now < since + TAG_LIFE { Harm::Pending } else { Harm::Risk };
                self.report(harm, Kind::FirewallOutdated, None, &text, &remedy);
            }
        }
    }

    /// A rule or a pin may wait for its VM, so this is only a note.
    fn inspect_selectors(&mut self) {
        let in_rules = self.network.active_firewall().into_iter().flat_map(|it| it.policy().selectors());
        let in_subnet = self.network.subnet().into_iter().flat_map(|it| it.pins.keys().chain(&it.unrouted));
        let unmatched = Listing::from_iter(self.firewall.unmatched(in_rules.chain(in_subnet)));
        if !unmatched.is_empty() {
            let text = format!("no VM matches {unmatched}");
            let remedy = format!(
                "`asterctl vm list` shows the names of running VMs; `asterctl interface set {} NAME` declares one",
                self.network.name
            );
            self.report(Harm::None, Kind::Unmatched, None, &text, &remedy);
        }
    }

    fn has_silent_pool(&self, host: HostId) -> bool {
        self.state.pool_of(host).and_then(|pool| silent_since(self.leading, pool)).is_some()
    }

    fn describe(&self, member: &Member) -> String {
        let on_host = member.host.map(|host| format!(" on {}", self.state.host_label(host)));
        let in_pool = member.pool.map(|pool| format!(" in pool {}", self.state.pool_label(pool)));
        format!("{}{}", member.label(), on_host.or(in_pool).unwrap_or_default())
    }

    fn port_name(&self, host: HostId, number: u16) -> Option<String> {
        let rows = self.leading.evidence.pictures.get(&host)?.firewalls.get(&self.network.id)?;
        rows.ofports.iter().find(|(_, it)| **it == u32::from(number)).map(|(port, _)| port.clone())
    }

    /// Returns the new problem.
    fn report(
        &mut self,
        harm: Harm,
        kind: Kind,
        host: Option<HostId>,
        text: &str,
        remedy: &str,
    ) -> &mut Problem {
        let place = host.map(|host| format!("on {}, ", self.state.host_label(host))).unwrap_or_default();
        let text = format!("network {}: {place}{text}", self.network.name);
        let problem =
            Place { host, ..Place::network(self.network.id) }.problem(harm, kind, text, remedy.into());
        self.found.push(Problem { is_local: host.is_some(), ..problem });
        self.found.last_mut().expect("a problem was just added")
    }
}
