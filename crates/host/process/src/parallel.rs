//! Runs work on several cores.
//!
//! [`map`] and [`join`] use rayon, and are for work that takes no lock. Work that calls or compiles a plugin uses [`on_threads`] instead.
//! A plugin is compiled under a lock, and wasmtime compiles with rayon. A rayon thread that waits for the compiler takes other
//! tasks in the meantime, so it would deadlock on a task that needs the same plugin.

use std::num::NonZero;
use std::sync::LazyLock;
use std::thread::{available_parallelism, scope};

use rayon::prelude::*;
use rayon::{ThreadPool, ThreadPoolBuilder};

/// The maximum number of worker threads. More threads bring no speedup, and each thread needs its own plugin sandboxes and heap.
const MAX_THREADS: usize = 8;

/// Our own rayon thread pool. We avoid rayon's global pool, because it starts a thread for every core and panics if that fails.
static POOL: LazyLock<Option<ThreadPool>> =
    LazyLock::new(|| ThreadPoolBuilder::new().num_threads(threads()).build().ok());

/// Returns the number of worker threads. The result is cached, because computing it reads several files.
pub fn threads() -> usize {
    static THREADS: LazyLock<usize> = LazyLock::new(|| {
        available_parallelism()
            .map_or(1, NonZero::get)
            .min(MAX_THREADS)
    });
    *THREADS
}

/// Calls `work` on each entry, and returns the results in the order of the entries. A thread takes at least `per_thread`
/// entries at a time, so a short list starts no threads.
pub fn map<T: Send, R: Send>(
    entries: impl IntoIterator<Item = T>,
    per_thread: usize,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let entries: Vec<T> = entries.into_iter().collect();
    if threads().min(entries.len() / per_thread.max(1)) > 1
        && let Some(pool) = POOL.as_ref()
    {
        let entries = entries.into_par_iter().with_min_len(per_thread);
        return pool.install(|| entries.map(&work).collect());
    }
    entries.into_iter().map(work).collect()
}

/// Calls two functions in parallel, and returns both results.
pub fn join<A: Send, B: Send>(
    first: impl FnOnce() -> A + Send,
    second: impl FnOnce() -> B + Send,
) -> (A, B) {
    match POOL.as_ref() {
        Some(pool) => pool.join(first, second),
        None => (first(), second()),
    }
}

/// Runs `work` on `threads` threads, including the current thread. The threads belong to no pool, so `work` may block.
pub fn on_threads(threads: usize, work: &(dyn Fn() + Sync)) {
    scope(|scope| {
        for _ in 1..threads {
            scope.spawn(work);
        }
        work();
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_in_the_order_of_the_entries() {
        for length in [0, 1, 7, 8, 16, 1000] {
            let doubled: Vec<usize> = (0..length).map(|number| number * 2).collect();
            assert_eq!(map(0..length, 8, |number| number * 2), doubled);
        }
    }
}
