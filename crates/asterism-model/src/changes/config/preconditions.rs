//! Checks that the configuration is still the one that a writer has seen.

use std::collections::BTreeMap;

use super::{Precondition, Resource};
use crate::state::{NetworkState, requests::refusal::Refusal};

impl NetworkState {
    /// Checks that each resource is absent, exists, or has the version that its precondition names.
    ///
    /// # Errors
    /// A precondition does not hold.
    pub fn check_preconditions(
        &self,
        preconditions: &BTreeMap<Resource, Precondition>,
    ) -> Result<(), Refusal> {
        for (resource, precondition) in preconditions {
            let found = self.version_of(resource);
            let holds = match precondition {
                Precondition::Absent => found.is_none(),
                Precondition::Exists => found.is_some(),
                Precondition::Version(version) => found.as_ref() == Some(version),
            };
            if !holds {
                return Err(Refusal::ConfigurationChanged { resource: resource.clone() });
            }
        }
        Ok(())
    }
}
