//! The settings that all requests share.

use std::sync::OnceLock;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::{ConnectFlags, Connection};
use chain_runtime::Note;
use chain_runtime::{Catalog, Runtime};

use chain_transaction::WhenBusy;

/// Runs the requests of one command. If one `Engine` makes several changes, the chain's history shows them as a single entry.
pub struct Engine {
    /// How to connect to the primary cluster.
    pub connect: ConnectFlags,
    /// The available plugins.
    pub catalog: Catalog,
    /// The name of the command in the history of a chain.
    pub command: String,
    /// If set, overrides the timeouts that plugins declare for their hooks.
    pub hook_timeout: Option<Duration>,
    /// What to do if another command is changing the chain.
    pub when_busy: WhenBusy,
    /// Decides which plugin builds may run, among the builds that are stored with a chain.
    pub acceptance: crate::acceptance::Acceptance,
    /// What the caller has allowed in advance, for example with `--yes`. Also holds the callback that asks the user for
    /// confirmation.
    pub consent: crate::Consent,
    /// True if the engine runs a scheduled task. It then has only the permissions of that task's RBAC Role.
    pub is_scheduled: bool,
    /// Whether chains are loaded without their large files, such as a genesis file. Only for commands that neither print these files
    /// nor run an operation that the user names.
    pub abridges_files: bool,
    /// The primary namespace and the name of the first chain that this engine has locked.
    pub locked_chain: OnceLock<(Connection, String)>,
    runtime: OnceLock<Runtime>,
    change_id: OnceLock<String>,
}

impl Engine {
    /// Creates an engine. It connects to nothing until it runs a request.
    pub fn new(connect: ConnectFlags, catalog: Catalog) -> Self {
        Self {
            connect,
            catalog,
            command: "apply".to_owned(),
            hook_timeout: None,
            when_busy: WhenBusy::Fail,
            acceptance: crate::acceptance::Acceptance::default(),
            consent: crate::Consent::default(),
            is_scheduled: false,
            abridges_files: false,
            locked_chain: OnceLock::new(),
            runtime: OnceLock::new(),
            change_id: OnceLock::new(),
        }
    }

    /// Returns the WebAssembly runtime, and starts it on first use. A plugin is compiled for one runtime, so all requests share it.
    pub fn runtime(&self) -> Result<Runtime> {
        if let Some(runtime) = self.runtime.get() {
            return Ok(runtime.clone());
        }
        let runtime = Runtime::new()
            .map_err(anyhow::Error::from)
            .context("cannot start the plugin engine")?;
        Ok(self.runtime.get_or_init(|| runtime).clone())
    }

    /// Returns a warning if the cache of compiled plugins was needed but could not be used.
    pub fn cache_note(&self) -> Option<Note> {
        self.runtime.get()?.cache_note().map(Note::from)
    }

    /// Returns the change ID, which is the same for all revisions that this engine creates. The first call uses `generate` to create
    /// the ID.
    pub(crate) fn change_id(&self, generate: impl FnOnce() -> String) -> &str {
        self.change_id.get_or_init(generate)
    }
}
