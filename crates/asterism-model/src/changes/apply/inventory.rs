//! Updates a pool's hosts from its XAPI inventory.
//!
//! An inventory is never refused for its content. Unusable data, such as another host's address, is left out
//! and reported in an event. An unlisted host stays, since the pool's database may be outdated; the leader
//! removes it once its switch is silent or clean.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, SocketAddr},
};

use super::{
    ApplyResult,
    host::{MAX_HOSTS, TRANSPORT_MTU, is_own_unicast},
};
use crate::{
    base::{
        endpoint::{OVSDB_PORT, OvsdbEndpoint},
        id::{HostId, PoolId, XapiUuid},
        name::{Name, TransportName},
        short_ids::MAX_ID,
    },
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        networks::encryption::Guard,
        pools::{
            inventory::{HostInventory, PoolInventory, XapiHost},
            pool::{Datapath, Host, Standing, Transport, Uplinks},
            xapi::{CertificateFingerprint, Management, XapiTrust},
        },
        records::event::{EventKind, HostReport},
        requests::{command::Effect, refusal::Refusal},
    },
};

impl NetworkState {
    pub(super) fn record_inventory(
        &mut self,
        id: PoolId,
        epoch: u64,
        inventory: &PoolInventory,
    ) -> ApplyResult {
        self.require_epoch(epoch)?;
        // The pool may have been removed since the leader read it.
        let Some(pool) = self.pools.get_mut(&id) else { return Ok(Effect::Done) };
        let Management::Xapi(xapi) = &mut pool.management else {
            return Err(Refusal::PoolIsStatic { pool: pool.name.clone() });
        };
        if xapi.uuid != inventory.uuid {
            let (pool, uuid) = (pool.name.clone(), inventory.uuid.to_string());
            return Err(Refusal::OtherPoolsInventory { pool, uuid });
        }
        if xapi.is_leaving || xapi.inventory.as_ref() == Some(inventory) {
            return Ok(Effect::Done);
        }
        xapi.inventory = Some(inventory.clone());
        update_fingerprints(&mut xapi.access.trust, inventory);
        self.raise_revision();
        let known: BTreeMap<XapiUuid, HostId> =
            self.hosts_of(id).filter_map(|host| Some((host.xapi.as_ref()?.uuid, host.id))).collect();
        for (uuid, host) in &known {
            if !inventory.hosts.contains_key(uuid) {
                self.mark_unlisted(*host);
            }
        }
        for (uuid, seen) in &inventory.hosts {
            match known.get(uuid) {
                Some(host) => self.update_listed_host(*host, seen),
                None => self.add_listed_host(id, *uuid, seen),
            }
        }
        Ok(Effect::Done)
    }

    /// Marks a host that its pool no longer lists.
    fn mark_unlisted(&mut self, id: HostId) {
        let Some(mut host) = self.hosts.get(&id).cloned() else { return };
        let Some(xapi) = host.xapi.as_mut().filter(|xapi| xapi.is_listed) else { return };
        xapi.is_listed = false;
        self.record_host_report(&host, HostReport::Unlisted);
        self.store_host(host);
    }

    /// Adds a host that its pool lists for the first time, or records why it is left out.
    fn add_listed_host(&mut self, pool: PoolId, uuid: XapiUuid, seen: &HostInventory) {
        let name = self.free_name(pool, &seen.name, None);
        let ovsdb = ovsdb_endpoint(seen.address);
        let why = if self.hosts.len() >= MAX_HOSTS {
            Some(format!("no more than {MAX_HOSTS} hosts are supported"))
        } else if self.last_host >= MAX_ID {
            Some("the last host number is used up".into())
        } else {
            self.endpoint_conflict(&ovsdb, None)
        };
        if let Some(why) = why {
            let pool = self.pool_name(pool);
            self.record_event(EventKind::HostReported { pool, host: name, report: HostReport::LeftOut(why) });
            return;
        }
        self.last_host += 1;
        let id = HostId(self.last_host);
        self.record_event(EventKind::HostAdded { pool: self.pool_name(pool), host: name.clone() });
        let mut host = Host {
            id,
            pool,
            name,
            ovsdb,
            datapath: Datapath::System,
            transports: BTreeMap::new(),
            standing: Standing::Enabled,
            was_drained: false,
            lacks_protected_ports: false,
            uplinks: Uplinks::default(),
            guard: Guard::default(),
            certificate: None,
            xapi: Some(XapiHost {
                uuid,
                is_enabled: seen.is_enabled,
                is_live: seen.is_live,
                is_listed: true,
                fingerprint: seen.fingerprint,
            }),
            revision: self.revision,
            min_bfd_ms: 0,
        };
        host.transports = self.usable_transports(&host, seen);
        self.hosts.insert(id, host);
    }

