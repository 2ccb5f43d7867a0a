//! Requests to servers that have plugins, on the HTTP stack that talks to API servers: TLS with the roots of this machine, and
//! through the proxy that the environment names.
//!
//! Plain HTTP is for this machine, unless the user says otherwise, and no redirect leads from HTTPS to it. No answer is read
//! further than the caller allows.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, LOCATION, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper_rustls::{ConfigBuilderExt as _, DefaultServerNameResolver, HttpsConnector};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use tokio::time::timeout;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use tower::service_fn;
use url::{Host, Url};

use super::error::{BoxError, RegistryError};
use crate::certificate_error;
use crate::proxy::{self, Connector, Proxy, Socket};

/// How long a server may be silent.
const PATIENCE: Duration = Duration::from_secs(30);
/// Bytes a second that a line takes at least when something large is sent.
const SLOWEST: u64 = 50_000;
/// Most redirects of one request.
const MAX_REDIRECTS: usize = 5;
/// The variables that name a proxy for HTTPS, by precedence. Plain HTTP never uses a proxy.
const PROXY_VARIABLES: [&str; 4] = ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"];

/// A client for all requests of a command.
pub struct HttpClient {
    client: Client<HttpsConnector<Connector>, Full<Bytes>>,
    /// Whether other machines may be spoken to without TLS.
    plain_http: bool,
}

impl std::fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HttpClient")
    }
}

impl HttpClient {
    /// A client. With `plain_http` it speaks plain HTTP to other machines, too, where an address says so.
    ///
    /// # Errors
    /// TLS cannot be set up.
    pub fn new(plain_http: bool) -> Result<Self, RegistryError> {
        let tls = tls()?;
        let names = Arc::new(DefaultServerNameResolver::default());
        let https = HttpsConnector::new(connector(&tls), tls, false, names);
        Ok(Self {
            client: Client::builder(TokioExecutor::new()).build(https),
            plain_http,
        })
    }

    /// Whether a registry is spoken to without TLS: where the user says so, and on this machine, unless it wants TLS there.
    pub async fn is_plain(&self, registry: &str) -> bool {
        if self.plain_http {
            return true;
        }
        let url = Url::parse(&format!("http://{registry}/v2/"));
        let Some(url) = url.ok().filter(is_loopback) else {
            return false;
        };
        // A server that wants TLS answers with 400, or with an alert that is no HTTP.
        let headers = HeaderMap::new();
        let asked = self.send(Method::GET, &url, &headers, Bytes::new());
        match asked.await {
            Ok(answer) => answer.status() != StatusCode::BAD_REQUEST,
            Err(RegistryError::Unreachable { source, .. }) => source
                .downcast_ref::<hyper_util::client::legacy::Error>()
                .is_none_or(hyper_util::client::legacy::Error::is_connect),
            Err(_) => true,
        }
    }

    /// Sends one request, and waits for the head of its answer.
    ///
    /// # Errors
    /// The address is not allowed, or nobody answers there.
    pub async fn send(
        &self,
        method: Method,
        url: &Url,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<Response<Incoming>, RegistryError> {
        let is_wanted = self.plain_http && url.scheme() == "http";
        if !(is_allowed(url) || is_wanted) {
            return Err(RegistryError::PlainHttp { url: url.clone() });
        }
        let host = host(url);
        let unreachable = |source: BoxError| RegistryError::Unreachable {
            host: host.clone(),
            source,
        };
        let patience = PATIENCE + Duration::from_secs(body.len() as u64 / SLOWEST);
        let mut request = Request::new(Full::new(body));
        *request.method_mut() = method;
        *request.uri_mut() = Uri::try_from(url.as_str()).map_err(|it| unreachable(it.into()))?;
        *request.headers_mut() = headers.clone();
        let program = concat!("kubectl-chain/", env!("CARGO_PKG_VERSION"));
        request
            .headers_mut()
            .insert(USER_AGENT, HeaderValue::from_static(program));
        match timeout(patience, self.client.request(request)).await {
            Ok(answer) => answer.map_err(|error| {
                match std::error::Error::source(&error).and_then(certificate_error::describe) {
                    Some(text) => unreachable(text.into()),
                    None => unreachable(error.into()),
                }
            }),
            Err(_) => Err(RegistryError::Silent { host }),
        }
    }

    /// Asks for something, and follows redirects. What proves who the user is goes to the first server alone.
    ///
    /// # Errors
    /// As [`send`](Self::send); or the redirects do not end, or lead to plain HTTP.
    pub async fn get(
        &self,
        url: &Url,
        headers: &HeaderMap,
    ) -> Result<Response<Incoming>, RegistryError> {
        let (mut url, mut headers) = (url.clone(), headers.clone());
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send(Method::GET, &url, &headers, Bytes::new()).await?;
            let Some(next) = redirect(&url, &response) else {
                return Ok(response);
            };
            if url.scheme() == "https" && next.scheme() != "https" {
                return Err(RegistryError::PlainHttp { url: next });
            }
            if next.origin() != url.origin() {
                headers.remove(AUTHORIZATION);
            }
            url = next;
        }
        Err(RegistryError::Content {
            what: host(&url),
            why: "too many redirects".to_owned(),
        })
    }
}

