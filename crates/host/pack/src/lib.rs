//! Packs a local folder into a gzip-compressed tar archive that depends only on the names, content and execute bits of its files.

mod aliases;
pub mod embedded_keys;
mod go;
mod ignore;
mod java;
mod keys;
mod project;
#[cfg(test)]
mod tests;
mod walk;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read as _, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use cap_std::ambient_authority;
use cap_std::fs::Dir;
use chain_diagnostic::Diagnose;
use chain_model::spec::text::decode;
use chain_model::state::ItemAddress;
use chain_model::state::store::digest_of;
use chain_plugin_sdk::folder::{Folder, GO_LAYOUT, PathKey, ROLE};
use flate2::Compression;
use flate2::write::GzEncoder;
use tar::{EntryType, Header};

use self::ignore::{IGNORE_FILE, IgnoreRules, matches, pattern};
pub use self::keys::read_keys;
use self::project::Project;
use self::walk::{Entry, EntryKind, MAX_DEPTH, MAX_ENTRIES, MAX_UNPACKED_BYTES, walk};

/// The maximum size of a packed folder, and of a rendered file.
pub const MAX_BYTES: usize = 40 << 20;
/// The maximum total size of the files in a folder that a plugin may read as text. The text of these files is stored in the spec.
const MAX_READ_BYTES: usize = 1 << 20;
const MAX_READ_FILES: usize = 1000;
/// The modification time of all entries: 2000-01-01. GNU tar warns about 0.
const MODIFIED: u64 = 946_684_800;

/// A local folder that this command has packed into an archive.
#[derive(Clone)]
pub struct PackedFolder {
    /// The absolute path of the folder.
    pub path: PathBuf,
    /// The compressed archive.
    pub archive: Arc<[u8]>,
}

impl std::fmt::Debug for PackedFolder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "PackedFolder({})", self.path.display())
    }
}

/// Why a folder cannot be packed. Names are relative to the folder.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum PackError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("cannot read `{name}`: {source}")]
    Read { name: String, source: io::Error },
    #[error("the name `{0}` is not valid UTF-8")]
    Name(String),
    #[error("invalid pattern `{text}`: {}", source.msg)]
    Pattern {
        text: String,
        source: glob::PatternError,
    },
    #[error("`{0}` is a symbolic link whose target is missing, ignored or outside the folder")]
    Link(String),
    #[error("`{0}` contains private keys, and folders are stored in ConfigMaps")]
    PrivateKey(String),
    #[error(
        "go.mod or go.work in {} refers to `{target}`, which is not a relative path to a folder with go.mod",
        base.display()
    )]
    GoModule { base: PathBuf, target: String },
    #[error("the project has a chaincode in each of the modules `{0}`")]
    JavaModules(String),
    #[error("the folder has no files, or all of them are ignored")]
    Empty,
    #[error("the folder exceeds the limit of {MAX_ENTRIES} entries or {MAX_DEPTH} levels")]
    TooManyEntries,
    #[error("the folder exceeds the limit of {} MiB", MAX_UNPACKED_BYTES >> 20)]
    TooLarge,
    #[error("the folder exceeds the limit of {} MiB after compression", MAX_BYTES >> 20)]
    ArchiveTooLarge,
    #[error(
        "the files that the plugin reads exceed the limit of {factor} MiB or {} files at `{name}`",
        factor * MAX_READ_FILES
    )]
    TooMuchText { name: String, factor: usize },
}

impl PackError {
    /// Returns a hint on how to fix the error, if there is one. For most errors, the hint suggests ignoring files.
    pub fn hint(&self) -> Option<String> {
        if matches!(self, Self::GoModule { .. }) {
            return Some(
                "correct the `replace` or `use` directive, or run `go mod vendor` in the module"
                    .to_owned(),
            );
        }
        if matches!(self, Self::JavaModules(_)) {
            return Some("name the folder of one module".to_owned());
        }
        let helps = !matches!(self, Self::Io(_) | Self::Pattern { .. } | Self::Empty);
        helps.then(|| format!("to leave files out, list them in the folder's {IGNORE_FILE}"))
    }

    fn reading(name: &str) -> impl Fn(io::Error) -> Self + '_ {
        move |source| Self::Read {
            name: name.to_owned(),
            source,
        }
    }
}

/// Returns the `ItemAddress` that a plugin uses to mount the packed folder with this digest.
pub fn address(digest: &str) -> ItemAddress {
    ItemAddress::new("chain", ROLE, ROLE, digest)
}

/// Packs the folder at `path`. Returns the archive, and a description of the folder that replaces the path in the spec.
pub fn pack(path: &Path, declared: &PathKey) -> Result<(Folder, PackedFolder), PackError> {
    pack_as(path, declared, false)
}

/// Like [`pack`], but packs a Go package or a Java module with the local modules that it needs.
pub fn pack_project(path: &Path, declared: &PathKey) -> Result<(Folder, PackedFolder), PackError> {
    pack_as(path, declared, true)
}

/// Opens the directory to pack, and loads its ignore rules. The returned `Dir` cannot open paths outside that directory, even if a file
/// is replaced with a symbolic link during packing.
fn open_root(
    path: &Path,
    ignore: &[String],
    is_project: bool,
) -> Result<(Dir, IgnoreRules, Option<Project>), PackError> {
    let project = if is_project {
        Project::locate(path)?
    } else {
        None
    };
    let path = project.as_ref().map_or(path, Project::root);
    let root = Dir::open_ambient_dir(path, ambient_authority())?;
    let rules = match &project {
        Some(project) => IgnoreRules::load_parts(&root, ignore, project.parts())?,
        None => IgnoreRules::load(&root, ignore)?,
    };
    Ok((root, rules, project))
}

