//! Lists the objects of chains in one namespace, with one concurrent request per kind.
//!
//! Workloads and pods are read without [`UNUSED_FIELDS`]. For most other kinds, including Secrets, only the metadata is read.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{try_join, try_join_all};
use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, label, meta};
use crate::object_api::ApiKind;
use crate::outage::{self, Outage};
use crate::readiness::readiness;
use crate::request::ListQuery;
use crate::request::without_field::MANAGED_FIELDS;
use crate::request::without_field::Skip::{self, Field, Inside};
use crate::watch::list_events;
use chain_model::state::ObjectId;

/// An API group and a kind.
type GroupKind = (String, String);
/// Objects of one kind by name; `None` if the user may not list this kind.
type ObjectsByName = Option<BTreeMap<String, Value>>;

/// The kinds that are listed first, before the chains are known.
const OF_NODES: [(&str, &str); 3] = [("apps", "StatefulSet"), ("", "Pod"), ("", "Service")];

/// The API group and kind of Deployments. Few chains have any, so they are listed only if a chain's state mentions this kind, or if a chain
/// has no state.
const DEPLOYMENTS: (&str, &str) = ("apps", "Deployment");

/// The kinds that are required for a node's status.
const NEEDED: [&str; 2] = ["StatefulSet", "Pod"];

/// Large fields of workloads and pods that are skipped during parsing, because the status does not need them. A pod's volumes are not
/// skipped, because they are needed to explain an [`Outage`].
const UNUSED_FIELDS: &[Skip] = {
    const CONTAINER: &[Skip] = &[
        Field("args"),
        Field("command"),
        Field("env"),
        Field("lifecycle"),
        Field("livenessProbe"),
        Field("ports"),
        Field("readinessProbe"),
        Field("resources"),
        Field("securityContext"),
        Field("startupProbe"),
        Field("volumeMounts"),
    ];
    const MAIN: Skip = Inside("containers", CONTAINER);
    const INIT: Skip = Inside("initContainers", CONTAINER);
    const TEMPLATE: &[Skip] = &[Inside("spec", &[MAIN, INIT, Field("volumes")])];
    &[
        MANAGED_FIELDS,
        Inside("spec", &[MAIN, INIT, Inside("template", TEMPLATE)]),
    ]
};

/// The objects of chains in one namespace.
#[derive(Debug, Clone, Default)]
pub struct NamespaceObjects {
    /// The cluster's name in the chain's spec, or "" for the primary cluster.
    pub cluster: String,
    /// The namespace's name.
    pub namespace: String,
    objects: BTreeMap<GroupKind, ObjectsByName>,
    /// Warning events. Read only if a workload is not ready.
    pub(super) events: Vec<Value>,
    /// The pods affected by failed Kubernetes nodes. Read only if a workload is not ready.
    pub(super) outages: Vec<Outage>,
    /// The locations of the volumes in `outages`.
    pub(super) advice: outage::Advice,
}

/// Whether an object exists.
#[derive(Debug, Clone, Copy)]
pub(super) enum Presence<'a> {
    Present(&'a Value),
    Missing,
    /// The object's kind was not listed, or the user may not list it.
    Unknown,
}

impl NamespaceObjects {
    /// Lists the `StatefulSet`s, pods and Services of one chain or all chains in a namespace. Fails if the user may not list
    /// `StatefulSet`s or pods.
    pub async fn look(
        connection: &Connection,
        cluster: &str,
        namespace: &str,
        chain: Option<&str>,
    ) -> Result<Self, ClusterError> {
        let kinds = OF_NODES.map(|(group, kind)| (group.to_owned(), kind.to_owned()));
        let objects = list(connection, namespace, chain, kinds).await?;
        Ok(Self {
            cluster: cluster.to_owned(),
            namespace: namespace.to_owned(),
            objects,
            events: Vec::new(),
            outages: Vec::new(),
            advice: outage::Advice::default(),
        })
    }

    /// Lists the same objects as [`look`](Self::look), plus the objects of the kinds in `group_kinds`. Also lists events if a workload is
    /// not ready.
    ///
    /// `known` is an earlier result of `look`, if there is one. `recorded` names the chains that have a stored state. `group_kinds` holds
    /// their kinds in `ApplySet` format.
    pub(super) async fn complete(
        known: Option<Self>,
        connection: &Connection,
        (cluster, namespace): (&str, &str),
        chain: Option<&str>,
        group_kinds: &BTreeSet<String>,
        recorded: &BTreeSet<&str>,
    ) -> Result<Self, ClusterError> {
        let of_nodes = async {
            let mut place = match known {
                Some(place) => place,
                None => Self::look(connection, cluster, namespace, chain).await?,
            };
            let is_all_recorded = !recorded.is_empty() && place.chains().is_subset(recorded);
            if !is_all_recorded || group_kinds.contains("Deployment.apps") {
                let kind = (DEPLOYMENTS.0.to_owned(), DEPLOYMENTS.1.to_owned());
                let deployments = list(connection, namespace, chain, [kind]).await?;
                place.objects.extend(deployments);
            }
            if place.has_unready() {
                let outages = Box::pin(outage::find(connection, place.all("", "Pod")));
                let events = list_events(connection, namespace, place.all("", "Pod"));
                let (events, outages) = futures::future::join(events, outages).await;
                (place.events, place.outages) = (events, outages.unwrap_or_default());
                if let Some(Some(pods)) = place.objects.get_mut(&(String::new(), "Pod".to_owned()))
                {
                    Box::pin(crate::crash_logs::quote_failed_inits(
                        connection,
                        pods.values_mut(),
                    ))
                    .await;
                }
                for outage in &place.outages {
                    // Ignore errors. Without the zone, the hint is only less precise.
                    let _ = Box::pin(place.advice.locate(connection, outage)).await;
                }
            }
            Ok(place)
        };
        let kinds = group_kinds.iter().map(|group_kind| {
            let (kind, group) = group_kind.split_once('.').unwrap_or((group_kind, ""));
            (group.to_owned(), kind.to_owned())
        });
        let others = kinds.filter(|(group, kind)| !is_of_nodes(group, kind));
        let others = list(connection, namespace, chain, others);
        let (mut place, others) = try_join(of_nodes, others).await?;
        place.objects.extend(others);
        Ok(place)
    }

