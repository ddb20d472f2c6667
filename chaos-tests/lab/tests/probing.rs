//! The laboratory's measuring tools: probes and broadcasts.

use std::time::Duration;

use asterism_lab::probe::{OUTAGE, ProbePlan};
use asterism_lab::{HostName, LabError, Underlay, in_sandbox, wait};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};

use crate::hosts::star;

const SOON: Duration = Duration::from_secs(20);
const TICK: Duration = Duration::from_millis(10);
const VNI: u32 = 77;

#[test]
fn exclusive_a_gap_is_excused_only_if_the_control_pair_was_late_during_it_and_a_timeout_never() {
    in_sandbox!(|| {
        let mut lab = star(3)?;
        let probe = lab.probe(&ProbePlan::new().with_control().all_pairs(lab.vms(), TICK))?;
        let (start, host) = (probe.mark(), HostName::new(1, 3));
        lab.cut(host, Underlay::Transport)?;
        wait::pause(OUTAGE * 2);
        lab.restore(host, Underlay::Transport)?;
        probe.wait_until_calm(probe.mark(), OUTAGE * 2, OUTAGE * 100, |_| true)?;
        if let Err(busy @ LabError::Busy { .. }) = probe.report(start).check_gaps(OUTAGE) {
            return Err(busy);
        }

        let switch = std::fs::read_to_string(lab.dir().join("control1/ovs-vswitchd.pid")).unwrap();
        kill(Pid::from_raw(switch.trim().parse().unwrap()), Signal::SIGSTOP).unwrap();
        lab.cut(host, Underlay::Transport)?;
        let cut = probe.mark();
        let waited = probe.wait_until_calm(cut, TICK, OUTAGE * 2, |_| true);
        assert!(matches!(waited, Err(LabError::Deadline { .. })));
        assert!(matches!(probe.report(cut).check_gaps(OUTAGE), Err(LabError::Busy { .. })));
        assert!(matches!(probe.report(start).check_gaps(OUTAGE), Err(LabError::Loss { .. })));
        Ok(())
    });
}

#[test]
fn exclusive_an_unreachable_vm_costs_the_others_no_probe() {
    in_sandbox!(|| {
        let lab = star(3)?;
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
    });
}

#[test]
fn a_star_delivers_a_broadcast_once_and_a_loop_is_reported_as_a_storm() {
    in_sandbox!(|| {
        let lab = star(3)?;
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
        let storm = broadcast_probe.listen(Duration::from_millis(300), Duration::from_secs(1)).unwrap_err();
        assert!(storm.to_string().starts_with("quiet on the private network"), "{storm}");
        Ok(())
    });
}
