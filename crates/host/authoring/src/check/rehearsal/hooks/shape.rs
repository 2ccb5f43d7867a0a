//! Validates the JSON result (the `table`) that a plugin hook returns. The host ignores unknown keys, so without this check a misspelled
//! key would go unnoticed.

use chain_operate::operate::{
    BACKUP, BEFORE_APPLY, BEFORE_RESTART, CHOOSE_OPTIONS, METRICS, OBSERVE, QUORUM, REPAIR, STATUS,
    TEST,
};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{backup, metrics, quorum, repair, status, transactions};
use chain_runtime::contract::Subject;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::check::first_duplicate;
use chain_plugin_sdk::test_transaction::Commit;

/// The result of the hook `before-restart`.
#[derive(Serialize, Deserialize)]
struct BeforeRestart {
    later: Option<String>,
}

/// Validates the JSON result (`table`) of a hook against the format that the host expects. Returns an error message if it is invalid.
pub fn check(operation: &Operation, table: &str, subjects: &[Subject]) -> Result<(), String> {
    let is_absent = ["", "null"].contains(&table.trim());
    match operation.hook.as_str() {
        BEFORE_APPLY | BEFORE_RESTART | STATUS if is_absent => Ok(()),
        BEFORE_APPLY => parse::<chain_plugin_sdk::before_apply::Answer>(table).map(drop),
        BACKUP => parse::<backup::Rules>(table).map(drop),
        BEFORE_RESTART => parse::<BeforeRestart>(table).map(drop),
        CHOOSE_OPTIONS => parse::<chain_operate::operate::ChosenOptions>(table).map(drop),
        METRICS => parse::<metrics::Answer>(table).map(drop),
        chain_plugin_sdk::rotate::HOOK => parse::<chain_plugin_sdk::rotate::Plan>(table).map(drop),
        REPAIR => parse::<repair::Plan>(table).map(drop),
        STATUS => check_row(&operation.columns, table),
        TEST => {
            let rows: Vec<Value> =
                serde_json::from_str(table).map_err(|_| "the table must be a JSON array")?;
            rows.iter()
                .try_for_each(|row| parse::<Commit>(&row.to_string()).map(drop))
        }
        OBSERVE => {
            let nodes = parse::<transactions::Answer>(table)?.observe.nodes;
            let mut ids = nodes.keys();
            let unknown = ids.find(|id| subjects.iter().all(|subject| subject.id != **id));
            unknown.map_or(Ok(()), |id| {
                Err(format!("the key `{id}` of `nodes` is not a subject ID"))
            })
        }
        QUORUM => {
            let groups = parse::<chain_render::quorum::Table>(table)?.needs.quorums;
            groups
                .iter()
                .try_for_each(|group| check_group(group, subjects))
        }
        _ => Ok(()),
    }
}

fn object(table: &str) -> Result<Value, String> {
    let value = serde_json::from_str(table).ok().filter(Value::is_object);
    value.ok_or_else(|| "the table must be a JSON object".to_owned())
}

fn parse<T: DeserializeOwned + Serialize>(table: &str) -> Result<T, String> {
    let given = object(table)?;
    let parsed = T::deserialize(&given).map_err(|error| format!("invalid table: {error}"))?;
    match unknown_key(&given, &json!(parsed)) {
        Some(path) => Err(format!("the table has the unknown key {path}")),
        None => Ok(parsed),
    }
}

/// Finds a JSON key that the host does not recognize, and returns its JSON pointer. `given` is the hook's original JSON. `parsed` is the
/// same JSON after deserializing and serializing it again, which drops unknown keys. Ignores empty values, because serialization drops them
/// too.
fn unknown_key(given: &Value, parsed: &Value) -> Option<String> {
    let below = |key: String, given: &Value, parsed: Option<&Value>| match parsed {
        Some(parsed) => unknown_key(given, parsed).map(|rest| format!("/{key}{rest}")),
        None if json!([null, false, "", [], {}]).as_array()?.contains(given) => None,
        None => Some(format!("/{key}")),
    };
    match given {
        Value::Object(entries) => entries
            .iter()
            .find_map(|(key, value)| below(key.clone(), value, parsed.get(key))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| below(index.to_string(), item, parsed.get(index))),
        _ => None,
    }
}

