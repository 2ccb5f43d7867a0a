//! Sets the stack size on Windows, records the commit of a release binary, and lets `make build` embed the plugins in `main.rs`.

#![allow(clippy::print_stdout)]

use std::path::Path;
use std::process::Command;

fn main() {
    set_stack_size();
    set_commit();
    println!("cargo::rustc-check-cfg=cfg(main_builtins)");
    println!("cargo::rerun-if-env-changed=CHAIN_MAIN_BUILTINS");
    if std::env::var_os("CHAIN_MAIN_BUILTINS").is_some() {
        println!("cargo::rustc-cfg=main_builtins");
    }
}

/// Plugins run on the main thread. Its stack is 8 MiB on Linux and macOS, but only 1 or 2 MiB on Windows.
fn set_stack_size() {
    let target = std::env::var("TARGET").unwrap_or_default();
    let flag = match target.split_once("-windows-") {
        Some((_, "msvc")) => "/STACK:",
        Some(_) => "-Wl,--stack,",
        None => return,
    };
    println!("cargo::rustc-link-arg-bins={flag}{}", 8 << 20);
}

/// Sets `CHAIN_COMMIT` to the Git commit of this checkout, unless the environment already sets the variable.
///
/// Debug builds skip this step, because every commit would otherwise recompile the host.
fn set_commit() {
    println!("cargo::rerun-if-env-changed=CHAIN_COMMIT");
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if !is_release || std::env::var_os("CHAIN_COMMIT").is_some() {
        return;
    }
    // A source package without `.git` must not use the commit of a repository in a parent folder.
    if !Path::new(".git").exists() {
        return;
    }
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
        println!("cargo::rerun-if-changed={log}");
    }
    let Some(commit) = git(&["rev-parse", "HEAD"]) else {
        return;
    };
    let changed = git(&["status", "--porcelain", "--untracked-files=no"]);
    let suffix = match changed.as_deref() {
        Some("") => "",
        _ => "-dirty",
    };
    println!("cargo::rustc-env=CHAIN_COMMIT={commit}{suffix}");
}

fn git(args: &[&str]) -> Option<String> {
    let output = Command::new("git").args(args).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| text.trim().to_owned())
}
