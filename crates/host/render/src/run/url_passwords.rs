//! Finds passwords in the URLs of options that are not secret. Such options are stored in `ConfigMaps`.

use chain_diagnostic::text;
use serde_json::Value;

use super::Known;
use crate::resolve::{Resolved, ResolvedService};
use chain_model::object::strings;
use chain_model::spec::redact::has_url_password;
use chain_runtime::Note;
use chain_runtime::PluginError;
use chain_runtime::contract::Severity;
use chain_runtime::keywords::is_secret;

/// Returns a warning for each non-secret option that contains a URL with a password. Each warning is paired with the name of its plugin.
///
/// For a new chain, fails instead if the plugin offers a secret option for the password. An existing chain gets only the warning. It cannot
/// switch to the secret option, because secret options are read only when a node is created.
pub(super) fn check(
    resolved: &Resolved,
    known: &Known,
) -> Result<Vec<(String, Note)>, PluginError> {
    let is_new = known.head.as_ref().is_none_or(|head| head.revision == 0);
    let options = resolved.all().chain(resolved.overrides.values());
    let options = options.flat_map(|service| {
        let public = service.options.public.iter();
        public.map(move |(name, value)| (service, name, value))
    });
    let kinds = resolved.spec.kinds.iter();
    let kinds = kinds.map(|(name, value)| (&resolved.stack, name, value));
    let mut warnings = Vec::new();
    for (service, name, value) in options.chain(kinds) {
        if !strings(value).into_iter().any(has_url_password) {
            continue;
        }
        let plugin = service.plugin.name().to_owned();
        let mut diagnostic = Note::warning(
            "url-password",
            format!(
                "`{name}` contains a password, but its value is stored in a ConfigMap, not in a Secret"
            ),
        );
        if is_new && let Some(option) = password_option(service, name) {
            diagnostic.severity = Severity::Error;
            diagnostic.hints.push(text!(
                "remove the password from the URL, and set `{option}File` or `{option}Env`"
            ));
            return Err(PluginError::Diagnosed {
                plugin,
                about: service.key(),
                diagnostics: vec![diagnostic],
            });
        }
        warnings.push((plugin, diagnostic));
    }
    Ok(warnings)
}

/// Returns the name of the secret password option that matches a URL option, if the plugin has one. For example, returns `databasePassword`
/// for `databaseUrl`.
fn password_option(service: &ResolvedService, url_option: &str) -> Option<String> {
    let name = format!("{}Password", url_option.strip_suffix("Url")?);
    let properties: &Value = service.plugin.descriptor.options.get("properties")?;
    is_secret(properties.get(&name)?).then_some(name)
}
