//! CA certificates that a pool installs on its hosts, by file name.

use std::collections::BTreeMap;

use openssl::{
    asn1::{Asn1Time, Asn1TimeRef},
    hash::MessageDigest,
    x509::X509,
};

use super::{Call, sdn_controller::AUTHORITY, void};
use crate::{
    database::Database,
    datamodel::Version,
    failure::{Answer, Failure},
    pool::Pool,
    value::Value,
    wire::tls::fingerprint,
};

/// Writes the file on the master, copies it to all hosts and records it, atomically. An existing file is an
/// error, even without a record.
pub(super) fn install(call: &Call<'_>) -> Answer {
    let (name, pem) = (call.text(0), call.text(1));
    // Content errors take precedence over name errors. A file holds one certificate.
    let found = X509::stack_from_pem(pem.as_bytes()).unwrap_or_default();
    let [x509] = &found[..] else { return Err(Failure::bare("CA_CERTIFICATE_INVALID")) };
    check_dates(call.pool, x509)?;
    if name.is_empty() {
        return Err(Failure::internal("Invalid argument: index out of bounds"));
    }
    check_name(name)?;
    let digest = |kind| fingerprint(x509, kind).map_err(|error| Failure::internal(error.to_string()));
    let (sha256, sha1) = (digest(MessageDigest::sha256())?, digest(MessageDigest::sha1())?);
    let (pool, master) = (call.pool, call.pool.read(Database::master));
    if files(pool, &master).contains_key(name) {
        return Err(Failure::new("CERTIFICATE_ALREADY_EXISTS", [name]));
    }
    write(pool, &master, name, Some(pem));
    if let Err(failure) = sync(pool) {
        write(pool, &master, name, None);
        return Err(failure);
    }
    notify(pool, &master, name);
    if has_records(pool) {
        pool.write(|database| {
            if let Some(old) = record(database, name) {
                database.destroy("Certificate", &old);
            }
            let fields = [
                ("name", Value::text(name)),
                ("type", Value::text("ca")),
                ("not_before", Value::Date(date(x509.not_before()))),
                ("not_after", Value::Date(date(x509.not_after()))),
                ("fingerprint", Value::text(&sha256)),
                ("fingerprint_sha256", Value::text(&sha256)),
                ("fingerprint_sha1", Value::text(&sha1)),
            ];
            database.create("Certificate", fields);
        });
    }
    void()
}

/// Removes the file, on the master first, and then the record. The record stays if a host is down. A missing
/// record is reported after the files are removed.
pub(super) fn uninstall(call: &Call<'_>) -> Answer {
    let (name, pool) = (call.text(0), call.pool);
    check_name(name)?;
    let master = pool.read(Database::master);
    // With force, a missing file is ignored.
    let is_forced = call.argument(1).is_true();
    if !is_forced && !files(pool, &master).contains_key(name) {
        return Err(Failure::new("CERTIFICATE_DOES_NOT_EXIST", [name]));
    }
    write(pool, &master, name, None);
    notify(pool, &master, name);
    for host in all_hosts(pool)? {
        if files(pool, &host).contains_key(name) {
            write(pool, &host, name, None);
            notify(pool, &host, name);
        }
    }
    if !has_records(pool) {
        return void();
    }
    pool.write(|database| match record(database, name) {
        Some(record) => {
            database.destroy("Certificate", &record);
            void()
        }
        None => Err(Failure::new("INVALID_VALUE", ["certificate:name", name])),
    })
}

/// The names of records, in versions that have them, else of the master's files.
pub(super) fn list(pool: &Pool) -> Value {
    if !has_records(pool) {
        return Value::texts(files(pool, &pool.read(Database::master)).into_keys());
    }
    pool.read(|database| {
        let authorities =
            database.rows("Certificate").filter(|(_, row)| row.get("type") == &Value::text("ca"));
        Value::texts(authorities.map(|(_, row)| row.text("name").to_owned()))
    })
}

