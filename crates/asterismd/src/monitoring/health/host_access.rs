//! The check that only the present controllers control the hosts.

use asterism_api::v1;
use asterism_model::Listing;

use super::{Harm, Kind, Object, Symptom};

const MANUAL: &str = "CERTIFICATES: Replace the hosts' CA";

/// One alarm lasts from the cause until each host refuses the old key.
pub(super) fn examine(cluster: &v1::ClusterStatus) -> Option<Symptom> {
    let leader = cluster.controllers.iter().find(|controller| Some(controller.node) == cluster.leader)?;
    let v1::HostAccess { shares_ca, removed, trusting, trusting_count } =
        leader.reachable()?.host_access.as_ref()?;
    let replace = "run `asterctl pki replace-host-ca`".to_owned();
    let (what, remedy) = if !removed.is_empty() {
        (format!("hosts still obey the key of removed controllers: {}", Listing::from_iter(removed)), replace)
    } else if let Some(first) = trusting.first() {
        let more = match *trusting_count as usize - trusting.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let what = format!("hosts may still obey keys of the replaced CA: {}{more}", trusting.join(", "));
        let prepare = format!("asterctl host prepare {first} --address IP --replace-ca");
        (what, format!("on a plain host, run the script of `{prepare}`; XCP-ng pools follow by themselves"))
    } else if *shares_ca {
        ("hosts obey every certificate of the cluster's CA, also a viewer's".to_owned(), replace)
    } else {
        return None;
    };
    Some(
        Symptom::new(Kind::HostsObeyOthers, Object::Cluster, Harm::Risk, what)
            .remedy(format!("{remedy}; {MANUAL}")),
    )
}
