//! A VM that only answers stays reachable, although it sends nothing from which switches could learn its
//! location.

use std::time::Duration;

use asterism_lab::probe::ProbePlan;
use asterism_lab::{Cidr, Host, HostName, Lab, Result, Tool, Underlay, VmSpec, wait};

use super::stage::{self, CALM, PATIENCE, TICK, end_to_end};

const NETWORK: &str = "blue";

/// The other hosts have learned its MAC on a tunnel that the leaf no longer uses.
#[test]
fn a_silent_vm_is_reached_after_its_switch_restarts_with_another_uplink() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        let id = stage::create_with_vms(&mut lab, NETWORK)?;
        let [center, standby, leaf] = roles(&lab)?;

        // The leaf sends by its center, and everybody has heard from its VM.
        lab.cut_path(standby, leaf)?;
        wait_for_uplink(&lab, id, leaf, standby, "down")?;
        drop(stage::probe(&lab)?);
        lab.end_losses(|_| true)?;
        wait_for_uplink(&lab, id, leaf, standby, "up")?;
        let [asking, silent] = [center, leaf].map(|host| format!("{NETWORK}-{}", host.flat()));
        lab.pin_neighbours(NETWORK)?;

        lab.cut_path(center, leaf)?;
        lab.restart_vswitchd(leaf)?;
        wait_for_uplink(&lab, id, leaf, standby, "up")?;
        lab.end_losses(|_| true)?;
        wait_for_uplink(&lab, id, leaf, center, "up")?;

        let probe = lab.probe(&ProbePlan::new().pair(&asking, &silent, TICK))?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        Ok(())
    });
}

/// With two bridges, the one with the tunnels keeps the address of a VM that has left, and its bond announces
/// it. The leader can't flush that host, but sees its tunnel return.
#[test]
fn a_silent_vm_is_reached_after_its_former_host_returns_without_management() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 4)?;
        lab.create_network(NETWORK, &[1], &["--tunnels", "shared", "--wait", "verified"])?;
        let [center, standby, former] = roles(&lab)?;
        let other = lab.leaves(NETWORK)?.into_iter().find(|leaf| *leaf != former).expect("a second leaf");
        stage::add_vms(&mut lab, NETWORK, &[standby, former])?;
        let [asking, silent] = [standby, former].map(|host| format!("{NETWORK}-{}", host.flat()));
        lab.pin_neighbours(NETWORK)?;
        stage::Before::look(&lab)?;
        lab.wait_for_ping(&asking, &silent, PATIENCE)?;

        Underlay::BOTH.into_iter().try_for_each(|underlay| lab.cut(former, underlay))?;
        lab.move_vm(&silent, other)?;
        lab.kill_host(center)?;
        wait::until("the standby is elected", PATIENCE, || {
            let root = lab.root(NETWORK)?;
            if root == standby { Ok(()) } else { Err(root.to_string()) }
        })?;
        lab.wait_until_unwritten(PATIENCE)?;
        lab.restore(former, Underlay::Transport)?;
        let trunk = lab.host(former)?.vsctl().trunk_of(lab.network(NETWORK)?.id)?.expect("shared tunnels");
        wait_for_uplink(&lab, trunk, former, standby, "up")?;
        lab.wait_until_unwritten(PATIENCE)?;
        lab.wait_for_ping(&asking, &silent, 3 * CALM)
    });
}

/// Late flow statistics of the old uplink can make other switches learn the old path again.
#[test]
fn a_silent_vm_is_reached_after_its_bond_switches_between_working_uplinks() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        let id = stage::create_with_vms(&mut lab, NETWORK)?;
        let [center, standby, leaf] = roles(&lab)?;
        drop(stage::probe(&lab)?);
        lab.pin_neighbours(NETWORK)?;

        let probe = stage::probe(&lab)?;
        for uplink in [center, standby, center, standby, center, standby, center] {
            select_uplink(&lab, id, leaf, uplink)?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        }
        Ok(())
    });
}

/// The same happens when a planned move removes the old uplink. Without a flush, some drains cut off one of
/// these VMs for seconds. The planner's scenario `dual_drain_flushes` checks the flush itself.
#[test]
fn silent_vms_pause_under_half_a_second_while_their_star_center_is_drained() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 2)?;
        let id = lab.create_network(NETWORK, &[1, 2], &["--wait", "verified"])?;
        let mut plan = ProbePlan::new();
        for pair in 0..8 {
            let ends = [("ask", HostName::new(1, 1 + pair % 2)), ("silent", HostName::new(2, 1 + pair / 4))];
            for (role, host) in ends {
                let cidr = Cidr::new([192, 168, 7, host.pool * 16 + pair].into(), 24);
                lab.add_vm(VmSpec { name: format!("{role}{pair}"), cidr, ..stage::vm(NETWORK, id, host) })?;
            }
            plan = plan.pair(&format!("ask{pair}"), &format!("silent{pair}"), TICK);
        }
        lab.pin_neighbours(NETWORK)?;
        let probe = lab.probe(&plan.batched().with_control())?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;

        let mark = probe.mark();
        for _ in 0..3 {
            let center = lab.star_centers(NETWORK)?["p2"];
            lab.ctl(&format!("host drain {center}"))?;
            lab.ctl(&format!("host undrain {center} --wait verified"))?;
        }
        probe.report(mark).check_gaps(stage::SILENT_MOVE_GAP)
    });
}

