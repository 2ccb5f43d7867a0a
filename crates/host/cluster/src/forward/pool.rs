//! A pool of HTTP/2 connections to pods. An operation asks the same services many times, and each new connection costs
//! a handshake with the API server, one with the kubelet and one with the service.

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
    /// The kubelet's message about the port, see [`ForwardStream::take_kubelet_error`].
    kubelet_error: Option<Shared<BoxFuture<'static, Option<String>>>>,
}

/// One connection. The first request that needs it opens it while the others wait.
type Slot = Arc<tokio::sync::Mutex<Option<PooledConnection>>>;

/// Connections into the pods of one cluster. A clone shares them; they end with the last clone.
#[derive(Clone, Default)]
pub struct ConnectionPool {
    slots: Arc<Mutex<HashMap<PoolKey, Slot>>>,
}

impl ConnectionPool {
    /// Sends a request to a port of a pod: over HTTP/2 on the connection of an earlier request, if that is still open.
    ///
    /// No request is sent twice: one is repeated on a new connection only if the old one had ended before it took the
    /// request.
    ///
    /// # Errors
    /// See [`ForwardError`].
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

    /// [`ConnectionPool::request`] with a function that opens a connection.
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
                            // The kept connection had ended in the meantime.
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

/// The connection of a slot, and whether it was open before.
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
        && !connection.sender.is_closed().await
    {
        return Ok((connection.clone(), true));
    }
    let connection = dial().await?;
    *kept = Some(connection.clone());
    Ok((connection, false))
}

/// Makes the next request open a new connection; requests under way keep theirs. If the lock is held, somebody is
/// opening a new one already.
fn discard(slot: &Slot) {
    if let Ok(mut kept) = slot.try_lock() {
        kept.take();
    }
}

/// Begins HTTP/2 over a stream; the connection ends with the last sender.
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

    /// What a server does with the requests of one connection.
    #[derive(Clone, Copy)]
    enum Server {
        Answers,
        /// Ends the connection after this many answers.
        EndsAfter(usize),
        /// Takes a request, and ends without an answer.
        Breaks,
    }

    /// A port behind which connection after connection is served; counts connections and requests.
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
                // The kept key is what is tried here, so the stream is plain whoever asks.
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
        assert!(all.iter().all(|it| it.as_ref().unwrap().body == b"ok"));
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
        // What was taken and not answered may have been done: the caller decides.
        let port = Port::new(&[Server::Breaks, Server::Answers]);
        assert_eq!(port.ask().await.unwrap_err().kind(), "broken");
        assert_eq!(port.counted(), (1, 1));
        port.ask().await.unwrap();
        assert_eq!(port.counted(), (2, 2));
    }
}
