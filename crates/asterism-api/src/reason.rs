//! Why a call failed, as programs read it: the names that `ErrorDetail.reason` may have.
//!
//! A refusal of the state has its own name (the tag of its stored form). Those that clients compare are
//! listed here too.

/// The names are part of the API, so a variant must not be renamed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case", const_into_str)]
pub enum Reason {
    // Any call.
    Invalid,
    NotFound,
    NotLeader,
    NoQuorum,
    Busy,
    RateLimited,
    OutcomeUnknown,
    Deadline,
    NotPermitted,
    ShuttingDown,
    Stopped,
    Internal,
    FeatureClosed,
    // Refusals of the state.
    NotInitialised,
    AlreadyInitialised,
    UnknownSession,
    PoolIsStatic,
    ConfigurationChanged,
    // Declarative configuration.
    MassRemoval,
    PasswordMissing,
    // Members of the cluster.
    AllDrained,
    MemberChange,
    MemberKnown,
    NotAVoter,
    NotTakenOver,
    QuorumAtRisk,
    #[strum(serialize = "replicas_too_old")]
    ControllersTooOld,
    TooManyVoters,
    UnknownMember,
    WrongClock,
    // Changes that the cluster lost.
    ChangesLost,
    NothingLost,
    TimelineUnlikely,
    // XAPI pools, and the keys for their passwords.
    KeyMissing,
    LabelAmbiguous,
    LabelsUnknown,
    NoClusterKey,
    NotAdoptable,
    NotXapi,
    PluginIsActive,
    XapiAuthentication,
    XapiFailed,
    XapiFingerprint,
    XapiOtherPool,
    XapiRights,
    XapiSlave,
    XapiUnreachable,
    XapiUntrusted,
}
