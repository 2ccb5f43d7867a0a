//! Rotates cryptographic keys in two steps. First, a new key (the successor) is generated and stored next to the current key. Later, the
//! new key is activated and replaces the current key.

use std::collections::{BTreeMap, HashMap};

use chain_model::state::{ItemAddress, KeptItem, PublicData, external_keys};
use chain_operate::run_state::ServiceView;
use chain_plugin_sdk::rotate::{Key, previous, staged};
use chain_runtime::PluginError;
use chain_runtime::contract::Subject;
use chain_runtime::{Entropy, Session};
use serde_json::Value;

use super::{PipelineError, Run};
use crate::ResolvedService;

/// The prefix of a [`Renewal`](super::Renewal) entry that starts a key rotation. `@generate/NAME` generates a new value for the key `NAME`,
/// but does not use it yet.
pub const GENERATE: &str = "@generate/";
/// The prefix of a [`Renewal`](super::Renewal) entry that completes a key rotation. `@activate/NAME` replaces the key `NAME` with the value
/// that was generated earlier.
pub const ACTIVATE: &str = "@activate/";

/// Returns whether a [`Renewal`](super::Renewal) entry is a step of a key rotation: `@generate/NAME` or `@activate/NAME`.
pub fn is_replacement(entry: &str) -> bool {
    entry.starts_with(GENERATE) || entry.starts_with(ACTIVATE)
}

/// Returns the cryptographic keys of a subject that can be rotated, by name. If several plugins declare the same key, the restrictions of
/// all these plugins apply.
pub fn keys_of<'a>(
    services: impl IntoIterator<Item = &'a ResolvedService>,
    public: &PublicData,
    subject: &str,
) -> BTreeMap<String, Key> {
    let mut keys = BTreeMap::<String, Key>::new();
    for service in services {
        let stored =
            [&public.sealed, &public.items].map(|items| items.get(subject)?.get(&service.key()));
        for (name, declared) in service.plugin.descriptor.keys() {
            if declared.items.iter().any(|item| {
                stored
                    .iter()
                    .flatten()
                    .any(|items| items.contains_key(item))
            }) {
                let key = keys.entry(name).or_default();
                key.coordinated |= declared.coordinated;
                key.refusal = key.refusal.take().or(declared.refusal);
                key.items.extend(declared.items);
            }
        }
    }
    keys
}

fn successor(item: &ItemAddress) -> ItemAddress {
    ItemAddress {
        name: staged(&item.name),
        ..item.clone()
    }
}

