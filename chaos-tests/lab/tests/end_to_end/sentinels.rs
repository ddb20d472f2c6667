//! With many networks, two hosts have one fast BFD session, and all networks follow it.

use std::time::Duration;

use super::stage::{self, CALM, PATIENCE, end_to_end};

const NETWORKS: usize = 8;
/// Less than an election takes, and much less than the network's own BFD.
const LONGEST: Duration = Duration::from_secs(1);

#[test]
fn a_network_with_slow_bfd_leaves_a_dead_center_before_the_election() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        for number in 1..=NETWORKS {
            lab.create_network(&format!("n{number}"), &[1], &["--wait", "committed"])?;
        }
        let (last, hosts) = (format!("n{NETWORKS}"), lab.host_names());
        let times = "about 0.5 s; about 6.0 s without controllers";
        stage::wait_for_output(&lab, &format!("network show {last}"), 0, times)?;
        stage::wait_until_verified(&lab)?;
        for host in lab.hosts() {
            let fast = host.vsctl().run("--bare --columns=name find Interface bfd:min_tx=100")?;
            assert_eq!(fast.split_whitespace().count(), hosts.len() - 1, "{fast}");
        }
        stage::add_vms(&mut lab, &last, &hosts)?;
        let probe = stage::probe(&lab)?;

        let killed = probe.mark();
        lab.kill_host(lab.star_centers(&last)?["p1"])?;
        probe.wait_until_calm(killed, CALM, PATIENCE, lab.live_pairs())?;
        probe.report_of(killed, lab.live_pairs()).check_gaps(LONGEST)
    });
}
