//! Loads a chain's stored data into a `RunState`, so that plugins can read the output of earlier runs. The data includes facts,
//! certificates, configuration files, the state of operations, and any key Secrets from an interrupted run.

use std::collections::{BTreeMap, HashMap};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use serde_json::Value;

use super::run_state::{FactConflict, Item, RunState};
use crate::service::split_key;
use chain_model::state::{Head, ItemAddress, PublicData};

/// Returns the data that earlier operations have stored, in the form that [`RunState::new`] expects. Each map key is a subject ID and a
/// service (`role` or `role/instance`).
pub fn operation_states(head: Option<&Head>) -> HashMap<(String, String), Value> {
    let mut state = HashMap::new();
    for (id, record) in head.iter().flat_map(|head| &head.subjects) {
        for (key, value) in &record.state {
            state.insert((id.clone(), key.clone()), value.clone());
        }
    }
    state
}

/// Loads the stored public values (facts) of one subject into `run_state`. `services` is keyed by `role` or `role/instance`. Fails if a
/// fact is already loaded with a different value.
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

/// Loads a revision's public data into `run_state`. This includes public items such as certificates, and the files from the `configure`
/// phase. For secret items, only the names are loaded.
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
