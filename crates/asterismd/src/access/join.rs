//! Answers the holder of a join token, who has no certificate. [`asterism_client::join`] is the other side.

use std::io;

use asterism_client::join::Answer;
use asterism_model::Operation;
use asterism_pki::token;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::base::consensus::Consensus;

const REMEDY: &str = "`asterctl controller add ID=HOST:PORT --token` issues another one for a controller, and \
                      `asterctl pki renew NAME --token` for a person; \
                      if no admin has joined, run `asterismd init` again, which names the files to delete";

pub async fn serve(consensus: &Consensus, mut stream: impl AsyncRead + AsyncWrite + Unpin) -> io::Result<()> {
    let mut request = [0; 2 * token::BYTES];
    stream.read_exact(&mut request).await?;
    let (proof, attempt) = request.split_at(token::BYTES);
    let answer = answer(consensus, &token::id_of(proof), &token::id_of(attempt)).await;
    stream.write_all(&serde_json::to_vec(&answer)?).await?;
    stream.shutdown().await
}

/// Only a valid token causes a write to the log.
async fn answer(consensus: &Consensus, id: &str, attempt: &str) -> Answer {
    let leadership = consensus.replica.watch_leadership().borrow().clone();
    // A leader that has claimed its epoch has applied all earlier entries.
    if !leadership.is_leader || consensus.state().epoch_holder() != Some(consensus.node) {
        return Answer::NotLeader(leadership.leader.map(|leader| leader.address));
    }
    let now = consensus.clock.wall();
    if consensus.state().token(id, now).is_some_and(|token| token.used_by.is_none()) {
        let operation = Operation::UseToken { id: id.into(), attempt: attempt.into(), now };
        if consensus.propose(operation).await.is_err() {
            return Answer::NotLeader(None);
        }
    }
    match consensus.state().token(id, now) {
        Some(token) if token.used_by.as_deref() == Some(attempt) => Answer::Payload(token.secret.clone()),
        Some(_) | None => {
            Answer::Refused(format!("the token was used, was replaced or has expired; {REMEDY}"))
        }
    }
}
