//! Runs the shell scripts of pods in tests.
//!
//! A script uses the workstation's programs. If `CHAIN_TEST_BUSYBOX` names a folder of `BusyBox` links, the script uses only that
//! folder. `tests/run busybox` creates the folder, and runs the tests of every file that uses this crate.
#![allow(
    clippy::expect_used,
    clippy::missing_panics_doc,
    reason = "a panic fails the calling test"
)]

use std::ffi::{OsStr, OsString};
use std::panic::Location;
use std::path::Path;
use std::process::Command;
use std::{env, fs, thread};

const BUSYBOX: &str = "CHAIN_TEST_BUSYBOX";
const WORKSPACE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Builds a container's command from its program and arguments.
#[track_caller]
pub fn command(words: &[impl AsRef<OsStr>]) -> Command {
    assert_test_is_in(Location::caller().file());
    let (program, arguments) = words.split_first().expect("the command is empty");
    let mut command = Command::new(program);
    command.args(arguments).env("PATH", path());
    command
}

/// Builds the command `sh -c SCRIPT`.
#[track_caller]
pub fn inline(script: &str) -> Command {
    command(&["sh", "-c", script])
}

/// Builds the command `sh SCRIPT`.
#[track_caller]
pub fn file(script: impl AsRef<Path>) -> Command {
    command(&[Path::new("sh"), script.as_ref()])
}

/// Writes a fake program that runs the shell code `body`.
///
/// Debian's static `BusyBox` prefers its applets to `PATH`. To replace a program such as `sleep`, define a shell function instead.
pub fn stub(program: impl AsRef<Path>, body: &str) {
    fs::write(&program, format!("#!/bin/sh\n{body}\n")).expect("cannot write the stub");
    #[cfg(unix)]
    {
        let mode = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        fs::set_permissions(&program, mode).expect("cannot make the stub executable");
    }
}

/// Returns a `PATH` for a script that also runs the programs in `stubs`.
pub fn path_with(stubs: impl AsRef<Path>) -> OsString {
    [stubs.as_ref().as_os_str(), path().as_os_str()].join(OsStr::new(":"))
}

/// Returns whether scripts run with `BusyBox`.
pub fn is_busybox() -> bool {
    env::var_os(BUSYBOX).is_some()
}

fn path() -> OsString {
    let Some(applets) = env::var_os(BUSYBOX) else {
        return env::var_os("PATH").unwrap_or_default();
    };
    let shell = fs::read_link(Path::new(&applets).join("sh"));
    assert!(
        shell.is_ok_and(|shell| shell.ends_with("busybox")),
        "{BUSYBOX} must name a folder of BusyBox links; run: tests/run busybox"
    );
    applets
}

/// Panics unless the running test is defined in `file`. `tests/run busybox` selects tests by file, so it would miss a test from another
/// file.
fn assert_test_is_in(file: &str) {
    // The harness names each thread after its test. With `--test-threads=1`, it can use the main thread.
    let thread = thread::current();
    let Some(name) = thread.name().filter(|name| *name != "main") else {
        return;
    };
    let test = name.rsplit("::").next().unwrap_or(name);
    let source = fs::read_to_string(Path::new(WORKSPACE).join(file));
    let source = source.expect("cannot read the source file of the test");
    assert!(
        source.contains(&format!("fn {test}(")),
        "move the test {test} to {file}, so that it also runs with BusyBox"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tests in these files run shell code that is meant for the user's workstation.
    const WORKSTATION_SHELLS: [&str; 2] = [
        "crates/host/commands/src/connect/files.rs",
        "crates/host/diagnostic/src/suggestion.rs",
    ];

    fn assert_no_direct_shell(path: &Path) {
        if path.is_dir() {
            for entry in fs::read_dir(path).unwrap() {
                assert_no_direct_shell(&entry.unwrap().path());
            }
        } else if path.extension() == Some(OsStr::new("rs")) {
            let source = fs::read_to_string(path).unwrap();
            assert!(
                !source.contains(r#"Command::new("sh")"#)
                    || WORKSTATION_SHELLS.iter().any(|file| path.ends_with(file)),
                "{}: run the script with pod_shell, so that it also runs with BusyBox",
                path.display()
            );
        }
    }

    #[test]
    fn no_unit_test_starts_its_own_shell() {
        for folder in ["crates", "plugins"] {
            assert_no_direct_shell(&Path::new(WORKSPACE).join(folder));
        }
    }
}
