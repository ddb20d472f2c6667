//! Constant probing between VMs, to measure packet loss and gaps.
//!
//! One thread serves the sockets of all VMs (a socket stays in the namespace that it was opened in), which
//! leaves the CPU to the switches. A probe is a UDP datagram and its answer. Probes that the prober itself
//! was too late to send are counted as *skipped*, never as lost.
//!
//! A plan can add the *control pair*, which Asterism does not manage. A gap proves nothing if that
//! pair was late during it. The step is repeated then, and after [`ATTEMPTS`] it is reported as
//! [`NOT_MEASURED`]. A timeout, and every other failure, counts under any load.

mod engine;
mod flow_log;
mod leaks;
mod report;
mod sockets;

use std::{
    net::Ipv4Addr,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use crate::{
    error::{LabError, Result},
    netns::Netns,
    vm::Vm,
    wait::until,
    worker::Worker,
};

use engine::{Engine, EngineFlow};
use flow_log::FlowLog;
pub use leaks::{FORBIDDEN_PORT, Leak, LeakProbe};
pub use report::{DEVICE_CHANGE_GAP, FAILOVER, FlowReport, OUTAGE, ProbeReport, ProbeTotals};
pub(crate) use sockets::{open, readable};

/// Number of flows in a batch. Their probes must fit into a socket's default buffer several times.
const BATCH: usize = 40;
/// An answer that is later than this counts as lost.
pub const GRACE: Duration = Duration::from_secs(1);
/// The same for the control pair, counted from the time at which the probe was due. Its tunnel has no BFD,
/// so a switch without CPU time only delays the probes, whereas our tunnels go down. Its switches have little
/// to do, so the scheduler delays them less than the others.
const CONTROL_GRACE: Duration = Duration::from_millis(40);
/// Time between two probes of the control pair.
const CONTROL_INTERVAL: Duration = Duration::from_millis(25);
/// A gap counts from this long before its first lost probe. A stalled switch only delays probes, and loses
/// them when BFD has given up after three intervals.
const BFD_DETECTION: Duration = Duration::from_millis(300);

/// How often a step runs if the machine is too busy.
pub const ATTEMPTS: u32 = 3;
/// The verdict beside passed and failed.
pub const NOT_MEASURED: &str = "not measured: this machine is too busy";
/// The exit code for that verdict: `EX_TEMPFAIL`.
pub const NOT_MEASURED_CODE: u8 = 75;

/// Probes from one VM to another, and their answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flow {
    pub from: String,
    pub to: String,
    pub interval: Duration,
}

/// A time in which one VM did not reach another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub from: String,
    pub to: String,
    /// Start of the gap, relative to the requested mark.
    pub after: Duration,
    pub length: Duration,
}

/// An answer that took long.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LateAnswer {
    /// `None` for the control pair.
    pub flow: Option<Flow>,
    pub arrived: Instant,
    pub took: Duration,
}

/// Which VMs probe which, and how often.
#[derive(Clone, Debug, Default)]
pub struct ProbePlan {
    flows: Vec<Flow>,
    is_batched: bool,
    has_control: bool,
    /// That of the IP packets; 0 for the shortest.
    size: u16,
}

impl ProbePlan {
    pub fn new() -> Self {
        Self::default()
    }

    /// Sends the probes of many flows at the same instant. This saves CPU time, because waking a userspace
    /// switch costs far more than forwarding a packet. By default, flows are spread over the interval, so
    /// that some of them notice even an interruption shorter than the interval.
    #[must_use]
    pub fn batched(self) -> Self {
        Self { is_batched: true, ..self }
    }

    /// Pads probes and answers to IP packets of this size.
    #[must_use]
    pub fn sized(self, size: u16) -> Self {
        Self { size, ..self }
    }

    /// Also probes the control pair.
    #[must_use]
    pub fn with_control(self) -> Self {
        Self { has_control: true, ..self }
    }

    pub(crate) fn has_control(&self) -> bool {
        self.has_control
    }

    /// One pair. The answer goes back the same way, so one direction shows losses of both.
    #[must_use]
    pub fn pair(mut self, from: &str, to: &str, interval: Duration) -> Self {
        self.flows.push(Flow { from: from.into(), to: to.into(), interval });
        self
    }

