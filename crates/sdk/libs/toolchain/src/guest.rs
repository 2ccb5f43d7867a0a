//! Runs cargo, which compiles plugin crates to core modules for `wasm32-unknown-unknown`.

use std::path::{Path, PathBuf};
use std::process::Command;

use cargo_metadata::{CrateType, Metadata, MetadataCommand};

use crate::BuildError;

/// The target triple of guests.
pub const TRIPLE: &str = "wasm32-unknown-unknown";

/// The compiler flag that selects 32-bit limbs in the `RustCrypto` curves. For WebAssembly, these crates default to 64-bit limbs. But
/// stable WebAssembly has no instruction for a 128-bit product, so each multiplication of 64-bit limbs would be a function call.
const LIMB_SIZE: &str = r#"--cfg=cpubits="32""#;

/// A plugin crate, as described by Cargo's metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Guest {
    /// The package name.
    pub package: String,
    /// The library name, which determines the module's file name.
    pub library: String,
    /// The path of the crate's `Cargo.toml`.
    pub manifest: PathBuf,
    /// Cargo's target directory.
    pub target: PathBuf,
    /// The workspace root.
    pub root: PathBuf,
    /// The SDK's directory, if the plugin uses the SDK as a path dependency.
    pub sdk: Option<PathBuf>,
    /// Whether the crate is also built as a Rust library, for example for its tests.
    pub is_rust_library: bool,
}

/// Finds the package and library of `manifest`, which is a `Cargo.toml` or its directory.
pub fn find(manifest: &Path) -> Result<Guest, BuildError> {
    find_in(&mut None, manifest)
}

/// Like [`find`], but finds several packages of one workspace with a single run of Cargo.
pub fn find_all(manifests: &[PathBuf]) -> Result<Vec<Guest>, BuildError> {
    let mut workspace = None;
    manifests
        .iter()
        .map(|manifest| find_in(&mut workspace, manifest))
        .collect()
}

fn find_in(workspace: &mut Option<Metadata>, manifest: &Path) -> Result<Guest, BuildError> {
    let manifest = if manifest.is_dir() {
        manifest.join("Cargo.toml")
    } else {
        manifest.to_path_buf()
    };
    let manifest = manifest.canonicalize().map_err(|source| BuildError::File {
        path: manifest.clone(),
        source,
    })?;
    let metadata = match workspace {
        Some(metadata) => metadata,
        None => workspace.insert(
            MetadataCommand::new()
                .manifest_path(&manifest)
                .no_deps()
                .exec()
                .map_err(|source| BuildError::Metadata {
                    path: manifest.clone(),
                    source,
                })?,
        ),
    };
    let package = metadata
        .packages
        .iter()
        // Canonicalize Cargo's path before comparing. On Windows, a canonical path has a prefix that Cargo may omit.
        .find(|package| package.manifest_path.canonicalize().ok().as_ref() == Some(&manifest))
        .ok_or_else(|| BuildError::NoLibrary {
            path: manifest.clone(),
        })?;
    let library = package
        .targets
        .iter()
        .find(|target| target.crate_types.contains(&CrateType::CDyLib))
        .ok_or_else(|| BuildError::NoLibrary {
            path: manifest.clone(),
        })?;
    Ok(Guest {
        package: package.name.to_string(),
        library: library.name.replace('-', "_"),
        manifest,
        target: metadata.target_directory.clone().into(),
        root: metadata.workspace_root.clone().into(),
        is_rust_library: library.crate_types.len() > 1,
        sdk: package
            .dependencies
            .iter()
            .find(|dependency| dependency.name == "chain-plugin-sdk")
            .and_then(|dependency| dependency.path.clone())
            .map(cargo_metadata::camino::Utf8PathBuf::into_std_path_buf),
    })
}

/// Builds guests that share a workspace, in one run of cargo, and returns the path of each module.
pub fn build(guests: &[Guest], target: Option<&Path>) -> Result<Vec<PathBuf>, BuildError> {
    build_with_profile(guests, target, "release")
}

