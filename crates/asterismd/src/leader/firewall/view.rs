//! What the leader knows about the tables of firewalls, for operators.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
    time::Duration,
};

use asterism_firewall::{Accident, Claims, Counters, Forgery};
use asterism_model::{HostId, NetworkId, NetworkState, firewall::Firewall, unseen::StricterRules};
use asterism_openflow::SwitchError;
use asterism_planner::Tick;
use futures::future::join_all;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};

use super::{answers::SharedExchanges, session::Report};

/// How long a question waits for new dumps.
const READ_DEADLINE: Duration = Duration::from_secs(1);

/// Keeps a report far below the largest entry of the log. The next report has the rest.
const MAX_CONFIRMED_NETWORKS: usize = 16;

/// Has each host of each network that has a subnet, or a firewall in mode `audit` or `enforce`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FirewallView {
    /// Whether the leader has a certificate that switches refuse from a server.
    pub is_client_only: bool,
    pub(super) bridges: BTreeMap<NetworkId, BTreeMap<HostId, BridgeView>>,
    pub(super) exchanges: BTreeMap<NetworkId, SharedExchanges>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BridgeView {
    pub lack: Option<Lack>,
    /// `None` while the host can't be expected to have the table.
    pub lacks_since: Option<Tick>,
    pub edited_at: Option<Tick>,
    pub floods: BTreeMap<u16, u64>,
    pub accidents: BTreeSet<Accident>,
    pub forgeries: BTreeMap<u16, Forgery>,
    pub claims: Arc<Claims>,
    pub lacks_meters: bool,
    pub lapses: u64,
    pub last_rules: Option<Firewall>,
    /// Whether this leader has seen `last_rules` on the host, and not only found them in the state.
    pub is_confirmed: bool,
    pub meter: Meter,
}

/// Why a host is not known to have the current table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Lack {
    #[error("its OVSDB does not answer")]
    Silent { had_rules: bool },
    #[error("it has no bridge for the network")]
    NoBridge,
    #[error("the leader changes nothing, in read-only mode or after lost changes")]
    Held,
    #[error("the leader has not recorded the network's VMs yet")]
    Members,
    #[error("its bridge is not set up to call the leader yet")]
    Rows,
    #[error("{0}")]
    NoPort(String),
    #[error("its switch is not connected to the leader at {target}{}", in_brackets(failure.as_deref()))]
    NoCall { target: String, failure: Option<String> },
    #[error("{0}")]
    Refused(SwitchError),
    #[error("its table is being written")]
    Writing,
}

fn in_brackets(text: Option<&str>) -> String {
    text.map(|text| format!(" ({text})")).unwrap_or_default()
}

/// The handle for the counters of one bridge. They are not part of a view, which would never rest.
#[derive(Clone)]
pub(super) struct Meter {
    pub ask: mpsc::Sender<oneshot::Sender<()>>,
    pub report: watch::Receiver<Report>,
}

impl FirewallView {
    /// With `None` for each host that has the current table.
    pub fn hosts(&self, network: NetworkId) -> impl Iterator<Item = (HostId, Option<&Lack>)> {
        self.of(network).map(|(host, bridge)| (host, bridge.lack.as_ref()))
    }

    pub fn lack(&self, network: NetworkId, host: HostId) -> Option<&Lack> {
        self.bridges.get(&network)?.get(&host)?.lack.as_ref()
    }

    /// The newest rules that a silent host can have: those confirmed there, or those that this leader found.
    pub fn last_rules(&self, network: NetworkId, host: HostId) -> Option<&Firewall> {
        self.bridges.get(&network)?.get(&host)?.last_rules.as_ref()
    }

    /// The hosts that the state lists as lacking stricter rules, and that are seen to have them. This view
    /// has the rules of `revision`, or newer ones.
    pub fn confirmed_rules(&self, state: &NetworkState, revision: u64) -> BTreeMap<NetworkId, StricterRules> {
        let listed = state.unseen().rules.iter().filter(|(_, rules)| rules.revision <= revision);
        let confirmed = listed.filter_map(|(id, rules)| {
            let (policy, bridges) = (state.networks().get(id)?.policy()?, self.bridges.get(id)?);
            let is_done = |bridge: &BridgeView| match &bridge.last_rules {
                // The stricter change may have been undone.
                Some(last) => bridge.is_confirmed && !policy.may_be_stricter_than(Some(last.policy())),
                None => matches!(bridge.lack, None | Some(Lack::NoBridge)),
            };
            let hosts = BTreeSet::from_iter(
                rules.hosts.iter().copied().filter(|it| bridges.get(it).is_none_or(is_done)),
            );
            (!hosts.is_empty()).then_some((*id, StricterRules { revision: rules.revision, hosts }))
        });
        confirmed.take(MAX_CONFIRMED_NETWORKS).collect()
    }

    /// How often bridges with VMs were found without their enforced rules.
    pub fn lapses(&self) -> BTreeMap<(NetworkId, HostId), u64> {
        let all = self.bridges.keys().flat_map(|&network| {
            self.of(network).map(move |(host, bridge)| ((network, host), bridge.lapses))
        });
        all.filter(|(_, lapses)| *lapses > 0).collect()
    }

    /// Whether most of the bridges that should call this leader do not.
    pub fn is_mostly_uncalled(&self) -> bool {
        let calls = self.bridges.values().flat_map(BTreeMap::values).filter_map(|bridge| match bridge.lack {
            None | Some(Lack::Refused(_) | Lack::Writing) => Some(true),
            Some(Lack::NoCall { .. } | Lack::NoPort(_)) => Some(false),
            Some(Lack::Silent { .. } | Lack::NoBridge | Lack::Held | Lack::Members | Lack::Rows) => None,
        });
        2 * calls.clone().filter(|calls| !calls).count() > calls.count()
    }

    /// The counters of each host's last dump.
    pub fn latest(&self, network: NetworkId) -> BTreeMap<HostId, Arc<Counters>> {
        self.of(network)
            .filter_map(|(host, it)| Some((host, it.meter.report.borrow().counters.clone()?)))
            .collect()
    }

    /// The same after a new dump on each host that answers in time.
    pub async fn read(&self, network: NetworkId) -> BTreeMap<HostId, Arc<Counters>> {
        let dumps = Vec::from_iter(self.of(network).filter_map(|(_, bridge)| {
            let (question, dumped) = oneshot::channel();
            (bridge.meter.report.borrow().is_connected && bridge.meter.ask.try_send(question).is_ok())
                .then_some(dumped)
        }));
        drop(timeout(READ_DEADLINE, join_all(dumps)).await);
        self.latest(network)
    }

    /// The number of ports that open too many connections.
    pub fn flooding_ports(&self, network: NetworkId) -> usize {
        self.of(network).map(|(_, bridge)| bridge.floods.len()).sum()
    }

    pub(super) fn of(&self, network: NetworkId) -> impl Iterator<Item = (HostId, &BridgeView)> {
        self.bridges.get(&network).into_iter().flatten().map(|(host, bridge)| (*host, bridge))
    }
}

impl PartialEq for Meter {
    fn eq(&self, other: &Self) -> bool {
        self.ask.same_channel(&other.ask)
    }
}

impl Eq for Meter {}

impl fmt::Debug for Meter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Meter")
    }
}