    /// Updates a known host from its pool's inventory, with an event for each change of its status or
    /// addresses.
    fn update_listed_host(&mut self, id: HostId, seen: &HostInventory) {
        let Some(before) = self.hosts.get(&id).cloned() else { return };
        let Some(xapi) = &before.xapi else { return };
        let mut host = Host {
            name: self.listed_name(&before, xapi.uuid, &seen.name),
            transports: self.usable_transports(&before, seen),
            ..before.clone()
        };
        if host.name != before.name && self.level >= FeatureLevel::STEADY_NAMES {
            let (pool, to) = (self.pool_name(host.pool), host.name.clone());
            self.record_event(EventKind::HostRenamed { pool, host: before.name.clone(), to });
        }
        let ovsdb = ovsdb_endpoint(seen.address);
        match self.endpoint_conflict(&ovsdb, Some(id)) {
            None => host.ovsdb = ovsdb,
            Some(why) => self.record_host_report(&host, HostReport::LeftOut(why)),
        }
        let now = XapiHost {
            uuid: xapi.uuid,
            is_enabled: seen.is_enabled,
            is_live: seen.is_live,
            is_listed: true,
            fingerprint: seen.fingerprint.or(xapi.fingerprint),
        };
        let turned = |was: bool, is: bool, yes, no| (was != is).then_some(if is { yes } else { no });
        let is_readdressed = host.ovsdb != before.ovsdb || host.transports != before.transports;
        let reports = [
            turned(xapi.is_listed, true, HostReport::Listed, HostReport::Unlisted),
            turned(xapi.is_live, now.is_live, HostReport::Live, HostReport::Dead),
            turned(xapi.is_enabled, now.is_enabled, HostReport::Enabled, HostReport::Disabled),
            is_readdressed.then_some(HostReport::Readdressed),
        ];
        host.xapi = Some(now);
        for report in reports.into_iter().flatten() {
            self.record_host_report(&host, report);
        }
        if host != before {
            self.store_host(host);
        }
    }

    /// The name of a known host that its pool lists as `listed`. An inventory adds a uuid to each of several
    /// equal labels, so that difference comes from the label of another host.
    fn listed_name(&self, host: &Host, uuid: XapiUuid, listed: &Name) -> Name {
        let has_same_label = host.name.with_uuid(uuid) == *listed || listed.with_uuid(uuid) == host.name;
        if has_same_label && self.level >= FeatureLevel::STEADY_NAMES {
            return host.name.clone();
        }
        self.free_name(host.pool, listed, Some(host.id))
    }

    /// Stores a changed host with the current revision.
    fn store_host(&mut self, host: Host) {
        let host = Host { revision: self.revision, ..host };
        self.hosts.insert(host.id, host);
    }

    fn record_host_report(&mut self, host: &Host, report: HostReport) {
        let pool = self.pool_name(host.pool);
        self.record_event(EventKind::HostReported { pool, host: host.name.clone(), report });
    }

