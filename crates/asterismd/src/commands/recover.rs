//! `asterismd recover`: the last resort when no majority of the controllers can work again.
//!
//! First reports what is safe and what may be lost. Changes the data directory only after confirmation.

use std::{
    fs::{self, Metadata},
    io,
    os::unix::fs::{MetadataExt as _, lchown},
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::Context as _;
use asterism_model::{Event, NetworkState, NodeId};
use asterism_raft::{Contents, Survivor};
use nix::unistd::geteuid;

use crate::{base::clock::Clock, config::Config, monitoring::agreement};

/// How many changes are listed for each copy.
const LISTED: usize = 5;

/// # Errors
/// The directory is in use, damaged, or there is nothing to recover in it.
pub async fn run(config: Config, from: Option<PathBuf>, is_confirmed: bool) -> anyhow::Result<ExitCode> {
    let outcome = recover(&config, from, is_confirmed).await;
    // Even reading makes RocksDB create files, and the service could not use those of root.
    if let Some(dir) = fs::metadata(&config.data_dir).ok().filter(|dir| geteuid().is_root() && dir.uid() != 0)
    {
        give_back(&config.data_dir, &dir).context("data_dir: giving its files to its owner")?;
    }
    outcome
}

async fn recover(config: &Config, from: Option<PathBuf>, is_confirmed: bool) -> anyhow::Result<ExitCode> {
    let replica = config.replica();
    let survivor = tokio::task::spawn_blocking(move || Survivor::open(replica, from.as_deref())).await??;
    eprint!("{}", report(config.node, &survivor));
    if let Err(diverged) = agreement::check(&config.data_dir) {
        eprintln!("\nPrefer another controller, since {diverged}");
    }
    if !is_confirmed {
        eprintln!("\nNothing was changed. To recover: asterismd recover --config FILE --yes");
        return Ok(ExitCode::SUCCESS);
    }
    let state = survivor.recover(Clock::start().wall()).await.context("recovering; no data was deleted")?;
    agreement::clear(&config.data_dir)?;
    eprint!("{}", done(config.node, &state));
    Ok(ExitCode::SUCCESS)
}

/// Gives everything in a directory to the owner of `top`. Follows no links.
fn give_back(dir: &Path, top: &Metadata) -> io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        if entry.metadata()?.uid() == 0 {
            lchown(entry.path(), Some(top.uid()), Some(top.gid()))?;
        }
        if entry.file_type()?.is_dir() {
            give_back(&entry.path(), top)?;
        }
    }
    Ok(())
}

fn report(node: NodeId, survivor: &Survivor) -> String {
    let (dir, contents) = &survivor.chosen;
    let Contents { state, members, term, committed, last, refusal, .. } = contents;
    let cluster = state.cluster().map(|it| format!("{} ({})", it.name, it.id)).unwrap_or_default();
    let refusal = refusal.as_ref().map(|why| format!("This copy could not take part: {why}.\n"));
    let copies = survivor.others.iter().map(|(dir, other)| compare(dir, other, state));
    let removed = members.iter().filter(|peer| peer.node != node).map(|peer| format!("  {peer}\n"));
    format!(
        "{dir}: controller {node} of cluster {cluster}, {version}
{refusal}
Kept: all entries up to {committed}, which were committed. The state has pools: {pools}, hosts: {hosts}, networks: {networks}; term {term}, epoch {epoch}. Its last changes:
{changes}Also kept: {doubtful} later entries, up to {last}. They may or may not have been acknowledged.
May be lost: changes that other nodes have and this one lacks. Compare this output on all remaining nodes, and recover the one with the highest timeline, then the highest revision. If their last changes differ, you lose those of the others.
{copies}
Recovery makes controller {node} the only voter, with a higher epoch than any earlier leader. All others are removed permanently, and their ids can't be used again:
{removed}If they are only cut off from this controller, they may be working: do not recover, and repair the network. Recovery would make two clusters that never merge. Each would accept changes and rewrite the hosts that it reaches, and the changes of the others would be lost.
Make sure that they are stopped. This controller refuses any that keep running, and so does every host that it has claimed.
",
        dir = dir.display(),
        version = version(state),
        refusal = refusal.unwrap_or_default(),
        pools = state.pools().len(),
        hosts = state.hosts().len(),
        networks = state.networks().len(),
        epoch = state.epoch(),
        changes = list(&Vec::from_iter(state.changes())),
        doubtful = last.saturating_sub(*committed),
        copies = String::from_iter(copies),
        removed = String::from_iter(removed),
    )
}

/// What is lost by not choosing another copy.
fn compare(dir: &Path, other: &Result<Contents, String>, chosen: &NetworkState) -> String {
    let dir = dir.display();
    let other = match other {
        Ok(other) => &other.state,
        Err(why) => return format!("\n{dir} can't be read: {why}\n"),
    };
    let oldest = chosen.events().front().map_or(0, |event| event.sequence);
    let is_lost = |event: &&Event| event.sequence >= oldest && !chosen.changes().any(|kept| kept == *event);
    let lost: Vec<&Event> = other.changes().filter(is_lost).collect();
    if lost.is_empty() {
        return format!("\n{dir}, {}, has no further changes.\n", version(other));
    }
    format!(
        "\n{dir}, {}, has changes that will be lost; `--from {dir}` recovers it instead:\n{}",
        version(other),
        list(&lost)
    )
}

fn version(state: &NetworkState) -> String {
    format!("timeline {}, revision {}", state.timeline(), state.revision())
}

/// The last events, one on each line.
fn list(events: &[&Event]) -> String {
    let (earlier, last) = events.split_at(events.len().saturating_sub(LISTED));
    let earlier = (!earlier.is_empty()).then(|| format!("  {} earlier ones, and:\n", earlier.len()));
    let line = |event: &&Event| {
        let at = asterism_client::time::second_text((event.at.0 / 1000).cast_signed());
        format!("  {at}  {}\n", event.kind)
    };
    earlier.into_iter().chain(last.iter().map(line)).collect()
}

fn done(node: NodeId, state: &NetworkState) -> String {
    let retired: Vec<String> = state.membership().retired().iter().map(|node| node.0.to_string()).collect();
    format!(
        "
Done: controller {node} is the only member of the cluster, and its next epoch is {epoch}. Its former data is in set-aside/. Start asterismd; then add controllers with empty data directories and new ids (already used: {used}):
  asterctl controller add ID=HOST:PORT --token
",
        epoch = state.epoch() + 1,
        used = retired.join(", "),
    )
}
