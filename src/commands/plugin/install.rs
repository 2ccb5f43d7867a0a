//! `kubectl chain plugin install`: installs a third-party plugin, so that every command can use it by name.

use clap::Args;

use super::installer::{Consent, Installer};
use super::signer::{SignerFlags, check_install, trusted_keys};
use crate::commands::Context;
use chain_registry::http::HttpClient;
use chain_registry::source::Source;
use chain_registry::{FetchedPlugin, fetch};

/// Install a plugin so that you can use it by name
///
/// Shows the plugin's details and asks you to grant the permissions that it
/// requests. The plugin runs in a sandbox, but its images run in your cluster
/// and can read the data of their pods.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Install from a file
  kubectl chain plugin install ./storage_example.wasm

  # Install from an OCI registry
  kubectl chain plugin install oci://registry.example/team/storage:1.0

  # Install a specific version from an index
  kubectl chain plugin install acme/storage_example@1.0

  # Require a signature by the publisher's key
  kubectl chain plugin install ./storage_example.wasm --key minisign.pub")]
pub struct Install {
    /// Source of the plugin
    #[arg(
        value_name = "SOURCE",
        help = "A .wasm file, https://..., oci://REGISTRY/REPOSITORY:TAG, or [INDEX/]NAME[@VERSION]"
    )]
    pub source: String,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub consent: Consent,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub signer: SignerFlags,
    /// Connect to registries without TLS
    #[arg(long)]
    pub plain_http: bool,
}

impl Install {
    /// Fetches, verifies and installs the plugin.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let source = Source::parse(&self.source)?;
        let signer = self.signer.signer()?;
        let installer = Installer::new(context, &self.consent)?;
        let http = HttpClient::new(self.plain_http)?;
        let mut fetched = read(&source, &http, context).await?;
        fetched.signed_by = if self.signer.unsigned {
            None
        } else {
            let root = self.signer.trusted_root.file();
            check_install(&fetched, signer.as_ref(), root, &http).await?
        };
        installer.install(&fetched, &stored(&source)?)?;
        if let (Some(signer), Some(publisher)) = (&signer, source.publisher()) {
            let previous = trusted_keys()?.find(std::slice::from_ref(&publisher));
            if let Some(previous) = previous.ok().flatten().filter(|trusted| trusted != signer) {
                let text = format!("this replaces the trusted signer of {publisher}, {previous}");
                context.printer.warning(&text);
            }
            trusted_keys()?.set(&publisher, Some(signer))?;
            context.printer.note(format!(
                "all plugins from {publisher} must now be signed by {signer}"
            ));
        }
        Ok(true)
    }
}

/// Fetches a plugin from its source. Prints a note first unless the source is a local file.
pub(super) async fn read(
    source: &Source,
    http: &HttpClient,
    context: &Context,
) -> anyhow::Result<FetchedPlugin> {
    match source {
        Source::File(_) => {}
        Source::Web(url) => context.printer.note(format!("fetching {url}")),
        Source::Oci(artifact) => context.printer.note(format!("fetching {artifact}")),
        Source::Index(entry) => context.printer.note(format!("fetching {entry}")),
    }
    Ok(fetch(source, http).await?)
}

/// Formats a source for `plugin update`. A file path is made absolute, so that it works from any folder.
fn stored(source: &Source) -> anyhow::Result<String> {
    Ok(match source {
        Source::File(path) => std::path::absolute(path)?.display().to_string(),
        Source::Web(url) => url.to_string(),
        Source::Oci(artifact) => artifact.to_string(),
        Source::Index(entry) => entry.to_string(),
    })
}
