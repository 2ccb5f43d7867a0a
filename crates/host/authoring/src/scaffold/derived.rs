//! Generates the source code of a plugin that extends a built-in plugin (its base).

use chain_model::object::{list, text};
use chain_plugin_sdk::descriptor::Phase;
use chain_runtime::{Catalog, Runtime, SharedPlugin};
use serde_json::{Value, json};

use super::Language;
use super::project::{Files, Project, on_one_line};
use super::template::{Values, fill};
use crate::role_example::RoleOfStack;
use crate::role_output::{RoleOutput, kind_of};
use crate::sample_chain::SEED;

/// The maximum length of the base plugin's container command for use as an example in the generated code. A longer command is replaced with
/// a placeholder.
const MAX_COMMAND: usize = 120;

/// Returns the source files for a new plugin that extends a built-in plugin. Returns `None` if the role has no built-in plugin to extend.
/// Also returns `None` if the role is simple enough that a plugin only has to define a container.
pub fn sources(
    project: &Project,
    role: RoleOfStack<'_>,
    language: Language<'_>,
    catalog: &Catalog,
    runtime: &Runtime,
) -> Option<Files> {
    let mut bases = role.plugins(catalog);
    bases.retain(|plugin| plugin.is_built_in());
    let base = bases.first()?;
    if role.role.facts.is_empty() && base.descriptor.takes.is_empty() {
        return None;
    }
    let names: Vec<&str> = bases.iter().map(|plugin| plugin.name()).collect();
    let mut values = project.values();
    values.extend([
        ("base", base.name().to_owned()),
        ("bases", names.join(", ")),
    ]);
    if let Some(container) = container_values(base, role, catalog, runtime) {
        values.extend(container);
    } else {
        let kinds = base.descriptor.on.get(&Phase::Provision)?;
        let kind = kinds
            .iter()
            .find(|kind| *kind != "chain")
            .or(kinds.first())?;
        values.extend([
            ("facts_kind", kind.clone()),
            ("subject", format!("{kind}/{kind}0")),
        ]);
    }
    let mut templates = vec![match language {
        Language::Rust { .. } => (
            "src/lib.rs",
            include_str!("templates/derived/lib.rs.template"),
        ),
        Language::JavaScript => (
            "src/plugin.js",
            include_str!("templates/derived/plugin.js.template"),
        ),
        Language::Template => (
            "plugin.yaml",
            include_str!("templates/derived/plugin.yaml.template"),
        ),
    }];
    if matches!(language, Language::Template) && values.contains_key("pod_kind") {
        templates.push((
            "templates/pod.yaml",
            include_str!("templates/derived/pod.yaml.template"),
        ));
    }
    Some(
        templates
            .into_iter()
            .map(|(path, template)| (path, fill(template, &values)))
            .collect(),
    )
}

/// Returns the template values that describe the base plugin's main container, such as its name and command. Returns `None` if the base
/// plugin renders no such container in a sample chain.
fn container_values(
    base: &SharedPlugin,
    role: RoleOfStack<'_>,
    catalog: &Catalog,
    runtime: &Runtime,
) -> Option<Values> {
    let name = &base.descriptor.container;
    base.descriptor
        .images
        .iter()
        .find(|image| image.name == *name)?;
    let sample = role.sample(base, catalog, SEED, runtime).ok()?;
    let containers = RoleOutput::new(&sample.outcome, &role.role.name).containers();
    let (subject, container) = containers
        .iter()
        .find(|(_, container)| text(container, &["name"]) == name)?;
    let command = list(container, &["command"]);
    let program: Vec<&Value> = command.iter().skip_while(|word| *word != "--").collect();
    let (hint, example) = if program.is_empty() {
        (
            "Set `command` and `args` if your program starts differently.",
            json!(command),
        )
    } else {
        (
            "Set your program after \"--\". The launcher of the base starts it.",
            json!(program),
        )
    };
    let example =
        Some(on_one_line(&example)).filter(|line| !command.is_empty() && line.len() <= MAX_COMMAND);
    Some(Values::from([
        ("container", name.clone()),
        ("subject", (*subject).to_owned()),
        ("pod_kind", kind_of(subject).to_owned()),
        ("command_hint", hint.to_owned()),
        (
            "command",
            example.unwrap_or_else(|| r#"["PROGRAM"]"#.to_owned()),
        ),
    ]))
}
