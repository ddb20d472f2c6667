//! Checks a request against what hosts and pools show. The model has checked it against the state.

use asterism_model::{
    Gateway, HostId, HostRef, Name, NetworkState, ObservedHost, PrivateNetwork, Refusal, TargetVlan,
    VlanPlace,
};

use super::{Obstacle, examine, locate, mtu_shortfall, place::find_bridge, wanted};
use crate::Evidence;

/// # Errors
/// The host would become the root of a gateway, and lacks its VLAN.
pub fn check_move(
    state: &NetworkState,
    evidence: &Evidence,
    name: &Name,
    to: &HostRef,
) -> Result<(), Refusal> {
    let obstacle = state.network_named(name).zip(state.host_named(to)).and_then(|(network, host)| {
        examine(network.id, network.gateway.as_ref().filter(|it| it.pool == to.pool)?, host, evidence)?.err()
    });
    let Some(obstacle) = obstacle else { return Ok(()) };
    Err(Refusal::GatewayImpossible {
        network: name.clone(),
        why: format!("{to} can't be the root: {obstacle}"),
    })
}

/// Decides about new gateways.
pub struct Admission<'a> {
    /// The state with these gateways.
    pub state: &'a NetworkState,
    pub evidence: &'a Evidence,
    /// The tag of a gateway's bridge, if an XCP-ng pool reports it. Hosts lack that bridge while it is
    /// unused.
    pub tag_in_pool: &'a dyn Fn(&Gateway) -> Option<u16>,
}

impl Admission<'_> {
    /// Returns a warning, if there is one. Hosts that do not answer now are checked before they get a patch.
    ///
    /// # Errors
    /// No host can join the VLAN, or guests might reach a host or another network.
    pub fn check(&self, network: &PrivateNetwork) -> Result<Option<String>, Refusal> {
        let refusal = |why| Refusal::GatewayImpossible { network: network.name.clone(), why };
        let warning = self.check_hosts(network).map_err(refusal)?;
        let mut others = self.state.networks().values().filter(|other| other.id != network.id);
        others.try_for_each(|other| self.check_separate(network, other)).map_err(refusal)?;
        Ok(warning)
    }

    fn check_hosts(&self, network: &PrivateNetwork) -> Result<Option<String>, String> {
        let (mut is_possible, mut refusal, mut warning) = (false, None, None);
        for (host, wanted, rows) in self.answering(network) {
            let why = |obstacle| format!("{}: {obstacle}", self.state.host_label(host));
            match locate(&wanted, rows) {
                Ok(vlan) => {
                    (is_possible, warning) = (true, warning.or_else(|| mtu_shortfall(network, &vlan)))
                }
                // An XCP-ng host gets the bridge when its PIF is plugged.
                Err(Obstacle::NoBridge { .. }) if wanted.addressed.is_some() => is_possible = true,
                Err(it @ (Obstacle::UsedByHost { .. } | Obstacle::OtherTag { .. })) => return Err(why(it)),
                Err(it) => refusal = refusal.or_else(|| Some(why(it))),
            }
        }
        refusal.filter(|_| !is_possible).map_or(Ok(warning.map(|parts| parts.join("; "))), Err)
    }

    /// Two gateways to one VLAN would join their networks, so an unknown VLAN is refused too.
    fn check_separate(&self, network: &PrivateNetwork, other: &PrivateNetwork) -> Result<(), String> {
        let (Some(ours), Some(theirs)) = (&network.gateway, &other.gateway) else { return Ok(()) };
        let unknown = |gateway: &Gateway| {
            format!(
                "no host shows {gateway} now, so network `{}` may use the same VLAN; try again when a host of \
                 that pool answers",
                other.name
            )
        };
        let tag = |network, gateway: &Gateway| {
            let shown = || self.places(network).next().map(|(_, place)| place.tag);
            gateway
                .vlan
                .or_else(shown)
                .or_else(|| (self.tag_in_pool)(gateway))
                .ok_or_else(|| unknown(gateway))
        };
        let is_same = match [tag(network, ours)?, tag(other, theirs)?] {
            [0, 0] => self.places(network).any(|place| self.places(other).any(|it| it == place)),
            [ours, theirs] => ours == theirs,
        };
        match is_same {
            true => Err(format!("network `{}` uses this VLAN under another name", other.name)),
            false => Ok(()),
        }
    }

    fn places(&self, network: &PrivateNetwork) -> impl Iterator<Item = (HostId, VlanPlace)> {
        self.answering(network)
            .filter_map(|(host, wanted, rows)| Some((host, find_bridge(&wanted, rows).ok()?.1)))
    }

    /// The hosts of the gateway's pool whose rows are known.
    fn answering(
        &self,
        network: &PrivateNetwork,
    ) -> impl Iterator<Item = (HostId, TargetVlan, &ObservedHost)> {
        self.state.gateway_of(network).into_iter().flat_map(move |(pool, gateway)| {
            self.state.hosts_of(pool).filter_map(move |host| {
                let rows: &ObservedHost = self.evidence.pictures.get(&host.id)?;
                Some((host.id, wanted(network.id, gateway, host), rows))
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::{NetworkId, RowUuid, SiteBridge, SiteInterface};
    use asterism_testkit::host::empty;

    use super::*;
    use crate::{Picture, testing::state};

    /// The refusal of the second gateway, or `ok`. Only the host of pool `p` answers.
    fn verdict(first: &str, second: &str, tag_in_pool: Option<u16>) -> String {
        let state = state(&format!(
            "level 4
            pool p
            pool q
            host p/a 10.0.0.1
            host q/b 10.0.0.2
            network blue p q gateway={first}
            network red p q gateway={second}"
        ));
        let interface = |name: &str, tag| SiteInterface { name: name.into(), tag, ..Default::default() };
        let (nics, internals) =
            (vec![interface("eth1", 0)], vec![interface("office", 7), interface("native", 0)]);
        let site = SiteBridge { name: "br1".into(), nics, internals, ..Default::default() };
        let rows = ObservedHost { site_bridges: [(RowUuid(9), site)].into(), ..empty() };
        let evidence =
            Evidence { pictures: [(HostId(1), Picture::from(rows).into())].into(), ..Default::default() };
        let admission = Admission { state: &state, evidence: &evidence, tag_in_pool: &|_| tag_in_pool };
        admission.check(&state.networks()[&NetworkId(2)]).map_or_else(|it| it.to_string(), |_| "ok".into())
    }

    #[test]
    fn a_second_gateway_needs_a_vlan_that_is_known_to_be_another() {
        for (first, second, tag_in_pool, expected) in [
            ("p:office", "p:br1:7", None, "another name"),
            ("p:office", "q:br1:7", None, "another name"),
            ("p:native", "p:br1", None, "another name"),
            ("q:xapi3", "p:office", Some(7), "another name"),
            ("q:xapi3", "p:br1:7", None, "no host shows xapi3 in pool q"),
            ("p:br1:7", "q:xapi3", None, "no host shows xapi3 in pool q"),
            ("q:xapi3", "p:office", Some(8), "ok"),
            ("q:br1:7", "q:br1:8", None, "ok"),
            ("p:office", "p:br1", None, "ok"),
        ] {
            let found = verdict(first, second, tag_in_pool);
            assert!(found.contains(expected), "{first} and {second}: {found}");
        }
    }
}
