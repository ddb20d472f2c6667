//! The laboratory's measuring tools: probes, broadcasts and the intruder.

use std::time::Duration;

use asterism_lab::probe::ProbePlan;
use asterism_lab::{
    BROADCAST_PORT, BridgeRef, Cidr, HostName, Lab, LabError, Result, Underlay, VmSpec, broadcast_frame,
    in_sandbox, wait,
};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

const LAB: Option<&str> = Some(env!("CARGO_BIN_EXE_asterism-lab"));
const SOON: Duration = Duration::from_secs(20);
const TICK: Duration = Duration::from_millis(10);
const VNI: u32 = 77;

/// A star of three hosts by hand, center `p1/h1`, with VMs `v1` to `v3`.
fn star() -> Result<Lab> {
    let mut lab = Lab::builder().pools(1).hosts(3).build()?;
    let center = HostName::new(1, 1);
    for name in lab.hosts().map(asterism_lab::Host::name).collect::<Vec<_>>() {
        lab.host(name)?.vsctl().add_bridge("net")?;
        if name != center {
            lab.host(name)?.vsctl().add_tunnel("net", "up", "vxlan", lab.host(center)?, VNI)?;
            let down = format!("down{}", name.host);
            lab.host(center)?.vsctl().add_tunnel("net", &down, "vxlan", lab.host(name)?, VNI)?;
        }
    }
    for host in 1..=3 {
        lab.add_vm(VmSpec {
            name: format!("v{host}"),
            host: HostName::new(1, host),
            network: "net".into(),
            bridge: BridgeRef::Named("net".into()),
            cidr: Cidr::new([192, 168, 7, host].into(), 24),
            mtu: 1400,
        })?;
    }
    lab.wait_for_ping("v2", "v3", SOON)?;
    Ok(lab)
}

#[test]
fn exclusive_probes_see_a_pulled_cable_only_on_the_pairs_that_use_it() {
    in_sandbox!(
        || {
            let mut lab = star()?;
            let probe = lab.probe(&ProbePlan::new().with_control().all_pairs(lab.vms(), TICK))?;
            let start = probe.mark();
            probe.wait_until_calm(start, Duration::from_millis(500), SOON, |_| true)?;
            let calm = probe.report(start);
            assert_eq!((calm.flows.len(), calm.duplicates()), (3, 0), "{calm}");
            calm.check_gaps(Duration::ZERO)?;

            let pulled = probe.mark();
            lab.cut(HostName::new(1, 3), Underlay::Transport)?;
            until_lost(&probe, pulled)?;
            lab.restore(HostName::new(1, 3), Underlay::Transport)?;
            let back = probe.mark();
            probe.wait_until_calm(back, Duration::from_millis(300), SOON, |_| true)?;
            let report = probe.report(pulled);
            assert_eq!(report.clone().only(|flow| flow.to == "v3").worst(3).len(), 2, "{report}");
            report.only(|flow| flow.to != "v3").check_gaps(Duration::ZERO)
        },
        LAB
    );
}

#[test]
fn exclusive_a_loss_fails_a_check_unless_the_control_pair_lost_probes_too() {
    in_sandbox!(
        || {
            let mut lab = star()?;
            let probe = lab.probe(&ProbePlan::new().with_control().all_pairs(lab.vms(), TICK))?;
            lab.cut(HostName::new(1, 3), Underlay::Transport)?;
            let cut = probe.mark();
            let check =
                || probe.wait_until_calm(cut, TICK, Duration::from_millis(500), |_| true).unwrap_err();
            let error = check();
            if !matches!(error, LabError::Deadline { .. }) {
                return Err(error);
            }
            let switch = std::fs::read_to_string(lab.dir().join("control1/ovs-vswitchd.pid")).unwrap();
            kill(Pid::from_raw(switch.trim().parse().unwrap()), Signal::SIGSTOP).unwrap();
            assert!(check().to_string().starts_with("not measured: this machine is too busy"));
            assert!(matches!(probe.report(cut).check_gaps(TICK), Err(LabError::Busy { .. })));
            let wrong = Err(LabError::Invalid { what: "a wrong row".into() });
            assert!(matches!(probe.excuse_if_busy::<()>(cut, wrong), Err(LabError::Invalid { .. })));
            Ok(())
        },
        LAB
    );
}

