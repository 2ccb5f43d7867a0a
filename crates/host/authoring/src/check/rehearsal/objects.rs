//! Finds what the API server would refuse: in what each plugin renders, and in the objects that are merged from it.

use std::collections::BTreeSet;

use serde_json::Value;

use super::report_with_hint;
use crate::check::{Check, CheckedPlugin};
use chain_model::object::{display, text};
use chain_render::manifest::Finished;
use chain_render::manifest::schema::{self, Extent, SchemaError};
use chain_render::run::{Outcome, RenderedPart};
use chain_runtime::contract::Place;

const HINT: &str = "the API server would reject the object or drop the field; `kubectl explain` lists the valid fields";

/// What was seen in the rendered parts.
#[derive(Debug, Default)]
pub struct SeenParts {
    /// How many things are wrong, whoever rendered them.
    pub mistakes: usize,
    /// Kinds whose fields are not known here, such as those of CRDs: they are not checked.
    pub unknown_kinds: BTreeSet<String>,
    /// Objects in which the checked plugin has a part, as kubectl names them.
    own: BTreeSet<String>,
}

/// Checks every part that was rendered, before it is merged with others: here it is known whose it is.
pub fn check_parts(subject: &CheckedPlugin<'_>, outcome: &Outcome, check: &mut Check) -> SeenParts {
    let mut seen = SeenParts::default();
    // Each node has the same mistake: it is told once.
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
            // What is no JSON fails when it is merged.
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

/// Checks merged objects: only in them does it show what is missing.
pub fn check_merged(seen: &SeenParts, objects: &[Finished], check: &mut Check) {
    let mut told = BTreeSet::new();
    for object in objects.iter().map(Finished::object) {
        let errors = schema::check(&object.value, Extent::Whole).unwrap_or_default();
        // Unknown fields were told with the parts, unless a permission allows them.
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

/// Whether a field that is not known here is one that the plugin asks for, since it is newer than this host.
fn is_asked(error: &SchemaError, permissions: &[String]) -> bool {
    let SchemaError::Unknown { field, .. } = error else {
        return false;
    };
    permissions
        .iter()
        .any(|it| it.strip_prefix("field:") == Some(field.as_str()))
}

/// The workload of the subject of a part, as kubectl names it.
fn workload(outcome: &Outcome, part: &RenderedPart) -> Option<String> {
    let subject = outcome.subjects.iter().find(|it| it.id == part.subject)?;
    let (kind, name) = subject.workload.as_deref()?.split_once('/')?;
    Some(display("apps/v1", kind, name))
}
