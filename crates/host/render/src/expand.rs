//! Calls the stack plugin to expand the user's spec into subjects, such as nodes and organizations. Also checks that existing subjects
//! keep their immutable fields.

pub(crate) mod addon_subjects;
mod copy_subjects;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chain_diagnostic::{Diagnostic, diagnostic};
use chain_plugin_sdk::folder;
use chain_plugin_sdk::repair::{DISCARD_DATA, DISCARD_TAIL, START_NODE, STOP_NODE};
use chain_plugin_sdk::spec::{ExpandSpec, ForeignSpec, NodeSpec, ServiceSpec};
use serde_json::{Value, json};

use super::cluster_addresses;
use super::resolve::Resolved;
use crate::manifest::names::is_own_folder;
use chain_model::addon::is_addon_kind;
use chain_model::spec::Source;
use chain_model::spec::names::{invalid_label, invalid_namespace, is_system_namespace};
use chain_model::state::{ClusterNamespace, Head, SubjectRecord};
use chain_operate::service::service_spec;
use chain_runtime::contract::{Subject, Topology};
use chain_runtime::sandbox::EmptyView;
use chain_runtime::{PluginError, Runtime, Sandbox};

/// Rebuilds a `Subject` from its record in the chain's state. The stack plugin receives these existing subjects, so that it can
/// preserve their ordinals and creation times.
pub(super) fn recorded_subject(id: &str, record: &SubjectRecord) -> Subject {
    Subject {
        id: id.to_owned(),
        kind: record.kind.clone(),
        name: id.rsplit('/').next().unwrap_or(id).to_owned(),
        parent: None,
        ordinal: record.ordinal,
        born_ms: record.born_ms,
        foreign: false,
        cluster: record.cluster.clone(),
        namespace: record.namespace.clone(),
        workload: None,
        endpoints: Vec::new(),
        folder: String::new(),
        extra: record
            .extra
            .as_ref()
            .or_else(|| {
                record
                    .state
                    .get(crate::resolve::STACK_ROLE)?
                    .get("forExpand")
            })
            .map_or_else(|| "{}".to_owned(), Value::to_string),
    }
}

/// Runs the stack's `expand`. Validates the IDs, parents and names of the subjects, and checks that existing subjects are unchanged.
/// The result lists the stack's subjects, then the add-ons' subjects, and then the other parties' subjects (`foreign`).
pub fn expand(
    resolved: &Resolved,
    head: Option<&Head>,
    foreign: Vec<Subject>,
    now_ms: u64,
    runtime: &Runtime,
) -> Result<Vec<Subject>, PluginError> {
    let mut input = spec_for_stack(resolved, &foreign);
    let (copy, home) = (head.and_then(Head::copy), &resolved.namespace);
    if let Some(copy) = &copy {
        input.namespace.clone_from(&copy.original);
    }
    let text = serde_json::to_string(&input).unwrap_or_default();
    let is_of_stack = |kind: &str| {
        !is_addon_kind(kind)
            || resolved
                .stack
                .plugin
                .descriptor
                .kinds
                .iter()
                .any(|own| own.name == kind)
    };
    let is_of_addon = |id| {
        chain_model::addon::owner_of_id(id).is_some_and(|name| resolved.spec.addon(name).is_some())
    };
    let known: Vec<Subject> = head
        .iter()
        .flat_map(|head| &head.subjects)
        .filter(|(id, record)| is_of_stack(&record.kind) && !is_of_addon(id))
        .map(|(id, record)| Subject {
            parent: record.parent.clone().filter(|_| !record.retired),
            namespace: copy
                .as_ref()
                .map_or(&*record.namespace, |copy| {
                    copy.original_namespace(&record.namespace, home)
                })
                .to_owned(),
            ..recorded_subject(id, record)
        })
        .collect();
    let next: Vec<(String, u32)> = head
        .iter()
        .flat_map(|head| &head.next)
        .filter(|(kind, _)| is_of_stack(kind))
        .map(|(kind, number)| (kind.clone(), *number))
        .collect();
    let mut sandbox = Sandbox::new(runtime, &resolved.stack.plugin, Arc::new(EmptyView))?;
    let subjects = sandbox.expand(&text, &known, &next, now_ms);
    let mut subjects = subjects.map_err(|fault| with_source_lines(fault, &resolved.source))?;
    if let Some(copy) = &copy {
        copy_subjects::relocate(&mut subjects, copy, home);
    }
    check(resolved, head, &subjects)?;
    if let Some(head) = head {
        cluster_addresses::restore_observed(&mut subjects, head);
    }
    addon_subjects::append(&mut subjects, resolved, head, now_ms)?;
    subjects.extend(foreign);
    Ok(subjects)
}

