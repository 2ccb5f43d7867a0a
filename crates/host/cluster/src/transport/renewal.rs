//! Renews the client certificate of a credential plugin when it expires or is rejected, as client-go does.
//!
//! A certificate belongs to a TLS connection, so a renewal replaces the connection pools. Open streams continue. kube does not
//! expose the plugin's `expirationTimestamp` with the certificate, so the certificate's own expiry is used.

use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use http::{Request, StatusCode};
use kube::Config;
use kube::client::{AuthError, Body, ConfigExt as _};
use tokio::sync::Mutex;
use tokio_rustls::rustls::ClientConfig;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::{PendingResponse, Pools, Traffic};

/// Sends requests with the current client certificate.
pub(super) struct Sender {
    config: Config,
    is_renewable: bool,
    current: Arc<Mutex<Arc<Identity>>>,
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
            current: Arc::new(Mutex::new(Identity::new(&tls, connect(&tls)))),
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
        Box::pin(async move {
            let mut identity = Arc::clone(&*self.current.lock().await);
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

    /// Runs the plugin, unless another request has already replaced `stale`.
    async fn renew(self: Arc<Self>, stale: Arc<Identity>) -> Result<Arc<Identity>, kube::Error> {
        let mut current = Arc::clone(&self.current).lock_owned().await;
        // The task owns the lock, so a slow login still counts after its request has timed out.
        let renewing =
            tokio::task::spawn_blocking(move || -> Result<Arc<Identity>, kube::Error> {
                if Arc::ptr_eq(&*current, &stale) {
                    let tls = self.config.rustls_client_config()?;
                    if !tls.client_auth_cert_resolver.has_certs() {
                        // kube ignores a failure of the plugin above. This call reports it.
                        self.config.auth_layer()?;
                        return Err(kube::Error::Auth(AuthError::ExecPluginFailed));
                    }
                    *current = Identity::new(&tls, (self.connect)(&tls));
                }
                Ok(Arc::clone(&*current))
            });
        renewing
            .await
            .map_err(|error| kube::Error::Service(error.into()))?
    }
}
