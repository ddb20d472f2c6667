//! Compares shared tunnels with own ones, in dual stars over one pool of four hosts.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use asterism_lab::{
    HostName, Lab,
    driver::Testbed,
    frames::{BROADCAST, FrameSocket, frame, spare_mac},
    probe::ProbePlan,
    wait,
};

use super::{PACE, interruptions::gap_ms, samples::Samples, traffic, vm_name, wait_until_verified};

const MODES: [&str; 2] = ["own", "shared"];
/// The first has the load or the change. The second shows what that does to others.
const NETWORKS: [&str; 4] = ["a", "b", "c", "d"];
const CENTER: HostName = HostName::new(1, 1);
const ADDRESSES: u32 = 5_000;
/// Frames per second. Each new address needs a new flow in each switch.
const ADDRESS_RATE: u32 = 1_000;
/// Time for the last frame to arrive.
const IN_FLIGHT: Duration = Duration::from_millis(300);
const STORM_TIME: Duration = Duration::from_secs(3);
/// Each with its frames per second, and the number of its source addresses.
const STORMS: [(&str, u32, u32); 4] = [
    ("5,000 broadcasts/s", 5_000, 1),
    ("unlimited broadcasts", u32::MAX, 1),
    ("1,000 addresses/s", ADDRESS_RATE, u32::MAX),
    ("unlimited addresses", u32::MAX, u32::MAX),
];

pub(crate) fn measure_traffic(rounds: u16) -> Result<String> {
    let (testbed, leaves) = build(&["own", "own", "shared", "shared"])?;
    let mut lab = testbed.lab;
    let case = traffic::case(&lab, "via the center", NETWORKS, &[leaves])?;
    lab.controller_mut(1)?.kill()?;
    let columns = ["own", "own, second", "shared", "shared, second"];
    traffic::compare("userspace datapath", columns, &[case], rounds, traffic::TRANSFER_TIME)
}

pub(crate) fn measure_conversions(rounds: u16) -> Result<String> {
    const COLUMNS: [&str; 2] = ["this network", "a shared network"];
    let (mut testbed, _) = build(&MODES)?;
    let plan = ProbePlan::new().all_pairs(testbed.lab.vms(), PACE.interval);
    let mut samples = Samples::default();
    for _ in 0..rounds {
        for (row, options) in [
            ("own to running shared tunnels", "--tunnels shared"),
            ("shared to new shared tunnels", "--resilience single"),
            ("shared to running shared tunnels", "--resilience dual"),
            ("shared to own tunnels", "--tunnels own"),
        ] {
            let command = format!("network update {} {options} --yes --wait verified", NETWORKS[0]);
            let report = testbed.probe_during(&plan, |lab| lab.ctl(&command).map(drop))?;
            for (network, column) in NETWORKS.into_iter().zip(COLUMNS) {
                samples.add(row, column, gap_ms(&report.clone().only(|flow| flow.from.starts_with(network))));
            }
        }
    }
    Ok(samples.ranges(&format!("longest gap, ms, {rounds} rounds"), &COLUMNS))
}

/// The storm is in shared tunnels, or in own ones. So is the probed network.
pub(crate) fn measure_storms(rounds: u16) -> Result<String> {
    let mut testbed = start_testbed()?;
    let mut samples = Samples::default();
    for (mode, networks) in MODES.into_iter().zip(NETWORKS.as_chunks::<2>().0) {
        let leaves = create(&mut testbed.lab, networks, &[mode; 2])?;
        let (sender, plan) = (socket(&testbed.lab, networks[0], leaves[0])?, pair(networks[1], leaves));
        let mut sent = 0;
        for (storm, rate, addresses) in (0..rounds).flat_map(|_| STORMS) {
            settle(&testbed.lab)?;
            let before = flaps(&testbed.lab)?;
            let report = testbed.probe_during(&plan, |_| {
                let start = Instant::now();
                for number in paced(sent.., rate).take_while(|_| start.elapsed() < STORM_TIME) {
                    sender.send(&frame(BROADCAST, spare_mac(number % addresses), &[], &[]));
                    sent = number + 1;
                }
                Ok(())
            })?;
            let after = flaps(&testbed.lab)?;
            let failed = before.iter().filter(|(tunnel, count)| after.get(*tunnel) != Some(count)).count();
            samples.add(format!("{storm}: gap, ms"), mode, gap_ms(&report));
            samples.add(
                format!("{storm}: lost, %"),
                mode,
                100.0 * report.lost() as f64 / report.sent() as f64,
            );
            samples.add(format!("{storm}: BFD down, %"), mode, 100.0 * failed as f64 / before.len() as f64);
        }
        delete(&testbed.lab, networks)?;
    }
    Ok(samples.ranges(&format!("effect on another network, {rounds} rounds"), &MODES))
}

