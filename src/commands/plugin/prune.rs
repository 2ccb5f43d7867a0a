//! `kubectl chain plugin prune`: deletes the locally stored plugin builds that no chain uses.

use std::collections::BTreeSet;

use anyhow::{Context as _, bail};
use chain_diagnostic::diagnostic;
use clap::Args;

use crate::commands::Context;
use crate::ui::question;
use chain_cluster::{ClusterStore, Connection, records};
use chain_model::state::Store as _;
use chain_runtime::installed::InstalledPlugins;
use chain_runtime::recorded::{builds_of, first_word};

/// Delete kept plugin builds that no chain uses
///
/// A build is kept when an update replaces it, or when a chain uses it from a
/// .wasm file. This command deletes the kept builds that no stored revision of
/// any chain records. It checks all namespaces, or only the one that -n names.
/// It cannot see chains in --output-dir directories. Installed plugins remain.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Show what would be deleted
  kubectl chain plugin prune --dry-run

  # Keep the builds that chains in a second cluster use
  kubectl chain plugin prune --also-context production")]
pub struct Prune {
    /// Also check the chains in this kubeconfig context; may be repeated
    #[arg(long, value_name = "NAME")]
    pub also_context: Vec<String>,
    /// Only list the unused builds
    #[arg(long)]
    pub dry_run: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
}

impl Prune {
    /// Deletes the unused builds. Deletes nothing if a chain cannot be read.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let (kept, printer) = (InstalledPlugins::of_user()?.kept(), &context.printer);
        let mut unused = kept.all()?;
        let namespace = context.engine.connect.namespace.as_deref();
        let others = self.also_context.iter();
        let mut clusters = vec![context.engine.connect.clone()];
        clusters.extend(others.map(|name| context.engine.connect.for_context(name)));
        for flags in &clusters {
            if unused.is_empty() {
                break;
            }
            let connection = Connection::open(flags).await?;
            let used = digests_in_use(&connection, namespace).await?;
            unused.retain(|build| !used.contains(&build.digest));
            let scope = namespace.map_or("all namespaces".into(), |name| {
                format!("namespace `{name}`")
            });
            let name = &connection.context_name;
            printer.note(format!("checked the chains in {scope} of context `{name}`"));
        }
        if unused.is_empty() {
            printer.note("no unused builds");
            return Ok(true);
        }
        if !self.yes && !self.dry_run {
            for build in &unused {
                let (name, version) = (build.name(), first_word(&build.descriptor.version));
                printer.note(format!("unused: {name} {version} ({})", build.digest));
            }
            let answer = question::ask(
                printer,
                "Chains elsewhere, including in --output-dir directories, may still need these builds. Delete them? [y/N]",
                diagnostic!("cannot ask for confirmation: standard input is not a terminal")
                    .hint("add -y to delete the builds"),
            )?;
            if !["y", "yes"].contains(&answer.to_ascii_lowercase().as_str()) {
                bail!("no builds were deleted");
            }
        }
        let suffix = if self.dry_run { " (dry run)" } else { "" };
        for build in &unused {
            if !self.dry_run {
                kept.remove(&build.digest)?;
            }
            let (name, digest) = (build.name(), &build.digest);
            printer.line(format!("plugin/{name}@{digest} removed{suffix}"))?;
        }
        Ok(true)
    }
}

/// Returns the digests of the plugin builds in all stored revisions. Includes earlier revisions, because `rollback` needs their builds.
async fn digests_in_use(
    connection: &Connection,
    namespace: Option<&str>,
) -> anyhow::Result<BTreeSet<String>> {
    let mut digests = BTreeSet::new();
    for (home, head) in records(connection, namespace).await?.heads {
        let store = ClusterStore::new(connection, &head.chain, &head.uid, &home);
        let unreadable = || format!("cannot read chain `{}` in namespace `{home}`", head.chain);
        for number in store.list_revisions().await.with_context(unreadable)? {
            let revision = store.read_revision(number).await.with_context(unreadable)?;
            digests.extend(
                builds_of(&revision)
                    .into_iter()
                    .filter_map(|build| build.digest),
            );
        }
    }
    Ok(digests)
}
