//! Remembers the local paths of the folders that a chain uses, so that `apply NAME` can read these folders again.
//!
//! The paths are stored in the user's data directory. If they were stored in the cluster, other users could choose which local files are
//! uploaded.
//!
//! Each path is saved under the chain's UID and the digest of the folder's content. If someone else later deploys different content, the
//! digest no longer matches. So this user's older local folder does not overwrite that content.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;

use chain_model::spec::LoadedSpec;
use chain_model::state::store::digest_of;
use chain_process::own_folder;
use chain_render::Resolved;
use chain_transaction::amend::folder_values;
use serde_json::Value;

/// Maps the digest of a folder's content to the folder's local path.
type Paths = BTreeMap<String, PathBuf>;

fn directory() -> io::Result<PathBuf> {
    let data = own_folder::data_of_user(|name| std::env::var_os(name));
    Ok(data.ok_or(io::ErrorKind::NotFound)?.join("folders"))
}

/// Returns the name of the file that stores a chain's folder paths. The name is a hash of the chain's UID, because the UID comes from the
/// cluster and may not be a safe file name.
fn file_name(uid: &str) -> String {
    format!("{}.json", digest_of(uid.as_bytes()))
}

fn load(uid: &str) -> io::Result<Paths> {
    let bytes = own_folder::read(&own_folder::open(&directory()?)?, &file_name(uid))?;
    Ok(serde_json::from_slice(&bytes)?)
}

/// Records the folders that were read for the chain with this UID.
pub fn remember(uid: &str, resolved: &Resolved) -> io::Result<()> {
    if resolved.folders.packed.is_empty() {
        return Ok(());
    }
    let mut paths = load(uid).unwrap_or_default();
    let packed = resolved.folders.packed.iter();
    paths.extend(packed.map(|(digest, folder)| (digest.clone(), folder.path.clone())));
    let directory = own_folder::open_or_create(&directory()?)?;
    own_folder::replace(&directory, &file_name(uid), &[&serde_json::to_vec(&paths)?])
}

/// Makes a stored spec refer to this user's local folders again. A stored spec identifies each folder by a digest. This function replaces
/// the digest with the path from which this user uploaded the folder, if that path still exists. Returns the inserted paths.
pub fn restore_paths(uid: &str, loaded: &mut LoadedSpec) -> serde_json::Result<Vec<String>> {
    let Ok(paths) = load(uid) else {
        return Ok(Vec::new());
    };
    let mut spec = serde_json::to_value(&loaded.file.spec)?;
    let mut restored = Vec::new();
    for (pointer, digest) in folder_values(&spec) {
        let path = paths.get(&digest).filter(|path| path.is_dir());
        if let Some(path) = path.and_then(|path| path.to_str())
            && let Some(value) = spec.pointer_mut(&pointer)
        {
            *value = Value::from(path);
            let origin = "local folder".to_owned();
            loaded.flags.insert(format!("/spec{pointer}"), origin);
            restored.push(path.to_owned());
        }
    }
    loaded
        .file
        .spec
        .replace_keeping_origins(chain_model::spec::ChainSpec::from_json(spec)?);
    Ok(restored)
}
