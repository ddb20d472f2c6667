//! Checks convergence after all faults are healed: one leader, equal controllers, hosts at their targets, all
//! VMs reachable through the elected centers, and no further writes.

use std::{collections::BTreeSet, time::Duration};

use asterism_api::v1::{
    self, Consistency, ExplainRequest, GetClusterStatusRequest, GetTopologyRequest, SaveBackupRequest,
    controller,
};
use asterism_lab::{HostName, Result, probe::Probe, scenario::Broadcasters, wait};
use asterism_model::{NetworkState, backup::Backup, trunk::tag_of};
use asterism_planner::Targets;

use super::{
    nemesis,
    run_report::Waited,
    world::{Guarded, World},
};

/// Time limit for convergence. Covers reconnecting to a hung host and adding a new voter, with a debug build
/// on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(90);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Timeout of one request.
const ANSWER: Duration = Duration::from_secs(5);
/// How long nothing may be lost, and nothing be written, to count as rest.
const CALM: Duration = Duration::from_secs(1);
const QUIET: Duration = Duration::from_secs(3);

/// Waits for convergence and returns the conditions that it had to wait for.
///
/// # Errors
/// When the laboratory itself fails.
pub(super) fn reach(world: &mut World, probe: &Probe, broadcasters: &Broadcasters) -> Result<Vec<Waited>> {
    let mut waited: Vec<Waited> = Vec::new();
    let whole = wait::until_every("the cluster is healthy", TIMEOUT, POLL_INTERVAL, || {
        let from_ms = world.record.now_ms();
        let looked = is_healthy(world);
        if let Err(what) = &looked
            && waited.last().is_none_or(|last| last.what != *what)
        {
            waited.push(Waited { from_ms, what: what.clone() });
        }
        looked
    });
    world.record.judge("heals", whole.map_err(|error| error.chain()));
    let back =
        wait::until_every("preferred hosts are centers", TIMEOUT, POLL_INTERVAL, || has_failed_back(world));
    world.record.judge("failback", back.map_err(|error| error.chain()));
    let calm = probe.wait_until_calm(probe.mark(), CALM, TIMEOUT, |_| true);
    world.record.judge("all pairs", calm.map(drop).map_err(|error| error.chain()));
    let steered = wait::until_every("no host takes a detour", TIMEOUT, POLL_INTERVAL, || is_steered(world));
    world.record.judge("stars", steered.map_err(|error| error.chain()));
    let (mut first_at_rest, mut targets) = (0, Ok(()));
    let quiet = wait::until_every("no more writes occur", TIMEOUT, POLL_INTERVAL, || {
        first_at_rest = broadcasters.tally().calls();
        let before = world.lab.journals()?;
        wait::pause(QUIET);
        // A host that was sick may fail back at any time, so the targets count only if nothing was written.
        targets = has_targets(world);
        let writes = world.lab.writes_since(&before)?;
        match writes.first() {
            None => Ok(()),
            Some((host, entry)) => {
                Err(format!("{} writes in {QUIET:?}, as to {host}: {entry}", writes.len()))
            }
        }
    });
    let duplicates = broadcasters.tally().since(first_at_rest, |_| true).worst;
    world.record.judge("frames once", duplicates.map_or(Ok(()), |worst| Err(format!("at rest, {worst}"))));
    world.record.judge("rests", quiet.map_err(|error| error.chain()));
    world.record.judge("targets", targets);
    Ok(waited)
}

fn is_healthy(world: &mut World) -> Result<(), String> {
    nemesis::restore_what_is_due(world);
    world.plug_vms()?;
    // A controller whose disk failed late may have exited after the repair.
    world.supervise_controllers()?;
    replace_lost(world)?;
    if !world.unplugged.is_empty() {
        return Err(format!("the networks have not come back to {:?}", world.unplugged));
    }
    if world.guarded != Guarded::Present || !world.due_backups.is_empty() {
        return Err("the deleted network or a backup is not restored".into());
    }
    controllers_are_equal(world)?;
    is_verified(world)
}

/// Replaces controllers that reject their damaged data, as their error message advises. A controller that
/// never reads the damaged part stays a member.
fn replace_lost(world: &mut World) -> Result<(), String> {
    for node in world.lost.clone() {
        if !world.has_ended(node) {
            continue;
        }
        if world.spares.is_empty() {
            return Err(format!("c{node} has lost its data, and no spare controller is left"));
        }
        // After an error, the next round repeats the same request.
        let new = world.spares[0];
        world.start(new)?;
        nemesis::replace(world, node, new).map_err(|(_, why)| why)?;
        world.spares.remove(0);
        world.lost.remove(&node);
        world.succeed(node, new);
    }
    Ok(())
}

