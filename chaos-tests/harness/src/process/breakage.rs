//! Deliberate bugs that test the oracles of process runs. None of them changes the product.

use std::{fmt, time::Duration};

use asterism_lab::{
    Host, LabError, Result,
    frames::{BROADCAST, FrameSocket, frame},
    probe::FORBIDDEN_PORT,
    wait,
};
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::{disk::Behavior, firewall, setup, world::World};

/// A deliberate bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Breakage {
    /// Disks acknowledge syncs without persisting the data.
    LyingDisks,
    /// Clients treat a stale read from any controller as current.
    StaleReads,
    /// A host's fence is reset to an older value.
    FenceFalls,
    /// A host delivers frames to a VM twice.
    FramesTwice,
    /// Two private networks are joined on a host.
    NetworksJoined,
    /// A VM's port is modified.
    ForeignTouched,
    /// A VM of a XAPI pool loses its interface there.
    InterfaceLost,
    /// A host drops all frames of a network for half a second.
    FramesDropped,
    /// A host has a flow that bypasses the firewall.
    RulesBypassed,
    /// A firewall forwards without rules after a restart of its switch.
    FailsOpen,
    /// A host gets the broadcasts of a network.
    HostJoined,
    /// Brief outages reach the operators as no alarm.
    FlapsIgnored,
    /// A host reports two VMs with one MAC address that do not exist.
    PhantomVms,
}