/// Like [`build`], with a Cargo profile. The profile must inherit from `release`, to get the settings that all guests need.
pub fn build_with_profile(
    guests: &[Guest],
    target: Option<&Path>,
    profile: &str,
) -> Result<Vec<PathBuf>, BuildError> {
    let Some(first) = guests.first() else {
        return Ok(Vec::new());
    };
    let target = target.map_or_else(|| first.target.join("guests"), Path::to_path_buf);
    compile(guests, first, &target, profile)?;
    let folder = target.join(TRIPLE).join(profile);
    let module = |guest: &Guest| folder.join(format!("{}.wasm", guest.library));
    Ok(guests.iter().map(module).collect())
}

/// Runs cargo in the workspace of the first guest (`first`). Cargo's messages go to stderr.
fn compile(
    guests: &[Guest],
    first: &Guest,
    target: &Path,
    profile: &str,
) -> Result<(), BuildError> {
    let mut cargo = cargo_for_wasm()?;
    cargo
        .arg("build")
        .args(["--profile", profile])
        .arg("--target")
        .arg(TRIPLE)
        .arg("--lib");
    cargo
        .arg("--manifest-path")
        .arg(&first.manifest)
        .arg("--target-dir")
        .arg(target);
    for guest in guests {
        cargo.arg("--package").arg(&guest.package);
    }
    // Turn off link-time optimization (LTO) if a guest is also an rlib. Cargo skips LTO for such a library anyway, but would still
    // prepare the dependencies for LTO.
    let skips_lto = guests.iter().any(|guest| guest.is_rust_library);
    for (name, value) in [
        ("OPT_LEVEL", "3"),
        ("LTO", if skips_lto { "false" } else { "fat" }),
        ("CODEGEN_UNITS", "1"),
        ("PANIC", "abort"),
        ("STRIP", "symbols"),
    ] {
        cargo.env(format!("CARGO_PROFILE_RELEASE_{name}"), value);
    }
    // Remove the environment variables that an outer cargo or toolchain may have set, so that they do not affect this build.
    for name in [
        "CARGO_TARGET_DIR",
        "RUSTFLAGS",
        "RUSTUP_TOOLCHAIN",
        "RUSTC_WRAPPER",
    ] {
        cargo.env_remove(name);
    }
    cargo.env("CARGO_ENCODED_RUSTFLAGS", rustflags(first));
    let what = guests
        .iter()
        .map(|guest| guest.package.as_str())
        .collect::<Vec<_>>()
        .join(", ");
    let status = cargo.status().map_err(|source| BuildError::File {
        path: PathBuf::from("cargo"),
        source,
    })?;
    if !status.success() {
        return Err(BuildError::Cargo {
            what,
            status: status.to_string(),
        });
    }
    Ok(())
}

/// Returns the rustc flags for guests, in the format of `CARGO_ENCODED_RUSTFLAGS`. The flags remove local paths from the module, so
/// that a plugin's digest does not depend on the checkout location.
fn rustflags(guest: &Guest) -> String {
    let mut rustflags = vec![LIMB_SIZE.to_owned()];
    let mut remap = |folder: &Path, name: &str| {
        rustflags.push(format!("--remap-path-prefix={}={name}", folder.display()));
    };
    // Add the path prefixes from general to specific, because rustc applies the last prefix that matches.
    if let Some(home) = home("CARGO_HOME", ".cargo") {
        remap(&home, "cargo");
    }
    if let Some(sdk) = &guest.sdk {
        remap(sdk, "chain-plugin-sdk");
    }
    remap(&guest.root, "workspace");
    rustflags.join("\u{1f}")
}

fn home(variable: &str, folder: &str) -> Option<PathBuf> {
    std::env::var_os(variable)
        .map(PathBuf::from)
        .or_else(|| Some(std::env::home_dir()?.join(folder)))
}

/// Returns a cargo command, or an error if the compiler lacks [`TRIPLE`].
fn cargo_for_wasm() -> Result<Command, BuildError> {
    let folder = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", TRIPLE])
        .output();
    let has_target = folder
        .is_ok_and(|output| Path::new(String::from_utf8_lossy(&output.stdout).trim()).is_dir());
    has_target
        .then(|| Command::new("cargo"))
        .ok_or(BuildError::NoTarget)
}
