//! Finds errors for which the Kubernetes API server would reject an object. Checks the output of each plugin separately, and then the
//! merged objects.

use std::collections::BTreeSet;

use serde_json::Value;

use super::report_with_hint;
use crate::check::{Check, CheckedPlugin};
use chain_model::object::{Object, display, list, pod_spec_pointer, text};
use chain_render::manifest::Finished;
use chain_render::manifest::schema::{self, Extent, SchemaError};
use chain_render::run::{Outcome, RenderedPart};
use chain_runtime::contract::Place;

const HINT: &str = "the API server would reject the object or drop the field; `kubectl explain` lists the valid fields";

/// The results of checking each plugin's output before the outputs are merged.
#[derive(Debug, Default)]
pub struct SeenParts {
    /// The number of errors in the parts of all plugins.
    pub mistakes: usize,
    /// The kinds that were not checked because their schema is unknown, such as custom resources.
    pub unknown_kinds: BTreeSet<String>,
    /// The objects that the checked plugin contributes to, named in kubectl's format.
    own: BTreeSet<String>,
}

/// Checks each rendered part before merging, while errors can still be attributed to a plugin.
pub(crate) fn check_parts(
    subject: &CheckedPlugin<'_>,
    outcome: &Outcome,
    check: &mut Check,
) -> SeenParts {
    let mut seen = SeenParts::default();
    // Track the reported errors, so that an error that repeats for every node is reported only once.
    let mut told = BTreeSet::new();
    for part in &outcome.parts {
        let Some(service) = outcome.services.get(part.service) else {
            continue;
        };
        let plugin = service.plugin.name();
        let is_checked = plugin == subject.descriptor().name;
        if is_checked {
            seen.own.extend(workload(outcome, part));
        }
        for fragment in &part.rendered.fragments {
            // Skip invalid JSON. A later step reports the error when it merges the plugins' output.
            let Ok(body) = serde_json::from_str::<Value>(&fragment.body) else {
                continue;
            };
            let (api_version, kind) = (text(&body, &["apiVersion"]), text(&body, &["kind"]));
            let (what, errors) = match &fragment.place {
                Place::Pod => ("pod", Some(schema::check_pod(&body))),
                Place::Object(_) => {
                    if is_checked {
                        let name = text(&body, &["metadata", "name"]);
                        seen.own.insert(display(api_version, kind, name));
                    }
                    (kind, schema::check(&body, Extent::Part))
                }
            };
            let Some(errors) = errors else {
                seen.unknown_kinds
                    .insert(format!("{kind} of {api_version}"));
                continue;
            };
            let permissions = &service.plugin.descriptor.permissions;
            for error in errors.iter().filter(|error| !is_asked(error, permissions)) {
                seen.mistakes += 1;
                if told.insert((plugin, what.to_owned(), error.to_string())) {
                    let message = format!("the {what} of {}: {error}", part.subject);
                    report_with_hint(subject, check, plugin, &message, HINT);
                }
            }
        }
    }
    seen
}

/// Checks the merged objects. Missing fields can be detected only after merging.
pub(crate) fn check_merged(seen: &SeenParts, objects: &[Finished], check: &mut Check) {
    let (mut told, mut ports) = (BTreeSet::new(), BTreeSet::new());
    for object in objects.iter().map(Finished::object) {
        for (port, message) in undeclared_probe_ports(&object) {
            let name = object.display();
            if seen.own.contains(&name) && ports.insert((object.kind().to_owned(), port.to_owned()))
            {
                let hint = "declare the port in the container's `ports`, or use its number";
                check.fault("", format!("{name}: {message}"), Some(hint));
            }
        }
        let errors = schema::check(&object.value, Extent::Whole).unwrap_or_default();
        // Skip unknown fields. The check before the merge has already reported each unknown field that no permission allows.
        let is_unknown = |error: &SchemaError| matches!(error, SchemaError::Unknown { .. });
        for error in errors.into_iter().filter(|error| !is_unknown(error)) {
            let name = object.display();
            let message = format!("{name}: {error}");
            if !told.insert((object.kind().to_owned(), error)) {
                continue;
            }
            if seen.own.contains(&name) {
                check.fault("", message, Some(HINT));
            } else {
                check.warn("", message, None);
            }
        }
    }
}

/// Finds probes and lifecycle hooks that refer to an undeclared port name. The API server accepts such a name, but the probe can never
/// succeed. Returns each port name with a message.
fn undeclared_probe_ports(object: &Object) -> Vec<(&str, String)> {
    let pod = pod_spec_pointer(object.kind()).and_then(|pointer| object.value.pointer(pointer));
    let containers = pod.into_iter().flat_map(|pod| {
        let lists = ["initContainers", "containers"].map(|key| list(pod, &[key]));
        lists.into_iter().flatten()
    });
    let handlers = [
        "startupProbe",
        "readinessProbe",
        "livenessProbe",
        "lifecycle/postStart",
        "lifecycle/preStop",
    ];
    let mut found = Vec::new();
    for container in containers {
        let (name, declared) = (text(container, &["name"]), list(container, &["ports"]));
        for handler in handlers {
            let port = ["httpGet", "tcpSocket"].into_iter().find_map(|action| {
                let port = container.pointer(&format!("/{handler}/{action}/port"))?;
                port.as_str().filter(|port| port.parse::<u16>().is_err())
            });
            let is_declared =
                |port: &str| declared.iter().any(|entry| text(entry, &["name"]) == port);
            if let Some(port) = port.filter(|port| !is_declared(port)) {
                let message =
                    format!("{handler} of container {name} uses the undeclared port `{port}`");
                found.push((port, message));
            }
        }
    }
    found
}

/// Returns whether an "unknown field" error can be ignored, because the plugin requests the permission `field:NAME` for that field. Plugins
/// request this permission for Kubernetes fields that are newer than this host.
fn is_asked(error: &SchemaError, permissions: &[String]) -> bool {
    let SchemaError::Unknown { field, .. } = error else {
        return false;
    };
    permissions
        .iter()
        .any(|permission| permission.strip_prefix("field:") == Some(field.as_str()))
}

/// Returns the name of the workload that a rendered part belongs to, in kubectl's `KIND/NAME` format.
fn workload(outcome: &Outcome, part: &RenderedPart) -> Option<String> {
    let subject = outcome
        .subjects
        .iter()
        .find(|subject| subject.id == part.subject)?;
    let (kind, name) = subject.workload.as_deref()?.split_once('/')?;
    Some(display("apps/v1", kind, name))
}