impl Run<'_> {
    /// Returns the stored items, such as a private key and its certificate, that one step of a key rotation affects. `prefix` selects the
    /// step: `@generate/` or `@activate/`.
    fn requested(
        &self,
        prefix: &str,
        service: &ResolvedService,
        subject: &Subject,
    ) -> Vec<ItemAddress> {
        let entries = self.run_inputs.renew.get(&subject.id).into_iter().flatten();
        entries
            .filter_map(|entry| entry.strip_prefix(prefix))
            .filter_map(|name| service.plugin.descriptor.keys().remove(name))
            .flat_map(|key| key.items)
            .map(|name| ItemAddress::new(&subject.id, &service.role, &service.instance, &name))
            .filter(|item| self.run_state.has_item(item))
            .collect()
    }

    /// Returns the stored values that a plugin needs to renew the items in `renewed`. These are all items that belong to the same
    /// cryptographic key. For example, a root CA needs its own private key to renew its certificate.
    pub(super) fn renewal_secrets(
        &self,
        service: &ResolvedService,
        subject: &Subject,
        renewed: &[String],
    ) -> HashMap<ItemAddress, Option<Vec<u8>>> {
        let keys = renewed.iter().flat_map(|name| {
            service
                .plugin
                .descriptor
                .keys()
                .into_values()
                .filter(|key| key.items.contains(name))
        });
        let items = keys
            .flat_map(|key| key.items)
            .map(|name| ItemAddress::new(&subject.id, &service.role, &service.instance, &name));
        items
            .filter_map(|item| {
                let bytes = self.run_state.item(&item)?.bytes;
                Some((item, bytes))
            })
            .collect()
    }

    /// Performs the requested key rotation steps for one service: generates new keys, activates previously generated keys, or both.
    /// Afterward, the normal `provision` call derives the facts, such as public keys, from the active keys.
    pub(super) fn replace_keys(
        &self,
        service: &ResolvedService,
        subject: &Subject,
        view: &ServiceView,
        session: &mut Session,
    ) -> Result<(), PipelineError> {
        let refuse = |item: &ItemAddress, why: &str| PluginError::Refused {
            plugin: service.plugin.name().to_owned(),
            what: format!("a new `{}` for {}", item.name, subject.id),
            why: why.to_owned().into(),
        };
        let bytes_of = |item: &ItemAddress| self.run_state.item(item)?.bytes;
        let is_secret = |item: &ItemAddress| {
            self.run_state
                .item(item)
                .is_some_and(|stored| stored.secret)
        };
        let hidden = self.requested(GENERATE, service, subject);
        let activated = self.requested(ACTIVATE, service, subject);
        if !hidden.is_empty() {
            // Show the plugin the new values of all keys that are being rotated. The plugin may derive its own items from a key that
            // another plugin has just generated.
            let items = self
                .services
                .iter()
                .flat_map(|other| self.requested(GENERATE, other, subject));
            let mut overlay: HashMap<_, _> = items
                .map(|item| (item.clone(), bytes_of(&successor(&item))))
                .collect();
            for item in &hidden {
                overlay.insert(item.clone(), None);
                overlay.insert(
                    ItemAddress {
                        name: previous(&item.name),
                        ..item.clone()
                    },
                    bytes_of(item).filter(|_| !is_secret(item)),
                );
            }
            view.set_overlay(overlay);
            let mut call = self.call(
                service,
                subject,
                chain_plugin_sdk::descriptor::Phase::Provision,
            );
            call.renew = hidden.iter().map(|item| item.name.clone()).collect();
            // Apply the plugin options that were chosen for the new key. They come from the state record, because the spec is updated only
            // when the new key is activated.
            let next = self
                .known
                .head
                .as_ref()
                .and_then(|head| head.next_key(&subject.id));
            if let Some(next) =
                next.filter(|next| next.service == service.key() && activated.is_empty())
            {
                let mut options = serde_json::from_str(&call.options).unwrap_or_default();
                next.apply_to(&mut options);
                call.options = Value::Object(options).to_string();
            }
            let entropy = Entropy::stream(
                &self.run_inputs.seed,
                service.plugin.name(),
                &service.instance,
                &staged(&subject.id),
            );
            let generated = session.provision(&call, entropy)?;
            let generated = self
                .budget
                .hold(service.plugin.name(), &subject.id, generated)?;
            view.set_overlay(HashMap::new());
            let external = external_keys::in_facts(
                &serde_json::from_str(&generated.facts).unwrap_or_default(),
            );
            let mut declared = service.plugin.descriptor.keys();
            declared.retain(|name, _| external.contains_key(name));
            let is_external = |item: &ItemAddress| {
                is_secret(item) && declared.values().any(|key| key.items.contains(&item.name))
            };
            for item in hidden.iter().filter(|item| !is_external(item)) {
                let new = generated
                    .keep
                    .iter()
                    .find(|new| new.name == item.name)
                    .ok_or_else(|| refuse(item, "`provision` did not create the item"))?;
                let secret = is_secret(item);
                if secret && bytes_of(item).as_ref() == Some(&new.bytes) {
                    return Err(refuse(item, "it equals the current secret").into());
                }
                self.keep(
                    successor(item),
                    KeptItem {
                        bytes: new.bytes.clone(),
                        secret,
                        media: new.media.clone(),
                    },
                );
            }
        }
        // If the private key is stored externally, the rotation stages new values only for public items, such as the certificate. Skip the
        // secret items in that case.
        let has_successor = |item: &ItemAddress| bytes_of(&successor(item)).is_some();
        let is_generated = activated.iter().any(has_successor);
        for item in activated {
            if is_generated && is_secret(&item) && !has_successor(&item) {
                continue;
            }
            let bytes = bytes_of(&successor(&item))
                .ok_or_else(|| refuse(&item, "the plan has not generated it"))?;
            if bytes_of(&item).as_ref() != Some(&bytes) {
                let (secret, media) = (is_secret(&item), "application/octet-stream".to_owned());
                self.keep(
                    item,
                    KeptItem {
                        bytes,
                        secret,
                        media,
                    },
                );
            }
        }
        Ok(())
    }
}
