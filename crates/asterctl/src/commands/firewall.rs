//! `asterctl firewall`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{
    Name, Operation,
    firewall::{
        Action, Edit, End, FailMode, FirewallChange, FirewallMode, LimitsChange, Mac, Prefix, Rule, Selector,
        Service,
    },
};
use clap::{Args, Subcommand, ValueEnum};

use crate::{
    args::WriteArgs,
    context::Context,
    exit::usage,
    output::{self, OutputArgs},
    view::{firewall::FirewallView, index_of},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Show the rules with their hits, the VMs, and the hosts that lack the rules.
    #[command(after_help = "Examples:\n  asterctl firewall show blue")]
    Show(Read),
    /// List the connections that the rules have recently refused.
    ///
    /// In mode audit, these connections have passed. The last column says what the current rules decide.
    #[command(after_help = "Examples:\n  asterctl firewall refused blue")]
    Refused(Read),
    /// Turn the firewall on or off, and set its default, routers and limits.
    ///
    /// A new firewall needs --mode. It denies by default, and fails closed.
    #[command(after_help = "\
Examples:
  asterctl firewall set blue --mode audit
  asterctl firewall set blue --mode enforce --dry-run
  asterctl firewall set blue --router vm:gw1 --router vm:gw2
  asterctl firewall set blue --assigned-addresses on
  asterctl firewall set blue --limits on --exempt vm:video")]
    Set(Change<Settings>),
    /// Add or replace a rule that allows connections.
    ///
    /// The first rule that matches decides. Replies need no rule.
    #[command(after_help = "\
Examples:
  asterctl firewall allow blue sql --from tag:web --to vm:db1 tcp/5432
  asterctl firewall allow blue out --to outside
  asterctl firewall allow blue site --from 10.9.0.0/16 --to web tcp/8000-8099 icmp")]
    Allow(Change<RuleArgs>),
    /// Add or replace a rule that refuses connections.
    #[command(after_help = "Examples:\n  asterctl firewall deny blue no-tests --from tag:test --before sql")]
    Deny(Change<RuleArgs>),
    /// Remove a rule.
    #[command(after_help = "Examples:\n  asterctl firewall remove blue sql")]
    Remove(Change<RuleName>),
    /// Set or remove a named group of VMs and addresses.
    #[command(after_help = "\
Examples:
  asterctl firewall group blue db vm:db1 mac:52:54:00:00:00:07
  asterctl firewall group blue db --remove")]
    Group(Change<Group>),
    /// Set the only IP addresses that a VM may use.
    #[command(after_help = "\
Examples:
  asterctl firewall addresses blue vm:db1 192.168.7.2 fd00:7::2
  asterctl firewall addresses blue vm:db1 --remove")]
    Addresses(Change<Addresses>),
    /// Set further MAC addresses that a VM may use.
    #[command(after_help = "\
Examples:
  asterctl firewall macs blue tag:balancer 00:00:5e:00:01:07
  asterctl firewall macs blue tag:balancer --remove")]
    Macs(Change<Macs>),
    /// Delete the firewall with all its rules.
    ///
    /// To keep the rules, use `asterctl firewall set NETWORK --mode off`.
    #[command(after_help = "Examples:\n  asterctl firewall delete blue")]
    Delete(Change<Nothing>),
}

#[derive(Debug, Args)]
pub struct Read {
    /// Network whose firewall to read
    network: Name,

    #[command(flatten)]
    output: OutputArgs,
}

#[derive(Debug, Args)]
pub struct Change<What: Args> {
    /// Network whose firewall to change
    network: Name,

