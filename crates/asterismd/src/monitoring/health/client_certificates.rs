//! Checks the expiry of client certificates: the caller's, and those that the controllers have seen.

use std::collections::BTreeMap;

use asterism_api::v1::CallerCertificate;

use super::{
    Facts, Harm, Kind, Object, Symptom,
    machines::{expires_soon, expiry_text},
};

pub(super) fn examine(facts: &Facts) -> Vec<Symptom> {
    let answering =
        facts.cluster.controllers.iter().filter_map(|controller| controller.reachable()?.vitals.as_ref());
    // Use the controllers' time, since the local clock may differ.
    let Some(now_ms) = answering.clone().map(|vitals| vitals.now_ms).min() else { return Vec::new() };
    // Controllers may have seen different certificates for one name. The latest expiry counts.
    let mut latest: BTreeMap<&str, u64> = BTreeMap::new();
    for caller in answering.flat_map(|vitals| &vitals.callers) {
        let ends_ms = latest.entry(&caller.name).or_insert(caller.ends_ms);
        *ends_ms = caller.ends_ms.max(*ends_ms);
    }
    let own = facts.own.as_ref();
    let others = latest.into_iter().filter(|(name, _)| own.is_none_or(|own| own.name != *name));
    let others = others.filter_map(|(name, ends_ms)| {
        let when = expiry_text(now_ms, ends_ms);
        let what = format!("the certificate of `{name}` {when}");
        let remedy = format!("`asterctl pki renew {name} --token`; a program needs the new files instead");
        expires_soon(now_ms, ends_ms).then(|| expiring(name, what).remedy(remedy))
    });
    others.chain(own.and_then(|own| own_symptom(now_ms, own))).collect()
}

fn own_symptom(now_ms: u64, own: &CallerCertificate) -> Option<Symptom> {
    let CallerCertificate { name, ends_ms } = own;
    let what = format!("your certificate, `{name}`, {}", expiry_text(now_ms, *ends_ms));
    let remedy = format!(
        "`asterctl pki renew {name}` on the machine with the CA's key; with `--token` if that is another one"
    );
    expires_soon(now_ms, *ends_ms).then(|| expiring(name, what).remedy(remedy))
}

fn expiring(name: &str, what: String) -> Symptom {
    Symptom::new(Kind::CertificateExpires, Object::Certificate(name.into()), Harm::Risk, what)
}
