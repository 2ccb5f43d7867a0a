//! Generates the key tables of `docs/reference/chain-yaml.md` from the schemas of the host and the built-in plugins.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::LazyLock;

use chain_model::spec::schema::host_schema;
use chain_runtime::keywords::is_secret;

use super::*;

/// Example values for the fields of `chain.yaml`. They take precedence over the examples in the schemas.
static EXAMPLES: LazyLock<Value> =
    LazyLock::new(|| serde_yaml::from_str(include_str!("chain_page_examples.yaml")).unwrap());

/// The fields of a `nodes` entry that also exist directly under `spec`. The page lists their subfields only once, under `spec`.
const SHARED_KEYS: [&str; 3] = ["placement", "services", "storage"];

/// Describes the type or the allowed values of a schema.
fn kind(schema: &Value) -> String {
    let words = |all: &[Value], word: &dyn Fn(&Value) -> String| {
        let mut seen = BTreeSet::new();
        let mut all: Vec<String> = all.iter().map(word).collect();
        all.retain(|text| seen.insert(text.clone()));
        all.join(" or ")
    };
    if let Some(one) = schema.get("const") {
        return format!("`{}`", flow(one));
    }
    if let Some(all) = schema["enum"].as_array() {
        return words(all, &|value| format!("`{}`", flow(value)));
    }
    if let Some(all) = schema["anyOf"].as_array().or(schema["oneOf"].as_array()) {
        return words(all, &kind);
    }
    if let Some(all) = schema["type"].as_array() {
        return words(all, &|name| kind(&json!({ "type": name })));
    }
    let word = match schema["type"].as_str() {
        Some("string") => "string",
        Some("integer" | "number") => "number",
        Some("boolean") => "boolean",
        Some("array") => "list",
        Some("object") => "map",
        _ => "any",
    };
    word.to_owned()
}

/// Formats a value as YAML on one line.
fn flow(value: &Value) -> String {
    let is_plain = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '.')
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "-_./:".contains(c))
            && text.parse::<f64>().is_err()
            && !["true", "false", "null"].contains(&text)
    };
    match value {
        Value::String(text) if is_plain(text) => text.clone(),
        Value::Array(list) => {
            let all: Vec<String> = list.iter().map(flow).collect();
            format!("[{}]", all.join(", "))
        }
        Value::Object(map) => {
            let entry = |(name, value): (&String, &Value)| format!("{name}: {}", flow(value));
            let all: Vec<String> = map.iter().map(entry).collect();
            format!("{{{}}}", all.join(", "))
        }
        other => other.to_string(),
    }
}

/// Formats a table cell as code, unless it is empty.
fn code(text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!("`{}`", text.replace('|', "\\|"))
    }
}

/// Formats a description as a table cell. Outside code spans, Markdown would hide a placeholder such as `<host>` as an HTML tag.
fn description(text: &str) -> String {
    let spans = text.split('`').enumerate().map(|(index, span)| {
        if index % 2 == 0 {
            span.replace('<', "\\<")
        } else {
            span.to_owned()
        }
    });
    let escaped = spans.collect::<Vec<_>>().join("`");
    escaped.replace('|', "\\|").replace('\n', " ")
}

/// Adds a table row for each field of the schema. The `at` argument is the path of the parent field.
fn keys(schema: &Value, at: &str, rows: &mut Vec<String>) {
    for (name, below) in schema["properties"].as_object().into_iter().flatten() {
        let key = if at.is_empty() {
            name.clone()
        } else {
            format!("{at}.{name}")
        };
        if at.is_empty() && below["type"] == "object" {
            keys(below, &key, rows);
            continue;
        }
        // Skip a field that has no description, because the description of its parent field covers it.
        let Some(text) = below["description"].as_str() else {
            continue;
        };
        let default = below.get("default").map(flow).unwrap_or_default();
        rows.push(format!(
            "| `{key}` | {} | {} | {} | {} |",
            kind(below),
            code(&default),
            code(&example(&key, below)),
            description(text)
        ));
        let is_known = at == "spec.nodes[]" && SHARED_KEYS.contains(&name.as_str());
        if name != "byKind" && !is_known {
            keys(below, &key, rows);
        }
    }
    if schema["additionalProperties"].is_object() {
        let name = if at == "spec.services" {
            "ROLE"
        } else {
            "NAME"
        };
        keys(
            &schema["additionalProperties"],
            &format!("{at}.{name}"),
            rows,
        );
    }
    if schema["items"].is_object() {
        keys(&schema["items"], &format!("{at}[]"), rows);
    }
    let before = rows.len();
    for one in schema["anyOf"].as_array().into_iter().flatten() {
        // Use only the first alternative that adds rows. For example, a list of services has the same fields as a single service.
        if rows.len() == before {
            keys(one, at, rows);
        }
    }
}

