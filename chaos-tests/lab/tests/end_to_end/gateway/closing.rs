//! A removed gateway counts as closed only when the VLAN no longer reaches the VMs.

use asterism_lab::{Lab, OFFICE, Underlay};

use super::{
    super::stage::{PATIENCE, end_to_end, wait_for_output},
    joined, plan, settle, vm_on,
};

#[test]
fn a_gateway_is_open_until_its_silent_root_returns() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        let [root, ..] = settle(&lab, &lab.probe(&plan(&lab))?)?;
        let is_reached = |lab: &Lab| lab.netns(OFFICE)?.ping(lab.vm(&vm_on(root))?.address().into());
        lab.cut(root, Underlay::Management)?;
        let (close, open) =
            ("network update blue --no-gateway --wait verified", format!("still open at {root}"));
        let refused = lab.ctl(close).unwrap_err().chain();
        assert!(refused.contains(&open), "{refused}");
        wait_for_output(&lab, close, 8, &open)?;
        wait_for_output(&lab, &format!("trace {root} gateway"), 9, &open)?;
        wait_for_output(&lab, "doctor", 9, &open)?;
        assert!(is_reached(&lab)?);

        lab.restore(root, Underlay::Management)?;
        lab.ctl(&format!("{close} --wait-unreachable --wait-timeout {}s", PATIENCE.as_secs()))?;
        assert!(!is_reached(&lab)?);
        wait_for_output(&lab, "verify", 0, "").map(drop)
    });
}