/// Checks the cells of one table row. The row may also have keys that are not columns, because `run -o json` shows such keys.
fn check_row(columns: &[String], table: &str) -> Result<(), String> {
    let row = object(table)?;
    for column in columns {
        if let Some(cell) = row.get(column) {
            status::Cell::deserialize(cell).map_err(|error| format!("column {column}: {error}"))?;
        }
    }
    let has_cell = columns.iter().any(|column| row.get(column).is_some());
    if has_cell || columns.is_empty() || row == json!({}) {
        return Ok(());
    }
    let columns = columns.join(", ");
    Err(format!(
        "the table has none of the columns {columns} as a key"
    ))
}

fn check_group(group: &quorum::Group, subjects: &[Subject]) -> Result<(), String> {
    if let Some((_, voter)) = first_duplicate(group.voters.iter().map(String::as_str)) {
        return Err(format!("the voter `{voter}` is listed twice"));
    }
    for name in group
        .voters
        .iter()
        .chain(&group.away)
        .chain(group.weights.keys())
    {
        let mut pods = subjects.iter().filter(|subject| subject.workload.is_some());
        if let Some(meant) = pods.find(|subject| subject.name == *name && subject.id != *name) {
            return Err(format!("`{name}` must be the subject ID `{}`", meant.id));
        }
    }
    if group.threshold() > group.total() {
        let (needed, total) = (group.threshold(), group.total());
        return Err(format!(
            "`needed` is {needed}, but all voters have only {total}"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(hook: &str, table: &Value) -> String {
        let operation = Operation {
            hook: hook.to_owned(),
            columns: vec!["HEIGHT".to_owned()],
            ..Operation::default()
        };
        let result = check(&operation, &table.to_string(), &[]);
        result.err().unwrap_or_default()
    }

    #[test]
    fn documented_tables_pass() {
        let group = json!({"voters": ["a"], "away": [], "follows": false, "weights": {"a": 2}});
        for (hook, table) in [
            (STATUS, json!({"HEIGHT": 7, "more": [1]})),
            (STATUS, json!({})),
            (QUORUM, json!({"quorums": [group]})),
            (BEFORE_RESTART, json!({"later": "it is the leader"})),
            (BEFORE_RESTART, Value::Null),
            (BACKUP, json!({"order": ["peer"]})),
            ("gate", json!([1])),
        ] {
            assert_eq!(problem(hook, &table), "", "{table}");
        }
    }

    #[test]
    fn a_wrong_shape_is_described() {
        let quorums = |group: Value| json!({"quorums": [group]});
        for (hook, table, expected) in [
            (STATUS, json!([7]), "must be a JSON object"),
            (STATUS, json!({"height": 7}), "none of the columns HEIGHT"),
            (STATUS, json!({"HEIGHT": [7]}), "column HEIGHT: a cell must"),
            (QUORUM, json!({"voters": ["a"]}), "unknown key /voters"),
            (QUORUM, quorums(json!({"need": 1})), "key /quorums/0/need"),
            (QUORUM, quorums(json!({"voters": ["a", "a"]})), "twice"),
            (
                QUORUM,
                quorums(json!({"voters": ["a"], "needed": 2})),
                "only 1",
            ),
            (OBSERVE, json!({"nodes": {"node0": {}}}), "not a subject ID"),
            (BEFORE_RESTART, json!({"later": true}), "invalid table"),
            (REPAIR, json!({"steps": ["a"]}), "unknown key /steps"),
        ] {
            let found = problem(hook, &table);
            assert!(found.contains(expected), "{table}: {found}");
        }
    }
}
