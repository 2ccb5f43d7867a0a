//! Loads a chain's stored data into memory before the plugins run. This includes any keys that an interrupted run has already written to
//! Secrets.

use super::Known;
use chain_model::state::ItemAddress;
use chain_model::state::bundle::Party;
use chain_operate::run_state::FactConflict;
use chain_operate::run_state::{Item, RunState};
use std::collections::BTreeMap;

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

/// Loads the facts (public data, such as public keys) of other parties' nodes into `run_state`, so that plugins can read them.
pub(crate) fn restore_party_facts(
    run_state: &RunState,
    parties: &BTreeMap<String, Party>,
) -> Result<(), FactConflict> {
    for (name, party) in parties {
        for subject in &party.subjects {
            restore_facts(run_state, &foreign_id(name, &subject.id), &subject.facts)?;
        }
    }
    Ok(())
}

/// Returns the local ID of another party's subject: `node/node0` of party `beta` becomes `node/beta/node0`. An ID without a name part,
/// such as `chain`, is shared by all parties and stays the same.
pub(crate) fn foreign_id(party: &str, id: &str) -> String {
    match id.split_once('/') {
        Some((kind, rest)) => format!("{kind}/{party}/{rest}"),
        None => id.to_owned(),
    }
}
