//! Saves the state to a file, and restores it.

use std::sync::Arc;

use asterism_api::{ApiError, FieldError, client::RestoreBackup, convert, v1};
use asterism_model::{Caller, Operation, Refusal, backup::Backup, chain};
use asterism_raft::View;
use tonic::{Request, Status, Streaming};

use super::propose::Proposer;
use crate::{
    base::consensus::{Consensus, DEADLINE},
    controller::backups,
};

/// Far larger than any state. A longer file is refused before it fills the memory.
const MAX_FILE: usize = 64 << 20;

/// Saves and restores backups for operators.
pub struct Backups {
    consensus: Consensus,
    proposer: Proposer,
}

impl Backups {
    pub fn new(consensus: Consensus, proposer: Proposer) -> Self {
        Self { consensus, proposer }
    }

    pub fn backup_file(&self, view: &View) -> Result<v1::BackupFile, ApiError> {
        let source = backups::Source {
            node: self.consensus.node,
            replica: self.consensus.replica.clone(),
            clock: self.consensus.clock.clone(),
        };
        let backup = source.backup(view).ok_or(Refusal::NotInitialised)?;
        Ok(v1::BackupFile { content: backup.encode() })
    }

    /// Called on the leader.
    pub async fn restore(&self, caller: Caller, file: RestoreBackup) -> Result<v1::Receipt, ApiError> {
        let backup = decode(&file.0)?;
        let head = &backup.head;
        tracing::warn!(
            taken_at = head.taken_at.0,
            index = head.index,
            digest = head.digest,
            "restore of a backup requested"
        );
        let operation = self.restoration(backup);
        let proposed = self.proposer.propose_within(DEADLINE * 2, caller, operation, None).await?;
        Ok(convert::receipt(proposed.index, proposed.reply)?)
    }

    pub(super) fn restoration(&self, backup: Backup) -> Operation {
        let members = self.consensus.status().members.iter().map(|member| member.peer.node).collect();
        Operation::RestoreState { state: Box::new(backup.state.for_restore()), members }
    }
}

pub(super) fn decode(file: &[u8]) -> Result<Backup, FieldError> {
    Backup::decode(file).map_err(|error| FieldError::new("snapshot", chain(&error)))
}

/// Collects the pieces of the file into one request.
pub(super) async fn receive(
    request: Request<Streaming<v1::BackupPiece>>,
) -> Result<Request<RestoreBackup>, Status> {
    let (metadata, extensions, mut pieces) = request.into_parts();
    let mut content = Vec::new();
    while let Some(piece) = pieces.message().await? {
        content.extend(piece.content);
        if content.len() > MAX_FILE {
            let problem = format_args!("it is larger than {MAX_FILE} bytes");
            return Err(ApiError::from(FieldError::new("snapshot", problem)).into());
        }
    }
    Ok(Request::from_parts(metadata, extensions, RestoreBackup(Arc::from(content))))
}
