//! A plugin: a component with its digest and descriptor, compiled at the latest when it is first called.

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
use super::limits::{DEFAULT_CALL_TIME, DEFAULT_MEMORY, MAX_CALL_TIME, MAX_FILE_BYTES, MAX_MEMORY};
use super::recorded;
use super::sandbox::StoreData;
use super::template;
use chain_process::log_target::PLUGIN;
use chain_process::suggestion::suggest;

/// [`Plugin::origin`] of a plugin in this binary.
const BUILT_IN: &str = "built-in";
/// [`Plugin::origin`] of a plugin that the user installed.
const INSTALLED: &str = "installed";

/// Where a plugin's code comes from.
enum Source {
    /// Embedded in this binary, precompiled for its target.
    BuiltIn(Code),
    /// A component's own bytes.
    Component(Vec<u8>),
    /// The file of an installed component. It is read when the component has to be compiled.
    Installed(PathBuf),
    /// A component that a chain stores and the user has accepted, with the permissions that it then received.
    Accepted(Vec<u8>, BTreeSet<String>),
    /// No code. See [`crate::placeholder`].
    Placeholder,
}

/// Limits of one plugin's sandbox.
#[derive(Debug, Clone, Copy)]
pub struct SandboxBudget {
    /// Most bytes of memory.
    pub memory: usize,
    /// Most time of one call.
    pub time: Duration,
}

/// Names of the interfaces that a component imports and exports.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Interfaces {
    /// What it asks of the host.
    pub imports: Vec<String>,
    /// What it offers.
    pub exports: Vec<String>,
}

/// A plugin that can be called.
pub struct Plugin {
    /// What it says about itself.
    pub descriptor: Descriptor,
    /// `sha256:` and 64 hex digits of the component.
    pub digest: String,
    /// `built-in`, `installed`, or the path of a given file or of a kept build.
    pub origin: String,
    /// Where anybody can get this very build, as `plugin install` takes it; "" when that is not known.
    pub address: String,
    /// The key by which an installed plugin is signed; "" when that is not known.
    pub signed_by: String,
    /// The built-in plugin of the same name, whose place this one takes.
    pub replaces: Option<SharedPlugin>,
    /// The contract that it was built for.
    pub contract: ContractVersion,
    source: Source,
    prepared: OnceLock<InstancePre<StoreData>>,
    /// Held while the component is loaded, so that two threads do not load it twice.
    preparing: Mutex<()>,
    budget: SandboxBudget,
    /// The bundle of a template plugin that runs in this binary's precompiled engine. Set when the plugin is loaded.
    bundle: OnceLock<Arc<str>>,
    pub(crate) derivation: Option<Arc<Derivation>>,
}

impl std::fmt::Debug for Plugin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Plugin({} {})", self.descriptor.name, self.digest)
    }
}

impl Plugin {
    /// A plugin of this binary: its precompiled code and the JSON of its descriptor.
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

