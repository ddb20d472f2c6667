//! Hosts join, are enabled and disabled, leave, and are forgotten.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use super::{ApplyResult, exhausted};
use crate::{
    base::{
        endpoint::OvsdbEndpoint,
        id::{HostId, PoolId},
        name::{Name, TransportName},
        short_ids::MAX_ID,
    },
    state::{
        NetworkState,
        cluster::level::FeatureLevel,
        indexed::HostAddress,
        networks::{encryption::Guard, network::PrivateNetwork},
        pools::pool::{Host, Standing, Transport, Uplinks},
        records::event::EventKind,
        requests::{
            command::{Effect, HostRef, HostSpec},
            refusal::{Listing, Refusal},
        },
    },
};

/// The most hosts: four times the largest installation that is measured (`docs/tasks/SIZING.md`).
pub const MAX_HOSTS: usize = 4096;
/// Smallest and largest MTU of a transport in bytes: the minimum of IPv6 (RFC 8200 §5), and the largest
/// length of an IPv4 packet.
pub(crate) const TRANSPORT_MTU: (u16, u16) = (1280, u16::MAX);

impl NetworkState {
    pub(super) fn add_host(&mut self, pool: &Name, spec: &HostSpec) -> ApplyResult {
        let pool_id = self.find_pool(pool)?;
        if self.pools.get(&pool_id).is_some_and(|pool| pool.xapi().is_some()) {
            return Err(Refusal::PoolListsHosts { pool: pool.clone() });
        }
        self.check_not_leaving(pool_id)?;
        let is_kept = |it: &&Host| {
            it.name == spec.name && !it.is_participant() && it.datapath == spec.datapath && self.can_undo()
        };
        let kept = self.hosts_of(pool_id).find(is_kept).cloned();
        if let Some(kept) = kept {
            let HostSpec { ovsdb, transports, .. } = spec.clone();
            let standing = kept.standing_if_kept();
            return self.keep_host(Host { ovsdb, transports, ..kept }, standing);
        }
        self.check_new_host(pool_id, &HostRef { pool: pool.clone(), host: spec.name.clone() }, spec)?;
        if self.hosts.len() >= MAX_HOSTS {
            return Err(Refusal::TooMany { what: "hosts".into(), limit: MAX_HOSTS });
        }
        if self.last_host >= MAX_ID {
            return Err(exhausted("host"));
        }
        let host = Host {
            id: HostId(self.last_host + 1),
            pool: pool_id,
            name: spec.name.clone(),
            ovsdb: spec.ovsdb.clone(),
            datapath: spec.datapath,
            transports: spec.transports.clone(),
            standing: Standing::Enabled,
            was_drained: false,
            lacks_protected_ports: false,
            uplinks: Uplinks::default(),
            guard: Guard::default(),
            certificate: None,
            xapi: None,
            revision: self.revision.saturating_add(1),
            min_bfd_ms: 0,
        };
        self.check_fit_of_newcomer(&host)?;
        self.check_room_in_meshes(&host)?;
        let id = host.id;
        self.last_host = id.0;
        self.raise_revision();
        self.hosts.insert(id, host);
        self.record_event(EventKind::HostAdded { pool: pool.clone(), host: spec.name.clone() });
        Ok(Effect::Host(id))
    }

    /// Checks that a new or changed host can carry all networks of its pool. The other hosts of a network
    /// already match each other, so the host is compared only with one of them, and with those that have the
    /// same address.
    pub(super) fn check_fit_of_newcomer(&self, host: &Host) -> Result<(), Refusal> {
        let addresses: BTreeSet<IpAddr> = host.transports.values().map(Transport::reached_at).collect();
        let has_same =
            |other: &&Host| other.transports.values().any(|own| addresses.contains(&own.reached_at()));
        let is_other = |other: &&Host| other.id != host.id;
        let candidates = self.hosts.with_address(addresses.iter().copied().map(HostAddress::Transport));
        let same_address: Vec<&Host> = candidates.filter(is_other).filter(has_same).collect();
        for network in self.networks.values().filter(|network| network.pools.contains_key(&host.pool)) {
            let one = self.participants_of(network).find(is_other);
            let same_address = same_address.iter().copied().filter(|other| network.spans(other));
            self.check_ipsec(network, host)?;
            self.check_fit(network, one.into_iter().chain(same_address).chain([host]))?;
        }
        Ok(())
    }

    fn check_new_host(&self, pool: PoolId, label: &HostRef, spec: &HostSpec) -> Result<(), Refusal> {
        if let Some(other) = self.hosts_of(pool).find(|other| other.name == spec.name) {
            return Err(if other.is_participant() {
                let can_be_updated = self.level >= FeatureLevel::HOST_UPDATES;
                Refusal::HostNameTaken { host: label.clone(), can_be_updated }
            } else {
                Refusal::HostLeaving { host: label.clone() }
            });
        }
        self.check_endpoint(&spec.ovsdb, None)?;
        self.check_transports(&spec.transports, None)
    }