fn pack_as(
    path: &Path,
    declared: &PathKey,
    is_project: bool,
) -> Result<(Folder, PackedFolder), PackError> {
    let (root, rules, project) = open_root(path, &declared.ignore, is_project)?;
    let entries = walk(&root, &rules)?;
    let (bases, layout) = match &project {
        Some(Project::Go(found)) => {
            let (module, package) = (found.prefix(&found.module), found.prefix(&found.package));
            let bases = go::program_folders(&root, &entries, &module, &package);
            (bases, Some((GO_LAYOUT, found.layout())))
        }
        Some(Project::Java(found)) => {
            let (bases, layout) = found.select(&root, &entries)?;
            (bases, layout.map(|text| (java::LAYOUT, text)))
        }
        None if is_project && root.is_file("go.mod") => {
            (go::program_folders(&root, &entries, "", ""), None)
        }
        None => (BTreeSet::from([String::new()]), None),
    };
    let (mut patterns, mut prefixes) = (Vec::new(), Vec::new());
    for base in &bases {
        for text in &declared.read {
            patterns.push(format!("{}{text}", glob::Pattern::escape(base)));
            let literal = text
                .split(['*', '?', '['])
                .next()
                .filter(|start| start.contains('/'));
            prefixes.extend(literal.map(|start| format!("{base}{start}")));
        }
    }
    let mut files = read_text(
        &root,
        &aliases::with_aliases(&entries, &prefixes)?,
        &patterns,
    )?;
    files.extend(layout.clone().map(|(name, text)| (name.to_owned(), text)));
    let archive = archive(&root, &entries, layout).map_err(|error| match error {
        PackError::Io(error) if error.kind() == io::ErrorKind::FileTooLarge => {
            PackError::ArchiveTooLarge
        }
        error => error,
    })?;
    let digest = digest_of(&archive);
    let packed = PackedFolder {
        path: std::path::absolute(path)?,
        archive: archive.into(),
    };
    Ok((Folder { digest, files }, packed))
}

fn read(root: &Dir, name: &str, limit: u64) -> Result<Vec<u8>, PackError> {
    let mut bytes = Vec::new();
    let file = root.open(name);
    file.and_then(|file| file.take(limit).read_to_end(&mut bytes))
        .map_err(PackError::reading(name))?;
    Ok(bytes)
}

/// Returns the text of the files that match one of `patterns`.
fn read_text(
    root: &Dir,
    entries: &[Entry],
    patterns: &[String],
) -> Result<BTreeMap<String, String>, PackError> {
    let patterns = patterns.iter().map(|text| pattern(text));
    let patterns: Vec<_> = patterns.collect::<Result<_, _>>()?;
    let (mut files, mut total) = (BTreeMap::new(), 0);
    for Entry { name, .. } in entries {
        if !patterns.iter().any(|wanted| matches(wanted, name)) || !root.is_file(name) {
            continue;
        }
        let bytes = read(root, name, MAX_READ_BYTES as u64 + 1)?;
        total += bytes.len();
        if total > MAX_READ_BYTES || files.len() == MAX_READ_FILES {
            return Err(PackError::TooMuchText {
                name: name.clone(),
                factor: 1,
            });
        }
        let text = decode(&bytes).map_err(|error| PackError::reading(name)(error.into()))?;
        files.insert(name.clone(), text);
    }
    Ok(files)
}

fn archive(
    root: &Dir,
    entries: &[Entry],
    layout: Option<(&str, String)>,
) -> Result<Vec<u8>, PackError> {
    let encoder = GzEncoder::new(LimitedBuffer(Vec::new()), Compression::default());
    let mut builder = tar::Builder::new(encoder);
    let mut template = Header::new_gnu();
    template.set_mtime(MODIFIED);
    template.set_uid(0);
    template.set_gid(0);
    for Entry { name, kind } in entries {
        let mut header = template.clone();
        match kind {
            EntryKind::File { size, executable } => {
                let bytes = read(root, name, *size)?;
                if is_private_key(&bytes) {
                    return Err(PackError::PrivateKey(name.clone()));
                }
                header.set_entry_type(EntryType::Regular);
                header.set_mode(if *executable { 0o755 } else { 0o644 });
                header.set_size(bytes.len() as u64);
                builder.append_data(&mut header, name, bytes.as_slice())?;
            }
            EntryKind::Link { target } => {
                header.set_entry_type(EntryType::Symlink);
                header.set_mode(0o777);
                header.set_size(0);
                let up = "../".repeat(name.matches('/').count());
                builder.append_link(&mut header, name, format!("{up}{target}"))?;
            }
        }
    }
    if let Some((name, text)) = layout {
        template.set_entry_type(EntryType::Regular);
        template.set_mode(0o644);
        template.set_size(text.len() as u64);
        builder.append_data(&mut template, name, text.as_bytes())?;
    }
    Ok(builder.into_inner()?.finish()?.0)
}

/// Returns whether `bytes` is a PEM file with a private key. The module [`embedded_keys`] finds private keys inside other file types.
fn is_private_key(bytes: &[u8]) -> bool {
    let is_key_header =
        |line: &[u8]| line.starts_with(b"-----BEGIN ") && line.ends_with(b" PRIVATE KEY-----");
    let mut lines = bytes.split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii);
    bytes.trim_ascii_start().starts_with(b"-----BEGIN ") && lines.any(is_key_header)
}

/// A buffer that returns an error when it would exceed [`MAX_BYTES`]. This stops the compression of an oversized folder early.
struct LimitedBuffer(Vec<u8>);

impl Write for LimitedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > MAX_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
