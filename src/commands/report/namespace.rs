//! Collects the objects, events and logs of a chain in one namespace.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_diagnostic::with_causes;
use futures::future::join_all;
use futures::stream::{self, StreamExt as _};
use serde_json::{Value, json};

use super::archive::Archive;
use super::within;
use crate::ui::Table;
use chain_cluster::labels::{CHAIN, VAULT_TYPE, meta};
use chain_cluster::logs::{LogOptions, LogTarget, collect_newest};
use chain_cluster::object_api::{ApiKind, identify};
use chain_cluster::request::ListQuery;
use chain_cluster::{Connection, events, vault_from_manifest};
use chain_model::redact::Redactor;
use chain_model::state::{Head, Inventory, ObjectId};

/// The kinds that are collected in addition to those that the chain's state lists.
const KINDS: [&str; 7] = [
    "ConfigMap",
    "Deployment.apps",
    "PersistentVolumeClaim",
    "Pod",
    "Secret",
    "Service",
    "StatefulSet.apps",
];

const MAX_LOG_BYTES: usize = 1 << 20;
/// No more logs are added once the report has this uncompressed size.
const MAX_REPORT_BYTES: usize = 256 << 20;
const CONCURRENT_LOGS: usize = 16;

/// The chain's objects in one namespace.
pub(super) struct Namespace {
    /// The cluster's name in the spec; empty for the primary cluster.
    cluster: String,
    connection: Connection,
    timeout: Duration,
    /// The objects by kind, such as `StatefulSet.apps`.
    lists: Vec<(String, anyhow::Result<Vec<Value>>)>,
}

impl Namespace {
    /// Lists the objects with the chain's label in the connection's namespace.
    pub(super) async fn read(
        cluster: String,
        connection: Connection,
        chain: &str,
        head: Option<&Head>,
        timeout: Duration,
    ) -> Self {
        let mut kinds = BTreeSet::from(KINDS.map(str::to_owned));
        kinds.extend(head.iter().flat_map(|head| head.group_kinds.clone()));
        let listings = kinds
            .iter()
            .map(|kind| within(timeout, list(&connection, kind, chain)));
        let results = join_all(listings).await;
        Self {
            cluster,
            connection,
            timeout,
            lists: kinds.into_iter().zip(results).collect(),
        }
    }

    /// Returns `true` if no object was found.
    pub(super) fn is_empty(&self) -> bool {
        self.lists
            .iter()
            .all(|(kind, _)| self.objects(kind).is_empty())
    }

    /// Adds the chain's private keys and passwords to the redactor (`secrets`). Returns an error message if some of them cannot be read.
    pub(super) async fn add_secrets(
        &self,
        head: Option<&Head>,
        secrets: &mut Redactor,
    ) -> Option<String> {
        let listed = self.objects("Secret");
        for secret in listed {
            add_key_secret(secret, secrets);
        }
        // Also read the key Secrets that are missing from the list, one by one. A user who may run `apply` has the `get` permission on
        // Secrets, but may lack `list`.
        let subjects = head.iter().flat_map(|head| head.subjects.values());
        let unlisted = subjects
            .filter(|subject| {
                subject.cluster == self.cluster && subject.namespace == self.connection.namespace
            })
            .flat_map(|subject| &subject.vaults)
            .filter(|vault| {
                !listed
                    .iter()
                    .any(|secret| meta(secret, "name") == vault.name)
            });
        let kind = ApiKind::known("", "Secret")?;
        let readings = unlisted.map(|vault| async {
            let reading = self
                .connection
                .get(&kind, &self.connection.namespace, &vault.name);
            let secret = within(self.timeout, reading).await?;
            secret.with_context(|| format!("secret/{} is missing", vault.name))
        });
        let mut problem = None;
        for result in join_all(readings).await {
            match result {
                Ok(secret) => add_key_secret(&secret, secrets),
                Err(error) => {
                    let error = with_causes(error.as_ref());
                    problem = Some(format!(
                        "the keys of {}, so keys that a node has logged may remain in the report: {error}",
                        self.directory()
                    ));
                }
            }
        }
        problem
    }

    /// Adds one file for each kind.
    pub(super) fn add_objects(&self, archive: &mut Archive) -> anyhow::Result<()> {
        for (kind, result) in &self.lists {
            let path = format!("{}/{}.yaml", self.directory(), kind.to_lowercase());
            match result {
                Ok(items) if items.is_empty() => {}
                Ok(items) => {
                    let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
                    archive.add_yaml(&path, kind, list)?;
                }
                Err(error) => {
                    archive.add_problem(format!("{path}: {}", with_causes(error.as_ref())));
                }
            }
        }
        Ok(())
    }

