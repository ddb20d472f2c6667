//! Starts a host's two daemons and prepares the namespace for the userspace datapath.

use std::{
    fs, net::Ipv4Addr, os::unix::net::UnixStream, path::PathBuf, process::Command, sync::OnceLock,
    time::Duration,
};

use super::{Host, OvsdbListen, TRANSPORT_BRIDGE, unixctl};
use crate::{
    address::{HostName, OVSDB_PORT, PREFIX, mac_of},
    daemon::Daemon,
    error::{LabError, Result},
    netns::Netns,
    tool::Tool,
    wait::until,
};

/// Time for a daemon to start, with a margin for a busy machine.
const START_DEADLINE: Duration = Duration::from_secs(30);

/// Limits how long a switch learns MACs from flow statistics that predate a change. `host prepare` sets
/// this value. Nothing does in an XCP-ng pool, whose hosts keep the default of 500 ms.
const REVALIDATOR_MS: u32 = 100;

/// Forwards as the default rule does, but keeps the cached flows of tunnels apart from all others.
/// Where they overlap, a userspace switch before 3.1.3 can update the wrong one, and tunnels stay down.
const SEPARATE_TUNNELS: &str = "udp,tp_dst=4789,actions=normal";

/// Ciphers with which XCP-ng 8.3 starts its ovsdb-server: static RSA throughout.
const XCP_NG_CIPHERS: &str = "AES256-SHA256:AES256-SHA:AES128-GCM-SHA256:AES128-SHA256:AES128-SHA";
/// The only protocol that XCP-ng 8.3 offers.
const XCP_NG_PROTOCOLS: &str = "TLSv1.2";

impl Host {
    /// Writes a database with the transport bridge and nothing else, as a host's installation would.
    pub(super) fn install(&self) -> Result<()> {
        let file = self.database_file();
        drop(fs::remove_file(&file)); // absent on the first installation
        Tool::new("ovsdb-tool")
            .arg("create")
            .arg(&file) // with the schema that belongs to the program
            .run(format!("creating the database of {}", self.name))?;
        Ok(())
    }

    pub(super) fn start_ovsdb(&mut self) -> Result<()> {
        let socket = self.database_socket();
        let mut command = self.ovs_command("ovsdb-server");
        command.arg(self.database_file()).arg(format!("--remote=punix:{}", socket.display()));
        // As ovs-ctl does: an administrator adds listeners as rows of `Manager`.
        command.arg("--remote=db:Open_vSwitch,Open_vSwitch,manager_options");
        let address = self.name.management();
        match &self.listen {
            OvsdbListen::Tcp => {
                command.arg(format!("--remote=ptcp:{OVSDB_PORT}:{address}"));
            }
            OvsdbListen::Tls(tls) => {
                command.arg(format!("--remote=pssl:{OVSDB_PORT}:{address}"));
                command.args(tls_options([&tls.key, &tls.cert, &tls.ca].map(|file| file.display())));
            }
            OvsdbListen::ConfiguredByPool(_) => {
                // The file names are in the table `SSL`, as on XCP-ng.
                let columns = ["private_key", "certificate", "ca_cert"];
                command.args(tls_options(columns.map(|column| format!("db:Open_vSwitch,SSL,{column}"))));
            }
        }
        let log = self.dir.join("ovsdb-server.out");
        let mut daemon = Daemon::start(format!("ovsdb-server of {}", self.name), command, &self.netns, &log)?;
        until(format!("ovsdb-server of {} listens", self.name), START_DEADLINE, || {
            if let Some(status) = daemon.ended() {
                return Err(format!("exited ({status}): {}", daemon.log_tail(3)));
            }
            UnixStream::connect(&socket).map_err(|error| error.to_string())
        })?;
        self.ovsdb = Some(daemon);
        Ok(())
    }

