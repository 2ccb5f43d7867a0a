//! Calls both parts of a derived plugin: the plugin itself and its base.

use std::collections::BTreeMap;
use std::sync::Arc;

use chain_model::spec::image::versions;
use chain_plugin_sdk::container;
use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use serde_json::{Map, Value};

use super::Derivation;
use super::output::Output;
use crate::contract::{Call, Topology};
use crate::{PluginError, Session};

/// The session of a derived plugin's base.
pub(crate) struct BaseSession {
    pub session: Session,
    derivation: Arc<Derivation>,
    /// The kind of each subject.
    kinds: BTreeMap<String, String>,
}

impl BaseSession {
    pub fn new(session: Session, derivation: Arc<Derivation>, topology: &Topology) -> Self {
        let subjects = topology.subjects.iter();
        let kinds = subjects
            .map(|subject| (subject.id.clone(), subject.kind.clone()))
            .collect();
        Self {
            session,
            derivation,
            kinds,
        }
    }

    /// Runs `phase` for the subject in the derived plugin and in its base, and merges the results. Skips a plugin that does not implement
    /// the phase.
    pub fn call<T: Output>(
        &mut self,
        derived: &mut Session,
        phase: Phase,
        call: &Call,
        mut run: impl FnMut(&mut Session, &Call) -> Result<T, PluginError>,
    ) -> Result<T, PluginError> {
        let (declared, base) = (&self.derivation.declared, &self.derivation.base.descriptor);
        let kind = self.kinds.get(&call.subject);
        let implements = |part: &Descriptor| {
            part.on
                .get(&phase)
                .zip(kind)
                .is_some_and(|(kinds, kind)| kinds.contains(kind))
        };
        let call_for = |part: &Descriptor| Call {
            options: options_for(part, &call.options),
            ..call.clone()
        };
        if !implements(base) {
            return run(derived, &call_for(declared));
        }
        let mut base_call = call_for(base);
        let hidden = self.derivation.hide_images(&mut base_call);
        let mut inherited = run(&mut self.session, &base_call)?;
        for (placeholder, image) in hidden {
            inherited.replace_image(&placeholder, &image);
        }
        if !implements(declared) {
            return Ok(inherited);
        }
        let mut output = run(derived, &call_for(declared))?;
        output.inherit(inherited);
        Ok(output)
    }
}

impl Derivation {
    /// Replaces the derived plugin's image references in `call` with placeholders, before the base plugin sees them. This is needed because
    /// the base plugin may read a program version from the image tag. Each placeholder has the tag of the base plugin's default image. An
    /// image is not replaced if it contains the same program as that default image. Returns pairs of placeholder and real image.
    fn hide_images(&self, call: &mut Call) -> Vec<(String, String)> {
        let hide = |(name, image): &mut (String, String)| {
            self.declared.images.iter().find(|own| own.name == *name)?;
            let inherited = self
                .base
                .descriptor
                .images
                .iter()
                .find(|inherited| inherited.name == *name)
                .filter(|inherited| versions(image, &inherited.default).is_none())?;
            let (_, tag) = inherited.default.rsplit_once(':')?;
            let placeholder = format!("derived.invalid/{name}:{tag}");
            Some((placeholder.clone(), std::mem::replace(image, placeholder)))
        };
        call.images.iter_mut().filter_map(hide).collect()
    }
}

/// Removes from `options` every option that the descriptor (`part`) does not declare, because a plugin may refuse unknown options. The
/// descriptor belongs to either the derived plugin or its base plugin.
pub(crate) fn options_for(part: &Descriptor, options: &str) -> String {
    let mut options: Map<String, Value> = serde_json::from_str(options).unwrap_or_default();
    let declared = part.options.get("properties");
    options.retain(|name, _| {
        declared.is_some_and(|declared| declared.get(name).is_some())
            || (name == container::KEYWORD && part.options.get(name).is_some())
    });
    Value::Object(options).to_string()
}
