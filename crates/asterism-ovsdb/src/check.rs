//! Checks that a host would accept a new session. Reads no row, and leaves no line in the host's log.

use asterism_model::OvsdbEndpoint;
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::{
    ConnectError, DialerError, SessionConfig,
    codec::Codec,
    connection::Dialer,
    message::{Message, RpcError, encode_request},
    rpc::RpcEnd,
    schema::DATABASE,
};

/// Why a new session would fail.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    Config(#[from] DialerError),
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Ended(#[from] RpcEnd),
    #[error("get_schema was refused")]
    Refused(#[source] RpcError),
}

/// Connects, and asks for the schema. A handshake would not be enough: with TLS 1.3, a host refuses our
/// certificate after it. The schema also needs packets of full size. The caller sets the deadline.
pub async fn check(endpoint: OvsdbEndpoint, config: &SessionConfig) -> Result<(), CheckError> {
    let mut stream =
        Dialer::dial_once::<CheckError>(endpoint, config.tls.as_ref(), config.connect_deadline).await?;
    stream.write_all(&encode_request(1, "get_schema", &json!([DATABASE]))).await.map_err(RpcEnd::Broken)?;
    let (mut codec, mut chunk) = (Codec::new(config.limits), vec![0; 16 << 10]);
    let result = loop {
        let Some(json) = codec.next_message().map_err(RpcEnd::Garbled)? else {
            match stream.read(&mut chunk).await.map_err(RpcEnd::Broken)? {
                0 => return Err(RpcEnd::Closed.into()),
                length => codec.feed(&chunk[..length]),
            }
            continue;
        };
        if let Message::Reply { result, .. } = Message::try_from(json).map_err(RpcEnd::Meaningless)? {
            break result;
        }
    };
    // Dropping the stream resets it, and the server logs a reset unless it has closed its end before.
    let linger = config.connect_deadline;
    tokio::spawn(tokio::time::timeout(linger, async move {
        stream.shutdown().await?;
        stream.read(&mut chunk).await
    }));
    result.map(drop).map_err(CheckError::Refused)
}
