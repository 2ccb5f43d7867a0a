//! kubectl's connection flags.

use std::path::PathBuf;

use chain_cluster::connect::{ConnectFlags, Token};
use clap::Args;

/// kubectl's connection flags, spelled as kubectl spells them.
#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Connection options")]
pub struct ConnectArgs {
    /// Path to the kubeconfig file to use
    #[arg(long, value_name = "PATH", global = true)]
    pub kubeconfig: Option<PathBuf>,
    /// The name of the kubeconfig context to use
    #[arg(long, value_name = "NAME", global = true)]
    pub context: Option<String>,
    /// The name of the kubeconfig cluster to use
    #[arg(long, value_name = "NAME", global = true)]
    pub cluster: Option<String>,
    /// The name of the kubeconfig user to use
    #[arg(long, value_name = "NAME", global = true)]
    pub user: Option<String>,
    /// The namespace to work in
    #[arg(long, short = 'n', value_name = "NAME", global = true)]
    pub namespace: Option<String>,
    /// The address and port of the Kubernetes API server
    #[arg(long, short = 's', value_name = "URL", global = true)]
    pub server: Option<String>,
    /// Bearer token for authentication to the API server
    #[arg(long, value_name = "TOKEN", global = true)]
    pub token: Option<Token>,
    /// Username for basic authentication to the API server
    #[arg(long, value_name = "USER", global = true)]
    pub username: Option<String>,
    /// Password for basic authentication (visible in the process list)
    #[arg(long, value_name = "PASSWORD", global = true)]
    pub password: Option<Token>,
    /// Username to impersonate for the operation
    #[arg(long = "as", value_name = "USER", global = true)]
    pub as_user: Option<String>,
    /// Group to impersonate for the operation; may be repeated
    #[arg(long, value_name = "GROUP", global = true)]
    pub as_group: Vec<String>,
    /// UID to impersonate for the operation
    #[arg(long, value_name = "UID", global = true)]
    pub as_uid: Option<String>,
    /// Path to a certificate file for the certificate authority
    #[arg(long, value_name = "PATH", global = true)]
    pub certificate_authority: Option<PathBuf>,
    /// Path to a client certificate file for TLS
    #[arg(long, value_name = "PATH", global = true)]
    pub client_certificate: Option<PathBuf>,
    /// Path to a client key file for TLS
    #[arg(long, value_name = "PATH", global = true)]
    pub client_key: Option<PathBuf>,
    /// Do not verify the server's certificate (insecure)
    #[arg(long, global = true)]
    pub insecure_skip_tls_verify: bool,
    /// Server name to use for checking the server's certificate
    #[arg(long, value_name = "NAME", global = true)]
    pub tls_server_name: Option<String>,
    /// Disable compression of server responses
    #[arg(long, global = true)]
    pub disable_compression: bool,
    /// Accepted for compatibility with kubectl; has no effect
    #[arg(long, value_name = "PATH", global = true, hide = true)]
    pub cache_dir: Option<PathBuf>,
    /// How long to wait for one server request, e.g. 1s, 2m, 3h; 0 means the default
    #[arg(long, value_name = "DURATION", global = true, default_value = "0")]
    pub request_timeout: String,
}

impl From<ConnectArgs> for ConnectFlags {
    fn from(args: ConnectArgs) -> Self {
        Self {
            kubeconfig: args.kubeconfig,
            context: args.context,
            cluster: args.cluster,
            user: args.user,
            namespace: args.namespace,
            server: args.server,
            token: args.token,
            username: args.username,
            password: args.password,
            as_user: args.as_user,
            as_group: args.as_group,
            as_uid: args.as_uid,
            certificate_authority: args.certificate_authority,
            client_certificate: args.client_certificate,
            client_key: args.client_key,
            insecure_skip_tls_verify: args.insecure_skip_tls_verify,
            tls_server_name: args.tls_server_name,
            disable_compression: args.disable_compression,
            request_timeout: args.request_timeout,
        }
    }
}
