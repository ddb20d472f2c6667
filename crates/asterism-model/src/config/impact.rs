//! How a change of the configuration affects VMs. The leader adds which VMs these are.

use super::{Configuration, HostConfig, NetworkConfig, Resource};
use crate::{HostRef, Name};

const REBUILT: &str = "traffic pauses while tunnels are rebuilt";

/// One effect on a group of VMs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Impact {
    pub scope: Scope,
    pub text: String,
    /// Whether the VMs lose their connection permanently.
    pub disconnects: bool,
}

/// A group of VMs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// The VMs on a network, in one pool or in all.
    Network {
        network: Name,
        pool: Option<Name>,
    },
    Host(HostRef),
}

pub(super) fn impacts(before: &Configuration, after: &Configuration, resource: &Resource) -> Vec<Impact> {
    match resource {
        Resource::Network(name) => {
            let [old, new] = [before, after].map(|all| all.networks.iter().find(|it| it.name == *name));
            old.map(|old| of_network(old, new)).unwrap_or_default()
        }
        Resource::Host(name) => {
            let [old, new] = [before, after].map(|all| all.hosts.iter().find(|it| it.name == *name));
            old.and_then(|old| of_host(old, new)).into_iter().collect()
        }
        // A pool can only be removed when no network spans it.
        Resource::Cluster | Resource::Settings | Resource::Pool(_) => Vec::new(),
    }
}

fn of_network(old: &NetworkConfig, new: Option<&NetworkConfig>) -> Vec<Impact> {
    let impact = |pool: Option<&Name>, text: &str, disconnects| Impact {
        scope: Scope::Network { network: old.name.clone(), pool: pool.cloned() },
        text: pool.map_or_else(|| text.to_owned(), |pool| format!("in pool {pool}, {text}")),
        disconnects,
    };
    let lost = |pool| impact(pool, "VMs lose this network", true);
    let Some(new) = new else { return vec![lost(None)] };
    let mut impacts = Vec::new();
    for (pool, attachment) in &old.pools {
        match new.pools.get(pool) {
            None => impacts.push(lost(Some(pool))),
            Some(new) if new.transport != attachment.transport => {
                impacts.push(impact(Some(pool), REBUILT, false))
            }
            Some(_) => {}
        }
    }
    if let Some(mtu) = new.mtu.filter(|_| new.mtu < old.mtu) {
        impacts.push(impact(None, &format!("VMs need an MTU of at most {mtu}"), false));
    }
    if old.shape != new.shape {
        impacts.push(impact(None, "traffic pauses briefly twice during the conversion", false));
    }
    if old.is_encrypted && !new.is_encrypted {
        impacts.push(impact(None, "traffic is no longer encrypted", false));
    } else if new.is_encrypted && (!old.is_encrypted || old.authentication != new.authentication) {
        let text = "traffic pauses until IPsec is up, and hosts that can't encrypt leave the network";
        impacts.push(impact(None, text, false));
    }
    impacts
}

fn of_host(old: &HostConfig, new: Option<&HostConfig>) -> Option<Impact> {
    let scope = Scope::Host(old.name.clone());
    let Some(new) = new else {
        return Some(Impact {
            scope,
            text: "VMs on this host lose their networks".into(),
            disconnects: true,
        });
    };
    let mut kept = old.transports.iter().filter_map(|(name, old)| Some((old, new.transports.get(name)?)));
    let has_new_address = kept.any(|(old, new)| old.address != new.address);
    has_new_address.then(|| Impact { scope, text: REBUILT.into(), disconnects: false })
}
