//! Fills a folder with the components of plugin crates.
//!
//! Each crate becomes the component `<package>.wasm` and its precompiled code `<package>.cwasm`. A debug build of the host finds these
//! files through `index.json`. That index also records the build inputs, so that only changed plugins are built again. A release build of
//! the host embeds the files through `table.rs`. Unchanged files are not written, so that Cargo does not rebuild the host.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chain_plugin_toolchain::index::{self, Entry};
use chain_plugin_toolchain::{BuildError, CONTRACT, component, guest, section};
use rayon::prelude::*;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use crate::Arguments;

/// The file extensions of a component and of its precompiled code.
const EXTENSIONS: [&str; 2] = ["wasm", "cwasm"];

/// The source files of the `chain-plugin` tool. If one of them changes, every plugin is rebuilt. The tool's executable is not checked for
/// changes, because its debug and release builds produce the same plugins.
const SOURCES: [&str; 16] = [
    CONTRACT,
    include_str!("../../../../../Cargo.lock"),
    include_str!("../../../../../Cargo.toml"),
    include_str!("../Cargo.toml"),
    include_str!("component.rs"),
    include_str!("engine.rs"),
    include_str!("folder.rs"),
    include_str!("guest.rs"),
    include_str!("guest_panic.rs"),
    include_str!("index.rs"),
    include_str!("lib.rs"),
    include_str!("main.rs"),
    include_str!("prune.rs"),
    include_str!("section.rs"),
    include_str!("template.rs"),
    include_str!("warm.rs"),
];

/// Builds the plugins that the arguments name.
#[allow(clippy::print_stderr)]
pub fn fill(arguments: &Arguments) -> Result<(), BuildError> {
    let out = &arguments.out;
    let guests = guest::find_all(&arguments.manifests)?;
    let modules = guest::build_with_profile(&guests, None, &arguments.profile)?;
    std::fs::create_dir_all(out).map_err(fault_at(out))?;
    let lock = std::fs::File::create(out.join("lock")).map_err(fault_at(out))?;
    lock.lock().map_err(fault_at(out))?;
    let old = index::read(out).unwrap_or_default();
    let tool = Sha256::new_with_prefix(SOURCES.concat()).chain_update(&arguments.target);
    let plugins: BTreeMap<String, Entry> = guests
        .par_iter()
        .zip(&modules)
        .map(|(guest, module)| {
            let name = &guest.package;
            let module = read(module)?;
            let [wasm, cwasm] = EXTENSIONS.map(|extension| out.join(format!("{name}.{extension}")));
            // Compute the build fingerprint from the output files as well as the inputs. This detects an interrupted build that replaced
            // the output files but did not update the index.
            let fingerprint = |component: &[u8], code: &[u8]| {
                let inputs = tool.clone().chain_update(&module);
                hex::encode(inputs.chain_update(component).chain_update(code).finalize())
            };
            if let (Some(entry), Ok(component), Ok(code)) =
                (old.get(name), read(&wasm), read(&cwasm))
                && entry.fingerprint == fingerprint(&component, &code)
            {
                return Ok((name.clone(), entry.clone()));
            }
            eprintln!("Precompiling {name}");
            let (component, code) = component::compile(name, &module, &arguments.target)?;
            write_if_changed(&wasm, &component)?;
            write_if_changed(&cwasm, &code)?;
            let Ok(Some(descriptor)) = section::read(&component, section::DESCRIPTOR) else {
                return Err(BuildError::NoPlugin { what: name.clone() });
            };
            let mut entry = Entry::default();
            entry.descriptor = String::from_utf8_lossy(descriptor).into_owned();
            entry.digest = format!("sha256:{}", hex::encode(Sha256::digest(&component)));
            entry.fingerprint = fingerprint(&component, &code);
            Ok((name.clone(), entry))
        })
        .collect::<Result<_, BuildError>>()?;
    write_if_changed(
        &out.join(index::FILE),
        json!(plugins).to_string().as_bytes(),
    )?;
    write_if_changed(&out.join("table.rs"), table(&plugins).as_bytes())?;
    remove_others(out, &plugins)
}

/// Returns Rust source that embeds the plugins. It needs `chain_runtime::builtin::Code` in scope.
fn table(plugins: &BTreeMap<String, Entry>) -> String {
    let mut rows = Vec::new();
    let mut template_engine = "None".to_owned();
    for (name, entry) in plugins {
        let code = format!("&Page(*include_bytes!(\"{name}.cwasm\")).0");
        if name == index::TEMPLATE_ENGINE {
            template_engine = format!("Some((include_bytes!(\"{name}.wasm\"), {code}))");
        } else {
            rows.push(format!(
                "({:?}, {:?}, {code})",
                entry.descriptor, entry.digest
            ));
        }
    }
    format!(
        "/// Aligned to an x86-64 page, so that the code can be executed where it is stored.
#[repr(C, align(4096))]
struct Page<const N: usize>([u8; N]);

/// Descriptor, digest and precompiled code of each built-in plugin.
pub static BUILT_IN: &[(&str, &str, Code)] = &[{}];

/// The component and the precompiled code of the template engine.
pub static TEMPLATE_ENGINE: Option<(&[u8], Code)> = {template_engine};
",
        rows.join(",\n")
    )
}

/// Removes the files of plugins that no longer exist.
fn remove_others(out: &Path, plugins: &BTreeMap<String, Entry>) -> Result<(), BuildError> {
    for entry in std::fs::read_dir(out).map_err(fault_at(out))? {
        let path = entry.map_err(fault_at(out))?.path();
        let is_code = path
            .extension()
            .is_some_and(|suffix| EXTENSIONS.iter().any(|extension| suffix == *extension));
        let name = path.file_stem().unwrap_or_default();
        if is_code && !plugins.contains_key(&*name.to_string_lossy()) {
            std::fs::remove_file(&path).map_err(fault_at(&path))?;
        }
    }
    Ok(())
}

fn fault_at(path: &Path) -> impl FnOnce(std::io::Error) -> BuildError + use<> {
    let path = path.to_path_buf();
    |source| BuildError::File { path, source }
}

fn read(path: &PathBuf) -> Result<Vec<u8>, BuildError> {
    std::fs::read(path).map_err(fault_at(path))
}

/// Replaces a file if its content changed. A running program may have mapped the old file, so it is never written in place.
fn write_if_changed(path: &Path, bytes: &[u8]) -> Result<(), BuildError> {
    if std::fs::read(path).is_ok_and(|old| old == bytes) {
        return Ok(());
    }
    let temporary = path.with_added_extension("tmp");
    std::fs::write(&temporary, bytes).map_err(fault_at(&temporary))?;
    std::fs::rename(&temporary, path).map_err(fault_at(path))
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_source_file_is_part_of_the_fingerprint() {
        for file in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src")).unwrap() {
            let path = file.unwrap().path();
            let text = std::fs::read_to_string(&path).unwrap();
            assert!(super::SOURCES.contains(&&*text), "{}", path.display());
        }
    }
}
