//! End to end: three real controllers, real Open vSwitch, real `asterctl`, and probes that never stop.
//!
//! Each test is one laboratory and one promise. What is measured is what hosts hold, VMs receive and
//! operators read; nothing here knows the controllers' inside.

mod adoption;
mod attach;
mod authority;
mod centers;
mod controllers;
mod deposed;
mod files;
mod foreign;
mod hanging;
mod http;
mod inventory;
mod leftovers;
mod losses;
mod members;
mod mesh;
mod mtu;
mod neighbours;
mod operation;
mod orchestra;
mod readdressing;
mod refusals;
mod router;
mod silent;
mod stage;
mod trace;
mod web;
mod xapi;