    pub(super) fn start_vswitchd(&mut self) -> Result<()> {
        let name = self.name;
        let mac = mac_of(name.transport());
        // One transaction before the switch starts. The switch echoes the counter when it has applied
        // everything.
        let counter = self.vsctl().run_without_switch("init -- get Open_vSwitch . next_cfg")?;
        let counter = counter.trim().parse::<i64>().unwrap_or(0) + 1;
        let version = switch_version()?;
        let revalidator = match self.listen {
            OvsdbListen::Tcp | OvsdbListen::Tls(_) => {
                format!("other_config:max-revalidator={REVALIDATOR_MS}")
            }
            OvsdbListen::ConfiguredByPool(_) => String::new(),
        };
        self.vsctl().run_without_switch(&format!(
            "set Open_vSwitch . external_ids:system-id={} ovs_version={version} next_cfg={counter} {revalidator} \
             -- --may-exist add-br {TRANSPORT_BRIDGE} \
             -- set Bridge {TRANSPORT_BRIDGE} datapath_type=netdev other_config:hwaddr={mac} \
             -- --may-exist add-port {TRANSPORT_BRIDGE} eth0",
            name.flat()
        ))?;
        let mut command = self.ovs_command("ovs-vswitchd");
        command.arg(format!("unix:{}", self.database_socket().display()));
        if let OvsdbListen::Tls(tls) = &self.listen {
            // XCP-ng limits the protocols and ciphers of the database only.
            command.args(&tls_options([&tls.key, &tls.cert, &tls.ca].map(|file| file.display()))[..3]);
        }
        let log = self.dir.join("ovs-vswitchd.out");
        let daemon = Daemon::start(format!("ovs-vswitchd of {name}"), command, &self.netns, &log)?;
        // `ovs-appctl` looks here by default, so users need no flags.
        let link = self.dir.join(format!("ovs-vswitchd.{}.ctl", daemon.pid()));
        drop(std::os::unix::fs::symlink("ovs-vswitchd.ctl", link));
        self.vswitchd = Some(daemon);
        self.wait_for_switch(counter)?;
        self.ofctl("add-flow", TRANSPORT_BRIDGE, SEPARATE_TUNNELS)?;
        // The bridge's internal port is a tap device. It survives a restart of the switch, with its address.
        let add = |address| format!("addr replace {address}/{PREFIX} dev {TRANSPORT_BRIDGE}\n");
        let addresses: String = self.addresses.iter().map(add).collect();
        let lines = format!("link set eth0 up\n{addresses}link set {TRANSPORT_BRIDGE} up\n");
        self.netns.ip("addressing the transport bridge", lines)?;
        self.install_neighbours()
    }

    fn wait_for_switch(&self, counter: i64) -> Result<()> {
        let line = format!("wait-until Open_vSwitch . cur_cfg>={counter}");
        self.vsctl().run_without_switch(&line).map(drop).map_err(|error| {
            let log = self.vswitchd.as_ref().map(|daemon| daemon.log_tail(3)).unwrap_or_default();
            LabError::Deadline {
                what: format!("ovs-vswitchd of {} applies its configuration", self.name),
                deadline: START_DEADLINE,
                last: format!("{} {log}", error.chain()),
            }
        })
    }

    /// Removes the tap devices that the switch left, as a reboot does.
    pub(super) fn forget_taps(&self) -> Result<()> {
        let listed = Tool::new("ip").args(["-n", self.netns.name(), "tuntap", "show"]).run("listing taps")?;
        let names = listed.lines().filter_map(|line| line.split_once(':')).map(|(name, _)| name);
        let lines: String = names.map(|name| format!("link del {name}\n")).collect();
        self.netns.ip("removing taps", lines)
    }

    fn ovs_command(&self, daemon: &str) -> Command {
        let mut command = Command::new(daemon);
        let file = |suffix: &str| self.dir.join(format!("{daemon}.{suffix}")).display().to_string();
        command
            .arg(format!("--unixctl={}", file("ctl")))
            .arg(format!("--log-file={}", file("log")))
            .arg(format!("--pidfile={}", file("pid")))
            .args(["-vconsole:off", "-vsyslog:off", "-vfile:info"])
            .envs(self.environment());
        command
    }

    pub(super) fn install_neighbours(&self) -> Result<()> {
        const AGING: &str = "tnl/neigh/aging";
        const AGING_MAX_S: &str = "3600"; // the maximum; each use of an entry restarts its timer
        let entry = |(address, peer): (&Ipv4Addr, &HostName)| {
            let mac = mac_of(peer.transport());
            ("tnl/neigh/set", vec![TRANSPORT_BRIDGE.to_owned(), address.to_string(), mac])
        };
        // Before 2.17 the aging time was fixed at 15 minutes.
        let aging = self.switch_knows(AGING)?.then(|| (AGING, vec![AGING_MAX_S.to_owned()]));
        let commands: Vec<_> = aging.into_iter().chain(self.neighbours.iter().map(entry)).collect();
        unixctl::ask(&self.switch_control(), &commands).map(drop)
    }

