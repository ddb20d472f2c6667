//! A client takes the end of a stream for a complete answer. A stream whose task fails or panics therefore
//! ends with an error.

use asterism_api::ApiError;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::Streamed;

/// How many messages may wait for a slow client, which only delays itself.
const QUEUE: usize = 64;

pub struct Sender<T>(mpsc::Sender<Result<T, Status>>);

impl<T> Sender<T> {
    pub async fn send(&self, message: T) {
        // The task is aborted if the client has disconnected.
        let _ = self.0.send(Ok(message)).await;
    }
}

/// Runs `produce` as a task until it ends, or the client disconnects.
pub fn spawn<T: Send + 'static, F>(produce: impl FnOnce(Sender<T>) -> F) -> Streamed<T>
where
    F: Future<Output = Result<(), ApiError>> + Send + 'static,
{
    let (sender, receiver) = mpsc::channel(QUEUE);
    let mut task = tokio::spawn(produce(Sender(sender.clone())));
    tokio::spawn(async move {
        let error = tokio::select! {
            () = sender.closed() => return task.abort(),
            ended = &mut task => match ended {
                Ok(Ok(())) => return,
                Ok(Err(error)) => error,
                Err(failed) => ApiError::Internal(failed.to_string()),
            },
        };
        let _ = sender.send(Err(error.into())).await;
    });
    Box::pin(ReceiverStream::new(receiver))
}

#[cfg(test)]
mod tests {
    use asterism_api::{Failure, Reason};
    use tokio_stream::StreamExt as _;

    use crate::base::busy::run_on_thread;

    #[tokio::test]
    async fn a_measurement_that_panics_ends_its_stream_with_an_internal_error() {
        let mut stream = super::spawn(|sender| async move {
            sender.send(1).await;
            run_on_thread::<()>(|| panic!("a bug")).await;
            Ok(())
        });
        assert_eq!(stream.next().await.unwrap().unwrap(), 1);
        let failure = Failure::from_status(&stream.next().await.unwrap().unwrap_err());
        assert!(failure.is(Reason::Internal) && failure.message.contains("a bug"), "{failure:?}");
    }
}
