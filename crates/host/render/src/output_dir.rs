//! A chain as files: manifests, and for each subject the files that a service would find, in the folders of the stack.
//!
//! `<dir>/<chain>.yaml` holds the objects, `<dir>/<chain>-secrets.yaml` (0600) the vaults; `<folder of the subject>/` holds
//! what was rendered, configured and kept about it. `<dir>/manifests/` leads to the manifests and to nothing else, so that
//! kubectl can be given a whole folder. Files are written beneath a directory handle, by temporary file and rename, and only
//! when their content changed; secrets have mode 0600, and a `.gitignore` keeps them out of Git. With `--no-secrets` all secret
//! material, and the state with the vaults, goes to the sibling `<dir>.secrets` instead.

mod ignored;

use std::collections::HashMap;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use cap_std::ambient_authority;
use cap_std::fs::{Dir, OpenOptions};

use super::chain_update::Prepared;
use super::run::Outcome;
use super::run_state::address_of;
use chain_model::state::{ItemAddress, Vault};
use chain_process::crash;
use chain_process::parallel;
use chain_runtime::contract::{Content, File, Ref, Source};

/// An output folder, and the folder for its secrets.
#[derive(Debug)]
pub struct OutputDir {
    path: PathBuf,
    secrets: PathBuf,
}

/// A file could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write {path}")]
pub struct OutputError {
    path: PathBuf,
    #[source]
    source: io::Error,
}

/// A file to write: its path below the folder, its content, and whether it is a secret.
#[derive(Default)]
pub struct OutputFile {
    /// Relative path.
    pub path: String,
    /// Content; none for an empty folder.
    pub bytes: Option<Vec<u8>>,
    /// Whether it is a secret: it gets mode 0600, and with `--no-secrets` it goes to the folder for secrets.
    pub secret: bool,
    /// For a symbolic link: the file in the same folder that it points to. Where links are not supported, it is copied.
    pub link: Option<String>,
}

/// The folder with the manifests for a cluster and nothing else.
pub fn manifests_of(cluster: &str) -> String {
    if cluster.is_empty() {
        "manifests".to_owned()
    } else {
        format!("manifests.{cluster}")
    }
}

impl OutputDir {
    /// Output below `path`; secrets beside it if they must not be in it.
    pub fn new(path: &Path, separate_secrets: bool) -> Self {
        let mut beside = path.as_os_str().to_owned();
        beside.push(".secrets");
        let secrets = if separate_secrets {
            PathBuf::from(beside)
        } else {
            path.to_path_buf()
        };
        Self {
            path: path.to_path_buf(),
            secrets,
        }
    }

    /// The folder in which head, vaults and revisions of `chain` live.
    pub fn state(&self, chain: &str) -> PathBuf {
        self.secrets.join("state").join(chain)
    }

    /// The chains whose state is in the folder, by name.
    pub fn chains(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.secrets.join("state"));
        let entries = entries.into_iter().flatten().flatten();
        let mut names: Vec<String> = entries
            .filter(|it| it.path().join("head.json").exists())
            .filter_map(|it| it.file_name().into_string().ok())
            .collect();
        names.sort();
        names
    }

    /// Writes files; returns the paths of those that changed.
    pub fn write(&self, files: &[OutputFile]) -> Result<Vec<PathBuf>, OutputError> {
        let mut written = Vec::new();
        // Links come last: where links are not supported, the file that they point to is copied.
        let (links, own): (Vec<_>, Vec<_>) = files.iter().partition(|file| file.link.is_some());
        for part in [own, links] {
            for file in self.outdated(&part) {
                let root = self.root(file);
                let path = root.join(&file.path);
                let changed = put(root, file).map_err(|source| OutputError {
                    path: path.clone(),
                    source,
                })?;
                if changed {
                    written.push(path);
                }
            }
        }
        Ok(written)
    }

    fn root(&self, file: &OutputFile) -> &Path {
        if file.secret {
            &self.secrets
        } else {
            &self.path
        }
    }

    /// Files that are missing or differ. Usually there are none, so all are read, on all cores.
    fn outdated<'a>(&self, files: &[&'a OutputFile]) -> Vec<&'a OutputFile> {
        let open = |root: &Path| Dir::open_ambient_dir(root, ambient_authority()).ok();
        let (open, secret) = (open(&self.path), open(&self.secrets));
        let same = |file: &OutputFile| {
            let dir = if file.secret { &secret } else { &open };
            dir.as_ref().is_some_and(|dir| is_up_to_date(dir, file))
        };
        let outdated = parallel::map(files, 64, |file| (!same(file)).then_some(*file));
        outdated.into_iter().flatten().collect()
    }
}

