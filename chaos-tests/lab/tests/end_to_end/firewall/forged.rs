//! VMs that the firewall cuts off because of their addresses.

use asterism_lab::wait;

use crate::end_to_end::stage::{self, PATIENCE, end_to_end};

const OLD_MAC: &str = "02:00:00:00:00:99";
const NEW_LEASE: &str = "192.168.7.222";

#[test]
fn a_vm_with_another_address_is_named_across_leaders_and_the_suggested_command_admits_it() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let [peer, restored, leased] = ["blue-p1h1", "blue-p1h2", "blue-p1h3"];
        let (target, listed) = (lab.vm(peer)?.address(), lab.vm(leased)?.address());
        lab.ctl("firewall set blue --mode enforce --default allow --yes --wait verified")?;
        let selector = lab.selector(lab.vm(leased)?);
        lab.ctl(&format!("firewall addresses blue {selector} {listed} --yes --wait verified"))?;
        for vm in [restored, leased] {
            lab.wait_for_ping(vm, peer, PATIENCE)?;
        }

        lab.netns(restored)?.ip("restoring a guest", format!("link set eth0 address {OLD_MAC}\n"))?;
        let lease = format!("address flush dev eth0\naddress add {NEW_LEASE}/24 dev eth0\n");
        lab.netns(leased)?.ip("taking another lease", lease)?;
        lab.netns(peer)?.ip("forgetting neighbours", "neigh flush dev eth0 nud all\n")?;
        lab.wait_for_revalidation()?;
        wait::until("both VMs are named", PATIENCE, || {
            for vm in [restored, leased] {
                assert!(!lab.netns(vm)?.ping(target.into())?, "{vm} is not cut off");
            }
            let text = lab.asterctl(&["verify"])?.stdout;
            if text.contains(OLD_MAC) && text.contains(NEW_LEASE) { Ok(()) } else { Err(text) }
        })?;

        // The VMs send nothing more.
        lab.controller_mut(1)?.kill()?;
        lab.controller_mut(1)?.start()?;
        for (vm, address) in [(restored, OLD_MAC), (leased, NEW_LEASE)] {
            stage::wait_for_output(&lab, "doctor", 9, address)?;
            let trace = format!("trace vm-{peer} vm-{vm}");
            let text = stage::wait_for_output(&lab, &trace, 9, address)?;
            let command = text.split("run `asterctl ").nth(1).and_then(|rest| rest.split('`').next());
            lab.ctl(&format!("{} --yes", command.expect(&text)))?;
            lab.wait_for_ping(vm, peer, PATIENCE)?;
        }
        stage::wait_until_verified(&lab)
    });
}
