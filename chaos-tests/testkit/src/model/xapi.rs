//! The script language's words for XAPI pools.
//!
//! ```text
//! xapi-pool p1 [uuid=7] [pin=ab] | access p1 [address=10.0.0.9|-] [pin=ab]
//! report p1 trusts=ab|trusts-other=ab|refuses|accepts [epoch=1]
//! inventory p1 [uuid=7] [epoch=1] a#1@10.0.0.1,xenbr1=10.1.0.1/9000 b#2@10.0.0.2,disabled,dead,cert=ab
//! inventory p1 a#1@10.0.0.1,ip:xapi1,nic:xenbr2:eno2 net=xapi1:Office:UUID:TAG[+TAG]
//! ```
//! A pool's uuid is the number of its name's last letter by default; a host is NAME#UUID@ADDRESS with its
//! transports and options.

use std::collections::BTreeSet;

use asterism_model::{
    CertificateFingerprint, HostInventory, Name, NetworkState, Operation, PoolId, PoolInventory,
    SealedSecret, SiteNetwork, Transport, TransportName, XapiAccess, XapiTrust, XapiUuid,
    pool_report::PoolReport,
};

use super::script::{option, parse_as, parse_transport};

pub fn add_pool(name: &str, words: &[&str]) -> Operation {
    Operation::AddXapiPool {
        name: parse_as(name),
        uuid: pool_uuid(name, words),
        access: access(words).into(),
    }
}

pub fn change_access(name: &str, words: &[&str]) -> Operation {
    Operation::ChangeXapiAccess { pool: parse_as(name), access: access(words).into() }
}

fn access(words: &[&str]) -> XapiAccess {
    XapiAccess {
        addresses: match option(words, "address") {
            Some("-") => BTreeSet::new(),
            Some(address) => [parse_as(address)].into(),
            None => [parse_as("10.0.0.1")].into(),
        },
        user: "root".into(),
        password: SealedSecret { key: "1".into(), sealed: "00".into() },
        trust: XapiTrust::Fingerprints(option(words, "pin").map(fingerprint).into_iter().collect()),
    }
}

pub fn inventory(name: &str, words: &[&str], state: &NetworkState) -> Operation {
    let hosts: Vec<(XapiUuid, HostInventory)> =
        words.iter().filter(|word| word.contains('#')).map(|word| host(word)).collect();
    let networks = words.iter().filter_map(|word| word.strip_prefix("net=")).map(network).collect();
    let master = hosts.first().map_or(XapiUuid(0), |(uuid, _)| *uuid);
    let pool = name.parse::<Name>().ok().and_then(|name| state.pool_named(&name));
    Operation::RecordInventory {
        pool: pool.map_or(PoolId(u32::MAX), |pool| pool.id),
        epoch: option(words, "epoch").map_or(state.epoch(), parse_as),
        inventory: PoolInventory {
            imported: [].into(),
            taken: [].into(),
            uuid: pool_uuid(name, words),
            master,
            hosts: hosts.into_iter().collect(),
            networks,
        },
    }
}

pub fn report(name: &str, words: &[&str], state: &NetworkState) -> Operation {
    let pool = name.parse::<Name>().ok().and_then(|name| state.pool_named(&name));
    let report = if let Some(ours) = option(words, "trusts") {
        PoolReport::TrustsCluster(fingerprint(ours))
    } else if let Some(other) = option(words, "trusts-other") {
        PoolReport::TrustsOther(fingerprint(other))
    } else if words.contains(&"refuses") {
        PoolReport::RefusesAccount
    } else {
        PoolReport::AcceptsAccount
    };
    Operation::RecordPoolReport {
        pool: pool.map_or(PoolId(u32::MAX), |pool| pool.id),
        epoch: option(words, "epoch").map_or(state.epoch(), parse_as),
        report,
    }
}

fn host(word: &str) -> (XapiUuid, HostInventory) {
    let mut parts = word.split(',');
    let (name, place) = parts.next().unwrap().split_once('#').unwrap();
    let (uuid, address) = place.split_once('@').expect("NAME#UUID@ADDRESS");
    let rest: BTreeSet<&str> = parts.collect();
    let is_transport = |part: &&&str| part.contains('=') && !part.starts_with("cert=");
    let nics = rest.iter().filter_map(|part| part.strip_prefix("nic:")?.split_once(':'));
    let seen = HostInventory {
        name: parse_as(name),
        address: parse_as(address),
        is_enabled: !rest.contains("disabled"),
        is_live: !rest.contains("dead"),
        transports: rest.iter().filter(is_transport).map(|part| parse_transport(part)).collect(),
        version: "8.3.0".into(),
        fingerprint: rest.iter().find_map(|part| part.strip_prefix("cert=")).map(fingerprint),
        addressed: rest.iter().filter_map(|part| part.strip_prefix("ip:")).map(parse_as).collect(),
        nics: nics.map(|(bridge, device)| (parse_as(bridge), device.into())).collect(),
    };
    (XapiUuid(parse_as(uuid)), seen)
}

fn network(word: &str) -> (TransportName, SiteNetwork) {
    let [bridge, label, uuid, tags] = word.split(':').collect::<Vec<_>>()[..] else { panic!("net={word}") };
    let tags = tags.split('+').map(parse_as).collect();
    (parse_as(bridge), SiteNetwork { uuid: XapiUuid(parse_as(uuid)), label: label.into(), tags })
}

fn pool_uuid(name: &str, words: &[&str]) -> XapiUuid {
    let of_name = || name.bytes().last().map_or(0, u128::from);
    XapiUuid(option(words, "uuid").map_or_else(of_name, parse_as))
}

/// Two digits stand for all.
fn fingerprint(digits: &str) -> CertificateFingerprint {
    parse_as(&digits.repeat(32))
}

/// A host of an inventory that generators make up.
pub fn plain_host(name: Name, address: std::net::IpAddr, transport: Option<Transport>) -> HostInventory {
    HostInventory {
        name,
        address,
        is_enabled: true,
        is_live: true,
        transports: transport.map(|transport| (parse_as("lan"), transport)).into_iter().collect(),
        version: String::new(),
        fingerprint: None,
        addressed: [].into(),
        nics: [].into(),
    }
}

/// The access of a pool that generators make up.
pub fn plain_access() -> XapiAccess {
    access(&[])
}
