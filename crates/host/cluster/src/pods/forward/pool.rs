//! A pool of HTTP/2 connections to pods. An operation calls the same services many times, and each new connection needs three
//! handshakes: with the API server, the kubelet and the service.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures::FutureExt;
use futures::future::{BoxFuture, Shared};
use tokio::io::{AsyncRead, AsyncWrite};

use super::http::{build_request, explain_error, read_response, request, with_timeout};
use super::http2::Http2Sender;
use super::tls;
use super::{ForwardError, ForwardStream, HttpRequest, HttpResponse, PodPort, TlsSettings};

/// Requests to the same port with the same TLS settings share a connection.
type PoolKey = (PodPort, Option<TlsSettings>);

/// An open connection.
#[derive(Clone)]
struct PooledConnection {
    sender: Http2Sender,
    /// The kubelet's error message. See [`ForwardStream::take_kubelet_error`].
    kubelet_error: Option<Shared<BoxFuture<'static, Option<String>>>>,
}

/// Holds one connection. The first request opens the connection while other requests wait.
type Slot = Arc<tokio::sync::Mutex<Option<PooledConnection>>>;

/// A pool of connections to the pods of one cluster. Clones share the connections, which close when the last clone is dropped.
#[derive(Clone, Default)]
pub struct ConnectionPool {
    slots: Arc<Mutex<HashMap<PoolKey, Slot>>>,
}

impl ConnectionPool {
    /// Sends a request to a pod port. An HTTP/2 request reuses an open connection if possible.
    ///
    /// A request is never sent twice. It is retried on a new connection only if the old connection closed before accepting it.
    pub async fn request(
        &self,
        client: &kube::Client,
        to: &PodPort,
        wanted: &HttpRequest,
    ) -> Result<HttpResponse, ForwardError> {
        if !wanted.h2 {
            return request(client, to, wanted).await;
        }
        let dial = || async {
            let mut stream = ForwardStream::open(client, to).await?;
            let kubelet_error = stream.take_kubelet_error().map(FutureExt::shared);
            match handshake(stream, wanted.tls.as_ref()).await {
                Ok(sender) => Ok(PooledConnection {
                    sender,
                    kubelet_error,
                }),
                Err(error) => Err(explain_error(error, to, kubelet_error).await),
            }
        };
        self.request_with(to, wanted, dial).await
    }

    /// Like [`ConnectionPool::request`], but opens connections with `dial`.
    async fn request_with<D, F>(
        &self,
        to: &PodPort,
        wanted: &HttpRequest,
        dial: D,
    ) -> Result<HttpResponse, ForwardError>
    where
        D: Fn() -> F,
        F: Future<Output = Result<PooledConnection, ForwardError>>,
    {
        let key = (to.clone(), wanted.tls.clone());
        let slot = {
            let mut slots = self.slots.lock().unwrap_or_else(PoisonError::into_inner);
            Arc::clone(slots.entry(key).or_default())
        };
        let exchange = async {
            loop {
                let (connection, was_open) = open_or_reuse(&slot, &dial).await?;
                let sent = connection.sender.send(build_request(wanted)?).await;
                let answer = match sent {
                    Ok(response) => read_response(response).await,
                    Err(mut refused) => {
                        if was_open && refused.take_message().is_some() {
                            // The pooled connection has closed since its last use.
                            discard(&slot);
                            continue;
                        }
                        Err(ForwardError::Http(refused.into_error()))
                    }
                };
                return match answer {
                    Ok(response) => Ok(response),
                    Err(error) => Err(explain_error(error, to, connection.kubelet_error).await),
                };
            }
        };
        let answer = with_timeout(wanted.timeout, Box::pin(exchange)).await;
        if answer.is_err() {
            discard(&slot);
        }
        answer
    }
}

/// Returns the slot's connection, opening it if necessary, and whether it was reused.
async fn open_or_reuse<D, F>(
    slot: &Slot,
    dial: &D,
) -> Result<(PooledConnection, bool), ForwardError>
where
    D: Fn() -> F,
    F: Future<Output = Result<PooledConnection, ForwardError>>,
{
    let mut kept = slot.lock().await;
    if let Some(connection) = kept.as_ref()
        && !connection.sender.is_closed()
    {
        return Ok((connection.clone(), true));
    }
    let connection = dial().await?;
    *kept = Some(connection.clone());
    Ok((connection, false))
}

/// Makes the next request open a new connection. Requests in flight keep the old connection. If the lock is held, another task is
/// already reconnecting.
fn discard(slot: &Slot) {
    if let Ok(mut kept) = slot.try_lock() {
        kept.take();
    }
}

