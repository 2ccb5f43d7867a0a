//! Connects applications to a chain: reads its connection settings, forwards its ports, and manages Secrets for pods.
//!
//! For an application on this computer, call `endpoints`, open a [`Forwarder`], and pass its
//! [`local_ports`](Forwarder::local_ports) to `connection_settings`.

mod files;
mod forwarder;

use std::borrow::Cow;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use chain_plugin_sdk::connect::{Answer, Arguments, Endpoint};
use chain_runtime::keywords::OperationKeywords;

pub use self::files::{Folder, env_script};
pub use self::forwarder::Forwarder;
use chain_diagnostic::{Diagnose, suggest};
use chain_engine::change;
use chain_engine::change::{Options, Request};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::stored::address_finder::AddressFinder;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Event, Progress};
use chain_model::spec::names::invalid_connect_secret;
use chain_model::spec::{ChainFile, ConnectSecret};
use chain_operate::operate::{CONNECT, OperationScope, hooks};
use chain_render::connect::KeySource;
use chain_render::{connect as hook, connect_secrets};

/// Why an application cannot be connected.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum ConnectError {
    #[error("{}", hook::ConnectError::NoHook(stack.clone()))]
    #[hint("to forward a port of one node, run: {}", suggest!("port-forward", chain, "NODE", "PORT"))]
    NoHook { chain: String, stack: String },
    #[error(transparent)]
    Settings(#[from] hook::ConnectError),
    #[error("invalid Secret name `{name}`: {reason}")]
    SecretName { name: String, reason: String },
    #[error("chain `{chain}` has no connection Secret `{name}`; {}", match known.as_slice() {
        [] => "it has none".to_owned(),
        names => format!("it has: {}", names.join(", ")),
    })]
    UnknownSecret {
        chain: String,
        name: String,
        known: Vec<String>,
    },
    #[error("chain `{0}` has other pending changes that restart nodes")]
    #[hint("to apply them first, run: {}", suggest!("apply", .0))]
    WouldRestart(String),
    #[error("all nodes that serve applications are stopped")]
    #[hint("to start them, run: {}", suggest!("start", .0, "--all"))]
    Stopped(String),
    #[error("no node became ready within {} s", timeout.as_secs())]
    #[hint("to see why, run: {}", suggest!("status", chain))]
    NotReady { chain: String, timeout: Duration },
    #[error("{} exists and was not written by this command", .0.display())]
    #[hint("choose another folder with --dir")]
    ForeignFile(PathBuf),
}

/// A Secret that was created or updated to give application pods their connection settings.
#[derive(Debug)]
pub struct AppliedSecret {
    /// The name of the Secret.
    pub name: String,
    /// The folder at which a pod must mount the files.
    pub mount_path: String,
    /// For each file, its key in the Secret's `data` map and its path relative to `mount_path`.
    pub files: Vec<(String, String)>,
}

/// Returns the endpoints that an application connects to when it acts as `user`. This function does not read any private keys.
pub async fn endpoints(chain: &ChainContext, user: Option<&str>) -> Result<Vec<Endpoint>> {
    check_hook(chain)?;
    let arguments = Arguments {
        user: user.map(ToOwned::to_owned),
        ..Arguments::default()
    };
    let network = NetworkHooks::new(chain)?;
    let scope = network.scope();
    let described = hook::describe(&chain.services, &scope, &chain.runtime, &arguments).await;
    Ok(described.map_err(ConnectError::from)?.answer.endpoints)
}

/// Returns the connection settings of a chain. Reads only the key Secrets of the credentials that it returns.
pub async fn connection_settings(
    chain: &ChainContext,
    arguments: &Arguments,
    progress: &Progress,
) -> Result<Answer> {
    let described = describe(chain, arguments).await?;
    for (plugin, note) in &described.notes {
        progress.emit(Event::PluginNote {
            plugin,
            note: note.clone(),
        });
    }
    Ok(described.answer)
}

