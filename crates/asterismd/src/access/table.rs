//! The access table: who may make each call, and which controller answers it.
//!
//! A call that is not listed needs an admin. A test compares the table with the service definition.

use AnsweredBy::{Leader, LeaderUnlessStale, NamedNode, OutgoingLeader, Receiver};
use Effect::{Changes, Reads};
use asterism_model::AccessRole::{self, Admin, Operator, Viewer};

/// Who may make a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// Callers with this role or a higher one.
    Role(AccessRole),
    /// Controllers, in their own name.
    Node,
    /// Both.
    NodeOr(AccessRole),
}

/// Which controller answers a call. The router of the admin service forwards the request there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AnsweredBy {
    /// The controller that receives the request.
    Receiver,
    Leader,
    /// The leader, or the receiver if the request's `consistency` is `STALE`.
    LeaderUnlessStale,
    /// The leader, although another controller leads by the time it answers.
    OutgoingLeader,
    /// The controller in the request's `node`, or the receiver if that is 0.
    NamedNode,
}

/// The service between controllers. It also checks that each sender is the node that it claims to be.
const RAFT: &str = "/asterism.raft.v1.Raft/";
const ADMIN: &str = "/asterism.admin.v1.Admin/";

/// What a call does. Changes are held to a rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Effect {
    Reads,
    Changes,
}

