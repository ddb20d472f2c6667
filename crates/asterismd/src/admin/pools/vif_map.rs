//! The map of interfaces for migrating a VM to another pool.

use asterism_api::{ApiError, FieldError, v1};
use asterism_model::{NetworkState, PoolNetworkKey, PrivateNetwork};
use asterism_xapi::vif_map::{
    MigratingVif, MigratingVm, NoDestination, PoolNetwork, find_vms, list_networks,
};

use super::XapiPools;
use crate::pools::api_error;

impl XapiPools {
    pub async fn vif_map(&self, request: v1::MapVifsRequest) -> Result<v1::VifMap, ApiError> {
        let target = self.stored_config(&request.to).await?;
        let view = self.consensus.read().await?;
        let (pool, vm) = self.find_vm(&view.state, &request).await?;
        let there = list_networks(&target).await.map_err(|error| api_error(&error))?;
        let vifs = vm.vifs.into_iter().map(|vif| mapped(&view.state, &request.to, vif, &there));
        Ok(v1::VifMap {
            vm: vm.label,
            uuid: vm.uuid.to_string(),
            pool,
            to: request.to.clone(),
            vifs: vifs.collect(),
        })
    }

    /// The VM and its pool: the given pool, or any except the destination.
    async fn find_vm(
        &self,
        state: &NetworkState,
        request: &v1::MapVifsRequest,
    ) -> Result<(String, MigratingVm), ApiError> {
        let others = state.pools().values().filter(|pool| pool.xapi().is_some());
        let others = others.map(|pool| pool.name.to_string()).filter(|pool| *pool != request.to);
        let pools: Vec<String> = match &request.from {
            Some(from) => vec![from.clone()],
            None => others.collect(),
        };
        let (mut found, mut silent) = (Vec::new(), None);
        for pool in &pools {
            match find_vms(&self.stored_config(pool).await?, &request.vm).await {
                Ok(vms) => found.extend(vms.into_iter().map(|vm| (pool.clone(), vm))),
                Err(error) => drop(silent.get_or_insert(api_error(&error))),
            }
        }
        match (found.pop(), found.is_empty(), silent) {
            (Some(only), true, _) => Ok(only),
            (Some((pool, vm)), false, _) => {
                found.push((pool, vm));
                let all: Vec<String> =
                    found.iter().map(|(pool, vm)| format!("{} in pool {pool}", vm.uuid)).collect();
                let problem = format!("several VMs are called `{}`; expected a uuid: ", request.vm);
                Err(FieldError::new("vm", problem + &all.join(", ")).into())
            }
            (None, _, Some(error)) => Err(error),
            (None, _, None) => {
                let problem = format!("no VM `{}` is in these pools: {}", request.vm, pools.join(", "));
                Err(ApiError::NotFound(problem))
            }
        }
    }
}

fn mapped(state: &NetworkState, to: &str, vif: MigratingVif, there: &[PoolNetwork]) -> v1::MappedVif {
    let is_ours = private_network(state, &vif.network);
    // An import may have created the network in a pool that it does not span.
    let chosen = match is_ours.filter(|known| !known.pools.keys().any(|pool| state.pool_label(*pool) == to)) {
        Some(_) => Err(NoDestination::NotSpanned),
        None => vif.network.choose(there),
    };
    let uuid = |network: &PoolNetwork| network.uuid.map(|uuid| uuid.to_string()).unwrap_or_default();
    let problem = match &chosen {
        Ok(_) => String::new(),
        Err(NoDestination::NotSpanned) => not_spanned(state, to, &vif.network),
        Err(NoDestination::Unknown) => {
            format!("pool {to} has no network `{}`: choose one", vif.network.label)
        }
        Err(NoDestination::Several) => {
            format!("pool {to} has several networks `{}`: choose one", vif.network.label)
        }
    };
    v1::MappedVif {
        uuid: vif.uuid.to_string(),
        device: vif.device,
        snapshot: vif.snapshot,
        network: vif.network.label,
        to_network: chosen.as_ref().map(|network| uuid(network)).unwrap_or_default(),
        problem,
    }
}

/// The private network that a pool's network belongs to.
fn private_network<'a>(state: &'a NetworkState, network: &PoolNetwork) -> Option<&'a PrivateNetwork> {
    let key = network.key.as_deref()?.parse::<PoolNetworkKey>().ok()?;
    let is_ours = state.cluster().is_some_and(|cluster| cluster.id == key.cluster);
    state.networks().get(&key.network).filter(|_| is_ours)
}

fn not_spanned(state: &NetworkState, to: &str, network: &PoolNetwork) -> String {
    match private_network(state, network) {
        Some(known) => format!(
            "network {0} does not span pool {to}: `asterctl network update {0} --pool {to}:TRANSPORT`",
            known.name
        ),
        None => format!("`{}` is not a private network of this cluster: choose one", network.label),
    }
}
