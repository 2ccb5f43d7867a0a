//! Proxies for the API server and for plugin registries, with the rules of kubectl.
//!
//! kubectl follows Go's `golang.org/x/net/http/httpproxy`. The matchers of `kube` and `hyper-util` differ from it in ports,
//! wildcards and loopback addresses, so this module selects the proxy itself. `hyper-util` and `reqwest` implement the
//! proxy protocols.

mod no_proxy;

use std::fmt;
use std::sync::Arc;

use base64::Engine as _;
use http::uri::Authority;
use http::{HeaderValue, Uri};
use hyper_rustls::{HttpsConnector, MaybeHttpsStream, ResolveServerName};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::rt::TokioIo;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use tokio::net::TcpStream;
use tokio_rustls::rustls::ClientConfig;
use tower::util::BoxCloneSyncService;
use tower::{BoxError, ServiceExt as _};
use url::Url;

/// A connection to a server, direct or through a proxy, before the server's TLS handshake.
pub type Socket = MaybeHttpsStream<TokioIo<TcpStream>>;
/// Opens a [`Socket`].
pub type Connector = BoxCloneSyncService<Uri, Socket, BoxError>;
/// Chooses the server name to verify in a TLS certificate.
pub type TlsServerName = Arc<dyn ResolveServerName + Send + Sync>;

/// A proxy cannot be used. No message contains the proxy's user or password.
#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    /// The setting is not a URL with a host.
    #[error("invalid proxy in {0}: expected [SCHEME://][USER:PASSWORD@]HOST[:PORT]")]
    Invalid(&'static str),
    /// The URL has an unknown scheme.
    #[error("unsupported proxy scheme in {0}: expected http, https, socks5 or socks5h")]
    Scheme(&'static str),
    /// The proxy is unreachable, or refused the connection.
    #[error("cannot connect through {proxy}")]
    Connect {
        /// The proxy's address, and the environment variable or kubeconfig field that configured it.
        proxy: String,
        /// The underlying error.
        #[source]
        source: BoxError,
    },
}

#[derive(Clone, Copy)]
enum Protocol {
    Http,
    Https,
    Socks5,
}

/// A proxy server. It does not implement `Debug`, because it may hold a password.
#[derive(Clone)]
pub struct Proxy {
    protocol: Protocol,
    /// Scheme, host and port.
    address: Uri,
    /// User and password, without percent-encoding.
    credentials: Option<(Vec<u8>, Vec<u8>)>,
    /// The environment variable or kubeconfig field that names the proxy.
    setting: &'static str,
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let address = self.address.to_string();
        let address = address.trim_end_matches('/');
        write!(f, "the proxy {address} (from {})", self.setting)
    }
}

impl Proxy {
    /// Parses a proxy URL. `setting` names the environment variable or kubeconfig field that the URL came from. The scheme defaults to
    /// `http`. The port defaults to the scheme's standard port.
    pub fn parse(value: &str, setting: &'static str) -> Result<Self, ProxyError> {
        let invalid = || ProxyError::Invalid(setting);
        let url = if value.contains("://") {
            Url::parse(value)
        } else {
            Url::parse(&format!("http://{value}"))
        };
        let url = url.map_err(|_| invalid())?;
        let (protocol, default_port) = match url.scheme() {
            "http" => (Protocol::Http, 80),
            "https" => (Protocol::Https, 443),
            // Treat both SOCKS schemes alike, as Go does. In both cases, the proxy resolves the hostname.
            "socks5" | "socks5h" => (Protocol::Socks5, 1080),
            _ => return Err(ProxyError::Scheme(setting)),
        };
        let host = url.host_str().ok_or_else(invalid)?;
        let port = url.port().unwrap_or(default_port);
        let address = format!("{}://{host}:{port}", url.scheme());
        let decode = |text: &str| percent_decode_str(text).collect::<Vec<u8>>();
        let (user, password) = (url.username(), url.password().unwrap_or_default());
        let is_anonymous = user.is_empty() && password.is_empty();
        Ok(Self {
            protocol,
            address: address.parse().map_err(|_| invalid())?,
            credentials: (!is_anonymous).then(|| (decode(user), decode(password))),
            setting,
        })
    }