    /// Checks the endpoint of a new or existing host.
    pub(super) fn check_endpoint(&self, ovsdb: &OvsdbEndpoint, own: Option<HostId>) -> Result<(), Refusal> {
        if !ovsdb.is_reachable() {
            return Err(Refusal::EndpointInvalid { endpoint: ovsdb.clone() });
        }
        match self.hosts.with_address([HostAddress::of_server(ovsdb)]).find(|host| Some(host.id) != own) {
            Some(other) => {
                Err(Refusal::EndpointTaken { endpoint: ovsdb.clone(), host: self.host_ref(other) })
            }
            None => Ok(()),
        }
    }

    /// Checks the transports of a new or existing host.
    pub(super) fn check_transports(
        &self,
        transports: &BTreeMap<TransportName, Transport>,
        own: Option<HostId>,
    ) -> Result<(), Refusal> {
        if transports.is_empty() {
            return Err(Refusal::NoTransport);
        }
        for (name, transport) in transports {
            let (address, mtu) = (transport.address, transport.mtu);
            if !is_own_unicast(address) {
                return Err(Refusal::TransportAddressInvalid { transport: name.clone(), address });
            }
            if let Some(outside) =
                transport.outside.filter(|it| !is_own_unicast(*it) || it.is_ipv4() != address.is_ipv4())
            {
                return Err(Refusal::OutsideAddressInvalid { transport: name.clone(), outside });
            }
            let (min, max) = TRANSPORT_MTU;
            if !(min..=max).contains(&mtu) {
                return Err(Refusal::TransportMtuInvalid { transport: name.clone(), mtu, min, max });
            }
            let mut others = self
                .hosts
                .with_address(HostAddress::of_transport(transport))
                .filter(|host| Some(host.id) != own);
            if let Some((other, address)) =
                others.find_map(|it| Some((it, it.transports.get(name)?.conflicting_address(transport)?)))
            {
                let host = self.host_ref(other);
                return Err(Refusal::TransportAddressTaken { transport: name.clone(), address, host });
            }
        }
        Ok(())
    }

    pub(super) fn undrain_host(&mut self, host: &HostRef) -> ApplyResult {
        self.set_standing(host, Standing::Enabled)?;
        // By undraining, the operator says that the host is in order, so its sickness and BFD limit end too.
        let id = self.find_host(host)?;
        if self.sickness.contains_key(&id) {
            self.sickness.remove(&id);
            self.raise_revision();
        }
        self.limit_bfd(id, self.epoch, 0)
    }

    pub(super) fn drain_host(&mut self, host: &HostRef) -> ApplyResult {
        self.set_standing(host, Standing::Drained)
    }

    fn set_standing(&mut self, label: &HostRef, standing: Standing) -> ApplyResult {
        let id = self.find_host(label)?;
        let revision = self.revision.saturating_add(1);
        // `find_host` has just found it.
        let Some(host) = self.hosts.get_mut(&id) else { return Ok(Effect::Done) };
        if host.standing == standing {
            return Ok(Effect::Done);
        }
        if host.standing == Standing::Leaving {
            let kept = host.clone();
            // A drain says nothing about whether the host should stay.
            return match standing == Standing::Enabled && self.can_undo() {
                true => self.keep_host(kept, standing).map(|_| Effect::Done),
                false => Err(Refusal::HostLeaving { host: label.clone() }),
            };
        }
        host.set_standing(standing, self.level);
        host.revision = revision;
        self.raise_revision();
        self.record_event(EventKind::HostStandingChanged {
            pool: label.pool.clone(),
            host: label.host.clone(),
            standing,
        });
        Ok(Effect::Done)
    }

    /// Marks a host as leaving, or deletes it at once if `force`.
    pub(super) fn remove_host(&mut self, label: &HostRef, force: bool) -> ApplyResult {
        let id = self.find_host(label)?;
        if self.hosts.get(&id).and_then(|host| host.xapi.as_ref()).is_some_and(|xapi| xapi.is_listed) {
            return Err(Refusal::HostListed { host: label.clone() });
        }
        let prefers = |network: &&PrivateNetwork| {
            network.pools.values().any(|attachment| attachment.preferred_host == Some(id))
        };
        let networks: Listing<Name> =
            self.networks.values().filter(prefers).map(|network| network.name.clone()).collect();
        if !networks.is_empty() {
            return Err(Refusal::HostPreferred { host: label.clone(), networks });
        }
        if force { self.delete_host(id) } else { self.set_standing(label, Standing::Leaving) }
    }

    /// Deletes a leaving or unlisted host at the leader's request.
    pub(super) fn forget_host(&mut self, id: HostId, epoch: u64) -> ApplyResult {
        self.require_epoch(epoch)?;
        match self.hosts.get(&id) {
            Some(host) if host.may_be_forgotten() => self.delete_host(id),
            // The leader's picture is old: the host is already forgotten, or is back in its pool.
            Some(_) | None => Ok(Effect::Done),
        }
    }

