//! `asterism-chaos`: runs the chaos harness.

use std::{io::Write as _, process::ExitCode};

use clap::{Parser, Subcommand};

mod cli;

/// Breaks everything, checks every promise, reproduces any failure.
#[derive(Parser)]
#[command(version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Simulate whole clusters in virtual time: one seed, one run.
    Sim(cli::SimArguments),
    /// Run the real consensus in virtual time, on simulated networks and disks: one seed, one run.
    Protocol(cli::ProtocolArguments),
    /// Run real controllers and hosts in the laboratory while everything fails.
    Run(cli::RunArguments),
    /// Run the faults of an earlier run again.
    Replay(cli::ReplayArguments),
    /// Tell what an earlier run found, and draw its page anew.
    Report(cli::ReportArguments),
    /// Have this build decide again what a leader decided, by the record that it kept, and show the first
    /// difference.
    Leadership(cli::LeadershipArguments),
    /// Break the harness's own fakes one by one, and see whether the oracles notice.
    SelfTest(cli::SelfTestArguments),
}

fn main() -> ExitCode {
    let done = match Arguments::parse().command {
        Command::Sim(arguments) => cli::sim(&arguments),
        Command::Protocol(arguments) => cli::protocol(&arguments),
        Command::Run(arguments) => cli::run(&arguments),
        Command::Replay(arguments) => cli::replay(&arguments),
        Command::Report(arguments) => cli::report(&arguments),
        Command::Leadership(arguments) => cli::leadership(&arguments),
        Command::SelfTest(arguments) => cli::self_test(&arguments),
    };
    match done {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            // Nobody is left to tell if this fails.
            let _ = writeln!(std::io::stderr(), "asterism-chaos: {error:#}");
            ExitCode::from(2)
        }
    }
}
