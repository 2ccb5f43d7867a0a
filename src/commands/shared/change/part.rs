//! A chain may run in several clusters: this is what one of them has of it.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use serde_json::Value;

use chain_cluster::apply::{ApplyOptions, ApplyPlan, DisruptionGroup};
use chain_cluster::live::LiveObjects;
use chain_cluster::{ClusterError, Clusters, Connection};
use chain_process::parallel;
use chain_render::chain_update::Prepared;
use chain_render::manifest::Finished;

/// For so long a list of live objects stands for the cluster. Plugins that ask nodes between checks and apply may take longer.
const LIST_VALID_FOR: Duration = Duration::from_secs(2);

/// The chain whose objects are applied, the same for every cluster.
pub(super) struct Target<'a> {
    pub chain: &'a str,
    pub uid: &'a str,
    pub groups: &'a [DisruptionGroup],
    pub clusters: &'a Clusters,
}

/// The objects and namespaces of a chain in one cluster.
pub(super) struct Part {
    /// Its name in the spec, "" for home.
    pub cluster: String,
    pub connection: Connection,
    /// The objects, as they are sent.
    pub objects: Vec<Value>,
    /// The namespaces in which the chain has something.
    pub namespaces: BTreeSet<String>,
    /// The live objects, and when they were listed.
    pub listed: Option<(LiveObjects, Instant)>,
    /// Whether a tool applies the chain from Git.
    pub from_git: bool,
}

impl Part {
    pub fn plan<'a>(&'a self, target: &Target<'a>, options: &ApplyOptions) -> ApplyPlan<'a> {
        let listed = self
            .listed
            .as_ref()
            .filter(|(_, at)| at.elapsed() < LIST_VALID_FOR);
        ApplyPlan {
            listed: listed.map(|(live, _)| live),
            cluster: &self.cluster,
            chain: target.chain,
            uid: target.uid,
            objects: &self.objects,
            groups: target.groups,
            clusters: Some(target.clusters),
            options: ApplyOptions {
                from_git: self.from_git,
                ..options.clone()
            },
        }
    }
}

/// The parts of a chain, the home first. A cluster in which there are only objects to prune has one too.
pub(super) fn parts(prepared: &Prepared, clusters: &Clusters) -> Result<Vec<Part>, ClusterError> {
    let own = || prepared.outcome.subjects.iter().filter(|it| !it.foreign);
    let mut names: BTreeSet<&str> = own().map(|it| it.cluster.as_str()).collect();
    names.extend(prepared.previous.iter().map(|id| id.cluster.as_str()));
    names.extend(prepared.objects.iter().map(Finished::cluster));
    names.insert("");
    let stored = prepared.stored.as_ref();
    let part = |name: &str| {
        let connection = clusters.of(name)?;
        let here = own().filter(|it| it.cluster == name);
        let mut namespaces: BTreeSet<String> = here.map(|it| it.namespace.clone()).collect();
        namespaces.insert(connection.namespace.clone());
        let objects = prepared.objects.iter().filter(|it| it.cluster() == name);
        Ok(Part {
            cluster: name.to_owned(),
            connection: connection.clone(),
            objects: parallel::map(objects, 64, |it| it.object().into_owned().value),
            namespaces,
            listed: None,
            from_git: stored.is_some_and(|stored| stored.version.is_from_git()),
        })
    };
    names.into_iter().map(part).collect()
}
