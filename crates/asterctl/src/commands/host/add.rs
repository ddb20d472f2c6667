//! `asterctl host add`

use anyhow::Result;
use asterism_model::{Datapath, HostRef, HostSpec, Operation, OvsdbEndpoint};
use clap::Args;

use crate::args::{TransportArg, WriteArgs, transports};

/// Add a host to a pool and to the pool's networks.
///
/// `asterctl host prepare` makes the host listen with TLS.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl host add p1/a --ovsdb ssl:10.10.1.1 --transport storage=10.20.1.1
  asterctl host add p1/b --ovsdb ssl:10.10.1.2:6640 --transport storage=10.20.1.2,mtu=9000 --transport vm=10.30.1.2
  asterctl host add lab/a --ovsdb tcp:10.10.1.1 --transport net=10.20.1.1 --datapath netdev")]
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
    pub write: WriteArgs,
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
