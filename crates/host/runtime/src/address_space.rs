//! Keeps the sandboxes within the limit on virtual memory (`ulimit -v`).
//!
//! Each sandbox reserves 4 GiB of address space, so that compiled code needs no bounds checks. The built-in plugins are compiled
//! for that size. Under a limit, the host therefore runs fewer sandboxes at a time.

use std::sync::{Arc, LazyLock};

use tokio::sync::Semaphore;

/// Address space of one sandbox: its linear memory and two guard regions.
const SANDBOX_BYTES: u64 = (4 << 30) + (64 << 20);
/// Address space that is left for the heap, the stacks and the code of the host.
const HOST_BYTES: u64 = 3 << 30;
/// The recommended limit, which is enough for all commands. An operation that changes a chain runs up to three sandboxes at a time.
pub(crate) const RECOMMENDED_GIB: u64 = (HOST_BYTES + 3 * SANDBOX_BYTES).div_ceil(1 << 30);

/// Returns this process's limit on virtual memory in bytes, or `None` if there is no limit.
pub fn limit() -> Option<u64> {
    cfg_select! {
        unix => rustix::process::getrlimit(rustix::process::Resource::As).current,
        _ => None,
    }
}

/// Returns how many sandboxes may run in parallel. Returns `None` if virtual memory is unlimited.
pub fn max_parallel_sandboxes() -> Option<usize> {
    static MAX: LazyLock<Option<usize>> = LazyLock::new(|| limit().map(parallel_sandboxes));
    *MAX
}

/// Returns how many sandboxes may run in parallel within `limit` bytes of virtual memory. The count excludes one sandbox, which is reserved
/// for the parent operation that starts the other sandboxes.
fn parallel_sandboxes(limit: u64) -> usize {
    let total = limit.saturating_sub(HOST_BYTES) / SANDBOX_BYTES;
    usize::from(u16::try_from(total.saturating_sub(1).max(1)).unwrap_or(u16::MAX))
}

tokio::task_local! {
    /// The semaphore that limits nested operations. An operation is nested if another operation started it. For example, an operation can
    /// change the chain, and that change runs plugin hooks.
    static NESTED: Arc<Semaphore>;
}

/// Waits until there is enough virtual memory for one more sandbox, and then runs `operation`. If `operation` starts further operations,
/// these nested operations run one at a time and use a separate semaphore. So a nested operation never waits for its parent's permit.
pub async fn when_available<T>(operation: impl Future<Output = T>) -> T {
    static TOP_LEVEL: LazyLock<Option<Arc<Semaphore>>> =
        LazyLock::new(|| max_parallel_sandboxes().map(|max| Arc::new(Semaphore::new(max))));
    let Some(top_level) = TOP_LEVEL.as_ref() else {
        return operation.await;
    };
    let permits = NESTED.try_with(Arc::clone);
    let permits = permits.unwrap_or_else(|_| Arc::clone(top_level));
    let _permit = permits.acquire().await;
    NESTED.scope(Arc::new(Semaphore::new(1)), operation).await
}

/// Whether the operating system refused to map memory.
pub(super) fn is_exhausted(error: &wasmtime::Error) -> bool {
    cfg_select! {
        unix => error.downcast_ref::<rustix::io::Errno>() == Some(&rustix::io::Errno::NOMEM),
        _ => error.downcast_ref().map(std::io::Error::kind) == Some(std::io::ErrorKind::OutOfMemory),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_decides_how_many_sandboxes_work_in_parallel() {
        let parallel = [0, 8, RECOMMENDED_GIB, 32].map(|gib| parallel_sandboxes(gib << 30));
        assert_eq!(parallel, [1, 1, 2, 6]);
    }
}
