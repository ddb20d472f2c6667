//! The top-level commands and options.

use clap::{Parser, Subcommand};

use crate::{
    commands::{
        adopt::{Adopt, Release},
        alarm,
        apply::Apply,
        audit::Audit,
        backup, cluster, context, controller,
        events::Events,
        explain::Explain,
        export::Export,
        firewall,
        health::{CheckCluster, Doctor, Health, Status},
        host, leader,
        manual::{Completions, Manual},
        network, pki,
        plan::Plan,
        pool,
        proxy::ServeProxy,
        secrets,
        support_bundle::SupportBundle,
        top::Top,
        topology::ShowTopology,
        trace::Trace,
        upgrade,
        verify::Verify,
        vm,
        web::Web,
        webhook,
        whatif::WhatIf,
    },
    connection::ConnectionArgs,
    exit,
};

const EXAMPLES: &str = "\
Examples:
  asterctl status
  asterctl pool add p1
  asterctl host prepare p1/a --address 10.10.1.1 | ssh root@10.10.1.1 sh
  asterctl host add p1/a --ovsdb ssl:10.10.1.1 --transport storage=10.20.1.1
  asterctl pool add xcp --xapi https://10.30.0.1 --trust-on-first-use
  asterctl network create blue --pool p1 --wait verified
  asterctl doctor                  # What is wrong?
  asterctl trace web db            # Why can't these VMs communicate?
  asterctl events --since 12h      # What happened?
  asterctl whatif p1/a             # What if this host fails?

";

/// Manage private networks across pools of Open vSwitch hosts.
///
/// Send a command to any controller. Data goes to stdout, messages go to stderr.
#[derive(Debug, Parser)]
#[command(
    name = "asterctl",
    version,
    long_version = asterism_client::version::long(),
    after_help = format!("{EXAMPLES}{}", exit::HELP),
    subcommand_required = true,
    arg_required_else_help = true,
    max_term_width = 110,
)]
pub struct Cli {
    #[command(flatten)]
    pub connection: ConnectionArgs,
    #[command(subcommand)]
    pub noun: Noun,
}

/// A top-level command. The help of a command without subcommands is at its own type.
#[derive(Debug, Subcommand)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub enum Noun {
    Status(Status),
    Top(Top),
    Web(Web),
    Health(Health),
    Check(CheckCluster),
    Doctor(Doctor),
    SupportBundle(SupportBundle),
    /// Create a cluster by hand, or accept a loss of data
    #[command(subcommand)]
    Cluster(cluster::Verb),
    /// List, add, replace, remove or drain controllers
    #[command(subcommand)]
    Controller(controller::Verb),
    /// Show or transfer leadership
    #[command(subcommand)]
    Leader(leader::Verb),
    /// Show and finalize a rolling upgrade
    #[command(subcommand)]
    Upgrade(upgrade::Verb),
    /// Show and rotate the keys that encrypt stored passwords and secrets
    #[command(subcommand)]
    Secrets(secrets::Verb),
    /// Save, check and restore backups of the cluster state
    #[command(subcommand)]
    Backup(backup::Verb),
    /// Manage pools of hosts
    #[command(subcommand)]
    Pool(pool::Verb),
    /// Manage hosts that run Open vSwitch
    #[command(subcommand)]
    Host(host::Verb),
    /// Manage private networks
    #[command(subcommand)]
    Network(network::Verb),
    /// Allow and refuse connections between the VMs of a network
    #[command(subcommand)]
    Firewall(firewall::Verb),
    /// Find VMs on private networks
    #[command(subcommand)]
    Vm(vm::Verb),
    /// Give the interfaces of VMs names, tags and addresses
    #[command(subcommand)]
    Interface(crate::commands::interface::Verb),
    /// List and free the addresses of a subnet
    #[command(subcommand)]
    Address(crate::commands::address::Verb),
    /// Issue, renew, revoke and show certificates
    #[command(subcommand)]
    Pki(pki::Verb),
    /// Save and select the endpoints and certificates of clusters
    #[command(subcommand)]
    Context(context::Verb),
    Settings(cluster::Settings),
    Export(Export),
    Apply(Apply),
    Adopt(Adopt),
    Release(Release),
    Topology(ShowTopology),
    Plan(Plan),
    Explain(Explain),
    Verify(Verify),
    Trace(Trace),
    Whatif(WhatIf),
    Events(Events),
    Audit(Audit),
    /// List and silence alarms
    #[command(subcommand)]
    Alarm(alarm::Verb),
    /// Post alarms to Slack, Mattermost, ntfy or a program
    #[command(subcommand)]
    Webhook(webhook::Verb),
    Proxy(ServeProxy),
    Completions(Completions),
    Manual(Manual),
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_has_examples() {
        fn check(command: &clap::Command, path: &str) {
            let path = format!("{path} {}", command.get_name());
            let mut verbs = command.get_subcommands().peekable();
            if verbs.peek().is_none() {
                let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
                assert!(help.contains(path.trim()), "`{path}` has no example: {help:?}");
                assert!(command.get_about().is_some(), "`{path}` does not say what it does");
            }
            for verb in verbs {
                check(verb, &path);
            }
        }
        check(&Cli::command(), "");
    }

    /// A doc comment on an enum variant would override the help of the command's own type.
    #[test]
    fn long_help_says_more_than_the_list_of_commands() {
        let cli = Cli::command();
        let long_help_of = |path: &[&str]| {
            let found = path.iter().try_fold(&cli, |command, name| command.find_subcommand(name));
            found.and_then(|command| command.get_long_about()).map(ToString::to_string).unwrap_or_default()
        };
        assert!(long_help_of(&["host", "drain"]).contains("until `asterctl host undrain`"));
        assert!(long_help_of(&["network", "move-center"]).contains("cancels a move in progress"));
        assert!(long_help_of(&["verify"]).contains("Exit code"));
    }
}