/// Converts the user's spec into the form that the stack receives.
pub fn spec_for_stack(resolved: &Resolved, foreign: &[Subject]) -> ExpandSpec {
    let spec = &resolved.spec;
    ExpandSpec {
        chain: resolved.chain.clone(),
        namespace: resolved.namespace.clone(),
        release: resolved.release.clone(),
        nodes: spec
            .node_entries()
            .into_iter()
            .map(|node| NodeSpec {
                name: node.name,
                org: node.org,
                cluster: node.cluster,
                host: node.host,
                options: Value::Object(node.options),
            })
            .collect(),
        services: stack_services(resolved).collect(),
        options: Value::Object(resolved.stack.options.public.clone()),
        expose: json!(spec.expose),
        clusters: spec
            .clusters
            .iter()
            .map(|(name, entry)| (name.clone(), json!(entry)))
            .collect(),
        kinds: spec.kinds.clone(),
        shared_storage: spec.storage.claim.is_some(),
        foreign: foreign.iter().map(foreign_spec).collect(),
    }
}

/// Replaces the JSON pointers in a stack's errors with line numbers in the user's file.
fn with_source_lines(mut fault: PluginError, source: &Source) -> PluginError {
    if let PluginError::Diagnosed { diagnostics, .. } = &mut fault {
        for diagnostic in diagnostics {
            if let Some(place) = source.place(&diagnostic.path) {
                diagnostic.path = place;
            }
        }
    }
    fault
}

/// Returns the cluster and namespace of a subject.
pub fn site_of(subject: &Subject) -> ClusterNamespace<'_> {
    ClusterNamespace {
        cluster: &subject.cluster,
        namespace: &subject.namespace,
    }
}

fn foreign_spec(subject: &Subject) -> ForeignSpec {
    ForeignSpec {
        id: subject.id.clone(),
        kind: subject.kind.clone(),
        name: subject.name.clone(),
        extra: serde_json::from_str(&subject.extra).unwrap_or_default(),
    }
}

/// Returns the chain's services, except add-ons, in the form that the stack plugin receives.
fn stack_services(resolved: &Resolved) -> impl Iterator<Item = ServiceSpec> {
    let services = resolved.services.iter();
    services
        .filter(|service| !service.is_addon())
        .map(service_spec)
}

/// Builds the description of the whole chain for plugins: its subjects, services and options. Each plugin receives only [its
/// part](chain_operate::view::topology_for).
pub fn topology(resolved: &Resolved, subjects: Vec<Subject>) -> Topology {
    let services: Vec<Value> = stack_services(resolved)
        .map(|service| json!(service))
        .collect();
    Topology {
        chain: resolved.chain.clone(),
        stack: resolved.stack.plugin.descriptor.stack.clone(),
        release: resolved.release.clone(),
        subjects,
        host_features: [
            STOP_NODE,
            START_NODE,
            DISCARD_DATA,
            DISCARD_TAIL,
            folder::HOST_FEATURE,
            "spread-groups",
            "checkpoints",
            "after-start",
        ]
        .map(ToOwned::to_owned)
        .to_vec(),
        extra: json!({
            "services": services,
            "options": Value::Object(resolved.stack.options.public.clone()),
            "expose": json!(resolved.spec.expose),
        })
        .to_string(),
    }
}

