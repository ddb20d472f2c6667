//! A change that is not committed yet, and the state that it would lead to.

use std::sync::{Arc, OnceLock};

use asterism_model::{NetworkState, Operation, Refusal};

use crate::base::busy::run_blocking;

/// Several checks and the preview need the next state. The first of them computes it.
pub struct Draft<'a> {
    pub state: Arc<NetworkState>,
    pub operation: &'a Operation,
    /// What the leader commits before the operation: the secret for the first encrypted network.
    pub(super) first: Option<Operation>,
    pub(super) next: OnceLock<Result<NetworkState, Refusal>>,
}

impl<'a> Draft<'a> {
    /// For an operation whose result is known.
    pub fn tried(
        state: Arc<NetworkState>,
        operation: &'a Operation,
        next: Result<NetworkState, Refusal>,
    ) -> Self {
        Self { state, operation, first: None, next: next.into() }
    }

    /// # Errors
    /// The state refuses the operation. A check leaves it to the log to report that.
    pub fn next(&self) -> Result<&NetworkState, &Refusal> {
        let next = self.next.get_or_init(|| match &self.first {
            Some(first) => run_blocking(|| self.state.after(first)?.after(self.operation)),
            None => run_blocking(|| self.state.after(self.operation)),
        });
        next.as_ref()
    }
}
