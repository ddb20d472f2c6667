//! The lane of one host: its session, its picture, and what was sent to it. A lane never waits for another
//! host.
//!
//! The cycle is: claim the fence, read, compare, write, read. If a write has no answer, its outcome is
//! unknown. The lane then claims the host with a greater fence, which excludes the write, and reads again.

mod access;
mod accessors;
mod agenda;
mod conflicts;
mod postponed;
mod status;
mod switch_life;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use asterism_model::{Fence, HostId, NetworkId, Outcome, StoredFence};

use super::{holding::HeldPorts, phase::Phase, rows};
use crate::{
    base::{scope::Scope, tick::Tick, timing::Settings},
    evidence::{HostEvidence, Path, PoolService, SessionEvidence, picture::Picture},
    layout::loop_guard::Layouts,
    reconciler::base::{ClaimOutcome, Leadership, Superseded},
    rows::diff::Conflict,
};

pub use self::access::HostAccess;
pub use self::{
    postponed::Postponed,
    status::{LaneStatus, Waiting},
    switch_life::SwitchLife,
};

/// All that the reconciler knows about one host, and its one transaction in progress.
#[derive(Debug)]
pub struct Lane {
    access: HostAccess,
    phase: Phase,
    evidence: HostEvidence,
    /// When the host was judged dead although it answered, if none of its tunnels has been up since.
    given_up_alive: Option<Tick>,
    /// The latest picture. Kept when the session is lost, as the last known content of the host.
    picture: Option<Arc<Picture>>,
    pub switch: SwitchLife,
    /// Whether the log has confirmed our leadership since the host was first seen without a fence.
    is_confirmed: bool,
    /// Whether the lane was ready when it lost its session.
    was_ready: bool,
    /// The greatest revision of any fence that was sent.
    sent_revision: u64,
    held_ports: HeldPorts,
    /// The networks that the last transaction changes. A flush is no change.
    changed: Scope,
    /// The networks to compare when the lane is ready.
    agenda: Scope,
    /// New networks, which wait for the host's turn in the rollout or for any other comparison.
    deferred: Scope,
    /// When the host last had its turn in the rollout.
    admitted_at: Tick,
    postponed: Postponed,
    /// Conflicts with foreign rows.
    conflicts: BTreeSet<Conflict>,
    /// Networks whose bridge the pool still has to create on this host, and since when.
    awaits_pool: BTreeMap<NetworkId, Tick>,
    pub pool_service: PoolService,
    /// The number of consecutive refusals.
    refusals: u32,
    last_error: Option<String>,
}

impl Lane {
    pub fn new(access: HostAccess, now: Tick) -> Self {
        let session = SessionEvidence::Awaited { since: now, why: "not connected yet".into() };
        Self {
            access,
            phase: Phase::Disconnected,
            evidence: HostEvidence::new(session),
            given_up_alive: None,
            picture: None,
            switch: SwitchLife::default(),
            is_confirmed: false,
            was_ready: false,
            sent_revision: 0,
            held_ports: HeldPorts::default(),
            changed: Scope::none(),
            agenda: Scope::All,
            deferred: Scope::none(),
            admitted_at: Tick::default(),
            postponed: Postponed::default(),
            conflicts: BTreeSet::new(),
            awaits_pool: BTreeMap::new(),
            pool_service: PoolService::default(),
            refusals: 0,
            last_error: None,
        }
    }

    pub fn is_ready(&self) -> bool {
        matches!(self.phase, Phase::Ready { .. })
    }

    /// Whether the lane is ready and the last comparison found nothing to do, except waiting for ports of
    /// other hosts.
    pub fn is_settled(&self) -> bool {
        let Postponed { leaving, steered, .. } = &self.postponed;
        self.is_compared() && leaving.is_empty() && steered.is_empty()
    }

    /// Whether there was neither a picture nor a failure yet.
    pub fn is_untried(&self) -> bool {
        self.picture.is_none() && self.last_error.is_none()
    }

    fn stored_fence(&self) -> StoredFence {
        self.picture.as_ref().map(|picture| picture.fence.clone()).unwrap_or_default()
    }