/// Whether a file exists with this content, or the empty folder exists.
fn is_up_to_date(dir: &Dir, file: &OutputFile) -> bool {
    if let Some(target) = &file.link {
        let leads = dir
            .read_link(&file.path)
            .is_ok_and(|it| it == relative_target(file, target));
        return leads
            || matches!((dir.read(&file.path), dir.read(target)), (Ok(a), Ok(b)) if a == b);
    }
    match &file.bytes {
        None => dir.is_dir(&file.path),
        Some(bytes) => {
            dir.symlink_metadata(&file.path)
                .is_ok_and(|meta| meta.is_file() && meta.len() == bytes.len() as u64)
                && dir.read(&file.path).is_ok_and(|old| old == *bytes)
        }
    }
}

/// Opens or makes the folder, and writes the file below it without following links out of it.
fn put(root: &Path, file: &OutputFile) -> io::Result<bool> {
    if !root.is_dir() {
        crash::point(format_args!("before mkdir {}", root.display()));
        let mut builder = std::fs::DirBuilder::new();
        builder.recursive(true);
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.create(root)?;
        crash::point(format_args!("after mkdir {}", root.display()));
    }
    let dir = Dir::open_ambient_dir(root, ambient_authority())?;
    let path = Path::new(&file.path);
    if is_up_to_date(&dir, file) {
        return Ok(false);
    }
    if file.bytes.is_none() && file.link.is_none() {
        dir.create_dir_all(path)?;
        return Ok(true);
    }
    if let Some(parent) = path.parent() {
        dir.create_dir_all(parent)?;
    }
    let temporary = path.with_file_name(format!(
        ".{}.tmp",
        path.file_name()
            .map(|name| name.to_string_lossy().into_owned())
            .unwrap_or_default()
    ));
    let _ = dir.remove_file(&temporary);
    if let Some(target) = &file.link {
        crash::point(format_args!("before link {}", file.path));
        if dir
            .symlink(relative_target(file, target), &temporary)
            .is_err()
        {
            dir.copy(target, &dir, &temporary)?;
        }
        dir.rename(&temporary, &dir, path)?;
        return Ok(true);
    }
    let mut options = OpenOptions::new();
    options.write(true).create_new(true);
    #[cfg(unix)]
    cap_std::fs::OpenOptionsExt::mode(&mut options, if file.secret { 0o600 } else { 0o644 });
    crash::point(format_args!("before write {}", file.path));
    let mut handle = dir.open_with(&temporary, &options)?;
    handle.write_all(file.bytes.as_deref().unwrap_or_default())?;
    handle.sync_all()?;
    dir.rename(&temporary, &dir, path)?;
    crash::point(format_args!("after write {}", file.path));
    Ok(true)
}

/// The path from a link's own folder to `target`.
fn relative_target(file: &OutputFile, target: &str) -> PathBuf {
    let depth = file.path.matches('/').count();
    Path::new(&"../".repeat(depth)).join(target)
}

/// The rendered files of each subject, with those of other subjects that its pod mounts, so that a node's folder has all that its
/// services read. Secrets of other subjects are only in their own folders.
pub fn rendered_files(outcome: &Outcome) -> Vec<(String, Vec<File>)> {
    let mut made: HashMap<(&str, &str, &str, &str), &File> = HashMap::new();
    for part in &outcome.parts {
        let Some(service) = outcome.services.get(part.service) else {
            continue;
        };
        for file in part.rendered.files.iter().filter(|file| !file.secret) {
            let (role, instance) = (service.role.as_str(), service.instance.as_str());
            made.insert((&part.subject, role, instance, &file.name), file);
        }
    }
    let bound = |subject: &str, from: &Ref| -> Option<File> {
        if from.subject == subject {
            return None;
        }
        let place = address_of(from);
        let key = (
            &*place.subject,
            &*place.role,
            &*place.instance,
            &*place.name,
        );
        made.get(&key).map(|file| (*file).clone()).or_else(|| {
            Some(File {
                name: from.name.clone(),
                content: Content::Bytes(outcome.configured.get(&place)?.clone()),
                mode: 0o644,
                secret: false,
            })
        })
    };
    outcome
        .parts
        .iter()
        .map(|part| {
            let mut files = part.rendered.files.clone();
            for binding in &part.rendered.bindings {
                if let Source::File(from) = &binding.source {
                    files.extend(bound(&part.subject, from));
                }
            }
            (part.subject.clone(), files)
        })
        .collect()
}

