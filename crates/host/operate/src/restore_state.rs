//! Restores the state of a run from a chain's records. Restores the revision's facts, public items and configured files, the stored state
//! of operations, and any key Secrets from an interrupted run.

use std::collections::{BTreeMap, HashMap};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use serde_json::Value;

use super::run_state::{FactConflict, Item, RunState};
use crate::service::split_key;
use chain_model::state::{Head, ItemAddress, PublicData};

/// Returns the stored state of operations for [`RunState::new`], keyed by subject and service key.
pub fn operation_states(head: Option<&Head>) -> HashMap<(String, String), Value> {
    let mut state = HashMap::new();
    for (id, record) in head.iter().flat_map(|head| &head.subjects) {
        for (key, value) in &record.state {
            state.insert((id.clone(), key.clone()), value.clone());
        }
    }
    state
}

/// Adds the facts about a subject. `services` is keyed by `role` or `role/instance`. Fails if they contradict existing facts.
pub fn restore_facts(
    run_state: &RunState,
    subject: &str,
    services: &BTreeMap<String, Value>,
) -> Result<(), FactConflict> {
    for (key, facts) in services {
        let (role, instance) = split_key(key);
        if let Value::Object(facts) = facts {
            run_state.add_facts(subject, role, instance, facts)?;
        }
    }
    Ok(())
}

/// Adds public items, configured files and the names of secrets.
pub fn restore_public_data(run_state: &RunState, public: &PublicData) {
    for (subject, services) in &public.items {
        for (key, items) in services {
            let (role, instance) = split_key(key);
            for (name, text) in items {
                let (secret, bytes) = (false, BASE64.decode(text).ok());
                run_state.keep(
                    ItemAddress::new(subject, role, instance, name),
                    Item { bytes, secret },
                );
            }
        }
    }
    for (subject, services) in &public.sealed {
        for (key, items) in services {
            let (role, instance) = split_key(key);
            for name in items.keys() {
                let (secret, bytes) = (true, None);
                run_state.keep(
                    ItemAddress::new(subject, role, instance, name),
                    Item { bytes, secret },
                );
            }
        }
    }
    for (subject, services) in &public.configured {
        for (key, result) in services {
            let (role, instance) = split_key(key);
            for (name, text) in &result.files {
                let bytes = BASE64.decode(text).unwrap_or_default();
                run_state.configure(ItemAddress::new(subject, role, instance, name), bytes);
            }
        }
    }
}
