//! The controller's process: arguments, configuration, logging, signals. All else is in the library.

use std::{
    env,
    io::{self, Write as _},
    path::{Path, PathBuf},
    pin::pin,
    process::{self, ExitCode},
};

use anyhow::Context as _;
use asterism_model::{HostPort, Name, chain, pasted};
use asterismd::{
    Config,
    base::{
        clock::Clock,
        ending::{self, Exit},
        logging,
    },
    commands::{
        dev::Dev,
        setup::{self, Site},
        startup::{self, Findings},
    },
};
use clap::{CommandFactory as _, Parser, Subcommand};
use tokio::runtime::{Builder, Runtime};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Run one controller of an Asterism cluster.
///
/// Reads a TOML configuration and serves controllers and operators on one port. The leader configures the
/// hosts. SIGTERM and SIGINT transfer leadership and stop the controller.
///
/// Exit codes: 0 stopped on request. 1 refused to start. 2 stopped, and needs an operator, for example for a
/// failed or full disk. 3 stopped by an internal error; restart it.
#[derive(Parser)]
#[command(version, long_version = asterism_client::version::long(), about, long_about)]
struct Arguments {
    /// Configuration file; cluster-config/node1.toml is a commented example.
    #[arg(long, global = true, value_name = "FILE", default_value = setup::PACKAGED_CONFIG)]
    config: PathBuf,
    /// Check the configuration, its files, the data directory and the ports, and exit.
    ///
    /// Lists everything that a start would refuse or warn about. Changes nothing, and can run beside the
    /// controller. Exit code 1: it would not start, or no other controller would accept it.
    #[arg(long)]
    check: bool,
    /// Print the manual page, for packages.
    #[arg(long, hide = true)]
    manual: bool,
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Create a cluster, with this machine as its first controller
    ///
    /// Writes the configuration and the certificates, starts the service, and prints one command for each
    /// other controller and one for your own machine. With --config, or without systemd, the controller runs
    /// in the foreground instead.
    #[command(
        after_help = "Examples:\n  asterismd init 10.0.0.1 10.0.0.2 10.0.0.3\n  asterismd init 10.0.0.4 10.0.0.5 10.0.0.6 --restore asterism.snapshot --dir /run/stars"
    )]
    Init {
        /// Addresses of all controllers, this machine first; the default port is 7400
        #[arg(value_name = "ADDRESS", required = true, value_parser = |text: &str| HostPort::reachable(&HostPort::with_default_port(text)))]
        addresses: Vec<HostPort>,
        /// Cluster name
        #[arg(long, default_value = "stars")]
        name: Name,
        /// Restore the cluster from this backup, after all of its controllers were lost
        #[arg(long, value_name = "FILE", requires = "dir", conflicts_with = "name")]
        restore: Option<PathBuf>,
        /// For --restore: a copy of the CA's directory, such as ~/.config/asterism/stars. Delete it
        /// afterwards
        #[arg(long, value_name = "DIR", requires = "restore")]
        dir: Option<PathBuf>,
    },
    /// Make this machine a controller of an existing cluster
    ///
    /// Fetches the certificates, writes the configuration, and starts the controller as `init` does.
    Join {
        /// Token from `asterismd init` or `asterctl controller add --token` [default: from standard input]
        token: Option<String>,
    },
    /// Recover a cluster from this node alone after a majority is permanently lost
    ///
    /// Run it on the machine with the data directory, with asterismd stopped. Changes that only the lost
    /// nodes had stored are lost, so first try everything to bring back a majority. Without --yes it changes
    /// nothing, and lists what may be lost.
    Recover {
        /// Recover from this copy of the data directory [default: the one with the most changes, among
        /// data_dir and those set aside in it]
        #[arg(long, value_name = "DIR")]
        from: Option<PathBuf>,
        /// Recover the cluster
        #[arg(long)]
        yes: bool,
    },
    /// Run a cluster of one node on this machine, to try Asterism out
    ///
    /// Creates certificates and the cluster, and prints the settings for asterctl. Ctrl-C stops it and
    /// removes all of its files, unless --dir is given.
    Dev {
        /// Keep certificates, configuration and data in this directory, and use them again in the next run
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
        /// Address for asterctl; used when the cluster is created
        #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:7400")]
        listen: HostPort,
    },
}

/// The exit code of a controller that does not start.
const REFUSED: u8 = 1;

fn main() -> ExitCode {
    let arguments = Arguments::try_parse().unwrap_or_else(|error| {
        // The reader may have gone.
        let _ = error.print();
        if error.use_stderr() {
            explain_pasted();
        }
        process::exit(error.exit_code())
    });
    match start(&arguments) {
        Ok(code) => code,
        Err(error) => {
            print_error(&error);
            ExitCode::from(REFUSED)
        }
    }
}

