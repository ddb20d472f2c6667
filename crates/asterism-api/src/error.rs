//! The errors of the admin service.

use asterism_model::{
    NodeId, Refusal,
    config::{ConfigError, Resource},
};
use tonic::{Code, Status};

use crate::{
    FieldError, Reason, status,
    v1::{ErrorDetail, Leader},
};

/// A failed call on the server. Becomes a [`Status`] with an [`ErrorDetail`].
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// The state refused it; nothing changed.
    #[error("{0}")]
    Refused(Refusal),
    /// A field is malformed; nothing was proposed.
    #[error(transparent)]
    Invalid(#[from] FieldError),
    /// An error about one resource of a configuration.
    #[error("{resource}: {error}")]
    OfResource { resource: Resource, error: Box<ApiError> },
    /// The requested object does not exist.
    #[error("{0}")]
    NotFound(String),
    /// Another controller leads, or none does; nothing was proposed. The client asks the leader, or tries
    /// again.
    #[error("{}", match .leader {
        Some((node, address)) => format!("this controller does not lead: ask controller {node} at {address}"),
        None => "no leader answers: an election is running, or a majority of the controllers is down".to_owned(),
    })]
    NotLeader { leader: Option<(NodeId, String)> },
    /// The leader was replaced before it answered, so the change may have been made. The client asks the new
    /// leader.
    #[error("{}", match .leader {
        Some((node, address)) => format!("the leader was replaced before it answered: ask controller {node} at {address}"),
        None => "the leader was replaced before it answered".to_owned(),
    })]
    LeaderReplaced { leader: Option<(NodeId, String)> },
    /// The leader refuses this controller, which may have been removed. Nothing was proposed; the client asks
    /// another controller.
    #[error("the leader refuses this controller: {0}")]
    ForwardingDenied(String),
    /// This controller is no member any more. The client asks one that is.
    #[error("this controller was removed from its cluster: stop it, and ask controller {} at {address}", .member.0)]
    Removed { member: NodeId, address: String },
    /// The controller that the request is for can't be connected; nothing happened.
    #[error("controller {} does not answer", .node.0)]
    NoAnswer { node: NodeId },
    /// The leader can't reach a majority; nothing happened.
    #[error("no quorum: {0}")]
    NoQuorum(String),
    /// Too much work is in progress; nothing happened.
    #[error("busy: {0}; try again later")]
    Busy(String),
    /// One caller asks for too many changes at once; nothing happened.
    #[error("{0}")]
    RateLimited(String),
    /// Proposed, and not answered in time: it may have happened, or may yet.
    #[error("outcome unknown: {0}")]
    OutcomeUnknown(String),
    /// The deadline of a call that changes nothing passed.
    #[error("deadline passed: {0}")]
    Deadline(String),
    /// The client's certificate doesn't allow it.
    #[error("not permitted: {0}")]
    NotPermitted(String),
    /// A pool's XAPI can't be used as was asked; nothing was stored.
    #[error("{problem}; nothing was stored")]
    Pool {
        /// See `ErrorDetail.reason`.
        reason: Reason,
        /// The field of the request that must change.
        field: &'static str,
        problem: String,
    },
    /// The leader has no session with the pool whose network the request names by label; nothing changed.
    #[error(
        "the network labels of pool `{pool}` are unknown while its XAPI does not answer; use a bridge name: {bridges}"
    )]
    LabelsUnknown { pool: String, bridges: String },
    /// The change of the cluster is not possible; nothing changed.
    #[error("{problem}")]
    Members {
        /// See `ErrorDetail.reason`.
        reason: Reason,
        problem: String,
    },
    #[error("this controller is shutting down")]
    ShuttingDown,
    /// The process is about to exit, for example after a disk failure. The client asks another controller.
    #[error("this controller has stopped: {0}")]
    Stopped(String),
    /// A bug, reported verbatim.
    #[error("internal error: {0}")]
    Internal(String),
}