/// What a rendered file says that is a kept item or a configured file, and whether it is a secret. None for the secret of
/// another subject, which is in that one's own folder only.
fn kept_bytes(
    prepared: &Prepared,
    vaults: &[&Vault],
    subject: &str,
    from: &Ref,
) -> Option<(Vec<u8>, bool)> {
    let place = address_of(from);
    if let Some(bytes) = prepared.outcome.configured.get(&place) {
        return Some((bytes.clone(), false));
    }
    let item = prepared.outcome.items.get(&place)?;
    if !item.secret {
        return Some((item.bytes.clone()?, false));
    }
    // A later vault has what was renewed.
    let mut own = vaults
        .iter()
        .rev()
        .filter(|vault| vault.subject == subject && place.subject == subject);
    let found = own.find_map(|vault| vault.items.get(&place.key()))?;
    Some((found.bytes.clone(), true))
}

/// The files of each subject: rendered, configured, kept. `vaults` are all of the chain.
pub fn subject_files<'a>(
    prepared: &Prepared,
    rendered: &[(String, Vec<chain_runtime::contract::File>)],
    vaults: impl Iterator<Item = &'a Vault>,
) -> Vec<OutputFile> {
    // Subjects that were removed are not listed here: their files stay as they are.
    let folders: HashMap<&str, &str> = prepared
        .outcome
        .subjects
        .iter()
        .map(|it| (it.id.as_str(), it.folder.as_str()))
        .collect();
    let folder = |subject: &str| folders.get(subject).copied();
    let vaults: Vec<&Vault> = vaults.collect();
    let mut files = Vec::new();
    for (subject, all) in rendered {
        let Some(folder) = folder(subject) else {
            continue;
        };
        for file in all {
            let path = format!("{folder}/{}", file.name);
            match &file.content {
                Content::Bytes(bytes) => {
                    files.push(OutputFile {
                        path,
                        bytes: Some(bytes.clone()),
                        secret: file.secret,
                        ..OutputFile::default()
                    });
                }
                Content::Directory => files.push(OutputFile {
                    path,
                    bytes: None,
                    secret: false,
                    ..OutputFile::default()
                }),
                Content::Kept(from) => {
                    if let Some((bytes, secret)) = kept_bytes(prepared, &vaults, subject, from) {
                        files.push(OutputFile {
                            path,
                            bytes: Some(bytes),
                            secret: secret || file.secret,
                            ..OutputFile::default()
                        });
                    }
                }
            }
        }
    }
    for (ItemAddress { subject, name, .. }, bytes) in &prepared.outcome.configured {
        let Some(folder) = folder(subject) else {
            continue;
        };
        files.push(OutputFile {
            path: format!("{folder}/{name}"),
            bytes: Some(bytes.clone()),
            secret: false,
            ..OutputFile::default()
        });
    }
    for (ItemAddress { subject, name, .. }, item) in &prepared.outcome.items {
        if let (false, Some(bytes), Some(folder)) = (item.secret, &item.bytes, folder(subject)) {
            let path = format!("{folder}/{name}");
            files.push(OutputFile {
                path,
                bytes: Some(bytes.clone()),
                secret: false,
                ..OutputFile::default()
            });
        }
    }
    for vault in &vaults {
        let Some(folder) = folder(&vault.subject) else {
            continue;
        };
        for ((_, _, name), item) in vault.items.iter().filter(|(_, item)| item.secret) {
            let path = format!("{folder}/{name}");
            files.push(OutputFile {
                path,
                bytes: Some(item.bytes.clone()),
                secret: true,
                ..OutputFile::default()
            });
        }
    }
    files.sort_by(|a, b| a.path.cmp(&b.path));
    // Two services of a node may read one file of the chain.
    files.dedup_by(|a, b| a.path == b.path);
    files
}
