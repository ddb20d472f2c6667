//! A single-threaded executor in virtual time, as openraft's runtime.
//!
//! Time advances only when no task is ready. Tasks that one poll wakes run in the order of their creation,
//! because tokio's watch channel wakes its receivers in a random order. A panic of any task ends the run.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem::take,
    ops::{Add, AddAssign, Sub, SubAssign},
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use openraft::{AsyncRuntime, Instant, OptionalSend};
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioWatch};
use rand::{SeedableRng as _, rngs::StdRng};
use tokio::sync::oneshot;

/// Not zero, since openraft subtracts from the current time.
const START: SimInstant = SimInstant(Duration::from_secs(3600));
/// The id of the future of `block_on`.
const ROOT: u64 = 0;

type Task = Pin<Box<dyn Future<Output = ()>>>;

thread_local! {
    static STATE: RefCell<State> = RefCell::default();
}

#[derive(Default)]
struct State {
    seed: u64,
    now: SimInstant,
    last_id: u64,
    tasks: BTreeMap<u64, (Task, Waker)>,
    woken: BTreeSet<u64>,
    timers: BTreeMap<(SimInstant, u64), Waker>,
}

fn state<T>(work: impl FnOnce(&mut State) -> T) -> T {
    STATE.with_borrow_mut(work)
}

fn next_id() -> u64 {
    state(|state| {
        state.last_id += 1;
        state.last_id
    })
}

#[derive(Debug)]
pub(super) struct SimRuntime {
    seed: u64,
}

impl SimRuntime {
    pub fn with_seed(seed: u64) -> Self {
        Self { seed }
    }
}

impl Drop for SimRuntime {
    /// Tasks use the state while they are dropped, and may spawn others.
    fn drop(&mut self) {
        while state(|state| state.tasks.pop_first()).is_some() {}
    }
}

impl AsyncRuntime for SimRuntime {
    type JoinError = oneshot::error::RecvError;
    type JoinHandle<T: OptionalSend + 'static> = oneshot::Receiver<T>;
    type Sleep = Sleep;
    type Instant = SimInstant;
    type TimeoutError = Elapsed;
    type Timeout<R, F: Future<Output = R> + OptionalSend> = Timeout<F>;
    type ThreadLocalRng = StdRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn spawn<F>(future: F) -> Self::JoinHandle<F::Output>
    where
        F: Future<Output: OptionalSend + 'static> + OptionalSend + 'static,
    {
        let (id, (sender, output)) = (next_id(), oneshot::channel());
        let task: Task = Box::pin(async { drop(sender.send(future.await)) });
        state(|state| {
            state.tasks.insert(id, (task, Arc::new(TaskId(id)).into()));
            state.woken.insert(id);
        });
        output
    }

    fn sleep(duration: Duration) -> Sleep {
        Self::sleep_until(SimInstant::now() + duration)
    }

    fn sleep_until(until: SimInstant) -> Sleep {
        Sleep { until, id: next_id() }
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Timeout<F> {
        Self::timeout_at(SimInstant::now() + duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(until: SimInstant, future: F) -> Timeout<F> {
        Timeout { future: Box::pin(future), sleep: Self::sleep_until(until) }
    }

    fn is_panic(_: &Self::JoinError) -> bool {
        false
    }

    fn thread_rng() -> StdRng {
        StdRng::seed_from_u64(state(|state| state.seed).rotate_left(32) ^ next_id())
    }

    fn new(_threads: usize) -> Self {
        Self::with_seed(0)
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        STATE.set(State { seed: self.seed, now: START, ..State::default() });
        let (mut root, waker) = (pin!(future), Waker::from(Arc::new(TaskId(ROOT))));
        let mut ready = VecDeque::from([ROOT]);
        loop {
            match ready.pop_front() {
                Some(ROOT) => {
                    if let Poll::Ready(output) = root.as_mut().poll(&mut Context::from_waker(&waker)) {
                        return output;
                    }
                }
                Some(id) => poll_task(id),
                None => fire_next_timer(),
            }
            ready.extend(state(|state| take(&mut state.woken)));
        }
    }
}

fn poll_task(id: u64) {
    let Some((mut task, waker)) = state(|state| state.tasks.remove(&id)) else { return };
    if task.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() {
        state(|state| state.tasks.insert(id, (task, waker)));
    }
}

fn fire_next_timer() {
    let ((at, _), waker) = state(|state| state.timers.pop_first()).expect("the run is not deadlocked");
    state(|state| state.now = at);
    waker.wake();
}

struct TaskId(u64);

impl Wake for TaskId {
    fn wake(self: Arc<Self>) {
        state(|state| state.woken.insert(self.0));
    }
}

pub(super) struct Sleep {
    until: SimInstant,
    id: u64,
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        if self.until <= SimInstant::now() {
            return Poll::Ready(());
        }
        state(|state| state.timers.insert((self.until, self.id), context.waker().clone()));
        Poll::Pending
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        state(|state| state.timers.remove(&(self.until, self.id)));
    }
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("the deadline has passed")]
pub(super) struct Elapsed;

pub(super) struct Timeout<F> {
    future: Pin<Box<F>>,
    sleep: Sleep,
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match self.future.as_mut().poll(context) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => Pin::new(&mut self.sleep).poll(context).map(|()| Err(Elapsed)),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SimInstant(Duration);

impl Instant for SimInstant {
    fn now() -> Self {
        state(|state| state.now)
    }

    fn checked_add(&self, span: Duration) -> Option<Self> {
        self.0.checked_add(span).map(Self)
    }

    fn checked_sub(&self, span: Duration) -> Option<Self> {
        self.0.checked_sub(span).map(Self)
    }
}

impl Add<Duration> for SimInstant {
    type Output = Self;

    fn add(self, span: Duration) -> Self {
        Self(self.0.saturating_add(span))
    }
}

impl AddAssign<Duration> for SimInstant {
    fn add_assign(&mut self, span: Duration) {
        *self = *self + span;
    }
}

impl Sub<Duration> for SimInstant {
    type Output = Self;

    fn sub(self, span: Duration) -> Self {
        Self(self.0 - span)
    }
}

impl SubAssign<Duration> for SimInstant {
    fn sub_assign(&mut self, span: Duration) {
        *self = *self - span;
    }
}

impl Sub for SimInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}