type Row = (&'static str, Effect, Need, AnsweredBy);

/// The calls of the admin service.
const CALLS: &[Row] = &[
    // Controllers query each other's status.
    ("GetClusterStatus", Reads, Need::NodeOr(Viewer), Receiver),
    // Its entry changes nothing, so monitoring may call it.
    ("Probe", Reads, Need::Role(Viewer), Leader),
    ("GetMetrics", Reads, Need::Role(Viewer), NamedNode),
    ("ListPools", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("ListHosts", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("ListNetworks", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("ListVms", Reads, Need::Role(Viewer), Leader),
    ("ListVmEvents", Reads, Need::Role(Viewer), Leader),
    ("GetTopology", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("GetPlan", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("GetSettings", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("ExportConfiguration", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("Explain", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("GetFirewall", Reads, Need::Role(Viewer), Leader),
    ("EvaluateFirewall", Reads, Need::Role(Viewer), Leader),
    ("Verify", Reads, Need::Role(Viewer), Leader),
    ("ListAlarms", Reads, Need::Role(Viewer), Leader),
    ("WhatIf", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("WatchEvents", Reads, Need::Role(Viewer), LeaderUnlessStale),
    ("Await", Reads, Need::Role(Viewer), Leader),
    // The trail reveals who works on the cluster, and from where.
    ("ListAudit", Reads, Need::Role(Operator), LeaderUnlessStale),
    ("ListCertificates", Reads, Need::Role(Operator), LeaderUnlessStale),
    // `operation_from_request` lists the operations, with the role that each needs.
    ("Write", Changes, Need::Role(Operator), Leader),
    // Its handler requires an admin for a take-over.
    ("ApplyConfiguration", Changes, Need::Role(Operator), Leader),
    ("AddXapiPool", Changes, Need::Role(Operator), Leader),
    ("ChangeXapiAccess", Changes, Need::Role(Operator), Leader),
    ("SilenceAlarm", Changes, Need::Role(Operator), Leader),
    ("RotateKeys", Changes, Need::Role(Operator), Leader),
    // The call connects to any given address. If the stored account works, the leader uses it again.
    ("CheckPool", Reads, Need::Role(Operator), Leader),
    ("PreviewWrite", Reads, Need::Role(Operator), Leader),
    ("MapVifs", Reads, Need::Role(Operator), Leader),
    ("Adopt", Changes, Need::Role(Operator), Leader),
    ("InitCluster", Changes, Need::Role(Admin), Receiver),
    ("ChangeMembers", Changes, Need::Role(Admin), Leader),
    ("TransferLeadership", Changes, Need::Role(Admin), OutgoingLeader),
    ("FinalizeUpgrade", Changes, Need::Role(Admin), Leader),
    ("RotateSecrets", Changes, Need::Role(Admin), Leader),
    ("RevokeCertificate", Changes, Need::Role(Admin), Leader),
    ("ExtendCertificates", Changes, Need::Role(Admin), NamedNode),
    ("ReplaceHostCa", Changes, Need::Role(Admin), Leader),
    ("IssueToken", Changes, Need::Role(Admin), Leader),
    ("SetWebhook", Changes, Need::Role(Admin), Leader),
    ("RemoveWebhook", Changes, Need::Role(Admin), Leader),
    // The name of a server can be the secret.
    ("ListWebhooks", Reads, Need::Role(Admin), Leader),
    ("TestWebhook", Changes, Need::Role(Admin), NamedNode),
    // The whole state, with sealed passwords in it.
    ("SaveSnapshot", Reads, Need::Role(Admin), LeaderUnlessStale),
    ("RestoreSnapshot", Changes, Need::Role(Admin), Leader),
    ("AcceptDataLoss", Changes, Need::Role(Admin), Leader),
    // Controllers send it directly to the leader.
    ("ReportDenied", Changes, Need::Node, Receiver),
    ("ReportCertificate", Changes, Need::Node, Receiver),
    ("CheckReach", Reads, Need::Node, Receiver),
];

/// Services that reveal only that the controller runs, and which methods it has.
const OPEN: [&str; 2] = ["/grpc.health.v1.Health/", "/grpc.reflection.v1.ServerReflection/"];

/// What the call to this path needs.
pub fn need(path: &str) -> Need {
    if path.starts_with(RAFT) {
        return Need::Node;
    }
    if OPEN.iter().any(|service| path.starts_with(service)) {
        return Need::NodeOr(Viewer);
    }
    path.strip_prefix(ADMIN).map_or(Need::Role(Admin), need_of_call)
}

/// What the admin service's call of this name needs.
pub fn need_of_call(method: &str) -> Need {
    find(method).map_or(Need::Role(Admin), |(_, _, need, _)| need)
}

/// Whether it may change something, as far as is known.
pub fn is_change(path: &str) -> bool {
    path.strip_prefix(ADMIN)
        .is_some_and(|method| find(method).is_none_or(|(_, effect, ..)| effect == Changes))
}

/// Which controller answers the call to this path; `None` if the call is not listed.
pub fn answered_by(path: &str) -> Option<AnsweredBy> {
    path.strip_prefix(ADMIN).and_then(find).map(|(.., answered_by)| answered_by)
}

fn find(method: &str) -> Option<Row> {
    CALLS.iter().find(|(name, ..)| *name == method).copied()
}

/// The last part of a path: `Write`.
pub fn method(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use asterism_api::v1;
    use prost::Message as _;
    use prost_types::FileDescriptorSet;

    use super::*;

    fn methods() -> Vec<String> {
        let files = FileDescriptorSet::decode(v1::FILE_DESCRIPTOR_SET).unwrap().file;
        let services = files.into_iter().flat_map(|file| file.service);
        let methods = services.filter(|service| service.name() == "Admin").flat_map(|service| service.method);
        methods.map(|method| method.name().to_owned()).collect()
    }

    #[test]
    fn every_call_of_the_admin_service_is_listed_and_no_other() {
        let mut declared = methods();
        let mut listed: Vec<String> = CALLS.iter().map(|(name, ..)| (*name).to_owned()).collect();
        assert!(declared.len() >= 17, "{declared:?}");
        declared.sort();
        listed.sort();
        assert_eq!(listed, declared, "say in CALLS what each call needs");
    }

    #[test]
    fn exactly_the_requests_with_a_consistency_may_be_stale() {
        let files = FileDescriptorSet::decode(v1::FILE_DESCRIPTOR_SET).unwrap().file;
        let messages = || files.iter().flat_map(|file| &file.message_type);
        for call in files.iter().flat_map(|file| &file.service).flat_map(|service| &service.method) {
            let input = call.input_type().rsplit('.').next().unwrap();
            let request = messages().find(|message| message.name() == input).unwrap();
            let has_consistency = request.field.iter().any(|field| field.name() == "consistency");
            let listed = answered_by(&format!("{ADMIN}{}", call.name()));
            assert_eq!(listed == Some(LeaderUnlessStale), has_consistency, "{}", call.name());
        }
    }

    #[test]
    fn calls_permitted_to_viewers_change_nothing() {
        for (name, _, need, _) in CALLS {
            let path = format!("{ADMIN}{name}");
            let is_for_viewers = matches!(need, Need::Role(Viewer) | Need::NodeOr(Viewer));
            assert!(!is_for_viewers || !is_change(&path), "{name}");
        }
    }

    #[test]
    fn unlisted_calls_need_an_admin() {
        for path in ["/asterism.admin.v1.Admin/RemoveEverything", "/other.Service/Call", "", "/"] {
            assert_eq!(need(path), Need::Role(Admin), "{path}");
        }
        assert!(is_change("/asterism.admin.v1.Admin/RemoveEverything"));
    }
}
