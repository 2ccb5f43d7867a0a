//! Determines the part of a chain that one plugin sees. An add-on's subjects are visible only to that add-on.

use std::borrow::Cow;

use chain_runtime::contract::{Subject, Topology};
use serde_json::{Value, json};

use crate::service::ResolvedService;
use crate::service::service_spec;
use chain_runtime::addon::addon_of;

/// The generic subject kind. An add-on lists this kind to select all pods of any stack.
const NODE: &str = "node";

/// Returns the subject's kind as this plugin sees it. For example, an add-on may see a `peer` as a generic `node`. Returns `None` if the
/// subject is hidden from the plugin.
pub fn kind_for<'a>(service: &ResolvedService, subject: &'a Subject) -> Option<&'a str> {
    let kind = subject.kind.as_str();
    if let addon @ Some(_) = addon_of(subject) {
        return is_own(service, addon).then_some(kind);
    }
    // If the stack has its own kind named `addon`, show it to add-ons as `stack-addon`. For an add-on, the kind `addon` must always mean
    // the add-on's own subject.
    let kind = if service.is_addon() && chain_model::addon::is_addon_kind(kind) {
        "stack-addon"
    } else {
        kind
    };
    let lists = |kind: &str| {
        let mut listed = service.plugin.descriptor.on.values().flatten();
        listed.any(|name| name == kind)
    };
    let is_node = service.is_addon() && subject.workload.is_some() && lists(NODE) && !lists(kind);
    Some(if is_node { NODE } else { kind })
}

fn is_own(service: &ResolvedService, addon: Option<&str>) -> bool {
    service.is_addon() && addon == Some(service.instance.as_str())
}

/// Returns the topology without the subjects that are hidden from this plugin. An add-on also receives the chain's connection settings
/// (`connect`) in the field `extra.connect`.
pub fn topology_for<'a>(
    service: &ResolvedService,
    all: &'a Topology,
    connect: Option<&Value>,
) -> Cow<'a, Topology> {
    if !service.is_addon()
        && !all
            .subjects
            .iter()
            .any(|subject| addon_of(subject).is_some())
    {
        return Cow::Borrowed(all);
    }
    let mut seen = all.clone();
    seen.subjects.retain_mut(|subject| {
        let kind = kind_for(service, subject).map(ToOwned::to_owned);
        kind.map(|kind| subject.kind = kind).is_some()
    });
    if service.is_addon() {
        let mut extra: Value = serde_json::from_str(&all.extra).unwrap_or_default();
        chain_model::object::push(&mut extra, &[], "services", json!(service_spec(service)));
        if let Some(connect) = connect {
            chain_model::object::set(&mut extra, &[], "connect", connect.clone());
        }
        seen.extra = extra.to_string();
    }
    Cow::Owned(seen)
}

/// Filters the lists of subject IDs in a hook's arguments. Removes each subject that is hidden from the plugin.
pub(crate) fn hide_in_arguments(service: &ResolvedService, all: &Topology, arguments: &mut Value) {
    let hidden: Vec<&Subject> = all
        .subjects
        .iter()
        .filter(|subject| kind_for(service, subject).is_none())
        .collect();
    for key in ["ready", "running"] {
        if let Some(Value::Array(ids)) = arguments.get_mut(key) {
            ids.retain(|id| hidden.iter().all(|subject| *id != subject.id));
        }
    }
}