/// Waits until the pairs of `v3` have lost for certain (nothing answered for a second), not merely not
/// answered yet.
fn until_lost(probe: &asterism_lab::probe::Probe, since: asterism_lab::probe::Mark) -> Result<()> {
    wait::until("losses", SOON, || {
        let report = probe.report_between(since, probe.mark());
        let gap = report.longest_gap();
        if gap > Duration::from_millis(500) { Ok(()) } else { Err(format!("longest gap {gap:?}")) }
    })
}

#[test]
fn exclusive_an_unreachable_vm_costs_the_others_no_probe() {
    in_sandbox!(
        || {
            let lab = star()?;
            lab.unplug_vms(HostName::new(1, 3))?;
            let plan = ProbePlan::new().pair("v1", "v3", Duration::from_millis(1)).pair("v1", "v2", TICK);
            let unknown = lab.probe(&plan.clone().pair("zz", "v3", TICK)).unwrap_err().to_string();
            assert_eq!(unknown, "no VM named zz; there are: v1, v2, v3");
            let probe = lab.probe(&plan.with_control())?;
            let start = probe.mark();
            wait::until("a second and a half of probes", SOON, || {
                let sent = probe.report(start).flows[1].sent;
                if sent >= 150 { Ok(()) } else { Err(format!("{sent} sent")) }
            })?;
            let report = probe.report(start);
            assert!(report.flows[0].lost() > 0, "{report}");
            report.only(|flow| flow.to == "v2").check_gaps(Duration::ZERO)
        },
        LAB
    );
}

#[test]
fn a_star_delivers_a_broadcast_once_and_a_loop_is_reported_as_a_storm() {
    in_sandbox!(
        || {
            let lab = star()?;
            let mut broadcast_probe = lab.broadcast_probe(&["v1", "v2", "v3"])?;
            for (from, payload) in [("v1", b"one".as_slice()), ("v2", b"two"), ("v3", b"three")] {
                broadcast_probe.broadcast(lab.vm(from)?, payload)?;
            }
            let heard = broadcast_probe.listen(Duration::from_millis(300), SOON)?;
            for vm in ["v1", "v2", "v3"] {
                let copies: Vec<usize> = heard[vm].values().copied().collect();
                assert!(copies.iter().all(|copies| *copies == 1), "{vm}: {heard:?}");
                assert!(heard[vm].len() >= 2, "{vm}: {heard:?}");
            }
            // Close a loop between the leaves: the probe must detect it.
            let (b, c) = (lab.host(HostName::new(1, 2))?, lab.host(HostName::new(1, 3))?);
            b.vsctl().add_tunnel("net", "ring", "vxlan", c, VNI)?;
            c.vsctl().add_tunnel("net", "ring", "vxlan", b, VNI)?;
            broadcast_probe.broadcast(lab.vm("v1")?, b"round and round")?;
            let storm =
                broadcast_probe.listen(Duration::from_millis(300), Duration::from_secs(1)).unwrap_err();
            assert!(storm.to_string().starts_with("quiet on the private network"), "{storm}");
            Ok(())
        },
        LAB
    );
}

#[test]
fn an_intruder_with_the_right_vni_reaches_nobody() {
    in_sandbox!(
        || {
            let lab = star()?;
            let mut broadcast_probe = lab.broadcast_probe(&["v1", "v2", "v3"])?;
            let v1 = lab.vm("v1")?;
            let to = v1.spec().cidr.broadcast();
            let frame = broadcast_frame([192, 168, 7, 9].into(), to, BROADCAST_PORT, b"let me in");
            for host in lab.hosts() {
                lab.intruder().send_vxlan(host.name().transport(), VNI, &frame, 5)?;
            }
            broadcast_probe.broadcast(v1, b"control")?;
            let heard = broadcast_probe.listen(Duration::from_millis(300), SOON)?;
            assert!(heard.values().all(|frames| !frames.contains_key(b"let me in".as_slice())), "{heard:?}");
            assert_eq!(heard["v2"].get(b"control".as_slice()), Some(&1), "the control frame arrives");

            // The same frames from the address of a host do get in: the test would see them.
            let (inside, center) = (lab.netns("p1/h2")?, lab.host(HostName::new(1, 1))?.name());
            asterism_lab::send_vxlan_from(
                &inside,
                HostName::new(1, 2).transport(),
                center.transport(),
                VNI,
                &frame,
                1,
            )?;
            let heard = broadcast_probe.listen(Duration::from_millis(300), SOON)?;
            assert_eq!(heard["v1"].get(b"let me in".as_slice()), Some(&1), "{heard:?}");
            Ok(())
        },
        LAB
    );
}
