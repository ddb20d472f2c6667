//! Runs the files of docs/tasks/ROUTER.md: DHCP, DNS and NAT from two router VMs with VRRP, also behind a
//! firewall.

use std::{fs, os::unix::fs::PermissionsExt, process::Command};

use asterism_lab::{Cidr, Daemon, HostName, Lab, Netns, Result, Tool, VmSpec, wait};

use super::stage::{self, PATIENCE, end_to_end};

const GUIDE: &str = include_str!("../../../../docs/tasks/ROUTER.md");
/// The server in the namespace `outside`. It has no route to the private network, so answers prove NAT.
const SERVER: &str = "203.0.113.53";
/// Applies a lease of udhcpc.
const LEASE_SCRIPT: &str = r#"#!/bin/sh -e
[ "$1" = bound ] || exit 0
ip address flush dev eth0
ip link set eth0 mtu $mtu
ip address add $ip/$mask dev eth0
ip route add default via $router
echo "MTU $mtu, router $router, DNS $dns"
"#;

#[test]
fn external_vms_get_dhcp_dns_and_nat_before_and_after_the_first_routers_host_fails() {
    if !stage::are_installed(&["dnsmasq", "keepalived", "busybox"]) {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        let id = lab.create_network("blue", &[1], &["--tunnels", "shared", "--wait", "verified"])?;
        for (name, host) in [("router1", 1), ("router2", 2), ("web", 3)] {
            let cidr = Cidr::new([192, 168, 7, host + 1].into(), 24);
            lab.add_vm(VmSpec {
                name: name.into(),
                cidr,
                mtu: 1446,
                ..stage::vm("blue", id, HostName::new(1, host))
            })?;
        }
        let outside = Netns::create("outside")?;
        outside.ip("adding the server", format!("address add {SERVER}/32 dev lo\n"))?;
        let _upstream = dnsmasq(&lab, &outside, "no-resolv\nhost-record=www.example.org,203.0.113.80\n")?;
        let web = lab.vm("web")?.netns().clone();

        let _first = start_router(&lab, 1, &outside)?;
        check_dhcp(&lab, &web)?;
        check_router(&web)?;
        let site = [10, 99, 1, 1].into();
        assert!(lab.vm("router1")?.netns().ping(site)? && !web.ping(site)?);
        enforce_firewall(&lab)?;
        let [_dnsmasq, keepalived] = start_router(&lab, 2, &outside)?;
        wait::until("the second router is the backup", PATIENCE, || {
            let log = keepalived.log_tail(50);
            if log.contains("BACKUP STATE") { Ok(()) } else { Err(log) }
        })?;
        // Only the master has the router's address.
        wait_for(
            lab.vm("router2")?.netns(),
            "busybox arping -c 1 -I eth0 192.168.7.1",
            lab.vm("router1")?.mac(),
        )?;

        lab.kill_host(HostName::new(1, 1))?;
        check_router(&web)?;
        wait_for(&web, "ip neighbour show 192.168.7.1", lab.vm("router2")?.mac())?;
        check_dhcp(&lab, &web)
    });
}

fn enforce_firewall(lab: &Lab) -> Result<()> {
    lab.ctl("firewall set blue --mode audit --yes")?;
    for command in GUIDE.lines().filter_map(|line| line.strip_prefix("asterctl firewall ")) {
        lab.ctl(&format!("firewall {} --yes", command.replace("vm:gw", "vm:vm-router")))?;
    }
    lab.ctl("firewall set blue --mode enforce --default deny --yes --wait verified").map(drop)
}

fn check_dhcp(lab: &Lab, vm: &Netns) -> Result<()> {
    let script = write(lab, vm, "lease.sh", LEASE_SCRIPT);
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).expect("the file is ours");
    let request = format!("busybox udhcpc -i eth0 -f -q -n -t 8 -T 1 -x hostname:web -s {script}");
    wait_for(vm, &request, "MTU 1446, router 192.168.7.1, DNS 192.168.7.1")?;
    wait_for(
        vm,
        "busybox nslookup -timeout=1 -type=a web.blue.internal 192.168.7.1",
        "web.blue.internal\nAddress: 192.168.7.",
    )
}

fn check_router(vm: &Netns) -> Result<()> {
    wait_for(vm, &format!("ping -n -c 1 -W 1 -M do -s 1418 {SERVER}"), " 1 received")?;
    wait_for(vm, "busybox nslookup -timeout=1 -type=a www.example.org 192.168.7.1", "203.0.113.80")
}

fn start_router(lab: &Lab, number: u8, outside: &Netns) -> Result<[Daemon; 2]> {
    let router = lab.vm(&format!("router{number}"))?.netns();
    let uplink = format!(
        "link add eth1 type veth peer name to{number} netns outside\naddress add 10.99.{number}.2/24 dev eth1\n\
         link set eth1 up\nroute add default via 10.99.{number}.1\n"
    );
    router.ip("adding the uplink", uplink)?;
    outside.ip(
        "adding the uplink",
        format!("address add 10.99.{number}.1/24 dev to{number}\nlink set to{number} up\n"),
    )?;
    Tool::new("sysctl")
        .args(["-p", "-"])
        .input(file("/etc/sysctl.d/router.conf"))
        .inside(router)
        .run("sysctl")?;
    Tool::new("nft").args(["-f", "-"]).input(file("/etc/nftables.conf")).inside(router).run("nft")?;

    let (mut dhcp, mut vrrp) = (file("/etc/dnsmasq.d/private.conf"), file("/etc/keepalived/keepalived.conf"));
    if number == 2 {
        dhcp = dhcp.replace("7.100,192.168.7.169", "7.170,192.168.7.239");
        vrrp = vrrp.replace("priority 150", "priority 100");
    }
    let path = write(lab, router, "keepalived.conf", &vrrp);
    let keepalived =
        format!("--dont-fork --log-console --no-syslog --vrrp -f {path} -p {path}.pid -r {path}.vrrp.pid");
    Ok([dnsmasq(lab, router, &dhcp)?, start(lab, router, "keepalived", &keepalived)?])
}

/// The content of the guide's code block for a file.
fn file(path: &str) -> String {
    let block = GUIDE.split("```").find_map(|block| block.split_once(&format!("\n# {path}\n")));
    block.expect("the guide has the file").1.into()
}

fn dnsmasq(lab: &Lab, netns: &Netns, config: &str) -> Result<Daemon> {
    let path = write(lab, netns, "dnsmasq.conf", config);
    start(lab, netns, "dnsmasq", &format!("--no-daemon --conf-file={path} --dhcp-leasefile={path}.leases"))
}

fn start(lab: &Lab, netns: &Netns, program: &str, args: &str) -> Result<Daemon> {
    let mut command = Command::new(program);
    command.args(args.split(' '));
    Daemon::start(program, command, netns, &lab.dir().join(format!("{}-{program}.log", netns.name())))
}

/// Writes a file for a VM, and returns its path.
fn write(lab: &Lab, netns: &Netns, name: &str, content: &str) -> String {
    let path = lab.dir().join(format!("{}-{name}", netns.name()));
    fs::write(&path, content).expect("the laboratory's directory is writable");
    path.display().to_string()
}

fn wait_for(netns: &Netns, command: &str, expected: &str) -> Result<()> {
    wait::until(format!("`{command}` prints `{expected}`"), PATIENCE, || {
        let output = Tool::new("sh").args(["-c", command]).inside(netns).output(command)?;
        if output.stdout.contains(expected) { Ok(()) } else { Err(output.stdout + &output.stderr) }
    })
}