/// Performs the HTTP/2 handshake on a stream. The connection closes when the last sender is dropped.
async fn handshake<S>(
    stream: S,
    settings: Option<&TlsSettings>,
) -> Result<Http2Sender, ForwardError>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    match settings {
        Some(settings) => Http2Sender::start(tls::connect(stream, settings, true).await?).await,
        None => Http2Sender::start(stream).await,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::time::Duration;

    use bytes::Bytes;
    use tokio::io::DuplexStream;

    use super::*;

    /// How the test server handles the requests of one connection.
    #[derive(Clone, Copy)]
    enum Server {
        Answers,
        /// Closes the connection after this many responses.
        EndsAfter(usize),
        /// Accepts a request and closes the connection without responding.
        Breaks,
    }

    /// A fake port that serves each connection with the next entry of `servers`, and counts connections and requests.
    struct Port {
        kept: ConnectionPool,
        servers: Vec<Server>,
        dials: AtomicUsize,
        asked: Arc<AtomicUsize>,
    }

    async fn serve(stream: DuplexStream, server: Server, asked: Arc<AtomicUsize>) {
        let mut connection = h2::server::handshake(stream).await.unwrap();
        let mut answers = 0;
        while let Some(Ok((_, mut respond))) = connection.accept().await {
            asked.fetch_add(1, Ordering::SeqCst);
            if matches!(server, Server::Breaks) {
                return;
            }
            let mut body = respond
                .send_response(http::Response::new(()), false)
                .unwrap();
            body.send_data(Bytes::from_static(b"ok"), true).unwrap();
            answers += 1;
            if matches!(server, Server::EndsAfter(most) if most == answers) {
                connection.graceful_shutdown();
            }
        }
    }

    impl Port {
        fn new(servers: &[Server]) -> Self {
            Self {
                kept: ConnectionPool::default(),
                servers: servers.to_vec(),
                dials: AtomicUsize::new(0),
                asked: Arc::default(),
            }
        }

        async fn ask_as(&self, server_name: Option<&str>) -> Result<HttpResponse, ForwardError> {
            let to = PodPort {
                namespace: "n".into(),
                pod: "p".into(),
                port: 1,
            };
            let wanted = HttpRequest {
                h2: true,
                tls: server_name.map(|name| TlsSettings {
                    server_name: name.to_owned(),
                    roots: Vec::new(),
                    identity: None,
                }),
                method: "POST".into(),
                path: "/".into(),
                headers: Vec::new(),
                body: b"x".to_vec(),
                timeout: Duration::from_secs(5),
            };
            let dial = || async {
                let number = self.dials.fetch_add(1, Ordering::SeqCst);
                let (ours, theirs) = tokio::io::duplex(64 * 1024);
                let server = *self.servers.get(number).unwrap();
                tokio::spawn(serve(theirs, server, Arc::clone(&self.asked)));
                // The fake stream is always unencrypted. These tests use the TLS settings only to check which requests share a connection.
                let sender = handshake(ours, None).await?;
                let said: BoxFuture<'static, Option<String>> = Box::pin(async { None });
                let kubelet_error = Some(said.shared());
                Ok(PooledConnection {
                    sender,
                    kubelet_error,
                })
            };
            self.kept.request_with(&to, &wanted, dial).await
        }

        async fn ask(&self) -> Result<HttpResponse, ForwardError> {
            self.ask_as(None).await
        }

        fn counted(&self) -> (usize, usize) {
            (
                self.dials.load(Ordering::SeqCst),
                self.asked.load(Ordering::SeqCst),
            )
        }
    }

    #[tokio::test]
    async fn requests_share_a_connection_also_at_once() {
        let port = Port::new(&[Server::Answers]);
        let all = futures::future::join_all((0..5).map(|_| port.ask())).await;
        assert!(
            all.iter()
                .all(|response| response.as_ref().unwrap().body == b"ok")
        );
        port.ask().await.unwrap();
        assert_eq!(port.counted(), (1, 6));
    }

    #[tokio::test]
    async fn who_speaks_otherwise_has_a_connection_of_its_own() {
        let port = Port::new(&[Server::Answers; 3]);
        for name in [None, Some("a"), Some("b"), Some("a"), None] {
            port.ask_as(name).await.unwrap();
        }
        assert_eq!(port.counted(), (3, 5));
    }

    #[tokio::test]
    async fn a_connection_that_ended_is_made_anew_and_nothing_is_sent_twice() {
        let port = Port::new(&[Server::EndsAfter(1), Server::EndsAfter(1), Server::Answers]);
        for asked in 1..=3 {
            port.ask().await.unwrap();
            assert_eq!(port.counted(), (asked, asked));
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        // The pool must not retry a request that the server accepted but did not answer. The request may have taken effect, so the caller
        // decides whether to retry.
        let port = Port::new(&[Server::Breaks, Server::Answers]);
        assert_eq!(port.ask().await.unwrap_err().kind(), "broken");
        assert_eq!(port.counted(), (1, 1));
        port.ask().await.unwrap();
        assert_eq!(port.counted(), (2, 2));
    }
}
