//! Plugin errors. Each message names the plugin and, where possible, suggests a fix.

use chain_diagnostic::{Diagnose, Diagnostic, diagnostic};

use super::Note;
use super::address_space::RECOMMENDED_GIB;
use super::contract::Severity;

/// Why a plugin could not be loaded or called.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum PluginError {
    /// No plugin has this name.
    #[error("unknown plugin `{name}`{}", suggestion.as_ref().map(|near| format!("; did you mean `{near}`?")).unwrap_or_default())]
    Unknown {
        name: String,
        /// The most similar known name.
        suggestion: Option<String>,
    },
    /// No stack has this name.
    #[error("unknown stack `{name}`")]
    #[hint(suggestion.as_ref().map_or_else(|| format!("known stacks: {}", known.join(", ")), |near| format!("did you mean `{near}`?")))]
    UnknownStack {
        name: String,
        /// The most similar known name.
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
    /// The component is not a plugin, or is incompatible with this host.
    #[error("{plugin} is not a compatible plugin: {cause}")]
    Foreign {
        /// The plugin's name or path.
        plugin: String,
        /// Why the component is incompatible.
        cause: String,
    },
    /// The folder of a template plugin is invalid.
    #[error("{location}: {message}")]
    Template {
        /// The file or folder, and the line if it is known.
        location: String,
        message: Diagnostic,
    },
    /// The installed plugin with this name is incompatible with this host.
    #[error("{0}")]
    Unusable(Diagnostic),
    /// The file of an installed plugin is missing or has been modified.
    #[error("cannot load the installed plugin {plugin} from {path}: {why}")]
    #[hint("to reinstall it, run: {install}")]
    Damaged {
        plugin: String,
        path: std::path::PathBuf,
        why: String,
        /// The command that installs this build.
        install: String,
    },
    /// A chain uses a plugin that is neither built in nor installed.
    #[error("plugin `{plugin}` is not installed")]
    #[hint("to install it, run: {install}")]
    NotInstalled {
        plugin: String,
        /// The command that installs the recorded build.
        install: String,
    },
    /// The plugin build on this computer is not the build that the chain or the chain file records.
    #[error("{mismatch}")]
    #[hint(recorded_hint)]
    #[hint(accept_hint)]
    OtherBuild {
        /// A description of the recorded build, and of the build that the command would use.
        mismatch: String,
        /// A hint that tells the user how to keep using the recorded build.
        recorded_hint: String,
        /// A hint that tells the user how to switch the chain to the new build.
        accept_hint: String,
    },
    /// The operating system refused to reserve the address space of a sandbox.
    #[error("cannot reserve 4 GiB of virtual memory for plugin {plugin}{}", limit.map(|bytes| format!(": the limit is {} MiB", bytes >> 20)).unwrap_or_default())]
    #[hint("allow at least {RECOMMENDED_GIB} GiB of virtual memory, for example with `ulimit -v {}`; the reservation uses no physical memory", RECOMMENDED_GIB << 20)]
    AddressSpace {
        plugin: String,
        /// This process's limit on virtual memory in bytes, if a limit is set.
        limit: Option<u64>,
    },
    /// The built-in plugins were compiled for a different CPU architecture than this program. This is a packaging error.
    #[error(
        "the built-in plugins of this kubectl-chain were compiled for another CPU architecture"
    )]
    #[hint(
        "download the \
         archive that matches `uname -m`: amd64 for x86_64, arm64 for aarch64 and arm64"
    )]
    OtherProcessor,
    /// wasmtime refused the component, or the guest trapped.
    #[error("plugin {plugin} failed in {call}: {why}")]
    Failed {
        plugin: String,
        call: String,
        /// A plain-language reason, such as a timeout, the memory limit or a trap.
        why: Diagnostic,
        /// The underlying wasmtime error.
        #[source]
        source: wasmtime::Error,
    },
    /// The plugin returned error diagnostics.
    #[error("{}", diagnosed(plugin, diagnostics))]
    Diagnosed {
        plugin: String,
        /// Describes the failed call for the error message. Names the service, the phase and the subject.
        about: String,
        diagnostics: Vec<Note>,
    },
    /// A new subject would be placed in a Kubernetes system namespace, such as `kube-system`.
    #[error("cannot place {subject} in namespace `{namespace}`, which is reserved for Kubernetes")]
    #[hint(hint)]
    SystemNamespace {
        subject: String,
        namespace: String,
        /// How to choose another namespace.
        hint: String,
    },
    /// The plugin returned output that the host cannot accept.
    #[error(
        "invalid output from plugin {plugin}: {}: {why}",
        super::plugin_text::quoted(what)
    )]
    Refused {
        plugin: String,
        /// Describes the rejected output for the error message, including the subject that the output was for.
        what: String,
        why: Diagnostic,
    },
}

fn diagnosed(plugin: &str, diagnostics: &[Note]) -> Diagnostic {
    let errors = diagnostics
        .iter()
        .filter(|diagnostic| diagnostic.severity == Severity::Error);
    let lines = errors.map(|diagnostic| {
        let colon = if diagnostic.path.is_empty() { "" } else { ": " };
        diagnostic!("{plugin}: {}{colon}{}", diagnostic.path, diagnostic.message)
            .hint(&diagnostic.hints)
    });
    let lines: Vec<_> = lines.collect();
    if lines.is_empty() {
        diagnostic!("plugin {plugin} failed without an error message")
    } else {
        chain_diagnostic::lines(lines)
    }
}
