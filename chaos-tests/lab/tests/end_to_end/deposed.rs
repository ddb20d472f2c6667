//! Leaders that do not know that they were deposed. Hosts refuse all their writes.

use asterism_lab::{Lab, Result, controller_address, wait};

use super::stage::{Before, PATIENCE, end_to_end, log_of};

const NETWORK: &str = "red";
const HOSTS: u8 = 3;
/// An OVSDB port without inactivity probes.
const NO_TIMEOUT_PORT: u16 = 6641;
/// A leader that is replaced before its time resets its connections, which discards the held writes.
const SLOW_ELECTIONS: &str = "[raft]\nelection_timeout_min = \"2s\"\nelection_timeout_max = \"3s\"\n";

#[test]
fn a_leader_paused_with_writes_in_flight_is_refused_and_becomes_a_follower() {
    end_to_end!(|| {
        let mut lab = cluster_without_timeouts()?;
        let (old, first) = writes_in_flight(&mut lab)?;
        lab.controller_mut(old)?.pause()?;
        let claimed = another_has_programmed(&lab, &first)?;
        // The old leader's kernel repeats what it sent.
        lab.release_writes(old)?;
        let refused = wait_for_refusals(&lab, old, HOSTS)?;
        claimed.assert_no_older_leader_wrote(&lab)?;
        lab.controller_mut(old)?.resume()?;
        assert_follows(&lab, old)?;
        eprintln!("hosts refused {refused} writes of c{old}");
        claimed.assert_no_older_leader_wrote(&lab)
    });
}

#[test]
fn a_leader_cut_off_from_its_followers_is_refused_by_the_hosts_and_steps_down() {
    end_to_end!(|| {
        let mut lab = cluster_without_timeouts()?;
        let (old, first) = writes_in_flight(&mut lab)?;
        lab.partition_controller(old)?;
        let claimed = another_has_programmed(&lab, &first)?;
        lab.release_writes(old)?;
        // The first refusal makes it step down, which ends its sessions: a write that is still held back then
        // never arrives.
        let refused = wait_for_refusals(&lab, old, 1)?;
        wait::until("the old leader steps down", PATIENCE, || {
            let log = log_of(&lab, old);
            let output = ["transaction fenced", "stepping down"].map(|words| log.matches(words).count());
            if output.into_iter().all(|count| count > 0) { Ok(()) } else { Err(format!("{output:?}")) }
        })?;
        claimed.assert_no_older_leader_wrote(&lab)?;
        lab.rejoin_controller(old)?;
        assert_follows(&lab, old)?;
        eprintln!("hosts refused {refused} writes of c{old}");
        claimed.assert_no_older_leader_wrote(&lab)
    });
}

/// A cluster in which neither controllers nor hosts disconnect a silent peer, so that a write stays in
/// progress until the test lets it arrive, however slow the machine.
fn cluster_without_timeouts() -> Result<Lab> {
    let lab = Lab::builder().hosts(HOSTS).controllers(3).ovsdb_timeout(PATIENCE);
    let lab = lab.controller_settings(SLOW_ELECTIONS).build()?;
    lab.init_cluster()?;
    lab.asterctl_ok(&["pool", "add", "p1"])?;
    for host in lab.hosts() {
        let address = host.name().management();
        host.vsctl().run(&format!(
            "-- --id=@m create Manager target=\"ptcp:{NO_TIMEOUT_PORT}:{address}\" inactivity_probe=0 \
             -- set Open_vSwitch . manager_options=@m"
        ))?;
        lab.register_host_at(host.name(), &format!("tcp:{address}:{NO_TIMEOUT_PORT}"))?;
    }
    Ok(lab)
}

/// Holds back one transaction of the leader to each host. Returns the leader and the hosts' earlier state.
fn writes_in_flight(lab: &mut Lab) -> Result<(u8, Before)> {
    let leader = lab.wait_for_leader(PATIENCE)?;
    wait_for_phase(lab, "settled")?;
    let before = Before::look(lab)?;
    for host in lab.hosts() {
        host.log_database_rpc()?;
    }
    lab.hold_back_writes(leader)?;
    lab.create_network(NETWORK, &[1], &["--tunnels", "own", "--wait", "committed"])?;
    wait_for_phase(lab, "writing")?;
    Ok((leader, before))
}

fn wait_for_phase(lab: &Lab, phase: &str) -> Result<()> {
    wait::until(format!("every host is {phase}"), PATIENCE, || {
        let statuses = lab.hosts().map(|host| lab.host_status(host.name())).collect::<Result<Vec<_>>>()?;
        let all = statuses.iter().all(|status| status.phase == phase);
        if all { Ok(()) } else { Err(format!("{statuses:?}")) }
    })
}

/// Waits until a later leader has claimed all hosts and made the network's star on them; returns the hosts'
/// state.
fn another_has_programmed(lab: &Lab, first: &Before) -> Result<Before> {
    lab.wait_for_new_epoch(&first.fences, PATIENCE)?;
    // A center, its standby and a leaf: each has a tunnel to each other.
    let ends = usize::from(HOSTS) * (usize::from(HOSTS) - 1);
    wait::until("the network is programmed", PATIENCE, || {
        let rows = lab.rows()?;
        // The first network of all has id 1.
        let held: usize = rows.values().map(|rows| rows.tunnels(1).len()).sum();
        if held == ends { Ok(()) } else { Err(format!("{held} tunnel ends of {ends}")) }
    })?;
    wait_for_phase(lab, "settled")?;
    Before::look(lab)
}

/// Waits until `hosts` hosts have refused a write of the old leader. Returns the total number of refusals.
fn wait_for_refusals(lab: &Lab, old: u8, hosts: u8) -> Result<usize> {
    wait::until(format!("{hosts} hosts refuse the old leader"), PATIENCE, || {
        let refused = lab.hosts().map(|host| host.refused_writes_of(controller_address(old)));
        let refused = refused.collect::<Result<Vec<_>>>()?;
        let refusing = refused.iter().filter(|count| **count > 0).count();
        if refusing >= usize::from(hosts) {
            return Ok(refused.iter().sum());
        }
        Err(format!("{refused:?}; its log:\n{}", log_of(lab, old)))
    })
}

/// Waits until the old leader follows another one, with the same state.
fn assert_follows(lab: &Lab, old: u8) -> Result<()> {
    wait::until("the old leader follows", PATIENCE, || match lab.role_of(old)?.as_deref() {
        Some("follower") => Ok(()),
        role => Err(format!("{role:?}")),
    })?;
    lab.wait_for_all_controllers(PATIENCE).map(drop)
}
