//! The `kubectl-chain` executable. It runs the command line and maps errors to exit codes. A broken pipe counts as success.

use std::process::ExitCode;

use kubectl_chain::app;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// `make build` embeds the plugins here, so that a change to a plugin rebuilds no library.
#[cfg(main_builtins)]
mod embedded {
    use chain_runtime::builtin::Code;

    include!(concat!(env!("CHAIN_MAIN_BUILTINS"), "/table.rs"));
}

fn main() -> ExitCode {
    #[cfg(main_builtins)]
    chain_runtime::builtin::register(embedded::BUILT_IN, embedded::TEMPLATE_ENGINE);
    app::main(std::env::args_os().collect())
}
