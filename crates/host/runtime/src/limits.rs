//! Limits of a sandbox: memory, tables, instances, wall time by epochs, output.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use wasmtime::{Engine, ResourceLimiter};

/// Length of one epoch. Deadlines are counted in epochs; on a busy machine they may be longer.
pub const TICK: Duration = Duration::from_millis(20);
/// Memory of one sandbox when its descriptor asks for no more.
pub const DEFAULT_MEMORY: usize = 256 << 20;
/// Most memory that a descriptor is granted.
pub const MAX_MEMORY: usize = 2 << 30;
/// Wall time of one call when its descriptor asks for no more.
pub const DEFAULT_CALL_TIME: Duration = Duration::from_secs(10);
/// Most wall time of a call that a descriptor is granted.
pub const MAX_CALL_TIME: Duration = Duration::from_mins(2);
/// Most bytes that one call may give back (files, fragments, items together).
pub const MAX_OUTPUT_BYTES: usize = 64 << 20;
/// Most core modules that a component may start. Linear memory is bounded without this, but each instance also takes memory of the
/// host for its functions and globals. Components made from Python start 33 and more.
pub const MAX_INSTANCES: usize = 64;
/// Most lines that one sandbox may log.
pub const MAX_LOG_LINES: usize = 1000;
/// Most bytes of a plugin's file.
pub const MAX_FILE_BYTES: u64 = 64 << 20;

/// How much linear memory a sandbox has, in all its memories. It never shrinks, and can be read when the sandbox is gone.
#[derive(Debug, Clone, Default)]
pub struct MemoryUse(Arc<AtomicUsize>);

impl MemoryUse {
    /// In bytes.
    pub fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

/// Refuses growth beyond a number of bytes, and remembers that it did.
#[derive(Debug)]
pub struct Limits {
    /// Most bytes of linear memory.
    pub memory: usize,
    /// How many it has.
    pub used: MemoryUse,
    /// Whether growth was refused.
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
        // Beyond the memory's own maximum nothing grows, whatever is answered here.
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
    /// Starts ticking.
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

/// A duration in epochs, at least two.
pub fn ticks(time: Duration) -> u64 {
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
