//! Tests the table of plugin failures and their error messages in `docs/reference/contract.md`. Every failure is reported within two
//! seconds, except an endless loop, which runs until the call's timeout.

use std::fmt::Write as _;
use std::sync::OnceLock;

use chain_diagnostic::Diagnose as _;
use chain_plugin_toolchain::{CONTRACT_VERSION, section};
use chain_rehearsal::TextAssertions as _;
use chain_runtime::contract::operate::Request;
use chain_runtime::limits::{DEFAULT_CALL_TIME, MAX_INSTANCES};
use chain_runtime::sandbox::Entropy;

use super::*;
use crate::support::launcher;

const TWO_SECONDS: Duration = Duration::from_secs(2);

/// The contract calls that the test plugin `every_call.wat` can fail in. Each entry has the code that selects the call, and the call's name
/// in error messages.
const CALLS: [(u8, &str); 10] = [
    (b'd', "describe"),
    (b'o', "open"),
    (b'p', "provision node/0"),
    (b'c', "configure node/0"),
    (b'r', "render node/0"),
    (b'e', "expand"),
    (b'i', "read"),
    (b'w', "write"),
    (b's', "start"),
    (b'n', "next"),
];

/// Returns the message from `run`, and asserts that `run` took at most two seconds.
fn soon(what: &str, run: impl Fn() -> String) -> String {
    eprintln!("{what}");
    let start = Instant::now();
    let message = run();
    crate::support::timing::assert_within(start.elapsed(), TWO_SECONDS);
    message
}

/// Returns a plugin that fails in one contract call. If the `how` argument is the letter `l`, the plugin loops forever. With any other
/// value, it traps.
fn failing_in(code: u8, how: u8) -> Arc<Plugin> {
    static BUILT: OnceLock<Vec<u8>> = OnceLock::new();
    let mut component = BUILT
        .get_or_init(|| hostile_component("every_call"))
        .clone();
    let mark = b"fails in:--";
    let place = component
        .windows(mark.len())
        .position(|window| window == mark)
        .unwrap();
    component[place + 9] = code;
    component[place + 10] = how;
    Arc::new(Plugin::from_component("every_call.wasm", component).unwrap())
}

/// Makes the contract calls that must come first, and then the call in which the plugin fails.
fn make_call(code: u8, how: u8) -> Result<(), PluginError> {
    let plugin = failing_in(code, how);
    let runtime = runtime_with_short_timeout();
    let topology = topology();
    let mut sandbox = Sandbox::new(&runtime, &plugin, Arc::new(EmptyView))?;
    match code {
        b'd' => sandbox.describe().map(drop),
        b'e' => sandbox.expand("{}", &[], &[], 0).map(drop),
        b'i' => sandbox.convert_read("x", &[]).map(drop),
        b'w' => sandbox.convert_write("x", &topology).map(drop),
        b's' | b'n' => {
            let request = Request {
                operation: "x".to_owned(),
                subject: "chain".to_owned(),
                role: "chorus".to_owned(),
                instance: "chorus".to_owned(),
                options: "{}".to_owned(),
                args: "{}".to_owned(),
                files: Vec::new(),
                now_ms: 0,
                seed: vec![0; 32],
            };
            let mut run = sandbox.start(&topology, &request)?;
            run.next(&[]).map(drop)
        }
        _ => {
            let mut session = sandbox.open(&topology)?;
            let entropy = Entropy::stream(&[0; 32], "hostile", "chorus", "node/0");
            session.provision(&call(), entropy)?;
            session.configure(&call())?;
            session.render(&call()).map(drop)
        }
    }
}

/// Asserts that every contract call fails with the same message. Returns that message, with the placeholder `CALL` instead of the call's
/// name.
fn in_each_call(how: u8) -> String {
    let mut messages: Vec<String> = CALLS
        .iter()
        .map(|(code, call)| {
            let said = soon(call, || make_call(*code, how).unwrap_err().with_hints());
            let named = format!(" failed in {call}: ");
            said.assert_contains(&named);
            said.replace(&named, " failed in CALL: ")
        })
        .collect();
    messages.dedup();
    assert_eq!(messages.len(), 1, "{messages:?}");
    messages.remove(0)
}

