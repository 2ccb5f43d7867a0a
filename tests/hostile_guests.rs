//! Tests malicious plugins. Each must fail only its own command, within seconds, with one message that names the plugin and the cause.
//! The host must keep working.

mod table;

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use chain_diagnostic::Diagnose as _;
use chain_rehearsal::TextAssertions as _;
use chain_runtime::contract::{Call, Ref, Topology, host};
use chain_runtime::sandbox::EmptyView;
use chain_runtime::{GuestView, Plugin, PluginError, Sandbox};

use guests::{hostile, hostile_component, runtime_with_short_timeout, with_plugin_sections};

use crate::support::generated;
use crate::support::guests;

/// The maximum time that a plugin may take to fail, with a margin for a busy machine.
const SECONDS: Duration = Duration::from_secs(8);

fn topology() -> Topology {
    Topology {
        chain: "demo".to_owned(),
        stack: "pebble".to_owned(),
        release: "first".to_owned(),
        subjects: Vec::new(),
        host_features: Vec::new(),
        extra: "{}".to_owned(),
    }
}

fn call() -> Call {
    Call {
        subject: "node/0".to_owned(),
        role: "chorus".to_owned(),
        instance: "chorus".to_owned(),
        options: "{}".to_owned(),
        images: Vec::new(),
        now_ms: 0,
        renew: Vec::new(),
    }
}

/// Opens a session and renders once.
fn render(plugin: &Arc<Plugin>, door: Arc<dyn GuestView>) -> Result<(), PluginError> {
    let mut session =
        Sandbox::new(&runtime_with_short_timeout(), plugin, door)?.open(&topology())?;
    session.render(&call()).map(|_| ())
}

/// Returns the error message of a failing fixture. Asserts that the error came in time, that it is one line, and that the host still
/// works.
fn fails(name: &str) -> String {
    let plugin = hostile(name);
    let begun = Instant::now();
    let fault = render(&plugin, Arc::new(EmptyView)).expect_err(name);
    crate::support::timing::assert_within(begun.elapsed(), SECONDS);
    let text = fault.with_hints();
    assert!(!text.contains('\n'), "{name}: {text}");
    render(&hostile("good"), Arc::new(EmptyView)).expect("the host goes on working");
    text
}

#[test]
fn one_that_does_as_it_should_is_not_refused() {
    render(&hostile("good"), Arc::new(EmptyView)).unwrap();
}

#[test]
fn a_component_with_wide_arithmetic_still_runs() {
    render(&hostile("wide_arithmetic"), Arc::new(EmptyView)).unwrap();
}

#[test]
fn an_endless_loop_is_ended_wherever_it_is() {
    assert_eq!(
        fails("start_loop"),
        "plugin hostile failed in start: it timed out after 1 s"
    );
    assert_eq!(
        fails("open_loop"),
        "plugin hostile failed in open: it timed out after 1 s"
    );
    assert_eq!(
        fails("render_loop"),
        "plugin hostile failed in render node/0: it timed out after 1 s"
    );
}

#[test]
fn memory_is_given_up_to_a_limit() {
    assert_eq!(
        fails("memory_bomb"),
        "plugin hostile failed in render node/0: it exceeded the memory limit of 256 MiB"
    );
    assert_eq!(
        fails("memory_at_birth"),
        "plugin hostile failed in start: it exceeded the memory limit of 256 MiB"
    );
}

#[test]
fn a_guest_that_calls_itself_for_ever_runs_out_of_its_own_stack() {
    assert_eq!(
        fails("stack_bomb"),
        "plugin hostile failed in render node/0: it overflowed its stack"
    );
}

#[test]
fn the_small_stack_of_a_thread_of_the_host_is_not_overrun_either() {
    let thread = std::thread::Builder::new().stack_size(2 << 20);
    let text = thread
        .spawn(|| fails("stack_bomb"))
        .unwrap()
        .join()
        .unwrap();
    text.assert_ends_with("it overflowed its stack");
}

#[test]
fn a_trap_is_told_in_words() {
    assert_eq!(
        fails("trap"),
        "plugin hostile failed in render node/0: it trapped: wasm trap: wasm `unreachable` instruction executed"
    );
}

#[test]
fn a_panic_is_told_with_its_message_and_line() {
    assert_eq!(
        fails("panic"),
        "plugin hostile failed in render node/0: it panicked at src/lib.rs:7:5: no peers"
    );
}

#[test]
fn who_asks_for_entropy_where_there_is_none_fails_and_gets_no_zeros() {
    let fault = render(&hostile("entropy_late"), Arc::new(EmptyView)).unwrap_err();
    let text = fault.with_hints();
    let head = "plugin hostile failed in render node/0: it requested 32 random bytes, but randomness is only available in `provision`\nhint: ";
    text.assert_starts_with(head);
}

#[test]
fn output_is_bounded_whether_it_is_there_or_not() {
    for name in ["output_claimed", "output_flood"] {
        let text = fails(name);
        text.assert_starts_with("plugin hostile failed in render node/0: ");
    }
    assert_eq!(
        fails("output_flood"),
        "plugin hostile failed in render node/0: it exceeded the output limit of 64 MiB per call"
    );
}

