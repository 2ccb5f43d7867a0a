//! Restricts every LoadBalancer Service to the user's `sourceRanges`, regardless of which plugin or patch created it.

use chain_model::object::{Object, get, map_mut, set, text};
use serde_json::Value;

use super::input::ChainLayout;

const FIELD: &str = "loadBalancerSourceRanges";

/// Applies `patch` to an object. Before the patch, a Service gets the source ranges of its subject or chain, which replace any ranges
/// from a plugin. After the patch, the ranges are kept only if the Service is a load balancer. So a patch can change both the type and
/// the ranges.
pub fn around_patches(
    layout: &ChainLayout,
    subject: Option<&str>,
    object: &mut Object,
    patch: impl FnOnce(&mut Value),
) {
    let settings = layout.settings.get(subject.unwrap_or("chain"));
    let ranges = settings.and_then(|settings| get(&settings.expose.spec, &[FIELD]));
    let is_service = object.kind() == "Service" && text(&object.value, &["apiVersion"]) == "v1";
    let Some(ranges) = ranges.filter(|_| is_service) else {
        return patch(&mut object.value);
    };
    set(&mut object.value, &["spec"], FIELD, ranges.clone());
    patch(&mut object.value);
    if text(&object.value, &["spec", "type"]) != "LoadBalancer"
        && let Some(spec) = map_mut(&mut object.value, &["spec"])
    {
        spec.remove(FIELD);
    }
}
