//! Records the send time and round-trip time of every probe of a flow.
//!
//! Pure: times are offsets from the start of the probing, given by the caller.

use std::time::Duration;

use super::{BFD_DETECTION, CONTROL_GRACE, Flow, GRACE, report::FlowReport};

/// One probe. At 100 probes per second and flow, keeping every record costs little memory.
#[derive(Clone, Copy, Debug)]
struct Record {
    sent: Duration,
    /// First answer within [`GRACE`], after sending.
    round_trip: Option<Duration>,
    answers: u32,
}

/// The log of one flow.
#[derive(Debug)]
pub(super) struct FlowLog {
    pub(super) flow: Flow,
    pub(super) is_control: bool,
    records: Vec<Record>,
    /// (when, how many) probes the prober was too late to send.
    skips: Vec<(Duration, u32)>,
}

impl FlowLog {
    pub(super) fn new(flow: Flow) -> Self {
        Self { flow, is_control: false, records: Vec::new(), skips: Vec::new() }
    }

    pub(super) fn of_control(flow: Flow) -> Self {
        Self { is_control: true, ..Self::new(flow) }
    }

    /// Records a probe and returns its sequence number.
    pub(super) fn sent(&mut self, at: Duration) -> u32 {
        self.records.push(Record { sent: at, round_trip: None, answers: 0 });
        u32::try_from(self.records.len() - 1).unwrap_or(u32::MAX)
    }

    pub(super) fn skipped(&mut self, count: u32) {
        if count > 0 {
            let at = self.records.last().map_or(Duration::ZERO, |record| record.sent);
            self.skips.push((at, count));
        }
    }

    pub(super) fn answered(&mut self, sequence: u32, at: Duration) {
        let index = usize::try_from(sequence).unwrap_or(usize::MAX);
        let Some(record) = self.records.get_mut(index) else { return };
        let round_trip = at.saturating_sub(record.sent);
        record.answers += 1;
        if round_trip <= if self.is_control { CONTROL_GRACE } else { GRACE } {
            record.round_trip.get_or_insert(round_trip);
        }
    }

    /// Results of the probes sent in `[from, to)`. `stalls` has the start and length of each time in which
    /// the control pair was late.
    pub(super) fn report(
        &self,
        (from, to): (Duration, Duration),
        stalls: &[(Duration, Duration)],
    ) -> FlowReport {
        let start = self.records.partition_point(|record| record.sent < from);
        let end = self.records.partition_point(|record| record.sent < to).max(start);
        let records = &self.records[start..end];
        let answered = records.iter().filter(|record| record.round_trip.is_some()).count();
        let duplicates = records.iter().map(|record| u64::from(record.answers.saturating_sub(1))).sum();
        let skipped =
            self.skips.iter().filter(|(at, _)| (from..to).contains(at)).map(|(_, n)| u64::from(*n)).sum();
        let mut gaps = gaps(records, to);
        let (gap_start, longest_gap) = longest(&gaps);
        gaps.retain(|&(start, length)| {
            let is_during =
                |&(stall, lasted): &(_, _)| stall < start + length && start < stall + lasted + BFD_DETECTION;
            !stalls.iter().any(is_during)
        });
        FlowReport {
            flow: self.flow.clone(),
            sent: records.len() as u64,
            received: answered as u64,
            duplicates,
            skipped,
            longest_gap,
            longest_measured_gap: longest(&gaps).1,
            gap_after: gap_start.saturating_sub(from),
            round_trip_max: records.iter().filter_map(|record| record.round_trip).max(),
        }
    }

    /// The send time and the round-trip time of each answered probe.
    pub(super) fn round_trips(&self) -> impl Iterator<Item = (Duration, Duration)> {
        self.records.iter().filter_map(|record| Some((record.sent, record.round_trip?)))
    }

    /// Start and length of each gap since `from` that lasted at least `least`.
    pub(super) fn gaps(
        &self,
        (from, to): (Duration, Duration),
        least: Duration,
    ) -> Vec<(Duration, Duration)> {
        let start = self.records.partition_point(|record| record.sent < from);
        let end = self.records.partition_point(|record| record.sent < to);
        gaps(&self.records[start..end], to).into_iter().filter(|(_, length)| *length >= least).collect()
    }

    /// Start of the current loss-free period at or after `from`, if it has lasted `calm`. Probes in flight
    /// (unanswered and younger than [`GRACE`]) neither end nor extend it.
    pub(super) fn calm_since(&self, from: Duration, calm: Duration) -> Option<Duration> {
        let start = self.records.partition_point(|record| record.sent < from);
        let records = &self.records[start..];
        let last = records.iter().rposition(|record| record.round_trip.is_some())?;
        if let [oldest, .., newest] = &records[last + 1..]
            && newest.sent - oldest.sent > GRACE
        {
            return None;
        }
        let records = &records[..=last];
        let first = records.iter().rposition(|record| record.round_trip.is_none()).map_or(0, |lost| lost + 1);
        let (first, last) = (records[first].sent, records[last].sent);
        (last - first >= calm).then_some(first)
    }
}