/// Host and port of a URL.
pub fn host(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    match url.port() {
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    }
}

/// Whether a URL may be asked without more ado: it speaks TLS, or is of this machine.
pub fn is_allowed(url: &Url) -> bool {
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url))
}

/// Whether a URL leads to this machine.
fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        Some(Host::Domain(name)) => name == "localhost",
        None => false,
    }
}

fn redirect(url: &Url, response: &Response<Incoming>) -> Option<Url> {
    if !response.status().is_redirection() {
        return None;
    }
    let location = response.headers().get(LOCATION)?.to_str().ok()?;
    url.join(location).ok()
}

/// Reads an answer to its end; `what` names it in messages.
///
/// # Errors
/// It has more than `most` bytes, or breaks off.
pub async fn read(
    response: Response<Incoming>,
    what: &str,
    most: u64,
) -> Result<Vec<u8>, RegistryError> {
    let too_large = || RegistryError::TooLarge {
        what: what.to_owned(),
        most,
    };
    let length = response.headers().get(CONTENT_LENGTH);
    let length = length.and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
    if length.is_some_and(|length| length > most) {
        return Err(too_large());
    }
    let mut body = response.into_body();
    let mut bytes = Vec::new();
    loop {
        let frame = match timeout(PATIENCE, body.frame()).await {
            Ok(None) => return Ok(bytes),
            Ok(Some(Ok(frame))) => frame,
            Ok(Some(Err(_))) | Err(_) => {
                return Err(RegistryError::BrokeOff {
                    what: what.to_owned(),
                    got: bytes.len(),
                });
            }
        };
        if let Some(data) = frame.data_ref() {
            bytes.extend_from_slice(data);
        }
        if bytes.len() as u64 > most {
            return Err(too_large());
        }
    }
}

fn tls() -> Result<ClientConfig, RegistryError> {
    let builder = || {
        ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|fault| RegistryError::Tls(fault.to_string()))
    };
    let config = match builder()?.with_native_roots() {
        Ok(builder) => builder,
        // A machine without roots can still use what speaks plain HTTP.
        Err(_) => builder()?.with_root_certificates(RootCertStore::empty()),
    };
    let mut config = config.with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

/// Connects to a server, through a proxy if the environment names one for it.
fn connector(tls: &ClientConfig) -> Connector {
    let mut direct = HttpConnector::new();
    direct.enforce_http(false);
    direct.set_nodelay(true);
    direct.set_connect_timeout(Some(PATIENCE));
    let tls = tls.clone();
    Connector::new(service_fn(move |server: Uri| {
        connect(server, direct.clone(), tls.clone())
    }))
}

async fn connect(
    server: Uri,
    direct: HttpConnector,
    tls: ClientConfig,
) -> Result<Socket, BoxError> {
    let proxy = if server.scheme_str() == Some("https") {
        Proxy::from_env(&PROXY_VARIABLES, &server)?
    } else {
        None
    };
    let names = Arc::new(DefaultServerNameResolver::default());
    proxy::connect(server, proxy, direct, tls, names).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_this_machine_is_spoken_to_without_tls() {
        let client = HttpClient::new(false).unwrap();
        for near in ["127.0.0.1:1", "localhost:1", "[::1]:1"] {
            assert!(client.is_plain(near).await, "{near}");
        }
        for far in ["registry.example", "10.0.0.1:5000", "localhost.example"] {
            assert!(!client.is_plain(far).await, "{far}");
        }
    }

    #[tokio::test]
    async fn plain_http_to_another_machine_is_refused_before_anything_is_sent() {
        let client = HttpClient::new(false).unwrap();
        let url = Url::parse("http://plugins.example/a.wasm").unwrap();
        let fault = client.get(&url, &HeaderMap::new()).await.unwrap_err();
        assert!(matches!(fault, RegistryError::PlainHttp { .. }), "{fault}");
    }
}
