//! Refuses to move a star-center to a host that the planner would not keep.

use asterism_api::{ApiError, FieldError};
use asterism_model::Operation;
use asterism_planner::gateway;

use super::Writer;

impl Writer {
    pub fn check_move(&self, operation: &Operation) -> Result<(), ApiError> {
        let (state, shown) = (self.consensus.state(), self.view.borrow().clone());
        let (Operation::MoveCenter { network, host }, Some(leading)) = (operation, &shown.leading) else {
            return Ok(());
        };
        gateway::check_move(&state, &leading.evidence, network, host)?;
        let owner = state.network_named(network).and_then(|it| state.tunnel_owner(it.id));
        let health = owner
            .zip(state.host_named(host))
            .map(|(owner, it)| leading.evidence.measured.health(&state, owner, it));
        let Some(health) = health.filter(|it| it.is_sick()) else { return Ok(()) };
        let why =
            format!("{host} is {health}; expected a host that `asterctl explain {network}` lists as able");
        Err(FieldError::new("host", why).into())
    }
}
