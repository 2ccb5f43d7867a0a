//! `kubectl chain plugin push`: uploads a plugin to an OCI registry.

use anyhow::bail;
use chain_authoring::check::{self, CheckedPlugin};
use chain_diagnostic::{diagnostic, suggest, text};
use clap::Args;

use crate::commands::Context;
use chain_registry::http::HttpClient;
use chain_registry::oci;
use chain_registry::source::{OciReference, Source};

/// Push a plugin to an OCI registry
///
/// Uses the credentials from `docker login`. Other users can then install the
/// plugin from the registry, or pull it with wkg or oras.
///
/// The plugin must pass `plugin check`. A tag such as 1.2.3 must equal the
/// plugin's version, and is never replaced.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  kubectl chain plugin push ./storage.wasm oci://registry.example/storage:1.0")]
pub struct Push {
    /// A .wasm file, or an installed plugin
    #[arg(value_name = "FILE.wasm")]
    pub plugin: String,
    /// Destination
    #[arg(value_name = "TARGET", help = "oci://REGISTRY/REPOSITORY:TAG")]
    pub target: String,
    /// Connect to the registry without TLS
    #[arg(long)]
    pub plain_http: bool,
}

impl Push {
    /// Pushes the plugin and prints its reference.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let target = target(&self.target)?;
        let plugin = context.engine.catalog.find(&self.plugin)?;
        let Some(component) = plugin.component()? else {
            bail!(
                diagnostic!(
                    "cannot push the built-in plugin {}: only its native code is available",
                    plugin.name()
                )
                .hint("specify a .wasm file")
            );
        };
        let runtime = context.engine.runtime()?;
        let subject = CheckedPlugin {
            plugin: &plugin,
            catalog: &context.engine.catalog,
            against: None,
            chain: None,
        };
        let checks = check::check(&subject, &runtime).await;
        // The check `stack` needs the plugin's stack, which an author may publish later, or from another computer.
        let stack = &plugin.descriptor.stack;
        let lacks_stack = !plugin.descriptor.role.is_empty()
            && stack != "*"
            && context.engine.catalog.stack(stack).is_err();
        let mut failed = checks.iter().filter(|check| !check.passed());
        if let Some(failed) = failed.find(|check| !(lacks_stack && check.name == "stack")) {
            bail!(
                diagnostic!(
                    "cannot push {}: it fails the check `{}`",
                    self.plugin,
                    failed.name
                )
                .hint(text!(
                    "to see why, run: {}",
                    suggest!("plugin", "check", self.plugin)
                ))
            );
        }
        let interfaces = plugin.interfaces(&runtime)?;
        let http = HttpClient::new(self.plain_http)?;
        let pushed = oci::push(&http, &target, &plugin, &component, &interfaces).await?;
        context.printer.line(format!("{pushed} pushed"))?;
        Ok(true)
    }
}

/// Parses the destination of a push. It must use a tag, because the digest is not known in advance.
fn target(text: &str) -> anyhow::Result<OciReference> {
    match Source::parse(text) {
        Ok(Source::Oci(target)) if target.digest.is_none() => Ok(target),
        Ok(Source::Oci(_)) => bail!("invalid target {text}: expected a tag, not a digest"),
        Ok(_) => bail!("invalid target {text}: expected oci://REGISTRY/REPOSITORY:TAG"),
        Err(fault) => Err(fault.into()),
    }
}
