//! Builds a [`PoolInventory`] from a pool's records: the hosts and their transports.
//!
//! The functions are pure. There is no partial inventory: a missing pool record or an unknown master is an
//! error.

use std::collections::{BTreeMap, BTreeSet};

use asterism_model::{
    CertificateFingerprint, ETHERNET_MTU, HostInventory, Name, ObjectRef, PoolInventory, Transport,
    TransportName, XapiUuid,
};

use crate::{
    records::{CertificateKind, HostRecord, NetworkRecord, Records, TransportPif},
    site_networks,
};

/// Longest [`Name`], in bytes.
const NAME_BYTES: usize = 63;

/// Why no inventory can be built from the records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Incomplete {
    #[error("the records hold no pool with a uuid")]
    Pool,
    #[error("the pool's master is not among its hosts")]
    Master,
}

/// Builds the inventory. Hosts without a uuid or a valid address are unusable, and are omitted.
pub fn inventory(records: &Records) -> Result<PoolInventory, Incomplete> {
    let pool = records.pool().ok_or(Incomplete::Pool)?;
    let uuid = pool.uuid.ok_or(Incomplete::Pool)?;
    let master = pool.master.as_ref().and_then(|master| records.hosts.get(master));
    let master = master.and_then(|host| host.uuid).ok_or(Incomplete::Master)?;
    let names = names(records);
    let pifs = records.transports();
    let hosts = records.hosts.iter().filter_map(|(reference, host)| {
        let uuid = host.uuid?;
        let host = HostInventory {
            name: names.get(&uuid)?.clone(),
            address: host.address?,
            is_enabled: host.is_enabled,
            is_live: records.is_live(host),
            transports: pifs.get(reference).map(|pifs| transports(pifs)).unwrap_or_default(),
            version: host.version(),
            fingerprint: fingerprint(records, reference),
            addressed: BTreeSet::new(),
            nics: BTreeMap::new(),
        };
        Some((uuid, host))
    });
    let mut inventory = PoolInventory {
        uuid,
        master,
        hosts: hosts.collect(),
        networks: BTreeMap::new(),
        imported: BTreeMap::new(),
        taken: BTreeSet::new(),
    };
    site_networks::add(records, &mut inventory);
    Ok(inventory)
}

