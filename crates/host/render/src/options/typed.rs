//! Converts text to the type that a schema expects: the values of flags, and quoted numbers and booleans.

use serde_json::{Number, Value};

/// The maximum number of nested `$ref`, `allOf`, `anyOf` and `oneOf` keywords to follow. The limit is needed because references may form a
/// cycle.
const MAX_DEPTH: usize = 8;

/// Converts a flag's text to the type in the option's schema: a number, a boolean or a list. A list may be JSON or comma-separated.
pub fn from_text(schema: &Value, text: &str) -> Value {
    match schema.get("type").and_then(Value::as_str) {
        Some("integer") => text
            .parse::<i64>()
            .map_or_else(|_| text.into(), Value::from),
        Some("number") => text
            .parse::<f64>()
            .map_or_else(|_| text.into(), Value::from),
        Some("boolean") => text
            .parse::<bool>()
            .map_or_else(|_| text.into(), Value::from),
        Some("array") => {
            // Try to parse the list as JSON before splitting it at commas, because JSON objects contain commas themselves.
            if text.trim_start().starts_with(['[', '{'])
                && let Ok(Value::Array(values)) = serde_json::from_str(&format!("[{text}]"))
            {
                let items = |value| match value {
                    Value::Array(items) => items,
                    single => vec![single],
                };
                return values.into_iter().flat_map(items).collect();
            }
            let items = schema.get("items").cloned().unwrap_or_default();
            split_list(text)
                .iter()
                .map(|part| from_text(&items, part))
                .collect()
        }
        Some("object") => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
        _ => text.into(),
    }
}

/// Splits a comma-separated list. If the list holds command-line arguments, does not split inside a flag's value. For example,
/// `--api=eth,net,--debug` becomes `--api=eth,net` and `--debug`.
fn split_list(text: &str) -> Vec<String> {
    let is_flag = |part: &str| part.starts_with('-') && part.parse::<f64>().is_err();
    let mut parts = text
        .split(',')
        .filter(|part| !part.is_empty())
        .map(str::trim)
        .peekable();
    let has_arguments = parts.peek().is_some_and(|first| is_flag(first));
    let mut items: Vec<String> = Vec::new();
    for part in parts {
        match items.last_mut() {
            Some(last)
                if has_arguments
                    && !is_flag(part)
                    && (!is_flag(last) || last.contains(['=', ' '])) =>
            {
                last.extend([",", part]);
            }
            _ => items.push(part.to_owned()),
        }
    }
    items
}

/// Converts strings such as `"42"` and `"true"` to numbers and booleans, at any depth of `value`. Leaves a string unchanged if `schema`
/// allows a string there.
///
/// `root` is the top-level schema, which is used to resolve `$ref`.
pub(super) fn unquote(root: &Value, schema: &Value, value: &mut Value) {
    // If the schema expects a list, wrap a single value in a list. If the schema expects a scalar, unwrap a one-item list.
    match (schema.get("type").and_then(Value::as_str), &mut *value) {
        (_, Value::Null) | (Some("array"), Value::Array(_)) => {}
        (Some("array"), single) => *single = Value::Array(vec![single.take()]),
        (Some("string" | "integer" | "number" | "boolean"), Value::Array(items))
            if items.len() == 1 && schema.get("format").is_none() =>
        {
            *value = items.remove(0);
        }
        _ => {}
    }
    unquote_by(root, &[schema], value);
}

fn unquote_by(root: &Value, schemas: &[&Value], value: &mut Value) {
    let mut all = Vec::new();
    for schema in schemas {
        flatten(root, schema, MAX_DEPTH, &mut all);
    }
    match value {
        Value::String(text) => {
            if let Some(scalar) = parse_scalar(&all, text.trim()) {
                *value = scalar;
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                let inner = all.iter().filter_map(|schema| {
                    let positional = schema
                        .get("prefixItems")
                        .and_then(|prefix| prefix.get(index));
                    positional.or_else(|| schema.get("items"))
                });
                unquote_by(root, &inner.collect::<Vec<_>>(), item);
            }
        }
        Value::Object(fields) => {
            for (key, field) in fields {
                let inner = all.iter().flat_map(|schema| field_schemas(schema, key));
                unquote_by(root, &inner.collect::<Vec<_>>(), field);
            }
        }
        _ => {}
    }
}

