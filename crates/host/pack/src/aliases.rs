//! Lists the alternative paths that files have through symbolic links to directories. A plugin's patterns can then match these paths too.

use super::PackError;
use super::walk::{Entry, EntryKind, MAX_ENTRIES};

/// The maximum number of symbolic links to follow in one name. The limit breaks cycles.
const MAX_LINKS: usize = 8;

/// Returns `entries`, plus a copy of each entry for every other path that it has through a symbolic link to a directory. `entries` must
/// be sorted. `wanted` lists the path prefixes of interest; links that are unrelated to these prefixes are not followed.
pub(super) fn with_aliases(entries: &[Entry], wanted: &[String]) -> Result<Vec<Entry>, PackError> {
    let mut found = entries.to_vec();
    let mut pending: Vec<_> = entries
        .iter()
        .map(|entry| (format!("{}/", entry.name), entry, 0))
        .collect();
    while let Some((alias, entry, links)) = pending.pop() {
        let EntryKind::Link { target } = &entry.kind else {
            continue;
        };
        let directory = format!("{target}/");
        let directory = directory.trim_start_matches("./");
        let is_cycle = entry.name.starts_with(directory);
        let is_wanted = |prefix: &String| {
            prefix.starts_with(&alias) || (alias.starts_with(prefix) && !is_cycle)
        };
        if links == MAX_LINKS || !wanted.iter().any(is_wanted) {
            continue;
        }
        let first = entries.partition_point(|inner| inner.name.as_str() < directory);
        for inner in entries.iter().skip(first) {
            let Some(rest) = inner.name.strip_prefix(directory) else {
                break;
            };
            let (name, kind) = (format!("{alias}{rest}"), inner.kind.clone());
            pending.push((format!("{name}/"), inner, links + 1));
            found.push(Entry { name, kind });
        }
        if found.len() > 2 * MAX_ENTRIES {
            return Err(PackError::TooManyEntries);
        }
    }
    Ok(found)
}
