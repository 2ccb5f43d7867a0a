//! Chooses the points at which a test crashes `kubectl chain`.

use std::collections::BTreeSet;

/// Returns three of `points`, or all of them in `make test-all`.
pub fn sample(points: impl IntoIterator<Item = usize>) -> Vec<usize> {
    let points = Vec::from_iter(points);
    chain_rehearsal::sample(&points, 3)
        .into_iter()
        .copied()
        .collect()
}

/// Counts the crash points in a `CHAIN_CRASH_COUNT` file. Only the points that occur in every run are counted. So repeated deletions are
/// ignored: they happen only if a controller has just changed the object.
pub fn count_points(points: &str) -> usize {
    let mut seen = BTreeSet::new();
    let names = points.lines().map(|line| line.split_once(' ').unwrap().1);
    names
        .filter(|name| !name.contains(" DELETE ") || seen.insert(*name))
        .count()
}