#[test]
fn answers_that_no_contract_knows_are_refused() {
    for (name, why) in [
        ("bad_utf8", "utf-8"),
        ("bad_tag", "discriminant"),
        ("bad_pointer", "pointer"),
    ] {
        let text = fails(name);
        let about = "plugin hostile failed in render node/0: it violated the plugin contract: ";
        text.assert_starts_with(about);
        text.assert_contains(why);
    }
}

/// A host view that counts the plugin's log lines.
#[derive(Default)]
struct Counting {
    lines: Mutex<usize>,
}

impl GuestView for Counting {
    fn facts(&self, _subject: &str, _role: &str) -> Result<Vec<(String, String)>, String> {
        Ok(Vec::new())
    }
    fn kept(&self, _from: &Ref) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }
    fn state(&self, _subject: &str) -> Option<String> {
        None
    }
    fn log(&self, _level: host::Level, _message: &str) {
        *self.lines.lock().unwrap() += 1;
    }
}

#[test]
fn a_flood_of_log_lines_fills_nobodys_memory() {
    let door = Arc::new(Counting::default());
    let fault = render(&hostile("log_flood"), Arc::clone(&door) as _).unwrap_err();
    fault.with_hints().assert_contains("it timed out");
    assert_eq!(*door.lines.lock().unwrap(), 1000);
}

#[test]
fn what_is_no_plugin_of_the_contract_is_refused_by_name() {
    let text = fails("forbidden_import");
    let head = "hostile is not a compatible plugin: ";
    text.assert_starts_with(&format!(
        "{head}it has an import that the plugin contract does not provide: "
    ));
    text.assert_contains("`wasi:cli/environment@0.2.0`");
    let text = fails("missing_export");
    text.assert_starts_with(&format!(
        "{head}it does not export the interface `plugin`: "
    ));
}

/// Returns the error for a file that cannot be loaded as a plugin.
fn refused(bytes: Vec<u8>) -> String {
    let fault = Plugin::from_component("x.wasm", bytes).expect_err("it is no plugin");
    fault.with_hints()
}

#[test]
fn a_file_that_is_no_component_is_refused() {
    let head = "x.wasm is not a compatible plugin: ";
    let mut cut = hostile_component("good");
    cut.truncate(cut.len() / 2);
    for bytes in [
        Vec::new(),
        b"#!/bin/sh\necho hello\n".to_vec(),
        b"\0asm".to_vec(),
        wat::parse_str("(module)").unwrap(),
        wat::parse_str("(component)").unwrap(),
        cut,
    ] {
        let text = refused(bytes);
        text.assert_starts_with(head);
        assert!(!text.contains('\n'), "{text}");
    }
}

#[test]
fn a_plugin_of_another_contract_is_refused_with_both_versions() {
    let component = || wat::parse_str("(component)").unwrap();
    assert_eq!(
        refused(with_plugin_sections(
            component(),
            (2, 0, 0),
            r#"{"name": "x"}"#
        )),
        "x.wasm is not a compatible plugin: it requires contract 2.0.0, but this kubectl-chain supports 1.0; use a kubectl-chain that supports 2.0, or rebuild the plugin"
    );
    refused(with_plugin_sections(component(), (1, 1, 0), "{}"))
        .assert_contains("requires contract 1.1.0");
    let mut damaged = component();
    chain_plugin_toolchain::section::append(&mut damaged, "chain:contract", b"1.0");
    refused(damaged).assert_ends_with("the `chain:contract` section is corrupt");
}

#[test]
fn a_broken_descriptor_is_refused_without_running_anything() {
    let with = |descriptor: &str| {
        let component = wat::parse_str("(component)").unwrap();
        refused(with_plugin_sections(component, (1, 0, 0), descriptor))
    };
    let deep = format!("{{\"options\": {}", "[".repeat(100_000));
    for (descriptor, why) in [
        ("", "invalid descriptor: EOF"),
        ("{\"name\": ", "invalid descriptor: EOF"),
        ("{\"name\": 7}", "invalid type: integer `7`"),
        (
            "{\"name\": \"x\", \"ports\": [{\"number\": 70000}]}",
            "invalid value: integer `70000`",
        ),
        ("{}", "the plugin name must be"),
        ("{\"name\": \"../x\"}", "the plugin name must be"),
        ("{\"name\": \"\\u001b[2J\"}", "the plugin name must be"),
        (&deep, "recursion limit"),
    ] {
        let text = with(descriptor);
        text.assert_contains(why);
        text.assert_starts_with("x.wasm is not a compatible plugin");
    }
}

#[cfg(unix)]
#[test]
fn a_file_without_an_end_is_not_read_to_it() {
    let fault = Plugin::from_file(std::path::Path::new("/dev/zero")).unwrap_err();
    assert_eq!(
        fault.with_hints(),
        "/dev/zero is not a compatible plugin: the file is larger than 64 MiB"
    );
}
