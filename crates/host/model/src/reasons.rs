//! Groups the reasons why nodes are not ready, so that a shared reason is printed only once.
//!
//! For example, if a hundred nodes cannot pull an image, their messages differ only in the node name.

use std::fmt;

/// The maximum number of names to list. The rest are only counted.
const MAX_NAMES: usize = 6;

/// The reason why a node is not ready, as reported by the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason {
    text: String,
    /// The text with names, addresses and UIDs replaced by `*`. Nodes with the same problem have the same pattern.
    pattern: String,
}

impl Reason {
    /// Creates the reason why one node is not ready. `own` lists the node's names and addresses. They are replaced with `*` when the
    /// reasons of different nodes are compared.
    pub fn new(text: impl Into<String>, own: &[&str]) -> Self {
        let text: String = text.into();
        let mut pattern = own
            .iter()
            .filter(|name| !name.is_empty())
            .fold(text.clone(), |text, name| mask_name(&text, name));
        for word in text.split(|c: char| !(c.is_ascii_alphanumeric() || c == '-')) {
            if is_uid(word) {
                pattern = pattern.replace(word, "*");
            }
        }
        // Strip the pod name that precedes the reason.
        if let Some((_, why)) = pattern
            .split_once(": ")
            .filter(|(pod, _)| pod.starts_with("pod *"))
        {
            pattern = why.to_owned();
        }
        Self { text, pattern }
    }

    /// Returns the original message.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Returns the masked message, which is equal for all nodes with the same problem.
    pub fn pattern(&self) -> &str {
        &self.pattern
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<&str> for Reason {
    fn from(text: &str) -> Self {
        Self::new(text, &[])
    }
}

/// Replaces `name` with `*` where it is a whole word or the first segment of a longer name, such as `NAME-0`.
fn mask_name(text: &str, name: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once(name) {
        out.push_str(before);
        let is_part = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.';
        let begins = !out.ends_with(is_part);
        let ends = !after.starts_with(|c: char| c.is_ascii_alphanumeric());
        out.push_str(if begins && ends { "*" } else { name });
        rest = after;
    }
    out.push_str(rest);
    out
}

/// Returns whether `word` is a UID: groups of 8, 4, 4, 4 and 12 hex digits.
fn is_uid(word: &str) -> bool {
    let parts: Vec<&str> = word.split('-').collect();
    let lengths: Vec<usize> = parts.iter().map(|part| part.len()).collect();
    lengths == [8, 4, 4, 4, 12] && word.chars().all(|c| c == '-' || c.is_ascii_hexdigit())
}

/// Returns one line per distinct reason, such as `node0, node1: why`, in order of first appearance.
pub fn group_by_reason<'a>(all: impl IntoIterator<Item = (&'a str, &'a Reason)>) -> Vec<String> {
    groups(all).into_iter().map(|(_, line)| line).collect()
}

/// Like [`group_by_reason`], but also returns the node names that belong to each line.
pub fn groups<'a>(
    all: impl IntoIterator<Item = (&'a str, &'a Reason)>,
) -> Vec<(Vec<&'a str>, String)> {
    let mut groups: Vec<(Vec<&str>, &Reason)> = Vec::new();
    for (name, reason) in all {
        match groups
            .iter_mut()
            .find(|(_, known)| known.pattern == reason.pattern)
        {
            Some((names, _)) => names.push(name),
            None => groups.push((vec![name], reason)),
        }
    }
    let lines = groups.into_iter().map(|(names, reason)| {
        let why = match names.as_slice() {
            [_] => &reason.text,
            _ => &reason.pattern,
        };
        let line = format!("{}: {why}", list(&names));
        (names, line)
    });
    lines.collect()
}

/// Joins names as `a, b, c`. A long list is truncated and ends with `and N more`.
pub fn list(names: &[&str]) -> String {
    let shown: Vec<&str> = names.iter().take(MAX_NAMES).copied().collect();
    match names.len().saturating_sub(MAX_NAMES) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_told_once_for_all_of_whom_it_is_true() {
        let quota = |name: &str| {
            let text = format!("create Pod {name}-0 in StatefulSet {name} failed: exceeded quota");
            Reason::new(text, &[name])
        };
        let other = Reason::from("Unschedulable: 0/3 nodes");
        let all: Vec<(String, Reason)> = (0..9)
            .map(|at| (format!("node{at}"), quota(&format!("c-{at}"))))
            .collect();
        let all = all.iter().map(|(name, reason)| (name.as_str(), reason));
        let one = ("kv", &other);
        assert_eq!(
            group_by_reason(std::iter::once(one).chain(all.clone())),
            [
                "kv: Unschedulable: 0/3 nodes",
                "node0, node1, node2, node3, node4, node5 and 3 more: create Pod *-0 in StatefulSet * failed: exceeded quota",
            ]
        );
        assert_eq!(
            group_by_reason(all.take(1)),
            ["node0: create Pod c-0-0 in StatefulSet c-0 failed: exceeded quota"]
        );
    }

    #[test]
    fn only_whole_names_addresses_and_uids_are_left_out() {
        let pattern = |text: &str| Reason::new(text, &["c", "10.0.0.7"]).pattern;
        assert_eq!(
            pattern("crash of c in c-0, not abc-c"),
            "crash of * in *-0, not abc-c"
        );
        assert_eq!(
            pattern("dial 10.0.0.7:80, 110.0.0.7"),
            "dial *:80, 110.0.0.7"
        );
        assert_eq!(
            pattern("pod c-0_n(0a1b2c3d-0a1b-0a1b-0a1b-0a1b2c3d4e5f)"),
            "pod *-0_n(*)"
        );
        assert_eq!(pattern("pod c-0: container x: Error"), "container x: Error");
    }
}
