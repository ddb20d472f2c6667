//! Lists the VMs that are about to lose a network, and asks for confirmation.

use anyhow::Result;
use asterism_api::{Client, v1};
use asterism_model::Name;
use clap::Args;

use crate::{
    confirm::confirm,
    view::pool_vm::{PoolVmView, listed},
};

/// Options of commands that disconnect VMs from a network.
#[derive(Debug, Clone, Args)]
pub struct ConfirmArgs {
    /// Don't ask for confirmation if VMs have interfaces on the network
    #[arg(long)]
    yes: bool,
}

/// Reads the network from the leader. Any error gives `None`: the change that follows reports it better.
pub async fn look_at(client: &mut Client, network: &Name) -> Option<v1::Network> {
    let request = v1::ListNetworksRequest { network: Some(network.to_string()), ..Default::default() };
    client.call(request).await.ok()?.networks.pop()
}

impl ConfirmArgs {
    /// Lists the VMs on the network in the selected pools, and asks `question` if there are any.
    ///
    /// # Errors
    /// The answer is no.
    pub fn confirm(
        &self,
        network: &v1::Network,
        is_concerned: impl Fn(&str) -> bool,
        question: &str,
    ) -> Result<()> {
        match consequence(network, is_concerned) {
            Some(consequence) => confirm(self.yes, &consequence, question),
            None => Ok(()),
        }
    }
}

fn consequence(network: &v1::Network, is_concerned: impl Fn(&str) -> bool) -> Option<String> {
    let vms = network.vms.iter().filter(|vm| is_concerned(&vm.pool)).cloned().map(PoolVmView::from);
    let vms: Vec<PoolVmView> = vms.collect();
    let silent = network.silent_pools.iter().filter(|pool| is_concerned(pool));
    let silent: Vec<&str> = silent.map(String::as_str).collect();
    let mut warnings = Vec::new();
    if !vms.is_empty() {
        warnings.push(format!(
            "VMs have interfaces on network {}: {}; the interfaces stay, but no longer reach VMs on other hosts",
            network.name,
            listed(&vms)
        ));
    }
    if !silent.is_empty() {
        let pools = if silent.len() == 1 { "pool" } else { "pools" };
        warnings.push(format!(
            "the XAPI of {pools} {} does not answer, so VMs there may have interfaces on network {}",
            silent.join(", "),
            network.name
        ));
    }
    (!warnings.is_empty()).then(|| warnings.join("; "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn vms_are_named_that_lose_the_network() {
        let vm = |pool: &str, name: &str, is_plugged| v1::PoolVm {
            pool: pool.into(),
            name: name.into(),
            kind: v1::pool_vm::Kind::Vm.into(),
            is_plugged,
            ..Default::default()
        };
        let network = v1::Network {
            name: "blue".into(),
            vms: vec![vm("a", "web", true), vm("a", "db", false), vm("b", "mail", true)],
            silent_pools: vec!["c".into()],
            ..Default::default()
        };
        assert_eq!(
            consequence(&network, |pool| pool == "a").unwrap(),
            "VMs have interfaces on network blue: web, db (unplugged) in pool a; the interfaces stay, but no longer \
            reach VMs on other hosts"
        );
        assert!(consequence(&network, |pool| pool == "c").unwrap().contains("pool c does not answer"));
        assert_eq!(consequence(&network, |pool| pool == "d"), None);
    }
}
