//! Renews the client certificate of a credential plugin when it expires or is rejected, as client-go does.
//!
//! A certificate belongs to a TLS connection, so a renewal replaces the connection pools. Open streams continue. kube does not
//! expose the plugin's `expirationTimestamp` with the certificate, so the certificate's own expiry is used.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use http::{Request, StatusCode};
use kube::Config;
use kube::client::{AuthError, Body, ConfigExt as _};
use tokio_rustls::rustls::ClientConfig;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::{PendingResponse, Pools, Traffic};

/// Sends requests with the current client certificate.
pub(super) struct Sender {
    config: Config,
    is_renewable: bool,
    current: Mutex<Arc<Identity>>,
    /// Held while the plugin runs. With an async lock, a request that is not being polled would block all others.
    renewal: Mutex<()>,
    connect: Box<dyn Fn(&ClientConfig) -> Pools + Send + Sync>,
}

/// The connections that use one certificate.
struct Identity {
    pools: Pools,
    expires: Option<SystemTime>,
}

impl Identity {
    fn new(tls: &ClientConfig, pools: Pools) -> Arc<Self> {
        Arc::new(Self {
            pools,
            expires: expiry(tls),
        })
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
    /// Loads the first certificate, which may run the credential plugin.
    pub(super) fn new(
        config: Config,
        connect: impl Fn(&ClientConfig) -> Pools + Send + Sync + 'static,
    ) -> Result<Self, kube::Error> {
        let tls = config.rustls_client_config()?;
        Ok(Self {
            is_renewable: config.auth_info.exec.is_some()
                && tls.client_auth_cert_resolver.has_certs(),
            config,
            current: Mutex::new(Identity::new(&tls, connect(&tls))),
            renewal: Mutex::new(()),
            connect: Box::new(connect),
        })
    }

    /// Sends a request. After a 401, sends it once more with a new certificate; the server has not acted on the first attempt.
    pub(super) fn send(
        self: Arc<Self>,
        traffic: Traffic,
        request: Request<Body>,
    ) -> PendingResponse {
        let (head, body) = request.into_parts();
        let copy = body.try_clone().filter(|_| self.is_renewable);
        let copy = copy.map(|body| Request::from_parts(head.clone(), body));
        let request = Request::from_parts(head, body);
        let mut identity = self.current();
        Box::pin(async move {
            if self.is_renewable
                && identity
                    .expires
                    .is_some_and(|time| time <= SystemTime::now())
            {
                identity = Arc::clone(&self).renew(identity).await?;
            }
            let response = (identity.pools)(traffic, request).await?;
            let Some(copy) = copy.filter(|_| response.status() == StatusCode::UNAUTHORIZED) else {
                return Ok(response);
            };
            let identity = self.renew(identity).await?;
            (identity.pools)(traffic, copy).await
        })
    }

    fn current(&self) -> Arc<Identity> {
        lock(&self.current).clone()
    }

    /// Runs the plugin, unless another request has already replaced `stale`.
    async fn renew(self: Arc<Self>, stale: Arc<Identity>) -> Result<Arc<Identity>, kube::Error> {
        // The task stores the result, so a slow login still counts after its request has timed out.
        let renewing =
            tokio::task::spawn_blocking(move || -> Result<Arc<Identity>, kube::Error> {
                let _turn = lock(&self.renewal);
                if Arc::ptr_eq(&self.current(), &stale) {
                    let tls = self.config.rustls_client_config()?;
                    if !tls.client_auth_cert_resolver.has_certs() {
                        // kube ignores a failure of the plugin above. This call reports it.
                        self.config.auth_layer()?;
                        return Err(kube::Error::Auth(AuthError::ExecPluginFailed));
                    }
                    *lock(&self.current) = Identity::new(&tls, (self.connect)(&tls));
                }
                Ok(self.current())
            });
        renewing
            .await
            .map_err(|error| kube::Error::Service(error.into()))?
    }
}
