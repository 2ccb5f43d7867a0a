//! The error type for generating a plugin project, building a plugin, and running golden tests.

use std::path::{Path, PathBuf};

use chain_diagnostic::{Diagnose, suggest};

use crate::golden::{CHAIN, FLAGS};

/// The result of an authoring tool.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why an authoring tool failed.
#[derive(Debug, thiserror::Error, Diagnose)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum Error {
    #[error("{name} is not a stack: it implements the role `{role}`")]
    NotAStack { name: String, role: String },
    #[error("stack `{stack}` has no role `{role}`")]
    #[hint(hint)]
    UnknownRole {
        stack: String,
        role: String,
        hint: String,
    },
    #[error("invalid name `{name}`: {reason}")]
    #[hint(hint)]
    InvalidName {
        name: String,
        reason: String,
        hint: String,
    },
    #[error("this build has no default location for the SDK")]
    #[hint(
        "pass --sdk with the path of a kubectl-chain checkout or \
         the URL of its Git repository"
    )]
    NoDefaultSdk,
    #[error("--sdk {0}: SDK not found")]
    #[hint("specify a kubectl-chain checkout, or the directory of the chain-plugin-sdk crate")]
    SdkNotFound(String),
    #[error(
        "the role `{0}` provides files to other plugins, and this command has no template for them"
    )]
    #[hint("use --language rust")]
    RoleNeedsCode(String),
    #[error("{0} already exists")]
    #[hint("choose another directory with --dir")]
    Exists(PathBuf),
    #[error("{0}: the plugin descriptor has no name")]
    Unnamed(PathBuf),
    #[error("no .wasm file in the current directory")]
    #[hint("to build the plugin, run: {}", suggest!("plugin", "build"))]
    NoPlugin,
    #[error("the current directory has several .wasm files")]
    #[hint("specify the file to test")]
    SeveralPlugins,
    #[error("no test cases in {0}")]
    #[hint("create a subdirectory that contains a {CHAIN}")]
    NoCases(PathBuf),
    #[error("the test case needs a {CHAIN} or a file named {FLAGS}")]
    EmptyCase,
    #[error("cannot {action} {path}")]
    File {
        action: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    #[error(transparent)]
    Build(#[from] chain_plugin_toolchain::BuildError),
    #[error(transparent)]
    Plugin(#[from] chain_runtime::PluginError),
    #[error(transparent)]
    Sample(#[from] crate::sample_chain::SampleChainError),
    #[error(transparent)]
    Spec(#[from] chain_model::spec::SpecError),
    #[error(transparent)]
    Yaml(#[from] serde_saphyr::ser::Error),
}

/// Returns a function for `map_err` that reports "cannot `action` `path`".
pub(crate) fn cannot(action: &'static str, path: &Path) -> impl Fn(std::io::Error) -> Error {
    move |source| Error::File {
        action,
        path: path.to_owned(),
        source,
    }
}
