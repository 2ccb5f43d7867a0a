//! Makes Service selectors unique. AKS Automatic rejects two Services that have the same selector and target the same port.
//!
//! Only new chains get unique selectors. Earlier releases of this program rely on the identical selectors to find a node's external
//! Service.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use chain_model::object::{get, list, set};
use chain_model::state::Head;
use chain_model::state::labels::NEUTRAL;
use serde_json::Value;

use crate::manifest::Finished;

const MARK: &str = "chain.dev/distinct-selectors";

pub(super) fn make_distinct(objects: &mut [Finished], head: &mut Head) {
    if head.revision == 0 {
        head.set_mark("chain", MARK, Some(true.into()));
    }
    if head.parsed_mark("chain", MARK) != Some(true) {
        return;
    }
    let pods = LazyCell::new(|| {
        objects
            .iter()
            .filter_map(Finished::pod_labels)
            .collect::<Vec<_>>()
    });
    // Track the ports that earlier Services already use. The map key is the Service's location, its selector, and the labels added to
    // that selector.
    let mut taken = BTreeMap::<_, BTreeSet<u64>>::new();
    let mut changed = Vec::new();
    for (index, object) in objects.iter().enumerate() {
        let Some(service) = object.of_kind("Service") else {
            continue;
        };
        let Some(Value::Object(selector)) = get(&service.value, &["spec", "selector"]) else {
            continue;
        };
        let ports = list(&service.value, &["spec", "ports"]).iter();
        let ports: BTreeSet<u64> = ports
            .filter_map(|port| port.get("port")?.as_u64())
            .collect();
        let [first, second] = NEUTRAL;
        let text = Value::from(selector.clone()).to_string();
        let added = [vec![], vec![first], vec![second], vec![first, second]]
            .into_iter()
            .find(|added| {
                let key = (
                    object.cluster(),
                    object.namespace(),
                    text.clone(),
                    added.clone(),
                );
                let used = taken.entry(key).or_default();
                let is_free = used.is_disjoint(&ports);
                used.extend(ports.iter().filter(|_| is_free));
                is_free
            });
        let Some(added) = added.filter(|added| !added.is_empty()) else {
            continue;
        };
        let is_selected = |labels: &&Value| {
            selector
                .iter()
                .all(|(key, value)| labels.get(key) == Some(value))
        };
        let selected: Vec<&Value> = pods.iter().filter(is_selected).collect();
        let mut service = service.clone().into_owned();
        for key in added {
            // Add the label to the selector only if all selected pods have the same value for it. A workload that a plugin defines
            // itself may lack the label.
            if let Some(value) = selected.first().and_then(|labels| labels.get(key))
                && selected.iter().all(|labels| labels.get(key) == Some(value))
            {
                set(
                    &mut service.value,
                    &["spec", "selector"],
                    key,
                    value.clone(),
                );
            }
        }
        changed.push((index, service));
    }
    drop(pods);
    for (index, service) in changed {
        if let Some(object) = objects.get_mut(index) {
            *object = service.into();
        }
    }
}