    /// The wanted name. If another host of the pool has it, the name gets the first free number, as in
    /// `host-2`.
    fn free_name(&self, pool: PoolId, wanted: &Name, own: Option<HostId>) -> Name {
        let others = self.hosts_of(pool).filter(|host| Some(host.id) != own);
        let taken: BTreeSet<&str> = others.map(|host| host.name.as_str()).collect();
        let numbered = (2..).map(|number| wanted.numbered(number));
        let mut candidates = std::iter::once(wanted.clone()).chain(numbered);
        // A pool has fewer hosts than there are numbers.
        candidates.find(|name| !taken.contains(name.as_str())).unwrap_or_else(|| wanted.clone())
    }

    /// Why a host can't have this OVSDB endpoint; `None` if it can.
    fn endpoint_conflict(&self, endpoint: &OvsdbEndpoint, own: Option<HostId>) -> Option<String> {
        if !endpoint.is_reachable() {
            return Some(format!("nobody can answer at {endpoint}"));
        }
        let mut others = self.hosts.values().filter(|host| Some(host.id) != own);
        let other = others.find(|other| other.ovsdb.server() == endpoint.server())?;
        Some(format!("{endpoint} is the endpoint of host {}", self.host_ref(other)))
    }

    /// The transports of a listed host that can carry tunnels. New problems of the other transports are
    /// reported.
    ///
    /// A transport that carries a network of the pool is kept even without an address. A PIF shows none while
    /// it waits for a lease or is reconfigured, and its tunnels can stay as they are in the meantime.
    fn usable_transports(&mut self, host: &Host, seen: &HostInventory) -> BTreeMap<TransportName, Transport> {
        let is_in_use = |name: &TransportName| {
            let mut attachments = self.networks.values().filter_map(|network| network.pools.get(&host.pool));
            attachments.any(|attachment| attachment.transport == *name)
        };
        let kept = host.transports.iter().filter(|(name, _)| !seen.transports.contains_key(*name));
        let kept = kept.filter(|(name, _)| is_in_use(name));
        let mut usable: BTreeMap<_, _> = kept.map(|(name, transport)| (name.clone(), *transport)).collect();
        for (name, transport) in &seen.transports {
            match self.transport_conflict(host.id, name, *transport) {
                None => drop(usable.insert(name.clone(), *transport)),
                Some(why) if host.transports.is_empty() || host.transports.contains_key(name) => {
                    self.record_host_report(host, HostReport::LeftOut(format!("transport {name}: {why}")));
                }
                Some(_) => {}
            }
        }
        usable
    }

    /// Why a host can't use this transport; `None` if it can.
    fn transport_conflict(&self, own: HostId, name: &TransportName, transport: Transport) -> Option<String> {
        let Transport { address, mtu, .. } = transport;
        let (min, max) = TRANSPORT_MTU;
        if !is_own_unicast(address) {
            return Some(format!("{address} can't carry tunnels"));
        }
        if !(min..=max).contains(&mtu) {
            return Some(format!("MTU {mtu} is not {min} to {max} bytes"));
        }
        let mut others = self.hosts.values().filter(|host| host.id != own);
        let taken = |host: &&Host| {
            host.transports.get(name).is_some_and(|theirs| theirs.conflicting_address(&transport).is_some())
        };
        let other = others.find(taken)?;
        Some(format!("{address} is the address of host {}", self.host_ref(other)))
    }
}

/// Where a host's OVSDB listens once an SDN controller was introduced to its pool.
fn ovsdb_endpoint(address: IpAddr) -> OvsdbEndpoint {
    OvsdbEndpoint::Ssl(SocketAddr::new(address, OVSDB_PORT))
}

/// Updates the trusted fingerprints, if the pool is verified by individual certificates. The pool reports the
/// certificates of its hosts, and these are added. Once it reports all of them, no others are trusted.
fn update_fingerprints(trust: &mut XapiTrust, inventory: &PoolInventory) {
    let XapiTrust::Fingerprints(known) = trust else { return };
    let reported: BTreeSet<CertificateFingerprint> =
        inventory.hosts.values().filter_map(|host| host.fingerprint).collect();
    let reports_all = inventory.hosts.values().all(|host| host.fingerprint.is_some());
    if reports_all && !reported.is_empty() {
        *known = reported;
    } else {
        known.extend(reported);
    }
}
