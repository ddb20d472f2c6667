//! Events in XAPI pools with real hosts, one at a time, under constant probing.
//!
//! After each event the network is correct, only the affected VMs have lost packets, and no correct object
//! was recreated.

use std::time::Duration;

use asterism_lab::probe::{FAILOVER, Flow};
use asterism_lab::{HostName, Lab, Result, TRANSPORT_BRIDGE, wait};
use asterism_xapi_sim::{Simulator, Value};

use super::stage::{self, Before, CALM, PATIENCE, end_to_end};

pub(crate) const BLUE: &str = "blue";

/// The controllers, the pools, the network over all of them and a VM on each host. Pools 1 and 2 are behind a
/// XAPI, pool 3 is static; two hosts each.
pub(crate) fn cluster(controllers: u8) -> Result<Lab> {
    let mut lab = stage::xapi_cluster(3, 2, controllers)?;
    stage::create_with_vms(&mut lab, BLUE)?;
    Ok(lab)
}

/// Calls XAPI as Xen Orchestra or `xe` would. The call must succeed.
pub(crate) fn call(xapi: &Simulator, method: &str, arguments: Vec<Value>) -> Value {
    xapi.call(method, arguments).unwrap_or_else(|failure| panic!("{method}: {failure}"))
}

/// Counts of a pool's XAPI objects for our networks.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Objects {
    pub(crate) networks: usize,
    pub(crate) tunnels: usize,
    /// Tunnels whose status says that the host is joined.
    pub(crate) active: usize,
    /// Tunnels whose bridge is on the host.
    pub(crate) plugged: usize,
    pub(crate) controllers: usize,
}

impl Objects {
    pub(crate) fn of(lab: &Lab, pool: u8) -> Result<Self> {
        let database = lab.xapi(pool)?.simulator().database();
        let ours = |reference: &&str| {
            database.get("network", reference, "other_config").get("asterism-network").is_some()
        };
        let networks: Vec<String> =
            database.refs("network").iter().map(String::as_str).filter(ours).map(str::to_owned).collect();
        let tunnels = database.refs("tunnel");
        let is_active = |tunnel: &&String| {
            database
                .get("tunnel", tunnel, "status")
                .get("active")
                .is_some_and(|active| active.as_text() == "true")
        };
        let is_plugged = |tunnel: &&String| {
            database.is_true("PIF", database.text("tunnel", tunnel, "access_PIF"), "currently_attached")
        };
        Ok(Self {
            networks: networks.len(),
            tunnels: tunnels.len(),
            active: tunnels.iter().filter(is_active).count(),
            plugged: tunnels.iter().filter(is_plugged).count(),
            controllers: database.refs("SDN_controller").len(),
        })
    }

    /// A pool without our networks.
    pub(crate) const NONE: Self = Self { networks: 0, tunnels: 0, active: 0, plugged: 0, controllers: 1 };

    /// The counts for one network on this number of hosts.
    pub(crate) fn whole(hosts: usize) -> Self {
        Self { networks: 1, tunnels: hosts, active: hosts, plugged: hosts, controllers: 1 }
    }

    /// Waits until a pool has these.
    pub(crate) fn wait(self, lab: &Lab, pool: u8) -> Result<()> {
        wait::until(format!("the objects of p{pool}"), PATIENCE, || {
            let seen = Self::of(lab, pool)?;
            if seen == self { Ok(()) } else { Err(format!("{seen:?}, expected {self:?}")) }
        })
    }
}

/// The modifying methods that controllers have called since `clear_calls`.
fn writes(lab: &Lab, pool: u8) -> Result<Vec<String>> {
    const READS: &[&str] =
        &["session.", "event.", "system.", "host.get_", "pool.certificate_list", "pool.sync_database"];
    let is_read = |method: &str| {
        READS.iter().any(|read| method.starts_with(read))
            || method.contains(".get_")
            || method.ends_with("get_all_records")
    };
    let calls = lab.xapi(pool)?.simulator().calls();
    Ok(calls.into_iter().map(|call| call.method).filter(|method| !is_read(method)).collect())
}

fn not_of(host: HostName) -> impl Fn(&Flow) -> bool {
    let vm = format!("{BLUE}-{}", host.flat());
    move |flow| flow.from != vm && flow.to != vm
}

