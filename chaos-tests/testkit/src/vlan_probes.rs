//! BFD through the site's switches. Both virtual worlds use this model, and decide when a switch notices a
//! change. Two ends match by tag and MAC addresses, as on the wire.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{BfdState, ObservedHost, RowUuid, vlan_probe::ObservedProbe};

/// The sessions of one switch that are up or have been, by the port of the session end.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProbeStates(BTreeMap<RowUuid, BfdState>);

/// The packets in the site's switches: tag, source and destination.
pub struct Packets<'a>(BTreeSet<(u16, &'a str, &'a str)>);

impl<'a> Packets<'a> {
    /// From the hosts that run, and whose switch port forwards.
    pub fn of(hosts: impl Iterator<Item = &'a ObservedHost>) -> Self {
        Self(hosts.flat_map(|rows| rows.vlan_probes.iter().filter_map(|probe| packet(rows, probe))).collect())
    }
}

impl ProbeStates {
    /// The states once the switch has noticed these packets.
    pub fn next(&self, rows: &ObservedHost, packets: &Packets<'_>) -> Self {
        let passes =
            |(tag, own, far)| [(tag, own, far), (tag, far, own)].iter().all(|it| packets.0.contains(it));
        let states = rows.vlan_probes.iter().filter_map(|probe| {
            let port = probe.ends[1].as_ref()?.port;
            match packet(rows, probe).is_some_and(passes) {
                true => Some((port, BfdState::Up)),
                false => self.0.contains_key(&port).then_some((port, BfdState::Down)),
            }
        });
        Self(states.collect())
    }

    pub fn report(&self, picture: &mut ObservedHost) {
        for probe in &mut picture.vlan_probes {
            let state = probe.ends[1].as_ref().and_then(|end| self.0.get(&end.port));
            probe.state = state.copied().unwrap_or(BfdState::Unknown);
        }
    }
}

fn packet<'a>(rows: &ObservedHost, probe: &'a ObservedProbe) -> Option<(u16, &'a str, &'a str)> {
    let (place, session) = (probe.place.as_ref()?, probe.session.as_ref()?);
    rows.site_bridges.get(&place.bridge).filter(|site| site.has_link(place.tag))?;
    Some((place.tag, session.get("bfd_local_src_mac")?, session.get("bfd_local_dst_mac")?))
}
