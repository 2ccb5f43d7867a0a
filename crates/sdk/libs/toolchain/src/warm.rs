//! Runs the initialization of a plugin at build time, and stores the result in the module (like the tool Wizer).
//!
//! If a module exports `chain:warm`, this step calls that function and saves the resulting memory as the module's initial memory.
//! Sessions then need not recompute tables, such as the multiples of a curve's base point. The function cannot call the host, so it has
//! no entropy, and its results are as public as the component.

use std::future::Future;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use wasmtime::{Engine, Instance, Linker, Module, OptLevel, Store, Val};
use wasmtime_wizer::{InstanceState, SnapshotVal, ValType, Wizer};

use crate::prune::prune;
use crate::{BuildError, guest_panic};

/// The name of the module's initialization function. The component does not export it.
pub const EXPORT: &str = "chain:warm";

/// Calls [`EXPORT`], and returns the module with the resulting memory as its initial memory.
pub fn warm(what: &str, module: &[u8]) -> Result<Vec<u8>, BuildError> {
    snapshot(module).map_err(|source| guest_panic::call_failed(what, "warm", source))
}

fn snapshot(module: &[u8]) -> wasmtime::Result<Vec<u8>> {
    let mut wizer = Wizer::new();
    wizer.init_func(EXPORT);
    let (context, instrumented) = wizer.instrument(module)?;
    // Try the pruned module first, because it compiles faster and most plugins run only a few functions during initialization. If the
    // initialization makes an indirect call or panics, it needs the whole module.
    let mut initialized = prune(&instrumented, EXPORT)
        .map_err(wasmtime::Error::from)
        .and_then(|pruned| initialize(&pruned))
        .or_else(|_| initialize(&instrumented))?;
    poll_once(wizer.snapshot(&context, &mut initialized)).unwrap_or_else(|| {
        Err(wasmtime::Error::msg(
            "the snapshot did not complete synchronously",
        ))
    })
}

/// Calls [`EXPORT`] in a new instance of `module`.
fn initialize(module: &[u8]) -> wasmtime::Result<InitializedInstance> {
    // Compile without optimization, because the module runs only once, for a few milliseconds.
    let engine = Engine::new(crate::engine::config()?.cranelift_opt_level(OptLevel::None))?;
    let mut store = Store::new(&engine, ());
    // Set the epoch deadline that wasmtime requires. It never expires, because nothing advances the epoch here. If the initialization
    // hangs, the plugin's author can interrupt the build.
    store.set_epoch_deadline(1);
    let module = Module::new(&engine, module)?;
    let mut linker = Linker::new(&engine);
    guest_panic::hear_module(&mut linker)?;
    linker.define_unknown_imports_as_traps(&module)?;
    let instance = linker.instantiate(&mut store, &module)?;
    instance
        .get_typed_func::<(), ()>(&mut store, EXPORT)?
        .call(&mut store, ())?;
    Ok(InitializedInstance { store, instance })
}

/// Polls a future once, and returns its output if it is ready.
fn poll_once<F: Future>(future: F) -> Option<F::Output> {
    match pin!(future).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

struct InitializedInstance {
    store: Store<()>,
    instance: Instance,
}

impl InstanceState for InitializedInstance {
    async fn global_get(&mut self, name: &str, kind: ValType) -> SnapshotVal {
        let global = self.instance.get_global(&mut self.store, name);
        match (global.map(|global| global.get(&mut self.store)), kind) {
            (Some(Val::I64(value)), _) => SnapshotVal::I64(value),
            (Some(Val::F32(value)), _) => SnapshotVal::F32(value),
            (Some(Val::F64(value)), _) => SnapshotVal::F64(value),
            (Some(Val::V128(value)), _) => SnapshotVal::V128(value.as_u128()),
            (Some(Val::I32(value)), _) => SnapshotVal::I32(value),
            // This case cannot occur. Wizer asks only for globals that it found in the module, and it accepts only the types that are
            // matched above.
            (other, kind) => unreachable!("global {name} of type {kind} is {other:?}"),
        }
    }

    async fn memory_contents(&mut self, name: &str, contents: impl FnOnce(&[u8]) + Send) {
        match self.instance.get_memory(&mut self.store, name) {
            Some(memory) => contents(memory.data(&self.store)),
            None => unreachable!("memory {name} was in the module"),
        }
    }
}
