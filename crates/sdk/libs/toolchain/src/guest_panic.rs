//! Captures a guest's panic message. The SDK's panic hook logs the message, and the caller adds it to the error.
//!
//! A guest cannot unwind. After the panic hook has run, the guest ends with a trap that carries neither the message nor the line number.

use wasmtime::component::{Linker, Val};
use wasmtime::{Caller, Extern};

use crate::BuildError;

/// The prefix of a panic's log line, as Rust's standard library writes it.
const BEGINNING: &str = "panicked at ";

/// The maximum length of a reported panic message, in characters.
const LENGTH: usize = 1000;

/// If a guest's log entry is a panic, returns it as one line, such as `panicked at src/lib.rs:12:5: why`.
pub fn panic_text(line: &str) -> Option<String> {
    if !line.starts_with(BEGINNING) {
        return None;
    }
    let mut parts = line.lines().map(str::trim).filter(|part| !part.is_empty());
    let place = parts.next()?;
    let why: Vec<&str> = parts.collect();
    let text = format!("{place} {}", why.join("; "));
    Some(text.trim_end().chars().take(LENGTH).collect())
}

/// The error for a guest that panicked at build time.
#[derive(Debug, thiserror::Error)]
#[error("it {0}")]
struct GuestPanic(String);

/// Returns the error for a guest that calls `log` at build time, when no host is available. If the logged line is a panic message, the
/// error includes that message.
fn refuse(line: &str) -> wasmtime::Error {
    match panic_text(line) {
        Some(text) => wasmtime::Error::new(GuestPanic(text)),
        None => wasmtime::Error::msg("it called `log` at build time, when no host is available"),
    }
}

/// Returns the name of the host interface, which contains `log`.
fn host() -> String {
    let (major, minor, patch) = crate::CONTRACT_VERSION;
    format!("chain:plugin/host@{major}.{minor}.{patch}")
}

/// Defines `log` for a component, to capture its panic message.
pub(crate) fn hear_component(linker: &mut Linker<()>) -> wasmtime::Result<()> {
    linker
        .instance(&host())?
        .func_new("log", |_, _, params, _| {
            let line = match params.get(1) {
                Some(Val::String(line)) => line.as_str(),
                _ => "",
            };
            Err(refuse(line))
        })
}

/// Defines `log` for a core module, to capture its panic message.
pub(crate) fn hear_module(linker: &mut wasmtime::Linker<()>) -> wasmtime::Result<()> {
    linker.func_wrap(
        &host(),
        "log",
        |mut caller: Caller<'_, ()>, _level: u32, at: u32, length: u32| -> wasmtime::Result<()> {
            let memory = caller.get_export("memory").and_then(Extern::into_memory);
            let end = at.saturating_add(length) as usize;
            let line = memory
                .and_then(|memory| memory.data(&caller).get(at as usize..end))
                .map(String::from_utf8_lossy)
                .unwrap_or_default();
            Err(refuse(&line))
        },
    )?;
    Ok(())
}

/// Converts a failed build-time call into a [`BuildError`]. The parameter `what` is the name of the guest that was called.
pub(crate) fn call_failed(what: &str, call: &str, source: wasmtime::Error) -> BuildError {
    match source.downcast_ref::<GuestPanic>() {
        Some(panic) => BuildError::Panicked {
            what: what.to_owned(),
            call: call.to_owned(),
            why: panic.to_string(),
        },
        None => BuildError::Engine {
            what: what.to_owned(),
            source,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::panic_text;

    #[test]
    fn a_panic_is_one_line_with_its_place_first() {
        for (line, text) in [
            (
                "panicked at src/lib.rs:12:5:\nno name",
                "panicked at src/lib.rs:12:5: no name",
            ),
            (
                "panicked at src/lib.rs:3:9:\nassertion `left == right` failed\n  left: 1\n right: 2",
                "panicked at src/lib.rs:3:9: assertion `left == right` failed; left: 1; right: 2",
            ),
            ("panicked at src/lib.rs:1:1", "panicked at src/lib.rs:1:1"),
        ] {
            assert_eq!(panic_text(line).as_deref(), Some(text));
        }
        assert_eq!(panic_text("nobody panicked at all"), None);
        let endless = format!("panicked at src/lib.rs:1:1:\n{}", "x".repeat(5000));
        assert_eq!(panic_text(&endless).unwrap().len(), 1000);
    }
}
