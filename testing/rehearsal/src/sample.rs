//! Chooses which cases a failure injection test runs. `make test-all` runs all of them.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// Splits the cases into `size` groups, and returns one case from each group. The environment variable `CHAIN_TEST_SAMPLE` is the random
/// seed for the choice. If its value is `all`, returns every case.
pub fn sample<T>(cases: &[T], size: usize) -> Vec<&T> {
    let seed = std::env::var("CHAIN_TEST_SAMPLE").unwrap_or_default();
    if seed == "all" || cases.len() <= size {
        return cases.iter().collect();
    }
    let hasher = BuildHasherDefault::<DefaultHasher>::default();
    let choose = |part: usize| {
        let range = part * cases.len() / size..(part + 1) * cases.len() / size;
        let offset = hasher.hash_one((&seed, &range)) % range.len() as u64;
        cases.get(range.start + usize::try_from(offset).ok()?)
    };
    (0..size).filter_map(choose).collect()
}
