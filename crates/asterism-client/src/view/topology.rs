//! The view of a topology, for JSON and YAML. Drawings use the gRPC message directly.

use asterism_api::v1;

use super::{
    View,
    gateway::GatewayView,
    shape::{ConversionView, shape_word},
    sharing::SharingView,
    traffic::TrafficView,
};
use crate::output::tree;

generated!("topology");

impl TopologyView {
    fn shape(topology: &v1::Topology) -> String {
        shape_word(topology.shape()).into()
    }

    fn conversion(topology: &v1::Topology) -> Option<ConversionView> {
        topology.conversion.as_ref().map(|it| ConversionView::of(it, topology.shape()))
    }

    fn root(topology: &v1::Topology) -> Option<String> {
        root_of(topology).map(Into::into)
    }
}

impl PathMeasurementView {
    fn text(measurement: &v1::PathMeasurement) -> String {
        measurement.describe()
    }
}

/// The measurement of a link that loses packets although BFD is up.
pub fn bad_path(link: &v1::Link) -> Option<v1::PathMeasurement> {
    link.measurement.filter(|it| it.is_bad && link.state() != v1::LinkState::Down)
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

impl View for TopologyView {
    const KIND: &'static str = "Topology";

    fn text(&self) -> String {
        tree::render(&self.message)
    }
}
