//! The wasmtime configuration that the build and the host share.
//!
//! Components are compiled for the target's baseline CPU, so a precompiled component runs on every machine of that architecture and
//! caches can be shared. Epoch interruption stops a guest that runs too long. WASI and threads are not available.

use wasmtime::{Config, Engine};

/// The stack size of a guest in bytes.
pub const GUEST_STACK: usize = 1 << 20;

/// The target of this build. wasmtime runs code only with the exact triple, including the suffix such as `gnu` or `msvc`.
pub const TARGET: &str = env!("CHAIN_TARGET");

/// Returns the configuration for the target of this build.
pub fn config() -> wasmtime::Result<Config> {
    config_for(TARGET)
}

/// Returns the configuration for `target`. A different architecture requires the `all-targets` feature. Setting the target explicitly
/// disables the detection of the local CPU's features.
pub fn config_for(target: &str) -> wasmtime::Result<Config> {
    let mut config = Config::new();
    config.target(target)?;
    config.wasm_component_model(true);
    config.epoch_interruption(true);
    config.max_wasm_stack(GUEST_STACK);
    // Vector operations that the baseline CPU lacks become function calls. Byte shuffles, for example, are then slower than scalar
    // code. Guests therefore do not enable SIMD globally, but only for functions that avoid such operations.
    config.wasm_simd(true);
    // The results of relaxed instructions depend on the machine.
    config.wasm_relaxed_simd(false);
    // Earlier versions of `plugin build` enabled this feature, and their components must still load.
    config.wasm_wide_arithmetic(true);
    config.cranelift_nan_canonicalization(true);
    // Only debuggers and native unwinders need this data, which makes up a sixteenth of the code. Traps use frame pointers instead.
    config.generate_address_map(false);
    config.debug_symbols(false);
    // Windows requires unwind information.
    if !target.contains("windows") {
        config.native_unwind_info(false);
    }
    // A run creates few instances of each component, so copying the initial memory is cheaper than mapping a memory image.
    config.memory_init_cow(false);
    Ok(config)
}

/// Creates an engine with the configuration from [`config`].
pub fn engine() -> wasmtime::Result<Engine> {
    Engine::new(&config()?)
}
