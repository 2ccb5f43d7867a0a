//! A TCP listener for a node's port: plaintext HTTP/1.1, or HTTP/2 over TLS with the node's certificate.

use std::sync::Arc;

use chain_runtime::contract::operate::{Http, Response, Tls};
use fabric_rehearsal::ledger::TlsMaterial;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{AbortHandle, JoinSet};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

use super::front::{Reply, Shared};

/// A listener for a pod's port. Dropping it closes the listener and all its connections.
pub struct Listening {
    /// The port number in the pod.
    pub number: u16,
    /// The local port number.
    pub here: u16,
    task: AbortHandle,
}

impl Drop for Listening {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// The node and TLS settings behind a listener.
struct Port {
    shared: Arc<Shared>,
    node: String,
    name: &'static str,
    /// The root certificates that clients should trust.
    roots: Vec<u8>,
    tls: Option<TlsAcceptor>,
}

fn acceptor(door: &TlsMaterial) -> TlsAcceptor {
    let chain = CertificateDer::pem_slice_iter(door.certificate.as_bytes());
    let chain = chain.collect::<Result<Vec<_>, _>>().unwrap();
    let key = PrivateKeyDer::from_pem_slice(door.key.as_bytes()).unwrap();
    #[expect(deprecated, reason = "kube uses this provider too")]
    let mut config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain, key)
        .unwrap();
    config.alpn_protocols = vec![b"h2".to_vec()];
    TlsAcceptor::from(Arc::new(config))
}

/// Starts a listener for a node's port, given as its name and its number in the pod.
pub async fn listen(
    shared: &Arc<Shared>,
    node: &str,
    (name, number): (&'static str, u16),
    door: Option<&TlsMaterial>,
) -> Listening {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let here = listener.local_addr().unwrap().port();
    let port = Arc::new(Port {
        shared: Arc::clone(shared),
        node: node.to_owned(),
        name,
        roots: door.map_or_else(Vec::new, |tls| tls.root.clone().into_bytes()),
        tls: door.map(acceptor),
    });
    let task = tokio::spawn(async move {
        let mut open = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            let port = Arc::clone(&port);
            // Ignore errors from clients that disconnect in the middle of a request.
            open.spawn(async move { port.serve(stream).await.unwrap_or_default() });
            while open.try_join_next().is_some() {}
        }
    });
    Listening {
        number,
        here,
        task: task.abort_handle(),
    }
}

/// Listens as a chaincode server without TLS, which answers every call with `UNIMPLEMENTED`.
pub async fn listen_as_chaincode() -> Listening {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let here = listener.local_addr().unwrap().port();
    let task = tokio::spawn(async move {
        let mut open = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            open.spawn(async move {
                let mut connection = h2::server::handshake(stream).await?;
                while let Some(call) = connection.accept().await {
                    let response = http::Response::builder().header("grpc-status", "12");
                    call?.1.send_response(response.body(()).unwrap(), true)?;
                }
                Ok::<_, h2::Error>(())
            });
        }
    });
    Listening {
        number: 9999,
        here,
        task: task.abort_handle(),
    }
}

impl Port {
    async fn serve(&self, stream: TcpStream) -> std::io::Result<()> {
        match &self.tls {
            None => self.http1(stream).await,
            Some(acceptor) => {
                let stream = acceptor.accept(stream).await?;
                let (_, session) = stream.get_ref();
                let name = session.server_name().unwrap_or_default().to_owned();
                let served = self.http2(stream, name).await;
                served.map_err(std::io::Error::other)
            }
        }
    }