/// Collects `schema` and all schemas that it combines or refers to.
fn flatten<'s>(root: &'s Value, schema: &'s Value, depth: usize, all: &mut Vec<&'s Value>) {
    if depth == 0 || all.iter().any(|known| std::ptr::eq(*known, schema)) {
        return;
    }
    all.push(schema);
    let reference = schema.get("$ref").and_then(Value::as_str);
    let target = reference.and_then(|uri| root.pointer(uri.strip_prefix('#')?));
    let lists = ["allOf", "anyOf", "oneOf"].map(|key| schema.get(key).and_then(Value::as_array));
    for inner in lists.into_iter().flatten().flatten().chain(target) {
        flatten(root, inner, depth - 1, all);
    }
}

/// Returns the schemas that may apply to the object field `key`. Includes all `patternProperties` without testing their patterns, because
/// the later validation tests them.
fn field_schemas<'s>(schema: &'s Value, key: &str) -> Vec<&'s Value> {
    if let Some(named) = schema.get("properties").and_then(|all| all.get(key)) {
        return vec![named];
    }
    let patterns = schema.get("patternProperties").and_then(Value::as_object);
    let patterns = patterns.into_iter().flat_map(|all| all.values());
    patterns.chain(schema.get("additionalProperties")).collect()
}

fn parse_scalar(schemas: &[&Value], text: &str) -> Option<Value> {
    let is_listed = |matches: &dyn Fn(&Value) -> bool| {
        schemas.iter().any(|schema| {
            let listed = schema.get("enum").and_then(Value::as_array);
            let mut listed = listed.into_iter().flatten().chain(schema.get("const"));
            listed.any(matches)
        })
    };
    // Check whether any string is allowed. A schema with `enum` or `const` does not count, because it allows only the listed strings.
    let allows_any_text = schemas.iter().any(|schema| {
        has_type(schema, "string") && schema.get("enum").or(schema.get("const")).is_none()
    });
    if allows_any_text || is_listed(&|allowed| allowed == text) {
        return None;
    }
    let (value, types) = match parse_boolean(text) {
        Some(boolean) => (Value::Bool(boolean), &["boolean"][..]),
        None => (
            parse_number(&text.replace('_', ""))?.into(),
            &["integer", "number"][..],
        ),
    };
    let expects = |name: &&str| schemas.iter().any(|schema| has_type(schema, name));
    let is_expected = types.iter().any(expects) || is_listed(&|allowed| *allowed == value);
    is_expected.then_some(value)
}

fn has_type(schema: &Value, name: &str) -> bool {
    match schema.get("type") {
        Some(Value::Array(names)) => names.iter().any(|listed| listed == name),
        single => single.is_some_and(|declared| declared == name),
    }
}

fn parse_boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" => Some(true),
        "false" | "no" | "off" => Some(false),
        _ => None,
    }
}

fn parse_number(text: &str) -> Option<Number> {
    if let Some(digits) = text.strip_prefix("0x") {
        return u64::from_str_radix(digits, 16).ok().map(Number::from);
    }
    if let Ok(integer) = text.parse::<i128>() {
        return Number::from_i128(integer);
    }
    let float: f64 = text.parse().ok()?;
    // Convert a whole float to an integer, because Helm's `quote` writes a large integer as `3e+07`. The conversion is exact up to 2^53.
    let is_exact = float.fract() == 0.0 && float.abs() < 9_007_199_254_740_992.0;
    if is_exact {
        return float.to_string().parse::<i64>().ok().map(Number::from);
    }
    Number::from_f64(float)
}
