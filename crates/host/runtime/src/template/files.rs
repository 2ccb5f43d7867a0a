//! Reads the files of a template plugin, within limits.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::path::Path;

use chain_diagnostic::diagnostic;
use chain_plugin_toolchain::template::MAX_BUNDLE_BYTES;

use super::invalid;
use crate::error::PluginError;

/// The subfolders that contain templates.
const FOLDERS: [&str; 4] = ["templates", "files", "secrets", "once"];
/// The maximum total number of files and folders in the template subfolders.
const MAX_ENTRIES: usize = 256;

/// Templates by their path in the plugin's folder.
pub type Templates = BTreeMap<String, String>;

fn cannot_read(path: &Path) -> impl FnOnce(std::io::Error) -> PluginError + use<> {
    let path = path.to_path_buf();
    |source| PluginError::File { path, source }
}

pub fn too_large(path: &Path) -> PluginError {
    let message = diagnostic!(
        "a template plugin can contain at most {} MiB",
        MAX_BUNDLE_BYTES >> 20
    )
    .hint("put large files in the image, or in an option with `format: folder`");
    invalid(path, message)
}

/// Returns whether the plugin contract allows `name` as one segment of a file path.
pub(crate) fn is_valid_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-@+".contains(c);
    !name.is_empty() && !name.starts_with('.') && name.chars().all(is_allowed)
}

/// Reads a text file. Removes a byte order mark and converts Windows line endings, so that all checkouts build the same plugin.
pub fn read_text(path: &Path) -> Result<String, PluginError> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)
        .and_then(|file| {
            file.take(MAX_BUNDLE_BYTES as u64 + 1)
                .read_to_end(&mut bytes)
        })
        .map_err(cannot_read(path))?;
    if bytes.len() > MAX_BUNDLE_BYTES {
        return Err(too_large(path));
    }
    let text =
        chain_model::spec::text::decode(&bytes).map_err(|error| cannot_read(path)(error.into()))?;
    Ok(text.replace("\r\n", "\n"))
}

/// Reads all templates. Skips hidden files and editors' backups.
pub(crate) fn read_templates(root: &Path) -> Result<Templates, PluginError> {
    let mut pending: Vec<String> = FOLDERS.map(str::to_owned).into();
    pending.retain(|name| root.join(name).symlink_metadata().is_ok());
    let (mut templates, mut entries, mut bytes) = (Templates::new(), 0, 0);
    while let Some(name) = pending.pop() {
        let path = root.join(&name);
        let metadata = path.symlink_metadata().map_err(cannot_read(&path))?;
        if metadata.is_dir() {
            for entry in std::fs::read_dir(&path).map_err(cannot_read(&path))? {
                let child = entry.map_err(cannot_read(&path))?.file_name();
                let child = child.to_string_lossy();
                if child.starts_with('.') || child.ends_with('~') {
                    continue;
                }
                if !is_valid_name(&child) {
                    let message =
                        "a file name can contain only letters, digits, `.`, `_`, `-`, `@` and `+`";
                    return Err(invalid(&path.join(&*child), message));
                }
                entries += 1;
                if entries > MAX_ENTRIES {
                    let message = format!(
                        "a template plugin can contain at most {MAX_ENTRIES} files and folders"
                    );
                    return Err(invalid(root, message));
                }
                pending.push(format!("{name}/{child}"));
            }
            continue;
        }
        // Refuse symbolic links, because a link could publish a file from outside the folder.
        if !metadata.is_file() {
            return Err(invalid(
                &path,
                "expected a regular file; symbolic links are not followed",
            ));
        }
        let is_yaml = path
            .extension()
            .is_some_and(|extension| extension == "yaml" || extension == "yml");
        if name.starts_with("templates/") && !is_yaml {
            return Err(invalid(
                &path,
                diagnostic!("expected a .yaml file").hint("put other templates in files/"),
            ));
        }
        let text = read_text(&path)?;
        bytes += text.len();
        if bytes > MAX_BUNDLE_BYTES {
            return Err(too_large(root));
        }
        templates.insert(name, text);
    }
    for (first, second) in [("files", "secrets"), ("files", "once"), ("secrets", "once")] {
        let is_in_both = |name: &&str| templates.contains_key(&format!("{first}/{name}"));
        if let Some(name) = names_in(&templates, second).find(is_in_both) {
            let message = format!("{name} is in both {first}/ and {second}/");
            return Err(invalid(root, message));
        }
    }
    Ok(templates)
}

/// Returns the names of the templates in a subfolder.
pub(crate) fn names_in<'a>(
    templates: &'a Templates,
    folder: &'a str,
) -> impl Iterator<Item = &'a str> {
    let paths = templates.keys();
    paths.filter_map(move |path| path.strip_prefix(folder)?.strip_prefix('/'))
}

/// Whether `files/` or `secrets/` has a file with this name.
pub fn has_file(templates: &Templates, name: &str) -> bool {
    templates.contains_key(&format!("files/{name}"))
        || templates.contains_key(&format!("secrets/{name}"))
}
