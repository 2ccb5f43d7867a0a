//! Builds the arguments of a plugin call for one subject. If the subject belongs to a node with its own settings, uses these settings.

use chain_model::object::set;
use chain_plugin_sdk::container;
use chain_plugin_sdk::descriptor::Phase;
use serde_json::Value;

use super::Run;
use crate::main_container;
use crate::resolve::ResolvedService;
use chain_operate::run_state::kept_spec;
use chain_runtime::contract::{Call, Subject};

impl Run<'_> {
    /// Returns the service as configured for this subject. A node's own options apply to `provision` and `render`, but not to
    /// `configure`.
    pub(super) fn service_for<'s>(
        &'s self,
        service: &'s ResolvedService,
        subject: &Subject,
        phase: Phase,
    ) -> &'s ResolvedService {
        if phase == Phase::Configure || self.resolved.overrides.is_empty() {
            return service;
        }
        node_of(subject, &self.topology.subjects)
            .and_then(|node| self.resolved.overrides.get(&(node, service.key())))
            .unwrap_or(service)
    }

    pub(super) fn call(&self, service: &ResolvedService, subject: &Subject, phase: Phase) -> Call {
        let (has_secrets, is_complete) = (phase == Phase::Provision, subject.kind == "chain");
        let options = service.options.to_value(has_secrets, is_complete);
        self.call_with(service, subject, phase, options)
    }

    /// Builds a `provision` call for a session that has already received the same options. Sends an empty string for each secret option
    /// that is marked `x-chain-cached`, because the plugin has cached the value.
    pub(super) fn repeated_provision(&self, service: &ResolvedService, subject: &Subject) -> Call {
        let mut options = service.options.to_value(false, subject.kind == "chain");
        let schema = &service.plugin.descriptor.options;
        if let Some(options) = options.as_object_mut() {
            for (name, secret) in &service.options.secret {
                let is_cached = schema.pointer(&format!("/properties/{name}/x-chain-cached"))
                    == Some(&Value::Bool(true));
                let text = if is_cached { "" } else { secret.0.as_str() };
                options.insert(name.clone(), text.into());
            }
        }
        self.call_with(service, subject, Phase::Provision, options)
    }

    fn call_with(
        &self,
        service: &ResolvedService,
        subject: &Subject,
        phase: Phase,
        mut options: Value,
    ) -> Call {
        if let Some(container) = main_container::of(service) {
            set(&mut options, &[], container::KEYWORD, container);
        }
        let provisioning = phase == Phase::Provision;
        Call {
            subject: subject.id.clone(),
            role: service.role.clone(),
            instance: service.instance.clone(),
            options: options.to_string(),
            images: service.images.clone(),
            now_ms: if provisioning {
                self.run_inputs.now_ms
            } else {
                0
            },
            renew: if provisioning {
                self.items_to_renew(service, subject)
            } else {
                Vec::new()
            },
        }
    }

    /// Returns the names of the stored items, such as certificates, that the plugin must regenerate for a subject. Includes an item only if
    /// this run requests its renewal and the plugin declares it as `renewable`.
    pub(super) fn items_to_renew(
        &self,
        service: &ResolvedService,
        subject: &Subject,
    ) -> Vec<String> {
        let Some(wanted) = self.run_inputs.renew.get(&subject.id) else {
            return Vec::new();
        };
        let renewable = |name: &&String| {
            kept_spec(&service.plugin.descriptor.kept, name, &subject.kind)
                .is_some_and(|spec| spec.renewable)
        };
        wanted.iter().filter(renewable).cloned().collect()
    }
}

/// Returns whether an option of the stack adds a node, which then has no entry in `spec.nodes`.
pub fn is_added_by_option(node: &Subject) -> bool {
    let extra: Value = serde_json::from_str(&node.extra).unwrap_or_default();
    chain_model::object::text(&extra, &["from"]).starts_with("/options/")
}

/// Finds the node that a subject belongs to, and returns the node's index in `spec.nodes`. Reads the index from the JSON pointer
/// `extra.from`, such as `/nodes/2`. If the subject has no such pointer, tries its ancestors.
pub fn node_of(subject: &Subject, subjects: &[Subject]) -> Option<usize> {
    let mut at = Some(subject);
    for _ in 0..8 {
        let here = at?;
        let extra: Value = serde_json::from_str(&here.extra).unwrap_or_default();
        if let Some(pointer) = extra.get("from").and_then(Value::as_str) {
            return pointer
                .strip_prefix("/nodes/")
                .and_then(|rest| rest.split('/').next()?.parse().ok());
        }
        at = here
            .parent
            .as_ref()
            .and_then(|parent| subjects.iter().find(|other| other.id == *parent));
    }
    None
}
