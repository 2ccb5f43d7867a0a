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
    // Allow SIMD instructions. If the baseline CPU lacks a vector operation, such as a byte shuffle, the compiler emits a function call
    // that is slower than scalar code. Guests therefore use SIMD only in selected functions.
    config.wasm_simd(true);
    // Disable relaxed SIMD, because its results depend on the CPU.
    config.wasm_relaxed_simd(false);
    // Allow wide arithmetic. Earlier versions of `plugin build` produced components that use it, and those components must still load.
    config.wasm_wide_arithmetic(true);
    config.cranelift_nan_canonicalization(true);
    // Omit the data that only debuggers and native unwinders need. It makes up a sixteenth of the compiled code. Backtraces of traps use
    // frame pointers instead.
    config.generate_address_map(false);
    config.debug_symbols(false);
    // Windows requires unwind information.
    if !target.contains("windows") {
        config.native_unwind_info(false);
    }
    // Disable copy-on-write memory images. A command creates only a few instances of each component, so copying the initial memory is
    // cheaper than mapping an image.
    config.memory_init_cow(false);
    Ok(config)
}

/// Creates an engine with the configuration from [`config`].
pub fn engine() -> wasmtime::Result<Engine> {
    Engine::new(&config()?)
}
