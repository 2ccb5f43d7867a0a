//! Selects a chain's objects in Kubernetes metrics, which carry object names but not object labels.
//!
//! Matching only a prefix with the chain's name is not enough. It would also select the pods of schedules and backups, and would confuse
//! the chains `demo` and `demo-2`.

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

/// Returns a regular expression that matches the object name `name`, and the names of similar objects for nodes that are added later. In
/// the first word after the chain's name, a trailing number matches any number. Any further words may follow, unless that first word
/// consists only of digits.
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
