//! Changes the record of [TLS with hosts](crate::host_access). No target depends on it, so the revision
//! stays.

use super::ApplyResult;
use crate::{
    base::id::HostId,
    state::{
        NetworkState,
        cluster::host_access::{HostAccess, HostAccessReport, HostCaReplacement},
        requests::command::Effect,
    },
};

impl NetworkState {
    /// A repeated request changes nothing: a controller that was removed in between has the key.
    pub(super) fn replace_host_ca(&mut self, replacement: &HostCaReplacement) -> Effect {
        if self.host_access.replacement.as_ref().is_none_or(|it| it.authority != replacement.authority) {
            self.host_access.replacement = Some(replacement.clone());
            self.host_access.locked_out = self.membership.retired().clone();
            self.host_access.refusing.clear();
        }
        Effect::Done
    }

    pub(super) fn record_host_access(&mut self, report: &HostAccessReport) -> ApplyResult {
        self.require_epoch(report.epoch)?;
        for (&host, &key) in &report.keys {
            if self.hosts.contains_key(&host) && self.require_key_of(host, key).is_ok() {
                self.host_access.keys.insert(host, key);
            }
        }
        if let Some((authority, hosts)) = &report.refusing
            && self.host_access.replacement.as_ref().is_some_and(|it| it.authority == *authority)
        {
            self.host_access.refusing.extend(hosts.iter().filter(|host| self.hosts.contains_key(host)));
        }
        for host in &report.relapsed {
            self.host_access.refusing.remove(host);
        }
        Ok(Effect::Done)
    }

    /// Forgets what was learned from the machine of a host.
    pub(super) fn forget_machine(&mut self, host: HostId) {
        if self.host_access.keys.contains_key(&host) || self.host_access.refusing.contains(&host) {
            self.host_access.keys.remove(&host);
            self.host_access.refusing.remove(&host);
        }
    }

    /// After a restore: hosts keep their keys and their CA, so the newer record counts.
    pub(super) fn keep_host_access(&mut self, current: &HostAccess) {
        let mut kept = if current.replacement.is_some() { current } else { &self.host_access }.clone();
        kept.keys = self.host_access.keys.iter().chain(&current.keys).map(|(id, key)| (*id, *key)).collect();
        kept.keys.retain(|host, _| self.hosts.contains_key(host));
        kept.refusing.retain(|host| self.hosts.contains_key(host));
        *self.host_access = kept;
    }
}
