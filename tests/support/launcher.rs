//! Starts `kubectl chain` without access to the developer's own folders and clusters.

use std::ffi::OsStr;
use std::path::Path;
use std::process::{Command, CommandEnvs};

/// The path of the built `kubectl-chain`.
pub const PROGRAM: &str = env!("CARGO_BIN_EXE_kubectl-chain");

/// Builds `kubectl chain` in the environment of [`process`].
pub fn command(home: impl AsRef<Path>) -> assert_cmd::Command {
    process(PROGRAM, home).into()
}

/// Builds `program` for a user who has the folder `home` and no cluster. Set `KUBECONFIG` to give the user a cluster.
///
/// The program can also be a shell that starts [`PROGRAM`].
pub fn process(program: impl AsRef<OsStr>, home: impl AsRef<Path>) -> Command {
    let home = home.as_ref();
    let mut command = Command::new(program);
    command
        .env("HOME", home)
        .env("KUBECONFIG", home.join("none"))
        .env("CHAIN_TEST_EMPTY_PODS", "1");
    for (name, _) in std::env::vars_os() {
        if name.as_encoded_bytes().starts_with(b"XDG_") {
            command.env_remove(name);
        }
    }
    command
}

/// Builds a command for `program` that has the same environment changes as another command.
pub fn with_variables(program: impl AsRef<OsStr>, variables: CommandEnvs<'_>) -> Command {
    let mut command = Command::new(program);
    for (name, value) in variables {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command
}
