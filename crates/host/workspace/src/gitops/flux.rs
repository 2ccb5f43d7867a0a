//! Generates one Flux Kustomization per step, each depending on the previous step.
//!
//! The user decides where the folder is in the repository. The user's parent Kustomization substitutes that path for `${folder}`.
//!
//! The steps of a new chain do not wait for each other. On the next commit, Flux may reconcile them before it updates their
//! `dependsOn`, and all nodes would restart together. So these steps read [`FIRST_START`], which the first change deletes. An
//! outdated step then fails without applying or pruning anything, and the updated steps wait for it.

use serde_json::{Value, json};

use super::{FIRST_START, GitOpsSource, Step, plain, step_name};
use chain_render::manifest::Object;

impl GitOpsSource<'_> {
    pub(super) fn flux(&self, cluster: &str, folder: &str, steps: &[Step]) -> Vec<Object> {
        let dash = if cluster.is_empty() { "" } else { "-" };
        let common = format!("chain-{}{dash}{cluster}", self.chain);
        let common = step_name(self.namespace, &common);
        // Create the first Kustomization, which applies the objects that belong to no rollout step. It does not wait for them to become
        // healthy, because they may depend on nodes that start later.
        let first = kustomization(&common, &format!("{folder}/chain"), false, &[]);
        let mut all = vec![plain(first)];
        let workloads = if self.is_running {
            "workloads"
        } else {
            FIRST_START
        };
        for step in steps {
            let mut after = vec![common.as_str()];
            after.extend(step.after.as_deref().filter(|_| self.is_running));
            let path = format!("{folder}/{workloads}/{}", step.name);
            all.push(plain(kustomization(&step.name, &path, true, &after)));
        }
        all
    }
}

fn kustomization(name: &str, path: &str, wait: bool, after: &[&str]) -> Value {
    let after: Vec<Value> = after.iter().map(|name| json!({"name": name})).collect();
    json!({
        "apiVersion": "kustomize.toolkit.fluxcd.io/v1",
        "kind": "Kustomization",
        "metadata": {"name": name, "namespace": "${namespace:=flux-system}"},
        "spec": {
            "interval": "10m",
            "retryInterval": "1m",
            "timeout": "10m",
            "path": format!("${{folder}}/{path}"),
            "prune": true,
            "wait": wait,
            "sourceRef": {"kind": "GitRepository", "name": "${source:=flux-system}"},
            "dependsOn": after,
        },
    })
}
