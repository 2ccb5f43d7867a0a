//! The tree of fields that `explain` describes, built from plugin descriptors and the schema of `chain.yaml`.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::{Descriptor, Role};
use serde_json::Value;

use crate::ui::schema_text;
use chain_model::spec::Addon;
use chain_model::spec::schema::host_schema;
use chain_render::options::properties;
use chain_runtime::Catalog;
use chain_runtime::flags::{TAKEN_LATER, kebab, longer};
use chain_runtime::keywords::is_secret;

/// A stack, a role, an option or a key. An empty string means that the attribute does not apply.
#[derive(Debug, Default)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) kind: String,
    pub(super) description: String,
    /// The flag that sets the field, including the dashes.
    pub(super) flag: String,
    /// The field's dotted path in `chain.yaml`.
    pub(super) key: String,
    pub(super) values: String,
    pub(super) default: String,
    pub(super) example: String,
    /// For an option of a role: the plugins that share this definition of the option.
    pub(super) plugins: Vec<String>,
    /// For a role: the plugins that can fill it, with their summaries.
    pub(super) choices: Vec<(String, String)>,
    pub(super) fields: Vec<Field>,
}

impl Field {
    /// Returns whether `--NAME` sets this field.
    pub(super) fn has_flag(&self, name: &str) -> bool {
        self.flag.strip_prefix("--") == Some(name)
    }

    fn from_schema(parent: &str, name: &str, schema: &Value) -> Self {
        let key = format!("{parent}.{name}");
        let key = key.trim_start_matches('.').to_owned();
        let mut nested = Vec::new();
        nested_properties(schema, &mut nested);
        let fields = nested.into_iter();
        let fields = fields.map(|(name, schema)| Self::from_schema(&key, name, schema));
        Self {
            name: name.to_owned(),
            kind: schema_text::type_name(schema),
            description: schema_text::description(schema).to_owned(),
            values: schema_text::values(schema).join(", "),
            default: schema_text::default(schema).unwrap_or_default(),
            example: schema_text::example(schema).unwrap_or_default(),
            fields: fields.collect(),
            key,
            ..Self::default()
        }
    }
}

/// Collects the properties of an object, of the items of a list, or of the alternatives of a schema.
fn nested_properties<'a>(schema: &'a Value, found: &mut Vec<(&'a String, &'a Value)>) {
    for (name, property) in properties(schema) {
        if found.iter().all(|(known, _)| *known != name) {
            found.push((name, property));
        }
    }
    let inner = ["items", "additionalProperties"].map(|key| schema.get(key));
    let inner = inner.into_iter().flatten();
    for nested in inner.chain(schema_text::alternatives(schema)) {
        nested_properties(nested, found);
    }
}

/// Returns the root fields: the stacks, the add-ons, and the top-level keys of `chain.yaml`.
pub(super) fn roots(catalog: &Catalog) -> Vec<Field> {
    let stacks = catalog
        .stacks()
        .map(|plugin| stack(&plugin.descriptor, catalog));
    let file = Field::from_schema("", "", &host_schema());
    let plugins = catalog.all().map(|plugin| &plugin.descriptor);
    let addons = plugins.filter(|plugin| catalog.is_addon(plugin)).map(addon);
    stacks.chain(addons).chain(file.fields).collect()
}

fn addon(plugin: &Descriptor) -> Field {
    let instance = Addon::default().name_with(&plugin.name);
    let options = properties(&plugin.options).map(|(name, schema)| {
        let value = if is_secret(schema) {
            "File=PATH"
        } else {
            "=VALUE"
        };
        Field {
            flag: format!("--addon-option {instance}.{name}{value}"),
            ..Field::from_schema("spec.addons[].options", name, schema)
        }
    });
    Field {
        name: plugin.name.clone(),
        kind: "add-on".to_owned(),
        description: plugin.summary.clone(),
        flag: format!("--addon {}", plugin.name),
        key: "spec.addons[].plugin".to_owned(),
        fields: options.collect(),
        ..Field::default()
    }
}

fn stack(stack: &Descriptor, catalog: &Catalog) -> Field {
    let releases: Vec<&str> = stack.releases.keys().map(String::as_str).collect();
    let mut fields = vec![Field {
        name: "release".to_owned(),
        kind: "string".to_owned(),
        description: format!("release of the stack: {}", releases.join(", ")),
        flag: "--release".to_owned(),
        key: "spec.release".to_owned(),
        default: stack.default_release.clone(),
        ..Field::default()
    }];
    // Put the default release first, so that each role shows the default plugin of that release.
    let default = stack.releases.get(&stack.default_release);
    let releases = default.into_iter().chain(stack.releases.values());
    let mut seen = BTreeSet::new();
    let roles = releases.flat_map(|release| &release.roles);
    let roles = roles.filter(|role| seen.insert(&role.name));
    fields.extend(roles.map(|declared| role(declared, stack, catalog)));
    let kinds = stack.kinds.iter().filter(|kind| !kind.key.is_empty());
    fields.extend(kinds.map(|kind| Field {
        name: kind.key.clone(),
        kind: "count or list".to_owned(),
        description: kind.summary.clone(),
        flag: flag(&kind.flag),
        key: format!("spec.{}", kind.key),
        ..Field::default()
    }));
    fields.extend(properties(&stack.options).map(|(name, schema)| Field {
        flag: flag(&kebab(name)),
        ..Field::from_schema("spec.options", name, schema)
    }));
    Field {
        name: stack.stack.clone(),
        kind: "stack".to_owned(),
        description: stack.summary.clone(),
        flag: format!("--stack {}", stack.stack),
        key: "spec.stack".to_owned(),
        fields,
        ..Field::default()
    }
}

fn role(role: &Role, stack: &Descriptor, catalog: &Catalog) -> Field {
    let key = format!("spec.services.{}", role.name);
    let mut choices = Vec::new();
    let mut options: Vec<(&Value, Field)> = Vec::new();
    for plugin in catalog.of_role(&stack.stack, &role.name) {
        let plugin = &plugin.descriptor;
        choices.push((plugin.name.clone(), plugin.summary.clone()));
        for (name, schema) in properties(&plugin.options) {
            let mut known = options.iter_mut();
            if let Some((_, equal)) =
                known.find(|(known_schema, field)| field.name == *name && *known_schema == schema)
            {
                equal.plugins.push(plugin.name.clone());
                continue;
            }
            let suffix = if is_secret(schema) { "-file" } else { "" };
            let field = Field {
                flag: flag(&format!("{}-{}{suffix}", kebab(&role.name), kebab(name))),
                plugins: vec![plugin.name.clone()],
                ..Field::from_schema(&format!("{key}.options"), name, schema)
            };
            options.push((schema, field));
        }
    }
    let mut fields: Vec<Field> = options.into_iter().map(|(_, field)| field).collect();
    fields.sort_by(|left, right| left.name.cmp(&right.name));
    let names: Vec<&str> = choices.iter().map(|(name, _)| name.as_str()).collect();
    Field {
        name: role.name.clone(),
        kind: "plugin".to_owned(),
        description: format!("selects the {} plugin: {}", role.name, names.join(", ")),
        flag: flag(&kebab(&role.name)),
        key: format!("{key}.plugin"),
        default: role.default.clone(),
        choices,
        fields,
        ..Field::default()
    }
}

/// Returns the spelling of a plugin's flag that every command accepts.
fn flag(name: &str) -> String {
    match name {
        "" => String::new(),
        _ if TAKEN_LATER.contains(&name) => format!("--{}", longer(name)),
        _ => format!("--{name}"),
    }
}
