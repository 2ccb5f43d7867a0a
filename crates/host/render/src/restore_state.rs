//! Fills the state of a run from the records of a chain, and from the key Secrets that an interrupted run left.

use super::run::Known;
use super::run_state::{Item, RunState};
use chain_model::state::ItemAddress;

pub use chain_operate::restore_state::*;

/// Loads the revision's public items and configured files into the run state, along with the items in key Secrets from an interrupted
/// run.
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
