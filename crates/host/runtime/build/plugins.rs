//! Compiles the built-in plugins during a host build, by building and running `chain-plugin`.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

use crate::variable;

/// The repository paths that contain the source code of the built-in plugins.
const SOURCES: [&str; 8] = [
    "Cargo.lock",
    "Cargo.toml",
    "crates/cita-cloud",
    "crates/fabric",
    "crates/quorum",
    "crates/sdk",
    "plugins",
    "wit",
];

/// Environment variables of the outer build that must not affect the plugin build.
const FOREIGN: [&str; 5] = [
    "CARGO_BUILD_TARGET",
    "CARGO_ENCODED_RUSTFLAGS",
    "RUSTC_WORKSPACE_WRAPPER",
    "RUSTC_WRAPPER",
    "RUSTFLAGS",
];

/// Builds all plugins, and precompiles them for this build's target. Returns the folder that contains the results.
///
/// The program `chain-plugin` builds the plugins. That program is itself compiled with the `dev` profile, which optimizes only the
/// performance-critical dependencies. The profile does not affect the resulting components. The program and the plugins are cached for
/// other builds of the same target. The cache is in folders that the outer Cargo process has not locked.
pub fn build(root: &Path, out: &Path) -> PathBuf {
    for source in SOURCES {
        println!("cargo::rerun-if-changed={}", root.join(source).display());
    }
    let (host, target) = (variable("HOST"), variable("TARGET"));
    let (shared, folder) = (target_folder(out), out.join("builtins"));
    let mut cargo = Command::new(variable("CARGO"));
    cargo
        .current_dir(root)
        .args(["run", "--locked", "--package", "chain-plugin-toolchain"])
        .args(["--bin", "chain-plugin", "--target-dir"])
        .arg(shared.join("toolchain"));
    if host != target {
        cargo.args(["--features", "all-targets"]);
    }
    cargo.args(["--", "--target", &target]);
    cargo.arg(&folder).args(manifests(root));
    // `chain-plugin` builds the plugins in the subfolder `guests` of this target folder.
    cargo.env("CARGO_TARGET_DIR", &shared);
    for name in FOREIGN {
        cargo.env_remove(name);
    }
    let status = run_with_progress(&mut cargo).expect("cargo starts");
    assert!(
        status.success(),
        "the built-in plugins could not be built: see above\n\
         hint: they are compiled for wasm32-unknown-unknown: `rustup target add wasm32-unknown-unknown`"
    );
    folder
}

/// Runs `command`, and copies its messages to the terminal, because Cargo shows a build script's output only after a failure.
#[expect(
    clippy::disallowed_methods,
    reason = "a build script reports on stderr"
)]
fn run_with_progress(command: &mut Command) -> io::Result<ExitStatus> {
    let Ok(mut terminal) = File::options().write(true).open("/dev/tty") else {
        return command.status();
    };
    let mut child = command.stderr(Stdio::piped()).spawn()?;
    let messages = BufReader::new(child.stderr.take().expect("stderr is piped"));
    for line in messages.split(b'\n') {
        let line = String::from_utf8_lossy(&line?).into_owned();
        writeln!(io::stderr(), "{line}")?;
        // Print the line after an escape sequence that erases Cargo's progress bar. Ignore write errors, because a closed terminal must not
        // fail the build.
        let _ = writeln!(terminal, "\r\x1b[K{line}");
    }
    child.wait()
}

/// Returns the cargo target folder that contains `out`, the build script's output folder.
fn target_folder(out: &Path) -> PathBuf {
    let is_target = |folder: &&Path| folder.join("CACHEDIR.TAG").exists();
    out.ancestors().find(is_target).unwrap_or(out).to_path_buf()
}

/// Returns the manifests of the crates that compile to components.
fn manifests(root: &Path) -> Vec<PathBuf> {
    let entries = |folder: PathBuf| {
        let entries = std::fs::read_dir(folder).into_iter().flatten();
        entries.filter_map(|entry| entry.ok().map(|entry| entry.path()))
    };
    let mut found: Vec<PathBuf> = entries(root.join("plugins"))
        .flat_map(entries)
        .map(|plugin| plugin.join("Cargo.toml"))
        .filter(|manifest| {
            std::fs::read_to_string(manifest).is_ok_and(|text| text.contains("\"cdylib\""))
        })
        .collect();
    found.sort();
    found
}