#[test]
fn exclusive_a_leader_failure_loses_no_packet_and_changes_no_row_and_no_xapi_object() {
    end_to_end!(|| {
        let mut lab = cluster(3)?;
        for pool in [1, 2] {
            Objects::whole(2).wait(&lab, pool)?;
        }
        let probe = stage::probe(&lab)?;

        // A new leader finds nothing to change.
        let before = Before::look(&lab)?;
        assert_eq!(before.fences.len(), 6, "a leader has claimed every host: {:?}", before.fences);
        let calm = probe.mark();
        for pool in [1, 2] {
            lab.xapi(pool)?.simulator().clear_calls();
        }
        let leader = lab.wait_for_leader(PATIENCE)?;
        lab.controller_mut(leader)?.kill()?;
        lab.asterctl_ok(&["pool", "add", "spare", "--wait", "committed"])?;
        lab.wait_for_new_epoch(&before.fences, PATIENCE)?;
        probe.wait_until_calm(calm, CALM, PATIENCE, |_| true)?;
        before.assert_undisturbed(&lab, &probe, calm)?;
        for pool in [1, 2] {
            assert_eq!(writes(&lab, pool)?, Vec::<String>::new(), "p{pool}");
        }
        Ok(())
    });
}

#[test]
fn a_new_leader_deletes_a_network_from_each_pool_once_its_vms_are_gone() {
    end_to_end!(|| {
        let mut lab = cluster(3)?;
        stage::replace_leader(&mut lab)?;

        // A pool keeps a network in which VMs run; it goes when they do.
        let idle = lab.host_names();
        idle.iter().filter(|host| host.pool != 1).try_for_each(|host| lab.unplug_vms(*host))?;
        let output = lab.asterctl_ok(&["network", "delete", BLUE])?;
        assert!(
            output.contains("pool p1 keeps network blue while VM ")
                && output.contains("have interfaces on it")
                && !output.contains("p2"),
            "{output}"
        );
        // The pending deletion blocks no other network.
        lab.asterctl_ok(&["network", "create", "green", "--pool", &lab.attachment(1), "--wait", "verified"])?;
        stage::wait_for_output(&lab, "verify green", 0, "")?;
        lab.asterctl_ok(&["network", "delete", "green"])?;
        stage::wait_for_output(&lab, "pool show p1", 0, "is deleted, and VM ")?;
        idle.iter().filter(|host| host.pool == 1).try_for_each(|host| lab.unplug_vms(*host))?;
        for pool in [1, 2] {
            Objects::NONE.wait(&lab, pool)?;
        }
        Ok(())
    });
}

#[test]
fn a_host_that_reboots_is_plugged_and_joined_again() {
    end_to_end!(|| {
        let mut lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let centers = lab.star_centers(BLUE)?;
        for host in [centers["p1"], other_of(centers["p2"])] {
            lab.wait_until_steered(BLUE)?;
            let mark = probe.mark();
            lab.reboot_host(host)?;
            // Its VMs are started at once, which plugs the network: before or after the controllers do.
            lab.replug_vms(host)?;
            probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
            stage::assert_gaps_below(FAILOVER, &probe, mark, not_of(host))?;
            Objects::whole(2).wait(&lab, host.pool)?;
        }
        Ok(())
    });
}

#[test]
fn exclusive_toolstack_restarts_and_master_changes_lose_no_packet() {
    end_to_end!(|| {
        let lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        Objects::whole(2).wait(&lab, 1)?;
        Before::look(&lab)?;
        let start = probe.mark();
        let rows = lab.rows()?;

        let wait_until_calm = || {
            Objects::whole(2).wait(&lab, 1)?;
            probe.wait_until_calm(probe.mark(), CALM, PATIENCE, |_| true)
        };
        let xapi = lab.xapi(1)?.simulator().clone();
        xapi.restart_toolstack("h1");
        wait::until("the leader restores what the start has cleared", PATIENCE, || {
            let changed = lab.rows_changed_since(&rows)?;
            if changed.is_empty() { Ok(()) } else { Err(format!("{changed:?}")) }
        })?;
        wait_until_calm()?;
        let before = Before::look(&lab)?;
        xapi.expire_sessions();
        wait_until_calm()?;
        xapi.hand_over_mastership("h2");
        wait_until_calm()?;
        before.assert_undisturbed(&lab, &probe, start)?;

        // A second network, which the backup does not know; then a slave seizes the mastership with that
        // backup.
        xapi.back_up();
        lab.create_network("green", &[1], &["--wait", "verified"])?;
        let mark = probe.mark();
        xapi.seize_mastership("h1");
        xapi.recover_slaves();
        Objects { networks: 2, tunnels: 4, active: 4, plugged: 4, controllers: 1 }.wait(&lab, 1)?;
        stage::assert_no_outage(&probe, mark, |_| true)?;
        lab.asterctl_ok(&["network", "delete", "green"])?;
        Ok(())
    });
}

