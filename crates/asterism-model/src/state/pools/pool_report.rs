//! Whether an XCP-ng pool trusts the cluster: which CA its hosts have, and whether it accepts the account.
//!
//! These facts are replicated, so that the next leader recognizes that the cluster's CA was replaced, and
//! does not try a refused password again.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::state::{
    Timestamp,
    networks::network::is_default,
    pools::xapi::{CertificateFingerprint, XapiPool},
};

/// How often the cluster's CA is restored within [`WINDOW_MS`] after other software has replaced it. Xen
/// Orchestra's plugin may replace the CA at each of its starts. Software that replaces it more often is left
/// alone, since the two would otherwise take turns without end.
pub const REPAIRS: usize = 3;
/// The period in which [`REPAIRS`] are counted, in milliseconds: a day.
pub const WINDOW_MS: u64 = 24 * 3600 * 1000;

/// A fact that the leader reports about a pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PoolReport {
    /// The hosts trust this CA, which is the cluster's.
    TrustsCluster(CertificateFingerprint),
    /// The hosts trust this CA, which belongs to other software.
    TrustsOther(CertificateFingerprint),
    /// The pool refuses the stored account.
    RefusesAccount,
    AcceptsAccount,
}

impl fmt::Display for PoolReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TrustsCluster(ours) => {
                write!(f, "its hosts trust the cluster's CA, with fingerprint {ours}")
            }
            Self::TrustsOther(other) => write!(
                f,
                "the cluster's CA was replaced by another SDN controller's, with fingerprint {other}"
            ),
            Self::RefusesAccount => f.write_str("it refuses the cluster's user name or password"),
            Self::AcceptsAccount => f.write_str("it accepts the cluster's user name and password again"),
        }
    }
}

/// The record of which CA a pool's hosts trust for SDN controllers. Only a pool that has had the cluster's CA
/// has one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolAuthority {
    /// The cluster's CA that the pool last had.
    pub ours: CertificateFingerprint,
    /// The CA that has replaced the cluster's, if any.
    #[serde(default, skip_serializing_if = "is_default")]
    pub other: Option<CertificateFingerprint>,
    /// The times of the last replacements, oldest first; at most one more than [`REPAIRS`].
    #[serde(default, skip_serializing_if = "is_default")]
    pub replaced: Vec<Timestamp>,
}

impl PoolAuthority {
    /// Whether the CA was replaced so often recently that it is no longer restored.
    pub fn is_contested(&self, now: Timestamp) -> bool {
        let first = self.replaced.first();
        self.replaced.len() > REPAIRS && first.is_some_and(|first| now.0.saturating_sub(first.0) < WINDOW_MS)
    }
}

impl XapiPool {
    /// Records a report, and returns whether it changed anything.
    pub(crate) fn record_report(&mut self, report: PoolReport, now: Timestamp) -> bool {
        match report {
            PoolReport::TrustsCluster(ours) => {
                if let Some(known) = &mut self.authority {
                    let is_new = known.ours != ours || known.other.is_some();
                    (known.ours, known.other) = (ours, None);
                    return is_new;
                }
                self.authority = Some(PoolAuthority { ours, other: None, replaced: Vec::new() });
                true
            }
            PoolReport::TrustsOther(other) => {
                // A pool that never had the cluster's CA has lost nothing.
                let Some(known) = self.authority.as_mut().filter(|known| known.other != Some(other)) else {
                    return false;
                };
                known.other = Some(other);
                known.replaced.push(now);
                let surplus = known.replaced.len().saturating_sub(REPAIRS + 1);
                known.replaced.drain(..surplus);
                true
            }
            PoolReport::RefusesAccount => self.refused_at.replace(now).is_none(),
            PoolReport::AcceptsAccount => self.refused_at.take().is_some(),
        }
    }
}
