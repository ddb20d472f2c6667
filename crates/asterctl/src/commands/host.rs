//! `asterctl host`

use anyhow::Result;
use asterism_api::v1;
use asterism_model::{
    Datapath, HostChange, HostRef, HostSpec, Name, Operation, OvsdbEndpoint, TransportName,
};
use clap::{Args, Subcommand};

use super::prepare::Prepare;
use crate::{
    args::{ReadArgs, TransportArg, TransportChangeArg, WriteArgs, transport_changes, transports},
    connection::ConnectionArgs,
    context::{Context, only},
    exit::usage,
    output,
    view::{host::HostView, index_of},
};

#[derive(Debug, Subcommand)]
pub enum Verb {
    Prepare(Prepare),
    Add(Add),
    List(List),
    Show(Show),
    Update(Update),
    Rename(Rename),
    Remove(Remove),
    Drain(Drain),
    Undrain(Undrain),
}

impl Verb {
    pub async fn run(self, connection: &ConnectionArgs, connect: impl Fn() -> Result<Context>) -> Result<()> {
        match self {
            Self::Prepare(verb) => verb.run(connection),
            Self::Add(verb) => connect()?.write(&verb.write, &verb.operation()?, verb.done()).await,
            Self::Update(verb) => connect()?.write(&verb.write, &verb.operation()?, verb.done()).await,
            Self::Rename(verb) => connect()?.write(&verb.write, &verb.operation()?, verb.done()?).await,
            Self::Remove(verb) => connect()?.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Undrain(verb) => connect()?.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::Drain(verb) => connect()?.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::List(verb) => verb.run(&mut connect()?).await,
            Self::Show(verb) => verb.run(&mut connect()?).await,
        }
    }
}

/// Add a host to a pool and to the pool's networks.
///
/// `asterctl host prepare` makes the host listen with TLS.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host add p1/a --ovsdb ssl:10.10.1.1 --transport storage=10.20.1.1
  asterctl host add p1/b --ovsdb ssl:10.10.1.2:6640 --transport storage=10.20.1.2,mtu=9000 --transport vm=10.30.1.2
  asterctl host add lab/a --ovsdb ssl:10.10.1.1 --transport net=10.20.1.1 --datapath netdev")]
pub struct Add {
    /// Existing pool, and the name of the host, unique in the pool
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    // Not a doc comment: rustdoc would take the brackets for links.
    #[arg(
        long,
        value_name = "ENDPOINT",
        help = "OVSDB endpoint: tcp:IP[:PORT], ssl:IP[:PORT] or unix:/PATH"
    )]
    ovsdb: OvsdbEndpoint,

    /// Transport: an address for tunnels, named after the physical network that it belongs to; use the same
    /// name on every host. Behind 1:1 NAT, `outside` is where other hosts reach it [mtu: 1500]
    #[arg(long = "transport", value_name = "NAME=ADDRESS[,mtu=BYTES][,outside=ADDRESS]", required = true)]
    transports: Vec<TransportArg>,

    /// Open vSwitch datapath of its bridges
    #[arg(long, value_enum, default_value_t = Datapath::System)]
    datapath: Datapath,

    #[command(flatten)]
    write: WriteArgs,
}

impl Add {
    pub fn operation(&self) -> Result<Operation> {
        let host = HostSpec {
            name: self.host.host.clone(),
            ovsdb: self.ovsdb.clone(),
            datapath: self.datapath,
            transports: transports(&self.transports)?,
        };
        Ok(Operation::AddHost { pool: self.host.pool.clone(), host })
    }

    pub fn done(&self) -> String {
        format!("host {} added", self.host)
    }
}

/// List hosts with their state.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host list
  asterctl host list --pool p1
  asterctl host list -o json | jq -r '.items[] | select(.status.target != \"reached\") | .name'")]
pub struct List {
    /// Show only hosts of this pool
    #[arg(long)]
    pool: Option<Name>,

    #[command(flatten)]
    read: ReadArgs,
}

impl List {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListHostsRequest {
            consistency: self.read.consistency.to_proto(),
            pool: self.pool.as_ref().map(Name::to_string),
            host: None,
        };
        let answer = context.client.call(request).await?;
        let hosts: Vec<HostView> = answer.hosts.into_iter().map(HostView::from).collect();
        output::data(&output::list(self.read.output.output, index_of(answer.mark), &hosts)?)
    }
}

/// Show the configuration and the state of a host.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host show p1/a")]
pub struct Show {
    /// Host to show
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    #[command(flatten)]
    read: ReadArgs,
}

impl Show {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let request = v1::ListHostsRequest {
            consistency: self.read.consistency.to_proto(),
            pool: None,
            host: Some(self.host.to_string()),
        };
        let answer = context.client.call(request).await?;
        let host = HostView::from(only(answer.hosts)?);
        output::data(&output::item(self.read.output.output, Some(index_of(answer.mark)), &host)?)
    }
}

/// Change the addresses, the MTU or the OVSDB endpoint of a host in place.
///
/// Other settings are kept. The host's tunnels are updated at both ends, and its VMs stay connected. To lose
/// few packets, add the new address on the host before this command, and remove the old one afterwards. The
/// MTU of networks does not change: use `asterctl network update NETWORK --mtu`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host update p1/a --transport storage=10.20.1.9 --wait verified
  asterctl host update p1/a --transport storage,mtu=9000
  asterctl host update p1/a --transport storage=10.20.1.9,mtu=9000 --ovsdb ssl:10.10.1.9
  asterctl host update p1/a --transport vm=10.30.1.1 --remove-transport old")]