async fn describe(chain: &ChainContext, arguments: &Arguments) -> Result<hook::Described> {
    check_hook(chain)?;
    let mut topology = Cow::Borrowed(&chain.topology);
    let wants_addresses = hooks(&chain.services, CONNECT)
        .any(|(_, operation)| OperationKeywords::of(operation).needs_addresses);
    if wants_addresses {
        match AddressFinder::of(chain).await {
            Ok(finder) => topology.to_mut().subjects = finder.subjects_for_clients(),
            // Continue without external addresses if the user may not list Services. The addresses are optional, and a developer
            // should not need that permission.
            Err(error) if error.is_forbidden() => {}
            Err(error) => return Err(error.into()),
        }
    }
    let network = NetworkHooks::new(chain)?;
    let scope = OperationScope {
        topology: &topology,
        ..network.scope()
    };
    let keys = KeySource {
        store: &chain.store,
        head: &chain.head,
        unlisted: Vec::new(),
    };
    let (services, runtime) = (&chain.services, &chain.runtime);
    let described = hook::describe_for(
        services,
        &scope,
        runtime,
        arguments,
        Some(&keys),
        hook::Receiver::Workstation,
    );
    Ok(described.await.map_err(ConnectError::from)?)
}

/// Adds or replaces an entry of `spec.connectSecrets`, and applies the chain. No node restarts.
pub async fn add_connect_secret(
    engine: &Engine,
    chain: &ChainContext,
    name: &str,
    entry: ConnectSecret,
    progress: &Progress,
) -> Result<AppliedSecret> {
    if let Some(reason) = invalid_connect_secret(name) {
        let name = name.to_owned();
        return Err(ConnectError::SecretName { name, reason }.into());
    }
    let arguments = connect_secrets::arguments(&chain.head, name, &entry);
    let hook::Described { answer, notes } = describe(chain, &arguments).await?;
    // Report the plugins' messages. Skip the warnings about environment variables that a plugin has not declared, because the
    // plan reports them later. In a Secret, such variables are not renamed.
    for (plugin, note) in notes
        .iter()
        .filter(|(_, note)| note.code != chain_render::missing_permission::CODE)
    {
        progress.emit(Event::PluginNote {
            plugin,
            note: note.clone(),
        });
    }
    let command = format!("connect --secret {name}");
    exclusive(async {
        let mut file = engine.own(chain, &command, progress).await?.file().await?;
        file.spec
            .connect_secrets
            .get_or_insert_default()
            .insert(name.to_owned(), entry);
        apply_without_restart(engine, file, command, progress).await
    })
    .await?;
    let paths = answer.files.into_iter().map(|file| file.path);
    Ok(AppliedSecret {
        name: connect_secrets::secret_name(&chain.head.chain, name),
        mount_path: arguments.dir,
        files: paths
            .map(|path| (chain_render::connect::variables::file_key(&path), path))
            .collect(),
    })
}

/// Removes an entry of `spec.connectSecrets`, and prunes its Secret. `name` is the name of the entry or of the Secret.
pub async fn remove_connect_secret(
    engine: &Engine,
    chain: &ChainContext,
    name: &str,
    progress: &Progress,
) -> Result<()> {
    let command = format!("connect --remove-secret {name}");
    exclusive(async {
        let mut file = engine.own(chain, &command, progress).await?.file().await?;
        let entries = file.spec.connect_secrets.get_or_insert_default();
        let short = name.strip_prefix(&connect_secrets::secret_name(&chain.head.chain, ""));
        let removed = entries.remove(name).or_else(|| entries.remove(short?));
        if removed.is_none() {
            return Err(ConnectError::UnknownSecret {
                chain: chain.head.chain.clone(),
                name: name.to_owned(),
                known: entries.keys().cloned().collect(),
            }
            .into());
        }
        apply_without_restart(engine, file, command, progress).await
    })
    .await
}

/// Applies a chain. Fails if that would restart pods, which can happen after an interrupted change.
async fn apply_without_restart(
    engine: &Engine,
    file: ChainFile,
    command: String,
    progress: &Progress,
) -> Result<()> {
    let options = Options {
        command: Some(command),
        refuse_pending: true,
        ..Options::default()
    };
    let plan = Box::pin(engine.plan(Request::new(file, options), progress)).await?;
    let updates = change::summary(&plan).and_then(|summary| summary.updates);
    if updates.is_some_and(|updates| updates.restarts > 0) {
        return Err(ConnectError::WouldRestart(plan.resolved().chain.clone()).into());
    }
    Box::pin(engine.apply(plan, progress)).await.map(drop)
}

fn check_hook(chain: &ChainContext) -> Result<(), ConnectError> {
    if hook::is_provided(&chain.services) {
        return Ok(());
    }
    Err(ConnectError::NoHook {
        chain: chain.head.chain.clone(),
        stack: chain.resolved.stack.plugin.name().to_owned(),
    })
}
