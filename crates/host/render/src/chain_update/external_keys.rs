//! Checks that a node can stop using an externally stored private key. This is possible only if one of the chain's Secrets has a copy
//! of the key.

use chain_diagnostic::{diagnostic, suggest, text};
use chain_model::state::Head;
use chain_model::state::external_keys::list;

use super::ChainUpdateError;
use crate::run::replace::ACTIVATE;
use crate::run::{Outcome, Renewal};

/// Records which private keys exist only in external storage, with no copy in the chain's Secrets. Fails if the new spec no longer
/// configures external storage for such a key.
pub(super) fn check(
    head: &mut Head,
    outcome: &Outcome,
    renew: &Renewal,
) -> Result<(), ChainUpdateError> {
    let keys = list(&outcome.public);
    for key in &keys {
        let service = outcome
            .services
            .iter()
            .find(|service| service.key() == key.service);
        let declared =
            service.and_then(|service| service.plugin.descriptor.keys().remove(&key.name));
        let sealed = outcome
            .public
            .sealed
            .get(&key.subject)
            .and_then(|services| services.get(&key.service));
        let is_stored = declared.zip(sealed).is_some_and(|(declared, sealed)| {
            declared.items.iter().any(|item| sealed.contains_key(item))
        });
        // If this run rotates the private key, record that the key exists only externally. The chain's Secret then holds only the old
        // key.
        let is_replaced = renew
            .get(&key.subject)
            .is_some_and(|entries| entries.contains(&format!("{ACTIVATE}{}", key.name)));
        if !is_stored || is_replaced {
            head.mark_only_external(key);
        }
    }
    for subject in &outcome.subjects {
        let is_external = |name: &String| {
            keys.iter()
                .any(|key| key.subject == subject.id && key.name == *name)
        };
        if let Some(name) = head
            .only_external_keys(&subject.id)
            .iter()
            .find(|name| !is_external(name))
        {
            return Err(ChainUpdateError::Fixed(diagnostic!(
                    "the chain does not store key `{name}` of {}, and this configuration does not say where the key is",
                    subject.name
                ).hint(text!(
                    "use `apply -f` with a file that keeps the options of the node's key; to see them, run: {}",
                    suggest!("get", head.chain, "-o", "yaml")
                ))));
        }
    }
    Ok(())
}
