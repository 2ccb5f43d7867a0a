//! Builds two HTTP clients for the API server, one for requests and one for streams. Both support proxies and TLS.
//!
//! Requests share one HTTP/2 connection if the server offers HTTP/2 in the TLS handshake. Otherwise, each concurrent request needs its
//! own HTTP/1.1 connection and handshake. Streams (logs, exec, attach, port-forward, watch) always use HTTP/1.1, because a `WebSocket`
//! starts as a connection upgrade. The clients share authentication layers and certificates, so a credential plugin runs only once.

mod renewal;

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use http::Uri;
use hyper::body::Incoming;
use hyper_rustls::{DefaultServerNameResolver, FixedServerNameResolver, HttpsConnector};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Client as HttpClient;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use kube::client::{Body, ClientBuilder, ConfigExt as _, RustlsTlsError};
use kube::{Client, Config};
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tower::{BoxError, Service, service_fn};
use tower_http::decompression::DecompressionLayer;

use self::renewal::Sender;
use crate::api::request_log::RequestLog;
use crate::api::token_file::TokenFile;
use crate::silence;
use chain_process::proxy::{self, Connector, Proxy, TlsServerName};

/// The interval of HTTP/2 pings on an idle connection. Without pings, all requests on a silently broken connection would wait for their
/// timeouts.
const PING_AFTER: Duration = Duration::from_secs(15);
/// How long the server may take to answer a ping.
const PONG_WITHIN: Duration = Duration::from_secs(15);

/// The ALPN protocols offered for requests, in order of preference.
const REQUESTS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// Selects a connection pool.
#[derive(Clone, Copy)]
enum Traffic {
    Requests,
    Streams,
}

/// A function that sends a request through the connection pools of one TLS configuration.
type Pools = Arc<dyn Fn(Traffic, http::Request<Body>) -> PendingResponse + Send + Sync>;
type PendingResponse = BoxFuture<'static, Result<http::Response<Incoming>, BoxError>>;

/// The two clients for one configuration.
pub(crate) struct Clients {
    /// The client for ordinary requests.
    pub requests: Client,
    /// The client for streams.
    pub streams: Client,
}

/// Builds both clients for the URL `server`. Sends nothing, but may run a credential plugin. Fails if the credentials or certificates
/// are unusable.
pub(crate) fn clients(
    config: &Config,
    server: &str,
    proxy: Option<Proxy>,
    token_file: Option<TokenFile>,
) -> Result<Clients, kube::Error> {
    let names: TlsServerName = match &config.tls_server_name {
        None => Arc::new(DefaultServerNameResolver::default()),
        Some(name) => {
            let name = ServerName::try_from(name.clone())
                .map_err(RustlsTlsError::InvalidServerName)
                .map_err(kube::Error::RustlsTls)?;
            Arc::new(FixedServerNameResolver::new(name))
        }
    };
    let (settings, server) = (config.clone(), server.to_owned());
    let sender = Arc::new(Sender::new(config.clone(), token_file, move |tls| {
        pools(&settings, server.clone(), proxy.clone(), tls, &names)
    })?);
    let client = |traffic: Traffic| {
        let sender = Arc::clone(&sender);
        let http = service_fn(move |request| Arc::clone(&sender).send(traffic, request));
        let builder = ClientBuilder::new(http, &config.default_namespace)
            .with_layer(&config.extra_headers_layer()?);
        Ok::<_, kube::Error>(build_client(builder, config))
    };
    Ok(Clients {
        requests: client(Traffic::Requests)?,
        streams: client(Traffic::Streams)?,
    })
}

/// Creates empty connection pools.
fn pools(
    config: &Config,
    server: String,
    proxy: Option<Proxy>,
    tls: &ClientConfig,
    names: &TlsServerName,
) -> Pools {
    let route = proxy.as_ref().map(|proxy| format!(" through {proxy}"));
    let route = route.unwrap_or_default();
    let proxy_connector = proxy_connector(proxy, tls.clone(), Arc::clone(names));
    let pool = |protocols: &[&[u8]]| {
        let mut tls = tls.clone();
        tls.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        let https = HttpsConnector::new(proxy_connector.clone(), tls, false, Arc::clone(names));
        let mut connector = TimeoutConnector::new(https);
        connector.set_connect_timeout(config.connect_timeout);
        connector.set_read_timeout(config.read_timeout);
        connector.set_write_timeout(config.write_timeout);
        connector.set_reset_reader_on_write(config.reset_reader_on_write);
        HttpClient::builder(TokioExecutor::new())
            .timer(TokioTimer::new())
            .http2_keep_alive_interval(PING_AFTER)
            .http2_keep_alive_timeout(PONG_WITHIN)
            .http2_keep_alive_while_idle(true)
            .build::<_, Body>(connector)
    };
    let (requests, streams) = (pool(&REQUESTS), pool(&[]));
    // This layer is below authentication and renewal, so that time spent in a credential plugin does not count as server silence.
    Arc::new(
        move |traffic: Traffic, request: http::Request<Body>| -> PendingResponse {
            let http = match traffic {
                Traffic::Requests => &requests,
                Traffic::Streams => &streams,
            };
            let log = RequestLog::start(&request);
            let mut route = route.clone();
            if ["/log", "/exec", "/portforward", "/stats/summary"]
                .iter()
                .any(|end| request.uri().path().ends_with(end))
            {
                route.push_str("; it may be waiting for a Kubernetes node that is down");
            }
            let response = silence::observe(server.clone(), route, http.request(request));
            let (server, sent_ms) = (server.clone(), chain_process::clock::local_ms());
            Box::pin(async move {
                let result = response.await;
                if let Ok(response) = &result {
                    crate::clock::observe(&server, sent_ms, response);
                    crate::api::server_warnings::report(response.headers());
                }
                if let Some(log) = log {
                    log.finish(&result);
                }
                result.map_err(BoxError::from)
            })
        },
    )
}

/// Adds the layers that do not depend on the user's credentials.
fn build_client<S>(builder: ClientBuilder<S>, config: &Config) -> Client
where
    S: Service<http::Request<Body>, Response = http::Response<Incoming>, Error = BoxError>
        + Send
        + 'static,
    S::Future: Send + 'static,
{
    builder
        .with_layer(&DecompressionLayer::new().gzip(!config.disable_compression))
        .with_layer(&config.base_uri_layer())
        .build()
}

/// Returns a connector that reaches the server directly or through `proxy`.
fn proxy_connector(proxy: Option<Proxy>, tls: ClientConfig, names: TlsServerName) -> Connector {
    let mut direct = HttpConnector::new();
    direct.enforce_http(false);
    // Disable Nagle's algorithm, so that a request does not wait for the previous request's ACK.
    direct.set_nodelay(true);
    Connector::new(service_fn(move |server: Uri| {
        proxy::connect(
            server,
            proxy.clone(),
            direct.clone(),
            tls.clone(),
            Arc::clone(&names),
        )
    }))
}

#[cfg(test)]
mod tests;
