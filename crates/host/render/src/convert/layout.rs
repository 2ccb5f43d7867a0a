//! Handles tools that write a whole folder instead of one file. The plugin's descriptor names the files to read in that folder, such as
//! `config/genesis.json`.

use std::path::{Path, PathBuf};

use chain_plugin_sdk::descriptor::Format;

use super::{Reader, beside};

/// A file in a subfolder of another tool's output folder.
pub struct NestedFile<'a> {
    /// The output folder.
    pub root: PathBuf,
    /// The file's path relative to the output folder, such as `config/genesis.json`.
    pub name: &'a str,
}

fn nested_names(format: &Format) -> impl Iterator<Item = &str> {
    let names = format.detect.iter().map(String::as_str);
    names.filter(|name| name.contains('/') && beside::below(Path::new(name)))
}

/// Whether a file name alone identifies the format. In a folder, such a format takes precedence over the others.
pub fn is_detected_by_name(format: &Format) -> bool {
    !format.detect.is_empty() && nested_names(format).next().is_none()
}

/// Returns whether `root` looks like the output folder of the tool that writes this format. The plugin's descriptor lists the paths
/// that such a folder contains. Only the first path is checked.
fn is_root((plugin, format): Reader<'_>, root: &Path) -> bool {
    let mut locations = plugin.descriptor.beside.iter();
    let first = locations.find(|location| location.format == format.name);
    first.is_none_or(|location| beside::exists(root, &location.usual))
}

/// Returns the files of the format in the subfolders of `root`.
pub fn nested_files(reader: Reader<'_>, root: &Path) -> Vec<PathBuf> {
    let paths = nested_names(reader.1).map(|name| root.join(name));
    paths
        .filter(|path| path.is_file() && is_root(reader, root))
        .collect()
}

/// Checks whether `path` is a file that the format expects in a subfolder, such as `config/genesis.json`. If so, returns the enclosing
/// output folder and the file's path within it.
pub fn locate<'a>(reader: Reader<'a>, path: &Path) -> Option<NestedFile<'a>> {
    nested_names(reader.1).find_map(|name| {
        // Also try the absolute path. If the user runs the command inside the subfolder, the relative path lacks the subfolder's name.
        let path = if path.ends_with(name) {
            path.to_path_buf()
        } else {
            let absolute = std::path::absolute(path).ok();
            absolute.filter(|path| path.ends_with(name))?
        };
        let root = path.ancestors().nth(Path::new(name).components().count())?;
        is_root(reader, root).then(|| NestedFile {
            root: root.to_path_buf(),
            name,
        })
    })
}
