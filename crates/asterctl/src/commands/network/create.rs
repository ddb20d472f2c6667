//! `asterctl network create`

use std::collections::BTreeMap;

use anyhow::Result;
use asterism_api::{
    convert,
    v1::{self, write_request::Operation},
};
use asterism_model::{Name, NetworkSpec, Vni};
use clap::Args;

use super::{AuthenticationArg, DetectionArg, EncapsulationArg, ResilienceArg, parse_vni, shape::ShapeArg};
use crate::{
    args::{AttachmentArg, WriteArgs, attachments},
    context::Context,
    remarks,
};

/// Create a private network over one or more pools.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  asterctl network create blue --pool p1:storage --pool p2:storage --encapsulation vxlan
  asterctl network create green --pool p1:vm --encapsulation gre --wait verified
  asterctl network create red --pool p1:storage,prefer=a --pool p2:storage --prefer-pool p1 --mtu 1400 --vni 100
  asterctl network create voice --pool p1:storage --detection fast   # find dead tunnels within 50 ms
  asterctl network create data --pool p1:storage --shape mesh        # direct tunnels, no centers
  asterctl network create gray --pool xcp:network=Storage --pool p1:storage
  asterctl network create plain --pool p1:storage --resilience single
  asterctl network create secret --pool p1:storage --encrypted       # by IPsec, on hosts that are prepared for it")]
pub struct Create {
    /// Network name, unique in the cluster
    #[arg(value_name = "NETWORK")]
    network: Name,

    /// Pool to span, and the transport of its hosts that carries the tunnels. prefer=HOST names the preferred
    /// star-center. In an XCP-ng pool, POOL:network=NAME selects the transport by the label, bridge or uuid
    /// of its XAPI network. Repeat for more pools
    #[arg(long = "pool", value_name = "POOL:TRANSPORT[,prefer=HOST]", required = true)]
    pools: Vec<AttachmentArg>,

    /// Tunnel protocol between hosts
    #[arg(long, value_enum, default_value_t = EncapsulationArg::Vxlan)]
    encapsulation: EncapsulationArg,

    /// MTU for VMs [default: the largest that fits every transport, at most 1500]
    #[arg(long, value_name = "BYTES")]
    mtu: Option<u16>,

    /// VNI or GRE key, 1 to 16777215 [default: a free one]
    #[arg(long, value_parser = parse_vni)]
    vni: Option<Vni>,

    /// Which hosts have a tunnel between them. A mesh stores the options for stars, and uses them after a
    /// conversion
    #[arg(long, value_enum, default_value_t = ShapeArg::Stars)]
    shape: ShapeArg,

    /// Redundancy of the tunnels (stars only)
    #[arg(long, value_enum, default_value_t = ResilienceArg::Dual)]
    resilience: ResilienceArg,

    /// Speed of failure detection (stars only)
    #[arg(long, value_enum, default_value_t = DetectionArg::Normal)]
    detection: DetectionArg,

    /// Encrypt all traffic between hosts with IPsec. Hosts need an IPsec daemon and a guard
    /// (cluster-config/host); hosts without them are left out, and `explain` lists them
    #[arg(long)]
    encrypted: bool,

    /// How hosts of an encrypted network authenticate each other
    #[arg(long, value_enum, default_value_t = AuthenticationArg::Keys, requires = "encrypted")]
    authentication: AuthenticationArg,

    /// Preferred pool-center (stars only)
    #[arg(long, value_name = "POOL")]
    prefer_pool: Option<Name>,

    #[command(flatten)]
    write: WriteArgs,
}

impl Create {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        let operation = Operation::CreateNetwork(self.message()?);
        self.shape.check_support(&mut context.client).await?;
        context.write_message(&self.write, operation, format!("network {} created", self.network)).await?;
        remarks::on_network(&mut context.client, &self.network).await;
        Ok(())
    }

    pub fn message(&self) -> Result<v1::CreateNetwork> {
        let attached = attachments(&self.pools)?;
        let spec = NetworkSpec {
            name: self.network.clone(),
            encapsulation: self.encapsulation.into(),
            mtu: self.mtu,
            vni: self.vni,
            resilience: self.resilience.into(),
            detection: self.detection.into(),
            shape: self.shape.to(),
            pools: BTreeMap::new(),
            preferred_pool: self.prefer_pool.clone(),
            is_encrypted: self.encrypted,
            authentication: self.authentication.into(),
        };
        Ok(v1::CreateNetwork {
            pools: attached.pools,
            xapi_networks: attached.xapi_networks,
            ..convert::spec_to_proto(&spec)
        })
    }
}