/// Returns an example value that the field's schema accepts. Returns an empty string if the only candidates are a placeholder or the
/// default value.
fn example(key: &str, schema: &Value) -> String {
    let Some(value) = EXAMPLES.get(key).or_else(|| schema.pointer("/examples/0")) else {
        return String::new();
    };
    assert!(
        jsonschema::is_valid(schema, value),
        "the example of {key} is invalid: {value}"
    );
    let text = flow(value);
    let has_placeholder = ["NAME", "ROLE", "…"]
        .iter()
        .any(|placeholder| text.contains(placeholder));
    if has_placeholder || schema.get("default") == Some(value) {
        return String::new();
    }
    text
}

/// Adds a row for each option of a plugin. Plugins with an identical option share the row.
fn options(at: &str, plugin: &SharedPlugin, rows: &mut BTreeMap<[String; 2], Vec<String>>) {
    let all = plugin.descriptor.options["properties"].as_object();
    for (name, schema) in all.into_iter().flatten() {
        let default = schema.get("default").map(flow).unwrap_or_default();
        let mut text = schema["description"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        if is_secret(schema) {
            write!(
                text,
                "; secret, also accepted as `{name}File` or `{name}Env`"
            )
            .unwrap();
        }
        if schema["x-chain-fixed"] == true {
            text.push_str("; immutable");
        }
        let key = format!("{at}.{name}");
        let row = format!(
            "| `{key}` | {} | {} | {} | {} |",
            kind(schema),
            code(&default),
            code(&example(&key, schema)),
            description(&text)
        );
        let plugins = rows.entry([key, row]).or_default();
        plugins.push(plugin.name().to_owned());
    }
}

#[test]
fn the_page_has_every_key_of_the_host() {
    let mut rows = Vec::new();
    keys(&host_schema(), "", &mut rows);
    assert!(rows.len() > 50, "{}", rows.len());
    let head =
        "| Key | Type | Default | Example | Description |\n| --- | --- | --- | --- | --- |\n";
    let table = format!("{head}{}\n", rows.join("\n"));
    generated::compare("reference/chain-yaml.md", "keys", &table);
}

#[test]
fn the_page_has_every_option_of_the_built_in_plugins() {
    let catalog = Catalog::built_in().unwrap();
    let mut text = String::new();
    for stack in catalog.stacks() {
        let name = &stack.descriptor.stack;
        let mut rows = BTreeMap::new();
        options("spec.options", stack, &mut rows);
        let services = catalog
            .all()
            .filter(|plugin| plugin.descriptor.stack == *name);
        for plugin in services.filter(|plugin| !plugin.descriptor.role.is_empty()) {
            let at = format!("spec.services.{}.options", plugin.descriptor.role);
            options(&at, plugin, &mut rows);
        }
        writeln!(text, "### {name}\n").unwrap();
        for other in stack.descriptor.extends.keys() {
            writeln!(
                text,
                "This stack also uses the plugins of the `{other}` stack.\n"
            )
            .unwrap();
        }
        let kinds = stack.descriptor.kinds.iter();
        for kind in kinds.filter(|kind| !kind.key.is_empty() && !kind.summary.is_empty()) {
            writeln!(text, "- `spec.{}`: {}", kind.key, kind.summary).unwrap();
        }
        if !text.ends_with("\n\n") {
            text.push('\n');
        }
        text.push_str("| Key | Type | Default | Example | Description | Plugins |\n");
        text.push_str("| --- | --- | --- | --- | --- | --- |\n");
        for ([_, row], plugins) in rows {
            writeln!(text, "{row} {} |", plugins.join(", ")).unwrap();
        }
        text.push('\n');
    }
    // Skip the comparison if the binary was built without plugins. CI always builds the plugins.
    if !text.is_empty() {
        generated::compare("reference/chain-yaml.md", "options", &text);
    }
}
