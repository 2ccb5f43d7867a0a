//! Groups newly generated keys and certificates into Secrets. Also warns about secret options that had no effect because no key was
//! generated.

use std::collections::{BTreeMap, BTreeSet};

use super::Known;
use crate::options::{is_key_folder, properties};
use crate::resolve::Resolved;
use chain_model::state::vault::ItemKey;
use chain_model::state::{KeptItem, Vault};
use chain_runtime::Note;
use chain_runtime::contract::Subject;

/// The keys, certificates and other items that this run has generated, by subject ID.
pub(super) type NewItems = BTreeMap<String, BTreeMap<ItemKey, KeptItem>>;

/// Builds one key Secret for each subject with new items, using the subject's next version number.
pub(super) fn new_vaults(uid: &str, known: &Known, new_items: NewItems) -> Vec<Vault> {
    new_items
        .into_iter()
        .map(|(subject, items)| {
            let before = known
                .head
                .as_ref()
                .and_then(|head| head.subjects.get(&subject))
                .map_or(0, |record| record.vaults.len());
            let found = known
                .vaults
                .iter()
                .filter(|vault| vault.subject == subject)
                .count();
            let version = u32::try_from(before + found)
                .unwrap_or(u32::MAX)
                .saturating_add(1);
            Vault {
                chain_uid: uid.to_owned(),
                subject,
                version,
                items,
            }
        })
        .collect()
}

/// Warns about secret options that had no effect. Plugins read secret options only when they generate new keys.
///
/// Skips options with `x-chain-compared`. For these options, the plugin itself warns if the value differs from the current key.
pub(super) fn unused_secret_options<'a>(
    resolved: &Resolved,
    subjects: &[Subject],
    vaults: impl Iterator<Item = &'a Vault>,
) -> Vec<(String, Note)> {
    let mut created = BTreeMap::<String, BTreeSet<&str>>::new();
    for vault in vaults {
        for (role, instance, _) in vault.items.keys() {
            created
                .entry(crate::resolve::service_key(role, instance))
                .or_default()
                .insert(&vault.subject);
        }
    }
    let mut unused: Vec<_> = resolved
        .all()
        .filter(|service| !created.contains_key(&service.key()))
        .map(|service| (service, None))
        .collect();
    for node in subjects
        .iter()
        .filter(|subject| subject.workload.is_some() && !resolved.overrides.is_empty())
    {
        let Some(index) = super::node_of(node, subjects) else {
            continue;
        };
        let own = resolved
            .overrides
            .range((index, String::new())..(index + 1, String::new()));
        let existing = own.filter(|((_, key), _)| {
            created
                .get(key)
                .is_none_or(|ids| !ids.contains(node.id.as_str()))
        });
        unused.extend(existing.map(|(_, service)| (service, Some(node))));
    }
    let mut notes = Vec::new();
    for (service, node) in unused {
        let inherited =
            node.and_then(|_| resolved.all().find(|other| other.key() == service.key()));
        for (option, property) in properties(&service.plugin.descriptor.options) {
            let value = service.options.secret.get(option);
            // Skip options that need no warning. For example, an option that names a folder of private keys is expected to stay in the
            // chain file, because the user may add the nodes from that folder one at a time.
            if value.is_none()
                || is_key_folder(property)
                || service
                    .plugin
                    .keywords()
                    .options
                    .get(option)
                    .is_some_and(|keywords| keywords.is_compared)
                || inherited.is_some_and(|base| base.options.secret.get(option) == value)
            {
                continue;
            }
            let owner = node
                .map(|node| format!(" of {}", node.name))
                .unwrap_or_default();
            let message = format!(
                "`{option}`{owner} has no effect: it applies only to new keys, and this run generates none; existing keys keep their original value"
            );
            let note = Note {
                path: format!("/{option}"),
                ..Note::warning("unread", message).hint("remove the option")
            };
            notes.push((service.plugin.name().to_owned(), note));
        }
    }
    notes
}