/// Start and length of the longest gap; zeros if nothing was lost.
fn longest(gaps: &[(Duration, Duration)]) -> (Duration, Duration) {
    let first_longest = |longest: (Duration, Duration), gap: (Duration, Duration)| {
        if gap.1 > longest.1 { gap } else { longest }
    };
    gaps.iter().copied().fold((Duration::ZERO, Duration::ZERO), first_longest)
}

/// All gaps. A gap lasts from sending the first lost probe to sending the next answered one.
fn gaps(records: &[Record], end: Duration) -> Vec<(Duration, Duration)> {
    let mut gaps = Vec::new();
    let mut open: Option<Duration> = None;
    for record in records {
        match (record.round_trip, open) {
            (None, None) => open = Some(record.sent),
            (None, Some(_)) | (Some(_), None) => {}
            (Some(_), Some(since)) => {
                gaps.push((since, record.sent.saturating_sub(since)));
                open = None;
            }
        }
    }
    gaps.extend(open.map(|since| (since, end.saturating_sub(since))));
    gaps
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    /// Probes each 10 ms from 0; `x` is answered after 1 ms, `2` twice, `.` never.
    fn log(pattern: &str) -> FlowLog {
        let mut log = FlowLog::new(Flow { from: "a".into(), to: "b".into(), interval: ms(10) });
        for (at, mark) in (0..).step_by(10).zip(pattern.chars()) {
            let sequence = log.sent(ms(at));
            let answers = match mark {
                'x' => 1,
                '2' => 2,
                _ => 0,
            };
            (0..answers).for_each(|_| log.answered(sequence, ms(at + 1)));
        }
        log
    }

    #[test]
    fn losses_duplicates_and_the_longest_gap_are_counted() {
        let report = log("xx..x...x2").report((ms(0), ms(100)), &[]);
        assert_eq!((report.sent, report.received, report.lost(), report.duplicates), (10, 5, 5, 1));
        assert_eq!((report.gap_after, report.longest_gap), (ms(50), ms(30)));
    }

    #[test]
    fn a_stall_excuses_only_the_gap_that_it_overlaps_or_begins() {
        // Gaps of 50 ms at 500 ms, and of 20 ms at 1,050 ms.
        let log = log(&format!("{0}.....{0}..{0}", "x".repeat(50)));
        let measured = |stall| log.report((ms(0), ms(1570)), &[(ms(stall), ms(25))]).longest_measured_gap;
        assert_eq!([170, 180, 540, 550, 1060].map(measured), [50, 20, 20, 50, 50].map(ms));
    }

    #[test]
    fn a_window_counts_what_was_sent_in_it() {
        let report = log("..xxxx..").report((ms(20), ms(60)), &[]);
        assert_eq!((report.sent, report.lost(), report.longest_gap), (4, 0, ms(0)));
    }

    #[test]
    fn a_gap_that_has_not_ended_counts_to_the_end() {
        assert_eq!(log("xx...").report((ms(0), ms(50)), &[]).longest_gap, ms(30));
    }

    #[test]
    fn each_gap_that_is_long_enough_is_reported() {
        let gaps = log("x.x...xx..").gaps((ms(0), ms(100)), ms(20));
        assert_eq!(gaps, [(ms(30), ms(30)), (ms(80), ms(20))]);
    }

    #[test]
    fn an_answer_after_the_grace_is_a_loss_and_can_still_be_a_duplicate() {
        let mut log = log("");
        let sequence = log.sent(ms(0));
        log.answered(sequence, GRACE + ms(1));
        assert_eq!(log.report((ms(0), ms(1)), &[]).lost(), 1);
        log.answered(sequence, GRACE + ms(2));
        assert_eq!(log.report((ms(0), ms(1)), &[]).duplicates, 1);
    }

    #[test]
    fn a_flow_that_has_stopped_answering_is_not_calm() {
        assert_eq!(log(&format!("xxxxxx{}", ".".repeat(102))).calm_since(ms(0), ms(50)), None);
    }

    #[test]
    fn calm_begins_after_the_last_loss_and_must_have_lasted() {
        let log = log("xx..xxxxxx.");
        assert_eq!(log.calm_since(ms(0), ms(50)), Some(ms(40)));
        assert_eq!(log.calm_since(ms(60), ms(30)), Some(ms(60)));
        assert_eq!(log.calm_since(ms(0), ms(60)), None);
    }
}
