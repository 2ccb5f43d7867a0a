//! Converts one context of a kubeconfig to a client configuration.
//!
//! `Config::from_custom_kubeconfig` cannot do this: in kube 5.0.0 it also reads the proxy variables, and fails on values that
//! kubectl accepts, such as a `NO_PROXY` with a trailing comma.

mod file;
#[cfg(test)]
mod tests;

use std::path::Path;

use http::{HeaderValue, Uri};
use kube::config::{
    AuthInfo, Cluster, Config, Context, ExecAuthCluster, Kubeconfig, KubeconfigError,
};
use serde_json::json;
use tokio_rustls::rustls::RootCertStore;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use crate::api::token_file::TokenFile;
use crate::connect::ConnectFlags;
use crate::error::ClusterError;
use chain_process::proxy::Proxy;

pub use file::read_kubeconfig_file;

/// Describes the formats that [`parse_server`] accepts, for error messages.
pub(crate) const SERVER_FORMAT: &str = "expected a URL such as https://HOST:6443";

/// Returns the configuration of `context`, and the `proxy-url` of its cluster. Honors `--cluster` and `--user`.
pub(crate) fn resolve(
    kubeconfig: &Kubeconfig,
    context: &Context,
    flags: &ConnectFlags,
) -> Result<(Config, Option<Proxy>), ClusterError> {
    let broken = |error| ClusterError::Kubeconfig(Box::new(error));
    let name = flags.cluster.as_ref().unwrap_or(&context.cluster);
    let cluster = kubeconfig.clusters.iter().find(|entry| entry.name == *name);
    let mut cluster = match cluster.and_then(|entry| entry.cluster.clone()) {
        Some(cluster) => cluster,
        None if flags.server.is_some() => Cluster::default(),
        None => return Err(broken(KubeconfigError::LoadClusterOfContext(name.clone()))),
    };
    if flags.insecure_skip_tls_verify || flags.certificate_authority.is_some() {
        cluster.certificate_authority = None;
        cluster.certificate_authority_data = None;
    }

    // As in kubectl, a context without a known user connects anonymously.
    let wanted = flags.user.as_ref().or(context.user.as_ref());
    let mut users = kubeconfig.auth_infos.iter();
    let user = users.find(|entry| Some(&entry.name) == wanted);
    let user = user.and_then(|entry| entry.auth_info.clone());
    let user = user.unwrap_or_default();

    let mut config = Config::new(server_url(name, &cluster, &user, flags)?);
    config.auth_info = user;
    if let Some(namespace) = context.namespace.as_ref().filter(|name| !name.is_empty()) {
        config.default_namespace.clone_from(namespace);
    }
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.disable_compression = cluster.disable_compression.unwrap_or_default();
    config.tls_server_name.clone_from(&cluster.tls_server_name);

    // This conversion loads the CA bundle, from its file or from base64.
    let details = ExecAuthCluster::try_from(&cluster).map_err(broken)?;
    if let Some(bundle) = &details.certificate_authority_data {
        // As in Go, invalid certificates are skipped.
        let roots = CertificateDer::pem_slice_iter(bundle).flatten();
        let roots = roots.filter(|root| RootCertStore::empty().add(root.clone()).is_ok());
        let roots: Vec<Vec<u8>> = roots.map(|root| root.to_vec()).collect();
        if roots.is_empty() && !bundle.is_empty() {
            let cluster = name.clone();
            return Err(ClusterError::InvalidCertificateAuthority { cluster });
        }
        config.root_cert = (!roots.is_empty()).then_some(roots);
    }
    if let Some(exec) = &mut config.auth_info.exec
        && exec.provide_cluster_info
    {
        exec.cluster = Some(details);
    }

    let proxy = cluster.proxy_url.as_ref().filter(|url| !url.is_empty());
    let proxy = proxy.map(|url| Proxy::parse(url, "the kubeconfig's proxy-url"));
    Ok((config, proxy.transpose()?))
}

fn server_url(
    name: &str,
    cluster: &Cluster,
    user: &AuthInfo,
    flags: &ConnectFlags,
) -> Result<Uri, ClusterError> {
    if let Some(server) = flags.server_url()? {
        return Ok(server);
    }
    let missing = || ClusterError::Kubeconfig(Box::new(KubeconfigError::MissingClusterUrl));
    let server = cluster.server.as_ref().ok_or_else(missing)?;
    // If the server's address has no scheme, kubectl uses HTTP and sends no credentials. That fails if the server needs credentials, so use
    // HTTPS if any credential or TLS setting is present.
    let needs_tls = cluster.certificate_authority.is_some()
        || cluster.certificate_authority_data.is_some()
        || cluster.insecure_skip_tls_verify == Some(true)
        || json!(user) != json!({})
        || flags.token.is_some()
        || flags.password.is_some();
    let url = parse_server(server, if needs_tls { "https" } else { "http" });
    url.ok_or_else(|| ClusterError::InvalidServer {
        cluster: name.to_owned(),
    })
}

/// Parses a URL, or `HOST:PORT`. kube panics on a URL without a scheme or a host.
pub(crate) fn parse_server(server: &str, default_scheme: &str) -> Option<Uri> {
    let server = server.trim();
    let (scheme, rest) = server.split_once("://").unwrap_or((default_scheme, server));
    let url: Uri = format!("{scheme}://{rest}").parse().ok()?;
    let has_host = url.host().is_some_and(|host| !matches!(host, "" | "*"));
    (has_host && matches!(url.scheme_str(), Some("http" | "https"))).then_some(url)
}

/// Removes the credentials that client-go would not use from the kubeconfig entry `user`. Also removes the token file setting from the
/// entry, and returns that token file.
pub(crate) fn select_credentials(user: &mut AuthInfo) -> Result<Option<TokenFile>, ClusterError> {
    // Serialize the user to read the token, because kube offers no other access to a secret field. The token must be checked, because kube
    // panics on a token that is not valid in an HTTP header.
    let fields = json!(user);
    let token = fields.get("token").and_then(|token| token.as_str());
    let token = token.map(str::trim).filter(|token| !token.is_empty());
    let token_file = match user.token_file.take() {
        Some(path) => match TokenFile::open(Path::new(&path)) {
            Ok(file) => Some(file),
            Err(_) if token.is_some() => None,
            Err(source) => return Err(ClusterError::TokenFile { path, source }),
        },
        None => None,
    };
    let token = token.filter(|_| token_file.is_none());
    if token.is_some_and(|token| HeaderValue::from_str(token).is_err()) {
        return Err(ClusterError::InvalidToken);
    }
    user.token = token.map(Into::into);
    if user.username.is_some() {
        user.password.get_or_insert_with(|| "".into());
    }
    let has_certificate =
        user.client_certificate.is_some() || user.client_certificate_data.is_some();
    if !has_certificate {
        (user.client_key, user.client_key_data) = (None, None);
    }
    if has_certificate || token.is_some() || token_file.is_some() || user.username.is_some() {
        user.exec = None;
    }
    Ok(token_file)
}