/// Copies missing files from the master to each host, without overwriting any. Copies nothing while a host is
/// down.
pub(super) fn sync(pool: &Pool) -> Result<(), Failure> {
    let master = files(pool, &pool.read(Database::master));
    for host in all_hosts(pool)? {
        let there = files(pool, &host);
        for (name, pem) in master.iter().filter(|(name, _)| !there.contains_key(*name)) {
            write(pool, &host, name, Some(pem));
            notify(pool, &host, name);
        }
    }
    Ok(())
}

/// All hosts of the pool; an error if one is unreachable.
fn all_hosts(pool: &Pool) -> Result<Vec<String>, Failure> {
    let hosts = pool.read(|database| database.refs("host"));
    hosts.iter().try_for_each(|host| pool.host(host).map(drop))?;
    Ok(hosts)
}

/// Versions before 1.294 have files only.
fn has_records(pool: &Pool) -> bool {
    pool.read(Database::version) >= Version::V23_4
}

fn record(database: &Database, name: &str) -> Option<String> {
    database.find("Certificate", "name", &Value::text(name))
}

/// The CA certificates in a host's file system, as PEM.
pub(crate) fn files(pool: &Pool, host: &str) -> BTreeMap<String, String> {
    pool.lock().machines.get(host).map(|machine| machine.certificates.clone()).unwrap_or_default()
}

pub(crate) fn write(pool: &Pool, host: &str, name: &str, pem: Option<&str>) {
    pool.change(|state| {
        let Some(machine) = state.machines.get_mut(host) else { return };
        match pem {
            Some(pem) => drop(machine.certificates.insert(name.to_owned(), pem.to_owned())),
            None => drop(machine.certificates.remove(name)),
        }
    });
}

/// A host's switch reads the CA of SDN controllers again when it changes.
fn notify(pool: &Pool, host: &str, name: &str) {
    let Some(agent_host) = pool.agent_host(host).filter(|_| name == AUTHORITY) else { return };
    let authority = files(pool, host).remove(AUTHORITY);
    if let Err(error) = pool.agent.sdn_authority(&agent_host, authority.as_deref()) {
        tracing::warn!(host = %agent_host.name, %error, "the host was not given the CA of SDN controllers");
    }
}

/// A date as XAPI writes it, of OpenSSL's `Jan  1 00:00:00 2046 GMT`.
fn date(time: &Asn1TimeRef) -> String {
    const MONTHS: &str = "JanFebMarAprMayJunJulAugSepOctNovDec";
    let text = time.to_string();
    let mut words = text.split_whitespace();
    let mut next = || words.next().unwrap_or_default();
    let (month, day, clock, year) = (next(), next(), next(), next());
    let month = MONTHS.find(month).unwrap_or(0) / 3 + 1;
    format!("{year}{month:02}{day:0>2}T{clock}Z")
}

fn check_dates(pool: &Pool, x509: &X509) -> Result<(), Failure> {
    let now = Asn1Time::days_from_now(0).map_err(|error| Failure::internal(error.to_string()))?;
    let refused = |code: &str, limit: &Asn1TimeRef| {
        let dates = [pool.clock.date(), date(limit)];
        Err(Failure::new(code, dates.map(|date| format!("{}-{}-{}", &date[..4], &date[4..6], &date[6..]))))
    };
    if x509.not_after() < now {
        return refused("CA_CERTIFICATE_EXPIRED", x509.not_after());
    }
    if x509.not_before() > now {
        return refused("CA_CERTIFICATE_NOT_VALID_YET", x509.not_before());
    }
    Ok(())
}

/// `[A-Za-z0-9._-]+\.pem`, not hidden.
fn check_name(name: &str) -> Result<(), Failure> {
    let is_allowed = |one: char| one.is_ascii_alphanumeric() || "._-".contains(one);
    let stem = name.strip_suffix(".pem").unwrap_or_default();
    if stem.is_empty() || name.starts_with('.') || !name.chars().all(is_allowed) {
        return Err(Failure::new("CERTIFICATE_NAME_INVALID", [name]));
    }
    Ok(())
}
