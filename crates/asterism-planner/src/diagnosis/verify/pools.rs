//! Names the one cause of many problems: an unreachable pool, or the link between two pools.

use std::collections::BTreeSet;

use asterism_model::{HostId, PoolId, PoolLink, PrivateNetwork};

use super::{Harm, Inspector, Kind, Place, Problem};

impl Inspector<'_> {
    /// Reports unreachable pools and failed links between pools. It marks the problems that follow from these
    /// causes, so it must run after the checks of hosts and tunnels.
    pub(super) fn inspect_pools(&mut self, networks: &[&PrivateNetwork]) {
        let is_used =
            |pools: &[PoolId]| networks.iter().any(|it| pools.iter().all(|pool| it.pools.contains_key(pool)));
        let (state, verdicts) = (self.state, self.verdicts);
        let unreachable = verdicts.unreachable.iter().filter(|pool| is_used(&[**pool]));
        let apart = verdicts.apart.keys().filter(|link| is_used(&link.pools()));
        let mut causes = Vec::from_iter(unreachable.filter_map(|pool| self.unreachable(*pool)));
        causes.extend(apart.map(|link| self.apart(*link)));
        let known = BTreeSet::from_iter(causes.iter().map(|cause| cause.pools.clone()));
        let mut problems = std::mem::take(&mut self.verification.problems);
        for problem in problems.iter_mut().take_while(|_| !known.is_empty()) {
            problem.pools =
                self.possible_causes(problem).into_iter().find(|it| known.contains(it)).unwrap_or_default();
        }
        for mut cause in causes {
            // It is as bad as its worst effect. A link whose tunnels are just being replaced has none.
            let worst = problems.iter().filter(|it| it.pools == cause.pools).map(|it| it.severity).min();
            if worst.is_some() || cause.kind == Kind::PoolUnreachable {
                cause.severity = worst.unwrap_or(cause.severity);
                problems.push(cause);
            }
        }
        for (link, multiplier) in state.lossy_links().filter(|(link, _)| is_used(&link.pools())) {
            let label = state.pool_link_label(link);
            let text = format!(
                "the link between pools {label} loses packets: BFD fails after {multiplier} in a row"
            );
            problems.push(problem(Harm::Risk, Kind::LossyLink, &link.pools(), text));
        }
        self.verification.problems = problems;
    }

    /// The problem of an unreachable pool; `None` until the leader has tried each of its hosts.
    fn unreachable(&self, pool: PoolId) -> Option<Problem> {
        let lanes = self.state.hosts_of(pool).filter(|host| host.is_participant());
        let lanes: Option<Vec<_>> = lanes
            .map(|host| {
                self.lane(host.id).filter(|it| !it.is_untried() && !self.awaits_first_contact(it.host))
            })
            .collect();
        let (lanes, label) = (lanes?, self.state.pool_label(pool));
        let mut text = format!("pool {label} is unreachable: none of its {} hosts reports", lanes.len());
        text += match self.verdicts.joined.iter().any(|link| link.pools().contains(&pool)) {
            true => "; tunnels to it are up",
            false => ", and no tunnel to it is up",
        };
        let mut silent = lanes.iter().filter(|lane| !lane.evidence.answers());
        text.extend(silent.find_map(|lane| lane.last_error.as_ref()).map(|why| format!(" ({why})")));
        Some(problem(Harm::Loss, Kind::PoolUnreachable, &[pool], text))
    }

    fn apart(&self, link: PoolLink) -> Problem {
        let label = self.state.pool_link_label(link);
        let text = format!("pools {label} are apart: their hosts work, and no tunnel between them is up");
        problem(Harm::Loss, Kind::PoolsApart, &link.pools(), text)
    }

    /// The pools and the link whose failure would explain a problem.
    fn possible_causes(&self, problem: &Problem) -> Vec<Vec<PoolId>> {
        let ends: Vec<HostId> = match (problem.kind, problem.host, problem.network) {
            (Kind::Unreachable | Kind::LinkDown, Some(host), _) => {
                [host].into_iter().chain(problem.peer).collect()
            }
            (Kind::CutOff, Some(host), Some(network)) if problem.remedy.is_empty() => {
                [host].into_iter().chain(self.targets.uplinks(host, network).first().copied()).collect()
            }
            _ => Vec::new(),
        };
        let pools = BTreeSet::from_iter(ends.into_iter().filter_map(|end| self.state.pool_of(end)));
        pools.iter().map(|pool| vec![*pool]).chain([pools.iter().copied().collect()]).collect()
    }
}

fn problem(harm: Harm, kind: Kind, pools: &[PoolId], text: String) -> Problem {
    Problem { pools: pools.into(), ..Place::default().problem(harm, kind, text, String::new()) }
}
