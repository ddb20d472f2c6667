//! A server that only answers is found after a live migration, whatever announces it.
//!
//! `make bench ONLY=migrations` runs these tests with `ROUNDS`, and collects their lines `FOUND`.

use std::time::{Duration, Instant};

use asterism_lab::{
    Announcement, Cidr, Controller, HostName, Lab, Migration, Result, Tool, Vm, VmSpec,
    frames::{BROADCAST, FrameSocket, frame, spare_mac},
    probe::{Mark, OUTAGE, Probe, ProbePlan},
    table::{median, sorted},
    wait,
};

use super::stage::{self, CALM, PATIENCE, TICK, end_to_end};

const NETWORK: &str = "blue";
const SERVER: &str = "server";
/// The promised time from the removal of the old port.
pub(super) const FOUND: Duration = Duration::from_secs(1);
/// The promised time from the election, if no leader ran then.
const FOUND_BY_NEW_LEADER: Duration = Duration::from_secs(2);
/// Switches learn the old port again only if the pause is below `max-revalidator`.
const PAUSES: [Duration; 2] = [Duration::from_millis(50), Duration::from_millis(300)];

/// Two pools with a leaf each, a caller on each host, and the server on the first leaf.
struct Site {
    lab: Lab,
    leaves: [HostName; 2],
    callers: Vec<String>,
    migrations: usize,
}

impl Site {
    fn new(options: &str) -> Result<Self> {
        let mut lab = stage::cluster(2, 3)?;
        let id = stage::create(&lab, NETWORK, options)?;
        let hosts = lab.host_names();
        stage::add_vms(&mut lab, NETWORK, &hosts)?;
        let (callers, leaves) = (lab.vms().map(|vm| vm.name().to_owned()).collect(), lab.leaves(NETWORK)?);
        let leaves = [leaves[0], leaves[leaves.len() - 1]];
        lab.add_vm(server(SERVER, 200, stage::vm(NETWORK, id, leaves[0])))?;
        lab.silence_vm(SERVER)?;
        // The closed sockets of a probe cause ICMP errors with another DSCP. A userspace switch before 3.1.3
        // can then keep a wrong cached flow, which no flush removes (docs/tasks/HOSTS.md).
        for vm in lab.vms() {
            let rule =
                "table ip quiet { chain out { type filter hook output priority 0; ip dscp != 0 drop; }; }";
            Tool::new("nft").args([rule]).inside(vm.netns()).run("dropping ICMP errors")?;
        }
        Ok(Self { lab, leaves, callers, migrations: 0 })
    }

    /// Lets all switches learn the server, and probes it from one caller. A second caller could hide the
    /// fault, since the answers to it correct the switches on their way.
    fn watch(&mut self) -> Result<Probe> {
        // The flushes for earlier changes must not be what finds the server.
        stage::Before::look(&self.lab)?;
        self.lab.vm(SERVER)?.announce()?;
        self.migrations += 1;
        let caller = &self.callers[self.migrations * 5 % self.callers.len()];
        let probe = self.lab.probe(&ProbePlan::new().with_control().pair(caller, SERVER, TICK))?;
        probe.wait_until_calm(probe.mark(), CALM / 5, PATIENCE, |_| true).map(|_| probe)
    }

    fn migrate(&mut self, course: Migration) -> Result<Mark> {
        let here = self.lab.vm(SERVER)?.host();
        let to = self.leaves[usize::from(here == self.leaves[0])];
        Ok(self.lab.migrate(SERVER, to, course)?.port_gone)
    }

    /// Returns how long the probed caller had to wait. All others must reach the server at once after that.
    fn assert_found(&self, probe: &Probe, since: Mark, limit: Duration) -> Result<Duration> {
        let took = assert_found(probe, since, limit)?;
        let plan = ProbePlan::new().with_control();
        let all =
            self.lab.probe(&self.callers.iter().fold(plan, |plan, it| plan.pair(it, SERVER, TICK * 2)))?;
        let start = all.mark();
        all.wait_until_calm(start, CALM / 10, PATIENCE, |_| true)?;
        all.report(start).check_gaps(OUTAGE).map(|()| took)
    }
}

