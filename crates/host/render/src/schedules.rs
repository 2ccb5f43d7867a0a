//! Renders `spec.schedules`: for each schedule a `CronJob`, its ServiceAccount, and a Role in each of the chain's namespaces.
//!
//! These objects come from the user's spec alone. Plugins can neither add to them nor refer to them.

use std::collections::BTreeSet;

use chain_model::object::{Object, get, override_with, push, set};
use chain_model::spec::schedule::{
    BACKUP_MOUNT, LABEL, RENEW_ARGUMENT, RENEW_OPERATION, Schedule, object_name,
};
use chain_model::spec::{ChainSpec, Images};
use chain_model::state::labels::{MANAGED_BY, MANAGER};
use chain_plugin_sdk::descriptor::Operation;
use serde_json::{Value, json};

use crate::manifest::{ChainLayout, harden_containers, harden_pod};
use chain_model::spec::schedule::{APPROVAL_VARIABLE, Approval};
use chain_model::state::labels::CHAIN;

pub use chain_transaction::amend::affects_schedules as is_affected;

/// The repository of this program's published image. Only release builds have one.
pub const PUBLISHED_IMAGE: Option<&str> = option_env!("CHAIN_IMAGE");
const RBAC: &str = "rbac.authorization.k8s.io";

/// Returns the image that runs a schedule.
pub fn image(schedule: &Schedule, images: &Images) -> String {
    schedule.image.clone().unwrap_or_else(|| {
        let prefix = images.prefix.as_deref().unwrap_or_default();
        let repository = PUBLISHED_IMAGE.unwrap_or("localhost/kubectl-chain");
        format!("{prefix}{repository}:v{}", env!("CARGO_PKG_VERSION"))
    })
}

/// Returns whether this is the plugin operation that a `renew` schedule runs to renew certificates.
pub fn is_renewal(operation: &Operation) -> bool {
    operation.name == RENEW_OPERATION
        && chain_operate::operate::about(operation) == "chain"
        && get(&operation.args, &["properties", RENEW_ARGUMENT]).is_some()
}

/// Returns the Kubernetes objects for all schedules.
///
/// If the chain is stopped, suspends its schedules. The user may have restored the chain elsewhere from a backup. If the old schedule kept
/// running, its retention policy would delete the backups of the restored chain.
pub(crate) fn objects(spec: &ChainSpec, layout: &ChainLayout, is_stopped: bool) -> Vec<Object> {
    let home = &layout.home_namespace;
    let own = layout.subjects.iter().filter(|subject| !subject.foreign);
    let namespaces: BTreeSet<&String> = own
        .map(|subject| &subject.namespace)
        .chain([home])
        .collect();
    let mut objects = Vec::new();
    for (key, schedule) in &spec.schedules {
        let (name, labels) = (object_name(&layout.chain, key), json!({LABEL: key}));
        let metadata =
            |namespace: &str| json!({"name": name, "namespace": namespace, "labels": labels});
        objects.push(json!({
            "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata(home),
            "automountServiceAccountToken": false,
        }));
        for namespace in &namespaces {
            objects.push(json!({
                "apiVersion": format!("{RBAC}/v1"), "kind": "Role", "metadata": metadata(namespace),
                "rules": rules(schedule),
            }));
            objects.push(json!({
                "apiVersion": format!("{RBAC}/v1"), "kind": "RoleBinding", "metadata": metadata(namespace),
                "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name},
                "subjects": [{"kind": "ServiceAccount", "name": name, "namespace": home}],
            }));
        }
        objects.push(json!({
            "apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata(home),
            "spec": {
                "schedule": schedule.cron,
                "timeZone": "Etc/UTC",
                "suspend": schedule.suspend || is_stopped,
                "concurrencyPolicy": "Forbid",
                "successfulJobsHistoryLimit": 1,
                "jobTemplate": {"metadata": {"labels": {LABEL: key, CHAIN: layout.chain}}, "spec": {
                    // Retry a failed Job. If a backup was killed while a node was stopped, the retry also starts that node again.
                    "backoffLimit": 2,
                    "activeDeadlineSeconds": u64::from(schedule.deadline_minutes) * 60,
                    "template": pod(key, schedule, spec, layout),
                }},
            },
        }));
    }
    let in_primary = |value| Object {
        cluster: String::new(),
        value,
    };
    objects.into_iter().map(in_primary).collect()
}

/// Returns the RBAC rules for a schedule's pod. The rules cannot use `resourceNames`, because each revision creates objects with new names.
fn rules(schedule: &Schedule) -> Vec<Value> {
    let mut rules = vec![
        ("", "configmaps", "get list create update patch delete"),
        ("", "secrets", "get list create patch"),
        ("", "pods", "get list watch delete"),
        ("", "pods/portforward pods/exec", "get create"),
        ("", "pods/log namespaces", "get"),
        ("", "persistentvolumeclaims services events", "get list"),
        ("apps", "statefulsets deployments", "get list watch patch"),
        (
            "policy",
            "poddisruptionbudgets",
            "get list create patch delete",
        ),
    ];
    if schedule.renew.is_some() {
        rules.push(("", "secrets", "delete"));
    }
    if let Some(backup) = schedule.backup.as_ref().filter(|backup| backup.volumes) {
        rules.push(("", "pods", "create"));
        if backup.snapshot_class.is_some() {
            rules.push(("", "persistentvolumeclaims", "create delete"));
            rules.push((
                "snapshot.storage.k8s.io",
                "volumesnapshots",
                "get create delete",
            ));
        }
    }
    let words = |text: &str| text.split(' ').collect::<Value>();
    let rule = |(group, resources, verbs)| json!({"apiGroups": [group], "resources": words(resources), "verbs": words(verbs)});
    rules.into_iter().map(rule).collect()
}

