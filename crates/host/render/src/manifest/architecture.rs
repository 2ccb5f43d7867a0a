//! Schedules pods on Kubernetes nodes that can run their images.

use std::collections::BTreeSet;

use chain_model::object::{Object, get, list, pod_images, pod_spec_pointer, push, set, text};
use chain_model::state::labels::ARCHITECTURE;
use serde_json::json;

use super::problem::Problem;

const REQUIRED: [&str; 3] = [
    "affinity",
    "nodeAffinity",
    "requiredDuringSchedulingIgnoredDuringExecution",
];

/// Adds a node affinity so that the workload runs only on CPU architectures that its images support. Does nothing if the workload
/// already selects an architecture. `declared` maps image name prefixes to their supported architectures.
pub fn require(declared: &[(String, Vec<String>)], object: &mut Object) -> Result<(), Problem> {
    let pointer = pod_spec_pointer(object.kind());
    let Some(pod) = pointer.and_then(|pointer| object.value.pointer_mut(pointer)) else {
        return Ok(());
    };
    let supported = declared
        .iter()
        .filter(|(start, _)| pod_images(pod).any(|image| matches(image, start)))
        .map(|(_, architectures)| architectures.iter().collect::<BTreeSet<_>>())
        .reduce(|common, next| &common & &next);
    let Some(supported) = supported else {
        return Ok(());
    };
    let terms = get(pod, &REQUIRED).map(|required| list(required, &["nodeSelectorTerms"]));
    let mut terms = terms.unwrap_or_default().to_vec();
    let mut expressions = terms
        .iter()
        .flat_map(|term| list(term, &["matchExpressions"]));
    if get(pod, &["nodeSelector", ARCHITECTURE]).is_some()
        || expressions.any(|expression| text(expression, &["key"]) == ARCHITECTURE)
    {
        return Ok(());
    }
    if supported.is_empty() {
        return Err(Problem::Layout {
            subject: object.display(),
            why: format!(
                "its images have no CPU architecture in common; replace an image, or set {ARCHITECTURE} in placement.nodeSelector"
            ),
        });
    }
    if terms.is_empty() {
        terms.push(json!({}));
    }
    // Add the architecture condition to every node selector term, because Kubernetes combines the terms with OR.
    for term in &mut terms {
        let condition = json!({"key": ARCHITECTURE, "operator": "In", "values": supported});
        push(term, &[], "matchExpressions", condition);
    }
    set(pod, &REQUIRED, "nodeSelectorTerms", json!(terms));
    Ok(())
}

/// Whether an image reference begins with `start`, possibly after the path of a mirror.
fn matches(image: &str, start: &str) -> bool {
    image.starts_with(start) || image.contains(&format!("/{start}"))
}
