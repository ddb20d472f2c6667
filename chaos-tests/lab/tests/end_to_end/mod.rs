//! End to end: three real controllers, real Open vSwitch, real `asterctl`, and probes that never stop.
//!
//! Each test has its own laboratory. It observes only the hosts' databases, the VMs' traffic and the output
//! for operators.

mod addresses;
mod adoption;
mod attach;
mod authority;
mod centers;
mod controllers;
mod deposed;
mod features;
mod files;
mod firewall;
mod foreign;
mod forwarding;
mod gateway;
mod hanging;
mod hazards;
mod history;
mod http;
mod inventory;
mod joined;
mod leftovers;
mod losses;
mod manual;
mod members;
mod mesh;
mod migrations;
mod moves;
mod mtu;
mod neighbours;
mod openflow;
mod operation;
mod options;
mod orchestra;
mod overload;
mod pager;
mod qemu;
mod readdressing;
mod recovery;
mod revalidator;
mod router;
mod sentinels;
mod shared;
mod sickness;
mod silent;
mod sites;
mod stage;
mod steering;
mod trace;
mod tunnel_bridges;
mod tutorial;
mod undo;
mod web;
mod xapi;
