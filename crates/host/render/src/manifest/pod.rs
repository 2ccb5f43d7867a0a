//! Builds the workload of one subject. The plugins' pod template overrides the host's defaults, and the user's settings override both.
//!
//! A workload has at most one pod, which follows the `restricted` profile. It has dedicated PVCs and a dedicated service account
//! without a token.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::bind::PodPlan;
use super::input::{Budget, ChainLayout, Limit, Owner, Service, Subject, SubjectSettings};
use super::labels;
use super::mounts::{WriteContext, write_plan};
use super::problem::Problem;
use chain_model::object::{Object, fill_missing, list, map_mut, override_with, push, set, text};

/// An annotation for a pod in which the user has set the main container's resources individually. These resources override the
/// resources that are set for the whole service.
const OWN_RESOURCES: &str = "chain.dev/own-resources";

/// The inputs for building a pod template.
pub struct TemplateParts<'s, 'a> {
    /// The chain's layout.
    pub layout: &'a ChainLayout,
    /// The workload's name.
    pub name: &'a str,
    /// The pod's volumes, files and init steps.
    pub plan: &'s PodPlan<'a>,
    /// The merged pod template that the plugins rendered.
    pub template: Value,
    /// The subject's disruption group.
    pub group: Option<&'a str>,
    /// The plugins of this pod, as their descriptors declare them.
    pub services: Vec<&'a Service>,
}

/// Builds the pod template of a workload.
pub(crate) fn make_template<'a>(
    parts: TemplateParts<'_, 'a>,
    context: &mut WriteContext<'_, 'a>,
) -> Value {
    let TemplateParts {
        layout,
        name,
        plan,
        mut template,
        group,
        services,
    } = parts;
    let subject = plan.subject;
    let settings = context.settings;
    for container in list(&template, &["spec", "containers"]) {
        if text(container, &["image"]).is_empty() {
            context.problems.push(Problem::Layout {
                subject: subject.id.clone(),
                why: format!(
                    "container {} of {name} has no image",
                    text(container, &["name"])
                ),
            });
        }
    }
    if list(&template, &["spec", "containers"]).is_empty() {
        context.problems.push(Problem::Layout {
            subject: subject.id.clone(),
            why: format!("no plugin renders a container for {name}"),
        });
    }
    let pod_labels = labels::pod(layout, subject, name, group);
    if let Some(map) = map_mut(&mut template, &["metadata"]) {
        override_with(map.entry("labels").or_insert(Value::Null), &pod_labels);
        for value in map
            .get("labels")
            .and_then(Value::as_object)
            .into_iter()
            .flat_map(|l| l.values())
        {
            if let Err(why) = super::names::check_label_value(value.as_str().unwrap_or_default()) {
                context.problems.push(Problem::Layout {
                    subject: subject.id.clone(),
                    why,
                });
            }
        }
    }
    harden_pod(&mut template, Some(name));
    let has_own_resources = text(&template, &["metadata", "annotations", OWN_RESOURCES]) == "true";
    if has_own_resources && let Some(why) = super::requests::error(&template) {
        let subject = subject.id.clone();
        context.problems.push(Problem::Layout { subject, why });
    }
    if let Some(spec) = template.get_mut("spec") {
        apply_placement(spec, settings);
        apply_role_settings(spec, settings, &services, has_own_resources);
    }
    write_plan(plan, &mut template, context);
    super::checkpoint::add_hooks(&plan.checkpoints, &mut template);
    super::spread::apply(&mut template, layout, subject, group, settings.spread);
    if let Some(spec) = template.get_mut("spec") {
        pull_policy(spec, settings);
    }
    harden_containers(&mut template);
    template
}

/// Builds a subject's `ServiceAccount`, and its workload without the pod template. `kind` is `StatefulSet` or `Deployment`.
pub(crate) fn make_workload(
    layout: &ChainLayout,
    subject: &Subject,
    (kind, name): (&str, &str),
    settings: &SubjectSettings,
) -> [Object; 2] {
    let metadata = |name: &str| json!({"name": name, "namespace": subject.namespace});
    let replicas = u8::from(!settings.stopped);
    let mut spec = json!({
        "replicas": replicas,
        "selector": {"matchLabels": labels::selector(&layout.chain, name)},
    });
    if kind == "StatefulSet" {
        set(&mut spec, &[], "podManagementPolicy", json!("Parallel"));
        set(
            &mut spec,
            &[],
            "serviceName",
            json!(service_name(subject, name)),
        );
    } else {
        set(&mut spec, &[], "strategy", json!({"type": "Recreate"}));
    }
    let mut workload = json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata(name)});
    set(&mut workload, &[], "spec", spec);
    let object = |value| Object {
        cluster: subject.cluster.clone(),
        value,
    };
    [
        object(json!({
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": metadata(name),
            "automountServiceAccountToken": false,
        })),
        object(workload),
    ]
}

fn service_name<'a>(subject: &'a Subject, name: &'a str) -> &'a str {
    subject
        .endpoints
        .first()
        .map_or(name, |endpoint| &endpoint.service)
}

