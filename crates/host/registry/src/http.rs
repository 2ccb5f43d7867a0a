//! The HTTP client for plugin downloads and registries: `reqwest` with the system's root certificates and kubectl's proxy rules.
//!
//! Plain HTTP is allowed only for loopback addresses, unless the user passes `--plain-http`. Every response body has a size limit.
//!
//! This module follows redirects itself. A `reqwest` redirect policy cannot see the method, so it would also forward a request
//! body that contains a refresh token.

use std::collections::HashMap;
use std::error::Error;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_LENGTH, LOCATION, RETRY_AFTER};
use http::{HeaderMap, Method, StatusCode, Uri};
use hyper_rustls::ConfigBuilderExt as _;
use jiff::Timestamp;
use jiff::fmt::rfc2822::DateTimeParser;
use reqwest::redirect::Policy;
use reqwest::{Client, Request, Response};
use tokio::time::{sleep, timeout};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};
use url::{Host, Url};

use super::error::{BoxError, RegistryError, server_message};
use chain_process::certificate_error;
use chain_process::proxy::{Proxy, ProxyError};

/// How long to wait for the response headers, and for each chunk of the body.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The slowest supported upload, in bytes per second. A request body extends the timeout at this rate.
const MIN_UPLOAD_RATE: u64 = 50_000;
/// The maximum number of redirects for one request.
const MAX_REDIRECTS: usize = 5;
/// The delays, in seconds, before each retry of a 429 response that has no `Retry-After` header.
const RETRY_DELAYS: [u64; 4] = [1, 2, 4, 8];
/// A request fails immediately if `Retry-After` is longer than this.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);
/// The size limit for a token or an error response.
pub(super) const MAX_MESSAGE_BYTES: u64 = 64 << 10;
/// The variables that name a proxy for HTTPS, by precedence. Plain HTTP never uses a proxy.
const PROXY_VARIABLES: [&str; 4] = ["HTTPS_PROXY", "https_proxy", "ALL_PROXY", "all_proxy"];

/// The HTTP client for all requests of a command.
pub struct HttpClient {
    tls: ClientConfig,
    /// One connection pool for each proxy URL. The key `None` is for direct connections.
    pools: Mutex<HashMap<Option<Url>, Client>>,
    /// Whether plain HTTP is allowed for remote hosts.
    plain_http: bool,
}

impl std::fmt::Debug for HttpClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HttpClient")
    }
}

impl HttpClient {
    /// Creates a client. `plain_http` allows plain HTTP for remote hosts. Fails if TLS cannot be initialized.
    pub fn new(plain_http: bool) -> Result<Self, RegistryError> {
        Ok(Self {
            tls: tls_config()?,
            pools: Mutex::default(),
            plain_http,
        })
    }

    /// Returns whether to use plain HTTP for a registry. This is true if the user passed `--plain-http`, or if the registry is on a
    /// loopback address and has no TLS.
    pub(super) async fn is_plain(&self, registry: &str) -> bool {
        if self.plain_http {
            return true;
        }
        let url = Url::parse(&format!("http://{registry}/v2/"));
        let Some(url) = url.ok().filter(is_loopback) else {
            return false;
        };
        // Send a plain HTTP request. A TLS server responds with 400, or with a TLS alert, which is invalid HTTP.
        let (headers, body) = (HeaderMap::new(), Bytes::new());
        match self.send_once(&Method::GET, &url, &headers, &body).await {
            Ok(response) => response.status() != StatusCode::BAD_REQUEST,
            Err(RegistryError::Unreachable { source, .. }) => is_connect_error(&source),
            Err(_) => true,
        }
    }

    /// Sends a GET request and follows redirects. The `Authorization` header is dropped when the origin changes.
    ///
    /// Fails if the URL is not allowed, or if the server is unreachable or keeps responding with 429. Also fails on too many redirects,
    /// and on a redirect from HTTPS to plain HTTP.
    pub async fn get(&self, url: &Url, headers: &HeaderMap) -> Result<Response, RegistryError> {
        let (mut url, mut headers) = (url.clone(), headers.clone());
        for _ in 0..=MAX_REDIRECTS {
            let response = self.send(Method::GET, &url, &headers, Bytes::new()).await?;
            let Some(next) = redirect_target(&url, response.status(), response.headers())? else {
                return Ok(response);
            };
            if next.origin() != url.origin() {
                headers.remove(AUTHORIZATION);
            }
            url = next;
        }
        Err(RegistryError::Content {
            what: host(&url),
            why: "too many redirects".into(),
        })
    }

