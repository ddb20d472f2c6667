//! Operators' operations.

use asterism_model::{Operation, RequestId, SessionId};

use super::{
    FieldError, Within, firewall, host::host_change_from_proto, host::host_change_to_proto,
    host::host_spec_from_proto, host::host_spec_to_proto, network::change_from_proto,
    network::change_to_proto, network::spec_from_proto, network::spec_to_proto, parse, settings,
};
use crate::v1::{self, write_request::Operation as Message};

/// The operation of a request.
///
/// # Errors
/// A field is malformed, or there is no operation.
pub fn operation_from_request(request: &v1::WriteRequest) -> Result<Operation, FieldError> {
    let Some(message) = &request.operation else {
        return Err(FieldError::new("operation", "missing: expected one of the operations of WriteRequest"));
    };
    match message {
        Message::OpenSession(v1::OpenSession {}) => Ok(Operation::OpenSession),
        Message::AddPool(v1::AddPool { name }) => {
            Ok(Operation::AddPool { name: parse("add_pool.name", name)? })
        }
        Message::RemovePool(v1::RemovePool { pool, force }) => {
            Ok(Operation::RemovePool { pool: parse("remove_pool.pool", pool)?, force: *force })
        }
        Message::AddHost(message) => {
            let (pool, host) = host_spec_from_proto(message).within("add_host")?;
            Ok(Operation::AddHost { pool, host })
        }
        Message::UpdateHost(message) => Ok(Operation::UpdateHost {
            host: parse("update_host.host", &message.host)?,
            change: host_change_from_proto(message).within("update_host")?,
        }),
        Message::EnableHost(v1::EnableHost { host }) => {
            Ok(Operation::EnableHost { host: parse("enable_host.host", host)? })
        }
        Message::DisableHost(v1::DisableHost { host }) => {
            Ok(Operation::DisableHost { host: parse("disable_host.host", host)? })
        }
        Message::RemoveHost(v1::RemoveHost { host, force }) => {
            Ok(Operation::RemoveHost { host: parse("remove_host.host", host)?, force: *force })
        }
        Message::CreateNetwork(message) => {
            spec_from_proto(message).within("create_network").map(Operation::CreateNetwork)
        }
        Message::UpdateNetwork(message) => Ok(Operation::UpdateNetwork {
            network: parse("update_network.network", &message.network)?,
            change: change_from_proto(message).within("update_network")?,
        }),
        Message::DeleteNetwork(v1::DeleteNetwork { network }) => {
            Ok(Operation::DeleteNetwork { network: parse("delete_network.network", network)? })
        }
        Message::RestoreNetwork(v1::RestoreNetwork { network }) => {
            Ok(Operation::RestoreNetwork { network: parse("restore_network.network", network)?, from: None })
        }
        Message::RenameNetwork(v1::RenameNetwork { network, to }) => Ok(Operation::RenameNetwork {
            network: parse("rename_network.network", network)?,
            to: parse("rename_network.to", to)?,
        }),
        Message::RenameHost(v1::RenameHost { host, to }) => Ok(Operation::RenameHost {
            host: parse("rename_host.host", host)?,
            to: parse("rename_host.to", to)?,
        }),
        Message::RenamePool(v1::RenamePool { pool, to }) => Ok(Operation::RenamePool {
            pool: parse("rename_pool.pool", pool)?,
            to: parse("rename_pool.to", to)?,
        }),
        Message::ReleaseNetwork(v1::ReleaseNetwork { network }) => {
            Ok(Operation::ReleaseNetwork { network: parse("release_network.network", network)? })
        }
        Message::MoveCenter(v1::MoveCenter { network, host }) => Ok(Operation::MoveCenter {
            network: parse("move_center.network", network)?,
            host: parse("move_center.host", host)?,
        }),
        Message::MovePoolCenter(v1::MovePoolCenter { network, pool }) => Ok(Operation::MovePoolCenter {
            network: parse("move_pool_center.network", network)?,
            pool: parse("move_pool_center.pool", pool)?,
        }),
        Message::ChangeFirewall(message) => {
            firewall::change_from_proto(message).within("change_firewall").map(Operation::ChangeFirewall)
        }
        Message::ChangeSettings(message) => {
            settings::change_from_proto(*message).within("change_settings").map(Operation::ChangeSettings)
        }
    }
}

