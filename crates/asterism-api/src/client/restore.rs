//! The one request that is sent as a stream: a backup to restore.

use std::{sync::Arc, time::Duration};

use tonic::Request;

use super::{
    Answering, Channel,
    call::{CONTROLLERS, Retry, Unary},
};
use crate::v1::{self, AdminClient};

/// How much of a file goes in one message.
const PIECE: usize = 256 << 10;

/// A backup file to restore.
#[derive(Clone, Debug)]
pub struct RestoreBackup(pub Arc<[u8]>);

impl RestoreBackup {
    /// Splits the backup into messages.
    pub fn pieces(&self) -> Vec<v1::BackupPiece> {
        self.0.chunks(PIECE).map(|content| v1::BackupPiece { content: content.to_vec() }).collect()
    }
}

impl Unary for RestoreBackup {
    type Answer = v1::Receipt;

    /// A repeated request starts another timeline with the same state.
    fn retry(&self) -> Retry {
        Retry::Idempotent
    }

    fn work(&self) -> Duration {
        CONTROLLERS
    }

    fn send(mut admin: AdminClient<Channel>, request: Request<Self>) -> Answering<Self::Answer> {
        Box::pin(async move {
            let request = request.map(|file| tokio_stream::iter(file.pieces()));
            admin.restore_snapshot(request).await
        })
    }
}