impl Breakage {
    /// The faults that are needed to expose the bug.
    pub fn faults(self) -> &'static [&'static str] {
        match self {
            Self::LyingDisks => &["blackout"],
            Self::StaleReads => &["partition"],
            Self::FlapsIgnored => &["flap"],
            Self::FenceFalls
            | Self::PhantomVms
            | Self::FramesTwice
            | Self::NetworksJoined
            | Self::ForeignTouched
            | Self::InterfaceLost
            | Self::FramesDropped
            | Self::RulesBypassed
            | Self::FailsOpen
            | Self::HostJoined => &[],
        }
    }

    /// How long a run must last to show the bug.
    pub fn duration_s(self) -> u64 {
        if self == Self::FlapsIgnored {
            45
        } else if self == Self::PhantomVms {
            // Counters take 7 s to show the frames, and the alarm 10 s more.
            20
        } else if !self.faults().is_empty() {
            10
        } else {
            4
        }
    }

    /// Number of controllers needed. Stale reads need a majority that writes while others are partitioned.
    pub fn nodes(self) -> u8 {
        if self == Self::StaleReads { 5 } else { 3 }
    }

    /// Injects the bug before the first fault.
    pub(super) fn inject(self, world: &mut World) -> Result<()> {
        // Prefer a static pool, where a VM's port is named after the VM.
        let host = world.lab.hosts().last().ok_or_else(|| nothing("host"))?;
        let port = format!("vm-{}-{}", setup::MAIN, host.name().flat());
        match self {
            Self::LyingDisks => {
                world
                    .disks
                    .values()
                    .for_each(|disk| disk.set(Behavior { lies: true, ..Behavior::default() }));
                Ok(())
            }
            // The operators implement these bugs.
            Self::StaleReads | Self::FlapsIgnored => Ok(()),
            Self::PhantomVms => {
                let bridge = bridge(world, host, setup::MAIN)?;
                ["phantom1", "phantom2"].into_iter().try_for_each(|name| {
                    let ids =
                        format!("external_ids:vm-id={name} external_ids:attached-mac=\"02:00:00:00:00:01\"");
                    host.vsctl().run(&format!(
                        "add-port {bridge} {name} -- set Interface {name} type=internal {ids}"
                    ))?;
                    // A port that has never sent only waits, and raises no alarm.
                    host.netns().ip("starting a port", format!("link set {name} up\n"))?;
                    FrameSocket::open(host.netns(), name)?.send(&frame(
                        BROADCAST,
                        [2, 0, 0, 0, 0, 1],
                        &[],
                        b"",
                    ));
                    Ok(())
                })
            }
            Self::FenceFalls => {
                let fence = host.vsctl().fence()?.ok_or_else(|| nothing("fence"))?;
                let (place, _) = fence.rsplit_once(':').ok_or_else(|| nothing("revision"))?;
                let line = format!("set Open_vSwitch . external_ids:asterism-fence=\"{place}:0\"");
                host.vsctl().run(&line).map(drop)
            }
            Self::FramesTwice => {
                let number = host.vsctl().run(&format!("get Interface {port} ofport"))?;
                let copies = format!(",output:{}", number.trim()).repeat(6);
                let flow = format!("priority=9,dl_dst=ff:ff:ff:ff:ff:ff,actions=NORMAL{copies}");
                let bridge = bridge(world, host, setup::MAIN)?;
                host.ofctl("add-flow", &bridge, &flow).map(drop)
            }
            Self::FramesDropped => {
                let bridge = bridge(world, host, setup::MAIN)?;
                host.ofctl("add-flow", &bridge, "cookie=9,priority=9,actions=drop")?;
                wait::pause(Duration::from_millis(500));
                host.ofctl("del-flows", &bridge, "cookie=9/-1").map(drop)
            }
            Self::RulesBypassed => {
                let vm =
                    world.lab.vms().find(|vm| firewall::is_denied(vm)).ok_or_else(|| nothing("denied VM"))?;
                let host = world.lab.host(vm.host())?;
                let bridge = bridge(world, host, &vm.spec().network)?;
                // No flow outranks the entry in table 0. All frames then pass table 2. The ports are sealed,
                // so they get only frames that come from none.
                let forward = "clone(load:0xffff->NXM_OF_IN_PORT[],NORMAL)";
                let flow = format!("table=2,priority=65535,udp,tp_dst={FORBIDDEN_PORT},actions={forward}");
                // The leader may happen to remove the first one before any probe.
                host.ofctl("add-flow", &bridge, &flow)?;
                wait::pause(Duration::from_millis(500));
                host.ofctl("add-flow", &bridge, &flow).map(drop)
            }
            Self::FailsOpen => {
                let vm =
                    world.lab.vms().find(|vm| firewall::is_denied(vm)).ok_or_else(|| nothing("denied VM"))?;
                let (host, network) = (vm.host(), &vm.spec().network);
                world.lab.ctl(&format!("firewall set {network} --fail open --yes --wait verified"))?;
                world.lab.restart_vswitchd(host)
            }
            Self::HostJoined => {
                let flow = "priority=9,dl_dst=ff:ff:ff:ff:ff:ff,actions=NORMAL,LOCAL";
                host.ofctl("add-flow", &bridge(world, host, setup::MAIN)?, flow).map(drop)
            }
            Self::NetworksJoined => {
                let (one, other) = (bridge(world, host, setup::MAIN)?, bridge(world, host, setup::OTHER)?);
                let end = |bridge: &str, port: &str, peer: &str| {
                    format!("add-port {bridge} {port} -- set Interface {port} type=patch options:peer={peer}")
                };
                let line =
                    format!("{} -- {}", end(&one, "leak-a", "leak-b"), end(&other, "leak-b", "leak-a"));
                host.vsctl().run(&line).map(drop)
            }
            Self::ForeignTouched => {
                host.vsctl().run(&format!("set Interface {port} external_ids:somebody=was-here")).map(drop)
            }
            Self::InterfaceLost => {
                let vm = world.lab.vms().find(|vm| world.lab.is_behind_xapi(vm.host().pool));
                let vm = vm.ok_or_else(|| nothing("VM of a pool with a XAPI"))?;
                let xapi = world.lab.xapi(vm.host().pool)?.simulator();
                let record = xapi.vm(vm.name());
                xapi.edit(|database| {
                    for vif in database.texts("VM", &record, "VIFs") {
                        database.destroy("VIF", &vif);
                    }
                });
                Ok(())
            }
        }
    }
}

fn bridge(world: &World, host: &Host, network: &str) -> Result<String> {
    let id = world.lab.network(network)?.id;
    host.vsctl().bridge_of(id)?.ok_or_else(|| nothing("bridge"))
}

fn nothing(what: &str) -> LabError {
    LabError::Invalid { what: format!("this breakage needs a {what}") }
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}