    /// Sends a request without following redirects, and retries it if the server responds with 429.
    pub(super) async fn send(
        &self,
        method: Method,
        url: &Url,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<Response, RegistryError> {
        let mut default_delays = RETRY_DELAYS.into_iter().map(Duration::from_secs);
        loop {
            let response = self.send_once(&method, url, headers, &body).await?;
            if response.status() != StatusCode::TOO_MANY_REQUESTS {
                return Ok(response);
            }
            let requested = retry_after(response.headers(), Timestamp::now());
            let delay = default_delays.next();
            let delay = delay.map(|default| requested.unwrap_or(default));
            let Some(delay) = delay.filter(|delay| *delay <= MAX_RETRY_DELAY) else {
                return Err(RegistryError::RateLimited {
                    host: host(url),
                    message: error_message(response).await,
                    retry_after: requested.filter(|delay| *delay > MAX_RETRY_DELAY),
                });
            };
            sleep(delay).await;
        }
    }

    /// Sends one request, waits for the response headers, and logs the result.
    async fn send_once(
        &self,
        method: &Method,
        url: &Url,
        headers: &HeaderMap,
        body: &Bytes,
    ) -> Result<Response, RegistryError> {
        if !(is_allowed(url) || (self.plain_http && url.scheme() == "http")) {
            return Err(RegistryError::PlainHttp { url: url.clone() });
        }
        let request = || {
            let mut request = Request::new(method.clone(), url.clone());
            *request.headers_mut() = headers.clone();
            if ![Method::GET, Method::HEAD].contains(method) {
                // Set `Content-Length` explicitly. `hyper` omits it for an empty body, and Google's registry then responds with 411.
                let length = body.len().into();
                request.headers_mut().insert(CONTENT_LENGTH, length);
                *request.body_mut() = Some(body.clone().into());
            }
            request
        };
        let limit = TIMEOUT + Duration::from_secs(body.len() as u64 / MIN_UPLOAD_RATE);
        let started = Instant::now();
        let result = timeout(limit, self.execute(url, request)).await;
        let outcome = match &result {
            Ok(Ok(response)) => response.status().to_string(),
            Ok(Err(_)) => "failed".to_owned(),
            Err(_) => "timed out".to_owned(),
        };
        let (logged, elapsed) = (without_secrets(url), started.elapsed().as_millis());
        tracing::debug!(target: "registry", "{method} {logged} {outcome} in {elapsed} ms");
        let host = host(url);
        match result {
            Ok(result) => result.map_err(|source| RegistryError::Unreachable { host, source }),
            Err(_) => Err(RegistryError::Silent { host }),
        }
    }

    /// Executes a request, through a proxy if the environment names one for `url`.
    async fn execute(
        &self,
        url: &Url,
        request: impl Fn() -> Request,
    ) -> Result<Response, BoxError> {
        let proxy = match url.scheme() {
            "https" => Proxy::from_env(&PROXY_VARIABLES, &Uri::try_from(url.as_str())?)?,
            _ => None,
        };
        let Some(proxy) = proxy else {
            return self.execute_via(None, request()).await;
        };
        let mut result = self.execute_via(Some(proxy.url()?), request()).await;
        if result.as_ref().is_err_and(is_connect_error)
            && let Some(anonymous) = proxy.anonymous_socks_url()
        {
            let retried = self.execute_via(Some(anonymous), request()).await;
            if !retried.as_ref().is_err_and(is_connect_error) {
                result = retried;
            }
        }
        result.map_err(|source| {
            let proxy = proxy.to_string();
            ProxyError::Connect { proxy, source }.into()
        })
    }

    async fn execute_via(
        &self,
        proxy: Option<Url>,
        request: Request,
    ) -> Result<Response, BoxError> {
        let client = self.pool(proxy).map_err(readable)?;
        client.execute(request).await.map_err(readable)
    }

    /// Returns the connection pool for a proxy, and creates the pool on first use.
    fn pool(&self, proxy: Option<Url>) -> reqwest::Result<Client> {
        let mut pools = self.pools.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = pools.get(&proxy) {
            return Ok(client.clone());
        }
        let builder = Client::builder()
            .tls_backend_preconfigured(self.tls.clone())
            .user_agent(concat!("kubectl-chain/", env!("CARGO_PKG_VERSION")))
            .redirect(Policy::none())
            .connect_timeout(TIMEOUT);
        let builder = match &proxy {
            Some(url) => builder.proxy(reqwest::Proxy::all(url.clone())?),
            None => builder.no_proxy(),
        };
        let client = builder.build()?;
        pools.insert(proxy, client.clone());
        Ok(client)
    }
}

/// Removes the URL, whose query may contain a token, and rewords certificate errors.
fn readable(error: reqwest::Error) -> BoxError {
    let certificate = std::iter::successors(error.source(), |&cause| cause.source())
        .find_map(certificate_error::describe);
    match certificate {
        Some(message) => message.into(),
        None => error.without_url().into(),
    }
}

fn is_connect_error(error: &BoxError) -> bool {
    error.downcast_ref().is_some_and(reqwest::Error::is_connect)
}

/// Returns the host and port of a URL.
pub(super) fn host(url: &Url) -> String {
    let host = url.host_str().unwrap_or_default();
    match url.port() {
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    }
}

/// Returns a URL without its user, password, query and fragment.
fn without_secrets(url: &Url) -> String {
    format!("{}://{}{}", url.scheme(), host(url), url.path())
}

/// Returns whether a URL is allowed without `--plain-http`.
pub(super) fn is_allowed(url: &Url) -> bool {
    url.scheme() == "https" || (url.scheme() == "http" && is_loopback(url))
}

fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Ipv4(address)) => address.is_loopback(),
        Some(Host::Ipv6(address)) => address.is_loopback(),
        Some(Host::Domain(name)) => name == "localhost",
        None => false,
    }
}

