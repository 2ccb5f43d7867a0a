//! Fills a folder with the components of plugin crates.
//!
//! Each crate becomes the component `<package>.wasm` and its precompiled code `<package>.cwasm`.
//! `made.json` records the inputs, so that only changed plugins are built again.
//! Unchanged files are not written, so that cargo does not rebuild the host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chain_plugin_toolchain::{BuildError, component, guest};
use rayon::prelude::*;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::Arguments;

/// The file extensions of a component and of its precompiled code.
const EXTENSIONS: [&str; 2] = ["wasm", "cwasm"];

/// Builds the plugins that the arguments name.
#[allow(clippy::print_stderr)]
pub fn fill(arguments: &Arguments) -> Result<(), BuildError> {
    let out = &arguments.out;
    let guests = arguments
        .manifests
        .iter()
        .map(|manifest| guest::find(manifest))
        .collect::<Result<Vec<_>, _>>()?;
    let modules = guest::build_with_profile(&guests, None, &arguments.profile)?;
    std::fs::create_dir_all(out).map_err(fault_at(out))?;
    let stamp = out.join("made.json");
    let old = Made::read(&stamp);
    let tool = digest_of_this_program()?;
    let is_same_tool = old.tool == tool && old.target == arguments.target;
    let plugins = guests
        .par_iter()
        .zip(&modules)
        .map(|(guest, module)| {
            let name = &guest.package;
            let module = read(module)?;
            let digest = hex::encode(Sha256::digest(&module));
            let [wasm, cwasm] = EXTENSIONS.map(|extension| out.join(format!("{name}.{extension}")));
            let is_same = is_same_tool && old.plugins.get(name) == Some(&digest);
            if !(is_same && wasm.exists() && cwasm.exists()) {
                eprintln!("Precompiling {name}");
                let (component, code) = component::compile(name, &module, &arguments.target)?;
                write_if_changed(&wasm, &component)?;
                write_if_changed(&cwasm, &code)?;
            }
            Ok((name.clone(), digest))
        })
        .collect::<Result<_, BuildError>>()?;
    remove_others(out, &plugins)?;
    let made = Made {
        tool,
        target: arguments.target.clone(),
        plugins,
    };
    // Written last: after an interrupted build all is made again.
    write_if_changed(&stamp, made.to_json().as_bytes())?;
    Ok(())
}

/// Takes away what an older tree left, which the host would embed.
fn remove_others(out: &Path, plugins: &BTreeMap<String, String>) -> Result<(), BuildError> {
    for entry in std::fs::read_dir(out).map_err(fault_at(out))? {
        let path = entry.map_err(fault_at(out))?.path();
        let is_code = path
            .extension()
            .is_some_and(|it| EXTENSIONS.iter().any(|extension| it == *extension));
        let name = path.file_stem().unwrap_or_default();
        if is_code && !plugins.contains_key(&*name.to_string_lossy()) {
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
