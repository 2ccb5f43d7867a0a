//! `kubectl chain delete`: deletes a chain, but keeps its keys and volumes unless `--purge` is given.

use std::time::Duration;

use anyhow::Error;
use anyhow::{anyhow, bail};
use chain_commands::delete;
use clap::Args;

use super::Context;
use crate::cli::change::DryRun;
use crate::ui::{Level, Message, Printer, cluster_suffix, sanitize};
use chain_cluster::apply::Outcome;
use chain_commands::delete::{DeleteError, Plan, Request, addon_purge};
use chain_diagnostic::{Text, diagnostic, suggest, text};

/// Delete a chain
///
/// Deletes the chain's workloads and other applied objects, but keeps its keys,
/// volumes and state. If you create the chain again, it reuses them. Use --purge
/// to delete them permanently.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Delete a chain, but keep its keys and volumes
  kubectl chain delete test-chain

  # List what --purge would delete
  kubectl chain delete test-chain --purge --dry-run

  # Permanently delete a chain with its keys and volumes
  kubectl chain delete test-chain --purge

  # Permanently delete the keys and volumes of the removed add-on explorer
  kubectl chain delete test-chain addon/explorer --purge")]
pub struct Delete {
    /// Name of the chain
    #[arg(value_name = "NAME")]
    pub name: String,
    /// With --purge, delete only the data of this removed add-on
    #[arg(value_name = "addon/NAME")]
    pub nodes: Vec<String>,
    /// Also delete keys and volumes, permanently
    #[arg(long)]
    pub purge: bool,
    /// Only show what would be deleted
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true)]
    pub dry_run: DryRun,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    /// How long to wait for all objects to be deleted
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// Delete the chain even if other parties lose quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
}