fn controllers_are_equal(world: &mut World) -> Result<(), String> {
    let request = GetClusterStatusRequest::default();
    let status = world.query(request, ANSWER)?;
    if let Some(invited) = status.invited.first() {
        return Err(format!("c{} is not a member yet: {}", invited.node, invited.waiting_for));
    }
    // The voter list resolves replacements whose outcome was unknown.
    let voters =
        status.controllers.iter().filter(|it| it.is_voter).filter_map(|it| u8::try_from(it.node).ok());
    world.set_members(voters.collect());
    if world.members().len() != usize::from(world.options.nodes) {
        return Err(format!("the voters are {:?}, expected {}", world.members(), world.options.nodes));
    }
    let mut states = BTreeSet::new();
    let mut leaders = 0;
    for controller in status.controllers {
        let node = controller.node;
        match controller.status {
            Some(controller::Status::Reachable(status)) => {
                leaders += usize::from(status.role() == v1::Role::Leader);
                states.insert((status.applied_index, status.digest));
            }
            Some(controller::Status::Unreachable(why)) => {
                return Err(format!("c{node} does not answer: {why}"));
            }
            None => return Err(format!("c{node} reports no status")),
        }
    }
    match (leaders, states.len()) {
        (1, 1) => Ok(()),
        _ => Err(format!("{leaders} leaders, with states {states:?}")),
    }
}

/// Runs `asterctl verify`, as an operator would.
fn is_verified(world: &World) -> Result<(), String> {
    let verified = world.lab.asterctl(&["verify"])?;
    if verified.status.success() {
        return Ok(());
    }
    Err(format!("asterctl verify ends with {}: {} {}", verified.code(), verified.stdout, verified.stderr))
}

/// Each preferred host is center, unless the leader says that it has lost packets or BFD lately.
fn has_failed_back(world: &World) -> Result<(), String> {
    let consistency = Consistency::Linearizable.into();
    for topology in world.query(GetTopologyRequest { consistency, network: None }, ANSWER)?.topologies {
        for star in topology.stars {
            let (Some(preferred), Some(center)) = (star.preferred_host, star.center) else { continue };
            if preferred == center.holder && star.drain.is_none() {
                continue;
            }
            let subject = Some(v1::explain_request::Subject::Network(topology.network.clone()));
            let told =
                format!("{:?}", world.query(ExplainRequest { consistency, subject }, ANSWER)?.findings);
            let is_reason = |why: &&str| told.contains(&format!("{preferred} is not used: {why}"));
            if !["recovering", "passed over while its BFD is slowed"].iter().any(is_reason) {
                return Err(format!("{preferred} has not become center of {}: {told}", topology.network));
            }
        }
    }
    Ok(())
}

fn read_state(world: &World) -> Result<NetworkState, String> {
    let request = SaveBackupRequest { consistency: Consistency::Linearizable.into() };
    let file = world.query(request, ANSWER)?;
    Ok(Backup::decode(&file.content).map_err(|error| error.to_string())?.state)
}

/// Asks each switch whether its bonds use their first uplinks.
fn is_steered(world: &World) -> Result<(), String> {
    let state = read_state(world)?;
    let targets = Targets::of(&state);
    for host in state.hosts().values() {
        let name = asterism_api::convert::host(&state, host).name;
        let active = name.parse().and_then(|name| world.lab.host(name)?.active_members())?;
        let target = targets.host(host.id);
        for port in target.bridges.values().flat_map(|bridge| bridge.ports.values()) {
            if let [first, _, ..] = &port.tunnels[..]
                && !active.iter().any(|member| first.name == member)
            {
                return Err(format!("{name} sends through {active:?}, and not through {}", first.name));
            }
        }
    }
    Ok(())
}

/// Compares each host's tunnels and links with targets derived here, independently of the controllers.
fn has_targets(world: &World) -> Result<(), String> {
    let state = read_state(world)?;
    has_acknowledged_networks(world, &state)?;
    let targets = Targets::of(&state);
    let rows = world.lab.rows()?;
    for host in state.hosts().values() {
        let name = asterism_api::convert::host(&state, host).name;
        let rows = name.parse::<HostName>().ok().and_then(|name| rows.get(&name));
        let rows = rows.ok_or_else(|| format!("{name} is in the state, and not in the laboratory"))?;
        let (vsctl, mut tags) = (world.lab.host(rows.host)?.vsctl(), rows.link_tags());
        for (network, bridge) in targets.host(host.id).bridges {
            let wanted = bridge.trunk.map(|trunk| (trunk.0, u64::from(tag_of(network)))).unzip();
            let found = (vsctl.trunk_of(network.0)?, tags.remove(&network.0));
            if wanted != found {
                return Err(format!("{name} links {network} to trunk and tag {found:?}, and not {wanted:?}"));
            }
            let tunnels = bridge.ports.values().flat_map(|port| &port.tunnels);
            let wanted: BTreeSet<String> = tunnels.map(|tunnel| tunnel.remote_ip.to_string()).collect();
            let found: BTreeSet<String> = rows.tunnels(network.0).iter().map(ToString::to_string).collect();
            if wanted != found {
                return Err(format!(
                    "{name} has tunnels to {found:?} in {network}, and should have {wanted:?}"
                ));
            }
        }
        if !tags.is_empty() {
            return Err(format!("{name} has links of networks that are gone: {tags:?}"));
        }
    }
    Ok(())
}

/// Checks that the state has all acknowledged networks and pools.
fn has_acknowledged_networks(world: &World, state: &NetworkState) -> Result<(), String> {
    let networks = state.networks().values().map(|network| network.name.to_string()).collect();
    let pools = state.pools().values().map(|pool| pool.name.to_string()).collect();
    let seen = world.record.seen();
    seen.networks.settle(&networks)?;
    seen.history.pools.settle(&pools)
}
