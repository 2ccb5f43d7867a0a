//! A plugin: a component with its digest and descriptor. If the component is not compiled yet, it is compiled on first use.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_toolchain::section;
use chain_plugin_toolchain::template::SECTION;
use wasmtime::component::{Component, InstancePre};

use super::base::Derivation;
use super::builtin::{self, Code};
use super::cache;
use super::contract_version::{self, ContractVersion};
use super::engine::Runtime;
use super::error::PluginError;
use super::flags;
use super::installed::InstalledPlugin;
use super::keywords::Keywords;
use super::limits::{DEFAULT_CALL_TIME, DEFAULT_MEMORY, MAX_CALL_TIME, MAX_FILE_BYTES, MAX_MEMORY};
use super::recorded;
use super::sandbox::StoreData;
use super::template;
use chain_diagnostic::{diagnostic, suggest};
use chain_process::log_target::PLUGIN;

/// The [`Plugin::origin`] of a built-in plugin.
const BUILT_IN: &str = "built-in";
/// The [`Plugin::origin`] of an installed plugin.
const INSTALLED: &str = "installed";

/// Where a plugin's code comes from.
enum Source {
    /// Embedded in this binary, precompiled for its target.
    BuiltIn(Code),
    /// The bytes of a component.
    Component(Vec<u8>),
    /// The path of an installed component. The file is read only when the component must be compiled.
    Installed(PathBuf),
    /// A component that was read from a chain and accepted by the user. Also holds the permissions that the user granted to it.
    Accepted(Vec<u8>, BTreeSet<String>),
    /// No code. See [`crate::placeholder`].
    Placeholder,
}

/// The resource limits of a plugin's sandbox.
#[derive(Debug, Clone, Copy)]
pub struct SandboxBudget {
    /// The memory limit in bytes.
    pub memory: usize,
    /// The time limit for one call.
    pub time: Duration,
}

/// The names of the interfaces that a component imports and exports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Interfaces {
    /// The interfaces that the component needs from the host.
    pub imports: Vec<String>,
    /// The interfaces that the component implements.
    pub exports: Vec<String>,
}

/// A plugin that can be called.
pub struct Plugin {
    /// The plugin's self-description.
    pub descriptor: Descriptor,
    /// The component's digest: `sha256:` and 64 hex digits.
    pub digest: String,
    /// Where the plugin comes from: `built-in`, `installed`, or a file path. The path refers to a file that the user gave, or to a build
    /// that was saved for existing chains.
    pub origin: String,
    /// A public address of this exact build, in the form that `plugin install` accepts. Empty if unknown.
    pub address: String,
    /// The public key that signed an installed plugin. Empty if unknown.
    pub signed_by: String,
    /// The built-in plugin of the same name that this plugin replaces.
    pub replaces: Option<SharedPlugin>,
    /// The contract version that the plugin was built for.
    pub contract: ContractVersion,
    source: Source,
    prepared: OnceLock<InstancePre<StoreData>>,
    /// Held while loading, so that concurrent threads load the component only once.
    preparing: Mutex<()>,
    budget: SandboxBudget,
    /// The bundle that holds a template plugin's templates and settings. It is set when the plugin is loaded, but only if the plugin runs
    /// in the precompiled template engine of this binary.
    bundle: OnceLock<Arc<str>>,
    keywords: OnceLock<Keywords>,
    pub(crate) derivation: Option<Arc<Derivation>>,
}

impl std::fmt::Debug for Plugin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Plugin({} {})", self.descriptor.name, self.digest)
    }
}

impl Plugin {
    /// Creates a built-in plugin from its descriptor JSON and precompiled code.
    pub fn built_in(descriptor: &str, digest: &str, code: Code) -> Result<Self, PluginError> {
        let descriptor: Descriptor = parse(descriptor.as_bytes(), "built-in plugin")?;
        let source = Source::BuiltIn(code);
        let contract = contract_version::HOST;
        Ok(Self::new(
            descriptor,
            digest.to_owned(),
            BUILT_IN,
            contract,
            source,
        ))
    }

