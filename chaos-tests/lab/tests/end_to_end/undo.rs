//! Each mistake that disconnects running VMs can be undone without touching them.

use super::stage::{self, CALM, PATIENCE, end_to_end};

#[test]
fn vms_are_connected_again_after_each_undo() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let hosts = lab.host_names();
        let probe = stage::probe(&lab)?;
        for (mistake, undo) in
            [("network delete blue", "network restore blue"), ("host remove p1/h1", "host undrain p1/h1")]
        {
            lab.ctl(mistake)?;
            assert!(lab.rows()?[&hosts[0]].tunnels(1).is_empty(), "{mistake}");
            lab.ctl(&format!("{undo} --wait verified"))?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, lab.live_pairs())?;
        }
        Ok(())
    });
}