#[test]
fn a_stopped_or_hanging_xapi_delays_only_its_own_pool() {
    end_to_end!(|| {
        let mut lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let before = Before::look(&lab)?;
        let mark = probe.mark();
        let xapi = lab.xapi(1)?.simulator().clone();
        xapi.stop_toolstack("h1");
        xapi.freeze_host("h2");
        lab.create_network("green", &[2], &["--wait", "verified"])?;
        lab.asterctl_ok(&["network", "delete", "green"])?;
        let shown = lab.asterctl_ok(&["pool", "show", "p1"])?;
        eprintln!("{shown}");
        Objects::whole(2).wait(&lab, 2)?;
        stage::assert_no_outage(&probe, mark, |_| true)?;
        before.assert_fences_kept(&lab)?;
        xapi.thaw_host("h2");
        xapi.start_toolstack("h1");
        Objects::whole(2).wait(&lab, 1)?;

        // The center of a pool whose XAPI is away dies: its hosts are joined by another.
        xapi.stop_toolstack("h1");
        xapi.stop_toolstack("h2");
        let center = lab.star_centers(BLUE)?["p1"];
        let mark = probe.mark();
        lab.kill_host(center)?;
        let living = lab.live_pairs();
        probe.wait_until_calm(mark, CALM, PATIENCE, |flow| living(flow))?;
        stage::assert_gaps_below(FAILOVER, &probe, mark, living)
    });
}

#[test]
fn a_transport_that_gets_another_address_is_followed() {
    end_to_end!(|| {
        let lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let leaf = other_of(lab.star_centers(BLUE)?["p1"]);
        let (old, new) = (leaf.transport(), std::net::Ipv4Addr::new(10, 20, 1, 77));
        let mark = probe.mark();
        let netns = lab.host(leaf)?.netns();
        let lines =
            format!("addr del {old}/16 dev {TRANSPORT_BRIDGE}\naddr add {new}/16 dev {TRANSPORT_BRIDGE}\n");
        netns.ip("changing the transport's address", lines)?;
        let xapi = lab.xapi(1)?.simulator();
        let (label, network) = (format!("h{}", leaf.host), "Pool-wide network associated with eth0");
        // As with DHCP: no address for a moment, then a new one.
        xapi.set_address(&label, network, None);
        xapi.set_address(&label, network, Some((new.into(), 16)));
        probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
        stage::assert_no_outage(&probe, mark, not_of(leaf))?;
        Objects::whole(2).wait(&lab, 1)?;
        Ok(())
    });
}

#[test]
fn a_vm_moves_within_its_pool_and_to_others() {
    end_to_end!(|| {
        let mut lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let vm = format!("{BLUE}-p1h1");
        // Within its pool, to another pool behind a XAPI, and to a static pool.
        for to in [HostName::new(1, 2), HostName::new(2, 1), HostName::new(3, 2)] {
            let mark = probe.mark();
            lab.move_vm(&vm, to)?;
            probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
            stage::assert_no_outage(&probe, mark, |flow| flow.from != vm && flow.to != vm)?;
        }
        Ok(())
    });
}

