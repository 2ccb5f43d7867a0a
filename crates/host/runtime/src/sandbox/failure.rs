//! Explains in plain language why a plugin call failed.

use std::time::Duration;

use chain_diagnostic::{Diagnostic, diagnostic};
use wasmtime::{Store, Trap};

use super::{EntropyRefusal, StoreData};
use crate::address_space;
use crate::error::PluginError;
use crate::limits::MAX_OUTPUT_BYTES;

/// Converts the wasmtime error of a failed call to a [`PluginError`].
pub(super) fn failed(
    store: &Store<StoreData>,
    plugin: &str,
    call: &str,
    time: Duration,
    source: wasmtime::Error,
) -> PluginError {
    if address_space::is_exhausted(&source) {
        return PluginError::AddressSpace {
            plugin: plugin.to_owned(),
            limit: address_space::limit(),
        };
    }
    let data = store.data();
    let mistake = mistake(data, &source);
    let timed_out = source.downcast_ref::<Trap>() == Some(&Trap::Interrupt);
    // Check whether the cause is already known: a bug in the plugin, the memory limit or a timeout. If so, the error omits wasmtime's
    // backtrace, which would add no information.
    let is_explained = mistake.is_some() || data.limits.exceeded || timed_out;
    let why = mistake.unwrap_or_else(|| explanation(data, time, &source).into());
    let source = if is_explained {
        wasmtime::Error::msg(why.clone())
    } else {
        source
    };
    PluginError::Failed {
        plugin: plugin.to_owned(),
        call: call.to_owned(),
        why,
        source,
    }
}

/// Returns a message for the plugin's author if the cause is a panic or a refused entropy request.
fn mistake(data: &StoreData, source: &wasmtime::Error) -> Option<Diagnostic> {
    if let Some(refusal) = source.downcast_ref::<EntropyRefusal>() {
        return Some(diagnostic!("{refusal}"));
    }
    match (source.downcast_ref::<Trap>(), &data.panic) {
        (Some(Trap::UnreachableCodeReached), Some(panic)) if !data.limits.exceeded => {
            Some(diagnostic!("it {panic}"))
        }
        _ => None,
    }
}

fn explanation(data: &StoreData, time: Duration, source: &wasmtime::Error) -> String {
    if data.limits.exceeded {
        return format!(
            "it exceeded the memory limit of {} MiB",
            data.limits.memory >> 20
        );
    }
    match source.downcast_ref::<Trap>() {
        Some(Trap::Interrupt) => format!("it timed out after {} s", time.as_secs_f32()),
        Some(Trap::StackOverflow) => "it overflowed its stack".to_owned(),
        Some(Trap::HostcallFuelExhausted) => format!(
            "it exceeded the output limit of {} MiB per call",
            MAX_OUTPUT_BYTES >> 20
        ),
        Some(trap) => format!("it trapped: {trap}"),
        None => format!("it violated the plugin contract: {}", source.root_cause()),
    }
}
