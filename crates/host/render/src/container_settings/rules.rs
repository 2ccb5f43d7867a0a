//! What a plugin declares about the environment variables of its main container.

use std::path::Path;

use chain_model::object::{get, list, text};
use serde::Deserialize;
use serde_json::Value;

use crate::resolve::ResolvedService;

/// The schema keyword under which a plugin lists restrictions on environment variables, with a `Rule` for each variable name. The
/// keyword is at the top level of the plugin's `options` schema.
const KEYWORD: &str = "x-chain-variables";

/// How the user may set a variable.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Rule {
    /// Whether the user's value replaces the plugin's value.
    preset: bool,
    /// The plugin option that controls the same setting as this environment variable.
    #[serde(deserialize_with = "crate::options::deserialize_name")]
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
    pub(crate) fn objection(&self, service: &ResolvedService, variable: &Value) -> Option<&str> {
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
    pub(crate) fn missing_path<'a>(
        &self,
        variable: &'a Value,
        container: &Value,
    ) -> Option<&'a str> {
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

/// Returns the user's variables that replace the plugin's variables.
pub(crate) fn presets(service: &ResolvedService) -> Vec<Value> {
    let is_preset = |variable: &&Value| Rule::of(service, variable).preset;
    service.env.iter().filter(is_preset).cloned().collect()
}