    /// A plugin that the user installed, whose component is the file at `path`.
    ///
    /// # Errors
    /// It was built for a contract that this host does not speak.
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
            derivation: None,
        }
    }

    /// Completes the descriptor with the base that it names, if any.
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

    /// Returns the built-in plugin whose code runs an operation: this plugin, or the base that it inherits the operation from.
    pub fn built_in_for_operation(&self, name: &str) -> Option<&Self> {
        let is_own = self
            .declared()
            .operations
            .iter()
            .any(|own| own.name == name);
        let built_in = self.is_built_in().then_some(self);
        built_in.or(self.base().filter(|_| !is_own))
    }

    /// Returns the built-in plugin that chooses the default of an image: this plugin, or the base that it inherits the image from.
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

    /// A component's bytes; `what` names it in messages.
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

    /// Returns a third-party descriptor as the host uses it: no text in it can pose as a hint of the host.
    pub fn marked(descriptor: &Descriptor) -> Descriptor {
        let mut value = serde_json::json!(descriptor);
        super::plugin_text::mark_json(&descriptor.name, &mut value);
        serde_json::from_value(value).unwrap_or_default()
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

    /// Whether it only stands in for an add-on, and has no code.
    pub fn is_placeholder(&self) -> bool {
        matches!(self.source, Source::Placeholder)
    }

    /// Turns a component that was read from a chain into an accepted build with these permissions.
    pub(crate) fn accepted(mut self, permissions: BTreeSet<String>) -> Self {
        if let Source::Component(bytes) = self.source {
            self.source = Source::Accepted(bytes, permissions);
        }
        self
    }

    /// The permissions of a stored build that this process has accepted.
    pub fn accepted_permissions(&self) -> Option<&BTreeSet<String>> {
        match &self.source {
            Source::Accepted(_, permissions) => Some(permissions),
            _ => None,
        }
    }

    /// The bytes to store with a chain. None for a built-in plugin, and for a component above the limit.
    pub fn storable(&self) -> Result<Option<Cow<'_, [u8]>>, PluginError> {
        Ok(self
            .component()?
            .filter(|bytes| bytes.len() <= recorded::MAX_STORED_BYTES))
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.descriptor.name
    }

    /// Whether this binary carries it.
    pub fn is_built_in(&self) -> bool {
        self.origin == BUILT_IN
    }

    /// Whether the user installed it.
    pub fn is_installed(&self) -> bool {
        self.origin == INSTALLED
    }

    /// Whether the user gave it as a `.wasm` file in this command.
    pub fn is_from_file(&self) -> bool {
        matches!(self.source, Source::Component(_))
    }

    /// Whether it was built from a folder of templates.
    pub fn is_template(&self) -> bool {
        let component = self.component().ok().flatten().unwrap_or_default();
        matches!(section::read(&component, SECTION), Ok(Some(_)))
    }

    /// The bytes of its component. None for a built-in plugin: only its compiled code is here.
    ///
    /// # Errors
    /// The file of an installed component is gone or damaged.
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

    /// Compiles it for the next command that calls it, unless that was done, and checks that this host offers what it imports.
    ///
    /// # Errors
    /// It cannot be compiled, or imports something else.
    pub fn compile(&self, runtime: &Runtime) -> Result<(), PluginError> {
        self.prepared(runtime).map(|_| ())
    }

    /// Limits of its sandboxes.
    pub fn budget(&self) -> SandboxBudget {
        self.budget
    }

    /// The descriptor as it stands in the component's section. None for a plugin that does not come from a file of the command
    /// line: its component is not in memory.
    pub fn stamped(&self) -> Option<&[u8]> {
        match &self.source {
            Source::Component(bytes) => section::read(bytes, section::DESCRIPTOR).ok().flatten(),
            _ => None,
        }
    }

    /// What it imports and exports.
    ///
    /// # Errors
    /// It cannot be compiled.
    pub fn interfaces(&self, runtime: &Runtime) -> Result<Interfaces, PluginError> {
        // Built-in code can be loaded only once, so the loaded component is used. Others are loaded without the linker: it would
        // refuse the very imports that the caller wants to list.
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

    /// The component, loaded and linked; done once.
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
            why: "wasmtime rejected the component".to_owned(),
            source,
        };
        // The cache may have the code of a build that the user has not accepted.
        if self.is_placeholder() {
            return Err(PluginError::Unusable(format!(
                "plugin `{}` is not loaded",
                self.name()
            )));
        }
        if let Source::BuiltIn(code) = &self.source {
            return cache::embedded(&runtime.engine, *code).map_err(|source| {
                if builtin::is_for_another_processor(*code) {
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

/// `sha256:` and 64 hex digits of some bytes, such as a component.
pub fn digest_of(bytes: &[u8]) -> String {
    // On a CPU without SHA instructions, ring is more than twice as fast as sha2.
    let digest = ring::digest::digest(&ring::digest::SHA256, bytes);
    format!("sha256:{}", hex::encode(digest))
}

/// The limits that the descriptor asks for, but no less than the defaults and no more than the maxima.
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

/// Refuses a plugin whose flag is one of the host's own: it could never be set.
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

/// A plugin shared by all who call it.
pub type SharedPlugin = Arc<Plugin>;