    /// Creates a namespace with the given objects.
    #[cfg(test)]
    pub(super) fn of(
        objects: impl IntoIterator<Item = (&'static str, &'static str, Value)>,
    ) -> Self {
        let mut place = Self {
            namespace: "default".to_owned(),
            ..Self::default()
        };
        for (group, kind) in OF_NODES.into_iter().chain([DEPLOYMENTS]) {
            place.put(group, kind);
        }
        for (group, kind, mut object) in objects {
            object["kind"] = kind.into();
            let name = meta(&object, "name").to_owned();
            place.put(group, kind).insert(name, object);
        }
        place
    }

    #[cfg(test)]
    fn put(&mut self, group: &str, kind: &str) -> &mut BTreeMap<String, Value> {
        let kind = (group.to_owned(), kind.to_owned());
        let objects = self.objects.entry(kind).or_default();
        objects.get_or_insert_default()
    }

    /// Iterates over the objects of one kind.
    pub(super) fn all(&self, group: &str, kind: &str) -> impl Iterator<Item = &Value> {
        let kind = (group.to_owned(), kind.to_owned());
        let found = self.objects.get(&kind).and_then(Option::as_ref);
        found.into_iter().flat_map(BTreeMap::values)
    }

    /// Iterates over the `StatefulSet`s and Deployments.
    pub(super) fn workloads(&self) -> impl Iterator<Item = &Value> {
        let deployments = self.all("apps", "Deployment");
        self.all("apps", "StatefulSet").chain(deployments)
    }

    /// Returns the Secrets by name, or `None` if they could not be listed.
    pub(super) fn secrets(&self) -> Option<&BTreeMap<String, Value>> {
        let kind = (String::new(), "Secret".to_owned());
        self.objects.get(&kind)?.as_ref()
    }

    pub(super) fn find(&self, id: &ObjectId) -> Presence<'_> {
        let kind = (id.group.clone(), id.kind.clone());
        match self.objects.get(&kind) {
            Some(Some(objects)) => objects
                .get(&id.name)
                .map_or(Presence::Missing, Presence::Present),
            _ => Presence::Unknown,
        }
    }

    /// Returns the names of all chains that have a workload or pod in this namespace.
    pub(super) fn chains(&self) -> BTreeSet<&str> {
        let all = self.workloads().chain(self.all("", "Pod"));
        let names = all.map(|object| label(object, CHAIN));
        names.filter(|name| !name.is_empty()).collect()
    }

    /// Returns the kinds that the user may not list, as resource names such as `secrets`.
    pub(super) fn forbidden_kinds(&self) -> impl Iterator<Item = String> {
        let forbidden_kinds = self.objects.iter().filter(|(_, objects)| objects.is_none());
        forbidden_kinds.map(|((group, kind), _)| {
            ApiKind::known(group, kind).map_or_else(|| kind.to_lowercase(), |known| known.plural)
        })
    }

    fn has_unready(&self) -> bool {
        self.workloads().any(|workload| !readiness(workload).ready)
    }
}

fn is_of_nodes(group: &str, kind: &str) -> bool {
    OF_NODES.contains(&(group, kind)) || (group, kind) == DEPLOYMENTS
}

async fn list(
    connection: &Connection,
    namespace: &str,
    chain: Option<&str>,
    kinds: impl IntoIterator<Item = GroupKind>,
) -> Result<BTreeMap<GroupKind, ObjectsByName>, ClusterError> {
    let labels = chain.map_or_else(|| CHAIN.to_owned(), |chain| format!("{CHAIN}={chain}"));
    let lists = kinds.into_iter().map(|kind| async {
        let objects = list_kind(connection, namespace, &labels, &kind).await?;
        Ok::<_, ClusterError>((kind, objects))
    });
    Ok(try_join_all(lists).await?.into_iter().collect())
}

async fn list_kind(
    connection: &Connection,
    namespace: &str,
    labels: &str,
    (group, kind): &GroupKind,
) -> Result<ObjectsByName, ClusterError> {
    let id = ObjectId {
        group: group.clone(),
        kind: kind.clone(),
        namespace: namespace.to_owned(),
        name: String::new(),
        cluster: String::new(),
    };
    let api = match connection.kind_of_id(&id).await {
        // A kind that the cluster does not serve has no objects.
        Err(ClusterError::UnknownKind { .. }) => return Ok(Some(BTreeMap::new())),
        Err(error) if error.is_forbidden() => return Ok(None),
        found => found?,
    };
    let whole = is_of_nodes(group, kind) || ["Ingress", "CronJob", "Job"].contains(&kind.as_str());
    let query = ListQuery {
        labels,
        metadata_only: !whole,
        ..ListQuery::default()
    };
    let skipped = if is_of_nodes(group, kind) {
        UNUSED_FIELDS
    } else {
        &[MANAGED_FIELDS]
    };
    match connection
        .list_without(&api, namespace, query, skipped)
        .await
    {
        Err(error) if error.is_forbidden() && !NEEDED.contains(&kind.as_str()) => Ok(None),
        found => {
            let named = |object: Value| (meta(&object, "name").to_owned(), object);
            Ok(Some(found?.into_iter().map(named).collect()))
        }
    }
}
