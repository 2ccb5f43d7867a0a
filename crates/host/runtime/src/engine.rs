//! The wasmtime engine that all sandboxes of a run share, and the linker that provides the contract's five imports.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use wasmtime::Engine;
use wasmtime::component::{HasSelf, Linker};

use super::cache::Cache;
use super::contract::{Diagnostic, host};
use super::limits::Ticker;
use super::sandbox::StoreData;

/// Whether precompiled code runs in place. This requires Linux, which lets a program execute its own read-only data. It also requires
/// x86-64, where the instruction cache need not be flushed afterward. Elsewhere, wasmtime copies and publishes the code, which costs about
/// a millisecond per component.
pub(super) const RUNS_IN_PLACE: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// The wasmtime engine of this process. Cheap to clone.
#[derive(Clone)]
pub struct Runtime {
    pub(super) engine: Engine,
    pub(super) linker: Arc<Linker<StoreData>>,
    pub(super) max_call_time: Duration,
    pub(super) cache: Arc<Cache>,
    _ticker: Arc<Ticker>,
}

impl std::fmt::Debug for Runtime {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Runtime")
    }
}

impl Runtime {
    /// Starts the engine, which takes about 30 µs, and a thread that advances its epoch.
    pub fn new() -> wasmtime::Result<Self> {
        let config = &mut chain_plugin_toolchain::engine::config()?;
        #[cfg(unix)]
        config.with_custom_code_memory(RUNS_IN_PLACE.then(super::code::in_place));
        let engine = Engine::new(config)?;
        let mut linker = Linker::new(&engine);
        host::add_to_linker::<StoreData, HasSelf<StoreData>>(&mut linker, |data| data)?;
        let ticker = Arc::new(Ticker::start(&engine));
        Ok(Self {
            engine,
            linker: Arc::new(linker),
            max_call_time: Duration::MAX,
            cache: Arc::new(Cache::of_user()),
            _ticker: ticker,
        })
    }

    /// Caches compiled components in `folder`, regardless of the environment variables.
    #[must_use]
    pub fn with_cache(mut self, folder: PathBuf) -> Self {
        self.cache = Arc::new(Cache::at(&folder));
        self
    }

    /// Returns a warning if compiled plugins could not be cached. Returns `None` if the cache works or is disabled.
    pub fn cache_note(&self) -> Option<Diagnostic> {
        self.cache.note()
    }

    /// Sets a maximum duration for each plugin call. This maximum also applies if a plugin's descriptor requests a longer time limit.
    #[must_use]
    pub fn with_max_call_time(mut self, max_call_time: Duration) -> Self {
        self.max_call_time = max_call_time;
        self
    }
}
