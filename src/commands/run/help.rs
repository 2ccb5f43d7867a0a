//! `kubectl chain run OPERATION --help`. The text comes from plugin descriptors, so it needs no cluster.

use std::fmt::Write as _;

use chain_plugin_sdk::descriptor::{Descriptor, Operation};
use clap::ArgMatches;
use serde_json::Value;

use crate::cli::arguments::positional;
use crate::ui::schema_text;
use crate::ui::{definitions, sanitize};
use chain_diagnostic::suggestion::quote;
use chain_operate::operate::about;
use chain_render::options::properties;
use chain_runtime::Catalog;
use chain_runtime::flags::kebab;

/// Renders the help for the operation in the arguments of `run`. If plugins define the operation differently, shows each definition once.
/// Returns `None` if no plugin has the operation.
pub(crate) fn render(typed: &ArgMatches, catalog: &Catalog, stack: Option<&str>) -> Option<String> {
    let values = |id: &str| typed.get_many::<String>(id).into_iter().flatten().cloned();
    let words: Vec<String> = values("operation").chain(values("args")).collect();
    let plugins = catalog.built_in_first().map(|plugin| &plugin.descriptor);
    let all: Vec<(&Descriptor, &Operation)> = plugins
        .filter(|plugin| stack.is_none_or(|stack| catalog.is_of_stack(plugin, stack)))
        .flat_map(|plugin| {
            plugin
                .operations
                .iter()
                .map(move |operation| (plugin, operation))
        })
        .collect();
    // The name has one or two words, and may follow the name of a chain.
    let spellings = [0..1, 0..2, 1..2, 1..3].map(|range| words.get(range));
    let name = spellings.into_iter().flatten().find_map(|words| {
        let mut operations = all.iter().map(|(_, operation)| *operation);
        let found = operations.find(|operation| {
            operation.name == words.join("-") || operation.alias == words.join(" ")
        });
        found.map(|operation| &operation.name)
    })?;
    let mut variants: Vec<(String, Vec<&str>)> = Vec::new();
    for (plugin, operation) in all.iter().filter(|(_, operation)| operation.name == *name) {
        let text = describe(operation, &plugin.stack);
        match variants.iter_mut().find(|(known, _)| *known == text) {
            Some((_, names)) => names.push(&plugin.name),
            None => variants.push((text, vec![&plugin.name])),
        }
    }
    let texts = variants.iter().map(|(text, plugins)| {
        let plugins = definitions::wrap("Plugins: ", &plugins.join(", "));
        format!("{text}\n{plugins}")
    });
    Some(format!(
        "{}\nRun `kubectl chain run --help` for the flags of all operations.\n",
        texts.collect::<Vec<_>>().join("\n---\n")
    ))
}

fn describe(operation: &Operation, stack: &str) -> String {
    let schema = &operation.args;
    let required = schema.get("required").and_then(Value::as_array);
    let is_required = |name: &str| required.is_some_and(|all| all.iter().any(|key| key == name));
    let mut command = format!("kubectl chain run {}", operation.name);
    if about(operation) != "chain" {
        let _ = write!(command, " {}", placeholder(about(operation)));
    }
    let (mut usage, mut example) = (command.clone(), command);
    let mut rows = Vec::new();
    for (name, property) in properties(schema) {
        let is_positional = positional(schema) == Some(name.as_str());
        if is_required(name) || is_positional {
            let _ = write!(example, " {name}={}", example_value(name, property));
        }
        let mut notes = Vec::new();
        if is_required(name) {
            notes.push("required".to_owned());
            let _ = write!(usage, " {name}={}", placeholder(name));
        }
        if is_positional {
            notes.push(format!("`{name}=` may be omitted"));
        }
        rows.push(argument(name, property, notes));
    }
    if properties(schema).any(|(name, _)| !is_required(name)) {
        usage.push_str(" [NAME=VALUE]...");
    }
    if operation.offline {
        let _ = write!(example, " --stack {stack}");
    }
    let mut text = format!(
        "{}\nExamples:\n  {}\n\n{}",
        definitions::wrap("", &operation.summary),
        sanitize::one_line(&example),
        definitions::wrap("Usage: ", &format!("{usage} [OPTIONS]")),
    );
    if !rows.is_empty() {
        let _ = write!(text, "\nArguments:\n{}", definitions::list(&rows));
    }
    text
}

/// Returns the two columns of an argument's help entry: its syntax and its description.
fn argument(name: &str, schema: &Value, mut notes: Vec<String>) -> (String, String) {
    let values = schema_text::values(schema);
    if !values.is_empty() {
        notes.push(format!("one of: {}", values.join(", ")));
    }
    notes.extend(schema_text::default(schema).map(|value| format!("default: {value}")));
    let mut text = schema_text::description(schema).to_owned();
    if !notes.is_empty() {
        let _ = write!(text, " ({})", notes.join("; "));
    }
    (format!("{name}=<{}>", schema_text::type_name(schema)), text)
}

fn example_value(name: &str, schema: &Value) -> String {
    let value = schema_text::example(schema)
        .or_else(|| schema_text::default(schema))
        .or_else(|| schema_text::values(schema).into_iter().next());
    value.map_or_else(|| placeholder(name), |value| quote(&value))
}

fn placeholder(name: &str) -> String {
    kebab(name).replace('-', "_").to_uppercase()
}