    /// Takes over a picture. Returns whether the evidence has changed.
    pub fn observe(&mut self, picture: Arc<Picture>, leadership: Leadership, now: Tick) -> bool {
        let before = self.picture.is_some().then_some(&*self.evidence.paths);
        let paths = picture.tunnels().paths(before, now).into();
        let session = self.open_session(now);
        // A leader that sees carriers for the first time does not know their age.
        let carriers_before = self.picture.as_deref().map(rows::carriers_of).unwrap_or_default();
        let has_new_carriers = rows::carriers_of(&picture) != carriers_before;
        let agreeing_since = if has_new_carriers { Some(now) } else { self.evidence.agreeing_since };
        // A host with a new picture is alive.
        let mut evidence = HostEvidence {
            session,
            paths,
            agreeing_since,
            given_up: None,
            is_queued: false,
            ..self.evidence.clone()
        };
        self.switch.observe(picture.lags, now);
        if self.picture.as_ref().is_some_and(|before| rows::is_rebuilt(before, &picture)) {
            evidence.rebuilt_at = Some(now);
        }
        // A dead switch never gets its tunnels back. Without them, nothing would show that it is dead.
        if let Some(since) =
            evidence.rebuilt_at.filter(|at| self.switch.lags_since().is_some_and(|lag| lag <= *at))
        {
            for peer in self.evidence.paths.keys() {
                evidence.paths.entry(*peer).or_insert(Path::Pending { since });
            }
        }
        let has_other_vlans = self
            .picture
            .as_ref()
            .is_some_and(|it| it.site_bridges != picture.site_bridges || it.probes() != picture.probes());
        let is_news = evidence != self.evidence || has_other_vlans;
        self.evidence = evidence;
        let changed = match &self.picture {
            Some(before) => rows::changed(before, &picture),
            None => Scope::All,
        };
        let lagged = self.picture.as_ref().is_some_and(|before| before.lags);
        if !changed.is_empty() || lagged != picture.lags {
            self.held_ports.show(picture.layouts(), picture.lags);
        }
        self.agenda.extend(changed);
        // Comparisons do not otherwise depend on BFD, or on the member that a bond uses.
        let assumed =
            self.picture.iter().chain([&picture]).flat_map(|picture| picture.tunnels().assumptions());
        assumed.for_each(|((network, _), _)| self.agenda.add(*network));
        if lagged && !picture.lags {
            let waiting = picture.unfinished().chain(picture.half_patched()).chain(picture.converting());
            self.agenda.extend(Scope::Networks(waiting.collect()));
        }
        let is_same_fence = self.stored_fence() == picture.fence;
        if !is_same_fence {
            self.is_confirmed = false;
            self.retry_claim(now);
        }
        self.picture = Some(picture);
        self.follow_fence(is_same_fence, leadership, now);
        is_news
    }

    fn open_session(&self, now: Tick) -> SessionEvidence {
        if self.evidence.answers() {
            self.evidence.session.clone()
        } else {
            SessionEvidence::Up { since: now }
        }
    }

    /// Blocks a host that answers with the database of another host. It then has no picture, no tunnels and
    /// no VMs. Returns whether this is new.
    pub fn block_duplicate(&mut self, why: String, now: Tick) -> bool {
        let is_new = self.picture.is_some() || !self.evidence.answers();
        self.evidence = HostEvidence::new(self.open_session(now));
        (self.picture, self.switch) = (None, SwitchLife::default());
        self.held_ports.show(Layouts::new(), false);
        self.held_ports.mark_known();
        self.block(why);
        is_new
    }

    /// Records the verdict of a plan: why the host is dead, if it is.
    pub fn judged(&mut self, dead: Option<&String>, now: Tick) {
        if let Some(why) = dead {
            self.evidence.given_up.get_or_insert_with(|| why.clone());
            let is_alive = self.evidence.answers();
            self.given_up_alive = self.given_up_alive.or(Some(now)).filter(|_| is_alive);
        } else if self.evidence.paths.keys().any(|peer| self.is_up(*peer))
            && let Some(began) = self.given_up_alive.take()
        {
            self.evidence.flaps.add(began, now);
        }
    }

    /// Counts a flap for a center that is replaced although it is alive, since it has no path to the root.
    pub fn cut_off(&mut self, now: Tick) {
        let lost = self.evidence.paths.values().filter_map(|path| match path {
            Path::Down { since } => Some(*since),
            Path::Up { .. } | Path::Pending { .. } => None,
        });
        if let Some(began) = lost.max() {
            self.evidence.flaps.add(began, now);
        }
    }

