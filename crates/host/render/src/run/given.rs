//! Collects the results of plugin calls: generated keys and certificates (kept items), files from `configure`, facts and warnings.

use std::collections::BTreeMap;
use std::sync::PoisonError;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Map, Value};

use super::{PipelineError, Run};
use crate::resolve::ResolvedService;
use chain_model::state::revision::ConfiguredResult;
use chain_model::state::{ItemAddress, KeptItem};
use chain_operate::run_state::{Item, kept_spec};
use chain_operate::view::kind_for;
use chain_runtime::PluginError;
use chain_runtime::contract::{Configured, Provisioned, Severity, Subject};

impl Run<'_> {
    pub(super) fn store_provisioned(
        &self,
        service: &ResolvedService,
        subject: &Subject,
        given: Provisioned,
    ) -> Result<(), PipelineError> {
        self.note(service, given.notes);
        self.facts(service, subject, &given.facts)?;
        let refuse = |name: &str, why: &str| PluginError::Refused {
            plugin: service.plugin.name().to_owned(),
            what: format!("item `{name}` of {}", subject.id),
            why: why.to_owned().into(),
        };
        let kind = kind_for(service, subject).unwrap_or(&subject.kind);
        for item in given.keep {
            let spec = kept_spec(&service.plugin.descriptor.kept, &item.name, kind)
                .ok_or_else(|| refuse(&item.name, "the plugin's descriptor does not declare it"))?;
            if spec.secret != item.secret {
                return Err(refuse(
                    &item.name,
                    "its `secret` setting differs from the plugin's descriptor",
                )
                .into());
            }
            let place = ItemAddress::new(&subject.id, &service.role, &service.instance, &item.name);
            let again = self.items_to_renew(service, subject).contains(&item.name);
            if self.run_state.has_item(&place) && !again {
                return Err(refuse(&item.name, "it exists and is immutable").into());
            }
            self.keep(
                place,
                KeptItem {
                    bytes: item.bytes,
                    secret: item.secret,
                    media: item.media,
                },
            );
        }
        Ok(())
    }

    /// Records a newly generated item, such as a key. Later plugin calls can read the item, and it will be stored in the subject's next key
    /// Secret.
    pub(super) fn keep(&self, place: ItemAddress, item: KeptItem) {
        let (subject, key) = (place.subject.clone(), place.key());
        self.run_state.keep(
            place,
            Item {
                bytes: Some(item.bytes.clone()),
                secret: item.secret,
            },
        );
        let mut new_items = self
            .new_items
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        new_items.entry(subject).or_default().insert(key, item);
    }

    /// Reuses the stored result of an earlier `configure` for this subject. Returns whether such a result exists.
    pub(super) fn reuse_configured(
        &self,
        service: &ResolvedService,
        subject: &Subject,
    ) -> Result<bool, PipelineError> {
        let key = service.key();
        let Some(result) = self
            .known
            .public
            .configured
            .get(&subject.id)
            .and_then(|all| all.get(&key))
        else {
            return Ok(false);
        };
        self.facts(service, subject, &result.facts.to_string())?;
        let mut all = self
            .configured
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        all.entry(subject.id.clone())
            .or_default()
            .insert(key, result.clone());
        Ok(true)
    }

    pub(super) fn configure(
        &self,
        service: &ResolvedService,
        subject: &Subject,
        given: Configured,
    ) -> Result<(), PipelineError> {
        self.note(service, given.notes);
        self.facts(service, subject, &given.facts)?;
        let mut files = BTreeMap::new();
        for file in given.files {
            let place = ItemAddress::new(&subject.id, &service.role, &service.instance, &file.name);
            files.insert(file.name, BASE64.encode(&file.bytes));
            self.run_state.configure(place, file.bytes);
        }
        let facts = serde_json::from_str(&given.facts).unwrap_or_default();
        let result = ConfiguredResult {
            files,
            facts,
            fingerprint: given.fingerprint,
        };
        let mut all = self
            .configured
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        all.entry(subject.id.clone())
            .or_default()
            .insert(service.key(), result);
        Ok(())
    }

    fn facts(
        &self,
        service: &ResolvedService,
        subject: &Subject,
        text: &str,
    ) -> Result<(), PipelineError> {
        let refuse = |why: String| PluginError::Refused {
            plugin: service.plugin.name().to_owned(),
            what: format!("facts about {}", subject.id),
            why: why.into(),
        };
        let facts: Map<String, Value> = serde_json::from_str(text)
            .map_err(|fault| refuse(format!("they are not a JSON object: {fault}")))?;
        if facts.is_empty() {
            return Ok(());
        }
        self.run_state
            .add_facts(&subject.id, &service.role, &service.instance, &facts)?;
        Ok(())
    }

    pub(super) fn note(
        &self,
        service: &ResolvedService,
        notes: Vec<chain_runtime::contract::Diagnostic>,
    ) {
        if notes.is_empty() {
            return;
        }
        let mut all = self.notes.lock().unwrap_or_else(PoisonError::into_inner);
        all.extend(
            notes
                .into_iter()
                .map(chain_runtime::Note::from)
                .filter(|note| note.severity != Severity::Error)
                .map(|note| (service.plugin.name().to_owned(), note)),
        );
    }
}
