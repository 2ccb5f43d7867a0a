//! Loads compiled components: those in this binary, and those of `.wasm` files from the user's cache folder.
//!
//! A file of the cache is found by a name with the component's digest, the target and the engine's compatibility hash, so other
//! versions of this program and other machines have files of their own. What is not there or not whole is compiled again. Where
//! nothing can be kept, plugins work all the same, only slower, and [`Cache::note`] says why.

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

/// Compiled components of `.wasm` files, kept for the next command.
#[derive(Debug)]
pub struct Cache {
    /// None if the user wants no cache, or has no folder of his own.
    folder: Option<PathBuf>,
    /// Why a component could not be kept: the first cause.
    fault: OnceLock<io::Error>,
}

impl Cache {
    /// The cache in `$KUBECTL_CHAIN_CACHE`, which is none if that is empty; else in `$XDG_CACHE_HOME/kubectl-chain`, else in
    /// `$HOME/.cache/kubectl-chain`.
    pub fn of_user() -> Self {
        Self::new(folder::of_user(|name| std::env::var_os(name)))
    }

    /// The cache in `folder`.
    pub fn at(folder: &Path) -> Self {
        Self::new(Some(folder::in_cache(folder)))
    }

    fn new(folder: Option<PathBuf>) -> Self {
        Self {
            folder,
            fault: OnceLock::new(),
        }
    }

    /// Why a component could not be kept, and what to do. Nothing if all were kept, or if there is no folder for them.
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
            // The first cause is enough.
            let _ = self.fault.set(fault);
        }
    }
}

/// Loads a component that this binary carries, in place if possible. wasmtime registers code by its address, so
/// a second engine gets a copy.
#[allow(unsafe_code)]
pub fn embedded(engine: &Engine, code: Code) -> Result<Component> {
    static LOADED: Mutex<BTreeSet<usize>> = Mutex::new(BTreeSet::new());
    let code = code.bytes();
    let mut loaded = LOADED.lock().unwrap_or_else(PoisonError::into_inner);
    let is_first = loaded.insert(code.as_ptr().addr());
    drop(loaded);
    // SAFETY: the bytes were made by `Engine::precompile_component` of the same pinned wasmtime when this binary was
    // built, and are part of the binary itself or mapped from its build folder: aligned to a page, they live as long as
    // the process and are never written.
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

/// Compiles a component into the cache. Where nothing can be kept, this is done for each command.
pub fn compiled(engine: &Engine, cache: &Cache, digest: &str, bytes: &[u8]) -> Result<Component> {
    let code = engine.precompile_component(bytes)?;
    cache.write(&name(engine, digest), &code);
    load(engine, &code)
}

/// Loads the code of a component that was compiled just now, or that the cache gave under [`name`].
#[allow(unsafe_code)]
fn load(engine: &Engine, code: &[u8]) -> Result<Component> {
    // SAFETY: the bytes come from `Engine::precompile_component`: of this very engine, or of one with the same compatibility
    // hash. The cache gives only what is as it was written, from a file and a folder that nobody but this user and root can
    // write to.
    unsafe { Component::deserialize(engine, code) }
}

/// The name of a component's file in the cache.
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
    use super::*;
    use crate::builtin::table;
    use crate::component::Plugin;
    use crate::engine::Runtime;

    #[test]
    fn needs_plugins_every_built_in_plugin_loads() {
        let runtime = Runtime::new().unwrap();
        for (_, digest, code) in table().plugins {
            let loaded = embedded(&runtime.engine, *code);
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
        let mut bytes = code.bytes().to_vec();
        // The processor stands in the header of the ELF file, and in the target's name.
        bytes[18..20].copy_from_slice(&243_u16.to_le_bytes());
        let at = bytes
            .windows(target.len())
            .position(|it| it == target.as_bytes())
            .unwrap();
        bytes[at..][..other.len()].copy_from_slice(other.as_bytes());
        let plugin = Plugin::built_in(descriptor, digest, Code::Ready(bytes.leak())).unwrap();
        let fault = plugin.interfaces(&Runtime::new().unwrap()).unwrap_err();
        let said = fault.to_string();
        assert!(said.contains("another CPU architecture"), "{said}");
        assert!(said.contains("\nhint: download"), "{said}");
    }
}