    /// Creates an installed plugin whose component is at `path`. Fails if this host does not support the plugin's contract version.
    pub fn installed(installed: InstalledPlugin, path: PathBuf) -> Result<Self, PluginError> {
        let InstalledPlugin {
            digest,
            contract,
            address,
            signed_by,
            descriptor,
            ..
        } = installed;
        contract_version::check(contract).map_err(|cause| PluginError::Foreign {
            plugin: descriptor.name.clone(),
            cause,
        })?;
        let source = Source::Installed(path);
        Ok(Self {
            address,
            signed_by,
            ..Self::new(descriptor, digest, INSTALLED, contract, source).with_base()?
        })
    }

    fn new(
        descriptor: Descriptor,
        digest: String,
        origin: &str,
        contract: ContractVersion,
        source: Source,
    ) -> Self {
        Self {
            budget: sandbox_budget(&descriptor),
            descriptor,
            digest,
            origin: origin.to_owned(),
            address: String::new(),
            signed_by: String::new(),
            replaces: None,
            contract,
            source,
            prepared: OnceLock::new(),
            preparing: Mutex::default(),
            bundle: OnceLock::new(),
            keywords: OnceLock::new(),
            derivation: None,
        }
    }

    /// If the descriptor names a base plugin, merges the base plugin's descriptor into this plugin's descriptor.
    fn with_base(mut self) -> Result<Self, PluginError> {
        let derivation =
            Derivation::of(&self.descriptor).map_err(|cause| PluginError::Foreign {
                plugin: self.name().to_owned(),
                cause,
            })?;
        if let Some(derivation) = derivation {
            self.descriptor = derivation.descriptor();
            self.budget = sandbox_budget(&self.descriptor);
            self.derivation = Some(Arc::new(derivation));
        }
        Ok(self)
    }

    /// The built-in plugin that this plugin is derived from.
    pub fn base(&self) -> Option<&Self> {
        Some(&self.derivation.as_ref()?.base)
    }

    /// Returns the built-in plugin that implements the operation `name`. This is either the plugin itself, or the base plugin from which it
    /// inherits the operation.
    pub fn built_in_for_operation(&self, name: &str) -> Option<&Self> {
        let is_own = self
            .declared()
            .operations
            .iter()
            .any(|own| own.name == name);
        let built_in = self.is_built_in().then_some(self);
        built_in.or(self.base().filter(|_| !is_own))
    }

    /// Returns the built-in plugin that defines the default value of the image `name`. This is either the plugin itself, or the base plugin
    /// from which it inherits the image.
    pub fn built_in_for_image(&self, name: &str) -> Option<&Self> {
        let is_own = self.declared().images.iter().any(|own| own.name == name);
        let built_in = self.is_built_in().then_some(self);
        built_in.or(self.base().filter(|_| !is_own))
    }

    /// The descriptor without the entries that the plugin inherits from its base.
    pub fn declared(&self) -> &Descriptor {
        self.derivation
            .as_ref()
            .map_or(&self.descriptor, |derivation| &derivation.declared)
    }

