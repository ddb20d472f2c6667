//! Asterism's data types, and `apply`, which changes them.
//!
//! Pure: no I/O, no clock, no randomness, no hash order. Everything here is a value that can be compared,
//! ordered and stored. [`NetworkState`] is what the controllers agree on through Raft;
//! [`NetworkState::apply`] is the only way to change it, and gives the same answer on every replica.
//!
//! Reading order: [`id`], [`pool`], [`network`], [`topology`] (what is agreed on), [`command`] and [`apply`]
//! (how it changes), then [`target`], [`observed`], [`diff`], [`fence`] and [`state_version`] (what is done
//! with it on a host), [`inventory`] and [`pool_objects`] (the same of a pool).

mod access;
pub mod address;
pub mod adoption;
pub mod alarms;
pub mod apply;
pub mod audit;
pub mod backoff;
pub mod backup;
mod bfd_address;
pub mod caller;
pub mod clocks;
pub mod command;
pub mod config;
mod deleted;
pub mod diff;
pub mod encryption;
pub mod endpoint;
pub mod error_text;
pub mod event;
pub mod exclusions;
pub mod fence;
pub mod firewall;
pub mod firewall_rows;
pub mod gateway;
pub mod gateway_bridge;
pub mod hex;
pub mod history;
pub mod id;
mod indexed;
pub mod invariant;
pub mod inventory;
pub mod left_out;
pub mod level;
pub mod membership;
pub mod name;
pub mod network;
pub mod observed;
pub mod ovs_version;
pub mod pasted;
pub mod path_bridge;
pub mod pool;
mod pool_call;
mod pool_link;
pub mod pool_objects;
pub mod pool_report;
pub mod problem;
pub mod refusal;
pub mod revalidator;
pub mod role_text;
pub mod secret;
pub mod session;
pub mod settings;
pub mod shared;
pub mod state;
pub mod state_version;
pub mod stored;
pub mod target;
pub mod text;
mod text_map;
pub mod topology;
pub mod trunk;
pub mod tunnel_kind;
pub mod unseen;
pub mod vlan_probe;
pub mod xapi;

pub use access::{CertificateHolder, KnownCertificate, StoredToken};
pub use address::{AddressError, HostPort, Machine};
pub use adoption::{AdoptedNetwork, AdoptedPoolSpec, Adoption, AdoptionSpec};
pub use audit::{AuditEntry, AuditResult};
pub use backoff::Backoff;
pub use bfd_address::{BfdAddress, BfdAddresses, BfdFilter, BfdSecret};
pub use caller::{AccessRole, Caller};
pub use command::{
    Command, Effect, HostChange, HostRef, HostSpec, NetworkChange, NetworkSpec, Operation,
    PoolAttachmentSpec, Reply, RequestId, TransportChange,
};
pub use compact_str::CompactString;
pub use deleted::DeletedNetwork;
pub use diff::{
    Beacon, BridgeChange, BridgeClaim, BridgeRelease, BridgeRemoval, HostDiff, InterfaceChange, PortAddition,
    PortChange, PortClaim, PortRelease, PortRemoval,
};
pub use encryption::{Authentication, EncryptionObstacle, Guard, IpsecDaemon, Protection, SecretId};
pub use endpoint::OvsdbEndpoint;
pub use error_text::chain;
pub use event::{Event, EventKind, HostReport, TimelineCause};
pub use fence::{Fence, Outcome, Stamp, StoredFence};
pub use gateway::{ConfirmedVlan, Gateway, SiteBridge, SiteInterface, TargetVlan, VlanPlace, VlanPort};
pub use id::{ClusterId, DirectoryId, HostId, NetworkId, NodeId, PoolId, RowUuid, SessionId, XapiUuid};
pub use inventory::{HostInventory, PoolInventory, SiteNetwork, XapiHost};
pub use left_out::LeftOut;
pub use level::FeatureLevel;
pub use membership::{Invitation, MemberChange, MemberEvent, MemberRole, Membership, Readmission};
pub use name::{Name, NameError, TransportName};
pub use network::{Detection, Encapsulation, PoolAttachment, PrivateNetwork, Resilience, Shape, Vni};
pub use observed::{
    BfdState, BridgeSettings, ForeignTunnel, ObservedBridge, ObservedGuest, ObservedHost, ObservedInterface,
    ObservedPort, PluginPort, PoolBridge,
};
pub use ovs_version::OvsVersion;
pub use pool::{Datapath, ETHERNET_MTU, Host, Pool, Transport, Uplinks};
pub use pool_call::{CallOutcome, PoolCall};
pub use pool_link::PoolLink;
pub use pool_objects::{
    ObjectRef, ObservedAuthority, ObservedController, ObservedPool, ObservedPoolHost, ObservedPoolNetwork,
    ObservedTransport, ObservedTunnel, ObservedVm, PluginNetwork, PoolAdoption, PoolNetworkKey,
    PoolProtection, PoolTarget, TargetPoolNetwork, TunnelStatus, VmKind,
};
pub use pool_report::{PoolAuthority, PoolReport};
pub use refusal::{Listing, Refusal};
pub use secret::{ReencryptedSecret, SealedSecret, SecretOwner};
pub use settings::{ClusterSettings, Mode, SettingsChange};
pub use shared::Shared;
pub use state::{ClusterIdentity, NetworkState, Timestamp};
pub use state_version::StateVersion;
pub use stored::{StoredError, decode_command, decode_state, encode_command, encode_state};
pub use target::{
    Bfd, BondMode, BridgeAdoption, BridgeOwner, HostTarget, PortRole, TargetBridge, TargetPort, Tunnel,
};
pub use text_map::TextMap;
pub use topology::{
    Cause, Choice, DirectedKeys, Drain, DrainExtent, NextCenter, NextPool, Rank, Star, StarPlan, Topology,
    TopologyPlan, Wiring,
};
pub use trunk::{LinkEnd, Qinq, SharedEvent, TrunkLink, TunnelMode};
pub use tunnel_kind::TunnelKind;
pub use xapi::{CertificateFingerprint, Management, XapiAccess, XapiAddress, XapiPool, XapiTrust};
