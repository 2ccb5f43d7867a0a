//! Formats a stack's facts for `kubectl chain plugin info`. Facts are the values that the plugin of each role publishes to the other
//! plugins. They are listed per kind of subject, such as nodes or organizations.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use chain_authoring::requirements::of_roles;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::{Catalog, Runtime};
use serde_json::Value;

use crate::ui::sanitize;
use chain_render::options::properties;

/// The output width in columns.
const WIDTH: usize = 80;
/// The maximum width of the name column. A longer name pushes its description to the right.
const NAMES: usize = 26;

/// The values (facts) that a role publishes about one kind of subject, such as nodes. Also lists the releases in which the role publishes
/// them.
struct FactGroup<'a> {
    role: &'a str,
    kind: &'a str,
    schema: &'a Value,
    releases: Vec<&'a str>,
}

/// Formats all facts of a stack. Returns an empty string if the plugin is not a stack.
pub fn list(descriptor: &Descriptor) -> String {
    let mut text = String::new();
    for group in groups(descriptor) {
        if text.is_empty() {
            text.push_str("facts:       values that each role publishes to other plugins\n");
        }
        let subject = match group.kind {
            "chain" => "the chain".to_owned(),
            kind => format!("each {kind}"),
        };
        let releases = if group.releases.len() == descriptor.releases.len() {
            String::new()
        } else {
            format!(" ({})", group.releases.join(", "))
        };
        let heading = format!("{} for {subject}{releases}", group.role);
        // Writing to a string cannot fail.
        let _ = writeln!(text, "  {}", sanitize::one_line(&heading));
        let mut rows = Vec::new();
        add_rows(&mut rows, "", group.schema);
        let longest = rows.iter().map(|(name, _)| name.chars().count()).max();
        let width = longest.unwrap_or_default().min(NAMES);
        for (name, about) in &rows {
            add_wrapped(&mut text, name, width, about);
        }
    }
    text
}

/// Lists what the plugin of each role must provide, apart from the values that it publishes to other plugins (its facts).
pub(super) fn requirements(stack: &Descriptor, catalog: &Catalog, runtime: &Runtime) -> String {
    let mut groups: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for (name, release) in &stack.releases {
        let found = of_roles(stack, name, &release.roles, catalog, runtime);
        for (role, rows) in release
            .roles
            .iter()
            .zip(found)
            .filter(|(_, rows)| !rows.is_empty())
        {
            groups.entry((&role.name, rows)).or_default().push(name);
        }
    }
    let mut text = String::new();
    if !groups.is_empty() {
        text.push_str(
            "provides:    files, keys, mounts and ports of a typical plugin for each role\n",
        );
    }
    for ((role, rows), releases) in groups {
        let heading = format!("{role} ({})", releases.join(", "));
        let _ = writeln!(text, "  {}", sanitize::one_line(&heading));
        for (kind, about) in rows {
            add_wrapped(&mut text, kind, "mount".len(), &sanitize::one_line(&about));
        }
    }
    text
}

/// Groups the facts by role and kind, in release order. Releases with identical facts share a group.
fn groups(descriptor: &Descriptor) -> Vec<FactGroup<'_>> {
    let mut groups: Vec<FactGroup<'_>> = Vec::new();
    for (release, content) in &descriptor.releases {
        for role in &content.roles {
            for (kind, schema) in &role.facts {
                let same = groups.iter_mut().find(|group| {
                    group.role == role.name && group.kind == kind && group.schema == schema
                });
                match same {
                    Some(group) => group.releases.push(release.as_str()),
                    None => groups.push(FactGroup {
                        role: role.name.as_str(),
                        kind: kind.as_str(),
                        schema,
                        releases: vec![release.as_str()],
                    }),
                }
            }
        }
    }
    groups
}

/// Adds a row with the name and description of each property, including nested ones such as `genesis.difficulty` and `indexes[].name`.
fn add_rows(rows: &mut Vec<(String, String)>, within: &str, schema: &Value) {
    let required = schema.get("required").and_then(Value::as_array);
    for (name, property) in properties(schema) {
        let is_required = required.is_some_and(|all| all.iter().any(|key| key == name));
        let optional = if is_required { "" } else { ", optional" };
        let description = property.get("description").and_then(Value::as_str);
        let about = format!(
            "{} ({}{optional})",
            description.unwrap_or_default(),
            type_of(property)
        );
        let name = format!("{within}{name}");
        rows.push((
            sanitize::one_line(&name).into_owned(),
            sanitize::one_line(&about).into_owned(),
        ));
        add_rows(rows, &format!("{name}."), property);
        if let Some(items) = property.get("items") {
            add_rows(rows, &format!("{name}[]."), items);
        }
    }
}

/// Returns a property's type, such as `integer`, or its `enum` values.
fn type_of(property: &Value) -> String {
    let Some(values) = property.get("enum").and_then(Value::as_array) else {
        let named = property.get("type").and_then(Value::as_str);
        return named.unwrap_or("any value").to_owned();
    };
    let shown = values.iter().map(|value| match value.as_str() {
        Some(text) => text.to_owned(),
        None => value.to_string(),
    });
    shown.collect::<Vec<_>>().join(" | ")
}

/// Appends one property, with its description wrapped in a separate column. Never splits a word.
fn add_wrapped(text: &mut String, name: &str, width: usize, about: &str) {
    let _ = write!(text, "    {name:<width$} ");
    let begin = width + 6;
    let mut column = begin.max(name.chars().count() + 6);
    let mut is_first = true;
    for word in about.split_whitespace() {
        let length = word.chars().count();
        if !is_first && column + length > WIDTH {
            let _ = write!(text, "\n{:indent$}", "", indent = begin - 1);
            column = begin;
        }
        text.push(' ');
        text.push_str(word);
        column += length + 1;
        is_first = false;
    }
    text.push('\n');
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn stack(releases: Value) -> Descriptor {
        serde_json::from_value(json!({"name": "shell", "releases": releases})).unwrap()
    }

    #[test]
    fn facts_are_listed_by_role_and_kind() {
        let node = json!({"type": "object", "required": ["id"], "properties": {
            "id": {"type": "string", "description": "name by which all the other nodes of the chain and its clients know it"},
            "mode": {"enum": ["fast", "slow"], "description": "how it syncs"},
        }});
        let chain = json!({"properties": {"genesis": {
            "type": "object", "description": "its own fields",
            "properties": {"hash": {"type": "string"}},
        }}});
        let shared = json!({"name": "client", "facts": {"node": node}});
        let list = list(&stack(json!({
            "one": {"roles": [shared, {"name": "consensus", "facts": {"chain": chain}}]},
            "two": {"roles": [shared]},
        })));
        assert_eq!(
            list,
            "\
facts:       values that each role publishes to other plugins
  client for each node
    id    name by which all the other nodes of the chain and its clients know it
          (string)
    mode  how it syncs (fast | slow, optional)
  consensus for the chain (one)
    genesis       its own fields (object, optional)
    genesis.hash  (string, optional)
"
        );
    }

    #[test]
    fn a_service_has_no_list_and_nobody_leaves_the_terminal_in_disorder() {
        assert_eq!(list(&Descriptor::default()), "");
        let list = list(&stack(json!({"one": {"roles": [{"name": "a", "facts": {
            "node": {"properties": {"x\u{1b}[2J": {"description": "two\nlines"}}},
        }}]}})));
        assert!(
            list.ends_with("    x  two lines (any value, optional)\n"),
            "{list}"
        );
    }
}