    #[command(flatten)]
    what: What,

    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub struct Settings {
    /// What the hosts do with the rules
    #[arg(long, value_enum)]
    mode: Option<FirewallMode>,

    /// Action for connections that no rule matches
    #[arg(long, value_enum, value_name = "ACTION")]
    default: Option<Action>,

    /// What a restarted switch does until a leader has given it the rules again
    #[arg(long, value_enum)]
    fail: Option<FailMode>,

    /// VM that may use any address, serve DHCP and advertise routes; replaces the earlier routers
    #[arg(long = "router", value_name = "SELECTOR", conflicts_with = "no_routers")]
    routers: Vec<Selector>,

    /// Remove all routers
    #[arg(long)]
    no_routers: bool,

    /// Hold each VM to its address in the network's subnet, as if that were listed in its `addresses`
    #[arg(long, value_enum)]
    assigned_addresses: Option<Switch>,

    /// Stop loops and floods at each VM's port
    #[arg(long, value_enum)]
    limits: Option<Switch>,

    /// With --limits on: broadcasts and multicasts of a port in a second; at first 200
    #[arg(long, value_name = "NUMBER", requires = "limits")]
    max_broadcasts: Option<u32>,

    /// With --limits on: unknown source addresses of a port within 10 s; at first 32
    #[arg(long, value_name = "NUMBER", requires = "limits")]
    max_macs: Option<u32>,

    /// With --limits on: VM without limits; replaces the earlier ones
    #[arg(long, value_name = "SELECTOR", requires = "limits", conflicts_with = "no_exempt")]
    exempt: Vec<Selector>,

    /// With --limits on: exempt no VM
    #[arg(long, requires = "limits")]
    no_exempt: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Switch {
    On,
    Off,
}

#[derive(Debug, Args)]
pub struct RuleArgs {
    /// Name of the rule
    rule: Name,

    /// tcp/22, udp/8000-8099, tcp, udp, icmp, a protocol such as vrrp or proto/115, or any [default: any]
    #[arg(value_name = "PORT")]
    ports: Vec<Service>,

    /// Who opens the connection: any, outside (all behind the gateway), a group, vm:NAME, tag:TAG,
    /// mac:ADDRESS, ip:PREFIX or an IP prefix
    #[arg(long, default_value = "any")]
    from: End,

    /// Who accepts it, in the same forms
    #[arg(long, default_value = "any")]
    to: End,

    /// Put it before this rule. Otherwise a new rule is the last, and a replaced one keeps its place
    #[arg(long, value_name = "RULE")]
    before: Option<Name>,
}

#[derive(Debug, Args)]
pub struct RuleName {
    /// Rule to remove
    rule: Name,
}

#[derive(Debug, Args)]
pub struct Group {
    /// Name of the group
    group: Name,

    /// All its entries: outside, vm:NAME, tag:TAG, mac:ADDRESS, ip:PREFIX or an IP prefix
    #[arg(value_name = "SELECTOR", required_unless_present = "remove")]
    selectors: Vec<Selector>,

    /// Remove the group
    #[arg(long, conflicts_with = "selectors")]
    remove: bool,
}

#[derive(Debug, Args)]
pub struct Addresses {
    /// vm:NAME, tag:TAG or mac:ADDRESS
    selector: Selector,

    /// All its IPv4 and IPv6 addresses or prefixes
    #[arg(value_name = "ADDRESS", required_unless_present = "remove")]
    addresses: Vec<Prefix>,

    /// Let it use any address again
    #[arg(long, conflicts_with = "addresses")]
    remove: bool,
}

#[derive(Debug, Args)]
pub struct Macs {
    /// vm:NAME, tag:TAG or mac:ADDRESS
    selector: Selector,

    /// All its MAC addresses beside that of its interface
    #[arg(value_name = "MAC", required_unless_present = "remove")]
    addresses: Vec<Mac>,

    /// Take them away
    #[arg(long, conflicts_with = "addresses")]
    remove: bool,
}

#[derive(Debug, Args)]
pub struct Nothing {}

/// The edits of a command, and its success message.
type Edits = (Vec<Edit>, String);

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let (write, operation, done) = match self {
            Self::Show(read) => return read.show(context).await,
            Self::Refused(read) => return read.refused(context).await,
            Self::Set(change) => {
                change.what.check()?;
                change.with(Settings::edits)
            }
            Self::Allow(change) => {
                change.what.check()?;
                change.with(|it| it.edits(Action::Allow))
            }
            Self::Deny(change) => {
                change.what.check()?;
                change.with(|it| it.edits(Action::Deny))
            }
            Self::Remove(change) => change.with(RuleName::edits),
            Self::Group(change) => change.with(Group::edits),
            Self::Addresses(change) => change.with(Addresses::edits),
            Self::Macs(change) => change.with(Macs::edits),
            Self::Delete(change) => change.with(|_| (vec![Edit::Remove], "firewall deleted".into())),
        };
        context.write(&write, &operation, done).await
    }
}

impl Read {
    async fn show(self, context: &mut Context) -> Result<()> {
        let (index, view) = self.fetch(context).await?;
        output::data(&output::item(self.output.output, Some(index), &view)?)
    }

    async fn refused(self, context: &mut Context) -> Result<()> {
        let (index, view) = self.fetch(context).await?;
        if view.mode != "enforce" {
            output::notice(&format!("note: the mode is {}", view.mode_text()));
        }
        if !view.dropped.is_empty() {
            output::notice(&format!(
                "note: `asterctl firewall show {}` lists further frames that enforcement drops",
                self.network
            ));
        }
        output::data(&output::list(self.output.output, index, &view.refused)?)
    }

