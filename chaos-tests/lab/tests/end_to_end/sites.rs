//! Trouble between two sites changes nothing inside their pools.

use std::time::Duration;

use asterism_lab::{LinkQuality, Links, Underlay, wait};

use super::stage::{self, CALM, PATIENCE, end_to_end};

const HEALTHY: LinkQuality = LinkQuality::round_trip_ms(40);
/// Long enough for BFD to fail, and for a leader to judge the hosts at the link's ends.
const FLOOD: Duration = Duration::from_secs(4);

#[test]
fn a_site_that_leaves_and_a_saturated_link_move_no_center() {
    end_to_end!(|| {
        let mut lab = stage::cluster(2, 3)?;
        lab.spread_over_sites()?;
        lab.set_links(Links::ALL, HEALTHY)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let probe = stage::probe(&lab)?;
        lab.wait_until_steered("blue")?;
        let (before, start) = (lab.reactions_in_pools()?, probe.mark());
        let recover = || {
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)?;
            stage::wait_until_verified(&lab)
        };

        lab.cut_links(Links::of(2))?;
        stage::wait_for_text(&lab, "doctor", "pool p2 is unreachable")?;
        stage::wait_for_output(&lab, "check networks", 9, "pool p2 is unreachable")?;
        lab.restore_links(Links::of(2))?;
        recover()?;

        lab.set_links(Links::ALL.only(Underlay::Transport), LinkQuality { rate_mbit: 1, ..HEALTHY })?;
        let (flood, flooded) = (lab.vm("blue-p1h3")?.flood(lab.vm("blue-p2h3")?, 3)?, probe.mark());
        wait::pause(FLOOD);
        drop(flood);
        recover()?;
        assert!(probe.report(flooded).lost() > 0, "the link was not saturated");

        let after = lab.reactions_in_pools()?;
        if after != before {
            // A switch without CPU time loses its tunnels inside the pool too.
            let what = format!("the leader reacted inside a pool: {before:?} became {after:?}");
            return Err(probe.failure(start, what));
        }
        stage::assert_no_outage(&probe, start, |flow| lab.pool_of(flow).is_some())
    });
}
