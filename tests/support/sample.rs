//! Chooses the points at which a crash test stops the host.

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// The number of points that `make test` tries in each sweep.
const SIZE: usize = 6;

/// One point from each sixth of `points`, chosen by the seed in `CHAIN_TEST_SAMPLE`. With the value `all`, every point.
pub fn sample(points: impl IntoIterator<Item = usize>) -> Vec<usize> {
    let points: Vec<usize> = points.into_iter().collect();
    let seed = std::env::var("CHAIN_TEST_SAMPLE").unwrap_or_default();
    if seed == "all" || points.len() <= SIZE {
        return points;
    }
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    (0..SIZE)
        .map(|part| {
            let range = &points[part * points.len() / SIZE..(part + 1) * points.len() / SIZE];
            let hash = hasher.hash_one((&seed, range));
            range[usize::try_from(hash % range.len() as u64).unwrap()]
        })
        .collect()
}

/// Counts the points in a `CHAIN_CRASH_COUNT` file that every run passes. A command repeats a deletion only if a controller
/// has just changed the object.
pub fn count_points(points: &str) -> usize {
    let mut seen = BTreeSet::new();
    let names = points.lines().map(|line| line.split_once(' ').unwrap().1);
    names
        .filter(|name| !name.contains(" DELETE ") || seen.insert(*name))
        .count()
}
