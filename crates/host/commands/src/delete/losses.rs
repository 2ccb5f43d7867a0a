//! Describes what a deletion destroys, so that the user can confirm it. Also finds the folders that a purge leaves on user-provided PVCs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use anyhow::Result;
use chain_cluster::apply::Outcome;
use chain_diagnostic::{Suggestion, Text, with_causes};
use chain_model::reasons::list;
use chain_model::spec::ChainSpec;
use chain_model::state::head::name_of_id;
use chain_model::state::{Head, Store as _};
use serde_json::json;

use super::Plan;
use chain_engine::Engine;
use chain_engine::consent::{Copies, Step};
use chain_engine::guard::{Holders, off_volume};
use chain_engine::stored::{ChainContext, key_check};

/// A shell script that deletes a chain's folders below the directory `$0`. It deletes a folder only if the folder's marker file contains
/// the chain UID `$1`. It never deletes the root of the volume.
const REMOVE_FOLDERS: &str = r#"find "$0" -mindepth 2 -name .chain-seed -exec grep -lx "chain $1" {} + | sort | while read -r marker; do rm -rf "${marker%/*}" && echo "deleted ${marker%/*}"; done"#;

/// The folders of a chain on a PVC that the user has created. A purge changes nothing on such a PVC.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct KeptFolders {
    /// The name of the PVC.
    pub claim: String,
    /// The paths of the folders on the PVC. If a path is unknown, the entry is a description such as "the folder of node0".
    pub folders: BTreeSet<String>,
    /// The command that deletes these folders, and no others.
    pub removal: Suggestion,
}

impl fmt::Display for KeptFolders {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let folders: Vec<&str> = self.folders.iter().map(String::as_str).collect();
        write!(f, "{} on PVC {}", folders.join(", "), self.claim)
    }
}

/// Adds to the plan what the deletion destroys, and which folders it leaves behind. This never fails, because a deletion must work even
/// if the chain's plugins are missing or its state is damaged.
pub(super) async fn find_losses(engine: &Engine, plan: &mut Plan) {
    let Some(targets) = &plan.targets else {
        return;
    };
    let reading = Box::pin(ChainContext::quietly(engine, &plan.home, plan.head.clone()));
    let chain = reading.await.ok();
    let step = if targets.request.purge {
        let revision = targets.store.read_revision(plan.head.revision).await.ok();
        let spec = revision.and_then(|revision| serde_json::from_value(revision.spec).ok());
        plan.kept_folders = kept_folders(&plan.head, &spec.unwrap_or_default(), chain.as_ref());
        Some(Box::pin(purge(plan, chain.as_ref())).await)
    } else if let Some(chain) = &chain {
        Box::pin(loss_of_pods(chain)).await.unwrap_or_else(|error| {
            let effect = format!(
                "deletes pods that could not be checked for keys and ledgers: {}",
                with_causes(error.as_ref())
            );
            let mut step = Step::deletion("", vec![effect]);
            step.copies
                .add_last("whatever exists only in these pods".to_owned());
            Some(step)
        })
    } else {
        None
    };
    let name = &plan.head.chain;
    plan.step = Step {
        action: format!("the deletion of chain {name}"),
        question: question(plan, targets.request.purge),
        name: Some(name.clone()),
        ..step.unwrap_or_else(|| Step::deletion("", Vec::new()))
    };
}

async fn purge(plan: &Plan, chain: Option<&ChainContext>) -> Step {
    let claims = plan
        .objects
        .iter()
        .filter(|(id, outcome)| id.kind == "PersistentVolumeClaim" && *outcome == Outcome::Deleted);
    // Add the namespace to the name of each PVC outside the primary namespace, because PVCs in different namespaces may have the
    // same name.
    let claims: Vec<String> = claims
        .map(|(id, _)| {
            if id.namespace == plan.home.namespace {
                id.name.clone()
            } else {
                format!("{}/{}", id.namespace, id.name)
            }
        })
        .collect();
    let claims: Vec<&str> = claims.iter().map(String::as_str).collect();
    let mut step = Step::deletion("", vec!["deletes the chain's keys and state".to_owned()]);
    step.needs_no_copy = true;
    if !claims.is_empty() {
        step.effects.push(format!("deletes PVC {}", list(&claims)));
        step.copies = Copies::none();
        // All of this party's volumes are deleted, so look for a surviving copy of the ledger only among the other parties.
        if let Some(chain) = chain.filter(|chain| !chain.public.parties.is_empty())
            && let Ok(holders) = Holders::observe(chain).await
        {
            let own = holders.nodes.iter().map(|node| node.id.clone());
            step.copies = holders.without(&own.collect());
        }
    }
    step
}