pub(crate) fn measure_addresses(rounds: u16) -> Result<String> {
    let mut testbed = start_testbed()?;
    let mut samples = Samples::default();
    let cases = (0..rounds).flat_map(|_| MODES).flat_map(|mode| [(mode, true), (mode, false)]);
    for (number, (mode, has_leader)) in cases.enumerate() {
        // New networks start with empty MAC tables.
        let names = ["a", "b"].map(|letter| format!("{letter}{number}"));
        let networks = names.each_ref().map(String::as_str);
        let leaves = create(&mut testbed.lab, &networks, &[mode; 2])?;
        let (holder, caller) =
            (socket(&testbed.lab, networks[0], leaves[0])?, socket(&testbed.lab, networks[0], leaves[1])?);
        let mut missing = BTreeSet::from_iter((0..ADDRESSES).map(spare_mac));
        paced(missing.iter(), ADDRESS_RATE).for_each(|from| holder.send(&frame(BROADCAST, *from, &[], &[])));
        settle(&testbed.lab)?;
        let center = testbed.lab.root(networks[0])?;
        if !has_leader {
            testbed.lab.controller_mut(1)?.kill()?;
        }
        let report = testbed.probe_during(&pair(networks[1], leaves), |lab| lab.kill_host(center))?;
        let case = if has_leader { "leader" } else { "no controller" };
        samples.add(format!("{case}: other network's gap, ms"), mode, gap_ms(&report));
        for attempt in ["first", "second"] {
            call(&caller, &holder, &mut missing);
            samples.add(format!("{case}: unreached, {attempt} try"), mode, missing.len() as f64);
        }
        testbed.lab.revive_host(center)?;
        if !has_leader {
            testbed.lab.controller_mut(1)?.start()?;
        }
        wait_until_verified(&testbed.lab)?;
        delete(&testbed.lab, &networks)?;
    }
    Ok(samples.ranges(&format!("{ADDRESSES} addresses, center dies, {rounds} rounds"), &MODES))
}

/// Sends a frame to each missing address, and removes those whose frames arrive.
fn call(caller: &FrameSocket, holder: &FrameSocket, missing: &mut BTreeSet<[u8; 6]>) {
    let mut arrived = Vec::new();
    for to in paced(missing.iter(), ADDRESS_RATE) {
        caller.send(&frame(*to, spare_mac(ADDRESSES), &[], &[]));
        arrived.extend(holder.take());
    }
    wait::pause(IN_FLIGHT);
    for frame in arrived.into_iter().chain(holder.take()) {
        missing.remove(&frame[..6]);
    }
}

fn paced<T>(items: impl Iterator<Item = T>, per_second: u32) -> impl Iterator<Item = T> {
    let start = Instant::now();
    items.zip(0..).map(move |(item, number)| {
        wait::pause((Duration::from_secs(number) / per_second).saturating_sub(start.elapsed()));
        item
    })
}

fn start_testbed() -> Result<Testbed> {
    Ok(Testbed::start(Lab::builder().pools(1).hosts(4).controllers(1), PACE)?)
}

/// A cluster with one of [`NETWORKS`] for each mode, and the hosts of their VMs.
fn build(modes: &[&str]) -> Result<(Testbed, [HostName; 2])> {
    let mut testbed = start_testbed()?;
    let leaves = create(&mut testbed.lab, &NETWORKS[..modes.len()], modes)?;
    Ok((testbed, leaves))
}

/// Creates networks with one center. Their VMs are on the two leaves of the first, which it returns.
fn create(lab: &mut Lab, networks: &[&str], modes: &[&str]) -> Result<[HostName; 2]> {
    let pool = format!("{},prefer={}", lab.attachment(1), CENTER.host_name());
    for (network, mode) in networks.iter().zip(modes) {
        lab.ctl(&format!(
            "network create {network} --pool {pool} --tunnels {mode} --mtu 1400 --wait verified"
        ))?;
    }
    let leaves: [HostName; 2] =
        *lab.leaves(networks[0])?.last_chunk().context("the star lacks two leaves")?;
    for network in networks {
        lab.add_vms_of(network, leaves)?;
        lab.pin_neighbours(network)?;
    }
    settle(lab).map(|()| leaves)
}

fn delete(lab: &Lab, networks: &[&str]) -> Result<()> {
    lab.host_names().into_iter().try_for_each(|host| lab.unplug_vms(host))?;
    Ok(networks
        .iter()
        .try_for_each(|network| lab.ctl(&format!("network delete {network} --yes")).map(drop))?)
}

fn settle(lab: &Lab) -> Result<()> {
    wait_until_verified(lab)?;
    Ok(lab.wait_until_all_steered()?)
}

fn socket(lab: &Lab, network: &str, host: HostName) -> Result<FrameSocket> {
    Ok(FrameSocket::open(lab.vm(&vm_name(network, host))?.netns(), "eth0")?)
}

fn pair(network: &str, [from, to]: [HostName; 2]) -> ProbePlan {
    ProbePlan::new().pair(&vm_name(network, from), &vm_name(network, to), PACE.interval)
}

/// BFD's count of changes, by the UUID of each tunnel end.
fn flaps(lab: &Lab) -> Result<BTreeMap<String, String>> {
    let mut counts = BTreeMap::new();
    for host in lab.hosts() {
        let rows = host.vsctl().run("--bare --columns=_uuid,bfd_status find Interface type=vxlan")?;
        counts.extend(rows.split("\n\n").filter_map(|row| {
            let mut words = row.split_whitespace().map(str::to_owned);
            Some((words.next()?, words.find(|word| word.starts_with("flap_count"))?))
        }));
    }
    Ok(counts)
}
