//! The commit that a release binary was built from, as `CHAIN_COMMIT`.

#![allow(clippy::print_stdout)]

use std::path::Path;
use std::process::Command;

/// Sets `CHAIN_COMMIT` for the crate: what the environment says, else what git says of this checkout, else nothing.
///
/// Debug builds have none: each commit would compile the host again.
fn main() {
    println!("cargo::rerun-if-env-changed=CHAIN_COMMIT");
    let is_release = std::env::var("PROFILE").is_ok_and(|profile| profile == "release");
    if !is_release || std::env::var_os("CHAIN_COMMIT").is_some() {
        return;
    }
    // A package without a repository of its own must not take the commit of a folder above it.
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
