//! Errors of plugins. Each names the plugin, and where possible what to do.

use super::address_space::RECOMMENDED_GIB;
use super::contract::{Diagnostic, Severity};

/// Why a plugin could not be loaded or called.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum PluginError {
    /// No plugin of that name.
    #[error("unknown plugin `{name}`{}", suggestion.as_ref().map(|near| format!("; did you mean `{near}`?")).unwrap_or_default())]
    Unknown {
        name: String,
        /// The nearest known name.
        suggestion: Option<String>,
    },
    /// No stack of that name.
    #[error(
        "unknown stack `{name}`\nhint: {}",
        suggestion.as_ref().map_or_else(|| format!("known stacks: {}", known.join(", ")), |near| format!("did you mean `{near}`?"))
    )]
    UnknownStack {
        name: String,
        /// The nearest known name.
        suggestion: Option<String>,
        known: Vec<String>,
    },
    /// A file could not be read.
    #[error("cannot read plugin {path}")]
    File {
        path: std::path::PathBuf,
        #[source]
        source: std::io::Error,
    },
    /// The component is not a plugin, or not for this host.
    #[error("{plugin} is not a compatible plugin: {cause}")]
    Foreign {
        /// Plugin name or path.
        plugin: String,
        /// What does not fit.
        cause: String,
    },
    /// The folder of a template plugin is invalid.
    #[error("{location}: {message}")]
    Template {
        /// The file or folder, and the line if it is known.
        location: String,
        message: String,
    },
    /// An installed plugin of that name was built for another host.
    #[error("{0}")]
    Unusable(String),
    /// The component of an installed plugin is not as it was installed.
    #[error(
        "cannot load the installed plugin {plugin} from {path}: {why}\nhint: to reinstall it, run: {install}"
    )]
    Damaged {
        plugin: String,
        path: std::path::PathBuf,
        why: String,
        /// The command that installs this build.
        install: String,
    },
    /// A chain has a plugin that is neither built in nor installed.
    #[error("plugin `{plugin}` is not installed\nhint: to install it, run: {install}")]
    NotInstalled {
        plugin: String,
        /// The command that installs the recorded build.
        install: String,
    },
    /// A chain or its file records another build of a plugin than the one that the command would use.
    #[error("{mismatch}\nhint: {recorded_hint}\nhint: {accept_hint}")]
    OtherBuild {
        /// Who records which build, and which build the command would use.
        mismatch: String,
        /// How to use the recorded build.
        recorded_hint: String,
        /// How to use the other build.
        accept_hint: String,
    },
    /// The operating system refused to reserve the address space of a sandbox.
    #[error(
        "cannot reserve 4 GiB of virtual memory for plugin {plugin}{}\nhint: allow at least {RECOMMENDED_GIB} GiB of virtual memory, for example with `ulimit -v {}`; the reservation uses no physical memory",
        limit.map(|bytes| format!(": the limit is {} MiB", bytes >> 20)).unwrap_or_default(),
        RECOMMENDED_GIB << 20
    )]
    AddressSpace {
        plugin: String,
        /// The limit of this process in bytes, if it has one.
        limit: Option<u64>,
    },
    /// The code of the built-in plugins was compiled for another processor than this program: a fault of its archive.
    #[error(
        "the built-in plugins of this kubectl-chain were compiled for another CPU architecture\nhint: download the \
         archive that matches `uname -m`: amd64 for x86_64, arm64 for aarch64 and arm64"
    )]
    OtherProcessor,
    /// wasmtime refused the component, or the guest trapped.
    #[error("plugin {plugin} failed in {call}: {why}")]
    Failed {
        plugin: String,
        call: String,
        /// In plain words: it ran too long, used too much memory, trapped.
        why: String,
        /// The cause, with wasmtime's own chain.
        #[source]
        source: wasmtime::Error,
    },
    /// The guest answered with errors.
    #[error("{}", diagnosed(plugin, diagnostics))]
    Diagnosed {
        plugin: String,
        /// Which service, phase and subject it was asked about.
        about: String,
        diagnostics: Vec<Diagnostic>,
    },
    /// A new subject would be in a namespace of Kubernetes itself, such as `kube-system`.
    #[error(
        "cannot place {subject} in namespace `{namespace}`, which is reserved for Kubernetes\nhint: {hint}"
    )]
    SystemNamespace {
        subject: String,
        namespace: String,
        /// How another one is named.
        hint: String,
    },
    /// The guest gave something that the host cannot accept.
    #[error(
        "invalid output from plugin {plugin}: {}: {why}",
        super::plugin_text::quoted(what)
    )]
    Refused {
        plugin: String,
        /// What it gave, about which subject.
        what: String,
        why: String,
    },
}

fn diagnosed(plugin: &str, diagnostics: &[Diagnostic]) -> String {
    let mut lines = Vec::new();
    for diagnostic in diagnostics
        .iter()
        .filter(|diagnostic| diagnostic.severity == Severity::Error)
    {
        let place = if diagnostic.path.is_empty() {
            String::new()
        } else {
            format!("{}: ", diagnostic.path)
        };
        lines.push(format!("{plugin}: {place}{}", diagnostic.message));
        if let Some(hint) = &diagnostic.hint {
            lines.push(format!("hint: {hint}"));
        }
    }
    if lines.is_empty() {
        format!("plugin {plugin} failed without an error message")
    } else {
        lines.join("\n")
    }
}
