//! Bundles several plugin components in a gzipped tar archive, for air-gapped sites.
//!
//! Entry names only identify the entries, and are never used as file paths.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};

use super::InstalledPlugin;
use crate::component::digest_of;
use crate::is_file_name;
use crate::limits::MAX_FILE_BYTES;

/// The archive entry that records where the plugins came from.
const ORIGINS: &str = "origins.json";
/// The maximum unpacked size of an archive, in bytes.
const MAX_BYTES: u64 = 1 << 30;

/// Where a plugin came from. See [`InstalledPlugin`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PluginOrigin {
    /// The argument that the user passed to install the plugin.
    pub source: String,
    /// A public address of this exact build.
    pub address: String,
}

/// Writes an archive with each plugin's component and origin.
pub fn write(to: impl Write, plugins: &[(InstalledPlugin, Vec<u8>)]) -> io::Result<()> {
    let mut to = tar::Builder::new(GzEncoder::new(to, Compression::default()));
    let origins: BTreeMap<&str, PluginOrigin> = plugins
        .iter()
        .map(|(plugin, _)| {
            let origin = PluginOrigin {
                source: plugin.source.clone(),
                address: plugin.address.clone(),
            };
            (plugin.digest.as_str(), origin)
        })
        .collect();
    append(&mut to, ORIGINS, &serde_json::to_vec_pretty(&origins)?)?;
    for (plugin, component) in plugins {
        append(&mut to, &format!("{}.wasm", plugin.name()), component)?;
    }
    to.into_inner()?.finish()?.flush()
}

fn append(archive: &mut tar::Builder<impl Write>, name: &str, content: &[u8]) -> io::Result<()> {
    let mut header = tar::Header::new_ustar();
    header.set_entry_type(tar::EntryType::Regular);
    header.set_size(content.len() as u64);
    header.set_mode(0o644);
    header.set_uid(0);
    header.set_gid(0);
    archive.append_data(&mut header, name, content)
}

/// Reads the components in an archive, each with its origin. Fails if the archive is malformed, truncated or too large.
pub fn read(from: impl Read) -> io::Result<Vec<(Vec<u8>, PluginOrigin)>> {
    let mut archive = tar::Archive::new(GzDecoder::new(from).take(MAX_BYTES));
    let mut origins: BTreeMap<String, PluginOrigin> = BTreeMap::new();
    let mut components = Vec::new();
    // Iterate over the entries in raw mode. In this mode, the size limit also applies to long file names and pax headers.
    for entry in archive.entries()?.raw(true) {
        let (name, bytes) = read_entry(entry?)?;
        if name == ORIGINS {
            origins = serde_json::from_slice(&bytes)?;
        } else if is_file_name(&name) {
            components.push(bytes);
        }
    }
    // Read the rest of the stream, so that the gzip checksum is verified. A complete tar archive ends with one more empty block. If no
    // bytes are left, the archive is truncated.
    if io::copy(&mut archive.into_inner(), &mut io::sink())? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let with_origin = |component: Vec<u8>| {
        let origin = origins.remove(&digest_of(&component)).unwrap_or_default();
        (component, origin)
    };
    Ok(components.into_iter().map(with_origin).collect())
}

/// Returns the file name and the content of an archive entry. The name is empty if the entry is not a regular file.
fn read_entry(mut entry: tar::Entry<'_, impl Read>) -> io::Result<(String, Vec<u8>)> {
    let size = entry.size();
    if size > MAX_FILE_BYTES {
        return Err(io::Error::other(format!(
            "an archive entry is larger than {} MiB",
            MAX_FILE_BYTES >> 20
        )));
    }
    let mut bytes = Vec::new();
    if entry.read_to_end(&mut bytes)? as u64 != size {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
    let is_file = entry.header().entry_type().is_file();
    let name = path.rsplit('/').next().filter(|_| is_file);
    Ok((name.unwrap_or_default().to_owned(), bytes))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::descriptor::Descriptor;

    use super::*;

    fn packed(name: &str, component: &[u8]) -> (InstalledPlugin, Vec<u8>) {
        let plugin = InstalledPlugin {
            digest: digest_of(component),
            contract: [1, 0, 0],
            source: format!("acme/{name}"),
            address: String::new(),
            signed_by: String::new(),
            descriptor: Descriptor {
                name: name.to_owned(),
                ..Descriptor::default()
            },
        };
        (plugin, component.to_vec())
    }

    #[test]
    fn what_is_written_is_read_by_tar_and_by_us() {
        let large = vec![7; 3 * 512];
        let plugins = [packed("stone", b"stone"), packed("gravel", &large)];
        let mut bytes = Vec::new();
        write(&mut bytes, &plugins).unwrap();
        let read = read(bytes.as_slice()).unwrap();
        let found: Vec<&str> = read
            .iter()
            .map(|(_, origin)| origin.source.as_str())
            .collect();
        assert_eq!(found, ["acme/stone", "acme/gravel"]);
        assert!(read[0].0 == b"stone" && read[1].0 == large);

        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("plugins.tgz");
        std::fs::write(&path, &bytes).unwrap();
        let tar = std::process::Command::new("tar")
            .arg("-tzf")
            .arg(&path)
            .output();
        // Skip this check if `tar` is not installed.
        if let Ok(listed) = tar {
            let names = String::from_utf8_lossy(&listed.stdout).into_owned();
            assert_eq!(names, "origins.json\nstone.wasm\ngravel.wasm\n");
        }
    }

    #[test]
    fn what_is_cut_or_something_else_is_refused() {
        let mut bytes = Vec::new();
        write(&mut bytes, &[packed("stone", &[1; 900])]).unwrap();
        for cut in [0, 5, bytes.len() / 2, bytes.len() - 9] {
            let (begins, _) = bytes.split_at(cut);
            assert!(read(begins).is_err(), "{cut}");
        }
        assert!(read(b"apiVersion: v1\n".as_slice()).is_err());
    }
}
