//! Numbers the pictures of a host and shows the latest.

use std::sync::Arc;

use asterism_model::{ObservedHost, chain};
use tokio::sync::watch;

use crate::host_session::{SessionError, SessionState, WaitingFor};

/// The one writer of a session's state. Numbers go up over all sessions with the host.
#[derive(Debug)]
pub(crate) struct Pictures {
    state: watch::Sender<SessionState>,
    next: u64,
    pub callback: watch::Receiver<Option<String>>,
}

impl Pictures {
    pub(crate) fn new(state: watch::Sender<SessionState>, callback: watch::Receiver<Option<String>>) -> Self {
        Self { state, next: 1, callback }
    }

    pub(crate) fn connecting(&self, attempt: u32, last_error: Option<Arc<SessionError>>) {
        self.state.send_replace(SessionState::Connecting { attempt, last_error });
    }

    pub(crate) fn waiting(&self, what: WaitingFor) {
        self.state.send_replace(SessionState::Waiting(what));
    }

    /// Publishes a picture under the next number, unless it equals the current one.
    pub(crate) fn show(&mut self, mut picture: ObservedHost) {
        picture.callback.clone_from(&self.callback.borrow_and_update());
        if let Some(shown) = self.state.borrow().picture() {
            picture.picture = shown.picture;
            picture.share(shown);
            if picture == **shown {
                return;
            }
        }
        picture.picture = self.next;
        self.next += 1;
        self.state.send_replace(SessionState::Connected { picture: Arc::new(picture) });
    }

    /// The number of the current picture, or else of the next one.
    pub(crate) fn current(&self) -> u64 {
        self.state.borrow().picture().map_or(self.next, |picture| picture.picture)
    }

    /// The number that the next picture will have.
    pub(crate) fn next(&self) -> u64 {
        self.next
    }

    /// Explains why the host accepts no request.
    pub(crate) fn why_none(&self) -> String {
        match &*self.state.borrow() {
            SessionState::Connecting { attempt, last_error: None } => {
                format!("not connected (attempt {attempt})")
            }
            SessionState::Connecting { attempt, last_error: Some(error) } => {
                format!("not connected (attempt {attempt}): {}", chain(error))
            }
            SessionState::Waiting(WaitingFor::RootRow) => {
                "its database is not initialised: run `ovs-vsctl init` there".to_owned()
            }
            SessionState::Waiting(WaitingFor::LateAnswer) => {
                "an earlier change has no answer yet and may still be applied".to_owned()
            }
            SessionState::Waiting(WaitingFor::Admission) => "it has not been read yet".to_owned(),
            SessionState::Connected { .. } => "busy".to_owned(),
        }
    }
}
