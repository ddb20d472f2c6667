//! Switch ports that lose packets while BFD stays up. The planner's tests have the finer cases of blame.

use std::time::Duration;

use asterism_lab::{Defect, HostName, Lab, Result, Tool, Underlay, probe::ProbePlan, wait};

use super::stage::{self, PATIENCE, TICK, end_to_end, wait_for_output};

const CENTER: HostName = HostName::new(1, 1);
const STANDBY: HostName = HostName::new(1, 2);

/// Sickens the center, and returns when probes of full size between two other VMs are no longer lost.
fn route_around(lab: &mut Lab, [from, to]: [&str; 2], defect: Defect, promise: Duration) -> Result<()> {
    let control = lab.probe(&ProbePlan::new().with_control())?;
    let probe = lab.probe(&ProbePlan::new().sized(lab.network("blue")?.mtu).pair(from, to, TICK * 2))?;
    lab.sicken(CENTER, defect)?;
    let since = control.mark();
    let took = probe.wait_until_calm(probe.mark(), Duration::from_secs(3), PATIENCE * 2, |_| true)?;
    assert_ne!(lab.root("blue")?, CENTER);
    if took > promise {
        return Err(control.failure(since, format!("a center that {defect} was used for {took:?}")));
    }
    Ok(())
}

#[test]
fn basic_a_drain_avoids_a_standby_that_drops_large_packets() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        stage::create_with_vms(&mut lab, "blue")?;
        wait_for_output(&lab, "verify", 0, "3 paths measured")?;
        lab.sicken(STANDBY, Defect::Mtu(1400))?;
        lab.ctl("host drain p1/h1 --yes --wait verified")?;
        wait_for_output(&lab, "topology blue", 0, "★ p1/h3")?;
        let fault = "p1/h2: it drops large packets: the largest MTU that passes is 1350";
        assert!(wait_for_output(&lab, "verify", 9, fault)?.contains("affected VMs: vm-blue-p1h2; "));
        assert!(
            wait_for_output(&lab, "trace vm-blue-p1h2 vm-blue-p1h3", 9, "MTU 1350 passes")?.contains(fault)
        );
        wait_for_output(&lab, "trace vm-blue-p1h1 vm-blue-p1h3", 0, "MTU 1450 passes")?;
        let refused = lab.ctl("network move-center blue --to p1/h2").unwrap_err().chain();
        assert!(refused.contains("p1/h2 is sick"), "{refused}");
        lab.restore(STANDBY, Underlay::Transport)?;
        wait_for_output(&lab, "explain blue", 0, "recovering").map(drop)
    });
}

#[test]
fn the_root_of_shared_tunnels_hands_over_when_it_loses_packets() {
    end_to_end!(|| {
        let mut lab = stage::xapi_cluster(2, 1, 1)?;
        stage::create(&lab, "blue", "--tunnels shared")?;
        lab.ctl("network move-center blue --to p1/h1 --wait verified")?;
        lab.ctl("network move-pool-center blue --to p1 --wait verified")?;
        stage::add_vms(&mut lab, "blue", &[STANDBY, HostName::new(2, 1)])?;
        route_around(&mut lab, ["blue-p1h2", "blue-p2h1"], Defect::Loses { percent: 5 }, PATIENCE)?;
        wait_for_output(&lab, "verify", 9, "p1/h1: it loses").map(drop)
    });
}

#[test]
fn a_center_that_gets_duplicates_hands_over_when_it_damages_packets() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 3)?;
        stage::create_with_vms(&mut lab, "blue")?;
        let fabric = lab.netns("fabric")?;
        let nft =
            |rules: &str| Tool::new("nft").args([rules]).inside(&fabric).run("adding a defect").map(drop);
        for port in ["p1h2t", "p1h3t"] {
            nft(&format!(
                "add table netdev twice
                 add chain netdev twice {port} {{ type filter hook ingress device {port} priority 0; }}
                 add rule netdev twice {port} ip daddr 10.20.1.1 dup to p1h1t"
            ))?;
        }
        wait_for_output(&lab, "doctor", 8, "packets between it and p1/h2, p1/h3 arrive more than once")?;
        nft("add table bridge damage; add chain bridge damage out { type filter hook forward priority 0; }
             add rule bridge damage out iifname p1h1t ip length > 600 numgen random mod 5 == 0 @th,4000,16 set 7")?;
        wait_for_output(&lab, "verify", 9, "p1/h1: it loses")?;
        wait_for_output(&lab, "topology blue", 0, "★ p1/h2").map(drop)
    });
}

#[test]
fn a_network_is_verified_only_with_an_mtu_that_passes() {
    end_to_end!(|| {
        let mut lab = stage::cluster(1, 2)?;
        lab.sicken(STANDBY, Defect::Mtu(1400))?;
        let cases = [("gre", "own", 1358), ("geneve", "shared", 1346)];
        for (name, tunnels, _) in cases {
            let options = format!("--encapsulation {name} --tunnels {tunnels} --wait-timeout 6s");
            stage::create(&lab, name, &options).expect_err("large packets are lost");
        }
        for (name, _, mtu) in cases {
            let remedy = format!("network update {name} --mtu {mtu}");
            assert!(wait_for_output(&lab, "verify", 9, &remedy)?.contains("too few witnesses"));
            lab.ctl(&format!("{remedy} --yes --wait verified"))?;
        }
        stage::wait_until_verified(&lab)
    });
}

#[test]
fn hosts_that_cannot_call_are_one_note_and_a_reset_bridge_is_repaired() {
    end_to_end!(|| {
        let lab = stage::cluster(1, 3)?;
        let filter =
            |script| lab.hosts().try_for_each(|host| stage::shell(host, script).run("filtering").map(drop));
        filter(
            "nft 'add table ip closed; add chain ip closed out { type filter hook output priority 0; }
             add rule ip closed out tcp dport 6653 drop'",
        )?;
        stage::create(&lab, "blue", "")?;
        lab.ctl("host drain p1/h1 --yes --wait verified")?;
        let text = wait_for_output(&lab, "verify", 0, "p1/h1, p1/h2, p1/h3 are not measured")?;
        assert_eq!(text.matches("does not reach the leader").count(), 1, "{text}");

        lab.host(CENTER)?.vsctl().run("emer-reset")?;
        lab.host(STANDBY)?.vsctl().run("set Interface astest-vxlan options:key=7")?;
        filter("nft delete table ip closed")?;
        wait_for_output(&lab, "verify", 0, "3 paths measured")?;

        lab.ctl("settings --measure-paths off")?;
        wait::until("the bridges for test packets are gone", PATIENCE, || {
            let bridges = lab.hosts().map(|host| host.vsctl().run("list-br")).collect::<Result<String>>()?;
            if bridges.contains("asterism-paths") { Err(bridges) } else { Ok(()) }
        })
    });
}
