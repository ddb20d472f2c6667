//! Checks validity periods, so that an invalid certificate does not replace a valid one.

use std::collections::BTreeSet;

use asterism_client::time::second_text;
use asterism_pki::Certificate;

/// Describes certificates outside their validity period; `now` is Unix time in seconds. One valid certificate
/// per key is enough, since a file may contain an expired CA and its successor. The text omits the time, so
/// that it stays the same while the problem lasts.
pub(super) fn unusable(certificates: &[(&'static str, Certificate)], now: i64) -> Option<String> {
    let keys: BTreeSet<&str> = certificates.iter().map(|(key, _)| *key).collect();
    keys.into_iter().find_map(|key| {
        let mut of_key = certificates.iter().filter(|(other, _)| *other == key).map(|(_, it)| it);
        if of_key.clone().any(|certificate| certificate.is_valid_at(now)) {
            return None;
        }
        let first = of_key.next()?;
        Some(if now < first.starts() {
            format!("{key}: it is not valid before {}", second_text(first.starts()))
        } else {
            format!("{key}: it expired at {}", second_text(first.ends()))
        })
    })
}

#[cfg(test)]
mod tests {
    use asterism_model::NodeId;
    use asterism_pki::{Authority, DAY, Keys, Subject};

    use super::*;

    const START: i64 = 1_790_000_000;

    fn certificate(authority: &Authority, from: i64, days: i64) -> Certificate {
        let subject = Subject::Node { node: NodeId(1), addresses: Vec::new() };
        let issued = authority.issue_between(&subject, from, from + days * DAY).unwrap();
        Certificate::from_pem("tls.cert", issued.certificate_pem.as_bytes()).unwrap()
    }

    #[test]
    fn a_certificate_outside_its_validity_is_reported() {
        let authority = Authority::create("test", Keys::Ecdsa, START, 100).unwrap();
        let [old, new] =
            [(0, 10), (8, 20)].map(|(from, days)| certificate(&authority, START + from * DAY, days));
        let alone = [("tls.cert", old.clone())];
        assert_eq!(unusable(&alone, START + DAY), None);
        let ended = unusable(&alone, START + 11 * DAY).unwrap();
        assert_eq!(ended, "tls.cert: it expired at 2026-10-01T14:13:20Z");
        let early = unusable(&[("tls.cert", new.clone())], START).unwrap();
        assert!(early.starts_with("tls.cert: it is not valid before "), "{early}");
        let both = [("tls.ca", old), ("tls.ca", new)];
        assert_eq!(unusable(&both, START + 11 * DAY), None, "one authority is enough");
        assert!(unusable(&both, START + 40 * DAY).is_some());
    }
}
