//! Describes the differences between two JSON values, such as two chain specs or two pod templates.
//!
//! Named list entries are matched by name, so inserting a node counts as one change and does not shift the other entries.

use std::collections::BTreeMap;

use serde_json::Value;

/// Values with more characters than this are truncated.
const LONGEST: usize = 40;

/// When a long value is shortened, this many characters are shown before the first difference.
const CONTEXT: usize = 10;

/// Lists the differences by path: `nodes: 3 -> 4`, `services.kms.image: a:v1 -> a:v2`, `expose added`.
pub fn changes(before: &Value, after: &Value) -> Vec<String> {
    let mut all = Vec::new();
    compare("", before, after, &mut all);
    all
}

/// Joins the differences into one line. Shows at most `most` differences, and ends with the number of omitted differences.
pub fn summary(changes: &[String], most: usize) -> String {
    let shown: Vec<&str> = changes.iter().take(most).map(String::as_str).collect();
    match changes.len().saturating_sub(most) {
        0 => shown.join(", "),
        more => format!("{}, and {more} more", shown.join(", ")),
    }
}

fn compare(path: &str, before: &Value, after: &Value, into: &mut Vec<String>) {
    if before == after {
        return;
    }
    let below = |name: &str| {
        if path.is_empty() {
            name.to_owned()
        } else {
            format!("{path}.{name}")
        }
    };
    if let (Some(before), Some(after)) = (entries(before), entries(after)) {
        let added = after.keys().filter(|name| !before.contains_key(*name));
        for name in before.keys().chain(added) {
            let of = |all: &BTreeMap<&str, &Value>| all.get(name).copied().cloned();
            let (before, after) = (of(&before), of(&after));
            compare(
                &below(name),
                &before.unwrap_or_default(),
                &after.unwrap_or_default(),
                into,
            );
        }
        return;
    }
    let is_tree = |value: &Value| value.is_object() || value.is_array();
    into.push(match (before, after) {
        (Value::Null, after) if is_tree(after) => format!("{path} added"),
        (before, Value::Null) if is_tree(before) => format!("{path} removed"),
        _ => {
            let [before, after] = excerpts([before, after], "none");
            format!("{path}: {before} -> {after}")
        }
    });
}

/// Returns the entries of a map, indexed by map key. For a list, indexes the entries by their `name` field. Returns `None` if a name is
/// missing or repeated, or if the value is a scalar.
fn entries(value: &Value) -> Option<BTreeMap<&str, &Value>> {
    match value {
        Value::Object(map) => Some(
            map.iter()
                .map(|(key, entry)| (key.as_str(), entry))
                .collect(),
        ),
        Value::Array(list) => {
            let named = list
                .iter()
                .map(|entry| Some((entry.get("name")?.as_str()?, entry)));
            let named: BTreeMap<&str, &Value> = named.collect::<Option<_>>()?;
            (named.len() == list.len()).then_some(named)
        }
        _ => None,
    }
}

/// Returns a short excerpt of each value, taken around the first position where the two values differ. A null value is shown as the text in
/// `absent`.
pub fn excerpts(values: [&Value; 2], absent: &str) -> [String; 2] {
    let texts = values.map(|value| match value {
        Value::Null => absent.to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    });
    let [before, after] = &texts;
    let common: Vec<char> = before
        .chars()
        .zip(after.chars())
        .map_while(|(old, new)| (old == new).then_some(old))
        .collect();
    let line_start = common
        .iter()
        .rposition(|letter| *letter == '\n')
        .map_or(0, |index| index + 1);
    let is_short = texts.iter().all(|text| text.chars().count() <= LONGEST);
    let start = if is_short || common.len() - line_start < LONGEST - CONTEXT {
        line_start
    } else {
        common.len() - CONTEXT
    };
    texts.map(|text| {
        let mut line = text
            .chars()
            .skip(start)
            .take_while(|letter| *letter != '\n');
        let mut shown = String::from(if start > 0 { "…" } else { "" });
        shown.extend(line.by_ref().take(LONGEST));
        shown.extend(line.next().map(|_| '…'));
        shown
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_differs_is_told_by_its_path() {
        let before = json!({
            "nodes": 3, "services": {"kms": {"image": "kms:v1"}}, "storage": {"size": "1Gi"},
        });
        let after = json!({
            "nodes": 4, "services": {"kms": {"image": "kms:v2"}}, "expose": {"port": 1},
        });
        let told = changes(&before, &after);
        assert_eq!(
            told,
            [
                "nodes: 3 -> 4",
                "services.kms.image: kms:v1 -> kms:v2",
                "storage removed",
                "expose added",
            ]
        );
        assert_eq!(
            summary(&told, 1),
            "nodes: 3 -> 4, and 3 more",
            "a table has little room"
        );
        assert_eq!(summary(&told[..1], 3), "nodes: 3 -> 4");
        assert_eq!(changes(&after, &after), [""; 0]);
    }

    #[test]
    fn entries_of_a_list_go_by_their_names() {
        let list = |names: &[(&str, i32)]| -> Value {
            let entries = names.iter().map(|(name, n)| json!({"name": name, "n": n}));
            json!({"nodes": entries.collect::<Vec<_>>()})
        };
        let before = list(&[("a", 1), ("b", 1)]);
        let after = list(&[("b", 2), ("c", 1)]);
        assert_eq!(
            changes(&before, &after),
            ["nodes.a removed", "nodes.b.n: 1 -> 2", "nodes.c added"]
        );
        let plain = changes(&json!({"l": [1, 2]}), &json!({"l": [1, 3]}));
        assert_eq!(plain, ["l: [1,2] -> [1,3]"]);
    }

    #[test]
    fn long_values_are_shown_at_their_first_difference() {
        let shown = |before: &str, after: &str| excerpts([&before.into(), &after.into()], "none");
        let long = "é".repeat(60);
        assert_eq!(
            shown(&format!("{long} node start"), &format!("{long} node stop")),
            ["…éé node start", "…éé node stop"]
        );
        assert_eq!(shown("a\nb=1\nc", "a\nb=2\nc"), ["…b=1", "…b=2"]);
    }
}