    pub(super) fn record_uplinks(&mut self, id: HostId, epoch: u64, uplinks: Uplinks) -> ApplyResult {
        self.require_epoch(epoch)?;
        let revision = self.revision.saturating_add(1);
        // A host that was deleted meanwhile needs no record.
        let Some(host) = self.hosts.get_mut(&id).filter(|host| host.uplinks != uplinks) else {
            return Ok(Effect::Done);
        };
        host.uplinks = uplinks;
        host.revision = revision;
        let (pool, host) = (host.pool, host.name.clone());
        self.raise_revision();
        self.record_event(EventKind::HostUplinksChanged { pool: self.pool_name(pool), host, uplinks });
        Ok(Effect::Done)
    }

    /// No target depends on a sickness, so the revision stays.
    pub(super) fn record_sickness(
        &mut self,
        id: HostId,
        epoch: u64,
        record: Option<&crate::state::records::host_record::SicknessRecord>,
    ) -> ApplyResult {
        self.require_epoch(epoch)?;
        match record.filter(|_| self.hosts.contains_key(&id)) {
            Some(record) => self.sickness.insert(id, record.clone()),
            None => self.sickness.remove(&id),
        };
        Ok(Effect::Done)
    }

    pub(super) fn limit_bfd(&mut self, id: HostId, epoch: u64, min_ms: u32) -> ApplyResult {
        self.require_epoch(epoch)?;
        let Some(before) = self.hosts.get(&id).filter(|host| host.min_bfd_ms != min_ms).cloned() else {
            return Ok(Effect::Done);
        };
        let (HostRef { pool, host }, revision) = (self.host_ref(&before), self.raise_revision());
        self.hosts.insert(id, Host { min_bfd_ms: min_ms, revision, ..before });
        self.record_event(EventKind::HostBfdLimited { pool, host, min_ms });
        Ok(Effect::Done)
    }

    pub(super) fn record_guard(
        &mut self,
        id: HostId,
        epoch: u64,
        guard: Guard,
        certificate: Option<&Name>,
    ) -> ApplyResult {
        self.require_epoch(epoch)?;
        let revision = self.revision.saturating_add(1);
        let differs = |host: &&mut Host| (host.guard, host.certificate.as_ref()) != (guard, certificate);
        let Some(host) = self.hosts.get_mut(&id).filter(differs) else { return Ok(Effect::Done) };
        let (known_guard, known_certificate) = (host.guard, host.certificate.clone());
        host.guard = guard;
        host.certificate = certificate.cloned();
        host.revision = revision;
        let (pool, host) = (host.pool, host.name.clone());
        self.raise_revision();
        let pool = self.pool_name(pool);
        if known_guard != guard {
            self.record_event(EventKind::HostGuardChanged { pool: pool.clone(), host: host.clone(), guard });
        }
        if known_certificate.as_ref() != certificate {
            self.record_event(EventKind::HostCertificateChanged {
                pool,
                host,
                certificate: certificate.cloned(),
            });
        }
        Ok(Effect::Done)
    }

    /// Deletes a host from the state, with all preferences for it. A leaving pool goes with its last host.
    pub(super) fn delete_host(&mut self, id: HostId) -> ApplyResult {
        if let Some(host) = self.hosts.get(&id) {
            let (label, pool) = (self.host_ref(host), host.pool);
            self.hosts.remove(&id);
            self.sickness.remove(&id);
            self.forget_machine(id);
            self.remove_preferences_for(id);
            self.raise_revision();
            self.record_event(EventKind::HostForgotten { pool: label.pool, host: label.host });
            self.drop_pool_if_left(pool);
        }
        Ok(Effect::Done)
    }

    /// Removes all preferences for a host that has left its pool.
    fn remove_preferences_for(&mut self, host: HostId) {
        let revision = self.revision.saturating_add(1);
        for network in self.networks.values_mut() {
            for attachment in network.pools.values_mut().filter(|pool| pool.preferred_host == Some(host)) {
                attachment.preferred_host = None;
                network.revision = revision;
            }
        }
    }

    pub fn find_host(&self, label: &HostRef) -> Result<HostId, Refusal> {
        let pool = self.find_pool(&label.pool)?;
        self.hosts_of(pool).find(|host| host.name == label.host).map(|host| host.id).ok_or_else(|| {
            Refusal::UnknownHost {
                host: label.clone(),
                known: self.hosts_of(pool).map(|host| host.name.clone()).collect(),
            }
        })
    }
}

/// Whether a host can send from this address and be reached at it. Link-local IPv6 addresses need an
/// interface, and IPv4-mapped addresses must be written as IPv4.
pub(super) fn is_own_unicast(address: IpAddr) -> bool {
    let fits_version = match address {
        IpAddr::V4(address) => !address.is_broadcast(),
        IpAddr::V6(address) => !address.is_unicast_link_local() && address.to_ipv4_mapped().is_none(),
    };
    fits_version && !address.is_unspecified() && !address.is_multicast() && !address.is_loopback()
}
