//! An HTTP/2 client connection that concurrent requests can share.

use bytes::Bytes;
use http::{Request, Response};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::{TrySendError, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncWrite};

use super::ForwardError;

type Message = Request<Full<Bytes>>;

/// Sends requests over one connection, which ends when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Http2Sender(http2::SendRequest<Full<Bytes>>);

impl Http2Sender {
    /// Starts HTTP/2 on a stream, with prior knowledge.
    pub async fn start<S>(stream: S) -> Result<Self, ForwardError>
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let (sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream))
            .await
            .map_err(ForwardError::Http)?;
        // Ignore the result, because the requests report the errors of the connection.
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    pub fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// Sends a request. The error contains the request if it was not sent.
    pub async fn send(
        &self,
        request: Message,
    ) -> Result<Response<Incoming>, TrySendError<Message>> {
        self.0.clone().try_send_request(request).await
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_closed_connection_returns_the_request() {
        let (stream, server) = tokio::io::duplex(1024);
        let sender = Http2Sender::start(stream).await.unwrap();

        drop(server);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(
            sender
                .send(Message::default())
                .await
                .unwrap_err()
                .take_message()
                .is_some()
        );
        assert!(sender.is_closed());
    }
}
