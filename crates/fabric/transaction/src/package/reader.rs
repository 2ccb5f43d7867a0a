//! Reads untrusted packages within size limits, and reports anything that a peer would reject.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

use super::code::{CONNECTION, IMAGE, check_kubernetes_label};
use super::tar::{Entry, Kind};
use super::{
    CODE, Code, Connection, Image, Index, METADATA, PackageError, check_label, gzip, package_id,
    tar,
};

/// The maximum path length on a peer's file system, where builders unpack the code.
const MAX_NAME: usize = 4096;

/// The size limits for reading a package.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// The maximum unpacked size in bytes. It applies separately to the package and to its `code.tar.gz`.
    pub unpacked: usize,
    /// The maximum number of entries. It applies separately to the package and to its `code.tar.gz`.
    pub entries: usize,
}

impl Default for Limits {
    /// Allows 10,000 entries and 100 MiB, which is a peer's message size limit.
    fn default() -> Self {
        Self {
            unpacked: 100 * 1024 * 1024,
            entries: 10_000,
        }
    }
}

/// The contents of a package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    /// The ID that peers assign to the package.
    pub id: String,
    /// The package label.
    pub label: String,
    /// The chaincode in the package. The types `ccaas` and `k8s` have their own variants. Any other type name is kept exactly as the
    /// package spells it.
    pub code: Code,
    /// The indexes, sorted by path.
    pub indexes: Vec<Index>,
    /// The name and size of each file in `code.tar.gz`, sorted by name.
    pub files: Vec<(String, usize)>,
    /// Any extra top-level files. Peers ignore them with a warning.
    pub ignored: Vec<String>,
}

/// Reads a package. Fails if it exceeds `limits`, or if a peer or the builder for its type would reject it.
pub fn read(bytes: &[u8], limits: &Limits) -> Result<Contents, PackageError> {
    const PACKAGE: &str = "the package";
    let unpacked = gzip::unpack(PACKAGE, bytes, limits.unpacked)?;
    let entries = tar::read(PACKAGE, &unpacked, limits.entries)?;
    let mut ignored = Vec::new();
    let (mut metadata, mut archive) = (None, None);
    let names = names(&entries);
    for entry in entries {
        check_path(PACKAGE, &entry.name)?;
        check_kind(PACKAGE, &entry, &[Kind::Regular], "only regular files")?;
        // If several entries have the same name, use the last entry, as a peer does.
        match entry.name.as_str() {
            METADATA => metadata = Some(entry.data),
            CODE => archive = Some(entry.data),
            _ => ignored.push(entry.name),
        }
    }
    let missing = |missing| PackageError::Missing {
        missing,
        found: names.clone(),
    };
    let archive = archive.ok_or_else(|| missing(CODE))?;
    let metadata = metadata.ok_or_else(|| missing(METADATA))?;
    let metadata: Map<String, Value> = from_json(METADATA, metadata)?;
    let label = text(&metadata, "label");
    check_label(&label)?;
    let kind = text(&metadata, "type");

    let unpacked = gzip::unpack(CODE, archive, limits.unpacked)?;
    let entries = tar::read(CODE, &unpacked, limits.entries)?;
    let mut files = Vec::new();
    let mut indexes = Vec::new();
    for entry in &entries {
        check_path(CODE, &entry.name)?;
        let allowed = [Kind::Regular, Kind::Folder];
        check_kind(CODE, entry, &allowed, "files and directories")?;
        if entry.kind == Kind::Regular {
            let name = entry.name.strip_prefix("./").unwrap_or(&entry.name);
            files.push((name.to_owned(), entry.data.len()));
            indexes.extend(Index::from_file(&entry.name, entry.data));
        }
    }
    files.sort();
    indexes.sort_by_key(Index::path);
    let code = match kind.to_ascii_lowercase().as_str() {
        "" => return Err(PackageError::Type),
        "ccaas" => {
            let connection: Connection =
                from_json(CONNECTION, file(&entries, "ccaas", CONNECTION)?)?;
            connection.check()?;
            Code::Service(connection)
        }
        "k8s" => {
            check_kubernetes_label(&label)?;
            let image: Image = from_json(IMAGE, file(&entries, "k8s", IMAGE)?)?;
            image.check()?;
            Code::Image(image)
        }
        _ => Code::Archive {
            kind,
            path: text(&metadata, "path"),
            archive: archive.to_owned(),
        },
    };
    if matches!(code, Code::Service(_) | Code::Image(_)) {
        indexes.iter().try_for_each(Index::check)?;
    }
    Ok(Contents {
        id: package_id(&label, bytes),
        label,
        code,
        indexes,
        files,
        ignored,
    })
}

/// Returns a string field of `metadata.json`. Keys match case-insensitively, as in Go.
fn text(metadata: &Map<String, Value>, key: &str) -> String {
    metadata
        .iter()
        .find(|(name, _)| name.eq_ignore_ascii_case(key))
        .and_then(|(_, value)| value.as_str())
        .unwrap_or_default()
        .to_owned()
}

fn from_json<T: serde::de::DeserializeOwned>(
    file: &'static str,
    bytes: &[u8],
) -> Result<T, PackageError> {
    serde_json::from_slice(bytes).map_err(|source| PackageError::Json { file, source })
}

/// Finds a file in `code.tar.gz`. A leading `./` is ignored, because peers unpack this archive to a file system.
fn file<'a>(
    entries: &[Entry<'a>],
    kind: &'static str,
    missing: &'static str,
) -> Result<&'a [u8], PackageError> {
    entries
        .iter()
        .rev()
        .find(|entry| {
            let name = entry.name.strip_prefix("./").unwrap_or(&entry.name);
            entry.kind == Kind::Regular && name == missing
        })
        .map(|entry| entry.data)
        .ok_or_else(|| PackageError::MissingInCode {
            kind,
            missing,
            found: names(entries),
        })
}

/// Lists the first few entry names for an error message.
fn names(entries: &[Entry<'_>]) -> String {
    const SHOWN: usize = 5;
    let names: BTreeSet<&str> = entries.iter().map(|entry| entry.name.as_str()).collect();
    if names.is_empty() {
        return "nothing".to_owned();
    }
    let more = if names.len() > SHOWN { ", ..." } else { "" };
    let shown: Vec<&str> = names.into_iter().take(SHOWN).collect();
    format!("{}{more}", shown.join(", "))
}

pub(super) fn check_path(part: &'static str, name: &str) -> Result<(), PackageError> {
    let escapes = name.split('/').any(|step| step == "..");
    if name.len() > MAX_NAME {
        return Err(PackageError::Name(name.chars().take(100).collect()));
    }
    if name.is_empty() || name.starts_with('/') || name.contains(['\\', '\0']) || escapes {
        return Err(PackageError::Path {
            part,
            name: name.to_owned(),
        });
    }
    Ok(())
}

fn check_kind(
    part: &'static str,
    entry: &Entry<'_>,
    allowed: &[Kind],
    expected: &'static str,
) -> Result<(), PackageError> {
    if allowed.contains(&entry.kind) {
        return Ok(());
    }
    Err(PackageError::Entry {
        part,
        name: entry.name.clone(),
        kind: match entry.kind {
            Kind::Regular => "a file",
            Kind::Folder => "a directory",
            Kind::Link => "a link",
            Kind::Global => "a global header (from `git archive`)",
            Kind::Other => "neither a file nor a directory",
        },
        expected,
    })
}
