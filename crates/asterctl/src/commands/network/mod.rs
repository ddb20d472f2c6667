//! `asterctl network`

mod create;
mod delete;
mod list;
mod move_center;
mod move_pool_center;
mod rotate_keys;
mod shape;
mod show;
mod update;

use anyhow::Result;
use asterism_model::{Authentication, Detection, Encapsulation, Resilience};
use clap::{Subcommand, ValueEnum};

use crate::context::Context;

#[derive(Debug, Subcommand)]
pub enum Verb {
    #[command(alias = "add")]
    Create(create::Create),
    List(list::List),
    Show(show::Show),
    Update(update::Update),
    MoveCenter(move_center::MoveCenter),
    MovePoolCenter(move_pool_center::MovePoolCenter),
    RotateKeys(rotate_keys::RotateKeys),
    #[command(alias = "remove")]
    Delete(delete::Delete),
}

impl Verb {
    pub async fn run(self, context: &mut Context) -> Result<()> {
        match self {
            Self::Create(verb) => verb.run(context).await,
            Self::Update(verb) => verb.run(context).await,
            Self::Delete(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::MoveCenter(verb) => context.write(&verb.write, &verb.operation()?, verb.done()?).await,
            Self::MovePoolCenter(verb) => context.write(&verb.write, &verb.operation(), verb.done()).await,
            Self::RotateKeys(verb) => verb.run(context).await,
            Self::List(verb) => verb.run(context).await,
            Self::Show(verb) => verb.run(context).await,
        }
    }
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum EncapsulationArg {
    Vxlan,
    Gre,
    Geneve,
}

impl From<EncapsulationArg> for Encapsulation {
    fn from(arg: EncapsulationArg) -> Self {
        match arg {
            EncapsulationArg::Vxlan => Self::Vxlan,
            EncapsulationArg::Gre => Self::Gre,
            EncapsulationArg::Geneve => Self::Geneve,
        }
    }
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum ResilienceArg {
    /// Each host has tunnels to a center and its standby; switches fail over by themselves
    Dual,
    /// Each host has one tunnel; a failed center is replaced by an election
    Single,
}

impl From<ResilienceArg> for Resilience {
    fn from(arg: ResilienceArg) -> Self {
        match arg {
            ResilienceArg::Single => Self::Single,
            ResilienceArg::Dual => Self::Dual,
        }
    }
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum DetectionArg {
    /// BFD every 100 ms: a failed tunnel is detected after 300 ms
    Normal,
    /// BFD every 15 ms if the hosts' BFD budget allows it: a failed tunnel is detected after 45 ms
    Fast,
}

impl From<DetectionArg> for Detection {
    fn from(arg: DetectionArg) -> Self {
        match arg {
            DetectionArg::Normal => Self::Normal,
            DetectionArg::Fast => Self::Fast,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum AuthenticationArg {
    /// Pre-shared keys, one for each pair of hosts, managed by the controllers
    Keys,
    /// Certificates that you have installed on the hosts (cluster-config/host)
    Certificates,
}

impl From<AuthenticationArg> for Authentication {
    fn from(arg: AuthenticationArg) -> Self {
        match arg {
            AuthenticationArg::Keys => Self::Keys,
            AuthenticationArg::Certificates => Self::Certificates,
        }
    }
}

/// Parses a VNI from 1 to 16777215.
fn parse_vni(text: &str) -> Result<asterism_model::Vni, String> {
    let number: u32 =
        text.parse().map_err(|_| format!("`{text}` is not a VNI: expected a number, 1 to 16777215"))?;
    number.try_into()
}
