//! Several plugins in one file, for sites without a network: a tar archive, compressed by gzip, with the component of each.
//!
//! Names in an archive only tell what an entry is: no file gets one.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::{Deserialize, Serialize};

use super::InstalledPlugin;
use crate::plugin::component::digest_of;
use crate::plugin::is_file_name;
use crate::plugin::limits::MAX_FILE_BYTES;

/// The entry that says where the plugins came from.
const ORIGINS: &str = "origins.json";
/// The unit of a tar archive.
const BLOCK: usize = 512;
/// Most bytes of an archive, unpacked.
const MAX_BYTES: u64 = 1 << 30;

/// Where a plugin came from, see [`InstalledPlugin`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PluginOrigin {
    /// What was named to install it.
    pub source: String,
    /// Where anybody can get this very build.
    pub address: String,
}

/// Writes an archive of plugins, each with its component.
///
/// # Errors
/// The file cannot be written.
pub fn write(to: impl Write, plugins: &[(InstalledPlugin, Vec<u8>)]) -> io::Result<()> {
    let mut to = GzEncoder::new(to, Compression::default());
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
    to.write_all(&[0; 2 * BLOCK])?;
    to.finish()?.flush()
}

fn append(to: &mut impl Write, name: &str, bytes: &[u8]) -> io::Result<()> {
    let size = bytes.len();
    // Name, mode, owner, group, size and time; behind the checksum the type, no link, and what POSIX calls magic.
    let before =
        format!("{name:\0<100}0000644\x000000000\x000000000\0{size:011o}\x0000000000000\0");
    let after = format!("0{:\0<100}ustar\x0000", "");
    let sum: u32 = before.bytes().chain(after.bytes()).map(u32::from).sum();
    let sum = sum + 8 * u32::from(b' ');
    let mut header = format!("{before}{sum:06o}\0 {after}").into_bytes();
    header.resize(BLOCK, 0);
    to.write_all(&header)?;
    to.write_all(bytes)?;
    to.write_all(&vec![0; size.next_multiple_of(BLOCK) - size])
}

/// Reads the components of an archive, and where each came from.
///
/// # Errors
/// It is no such archive, is cut, or is larger than plugins are.
pub fn read(from: impl Read) -> io::Result<Vec<(Vec<u8>, PluginOrigin)>> {
    let mut from = GzDecoder::new(from).take(MAX_BYTES);
    let mut origins: BTreeMap<String, PluginOrigin> = BTreeMap::new();
    let mut components = Vec::new();
    while let Some((name, bytes)) = next(&mut from)? {
        if name == ORIGINS {
            origins = serde_json::from_slice(&bytes)?;
        } else if is_file_name(&name) {
            components.push(bytes);
        }
    }
    // The checksum stands at the end.
    io::copy(&mut from, &mut io::sink())?;
    let with_origin = |component: Vec<u8>| {
        let origin = origins.remove(&digest_of(&component)).unwrap_or_default();
        (component, origin)
    };
    Ok(components.into_iter().map(with_origin).collect())
}

/// The next entry: the last part of its name, and its content.
fn next(from: &mut impl Read) -> io::Result<Option<(String, Vec<u8>)>> {
    let mut header = [0; BLOCK];
    from.read_exact(&mut header)?;
    if header == [0; BLOCK] {
        return Ok(None);
    }
    let field = |at: usize, length: usize| {
        let bytes = header.iter().skip(at).take(length);
        let bytes = bytes.copied().take_while(|it| *it != 0);
        String::from_utf8_lossy(&bytes.collect::<Vec<u8>>()).into_owned()
    };
    let size = u64::from_str_radix(field(124, 12).trim(), 8)
        .map_err(|_| io::Error::other("an archive entry has an invalid size"))?;
    if size > MAX_FILE_BYTES {
        return Err(io::Error::other(format!(
            "an archive entry is larger than {} MiB",
            MAX_FILE_BYTES >> 20
        )));
    }
    let mut bytes = Vec::new();
    let whole = size.next_multiple_of(BLOCK as u64);
    from.by_ref().take(whole).read_to_end(&mut bytes)?;
    if bytes.len() as u64 != whole {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    bytes.truncate(usize::try_from(size).unwrap_or_default());
    // Folders and links have other types, and no content.
    let is_file = ["", "0"].contains(&field(156, 1).as_str());
    let name = field(0, 100);
    let name = name.rsplit('/').next().unwrap_or_default();
    let name = if is_file { name } else { "" };
    Ok(Some((name.to_owned(), bytes)))
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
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
        let large = vec![7; 3 * BLOCK];
        let plugins = [packed("stone", b"stone"), packed("gravel", &large)];
        let mut bytes = Vec::new();
        write(&mut bytes, &plugins).unwrap();
        let read = read(bytes.as_slice()).unwrap();
        let found: Vec<&str> = read.iter().map(|(_, it)| it.source.as_str()).collect();
        assert_eq!(found, ["acme/stone", "acme/gravel"]);
        assert!(read[0].0 == b"stone" && read[1].0 == large);

        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("plugins.tgz");
        std::fs::write(&path, &bytes).unwrap();
        let tar = std::process::Command::new("tar")
            .arg("-tzf")
            .arg(&path)
            .output();
        // Not every machine has tar.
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
