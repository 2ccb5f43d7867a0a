//! Paths in flags are relative to the working directory, whereas paths in a chain file are relative to the file's folder.

use std::path::Path;

use serde_json::Value;

/// Makes the path from a flag absolute, if it exists in the working directory. Otherwise it stays relative to `folder`, the folder
/// of the chain file, where earlier releases looked for it.
pub(super) fn locate(path: &str, folder: &Path) -> Value {
    let is_local = !folder.as_os_str().is_empty() && path != "-" && Path::new(path).exists();
    let absolute = std::path::absolute(path).ok().filter(|_| is_local);
    let absolute = absolute.as_deref().and_then(Path::to_str);
    absolute.unwrap_or(path).into()
}