    /// Serves one plaintext HTTP/1.1 request.
    async fn http1(&self, stream: TcpStream) -> std::io::Result<()> {
        let mut stream = BufReader::new(stream);
        let mut head = Vec::new();
        loop {
            let mut line = String::new();
            if stream.read_line(&mut line).await? == 0 {
                return Ok(());
            }
            if line == "\r\n" {
                break;
            }
            head.push(line.trim_end().to_owned());
        }
        let mut words = head
            .first()
            .map(String::as_str)
            .unwrap_or_default()
            .split(' ');
        let (method, path) = (
            words.next().unwrap_or_default(),
            words.next().unwrap_or_default(),
        );
        let headers = head.iter().skip(1).filter_map(|line| line.split_once(": "));
        let headers: Vec<_> = headers
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect();
        let length = headers
            .iter()
            .find(|(name, _)| name.eq_ignore_ascii_case("content-length"));
        let length = length.map_or(0, |(_, value)| value.parse().unwrap());
        let mut body = vec![0; length];
        stream.read_exact(&mut body).await?;
        let http = Http {
            port: self.name.to_owned(),
            h2: false,
            tls: None,
            method: method.to_owned(),
            path: path.to_owned(),
            headers,
            body,
        };
        let response = match self.shared.answer(&self.node, self.name, &http) {
            Reply::Answer(response) => response,
            Reply::Lost => return Ok(()),
            Reply::Silence => std::future::pending().await,
        };
        let mut lines = vec![
            format!("HTTP/1.1 {} -", response.code),
            "connection: close".to_owned(),
        ];
        // A 204 response has no body, and must not have a Content-Length header.
        if response.code != 204 {
            lines.push(format!("content-length: {}", response.body.len()));
        }
        let headers = pairs(&response, "headers").into_iter();
        lines.extend(headers.map(|(name, value)| format!("{name}: {value}")));
        let text = format!("{}\r\n\r\n", lines.join("\r\n"));
        let bytes = [text.into_bytes(), response.body].concat();
        stream.get_mut().write_all(&bytes).await?;
        stream.get_mut().shutdown().await
    }

    /// Serves the requests of one connection concurrently, until the connection closes or an injected failure drops it.
    async fn http2(
        &self,
        stream: tokio_rustls::server::TlsStream<TcpStream>,
        server_name: String,
    ) -> Result<(), h2::Error> {
        let mut connection = h2::server::handshake(stream).await?;
        let (lose, mut to_lose) = mpsc::channel::<()>(1);
        let mut open = JoinSet::new();
        loop {
            let next = tokio::select! {
                next = connection.accept() => next,
                Some(()) = to_lose.recv() => return Ok(()),
            };
            let Some(request) = next else { return Ok(()) };
            let (request, mut send) = request?;
            let (head, mut stream) = request.into_parts();
            let shared = Arc::clone(&self.shared);
            let (node, name, lose) = (self.node.clone(), self.name, lose.clone());
            let headers = head.headers.iter();
            let headers = headers.map(|(name, value)| {
                let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
                (name.as_str().to_owned(), value)
            });
            let mut http = Http {
                port: name.to_owned(),
                h2: true,
                tls: Some(Tls {
                    server_name: server_name.clone(),
                    roots: self.roots.clone(),
                    identity: None,
                }),
                method: head.method.to_string(),
                path: head.uri.path().to_owned(),
                headers: headers.collect(),
                body: Vec::new(),
            };
            open.spawn(async move {
                while let Some(Ok(part)) = stream.data().await {
                    let _ = stream.flow_control().release_capacity(part.len());
                    http.body.extend_from_slice(&part);
                }
                match shared.answer(&node, name, &http) {
                    Reply::Answer(response) => {
                        // Ignore the error if the client has disconnected.
                        let _ = tell(&mut send, &response);
                    }
                    Reply::Lost => {
                        let _ = lose.send(()).await;
                    }
                    Reply::Silence => std::future::pending().await,
                }
            });
        }
    }
}

fn tell(
    send: &mut h2::server::SendResponse<bytes::Bytes>,
    response: &Response,
) -> Result<(), h2::Error> {
    let map = |what: &str| {
        let all = pairs(response, what).into_iter();
        let all = all.map(|(name, value)| {
            let name: http::HeaderName = name.parse().unwrap();
            (name, value.parse::<http::HeaderValue>().unwrap())
        });
        all.collect::<http::HeaderMap>()
    };
    let trailers = map("trailers");
    let mut head = http::Response::new(());
    *head.status_mut() = u16::try_from(response.code).unwrap().try_into().unwrap();
    *head.headers_mut() = map("headers");
    let alone = response.body.is_empty() && trailers.is_empty();
    let mut body = send.send_response(head, alone)?;
    if alone {
        return Ok(());
    }
    body.send_data(response.body.clone().into(), trailers.is_empty())?;
    if !trailers.is_empty() {
        body.send_trailers(trailers)?;
    }
    Ok(())
}

/// Returns the headers or trailers of a response.
fn pairs(response: &Response, what: &str) -> Vec<(String, String)> {
    let more: Value = serde_json::from_str(&response.more).unwrap();
    let all = more[what].as_array().cloned().unwrap_or_default();
    let word = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    all.iter()
        .map(|pair| (word(&pair[0]), word(&pair[1])))
        .collect()
}
