//! `kubectl chain history`: shows who changed a chain, when, from where and how.

use std::time::Duration;

use chain_diagnostic::{Diagnostic, diagnostic};
use clap::{Args, ValueEnum};
use futures::future::try_join_all;
use serde_json::{Value, json};

use super::Context;
use crate::cli::number;
use crate::ui::{Table, age};
use chain_cluster::{ClusterStore, Connection};
use chain_engine::revision::{self, between};
use chain_engine::run_inputs::now_ms;
use chain_engine::stored::home_connection;
use chain_engine::stored::stored_spec;
use chain_model::spec::changes::summary;
use chain_model::state::{Head, Revision, Store as _};
use chain_render::manifest::yaml;

/// Explains the gaps between revision numbers.
const OMITTED: &str = "some revisions are not listed: the history keeps the last ten configuration changes and the last ten other \
    revisions, and a command that takes several steps keeps only its final revision";

/// Show the revision history of a chain
///
/// Each command that changes the chain creates a revision. The history keeps the
/// last ten configuration changes, and the last ten other revisions, such as
/// those of stop and start.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the revisions of the only chain in the namespace
  kubectl chain history

  # Save the chain.yaml of revision 3
  kubectl chain history test-chain --revision 3 > old.yaml")]
pub struct History {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Print the chain.yaml of this revision
    #[arg(long, value_name = "N", value_parser = number::revision, conflicts_with_all = ["output", "no_headers"])]
    pub revision: Option<u32>,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<HistoryOutput>,
    /// Do not print column headers
    #[arg(long)]
    pub no_headers: bool,
}

/// The values of `-o` for `history`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum HistoryOutput {
    /// All changes in each revision, and the tool version that created it
    Wide,
    /// A single JSON document
    Json,
    /// A single YAML document
    Yaml,
}

impl History {
    /// Prints the list of revisions, or the chain file of one revision.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let chain = self.chain.as_deref();
        let Some(number) = self.revision else {
            return print_revisions(context, chain, self.output, self.no_headers).await;
        };
        let (home, head, store) = find(context, chain).await?;
        let revision = revision::read(&store, &head, number).await?;
        let mut file = stored_spec::file_of(&home, &head, &revision).await?;
        file.spec.stopped = None;
        let text = yaml::value(&serde_json::to_value(file)?)?;
        context.printer.data(text.as_bytes())?;
        Ok(true)
    }
}

async fn find(
    context: &Context,
    chain: Option<&str>,
) -> anyhow::Result<(Connection, Head, ClusterStore)> {
    let connection = Connection::open(&context.engine.connect).await?;
    let found = home_connection::find(&connection, chain, &context.progress).await?;
    let (home, head) = (found.connection, found.head);
    let store = ClusterStore::new(&home, &head.chain, &head.uid, &home.namespace);
    Ok((home, head, store))
}

/// Prints the revisions of a chain.
pub(super) async fn print_revisions(
    context: &Context,
    chain: Option<&str>,
    output: Option<HistoryOutput>,
    no_headers: bool,
) -> anyhow::Result<bool> {
    let printer = &context.printer;
    let (home, head, store) = find(context, chain).await?;
    let numbers = store.list_revisions().await?;
    // An interrupted run may have left a revision that never became current.
    let numbers = numbers
        .into_iter()
        .filter(|number| *number <= head.revision);
    let reading = numbers.map(|number| store.read_revision(number));
    let revisions = try_join_all(reading).await?;
    if revisions.is_empty() {
        printer.note(format!("chain {} has no revisions yet", head.chain));
        return Ok(true);
    }
    let entries = entries(&revisions, |number| head.has_failed(number));
    match output {
        Some(HistoryOutput::Json) => {
            let document =
                json!({"kind": "ChainHistory", "chain": head.chain, "items": documents(&entries)});
            printer.document(&serde_json::to_string_pretty(&document)?)?;
        }
        Some(HistoryOutput::Yaml) => {
            let document =
                json!({"kind": "ChainHistory", "chain": head.chain, "items": documents(&entries)});
            printer.data(yaml::value(&document)?.as_bytes())?;
        }
        wide => {
            let table = table(&entries, wide.is_some(), now_ms()?);
            let text = table.render(wide.is_some(), !no_headers);
            printer.data(text.as_bytes())?;
            if u32::try_from(revisions.len()).is_ok_and(|listed| listed < head.revision) {
                printer.note(OMITTED);
            }
            if head.applied < head.revision && head.lock.is_none() {
                let hint = head.resume_command(&home.namespace);
                printer.note(diagnostic!("{}", head.unfinished_change()).hint(&hint));
            } else if let Some(hint) = head.rollback_hint(&home.namespace) {
                printer.note(Diagnostic::default().hint(&hint));
            }
        }
    }
    Ok(true)
}