    /// Waits until the cached flows reflect all earlier changes. The first pass may have begun before them.
    pub(crate) fn wait_for_revalidation(&self) -> Result<()> {
        unixctl::ask(&self.switch_control(), &vec![("revalidator/wait", Vec::new()); 2]).map(drop)
    }

    /// Removes the cached flows, which otherwise stay for 10 s after their last packet.
    pub(crate) fn purge_cache(&self) -> Result<()> {
        unixctl::ask(&self.switch_control(), &[("revalidator/purge", Vec::new())]).map(drop)
    }

    /// Whether this version of the switch has the `ovs-appctl` command.
    fn switch_knows(&self, command: &str) -> Result<bool> {
        let all = unixctl::ask(&self.switch_control(), &[("list-commands", Vec::new())])?;
        Ok(all
            .iter()
            .flat_map(|text| text.lines())
            .any(|line| line.split_whitespace().next() == Some(command)))
    }

    /// The interfaces that its bonds send through, as the switch itself reports them.
    ///
    /// # Errors
    /// When the switch does not answer.
    pub fn active_members(&self) -> Result<Vec<String>> {
        let shown = unixctl::ask(&self.switch_control(), &[("bond/show", Vec::new())])?.concat();
        // `active member mac: 0a:00:00:00:00:01(at1-2)`; before Open vSwitch 2.15 with another noun.
        let active = shown.lines().filter(|line| line.starts_with("active ") && line.contains(" mac: "));
        Ok(active.filter_map(|line| Some(line.split_once('(')?.1.strip_suffix(')')?.to_owned())).collect())
    }

    /// Runs a command of `ovs-ofctl` on one of its bridges.
    ///
    /// # Errors
    /// When the switch refuses it, or has no such bridge.
    pub fn ofctl(&self, command: &str, bridge: &str, flow: &str) -> Result<String> {
        let bridge = format!("unix:{}/{bridge}.mgmt", self.dir.display());
        Tool::new("ovs-ofctl").args([command, &bridge, flow]).run(format!("ovs-ofctl on {}", self.name))
    }

    /// Where `ovs-appctl` reaches its switch.
    pub(crate) fn switch_control(&self) -> PathBuf {
        self.dir.join("ovs-vswitchd.ctl")
    }
}

fn tls_options([key, cert, ca]: [impl std::fmt::Display; 3]) -> [String; 5] {
    [
        format!("--private-key={key}"),
        format!("--certificate={cert}"),
        format!("--ca-cert={ca}"),
        format!("--ssl-protocols={XCP_NG_PROTOCOLS}"),
        format!("--ssl-ciphers={XCP_NG_CIPHERS}"),
    ]
}

/// Hides a NIC's incoming frames from the kernel's stack, which would otherwise answer them a second time.
/// The userspace datapath gets its copy from a packet socket, before this hook.
pub(super) fn leave_to_the_switch(netns: &Netns, nic: &str) -> Result<()> {
    let rules = format!(
        "table netdev nic {{\n  chain in {{\n    type filter hook ingress device \"{nic}\" priority 0;\n    drop;\n  }}\n}}\n"
    );
    Tool::new("nft").args(["-f", "-"]).inside(netns).input(rules).run("leaving a NIC to the switch")?;
    // VM ports are the switch's too: the kernel must not answer a VM's ARP with an address of the host.
    netns.set("ipv4/conf/all/arp_ignore", "1")
}

/// The version that `ovs-ctl` writes into the root row of a host when it starts the switch.
fn switch_version() -> Result<&'static str> {
    static KNOWN: OnceLock<String> = OnceLock::new();
    if let Some(version) = KNOWN.get() {
        return Ok(version);
    }
    let text = Tool::new("ovs-vswitchd").arg("--version").run("asking for the version of ovs-vswitchd")?;
    let version = text.lines().next().and_then(|line| line.rsplit(' ').next());
    version.map(|it| KNOWN.get_or_init(|| it.to_owned()).as_str()).ok_or_else(|| LabError::Unreadable {
        what: "ovs-vswitchd --version".into(),
        problem: "no output".into(),
    })
}