    /// Warns about what the answer lacks.
    async fn fetch(&self, context: &mut Context) -> Result<(u64, FirewallView)> {
        let answer =
            context.client.call(v1::GetFirewallRequest { network: self.network.to_string() }).await?;
        output::warnings(&answer.gaps);
        Ok((index_of(answer.mark), answer.into()))
    }
}

impl<What: Args> Change<What> {
    fn with(self, edits: impl FnOnce(What) -> Edits) -> (WriteArgs, Operation, String) {
        let Self { network, what, write } = self;
        let (edits, done) = edits(what);
        let done = format!("network {network}: {done}");
        (write, Operation::ChangeFirewall(FirewallChange { network, edits }), done)
    }
}

impl Settings {
    fn check(&self) -> Result<()> {
        if matches!(self.limits, Some(Switch::Off)) && self.limits_change() != LimitsChange::default() {
            return Err(usage(
                "--limits: expected `on` beside --max-broadcasts, --max-macs, --exempt and --no-exempt",
            ));
        }
        Ok(())
    }

    fn limits_change(&self) -> LimitsChange {
        let exempt =
            (self.no_exempt || !self.exempt.is_empty()).then(|| self.exempt.iter().cloned().collect());
        LimitsChange { max_broadcasts: self.max_broadcasts, max_macs: self.max_macs, exempt }
    }

    fn edits(self) -> Edits {
        let limits = self.limits.map(|switch| match switch {
            Switch::On => Edit::SetLimits(self.limits_change()),
            Switch::Off => Edit::RemoveLimits,
        });
        let assigned = self.assigned_addresses.map(|it| Edit::AssignedAddresses(matches!(it, Switch::On)));
        let Self { mode, default, fail, routers, no_routers, .. } = self;
        let routers =
            (no_routers || !routers.is_empty()).then(|| Edit::Routers(routers.into_iter().collect()));
        let edits = [
            mode.map(Edit::Mode),
            default.map(Edit::Default),
            fail.map(Edit::Fail),
            routers,
            limits,
            assigned,
        ];
        (edits.into_iter().flatten().collect(), "firewall updated".into())
    }
}

impl RuleArgs {
    /// Whoever forgets the name would get a rule for all ports, named after the intended one.
    fn check(&self) -> Result<()> {
        if !self.ports.is_empty() {
            return Ok(());
        }
        let name = self.rule.as_str();
        let problem = |port| {
            format!(
                "`{name}` is the rule's name, and without a PORT it matches all traffic; expected `{name} {port}` or `{name} any`"
            )
        };
        match name.parse().or_else(|_| format!("tcp/{name}").parse()) {
            Ok(Service::Any) | Err(_) => {}
            // Scripts have such rules on purpose, from versions that could not name a protocol.
            Ok(port @ Service::Protocol(_)) => output::warnings(&[problem(port)]),
            Ok(port @ (Service::Tcp(_) | Service::Udp(_) | Service::Icmp)) => {
                return Err(usage(problem(port)));
            }
        }
        Ok(())
    }

    fn edits(self, action: Action) -> Edits {
        let Self { rule: name, ports, from, to, before } = self;
        let ports = if ports.is_empty() { vec![Service::Any] } else { ports };
        let rule = Rule { name, action, from, to, ports };
        // The whole rule, since an omitted part means `any`.
        let done = format!("rule {} is `{rule}`", rule.name);
        (vec![Edit::SetRule { rule, before }], done)
    }
}

impl RuleName {
    fn edits(self) -> Edits {
        let done = format!("rule {} removed", self.rule);
        (vec![Edit::RemoveRule(self.rule)], done)
    }
}

impl Group {
    fn edits(self) -> Edits {
        let Self { group: name, selectors, remove } = self;
        let done = format!("group {name} {}", if remove { "removed" } else { "set" });
        let selectors = selectors.into_iter().collect();
        (vec![if remove { Edit::RemoveGroup(name) } else { Edit::SetGroup { name, selectors } }], done)
    }
}

impl Addresses {
    fn edits(self) -> Edits {
        let Self { selector: vm, addresses, remove } = self;
        let done = format!("addresses of {vm} {}", if remove { "removed" } else { "set" });
        (vec![Edit::Addresses { vm, addresses: addresses.into_iter().collect() }], done)
    }
}

impl Macs {
    fn edits(self) -> Edits {
        let Self { selector: vm, addresses, remove } = self;
        let done = format!("further MAC addresses of {vm} {}", if remove { "removed" } else { "set" });
        (vec![Edit::Macs { vm, macs: addresses.into_iter().collect() }], done)
    }
}