/// Returns the keys and ledgers that would be lost because they exist only in pods.
async fn loss_of_pods(chain: &ChainContext) -> Result<Option<Step>> {
    let lost = key_check::lost(chain).await?;
    if let step @ Some(_) =
        key_check::last_copies((&chain.clusters, &chain.head), &lost, |_| true).await?
    {
        return Ok(step);
    }
    let nodes: Vec<_> = chain.nodes().collect();
    let exposed = off_volume::find(&chain.clusters, &chain.head, &chain.services, &nodes).await?;
    if exposed.is_empty() {
        return Ok(None);
    }
    let all = nodes.iter().map(|node| node.id.clone()).collect();
    let copies = Holders::up_to_date(chain).await?.without(&all);
    Ok(Some(off_volume::step(&exposed, copies)))
}

fn question(plan: &Plan, purges: bool) -> Text {
    let (home, head) = (&plan.home, &plan.head);
    let mut lines = vec![
        format!("context:   {}", home.context_name),
        format!("namespace: {}", home.namespace),
    ];
    lines.extend(head.clusters.iter().map(|(name, record)| {
        let (context, namespace) = (&record.context, &record.namespace);
        format!("cluster:   {name} (context {context}, namespace {namespace})")
    }));
    let records = head.subjects.values();
    let nodes = records.filter(|record| record.pod && !record.retired && !record.is_addon());
    let verb = if purges { "PERMANENTLY delete" } else { "keep" };
    lines.push(format!(
        "Delete chain {} ({} nodes) and {verb} its keys and volumes? Type its name to confirm:",
        head.chain,
        nodes.count()
    ));
    chain_diagnostic::lines(lines).message
}

/// Returns the folders that a purge leaves on user-provided PVCs, including the folders of removed nodes.
fn kept_folders(head: &Head, spec: &ChainSpec, chain: Option<&ChainContext>) -> Vec<KeptFolders> {
    let subjects = chain.map_or(&[][..], |chain| &chain.topology.subjects);
    let mut found: BTreeMap<_, BTreeSet<String>> = BTreeMap::new();
    for (id, record) in head.subjects.iter().filter(|(_, record)| record.pod) {
        let (claim, folder) = match subjects.iter().find(|subject| subject.id == *id) {
            Some(subject) => (
                chain_render::shape::shared_claim(spec, subject, subjects),
                Some(subject.folder.clone()).filter(|folder| !folder.is_empty()),
            ),
            None => (spec.storage.claim.clone(), None),
        };
        if let Some(claim) = claim {
            let folder = folder.unwrap_or_else(|| format!("the folder of {}", name_of_id(id)));
            let folders = found.entry((record.location(), claim)).or_default();
            folders.insert(folder);
        }
    }
    let kept = found.into_iter().map(|((place, claim), folders)| {
        let cluster = head.clusters.get(place.cluster);
        let removal = removal(head, &claim)
            .in_context(cluster.map_or("", |cluster| &cluster.context))
            .in_namespace(place.namespace);
        KeptFolders {
            claim,
            folders,
            removal,
        }
    });
    kept.collect()
}

fn removal(head: &Head, claim: &str) -> Suggestion {
    let name = format!("{}-purge", head.chain);
    let pod = json!({"spec": {
        "containers": [{
            "name": name, "image": "busybox", "imagePullPolicy": "IfNotPresent",
            "command": ["sh", "-c", REMOVE_FOLDERS, "/volume", head.uid],
            "volumeMounts": [{"name": "volume", "mountPath": "/volume"}],
        }],
        "volumes": [{"name": "volume", "persistentVolumeClaim": {"claimName": claim}}],
    }});
    let flags = ["--rm", "--attach", "--restart=Never", "--image=busybox"];
    Suggestion::kubectl(["run", &name])
        .with(flags)
        .with(["--overrides".to_owned(), pod.to_string()])
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn only_the_folders_with_the_chains_marker_are_removed() {
        let volume = tempfile::tempdir().unwrap();
        let folders = [
            ("", "chain u1", true),
            ("demo/node0", "chain u1", false),
            ("demo/node0/state", "chain u1", false),
            ("demo/node 1", "chain u1", false),
            ("demo/node2", "chain u12", true),
            ("demo/node3", "", true),
        ];
        for (folder, marker, _) in folders {
            let folder = volume.path().join(folder);
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join(".chain-seed"), format!("{marker}\nsubject a\n")).unwrap();
        }
        let mut shell = pod_shell::inline(REMOVE_FOLDERS);
        shell.arg(volume.path()).arg("u1");
        assert!(shell.output().unwrap().status.success());
        for (folder, _, stays) in folders {
            assert_eq!(volume.path().join(folder).exists(), stays, "{folder}");
        }
    }
}