/// Converts an operation for `Write`. `None` for the controllers' own operations, for `InitCluster` and
/// `AdoptNetworks`, which have separate calls, and for operations with a password, which only a controller
/// can encrypt.
pub fn operation_to_proto(operation: &Operation) -> Option<Message> {
    Some(match operation {
        Operation::OpenSession => Message::OpenSession(v1::OpenSession {}),
        Operation::AddPool { name } => Message::AddPool(v1::AddPool { name: name.to_string() }),
        Operation::RemovePool { pool, force } => {
            Message::RemovePool(v1::RemovePool { pool: pool.to_string(), force: *force })
        }
        Operation::AddHost { pool, host } => Message::AddHost(host_spec_to_proto(pool, host)),
        Operation::UpdateHost { host, change } => Message::UpdateHost(host_change_to_proto(host, change)),
        Operation::EnableHost { host } => Message::EnableHost(v1::EnableHost { host: host.to_string() }),
        Operation::DisableHost { host } => Message::DisableHost(v1::DisableHost { host: host.to_string() }),
        Operation::RemoveHost { host, force } => {
            Message::RemoveHost(v1::RemoveHost { host: host.to_string(), force: *force })
        }
        Operation::CreateNetwork(spec) => Message::CreateNetwork(spec_to_proto(spec)),
        Operation::UpdateNetwork { network, change } => {
            Message::UpdateNetwork(change_to_proto(network, change))
        }
        Operation::DeleteNetwork { network } => {
            Message::DeleteNetwork(v1::DeleteNetwork { network: network.to_string() })
        }
        Operation::RestoreNetwork { network, from: None } => {
            Message::RestoreNetwork(v1::RestoreNetwork { network: network.to_string() })
        }
        Operation::RenameNetwork { network, to } => {
            Message::RenameNetwork(v1::RenameNetwork { network: network.to_string(), to: to.to_string() })
        }
        Operation::RenameHost { host, to } => {
            Message::RenameHost(v1::RenameHost { host: host.to_string(), to: to.to_string() })
        }
        Operation::RenamePool { pool, to } => {
            Message::RenamePool(v1::RenamePool { pool: pool.to_string(), to: to.to_string() })
        }
        Operation::ReleaseNetwork { network } => {
            Message::ReleaseNetwork(v1::ReleaseNetwork { network: network.to_string() })
        }
        Operation::MoveCenter { network, host } => {
            Message::MoveCenter(v1::MoveCenter { network: network.to_string(), host: host.to_string() })
        }
        Operation::MovePoolCenter { network, pool } => Message::MovePoolCenter(v1::MovePoolCenter {
            network: network.to_string(),
            pool: pool.to_string(),
        }),
        Operation::ChangeSettings(change) => Message::ChangeSettings(settings::change_to_proto(*change)),
        Operation::ChangeFirewall(change) => Message::ChangeFirewall(firewall::change_to_proto(change)?),
        Operation::InitCluster { .. }
        | Operation::ClaimEpoch { .. }
        | Operation::AddXapiPool { .. }
        | Operation::ChangeXapiAccess { .. }
        | Operation::RecordInventory { .. }
        | Operation::RecordPoolReport { .. }
        | Operation::RestoreNetwork { from: Some(_), .. }
        | Operation::Batch(_)
        | Operation::RecordDenied { .. }
        | Operation::ForgetHost { .. }
        | Operation::RecordUplinks { .. }
        | Operation::RecordProtectedPorts { .. }
        | Operation::LimitBfd { .. }
        | Operation::RecordSickness { .. }
        | Operation::SetBfdMultiplier { .. }
        | Operation::RecordCertificate(_)
        | Operation::RevokeCertificate { .. }
        | Operation::ReplaceHostCa(_)
        | Operation::RecordHostAccess(_)
        | Operation::IssueToken { .. }
        | Operation::UseToken { .. }
        | Operation::RecordAlarms(_)
        | Operation::SilenceAlarm(_)
        | Operation::ChangeWebhook(_)
        | Operation::RecordDelivery(_)
        | Operation::RecordHistory { .. }
        | Operation::RecordSeen(_)
        | Operation::RecordMembers(_)
        | Operation::RecordLostRules { .. }
        | Operation::RecordGuard { .. }
        | Operation::TurnTunnelKeys { .. }
        | Operation::AdoptNetworks { .. }
        | Operation::BindGateway { .. }
        | Operation::ForgetNetwork { .. }
        | Operation::ExtendNetwork { .. }
        | Operation::ReportDivergence { .. }
        | Operation::CorrectClock { .. }
        | Operation::RaiseLevel { .. }
        | Operation::SetBfdSecret { .. }
        | Operation::ResealSecrets { .. }
        | Operation::ChangeMembers(_)
        | Operation::RestoreState { .. }
        | Operation::RecoverCluster { .. }
        | Operation::AdoptTopology { .. } => return None,
    })
}

/// The request's place in its session.
pub fn request_id_from_proto(message: v1::RequestId) -> RequestId {
    RequestId { session: SessionId(message.session), sequence: message.sequence }
}

pub fn request_id_to_proto(request: RequestId) -> v1::RequestId {
    v1::RequestId { session: request.session.0, sequence: request.sequence }
}
