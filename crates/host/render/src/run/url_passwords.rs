//! Finds passwords in the URLs of options that are not secret. Such options are stored in `ConfigMaps`.

use serde_json::Value;

use super::Known;
use crate::options::is_secret;
use crate::resolve::{Resolved, ResolvedService};
use crate::user_text::strings;
use chain_model::spec::redact::has_url_password;
use chain_runtime::PluginError;
use chain_runtime::contract::{Diagnostic, Severity};

/// Returns a warning for each URL that contains a password in a non-secret option. Each warning comes with the name of its plugin.
///
/// Fails if the chain is new and the plugin has a secret option for the password. An existing chain gets only the warning, because its
/// nodes read secret options only when they are created.
pub(super) fn check(
    resolved: &Resolved,
    known: &Known,
) -> Result<Vec<(String, Diagnostic)>, PluginError> {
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
        let mut diagnostic = Diagnostic {
            severity: Severity::Warning,
            code: "url-password".to_owned(),
            path: String::new(),
            message: format!(
                "`{name}` contains a password, but its value is stored in a ConfigMap, not in a Secret"
            ),
            hint: None,
        };
        if is_new && let Some(option) = password_option(service, name) {
            diagnostic.severity = Severity::Error;
            diagnostic.hint = Some(format!(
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

/// The secret option that belongs to a URL option: `databasePassword` for `databaseUrl`.
fn password_option(service: &ResolvedService, url_option: &str) -> Option<String> {
    let name = format!("{}Password", url_option.strip_suffix("Url")?);
    let properties: &Value = service.plugin.descriptor.options.get("properties")?;
    is_secret(properties.get(&name)?).then_some(name)
}