#[test]
fn changes_by_others_are_repaired() {
    end_to_end!(|| {
        let lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let xapi = lab.xapi(1)?.simulator().clone();
        let leaf = other_of(lab.star_centers(BLUE)?["p1"]);
        let label = format!("h{}", leaf.host);

        let mark = probe.mark();
        lab.unplug_vms(leaf)?;
        xapi.unplug_pif(&label, BLUE).unwrap();
        wait::until("the PIF is plugged again", PATIENCE, || {
            let seen = Objects::of(&lab, 1)?;
            if seen.plugged == 2 { Ok(()) } else { Err(format!("{seen:?}")) }
        })?;
        lab.replug_vms(leaf)?;
        probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
        stage::assert_no_outage(&probe, mark, not_of(leaf))?;
        Objects::whole(2).wait(&lab, 1)?;

        let mark = probe.mark();
        for host in [HostName::new(1, 1), HostName::new(1, 2)] {
            lab.unplug_vms(host)?;
        }
        xapi.destroy_network(BLUE).unwrap();
        Objects::whole(2).wait(&lab, 1)?;
        for host in [HostName::new(1, 1), HostName::new(1, 2)] {
            lab.replug_vms(host)?;
        }
        probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
        Ok(())
    });
}

#[test]
fn hosts_join_and_are_ejected() {
    end_to_end!(|| {
        let mut lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        let mark = probe.mark();
        let joined = lab.add_host(1)?;
        Objects::whole(3).wait(&lab, 1)?;
        stage::add_vms(&mut lab, BLUE, &[joined])?;
        lab.wait_for_ping(&format!("{BLUE}-{}", joined.flat()), &format!("{BLUE}-p3h1"), PATIENCE)?;
        stage::assert_no_outage(&probe, mark, |_| true)?;

        let mark = probe.mark();
        lab.eject_host(joined)?;
        stage::wait_for_output(&lab, "events", 0, "no longer listed")?;
        Objects::whole(2).wait(&lab, 1)?;
        probe.wait_until_calm(mark, Duration::from_secs(2), PATIENCE, |_| true)?;
        stage::assert_no_outage(&probe, mark, |_| true)
    });
}

#[test]
fn a_pool_leaves_a_network_and_the_cluster_and_comes_back() {
    end_to_end!(|| {
        let lab = cluster(1)?;
        let probe = stage::probe(&lab)?;
        Objects::whole(2).wait(&lab, 1)?;
        let mark = probe.mark();
        let others = |flow: &Flow| !flow.from.contains("p1h") && !flow.to.contains("p1h");
        for host in [HostName::new(1, 1), HostName::new(1, 2)] {
            lab.unplug_vms(host)?;
        }
        lab.asterctl_ok(&["network", "update", BLUE, "--remove-pool", "p1"])?;
        assert_eq!(Objects::of(&lab, 1)?, Objects::NONE);
        let removed = lab.asterctl_ok(&["pool", "remove", "p1"])?;
        let pools = lab.asterctl_ok(&["pool", "list"])?;
        assert!(removed.starts_with("pool p1 removed (") && !pools.contains("p1"), "{removed}{pools}");
        stage::assert_no_outage(&probe, mark, others)?;

        lab.register_xapi_pool(1)?;
        let attached = lab.attachment(1);
        lab.asterctl_ok(&["network", "update", BLUE, "--pool", &attached, "--wait", "verified"])?;
        for host in [HostName::new(1, 1), HostName::new(1, 2)] {
            lab.replug_vms(host)?;
        }
        probe.wait_until_calm(mark, CALM, PATIENCE, |_| true)?;
        Objects::whole(2).wait(&lab, 1)?;

        // A smaller MTU is written to the pool's network, and nothing is recreated.
        lab.xapi(1)?.simulator().clear_calls();
        lab.asterctl_ok(&["network", "update", BLUE, "--mtu", "1300"])?;
        wait::until("the network's MTU is written", PATIENCE, || {
            let calls = writes(&lab, 1)?;
            if calls.iter().any(|method| method == "network.set_MTU") {
                Ok(())
            } else {
                Err(format!("{calls:?}"))
            }
        })?;
        let calls = writes(&lab, 1)?;
        assert!(calls.iter().all(|method| method.starts_with("network.set_")), "{calls:?}");
        Ok(())
    });
}

/// The other host of a pool of two.
fn other_of(host: HostName) -> HostName {
    HostName::new(host.pool, 3 - host.host)
}