/// Sets the pod defaults of the `restricted` profile. A plugin needs a permission to relax them.
pub(crate) fn harden_pod(template: &mut Value, account: Option<&str>) {
    let mut defaults = json!({"spec": {
        "automountServiceAccountToken": false,
        "enableServiceLinks": false,
        "securityContext": {
            "fsGroup": 1000,
            "fsGroupChangePolicy": "OnRootMismatch",
            "runAsGroup": 1000,
            "runAsNonRoot": true,
            "runAsUser": 1000,
            "seccompProfile": {"type": "RuntimeDefault"},
        },
        "terminationGracePeriodSeconds": 30,
    }});
    if let Some(account) = account {
        set(
            &mut defaults,
            &["spec"],
            "serviceAccountName",
            json!(account),
        );
    }
    if let Some(context) = template.pointer_mut("/spec/securityContext") {
        allow_root(context);
    }
    fill_missing(template, defaults);
}

/// Sets `runAsNonRoot: false` if `runAsUser` is 0. With the default `runAsNonRoot: true`, the kubelet would refuse to start the pod.
/// Running as root still needs a permission.
fn allow_root(context: &mut Value) {
    if context.get("runAsUser").is_some_and(|user| *user == 0) {
        fill_missing(context, json!({"runAsNonRoot": false}));
    }
}

/// Sets the container defaults of the `restricted` profile. All capabilities are dropped, unless the plugin lists which to drop.
pub(crate) fn harden_containers(template: &mut Value) {
    for field in ["containers", "initContainers"] {
        for container in containers(template.get_mut("spec"), field) {
            if let Some(context) = container.get_mut("securityContext") {
                allow_root(context);
            }
            fill_missing(
                container,
                json!({"securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}),
            );
            // The API server rejects `privileged: true` together with `allowPrivilegeEscalation: false`.
            if container.pointer("/securityContext/privileged") == Some(&Value::Bool(true)) {
                set(
                    container,
                    &["securityContext"],
                    "allowPrivilegeEscalation",
                    json!(true),
                );
            }
        }
    }
}

pub(super) fn containers<'a>(
    spec: Option<&'a mut Value>,
    field: &str,
) -> impl Iterator<Item = &'a mut Value> {
    spec.and_then(|s| s.get_mut(field))
        .and_then(Value::as_array_mut)
        .into_iter()
        .flatten()
}

/// Adds the user's placement and pull secrets to a pod spec.
pub(crate) fn apply_placement(spec: &mut Value, settings: &SubjectSettings) {
    override_with(spec, &settings.placement);
    for name in &settings.pull_secrets {
        if list(spec, &["imagePullSecrets"])
            .iter()
            .any(|s| text(s, &["name"]) == name)
        {
            continue;
        }
        push(spec, &[], "imagePullSecrets", json!({"name": name}));
    }
}

fn pull_policy(spec: &mut Value, settings: &SubjectSettings) {
    let Some(policy) = &settings.pull_policy else {
        return;
    };
    for field in ["containers", "initContainers"] {
        for container in containers(Some(spec), field) {
            set(container, &[], "imagePullPolicy", json!(policy));
        }
    }
}

fn apply_role_settings(
    spec: &mut Value,
    settings: &SubjectSettings,
    services: &[&Service],
    has_own_resources: bool,
) {
    let mains: BTreeMap<&str, &Service> = services
        .iter()
        .filter_map(|s| Some((s.container.as_deref()?, *s)))
        .collect();
    for container in containers(Some(spec), "containers") {
        let Some(service) = mains.get(text(container, &["name"])) else {
            continue;
        };
        let Owner { role, instance, .. } = &service.owner;
        let own = container
            .get("resources")
            .filter(|_| has_own_resources)
            .cloned();
        if !service.resources.is_null() {
            fill_missing(container, json!({"resources": service.resources}));
        }
        let Some(role) = settings.roles.get(&(role.clone(), instance.clone())) else {
            continue;
        };
        for resources in [role.resources.clone(), own.unwrap_or_default()] {
            if !resources.is_null() {
                override_with(container, &json!({"resources": resources}));
                super::requests::cap(container, &resources);
            }
        }
        for variable in &role.env {
            let existing = container.get_mut("env").and_then(Value::as_array_mut);
            let mut existing = existing.into_iter().flatten();
            match existing.find(|other| other.get("name") == variable.get("name")) {
                None => push(container, &[], "env", variable.clone()),
                Some(own) if role.presets.contains(variable) => own.clone_from(variable),
                // The plugin already sets this environment variable, so keep the plugin's value. The module `container_settings`
                // reports the conflict.
                Some(_) => {}
            }
        }
        if !role.security.is_null() {
            override_with(container, &json!({"securityContext": role.security}));
        }
    }
}

/// Builds the `PodDisruptionBudgets` of a disruption group, one for each namespace.
pub fn budgets(layout: &ChainLayout, group: &super::input::DisruptionGroup) -> Vec<Object> {
    let budget = |budget: &Budget| {
        let mut value = json!({
            "apiVersion": "policy/v1",
            "kind": "PodDisruptionBudget",
            "metadata": {"name": format!("{}-{}", layout.chain, group.name), "namespace": budget.namespace},
            "spec": {
                "selector": {"matchLabels": {labels::CHAIN: layout.chain, labels::GROUP: group.name}},
                "unhealthyPodEvictionPolicy": "AlwaysAllow",
            },
        });
        let (key, count) = match budget.limit {
            Limit::MinAvailable(count) => ("minAvailable", count),
            Limit::MaxUnavailable(count) => ("maxUnavailable", count),
        };
        set(&mut value, &["spec"], key, json!(count));
        if let Some(text) = &budget.description {
            let at = ["metadata", "annotations"];
            set(&mut value, &at, "kubernetes.io/description", json!(text));
        }
        Object {
            cluster: budget.cluster.clone(),
            value,
        }
    };
    group.budgets.iter().map(budget).collect()
}
