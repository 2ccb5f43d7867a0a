//! The wasmtime configuration that the build and the host share.
//!
//! Components are compiled for the baseline CPU of the target, so a precompiled component runs on every machine of its
//! architecture and a cache may be shared. Epochs interrupt a guest that does not end; no WASI, no threads.

use wasmtime::{Config, Engine};

/// Stack of a guest in bytes.
pub const GUEST_STACK: usize = 1 << 20;

/// The target of this build. wasmtime runs code only with the exact triple, including the suffix such as `gnu` or `msvc`.
pub const TARGET: &str = env!("CHAIN_TARGET");

/// The configuration for the target of this build.
pub fn config() -> wasmtime::Result<Config> {
    config_for(TARGET)
}

/// The configuration for `target`; other CPUs than this build's need the feature `all-targets`. Naming the target switches the
/// inference of this CPU's own features off.
pub fn config_for(target: &str) -> wasmtime::Result<Config> {
    let mut config = Config::new();
    config.target(target)?;
    config.wasm_component_model(true);
    config.epoch_interruption(true);
    config.max_wasm_stack(GUEST_STACK);
    // Of the operations on vectors, some are calls where the baseline has no instruction for them: shuffles of single bytes,
    // say, are slower than none at all. So no guest is built for vectors as a whole; functions that keep to the others are.
    config.wasm_simd(true);
    // The results of relaxed instructions depend on the machine.
    config.wasm_relaxed_simd(false);
    // Earlier versions of `plugin build` enabled this feature, and their components must still load.
    config.wasm_wide_arithmetic(true);
    config.cranelift_nan_canonicalization(true);
    // Only debuggers and native unwinders need these, and they make up a sixteenth of the code; traps are found by frame pointers.
    config.generate_address_map(false);
    config.debug_symbols(false);
    // Windows requires unwind information.
    if !target.contains("windows") {
        config.native_unwind_info(false);
    }
    // A run has few instances of each component, so copying the initial memory is cheaper than mapping an image of it.
    config.memory_init_cow(false);
    Ok(config)
}

/// An engine of that configuration.
pub fn engine() -> wasmtime::Result<Engine> {
    Engine::new(&config()?)
}