pub struct Update {
    /// Host to change
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    // Not a doc comment: rustdoc would take the brackets for links.
    #[arg(
        long,
        value_name = "ENDPOINT",
        help = "New OVSDB endpoint: tcp:IP[:PORT], ssl:IP[:PORT] or unix:/PATH"
    )]
    ovsdb: Option<OvsdbEndpoint>,

    /// Transport to change or add; `outside=none` removes its outside address [mtu of a new one: 1500]
    #[arg(long = "transport", value_name = "NAME[=ADDRESS][,mtu=BYTES][,outside=ADDRESS]")]
    transports: Vec<TransportChangeArg>,

    /// Transport to remove; no network may use it
    #[arg(long = "remove-transport", value_name = "NAME")]
    remove_transports: Vec<TransportName>,

    /// Accept the next key that the host shows, as after a reinstallation
    #[arg(long)]
    new_key: bool,

    #[command(flatten)]
    write: WriteArgs,
}

impl Update {
    pub fn operation(&self) -> Result<Operation> {
        let change = HostChange {
            ovsdb: self.ovsdb.clone(),
            set_transports: transport_changes(&self.transports)?,
            remove_transports: self.remove_transports.clone(),
            has_new_key: self.new_key,
        };
        if change == HostChange::default() {
            return Err(usage("nothing to change; see `asterctl host update --help`"));
        }
        Ok(Operation::UpdateHost { host: self.host.clone(), change })
    }

    pub fn done(&self) -> String {
        format!("host {} updated", self.host)
    }
}

/// Rename a host; its tunnels, roles and VMs stay as they are.
///
/// An XCP-ng pool names its hosts itself.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host rename p1/a kvm1")]
pub struct Rename {
    /// Host to rename
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    /// New name, unique in the pool
    #[arg(value_name = "NAME")]
    to: String,

    #[command(flatten)]
    write: WriteArgs,
}

impl Rename {
    /// The new name may repeat the pool.
    fn name(&self) -> Result<Name> {
        let (pool, name) = self.to.split_once('/').unwrap_or((self.host.pool.as_str(), &self.to));
        if pool != self.host.pool.as_str() {
            return Err(usage(format!(
                "NAME: a host stays in its pool; expected a name in `{}`",
                self.host.pool
            )));
        }
        name.parse().map_err(|problem| usage(format!("NAME: {problem}")))
    }

    pub fn operation(&self) -> Result<Operation> {
        Ok(Operation::RenameHost { host: self.host.clone(), to: self.name()? })
    }

    pub fn done(&self) -> Result<String> {
        Ok(format!("host {} renamed to {}/{}", self.host, self.host.pool, self.name()?))
    }
}

/// Remove a host from the cluster, and Asterism's bridges and tunnels from the host.
///
/// Its VMs lose their networks at once; the command lists them first. The host is listed as leaving while
/// its bridges have VM ports. Until then, `asterctl host undrain` keeps it.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host remove p1/a
  asterctl host remove p1/a --force   # for a permanently failed host: skip the cleanup")]
pub struct Remove {
    /// Host to remove
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    /// Forget the host at once, without cleaning up its OVSDB
    #[arg(long)]
    force: bool,

    #[command(flatten)]
    write: WriteArgs,
}

impl Remove {
    pub fn operation(&self) -> Operation {
        Operation::RemoveHost { host: self.host.clone(), force: self.force }
    }

    pub fn done(&self) -> String {
        let how = if self.force { "removed" } else { "leaving" };
        format!("host {} {how}", self.host)
    }
}

/// Move traffic away from a host, for maintenance.
///
/// Moves its star-center and standby roles to other hosts. The new paths are up before the old ones are
/// removed, so that few packets are lost, and its VMs stay connected. Returns when the host has no role in
/// any network; then only traffic of its own VMs passes through it. Lasts until `asterctl host undrain`. If a
/// pool has no other suitable host, the host stays center there, and the command says so.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host drain p1/a
  asterctl host drain p1/a --wait-timeout 5m
  asterctl host drain p1/a --wait committed   # return at once; `asterctl host show p1/a` shows the progress")]
pub struct Drain {
    /// Host to drain
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    #[command(flatten)]
    write: WriteArgs,
}

impl Drain {
    pub fn operation(&self) -> Operation {
        Operation::DrainHost { host: self.host.clone() }
    }

    pub fn done(&self) -> String {
        self.write.done(&format!("host {}", self.host), "drained", "is being drained")
    }
}

/// End the maintenance of a host: it can become center or standby again.
///
/// Roles don't move back automatically, unless the host is preferred or a pool has no standby. For a host
/// that is leaving, this cancels its removal. BFD that the leader has slowed down becomes fast again.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host undrain p1/a
  asterctl host undrain p1/a && asterctl network move-center blue --pool p1 --to a   # make it center again")]
pub struct Undrain {
    /// Host to undrain
    #[arg(value_name = "POOL/HOST")]
    host: HostRef,

    #[command(flatten)]
    write: WriteArgs,
}

impl Undrain {
    pub fn operation(&self) -> Operation {
        Operation::UndrainHost { host: self.host.clone() }
    }

    pub fn done(&self) -> String {
        format!("host {} undrained", self.host)
    }
}
