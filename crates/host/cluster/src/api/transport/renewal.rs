//! Renews the token or client certificate that a credential plugin provides. As in client-go, this happens when the credential expires or
//! the server rejects it.
//!
//! A certificate belongs to a TLS connection, so a renewal replaces the connection pools. Open streams continue. kube does not expose the
//! plugin's `expirationTimestamp` with the certificate, so the certificate's own expiry is used.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use http::header::AUTHORIZATION;
use http::{Request, StatusCode};
use kube::Config;
use kube::client::middleware::AuthLayer;
use kube::client::{AuthError, Body, ConfigExt as _};
use tokio_rustls::rustls::ClientConfig;
use tower::{Layer as _, ServiceExt as _, service_fn};
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::{PendingResponse, Pools, Traffic};
use crate::api::token_file::TokenFile;

/// Sends requests with the current credentials.
pub(super) struct Sender {
    config: Config,
    token_file: Option<TokenFile>,
    is_renewable: bool,
    current: Mutex<Arc<Identity>>,
    /// This lock is held while the credential plugin runs. It is a blocking lock on purpose. With an async lock, a request that is not
    /// being polled would block all other requests.
    renewal: Mutex<()>,
    connect: Box<dyn Fn(&ClientConfig) -> Pools + Send + Sync>,
}

/// One set of credentials, with the connections that use its certificate.
struct Identity {
    pools: Pools,
    /// The layer that adds a token or a password to each request. If the token has an expiry time, the layer also renews the token.
    auth: Option<AuthLayer>,
    expires: Option<SystemTime>,
}

impl Identity {
    /// Loads the credentials, which may run the credential plugin.
    fn load(
        config: &Config,
        connect: impl Fn(&ClientConfig) -> Pools,
    ) -> Result<Self, kube::Error> {
        let (auth, mut certified) = (config.auth_layer()?, config.clone());
        if auth.is_some() {
            // A credential plugin that returned a token provides no certificate, so do not run it again.
            certified.auth_info.exec = None;
            certified.auth_info.auth_provider = None;
        }
        let tls = certified.rustls_client_config()?;
        Ok(Self {
            pools: connect(&tls),
            expires: expiry(&tls).filter(|_| certified.auth_info.exec.is_some()),
            auth,
        })
    }

    /// Runs a plugin that returns a certificate.
    fn with_certificate(
        config: &Config,
        connect: impl Fn(&ClientConfig) -> Pools,
    ) -> Result<Self, kube::Error> {
        let tls = config.rustls_client_config()?;
        if !tls.client_auth_cert_resolver.has_certs() {
            // `rustls_client_config` ignores a failure of the credential plugin. Call `auth_layer`, which returns that failure as an error.
            config.auth_layer()?;
            return Err(kube::Error::Auth(AuthError::ExecPluginFailed));
        }
        Ok(Self {
            pools: connect(&tls),
            auth: None,
            expires: expiry(&tls),
        })
    }

    fn is_from_plugin(&self, config: &Config) -> bool {
        config.auth_info.exec.is_some() && (self.auth.is_some() || self.expires.is_some())
    }

    fn send(&self, traffic: Traffic, request: Request<Body>) -> PendingResponse {
        let pools = Arc::clone(&self.pools);
        let Some(auth) = &self.auth else {
            return pools(traffic, request);
        };
        let service = auth.layer(service_fn(move |request| pools(traffic, request)));
        Box::pin(service.oneshot(request))
    }
}

fn expiry(tls: &ClientConfig) -> Option<SystemTime> {
    let key = tls.client_auth_cert_resolver.resolve(&[], &[])?;
    let certificate: Certificate = Certificate::from_der(key.cert.first()?).ok()?;
    let not_after = certificate.tbs_certificate().validity().not_after;
    UNIX_EPOCH.checked_add(not_after.to_unix_duration())
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Sender {
    /// Loads the first credentials, which may run the credential plugin.
    pub(super) fn new(
        config: Config,
        token_file: Option<TokenFile>,
        connect: impl Fn(&ClientConfig) -> Pools + Send + Sync + 'static,
    ) -> Result<Self, kube::Error> {
        let identity = Identity::load(&config, &connect)?;
        Ok(Self {
            is_renewable: identity.is_from_plugin(&config),
            config,
            token_file,
            current: Mutex::new(Arc::new(identity)),
            renewal: Mutex::new(()),
            connect: Box::new(connect),
        })
    }

    /// Sends a request. After a 401, sends it once more with new credentials; the server has not acted on the first attempt.
    pub(super) fn send(
        self: Arc<Self>,
        traffic: Traffic,
        request: Request<Body>,
    ) -> PendingResponse {
        let (mut head, body) = request.into_parts();
        if let Some(file) = &self.token_file {
            head.headers
                .insert(AUTHORIZATION, file.header(Instant::now()));
        }
        let may_repeat = self.is_renewable || self.token_file.is_some();
        let copy = body.try_clone().filter(|_| may_repeat);
        let copy = copy.map(|body| Request::from_parts(head.clone(), body));
        let request = Request::from_parts(head, body);
        let mut identity = self.current();
        Box::pin(async move {
            if identity
                .expires
                .is_some_and(|time| time <= SystemTime::now())
            {
                identity = Arc::clone(&self).renew(identity).await?;
            }
            let response = identity.send(traffic, request).await?;
            let Some(mut copy) = copy.filter(|_| response.status() == StatusCode::UNAUTHORIZED)
            else {
                return Ok(response);
            };
            match &self.token_file {
                Some(file) => drop(copy.headers_mut().insert(AUTHORIZATION, file.reload())),
                None => identity = self.renew(identity).await?,
            }
            identity.send(traffic, copy).await
        })
    }

    fn current(&self) -> Arc<Identity> {
        lock(&self.current).clone()
    }

    /// Runs the credential plugin to replace the outdated credentials (`stale`), unless another request has already replaced them.
    async fn renew(self: Arc<Self>, stale: Arc<Identity>) -> Result<Arc<Identity>, kube::Error> {
        // Renew in a separate task, which stores the new credentials. The result of a slow login is then kept even if this request times
        // out.
        let renewing =
            tokio::task::spawn_blocking(move || -> Result<Arc<Identity>, kube::Error> {
                let _turn = lock(&self.renewal);
                if Arc::ptr_eq(&self.current(), &stale) {
                    let identity = if stale.auth.is_some() {
                        Identity::load(&self.config, &self.connect)?
                    } else {
                        Identity::with_certificate(&self.config, &self.connect)?
                    };
                    *lock(&self.current) = Arc::new(identity);
                }
                Ok(self.current())
            });
        renewing
            .await
            .map_err(|error| kube::Error::Service(error.into()))?
    }
}
