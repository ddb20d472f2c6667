//! Faults that tests inject into calls: slow, truncated or missing answers.
//!
//! Pure: selects the affected calls, and `wire::connection` applies the effect. See `simulator` for host
//! faults.

use std::time::Duration;

use crate::failure::Failure;

/// A fault that affects matching calls.
#[derive(Clone, Debug)]
pub struct Fault {
    method: Option<String>,
    times: Option<u32>,
    effect: Effect,
}

/// The effect of a fault on a call.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect {
    /// The call executes and is answered late.
    Slow(Duration),
    /// The call never executes, and is answered only when the fault is healed.
    Hang,
    /// The call executes, and its answer is truncated.
    Cut,
    /// The call executes, and the connection closes without an answer.
    LoseAnswer,
    /// The call does not execute; HTTP answers with this status.
    Status(u16),
    /// The call does not execute; XAPI answers with this failure.
    Fail(Failure),
}

impl Fault {
    /// A fault of every call.
    pub fn new(effect: Effect) -> Fault {
        Fault { method: None, times: None, effect }
    }

    /// Restricts the fault to this method.
    #[must_use]
    pub fn of_method(self, method: &str) -> Fault {
        Fault { method: Some(method.to_owned()), ..self }
    }

    /// Limits the number of affected calls.
    #[must_use]
    pub fn times(self, times: u32) -> Fault {
        Fault { times: Some(times), ..self }
    }

    fn hits(&self, method: &str) -> bool {
        self.times != Some(0) && self.method.as_ref().is_none_or(|name| name == method)
    }
}

/// The first effect that hits a call, counted as used.
pub(crate) fn take(faults: &mut [Fault], method: &str) -> Option<Effect> {
    let fault = faults.iter_mut().find(|fault| fault.hits(method))?;
    fault.times = fault.times.map(|times| times.saturating_sub(1));
    Some(fault.effect.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_hits_what_it_names_and_as_often_as_it_says() {
        let mut faults = [Fault::new(Effect::Hang).of_method("event.from").times(1)];
        assert_eq!(take(&mut faults, "pool.get_all"), None);
        assert_eq!(take(&mut faults, "event.from"), Some(Effect::Hang));
        assert_eq!(take(&mut faults, "event.from"), None);
    }
}
