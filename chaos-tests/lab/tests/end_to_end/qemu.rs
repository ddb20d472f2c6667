//! A real QEMU migrates a guest that only answers.
//!
//! The guest is the firmware of its NIC, iPXE. It gets an address by DHCP, and then a script that makes it
//! sleep. Meanwhile it answers pings.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::net::UnixStream,
    process::Command,
    time::Instant,
};

use asterism_lab::{Daemon, HostName, Lab, LabError, Result, Tool, Vm, wait};
use serde_json::{Value, json};

use super::stage::{self, PATIENCE, end_to_end};

const MAC: &str = "52:54:00:00:00:01";
const ADDRESS: &str = "192.168.7.200";
const PORT: &str = "tap100i0";
/// How often QEMU announces a VM by default.
const ANNOUNCEMENTS: u8 = 5;

#[test]
fn external_a_guest_is_reached_after_a_live_migration_also_if_nothing_announces_it() {
    if !stage::are_installed(&["qemu-system-x86_64", "dnsmasq"]) {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        stage::create(&lab, "blue", "--tunnels shared")?;
        let [home, away] = [1, 2].map(|pool| HostName::new(pool, 2));
        stage::add_vms(&mut lab, "blue", &[home, away])?;
        let _server = boot_server(&lab, lab.vms().next().unwrap())?;
        let mut running = Qemu::start(&lab, home, &[])?;
        for caller in lab.vms() {
            // An ARP request would repair the switches' tables.
            let entry = format!("neigh replace {ADDRESS} lladdr {MAC} dev eth0 nud permanent\n");
            caller.netns().ip("adding an ARP entry", entry)?;
        }
        let log = lab.dir().join("dnsmasq.log");
        wait::until("the guest sleeps", PATIENCE, || {
            let log = fs::read_to_string(&log).unwrap_or_default();
            if log.contains("sleep.ipxe to") { Ok(()) } else { Err(log) }
        })?;

        for (to, announcements) in [(away, ANNOUNCEMENTS), (home, 0)] {
            let address = format!("unix:{}/memory-to-{}", lab.dir().display(), to.flat());
            let mut waiting = Qemu::start(&lab, to, &["-incoming", &address])?;
            waiting.call("migrate-set-parameters", &json!({ "announce-rounds": announcements }));
            // The flushes for earlier changes must not be what finds the guest.
            stage::Before::look(&lab)?;
            lab.vms().try_for_each(|caller| ping(caller, PATIENCE.as_secs()))?;

            running.call("migrate", &json!({ "uri": address }));
            wait::until("the guest runs on its new host", PATIENCE, || {
                let status = waiting.call("query-status", &json!({}));
                if status["running"] == true { Ok(()) } else { Err(status.to_string()) }
            })?;
            std::mem::replace(&mut running, waiting).stop(&lab)?;
            let gone = Instant::now();
            lab.vms().try_for_each(|caller| ping(caller, 1))?;
            let took = gone.elapsed();
            assert!(took.as_secs() < 1, "the guest answered {took:?} after its old port had gone");
            stage::wait_for_output(&lab, &format!("vm find {MAC}"), 0, &to.to_string())?;
        }
        stage::wait_until_verified(&lab)
    });
}

fn boot_server(lab: &Lab, vm: &Vm) -> Result<Daemon> {
    fs::write(lab.dir().join("sleep.ipxe"), "#!ipxe\nsleep 3600\n").unwrap();
    let mut command = Command::new("dnsmasq");
    command.args(["--no-daemon", "--conf-file=/dev/null", "--port=0", "--leasefile-ro", "--no-ping"]);
    command.arg(format!("--dhcp-range={ADDRESS},{ADDRESS}")).arg("--dhcp-boot=sleep.ipxe");
    command.arg("--enable-tftp").arg(format!("--tftp-root={}", lab.dir().display()));
    Daemon::start("dnsmasq", command, vm.netns(), &lab.dir().join("dnsmasq.log"))
}

/// Pings the guest until it answers.
fn ping(from: &Vm, seconds: u64) -> Result<()> {
    let ping =
        Tool::new("ping").args(["-n", "-q", "-c", "1", "-i", "0.02", "-w", &seconds.to_string(), ADDRESS]);
    if ping.inside(from.netns()).deadline(PATIENCE * 2).output("pinging the guest")?.code() == 0 {
        return Ok(());
    }
    Err(LabError::Loss { what: format!("the guest did not answer {} within {seconds} s", from.name()) })
}

/// A QEMU process with its port and its monitor.
struct Qemu {
    host: HostName,
    process: Daemon,
    monitor: BufReader<UnixStream>,
}

impl Qemu {
    fn start(lab: &Lab, name: HostName, options: &[&str]) -> Result<Self> {
        let (host, socket) = (lab.host(name)?, lab.dir().join(format!("qemu-{}", name.flat())));
        host.netns()
            .ip("creating the tap", format!("tuntap add {PORT} mode tap\nlink set {PORT} mtu 1400 up\n"))?;
        let commands = lab.asterctl_ok(&["network", "show", "blue", "-o", "ovs-vsctl"])?;
        stage::shell(host, &commands).env("PORT", PORT).env("VM", "100").env("MAC", MAC).run("attaching")?;

        let mut command = Command::new("qemu-system-x86_64");
        command.args(["-nodefaults", "-display", "none", "-m", "32", "-boot", "n"]).args(options);
        command.arg("-netdev").arg(format!("tap,id=net,ifname={PORT},script=no,downscript=no"));
        command.arg("-device").arg(format!("virtio-net-pci,netdev=net,mac={MAC}"));
        command.arg("-qmp").arg(format!("unix:{},server,nowait", socket.display()));
        let process = Daemon::start("qemu", command, host.netns(), &socket.with_extension("log"))?;
        let monitor = wait::until("the monitor of QEMU answers", PATIENCE, || {
            UnixStream::connect(&socket).map_err(|error| format!("{error}: {}", process.log_tail(10)))
        })?;
        monitor.set_read_timeout(Some(PATIENCE)).unwrap();
        let mut qemu = Self { host: name, process, monitor: BufReader::new(monitor) };
        qemu.call("qmp_capabilities", &json!({}));
        Ok(qemu)
    }

    /// Runs a command of the monitor, and skips the greeting and events before its result.
    fn call(&mut self, command: &str, arguments: &Value) -> Value {
        writeln!(self.monitor.get_mut(), "{}", json!({ "execute": command, "arguments": arguments }))
            .unwrap();
        let mut messages = (&mut self.monitor).lines().map(|line| line.unwrap().parse::<Value>().unwrap());
        let answer = messages.find(|it| it.get("return").or(it.get("error")).is_some());
        answer
            .as_ref()
            .and_then(|it| it.get("return"))
            .unwrap_or_else(|| panic!("{command}: {answer:?}"))
            .clone()
    }

    fn stop(mut self, lab: &Lab) -> Result<()> {
        self.process.kill();
        let host = lab.host(self.host)?;
        host.vsctl().run(&format!("del-port {PORT}"))?;
        host.netns().ip("removing the tap", format!("link delete {PORT}\n"))
    }
}
