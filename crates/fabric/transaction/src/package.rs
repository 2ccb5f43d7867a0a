//! Builds and reads chaincode packages for the lifecycle of Fabric 2.0 and later.
//!
//! A package is a gzipped tar archive with two top-level files, `metadata.json` and `code.tar.gz`. Its ID consists of the label and the
//! SHA-256 hash of the archive, so packaging must be reproducible. The builder uses fixed owners, modes, times and file order. It does
//! not compress, so the bytes do not depend on the version of a compressor.
//!
//! The reader limits the size, the number of entries and the length of names. Its errors explain what a peer would reject, following
//! Fabric's `core/chaincode/persistence/chaincode_package.go` and the ccaas builder.

mod code;
mod error;
mod gzip;
mod index;
mod reader;
mod tar;
#[cfg(test)]
mod tests;

pub use code::{Code, Connection, Image, Index, KUBERNETES_LABEL};
pub use error::PackageError;
pub use index::{IndexFault, check as check_index};
pub use reader::{Contents, Limits, read};

use std::collections::BTreeMap;

use serde::Serialize;
use sha2::{Digest as _, Sha256};

/// The name of the file that holds a package's type and label.
pub const METADATA: &str = "metadata.json";
/// The name of the file that holds a package's code, as a nested gzipped tar archive.
pub const CODE: &str = "code.tar.gz";

/// A package that is ready to be installed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Package {
    /// The label, as shown by `queryinstalled`.
    pub label: String,
    /// The package ID: `<label>:<lowercase hex SHA-256 of the bytes>`.
    pub id: String,
    /// The gzipped tar archive to install.
    pub bytes: Vec<u8>,
}

/// The content of `metadata.json`, with its keys in the same order as in Fabric's tools.
#[derive(Serialize)]
struct Metadata<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    #[serde(skip_serializing_if = "str::is_empty")]
    path: &'a str,
    label: &'a str,
}

/// Builds a package from a label, code and `CouchDB` indexes.
///
/// Fails if a peer or its builder would reject the label, address, digest or an index. Also fails if indexes are combined with a
/// prebuilt archive, because adding them would require unpacking it.
pub fn build(label: &str, code: &Code, indexes: &[Index]) -> Result<Package, PackageError> {
    check_label(label)?;
    code.check(label)?;
    let archive = code.archive(indexes)?;
    let metadata = json(&Metadata {
        kind: code.kind(),
        path: code.path(),
        label,
    })?;
    let files = [(METADATA, metadata.as_slice()), (CODE, archive.as_slice())];
    let bytes = gzip::store(&tar::write(&files)?);
    Ok(Package {
        label: label.to_owned(),
        id: package_id(label, &bytes),
        bytes,
    })
}

/// Archives source files for [`Code::Archive`] or for a Fabric 1.x chaincode, in path order and with fixed owners, modes and times.
///
/// The paths must follow the language's layout, such as `src/...`. Fails if a path is absolute, escapes the archive, or is too long.
pub fn archive(files: &BTreeMap<String, Vec<u8>>) -> Result<Vec<u8>, PackageError> {
    let mut list: Vec<(&str, &[u8])> = Vec::new();
    for (path, content) in files {
        reader::check_path(CODE, path)?;
        list.push((path, content));
    }
    Ok(gzip::store(&tar::write(&list)?))
}

/// Returns the ID that a peer assigns to the package `bytes` with this label.
pub fn package_id(label: &str, bytes: &[u8]) -> String {
    format!("{label}:{}", hex::encode(Sha256::digest(bytes)))
}

/// Checks that a package label matches `^[A-Za-z0-9][A-Za-z0-9_.+-]*$`.
pub fn check_label(label: &str) -> Result<(), PackageError> {
    let mut characters = label.chars();
    let first = characters.next().is_some_and(|c| c.is_ascii_alphanumeric());
    if first && characters.all(|c| c.is_ascii_alphanumeric() || "_.+-".contains(c)) {
        Ok(())
    } else {
        Err(PackageError::Label(label.to_owned()))
    }
}

fn json(value: &impl Serialize) -> Result<Vec<u8>, PackageError> {
    serde_json::to_vec(value).map_err(PackageError::Write)
}