impl From<ConfigError> for ApiError {
    fn from(error: ConfigError) -> Self {
        match error {
            ConfigError::Invalid { resource, field, problem } => {
                Self::from(FieldError { field, problem }).of(&resource)
            }
            ConfigError::MassRemoval { .. } => {
                Self::Members { reason: Reason::MassRemoval, problem: error.to_string() }
            }
            ConfigError::Refused(refusal) => refusal.into(),
        }
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

impl ApiError {
    /// Names the resource of a configuration that the error is about.
    #[must_use]
    pub fn of(mut self, resource: &Resource) -> Self {
        if let Self::Invalid(error) = &mut self {
            error.field = config_field(resource, &error.field);
        }
        Self::OfResource { resource: resource.clone(), error: Box::new(self) }
    }

    fn describe(&self) -> (Code, ErrorDetail) {
        let (code, reason, field) = match self {
            Self::Refused(refusal) => return (classify(refusal).0, refusal_detail(refusal)),
            Self::OfResource { resource, error } => {
                let (code, detail) = error.describe();
                return (code, resource_detail(resource, detail));
            }
            Self::Invalid(error) => (Code::InvalidArgument, Reason::Invalid, error.field.as_str()),
            Self::NotFound(_) => (Code::NotFound, Reason::NotFound, ""),
            Self::NotLeader { .. }
            | Self::ForwardingDenied(_)
            | Self::Removed { .. }
            | Self::NoAnswer { .. } => (Code::Unavailable, Reason::NotLeader, ""),
            Self::NoQuorum(_) => (Code::Unavailable, Reason::NoQuorum, ""),
            Self::Busy(_) => (Code::Unavailable, Reason::Busy, ""),
            Self::RateLimited(_) => (Code::ResourceExhausted, Reason::RateLimited, ""),
            Self::OutcomeUnknown(_) | Self::LeaderReplaced { .. } => {
                (Code::Unknown, Reason::OutcomeUnknown, "")
            }
            Self::Deadline(_) => (Code::DeadlineExceeded, Reason::Deadline, ""),
            Self::NotPermitted(_) => (Code::PermissionDenied, Reason::NotPermitted, ""),
            Self::Pool { reason, field, .. } => (Code::FailedPrecondition, *reason, *field),
            Self::Members { reason, .. } => (Code::FailedPrecondition, *reason, ""),
            Self::LabelsUnknown { .. } => (Code::Unavailable, Reason::LabelsUnknown, "xapi_networks"),
            Self::ShuttingDown => (Code::Unavailable, Reason::ShuttingDown, ""),
            Self::Stopped(_) => (Code::Unavailable, Reason::Stopped, ""),
            Self::Internal(_) => (Code::Internal, Reason::Internal, ""),
        };
        let mut detail = ErrorDetail { reason: reason.to_string(), field: field.to_owned(), leader: None };
        if let Self::NotLeader { leader } | Self::LeaderReplaced { leader } = self {
            detail.leader = leader.clone().map(|(node, address)| Leader { node: node.0, address });
        } else if let Self::Removed { member, address } = self {
            detail.leader = Some(Leader { node: member.0, address: address.clone() });
        }
        (code, detail)
    }
}

impl From<ApiError> for Status {
    fn from(error: ApiError) -> Self {
        let (code, detail) = error.describe();
        status::with_detail(code, &error.to_string(), &detail)
    }
}

/// The refusal's own name is its reason: the tag of its stored form.
fn refusal_detail(refusal: &Refusal) -> ErrorDetail {
    if let Refusal::OfResource { resource, refusal } = refusal {
        return resource_detail(resource, refusal_detail(refusal));
    }
    let reason = match serde_json::to_value(refusal) {
        Ok(serde_json::Value::String(name)) => name,
        Ok(serde_json::Value::Object(variant)) => {
            variant.into_iter().next().map(|(name, _)| name).unwrap_or_default()
        }
        Ok(_) | Err(_) => String::new(),
    };
    ErrorDetail { reason, field: classify(refusal).1.to_owned(), leader: None }
}

fn resource_detail(resource: &Resource, detail: ErrorDetail) -> ErrorDetail {
    ErrorDetail { field: format!("{resource}:{}", config_field(resource, &detail.field)), ..detail }
}

/// The field of a resource's configuration that corresponds to a field of a single operation.
fn config_field(resource: &Resource, field: &str) -> String {
    match (resource, field) {
        (Resource::Network(_), "vni") => "requested_vni".into(),
        (Resource::Network(_), "pool" | "host" | "transport" | "xapi_networks") => "pools".into(),
        (Resource::Host(_), "transport" | "mtu") => "transports".into(),
        (Resource::Pool(_), "addresses") => "xapi.addresses".into(),
        (_, "pool" | "host" | "network") => "name".into(),
        _ => field.strip_prefix("access").map_or_else(|| field.into(), |rest| format!("xapi{rest}")),
    }
}

/// A refusal's gRPC code, and the field that it is about.
fn classify(refusal: &Refusal) -> (Code, &'static str) {
    match refusal {
        Refusal::NotInitialised => (Code::FailedPrecondition, ""),
        Refusal::AlreadyInitialised { .. } => (Code::AlreadyExists, ""),
        Refusal::UnknownSession { .. } => (Code::Aborted, "request_id.session"),
        Refusal::OutOfSequence { .. } => (Code::FailedPrecondition, "request_id.sequence"),
        Refusal::TooMany { .. } | Refusal::Exhausted { .. } => (Code::ResourceExhausted, ""),
        Refusal::FeatureClosed { .. } => (Code::FailedPrecondition, ""),
        Refusal::FastDetection { .. } => (Code::InvalidArgument, "detection"),

        Refusal::NodeRetired { .. } | Refusal::NodeInvited { .. } => (Code::FailedPrecondition, "node"),
        Refusal::OtherClustersBackup { .. } => (Code::FailedPrecondition, "snapshot"),

        Refusal::UnknownPool { .. } => (Code::NotFound, "pool"),
        Refusal::PoolNameTaken { .. } => (Code::AlreadyExists, "name"),
        Refusal::PoolKnown { .. } => (Code::AlreadyExists, "addresses"),
        Refusal::NoXapiAddress => (Code::InvalidArgument, "addresses"),
        Refusal::PoolHasHosts { .. }
        | Refusal::PoolInUse { .. }
        | Refusal::PoolIsLeaving { .. }
        | Refusal::PoolIsStatic { .. }
        | Refusal::PoolListsHosts { .. }
        | Refusal::OtherPoolsInventory { .. } => (Code::FailedPrecondition, "pool"),

        Refusal::UnknownHost { .. } => (Code::NotFound, "host"),
        Refusal::HostNameTaken { .. } => (Code::AlreadyExists, "name"),
        Refusal::EndpointInvalid { .. } => (Code::InvalidArgument, "ovsdb"),
        Refusal::EndpointTaken { .. } => (Code::AlreadyExists, "ovsdb"),
        Refusal::TransportAddressTaken { .. } => (Code::AlreadyExists, "transports"),
        Refusal::TransportAddressInvalid { .. }
        | Refusal::NoTransport
        | Refusal::TransportSetAndRemoved { .. }
        | Refusal::OutsideAddressInvalid { .. }
        | Refusal::TransportMtuInvalid { .. } => (Code::InvalidArgument, "transports"),
        Refusal::TransportNotOnHost { .. } => (Code::FailedPrecondition, "transports"),
        Refusal::HostLeaving { .. }
        | Refusal::HostOfXapi { .. }
        | Refusal::HostNamedByXapi { .. }
        | Refusal::HostListed { .. }
        | Refusal::HostOutOfService { .. }
        | Refusal::HostPreferred { .. }
        | Refusal::HostDrained { .. }
        | Refusal::HostNotEncrypting { .. }
        | Refusal::OtherHostPreferred { .. } => (Code::FailedPrecondition, "host"),

        Refusal::NetworkNotDeleted { .. } => (Code::AlreadyExists, "network"),
        Refusal::GatewayImpossible { .. } => (Code::FailedPrecondition, "gateway"),
        Refusal::Firewall { .. } => (Code::FailedPrecondition, "firewall"),
        Refusal::Interfaces { .. } => (Code::FailedPrecondition, "interfaces"),
        Refusal::Subnet { .. } => (Code::FailedPrecondition, "subnet"),
        Refusal::CannotShare { .. } => (Code::FailedPrecondition, "tunnels"),
        Refusal::DescriptionInvalid { .. } => (Code::InvalidArgument, "description"),
        Refusal::UnknownNetwork { .. } | Refusal::UnknownDeletedNetwork { .. } => (Code::NotFound, "network"),
        Refusal::NetworkNameTaken { .. } => (Code::AlreadyExists, "name"),
        Refusal::NoPools | Refusal::PoolSetAndRemoved { .. } => (Code::InvalidArgument, "pools"),
        Refusal::PoolNotInNetwork { .. } => (Code::FailedPrecondition, "pools"),
        Refusal::TransportMissing { .. }
        | Refusal::TransportAddressShared { .. }
        | Refusal::TransportUnknown { .. }
        | Refusal::MixedIpVersions { .. } => (Code::FailedPrecondition, "transport"),
        Refusal::EncapsulationUnknownToXapi { .. } => (Code::InvalidArgument, "encapsulation"),
        Refusal::MtuTooLarge { .. } | Refusal::MtuTooSmall { .. } => (Code::InvalidArgument, "mtu"),
        Refusal::NoTunnelSecret
        | Refusal::AdoptedNotEncrypted { .. }
        | Refusal::NatNotEncrypted { .. }
        | Refusal::GreOverIpv6NotEncrypted { .. } => (Code::FailedPrecondition, "is_encrypted"),
        Refusal::VniTaken { .. } => (Code::AlreadyExists, "vni"),
        Refusal::NoStar { .. }
        | Refusal::NetworkNotAdopted { .. }
        | Refusal::NetworkInMotion { .. }
        | Refusal::NetworkIsOneStar { .. }
        | Refusal::NetworkIsMesh { .. }
        | Refusal::NetworkReleasing { .. } => (Code::FailedPrecondition, "network"),
        Refusal::AdoptedShape { .. } | Refusal::NoProtectedPorts { .. } | Refusal::MeshTooLarge { .. } => {
            (Code::FailedPrecondition, "shape")
        }
        Refusal::OneStarRequested => (Code::InvalidArgument, "shape"),
        Refusal::NetworkIsDual { .. } => (Code::FailedPrecondition, "resilience"),
        Refusal::PoolsNotAdopted { .. } => (Code::FailedPrecondition, "pools"),
        Refusal::PoolNetworkAdopted { .. } => (Code::AlreadyExists, "networks"),
        Refusal::BridgeInvalid { .. } => (Code::InvalidArgument, "bridge"),
        Refusal::PoolCenterUnknown { .. } => (Code::InvalidArgument, "pool_center"),
        Refusal::OtherPoolPreferred { .. } => (Code::FailedPrecondition, "pool"),
        // The one setting with a range.
        Refusal::SettingOutOfRange { .. } => (Code::InvalidArgument, "bfd_budget"),

        Refusal::OfResource { refusal, .. } => classify(refusal),
        Refusal::ConfigurationChanged { .. } => (Code::FailedPrecondition, "preconditions"),
        Refusal::IdentityConflict { .. } => (Code::FailedPrecondition, "cluster:identity"),

        Refusal::StaleEpoch { .. } | Refusal::StalePlan { .. } => (Code::Aborted, ""),
        Refusal::InvalidPlan { .. } => (Code::Internal, ""),
    }
}

#[cfg(test)]
mod tests {
    use asterism_model::SessionId;

    use super::*;
    use crate::{Class, Failure};

    #[test]
    fn a_refusal_keeps_its_name_its_field_and_its_sentence() {
        let refusal = Refusal::MtuTooSmall { mtu: 9, min: 576 };
        let failure = Failure::from_status(&ApiError::from(refusal.clone()).into());
        assert_eq!((failure.reason.as_str(), failure.field.as_str()), ("mtu_too_small", "mtu"));
        assert_eq!(failure.message, refusal.to_string());
        for (refusal, reason) in [
            (Refusal::PoolIsStatic { pool: "a".parse().unwrap() }, Reason::PoolIsStatic),
            (Refusal::NotInitialised, Reason::NotInitialised),
            (Refusal::AlreadyInitialised { name: "a".parse().unwrap() }, Reason::AlreadyInitialised),
            (Refusal::UnknownSession { session: SessionId(1) }, Reason::UnknownSession),
        ] {
            let failure = Failure::from_status(&ApiError::from(refusal).into());
            assert!(failure.is(reason), "{failure:?}");
        }
    }

    /// Clients must not treat this failure as final, since other controllers can answer.
    #[test]
    fn a_controller_whose_disk_failed_sends_callers_to_others() {
        let failure = Failure::from_status(&ApiError::Stopped("can't sync the log".into()).into());
        assert_eq!((failure.class, failure.reason.as_str()), (Class::Unavailable, "stopped"));
    }

    #[test]
    fn not_leader_names_the_node_to_ask() {
        let error = ApiError::NotLeader { leader: Some((NodeId(2), "10.0.0.2:7400".into())) };
        let failure = Failure::from_status(&error.into());
        assert_eq!(failure.leader.as_deref(), Some("10.0.0.2:7400"));
    }
}
