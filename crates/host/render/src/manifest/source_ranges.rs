//! Restricts every LoadBalancer Service to the user's `sourceRanges`, regardless of which plugin or patch created it.

use chain_model::object::{Object, get, map_mut, set, text};
use serde_json::Value;

use super::input::ChainLayout;

const FIELD: &str = "loadBalancerSourceRanges";

/// Runs `patch` on an object, and manages a Service's `loadBalancerSourceRanges` around that call. Before the call, sets the ranges
/// that the user configured, replacing any ranges from a plugin. After the call, removes the ranges unless the Service is a load
/// balancer. This order lets a patch change both the Service type and the ranges.
pub(crate) fn around_patches(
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