fn pod(key: &str, schedule: &Schedule, spec: &ChainSpec, layout: &ChainLayout) -> Value {
    let mut container = json!({
        "name": "kubectl-chain",
        "image": image(schedule, &spec.images),
        "args": ["run-schedule", key, "--chain", layout.chain, "--pod", "$(POD_NAME)"],
        "env": [{"name": "POD_NAME", "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": "metadata.name"}}}],
        "resources": {"requests": {"cpu": "100m", "memory": "256Mi"}},
        "securityContext": {"readOnlyRootFilesystem": true},
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [{"name": "tmp", "mountPath": "/tmp"}],
    });
    let granted = |name: &str| layout.granted.get(name).cloned().unwrap_or_default();
    let approval = Approval {
        builds: spec
            .plugins
            .iter()
            .filter_map(|build| Some((build.digest.clone()?, granted(&build.name))))
            .collect(),
        patches: granted(crate::manifest::PATCHES),
    };
    if approval != Approval::default() {
        push(
            &mut container,
            &[],
            "env",
            json!({"name": APPROVAL_VARIABLE, "value": json!(approval).to_string()}),
        );
    }
    if !schedule.resources.is_null() {
        set(&mut container, &[], "resources", schedule.resources.clone());
    }
    if let Some(policy) = &spec.images.pull_policy {
        set(&mut container, &[], "imagePullPolicy", json!(policy));
    }
    let mut volumes = vec![json!({"name": "tmp", "emptyDir": {}})];
    if let Some(backup) = &schedule.backup {
        if let Some(secret) = &backup.secret {
            push(
                &mut container,
                &[],
                "envFrom",
                json!({"secretRef": {"name": secret}}),
            );
            // Unless `env` has a region, the webhook of EKS adds the cluster's region there, which overrides `envFrom`.
            let key = json!({"name": secret, "key": "AWS_REGION", "optional": true});
            let region = json!({"name": "AWS_REGION", "valueFrom": {"secretKeyRef": key}});
            push(&mut container, &[], "env", region);
        }
        if let Some(claim) = &backup.claim {
            volumes.push(json!({"name": "backups", "persistentVolumeClaim": {"claimName": claim}}));
            let mount = json!({"name": "backups", "mountPath": BACKUP_MOUNT});
            push(&mut container, &[], "volumeMounts", mount);
        }
    }
    let mut pod = json!({
        "automountServiceAccountToken": true,
        "restartPolicy": "Never",
        // Give an interrupted backup time to start the node that it stopped.
        "terminationGracePeriodSeconds": 300,
        "containers": [container],
        "volumes": volumes,
    });
    // Use the chain's placement, but without pod anti-affinity. A rule that spreads the blockchain nodes could exclude every Kubernetes
    // node for this pod.
    let mut placement = spec.placement.clone();
    if let Some(affinity) = placement.affinity.as_object_mut() {
        affinity.remove("podAntiAffinity");
    }
    override_with(&mut pod, &crate::manifest::input::placement(&[&placement]));
    for name in &spec.images.pull_secrets {
        push(&mut pod, &[], "imagePullSecrets", json!({"name": name}));
    }
    // Omit the chain's label, so that no Service or NetworkPolicy of a plugin selects the pod.
    let labels =
        json!({LABEL: key, "app.kubernetes.io/instance": layout.chain, MANAGED_BY: MANAGER});
    let mut template = json!({"metadata": {"labels": labels}, "spec": pod});
    harden_pod(&mut template, Some(&object_name(&layout.chain, key)));
    harden_containers(&mut template);
    template
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_region_of_the_secret_is_also_in_env() {
        let schedule = json!({"cron": "@daily", "backup": {"url": "s3://a", "secret": "s3"}});
        let schedule = serde_json::from_value(schedule).unwrap();
        let pod = pod(
            "a",
            &schedule,
            &ChainSpec::default(),
            &ChainLayout::default(),
        );
        let key = json!({"name": "s3", "key": "AWS_REGION", "optional": true});
        assert_eq!(
            pod["spec"]["containers"][0]["env"][1],
            json!({"name": "AWS_REGION", "valueFrom": {"secretKeyRef": key}})
        );
    }

    #[test]
    fn images_and_patches_affect_only_a_chain_with_schedules() {
        let spec = |value: &Value| serde_json::from_value::<ChainSpec>(value.clone()).unwrap();
        let scheduled = json!({"schedules": {"a": {"cron": "@daily"}}});
        for (change, without, with) in [
            (json!({"nodes": 5}), false, false),
            (json!({"images": {"prefix": "other/"}}), false, true),
            (
                json!({"patches": [{"target": {"kind": "CronJob"}, "patch": {}}]}),
                false,
                true,
            ),
            (json!({"schedules": {"a": {"image": "other"}}}), true, true),
        ] {
            assert_eq!(is_affected(&ChainSpec::default(), &spec(&change)), without);
            let mut changed = scheduled.clone();
            override_with(&mut changed, &change);
            assert_eq!(is_affected(&spec(&scheduled), &spec(&changed)), with);
        }
    }
}