impl Delete {
    /// Deletes the chain.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let (name, printer) = (&self.name, &context.printer);
        if let [word] = self.nodes.as_slice()
            && let Some(addon) = word.strip_prefix("addon/")
        {
            return Box::pin(self.purge_addon(addon, context)).await;
        } else if let Some(node) = self.nodes.first() {
            bail!(diagnostic!("cannot delete only `{node}` of chain `{name}`: this command deletes a whole chain").hint(text!("to stop the node, \
                 run `{}`; to remove it permanently, apply a chain file without it, or lower the node count: {}", suggest!("stop", name, node), suggest!("apply", name, "--nodes", "N"))));
        }
        let request = Request {
            chain: name.clone(),
            purge: self.purge,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
        };
        let plan = Box::pin(delete::plan(&context.engine, request)).await;
        let mut plan = plan.map_err(|error| self.with_hint(error))?;
        if !self.allow_quorum_loss {
            Box::pin(delete::check_deletion_quorum(&context.engine, &plan)).await?;
        }
        if plan.is_empty() {
            printer.line(format!(
                "chain/{name} unchanged (already deleted; keys and volumes kept)"
            ))?;
        } else if self.dry_run == DryRun::None {
            let consent = context.consent(self.yes);
            consent.guard(plan.step.clone(), &context.progress).await?;
            delete::run(&context.engine, &mut plan, &context.progress).await?;
            printer.line(self.summary(&plan))?;
            for kept in &plan.kept_folders {
                let text = format!(
                    "the chain's keys and blocks are still on PVC {}, and a new chain with this name cannot start there",
                    kept.claim
                );
                let hint = format!(
                    "delete those folders on the volume, or run: {}",
                    kept.removal
                );
                printer.message(&Message::new(Level::Warning, text).hint(hint));
            }
        } else {
            context
                .engine
                .consent
                .preview(&plan.step, &context.progress)?;
            self.preview(&plan, printer).await?;
            return Ok(true);
        }
        if !self.purge {
            printer.note(next_steps(&plan));
        }
        Ok(true)
    }

    /// Deletes the volumes and keys of a removed add-on.
    async fn purge_addon(&self, addon: &str, context: &Context) -> anyhow::Result<bool> {
        let (name, printer) = (&self.name, &context.printer);
        let objects = delete::addon_data(&context.engine, name, addon).await?;
        if objects.is_empty() {
            printer.line(format!(
                "addon/{addon} unchanged (chain {name} has no data of this add-on)"
            ))?;
            return Ok(true);
        } else if !self.purge {
            bail!(
                diagnostic!("add-on `{addon}` is already removed")
                    .hint("to delete its keys and volumes permanently, add --purge")
            );
        } else if self.dry_run != DryRun::None {
            objects
                .iter()
                .try_for_each(|id| printer.line(format!("{id} deleted (dry run)")))?;
            return Ok(true);
        }
        let consent = context.consent(self.yes);
        consent
            .guard(addon_purge(addon, &objects), &context.progress)
            .await?;
        let request = Request {
            chain: name.clone(),
            purge: true,
            timeout: self.timeout,
            allow_quorum_loss: self.allow_quorum_loss,
        };
        delete::purge_addon(&context.engine, &request, addon, &context.progress).await?;
        Ok(true)
    }

    /// If the error says that the chain's primary namespace is elsewhere, adds a hint with the command for that namespace.
    fn with_hint(&self, error: Error) -> anyhow::Error {
        let Some(DeleteError::NotPrimary { home, .. }) = error.downcast_ref() else {
            return error;
        };
        let context = match home.context.as_deref() {
            // The primary namespace is in another cluster, whose context is unknown.
            Some("") => "CONTEXT",
            known => known.unwrap_or_default(),
        };
        let command = suggest!("delete", self.name)
            .with(self.purge.then_some("--purge"))
            .with(match self.dry_run {
                DryRun::None => None,
                DryRun::Client => Some("--dry-run"),
                DryRun::Server => Some("--dry-run=server"),
            })
            .in_context(context)
            .in_namespace(&home.namespace);
        anyhow!(diagnostic!("{error}").hint(text!("to delete the whole chain, run: {command}")))
    }

    /// Prints what `delete` would do. With `--dry-run=server`, the server also checks each deletion.
    async fn preview(&self, plan: &Plan, printer: &Printer) -> anyhow::Result<()> {
        let on_server = self.dry_run == DryRun::Server;
        let mode = if on_server {
            "server dry run"
        } else {
            "dry run"
        };
        let records = plan.records().await?.into_iter();
        let records = records.map(|id| (id, Outcome::Deleted));
        for (id, outcome) in plan.objects.iter().cloned().chain(records) {
            if on_server && outcome == Outcome::Deleted {
                plan.check_on_server(&id).await?;
            }
            let suffix = cluster_suffix(&id.cluster);
            printer.line(format!("{id} {outcome}{suffix} ({mode})"))?;
        }
        Ok(printer.line(format!("{} ({mode})", self.summary(plan)))?)
    }

    /// Returns the last line of the output. After a purge, this line lists the objects that were not deleted.
    fn summary(&self, plan: &Plan) -> String {
        let name = &self.name;
        let kept = plan
            .objects
            .iter()
            .filter(|(_, outcome)| *outcome == Outcome::Kept);
        let folders = plan.kept_folders.iter();
        let folders = folders.map(|kept| sanitize::one_line(&kept.to_string()).into_owned());
        let kept: Vec<String> = kept.map(|(id, _)| id.to_string()).chain(folders).collect();
        if !self.purge {
            format!("chain/{name} deleted (keys and volumes kept)")
        } else if kept.is_empty() {
            format!("chain/{name} purged")
        } else {
            format!("chain/{name} purged, except for {}", kept.join(", "))
        }
    }
}

/// Returns instructions for recreating or purging a deleted chain.
fn next_steps(plan: &Plan) -> Text {
    let (head, home) = (&plan.head, &plan.home.namespace);
    if let Some(hint) = head.replaced_hint(home) {
        return hint.into();
    }
    let chain = &head.chain;
    let recreate = if plan.from_git {
        "sync it with Argo CD or Flux".to_owned()
    } else {
        format!("run: {}", suggest!("create", chain).in_namespace(home))
    };
    let purge = suggest!("delete", chain, "--purge").in_namespace(home);
    text!(
        "to recreate the chain with its keys and volumes, {recreate}\nto delete its keys and volumes permanently, run: {purge}"
    )
}
