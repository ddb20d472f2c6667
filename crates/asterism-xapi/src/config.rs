//! The settings of a pool session.

use std::{collections::BTreeSet, time::Duration};

use asterism_model::{XapiAddress, XapiUuid};

use crate::{Backoff, secret::Secret, tls::Trust};

/// The addresses, credentials, deadlines and limits for one pool.
#[derive(Debug, Clone)]
pub struct XapiConfig {
    /// The addresses that the operator gave. They are tried before `members`.
    pub addresses: BTreeSet<XapiAddress>,
    /// The pool's last known hosts, any of which may be the master now. The session also learns members from
    /// the pool.
    pub members: BTreeSet<XapiAddress>,
    /// The expected `pool.uuid`; `None` only for the first contact. The check is needed because an ejected
    /// host becomes the master of its own pool, and accepts the same password.
    pub expected_pool: Option<XapiUuid>,
    pub user: String,
    pub password: Secret,
    pub trust: Trust,
    /// Our name in the pool's session list: `asterism/<node>`. XAPI limits root's sessions per originator, so
    /// other clients' leaked sessions don't evict ours. Sessions of other users are limited per user.
    pub originator: String,
    /// The CA with which the pool's hosts should verify controllers, as PEM; `None` if none is to be
    /// installed.
    pub authority: Option<String>,
    /// How long to wait before the first login, because the pool refused the account earlier.
    pub refused_for: Option<Duration>,
    pub deadlines: Deadlines,
    pub limits: Limits,
    pub backoff: Backoff,
}

/// Timeouts and waiting times.
#[derive(Debug, Clone, Copy)]
pub struct Deadlines {
    /// For the TCP connection, and again for the TLS handshake.
    pub connect: Duration,
    /// For connecting to one address, logging in and reading the pool's uuid. A busy dom0 can take 30 s for
    /// each of the two responses.
    pub login: Duration,
    /// How long only the most likely address is tried, before all others are tried too.
    pub head_start: Duration,
    /// For calls that read or write the pool's database.
    pub call: Duration,
    /// For calls that run on a host, which may be slow. A plug, for example, configures bridges.
    pub plug: Duration,
    /// The timeout of `event.from`. A longer one delays detecting a master that fails without closing the
    /// connection.
    pub event: Duration,
    /// How much `event.from` may exceed its timeout, even on a fast master. Old versions check the timeout
    /// only every 10 s.
    pub event_overshoot: Duration,
    /// For reading all records: megabytes for a large pool.
    pub resync: Duration,
    /// For an active Xen Orchestra plugin to react to a change.
    pub plugin: Duration,
    /// For logging out in the background.
    pub logout: Duration,
    /// The pause before retrying an address that refused the account. Failed logins cost the host seconds,
    /// fill its logs, and may lock the account.
    pub refused: Duration,
    /// The pause after [`Limits::refusals`] refusals.
    pub refused_again: Duration,
}

/// Limits on sizes and counts.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Longest answer, in bytes. All records of a pool with 64 hosts and 5,000 VIFs are about 10 MB.
    pub answer: usize,
    /// The maximum number of redirects from one address: two slaves may name each other as master.
    pub hints: usize,
    /// The number of refused logins before the long pause. Directory services usually lock an account after
    /// five or ten failures, and other clients may share the account.
    pub refusals: u32,
    /// The maximum number of idle connections.
    pub idle_connections: usize,
    /// The maximum number of concurrent calls; further ones are refused. XAPI serves a few hundred
    /// connections.
    pub calls: usize,
}

impl Default for Deadlines {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(5),
            login: Duration::from_secs(75),
            head_start: Duration::from_secs(2),
            call: Duration::from_secs(60),
            plug: Duration::from_secs(120),
            event: Duration::from_secs(30),
            event_overshoot: Duration::from_secs(15),
            resync: Duration::from_secs(120),
            plugin: Duration::from_secs(5),
            logout: Duration::from_secs(5),
            refused: Duration::from_secs(120),
            refused_again: Duration::from_secs(24 * 3600),
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self { answer: 64 << 20, hints: 3, refusals: 3, idle_connections: 4, calls: 128 }
    }
}

impl XapiConfig {
    /// A configuration with the default deadlines and limits.
    pub fn new(
        addresses: BTreeSet<XapiAddress>,
        user: impl Into<String>,
        password: Secret,
        trust: Trust,
        originator: impl Into<String>,
    ) -> Self {
        Self {
            addresses,
            members: BTreeSet::new(),
            expected_pool: None,
            user: user.into(),
            password,
            trust,
            originator: originator.into(),
            authority: None,
            refused_for: None,
            deadlines: Deadlines::default(),
            limits: Limits::default(),
            backoff: Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) },
        }
    }
}
