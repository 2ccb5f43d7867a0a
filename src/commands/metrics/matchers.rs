//! Selects a chain's objects in the metrics of Kubernetes, which have the names of objects but not their labels.
//!
//! The chain's name alone would also match the pods of schedules and backups, and a chain such as `demo-2` beside `demo`.

use std::collections::BTreeSet;

use super::Watched;

impl Watched<'_> {
    /// Returns the label matchers for the chain's objects of a kind.
    pub(super) fn matchers(&self, kind: &str) -> String {
        format!(
            "namespace=~\"{}\",{}=~\"{}\"",
            self.namespaces(),
            kind.to_lowercase(),
            self.names(kind)
        )
    }

    /// Returns the label matchers for the pods of the chain's workloads.
    pub(super) fn pod_matchers(&self) -> String {
        format!(
            "namespace=~\"{}\",pod=~\"({})-[0-9]+|({})-.+\"",
            self.namespaces(),
            self.names("StatefulSet"),
            self.names("Deployment")
        )
    }

    fn names(&self, kind: &str) -> String {
        let objects = self
            .inventory
            .iter()
            .filter(|id| id.kind == kind && id.cluster.is_empty());
        let patterns: BTreeSet<String> = objects.map(|id| pattern(self.name, &id.name)).collect();
        Vec::from_iter(patterns).join("|")
    }
}

/// Returns a regular expression for a name and its future siblings. They differ in the number of the first word after the chain's
/// name. Unless that word is only a number, they may also differ in the later words.
fn pattern(chain: &str, name: &str) -> String {
    let (prefix, own) = name.split_at(if name.starts_with(&format!("{chain}-")) {
        chain.len() + 1
    } else {
        0
    });
    let (word, rest) = own.split_at(own.find('-').unwrap_or(own.len()));
    let stem = word.trim_end_matches(|character: char| character.is_ascii_digit());
    let number = if stem == word { "" } else { "[0-9]+" };
    let rest = if stem.is_empty() || prefix.is_empty() {
        rest
    } else {
        "(-.+)?"
    };
    format!("{prefix}{stem}{number}{rest}")
}
