//! The DHCP clients of Linux distributions, with their default settings.

use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::thread;

use asterism_lab::{HostName, Lab, Result, Tool, wait};
use serde_json::Value;

use super::SUBNET;
use crate::end_to_end::stage::{self, PATIENCE, Running, end_to_end};

const CLIENTS: [&str; 4] = ["dhclient", "udhcpc", "dhcpcd", "networkd"];
const RENEWING: [&str; 3] = ["dhclient", "dhcpcd", "networkd"];
/// With a clock so much faster, a client renews every ten seconds.
const SPEED: u32 = 30;
const GUEST: &str = include_str!("guest.sh");
const BYTES: usize = 10_000_000;

#[test]
fn external_real_clients_get_address_and_mtu_and_move_10_mb_across_pools() {
    if !stage::are_installed(&["dhclient", "udhcpc", "dhcpcd", "networkctl"]) {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        stage::create(&lab, "blue", &format!("--tunnels shared {SUBNET} --router 192.168.7.1"))?;
        let mut running = Vec::new();
        for (name, pool) in CLIENTS.into_iter().zip([1, 2, 1, 2]) {
            lab.add_new_guest(name, HostName::new(pool, 2), "blue")?;
            running.push(start(&lab, name, 1)?);
        }
        for (client, server) in CLIENTS.into_iter().zip(CLIENTS.into_iter().cycle().skip(1)) {
            let addresses = [configured(&lab, client)?, configured(&lab, server)?];
            assert_eq!(transfer(&lab, [client, server], addresses[1])?, BYTES as u64, "{client} to {server}");
        }
        Ok(())
    });
}

#[test]
fn external_real_clients_follow_each_change_and_its_undoing() {
    if !stage::are_installed(&["dhclient", "dhcpcd", "networkctl"]) {
        return;
    }
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        stage::create(&lab, "blue", &format!("{SUBNET} --router 192.168.7.1"))?;
        let mut running = Vec::new();
        for (name, host) in RENEWING.into_iter().zip([1, 2].into_iter().cycle()) {
            lab.add_new_guest(name, HostName::new(1, host), "blue")?;
            running.push(start(&lab, name, SPEED)?);
        }
        let usual = Settings { length: 24, routes: &["default via 192.168.7.1"] };
        let first = followed(&lab, usual)?;
        let pins = |flag: &str, value: &dyn Fn(usize) -> String| {
            let pin = |(index, name)| format!("{flag} vm:vm-{name}{} ", value(index));
            String::from_iter(RENEWING.into_iter().enumerate().map(pin))
        };
        let (pin, unpin) =
            (pins("--pin", &|it| format!("=192.168.7.{}", it + 2)), pins("--no-pin", &|_| String::new()));
        let routed = ["default via 192.168.7.2", "10.9.0.0/16 via 192.168.7.3"];
        let changes = [
            (&*pin, usual, &*unpin),
            ("--range 192.168.7.10-192.168.7.19", usual, "--no-range"),
            ("--subnet 192.168.6.0/23", Settings { length: 23, ..usual }, SUBNET),
            (
                "--router 192.168.7.2 --route 10.9.0.0/16=192.168.7.3",
                Settings { routes: &routed, ..usual },
                "--router 192.168.7.1 --no-routes",
            ),
            (
                "--subnet 10.7.0.0/24 --router 10.7.0.1",
                Settings { routes: &["default via 10.7.0.1"], ..usual },
                "--subnet 192.168.7.0/24 --router 192.168.7.1",
            ),
        ];
        for (flags, settings, undoing) in changes {
            super::change(&lab, &format!("network update blue {flags}"))?;
            followed(&lab, settings)?;
            super::change(&lab, &format!("network update blue {undoing}"))?;
            assert_eq!(followed(&lab, usual)?, first, "after {undoing}");
        }
        Ok(())
    });
}

#[derive(Clone, Copy)]
struct Settings<'a> {
    length: u8,
    /// All routes through a router.
    routes: &'a [&'a str],
}

/// Waits until each guest has these settings and only its assigned address, and `verify` passes. Returns the
/// addresses, at which the guests reach each other.
fn followed(lab: &Lab, Settings { length, routes }: Settings<'_>) -> Result<Vec<Ipv4Addr>> {
    let has_followed = |name: &str| {
        let found = lab.ctl(&format!("vm find vm-{name} -o json"))?;
        let found: Value = serde_json::from_str(&found).expect("asterctl prints JSON");
        let address = found["items"][0]["assigned_address"].as_str().unwrap_or_default();
        let script = "ip -4 address show eth0; ip -4 route";
        let shown = Tool::new("sh").args(["-c", script]).inside(&lab.netns(name)?).run("reading")?;
        let has_all = found["items"][0]["address_in_use"] == address
            && shown.contains(&format!("inet {address}/{length}"))
            && routes.iter().all(|route| shown.contains(route));
        let has_no_more =
            shown.matches("inet ").count() == 1 && shown.matches(" via ").count() == routes.len();
        address.parse().ok().filter(|_| has_all && has_no_more).ok_or(format!("{name}: {found}\n{shown}"))
    };
    let all = || RENEWING.into_iter().map(has_followed).collect();
    let addresses: Vec<Ipv4Addr> = wait::until("the guests follow", PATIENCE, all)?;
    stage::wait_until_verified(lab)?;
    for (name, address) in RENEWING.into_iter().cycle().skip(1).zip(&addresses) {
        let is_reached = || lab.netns(name)?.ping((*address).into())?.then_some(()).ok_or(String::new());
        wait::until(format!("{name} reaches {address}"), PATIENCE, is_reached)?;
    }
    Ok(addresses)
}

fn start(lab: &Lab, client: &str, speed: u32) -> Result<Running> {
    let netns = lab.netns(client)?;
    let mut command = Command::new("unshare");
    command.args("--mount --uts --ipc --pid --fork --kill-child --mount-proc sh -ec".split(' '));
    command.args([GUEST, "guest", client, &speed.to_string()]).stdin(Stdio::null());
    Ok(Running(netns.enter(|| command.spawn()).and_then(|it| it).expect("unshare starts")))
}

/// Waits until the guest has the address that `vm list` shows, the router and the MTU.
fn configured(lab: &Lab, name: &str) -> Result<Ipv4Addr> {
    wait::until(format!("{name} is configured"), PATIENCE, || {
        let listed = lab.ctl("vm list -o hosts")?;
        let line = listed.lines().find(|it| it.ends_with(name)).and_then(|it| it.split('\t').next());
        let address: Ipv4Addr = line.and_then(|it| it.parse().ok()).ok_or(listed.clone())?;
        // dhcpcd sets the MTU on its routes.
        let shown =
            Tool::new("sh").args(["-c", "ip address; ip route"]).inside(&lab.netns(name)?).run("reading")?;
        let parts = [&format!("inet {address}/24"), "mtu 1446", "default via 192.168.7.1"];
        if parts.iter().all(|it| shown.contains(it)) { Ok(address) } else { Err(shown) }
    })
}

/// Returns the bytes that have arrived.
fn transfer(lab: &Lab, [from, to]: [&str; 2], address: Ipv4Addr) -> Result<u64> {
    let ends = lab.netns(from)?.connect(&lab.netns(to)?, (address, 80).into(), PATIENCE)?;
    let [mut sender, mut receiver] = ends.expect("the VMs connect");
    receiver.set_read_timeout(Some(PATIENCE)).expect("the connection is open");
    thread::spawn(move || sender.write_all(&vec![0; BYTES]));
    Ok(io::copy(&mut receiver, &mut io::sink()).unwrap_or_default())
}
