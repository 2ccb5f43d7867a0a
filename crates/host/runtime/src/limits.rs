//! Sandbox limits on memory, tables, instances, wall time and output.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use wasmtime::{Engine, ResourceLimiter};

/// The length of one epoch. Deadlines are counted in epochs, which may last longer on a busy system.
pub(crate) const TICK: Duration = Duration::from_millis(20);
/// A sandbox's memory limit, unless the descriptor requests more.
pub(crate) const DEFAULT_MEMORY: usize = 256 << 20;
/// The maximum memory that a descriptor can request.
pub const MAX_MEMORY: usize = 2 << 30;
/// The time limit for one call, unless the descriptor requests more.
pub const DEFAULT_CALL_TIME: Duration = Duration::from_secs(10);
/// The maximum call time that a descriptor can request.
pub const MAX_CALL_TIME: Duration = Duration::from_mins(2);
/// The maximum output of one call in bytes, summed over files, fragments and items.
pub(crate) const MAX_OUTPUT_BYTES: usize = 64 << 20;
/// The maximum number of core module instances per component. Linear memory has its own limit, but each instance also uses host memory
/// for its functions and globals. Components built from Python create at least 33 instances.
pub const MAX_INSTANCES: usize = 64;
/// The maximum number of log lines per sandbox.
pub(crate) const MAX_LOG_LINES: usize = 1000;
/// The maximum size of a plugin file, in bytes.
pub const MAX_FILE_BYTES: u64 = 64 << 20;

/// The total linear memory of a sandbox. The value never shrinks, and stays readable after the sandbox is dropped.
#[derive(Debug, Clone, Default)]
pub struct MemoryUse(Arc<AtomicUsize>);

impl MemoryUse {
    /// Returns the size in bytes.
    pub fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

/// A resource limiter that refuses memory growth beyond a limit, and records the refusal.
#[derive(Debug)]
pub struct Limits {
    /// The limit on linear memory, in bytes.
    pub memory: usize,
    /// The linear memory in use.
    pub used: MemoryUse,
    /// Whether a request to grow the memory was refused.
    pub exceeded: bool,
}

impl ResourceLimiter for Limits {
    fn memory_growing(
        &mut self,
        current: usize,
        desired: usize,
        maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        let total = self
            .used
            .bytes()
            .saturating_sub(current)
            .saturating_add(desired);
        let fine = total <= self.memory;
        // Count the new size as used memory only if the growth will succeed. Growth beyond the memory's declared maximum always fails, even
        // if this limiter allows it.
        if fine && maximum.is_none_or(|most| desired <= most) {
            self.used.0.store(total, Ordering::Relaxed);
        }
        self.exceeded |= !fine;
        Ok(fine)
    }

    fn table_growing(
        &mut self,
        _current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> wasmtime::Result<bool> {
        Ok(desired <= 20_000)
    }

    fn instances(&self) -> usize {
        MAX_INSTANCES
    }

    fn memories(&self) -> usize {
        4
    }

    fn tables(&self) -> usize {
        16
    }
}

/// A thread that advances the engine's epoch until it is dropped.
#[derive(Debug)]
pub struct Ticker {
    stop: Arc<AtomicBool>,
}

impl Ticker {
    /// Starts the thread.
    pub fn start(engine: &Engine) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let (flag, weak) = (Arc::clone(&stop), engine.weak());
        std::thread::spawn(move || {
            while !flag.load(Ordering::Relaxed) {
                std::thread::sleep(TICK);
                match weak.upgrade() {
                    Some(engine) => engine.increment_epoch(),
                    None => return,
                }
            }
        });
        Self { stop }
    }
}

impl Drop for Ticker {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Converts a duration to epochs. Returns at least 2.
pub(crate) fn ticks(time: Duration) -> u64 {
    u64::try_from(time.as_millis() / TICK.as_millis().max(1))
        .unwrap_or(u64::MAX)
        .max(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_memories_of_a_sandbox_share_its_limit() {
        let mut limits = Limits {
            memory: 10,
            used: MemoryUse::default(),
            exceeded: false,
        };
        let mut grows = |current, desired| limits.memory_growing(current, desired, None).unwrap();
        assert!(grows(0, 4) && grows(4, 6) && grows(0, 3));
        assert!(!grows(3, 5));
        assert_eq!((limits.used.bytes(), limits.exceeded), (9, true));
    }
}
