//! `asterismd recover`: the last resort when a majority of the controllers is lost permanently.
//!
//! First reports what is safe and what may be lost. Changes the data directory only after confirmation.

use std::process::ExitCode;

use anyhow::Context as _;
use asterism_model::NetworkState;
use asterism_raft::{Findings, Survivor};

use crate::{Config, clock::Clock};

/// # Errors
/// The directory is in use, damaged, or there is nothing to recover in it.
pub async fn run(config: Config, is_confirmed: bool) -> anyhow::Result<ExitCode> {
    let replica = config.replica();
    let shown = config.data_dir.display().to_string();
    let survivor = tokio::task::spawn_blocking(move || Survivor::open(replica)).await??;
    let findings = survivor.findings()?;
    eprint!("{}", report(&findings, survivor.state(), &shown));
    if !is_confirmed {
        eprintln!("\nNothing was changed. To recover: asterismd recover --config FILE --yes");
        return Ok(ExitCode::SUCCESS);
    }
    let state =
        survivor.recover(Clock::start().wall()).await.context("recovering; nothing else was changed")?;
    eprint!("{}", done(&findings, &state));
    Ok(ExitCode::SUCCESS)
}

fn report(findings: &Findings, state: &NetworkState, dir: &str) -> String {
    let Findings { node, voters, learners, term, committed, last, clock, epoch } = findings;
    let others: Vec<String> = voters
        .iter()
        .chain(learners)
        .filter(|peer| peer.node != *node)
        .map(|peer| format!("  {peer}"))
        .collect();
    let cluster = state
        .cluster()
        .map_or_else(|| "?".to_owned(), |cluster| format!("{} ({})", cluster.name, cluster.id));
    let seen =
        humantime::format_rfc3339_seconds(std::time::UNIX_EPOCH + std::time::Duration::from_millis(clock.0));
    format!(
        "{dir}: node {node} of cluster {cluster}

Kept: all entries up to {committed}, which were committed. The state has pools: {pools}, hosts: {hosts}, networks: {networks}; its last change is from {seen}, term {term}, epoch {epoch}.
Also kept: {doubtful} later entries, up to {last}. They may or may not have been acknowledged.
May be lost: changes that other nodes acknowledged after entry {last} without this node. Compare this output on all remaining nodes, and recover the node with the highest last entry.

Recovery makes node {node} the only voter, with a higher epoch than any earlier leader. All other nodes are removed permanently, and their ids can't be used again:
{others}
Stop them if you can. This node refuses any that keep running, and so does every host that it has claimed.
",
        pools = state.pools().len(),
        hosts = state.hosts().len(),
        networks = state.networks().len(),
        doubtful = last.saturating_sub(*committed),
        others = others.join("\n"),
    )
}

fn done(findings: &Findings, state: &NetworkState) -> String {
    let retired: Vec<String> = state.membership().retired().iter().map(|node| node.0.to_string()).collect();
    format!(
        "
Done: node {node} is the only member of the cluster, and its next epoch is {epoch}. Start asterismd; then add nodes with empty data directories and new ids (already used: {used}):
  asterctl member add ID=HOST:PORT
",
        node = findings.node,
        epoch = state.epoch() + 1,
        used = retired.join(", "),
    )
}
