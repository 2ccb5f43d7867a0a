//! Embeds the built-in plugins.
//!
//! The plugins come from `$CHAIN_BUILTINS` if it is set: `make build` names the folder that it has just filled. Otherwise a
//! release build compiles them itself, so that `cargo install` and `cargo build --release` give a whole program. A debug
//! build, which editors and `cargo clippy` start all the time, takes what `make plugins` left in `target/builtins`.
//!
//! Components are not committed: that would save minutes of each first build, but every change of a plugin or of the SDK would
//! add three megabytes to the history that nobody can review, and two branches could not be merged.

#![allow(
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    clippy::format_collect,
    clippy::unnecessary_debug_formatting
)]

mod descriptor;
mod embed;
mod plugins;

use std::path::PathBuf;

fn main() {
    println!("cargo::rerun-if-env-changed=CHAIN_BUILTINS");
    println!("cargo::rerun-if-changed=build");
    let package = PathBuf::from(variable("CARGO_MANIFEST_DIR"));
    let root = package
        .ancestors()
        .nth(3)
        .expect("the package is in crates/host");
    let out = PathBuf::from(variable("OUT_DIR"));
    let is_release = variable("PROFILE") == "release";
    let ready = match std::env::var_os("CHAIN_BUILTINS") {
        Some(folder) => Some(PathBuf::from(folder)),
        None if is_release => None,
        None => Some(root.join("target/builtins")),
    };
    let is_watched = ready.is_some();
    let folder = ready.unwrap_or_else(|| plugins::build(root, &out));
    embed::write_table(&folder, is_watched, &out);
}

/// A variable that cargo sets for each build script.
fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("cargo sets {name}"))
}
