//! Changes a host in place while VMs run on it. The same rules apply as for a new host. Its tunnels follow
//! from the state, so nothing else is necessary here.

use super::ApplyResult;
use crate::{
    base::name::TransportName,
    state::{
        NetworkState,
        pools::pool::{ETHERNET_MTU, Host, Standing, Transport},
        records::event::EventKind,
        requests::{
            command::{Effect, HostChange, HostRef, TransportChange},
            refusal::Refusal,
        },
    },
};

impl NetworkState {
    pub(super) fn change_host(&mut self, label: &HostRef, change: &HostChange) -> ApplyResult {
        let id = self.find_host(label)?;
        // `find_host` has just found it.
        let Some(before) = self.hosts.get(&id) else { return Ok(Effect::Done) };
        if before.xapi.is_some() {
            return Err(Refusal::HostOfXapi { host: label.clone() });
        }
        if before.standing == Standing::Leaving {
            return Err(Refusal::HostLeaving { host: label.clone() });
        }
        let mut host = before.clone();
        if let Some(ovsdb) = &change.ovsdb {
            host.ovsdb = ovsdb.clone();
        }
        for name in &change.remove_transports {
            if change.set_transports.contains_key(name) {
                return Err(Refusal::TransportSetAndRemoved { transport: name.clone() });
            }
            if !before.transports.contains_key(name) {
                return Err(not_on_host(label, before, name));
            }
            host.transports.remove(name);
        }
        for (name, TransportChange { address, mtu, outside }) in &change.set_transports {
            let known = before.transports.get(name);
            let Some(address) = address.or(known.map(|known| known.address)) else {
                return Err(not_on_host(label, before, name));
            };
            let mtu = mtu.or(known.map(|known| known.mtu)).unwrap_or(ETHERNET_MTU);
            let outside = outside.unwrap_or(known.and_then(|known| known.outside));
            host.transports.insert(name.clone(), Transport { address, mtu, outside });
        }
        let mut changes = changes(before, &host);
        let forgets_key = change.has_new_key && self.host_access.keys.contains_key(&id);
        changes.extend(forgets_key.then(|| "key forgotten".to_owned()));
        if changes.is_empty() {
            return Ok(Effect::Done);
        }
        self.check_endpoint(&host.ovsdb, Some(id))?;
        self.check_transports(&host.transports, Some(id))?;
        self.check_fit_of_newcomer(&host)?;
        host.revision = self.raise_revision();
        self.hosts.insert(id, host);
        if forgets_key {
            self.forget_machine(id);
        }
        self.record_event(EventKind::HostUpdated {
            pool: label.pool.clone(),
            host: label.host.clone(),
            changes: changes.join(", "),
        });
        Ok(Effect::Done)
    }
}

fn not_on_host(label: &HostRef, host: &Host, transport: &TransportName) -> Refusal {
    Refusal::TransportNotOnHost {
        host: label.clone(),
        transport: transport.clone(),
        known: host.transports.keys().cloned().collect(),
    }
}

/// The old and new values, for the event. This text is replicated state and must not change.
fn changes(before: &Host, after: &Host) -> Vec<String> {
    let mut changes = Vec::new();
    if before.ovsdb != after.ovsdb {
        changes.push(format!("OVSDB {} -> {}", before.ovsdb, after.ovsdb));
    }
    for (name, was) in &before.transports {
        let Some(is) = after.transports.get(name) else {
            changes.push(format!("transport {name} removed"));
            continue;
        };
        if was.address != is.address {
            changes.push(format!("transport {name} {} -> {}", was.address, is.address));
        }
        if was.outside != is.outside {
            changes.push(format!("{name} reached at {} -> {}", was.reached_at(), is.reached_at()));
        }
        if was.mtu != is.mtu {
            changes.push(format!("MTU of {name} {} -> {}", was.mtu, is.mtu));
        }
    }
    for (name, is) in after.transports.iter().filter(|(name, _)| !before.transports.contains_key(*name)) {
        changes.push(format!("transport {name} {} with MTU {} added", is.address, is.mtu));
    }
    changes
}
