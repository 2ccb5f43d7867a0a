//! `kubectl chain plugin index add-entry`: lists a published plugin in an index.

use std::path::PathBuf;

use anyhow::bail;
use chain_diagnostic::diagnostic;
use clap::{Args, ValueHint};

use crate::commands::Context;
use crate::commands::plugin::install::read;
use chain_registry::http::HttpClient;
use chain_registry::index::add_entry;
use chain_registry::source::Source;

/// Write the index entry for a published plugin
///
/// Reads the plugin's name, version and digest from SOURCE, and adds the
/// version to DIR/NAME.toml. A local file is copied into DIR, with its
/// signatures. If the index is a Git repository, commit and push the result.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List a plugin that you pushed to a registry
  kubectl chain plugin index add-entry . oci://registry.example/storage:1.0

  # Store the plugin in the index itself
  kubectl chain plugin index add-entry ./plugins ./storage.wasm")]
pub struct AddEntry {
    /// Directory of the index
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub dir: PathBuf,
    /// Source of the plugin
    #[arg(
        value_name = "SOURCE",
        value_hint = ValueHint::FilePath,
        help = "oci://REGISTRY/REPOSITORY:TAG, https://..., or a .wasm file"
    )]
    pub source: String,
    /// URL of the signature, if it is not stored with the plugin
    #[arg(long, value_name = "URL")]
    pub signature: Option<String>,
    /// Connect to the registry without TLS
    #[arg(long)]
    pub plain_http: bool,
}

impl AddEntry {
    /// Writes the entry.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        if !self.dir.is_dir() {
            bail!(
                diagnostic!("{} is not a directory", self.dir.display())
                    .hint("specify a clone of the index, or an empty directory for a new index")
            );
        }
        let source = Source::parse(&self.source)?;
        if let Source::Index(name) = &source {
            bail!(
                "invalid source `{name}`: expected oci://REGISTRY/REPOSITORY:TAG, a URL or a .wasm file"
            );
        }
        let fetched = read(&source, &HttpClient::new(self.plain_http)?, context).await?;
        let written = add_entry(&self.dir, &fetched, self.signature.as_deref())?;
        for path in &written {
            context
                .printer
                .line(format!("{} written", path.display()))?;
        }
        if written.is_empty() {
            let entry = self.dir.join(format!("{}.toml", fetched.plugin.name()));
            context
                .printer
                .line(format!("{} unchanged", entry.display()))?;
        }
        Ok(true)
    }
}