/// Sends a frame from or to each of many MAC addresses, or waits until each has received one.
const ADDRESSES: &str = "
import socket, sys, time
link = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x88b5))
link.bind(('eth0', 0))
addresses = {bytes([2, 9, 9, 9, number >> 8, number & 255]) for number in range(1000)}
if sys.argv[1] == 'receive':
    link.settimeout(30)
    end = time.monotonic() + 30
    while addresses and time.monotonic() < end:
        addresses.discard(link.recv(99)[:6])
    sys.exit(f'{len(addresses)} addresses got no frame' if addresses else 0)
for address in addresses:
    ends = b'\\xff' * 6 + address if sys.argv[1] == 'from' else address + link.getsockname()[4]
    link.send(ends + b'\\x88\\xb5' + bytes(50))
    time.sleep(0.002)
";

/// A switch announces all addresses in one burst, of which the standby misses a part.
#[test]
fn exclusive_many_silent_addresses_are_reached_after_their_star_center_dies() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        lab.create_network(NETWORK, &[1, 2], &["--wait", "verified"])?;
        let (asking, leaf) = (HostName::new(1, 3), HostName::new(2, 3));
        assert!(!lab.role_holders(NETWORK)?.contains(&leaf));
        stage::add_vms(&mut lab, NETWORK, &[asking, leaf])?;
        let tool = |lab: &Lab, host: HostName, action: &str| -> Result<Tool> {
            let vm = lab.vm(&format!("{NETWORK}-{}", host.flat()))?;
            Ok(Tool::new("python3").args(["-c", ADDRESSES, action]).inside(vm.netns()).deadline(PATIENCE))
        };
        let receiving = tool(&lab, leaf, "receive")?;
        tool(&lab, leaf, "from")?.run("sending from many addresses")?;
        // The addresses are silent once the switches have forwarded and counted all their broadcasts.
        std::thread::sleep(Duration::from_secs(3));

        lab.kill_host(lab.star_centers(NETWORK)?["p2"])?;
        std::thread::scope(|scope| {
            let received = scope.spawn(|| receiving.run("receiving on many addresses").map(drop));
            while !received.is_finished() {
                tool(&lab, asking, "to")?.run("sending to many addresses")?;
            }
            received.join().expect("the receiver does not panic")
        })
    });
}

/// The star-center, its standby, and a leaf.
fn roles(lab: &Lab) -> Result<[HostName; 3]> {
    let center = lab.star_centers(NETWORK)?["p1"];
    let standby = lab.role_holders(NETWORK)?.into_iter().find(|head| *head != center).expect("a standby");
    let leaf = lab.host_names().into_iter().find(|host| ![center, standby].contains(host)).expect("a leaf");
    Ok([center, standby, leaf])
}

/// Has a host send by its uplink to a peer, as when BFD fails for a moment on the other one.
fn select_uplink(lab: &Lab, network: u32, host: HostName, peer: HostName) -> Result<()> {
    let host = lab.host(host)?;
    let find = format!(
        "--bare --columns=name find Interface external_ids:asterism-network={network} options:remote_ip=\"{}\"",
        peer.transport()
    );
    let member = host.vsctl().run(&find)?;
    let target = format!("--target={}", host.dir().join("ovs-vswitchd.ctl").display());
    let bond = format!("au{network}");
    let select = Tool::new("ovs-appctl").args([&target, "bond/set-active-member", &bond, member.trim()]);
    select.run("selecting a member").map(drop)
}

/// Waits until BFD on a host's tunnel to a peer is in that state.
fn wait_for_uplink(lab: &Lab, network: u32, host: HostName, peer: HostName, state: &str) -> Result<()> {
    let find = format!(
        "--bare --columns=bfd_status find Interface external_ids:asterism-network={network} options:remote_ip=\"{}\"",
        peer.transport()
    );
    wait::until(format!("the tunnel of {host} to {peer} is {state}"), PATIENCE, || {
        let status = lab.host(host).and_then(|host: &Host| host.vsctl().run(&find))?;
        let is_there = status.split_whitespace().any(|pair| pair == format!("state={state}"));
        if is_there { Ok(()) } else { Err(status) }
    })
}