    /// Adds the events of the objects that exist, and of those in `expected`.
    pub(super) async fn add_events(
        &self,
        expected: &Inventory,
        archive: &mut Archive,
    ) -> anyhow::Result<()> {
        let namespace = &self.connection.namespace;
        let existing = self.lists.iter().flat_map(|(kind, _)| self.objects(kind));
        let mut inventory = expected.clone();
        inventory
            .extend(existing.filter_map(|object| identify(object, &self.cluster, namespace).ok()));
        let listing = async {
            events::NamespaceEvents::list(&self.connection, namespace)
                .await
                .map(|all| all.about(&self.cluster, namespace, &inventory))
        };
        let path = format!("{}/events.txt", self.directory());
        let Some(events) = archive.check(&path, within(self.timeout, listing).await) else {
            return Ok(());
        };
        let mut table = Table::new(["last seen", "count", "type", "reason", "object", "message"]);
        for event in events {
            let time = event.last_seen.map(|time| time.to_string());
            let count = event.count.to_string();
            table.row([
                time.unwrap_or_default(),
                count,
                event.kind,
                event.reason,
                event.object,
                event.message,
            ]);
        }
        archive.add(&path, table.render(false, true).as_bytes())
    }

    /// Adds the last `tail` lines of each container, and of its previous instance if it has restarted.
    pub(super) async fn add_logs(&self, tail: u64, archive: &mut Archive) -> anyhow::Result<()> {
        let logs = self.objects("Pod").iter().flat_map(available_logs);
        let readings = logs.map(|(target, previous)| async move {
            let suffix = if previous { ".previous" } else { "" };
            let path = format!(
                "{}/logs/{}/{}{suffix}.log",
                self.directory(),
                target.pod,
                target.container
            );
            let options = LogOptions {
                tail: Some(tail),
                previous,
                timestamps: true,
                ..LogOptions::default()
            };
            let reading = collect_newest(&self.connection.client, target, &options, MAX_LOG_BYTES);
            (path, within(self.timeout, reading).await)
        });
        let mut readings = stream::iter(readings).buffered(CONCURRENT_LOGS);
        while let Some((path, result)) = readings.next().await {
            if archive.size() >= MAX_REPORT_BYTES {
                archive.add_problem(format!(
                    "{path} and later logs: the report has reached {} MiB; lower --tail",
                    MAX_REPORT_BYTES >> 20
                ));
                break;
            }
            if let Some(log) = archive.check(&path, result) {
                archive.add(&path, &log.bytes)?;
            }
        }
        Ok(())
    }

    fn objects(&self, kind: &str) -> &[Value] {
        match self.lists.iter().find(|(listed, _)| listed == kind) {
            Some((_, Ok(objects))) => objects,
            _ => &[],
        }
    }

    /// Returns the namespace's directory in the archive.
    fn directory(&self) -> String {
        let namespace = &self.connection.namespace;
        match self.cluster.as_str() {
            "" => format!("namespaces/{namespace}"),
            cluster => format!("clusters/{cluster}/{namespace}"),
        }
    }
}

async fn list(
    connection: &Connection,
    group_kind: &str,
    chain: &str,
) -> anyhow::Result<Vec<Value>> {
    let (kind, group) = group_kind.split_once('.').unwrap_or((group_kind, ""));
    let id = ObjectId {
        group: group.to_owned(),
        kind: kind.to_owned(),
        namespace: String::new(),
        name: String::new(),
        cluster: String::new(),
    };
    let query = ListQuery {
        labels: &format!("{CHAIN}={chain}"),
        without_managed_fields: true,
        ..ListQuery::default()
    };
    let kind = connection.kind_of_id(&id).await?;
    Ok(connection.list(&kind, &connection.namespace, query).await?)
}

/// Adds the confidential entries of a key Secret to the redactor. This also covers the chain's other Secrets, which are configuration files
/// that embed these entries.
fn add_key_secret(secret: &Value, secrets: &mut Redactor) {
    if let Ok(vault) = vault_from_manifest(secret) {
        for item in vault.items.values().filter(|item| item.secret) {
            secrets.add(&item.bytes);
        }
    } else if secret.get("type").is_some_and(|kind| kind == VAULT_TYPE) {
        // The Secret's index, which marks the confidential entries, is damaged. Treat every entry as confidential.
        let data = secret.get("data").and_then(Value::as_object);
        for value in data.into_iter().flat_map(serde_json::Map::values) {
            secrets.add(
                &STANDARD
                    .decode(value.as_str().unwrap_or_default())
                    .unwrap_or_default(),
            );
        }
    }
}

/// Lists the container logs that are available for a pod. The boolean is true for the log of a container's previous instance.
fn available_logs(pod: &Value) -> Vec<(LogTarget, bool)> {
    let statuses = ["/status/initContainerStatuses", "/status/containerStatuses"]
        .into_iter()
        .filter_map(|pointer| pod.pointer(pointer)?.as_array())
        .flatten();
    let mut logs = Vec::new();
    for status in statuses {
        let container = status
            .get("name")
            .and_then(Value::as_str)
            .unwrap_or_default();
        let target = LogTarget {
            namespace: meta(pod, "namespace").to_owned(),
            pod: meta(pod, "name").to_owned(),
            container: container.to_owned(),
            label: format!("{} {container}", meta(pod, "name")),
        };
        if status.pointer("/lastState/terminated").is_some() {
            logs.push((target.clone(), true));
        }
        if status.pointer("/state/waiting").is_none() {
            logs.push((target, false));
        }
    }
    logs
}
