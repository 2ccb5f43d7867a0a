//! Builds a client from kubectl's connection flags and kubeconfig rules.
//!
//! `$KUBECONFIG` may be a list, and the context's namespace is respected. A pod without a kubeconfig uses its service account. Building
//! a [`Connection`] sends no requests, so an unreachable server is detected only by the first request. All callers share one limit on
//! concurrent requests, because each request to a server without HTTP/2 needs its own connection.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use kube::config::{Config, Context, ExecConfig, Kubeconfig};
use tokio::sync::Semaphore;

use crate::api::kubeconfig::{self, SERVER_FORMAT, read_kubeconfig_file};
use crate::api::transport;
use crate::error::{ClientError, ClusterError};
use crate::forward::ConnectionPool;
use chain_diagnostic::suggestion::Scope;
use chain_process::proxy::Proxy;

/// The default limit on concurrent requests.
pub(crate) const DEFAULT_CONCURRENCY: usize = 64;

/// The timeout for one attempt of a request, unless `--request-timeout` overrides it.
const DEFAULT_REQUEST_TIMEOUT: Duration = Duration::from_mins(1);

/// The values of kubectl's connection flags. The default uses the current context of the user's kubeconfig.
#[derive(Debug, Clone, Default)]
pub struct ConnectFlags {
    /// Path to the kubeconfig file to use
    pub kubeconfig: Option<PathBuf>,
    /// The name of the kubeconfig context to use
    pub context: Option<String>,
    /// The name of the kubeconfig cluster to use
    pub cluster: Option<String>,
    /// The name of the kubeconfig user to use
    pub user: Option<String>,
    /// The namespace to work in
    pub namespace: Option<String>,
    /// The address and port of the Kubernetes API server
    pub server: Option<String>,
    /// Bearer token for authentication to the API server
    pub token: Option<Token>,
    /// Username for basic authentication to the API server
    pub username: Option<String>,
    /// Password for basic authentication (visible in the process list)
    pub password: Option<Token>,
    /// Username to impersonate for the operation
    pub as_user: Option<String>,
    /// Group to impersonate for the operation; may be repeated
    pub as_group: Vec<String>,
    /// UID to impersonate for the operation
    pub as_uid: Option<String>,
    /// Path to a certificate file for the certificate authority
    pub certificate_authority: Option<PathBuf>,
    /// Path to a client certificate file for TLS
    pub client_certificate: Option<PathBuf>,
    /// Path to a client key file for TLS
    pub client_key: Option<PathBuf>,
    /// Do not verify the server's certificate (insecure)
    pub insecure_skip_tls_verify: bool,
    /// Server name to use for checking the server's certificate
    pub tls_server_name: Option<String>,
    /// Disable compression of server responses
    pub disable_compression: bool,
    /// How long to wait for one server request, e.g. 1s, 2m, 3h; 0 means the default
    pub request_timeout: String,
}

impl ConnectFlags {
    /// Returns the connection flags to include in the commands that hints suggest. Omits `--token` and `--password`, because they are
    /// secrets.
    pub fn scope(&self) -> Scope {
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let words = |flags: Vec<(&str, Option<String>)>| {
            let given = flags
                .into_iter()
                .filter_map(|(flag, value)| Some([flag.to_owned(), value?]));
            given.flatten().collect::<Vec<String>>()
        };
        let mut identity = vec![
            ("--kubeconfig", path(&self.kubeconfig)),
            ("--as", self.as_user.clone()),
            ("--as-uid", self.as_uid.clone()),
        ];
        identity.extend(
            self.as_group
                .iter()
                .map(|group| ("--as-group", Some(group.clone()))),
        );
        let mut server = words(vec![
            ("--cluster", self.cluster.clone()),
            ("--user", self.user.clone()),
            ("--server", self.server.clone()),
            ("--certificate-authority", path(&self.certificate_authority)),
            ("--client-certificate", path(&self.client_certificate)),
            ("--client-key", path(&self.client_key)),
            ("--tls-server-name", self.tls_server_name.clone()),
        ]);
        if self.insecure_skip_tls_verify {
            server.push("--insecure-skip-tls-verify".to_owned());
        }
        Scope {
            identity: words(identity),
            server,
            context: self.context.clone(),
            namespace: self.namespace.clone(),
            ..Scope::default()
        }
    }

    /// Parses `--server`.
    pub(crate) fn server_url(&self) -> Result<Option<http::Uri>, ClusterError> {
        let parse = |server: &String| {
            kubeconfig::parse_server(server, "https").ok_or_else(|| ClusterError::Flag {
                flag: "--server",
                reason: format!("invalid URL {server:?}: {SERVER_FORMAT}"),
            })
        };
        self.server.as_ref().map(parse).transpose()
    }

