//! Builds plugins from Rust crates, from folders of templates, and from components that another toolchain compiled.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use chain_plugin_toolchain::{component, guest};
use chain_runtime::contract::Topology;
use chain_runtime::sandbox::EmptyView;
use chain_runtime::{Plugin, Runtime, Sandbox, is_file_name, template};

use crate::error::{Error, Result, cannot};

/// A plugin file that was written.
pub struct Built {
    /// The path of the file.
    pub path: PathBuf,
    /// The size of the file in bytes.
    pub size: usize,
    /// The digest of the plugin.
    pub digest: String,
}

/// Builds a plugin from each path in `sources`. Compiles all Rust crates immediately. The returned iterator then writes one plugin file to
/// the folder `out` per item, starting with the crates.
pub fn build(
    sources: Vec<PathBuf>,
    out: &Path,
    runtime: &Runtime,
) -> Result<impl Iterator<Item = Result<Built>>> {
    let (folders, sources): (Vec<_>, Vec<_>) = sources
        .into_iter()
        .partition(|path| template::is_folder(path));
    let is_component = |path: &PathBuf| path.to_str().is_some_and(is_file_name);
    let (components, crates): (Vec<_>, Vec<_>) = sources.into_iter().partition(is_component);
    let guests = crates.iter().map(|manifest| guest::find(manifest));
    let guests = guests.collect::<Result<Vec<_>, _>>()?;
    let modules = guest::build(&guests, None)?;
    std::fs::create_dir_all(out).map_err(cannot("create", out))?;
    let read = |path: &Path| std::fs::read(path).map_err(cannot("read", path));
    let from_crates = guests.into_iter().zip(modules).map(move |(guest, module)| {
        let bytes = component::componentize(&guest.package, &read(&module)?)?;
        write(out.join(format!("{}.wasm", guest.package)), &bytes)
    });
    let from_components = components.into_iter().map(move |path| {
        let name = path.file_name().unwrap_or_default();
        let bytes = component::stamp(&name.to_string_lossy(), &read(&path)?)?;
        write(out.join(name), &bytes)
    });
    let from_folders = folders.into_iter().map(move |folder| {
        let plugin = Arc::new(Plugin::from_file(&folder)?);
        check_syntax(&plugin, runtime)?;
        let path = out.join(format!("{}.wasm", plugin.name()));
        write(path, &plugin.component()?.unwrap_or_default())
    });
    Ok(from_crates.chain(from_components).chain(from_folders))
}

/// Checks the plugin's templates for syntax errors. It does so by opening a session for an empty chain, which compiles all templates.
fn check_syntax(plugin: &Arc<Plugin>, runtime: &Runtime) -> Result<()> {
    let topology = Topology {
        chain: String::new(),
        stack: String::new(),
        release: String::new(),
        subjects: Vec::new(),
        host_features: Vec::new(),
        extra: "{}".to_owned(),
    };
    Sandbox::new(runtime, plugin, Arc::new(EmptyView))?.open(&topology)?;
    Ok(())
}

/// Writes a plugin file. Fails without writing if the host could not load the plugin.
fn write(path: PathBuf, bytes: &[u8]) -> Result<Built> {
    let plugin = Plugin::from_component(&path.display().to_string(), bytes.to_vec())?;
    if plugin.descriptor.name.is_empty() {
        return Err(Error::Unnamed(path));
    }
    std::fs::write(&path, bytes).map_err(cannot("write", &path))?;
    let (size, digest) = (bytes.len(), plugin.digest);
    Ok(Built { path, size, digest })
}