    /// Loads a `.wasm` file, or builds the folder of a template plugin.
    pub fn from_file(path: &Path) -> Result<Self, PluginError> {
        if path.is_dir() {
            return Self::from_component(&path.display().to_string(), template::build(path)?);
        }
        let refuse = |source| PluginError::File {
            path: path.to_path_buf(),
            source,
        };
        let mut bytes = Vec::new();
        std::fs::File::open(path)
            .and_then(|file| file.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes))
            .map_err(refuse)?;
        if bytes.len() as u64 > MAX_FILE_BYTES {
            return Err(PluginError::Foreign {
                plugin: path.display().to_string(),
                cause: format!("the file is larger than {} MiB", MAX_FILE_BYTES >> 20),
            });
        }
        Self::from_component(&path.display().to_string(), bytes)
    }

    /// Creates a plugin from a component's bytes. `what` names the component in messages.
    pub fn from_component(what: &str, bytes: Vec<u8>) -> Result<Self, PluginError> {
        let foreign = |cause: String| PluginError::Foreign {
            plugin: what.to_owned(),
            cause,
        };
        if !bytes.starts_with(b"\0asm") {
            return Err(foreign("not a WebAssembly component".to_owned()));
        }
        let contract = section::read(&bytes, section::CONTRACT)
            .map_err(|fault| foreign(format!("not a WebAssembly component: {fault}")))?
            .ok_or_else(|| {
                foreign(format!(
                    "the `chain:contract` section is missing; build the plugin with `{}`",
                    suggest!("plugin", "build")
                ))
            })?;
        let contract = contract_version::read(contract)
            .ok_or_else(|| foreign("the `chain:contract` section is corrupt".to_owned()))?;
        contract_version::check(contract).map_err(foreign)?;
        let descriptor = section::read(&bytes, section::DESCRIPTOR)
            .map_err(|fault| foreign(fault.to_string()))?
            .ok_or_else(|| foreign("the `chain:descriptor` section is missing".to_owned()))?;
        let descriptor = Self::marked(&parse(descriptor, what)?);
        refuse_reserved(&descriptor, what)?;
        let digest = digest_of(&bytes);
        let source = Source::Component(bytes);
        Self::new(descriptor, digest, what, contract, source).with_base()
    }

    /// Returns a copy of a third-party plugin's descriptor that is safe to print. Each hint gets the plugin's name, and each other line
    /// that looks like a hint is quoted. So users cannot mistake this text for a hint from the host.
    pub fn marked(descriptor: &Descriptor) -> Descriptor {
        let mut value = serde_json::json!(descriptor);
        super::plugin_text::mark_json(&descriptor.name, &mut value);
        serde_json::from_value(value).unwrap_or_default()
    }

    /// Returns the keywords of the descriptor.
    pub fn keywords(&self) -> &Keywords {
        self.keywords.get_or_init(|| Keywords::parse(self))
    }

    pub(crate) fn placeholder(descriptor: Descriptor, digest: String) -> Self {
        Self::new(
            descriptor,
            digest,
            "placeholder",
            contract_version::HOST,
            Source::Placeholder,
        )
    }

    /// Returns whether this is a placeholder for an add-on, which has no code.
    pub fn is_placeholder(&self) -> bool {
        matches!(self.source, Source::Placeholder)
    }

    /// Records that the user accepted this plugin build, and granted it `permissions`. Used for a build that was downloaded from a chain's
    /// storage.
    pub(crate) fn accepted(mut self, permissions: BTreeSet<String>) -> Self {
        if let Source::Component(bytes) = self.source {
            self.source = Source::Accepted(bytes, permissions);
        }
        self
    }

    /// Returns the permissions that the user granted to this build. Returns `None` unless the build was downloaded from a chain's storage
    /// and accepted in this process.
    pub fn accepted_permissions(&self) -> Option<&BTreeSet<String>> {
        match &self.source {
            Source::Accepted(_, permissions) => Some(permissions),
            _ => None,
        }
    }

    /// Returns the component's bytes, so that the caller can store the plugin together with a chain. Returns `None` for a built-in plugin,
    /// and for a component that is too large to store.
    pub fn storable(&self) -> Result<Option<Cow<'_, [u8]>>, PluginError> {
        Ok(self
            .component()?
            .filter(|bytes| bytes.len() <= recorded::MAX_STORED_BYTES))
    }

    /// Returns the plugin's name.
    pub fn name(&self) -> &str {
        &self.descriptor.name
    }

    /// Returns whether the plugin is embedded in this binary.
    pub fn is_built_in(&self) -> bool {
        self.origin == BUILT_IN
    }

    /// Returns whether the user installed the plugin.
    pub fn is_installed(&self) -> bool {
        self.origin == INSTALLED
    }

    /// Returns whether the user passed the plugin to this command as a `.wasm` file.
    pub fn is_from_file(&self) -> bool {
        matches!(self.source, Source::Component(_))
    }

    /// Returns whether the plugin was built from a folder of templates.
    pub fn is_template(&self) -> bool {
        let component = self.component().ok().flatten().unwrap_or_default();
        matches!(section::read(&component, SECTION), Ok(Some(_)))
    }

    /// Returns the component's bytes, or `None` for a built-in plugin, which has only precompiled code. Fails if an installed
    /// component's file is missing or damaged.
    pub fn component(&self) -> Result<Option<Cow<'_, [u8]>>, PluginError> {
        let path = match &self.source {
            Source::BuiltIn(_) | Source::Placeholder => return Ok(None),
            Source::Component(bytes) | Source::Accepted(bytes, _) => {
                return Ok(Some(Cow::Borrowed(bytes)));
            }
            Source::Installed(path) => path,
        };
        let damaged = |why: String| PluginError::Damaged {
            plugin: self.name().to_owned(),
            path: path.clone(),
            why,
            install: recorded::install_command(&recorded::record_of(self)).to_string(),
        };
        let bytes = std::fs::read(path).map_err(|fault| damaged(fault.to_string()))?;
        if digest_of(&bytes) != self.digest {
            return Err(damaged(
                "the file has changed since it was installed".to_owned(),
            ));
        }
        Ok(Some(Cow::Owned(bytes)))
    }

    /// Compiles and caches the plugin if necessary. Fails if it cannot be compiled, or imports something that this host does not
    /// provide.
    pub fn compile(&self, runtime: &Runtime) -> Result<(), PluginError> {
        self.prepared(runtime).map(|_| ())
    }

    /// Returns the resource limits of the plugin's sandboxes.
    pub fn budget(&self) -> SandboxBudget {
        self.budget
    }

    /// Returns the raw descriptor from the component's custom section. Returns `None` unless the plugin was loaded from a file on the
    /// command line.
    pub fn stamped(&self) -> Option<&[u8]> {
        match &self.source {
            Source::Component(bytes) => section::read(bytes, section::DESCRIPTOR).ok().flatten(),
            _ => None,
        }
    }

    /// Returns the interfaces that the plugin imports and exports. Fails if the plugin cannot be compiled.
    pub fn interfaces(&self, runtime: &Runtime) -> Result<Interfaces, PluginError> {
        // Reuse the loaded component of a built-in plugin, because built-in code can be loaded only once. Load other plugins without the
        // linker. The linker would reject unknown imports, but the caller wants to list them.
        let component = match (self.loaded(), &self.source) {
            (Some(prepared), _) => prepared.component().clone(),
            (None, Source::BuiltIn(_)) => self.prepared(runtime)?.component().clone(),
            (None, _) => self.load(runtime)?,
        };
        let kind = component.component_type();
        Ok(Interfaces {
            imports: kind
                .imports(&runtime.engine)
                .map(|(name, _)| name.to_owned())
                .collect(),
            exports: kind
                .exports(&runtime.engine)
                .map(|(name, _)| name.to_owned())
                .collect(),
        })
    }

    pub(super) fn bundle(&self) -> Option<Arc<str>> {
        self.bundle.get().cloned()
    }

    pub(super) fn loaded(&self) -> Option<&InstancePre<StoreData>> {
        self.prepared.get()
    }

    /// Loads and links the component on first use, and returns the cached result.
    pub(super) fn prepared(
        &self,
        runtime: &Runtime,
    ) -> Result<&InstancePre<StoreData>, PluginError> {
        if let Some(prepared) = self.prepared.get() {
            return Ok(prepared);
        }
        let _alone = self
            .preparing
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(prepared) = self.prepared.get() {
            return Ok(prepared);
        }
        let start = Instant::now();
        let component = self.load(runtime)?;
        tracing::debug!(target: PLUGIN, "{} ({}) loaded in {:.1?}", self.name(), self.origin, start.elapsed());
        let prepared = runtime
            .linker
            .instantiate_pre(&component)
            .map_err(|source| PluginError::Foreign {
                plugin: self.name().to_owned(),
                cause: format!(
                    "it has an import that the plugin contract does not provide: {source}"
                ),
            })?;
        Ok(self.prepared.get_or_init(|| prepared))
    }

    fn load(&self, runtime: &Runtime) -> Result<Component, PluginError> {
        let refuse = |source| PluginError::Failed {
            plugin: self.name().to_owned(),
            call: "load".to_owned(),
            why: "wasmtime rejected the component".into(),
            source,
        };
        // Never load a placeholder. The cache may hold the code of a build that the user has not accepted.
        if self.is_placeholder() {
            return Err(PluginError::Unusable(diagnostic!(
                "plugin `{}` is not loaded",
                self.name()
            )));
        }
        if let Source::BuiltIn(code) = &self.source {
            return cache::embedded(&runtime.engine, code).map_err(|source| {
                if builtin::is_for_another_processor(code) {
                    PluginError::OtherProcessor
                } else {
                    refuse(source)
                }
            });
        }
        if let Some(component) = cache::cached(&runtime.engine, &runtime.cache, &self.digest) {
            return Ok(component);
        }
        let bytes = self.component()?.unwrap_or_default();
        if let Some((engine, bundle)) = template::precompiled(&bytes) {
            self.bundle.get_or_init(|| bundle.into());
            return cache::embedded(&runtime.engine, engine).map_err(refuse);
        }
        cache::compiled(&runtime.engine, &runtime.cache, &self.digest, &bytes).map_err(refuse)
    }
}