/// A revision and its changes from the previous revision.
struct Entry<'a> {
    revision: &'a Revision,
    changes: Vec<String>,
    failed: bool,
}

impl Entry<'_> {
    /// Returns the Kubernetes user. Revisions from a folder or from earlier releases have none.
    fn user(&self) -> Option<&str> {
        self.revision.command.as_ref()?.user.as_deref()
    }
}

fn entries(revisions: &[Revision], has_failed: impl Fn(u32) -> bool) -> Vec<Entry<'_>> {
    let before = std::iter::once(None).chain(revisions.iter().map(Some));
    let pairs = before.zip(revisions);
    pairs
        .map(|(before, revision)| Entry {
            revision,
            failed: has_failed(revision.number),
            changes: match before {
                Some(before) => between(before, revision),
                None if revision.number == 1 => vec!["created".to_owned()],
                // The previous revision is no longer stored.
                None => Vec::new(),
            },
        })
        .collect()
}

fn documents(entries: &[Entry<'_>]) -> Vec<Value> {
    let document = |entry: &Entry<'_>| {
        let Revision {
            number,
            created_ms,
            by,
            tool,
            command,
            ..
        } = entry.revision;
        let command = command.as_ref().map(|command| &command.name);
        json!({
            "revision": number, "createdMs": created_ms, "by": by, "version": tool, "command": command,
            "changes": entry.changes, "user": entry.user(), "failed": entry.failed,
        })
    };
    entries.iter().map(document).collect()
}

fn table(entries: &[Entry<'_>], wide: bool, now_ms: u64) -> Table {
    let mut table = Table::new(["revision", "age", "by", "command"]);
    table.wide_column("version");
    table.column("change");
    for entry in entries {
        let Entry {
            revision,
            changes,
            failed,
        } = entry;
        let old = Duration::from_millis(now_ms.saturating_sub(revision.created_ms));
        let command = revision
            .command
            .as_ref()
            .map(|command| command.name.as_str());
        let command = command.unwrap_or_default();
        let most = if wide { usize::MAX } else { 1 };
        table.row([
            revision.number.to_string(),
            age(old),
            entry.user().unwrap_or(&revision.by).to_owned(),
            format!("{command}{}", if *failed { " (failed)" } else { "" }),
            revision.tool.clone(),
            summary(changes, most),
        ]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_revision_says_who_made_it_and_what_it_changed() {
        let revision = |number: u32, nodes: u32, more: Value| -> Revision {
            let mut revision = json!({
                "number": number, "createdMs": number * 1000, "by": "ann@host", "tool": "0.1.0",
                "spec": {"nodes": nodes, "expose": {"port": nodes}}, "lock": {}, "public": "p", "inventory": []
            });
            if let (Value::Object(all), Value::Object(more)) = (&mut revision, more) {
                all.extend(more);
            }
            serde_json::from_value(revision).unwrap()
        };
        let command = json!({"command": {"id": "x", "name": "apply"}});
        let all = [revision(1, 3, json!({})), revision(2, 4, command)];
        let text = table(&entries(&all, |_| false), false, 62_000).render(false, true);
        assert_eq!(
            text,
            "REVISION   AGE   BY         COMMAND   CHANGE\n\
             1          61s   ann@host   <none>    created\n\
             2          60s   ann@host   apply     expose.port: 3 -> 4, and 1 more\n"
        );
        // The oldest stored revision is not necessarily revision 1.
        assert!(entries(&all[1..], |_| false)[0].changes.is_empty());
    }
}
