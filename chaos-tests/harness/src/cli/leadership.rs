//! `asterism-chaos leadership`: replays a leader's recording with this build.

use std::{
    fs::File,
    io::{self, BufReader, Write as _},
    path::PathBuf,
};

use anyhow::Context as _;
use asterism_recording::replay;
use clap::Args;

#[derive(Args)]
pub struct LeadershipArguments {
    /// Recordings from the `[record] dir` of `asterismd`.
    #[arg(required = true)]
    files: Vec<PathBuf>,
}

/// Returns whether all decisions match the recordings.
pub fn leadership(arguments: &LeadershipArguments) -> anyhow::Result<bool> {
    let mut out = io::stdout().lock();
    let mut is_alike = true;
    for file in &arguments.files {
        let shown = file.display();
        let input = File::open(file).with_context(|| format!("reading {shown}"))?;
        let replayed = replay(BufReader::new(input)).with_context(|| shown.to_string())?;
        let (head, events, actions) = (&replayed.head, replayed.events, replayed.actions);
        writeln!(
            out,
            "{shown}: epoch {} of {}, version {}: {events} events, {actions} actions",
            head.epoch, head.node, head.program
        )?;
        let Some(difference) = replayed.difference else { continue };
        is_alike = false;
        let after = difference.at.since(head.at);
        writeln!(out, "the decision at line {} differs, after {after:?}", difference.line)?;
        for (who, actions) in [("then", difference.recorded), ("now", difference.now)] {
            writeln!(out, "{who}:")?;
            actions.iter().try_for_each(|action| writeln!(out, "  {action}"))?;
        }
    }
    Ok(is_alike)
}