/// Returns the SHA-256 digest of `bytes`, as `sha256:` and 64 hex digits.
pub fn digest_of(bytes: &[u8]) -> String {
    // On a CPU without SHA instructions, ring is more than twice as fast as sha2.
    let digest = ring::digest::digest(&ring::digest::SHA256, bytes);
    format!("sha256:{}", hex::encode(digest))
}

/// Returns the sandbox's memory and time limits, as requested in the descriptor. Each limit is at least the default and at most the allowed
/// maximum.
fn sandbox_budget(descriptor: &Descriptor) -> SandboxBudget {
    let memory = descriptor
        .budget
        .values()
        .map(|budget| (budget.memory_mib as usize) << 20)
        .max()
        .unwrap_or(0);
    let seconds = descriptor
        .budget
        .values()
        .map(|budget| u64::from(budget.seconds))
        .max()
        .unwrap_or(0);
    SandboxBudget {
        memory: memory.clamp(DEFAULT_MEMORY, MAX_MEMORY),
        time: Duration::from_secs(seconds).clamp(DEFAULT_CALL_TIME, MAX_CALL_TIME),
    }
}

fn parse(text: &[u8], what: &str) -> Result<Descriptor, PluginError> {
    let descriptor: Descriptor =
        serde_json::from_slice(text).map_err(|fault| PluginError::Foreign {
            plugin: what.to_owned(),
            cause: format!("invalid descriptor: {fault}"),
        })?;
    let fine = !descriptor.name.is_empty()
        && descriptor.name.len() <= 63
        && descriptor
            .name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-');
    if !fine {
        return Err(PluginError::Foreign {
            plugin: what.to_owned(),
            cause: "the plugin name must be 1 to 63 lowercase letters, digits, `_` or `-`"
                .to_owned(),
        });
    }
    Ok(descriptor)
}

/// Rejects a plugin that defines a flag whose name is reserved for the host. Users could never set such a plugin flag.
fn refuse_reserved(descriptor: &Descriptor, what: &str) -> Result<(), PluginError> {
    match flags::reserved(descriptor).next() {
        Some(flag) => Err(PluginError::Foreign {
            plugin: what.to_owned(),
            cause: format!(
                "{} in the descriptor conflicts with the built-in flag --{}; the plugin's author must rename it",
                flag.path, flag.name
            ),
        }),
        None => Ok(()),
    }
}

/// A reference-counted plugin.
pub type SharedPlugin = Arc<Plugin>;
