//! Traffic follows the elected stars: in new networks, and after a failure has healed.

use asterism_lab::{
    HostName, Lab, Result, Tool,
    probe::ProbePlan,
    scenario::{Broadcasters, LOOP_COPIES},
    wait,
};

use super::{
    mesh::count_broadcasts,
    stage::{self, CALM, PATIENCE, end_to_end, wait_for_output},
};

const FALLBACK: &str = "other_config:lacp-fallback-ab=true";

#[test]
fn new_networks_start_without_detours() {
    end_to_end!(|| {
        let lab = stage::cluster(2, 3)?;
        for name in ["blue", "green", "red"] {
            lab.create_network(name, &[1, 2], &["--wait", "verified"])?;
            assert_eq!(lab.detours(name)?, [], "{name}");
            lab.ctl(&format!("network delete {name}"))?;
        }
        Ok(())
    });
}

/// A guest's LACP frames would stop a bond that ran LACP.
#[test]
fn detours_are_named_and_end_without_an_outage_while_a_guest_speaks_lacp() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        lab.create_network("blue", &[1, 2], &["--prefer-pool", "p1", "--wait", "verified"])?;
        let [root, center, standby, leaf] =
            [(1, 1), (2, 1), (2, 2), (2, 3)].map(|(p, h)| HostName::new(p, h));
        stage::add_vms(&mut lab, "blue", &[root, center, standby, leaf])?;
        let probe = stage::probe(&lab)?;
        lab.pin_neighbours("blue")?;
        speak_lacp(&lab, "blue-p2h1")?;
        let broadcasters = Broadcasters::start(lab.vms())?;

        // One at a time, since a center that loses two tunnels is replaced.
        for (host, first) in [(leaf, center), (standby, center), (center, root)] {
            lab.cut_path(host, first)?;
            let detour = format!("{host} takes a detour through");
            wait_for_output(&lab, "verify", 9, &detour)?;
            wait_for_output(&lab, &format!("trace {host} {first}"), 0, &detour)?;
            wait_for_output(&lab, "topology blue", 0, "detour through")?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;

            let mark = probe.mark();
            lab.restore_path(host, first)?;
            lab.wait_until_steered("blue")?;
            probe.wait_until_calm(probe.mark(), CALM / 2, PATIENCE, |_| true)?;
            stage::assert_no_outage(&probe, mark, |_| true)?;
        }
        let received = count_broadcasts(&broadcasters)?;
        assert!(received.most < LOOP_COPIES, "{received:?}");
        wait_for_output(&lab, "verify", 0, "all is well: ").map(drop)
    });
}

/// A leader of an older version may leave a bond with LACP behind.
#[test]
fn a_bond_that_a_guests_lacp_has_stopped_is_revived_or_reported() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        let id = lab.create_network("blue", &[1], &["--wait", "verified"])?;
        let [center, leaf] = [1, 3].map(|host| HostName::new(1, host));
        stage::add_vms(&mut lab, "blue", &[center, leaf])?;
        speak_lacp(&lab, "blue-p1h1")?;
        let probe = lab.probe(&ProbePlan::new().all_pairs(lab.vms(), stage::interval()))?;

        let stop_bond = |lab: &Lab| {
            let host = lab.host(leaf)?;
            host.vsctl().run(&format!("set Port au{id} lacp=passive bond_downdelay=100 {FALLBACK}"))?;
            host.vsctl().run(&format!(r#"wait-until Port au{id} bond_active_slave="00:00:00:00:00:00""#))
        };

        // The second repair starts from the rows that the first one has left.
        for _ in 0..2 {
            lab.controller_mut(1)?.kill()?;
            stop_bond(&lab)?;
            lab.controller_mut(1)?.start()?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        }

        // This bond is already closed when the leader sees it.
        stage::Before::look(&lab)?;
        lab.controller_mut(1)?.kill()?;
        let stop_and_close = || {
            stop_bond(&lab)?;
            lab.host(leaf)?.vsctl().run(&format!("set Port au{id} lacp=[] bond_downdelay=0"))?;
            wait::pause(CALM);
            lab.host(leaf)?.active_members()
        };
        // LACP makes the members flap. A bond that closes while one is up recovers by itself.
        wait::until("the closed bond stays stopped", PATIENCE, || match stop_and_close() {
            Ok(active) if active.iter().all(|member| member == "none") => Ok(()),
            other => Err(format!("{other:?}")),
        })?;
        lab.controller_mut(1)?.start()?;
        let remedy = format!("set Port au{id} bond_downdelay=1000");
        let found = wait_for_output(&lab, "verify", 9, &remedy)?;
        assert!(found.contains("p1/h3 has no path to the root"), "{found}");
        lab.host(leaf)?.vsctl().run(&remedy)?;
        probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
        stage::wait_until_verified(&lab)
    });
}

/// Lets a VM send an LACPDU (IEEE 802.1AX) without a partner every 50 ms, until the test ends. It is a
/// broadcast: no setting of a bridge stops it, and a bond ignores the address.
fn speak_lacp(lab: &Lab, vm: &str) -> Result<()> {
    const SCRIPT: &str = "import os, socket, time
out = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
out.bind(('eth0', 0))
mac = out.getsockname()[4]
actor = bytes.fromhex('0114ffff') + mac + bytes.fromhex('000100ff000147000000')
rest = bytes.fromhex('0214') + bytes(18) + bytes.fromhex('0310') + bytes(66)
frame = bytes.fromhex('ffffffffffff') + mac + bytes.fromhex('88090101') + actor + rest
out.send(frame)
if os.fork() == 0:
    os.closerange(0, 3)
    while out.send(frame):
        time.sleep(0.05)";
    let tool = Tool::new("python3").args(["-c", SCRIPT]).inside(lab.vm(vm)?.netns());
    tool.deadline(PATIENCE).run("sending LACP frames").map(drop)
}
