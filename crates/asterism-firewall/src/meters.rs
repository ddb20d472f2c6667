//! The meters of a bridge. No bundle can change them, so they are set before its flows and deleted after
//! them.

use std::collections::{BTreeMap, BTreeSet};

use asterism_openflow::{Flow, Meter, Request};

use crate::{DropReason, Dropped};

/// A dump: the packets that each meter has dropped. The meter for a port's limits has the port's number.
#[derive(Debug, Default)]
pub struct Meters(pub BTreeMap<u32, u64>);

impl Meters {
    /// Whether a bundle adds a flow with a meter.
    pub fn are_used_by(bundle: &[Request<'_>]) -> bool {
        bundle.iter().any(|change| matches!(change, Request::Add(flow) if meter_of(flow).is_some()))
    }

    /// The requests for the meters of the flows that a bundle adds.
    pub fn needed_by(&self, bundle: &[Request<'_>]) -> Vec<Request<'static>> {
        let meters = bundle
            .iter()
            .filter_map(|change| if let Request::Add(flow) = change { meter_of(flow) } else { None });
        meters
            .map(|meter| {
                if self.0.contains_key(&meter.id) {
                    Request::ModifyMeter(meter)
                } else {
                    Request::AddMeter(meter)
                }
            })
            .collect()
    }

    /// The requests that delete what no flow of this table uses.
    pub fn unused_by(&self, table: &[Flow]) -> Vec<Request<'static>> {
        let used = BTreeSet::from_iter(table.iter().filter_map(meter_of).map(|meter| meter.id));
        self.0.keys().filter(|id| !used.contains(id)).map(|&id| Request::DeleteMeter { id }).collect()
    }

    /// Whether a flow of this table sends to the controller without a limit, since its meter is missing.
    pub fn leave_unlimited(&self, table: &[Flow]) -> bool {
        table.iter().filter_map(Flow::controller_meter).any(|meter| !self.0.contains_key(&meter.id))
    }

    pub fn dropped(&self) -> impl Iterator<Item = Dropped> {
        self.0.iter().filter(|(_, packets)| **packets > 0).filter_map(|(&id, &packets)| {
            Some(Dropped { port: id.try_into().ok()?, reason: DropReason::TooManyBroadcasts, packets })
        })
    }
}

fn meter_of(flow: &Flow) -> Option<Meter> {
    flow.meter().or_else(|| flow.controller_meter())
}