fn check(
    resolved: &Resolved,
    head: Option<&Head>,
    subjects: &[Subject],
) -> Result<(), PluginError> {
    let refuse = |subject: &Subject, why: Diagnostic| PluginError::Refused {
        plugin: resolved.stack.plugin.name().to_owned(),
        what: format!("subject `{}`", subject.id),
        why,
    };
    let mut kinds: BTreeSet<&str> = resolved
        .stack
        .plugin
        .descriptor
        .kinds
        .iter()
        .map(|kind| kind.name.as_str())
        .collect();
    kinds.extend(["chain", "node"]);
    let ids: BTreeSet<&str> = subjects.iter().map(|subject| subject.id.as_str()).collect();
    let mut seen = BTreeSet::new();
    // Track the folder of each pod, to detect two pods that would overwrite each other's files. Subjects without a pod may share the
    // chain's folder.
    let mut folders: BTreeMap<&str, &str> = BTreeMap::new();
    let mut ordinals: BTreeMap<(&str, u32), &str> = BTreeMap::new();
    for subject in subjects {
        if let Some(why) = invalid_place(resolved, head, subject) {
            return Err(refuse(subject, why.into()));
        }
        if !seen.insert(subject.id.as_str()) {
            return Err(refuse(subject, "its ID is not unique".into()));
        }
        if !kinds.contains(subject.kind.as_str()) {
            return Err(refuse(
                subject,
                diagnostic!("its kind `{}` is not declared", subject.kind),
            ));
        }
        match &subject.parent {
            None if subject.kind == "chain" => {}
            None => return Err(refuse(subject, "it has no parent".into())),
            Some(parent) if ids.contains(parent.as_str()) => {}
            Some(parent) => {
                return Err(refuse(
                    subject,
                    diagnostic!("its parent `{parent}` does not exist"),
                ));
            }
        }
        if let Some(other) = ordinals.insert((&subject.kind, subject.ordinal), &subject.id) {
            return Err(refuse(
                subject,
                diagnostic!(
                    "its ordinal {} is already used by `{other}`",
                    subject.ordinal
                ),
            ));
        }
        let relative = |path: &str| {
            !path.starts_with('/')
                && !path
                    .split('/')
                    .any(|part| part == ".." || part == "." || part.contains('\\'))
        };
        if !relative(&subject.folder) {
            return Err(refuse(
                subject,
                diagnostic!(
                    "its folder `{}` is not a normalized relative path",
                    subject.folder
                ),
            ));
        }
        if subject.workload.is_some()
            && !subject.folder.is_empty()
            && let Some(other) = folders.insert(subject.folder.as_str(), &subject.id)
        {
            return Err(refuse(
                subject,
                diagnostic!(
                    "its folder `{}` is already used by `{other}`",
                    subject.folder
                ),
            ));
        }
        if let Some(workload) = &subject.workload {
            let name = workload
                .split_once('/')
                .map_or(workload.as_str(), |(_, name)| name);
            if let Some(why) = invalid_label(name, 52) {
                return Err(refuse(
                    subject,
                    diagnostic!("its workload name `{workload}` is invalid: {why}"),
                ));
            }
        }
        for endpoint in &subject.endpoints {
            if let Some(why) = invalid_label(&endpoint.service, 63) {
                return Err(refuse(
                    subject,
                    diagnostic!("its Service name `{}` is invalid: {why}", endpoint.service),
                ));
            }
        }
        if let Some(old) = head.and_then(|head| head.subjects.get(&subject.id)) {
            if old.kind != subject.kind
                || old.ordinal != subject.ordinal
                || old.born_ms != subject.born_ms
            {
                return Err(refuse(
                    subject,
                    "its kind, ordinal or creation time differs from the stored state".into(),
                ));
            }
            if old.namespace != subject.namespace || old.cluster != subject.cluster {
                return Err(refuse(
                    subject,
                    diagnostic!(
                        "it is in {} and cannot move to {}",
                        old.location(),
                        site_of(subject)
                    )
                    .hint(
                        "keys and volumes cannot be moved; restore the previous location, or \
                         create a chain with another name in the new location",
                    ),
                ));
            }
        } else if let Some(next) = head.and_then(|head| head.next.get(&subject.kind))
            && subject.ordinal < *next
        {
            return Err(refuse(
                subject,
                diagnostic!(
                    "its ordinal {} was used by an earlier subject",
                    subject.ordinal
                ),
            ));
        } else if is_system_namespace(&subject.namespace) {
            return Err(in_system_namespace(resolved, subject));
        }
    }
    Ok(())
}