    /// Returns the proxy for `server`, taken from the first environment variable in `variables` that is set. Returns `None` if `server` is
    /// a loopback address or matches `NO_PROXY`.
    pub fn from_env(variables: &[&'static str], server: &Uri) -> Result<Option<Self>, ProxyError> {
        let (_, exceptions) = first_set(&["NO_PROXY", "no_proxy"]).unwrap_or_default();
        let host = server.host().unwrap_or_default();
        if no_proxy::is_direct(&exceptions, host, port_of(server)) {
            return Ok(None);
        }
        let found = first_set(variables).map(|(name, value)| Self::parse(&value, name));
        found.transpose()
    }

    /// Returns the proxy's URL for `reqwest`, including the user and password.
    pub fn url(&self) -> Result<Url, ProxyError> {
        let scheme = match self.protocol {
            Protocol::Http => "http",
            Protocol::Https => "https",
            // Use `socks5h`, because `reqwest` would resolve host names locally with `socks5`.
            Protocol::Socks5 => "socks5h",
        };
        let login = self.credentials.as_ref().map(|(user, password)| {
            let encode = |bytes: &[u8]| percent_encode(bytes, NON_ALPHANUMERIC).to_string();
            format!("{}:{}@", encode(user), encode(password))
        });
        let address = self.address.authority().map_or("", Authority::as_str);
        let url = format!("{scheme}://{}{address}", login.unwrap_or_default());
        Url::parse(&url).map_err(|_| ProxyError::Invalid(self.setting))
    }

    /// Returns the URL of a SOCKS proxy without its credentials, because the proxy may accept only anonymous connections. Returns `None`
    /// unless this is a SOCKS proxy with credentials.
    pub fn anonymous_socks_url(&self) -> Option<Url> {
        let mut proxy = self.clone();
        proxy.credentials.take()?;
        let is_socks = matches!(self.protocol, Protocol::Socks5);
        proxy.url().ok().filter(|_| is_socks)
    }

    async fn connect(
        &self,
        server: Uri,
        direct: HttpConnector,
        tls: ClientConfig,
        names: TlsServerName,
    ) -> Result<Socket, BoxError> {
        // Add the port, because the connectors assume port 443 for every scheme.
        let host = server.host().unwrap_or_default();
        let server = Uri::try_from(format!("{host}:{}", port_of(&server)))?;
        match self.protocol {
            Protocol::Http => {
                let socket = self.tunnel(direct).oneshot(server).await?;
                Ok(MaybeHttpsStream::Http(socket))
            }
            Protocol::Https => {
                let secure = HttpsConnector::new(direct, tls, false, names);
                Ok(self.tunnel(secure).oneshot(server).await?)
            }
            Protocol::Socks5 => {
                let anonymous = SocksV5::new(self.address.clone(), direct);
                let Some((user, password)) = &self.credentials else {
                    return Ok(MaybeHttpsStream::Http(anonymous.oneshot(server).await?));
                };
                let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                let login = anonymous.clone().with_auth(text(user), text(password));
                // Try the password first, and then try an anonymous connection. Go offers both methods at once, but `SocksV5` offers only
                // one per connection.
                let socket = match login.oneshot(server.clone()).await {
                    Ok(socket) => socket,
                    Err(error) => anonymous.oneshot(server).await.map_err(|_| error)?,
                };
                Ok(MaybeHttpsStream::Http(socket))
            }
        }
    }

    /// Returns a connector that sends HTTP `CONNECT` to the proxy.
    fn tunnel<C>(&self, connector: C) -> Tunnel<C> {
        let tunnel = Tunnel::new(self.address.clone(), connector);
        let header = self.credentials.as_ref().and_then(|(user, password)| {
            let pair = [user.as_slice(), password.as_slice()].join(&b':');
            let encoded = base64::engine::general_purpose::STANDARD.encode(pair);
            HeaderValue::from_str(&format!("Basic {encoded}")).ok()
        });
        match header {
            Some(header) => tunnel.with_auth(header),
            None => tunnel,
        }
    }
}

/// Connects to `server`, through `proxy` if there is one. `tls` and `names` apply to an `https` proxy.
pub async fn connect(
    server: Uri,
    proxy: Option<Proxy>,
    direct: HttpConnector,
    tls: ClientConfig,
    names: TlsServerName,
) -> Result<Socket, BoxError> {
    let Some(proxy) = proxy else {
        return Ok(MaybeHttpsStream::Http(direct.oneshot(server).await?));
    };
    let connected = proxy.connect(server, direct, tls, names).await;
    Ok(connected.map_err(|source| ProxyError::Connect {
        proxy: proxy.to_string(),
        source,
    })?)
}

/// Returns the name and value of the first environment variable that is not empty.
fn first_set(variables: &[&'static str]) -> Option<(&'static str, String)> {
    variables.iter().find_map(|name| {
        let value = std::env::var(name).ok()?;
        (!value.is_empty()).then_some((*name, value))
    })
}

fn port_of(server: &Uri) -> u16 {
    let is_plain = server.scheme_str() == Some("http");
    server.port_u16().unwrap_or(if is_plain { 80 } else { 443 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scheme_and_port_have_defaults() {
        for (value, address) in [
            ("proxy.example:3128", "http://proxy.example:3128"),
            ("ann:secret@proxy.example", "http://proxy.example:80"),
            ("HTTPS://proxy.example/", "https://proxy.example:443"),
            ("socks5://ann:secret@[::1]", "socks5://[::1]:1080"),
            ("socks5h://proxy.example:9", "socks5h://proxy.example:9"),
        ] {
            let proxy = Proxy::parse(value, "X").unwrap();
            assert_eq!(proxy.to_string(), format!("the proxy {address} (from X)"));
        }
    }

    #[test]
    fn an_invalid_proxy_is_reported_without_its_password() {
        for value in ["ftp://ann:secret@host", "ann:secret@host:port", "socks5://"] {
            let error = Proxy::parse(value, "X").err().unwrap().to_string();
            assert!(error.contains("in X:"), "{error}");
            assert!(!error.contains("secret"), "{error}");
        }
    }
}
