//! Runs one round: receivers prepare, senders send, and receivers count.
//!
//! A test has a result only if both of its switches have answered each step. So a slow leader or a lost
//! answer never looks like lost packets.

use std::{collections::BTreeMap, time::Duration};

use asterism_model::HostId;
use asterism_planner::{
    paths::{Direction, Round, Test},
    timing::{COUNTING, EARLY_COUNTING, LATE_COUNTING},
};
use futures::future::join_all;
use tokio::time::sleep;

use super::{
    packets::{Label, Labels},
    switch::{Arrived, Bursts, Switch},
};

/// Returns [`asterism_planner::paths::Counted::arrived`].
pub async fn run(
    round: &Round,
    switches: &BTreeMap<HostId, Switch>,
    labels: &Labels,
) -> Vec<Option<[Vec<u32>; 2]>> {
    let directions =
        Vec::from_iter(round.tests.iter().flat_map(|test| test.directions.iter().map(move |it| (test, it))));

    let mut expected: BTreeMap<HostId, Vec<Label>> = BTreeMap::new();
    for (test, direction) in &directions {
        expected.entry(direction.to.host).or_default().extend(labels.of(test, direction));
    }
    let prepared = ask_all(switches, expected, Switch::expect).await;

    let mut bursts = BTreeMap::from_iter(prepared.keys().map(|host| (*host, Bursts::new())));
    for (test, direction) in directions.iter().filter(|(_, it)| prepared.contains_key(&it.to.host)) {
        if let Some(bursts) = bursts.get_mut(&direction.from.host) {
            bursts.extend(
                direction.slots.iter().map(|slot| (*slot, labels.burst(test, direction, round.began, *slot))),
            );
        }
    }
    let sent = ask_all(switches, bursts, Switch::send).await;

    let arrived =
        |counts: &BTreeMap<HostId, Arrived>, test: &Test, direction: &Direction| -> Option<Vec<u32>> {
            let counts = counts.get(&direction.to.host)?;
            labels.of(test, direction).iter().map(|label| counts.get(label).copied()).collect()
        };
    let (mut counts, mut incomplete) = (BTreeMap::new(), sent);
    for pause in pauses_before_counts(round) {
        sleep(pause).await;
        counts.retain(|host, _| !incomplete.contains_key(host));
        counts.extend(ask_all(switches, incomplete, |switch, ()| switch.count()).await);
        let short = directions.iter().filter(|(test, direction)| {
            let all = test.counters(direction).into_iter().map(|it| it.copies);
            arrived(&counts, test, direction).is_some_and(|frames| !all.eq(frames))
        });
        incomplete = short.map(|(_, direction)| (direction.to.host, ())).collect();
        if incomplete.is_empty() {
            break;
        }
    }
    let both = |test: &Test| {
        let [there, back] = test.directions.each_ref().map(|direction| arrived(&counts, test, direction));
        Some([there?, back?])
    };
    round.tests.iter().map(both).collect()
}

/// A receiver that lacks frames is asked again, since a busy switch may need longer to count.
fn pauses_before_counts(round: &Round) -> Vec<Duration> {
    let mut pauses = match round.is_awaited {
        true => vec![EARLY_COUNTING, COUNTING.saturating_sub(EARLY_COUNTING), COUNTING],
        false => vec![COUNTING, COUNTING],
    };
    pauses.extend(round.is_patient.then(|| LATE_COUNTING.saturating_sub(COUNTING * 2)));
    pauses
}

/// Asks all hosts at once, and returns the answers that came.
async fn ask_all<'a, Question, Answer, Asking: Future<Output = Option<Answer>>>(
    switches: &'a BTreeMap<HostId, Switch>,
    mut questions: BTreeMap<HostId, Question>,
    ask: impl Fn(&'a Switch, Question) -> Asking,
) -> BTreeMap<HostId, Answer> {
    questions.retain(|host, _| switches.contains_key(host));
    let (hosts, asking): (Vec<_>, Vec<_>) =
        questions.into_iter().map(|(host, it)| (host, ask(&switches[&host], it))).unzip();
    let answers = join_all(asking).await;
    hosts.into_iter().zip(answers).filter_map(|(host, answer)| Some((host, answer?))).collect()
}
