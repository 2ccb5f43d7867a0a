//! Derived plugins: a third-party plugin names a built-in plugin as its base, and declares only what differs.
//!
//! Both plugins run with the name and the permissions of the derived plugin. Naming a base therefore gives no additional access.

mod output;
mod session;

use std::sync::Arc;

use chain_plugin_sdk::descriptor::Descriptor;
use serde_json::Value;

pub(crate) use self::output::Output;
pub(crate) use self::session::{BaseSession, options_for};
use crate::builtin;
use crate::component::{Plugin, SharedPlugin};

/// The keyword of the options schema that names the base.
pub(crate) const KEYWORD: &str = "x-chain-base";

/// The schema keywords that a derived plugin does not inherit from its base plugin. These keywords describe the program in the base
/// plugin's container. The derived plugin may run a different program.
const NOT_INHERITED: [&str; 2] = ["x-chain-advisories", "x-chain-data-format"];

/// The permission that a base needs only for an external key. It gives access to every secret store, so a derived plugin must request it.
const ON_REQUEST: &str = "volume:csi";

/// A derived plugin's own descriptor, together with the built-in plugin that it extends (its base).
pub(crate) struct Derivation {
    pub base: SharedPlugin,
    /// The descriptor that the derived plugin itself declares, without any entries from the base plugin.
    pub declared: Descriptor,
}

impl Derivation {
    /// Finds the base plugin that a descriptor names. Fails if the base is not a built-in plugin with the same role. If both plugins
    /// belong to the same stack, also fails if the base does not support all releases of the derived plugin.
    pub fn of(declared: &Descriptor) -> Result<Option<Self>, String> {
        let Some(name) = declared.options.get(KEYWORD) else {
            return Ok(None);
        };
        let role = &declared.role;
        // Search the raw JSON for the role, and parse only the matching descriptors. This must be fast, because every command loads the
        // installed plugins.
        let marker = format!("\"role\":{}", Value::from(role.as_str()));
        let built_in = builtin::table().plugins.iter();
        let mut candidates: Vec<Plugin> = built_in
            .filter(|(descriptor, ..)| !role.is_empty() && descriptor.contains(&marker))
            .filter_map(|(descriptor, digest, code)| {
                Plugin::built_in(descriptor, digest, code).ok()
            })
            .filter(|plugin| plugin.descriptor.role == *role)
            .collect();
        let Some(position) = candidates.iter().position(|plugin| name == plugin.name()) else {
            return Err(format!(
                "the base {:.80} is not a built-in plugin for the role `{role:.80}`",
                name.to_string()
            ));
        };
        let base = candidates.swap_remove(position);
        let Descriptor { stack, series, .. } = &base.descriptor;
        if *stack == declared.stack
            && declared
                .series
                .iter()
                .any(|release| !series.contains(release))
        {
            return Err(format!(
                "the base {name} supports only these releases: {}",
                series.join(", ")
            ));
        }
        Ok(Some(Self {
            base: Arc::new(base),
            declared: declared.clone(),
        }))
    }

    /// Returns the full descriptor of the derived plugin: its own entries, plus the entries that it inherits from the base plugin.
    pub fn descriptor(&self) -> Descriptor {
        let (mut own, mut base) = (self.declared.clone(), self.base.descriptor.clone());
        if own.series.is_empty() {
            own.series =
                releases_of_extension(&own.stack, &base).unwrap_or_else(|| base.series.clone());
        }
        // An image named `NAME-RELEASE` is the default for the image `NAME` in the release `RELEASE`.
        for image in &own.images {
            let variants: Vec<_> = base
                .series
                .iter()
                .map(|release| format!("{}-{release}", image.name))
                .collect();
            base.images
                .retain(|inherited| !variants.contains(&inherited.name));
        }
        inherit(&mut own.images, base.images, |a, b| a.name == b.name);
        inherit(&mut own.ports, base.ports, |a, b| a.name == b.name);
        inherit(&mut own.volumes, base.volumes, |a, b| a.name == b.name);
        inherit(&mut own.kept, base.kept, |a, b| a.name == b.name);
        inherit(&mut own.operations, base.operations, |a, b| {
            a.name == b.name
        });
        inherit(&mut own.needs, base.needs, PartialEq::eq);
        inherit(&mut own.takes, base.takes, PartialEq::eq);
        base.permissions
            .retain(|permission| permission != ON_REQUEST);
        inherit(&mut own.permissions, base.permissions, PartialEq::eq);
        for (phase, kinds) in base.on {
            inherit(own.on.entry(phase).or_default(), kinds, PartialEq::eq);
        }
        own.budget = base.budget.into_iter().chain(own.budget).collect();
        own.architectures = base
            .architectures
            .into_iter()
            .chain(own.architectures)
            .collect();
        if !base.container.is_empty() {
            own.container = base.container;
        }
        if let Some(keywords) = base.options.as_object_mut() {
            keywords.retain(|keyword, _| !NOT_INHERITED.contains(&keyword.as_str()));
        }
        own.options = merged(base.options, own.options);
        own.resources = merged(base.resources, own.resources);
        own
    }
}

/// Returns the releases of the built-in stack `name`, if that stack extends the stack of `base`.
fn releases_of_extension(name: &str, base: &Descriptor) -> Option<Vec<String>> {
    let stacks = builtin::table()
        .plugins
        .iter()
        .filter(|(text, ..)| name != base.stack && text.contains("\"extends\":"));
    let mut stacks = stacks.filter_map(|(text, ..)| serde_json::from_str::<Descriptor>(text).ok());
    let stack = stacks
        .find(|stack| stack.stack == name && crate::catalog::fits_release(base, stack, ""))?;
    Some(stack.releases.into_keys().collect())
}

/// Inserts the base plugin's entries (`base`) before the derived plugin's entries (`own`). Skips each base entry that the derived plugin
/// already has.
fn inherit<T>(own: &mut Vec<T>, mut base: Vec<T>, is_same: impl Fn(&T, &T) -> bool) {
    base.retain(|inherited| !own.iter().any(|entry| is_same(entry, inherited)));
    base.append(own);
    *own = base;
}

/// Merges the derived plugin's JSON value (`own`) into the base plugin's value (`base`). Two maps are merged recursively. For other types,
/// the derived plugin's value wins unless it is null.
fn merged(base: Value, own: Value) -> Value {
    match (base, own) {
        (Value::Object(mut base), Value::Object(own)) => {
            for (key, value) in own {
                let entry = base.entry(key).or_insert(Value::Null);
                *entry = merged(entry.take(), value);
            }
            Value::Object(base)
        }
        (base, Value::Null) => base,
        (_, own) => own,
    }
}
