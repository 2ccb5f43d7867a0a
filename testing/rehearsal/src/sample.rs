//! Chooses the cases of a sweep. `make test-all` tries all of them.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// Splits `cases` into `size` parts, and returns one case of each, chosen by the seed in `CHAIN_TEST_SAMPLE`.
/// With the value `all`, it returns every case.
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
