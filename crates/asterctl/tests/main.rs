//! Runs the program against a real controller, real OVSDB servers and simulated pools. No host has a switch,
//! so tunnels never come up; what needs them is tested in the laboratory.

#![allow(clippy::unwrap_used)]

/// A test with a new [`setup::Setup`]. The relay answers on other threads while the program runs.
macro_rules! test {
    ($name:ident, |$setup:ident| $body:block) => {
        #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
        async fn $name() {
            #[allow(unused_mut)]
            let mut $setup = crate::setup::Setup::new().await;
            $body
        }
    };
}

mod alarm_kinds;
mod alarms;
mod certificates;
mod changes;
mod contexts;
mod firewall_commands;
mod firewall_pools;
mod health;
mod hung_disk;
mod joining;
mod named_context;
mod networks;
mod package;
mod pki;
mod pools;
mod recovery;
mod refusals;
mod removals;
mod setup;
mod sharing;
mod subnets;
mod undo;
mod vms;
mod ways;
mod wording;