    /// Returns the flags for another context. Drops the flags that are specific to one server or one set of credentials.
    #[must_use]
    pub fn for_context(&self, context: &str) -> Self {
        Self {
            kubeconfig: self.kubeconfig.clone(),
            context: Some(context.to_owned()),
            as_user: self.as_user.clone(),
            as_group: self.as_group.clone(),
            as_uid: self.as_uid.clone(),
            disable_compression: self.disable_compression,
            request_timeout: self.request_timeout.clone(),
            ..Self::default()
        }
    }
}

/// A bearer token or a password. `Debug` redacts the value.
#[derive(Clone)]
pub struct Token(String);

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Token(***)")
    }
}

impl std::str::FromStr for Token {
    type Err = std::convert::Infallible;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Ok(Self(text.to_owned()))
    }
}

/// A connection to one cluster as one user, with a working namespace.
#[derive(Clone)]
pub struct Connection {
    /// The client for streaming requests (logs, exec, watch).
    pub client: kube::Client,
    /// The client for all other requests. See [`crate::request`].
    pub(crate) requests: kube::Client,
    /// The working namespace: `--namespace`, the context's namespace or `default`, in that order.
    pub namespace: String,
    /// The context's name, or "" when running in a pod.
    pub context_name: String,
    /// The server's URL.
    pub server: String,
    pub(crate) in_flight: Arc<Semaphore>,
    /// Reusable connections to pod ports.
    pub(crate) pod_connections: ConnectionPool,
    pub(crate) request_timeout: Duration,
    /// The kubeconfig's exec plugin, for error messages.
    pub(crate) credential_plugin: Option<Arc<ExecConfig>>,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Connection")
            .field("server", &self.server)
            .field("context_name", &self.context_name)
            .field("namespace", &self.namespace)
            .finish_non_exhaustive()
    }
}

impl Connection {
    /// Creates a connection from the flags, with [`DEFAULT_CONCURRENCY`]. Sends no requests, but may run a credential plugin.
    ///
    /// Fails if the kubeconfig is missing or invalid, if the context, cluster or user is unknown, or if a certificate is unusable.
    pub async fn open(flags: &ConnectFlags) -> Result<Self, ClusterError> {
        Self::open_with(flags, DEFAULT_CONCURRENCY).await
    }

    /// Like [`Connection::open`], but allows at most `concurrency` concurrent requests.
    #[allow(
        clippy::unused_async,
        reason = "the clients must be built on the async runtime"
    )]
    pub async fn open_with(flags: &ConnectFlags, concurrency: usize) -> Result<Self, ClusterError> {
        let request_timeout =
            parse_timeout(&flags.request_timeout)?.unwrap_or(DEFAULT_REQUEST_TIMEOUT);
        let Target {
            mut config,
            context_name,
            proxy,
        } = load(flags)?;
        if let Some(namespace) = &flags.namespace {
            config.default_namespace.clone_from(namespace);
        }
        let server = config.cluster_url.to_string();
        let server = server.trim_end_matches('/').to_owned();
        let namespace = config.default_namespace.clone();
        let token_file = kubeconfig::select_credentials(&mut config.auth_info)?;
        let credential_plugin = config.auth_info.exec.clone().map(Arc::new);
        let clients = transport::clients(&config, &server, proxy, token_file).map_err(|error| {
            let source = ClientError::from(error);
            match credential_plugin.as_deref() {
                Some(plugin) if source.is_from_credential_plugin() => {
                    ClusterError::credential_plugin(plugin, source)
                }
                _ => ClusterError::Setup {
                    server: server.clone(),
                    source,
                },
            }
        })?;
        Ok(Self {
            client: clients.streams,
            requests: clients.requests,
            namespace,
            context_name,
            server,
            in_flight: Arc::new(Semaphore::new(concurrency.max(1))),
            pod_connections: ConnectionPool::default(),
            request_timeout,
            credential_plugin,
        })
    }

    /// Returns a copy of the connection with another working namespace.
    #[must_use]
    pub fn in_namespace(&self, namespace: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            ..self.clone()
        }
    }
}

