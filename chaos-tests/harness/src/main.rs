//! `asterism-chaos`: runs the chaos harness.

use std::{io::Write as _, process::ExitCode};

use clap::{Parser, Subcommand};

mod cli;

/// Inject faults into Asterism, check its guarantees and reproduce failures.
#[derive(Parser)]
#[command(version)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Simulate whole clusters deterministically in virtual time.
    Sim(cli::SimArguments),
    /// Run the real consensus deterministically on simulated networks and disks.
    Protocol(cli::ProtocolArguments),
    /// Inject faults into real controllers and hosts in the laboratory.
    Run(cli::RunArguments),
    /// Repeat the fault plan of an earlier run.
    Replay(cli::ReplayArguments),
    /// Print the results of an earlier run.
    Report(cli::ReportArguments),
    /// Replay a leader's recording and show the first decision that differs.
    Leadership(cli::LeadershipArguments),
    /// Inject bugs into the harness and verify that the checks catch them.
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
            // A failure to write to stderr cannot be reported.
            let _ = writeln!(std::io::stderr(), "asterism-chaos: {error:#}");
            ExitCode::from(2)
        }
    }
}
