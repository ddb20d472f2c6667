//! The `--shape` option of `network create` and `network update`.

use anyhow::Result;
use asterism_api::{Class, Client, Failure, v1};
use asterism_model::config::ShapeConfig;
use clap::ValueEnum;

/// The feature level from which all replicas know meshes.
const MESH_LEVEL: u32 = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ShapeArg {
    /// Traffic passes through elected centers: few tunnels, and hosts must reach only the centers
    Stars,
    /// A tunnel between any two hosts: the fastest paths, but all hosts must reach each other
    Mesh,
}

impl ShapeArg {
    pub fn to<T: From<ShapeConfig>>(self) -> T {
        T::from(match self {
            Self::Stars => ShapeConfig::Stars,
            Self::Mesh => ShapeConfig::Mesh,
        })
    }

    /// An older replica would ignore the shape and build stars.
    ///
    /// # Errors
    /// The cluster's feature level is too low for this shape.
    pub async fn check_support(self, client: &mut Client) -> Result<()> {
        if self == Self::Stars {
            return Ok(());
        }
        let cluster = client.call(v1::GetClusterStatusRequest { local: true }).await?;
        if cluster.cluster_id.is_none() || cluster.feature_level >= MESH_LEVEL {
            return Ok(());
        }
        let text = format!(
            "--shape mesh needs feature level {MESH_LEVEL}, and the cluster is at level {}: upgrade all replicas, \
            then run `asterctl upgrade finalize`",
            cluster.feature_level.max(1)
        );
        Err(Failure::local(Class::Refused, text).into())
    }
}
