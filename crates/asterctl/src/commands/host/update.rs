//! `asterctl host update`

use anyhow::Result;
use asterism_model::{HostChange, HostRef, Operation, OvsdbEndpoint, TransportName};
use clap::Args;

use crate::{
    args::{TransportChangeArg, WriteArgs, transport_changes},
    exit::usage,
};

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
  asterctl host update p1/a --transport storage=10.20.1.9,mtu=9000 --ovsdb tcp:10.10.1.9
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

    #[command(flatten)]
    pub write: WriteArgs,
}

impl Update {
    pub fn operation(&self) -> Result<Operation> {
        let change = HostChange {
            ovsdb: self.ovsdb.clone(),
            set_transports: transport_changes(&self.transports)?,
            remove_transports: self.remove_transports.clone(),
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
