//! What a plugin declares about the environment variables of its main container.

use std::path::Path;

use chain_model::object::{get, list, set, text};
use chain_model::spec::env;
use serde::Deserialize;
use serde_json::Value;

use crate::resolve::ResolvedService;

/// The schema keyword under which a plugin lists restrictions on environment variables, with a `Rule` for each variable name. The
/// keyword is at the top level of the plugin's `options` schema.
const KEYWORD: &str = "x-chain-variables";

/// An internal map key in a role's `resources`. It lists the user's environment variables that override the plugin's variables.
const REPLACING: &str = "\0replacing";

/// How the user may set a variable.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Rule {
    /// Whether the user's value replaces the plugin's value.
    preset: bool,
    /// The plugin option that controls the same setting as this environment variable.
    pub option: Option<String>,
    /// The reason why the variable is restricted, or `None` if any value is allowed. A restricted variable must equal one of `values`,
    /// or the current value of the plugin option.
    reason: Option<String>,
    /// The values that always work.
    values: Vec<String>,
    /// Whether the variable holds a path. A path that is not listed in `values` must be mounted in the pod.
    path: bool,
}

impl Rule {
    pub fn of(service: &ResolvedService, variable: &Value) -> Self {
        let name = text(variable, &["name"]);
        let declared = get(&service.plugin.descriptor.options, &[KEYWORD, name]);
        let rule = declared.and_then(|rule| Self::deserialize(rule).ok());
        rule.unwrap_or_default()
    }

    /// Checks the user's value for an environment variable. If the value would break the node, returns the reason. A `valueFrom`
    /// reference cannot be checked, so it is treated as a bad value.
    pub fn objection(&self, service: &ResolvedService, variable: &Value) -> Option<&str> {
        let value = text(variable, &["value"]);
        let option = self.option.as_ref();
        let of_option = option.and_then(|name| service.options.public.get(name));
        let of_option = of_option.map(|own| own.as_str().map_or(own.to_string(), str::to_owned));
        let mut harmless = self.values.iter().chain(&of_option);
        let is_harmless = harmless.any(|own| own.eq_ignore_ascii_case(value));
        self.reason.as_deref().filter(|_| !is_harmless)
    }

    /// Checks an environment variable that holds a path. Returns the path if neither the image nor a volume mount is known to provide
    /// it.
    pub fn missing_path<'a>(&self, variable: &'a Value, container: &Value) -> Option<&'a str> {
        let value = text(variable, &["value"]);
        let path = Path::new(value);
        let mut mounts = list(container, &["volumeMounts"]).iter();
        let is_provided = self.values.iter().any(|own| path == Path::new(own))
            || mounts.any(|mount| {
                let mounted = Path::new(text(mount, &["mountPath"]));
                path.starts_with(mounted) || mounted.parent() == Some(path)
            });
        (self.path && !value.is_empty() && !is_provided).then_some(value)
    }
}

/// Returns a copy of a service's `resources` with an extra map key. That key lists the user's variables that override the plugin's
/// variables. The list is passed inside `resources` because the input types of the `manifest` module cannot get a new field.
pub(crate) fn mark_presets(service: &ResolvedService) -> Value {
    let mut resources = service.resources.clone();
    let variables = env::split(&service.resources).1.iter();
    let presets = variables.filter(|variable| Rule::of(service, variable).preset);
    let presets: Vec<Value> = presets.cloned().collect();
    if !presets.is_empty() {
        set(&mut resources, &[], REPLACING, presets.into());
    }
    resources
}

/// Removes the internal field that [`mark_presets`] added to `resources`, and returns its value. The value lists the user's environment
/// variables that override the plugin's variables.
pub(crate) fn take_presets(resources: &mut Value) -> Value {
    let fields = resources.as_object_mut();
    let presets = fields.and_then(|fields| fields.remove(REPLACING));
    presets.unwrap_or_default()
}
