//! Defines the command line and dispatches to the commands.

mod demo;
mod distance;
mod exec;
mod internal;
mod remote;
mod scale;
mod scenario;
mod server;
mod shapes;
mod sharing;
mod site;
mod up;
mod upgrade;
mod web;
mod wire;

use std::{
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::ExitCode,
};

use anyhow::{Context, Result};
use asterism_lab::sandbox::{self, OPEN_VSWITCH};
use clap::{Args, Parser, Subcommand};

const EXAMPLES: &str = "\
Examples:
  asterism-lab check                                  check the prerequisites
  asterism-lab up --pools 3 --hosts 3                 run a laboratory until Ctrl-C

Then, from another terminal:
  asterism-lab status
  asterism-lab ctl -- network create blue --pool p1:storage --pool p2:storage --wait=programmed
  asterism-lab vm add v1 --host p1/h1 --network blue --address 192.168.7.1/24
  asterism-lab vm add v2 --host p2/h1 --network blue --address 192.168.7.2/24
  asterism-lab probe --seconds 5                      probe all pairs of VMs, every 10 ms
  asterism-lab exec p1/h1 -- ovs-vsctl show
  asterism-lab exec v1 -- ping -c 3 192.168.7.2
  asterism-lab cut p1/h1 --link transport             disconnect a link; `restore` reconnects it
  asterism-lab site move 2 p2 c2                      make a second site; `site set` slows its links
  asterism-lab kill c1                                kill a controller; `start c1` restarts it
  asterism-lab reboot p1/h1                           reboot a host with an empty OVSDB
  asterism-lab demo                                   run the demo
  asterism-lab scenario NAME --runs 10                repeat a scenario; show medians and worst cases
  asterism-lab upgrade --from OLD/asterismd           test a rolling upgrade
  asterism-lab scale --pools 50 --hosts 16            measure time, CPU, memory and XAPI calls";

/// Run real Open vSwitch hosts, VMs and Asterism controllers on this machine.
///
/// The laboratory runs in its own namespaces. It cannot reach the machine's network and leaves nothing
/// behind, even when killed. It needs root, or a system that allows unprivileged user namespaces.
#[derive(Debug, Parser)]
#[command(version, after_help = EXAMPLES, max_term_width = 110)]
struct Cli {
    /// Name of the laboratory, if several run at once
    #[arg(long, global = true, default_value = "lab", value_name = "NAME")]
    lab: String,

    /// Use the Open vSwitch in this directory: unpacked Debian packages, or the result of
    /// `make install DESTDIR=` (also set by ASTERISM_LAB_OPENVSWITCH)
    #[arg(long, global = true, value_name = "DIR")]
    open_vswitch: Option<PathBuf>,

    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Check whether this machine can run a laboratory, and suggest fixes
    Check,
    /// Start a laboratory and run it until Ctrl-C
    Up(up::Up),
    /// Show hosts, VMs and controllers
    Status,
    /// Run a command inside a host, VM, controller, `operator`, `outsider` or `fabric`
    Exec(exec::Exec),
    /// Run asterctl against the laboratory's controllers
    Ctl(exec::Ctl),
    /// Print a URL that shows the laboratory's cluster in your browser, until Ctrl-C
    Web,
    /// Show the end of a controller's or host's log
    Logs(exec::Logs),
    #[command(flatten)]
    Remote(remote::Action),
    /// Run the demo: inject failures and measure their effect on VM traffic
    Demo(demo::Demo),
    /// Run scenarios, each in a new laboratory, and check their promises
    Scenario(scenario::ScenarioCommand),
    /// Test a rolling upgrade from an older version, including rollback
    Upgrade(upgrade::Upgrade),
    /// Measure the controllers' resource use with many hosts and XAPI pools
    Scale(scale::Scale),
    /// Compare a mesh with stars: traffic, interruptions and CPU use
    Shapes(shapes::Shapes),
    /// Compare shared tunnels with own ones: traffic, many addresses, storms and conversions
    Sharing(sharing::Sharing),
    /// Measure controllers and pools at different sites, and check their promises
    Distance(distance::Distance),
    /// Run an internal command
    #[command(hide = true, subcommand)]
    Internal(internal::Internal),
}

/// Parses the command line and runs the command.
pub(crate) fn run() -> Result<ExitCode> {
    let cli = Cli::parse();
    if let Some(dir) =
        cli.open_vswitch.filter(|dir| std::env::var_os(OPEN_VSWITCH).as_deref() != Some(dir.as_os_str()))
    {
        return reexec_with(&dir);
    }
    let lab = cli.lab.as_str();
    match cli.command {
        Command::Check => Ok(check()),
        Command::Up(up) => up.run(lab),
        Command::Demo(demo) => demo.run(),
        Command::Scenario(scenario) => scenario.run(),
        Command::Upgrade(upgrade) => upgrade.run(),
        Command::Scale(scale) => scale.run(),
        Command::Shapes(shapes) => shapes.run(),
        Command::Sharing(sharing) => sharing.run(),
        Command::Distance(distance) => distance.run(),
        Command::Internal(internal) => internal.run(),
        Command::Exec(exec) => exec.run(lab),
        Command::Ctl(ctl) => ctl.run(lab),
        Command::Web => web::run(lab),
        Command::Logs(logs) => logs.run(lab),
        Command::Status => remote::ask_and_print(lab, &wire::Request::Status),
        Command::Remote(action) => remote::ask_and_print(lab, &wire::Request::Act(action)),
    }
}

/// Re-executes this program with the directory in its environment, which sandboxes and scenario runs inherit.
fn reexec_with(open_vswitch: &Path) -> Result<ExitCode> {
    let own = std::env::current_exe().context("finding the current executable")?;
    let mut again = std::process::Command::new(own);
    again.args(std::env::args_os().skip(1)).env(OPEN_VSWITCH, open_vswitch);
    Err(again.exec()).context("restarting with the selected Open vSwitch")
}

#[expect(clippy::print_stdout, reason = "this is the command's output")]
fn check() -> ExitCode {
    let findings = sandbox::check();
    for finding in &findings {
        match &finding.problem {
            None => println!("{:<16} ok", finding.need),
            Some(problem) => println!("{:<16} {problem}", finding.need),
        }
    }
    if findings.iter().all(|finding| finding.problem.is_none()) {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

/// Size options of `up` and `demo`.
#[derive(Clone, Copy, Debug, Args)]
struct Size {
    /// Number of pools
    #[arg(long, default_value_t = 3)]
    pools: u8,
    /// Number of hosts in each pool
    #[arg(long, default_value_t = 3)]
    hosts: u8,
    /// Number of controllers (0: hosts only)
    #[arg(long, default_value_t = 3)]
    controllers: u8,
    /// Use OVSDB over TLS, with the ciphers of XCP-ng 8.3 (the default)
    #[arg(long)]
    tls: bool,
    /// Use OVSDB over plain TCP in static pools
    #[arg(long, conflicts_with = "tls")]
    tcp: bool,
    /// Number of pools with a simulated XAPI, starting at p1; the others are static (default: 0, for the demo
    /// 1)
    #[arg(long, value_name = "POOLS")]
    xapi: Option<u8>,
}

impl Size {
    /// `xapi` is the default number of XAPI pools.
    fn builder(self, xapi: u8) -> asterism_lab::LabBuilder {
        let builder = asterism_lab::Lab::builder()
            .pools(self.pools)
            .xapi_pools(self.xapi.unwrap_or(xapi))
            .hosts(self.hosts)
            .controllers(self.controllers);
        if self.tcp { builder } else { builder.ovsdb_tls() }
    }
}
