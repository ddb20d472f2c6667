//! Why a call failed, as programs read it: the names that `ErrorDetail.reason` may have.
//!
//! A refusal of the state has its own name (the tag of its stored form). Those that clients compare are
//! listed here too.

use std::fmt;

macro_rules! reasons {
    ($($reason:ident = $name:literal,)*) => {
        /// See `ErrorDetail.reason`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Reason {
            $($reason,)*
        }

        impl Reason {
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Self::$reason => $name,)*
                }
            }
        }
    };
}

reasons! {
    // Any call.
    Invalid = "invalid",
    NotFound = "not_found",
    NotLeader = "not_leader",
    NoQuorum = "no_quorum",
    Busy = "busy",
    RateLimited = "rate_limited",
    OutcomeUnknown = "outcome_unknown",
    Deadline = "deadline",
    NotPermitted = "not_permitted",
    ShuttingDown = "shutting_down",
    Stopped = "stopped",
    Internal = "internal",
    FeatureClosed = "feature_closed",
    // Refusals of the state.
    NotInitialised = "not_initialised",
    AlreadyInitialised = "already_initialised",
    UnknownSession = "unknown_session",
    PoolIsStatic = "pool_is_static",
    ConfigurationChanged = "configuration_changed",
    // Declarative configuration.
    MassRemoval = "mass_removal",
    PasswordMissing = "password_missing",
    // Members of the cluster.
    AllDrained = "all_drained",
    MemberChange = "member_change",
    MemberKnown = "member_known",
    NotAVoter = "not_a_voter",
    NotTakenOver = "not_taken_over",
    QuorumAtRisk = "quorum_at_risk",
    ReplicasTooOld = "replicas_too_old",
    TooManyVoters = "too_many_voters",
    UnknownMember = "unknown_member",
    WrongClock = "wrong_clock",
    // Changes that the cluster lost.
    ChangesLost = "changes_lost",
    NothingLost = "nothing_lost",
    TimelineUnlikely = "timeline_unlikely",
    // XAPI pools, and the keys for their passwords.
    KeyMissing = "key_missing",
    LabelAmbiguous = "label_ambiguous",
    LabelsUnknown = "labels_unknown",
    NoClusterKey = "no_cluster_key",
    NotAdoptable = "not_adoptable",
    NotXapi = "not_xapi",
    PluginIsActive = "plugin_is_active",
    XapiAuthentication = "xapi_authentication",
    XapiFailed = "xapi_failed",
    XapiFingerprint = "xapi_fingerprint",
    XapiOtherPool = "xapi_other_pool",
    XapiRights = "xapi_rights",
    XapiSlave = "xapi_slave",
    XapiUnreachable = "xapi_unreachable",
    XapiUntrusted = "xapi_untrusted",
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
