//! Copies the values of plugins' flags into the spec.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::bail;
use chain_diagnostic::{Diagnostic, diagnostic, text};
use chain_model::spec::ChainSpec;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_render::arguments;
use chain_render::convert::partial;
use chain_render::options::properties;
use chain_render::resolve::STACK_ROLE;
use chain_runtime::flags::kebab;
use chain_runtime::keywords::is_secret;
use chain_runtime::{Catalog, is_file_name};
use serde_json::Value;

use super::chosen::{plugin_of, single_service};
use super::environment::{from_environment, variable};
use super::plugin_flag::{CountedKind, FlagEffect, PluginFlag, plugin_flags};
use super::values::{count_or_names, option_value};
use super::{
    counted, is_same_setting, lists, removal_warning, selected, stacks_with, working_directory,
};

/// The values that were typed for flags of plugins.
pub(super) struct TypedFlags<'a> {
    /// The values by the name of the flag.
    pub(super) values: &'a BTreeMap<String, Vec<String>>,
    /// The folder of the chain file.
    pub(super) folder: PathBuf,
    /// The text of the chain file, which is empty for a converted file. `None` if the spec comes from no file.
    pub(super) file_text: Option<String>,
    /// The stored spec before the flags were applied. `None` if the spec comes from a file.
    pub(super) stored: Option<ChainSpec>,
}

impl TypedFlags<'_> {
    pub(super) fn overlay_flags(
        &self,
        spec: &mut ChainSpec,
        stack: &Descriptor,
        catalog: &mut Catalog,
        note: &mut dyn FnMut(&str, &str),
    ) -> anyhow::Result<Vec<String>> {
        let flags = plugin_flags(catalog, &BTreeSet::new(), Some(&stack.stack));
        let mut warnings = Vec::new();
        let mut options = Vec::new();
        // Select each role's plugin first, because the valid options depend on the plugin.
        for (name, values) in self.values {
            let Some(flag) = flags.get(name) else {
                bail!(wrong_stack(name, stack, catalog));
            };
            let rest = choose_plugin(spec, flag, values, catalog, &mut |pointer| {
                note(pointer, name);
            })?;
            let kind = match &flag.effect {
                FlagEffect::Kind(kind) => Some(kind),
                _ => flag.kind.as_ref(),
            };
            if let (Some(CountedKind { key, value: under }), false) = (kind, rest.is_empty()) {
                let text = rest.join(",");
                let mut wanted = count_or_names(name, &text, under)?;
                if let Some(kind) = stack.kinds.iter().find(|kind| kind.key == *key) {
                    working_directory::separate_paths(&mut wanted, stack, kind, &self.folder);
                    let removed = counted::merge_into_spec(&mut spec.kinds, stack, kind, &wanted)?;
                    warnings.extend(removal_warning(name, text, &removed));
                }
                note(key, name);
            }
            if flag.is_list {
                options.push((name, &flag.effect, values.join(",")));
            } else if let Some(value) = values.last() {
                options.push((name, &flag.effect, value.clone()));
            }
        }
        if let Some(stored) = self.stored.clone() {
            lists::pin_references(&mut spec.kinds, &stored.kinds, stack);
            warnings.extend(chain_render::settings::reset_replaced(
                spec, stored, catalog,
            ));
        }
        for &(name, effect, ref value) in &options {
            match effect {
                FlagEffect::StackOption(option) => {
                    let mut all = properties(&stack.options);
                    let value = match all.find(|(known, _)| *known == option) {
                        Some((_, schema)) => {
                            warnings.extend(
                                is_secret(schema)
                                    .then(|| exposure_warning(name, STACK_ROLE, option)),
                            );
                            option_value(schema, value, &self.folder)
                        }
                        None if stack
                            .options
                            .pointer(&format!("/properties/{}", option.trim_end_matches("File")))
                            .is_some() =>
                        {
                            working_directory::locate(value, &self.folder)
                        }
                        None => continue,
                    };
                    spec.options.insert(option.clone(), value);
                    note(&format!("options/{option}"), name);
                }
                FlagEffect::RoleImage(role) => {
                    plugin_of(spec, stack, role, name, catalog)?;
                    single_service(&mut spec.services, role)?.image = Some(value.clone());
                    note(&format!("services/{role}/image"), name);
                }
                FlagEffect::RoleOption { role, option } => {
                    let Some(plugin) = plugin_of(spec, stack, role, name, catalog)? else {
                        continue;
                    };
                    let plugin = selected::plugin_with_option(
                        spec,
                        self.values,
                        (role, option),
                        stack,
                        catalog,
                    )
                    .unwrap_or(plugin);
                    let pointer = format!("services/{role}");
                    if set_option(
                        spec,
                        &plugin,
                        role,
                        option,
                        (name, value),
                        self,
                        &mut warnings,
                    )? {
                        note(&format!("{pointer}/options/{option}"), name);
                    } else {
                        note(&format!("{pointer}/image"), name);
                    }
                }
                FlagEffect::Role(_) | FlagEffect::Kind(_) => {}
            }
        }
        from_environment(spec, stack, catalog)?;
        Ok(warnings)
    }
}

