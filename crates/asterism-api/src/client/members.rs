//! Requests about the replicas themselves, which take longer than others: voters have to agree, or be waited
//! for.

use std::{sync::Arc, time::Duration};

use tonic::{Request, Response, Status};

use super::{
    Channel,
    call::{Retry, Unary},
};
use crate::v1::{self, AdminClient};

/// Extra time for calls that wait for other replicas.
const REPLICAS: Duration = Duration::from_secs(20);

/// How much of a file goes in one message.
const PIECE: usize = 256 << 10;

impl Unary for v1::ChangeMembersRequest {
    type Answer = v1::ChangeMembersResponse;

    fn retry(&self) -> Retry {
        Retry::Idempotent
    }

    fn work(&self) -> Duration {
        REPLICAS
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.change_members(request).await
    }
}

impl Unary for v1::TransferLeadershipRequest {
    type Answer = v1::TransferLeadershipResponse;

    /// A change of the leader does not change the state.
    fn retry(&self) -> Retry {
        Retry::ReadOnly
    }

    fn work(&self) -> Duration {
        REPLICAS
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.transfer_leadership(request).await
    }
}

impl Unary for v1::FinalizeUpgradeRequest {
    type Answer = v1::FinalizeUpgradeResponse;

    fn retry(&self) -> Retry {
        Retry::Idempotent
    }

    fn work(&self) -> Duration {
        REPLICAS
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.finalize_upgrade(request).await
    }
}

impl Unary for v1::RotateSecretsRequest {
    type Answer = v1::RotateSecretsResponse;

    fn retry(&self) -> Retry {
        Retry::Idempotent
    }

    fn work(&self) -> Duration {
        REPLICAS
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.rotate_secrets(request).await
    }
}

impl Unary for v1::AcceptDataLossRequest {
    type Answer = v1::Receipt;

    /// A repeated request is refused unless more changes were lost.
    fn retry(&self) -> Retry {
        Retry::Unsafe
    }

    fn work(&self) -> Duration {
        REPLICAS
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        admin.accept_data_loss(request).await
    }
}

/// A snapshot file to restore.
#[derive(Clone, Debug)]
pub struct RestoreSnapshot(pub Arc<[u8]>);

impl RestoreSnapshot {
    /// Splits the snapshot into messages.
    pub fn pieces(&self) -> Vec<v1::SnapshotPiece> {
        self.0.chunks(PIECE).map(|content| v1::SnapshotPiece { content: content.to_vec() }).collect()
    }
}

impl Unary for RestoreSnapshot {
    type Answer = v1::Receipt;

    /// A repeated request starts another timeline with the same state.
    fn retry(&self) -> Retry {
        Retry::Idempotent
    }

    fn work(&self) -> Duration {
        REPLICAS
    }

    async fn send(
        mut admin: AdminClient<Channel>,
        request: Request<Self>,
    ) -> Result<Response<Self::Answer>, Status> {
        let request = request.map(|file| tokio_stream::iter(file.pieces()));
        admin.restore_snapshot(request).await
    }
}
