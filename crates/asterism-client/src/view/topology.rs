//! The view of a topology, for JSON and YAML. Drawings use the gRPC message directly.

use asterism_api::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::{
    View,
    gateway::GatewayView,
    shape::{ConversionView, shape_word},
    time, word,
};
use crate::output::tree;

#[derive(Debug, Serialize, JsonSchema)]
pub struct TopologyView {
    pub network: String,
    pub network_id: u32,
    pub encapsulation: String,
    pub mtu: u32,
    pub vni: Option<u32>,
    /// The requested shape: `stars` or `mesh`. A mesh ignores resilience, detection and preferred centers.
    pub shape: String,
    /// Null unless the shape is changing.
    pub conversion: Option<ConversionView>,
    pub resilience: String,
    pub detection: String,
    pub revision: u64,
    pub pool_center: Option<ChoiceView>,
    /// The next pool-center, during a move.
    pub next_pool: Option<NextPoolView>,
    /// Omitted if the network is isolated.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gateway: Option<GatewayView>,
    pub root: Option<String>,
    /// All pools with their hosts. In a mesh they have no centers.
    pub stars: Vec<StarView>,
    pub links: Vec<LinkView>,
    /// What the moves in progress are waiting for.
    pub waiting: Vec<String>,
    #[serde(skip)]
    message: v1::Topology,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct ChoiceView {
    pub holder: String,
    pub cause: String,
    pub since: String,
    /// The evidence that led to replacing the previous holder, if any.
    pub evidence: Option<String>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct NextPoolView {
    pub pool: String,
    pub cause: String,
    /// Whether the root and its standby are already drained.
    pub is_drained: bool,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct NextCenterView {
    pub host: String,
    pub cause: String,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct DrainView {
    pub host: String,
    /// Whose traffic is drained: `standby`, `all` (all lower hosts), or `cut` (all, and the tunnels to them
    /// are temporarily removed).
    pub extent: String,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct StarView {
    pub pool: String,
    pub transport: String,
    pub center: Option<ChoiceView>,
    pub standby: Option<String>,
    /// The next star-center, during a move.
    pub next: Option<NextCenterView>,
    /// The host that is being drained.
    pub drain: Option<DrainView>,
    pub preferred_host: Option<String>,
    pub members: Vec<MemberView>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[schemars(rename = "StarMemberView")]
pub struct MemberView {
    pub host: String,
    pub rank: String,
    pub standing: String,
    pub address: String,
    pub health: String,
    /// How many uplinks it can have: `several` or `one`.
    pub uplinks: String,
    /// The peer through which the host sends toward the root.
    pub active_uplink: Option<String>,
    /// Its running VMs on this network: the name of each, else its id, else its port. Omitted if empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub vms: Vec<String>,
}

#[derive(Debug, Serialize, JsonSchema)]
pub struct LinkView {
    pub from: String,
    pub to: String,
    pub state: String,
    pub state_at_from: String,
    pub state_at_to: String,
    pub is_backup: bool,
    /// A tunnel of a mesh. It is not active while a future mesh is probed.
    pub is_direct: bool,
    /// Whether `from` sends through this link; null if unknown.
    pub is_active: Option<bool>,
    /// The BFD interval.
    pub interval_ms: u32,
    /// What `from` sends and receives; omitted until it is measured, and in lists of topologies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traffic: Option<super::traffic::TrafficView>,
}

impl From<v1::Topology> for TopologyView {
    fn from(message: v1::Topology) -> Self {
        Self {
            network: message.network.clone(),
            network_id: message.network_id,
            encapsulation: word!(Encapsulation, "ENCAPSULATION_", message.encapsulation),
            mtu: message.mtu,
            vni: message.vni,
            shape: shape_word(message.shape()).into(),
            conversion: message.conversion.as_ref().map(|it| ConversionView::of(it, message.shape())),
            resilience: word!(Resilience, "RESILIENCE_", message.resilience),
            detection: word!(Detection, "DETECTION_", message.detection),
            revision: message.revision,
            next_pool: message.next_pool.as_ref().map(NextPoolView::from),
            waiting: message.waiting.clone(),
            pool_center: message.pool_center.as_ref().map(ChoiceView::from),
            gateway: message.gateway.as_ref().map(GatewayView::from),
            root: root_of(&message).map(ToOwned::to_owned),
            stars: message.stars.iter().map(StarView::from).collect(),
            links: message.links.iter().map(LinkView::from).collect(),
            message,
        }
    }
}

/// The star-center of the pool-center.
pub fn root_of(topology: &v1::Topology) -> Option<&str> {
    let pool = &topology.pool_center.as_ref()?.holder;
    let star = topology.stars.iter().find(|star| star.pool == *pool)?;
    star.center.as_ref().map(|center| center.holder.as_str())
}

/// Whether the lower host sends through another uplink. If the leader does not know, backup links count as
/// inactive.
pub fn is_inactive(link: &v1::Link) -> bool {
    link.is_active.map_or(link.is_backup, |is_active| !is_active)
}

/// Whether the link belongs to a future mesh, and carries only BFD.
pub fn is_probe(link: &v1::Link) -> bool {
    link.is_direct && is_inactive(link)
}

/// The links of the stars.
pub fn uplinks(topology: &v1::Topology) -> impl Iterator<Item = &v1::Link> {
    topology.links.iter().filter(|link| !link.is_direct)
}

impl From<&v1::Choice> for ChoiceView {
    fn from(choice: &v1::Choice) -> Self {
        Self {
            holder: choice.holder.clone(),
            cause: word!(Cause, "CAUSE_", choice.cause),
            since: time(choice.since_ms),
            evidence: choice.evidence.clone(),
        }
    }
}

impl From<&v1::NextPool> for NextPoolView {
    fn from(next: &v1::NextPool) -> Self {
        let cause = word!(Cause, "CAUSE_", next.cause);
        Self { pool: next.pool.clone(), cause, is_drained: next.is_drained }
    }
}

impl From<&v1::NextCenter> for NextCenterView {
    fn from(next: &v1::NextCenter) -> Self {
        Self { host: next.host.clone(), cause: word!(Cause, "CAUSE_", next.cause) }
    }
}

impl From<&v1::Drain> for DrainView {
    fn from(drain: &v1::Drain) -> Self {
        Self { host: drain.host.clone(), extent: word!(DrainExtent, "DRAIN_EXTENT_", drain.extent) }
    }
}

impl From<&v1::Star> for StarView {
    fn from(star: &v1::Star) -> Self {
        Self {
            pool: star.pool.clone(),
            transport: star.transport.clone(),
            center: star.center.as_ref().map(ChoiceView::from),
            standby: star.standby.clone(),
            next: star.next.as_ref().map(NextCenterView::from),
            drain: star.drain.as_ref().map(DrainView::from),
            preferred_host: star.preferred_host.clone(),
            members: star.members.iter().map(MemberView::from).collect(),
        }
    }
}

impl From<&v1::Member> for MemberView {
    fn from(member: &v1::Member) -> Self {
        Self {
            host: member.host.clone(),
            rank: word!(Rank, "RANK_", member.rank),
            standing: word!(Standing, "STANDING_", member.standing),
            address: member.address.clone(),
            health: word!(Health, "HEALTH_", member.health),
            uplinks: word!(Uplinks, "UPLINKS_", member.uplinks),
            active_uplink: member.active_uplink.clone(),
            vms: member.vms.clone(),
        }
    }
}

impl From<&v1::Link> for LinkView {
    fn from(link: &v1::Link) -> Self {
        let state = |number: i32| word!(LinkState, "LINK_STATE_", number);
        Self {
            from: link.from.clone(),
            to: link.to.clone(),
            state: state(link.state),
            state_at_from: state(link.state_at_from),
            state_at_to: state(link.state_at_to),
            is_backup: link.is_backup,
            is_direct: link.is_direct,
            is_active: link.is_active,
            interval_ms: link.interval_ms,
            traffic: link.traffic.map(Into::into),
        }
    }
}

impl View for TopologyView {
    const KIND: &'static str = "Topology";
    // The columns are not used: a list of topologies is printed as a series of trees.
    const COLUMNS: &'static [&'static str] = &["NETWORK", "ROOT"];

    fn cells(&self) -> Vec<String> {
        vec![self.network.clone(), self.root.clone().unwrap_or_default()]
    }

    fn text(&self) -> String {
        tree::render(&self.message)
    }
}