/// If `flag` selects the plugin of a role, sets that plugin in the spec. The same flag may also set the count or names of a kind of node.
/// Returns the values that are not plugin names, so that the caller can apply them to that kind.
fn choose_plugin(
    spec: &mut ChainSpec,
    flag: &PluginFlag,
    values: &[String],
    catalog: &mut Catalog,
    note: &mut dyn FnMut(&str),
) -> anyhow::Result<Vec<String>> {
    let FlagEffect::Role(role) = &flag.effect else {
        return Ok(values.to_vec());
    };
    let (plugins, rest): (Vec<String>, Vec<String>) = values.iter().cloned().partition(|value| {
        flag.kind.is_none() || is_file_name(value) || catalog.find(value).is_ok()
    });
    if let Some(plugin) = plugins.last() {
        single_service(&mut spec.services, role)?.plugin = Some(plugin.clone());
        note(&format!("services/{role}/plugin"));
    }
    Ok(rest)
}

/// Returns the warning about a flag whose value is a secret.
fn exposure_warning(flag: &str, role: &str, option: &str) -> String {
    chain_diagnostic::suggestion::record_secret_argument();
    let variable = variable(role, option);
    format!("--{flag} exposes a secret on the command line; use --{flag}-file or ${variable}")
}

/// Sets an option of the plugin that is selected for `role`, and returns `true`. There is one exception: the option is `image`, and only
/// other plugins for this role define it. The function then sets the container image instead, and returns `false`.
fn set_option(
    spec: &mut ChainSpec,
    plugin: &Descriptor,
    role: &str,
    option: &str,
    (name, value): (&str, &str),
    typed: &TypedFlags<'_>,
    warnings: &mut Vec<String>,
) -> anyhow::Result<bool> {
    let base = option.strip_suffix("File").unwrap_or(option);
    let schema = properties(&plugin.options)
        .find(|(known, schema)| *known == option || (*known == base && is_secret(schema)))
        .map(|(_, schema)| schema.clone());
    let service = single_service(&mut spec.services, role)?;
    let Some(schema) = schema else {
        if option == "image" {
            service.image = Some(value.to_owned());
            return Ok(false);
        }
        let known: Vec<String> = properties(&plugin.options)
            .map(|(name, _)| format!("--{}-{}", kebab(role), kebab(name)))
            .collect();
        let known = if let Some(same) = known.iter().find(|known| is_same_setting(name, known)) {
            format!("did you mean {same}?")
        } else if known.is_empty() {
            "it has no options".to_owned()
        } else {
            format!("available options: {}", known.join(" "))
        };
        bail!(
            "--{name}: plugin `{}` has no such option; {known}",
            plugin.name
        );
    };
    if is_secret(&schema) && option == base {
        warnings.push(exposure_warning(name, role, option));
    }
    let mut value = if option == base {
        option_value(&schema, value, &typed.folder)
    } else {
        working_directory::locate(value, &typed.folder)
    };
    if let (Some(text), Some(Value::Array(before)), Value::Array(items)) =
        (&typed.file_text, service.options.get(option), &mut value)
    {
        // An item that the chain file does not mention was converted from another tool's file.
        let mut imported = before.clone();
        imported.retain(|item| {
            partial::name(item).is_some_and(|name| !text.contains(name)) && !items.contains(item)
        });
        if schema.get(arguments::KEYWORD).is_some() {
            partial::add_items(items, imported, &mut Vec::new());
        } else {
            let names: Vec<&str> = imported.iter().filter_map(partial::name).collect();
            warnings.extend((!names.is_empty()).then(|| {
                format!(
                    "--{name} replaces the imported entries {}",
                    names.join(", ")
                )
            }));
        }
    }
    service.options.insert(option.to_owned(), value);
    Ok(true)
}

/// Returns the error for a flag that only other stacks have.
fn wrong_stack(name: &str, stack: &Descriptor, catalog: &Catalog) -> Diagnostic {
    let others = stacks_with(name, catalog);
    let own = plugin_flags(catalog, &BTreeSet::new(), Some(&stack.stack)).into_keys();
    let same: Vec<String> = own.filter(|known| is_same_setting(name, known)).collect();
    if !same.is_empty() {
        return diagnostic!("stack `{}` has no flag --{name}", stack.stack)
            .hint(text!("did you mean --{}?", same.join(" or --")));
    }
    diagnostic!(
        "--{name} is a flag of stack `{}`, but the chain uses stack `{}`",
        others.join("` and `"),
        stack.stack
    )
    .hint(text!(
        "add --stack {}, or remove --{name}",
        others.first().unwrap_or(&"NAME")
    ))
}