/// Returns the working namespace without connecting: `--namespace`, the context's namespace, the pod's namespace or `default`, in that
/// order.
///
/// A missing kubeconfig is allowed, so that rendering works without one. Fails if the kubeconfig is invalid, or if an explicitly
/// requested context does not exist.
pub fn namespace_of(flags: &ConnectFlags) -> Result<String, ClusterError> {
    if let Some(namespace) = &flags.namespace {
        return Ok(namespace.clone());
    }
    let Some(kubeconfig) = read_kubeconfig(flags)? else {
        return Ok(
            Config::incluster().map_or_else(|_| "default".to_owned(), |c| c.default_namespace)
        );
    };
    let wanted = flags
        .context
        .as_ref()
        .or(kubeconfig.current_context.as_ref());
    let found = kubeconfig
        .contexts
        .iter()
        .find(|c| Some(&c.name) == wanted)
        .and_then(|c| c.context.as_ref());
    match (found, &flags.context) {
        (None, Some(context)) => Err(unknown_context(context, &kubeconfig)),
        (found, _) => Ok(found
            .and_then(|c| c.namespace.clone())
            .filter(|n| !n.is_empty())
            .unwrap_or_else(|| "default".to_owned())),
    }
}

/// Reads and merges the kubeconfig files. Returns `None` if no file exists at the default path or in `$KUBECONFIG`.
fn read_kubeconfig(flags: &ConnectFlags) -> Result<Option<Kubeconfig>, ClusterError> {
    let broken = |error| ClusterError::Kubeconfig(Box::new(error));
    if let Some(path) = &flags.kubeconfig {
        return read_kubeconfig_file(path).map(Some).map_err(broken);
    }
    // Like kubectl, skip files in the list that do not exist.
    if let Some(list) = std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
        let mut merged: Option<Kubeconfig> = None;
        for path in std::env::split_paths(&list).filter(|p| !p.as_os_str().is_empty() && p.exists())
        {
            let next = read_kubeconfig_file(&path).map_err(broken)?;
            merged = Some(match merged {
                None => next,
                Some(first) => first.merge(next).map_err(broken)?,
            });
        }
        return Ok(merged);
    }
    let Some(path) = default_kubeconfig().filter(|path| path.exists()) else {
        return Ok(None);
    };
    read_kubeconfig_file(&path).map(Some).map_err(broken)
}

fn default_kubeconfig() -> Option<PathBuf> {
    std::env::home_dir().map(|home| home.join(".kube").join("config"))
}

fn searched() -> String {
    match std::env::var("KUBECONFIG") {
        Ok(list) if !list.is_empty() => format!("{list} (from KUBECONFIG)"),
        _ => default_kubeconfig().map_or_else(
            || "~/.kube/config".to_owned(),
            |path| path.display().to_string(),
        ),
    }
}

fn unknown_context(context: &str, kubeconfig: &Kubeconfig) -> ClusterError {
    ClusterError::UnknownContext {
        context: context.to_owned(),
        known: kubeconfig.contexts.iter().map(|c| c.name.clone()).collect(),
    }
}

/// The server that the flags, the kubeconfig and the environment select.
struct Target {
    config: Config,
    /// Empty without a kubeconfig context.
    context_name: String,
    proxy: Option<Proxy>,
}

impl From<Config> for Target {
    fn from(config: Config) -> Self {
        Self {
            config,
            context_name: String::new(),
            proxy: None,
        }
    }
}

fn load(flags: &ConnectFlags) -> Result<Target, ClusterError> {
    let mut target = match read_kubeconfig(flags)? {
        Some(kubeconfig) => from_kubeconfig(flags, &kubeconfig)?,
        None => without_kubeconfig(flags)?.into(),
    };
    apply_flags(&mut target.config, flags)?;
    // As in kubectl, send no credentials without TLS.
    if target.config.cluster_url.scheme_str() == Some("http") {
        let user = std::mem::take(&mut target.config.auth_info);
        target.config.auth_info = kube::config::AuthInfo {
            impersonate: user.impersonate,
            impersonate_uid: user.impersonate_uid,
            impersonate_groups: user.impersonate_groups,
            impersonate_user_extra: user.impersonate_user_extra,
            ..Default::default()
        };
    }
    // As in kubectl, `proxy-url` overrides the environment, including NO_PROXY.
    if target.proxy.is_none() {
        let server = &target.config.cluster_url;
        let variables = match server.scheme_str() {
            Some("http") => ["HTTP_PROXY", "http_proxy"],
            _ => ["HTTPS_PROXY", "https_proxy"],
        };
        target.proxy = Proxy::from_env(&variables, server)?;
    }
    Ok(target)
}

