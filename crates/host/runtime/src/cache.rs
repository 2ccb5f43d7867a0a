//! Loads compiled components: built-in plugins from this binary, and `.wasm` plugins from the user's cache folder.
//!
//! A cache file's name contains the component's digest, the target and the engine's compatibility hash, so different program versions
//! and CPUs use separate files. A missing or damaged file is compiled again. If the cache is not writable, plugins still work but start
//! more slowly, and [`Cache::note`] explains why.

mod folder;

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::io;
use std::path::{Path, PathBuf};
use std::ptr::NonNull;
use std::sync::{Mutex, OnceLock, PoisonError};

use wasmtime::component::Component;
use wasmtime::{Engine, Result};

use super::builtin::Code;
use super::contract::{Diagnostic, Severity};

/// An on-disk cache of compiled `.wasm` components.
#[derive(Debug)]
pub struct Cache {
    /// `None` if the cache is disabled or the user has no home directory.
    folder: Option<PathBuf>,
    /// The first error from writing to the cache.
    fault: OnceLock<io::Error>,
}

impl Cache {
    /// Returns the user's cache: `$KUBECTL_CHAIN_CACHE`, `$XDG_CACHE_HOME/kubectl-chain` or `$HOME/.cache/kubectl-chain`, in that
    /// order. An empty `$KUBECTL_CHAIN_CACHE` disables the cache.
    pub fn of_user() -> Self {
        Self::new(folder::of_user(|name| std::env::var_os(name)))
    }

    /// Returns the cache in `folder`.
    pub fn at(folder: &Path) -> Self {
        Self::new(Some(folder::in_cache(folder)))
    }

    fn new(folder: Option<PathBuf>) -> Self {
        Self {
            folder,
            fault: OnceLock::new(),
        }
    }

    /// Returns a warning with a hint if writing to the cache has failed. Returns `None` if the cache works or is disabled.
    pub fn note(&self) -> Option<Diagnostic> {
        let (folder, fault) = (self.folder.as_ref()?, self.fault.get()?);
        Some(Diagnostic {
            severity: Severity::Warning,
            code: String::new(),
            path: String::new(),
            message: format!(
                "cannot use the cache directory {}, so every command recompiles plugins: {fault}",
                folder.display()
            ),
            hint: Some(
                "set KUBECTL_CHAIN_CACHE to another directory, or to an empty value to disable the cache"
                    .to_owned(),
            ),
        })
    }

    fn read(&self, name: &str) -> Option<Vec<u8>> {
        folder::read(self.folder.as_deref()?, name)
    }

    fn write(&self, name: &str, code: &[u8]) {
        if let Some(folder) = &self.folder
            && let Err(fault) = folder::write(folder, name, code)
        {
            // Keep only the first error.
            let _ = self.fault.set(fault);
        }
    }
}

/// Loads a component that is embedded in this binary, without copying it if possible. A second engine in the same process needs a copy,
/// because wasmtime registers code by its memory address.
#[allow(unsafe_code)]
pub fn embedded(engine: &Engine, code: Code) -> Result<Component> {
    static LOADED: Mutex<BTreeSet<usize>> = Mutex::new(BTreeSet::new());
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    let is_first = loaded.insert(code.as_ptr().addr());
    drop(loaded);
    // SAFETY: `Engine::precompile_component` of the same pinned wasmtime produced the bytes when this binary was built. They are part
    // of the binary or mapped from its build folder. They are page-aligned, live as long as the process, and are never written.
    unsafe {
        if crate::engine::RUNS_IN_PLACE && is_first {
            Component::deserialize_raw(engine, NonNull::from(code))
        } else {
            Component::deserialize(engine, code)
        }
    }
}

/// Loads a component from the cache, if it was compiled before.
pub fn cached(engine: &Engine, cache: &Cache, digest: &str) -> Option<Component> {
    let code = cache.read(&name(engine, digest))?;
    load(engine, &code).ok()
}

/// Compiles a component and stores it in the cache. Without a writable cache, every command compiles it again.
pub fn compiled(engine: &Engine, cache: &Cache, digest: &str, bytes: &[u8]) -> Result<Component> {
    let code = engine.precompile_component(bytes)?;
    cache.write(&name(engine, digest), &code);
    load(engine, &code)
}

/// Loads the native code of a component. The code was either just compiled, or read from the cache file that [`name`] identifies.
#[allow(unsafe_code)]
fn load(engine: &Engine, code: &[u8]) -> Result<Component> {
    // SAFETY: the bytes come from `Engine::precompile_component` of this engine, or of an engine with the same compatibility hash. The
    // cache verifies the checksum of each file. It also verifies that only this user and root can write to the file and its folder.
    unsafe { Component::deserialize(engine, code) }
}

/// Returns the name of a component's cache file.
fn name(engine: &Engine, digest: &str) -> String {
    let mut hash = std::hash::DefaultHasher::new();
    engine.precompile_compatibility_hash().hash(&mut hash);
    format!(
        "{}-{}-{:016x}.cwasm",
        digest.trim_start_matches("sha256:"),
        chain_plugin_toolchain::engine::TARGET,
        hash.finish()
    )
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;
    use crate::builtin::table;
    use crate::component::Plugin;
    use crate::engine::Runtime;

    #[test]
    fn needs_plugins_every_built_in_plugin_loads() {
        let runtime = Runtime::new().unwrap();
        for (_, digest, code) in table().plugins {
            let loaded = embedded(&runtime.engine, code);
            assert!(loaded.is_ok(), "{digest}: {:?}", loaded.err());
        }
    }

    #[test]
    fn needs_plugins_a_program_with_code_for_another_processor_says_so() {
        let (descriptor, digest, code) = &table().plugins[0];
        let target = chain_plugin_toolchain::engine::TARGET;
        let other = if cfg!(target_arch = "aarch64") {
            "riscv64"
        } else {
            "wasm32"
        };
        let mut bytes = code.to_vec();
        // The architecture appears in the ELF header and in the target name.
        bytes[18..20].copy_from_slice(&243_u16.to_le_bytes());
        let at = bytes
            .windows(target.len())
            .position(|window| window == target.as_bytes())
            .unwrap();
        bytes[at..][..other.len()].copy_from_slice(other.as_bytes());
        let plugin = Plugin::built_in(descriptor, digest, bytes.leak()).unwrap();
        let fault = plugin.interfaces(&Runtime::new().unwrap()).unwrap_err();
        let said = fault.with_hints();
        assert!(said.contains("another CPU architecture"), "{said}");
        assert!(said.contains("\nhint: download"), "{said}");
    }
}
