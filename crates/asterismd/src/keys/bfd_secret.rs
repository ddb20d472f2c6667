//! Creates the secret from which the BFD addresses of all networks are derived.

use asterism_model::{BfdSecret, FeatureLevel, NetworkState, Operation};

/// The operation that adds it, if the state may have one and has none.
pub fn missing(state: &NetworkState) -> Option<Operation> {
    let is_missing = state.level() >= FeatureLevel::SECRET_BFD && state.bfd_secret().is_none();
    is_missing.then(|| Operation::SetBfdSecret { secret: BfdSecret(rand::random()) })
}