/// Returns the URL that a response redirects to, if any. Fails for a redirect from HTTPS to plain HTTP.
fn redirect_target(
    url: &Url,
    status: StatusCode,
    headers: &HeaderMap,
) -> Result<Option<Url>, RegistryError> {
    let location = headers.get(LOCATION).filter(|_| status.is_redirection());
    match location.and_then(|value| url.join(value.to_str().ok()?).ok()) {
        Some(next) if url.scheme() == "https" && next.scheme() != "https" => {
            Err(RegistryError::PlainHttp { url: next })
        }
        next => Ok(next),
    }
}

/// Parses the `Retry-After` header, which is a number of seconds or a date.
fn retry_after(headers: &HeaderMap, now: Timestamp) -> Option<Duration> {
    let value = headers.get(RETRY_AFTER)?.to_str().ok()?;
    if let Ok(seconds) = value.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = DateTimeParser::new().parse_timestamp(value).ok()?;
    Some(date.duration_since(now).try_into().unwrap_or_default())
}

/// Reads a response body. `what` names the body in error messages.
///
/// Fails if the body is larger than `limit` bytes, or if the download is interrupted.
pub(super) async fn read(
    mut response: Response,
    what: &str,
    limit: u64,
) -> Result<Vec<u8>, RegistryError> {
    let too_large = || RegistryError::TooLarge {
        what: what.to_owned(),
        most: limit,
    };
    if response.content_length().is_some_and(|size| size > limit) {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    while let Ok(Ok(chunk)) = timeout(TIMEOUT, response.chunk()).await {
        let Some(chunk) = chunk else {
            return Ok(bytes);
        };
        bytes.extend_from_slice(&chunk);
        if bytes.len() as u64 > limit {
            return Err(too_large());
        }
    }
    Err(RegistryError::BrokeOff {
        what: what.to_owned(),
        got: bytes.len(),
    })
}

/// Reads the server's message from an error response, in the format of [`server_message`].
pub(super) async fn error_message(response: Response) -> String {
    let body = read(response, "the error response", MAX_MESSAGE_BYTES).await;
    server_message(&body.unwrap_or_default())
}

/// Builds the TLS configuration. Selects `ring` explicitly, because the program also links `aws-lc-rs`. `SSL_CERT_FILE` replaces the
/// system's roots.
fn tls_config() -> Result<ClientConfig, RegistryError> {
    #[expect(deprecated, reason = "kube uses this provider too")]
    let builder = || {
        ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .map_err(|error| RegistryError::Tls(error.to_string()))
    };
    let config = match builder()?.with_native_roots() {
        Ok(builder) => builder,
        // A system without root certificates can still use plain HTTP.
        Err(_) => builder()?.with_root_certificates(RootCertStore::empty()),
    };
    let mut config = config.with_no_client_auth();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_loopback_registries_default_to_plain_http() {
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
        let error = client.get(&url, &HeaderMap::new()).await.unwrap_err();
        assert!(matches!(error, RegistryError::PlainHttp { .. }), "{error}");
    }

    #[test]
    fn a_redirect_never_downgrades_https() {
        let url = Url::parse("https://plugins.example/a").unwrap();
        let target = |status, location: &str| {
            let headers = HeaderMap::from_iter([(LOCATION, location.parse().unwrap())]);
            redirect_target(&url, status, &headers)
        };
        let next = target(StatusCode::FOUND, "/b").unwrap().unwrap();
        assert_eq!(next.as_str(), "https://plugins.example/b");
        assert_eq!(target(StatusCode::OK, "/b").unwrap(), None);
        for location in ["http://plugins.example/b", "http://localhost/b"] {
            let error = target(StatusCode::FOUND, location).unwrap_err();
            assert!(matches!(error, RegistryError::PlainHttp { .. }), "{error}");
        }
    }

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = "2026-01-01T00:00:00Z".parse().unwrap();
        for (value, seconds) in [
            ("7", Some(7)),
            ("Thu, 01 Jan 2026 00:00:09 GMT", Some(9)),
            ("Wed, 31 Dec 2025 00:00:00 GMT", Some(0)),
            ("-1", None),
            ("soon", None),
        ] {
            let headers = HeaderMap::from_iter([(RETRY_AFTER, value.parse().unwrap())]);
            let expected = seconds.map(Duration::from_secs);
            assert_eq!(retry_after(&headers, now), expected, "{value}");
        }
    }

    #[test]
    fn a_logged_url_has_no_credentials_or_query() {
        let url = Url::parse("https://ann:secret@plugins.example:5000/a?token=t#f").unwrap();
        assert_eq!(without_secrets(&url), "https://plugins.example:5000/a");
    }
}
