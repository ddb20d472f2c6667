//! What a change leaves undone: exported networks that do not return, and ways in that stay open.

use asterism_api::ApiError;
use asterism_model::{
    Listing, NetworkState,
    config::{ConfigError, Configuration, Resource},
};
use asterism_planner::{LaneStatus, unseen::still_open};

use super::{Index, Reader, require_leading};

impl Reader {
    /// Warns of each network in `wanted` that is not the exported one in `next`.
    ///
    /// # Errors
    /// Another network has taken its name, and the VMs of the exported one would stay disconnected.
    pub fn check_export(
        &self,
        state: &NetworkState,
        next: &NetworkState,
        wanted: &Configuration,
    ) -> Result<Vec<String>, ApiError> {
        let mut replaced = wanted.identity.as_ref().map(|it| it.replaced_in(next)).unwrap_or_default();
        replaced.retain(|(name, _)| wanted.networks.iter().any(|it| it.name == **name));
        if replaced.is_empty() {
            return Ok(Vec::new());
        }
        let shown = self.view.borrow().clone();
        let (index, mut warnings) = (Index::of(state, require_leading(&shown)?), Vec::new());
        for (name, id) in replaced {
            let resource = Resource::Network(name.clone());
            let vms = Listing::from_iter(index.in_pools(id, |_| true).vms);
            if !vms.is_empty() && !next.networks().contains_key(&id) && state.network_named(name).is_some() {
                let problem = format!(
                    "another network has this name now, so the exported one can't be restored for its VMs ({vms}); \
                     run `asterctl network rename {name} NAME` and apply again, or keep the new one with a fresh \
                     `asterctl export --only identity`"
                );
                return Err(ConfigError::invalid(&resource, "name", problem).into());
            }
            warnings.push(format!(
                "{resource}: this is not the exported network, and has other bridges; if that is intended, refresh \
                 the ids with `asterctl export --only identity`"
            ));
        }
        Ok(warnings)
    }
}

/// Warns of what is still open at hosts that the change forgets. Nothing closes it afterwards.
pub(super) fn left_open(state: &NetworkState, next: &NetworkState, lanes: &[LaneStatus]) -> Option<String> {
    let is_forgotten = |host| !next.hosts().contains_key(&host);
    let mut open = still_open(state, lanes, |it| it.hosts.iter().copied().any(is_forgotten));
    open.iter_mut().for_each(|it| it.hosts.retain(|host| is_forgotten(*host)));
    let open = Listing::from_iter(open.iter().filter(|it| !it.hosts.is_empty()).map(|it| it.sentence(state)));
    (!open.is_empty())
        .then(|| format!("keep forgotten hosts powered off, since nothing will close this: {open}"))
}
