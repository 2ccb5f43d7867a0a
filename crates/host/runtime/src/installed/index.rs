//! The index of installed plugins. This single file holds all descriptors, and every command reads it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::SystemTime;

use cap_std::fs::Dir;
use serde::{Deserialize, Serialize};

use super::{InstalledPlugin, file_name};
use crate::component::Plugin;
use chain_process::own_folder::{self, replace};

/// The index's file name in the folder of installed plugins.
pub(super) const NAME: &str = "index.json";
/// The index format that this version writes.
const FORMAT: u32 = 1;

#[derive(Serialize)]
struct Written<'a> {
    format: u32,
    plugins: &'a [InstalledPlugin],
}

#[derive(Deserialize)]
struct Index {
    format: u32,
    plugins: Vec<InstalledPlugin>,
}

/// The format version of an index file. This is the only field that every version of the index has.
#[derive(Deserialize)]
struct Format {
    format: u32,
}

/// Why the index could not be read.
pub(super) enum Fault {
    /// The folder cannot be read, or other users can write to the index.
    Folder(io::Error),
    /// The index is missing or malformed.
    Damaged(String),
    /// A newer version wrote the index.
    Later,
}

/// Reads the index. A folder with neither an index nor components has no plugins.
pub(super) fn read(folder: &Dir) -> Result<Vec<InstalledPlugin>, Fault> {
    let bytes = match own_folder::read(folder, NAME) {
        Ok(bytes) => bytes,
        Err(fault) if fault.kind() == io::ErrorKind::NotFound => {
            let components = components(folder).map_err(Fault::Folder)?;
            return if components.is_empty() {
                Ok(Vec::new())
            } else {
                Err(Fault::Damaged("the file is missing".to_owned()))
            };
        }
        Err(fault) => return Err(Fault::Folder(fault)),
    };
    let is_later = |format: u32| format > FORMAT;
    match serde_json::from_slice::<Index>(&bytes) {
        Ok(index) if is_later(index.format) => Err(Fault::Later),
        Ok(index) => Ok(index.plugins),
        Err(fault) => {
            let format = serde_json::from_slice::<Format>(&bytes);
            Err(if format.is_ok_and(|header| is_later(header.format)) {
                Fault::Later
            } else {
                Fault::Damaged(fault.to_string())
            })
        }
    }
}

/// Writes the index atomically.
pub(super) fn write(folder: &Dir, plugins: &[InstalledPlugin]) -> io::Result<()> {
    let index = Written {
        format: FORMAT,
        plugins,
    };
    replace(folder, NAME, &[&serde_json::to_vec(&index)?])
}

/// Rebuilds the entries from the component files. Keeps the newest file for each plugin name, and skips damaged files.
pub(super) fn from_components(folder: &Dir, path: &Path) -> io::Result<Vec<InstalledPlugin>> {
    let mut newest: BTreeMap<String, (SystemTime, InstalledPlugin)> = BTreeMap::new();
    for name in components(folder)? {
        let time = folder.metadata(&name)?.modified()?.into_std();
        let Ok(plugin) = Plugin::from_file(&path.join(&name)) else {
            continue;
        };
        let is_whole = file_name(&plugin.digest) == name;
        let known = newest.get(plugin.name());
        if is_whole && known.is_none_or(|(other, _)| *other <= time) {
            let entry = InstalledPlugin::new(&plugin, "", "");
            newest.insert(plugin.name().to_owned(), (time, entry));
        }
    }
    Ok(newest.into_values().map(|(_, entry)| entry).collect())
}

/// Deletes the component files that the index does not list. The parameter `alone` means that this process holds the folder's lock. In that
/// case, also deletes the temporary files of killed processes. If a deletion fails, the next change of the index tries again.
pub(super) fn remove_unnamed(folder: &Dir, plugins: &[InstalledPlugin], alone: bool) {
    let named: Vec<String> = plugins
        .iter()
        .map(|plugin| file_name(&plugin.digest))
        .collect();
    for name in names(folder).unwrap_or_default() {
        let is_unnamed = is_component(&name) && !named.contains(&name);
        let is_left = alone
            && Path::new(&name)
                .extension()
                .is_some_and(|extension| extension == "tmp");
        if is_unnamed || is_left {
            let _ = folder.remove_file(&name);
        }
    }
}

/// The names of the component files in a folder.
pub(super) fn components(folder: &Dir) -> io::Result<Vec<String>> {
    let mut names = names(folder)?;
    names.retain(|name| is_component(name));
    Ok(names)
}

fn is_component(name: &str) -> bool {
    let digits = name.strip_suffix(".wasm");
    digits.is_some_and(|stem| stem.len() == 64 && stem.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

fn names(folder: &Dir) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in folder.entries()? {
        names.extend(entry?.file_name().into_string());
    }
    Ok(names)
}
