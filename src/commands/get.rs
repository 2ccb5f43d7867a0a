//! `kubectl chain get`: lists chains.

mod watch;

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use kube::core::Selector;
use serde_json::{Value, json};

use super::Context;
use crate::cli::format::{Format, Formats};
use crate::cli::selector;
use crate::ui::{Printer, Table, age, events};
use chain_cluster::{ClusterError, ClusterStore, Connection, Records, home_of, records};
use chain_diagnostic::{Diagnostic, diagnostic, suggest, text, with_causes};
use chain_engine::run_inputs::now_ms;
use chain_engine::stored::home_connection::note_home;
use chain_engine::stored::stored_spec::metadata_of;
use chain_model::state::{Activity, Head, HomeReference, Store as _};
use chain_transaction::holder::expire;

/// List chains, or show one
///
/// The list includes chains that only have some of their nodes in the namespace,
/// and shows their primary namespace. Alias: `list`.
#[derive(Debug, Clone, Default, Args)]
#[command(after_help = "Examples:
  # List the chains in the namespace
  kubectl chain get

  # Print the chain.yaml of a chain, including defaults
  kubectl chain get test-chain -o yaml

  # Print the names of the chains with a label
  kubectl chain get -l env=prod -o jsonpath='{.items[*].metadata.name}'")]
pub struct Get {
    /// The chain (default: all chains in the namespace)
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Search all namespaces
    #[arg(short = 'A', long)]
    pub all_namespaces: bool,
    /// Only chains with these labels, e.g. env=prod
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector::parse, conflicts_with = "chain")]
    pub selector: Option<Selector>,
    /// Keep running, and print each chain again when it changes
    #[arg(short, long)]
    pub watch: bool,
    /// Output format; JSON and YAML show the chain's file
    #[arg(short, long, value_name = "FORMAT", value_parser = Formats::LIST)]
    pub output: Option<Format>,
    /// Do not print headers
    #[arg(long)]
    pub no_headers: bool,
}