    /// Every pair of VMs that share a network label, once. A VM that [only answers](Vm::only_answers) starts
    /// no probe, so two of them are no pair.
    #[must_use]
    pub fn all_pairs<'a>(mut self, vms: impl IntoIterator<Item = &'a Vm>, interval: Duration) -> Self {
        let vms: Vec<&Vm> = vms.into_iter().collect();
        for (index, one) in vms.iter().enumerate() {
            for other in vms[index + 1..].iter().filter(|other| other.spec().network == one.spec().network) {
                let (from, to) = if one.only_answers() { (other, one) } else { (one, other) };
                if !from.only_answers() {
                    self = self.pair(from.name(), to.name(), interval);
                }
            }
        }
        self
    }

    /// Each VM is probed by the nearest one before it in its network that may start probes, and the first by
    /// the last. This covers every VM at little cost.
    #[must_use]
    pub fn ring<'a>(mut self, vms: impl IntoIterator<Item = &'a Vm>, interval: Duration) -> Self {
        let vms: Vec<&Vm> = vms.into_iter().collect();
        for (index, to) in vms.iter().enumerate() {
            let mut others = vms[index + 1..].iter().chain(&vms[..index]);
            if let Some(from) =
                others.rfind(|from| from.spec().network == to.spec().network && !from.only_answers())
            {
                self = self.pair(from.name(), to.name(), interval);
            }
        }
        self
    }

    pub fn flows(&self) -> &[Flow] {
        &self.flows
    }
}

/// A VM as the prober needs it.
pub(crate) struct Endpoint {
    pub(crate) name: String,
    pub(crate) netns: Netns,
    pub(crate) address: Ipv4Addr,
}

impl From<&Vm> for Endpoint {
    fn from(vm: &Vm) -> Self {
        Self { name: vm.name().to_owned(), netns: vm.netns().clone(), address: vm.address() }
    }
}

/// A point in time during probing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Mark(Instant);

impl From<Instant> for Mark {
    fn from(instant: Instant) -> Self {
        Self(instant)
    }
}

impl From<Mark> for Instant {
    fn from(mark: Mark) -> Self {
        mark.0
    }
}

impl Mark {
    /// Time since the mark.
    pub fn elapsed(self) -> Duration {
        self.0.elapsed()
    }
}

/// Probing that goes on until this is dropped.
#[derive(Debug)]
pub struct Probe {
    logs: Arc<Mutex<Vec<FlowLog>>>,
    start: Instant,
    _worker: Worker,
}

impl Probe {
    /// Starts probing between endpoints, which are all VMs of the plan.
    ///
    /// # Errors
    /// When a socket cannot be opened.
    pub(crate) fn start(
        plan: &ProbePlan,
        mut endpoints: Vec<Endpoint>,
        control: Option<[Endpoint; 2]>,
    ) -> Result<Self> {
        let mut logs: Vec<FlowLog> = plan.flows.iter().cloned().map(FlowLog::new).collect();
        if let Some([from, to]) = control {
            let flow = Flow { from: from.name.clone(), to: to.name.clone(), interval: CONTROL_INTERVAL };
            logs.push(FlowLog::of_control(flow));
            endpoints.extend([from, to]);
        }
        let sockets = endpoints.iter().map(|endpoint| open(endpoint, 0)).collect::<Result<Vec<_>>>()?;
        let position = |name: &str| {
            let found = endpoints.iter().position(|endpoint| endpoint.name == name);
            found.expect("each VM of a plan is an endpoint")
        };
        let route = |FlowLog { flow, .. }: &FlowLog| {
            let to = position(&flow.to);
            let port = sockets[to].local_addr().expect("the socket is bound").port();
            let to = (endpoints[to].address, port).into();
            EngineFlow { socket: position(&flow.from), to, interval: flow.interval, size: plan.size }
        };
        let flows = logs.iter().map(route).collect();
        let logs = Arc::new(Mutex::new(logs));
        let start = Instant::now();
        let batch = if plan.is_batched { BATCH } else { 1 };
        let engine = Engine::new(sockets, flows, batch, Arc::clone(&logs), start);
        let worker = Worker::start("prober", move |ending| engine.run(&ending))?;
        Ok(Self { logs, start, _worker: worker })
    }

    /// Marks the current time for a later report.
    pub fn mark(&self) -> Mark {
        Mark(Instant::now())
    }

    /// Results of the probes sent since `since`. Waits up to [`GRACE`] for answers in flight.
    pub fn report(&self, since: Mark) -> ProbeReport {
        self.report_of(since, |_| true)
    }

