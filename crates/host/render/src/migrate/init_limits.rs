//! Decides when the init containers of a chain start to get resource limits.
//!
//! A `ResourceQuota` on limits rejects a pod if any of its containers has no limits. Earlier releases set no limits on init containers,
//! and adding limits restarts the pods. So an existing chain gets them only when the user changes the limits of a service.

use serde_json::{Value, json};

use chain_model::spec::ChainSpec;
use chain_model::state::Revision;

/// Returns whether this update may add resource limits to init containers. It may if the chain is new, or if `spec` changes the limits
/// of a service.
pub(super) fn can_enable(spec: &ChainSpec, last: Option<&Revision>) -> bool {
    last.is_none_or(|last| {
        let before = last.spec.get("services").unwrap_or(&Value::Null);
        limits(before) != limits(&json!(spec.services))
    })
}

/// The limits in `spec.services`, each with its role.
fn limits(services: &Value) -> Vec<(&String, &Value)> {
    let mut found = Vec::new();
    for (role, service) in services.as_object().into_iter().flatten() {
        let instances = service
            .as_array()
            .map_or(std::slice::from_ref(service), Vec::as_slice);
        let limits = instances
            .iter()
            .filter_map(|instance| instance.pointer("/resources/limits"));
        found.extend(limits.map(|limits| (role, limits)));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_existing_chain_gets_init_limits_only_with_a_change_of_its_limits() {
        let spec = |nodes: u32, memory: &str| {
            let client = json!({"resources": {"limits": {"memory": memory}}});
            json!({"nodes": nodes, "services": {"client": client}})
        };
        let last: Revision = serde_json::from_value(json!({
            "number": 1, "createdMs": 0, "by": "", "tool": "", "spec": spec(4, "1Gi"), "lock": {}, "public": "", "inventory": [],
        }))
        .unwrap();
        let enables = |spec: Value, last| can_enable(&serde_json::from_value(spec).unwrap(), last);
        assert!(enables(spec(4, "1Gi"), None));
        assert!(!enables(spec(5, "1Gi"), Some(&last)));
        assert!(enables(spec(4, "2Gi"), Some(&last)));
    }
}