    fn follow_fence(&mut self, is_same: bool, leadership: Leadership, now: Tick) {
        let stored = self.stored_fence();
        if leadership.wrote(&stored).is_none() {
            self.held_ports.mark_unknown();
        }
        match (&self.phase, stored) {
            // The obstacle is still there.
            (Phase::Blocked { .. }, _) if is_same => {}
            (Phase::Looking { fence, .. } | Phase::Ready { fence }, StoredFence::Present(shown))
                if shown == *fence =>
            {
                self.mark_known(shown);
            }
            (Phase::BackingOff { fence, .. }, StoredFence::Present(shown)) if shown == *fence => {}
            // Older than the last write, or about to change: wait for the answer or the next picture.
            (Phase::Looking { fence, .. }, StoredFence::Present(shown)) if shown < *fence => {}
            (Phase::Claiming { .. } | Phase::InFlight { .. } | Phase::Unclaimed { .. }, _) => {}
            // A new session, or a fence that we did not leave: an emptied or restored database, a late write
            // of ours, or a newer leader. The claim shows which.
            (
                Phase::Disconnected
                | Phase::Blocked { .. }
                | Phase::Ready { .. }
                | Phase::Looking { .. }
                | Phase::BackingOff { .. },
                _,
            ) => self.unclaim(now),
        }
    }

    /// Makes the lane ready. The picture shows our last write, so nothing else can be in progress.
    fn mark_known(&mut self, fence: Fence) {
        self.phase = Phase::Ready { fence };
        self.held_ports.mark_known();
    }

    /// Schedules a new claim and then a comparison of everything, since the host's content is unknown.
    pub fn unclaim(&mut self, not_before: Tick) {
        self.phase = Phase::Unclaimed { not_before };
        self.agenda = Scope::All;
    }

    pub fn mark_queued(&mut self) {
        self.evidence.is_queued = !self.evidence.answers();
    }

    /// Records that the host has no session. Returns whether it had one.
    pub fn lose_session(&mut self, why: String, now: Tick) -> bool {
        self.given_up_alive = None;
        self.evidence.is_queued = false;
        self.was_ready = self.is_exact();
        self.phase = Phase::Disconnected;
        self.is_confirmed = false;
        self.last_error = Some(why.clone());
        match &mut self.evidence.session {
            SessionEvidence::Awaited { why: known, .. } | SessionEvidence::Down { why: known, .. } => {
                *known = why;
                false
            }
            SessionEvidence::Up { .. } => {
                self.evidence.session = SessionEvidence::Down { since: now, why };
                true
            }
        }
    }

    /// Whether the host must not be claimed before the log has confirmed our leadership. A stored fence
    /// excludes a replaced leader. A host without a fence may have had the fence of a later leader and been
    /// emptied.
    pub fn wants_confirmation(&self) -> bool {
        self.stored_fence() == StoredFence::Absent && !self.is_confirmed
    }

    /// Permits the claim, since a leadership check has succeeded after the host was seen with this fence.
    pub fn confirm(&mut self, now: Tick) {
        self.is_confirmed = matches!(self.phase, Phase::Unclaimed { .. });
        self.retry_claim(now);
    }

    /// Sets when the postponed claim is due.
    pub fn retry_claim(&mut self, at: Tick) {
        if let Phase::Unclaimed { not_before } = &mut self.phase {
            *not_before = at;
        }
    }

    /// The next claim. Its fence is above the stored one and all that we sent. No two writes share a fence,
    /// so a picture shows which writes it contains.
    pub fn claim(&mut self, leadership: Leadership, revision: u64, deadline: Tick) -> Fence {
        let fence = self.next_fence(leadership, revision);
        self.phase = Phase::Claiming { fence, deadline };
        fence
    }

    fn next_fence(&mut self, leadership: Leadership, revision: u64) -> Fence {
        let stored = leadership.wrote(&self.stored_fence()).map_or(0, |fence| fence.revision);
        let last = stored.max(self.sent_revision);
        self.sent_revision = revision.max(last.saturating_add(1));
        Fence { cluster: leadership.cluster, epoch: leadership.epoch, revision: self.sent_revision }
    }