    /// The same for the selected flows, without waiting for the others.
    pub fn report_of(&self, since: Mark, which: impl Fn(&Flow) -> bool) -> ProbeReport {
        let until_mark = self.mark();
        // If the last probes were lost, this wait is expected to time out.
        drop(until("answers in flight", GRACE, || {
            let oldest = Instant::now().checked_sub(GRACE).map_or(since, Mark).max(since);
            let open = self.report_between(oldest, until_mark).only(&which).lost();
            if open == 0 { Ok(()) } else { Err(format!("{open} open")) }
        }));
        self.report_between(since, until_mark).only(which)
    }

    /// Results so far of the probes sent between two marks.
    pub fn report_between(&self, since: Mark, until: Mark) -> ProbeReport {
        let window = (self.offset(since), self.offset(until));
        let logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        // Younger probes of the control pair may still be answered in time.
        let decided = window.1.min(self.start.elapsed().saturating_sub(CONTROL_GRACE));
        let watched = (window.0.saturating_sub(BFD_DETECTION), decided);
        let control = || logs.iter().filter(|log| log.is_control);
        let stalls = Vec::from_iter(control().flat_map(|log| log.gaps(watched, Duration::ZERO)));
        ProbeReport {
            flows: logs.iter().filter(|log| !log.is_control).map(|log| log.report(window, &stalls)).collect(),
            control_lost: control().map(|log| log.report(watched, &[]).lost()).sum(),
        }
    }

    /// The error for a fault that no probe shows: something took too long, or the leader reacted as it does
    /// to lost BFD packets. `since` must be the beginning of that.
    ///
    /// It is [`LabError::Busy`] if the control pair has been late since, and otherwise [`LabError::Loss`].
    pub fn failure(&self, since: Mark, what: String) -> LabError {
        match self.report_between(since, self.mark()).control_lost {
            0 => LabError::Loss { what },
            lost => LabError::Busy { what, lost },
        }
    }

    /// All gaps since the mark that lasted at least `least`, ordered by pair.
    pub fn gaps(&self, since: Mark, least: Duration) -> Vec<Gap> {
        let window = (self.offset(since), self.offset(self.mark()));
        let logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
        let of = |log: &FlowLog| {
            let pair = |(began, length): (Duration, Duration)| Gap {
                from: log.flow.from.clone(),
                to: log.flow.to.clone(),
                after: began.saturating_sub(window.0),
                length,
            };
            log.gaps(window, least).into_iter().map(pair).collect::<Vec<_>>()
        };
        logs.iter().filter(|log| !log.is_control).flat_map(of).collect()
    }

    /// The answers that took at least `least`, and the gaps of the control pair, whose late answers count
    /// as lost.
    pub fn late_answers(&self, least: Duration) -> Vec<LateAnswer> {
        let mut late = Vec::new();
        for log in self.logs.lock().unwrap_or_else(PoisonError::into_inner).iter() {
            let waits = if log.is_control {
                log.gaps((Duration::ZERO, self.start.elapsed()), Duration::ZERO)
            } else {
                log.round_trips().filter(|(_, took)| *took >= least).collect()
            };
            late.extend(waits.into_iter().map(|(sent, took)| LateAnswer {
                flow: (!log.is_control).then(|| log.flow.clone()),
                arrived: self.start + sent + took,
                took,
            }));
        }
        late
    }

    /// Waits until the selected flows have been loss-free for `calm` after `since`. Returns the time from
    /// `since` to the start of that period.
    ///
    /// # Errors
    /// [`LabError::Deadline`] naming a flow that still loses.
    pub fn wait_until_calm(
        &self,
        since: Mark,
        calm: Duration,
        deadline: Duration,
        which: impl Fn(&Flow) -> bool,
    ) -> Result<Duration> {
        let is_calm = || {
            let logs = self.logs.lock().unwrap_or_else(PoisonError::into_inner);
            let chosen = logs.iter().filter(|log| !log.is_control && which(&log.flow));
            let from = self.offset(since);
            let mut worst = from;
            for log in chosen {
                let calm_from = log
                    .calm_since(from, calm)
                    .ok_or_else(|| format!("{} -> {} is still losing probes", log.flow.from, log.flow.to))?;
                worst = worst.max(calm_from);
            }
            Ok(worst.saturating_sub(from))
        };
        until("all chosen pairs answer one another", deadline, is_calm)
    }

    fn offset(&self, mark: Mark) -> Duration {
        mark.0.saturating_duration_since(self.start)
    }
}
