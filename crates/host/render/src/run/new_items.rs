//! The secrets and other items that a run makes: the new vaults with them, and a warning for secret options that no new item
//! used.

use std::collections::{BTreeMap, BTreeSet};

use super::Known;
use crate::options::{is_key_folder, properties};
use crate::resolve::ResolvedService;
use chain_model::state::vault::ItemKey;
use chain_model::state::{KeptItem, Vault};
use chain_runtime::contract::{Diagnostic, Severity};

/// New items by subject.
pub(super) type NewItems = BTreeMap<String, BTreeMap<ItemKey, KeptItem>>;

/// One vault for each subject with new items, with the version that follows those of its earlier vaults.
pub(super) fn new_vaults(uid: &str, known: &Known, new_items: NewItems) -> Vec<Vault> {
    new_items
        .into_iter()
        .map(|(subject, items)| {
            let before = known
                .head
                .as_ref()
                .and_then(|head| head.subjects.get(&subject))
                .map_or(0, |it| it.vaults.len());
            let found = known
                .vaults
                .iter()
                .filter(|vault| vault.subject == subject)
                .count();
            let version = u32::try_from(before.max(found))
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

/// Warnings for secret options that had no effect. They are read only when a plugin makes new keys, and are stored nowhere.
pub(super) fn unused_secret_options<'a>(
    services: &[ResolvedService],
    vaults: impl Iterator<Item = &'a Vault>,
) -> Vec<(String, Diagnostic)> {
    let with_items: BTreeSet<(&str, &str)> = vaults
        .flat_map(|vault| vault.items.keys())
        .map(|(role, instance, _)| (role.as_str(), instance.as_str()))
        .collect();
    let without_items = services
        .iter()
        .filter(|it| !with_items.contains(&(it.role.as_str(), it.instance.as_str())));
    without_items.flat_map(|service| {
        // A folder with keys stays in the file while its nodes are added one at a time.
        let options = properties(&service.plugin.descriptor.options).filter(|(name, property)| {
            service.options.secret.contains_key(*name) && !is_key_folder(property)
        });
        options.map(|(option, _)| {
            let message = format!(
                "`{option}` has no effect: it applies only to new keys, and this run generates none; existing keys keep their original value"
            );
            let note = Diagnostic {
                severity: Severity::Warning,
                code: "unread".to_owned(),
                path: format!("/{option}"),
                message,
                hint: Some("remove the option".to_owned()),
            };
            (service.plugin.name().to_owned(), note)
        })
    })
    .collect()
}
