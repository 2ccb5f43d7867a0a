//! Checks that run before anything is written. They reject commands that conflict with the chain's state, changes to immutable options,
//! and secrets in public objects.

use chain_diagnostic::{Diagnostic, diagnostic, text};
use chain_model::object::objects_with;
use chain_plugin_sdk::container::INVALID_SETTING;
use chain_runtime::contract::Severity;
use chain_runtime::{Note, PluginError};
use serde_json::Value;
use std::collections::BTreeSet;

use super::differs::{check_stack, differs_from, is_upgrade};
use super::{ChainUpdateError, Verb};
use crate::arguments;
use crate::manifest::leak;
use crate::resolve::Resolved;
use crate::resolve::ResolvedService;
use crate::run::Outcome;
use crate::settings::recorded_entry;
use chain_model::spec::Stopped;
use chain_model::state::{Head, Phase, Revision};
use chain_runtime::flags::kebab;

pub(super) fn check_verb(
    verb: Verb,
    resolved: &Resolved,
    head: Option<&Head>,
    last: Option<&Revision>,
) -> Result<(), ChainUpdateError> {
    let Some(head) = head else { return Ok(()) };
    if verb == Verb::Apply && head.phase == Phase::Tombstone {
        return Err(ChainUpdateError::Deleted {
            chain: head.chain.clone(),
        });
    }
    // Keep a partially restored chain stopped, because its nodes would start with incomplete data.
    // If a part of the chain has survived, the journal keeps only the lost nodes stopped.
    if head.restored_backup().is_some()
        && head.journal().partial.is_none()
        && resolved.spec.stopped != Some(Stopped::All(true))
    {
        if head.is_unfinished_copy() {
            let hint = chain_model::state::copy::unfinished_hint(&head.chain, &resolved.namespace);
            return Err(ChainUpdateError::Fixed(
                diagnostic!("the copy of chain `{}` is unfinished", head.chain).hint(hint),
            ));
        }
        return Err(ChainUpdateError::HalfRestored {
            chain: head.chain.clone(),
        });
    }
    if !(verb == Verb::Apply && is_upgrade(head, resolved)) {
        check_stack(head, resolved)?;
    }
    match last {
        Some(last) if verb == Verb::Create => differs_from(head, last, resolved),
        _ => Ok(()),
    }
}

/// Fails if the user changes an immutable option. Plugins read such an option only in the `provision` and `configure` phases, which
/// have already run for this chain.
pub(super) fn check_fixed(resolved: &Resolved, last: &Revision) -> Result<(), ChainUpdateError> {
    let stack = std::iter::once((String::new(), &resolved.stack));
    let services = resolved
        .services
        .iter()
        .map(|service| (service.role.clone(), service));
    for (role, service) in stack.chain(services) {
        let recorded = if role.is_empty() {
            Some(&last.spec)
        } else {
            recorded_entry(last, service)
        };
        // Skip a newly added service, because it has no earlier options to compare with.
        let Some(recorded) = recorded else { continue };
        let old = recorded.get("options");
        let of_file = crate::resolve::selected::options(&resolved.services, service);
        for (name, property) in crate::options::properties(&service.plugin.descriptor.options) {
            if !crate::options::is_fixed(property) || chain_runtime::keywords::is_secret(property) {
                continue;
            }
            let (was, is) = (
                crate::options::aliases(property)
                    .chain([name.as_str()])
                    .find_map(|name| old?.get(name)),
                service.options.public.get(name),
            );
            // Earlier releases stored the default of an option that a file decides.
            if is.is_some() && is == of_file.get(name) {
                continue;
            }
            // Skip an option that is new because the plugin was upgraded or replaced. Still check the option if the user sets it
            // explicitly.
            if was.is_none()
                && !service.options.given.contains(name)
                && (crate::resolve::service::is_upgraded(last, service)
                    || crate::settings::replaced_plugin(last, service).is_some())
            {
                continue;
            }
            if was != is && service.is_addon() {
                let addon = &service.instance;
                return Err(ChainUpdateError::Fixed(
                    diagnostic!("option `{name}` of add-on {addon} cannot be changed")
                        .hint("restore its value, or add the add-on under another name"),
                ));
            }
            if was != is {
                let role = if role.is_empty() { None } else { Some(&*role) };
                let plugin = service.plugin.name();
                let mut error = changed(plugin, role, name, was, is);
                // A flag counts as consent, so never suggest one for a value that has become the name of an object.
                let is_reference =
                    crate::options::referenced_kind(&service.plugin.descriptor.options, name)
                        .is_some();
                if is_reference {
                    error.hints = vec![
                        "keep the initial value, or create a new chain with a different name"
                            .into(),
                    ];
                }
                if let Some(remedy) =
                    is.and_then(|value| super::advice::hint(&resolved.chain, service, name, value))
                {
                    error.hints = vec![text!("keep the initial value; {remedy}")];
                }
                return Err(ChainUpdateError::Fixed(error));
            }
        }
    }
    Ok(())
}

