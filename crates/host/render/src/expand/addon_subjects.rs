//! Creates a `Subject` for each component of an add-on, such as its main pod or its database.
//!
//! An add-on is a service with the role `addon`. The stack and its plugins never see an add-on, so their output does not depend on
//! add-ons, and an add-on cannot vote in consensus.

use chain_diagnostic::diagnostic;
use chain_model::addon::{subject_name, suffix};
use chain_model::state::Head;
use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port};
use chain_runtime::PluginError;
use chain_runtime::addon::{ROLE, own_kinds};
use chain_runtime::contract::{Endpoint, Subject};

use crate::resolve::{Resolved, ResolvedService};

/// Appends the subjects of all add-ons to the stack's subjects. Fails if a name is taken.
pub(crate) fn append(
    subjects: &mut Vec<Subject>,
    resolved: &Resolved,
    head: Option<&Head>,
    now_ms: u64,
) -> Result<(), PluginError> {
    for addon in resolved
        .services
        .iter()
        .filter(|service| service.is_addon())
    {
        for kind in own_kinds(&addon.plugin.descriptor) {
            let mut subject = new_subject(resolved, addon, kind, now_ms);
            // Fail if another subject already has this name, even if that subject is of another kind. Commands select subjects by name
            // alone.
            let collides = |other: &&Subject| {
                (other.name == subject.name && other.kind != "chain")
                    || workload_name(other)
                        .is_some_and(|workload| workload_name(&subject) == Some(workload))
            };
            if let Some(other) = subjects.iter().find(collides) {
                return Err(PluginError::Refused {
                    plugin: addon.plugin.name().to_owned(),
                    what: format!("subject `{}`", subject.id),
                    why: diagnostic!("its name is already used by `{}`", other.id).hint(
                        "choose another name with `name` in the file, or with --addon NAME=PLUGIN",
                    ),
                });
            }
            if let Some(record) = head.and_then(|head| head.subjects.get(&subject.id)) {
                (subject.ordinal, subject.born_ms) = (record.ordinal, record.born_ms);
            } else {
                let stored = head.and_then(|head| head.next.get(kind)).copied();
                let of_kind = subjects.iter().filter(|other| other.kind == kind);
                let next = of_kind.map(|other| other.ordinal.saturating_add(1));
                subject.ordinal = next.chain(stored).max().unwrap_or(0);
            }
            subjects.push(subject);
        }
    }
    Ok(())
}

fn workload_name(subject: &Subject) -> Option<&str> {
    Some(subject.workload.as_deref()?.split_once('/')?.1)
}

fn new_subject(resolved: &Resolved, addon: &ResolvedService, kind: &str, now_ms: u64) -> Subject {
    let plugin = &addon.plugin.descriptor;
    let name = subject_name(&addon.instance, kind);
    let object_name = format!("{}-{name}", resolved.chain);
    let rendered = plugin.on.get(&Phase::Render);
    let has_pod = rendered.is_some_and(|kinds| kinds.iter().any(|listed| listed == kind));
    let ports = ports_of(plugin, kind).filter(|_| has_pod);
    let endpoints = ports.map(|port| Endpoint {
        port: port.name.clone(),
        service: object_name.clone(),
        number: port.number,
        outside: None,
    });
    Subject {
        id: format!("{kind}/{name}"),
        kind: kind.to_owned(),
        parent: Some(match suffix(kind) {
            Some(_) => format!("{ROLE}/{}", addon.instance),
            None => "chain".to_owned(),
        }),
        ordinal: 0,
        born_ms: now_ms,
        foreign: false,
        cluster: String::new(),
        namespace: resolved.namespace.clone(),
        workload: has_pod.then(|| format!("{}/{object_name}", workload_kind(plugin, kind))),
        endpoints: endpoints.collect(),
        folder: format!("addons/{name}"),
        extra: chain_runtime::addon::EXTRA.to_owned(),
        name,
    }
}

/// Chooses the workload kind for an add-on's pod. A pod with a PVC gets a `StatefulSet`. Any other pod gets a Deployment, which can use
/// a rolling update.
fn workload_kind(plugin: &Descriptor, kind: &str) -> &'static str {
    let has_disk = plugin.volumes.iter().any(|volume| {
        matches!(volume.medium.as_str(), "" | "disk")
            && (volume.kinds.is_empty() || volume.kinds.iter().any(|listed| listed == kind))
    });
    if has_disk {
        "statefulset"
    } else {
        "deployment"
    }
}

/// Returns the ports of an add-on's pod that other pods can connect to. A port's name determines its subject kind. For example, the ports
/// `db` and `db-…` belong to the kind `addon.db`. Ports without such a prefix belong to the kind `addon`.
pub(crate) fn ports_of<'a>(
    plugin: &'a Descriptor,
    kind: &'a str,
) -> impl Iterator<Item = &'a Port> {
    let kinds = own_kinds(plugin);
    plugin.ports.iter().filter(move |port| {
        let has_prefix = |kind: &&str| {
            let rest = suffix(kind).and_then(|suffix| port.name.strip_prefix(suffix));
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
        };
        let owner = kinds.iter().copied().rfind(has_prefix).unwrap_or(ROLE);
        owner == kind && port.reach != "pod"
    })
}
