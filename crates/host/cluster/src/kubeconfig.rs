//! Converts one context of a kubeconfig to a client configuration.
//!
//! `Config::from_custom_kubeconfig` cannot do this: in kube 5.0.0 it also reads the proxy variables, and fails on values that
//! kubectl accepts, such as a `NO_PROXY` with a trailing comma.

use kube::config::{Config, Context, ExecAuthCluster, Kubeconfig, KubeconfigError};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;

use super::connect::ConnectFlags;
use super::error::ClusterError;
use chain_process::proxy::Proxy;

/// Returns the configuration of `context`, and the `proxy-url` of its cluster. Honors `--cluster` and `--user`.
pub(super) fn resolve(
    kubeconfig: &Kubeconfig,
    context: &Context,
    flags: &ConnectFlags,
) -> Result<(Config, Option<Proxy>), ClusterError> {
    let broken = |error| ClusterError::Kubeconfig(Box::new(error));
    let name = flags.cluster.as_ref().unwrap_or(&context.cluster);
    let cluster = kubeconfig.clusters.iter().find(|entry| entry.name == *name);
    let cluster = cluster.and_then(|entry| entry.cluster.as_ref());
    let cluster = cluster.ok_or_else(|| KubeconfigError::LoadClusterOfContext(name.clone()));
    let cluster = cluster.map_err(broken)?;
    let server = cluster.server.as_ref();
    let server = server.ok_or_else(|| broken(KubeconfigError::MissingClusterUrl))?;
    let server = server.parse().map_err(KubeconfigError::ParseClusterUrl);

    let mut config = Config::new(server.map_err(broken)?);
    if let Some(namespace) = context.namespace.as_ref().filter(|name| !name.is_empty()) {
        config.default_namespace.clone_from(namespace);
    }
    config.accept_invalid_certs = cluster.insecure_skip_tls_verify.unwrap_or_default();
    config.disable_compression = cluster.disable_compression.unwrap_or_default();
    config.tls_server_name.clone_from(&cluster.tls_server_name);

    // This conversion loads the CA bundle, from its file or from base64.
    let details = ExecAuthCluster::try_from(cluster).map_err(broken)?;
    if let Some(bundle) = &details.certificate_authority_data {
        let roots = CertificateDer::pem_slice_iter(bundle).map(|root| root.map(|der| der.to_vec()));
        let roots: Result<Vec<Vec<u8>>, _> = roots.collect();
        config.root_cert = Some(
            roots.map_err(|_| ClusterError::InvalidCertificateAuthority {
                cluster: name.clone(),
            })?,
        );
    }

    // As in kubectl, a context without a known user connects anonymously.
    let wanted = flags.user.as_ref().or(context.user.as_ref());
    let mut users = kubeconfig.auth_infos.iter();
    let user = users.find(|entry| Some(&entry.name) == wanted);
    config.auth_info = user
        .and_then(|entry| entry.auth_info.clone())
        .unwrap_or_default();
    if let Some(exec) = &mut config.auth_info.exec
        && exec.provide_cluster_info
    {
        exec.cluster = Some(details);
    }

    let proxy = cluster.proxy_url.as_ref().filter(|url| !url.is_empty());
    let proxy = proxy.map(|url| Proxy::parse(url, "the kubeconfig's proxy-url"));
    Ok((config, proxy.transpose()?))
}