/// Builds the error for a change to an immutable option. The error shows the original value, the requested value, and the flag that
/// restores the original value.
fn changed(
    plugin: &str,
    role: Option<&str>,
    name: &str,
    was: Option<&Value>,
    is: Option<&Value>,
) -> Diagnostic {
    let role = role.map(|role| format!("{}-", kebab(role)));
    let flag = format!("--{}{}", role.unwrap_or_default(), kebab(name));
    let option = format!("option `{name}` of {plugin}");
    let another = "create a new chain with a different name";
    // If the value was truncated for display, suggest the flag without the value. The user could not paste a truncated value.
    let typed = |was: &str| {
        if was.ends_with('…') {
            flag.clone()
        } else {
            format!("{flag} {}", chain_diagnostic::suggestion::quote(was))
        }
    };
    let (message, hint) = match (was.map(short), is.map(short)) {
        (Some(was), None) => (
            format!("{option} was {was} when the chain was created and cannot be unset"),
            format!(
                "set it again in the file or with {}, or {another}",
                typed(&was)
            ),
        ),
        (Some(was), Some(is)) => (
            format!("{option} was {was} when the chain was created and cannot be changed to {is}"),
            format!(
                "the option is immutable: restore it with {}, or {another}",
                typed(&was)
            ),
        ),
        (None, is) => (
            format!(
                "{option} was not set when the chain was created and cannot be changed to {}",
                is.unwrap_or_default()
            ),
            format!("omit {flag}, or {another}"),
        ),
    };
    Diagnostic::from(message).hint(hint)
}

/// Formats a value on one line. A long value, such as a file's contents, is truncated.
fn short(value: &Value) -> String {
    const MOST: usize = 40;
    let text = value
        .as_str()
        .map_or_else(|| value.to_string(), ToOwned::to_owned);
    let line = text.lines().next().unwrap_or_default();
    if line.len() == text.trim_end().len() && line.chars().count() <= MOST {
        return line.to_owned();
    }
    let begin: String = line.chars().take(MOST).collect();
    format!("{begin}…")
}

/// Returns a leak scanner for the secrets that this run generated.
pub(super) fn new_secrets(outcome: &Outcome) -> leak::Scanner<'_> {
    let secrets = outcome.vaults.iter().flat_map(|vault| {
        vault
            .items
            .iter()
            .filter(|(_, item)| item.secret)
            .map(|((role, _, name), item)| {
                (
                    format!("`{name}` of {role} for {}", vault.subject),
                    item.bytes.as_slice(),
                )
            })
    });
    leak::Scanner::new(secrets)
}

/// Collects the main container's settings for a service from a spec: images, resources, variables and extra arguments. Includes both
/// chain-wide settings and the settings of individual nodes.
pub(crate) fn settings(spec: &Value, service: &ResolvedService) -> BTreeSet<String> {
    let lists = arguments::list_options(service).map(|option| format!("/options/{option}"));
    let fixed = ["/image", "/resources", "/env"].map(str::to_owned);
    let pointers: Vec<String> = lists.chain(fixed).collect();
    let entries = objects_with(spec, &service.role).into_iter();
    let entries = entries.filter_map(|owner| owner.get(&service.role));
    let values = entries.flat_map(|entry| {
        let pointers = pointers.iter();
        pointers.filter_map(|pointer| Some(format!("{pointer}={}", entry.pointer(pointer)?)))
    });
    values.collect()
}

/// Fails if a plugin has reported invalid settings, and lists them all in one error. Does not fail if the stored spec (`stored`) already
/// has all of these settings.
pub(crate) fn refuse_invalid(
    outcome: &Outcome,
    spec: &Value,
    stored: Option<&Value>,
) -> Result<(), PluginError> {
    for service in &outcome.services {
        let (plugin, mut seen) = (service.plugin.name(), BTreeSet::new());
        let notes = outcome.notes.iter().filter(|(source, note)| {
            source == plugin && note.code == INVALID_SETTING && seen.insert(&note.message)
        });
        let errors = notes.map(|(_, note)| Note {
            severity: Severity::Error,
            ..note.clone()
        });
        let diagnostics: Vec<Note> = errors.collect();
        let is_stored = |stored| settings(spec, service).is_subset(&settings(stored, service));
        if !diagnostics.is_empty() && !stored.is_some_and(is_stored) {
            return Err(PluginError::Diagnosed {
                plugin: plugin.to_owned(),
                about: INVALID_SETTING.to_owned(),
                diagnostics,
            });
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use serde_json::json;

    use super::*;

    #[test]
    fn what_is_left_out_is_to_be_said_again() {
        let said = |was: Option<&Value>, is: Option<&Value>| {
            changed("goquorum", Some("client"), "chainId", was, is).with_hints()
        };
        let (a, b) = (json!(903), json!(7));
        assert_eq!(
            said(Some(&a), None),
            "option `chainId` of goquorum was 903 when the chain was created and cannot be unset\nhint: set it again in the file or with --client-chain-id 903, or create a new chain with a different name"
        );
        assert!(
            said(Some(&a), Some(&b))
                .contains("was 903 when the chain was created and cannot be changed to 7\n")
        );
        assert!(said(None, Some(&b)).contains("was not set when the chain was created"));
        let file = json!("{\n  \"alloc\": {}\n}");
        assert!(said(Some(&file), None).contains("was {… when"));
    }
}
