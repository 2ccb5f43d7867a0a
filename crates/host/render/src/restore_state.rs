//! Loads a chain's stored data into memory before the plugins run. This includes any keys that an interrupted run has already written to
//! Secrets.

use super::run::Known;
use super::run_state::{Item, RunState};
use chain_model::state::ItemAddress;

pub use chain_operate::restore_state::*;

/// Loads the stored public data into `run_state`, such as certificates and the genesis file. Also loads the items that an interrupted run
/// has already written to key Secrets.
pub fn restore(run_state: &RunState, known: &Known) {
    restore_public_data(run_state, &known.public);
    for vault in &known.vaults {
        for ((role, instance, name), item) in &vault.items {
            let (secret, bytes) = (item.secret, (!item.secret).then(|| item.bytes.clone()));
            run_state.keep(
                ItemAddress::new(&vault.subject, role, instance, name),
                Item { bytes, secret },
            );
        }
    }
}