/// Validates the subject's strings that end up in file paths and messages, such as its name and folder. Returns the reason if a string
/// is invalid.
fn invalid_place(resolved: &Resolved, head: Option<&Head>, subject: &Subject) -> Option<String> {
    let Subject {
        cluster, namespace, ..
    } = subject;
    let texts = [&subject.id, &subject.kind, &subject.name, &subject.folder];
    let endpoints = subject.endpoints.iter();
    let endpoints = endpoints.flat_map(|endpoint| {
        [&endpoint.port, &endpoint.service]
            .into_iter()
            .chain(&endpoint.outside)
    });
    let mut texts = texts
        .into_iter()
        .chain([cluster, namespace])
        .chain(subject.parent.iter().chain(&subject.workload))
        .chain(endpoints);
    if let Some(text) = texts.find(|text| text.contains(char::is_control)) {
        return Some(format!("{text:?} contains a control character"));
    }
    if head.is_some_and(|head| head.subjects.contains_key(&subject.id)) {
        return None;
    }
    if !cluster.is_empty() && !resolved.spec.clusters.contains_key(cluster) {
        return Some(format!("its cluster `{cluster}` is not in `clusters`"));
    }
    if let Some(why) = invalid_namespace(namespace) {
        return Some(format!("its namespace `{namespace}` is invalid: {why}"));
    }
    // Check the subject's folder on a shared PVC, but only for a new chain. The nodes of an existing chain must keep their current
    // folders.
    let is_on_shared_volume =
        head.is_none() && resolved.spec.storage.claim.is_some() && subject.workload.is_some();
    let (stack, chain) = (&resolved.stack.plugin.descriptor.stack, &resolved.chain);
    (is_on_shared_volume && !is_own_folder(stack, chain, &subject.folder)).then(|| {
        format!(
            "its folder `{}` on the shared PVC must be below {chain}/ or {stack}/{chain}/",
            subject.folder
        )
    })
}

fn in_system_namespace(resolved: &Resolved, subject: &Subject) -> PluginError {
    let namespace = subject.namespace.clone();
    let (who, hint) = if subject.kind == "chain" {
        let hint = format!("use another namespace, such as -n {}", resolved.chain);
        (format!("chain `{}`", resolved.chain), hint)
    } else {
        let hint = format!(
            "set another `namespace` in its entry in the chain file, such as {}-{namespace}, or rename it",
            resolved.chain
        );
        (subject.id.clone(), hint)
    };
    PluginError::SystemNamespace {
        subject: who,
        namespace,
        hint,
    }
}

/// Returns the subject's plugin-defined data (`extra`) if it has a `digest` field. Only such data is saved in the chain's state.
pub(crate) fn extra_to_record(subject: &Subject) -> Option<Value> {
    // Check the text before parsing it. Most subjects have no digest, and large chains have thousands of subjects.
    if subject.foreign || !subject.extra.contains(DIGEST) {
        return None;
    }
    let extra: Value = serde_json::from_str(&subject.extra).ok()?;
    extra.get(DIGEST).is_some().then_some(extra)
}

pub(crate) const DIGEST: &str = "digest";
