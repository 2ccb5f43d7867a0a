//! `kubectl chain explain`: describes the options of stacks and the keys of `chain.yaml`.

mod field;

use std::fmt::Write as _;

use anyhow::bail;
use clap::Args;

use self::field::Field;
use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::cli::spec_flags::stack_name;
use crate::ui::schema_text::first_sentence;
use crate::ui::{definitions, program};
use chain_diagnostic::{Diagnostic, diagnostic, suggest, text};
use chain_runtime::flags::kebab;
use chain_runtime::{Catalog, nearest};

/// Describe a stack, an option or a key of chain.yaml
///
/// Prints the type, default, flag and chain.yaml key of a field, and lists its
/// nested fields. The command does not need a cluster.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the roles and options of a stack
  kubectl chain explain evm

  # List the plugins and options of a role
  kubectl chain explain evm.client

  # Describe one option
  kubectl chain explain evm.consensus.blockPeriod

  # Describe a key that all stacks have
  kubectl chain explain spec.storage")]
pub struct Explain {
    /// A stack, an add-on or `spec`, then field names separated by dots (default: list the stacks)
    #[arg(value_name = "FIELD")]
    pub field: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Explain {
    /// Prints the description. Fails if the field does not exist.
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let catalog = &context.engine.catalog;
        let text = match &self.field {
            Some(path) => {
                let roots = field::roots(catalog);
                let root = path.split('.').next().unwrap_or_default();
                let path = path.replacen(root, &stack_name(root, catalog), 1);
                let fields = find(&roots, &path)?;
                let texts: Vec<String> = fields.into_iter().map(describe).collect();
                texts.join("\n---\n")
            }
            None => format!(
                "Stacks:\n{}\nRun `kubectl chain explain STACK` for the options of a stack.\n\
                 Run `kubectl chain explain spec` for the keys that all stacks have.\n",
                stack_list(catalog)
            ),
        };
        context.printer.data(program::renamed(&text).as_bytes())?;
        Ok(true)
    }
}

/// Lists the stacks with their summaries.
pub(crate) fn stack_list(catalog: &Catalog) -> String {
    let rows = catalog.stacks().enumerate().map(|(index, plugin)| {
        let stack = &plugin.descriptor;
        let note = if index == 0 { " (default)" } else { "" };
        (stack.stack.clone(), format!("{}{note}", stack.summary))
    });
    definitions::list(&rows.collect::<Vec<_>>())
}

/// Returns the paths that complete the last name in `typed`, each with a summary.
pub(crate) fn completions(typed: &str, catalog: &Catalog) -> Vec<(String, String)> {
    let roots = field::roots(catalog);
    let entry = |prefix: &str, field: &Field| {
        let summary = first_sentence(&field.description).to_owned();
        (format!("{prefix}{}", field.name), summary)
    };
    let Some((parent, _)) = typed.rsplit_once('.') else {
        return roots.iter().map(|field| entry("", field)).collect();
    };
    let parents = find(&roots, parent).unwrap_or_default();
    let nested = parents.into_iter().flat_map(|field| &field.fields);
    let prefix = format!("{parent}.");
    nested.map(|field| entry(&prefix, field)).collect()
}

/// Returns the fields at a dotted path. A path can match several fields, because different plugins for one role may define the same option
/// differently.
fn find<'a>(roots: &'a [Field], path: &str) -> anyhow::Result<Vec<&'a Field>> {
    let mut candidates: Vec<&Field> = roots.iter().collect();
    let mut found = Vec::new();
    let mut walked: Vec<&str> = Vec::new();
    for name in path.split('.') {
        let all = candidates.iter().copied();
        found = all
            .filter(|field| kebab(&field.name) == kebab(name))
            .collect();
        if found.is_empty() {
            let nested = candidates.iter().flat_map(|field| &field.fields);
            let all = candidates.iter().copied().chain(nested);
            found = all.filter(|field| field.has_flag(name)).collect();
        }
        if found.is_empty() {
            bail!(unknown_field(name, &walked.join("."), &candidates));
        }
        candidates = found
            .iter()
            .copied()
            .flat_map(|field| &field.fields)
            .collect();
        walked.push(name);
    }
    Ok(found)
}

fn unknown_field(name: &str, parent: &str, known: &[&Field]) -> Diagnostic {
    let similar = nearest(name, known.iter().map(|field| field.name.as_str()));
    let similar = similar.map_or_else(String::new, |similar| {
        format!("; did you mean `{similar}`?")
    });
    if parent.is_empty() {
        let list = suggest!("explain");
        let plugins = suggest!("plugin", "list");
        diagnostic!("unknown stack or add-on `{name}`{similar}")
            .hint(text!("to list the stacks, run: {list}"))
            .hint(text!("to list the installed plugins, run: {plugins}"))
    } else {
        let list = suggest!("explain", parent);
        diagnostic!("`{parent}` has no field `{name}`{similar}")
            .hint(text!("to list its fields, run: {list}"))
    }
}

fn describe(field: &Field) -> String {
    let mut text = definitions::wrap("FIELD:    ", &format!("{} <{}>", field.name, field.kind));
    let plugins = field.plugins.join(", ");
    for (label, value) in [
        ("FLAG:", &field.flag),
        ("KEY:", &field.key),
        ("PLUGINS:", &plugins),
        ("VALUES:", &field.values),
        ("DEFAULT:", &field.default),
        ("EXAMPLE:", &field.example),
    ] {
        if !value.is_empty() {
            text.push_str(&definitions::wrap(&format!("{label:10}"), value));
        }
    }
    if !field.description.is_empty() {
        let description = definitions::wrap("  ", &field.description);
        let _ = write!(text, "\nDESCRIPTION:\n{description}");
    }
    if !field.choices.is_empty() {
        let _ = write!(text, "\nPLUGINS:\n{}", definitions::list(&field.choices));
    }
    if !field.fields.is_empty() {
        text.push_str("\nFIELDS:\n");
    }
    for nested in &field.fields {
        let mut title = format!("{} <{}>", nested.name, nested.kind);
        if !nested.plugins.is_empty() {
            let _ = write!(title, " [{}]", nested.plugins.join(", "));
        }
        text.push_str(&definitions::wrap("  ", &title));
        if !nested.description.is_empty() {
            let summary = first_sentence(&nested.description);
            text.push_str(&definitions::wrap("    ", summary));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use chain_runtime::Plugin;

    use super::*;

    #[test]
    fn an_option_of_an_addon_has_its_flag_and_key() {
        let descriptor = r#"{"name": "cache", "stack": "brook", "role": "addon", "options": {"properties": {"maxSize": {}}}}"#;
        let mut catalog = Catalog::default();
        catalog.add(Plugin::built_in(descriptor, "sha256:0", &[]).unwrap());
        let roots = field::roots(&catalog);
        let option = find(&roots, "cache.max-size").unwrap()[0];
        assert_eq!(option.flag, "--addon-option cache.maxSize=VALUE");
        assert_eq!(option.key, "spec.addons[].options.maxSize");
    }
}
