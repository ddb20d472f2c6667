//! A gateway moves with the tunnels when its network gets a firewall.

use super::{joined, plan, settle};
use crate::end_to_end::{
    stage::{self, end_to_end},
    tunnel_bridges::{OFF, ON, convert, wait_until_clean},
};

#[test]
fn the_vlan_reaches_silent_vms_while_a_firewall_comes_and_goes() {
    end_to_end!(|| {
        let lab = joined(1)?;
        let probe = lab.probe(&plan(&lab))?;
        settle(&lab, &probe)?;
        for (command, bridge) in [(ON, "asf1"), (OFF, "ast1")] {
            convert(&lab, &probe, command)?;
            let [root, standby, _] = settle(&lab, &probe)?;
            for host in [root, standby] {
                assert_eq!(lab.host(host)?.vsctl().run("iface-to-br ag1")?.trim(), bridge);
            }
            stage::assert_broadcasts_arrive_once(&lab)?;
        }
        wait_until_clean(&lab, "ast1")
    });
}