fn server(name: &str, number: u8, template: VmSpec) -> VmSpec {
    VmSpec { name: name.into(), cidr: Cidr::new([192, 168, 7, number].into(), 24), ..template }
}

/// Returns the time from `since` until no more probes were lost.
pub(super) fn assert_found(probe: &Probe, since: Mark, limit: Duration) -> Result<Duration> {
    let took = probe.wait_until_calm(since, CALM / 2, PATIENCE, |_| true)?;
    if took >= limit {
        return Err(
            probe.failure(since, format!("the VM was reached after {took:?}; the limit is {limit:?}"))
        );
    }
    Ok(took)
}

fn rounds() -> usize {
    std::env::var("ROUNDS").map_or(1, |rounds| rounds.parse().expect("ROUNDS is a number"))
}

fn print(title: &str, times: &[Duration]) {
    let ms = sorted(times.iter().map(|time| time.as_secs_f64() * 1e3));
    eprintln!("FOUND {title:<44} {:>5} {:>7.0} {:>6.0}", ms.len(), median(&ms), ms[ms.len() - 1]);
}

/// Migrates with each pattern of announcements and aborts once, without and with a firewall.
fn find_after_each_migration(shape: &str, tunnels: &str) -> Result<()> {
    let mut site = Site::new(&format!("--shape {shape} --tunnels {tunnels}"))?;
    for (pass, firewall) in ["", ", firewall"].into_iter().enumerate() {
        if !firewall.is_empty() {
            for options in ["--mode audit --default allow", "--mode enforce"] {
                site.lab.ctl(&format!("firewall set {NETWORK} {options} --yes --wait verified"))?;
            }
        }
        let mut times = Vec::new();
        for (round, announcement) in (0..rounds()).flat_map(|round| Announcement::ALL.map(|it| (round, it))) {
            let probe = site.watch()?;
            let course = Migration { announcement, pause: PAUSES[(pass + round) % 2], ..Migration::QUICK };
            eprintln!("{course:?}");
            let port_gone = site.migrate(course)?;
            times.push(site.assert_found(&probe, port_gone, FOUND)?);
        }
        print(&format!("{shape}, {tunnels} tunnels{firewall}"), &times);
    }
    let probe = site.watch()?;
    let port_gone = site.migrate(Migration { aborts: true, ..Migration::QUICK })?;
    site.assert_found(&probe, port_gone, OUTAGE).map(drop)
}

#[test]
fn a_server_is_found_in_stars_with_own_tunnels() {
    end_to_end!(|| find_after_each_migration("stars", "own"));
}

#[test]
fn a_server_is_found_in_stars_with_shared_tunnels() {
    end_to_end!(|| find_after_each_migration("stars", "shared"));
}

#[test]
fn a_server_is_found_in_a_mesh_with_own_tunnels() {
    end_to_end!(|| find_after_each_migration("mesh", "own"));
}

#[test]
fn a_server_is_found_in_a_mesh_with_shared_tunnels() {
    end_to_end!(|| find_after_each_migration("mesh", "shared"));
}

#[test]
fn a_server_that_moved_without_a_leader_is_found_by_the_next_one() {
    end_to_end!(|| {
        let (mut site, mut times) = (Site::new("--tunnels shared")?, Vec::new());
        for _ in 0..rounds() {
            let probe = site.watch()?;
            site.lab.controllers_mut().try_for_each(Controller::kill)?;
            site.migrate(Migration::UNANNOUNCED)?;
            let elections = |lab: &Lab| stage::log_of(lab, 1).matches("leading epoch=").count();
            let before = elections(&site.lab);
            site.lab.controllers_mut().try_for_each(Controller::start)?;
            wait::until_every("a controller leads", PATIENCE, TICK, || {
                (elections(&site.lab) > before).then_some(()).ok_or_else(|| "its log does not say so".into())
            })?;
            times.push(site.assert_found(&probe, Instant::now().into(), FOUND_BY_NEW_LEADER)?);
        }
        print("without a leader: from the next election", &times);
        Ok(())
    });
}