/// Returns the error of `create` for a plugin whose pod fragment is invalid JSON.
fn unreadable_json() -> String {
    let folder = tempfile::tempdir().unwrap();
    let sections = [section::CONTRACT, section::DESCRIPTOR];
    let bare = section::without(&hostile_component("bad_json"), &sections).unwrap();
    let descriptor = r#"{"name": "hostile", "stack": "quorum", "role": "monitor",
        "series": ["v24.4.1"], "on": {"render": ["monitor"]}}"#;
    let component = with_plugin_sections(bare, CONTRACT_VERSION, descriptor);
    std::fs::write(folder.path().join("mine.wasm"), component).unwrap();
    let line = "create demo --stack quorum --nodes 1 --monitor ./mine.wasm --dry-run=client";
    let output = launcher::command(folder.path())
        .args(line.split(' '))
        .current_dir(folder.path())
        .output()
        .unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    let mut errors = said.lines().filter_map(|line| line.strip_prefix("error: "));
    errors.next().expect("it fails").to_owned()
}

/// Returns the error for an invalid plugin file, without the byte offset.
fn refused_file(bytes: &[u8]) -> String {
    let fault = Plugin::from_component("./mine.wasm", bytes.to_vec()).unwrap_err();
    let said = fault.with_hints();
    let message = said.split(" (at offset").next();
    message.unwrap_or_default().to_owned()
}

#[test]
fn the_page_has_what_is_said_about_each_failure() {
    let mut table = "| Cause | Error |\n| --- | --- |\n".to_owned();
    let mut add = |what: &str, message: &str| {
        let message = message.lines().next().unwrap_or_default();
        writeln!(table, "| {what} | {message} |").unwrap();
    };

    let looped = in_each_call(b'l');
    let usual = format!("after {} s", DEFAULT_CALL_TIME.as_secs());
    looped.assert_ends_with("it timed out after 1 s");
    add("Infinite loop", &looped.replace("after 1 s", &usual));
    add("Trap", &in_each_call(b't'));
    for (what, guest) in [
        ("Panic", "panic"),
        ("Infinite recursion", "stack_bomb"),
        ("Too much memory", "memory_bomb"),
        ("Too much output", "output_flood"),
        ("Invalid pointer", "bad_pointer"),
        ("Invalid UTF-8", "bad_utf8"),
        ("Invalid variant", "bad_tag"),
        ("Entropy outside `provision`", "entropy_late"),
        ("Unsupported import", "forbidden_import"),
        ("Missing export `plugin`", "missing_export"),
    ] {
        let plugin = hostile(guest);
        let run = || {
            render(&plugin, Arc::new(EmptyView))
                .unwrap_err()
                .with_hints()
        };
        add(what, &soon(guest, run));
    }
    add("Invalid JSON", &soon("bad_json", unreadable_json));

    let whole = hostile_component("good");
    let half = &whole[..whole.len() / 2];
    let noise = |index: u32| index.wrapping_mul(2_654_435_761).to_be_bytes()[0];
    let noise: Vec<u8> = (1..4096).map(noise).collect();
    let unstamped = wat::parse_str("(component)").unwrap();
    for (what, bytes) in [
        ("Truncated file", half),
        ("Not WebAssembly", noise.as_slice()),
        ("Not built with `plugin build`", unstamped.as_slice()),
    ] {
        add(what, &soon(what, || refused_file(bytes)));
    }
    generated::compare("reference/contract.md", "failures", &table);
}

#[test]
fn a_component_may_start_some_modules_but_not_any_number() {
    let start = |count: usize| {
        let instances = "(core instance (instantiate $guest))\n".repeat(count);
        let text = format!("(component (core module $guest)\n{instances})");
        let component = wat::parse_str(text).unwrap();
        let descriptor = r#"{"name": "hostile"}"#;
        let component = with_plugin_sections(component, CONTRACT_VERSION, descriptor);
        let plugin = Arc::new(Plugin::from_component("many.wasm", component).unwrap());
        Sandbox::new(&runtime_with_short_timeout(), &plugin, Arc::new(EmptyView)).map(drop)
    };
    start(MAX_INSTANCES).unwrap();
    let said = start(MAX_INSTANCES + 1).unwrap_err().with_hints();
    said.assert_contains("instance count too high");
}
