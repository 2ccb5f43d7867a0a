//! The flags that plugin descriptors add, and the spec field that each flag sets.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Descriptor;
use serde_json::Value;

use crate::ui::schema_text;
use chain_render::options::aliases;
use chain_render::options::properties;
use chain_render::resolve::STACK_ROLE;
use chain_runtime::Catalog;
use chain_runtime::flags::{TAKEN_LATER, has_image, image_flag, kebab, longer};
use chain_runtime::keywords::is_secret;

/// The part of the spec that a plugin flag sets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FlagEffect {
    /// The plugin of a role.
    Role(String),
    /// The image of the main container of a role.
    RoleImage(String),
    /// An option of the plugin that fills a role.
    RoleOption { role: String, option: String },
    /// An option of the stack itself.
    StackOption(String),
    /// The number or the names of the nodes or organizations of one kind.
    Kind(CountedKind),
}

/// A kind of node or organization, such as `orgs`. A flag sets how many there are, or lists their names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct CountedKind {
    /// The kind's key in the spec.
    pub(super) key: String,
    /// The name of the field that receives `VALUE` when the user passes `NAME=VALUE`. Empty if the kind has no such field.
    pub(super) value: String,
}

/// A flag that a plugin descriptor adds.
#[derive(Clone)]
pub(super) struct PluginFlag {
    pub(super) effect: FlagEffect,
    pub(super) heading: String,
    help: String,
    /// The plugins that define this flag, if several plugins can share it.
    pub(super) plugins: Vec<String>,
    /// Set if the same flag both selects a role's plugin and counts a kind of node. A value that is not a plugin name then sets the count
    /// or the names of that kind.
    pub(super) kind: Option<CountedKind>,
    /// Whether the flag is a boolean. Passing it without a value means true.
    pub(super) is_switch: bool,
    /// Whether the flag sets a list, and may therefore be repeated.
    pub(super) is_list: bool,
}

impl PluginFlag {
    /// Returns the flag's help text.
    pub(super) fn help(&self) -> String {
        match self.effect {
            FlagEffect::Role(_) if self.kind.is_some() => {
                format!("{}; or a plugin: {}", self.help, self.plugins.join("; "))
            }
            FlagEffect::Role(_) => format!("Plugin: {}", self.plugins.join("; ")),
            _ if self.plugins.is_empty() => self.help.clone(),
            _ => format!("{} [{}]", self.help, self.plugins.join(", ")),
        }
    }
}

