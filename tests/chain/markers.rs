//! Tests for injection by plugins. A stack, a service and an add-on put a hostile marker text into every string that they control. No
//! command may then read or change the user's files, run a program, or print the marker at the start of a line. The plugins also put their
//! secrets in messages, and no command may print those secrets.
//!
//! The host refuses many marked strings, and a refusal ends the command before it uses the other strings. So the test bisects: it tries
//! each string either alone, or together with strings that the host has accepted.

mod plugins;
mod workstation;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use serde_json::json;

use self::plugins::{NAMES, Plugins, SECRET};
use self::workstation::Workstation;

/// The hostile strings that the test plugins use: a path to a user's file, a path that escapes a folder, the folder of manifests that users
/// apply, and shell syntax.
const MARKERS: [&str; 4] = [
    "note.txt",
    "../manifests/extra.yaml",
    "manifests",
    "$(>PWNED)`>PWNED`';>PWNED;'",
];

/// Hostile text fragments. Each tries to break out of its line, its quoted string or its YAML document.
const ESCAPES: [&str; 8] = [
    "\nPWNED: 1",
    "\r\nhint: PWNED",
    "\rPWNED",
    "\u{2028}PWNED",
    "\u{1b}[2K\u{1b}]0;PWNED\u{7}",
    "\u{9b}1GPWNED",
    "\", \"PWNED\": \"'\\",
    "\n---\napiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: pwned}\n",
];

/// All fragments of `ESCAPES` as one text. Their order depends on `CHAIN_TEST_SAMPLE`.
static TEXT: LazyLock<String> = LazyLock::new(|| {
    let (mut left, mut text) = (ESCAPES.to_vec(), "a\nhint: PWNED".to_owned());
    while let Some(next) = chain_rehearsal::sample(&left, 1).first().map(|next| **next) {
        left.retain(|escape| *escape != next);
        text += next;
    }
    text
});

static CREATE: LazyLock<String> = LazyLock::new(|| {
    format!(
        "create demo --stack mark --phrase {SECRET}-10 --part-phrase {SECRET}-20 --addon markaddon --addon-option markaddon.phrase={SECRET}-30"
    )
});

static COMMANDS: LazyLock<String> = LazyLock::new(|| plugins::fixture("commands.txt"));

/// The commands that run until they are interrupted.
const SERVERS: [&str; 2] = ["dashboard --port 0", "port-forward node0 :80"];

/// Returns the command lines that make the host run the given plugin operation.
fn callers(operation: &str) -> Vec<String> {
    let lines: &[&str] = match operation.split_once('-').unwrap().1 {
        "connect" => &[
            "connect demo -o env",
            "connect demo --dir app/connect -- true",
        ],
        "status" | "health" | "quorum" => &["status demo --probe", "doctor demo"],
        "observe" => &["graph demo", "graph demo -o svg"],
        "metrics" => &["metrics demo"],
        "backup" => &["backup demo -o app/demo.age --passphrase-file words --volumes none"],
        "test" => &["test demo"],
        "repair" => &["repair node0 -y"],
        "offline" => &["run mark-offline --stack mark"],
        _ => return vec![format!("run {operation}")],
    };
    lines.iter().map(|line| (*line).to_owned()).collect()
}

fn commands() -> impl Iterator<Item = &'static str> {
    COMMANDS.lines().filter(|line| !line.starts_with('#'))
}

/// Returns the strings for which the callback (`works`) returns true. Passes each string to the callback at least once.
fn accepted(strings: &[String], works: &mut impl FnMut(&[String]) -> bool) -> Vec<String> {
    let (mut accepted, mut pending) = (Vec::new(), strings.chunks(8).collect::<Vec<_>>());
    while let Some(group) = pending.pop() {
        if works(&[&accepted, group].concat()) {
            accepted.extend_from_slice(group);
        } else if group.len() > 1 {
            pending.extend(group.chunks(group.len().div_ceil(4)));
        }
    }
    accepted
}

