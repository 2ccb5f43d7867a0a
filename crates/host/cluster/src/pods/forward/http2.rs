//! An HTTP/2 client connection that concurrent requests can share.
//!
//! If one thread queues a request just as another thread drops the connection, hyper never answers that request
//! (<https://github.com/hyperium/hyper/issues/4122>). A closed port would then be reported as a timeout. To prevent this, queuing a request
//! and dropping the connection take the same lock.

use std::sync::Arc;

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::Mutex;

use super::ForwardError;

type Message = Request<Full<Bytes>>;

/// Sends requests over one connection, which ends when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Http2Sender(Arc<Mutex<http2::SendRequest<Full<Bytes>>>>);

impl Http2Sender {
    /// Starts HTTP/2 on a stream, with prior knowledge.
    pub async fn start<S>(stream: S) -> Result<Self, ForwardError>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let (sender, mut connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream))
            .await
            .map_err(ForwardError::Http)?;
        let sender = Arc::new(Mutex::new(sender));
        let weak_sender = Arc::downgrade(&sender);
        tokio::spawn(async move {
            // Ignore the result, because the requests report the errors of the connection.
            let _ = (&mut connection).await;
            if let Some(sender) = weak_sender.upgrade() {
                let _locked = sender.lock().await;
                drop(connection);
            }
        });
        Ok(Self(sender))
    }

    pub async fn is_closed(&self) -> bool {
        self.0.lock().await.is_closed()
    }

    /// Sends a request. The error contains the request if it was not sent.
    pub async fn send(
        &self,
        request: Message,
    ) -> Result<Response<Incoming>, TrySendError<Message>> {
        let response = self.0.lock().await.try_send_request(request);
        response.await
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_not_dropped_while_a_request_is_being_queued() {
        let (stream, server) = tokio::io::duplex(1024);
        let sender = Http2Sender::start(stream).await.unwrap();

        let mut locked = sender.0.lock().await;
        drop(server);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(!locked.is_closed());
        let response = locked.try_send_request(Message::default());
        drop(locked);

        assert!(response.await.unwrap_err().take_message().is_some());
        assert!(sender.is_closed().await);
    }
}
