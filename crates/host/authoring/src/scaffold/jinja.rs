//! Generates the folder of a template plugin.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port};
use chain_render::manifest::yaml;
use chain_runtime::Catalog;
use chain_runtime::addon::ANY_STACK;
use serde_json::{Map, Value, json};

use super::name;
use super::project::{Files, Project};
use super::template::{Values, fill};
use crate::role_example::MADE;
use crate::role_output::kind_of;
use crate::{Error, Result};

pub(super) const IGNORED: &str = "*.wasm\ncosign.key\n";
pub(super) const README: &str = include_str!("templates/jinja/README.md.template");

/// Generates the files of a template plugin for a role. Fails if the role must provide files or public items, such as certificates, to
/// other plugins. The generated templates cannot compute these.
pub fn files(project: &Project) -> Result<Files> {
    let descriptor = &project.descriptor;
    let has_public_items = descriptor
        .kept
        .iter()
        .any(|item| !item.secret && item.name != MADE);
    if has_public_items || project.has_files() {
        return Err(Error::RoleNeedsCode(descriptor.role.clone()));
    }
    let mut values = project.values();
    let mut on = descriptor.on.clone();
    on.remove(&Phase::Provision);
    let lines = |line: fn(&Port) -> String| {
        let lines: Vec<String> = descriptor.ports.iter().map(line).collect();
        lines.join("\n")
    };
    let keys = descriptor
        .kept
        .iter()
        .filter(|item| item.secret)
        .map(|item| {
            let key = json!({"type": "password", "kinds": item.kinds, "share": item.share});
            (item.name.clone(), key)
        });
    values.extend([
        ("on", flow(&json!(on))),
        ("ports", lines(|port| format!("- {}", flow(&json!(port))))),
        ("volumes", flow(&json!(descriptor.volumes))),
        (
            "mounts",
            project.mounts(|volume, path| format!("- {{path: {path}, volume: {volume}}}")),
        ),
        ("container_ports", lines(container_port)),
        (
            "image_variable",
            expression("images", &descriptor.container),
        ),
        (
            "keys",
            section("keys", "Secrets that other plugins use.", keys.collect())?,
        ),
        (
            "facts",
            section(
                "facts",
                "Example values for other plugins. Strings are templates.",
                facts(project),
            )?,
        ),
    ]);
    let mut files = frame(project);
    let templates = [
        (
            "plugin.yaml",
            include_str!("templates/jinja/role/plugin.yaml.template"),
        ),
        (
            "templates/pod.yaml",
            include_str!("templates/jinja/role/pod.yaml.template"),
        ),
        (
            "files/config.toml",
            include_str!("templates/jinja/role/config.toml.template"),
        ),
    ];
    files.extend(templates.map(|(path, template)| (path, fill(template, &values))));
    Ok(files)
}

/// Returns the supporting files of a template project, such as the README and `.gitignore`. Excludes `plugin.yaml` and the templates.
pub fn frame(project: &Project) -> Files {
    let mut values = project.values();
    let create_flags = fill("--stack {{stack}}{{release_flag}} --{{flag}} .", &values);
    values.insert("create_flags", create_flags);
    let mut files = project.common_files();
    files.insert("README.md", fill(README, &values));
    files.insert(".gitignore", IGNORED.to_owned());
    files
}

/// Returns a copy of the sample plugin's source files. Returns `None` if the sample plugin has a different stack or role than the project.
pub(crate) fn sample_files(project: &Project) -> Option<Files> {
    let Descriptor {
        name, stack, role, ..
    } = &project.descriptor;
    let manifest = include_str!("../../../../../sample-plugins/client_custom/plugin.yaml");
    let pod = include_str!("../../../../../sample-plugins/client_custom/templates/pod.yaml");
    let script = include_str!("../../../../../sample-plugins/client_custom/files/start.sh");
    let (_, fields) = manifest.split_once("\nsummary:")?;
    fields
        .contains(&format!("\nstack: {stack}\nrole: {role}\n"))
        .then(|| {
            Files::from([
                (
                    "plugin.yaml",
                    format!("name: {name}\nversion: 0.1.0\nsummary:{fields}"),
                ),
                ("templates/pod.yaml", pod.to_owned()),
                ("files/start.sh", script.to_owned()),
            ])
        })
}

