//! The part of a chain that is in one cluster.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use serde_json::Value;

use chain_cluster::live::LiveObjects;
use chain_cluster::{ClusterError, Clusters, Connection};
use chain_model::spec::schedule::APPLIED_KINDS;
use chain_process::parallel;
use chain_render::chain_update::Prepared;
use chain_render::manifest::Finished;

/// How long a cached list of live objects stays valid. The rollout must list the objects again if plugin hooks delay it for longer.
const LIST_VALID_FOR: Duration = Duration::from_secs(2);

/// The objects and namespaces of a chain in one cluster.
#[derive(Clone)]
pub(super) struct Part {
    /// The cluster's name in the spec. It is empty for the primary cluster.
    pub cluster: String,
    pub connection: Connection,
    /// The objects to send to the API server.
    pub objects: Vec<Value>,
    /// The namespaces that contain objects of the chain.
    pub namespaces: BTreeSet<String>,
    /// The live objects, and the time at which they were listed.
    pub listed: Option<(LiveObjects, Instant)>,
    /// Whether a GitOps tool, such as Argo CD or Flux, applies the chain.
    pub from_git: bool,
}

impl Part {
    /// Returns the live objects if their list is recent.
    pub(crate) fn recently_listed(&self) -> Option<&LiveObjects> {
        let (live, time) = self.listed.as_ref()?;
        (time.elapsed() < LIST_VALID_FOR).then_some(live)
    }

    /// Returns the reserved values (`claims`), such as node ports, that must be checked for conflicts in this cluster. Returns
    /// nothing for a non-primary cluster, because chains record their reserved values only in their primary cluster.
    pub fn claims<'a>(&self, claims: &'a [String]) -> &'a [String] {
        if self.cluster.is_empty() { claims } else { &[] }
    }
}

/// Splits a chain by cluster, with the primary cluster first. A cluster that has only objects to prune is included.
pub(super) fn parts(
    prepared: &Prepared,
    clusters: &Clusters,
    is_scheduled: bool,
) -> Result<Vec<Part>, ClusterError> {
    let own = || {
        prepared
            .outcome
            .subjects
            .iter()
            .filter(|subject| !subject.foreign)
    };
    let mut names: BTreeSet<&str> = own().map(|subject| subject.cluster.as_str()).collect();
    names.extend(prepared.previous.iter().map(|id| id.cluster.as_str()));
    names.extend(prepared.objects.iter().map(Finished::cluster));
    names.insert("");
    let stored = prepared.stored.as_ref();
    let part = |name: &str| {
        let connection = clusters.of(name)?;
        let here = own().filter(|subject| subject.cluster == name);
        let mut namespaces: BTreeSet<String> =
            here.map(|subject| subject.namespace.clone()).collect();
        namespaces.insert(connection.namespace.clone());
        let objects = prepared
            .objects
            .iter()
            .filter(|object| object.cluster() == name)
            .filter(|object| !is_scheduled || APPLIED_KINDS.contains(&object.id().kind.as_str()));
        Ok(Part {
            cluster: name.to_owned(),
            connection: connection.clone(),
            objects: parallel::map(objects, 64, |object| object.object().into_owned().value),
            namespaces,
            listed: None,
            from_git: stored.is_some_and(|stored| stored.version.is_from_git()),
        })
    };
    names.into_iter().map(part).collect()
}