/// Puts the hostile marker text into the strings that a plugin returns in its descriptor and while it renders a chain. Then runs every
/// command.
async fn mark_phases(plugin: &str, marker: &str) {
    let user = Workstation::new().await;
    let plugins = Plugins::new(user.namespace());
    let strings = plugins.strings(plugin, |pointer| !pointer.starts_with("/script/operate"));
    let mut works = |marked: &[String]| {
        user.reset(&plugins.marked(plugin, marked, marker));
        let files = "--plugin mark.wasm --plugin markpart.wasm --plugin markaddon.wasm";
        user.succeeds(&format!("{} {files} --output-dir .", *CREATE))
    };
    let mut marked = accepted(&strings, &mut works);
    // Leave these fields unmarked, because they select the code under test. With a marker in them, the other strings would never reach that
    // code.
    let selectors = [
        "/hook",
        "/kind",
        "/format",
        "/covers/0",
        "/detect/0",
        "/foreign",
    ];
    marked.retain(|pointer| {
        let is_operation = pointer.contains("/operations/") && pointer.ends_with("/name");
        !is_operation
            && !pointer.contains("/on/")
            && !selectors.iter().any(|selector| pointer.ends_with(selector))
    });
    user.reset(&plugins.marked(plugin, &marked, marker));
    user.install();
    user.complete();
    user.succeeds(&format!("{} --wait --timeout 10s", *CREATE));
    for line in commands() {
        user.succeeds(line.trim_start_matches('!'));
    }
    user.serve(&SERVERS);
}

/// Puts the hostile marker into the steps and reports of each operation. Then runs the commands that call the operation.
async fn mark_operations(plugin: &str, marker: &str) {
    let user = Workstation::new().await;
    let plugins = Plugins::new(user.namespace());
    user.reset(&plugins);
    user.install();
    assert!(user.succeeds(&format!("{} --wait", *CREATE)));
    for operation in plugins.operations(plugin) {
        let prefix = format!("/script/operate/{operation}/");
        let run = |marked: &[String]| {
            let script = plugins.marked(plugin, marked, marker).script(plugin);
            let flag = match plugin {
                "mark" => "--script ",
                "markpart" => "--part-script ",
                _ => "--addon-option markaddon.script=",
            };
            let offline = operation.ends_with("offline");
            if offline {
                user.reset(&plugins.marked(plugin, marked, marker));
                user.install();
            } else {
                user.succeeds(&format!("apply demo {flag}{script}"));
            }
            user.remove_results();
            let lines = callers(&operation);
            lines
                .iter()
                .map(|line| user.succeeds(line))
                .collect::<Vec<_>>()
        };
        let strings = plugins.strings(plugin, |pointer| pointer.starts_with(&prefix));
        let usual = run(&[]);
        accepted(&strings, &mut |marked| run(marked) == usual);
        if operation.ends_with("offline") {
            run(&[]);
        }
    }
}

/// Returns the test cases, each a plugin and a marker. `make test-all` gets all cases, and other runs get a sample.
fn cases() -> Vec<(&'static str, &'static str)> {
    let paths = NAMES.map(|plugin| MARKERS.map(|marker| (plugin, marker)));
    let texts = NAMES.map(|plugin| (plugin, TEXT.as_str()));
    let groups = [&texts[..], paths.as_flattened()].into_iter();
    groups
        .flat_map(|cases| chain_rehearsal::sample(cases, 1))
        .copied()
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_no_string_of_a_descriptor_or_a_phase_reaches_the_workstation() {
    for (plugin, marker) in cases() {
        mark_phases(plugin, marker).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_no_string_of_an_operation_reaches_the_workstation() {
    for (plugin, marker) in cases() {
        mark_operations(plugin, marker).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_every_command_works_without_a_marker() {
    let user = Workstation::new().await;
    user.reset(&Plugins::new(user.namespace()));
    user.install();
    assert!(user.complete() > 20);
    for flag in ["--output-dir .", "--wait"] {
        assert!(
            user.succeeds(&format!("{} {flag}", *CREATE)),
            "{}",
            user.log()
        );
    }
    let unexpected = commands()
        .filter(|line| user.succeeds(line.trim_start_matches('!')) == line.starts_with('!'));
    assert_eq!(unexpected.collect::<Vec<_>>(), [""; 0], "{}", user.log());

    let lines = commands().chain(SERVERS);
    let tried: BTreeSet<&str> = lines
        .filter_map(|line| line.trim_start_matches('!').split(' ').next())
        .collect();
    let mut missing = user.candidates("");
    missing.retain(|name| name != "help" && !tried.contains(name.as_str()));
    assert_eq!(missing, [""; 0]);
}

#[test]
fn the_plugins_have_every_string_of_the_contract_and_the_schemas() {
    let text = json!(Plugins::new("a")).to_string();
    let mut keys = plugins::keys_of_contract();
    assert!(keys.contains("folder") && keys.contains("server-name"));
    keys.extend(plugins::keys_of_descriptor());
    assert!(keys.contains("defaultRelease") && keys.contains("x-chain-change-hint"));
    keys.retain(|key| !text.contains(&format!("\"{key}\":")));
    assert!(
        keys.is_empty(),
        "add {keys:?} to tests/fixtures/marker/plugins.yaml"
    );
}