/// A PIF counts whether it is attached or not: XAPI attaches it before the tunnel, and shows it detached for
/// a moment while a host boots.
fn transports(pifs: &[TransportPif<'_>]) -> BTreeMap<TransportName, Transport> {
    let transports = pifs.iter().filter_map(|candidate| {
        let transport = Transport {
            address: candidate.pif.tunnel_address()?,
            mtu: mtu(candidate.network),
            outside: None,
        };
        Some((candidate.network.bridge.parse().ok()?, transport))
    });
    transports.collect()
}

fn mtu(network: &NetworkRecord) -> u16 {
    u16::try_from(network.mtu).ok().filter(|&mtu| mtu > 0).unwrap_or(ETHERNET_MTU)
}

/// The fingerprint of the host's certificate on ports 443 and 6640, if the pool reports it.
pub(crate) fn fingerprint(records: &Records, host: &ObjectRef) -> Option<CertificateFingerprint> {
    let shown = records.certificates.values().find(|certificate| {
        certificate.kind == CertificateKind::Host && certificate.host.as_ref() == Some(host)
    });
    shown?.fingerprint
}

/// Gives each host a name that is unique in the pool. XAPI labels are free text, and new hosts often share
/// one. All hosts with the same label get a uuid prefix appended, so that names don't depend on the order of
/// hosts.
pub(crate) fn names(records: &Records) -> BTreeMap<XapiUuid, Name> {
    let of_uuid = |uuid: XapiUuid| uuid.to_string().parse::<Name>().expect("a uuid is a valid name");
    let labels = records.hosts.values().filter_map(|host| {
        let uuid = host.uuid?;
        Some((uuid, label(host).and_then(|it| it.parse().ok()).unwrap_or_else(|| of_uuid(uuid))))
    });
    let mut names: BTreeMap<XapiUuid, Name> = labels.collect();
    rename_shared(&mut names, |uuid, label| label.with_uuid(uuid));
    // A generated name may collide with another host's label.
    rename_shared(&mut names, |uuid, _| of_uuid(uuid));
    names
}

fn rename_shared(names: &mut BTreeMap<XapiUuid, Name>, rename: impl Fn(XapiUuid, &Name) -> Name) {
    let mut counts: BTreeMap<Name, usize> = BTreeMap::new();
    for name in names.values() {
        *counts.entry(name.clone()).or_default() += 1;
    }
    for (uuid, name) in names {
        if counts.get(name).is_some_and(|&counts| counts > 1) {
            *name = rename(*uuid, name);
        }
    }
}

/// Converts a host's label, or else its hostname, to a valid ASCII name.
fn label(host: &HostRecord) -> Option<String> {
    [&host.label, &host.hostname].into_iter().find_map(|text| {
        let valid_char = |c: char| if c.is_ascii_alphanumeric() || "._-".contains(c) { c } else { '-' };
        let text: String = text.chars().map(valid_char).collect();
        let text = text.trim_start_matches(['.', '_', '-']);
        let text = text[..text.len().min(NAME_BYTES)].trim_end_matches('-');
        // Uuids are reserved as names of hosts without a label.
        let is_free = !text.is_empty() && text.parse::<XapiUuid>().is_err();
        is_free.then(|| text.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::records::Class;

    fn uuid(number: u32) -> String {
        format!("{number:08x}-0000-0000-0000-000000000000")
    }

    fn put(records: &mut Records, class: Class, reference: &str, record: Value) {
        records.put(class, ObjectRef(reference.to_owned()), &record);
    }

    /// A pool of hosts with these labels and hostnames; the first is master.
    fn pool(labels: &[(&str, &str)]) -> Records {
        let mut records = Records::default();
        put(&mut records, Class::Pool, "p", json!({ "uuid": uuid(99), "master": "h0" }));
        for (number, (label, hostname)) in (0u32..).zip(labels) {
            let host = json!({ "uuid": uuid(number), "name_label": label, "hostname": hostname,
                "address": format!("10.0.0.{number}"), "enabled": true });
            put(&mut records, Class::Host, &format!("h{number}"), host);
        }
        records
    }

    fn names_of(labels: &[(&str, &str)]) -> Vec<String> {
        names(&pool(labels)).into_values().map(String::from).collect()
    }

    #[test]
    fn a_host_is_named_by_its_label_its_hostname_or_its_uuid() {
        let long = "x".repeat(100);
        let named = names_of(&[
            ("xcp 1 (rack é)", "a"),
            ("-.-", "host.example"),
            ("☃", ""),
            (&long, ""),
            ("...node_1", ""),
        ]);
        let snowman = uuid(2);
        assert_eq!(named, ["xcp-1--rack", "host.example", &snowman, &long[..63], "node_1"]);
    }

    #[test]
    fn hosts_that_share_a_label_are_distinguished() {
        let long = "x".repeat(63);
        let named = names_of(&[("xcp", ""), ("xcp", ""), ("other", ""), (&long, ""), (&long, "")]);
        let cut = &long[..54];
        assert_eq!(
            named,
            ["xcp-00000000", "xcp-00000001", "other", &format!("{cut}-00000003"), &format!("{cut}-00000004")]
        );
    }

    #[test]
    fn a_label_that_equals_a_generated_name_hides_no_host() {
        // The third label equals the name generated for the first host.
        let named = names_of(&[("xcp", ""), ("xcp", ""), ("xcp-00000000", "")]);
        assert_eq!(named.len(), 3);
        assert_eq!(named.iter().collect::<std::collections::BTreeSet<_>>().len(), 3, "{named:?}");
    }

    #[test]
    fn a_host_counts_as_live_unless_the_pool_says_otherwise() {
        let mut records = pool(&[("a", ""), ("b", ""), ("c", "")]);
        for (host, live) in [("h0", json!(true)), ("h1", json!(false))] {
            put(&mut records, Class::HostMetrics, &format!("m{host}"), json!({ "live": live }));
        }
        for (number, host) in ["h0", "h1", "h2"].into_iter().enumerate() {
            let number = u32::try_from(number).unwrap();
            let record = json!({ "uuid": uuid(number), "name_label": host, "address": "fd00::1",
                "enabled": true, "metrics": format!("m{host}") });
            put(&mut records, Class::Host, host, record);
        }
        let live: Vec<bool> =
            inventory(&records).unwrap().hosts.into_values().map(|host| host.is_live).collect();
        assert_eq!(live, [true, false, true]);
    }

    #[test]
    fn hosts_without_address_or_uuid_are_omitted() {
        let mut records = pool(&[("a", ""), ("b", "")]);
        put(&mut records, Class::Host, "h1", json!({ "uuid": uuid(1), "name_label": "b", "address": "" }));
        put(&mut records, Class::Host, "h2", json!({ "uuid": "no uuid", "address": "10.0.0.2" }));
        let hosts = inventory(&records).unwrap().hosts;
        assert_eq!(hosts.len(), 1);
    }

    #[test]
    fn an_inventory_needs_a_pool_and_its_master() {
        let mut records = pool(&[("a", "")]);
        assert!(inventory(&records).is_ok());
        put(&mut records, Class::Pool, "p", json!({ "uuid": uuid(99), "master": "gone" }));
        assert_eq!(inventory(&records), Err(Incomplete::Master));
        assert_eq!(inventory(&Records::default()), Err(Incomplete::Pool));
    }

    #[test]
    fn a_host_is_known_by_the_certificate_that_it_shows_outside() {
        let mut records = pool(&[("a", ""), ("b", "")]);
        let (shown, inner) = ("AB:".repeat(32), "CD:".repeat(32));
        let certificate = |kind: &str, host: &str, print: &str| json!({ "type": kind, "host": host, "fingerprint": print.trim_end_matches(':') });
        put(&mut records, Class::Certificate, "c0", certificate("host_internal", "h0", &inner));
        put(&mut records, Class::Certificate, "c1", certificate("host", "h0", &shown));
        put(&mut records, Class::Certificate, "c2", certificate("host", "h1", "garbage"));
        let hosts = inventory(&records).unwrap().hosts;
        let prints: Vec<Option<CertificateFingerprint>> =
            hosts.into_values().map(|host| host.fingerprint).collect();
        assert_eq!(prints, [Some(CertificateFingerprint([0xab; 32])), None]);
    }

    #[test]
    fn a_transport_is_a_network_with_an_address_on_the_host() {
        let mut records = pool(&[("a", "")]);
        put(&mut records, Class::Network, "n0", json!({ "bridge": "xenbr0", "MTU": 9000 }));
        put(&mut records, Class::Network, "n1", json!({ "bridge": "xapi3", "MTU": -1 }));
        put(&mut records, Class::Network, "n2", json!({ "bridge": "a b" }));
        let pif =
            |network: &str, ip: &str| json!({ "network": network, "host": "h0", "physical": true, "IP": ip });
        put(&mut records, Class::Pif, "i0", pif("n0", "10.0.0.1"));
        put(&mut records, Class::Pif, "i1", pif("n1", "10.1.0.1"));
        put(&mut records, Class::Pif, "i2", pif("n2", "10.2.0.1"));
        put(&mut records, Class::Pif, "i3", pif("gone", "10.3.0.1"));
        put(&mut records, Class::Pif, "i4", pif("n0", ""));
        let hosts = inventory(&records).unwrap().hosts;
        let transports = &hosts.values().next().unwrap().transports;
        let shown: Vec<String> = transports
            .iter()
            .map(|(name, transport)| format!("{name} {} {}", transport.address, transport.mtu))
            .collect();
        assert_eq!(shown, ["xapi3 10.1.0.1 1500", "xenbr0 10.0.0.1 9000"]);
    }
}