    /// # Errors
    /// The host knows a later leader.
    pub fn take_claim(
        &mut self,
        answered: Fence,
        outcome: ClaimOutcome,
        settings: &Settings,
        now: Tick,
    ) -> Result<(), Superseded> {
        if !matches!(self.phase, Phase::Claiming { fence, .. } if fence == answered) {
            return Ok(());
        }
        match outcome {
            ClaimOutcome::Claimed => {
                self.evidence.blocked = None;
                self.look(answered, now + settings.look);
            }
            ClaimOutcome::Refused(StoredFence::Present(stored)) if stored.cluster == answered.cluster => {
                if stored.epoch > answered.epoch {
                    return Err(Superseded { epoch: stored.epoch });
                }
                // Our own late write arrived first: raise the fence above it.
                self.sent_revision = self.sent_revision.max(stored.revision);
                self.unclaim(now + settings.shortest_pause);
            }
            ClaimOutcome::Refused(stored) => self.block(match stored {
                StoredFence::Present(fence) => format!("managed by another cluster, {}", fence.cluster),
                StoredFence::Malformed(text) => format!("its mark of ownership is invalid: `{text}`"),
                StoredFence::Absent => "it refused this leader".into(),
            }),
            ClaimOutcome::Unknown(why) => {
                self.last_error = Some(why);
                self.unclaim(now + settings.shortest_pause);
            }
        }
        Ok(())
    }

    fn block(&mut self, why: String) {
        self.last_error = Some(why.clone());
        self.evidence.blocked = Some(why.clone());
        self.phase = Phase::Blocked { why };
    }

    /// Waits for the picture with this fence, which may have arrived before the answer.
    fn look(&mut self, fence: Fence, deadline: Tick) {
        if self.stored_fence() == StoredFence::Present(fence) {
            self.mark_known(fence);
        } else {
            self.phase = Phase::Looking { fence, deadline };
        }
    }

    /// Records that a transaction was sent for the target of this revision, and which ports it may create.
    /// Returns the fence to write.
    pub fn send(
        &mut self,
        leadership: Leadership,
        revision: u64,
        layouts: Layouts,
        changed: Scope,
        deadline: Tick,
    ) -> Fence {
        self.changed = changed;
        self.held_ports.send(layouts);
        let fence = self.next_fence(leadership, revision);
        self.phase = Phase::InFlight { fence, deadline };
        fence
    }

    /// Whether the lane waits for the answer to the transaction with this fence.
    pub fn is_in_flight(&self, sent: Fence) -> bool {
        matches!(self.phase, Phase::InFlight { fence, .. } if fence == sent)
    }

    pub fn take_outcome(
        &mut self,
        answered: Fence,
        outcome: Outcome,
        leadership: Leadership,
        settings: &Settings,
        now: Tick,
    ) {
        if !self.is_in_flight(answered) {
            return;
        }
        match outcome {
            Outcome::Applied => {
                self.refusals = 0;
                self.switch.note_asked();
                self.last_error = None;
                self.look(answered, now + settings.look);
            }
            Outcome::Fenced => self.unclaim(now),
            Outcome::Rejected(why) => {
                self.last_error = Some(why);
                let until = now + settings.pause(self.refusals);
                self.refusals = self.refusals.saturating_add(1);
                // Nothing was changed.
                self.held_ports.take_back();
                match leadership.wrote(&self.stored_fence()) {
                    Some(stored) => self.phase = Phase::BackingOff { fence: stored, until },
                    None => self.unclaim(until),
                }
            }
            Outcome::Unknown(why) => {
                self.last_error = Some(why);
                self.unclaim(now + settings.shortest_pause);
            }
        }
    }

    /// Ends the pause after a refusal, and compares everything again.
    pub fn resume(&mut self, fence: Fence) {
        self.phase = Phase::Ready { fence };
        self.agenda = Scope::All;
    }

    /// Whether the host has a tunnel to this peer that is up.
    pub fn is_up(&self, peer: HostId) -> bool {
        matches!(self.evidence.paths.get(&peer), Some(Path::Up { .. }))
    }
}

#[cfg(test)]
mod tests;
