//! The machine on the VLAN reaches a VM that has migrated, although nothing has announced it.

use asterism_lab::{Migration, OFFICE, probe::ProbePlan};

use super::{BLUE, FAR, joined, settle, vm_on};
use crate::end_to_end::{
    migrations::{FOUND, assert_found},
    stage::{TICK, end_to_end},
};

#[test]
fn a_vm_that_only_answers_is_found_from_the_vlan_after_each_migration() {
    end_to_end!(|| {
        let mut lab = joined(0)?;
        lab.pin_neighbours(BLUE)?;
        let server = vm_on(FAR);
        let probe = lab.probe(&ProbePlan::new().with_control().pair(OFFICE, &server, TICK))?;
        let [root, standby, leaf] = settle(&lab, &probe)?;
        // The standby has a port of its own to the VLAN.
        for to in [standby, leaf, root, FAR] {
            let port_gone = lab.migrate(&server, to, Migration::UNANNOUNCED)?.port_gone;
            assert_found(&probe, port_gone, FOUND)?;
            settle(&lab, &probe)?;
        }
        Ok(())
    });
}
