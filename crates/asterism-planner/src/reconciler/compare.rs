//! Compares hosts with their targets, and sends the differences that can't create a loop.

use std::{cell::LazyCell, sync::Arc};

use asterism_model::{HostId, NetworkState, PrivateNetwork};

use super::{
    Reconciler,
    base::Action,
    bfd_addresses::step_bfd_addresses,
    bonds::{keep_old_members, keep_used_tunnels},
    hosts::{Phase, Postponed, StaleComparison, layouts},
    readdressing::keep_addresses,
    removal::RemovalCheck,
};
use crate::{
    base::{scope::Scope, tick::Tick},
    rows::diff::diff_within,
};

impl Reconciler {
    /// Compares each host that needs it with its target, and sends at most one transaction to it. What one
    /// lane sends or gives up may make another lane compare again.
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
            let leaving = keep_used_tunnels(lanes, &targets, &picture, &mut target);
            let mut withheld = withholding.withhold(lanes, &picture, &mut target);
            let orders = bonds.orders(&picture, &target, &leaving);
            let steered = orders.drain(&mut target);
            let changing_bfd = step_bfd_addresses(lanes, &picture, &mut target);
            withheld.extend(ipsec.add_carriers(lanes, &targets, &picture, &mut scope, &mut target));

            // The changes that lead there, without those that must wait.
            let mut difference = diff_within(&scope, &target, &picture);
            let accepts_changes = |peer| lanes.accepts_changes(peer);
            let mut readdressing =
                keep_addresses(state, accepts_changes, &picture, &leaving, &mut difference.diff);
            for (network, peers) in changing_bfd {
                readdressing.entry(network).or_default().extend(peers);
            }
            bonds.change_diff(&picture, &orders, &mut difference, now);
            if difference.diff.is_empty() {
                difference.scope = Scope::none();
            }
            let changed = difference.scope.clone();
            flushes.send(lanes, &scope, &picture, &mut difference, now);
            difference.diff.change_path_bridge = measuring.compare(state, host, &picture, now);
            lanes.postpone(host, &scope, Postponed { withheld, leaving, readdressing, steered });

            // One transaction for all of them.
            let Some(lane) = lanes.get_mut(host) else { continue };
            let Phase::Ready { fence: stored } = *lane.phase() else { continue };
            difference.diff.asks_switch = lane.switch.take_question();
            let is_news = lane.record_comparison(&scope, difference.conflicts, now);
            if is_news || difference.diff.is_empty() && planning.waits_for_links() {
                planning.schedule_for(context, host, now);
            }
            lane.set_agenda(difference.scope);
            if difference.diff.is_empty() {
                if (RemovalCheck { state, lanes, duplicates, pools }).has_left(host, now) {
                    outbox.propose_host_removal(context, host, now);
                }
            } else {
                let mut layouts = layouts(&target);
                keep_old_members(withholding, state, &picture, &target, &mut difference.diff, &mut layouts);
                let deadline = now + context.settings.answer;
                let fence = lane.send(context.leadership, target.revision, layouts, changed, deadline);
                withholding.record_sent(host, lane.held_ports().sent());
                lanes.invalidate(StaleComparison::Withheld(&scope));
                let (diff, picture) = (Box::new(difference.diff), Arc::clone(picture.shown()));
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
