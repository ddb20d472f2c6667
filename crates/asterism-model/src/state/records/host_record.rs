//! What leaders have recorded about one host, so that a later leader knows it too (ADR 63).
//!
//! A recorded fault ends only by evidence, or by an operator. Everything that asks whether a host is lost or
//! sick, or which VMs it had, reads a [`HostRecord`].

use std::{collections::BTreeMap, net::IpAddr};

use serde::{Deserialize, Serialize};

use crate::{
    base::id::HostId,
    state::{
        NetworkState,
        networks::network::Encapsulation,
        records::history::{LastVm, Outage},
    },
};

/// All that the state knows about the health of one host.
#[derive(Debug, Clone, Copy)]
pub struct HostRecord<'a> {
    /// Set while the host is lost, or does not answer.
    pub outage: Option<&'a Outage>,
    /// The VMs that a leader has last seen on the host; empty below feature level 7.
    vms: &'a [LastVm],
    /// Set while the host is sick, and for a while afterwards.
    pub sickness: Option<&'a SicknessRecord>,
    /// Whether the host is away or in maintenance, and had no VMs when a leader last saw it.
    pub was_empty: bool,
    /// Whether no leader has reached the host since it was added.
    pub is_new: bool,
}

/// That test packets have shown a host to be at fault, and how far it has recovered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SicknessRecord {
    pub stage: SicknessStage,
    /// How often the host fell sick again while it had this record.
    pub relapses: u8,
}

/// The stages of a sickness, in their order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SicknessStage {
    /// The host has these faults, at least one.
    Sick(Vec<HostFault>),
    /// Test packets pass again. Elections still prefer other hosts.
    Recovering,
    /// The host is well. The record only counts its relapses.
    Recovered,
}

/// A fault of a host on one transport, and with one encapsulation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostFault {
    /// The host's address on the transport.
    pub address: IpAddr,
    pub encapsulation: Encapsulation,
    pub defect: Defect,
}

/// What happens to the packets of a sick host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Defect {
    /// The host loses packets: this many of a thousand that it sends, and of those to it.
    Loss { per_mille: [u32; 2] },
    /// No frame with a payload above `largest` passes. Unless `is_exact`, the real limit may be lower.
    Limit { largest: u16, is_exact: bool },
}

impl<'a> HostRecord<'a> {
    /// The VMs that the host had when a leader last saw it; `None` if no leader has recorded them.
    pub fn last_vms(&self) -> Option<&'a [LastVm]> {
        // An empty list proves nothing: the leader that wrote it may never have seen the host.
        let of_outage = self.outage.map_or(&[][..], |outage| &outage.vms);
        [self.vms, of_outage].into_iter().find(|vms| !vms.is_empty()).or(self.was_empty.then_some(&[]))
    }
}

impl SicknessRecord {
    /// The faults that have not been seen to end.
    pub fn faults(&self) -> &[HostFault] {
        match &self.stage {
            SicknessStage::Sick(faults) => faults,
            SicknessStage::Recovering | SicknessStage::Recovered => &[],
        }
    }
}

impl NetworkState {
    pub fn host_record(&self, host: HostId) -> HostRecord<'_> {
        let outages = self.history.outages.iter().filter(|outage| outage.fault.host() == Some(host));
        let vms = self.history.last_vms.get(&host);
        // A VM may have started since on a host in service, while no leader watched.
        let is_evacuated = vms.is_some_and(|vms| vms.is_empty())
            && self.hosts.get(&host).is_some_and(|host| host.is_in_maintenance());
        HostRecord {
            // A host that was silent and is then lost has two outages.
            outage: outages.max_by_key(|outage| !outage.vms.is_empty()).map(AsRef::as_ref),
            vms: vms.map_or(&[], AsRef::as_ref),
            sickness: self.sickness.get(&host),
            was_empty: is_evacuated || self.alarms.absences.empty_hosts.contains(&host),
            is_new: self.unseen.hosts.contains(&host),
        }
    }

    /// [`HostRecord::sickness`] of all hosts that have one.
    pub fn sickness_records(&self) -> &BTreeMap<HostId, SicknessRecord> {
        &self.sickness
    }
}
