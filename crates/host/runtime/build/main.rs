//! Selects where the built-in plugins come from. The first row that applies counts.
//!
//! | Build | Source of the plugins |
//! | --- | --- |
//! | `make build`, which sets `CHAIN_MAIN_BUILTINS` | The binary's `main.rs` embeds them, so a change to a plugin rebuilds no library. |
//! | With `CHAIN_BUILTINS` | This crate embeds that folder. |
//! | Release, such as `cargo install` | This script builds them, and this crate embeds them. |
//! | Debug, in a clone (`.cargo/config.toml`) | The program loads `target/builtins` when it starts. |
//! | Debug, as a dependency | This crate embeds `target/builtins`, if `make plugins` has filled it. |
//!
//! The components are not committed. Committing them would shorten the first build by minutes, but every change to a plugin or the SDK
//! would add 3 MB of unreviewable binaries to the history, and cause merge conflicts.

#![allow(clippy::expect_used, clippy::panic, clippy::print_stdout)]

mod plugins;

use std::path::PathBuf;

fn main() {
    println!("cargo::rerun-if-changed=build");
    let package = PathBuf::from(variable("CARGO_MANIFEST_DIR"));
    let root = package
        .ancestors()
        .nth(3)
        .expect("the package is in crates/host");
    let default = root.join("target/builtins");
    let embedded = if setting("CHAIN_MAIN_BUILTINS").is_some() {
        None
    } else if let Some(folder) = setting("CHAIN_BUILTINS") {
        Some(folder)
    } else if variable("PROFILE") == "release" {
        Some(plugins::build(root, variable("OUT_DIR").as_ref()))
    } else if setting("CHAIN_CLONE").is_some() {
        println!(
            "cargo::rustc-env=CHAIN_BUILTINS_FOLDER={}",
            default.display()
        );
        None
    } else {
        Some(default)
    };
    let table = embedded
        .map(|folder| folder.join("table.rs"))
        .filter(|table| {
            if !table.exists() {
                println!("cargo::rerun-if-changed={}", table.display());
                println!(
                    "cargo::warning={} is missing: run `make plugins` first",
                    table.display()
                );
            }
            table.exists()
        });
    let table = table.unwrap_or_else(|| "build/empty_table.rs".into());
    println!(
        "cargo::rustc-env=CHAIN_BUILTINS_TABLE={}",
        package.join(table).display()
    );
}

/// Reads an optional variable, and makes Cargo run this script again when it changes.
fn setting(name: &str) -> Option<PathBuf> {
    println!("cargo::rerun-if-env-changed={name}");
    std::env::var_os(name).map(PathBuf::from)
}

/// Returns an environment variable that cargo sets for every build script.
fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("cargo sets {name}"))
}