/// Generates an add-on for `stack`, or for any stack. Fails if the name is invalid or taken.
pub fn generate_addon(name: &str, stack: Option<&Descriptor>, catalog: &Catalog) -> Result<Files> {
    name::check(name, catalog)?;
    let instance = name.replace('_', "-");
    let sample = stack.or_else(|| catalog.stacks().next().map(|plugin| &plugin.descriptor));
    let stack_flag = stack.map(|descriptor| format!("--stack {} ", descriptor.stack));
    let values = Values::from([
        ("name", name.to_owned()),
        (
            "stack",
            stack
                .map_or(ANY_STACK, |descriptor| &descriptor.stack)
                .to_owned(),
        ),
        (
            "sample_stack",
            sample
                .map(|descriptor| descriptor.stack.clone())
                .unwrap_or_default(),
        ),
        (
            "create_flags",
            format!("{}--addon .", stack_flag.unwrap_or_default()),
        ),
        ("variable", name.to_uppercase()),
        ("url_variable", expression("urls", &instance)),
        ("instance", instance),
    ]);
    let templates = [
        (".gitignore", IGNORED),
        ("README.md", README),
        (
            "plugin.yaml",
            include_str!("templates/jinja/addon/plugin.yaml.template"),
        ),
        (
            "templates/pod.yaml",
            include_str!("templates/jinja/addon/pod.yaml.template"),
        ),
        (
            "files/nginx.conf",
            include_str!("templates/jinja/addon/nginx.conf.template"),
        ),
        (
            "files/index.txt",
            include_str!("templates/jinja/addon/index.txt.template"),
        ),
        (
            "secrets/htpasswd",
            include_str!("templates/jinja/addon/htpasswd.template"),
        ),
        (
            "tests/golden/usual/chain.yaml",
            include_str!("templates/jinja/addon/chain.yaml.template"),
        ),
    ];
    Ok(templates
        .map(|(path, template)| (path, fill(template, &values)))
        .into())
}

/// Builds the `facts` section of `plugin.yaml`, with example values for each subject kind. If a fact differs between subjects, such as a
/// node ID, its value is a Jinja expression that selects the value by subject ID.
fn facts(project: &Project) -> Map<String, Value> {
    let example = &project.example;
    let mut by_fact: BTreeMap<(&str, &str), BTreeMap<&str, &Value>> = BTreeMap::new();
    for (id, subject) in &example.subjects {
        for (name, value) in &subject.facts {
            by_fact
                .entry((kind_of(id), name))
                .or_default()
                .insert(id, value);
        }
    }
    let mut facts: Map<String, Value> = example.facts.values().flat_map(BTreeMap::clone).collect();
    for ((kind, name), values) in by_fact {
        let common = values
            .values()
            .next()
            .filter(|first| values.values().all(|value| value == *first));
        let lookup = || {
            let (ids, values) = (json!(values.keys().collect::<Vec<_>>()), json!(values));
            format!(
                "{{{{ {values:#}[subject.id] if subject.id in {ids}\nelse fail(\"the example values cover only a small chain; derive {name} from a key\") }}}}"
            )
        };
        let value = common.map_or_else(|| json!(lookup()), |value| json!(value));
        chain_model::object::set(facts.entry(kind).or_insert(Value::Null), &[], name, value);
    }
    facts
}

/// Formats one top-level section of `plugin.yaml`, with a YAML comment above it. Returns "" if `entries` is empty.
fn section(key: &str, comment: &str, entries: Map<String, Value>) -> Result<String> {
    if entries.is_empty() {
        return Ok(String::new());
    }
    Ok(format!(
        "# {comment}\n{}",
        yaml::value(&json!({key: entries}))?
    ))
}

/// Returns the Jinja expression that reads `key` from the variable `map`, such as `{{ images.node }}`.
fn expression(map: &str, key: &str) -> String {
    if key.contains('-') {
        format!("{{{{ {map}['{key}'] }}}}")
    } else {
        format!("{{{{ {map}.{key} }}}}")
    }
}

fn container_port(port: &Port) -> String {
    let protocol = match port.protocol.as_str() {
        "" => String::new(),
        protocol => format!(", protocol: {protocol}"),
    };
    format!(
        "- {{name: {}, containerPort: {}{protocol}}}",
        port.name, port.number
    )
}

/// Formats a value in YAML flow style, such as `{kinds: [node]}`. Does not quote strings, so they must be simple names.
fn flow(value: &Value) -> String {
    match value {
        Value::String(name) => name.clone(),
        Value::Array(items) => format!(
            "[{}]",
            items.iter().map(flow).collect::<Vec<_>>().join(", ")
        ),
        Value::Object(entries) => {
            let entries = entries
                .iter()
                .map(|(key, value)| format!("{key}: {}", flow(value)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}