/// A container in the guest has an address of its own, and may be in a VLAN. Nobody announces either.
#[test]
fn the_addresses_and_vlans_behind_a_vm_are_found() {
    end_to_end!(|| {
        const VLAN: [u16; 2] = [0x8100, 5];
        let mut site = Site::new("")?;
        let inner = [(spare_mac(1), &[][..]), (spare_mac(2), &[VLAN][..])];
        let open = |vm: &Vm| FrameSocket::open(vm.netns(), "eth0");
        let guest = open(site.lab.vm(SERVER)?)?;
        let probe = site.watch()?;
        for (mac, tags) in inner {
            guest.send(&frame(BROADCAST, mac, tags, b"here"));
        }
        let port_gone = site.migrate(Migration::QUICK)?;
        site.assert_found(&probe, port_gone, FOUND)?;
        for name in &site.callers {
            let caller = site.lab.vm(name)?;
            let socket = open(caller)?;
            for (mac, tags) in inner {
                guest.take().for_each(drop);
                wait::until(format!("{} reaches {mac:x?}", caller.name()), FOUND * 5, || {
                    socket.send(&frame(mac, caller.mac_octets(), tags, b"call"));
                    guest.take().any(|it| it.starts_with(&mac)).then_some(()).ok_or_else(|| "no frame".into())
                })?;
            }
        }
        Ok(())
    });
}

/// Each migration flushes the ports on which the other VMs' addresses are, too.
#[test]
fn exclusive_emptying_a_host_of_fifty_vms_pauses_no_other() {
    end_to_end!(|| {
        const AT_ONCE: usize = 5;
        let Site { mut lab, leaves: [from, to], callers, .. } = Site::new("--tunnels shared")?;
        let template = lab.vm(SERVER)?.spec().clone();
        let leaving = Vec::from_iter((100..150).map(|number| format!("vm{number}")));
        lab.add_vms(leaving.iter().zip(100..).map(|(name, number)| server(name, number, template.clone())))?;
        // One server stays on the emptied host, and one waits on the target.
        lab.add_vm(server("target", 201, VmSpec { host: to, ..template }))?;
        lab.pin_neighbours(NETWORK)?;
        let pairs = callers.iter().flat_map(|caller| [SERVER, "target"].map(|it| (caller.as_str(), it)));
        let plan = ProbePlan::new().with_control().batched();
        let staying =
            lab.probe(&pairs.fold(plan.clone(), |plan, (one, other)| plan.pair(one, other, TICK * 2)))?;
        let moving =
            lab.probe(&leaving.iter().fold(plan, |plan, it| plan.pair(&callers[0], it, TICK * 10)))?;
        moving.wait_until_calm(moving.mark(), CALM, PATIENCE, |_| true)?;
        stage::Before::look(&lab)?;

        let start = staying.mark();
        for names in leaving.chunks(AT_ONCE) {
            let before = moving.mark();
            let begun = names.iter().map(|name| lab.begin_migration(name, to, Migration::UNANNOUNCED));
            let mut last_gone = before;
            for mut migrating in begun.collect::<Result<Vec<_>>>()? {
                migrating.pause()?;
                lab.resume_vm(&migrating)?;
                last_gone = lab.end_migration(migrating)?.port_gone;
            }
            assert_found(&moving, last_gone, FOUND)?;
            stage::assert_no_outage(&moving, before, |flow| !names.contains(&flow.to))?;
        }
        assert!(lab.vms().filter(|vm| vm.host() == from).count() == 2);
        print("50 VMs leave a host: the gap of others", &[staying.report(start).longest_gap()]);
        stage::assert_no_outage(&staying, start, |_| true)
    });
}
