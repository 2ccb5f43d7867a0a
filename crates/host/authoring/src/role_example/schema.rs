//! Generates a minimal example value for a JSON schema.

use regex_syntax::hir::{Class, ClassUnicodeRange, Hir, HirKind};
use serde_json::{Map, Value, json};

/// Limits the recursion into self-referencing schemas.
const MAX_DEPTH: usize = 8;

/// Returns a value that matches `schema` and has only the required properties. Resolves only references within the same schema.
pub fn example(schema: &Value) -> Value {
    Example { root: schema }.of(schema, 0)
}

struct Example<'a> {
    root: &'a Value,
}

impl Example<'_> {
    fn of(&self, schema: &Value, depth: usize) -> Value {
        let get = |key: &str| schema.get(key);
        let first = |key: &str| get(key)?.as_array()?.first();
        if depth > MAX_DEPTH {
            return Value::Null;
        }
        if let Some(value) = get("const")
            .or_else(|| get("default"))
            .or_else(|| first("examples"))
            .or_else(|| first("enum"))
        {
            return value.clone();
        }
        let target = get("$ref").and_then(Value::as_str);
        if let Some(pointer) = target.and_then(|reference| reference.strip_prefix('#')) {
            let definition = self.root.pointer(pointer).unwrap_or(&Value::Null);
            return self.of(definition, depth + 1);
        }
        if let Some(one) = first("oneOf").or_else(|| first("anyOf")) {
            return self.of(one, depth + 1);
        }
        let named =
            get("type").and_then(|types| types.as_str().or_else(|| first("type")?.as_str()));
        match named {
            Some("integer" | "number") => number(schema),
            Some("boolean") => json!(false),
            Some("array") => self.array(schema, depth),
            Some("string") => json!(text(schema)),
            Some("null") => Value::Null,
            _ => self.object(schema, depth),
        }
    }

    fn object(&self, schema: &Value, depth: usize) -> Value {
        let required = schema.get("required").and_then(Value::as_array);
        let names = required.into_iter().flatten().filter_map(Value::as_str);
        let property = |name: &str| {
            let schema = schema.get("properties")?.get(name)?;
            Some(self.of(schema, depth + 1))
        };
        let all: Map<String, Value> = names
            .map(|name| (name.to_owned(), property(name).unwrap_or_default()))
            .collect();
        Value::Object(all)
    }

    fn array(&self, schema: &Value, depth: usize) -> Value {
        let least = schema.get("minItems").and_then(Value::as_u64);
        let least = usize::try_from(least.unwrap_or(0)).unwrap_or(0).min(100);
        let items = schema.get("items").unwrap_or(&Value::Null);
        json!(vec![self.of(items, depth + 1); least])
    }
}

/// Returns the schema's minimum. Without a minimum, returns 1, or the maximum if that is lower.
fn number(schema: &Value) -> Value {
    let limit = |key: &str| schema.get(key).and_then(Value::as_i64);
    let above = limit("exclusiveMinimum").map(|bound| bound.saturating_add(1));
    let most = limit("maximum").unwrap_or(i64::MAX);
    json!(limit("minimum").or(above).unwrap_or(1.min(most)))
}

/// Returns a string that matches the schema's pattern, or else satisfies its length limits.
fn text(schema: &Value) -> String {
    let pattern = schema.get("pattern").and_then(Value::as_str);
    if let Some(hir) = pattern.and_then(|pattern| regex_syntax::parse(pattern).ok()) {
        let mut text = String::new();
        add_match(&hir, &mut text);
        return text;
    }
    let limit = |key: &str| {
        let limit = schema.get(key).and_then(Value::as_u64)?;
        usize::try_from(limit).ok()
    };
    let least = limit("minLength").unwrap_or(0).min(10_000);
    let most = limit("maxLength").unwrap_or(usize::MAX);
    let word = "example";
    word.chars()
        .cycle()
        .take(word.len().max(least).min(most))
        .collect()
}

/// Appends a shortest match of a regular expression, preferring letters and digits.
fn add_match(hir: &Hir, text: &mut String) {
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) | HirKind::Class(Class::Bytes(_)) => {}
        HirKind::Literal(literal) => text.push_str(&String::from_utf8_lossy(&literal.0)),
        HirKind::Class(Class::Unicode(class)) => {
            let has = |letter: &char| {
                let mut ranges = class.ranges().iter();
                ranges.any(|range| (range.start()..=range.end()).contains(letter))
            };
            let first = class.ranges().first().map(ClassUnicodeRange::start);
            text.extend(['a', '0', 'A'].into_iter().find(has).or(first));
        }
        HirKind::Repetition(repetition) => {
            for _ in 0..repetition.min {
                add_match(&repetition.sub, text);
            }
        }
        HirKind::Capture(capture) => add_match(&capture.sub, text),
        HirKind::Concat(parts) => {
            for part in parts {
                add_match(part, text);
            }
        }
        HirKind::Alternation(parts) => {
            if let Some(first) = parts.first() {
                add_match(first, text);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_render::options::validator;

    #[test]
    fn examples_fit_their_schemas() {
        let string = |pattern: &str| json!({"type": "string", "pattern": pattern});
        for schema in [
            string("^0x[0-9a-f]{64}$"),
            string("^enode://[0-9a-f]{128}@.+$"),
            string("^[0-9A-Za-z+/]{43}=$"),
            string("^[a-z][a-z.]*$"),
            string("^(tcp|udp):[1-9][0-9]*$"),
            json!({"type": "string", "minLength": 12, "maxLength": 20}),
            json!({"type": "string", "maxLength": 3}),
            json!({"type": "integer", "minimum": 1024, "maximum": 65535}),
            json!({"type": "integer", "exclusiveMinimum": 4}),
            json!({"type": ["number", "null"], "maximum": 0}),
            json!({"enum": ["solo", "kafka"]}),
            json!({"type": "array", "minItems": 2, "items": {"type": "boolean"}}),
            json!({"anyOf": [{"type": "boolean"}, {"type": "null"}]}),
            json!({
                "type": "object", "additionalProperties": false, "required": ["id", "at"],
                "properties": {
                    "id": {"$ref": "#/$defs/id"}, "at": {"type": "integer"}, "more": {"type": "string"},
                },
                "$defs": {"id": {"type": "string", "pattern": "^node-[0-9]+$"}},
            }),
        ] {
            let value = example(&schema);
            let fits = validator(&schema).unwrap().is_valid(&value);
            assert!(fits, "{schema}: {value}");
        }
    }

    #[test]
    fn a_schema_that_leads_to_itself_ends() {
        let schema = json!({
            "type": "object", "required": ["next"], "properties": {"next": {"$ref": "#"}},
        });
        assert!(example(&schema).is_object());
    }
}
