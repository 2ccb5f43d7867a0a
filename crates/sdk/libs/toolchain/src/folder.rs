//! Fills a folder with the components of plugin crates.
//!
//! Each crate becomes the component `<package>.wasm`, its precompiled code `<package>.cwasm`, and, unless a default chain uses
//! it, the compressed code `<package>.zst`. The file `dictionary` names the package whose code is the compression dictionary.
//! `made.json` records the inputs, so that only changed plugins are built again.
//! Unchanged files are not written, so that cargo does not rebuild the host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chain_plugin_toolchain::{BuildError, component, guest};
use rayon::prelude::*;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::Arguments;
use crate::compress::{compress, default_plugins};

/// A plugin that was built.
pub struct Built {
    /// The name of its package, and of its files.
    pub name: String,
    /// The component.
    pub component: Vec<u8>,
    /// Its code for the target.
    code: Vec<u8>,
    /// Whether this run compiled it.
    is_new: bool,
}

/// Builds the plugins that the arguments name.
pub fn fill(arguments: &Arguments) -> Result<(), BuildError> {
    let out = &arguments.out;
    let mut guests = arguments
        .manifests
        .iter()
        .map(|manifest| guest::find(manifest))
        .collect::<Result<Vec<_>, _>>()?;
    // The crates of built-in plugins mostly assemble JSON. The cryptography is in their dependencies.
    for guest in &mut guests {
        guest.optimize_for_size = true;
    }
    let modules = guest::build(&guests, None)?;
    std::fs::create_dir_all(out).map_err(fault_at(out))?;
    let stamp = out.join("made.json");
    let old = Made::read(&stamp);
    let tool = digest_of_this_program()?;
    let is_same_tool = old.tool == tool
        && old.target == arguments.target
        && old.is_release == arguments.is_release;
    let made: Vec<(Built, String)> = guests
        .par_iter()
        .zip(&modules)
        .map(|(guest, module)| {
            let name = &guest.package;
            let module = read(module)?;
            let digest = hex::encode(Sha256::digest(&module));
            let is_same = is_same_tool && old.plugins.get(name) == Some(&digest);
            let built = match is_same.then(|| stored(out, name)).flatten() {
                Some(built) => built,
                None => make(out, name, &module, &arguments.target)?,
            };
            Ok((built, digest))
        })
        .collect::<Result<_, BuildError>>()?;
    let plugins = made
        .iter()
        .map(|(built, digest)| (built.name.clone(), digest.clone()))
        .collect();
    let built: Vec<Built> = made.into_iter().map(|(built, _)| built).collect();
    remove_others(out, &built)?;
    write_compressed(out, arguments.is_release, &built)?;
    let made = Made {
        tool,
        target: arguments.target.clone(),
        is_release: arguments.is_release,
        plugins,
    };
    // Written last: after an interrupted build all is made again.
    write_if_changed(&stamp, made.to_json().as_bytes())?;
    Ok(())
}

/// What an earlier run left of a plugin.
fn stored(out: &Path, name: &str) -> Option<Built> {
    Some(Built {
        name: name.to_owned(),
        component: std::fs::read(out.join(format!("{name}.wasm"))).ok()?,
        code: std::fs::read(out.join(format!("{name}.cwasm"))).ok()?,
        is_new: false,
    })
}

fn make(out: &Path, name: &str, module: &[u8], target: &str) -> Result<Built, BuildError> {
    let (component, code) = component::compile(name, module, target)?;
    write_if_changed(&out.join(format!("{name}.wasm")), &component)?;
    write_if_changed(&out.join(format!("{name}.cwasm")), &code)?;
    Ok(Built {
        name: name.to_owned(),
        component,
        code,
        is_new: true,
    })
}

/// Writes `<package>.zst` for each plugin that a default chain does not use, and removes it for the others.
fn write_compressed(out: &Path, is_release: bool, built: &[Built]) -> Result<(), BuildError> {
    let defaults = default_plugins(built);
    let uncompressed = built
        .iter()
        .filter(|plugin| defaults.contains(&plugin.name));
    let base = uncompressed.max_by_key(|plugin| plugin.code.len());
    let (name, dictionary) = base.map_or(("", &[][..]), |base| (&base.name, &base.code));
    let record = out.join("dictionary");
    let is_new_dictionary = base.is_some_and(|base| base.is_new)
        || !std::fs::read_to_string(&record).is_ok_and(|previous| previous == name);
    built.par_iter().try_for_each(|plugin| {
        let path = out.join(format!("{}.zst", plugin.name));
        if defaults.contains(&plugin.name) {
            if path.exists() {
                std::fs::remove_file(&path).map_err(fault_at(&path))?;
            }
        } else if plugin.is_new || is_new_dictionary || !path.exists() {
            let compressed =
                compress(&plugin.code, dictionary, is_release).map_err(fault_at(&path))?;
            write_if_changed(&path, &compressed)?;
        }
        Ok::<_, BuildError>(())
    })?;
    write_if_changed(&record, name.as_bytes())
}

/// Takes away what an older tree left, which the host would embed.
fn remove_others(out: &Path, built: &[Built]) -> Result<(), BuildError> {
    for entry in std::fs::read_dir(out).map_err(fault_at(out))? {
        let path = entry.map_err(fault_at(out))?.path();
        let is_code = path
            .extension()
            .is_some_and(|it| it == "wasm" || it == "cwasm" || it == "zst");
        let name = path.file_stem().unwrap_or_default();
        if is_code && !built.iter().any(|plugin| name == plugin.name.as_str()) {
            std::fs::remove_file(&path).map_err(fault_at(&path))?;
        }
    }
    Ok(())
}

/// From what the files of a folder were made.
#[derive(Default)]
struct Made {
    /// Digest of the program that made them.
    tool: String,
    target: String,
    is_release: bool,
    /// Digest of the module of each plugin.
    plugins: BTreeMap<String, String>,
}

impl Made {
    fn read(path: &Path) -> Self {
        let tree: Value = std::fs::read(path)
            .ok()
            .and_then(|json| serde_json::from_slice(&json).ok())
            .unwrap_or_default();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let plugins = tree.get("plugins").and_then(Value::as_object);
        Self {
            tool: tree.get("tool").map(text).unwrap_or_default(),
            target: tree.get("target").map(text).unwrap_or_default(),
            is_release: tree.get("release") == Some(&Value::Bool(true)),
            plugins: plugins
                .into_iter()
                .flatten()
                .map(|(name, digest)| (name.clone(), text(digest)))
                .collect(),
        }
    }

    fn to_json(&self) -> String {
        json!({
            "tool": self.tool,
            "target": self.target,
            "release": self.is_release,
            "plugins": self.plugins,
        })
        .to_string()
    }
}

/// Another build of this tool may wrap and compile otherwise.
fn digest_of_this_program() -> Result<String, BuildError> {
    let path = std::env::current_exe().map_err(fault_at(Path::new("chain-plugin")))?;
    Ok(hex::encode(Sha256::digest(read(&path)?)))
}

fn fault_at(path: &Path) -> impl FnOnce(std::io::Error) -> BuildError + use<> {
    let path = path.to_path_buf();
    |source| BuildError::File { path, source }
}

fn read(path: &PathBuf) -> Result<Vec<u8>, BuildError> {
    std::fs::read(path).map_err(fault_at(path))
}

/// Writes a file if its content changed.
fn write_if_changed(path: &Path, bytes: &[u8]) -> Result<(), BuildError> {
    if std::fs::read(path).is_ok_and(|old| old == bytes) {
        return Ok(());
    }
    std::fs::write(path, bytes).map_err(fault_at(path))
}
