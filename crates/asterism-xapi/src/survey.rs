//! Reads a pool once, before it is added or to diagnose it. Changes nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use asterism_model::{
    CertificateFingerprint, Name, ObservedPool, PoolInventory, PoolProtection, XapiAddress, XapiUuid,
};
use serde_json::Value;

use crate::{
    config::XapiConfig,
    error::{CallError, XapiError},
    failure::FailureKind,
    guests::Guests,
    inventory::{fingerprint, names},
    observe::{Authorities, observe},
    plugin::{RULES_METHOD, count_plugin_networks},
    records::{CertificateKind, Class, Fields, Records, TransportPif},
    refusals::Refusals,
    search::find_master,
    session::Session,
};

/// The result of a survey.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PoolSurvey {
    pub uuid: XapiUuid,
    pub label: String,
    /// The master's address.
    pub address: XapiAddress,
    /// The fingerprint of the master's certificate, for the operator to verify; `None` over plain HTTP.
    pub certificate: Option<CertificateFingerprint>,
    pub hosts: BTreeMap<Name, SurveyedHost>,
    /// The hosts in their replicated form; `None` if the records are incomplete.
    pub inventory: Option<PoolInventory>,
    /// The networks that could be a transport on at least one host.
    pub networks: Vec<SurveyedNetwork>,
    /// The registered SDN controllers; at most one.
    pub controllers: Vec<SurveyedController>,
    pub protection: Option<PoolProtection>,
    /// CA certificates that are installed.
    pub authorities: Vec<SurveyedAuthority>,
    /// Keys of `pool.other_config` that Xen Orchestra writes.
    pub orchestra_keys: BTreeSet<String>,
    /// How Xen Orchestra's plugin applies traffic rules: `channel` or `xapi-plugin`. `None` if the plugin was
    /// never used or is old.
    pub traffic_rules: Option<String>,
    /// The number of Xen Orchestra's private networks that are not adopted.
    pub orchestra_networks: usize,
    /// The objects of private networks, without the names of VMs and the state of the CA.
    pub objects: ObservedPool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedHost {
    pub uuid: XapiUuid,
    pub address: Option<IpAddr>,
    pub version: String,
    /// The network backend. Tunnels need `openvswitch` on all hosts of the pool.
    pub backend: String,
    pub is_master: bool,
    pub is_enabled: bool,
    pub is_live: bool,
    pub fingerprint: Option<CertificateFingerprint>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedNetwork {
    pub bridge: String,
    pub label: String,
    pub mtu: i64,
    /// The hosts with a PIF on this network, each with its tunnel address.
    pub hosts: BTreeMap<Name, Option<IpAddr>>,
    /// Hosts whose PIF has no IPv4 configuration: XAPI lets no tunnel use it.
    pub ipv6_only: BTreeSet<Name>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SurveyedController {
    pub protocol: String,
    pub address: String,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SurveyedAuthority {
    pub name: String,
    /// `None` if this version does not report it.
    pub fingerprint: Option<CertificateFingerprint>,
}

/// The required permissions. Each entry lists the names of one permission in different versions.
const RIGHTS: &[&[&str]] = &[
    &["event.from"],
    &["network.create"],
    &["network.destroy"],
    &["network.set_mtu"],
    &["network.set_name_label"],
    &["pif.plug"],
    &["pool.certificate_install", "pool.install_ca_certificate"],
    &["pool.certificate_list"],
    &["pool.certificate_sync"],
    &["sdn_controller.introduce"],
    &["tunnel.create"],
    &["tunnel.destroy"],
    &["tunnel.set_status"],
];

/// Logs in, reads the pool, and logs out.
///
/// With an expected pool, all addresses are searched for the master. Without one, this is the first contact
/// and the address must be the master's: a slave gives an error that names the master.
pub async fn survey(config: &XapiConfig) -> Result<PoolSurvey, XapiError> {
    let session = match config.expected_pool {
        Some(_) => find_master(config, None, &BTreeSet::new(), &mut Refusals::default()).await?,
        None => first_contact(config).await?,
    };
    check_rights(&session, config).await?;
    let mut records = Records::default();
    for class in Class::ALL {
        match session.read(class, &mut records).await {
            // Treat a class that this version lacks as empty.
            Err(CallError::Failed(failure)) if failure.kind() == FailureKind::Unknown => {}
            other => other.map_err(|error| session.explain(class.all_records(), error))?,
        }
    }
    let method = "pool.certificate_list";
    let names = session
        .call(method, vec![], config.deadlines.call)
        .await
        .map_err(|error| session.explain(method, error))?;
    Ok(describe(&session, &records, &names))
}

async fn first_contact(config: &XapiConfig) -> Result<Session, XapiError> {
    let mut first_error = None;
    for address in &config.addresses {
        match Session::open(config, address).await {
            Ok(session) => return Ok(session),
            Err(error) => drop(first_error.get_or_insert(error)),
        }
    }
    Err(first_error.unwrap_or(XapiError::NoAddress))
}

async fn check_rights(session: &Session, config: &XapiConfig) -> Result<(), XapiError> {
    let record = session.own_record().await?;
    let fields = Fields::of(&record);
    let held: BTreeSet<String> = fields.texts("rbac_permissions").map(str::to_ascii_lowercase).collect();
    // The list is empty for root, and in versions that don't report permissions.
    if fields.flag("is_local_superuser", false) || held.is_empty() {
        return Ok(());
    }
    let missing = RIGHTS.iter().filter(|names| !names.iter().any(|&name| held.contains(name)));
    let missing: Vec<String> = missing.map(|names| names[0].to_owned()).collect();
    if missing.is_empty() { Ok(()) } else { Err(XapiError::Rights { user: config.user.clone(), missing }) }
}

fn describe(session: &Session, records: &Records, certificates: &Value) -> PoolSurvey {
    let pool = records.pool();
    let master = pool.and_then(|pool| pool.master.as_ref());
    let names = names(records);
    let hosts = records.hosts.iter().filter_map(|(reference, host)| {
        let uuid = host.uuid?;
        let surveyed = SurveyedHost {
            uuid,
            address: host.address,
            version: host.version(),
            backend: host.network_backend().to_owned(),
            is_master: master == Some(reference),
            is_enabled: host.is_enabled,
            is_live: records.is_live(host),
            fingerprint: fingerprint(records, reference),
        };
        Some((names.get(&uuid)?.clone(), surveyed))
    });
    let controllers = records.sdn_controllers.values().map(|controller| SurveyedController {
        protocol: controller.protocol.clone(),
        address: controller.address.clone(),
    });
    let keys = pool.into_iter().flat_map(|pool| pool.other_config.keys());
    PoolSurvey {
        uuid: session.pool(),
        label: pool.map(|pool| pool.label.clone()).unwrap_or_default(),
        address: session.address().clone(),
        certificate: session.certificate(),
        hosts: hosts.collect(),
        inventory: crate::inventory::inventory(records).ok(),
        networks: networks(records, &names),
        controllers: controllers.collect(),
        protection: pool.and_then(|pool| pool.protection),
        authorities: authorities(records, certificates),
        orchestra_networks: count_plugin_networks(records),
        objects: observe(records, &Authorities::default(), &Guests::default()),
        traffic_rules: pool.and_then(|pool| pool.other_config.get(RULES_METHOD)).cloned(),
        orchestra_keys: keys.filter(|key| key.starts_with("xo:")).cloned().collect(),
    }
}

fn networks(records: &Records, names: &BTreeMap<XapiUuid, Name>) -> Vec<SurveyedNetwork> {
    let mut networks: BTreeMap<&str, SurveyedNetwork> = BTreeMap::new();
    for (host, pifs) in records.transports() {
        let uuid = records.hosts.get(host).and_then(|host| host.uuid);
        let Some(name) = uuid.and_then(|uuid| names.get(&uuid)) else { continue };
        for TransportPif { pif, network, .. } in pifs {
            let surveyed = networks.entry(&network.bridge).or_insert_with(|| SurveyedNetwork {
                bridge: network.bridge.clone(),
                label: network.label.clone(),
                mtu: network.mtu,
                hosts: BTreeMap::new(),
                ipv6_only: BTreeSet::new(),
            });
            surveyed.hosts.insert(name.clone(), pif.tunnel_address());
            if pif.is_ipv6_only {
                surveyed.ipv6_only.insert(name.clone());
            }
        }
    }
    networks.into_values().collect()
}

/// Merges the CA records with the list of names, which is all that older versions have.
fn authorities(records: &Records, names: &Value) -> Vec<SurveyedAuthority> {
    let recorded = records.certificates.values().filter(|record| record.kind == CertificateKind::Authority);
    let mut authorities: BTreeMap<String, Option<CertificateFingerprint>> =
        recorded.map(|record| (record.name.clone(), record.fingerprint)).collect();
    for name in names.as_array().into_iter().flatten().filter_map(Value::as_str) {
        authorities.entry(name.to_owned()).or_default();
    }
    authorities.into_iter().map(|(name, fingerprint)| SurveyedAuthority { name, fingerprint }).collect()
}
