//! The DHCP clients of Linux distributions, with their default settings.

use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::thread;

use asterism_lab::{HostName, Lab, Result, Tool, wait};

use super::SUBNET;
use crate::end_to_end::stage::{self, PATIENCE, Running, end_to_end};

const CLIENTS: [&str; 4] = ["dhclient", "udhcpc", "dhcpcd", "networkd"];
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
            running.push(start(&lab, name)?);
        }
        for (client, server) in CLIENTS.into_iter().zip(CLIENTS.into_iter().cycle().skip(1)) {
            let addresses = [configured(&lab, client)?, configured(&lab, server)?];
            assert_eq!(transfer(&lab, [client, server], addresses[1])?, BYTES as u64, "{client} to {server}");
        }
        Ok(())
    });
}

fn start(lab: &Lab, client: &str) -> Result<Running> {
    let netns = lab.netns(client)?;
    let mut command = Command::new("unshare");
    command.args("--mount --uts --ipc --pid --fork --kill-child --mount-proc sh -ec".split(' '));
    command.args([GUEST, "guest", client]).stdin(Stdio::null());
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
