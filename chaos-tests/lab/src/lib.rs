//! The laboratory: real Open vSwitch hosts, VMs and controllers as network namespaces of one machine.
//!
//! The end-to-end tests, the chaos harness and the [`driver`] build on it. A program calls
//! [`sandbox::enter`] first (a test: [`in_sandbox`]) and then [`Lab::builder`]; nothing here touches the
//! machine's own network, and nothing outlives the process. All calls block, because a laboratory waits for
//! processes, not for sockets.
//!
//! The controllers are a black box. The laboratory runs `asterismd` and `asterctl` as programs and reads
//! OVSDB with Open vSwitch's tools, so its observations are independent of the product.

mod address;
mod announcement;
mod answers;
mod binaries;
mod broadcast_probe;
mod builder;
mod cluster;
mod control;
mod controller;
mod cpu_quota;
mod daemon;
pub mod dhcp;
pub mod driver;
mod error;
mod fabric;
pub mod files;
pub mod frames;
mod host;
mod intruder;
mod lab;
mod netns;
mod nic;
mod operator;
mod parallel;
mod pki;
pub mod probe;
mod process;
pub mod rows;
pub mod sandbox;
pub mod scenario;
mod sites;
pub mod table;
mod tool;
mod vm;
pub mod wait;
mod web;
mod worker;
mod xapi;

pub use address::{HostName, INTRUDER, OPERATOR, controller as controller_address, mac_of};
pub use announcement::Announcement;
pub use answers::{
    ClusterStatus, ControllerProgress, ControllerStatus, Fence, Holder, HostStatus, LinkStatus,
    NetworkStatus, Reactions, StarStatus, TopologyStatus,
};
pub use binaries::find as find_program;
pub use broadcast_probe::{BROADCAST_PORT, BroadcastProbe, Received};
pub use builder::LabBuilder;
pub use cluster::TRANSPORT;
pub use controller::{Controller, ControllerState, HostSessions};
pub use daemon::Daemon;
pub use error::{LabError, Result};
pub use fabric::{Defect, Fabric, Loss, Underlay};
pub use host::{
    BridgeRef, Daemons, Host, HostState, MuteHost, OvsdbListen, SITE_BRIDGE, SITE_NIC, TRANSPORT_BRIDGE,
    Vsctl,
};
pub use intruder::{Intruder, broadcast_frame, send_vxlan_from};
pub use lab::{AllRows, Lab, Migrated, Migrating, Migration, OFFICE, OFFICE_TAG};
pub use netns::Netns;
pub use operator::Operator;
pub use pki::{Authority, Identity, Keys};
pub use sites::{LinkQuality, Links};
pub use tool::{Output, Tool};
pub use vm::{Cidr, MTU_DEFAULT, Vm, VmSpec};
pub use web::{Browser, WebServer};
pub use worker::{Ending, Worker};
pub use xapi::{SwitchReset, XAPI_PASSWORD, XAPI_USER, XapiPool};
