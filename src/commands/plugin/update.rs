//! `kubectl chain plugin update`: fetches newer builds of installed plugins from their sources.

use std::collections::BTreeSet;

use anyhow::bail;
use clap::Args;

use super::install::read;
use super::installer::{Consent, Installer};
use super::signer::{TrustedRootFlag, check_update};
use crate::commands::Context;
use chain_diagnostic::{diagnostic, suggest, text};
use chain_registry::http::HttpClient;
use chain_registry::index::PluginIndexes;
use chain_registry::source::Source;
use chain_registry::tags;
use chain_runtime::installed::{InstalledPlugin, InstalledPlugins};
use chain_runtime::recorded::signer_flags;

/// Update installed plugins from their sources
///
/// A plugin from a registry moves to the highest version tag, unless you installed
/// it by digest or by another kind of tag, such as `stable`.
///
/// The new build keeps your grants. The command marks new permissions, keys and image
/// repositories, and asks only if there are any.
///
/// The command first updates the indexes. The previous build is kept, and existing
/// chains use it until you apply them with --accept-plugin. A signed plugin is only
/// replaced by a build that is signed by the same key or identity.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Update all installed plugins
  kubectl chain plugin update

  # Update one plugin in a script, and grant a permission that is new
  kubectl chain plugin update storage_example --grant hostPath")]
pub struct Update {
    /// Plugin to update (default: all)
    #[arg(value_name = "NAME")]
    pub installed: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub consent: Consent,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub trusted_root: TrustedRootFlag,
    /// Connect to registries without TLS
    #[arg(long)]
    pub plain_http: bool,
}

impl Update {
    /// Updates the named plugin, or else all plugins. Without a name, continues after an error and returns `false`.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let plugins = InstalledPlugins::of_user()?;
        if let Some(name) = &self.installed {
            let plugin = plugins.find(name)?;
            self.update_indexes(std::slice::from_ref(&plugin), context);
            self.update(&plugin, context).await?;
            return Ok(true);
        }
        let all = plugins.all()?;
        if all.is_empty() {
            context.printer.note("no plugins are installed");
        }
        self.update_indexes(&all, context);
        let mut is_done = true;
        for plugin in &all {
            if let Err(fault) = self.update(plugin, context).await {
                is_done = false;
                context.printer.error(fault.as_ref());
            }
        }
        Ok(is_done)
    }

    async fn update(&self, plugin: &InstalledPlugin, context: &Context) -> anyhow::Result<()> {
        let name = plugin.name();
        if plugin.source.is_empty() {
            bail!(
                diagnostic!("cannot update plugin {name}: its source is unknown").hint(text!(
                    "to install a newer build, run: {}",
                    suggest!("plugin", "install", "SOURCE").with(signer_flags(&plugin.signed_by))
                ))
            );
        }
        let mut location = plugin.source.clone();
        let http = HttpClient::new(self.plain_http)?;
        if let Source::Oci(reference) = Source::parse(&location)? {
            // Look for a newer tag. If the source is pinned to a digest, only tell the user about the newer version, and do not update.
            let mut tagged = reference.clone();
            let is_pinned = tagged.digest.take().is_some();
            tagged
                .tag
                .get_or_insert_with(|| plugin.descriptor.version.clone());
            match tags::newest(&http, &tagged).await {
                Ok(newest) if !is_pinned => location = newest.to_string(),
                Ok(newest) if newest == tagged => {}
                Ok(newest) => context.printer.warning(
                    diagnostic!(
                        "plugin {name} is pinned to a digest, but version {} exists",
                        newest.version()
                    )
                    .hint(text!(
                        "to install it, run: {}",
                        suggest!("plugin", "install", newest).with(signer_flags(&plugin.signed_by))
                    )),
                ),
                Err(error) => context.printer.warning(diagnostic!(
                    "cannot look for a newer version of {name}: {error}"
                )),
            }
        }
        let source = Source::parse(&location)?;
        let mut fetched = read(&source, &http, context).await?;
        if fetched.plugin.name() != name {
            bail!(
                "cannot update plugin {name}: {location} now contains a plugin named `{}`",
                fetched.plugin.name()
            );
        }
        let root = self.trusted_root.file();
        fetched.signed_by = check_update(plugin, &fetched, root, &http).await?;
        Installer::new(context, &self.consent)?.update(&fetched, &location)
    }

    /// Refreshes the indexes that these plugins were installed from.
    fn update_indexes(&self, plugins: &[InstalledPlugin], context: &Context) {
        let sources = plugins
            .iter()
            .filter_map(|plugin| Source::parse(&plugin.source).ok());
        let references = sources.filter_map(|source| match source {
            Source::Index(reference) => Some(reference.index),
            _ => None,
        });
        let names: BTreeSet<Option<String>> = references.collect();
        let Some(indexes) = PluginIndexes::of_user().filter(|_| !names.is_empty()) else {
            return;
        };
        // A reference without an index name may come from any index.
        let is_any = names.contains(&None);
        for index in indexes.all() {
            if is_any || names.contains(&Some(index.name.clone())) {
                match index.update() {
                    Ok(_) => context
                        .printer
                        .note(format!("updated index {}", index.name)),
                    // The index keeps its previous content, so a warning is enough.
                    Err(fault) => context.printer.warning(diagnostic!("{fault}")),
                }
            }
        }
    }
}
