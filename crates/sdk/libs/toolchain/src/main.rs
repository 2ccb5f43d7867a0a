//! `chain-plugin [--target TRIPLE] [--profile NAME] OUT MANIFEST...`: builds plugin crates into a folder, for the host to embed.

mod folder;

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;

use chain_diagnostic::{Diagnose as _, with_causes};
use chain_plugin_toolchain::{BuildError, engine};

/// The command-line arguments.
struct Arguments {
    /// The target to compile the components for.
    target: String,
    /// The Cargo profile of the plugins.
    profile: String,
    /// The output directory. Files of plugins that are not in `manifests` are removed from it.
    out: PathBuf,
    /// The plugins' Cargo.toml files.
    manifests: Vec<PathBuf>,
}

fn main() -> ExitCode {
    let Some(arguments) = parse(std::env::args_os().skip(1)) else {
        return usage();
    };
    match folder::fill(&arguments) {
        Ok(()) => ExitCode::SUCCESS,
        Err(fault) => {
            report(&fault);
            ExitCode::FAILURE
        }
    }
}

fn parse(mut words: impl Iterator<Item = OsString>) -> Option<Arguments> {
    let mut target = engine::TARGET.to_owned();
    let mut profile = "plugins".to_owned();
    let out = loop {
        let word = words.next()?;
        match word.to_str() {
            Some("--target") => target = words.next()?.into_string().ok()?,
            Some("--profile") => profile = words.next()?.into_string().ok()?,
            Some(flag) if flag.starts_with('-') => return None,
            _ => break PathBuf::from(word),
        }
    };
    let manifests: Vec<PathBuf> = words.map(PathBuf::from).collect();
    (!manifests.is_empty()).then_some(Arguments {
        target,
        profile,
        out,
        manifests,
    })
}

#[allow(clippy::print_stderr)]
fn usage() -> ExitCode {
    eprintln!("usage: chain-plugin [--target TRIPLE] [--profile NAME] OUT MANIFEST...");
    ExitCode::from(2)
}

#[allow(clippy::print_stderr)]
fn report(fault: &BuildError) {
    eprintln!("error: {}", with_causes(fault).with_hints());
}
