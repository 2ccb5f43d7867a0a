//! Resolves `spec.stopped` to the subjects that are deliberately stopped.

use std::collections::BTreeSet;

use chain_diagnostic::Diagnose;
use serde_json::Value;

use super::resolve::Resolved;
use chain_model::spec::Stopped;
use chain_model::state::{Head, Phase, Revision};
use chain_runtime::contract::Subject;
use chain_runtime::nearest;

/// A name does not match exactly one subject.
#[derive(Debug, thiserror::Error, Diagnose, PartialEq, Eq)]
pub enum StopError {
    /// No subject has this name.
    #[error("`{name}` not found in the chain")]
    #[hint(hint)]
    Unknown {
        /// The requested name.
        name: String,
        /// A suggestion of a similar name, or a list of all names.
        hint: String,
    },
    /// Several subjects have this name.
    #[error("`{name}` is ambiguous: it matches {}", ids.join(" or "))]
    #[hint("use one of these full names")]
    Ambiguous {
        /// The requested name.
        name: String,
        /// The IDs of all matching subjects.
        ids: Vec<String>,
    },
}

/// Returns the ID of the subject with the given name or ID. Fails unless exactly one subject matches.
pub fn find<'a>(name: &str, subjects: &'a [Subject]) -> Result<&'a str, StopError> {
    let own = || subjects.iter().filter(|subject| !subject.foreign);
    if let Some(one) = own().find(|subject| subject.id == name) {
        return Ok(&one.id);
    }
    // If the chain has the same name as one of its nodes, the name refers to the node.
    let of_name = |subject: &&Subject| subject.name == name;
    let in_chain = own().any(|subject| of_name(&subject) && subject.kind != "chain");
    let mut named = own()
        .filter(of_name)
        .filter(|subject| !in_chain || subject.kind != "chain");
    match (named.next(), named.next()) {
        (Some(one), None) => Ok(&one.id),
        (Some(one), Some(other)) => Err(StopError::Ambiguous {
            name: name.to_owned(),
            ids: [one, other]
                .into_iter()
                .chain(named)
                .map(|subject| subject.id.clone())
                .collect(),
        }),
        (None, _) => {
            let known = || {
                own()
                    .filter(|subject| subject.workload.is_some())
                    .map(|subject| subject.name.as_str())
            };
            Err(StopError::Unknown {
                name: name.to_owned(),
                hint: nearest(name, known()).map_or_else(
                    || {
                        format!(
                            "available names: {}",
                            known().collect::<Vec<_>>().join(", ")
                        )
                    },
                    |near| format!("did you mean `{near}`?"),
                ),
            })
        }
    }
}

/// Returns the value of `stopped` that applies after this run.
///
/// If the spec does not set `stopped`, reuses the value from the last revision, without nodes that were removed. If a deleted chain is
/// being created again, ignores the last revision, so that all nodes start.
pub(crate) fn effective_stopped(
    resolved: &Resolved,
    before: Option<&Head>,
    last: Option<&Revision>,
    subjects: &[Subject],
) -> Stopped {
    if let Some(said) = &resolved.spec.stopped {
        return said.clone();
    }
    let lives = before.is_some_and(|head| head.phase != Phase::Tombstone);
    let was = last
        .filter(|_| lives)
        .and_then(|last| last.spec.get("stopped"));
    let was = was.and_then(|value| serde_json::from_value(value.clone()).ok());
    match was.unwrap_or_default() {
        Stopped::Some(names) => Stopped::Some(
            names
                .into_iter()
                .filter(|name| find(name, subjects).is_ok())
                .collect(),
        ),
        all @ Stopped::All(_) => all,
    }
}

/// Returns the spec to store in the revision, with the effective value of `stopped`.
pub(crate) fn spec_with_stopped(resolved: &Resolved, stopped: Stopped) -> Value {
    let mut spec = resolved.spec.clone();
    let none = stopped == Stopped::All(false) || stopped == Stopped::Some(BTreeSet::new());
    spec.stopped = (!none).then_some(stopped);
    serde_json::to_value(&spec).unwrap_or(Value::Null)
}

/// Returns the IDs of the named subjects and their descendants. Fails unless each name matches exactly one subject.
pub fn stopped(said: &Stopped, subjects: &[Subject]) -> Result<BTreeSet<String>, StopError> {
    let names = match said {
        Stopped::All(false) => return Ok(BTreeSet::new()),
        Stopped::All(true) => {
            return Ok(subjects.iter().map(|subject| subject.id.clone()).collect());
        }
        Stopped::Some(names) => names,
    };
    let mut all = BTreeSet::new();
    for name in names {
        all.insert(find(name, subjects)?.to_owned());
    }
    // Add the descendants of the stopped subjects. Each iteration adds one level of children, until no new child is found.
    loop {
        let below: Vec<_> = subjects
            .iter()
            .filter(|subject| !all.contains(&subject.id))
            .filter(|subject| {
                subject
                    .parent
                    .as_ref()
                    .is_some_and(|parent| all.contains(parent))
            })
            .map(|subject| subject.id.clone())
            .collect();
        if below.is_empty() {
            return Ok(all);
        }
        all.extend(below);
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn subject(id: &str, parent: Option<&str>) -> Subject {
        let (kind, name) = id.split_once('/').unwrap_or((id, id));
        Subject {
            id: id.to_owned(),
            kind: kind.to_owned(),
            name: name.to_owned(),
            parent: parent.map(ToOwned::to_owned),
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: String::new(),
            namespace: String::new(),
            workload: Some(name.to_owned()),
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        }
    }

    fn all() -> Vec<Subject> {
        vec![
            subject("peer/p0", Some("org/one")),
            subject("org/one", Some("chain")),
            subject("org/two", Some("chain")),
            subject("user/two", Some("org/two")),
            subject("chain", None),
        ]
    }

    fn of(names: &[&str]) -> Result<Vec<String>, StopError> {
        let said = Stopped::Some(names.iter().map(ToString::to_string).collect());
        Ok(stopped(&said, &all())?.into_iter().collect())
    }

    #[test]
    fn whoever_is_named_stops_with_all_below() {
        assert_eq!(of(&["one"]).unwrap(), ["org/one", "peer/p0"]);
        assert_eq!(of(&["p0"]).unwrap(), ["peer/p0"]);
        assert_eq!(of(&["org/two"]).unwrap(), ["org/two", "user/two"]);
        assert_eq!(stopped(&Stopped::All(true), &all()).unwrap().len(), 5);
        assert!(stopped(&Stopped::All(false), &all()).unwrap().is_empty());
    }

    #[test]
    fn a_name_that_means_nobody_or_several_is_refused() {
        let text = |names: &[&str]| of(names).unwrap_err().with_hints();
        assert!(text(&["p1"]).contains("did you mean `p0`?"));
        assert!(text(&["two"]).contains("`two` is ambiguous: it matches org/two or user/two"));
    }

    #[test]
    fn a_node_that_is_called_as_its_chain_comes_before_it() {
        let mut all = all();
        all[4].name = "p0".to_owned();
        assert_eq!(find("p0", &all), Ok("peer/p0"));
        all[4].name = "net".to_owned();
        assert_eq!(find("net", &all), Ok("chain"));
    }
}
