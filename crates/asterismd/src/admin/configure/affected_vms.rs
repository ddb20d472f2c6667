//! Finds the VMs that a change of the configuration affects.

use std::collections::BTreeSet;

use asterism_api::v1;
use asterism_model::{Listing, config::Scope};
use asterism_raft::View;

use crate::admin::read::Reader;

pub(super) struct AffectedVms<'a> {
    reader: &'a Reader,
    view: &'a View,
    /// Read at the first use, since most changes affect no VM.
    running: Option<v1::ListVmsResponse>,
}

impl<'a> AffectedVms<'a> {
    pub fn new(reader: &'a Reader, view: &'a View) -> Self {
        Self { reader, view, running: None }
    }

    pub fn list(&mut self, scope: &Scope) -> Vec<String> {
        let Self { reader, view, running } = self;
        let running =
            running.get_or_insert_with(|| reader.vms(view, &Default::default()).unwrap_or_default());
        let interfaces = running.interfaces.iter();
        let names: BTreeSet<String> = match scope {
            Scope::Host(host) => {
                let host = host.to_string();
                interfaces.filter(|it| it.host == host).map(name).collect()
            }
            Scope::Network { network, pool } => {
                let is_in_pool = |place: &str| {
                    pool.as_ref().is_none_or(|pool| place.split('/').next() == Some(pool.as_str()))
                };
                let running = interfaces.filter(|it| it.network == network.as_str() && is_in_pool(&it.host));
                // XCP-ng pools also report halted VMs.
                let query = v1::ListNetworksRequest { network: Some(network.to_string()), consistency: 0 };
                let networks = reader.networks(view, &query).unwrap_or_default().networks;
                let reported = networks.into_iter().flat_map(|it| it.vms).filter(|vm| is_in_pool(&vm.pool));
                running.map(name).chain(reported.map(|vm| vm.name)).collect()
            }
        };
        names.into_iter().collect()
    }

    /// Says why the lists may be incomplete.
    pub fn warning(self) -> Option<String> {
        let silent: Listing<String> = self.running?.silent_hosts.into_iter().collect();
        (!silent.is_empty()).then(|| format!("VMs on hosts that do not answer are not listed: {silent}"))
    }
}

fn name(interface: &v1::VmInterface) -> String {
    let v1::VmInterface { name, port, host, .. } = interface;
    if name.is_empty() { format!("{port} on {host}") } else { name.clone() }
}
