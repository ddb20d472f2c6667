//! Certificates of connections that are open, read once each.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError, Weak},
};

use asterism_api::ApiError;
use asterism_pki::{Certificate, Holder};
use tonic::transport::CertificateDer;

/// The maximum length of a caller's name, in characters. Each audit entry stores the name.
pub(super) const NAME: usize = 64;

/// A connection's certificates, as TLS has them.
type Chain = Vec<CertificateDer<'static>>;

/// The parsed data of a client's certificate.
#[derive(Debug)]
pub struct Seen {
    pub holder: Holder,
    pub names: Vec<String>,
    pub key_id: String,
    /// Seconds since the Unix epoch.
    pub ends: i64,
}

/// How long before its expiry a certificate causes a warning.
const SOON_SECONDS: i64 = 14 * asterism_pki::DAY;
/// The most remembered client certificates. Those that expire first are dropped first.
const CALLERS: usize = 256;

/// The latest certificate expiry of each caller, by name.
#[derive(Debug, Clone, Default)]
pub struct SeenCallers {
    ends: Arc<Mutex<BTreeMap<String, i64>>>,
}

impl SeenCallers {
    fn note(&self, seen: &Seen) {
        let Holder::Caller { name, .. } = &seen.holder else { return };
        let mut ends = self.lock();
        let latest = ends.entry(name.clone()).or_insert(seen.ends);
        *latest = seen.ends.max(*latest);
        if ends.len() > CALLERS {
            let first = ends.iter().min_by_key(|(_, ends)| **ends).map(|(name, _)| name.clone());
            if let Some(first) = first {
                ends.remove(&first);
            }
        }
    }

    /// The certificates that expire soon but are still valid; `now` is Unix time in seconds.
    pub fn ending(&self, now: i64) -> Vec<(String, i64)> {
        let is_ending = |ends: i64| (0..SOON_SECONDS).contains(&ends.saturating_sub(now));
        self.lock()
            .iter()
            .filter(|(_, ends)| is_ending(**ends))
            .map(|(name, ends)| (name.clone(), *ends))
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, i64>> {
        self.ends.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The parsed certificate of an open connection.
type Known = (Weak<Chain>, Arc<Seen>);

/// Keyed by the address of the certificates, which all requests of a connection share. The weak reference
/// prevents the reuse of that address.
pub struct SeenCertificates {
    known: Mutex<BTreeMap<usize, Known>>,
    callers: SeenCallers,
}

impl SeenCertificates {
    pub fn new(callers: SeenCallers) -> Self {
        Self { known: Mutex::default(), callers }
    }

    /// # Errors
    /// The certificate can't be read.
    pub fn get_or_parse(&self, chain: &Arc<Chain>) -> Result<Arc<Seen>, ApiError> {
        let place = Arc::as_ptr(chain) as usize;
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, seen)) = known.get(&place) {
            return Ok(seen.clone());
        }
        let seen = Arc::new(read(chain)?);
        self.callers.note(&seen);
        known.retain(|_, (connection, _)| connection.strong_count() > 0);
        known.insert(place, (Arc::downgrade(chain), seen.clone()));
        Ok(seen)
    }
}

fn read(chain: &Chain) -> Result<Seen, ApiError> {
    let unreadable = |why: String| ApiError::NotPermitted(format!("the client certificate: {why}"));
    let leaf = chain.first().ok_or_else(|| unreadable("there is none".into()))?;
    let certificate =
        Certificate::from_der(leaf).map_err(|error| unreadable(asterism_model::chain(&error)))?;
    let holder = match certificate.holder() {
        Holder::Caller { name, role } => Holder::Caller { name: name.chars().take(NAME).collect(), role },
        Holder::Host { name } => Holder::Host { name: name.chars().take(NAME).collect() },
        holder @ (Holder::Node(_) | Holder::Ovsdb | Holder::Authority | Holder::Other) => holder,
    };
    Ok(Seen {
        holder,
        names: certificate.names().to_vec(),
        key_id: certificate.key_id(),
        ends: certificate.ends(),
    })
}

#[cfg(test)]
mod tests {
    use asterism_model::AccessRole;

    use super::*;

    #[test]
    fn users_are_warned_before_their_newest_certificate_expires() {
        const DAY: i64 = asterism_pki::DAY;
        let callers = SeenCallers::default();
        for (name, days) in [("alice", 5), ("bob", 5), ("bob", 300), ("carol", 40), ("dave", -1)] {
            let holder = Holder::Caller { name: name.into(), role: AccessRole::Operator };
            callers.note(&Seen { holder, names: Vec::new(), key_id: String::new(), ends: days * DAY });
        }
        assert_eq!(callers.ending(0), [("alice".to_owned(), 5 * DAY)]);
        assert_eq!(callers.ending(30 * DAY), [("carol".to_owned(), 40 * DAY)]);
    }
}