/// Returns the plugin flags of `stack`, or of all stacks in the catalog, by name. Skips the names in `reserved`. If several plugins
/// define the same flag, the first plugin decides what it sets, and the help lists all of them.
pub(super) fn plugin_flags(
    catalog: &Catalog,
    reserved: &BTreeSet<String>,
    stack: Option<&str>,
) -> BTreeMap<String, PluginFlag> {
    let mut flags: BTreeMap<String, PluginFlag> = BTreeMap::new();
    let mut add =
        |name: String, effect: FlagEffect, heading: &str, help: String, plugins: Option<String>| {
            let flag = flags.entry(name).or_insert(PluginFlag {
                effect,
                heading: heading.to_owned(),
                help,
                plugins: Vec::new(),
                kind: None,
                is_switch: false,
                is_list: false,
            });
            // Skip plugins that are already listed. Duplicates occur because each release of a stack lists its roles again.
            let new = plugins.filter(|label| !flag.plugins.contains(label));
            flag.plugins.extend(new);
        };
    let mut kinds = Vec::new();
    // For each flag, records two facts: whether its option is a boolean in all plugins, and whether it is a list in any plugin.
    let mut types: BTreeMap<String, (bool, bool)> = BTreeMap::new();
    let mut note = |flag: String, schema: &Value| {
        // Do not record the type of the option that selects a profile. Another stack may have a boolean option that is also named
        // `profile`, and its flag must keep working without a value.
        if schema.get(chain_render::profile::KEYWORD).is_some() {
            return;
        }
        let declared = chain_model::object::text(schema, &["type"]);
        let (is_switch, is_list) = types.entry(flag).or_insert((true, false));
        *is_switch &= declared == "boolean";
        *is_list |= declared == "array";
    };
    let wanted =
        |descriptor: &Descriptor| stack.is_none_or(|stack| catalog.is_of_stack(descriptor, stack));
    let plugins = || {
        let all = catalog.built_in_first();
        all.filter(|plugin| wanted(&plugin.descriptor) && !catalog.is_addon(&plugin.descriptor))
    };
    for stack in plugins().filter(|plugin| plugin.descriptor.role.is_empty()) {
        let descriptor = &stack.descriptor;
        let heading = format!("Stack {}", descriptor.stack);
        for role in descriptor
            .releases
            .values()
            .flat_map(|release| &release.roles)
        {
            let known: Vec<String> = catalog
                .of_role(&descriptor.stack, &role.name)
                .map(|plugin| plugin.name().to_owned())
                .collect();
            let default = if role.default.is_empty() {
                String::new()
            } else {
                format!(" (default {})", role.default)
            };
            let of = format!("{}{default}", known.join(", "));
            add(
                kebab(&role.name),
                FlagEffect::Role(role.name.clone()),
                &format!("Role {}", role.name),
                String::new(),
                Some(of),
            );
        }
        for (option, schema) in properties(&descriptor.options) {
            for name in aliases(schema).chain([option.as_str()]) {
                note(kebab(name), schema);
                add(
                    kebab(name),
                    FlagEffect::StackOption(option.clone()),
                    &heading,
                    summary(schema),
                    None,
                );
                // Add a `--OPTION-file` flag for a secret option. Skip this if the plugin has its own option named `OPTIONFile`, which
                // already uses that flag.
                let file = format!("{option}File");
                if is_secret(schema)
                    && properties(&descriptor.options).all(|(other, _)| *other != file)
                {
                    let help = format!("File that contains the value of --{}", kebab(name));
                    add(
                        format!("{}-file", kebab(name)),
                        FlagEffect::StackOption(file),
                        &heading,
                        help,
                        None,
                    );
                }
            }
        }
        for kind in descriptor.kinds.iter().filter(|kind| !kind.flag.is_empty()) {
            let counted = CountedKind {
                key: kind.key.clone(),
                value: kind.value.clone(),
            };
            kinds.push((kind.flag.clone(), counted.clone(), kind.summary.clone()));
            let effect = FlagEffect::Kind(counted);
            add(
                kind.flag.clone(),
                effect,
                &heading,
                kind.summary.clone(),
                None,
            );
        }
    }
    for plugin in plugins().filter(|plugin| !plugin.descriptor.role.is_empty()) {
        let Descriptor {
            role,
            options,
            name,
            ..
        } = &plugin.descriptor;
        for (option, schema) in properties(options) {
            let suffixes: &[&str] = if is_secret(schema) {
                &["", "File"]
            } else {
                &[""]
            };
            for (spelling, suffix) in aliases(schema)
                .chain([option.as_str()])
                .flat_map(|name| suffixes.iter().map(move |suffix| (name, suffix)))
            {
                let option = format!("{option}{suffix}");
                let flag = format!("{}-{}{}", kebab(role), kebab(spelling), kebab(suffix));
                // A secret's file flag takes a single path, regardless of the secret's type.
                note(
                    flag.clone(),
                    if suffix.is_empty() {
                        schema
                    } else {
                        &Value::Null
                    },
                );
                add(
                    flag,
                    FlagEffect::RoleOption {
                        role: role.clone(),
                        option,
                    },
                    &format!("Role {role}"),
                    summary(schema),
                    Some(name.clone()),
                );
            }
        }
    }
    // Add image flags last, so that an existing option with the same name keeps its meaning.
    for plugin in plugins().filter(|plugin| has_image(&plugin.descriptor)) {
        let Descriptor { role, stack, .. } = &plugin.descriptor;
        let (role, heading) = if role.is_empty() {
            (STACK_ROLE, format!("Stack {stack}"))
        } else {
            (role.as_str(), format!("Role {role}"))
        };
        add(
            image_flag(role),
            FlagEffect::RoleImage(role.to_owned()),
            &heading,
            "Image of the main container, e.g. registry.example/name:v1".to_owned(),
            None,
        );
    }
    for (name, (is_switch, is_list)) in types {
        if let Some(flag) = flags.get_mut(&name) {
            let is_option = matches!(
                flag.effect,
                FlagEffect::RoleOption { .. } | FlagEffect::StackOption(_)
            );
            flag.is_switch = is_switch && is_option;
            flag.is_list = is_list && is_option;
        }
    }
    for (name, counted, summary) in kinds {
        if let Some(flag) = flags.get_mut(&name)
            && matches!(flag.effect, FlagEffect::Role(_))
        {
            flag.help = summary;
            flag.kind = Some(counted);
        }
    }
    for name in TAKEN_LATER {
        if let Some(flag) = flags.get(name).cloned() {
            flags.entry(longer(name)).or_insert(flag);
        }
    }
    // Remove flags with a reserved name. Also remove names that contain whitespace or control characters, because clap prints them
    // unchanged in help and errors.
    flags.retain(|name, _| {
        !reserved.contains(name)
            && !name.contains(|letter: char| letter.is_control() || letter.is_whitespace())
    });
    for flag in flags.values_mut() {
        for text in flag
            .plugins
            .iter_mut()
            .chain([&mut flag.help, &mut flag.heading])
        {
            *text = crate::ui::sanitize::one_line(text).into_owned();
        }
    }
    flags
}

/// Returns the first sentence of a property's description, followed by its default.
pub(super) fn summary(schema: &Value) -> String {
    let first = schema_text::first_sentence(schema_text::description(schema));
    match schema_text::default(schema) {
        Some(default) => format!("{first} (default {default})"),
        None => first.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::spec_flags::augment;
    use chain_runtime::Plugin;

    #[test]
    fn a_plugin_keeps_a_flag_that_the_host_has_taken_since() {
        let descriptor =
            r#"{"name": "brook", "stack": "brook", "options": {"properties": {"revision": {}}}}"#;
        let mut catalog = Catalog::default();
        catalog.add(Plugin::built_in(descriptor, "sha256:0", &[]).unwrap());
        let flags = |command: clap::Command| -> Vec<String> {
            let command = augment(command, &catalog, None);
            let ids = command.get_arguments().map(|arg| arg.get_id().to_string());
            ids.collect()
        };
        assert_eq!(
            flags(clap::Command::new("create")),
            ["spec:revision", "spec:stack-revision"]
        );
        let own = clap::Arg::new("own").long("revision");
        assert_eq!(
            flags(clap::Command::new("diff").arg(own)),
            ["own", "spec:stack-revision"]
        );
    }
}