fn print_error(error: &anyhow::Error) {
    eprintln!("asterismd: {}", chain(error.as_ref()));
    explain_pasted();
}

fn explain_pasted() {
    pasted::notes(env::args_os(), env::vars_os())
        .iter()
        .for_each(|note| eprintln!("asterismd: note: {note}"));
}

fn start(arguments: &Arguments) -> anyhow::Result<ExitCode> {
    if arguments.manual {
        let page = clap_mangen::Man::new(Arguments::command()).section("8");
        page.render(&mut io::stdout().lock()).context("writing to stdout")?;
        return Ok(ExitCode::SUCCESS);
    }
    let recovery = match &arguments.command {
        Some(Command::Init { .. } | Command::Join { .. }) if arguments.check => {
            anyhow::bail!("--check: expected it without a command")
        }
        Some(Command::Init { addresses, name, restore, dir }) => {
            let origin = match restore.as_ref().zip(dir.as_ref()) {
                Some((backup, dir)) => setup::Origin::restore(backup, dir)?,
                None => setup::Origin::create(name.clone())?,
            };
            return finish(setup::init(&arguments.config, origin, addresses.clone())?);
        }
        Some(Command::Join { token }) => return finish(setup::join(&arguments.config, token.as_deref())?),
        Some(Command::Dev { dir, listen }) => return develop(dir.as_deref(), listen),
        Some(Command::Recover { from, yes }) => Some((from.clone(), *yes)),
        None => None,
    };
    let config = Config::load(&arguments.config)?;
    if arguments.check {
        return Ok(check(&config, &arguments.config.display()));
    }
    logging::init(&config.log)?;
    startup::keep_private(&config.data_dir);
    let runtime = runtime()?;
    if let Some((from, yes)) = recovery {
        return runtime.block_on(asterismd::commands::recover::run(config, from, yes));
    }
    match runtime.block_on(asterismd::run(config)) {
        Ok(exit) => exit.leave(),
        Err(error) => {
            print_error(&error);
            ending::leave(REFUSED)
        }
    }
}

/// Consensus consists of small steps, and moving one to another thread costs more than the step itself.
/// Longer work goes `run_blocking`.
fn runtime() -> anyhow::Result<Runtime> {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().context("starting the runtime")
}

fn develop(dir: Option<&Path>, listen: &HostPort) -> anyhow::Result<ExitCode> {
    let dev = Dev::open(dir, listen)?;
    let exit = run_introduced(dev.config.clone(), dev.introduce());
    // Deletes its files before the process exits.
    drop(dev);
    exit?.leave()
}

fn finish((site, rest): (Site, impl Future<Output = anyhow::Result<String>>)) -> anyhow::Result<ExitCode> {
    if !site.is_service() {
        run_introduced(Config::load(&site.config)?, rest)?.leave()
    }
    io::stdout().write_all(runtime()?.block_on(rest)?.as_bytes()).context("writing to stdout")?;
    Ok(ExitCode::SUCCESS)
}

/// Runs a controller, and prints the introduction when that is ready.
fn run_introduced(
    config: Config,
    introduction: impl Future<Output = anyhow::Result<String>>,
) -> anyhow::Result<Exit> {
    logging::init(&config.log)?;
    startup::keep_private(&config.data_dir);
    let introduction = async {
        match introduction.await {
            // The cluster works even if stdout is closed.
            Ok(text) => drop(io::stdout().write_all(text.as_bytes())),
            Err(error) => print_error(&error),
        }
    };
    runtime()?.block_on(async {
        let mut running = pin!(asterismd::run(config));
        tokio::select! {
            // A port that is in use must fail before the introduction talks to its owner.
            biased;
            exit = &mut running => exit,
            () = introduction => running.await,
        }
    })
}

fn check(config: &Config, shown: &dyn std::fmt::Display) -> ExitCode {
    let now = Clock::start().seconds();
    let Findings { refusals, warnings, running } = startup::check(config, now);
    for warning in warnings {
        eprintln!("asterismd: warning: {warning}");
    }
    for refusal in &refusals {
        eprintln!("asterismd: {refusal}");
    }
    if !refusals.is_empty() {
        return ExitCode::from(REFUSED);
    }
    eprintln!("asterismd: {shown} is valid");
    if let Some(process) = running {
        eprintln!(
            "asterismd: controller {} runs with this data directory now, as process {process}",
            config.node
        );
    }
    ExitCode::SUCCESS
}
