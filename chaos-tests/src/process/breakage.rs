//! What the harness breaks on purpose around real processes, to see whether its oracles notice. None of it is
//! in the product.

use std::{fmt, str::FromStr};

use asterism_lab::{Host, LabError, Result, Tool};
use serde::{Deserialize, Serialize};

use super::{disk::Behavior, setup, world::World};

/// One thing that is broken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Breakage {
    /// The controllers' disks say that they synced, and did not.
    LyingDisks,
    /// Clients read whatever some replica has, and take it for the latest.
    StaleReads,
    /// Somebody puts a host's fence back.
    FenceFalls,
    /// A host delivers frames to a VM twice.
    FramesTwice,
    /// Two private networks are joined on a host.
    NetworksJoined,
    /// Somebody changes a VM's port.
    ForeignTouched,
    /// A VM of a pool behind a XAPI loses its interface there.
    InterfaceLost,
}

impl Breakage {
    pub const ALL: &[Self] = &[
        Self::LyingDisks,
        Self::StaleReads,
        Self::FenceFalls,
        Self::FramesTwice,
        Self::NetworksJoined,
        Self::ForeignTouched,
        Self::InterfaceLost,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::LyingDisks => "lying-disks",
            Self::StaleReads => "stale-reads",
            Self::FenceFalls => "fence-falls",
            Self::FramesTwice => "frames-twice",
            Self::NetworksJoined => "networks-joined",
            Self::ForeignTouched => "foreign-touched",
            Self::InterfaceLost => "interface-lost",
        }
    }

    /// The faults without which it shows nothing.
    pub fn faults(self) -> &'static [&'static str] {
        match self {
            Self::LyingDisks => &["blackout"],
            Self::StaleReads => &["partition"],
            Self::FenceFalls
            | Self::FramesTwice
            | Self::NetworksJoined
            | Self::ForeignTouched
            | Self::InterfaceLost => &[],
        }
    }

    /// How many controllers it takes: reads are stale where others write while one or two are apart.
    pub fn nodes(self) -> u8 {
        if self == Self::StaleReads { 5 } else { 3 }
    }

    /// Breaks it, before the first fault.
    pub(super) fn inject(self, world: &World) -> Result<()> {
        // Of a static pool, where it has any: there a VM's port has the name of the VM.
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
            // The operators see to it.
            Self::StaleReads => Ok(()),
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
                let tool = Tool::new("ovs-ofctl").args(["add-flow", &bridge, &flow]);
                let tool =
                    host.environment().into_iter().fold(tool, |tool, (key, value)| tool.env(key, value));
                tool.run("having frames delivered twice").map(drop)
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
    LabError::Invalid { what: format!("there is no {what} to break anything at") }
}

impl fmt::Display for Breakage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Breakage {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let names = Self::ALL.iter().map(|one| one.name()).collect::<Vec<_>>().join(", ");
        let found = Self::ALL.iter().copied().find(|one| one.name() == text);
        found.ok_or_else(|| format!("`{text}` is nothing that can be broken: expected one of {names}"))
    }
}
