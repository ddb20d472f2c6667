//! Compares hosts with their targets, and sends the differences that can't create a loop.

use std::{cell::LazyCell, sync::Arc};

use asterism_model::{HostId, NetworkState, PrivateNetwork};

use super::{
    Reconciler,
    base::Action,
    bfd_addresses::follow_peers,
    bonds::{keep_members, keep_used},
    hosts::{Phase, Postponed, Stale, layouts},
    readdressing::keep_addresses,
    removal::Removal,
};
use crate::{
    base::{scope::Scope, tick::Tick},
    rows::diff::diff_within,
};

impl Reconciler {
    /// Compares all hosts that are due. What one lane sends or gives up may make another one due.
    pub(super) fn step_lanes(&mut self, now: Tick) {
        let Self {
            context,
            lanes,
            duplicates,
            withholding,
            bonds,
            flushes,
            ipsec,
            pools,
            measuring,
            planning,
            outbox,
            ..
        } = self;
        let state = &*context.state;
        let targets = LazyCell::new(|| context.targets());
        while let Some((host, mut scope)) =
            lanes.take_due(now, |host, lane| planning.needs_tunnels_of(state, host, lane))
        {
            let Some(picture) = lanes.get(host).and_then(|lane| lane.picture().cloned()) else { continue };

            // What the host may have now.
            let mut target = targets.part(host, networks(state, host, &scope).into_iter());
            let leaving = keep_used(lanes, &targets, &picture, &mut target);
            let mut withheld = withholding.withhold(lanes, host, &mut target);
            let orders = bonds.orders(&picture, &target, &leaving);
            let steered = orders.drain(&mut target);
            let changing_bfd = follow_peers(lanes, &picture, &mut target);
            withheld.extend(ipsec.add_carriers(lanes, &targets, &picture, &mut scope, &mut target));

            // The changes that lead there, without those that must wait.
            let mut found = diff_within(&scope, &target, &picture);
            let accepts_changes = |peer| lanes.accepts_changes(peer);
            let mut readdressing =
                keep_addresses(state, accepts_changes, &picture, &leaving, &mut found.diff);
            for (network, peers) in changing_bfd {
                readdressing.entry(network).or_default().extend(peers);
            }
            bonds.change_diff(&picture, &orders, &mut found, now);
            if found.diff.is_empty() {
                found.scope = Scope::none();
            }
            let changed = found.scope.clone();
            flushes.send(lanes, &scope, &picture, &mut found, now);
            found.diff.change_path_bridge = measuring.compare(state, host, &picture, now);
            lanes.postpone(host, &scope, Postponed { withheld, leaving, readdressing, steered });

            // One transaction for all of them.
            let Some(lane) = lanes.get_mut(host) else { continue };
            let Phase::Ready { fence: stored } = *lane.phase() else { continue };
            let is_news = lane.record_comparison(&scope, found.conflicts, now);
            if is_news || found.diff.is_empty() && planning.waits_for_links() {
                planning.schedule_for(context, host, now);
            }
            lane.set_agenda(found.scope);
            if found.diff.is_empty() {
                if (Removal { state, lanes, duplicates, pools }).has_left(host, now) {
                    outbox.propose_end(context, host, now);
                }
            } else {
                let mut layouts = layouts(&target);
                keep_members(withholding, state, &picture, &target, &mut found.diff, &mut layouts);
                let deadline = now + context.settings.answer;
                let fence = lane.send(context.leadership, target.revision, layouts, changed, deadline);
                withholding.record_sent(host, lane.holding().sent());
                lanes.invalidate(Stale::Withheld(&scope));
                let (diff, picture) = (Box::new(found.diff), Arc::clone(picture.shown()));
                outbox.push(Action::Transact { host, stored, fence, state: context.version, diff, picture });
            }
            withholding.note_stalemates(lanes, host, &scope);
        }
    }
}

fn networks<'a>(state: &'a NetworkState, host: HostId, scope: &Scope) -> Vec<&'a PrivateNetwork> {
    match scope {
        Scope::All => state.networks_and_trunks_at(host).collect(),
        Scope::Networks(ids) => ids.iter().filter_map(|id| state.network_or_trunk(*id)).collect(),
    }
}
