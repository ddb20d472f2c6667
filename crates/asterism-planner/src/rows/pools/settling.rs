//! Tells the lasting states of a pool's hosts from those that XAPI only passes through.
//!
//! XAPI has no transactions, so pictures show each step of a start, a join or a bond change. A repair of such
//! a step races with XAPI's next one: it can double a tunnel, or plug a PIF that is being replaced. So a host
//! that changes gets no call until it has stayed the same for a while.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{ObservedPool, ObservedPoolHost, ObservedTransport, PoolInventory, XapiUuid};

use crate::base::{tick::Tick, timing};

/// The recent changes of all hosts that the pool lists.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Settling(BTreeMap<XapiUuid, HostChanges>);

/// When one host of the pool last changed, and why it may be disabled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct HostChanges {
    is_live: bool,
    disabled_since: Option<Tick>,
    /// The time of the last sign that the host is disabled only because its toolstack restarts.
    restarting_at: Option<Tick>,
    /// When the host was last seen to become enabled.
    enabled_at: Option<Tick>,
    /// The times of the first and the last step of the host's latest change.
    change: Option<(Tick, Tick)>,
}

impl Settling {
    /// Records what a new picture of the pool changes. `before` is the previous picture of the same session.
    pub fn follow(&mut self, before: Option<&ObservedPool>, pool: &ObservedPool, now: Tick) {
        self.0.retain(|uuid, _| pool.hosts.contains_key(uuid));
        for (uuid, host) in &pool.hosts {
            let changes = self.0.entry(*uuid).or_default();
            let ongoing = changes.change.filter(|(_, last)| now < *last + timing::POOL_SETTLING);
            let is_step = match before {
                // A change may be under way. It can't meet our objects before there are any.
                None => !pool.networks.is_empty(),
                // No call is made meanwhile, so plugs and new tunnels are XAPI's steps too.
                Some(before) if ongoing.is_some() && changes.is_changing(now) => {
                    before.hosts.get(uuid) != Some(host) || !has_same_tunnels(*uuid, before, pool)
                }
                Some(before) => before.hosts.get(uuid).is_none_or(|was| !is_at_most_plugged(was, host)),
            };
            if is_step {
                changes.change = Some((ongoing.map_or(now, |(first, _)| first), now));
            }
            changes.follow_enabled_state(host, before.is_none(), now);
        }
    }

    pub fn is_changing(&self, host: XapiUuid, now: Tick) -> bool {
        self.0.get(&host).is_some_and(|changes| changes.is_changing(now))
    }

    pub fn enabled_at(&self, host: XapiUuid) -> Option<Tick> {
        self.0.get(&host)?.enabled_at
    }

    /// The next time at which a host counts as settled or as in maintenance, if nothing else changes.
    pub fn next_at(&self, now: Tick) -> Option<Tick> {
        let ends = self.0.values().flat_map(|changes| [changes.settled_at(), changes.maintenance_at()]);
        ends.flatten().filter(|at| *at > now).min()
    }

    /// Keeps passing states out of an inventory, since they would move centers. `known` is the inventory of
    /// the log. `now` is `None` without a session: no state is then seen to last. No restart of a toolstack
    /// explains the `vanished` hosts: it ends the OVSDB session, but leaves the tunnels up.
    pub fn steady(
        &self,
        inventory: &mut PoolInventory,
        known: &PoolInventory,
        vanished: &BTreeSet<XapiUuid>,
        now: Option<Tick>,
    ) {
        for (uuid, changes) in &self.0 {
            let Some(known) = known.hosts.get(uuid) else { continue };
            // An inventory lacks a host without an address, as while its management interface moves.
            let host = inventory.hosts.entry(*uuid).or_insert_with(|| known.clone());
            let is_shut_down = vanished.contains(uuid) || !changes.is_live && changes.restarting_at.is_none();
            let may_start = |until| known.is_enabled && !is_shut_down && now.is_none_or(|now| now < until);
            (host.is_enabled, host.is_live) =
                (changes.maintenance_at().is_none_or(may_start), changes.is_live);
        }
    }
}

impl HostChanges {
    /// Records when the host is disabled or enabled, and the signs of a toolstack restart. A master's restart
    /// ends the session. A member's makes it not live, and then live again.
    fn follow_enabled_state(&mut self, host: &ObservedPoolHost, is_new_session: bool, now: Tick) {
        if host.is_enabled {
            self.enabled_at = self.disabled_since.map(|_| now).or(self.enabled_at);
            (self.disabled_since, self.restarting_at) = (None, None);
        } else {
            let since = self.disabled_since.filter(|_| !is_new_session).unwrap_or(now);
            let may_restart = self.restarting_at.is_some() || now < since + timing::XAPI_STOP;
            if is_new_session || may_restart && host.is_live != self.is_live {
                self.restarting_at = Some(now);
            }
            self.disabled_since = Some(since);
        }
        self.is_live = host.is_live;
    }

    /// From when on a disabled host is in maintenance, rather than starting its toolstack.
    fn maintenance_at(&self) -> Option<Tick> {
        self.restarting_at.map(|at| at + timing::XAPI_RESTART).or(self.started_at())
    }

    fn started_at(&self) -> Option<Tick> {
        Some(self.disabled_since? + timing::XAPI_START)
    }

    fn settled_at(&self) -> Option<Tick> {
        let (first, last) = self.change?;
        let quiet = (last + timing::POOL_SETTLING).min(first + timing::POOL_SETTLING_LONGEST);
        Some(quiet).max(self.started_at())
    }

    fn is_changing(&self, now: Tick) -> bool {
        self.settled_at().is_some_and(|at| now < at)
    }
}

/// Whether a host is the same but for PIFs that were plugged, as our calls and the starts of VMs do.
fn is_at_most_plugged(was: &ObservedPoolHost, is: &ObservedPoolHost) -> bool {
    let is_kept = |(was, is): (&ObservedTransport, &ObservedTransport)| {
        was == is || *is == ObservedTransport { is_attached: true, ..was.clone() }
    };
    (was.is_enabled, was.is_live, was.transports.len()) == (is.is_enabled, is.is_live, is.transports.len())
        && was.transports.values().zip(is.transports.values()).all(is_kept)
}

fn has_same_tunnels(host: XapiUuid, before: &ObservedPool, after: &ObservedPool) -> bool {
    let [before, after] = [before, after].map(|pool| {
        let tunnels = pool.networks.values().filter_map(move |network| network.tunnels.get(&host));
        tunnels.map(|it| (&it.tunnel, it.is_attached))
    });
    before.eq(after)
}