impl Get {
    /// Prints the chains.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let printer = &context.printer;
        let connection = Connection::open(&context.engine.connect).await?;
        let found = self.read(&connection, printer).await?;
        if let (Some(name), true) = (&self.chain, found.is_empty()) {
            anyhow::bail!(
                diagnostic!("no chain `{name}` in namespace `{}`", connection.namespace).hint(
                    text!(
                        "to list the chains in all namespaces, run: {}",
                        suggest!("get", "-A")
                    )
                )
            );
        }
        if self.watch {
            return Box::pin(watch::run(&self, &connection, &found, context)).await;
        }
        match &self.output {
            Some(Format::Name) => {
                for row in &found {
                    printer.line(format!("chain/{}", row.chain()))?;
                }
            }
            Some(format) if format.is_document() => {
                let mut documents = Vec::new();
                for row in &found {
                    let result = document(&connection, row, context).await;
                    documents.extend(self.skip_unreachable(result, printer)?);
                }
                let whole = match (&self.chain, documents.pop()) {
                    (Some(_), Some(one)) if documents.is_empty() => one,
                    (_, last) => {
                        documents.extend(last);
                        json!({"apiVersion": "v1", "kind": "List", "items": documents})
                    }
                };
                format.print(&whole, printer)?;
            }
            _ if found.is_empty() && self.selector.is_some() => {
                printer.note("no chain matches the label selector");
            }
            _ if found.is_empty() && self.all_namespaces => {
                printer.note("no chains in any namespace");
            }
            _ if found.is_empty() => {
                printer.note(format!("no chains in namespace {}", connection.namespace));
            }
            wide => {
                let now_ms = now_ms()?;
                let table = self.table(&found, now_ms);
                printer.data(table.render(wide.is_some(), !self.no_headers).as_bytes())?;
                for row in &found {
                    if let Some(text) = row.interruption_note(now_ms) {
                        printer.note(&text);
                    }
                }
            }
        }
        Ok(true)
    }

    /// Reads the chains that match the given name or label selector.
    async fn read(&self, connection: &Connection, printer: &Printer) -> anyhow::Result<Vec<Row>> {
        let namespace = (!self.all_namespaces).then_some(connection.namespace.as_str());
        let mut found = records(connection, namespace).await?;
        found.only(self.chain.as_deref());
        found.heads.iter_mut().for_each(|(_, head)| expire(head));
        let Some(selector) = &self.selector else {
            return Ok(rows(found));
        };
        let mut selected = Vec::new();
        for row in rows(found) {
            let result = row.matches(selector, connection).await;
            if self.skip_unreachable(result, printer)? == Some(true) {
                selected.push(row);
            }
        }
        Ok(selected)
    }

    /// Converts the error to a warning if a chain's primary namespace is unreachable, so that the other chains are still listed. If the
    /// user asked for one specific chain, returns the error.
    fn skip_unreachable<T>(
        &self,
        result: anyhow::Result<T>,
        printer: &Printer,
    ) -> anyhow::Result<Option<T>> {
        match result {
            Err(error) if self.chain.is_none() && is_home_unavailable(&error) => {
                let message = with_causes(error.as_ref()).to_string();
                if printer.is_first(&message) {
                    printer.warning(&message);
                }
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    fn table(&self, found: &[Row], now_ms: u64) -> Table {
        let mut table = if self.all_namespaces {
            Table::new(["NAMESPACE", "NAME"])
        } else {
            Table::new(["NAME"])
        };
        for header in ["STACK", "RELEASE", "NODES", "STATE", "REVISION", "AGE"] {
            table.column(header);
        }
        table.wide_column("UID");
        table.wide_column("FINGERPRINT");
        for row in found {
            let mut cells = row.cells(now_ms, age);
            if self.all_namespaces {
                cells.insert(0, row.namespace.clone());
            }
            table.row(cells);
        }
        table
    }
}

/// A table row: a chain, and the namespace in which it was found.
struct Row {
    namespace: String,
    source: Source,
}

/// What a namespace stores about a chain: either the chain's state, or only a reference to that state.
enum Source {
    /// The chain's state, which is in its primary namespace.
    Home(Box<Head>),
    /// Only a reference to the chain's primary namespace.
    Reference(HomeReference),
}

/// Returns one row per chain. A chain can appear in several namespaces, and the row shows its primary namespace. If the primary namespace
/// was not listed, the row shows the first namespace that refers to it.
fn rows(found: Records) -> Vec<Row> {
    let mut seen: BTreeSet<String> = found
        .heads
        .iter()
        .map(|(_, head)| head.uid.clone())
        .collect();
    let heads = found.heads.into_iter().map(|(namespace, head)| Row {
        namespace,
        source: Source::Home(Box::new(head)),
    });
    let mut rows: Vec<Row> = heads.collect();
    for (namespace, home_reference) in found.home_references {
        if seen.insert(home_reference.uid.clone()) {
            let source = Source::Reference(home_reference);
            rows.push(Row { namespace, source });
        }
    }
    rows.sort_by(|a, b| (&a.namespace, a.chain()).cmp(&(&b.namespace, b.chain())));
    rows
}

impl Row {
    fn chain(&self) -> &str {
        match &self.source {
            Source::Home(head) => &head.chain,
            Source::Reference(home_reference) => &home_reference.chain,
        }
    }

    /// Returns a note if the chain's last change was interrupted or failed. The note suggests a command that completes the interrupted
    /// change, or undoes the failed change.
    fn interruption_note(&self, now_ms: u64) -> Option<Diagnostic> {
        let Source::Home(head) = &self.source else {
            return None;
        };
        let chain = &head.chain;
        if matches!(head.activity(now_ms), Activity::Interrupted(_)) {
            let leftover = head
                .leftovers(&self.namespace)
                .into_iter()
                .next()
                .filter(|_| !head.is_unfinished() && !head.is_being_deleted());
            let finding = leftover.unwrap_or_else(|| head.unfinished_finding(&self.namespace));
            return Some(diagnostic!("chain {chain}: {finding}"));
        }
        let hint = head.rollback_hint(&self.namespace)?;
        Some(diagnostic!("chain {chain}: revision {} failed", head.revision).hint(&hint))
    }

    async fn matches(&self, selector: &Selector, connection: &Connection) -> anyhow::Result<bool> {
        let here = connection.in_namespace(&self.namespace);
        match &self.source {
            Source::Home(head) => selector::matches(selector, &here, head).await,
            Source::Reference(home_reference) => {
                let (home, head) = home_of(&here, home_reference).await?;
                selector::matches(selector, &home, &head).await
            }
        }
    }

    fn cells(&self, now_ms: u64, format_age: fn(Duration) -> String) -> Vec<String> {
        let head = match &self.source {
            Source::Home(head) => head,
            Source::Reference(home_reference) => {
                let none = || "-".to_owned();
                return vec![
                    home_reference.chain.clone(),
                    home_reference.stack.clone(),
                    none(),
                    none(),
                    format!("primary: {}", home_reference.home.flags()),
                    none(),
                    none(),
                    home_reference.uid.clone(),
                    String::new(),
                ];
            }
        };
        let nodes = head
            .subjects
            .values()
            .filter(|subject| subject.pod && !subject.retired && !subject.is_addon())
            .count();
        let old = Duration::from_millis(now_ms.saturating_sub(head.born_ms));
        vec![
            head.chain.clone(),
            head.stack.clone(),
            head.release.clone(),
            nodes.to_string(),
            state(head, now_ms),
            head.revision.to_string(),
            format_age(old),
            head.uid.clone(),
            head.fingerprint.clone().unwrap_or_default(),
        ]
    }
}

fn is_home_unavailable(fault: &anyhow::Error) -> bool {
    let fault = fault.downcast_ref::<ClusterError>();
    fault.is_some_and(ClusterError::is_home_unavailable)
}

/// Returns the phase of the chain, and any change that is running or was interrupted.
pub(super) fn state(head: &Head, now_ms: u64) -> String {
    let phase = json!(head.phase).as_str().unwrap_or_default().to_owned();
    match head.activity(now_ms) {
        Activity::None | Activity::Interrupted(None) if head.has_failed(head.revision) => {
            format!("{phase} (failed)")
        }
        Activity::None => phase,
        Activity::UnderWay(lock) => format!("{phase} ({} by {})", lock.operation, lock.by),
        Activity::Interrupted(Some(lock)) => format!("{phase} ({} interrupted)", lock.operation),
        Activity::Interrupted(None) => format!("{phase} (interrupted)"),
    }
}

/// Builds the chain file from the current revision in the chain's primary namespace.
async fn document(connection: &Connection, row: &Row, context: &Context) -> anyhow::Result<Value> {
    let found;
    let (namespace, head) = match &row.source {
        Source::Home(head) => (&row.namespace, &**head),
        Source::Reference(home_reference) => {
            let here = connection.in_namespace(&row.namespace);
            found = home_of(&here, home_reference).await?;
            note_home(home_reference, &events::to(&context.printer));
            (&found.0.namespace, &found.1)
        }
    };
    let mut metadata = json!({"name": head.chain, "namespace": namespace});
    let mut spec = json!({});
    if head.revision > 0 {
        let store = ClusterStore::new(connection, &head.chain, &head.uid, namespace);
        let mut revision = store.read_revision(head.revision).await?;
        chain_render::migrate::image_keys::migrate(&mut revision, |name| {
            context.engine.catalog.known(name).ok()
        });
        let home = connection.in_namespace(namespace);
        let of_objects = json!(metadata_of(&home, head, &revision).await?);
        if let (Value::Object(metadata), Value::Object(more)) = (&mut metadata, of_objects) {
            metadata.extend(more);
        }
        spec = revision.spec;
        // Omit the list of stopped nodes, which only `stop` and `start` should change. Applying an old file could otherwise stop nodes by
        // accident.
        if let Value::Object(spec) = &mut spec {
            spec.remove("stopped");
        }
    }
    Ok(json!({
        "apiVersion": chain_model::spec::chain_spec::API_VERSION,
        "kind": "Chain",
        "metadata": metadata,
        "spec": spec,
    }))
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;
    use chain_model::state::HomeLocation;

    fn head(chain: &str, uid: &str) -> Head {
        serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": uid, "chain": chain, "stack": "fabric", "release": "v3.1.0",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 1, "applied": 1
        }))
        .unwrap()
    }

    fn home_reference(chain: &str, uid: &str, context: Option<&str>) -> HomeReference {
        let home = HomeLocation {
            namespace: "consortium".to_owned(),
            uid: String::new(),
            context: context.map(ToOwned::to_owned),
        };
        HomeReference::of(&head(chain, uid), home, BTreeSet::new())
    }

    fn shown(found: Records, all_namespaces: bool) -> String {
        let get = Get {
            all_namespaces,
            ..Get::default()
        };
        let text = get.table(&rows(found), 100_000).render(false, false);
        let lines = text.lines().map(|line| {
            let words: Vec<&str> = line.split_whitespace().collect();
            words.join(" ")
        });
        lines.collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_chain_at_home_elsewhere_is_listed_with_the_way_there() {
        let here = |chain: &str, context: Option<&str>| {
            ("org1".to_owned(), home_reference(chain, chain, context))
        };
        let found = Records {
            heads: Vec::new(),
            home_references: vec![here("net", None), here("wide", Some("east"))],
        };
        assert_eq!(
            shown(found, false),
            "net fabric - - primary: -n consortium - -\nwide fabric - - primary: --context east -n consortium - -"
        );
    }

    #[test]
    fn a_lock_that_has_expired_is_an_interrupted_run_and_not_one_at_work() {
        let mut head = head("net", "u");
        let lock = json!({"holder": "h", "by": "alice@laptop", "operation": "apply", "sinceMs": 1, "expiresMs": 60_000});
        head.lock = serde_json::from_value(lock).unwrap();
        assert_eq!(state(&head, 59_999), "formed (apply by alice@laptop)");
        assert_eq!(state(&head, 60_000), "formed (apply interrupted)");
        let row = Row {
            namespace: "team".to_owned(),
            source: Source::Home(Box::new(head)),
        };
        assert_eq!(row.interruption_note(59_999), None);
        let said = row.interruption_note(60_000).unwrap();
        assert!(
            said.with_hints()
                .ends_with("\nhint: kubectl chain doctor net --fix -n team"),
            "{said}"
        );
    }

    #[test]
    fn one_with_an_ordinary_name_fits_into_a_terminal() {
        let found = Records {
            heads: Vec::new(),
            home_references: vec![("org1".to_owned(), home_reference("test-chain", "u", None))],
        };
        let text = Get::default()
            .table(&rows(found), 100_000)
            .render(false, true);
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
    }

    #[test]
    fn in_all_namespaces_a_chain_stands_once() {
        let at =
            |namespace: &str, uid: &str| (namespace.to_owned(), home_reference("net", uid, None));
        let found = Records {
            heads: vec![("consortium".to_owned(), head("net", "u"))],
            home_references: vec![
                at("org1", "u"),
                at("org2", "u"),
                at("org3", "far"),
                at("org4", "far"),
            ],
        };
        let text = shown(found, true);
        let firsts: Vec<&str> = text
            .lines()
            .filter_map(|line| line.split(' ').next())
            .collect();
        assert_eq!(firsts, ["consortium", "org3"], "{text}");
    }
}