fn from_kubeconfig(flags: &ConnectFlags, kubeconfig: &Kubeconfig) -> Result<Target, ClusterError> {
    let named = |entries: Vec<String>, what: &'static str, wanted: &Option<String>| match wanted {
        Some(name) if !entries.contains(name) => Err(ClusterError::UnknownEntry {
            what,
            name: name.clone(),
            known: entries,
        }),
        _ => Ok(()),
    };
    named(
        kubeconfig.clusters.iter().map(|c| c.name.clone()).collect(),
        "cluster",
        &flags.cluster,
    )?;
    named(
        kubeconfig
            .auth_infos
            .iter()
            .map(|u| u.name.clone())
            .collect(),
        "user",
        &flags.user,
    )?;
    let known: Vec<String> = kubeconfig.contexts.iter().map(|c| c.name.clone()).collect();
    let context = flags
        .context
        .clone()
        .or_else(|| kubeconfig.current_context.clone())
        .filter(|name| !name.is_empty());
    let unnamed = Context::default();
    let entry = match &context {
        Some(name) => {
            let entry = kubeconfig.contexts.iter().find(|c| c.name == *name);
            let entry = entry.and_then(|c| c.context.as_ref());
            entry.ok_or_else(|| unknown_context(name, kubeconfig))?
        }
        None if flags.server.is_some() || flags.cluster.is_some() => &unnamed,
        None => return Err(ClusterError::NoCurrentContext { known }),
    };
    let (config, proxy) = kubeconfig::resolve(kubeconfig, entry, flags)?;
    Ok(Target {
        config,
        context_name: context.unwrap_or_default(),
        proxy,
    })
}

fn without_kubeconfig(flags: &ConnectFlags) -> Result<Config, ClusterError> {
    if let Some(context) = &flags.context {
        return Err(ClusterError::UnknownContext {
            context: context.clone(),
            known: Vec::new(),
        });
    }
    if let Some(server) = flags.server_url()? {
        return Ok(Config::new(server));
    }
    Config::incluster().map_err(|_| ClusterError::NoKubeconfig {
        searched: searched(),
    })
}

fn apply_flags(config: &mut Config, flags: &ConnectFlags) -> Result<(), ClusterError> {
    if let Some(Token(token)) = &flags.token {
        // As in kubectl, a token overrides all other credentials.
        config.auth_info.token = Some(token.as_str().into());
        config.auth_info.token_file = None;
        config.auth_info.exec = None;
        config.auth_info.auth_provider = None;
        config.auth_info.username = None;
        config.auth_info.password = None;
    }
    if let Some(username) = &flags.username {
        config.auth_info.username = Some(username.clone());
    }
    if let Some(Token(password)) = &flags.password {
        config.auth_info.password = Some(password.as_str().into());
    }
    if flags.disable_compression {
        config.disable_compression = true;
    }
    let text = |path: &PathBuf| path.to_string_lossy().into_owned();
    if let Some(path) = &flags.client_certificate {
        config.auth_info.client_certificate = Some(text(path));
        config.auth_info.client_certificate_data = None;
    }
    if let Some(path) = &flags.client_key {
        config.auth_info.client_key = Some(text(path));
        config.auth_info.client_key_data = None;
    }
    if let Some(path) = &flags.certificate_authority {
        if !path.is_file() {
            return Err(ClusterError::Flag {
                flag: "--certificate-authority",
                reason: format!("no such file: {}", path.display()),
            });
        }
        config.root_cert_file = Some(path.clone());
        config.root_cert = None;
    }
    if flags.insecure_skip_tls_verify {
        config.accept_invalid_certs = true;
        config.root_cert = None;
        config.root_cert_file = None;
    }
    if let Some(name) = &flags.tls_server_name {
        config.tls_server_name = Some(name.clone());
    }
    if let Some(user) = &flags.as_user {
        config.auth_info.impersonate = Some(user.clone());
    } else if !flags.as_group.is_empty() || flags.as_uid.is_some() {
        return Err(ClusterError::Flag {
            flag: "--as-group",
            reason: "impersonating a group or UID requires --as".to_owned(),
        });
    }
    if !flags.as_group.is_empty() {
        config.auth_info.impersonate_groups = Some(flags.as_group.clone());
    }
    if let Some(uid) = &flags.as_uid {
        config.auth_info.impersonate_uid = Some(uid.clone());
    }
    Ok(())
}

/// Parses a duration like kubectl does: a number of seconds, or numbers with units. Returns `None` for `0`.
fn parse_timeout(text: &str) -> Result<Option<Duration>, ClusterError> {
    let bad = || ClusterError::Flag {
        flag: "--request-timeout",
        reason: format!("invalid duration {text:?}: expected a value such as 30s, 2m or 1h30m"),
    };
    if text.is_empty() {
        return Ok(None);
    }
    if let Ok(seconds) = text.parse::<u64>() {
        return Ok((seconds > 0).then(|| Duration::from_secs(seconds)));
    }
    let total = chain_plugin_sdk::duration::parse_saturating(text).ok_or_else(bad)?;
    Ok((total > Duration::ZERO).then_some(total))
}

#[cfg(test)]
mod tests;
