//! A chain as files: manifests, and for each subject the files that a service would find, in the folders of the stack.
//!
//! `<dir>/<chain>.yaml` holds the objects, `<dir>/<chain>-secrets.yaml` (0600) the vaults; `<folder of the subject>/` holds
//! what was rendered, configured and kept about it. `<dir>/manifests/` leads to the manifests and to nothing else, so that
//! kubectl can be given a whole folder. Files are written beneath a directory handle, by temporary file and rename, and only
//! when their content changed; secrets have mode 0600, and a `.gitignore` keeps them out of Git. With `--no-secrets` all secret
//! material, and the state with the vaults, goes to the sibling `<dir>.secrets` instead.

mod confine;
mod ignored;
mod write;

use std::collections::{HashMap, HashSet};
use std::io;
use std::path::{Path, PathBuf};

use super::chain_update::Prepared;
use super::run::Outcome;
use super::run_state::address_of;
use chain_model::state::{ItemAddress, Vault};
use chain_runtime::contract::{Content, File, Ref, Source};

pub(crate) use self::confine::is_own_folder;

/// A public file above this size is stored once. The folders of the nodes that mount it get hard links.
const MAX_COPIED_BYTES: usize = 1 << 20;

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
    /// Set for a link. Where links are not supported, the target is copied.
    pub link: Option<Link>,
}

/// A link, with the path of its target below the same output folder.
pub enum Link {
    /// A symbolic link.
    Symbolic(String),
    /// A hard link, which also works when its folder is moved or mounted alone.
    Hard(String),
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
        // Links come last, because a hard link or a copy needs its target.
        for is_link in [false, true] {
            let files = files.iter().filter(|file| file.link.is_some() == is_link);
            let (secret, public): (Vec<_>, Vec<_>) =
                files.partition(|file| file.secret && self.secrets != self.path);
            written.extend(write::write(&self.secrets, &secret)?);
            written.extend(write::write(&self.path, &public)?);
        }
        Ok(written)
    }
}

fn is_large(file: &File) -> bool {
    matches!(&file.content, Content::Bytes(bytes) if bytes.len() > MAX_COPIED_BYTES)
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
        let (content, permissions) = match made.get(&key) {
            Some(file) if is_large(file) => (Content::Kept(from.clone()), file.mode),
            Some(file) => (file.content.clone(), file.mode),
            None if outcome.configured.contains_key(&place) => (Content::Kept(from.clone()), 0o644),
            None => return None,
        };
        Some(File {
            name: from.name.clone(),
            content,
            mode: permissions,
            secret: false,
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
/// another subject, which is in that one's own folder only. `vaults` are those of `subject`.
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
    let mut own = vaults.iter().rev().filter(|_| place.subject == subject);
    let found = own.find_map(|vault| vault.items.get(&place.key()))?;
    Some((found.bytes.clone(), true))
}

/// Returns the subject and name of each public file that is too large to copy.
fn large_files<'a>(
    outcome: &'a Outcome,
    rendered: &'a [(String, Vec<File>)],
) -> HashSet<(&'a str, &'a str)> {
    let configured = outcome.configured.iter();
    let configured = configured
        .filter(|(_, bytes)| bytes.len() > MAX_COPIED_BYTES)
        .map(|(address, _)| (&*address.subject, &*address.name));
    let rendered = rendered.iter().flat_map(|(subject, files)| {
        let large = files.iter().filter(|file| !file.secret && is_large(file));
        large.map(move |file| (&**subject, &*file.name))
    });
    configured.chain(rendered).collect()
}

/// The files of each subject: rendered, configured, kept. `vaults` are all of the chain.
pub fn subject_files<'a>(
    prepared: &Prepared,
    rendered: &[(String, Vec<chain_runtime::contract::File>)],
    vaults: impl Iterator<Item = &'a Vault>,
) -> Vec<OutputFile> {
    // Subjects that were removed are not listed here: their files stay as they are.
    let (stack, chain) = (&prepared.head.stack, &prepared.head.chain);
    let subjects = prepared.outcome.subjects.iter();
    let folders: HashMap<&str, String> = subjects
        .map(|it| (it.id.as_str(), confine::folder(stack, chain, it)))
        .collect();
    let folder = |subject: &str| folders.get(subject);
    let vaults: Vec<&Vault> = vaults.collect();
    let mut by_subject: HashMap<&str, Vec<&Vault>> = HashMap::new();
    for vault in &vaults {
        by_subject.entry(&vault.subject).or_default().push(vault);
    }
    let large = large_files(&prepared.outcome, rendered);
    let mut files = Vec::new();
    for (subject, all) in rendered {
        let own_vaults = by_subject.get(&**subject).map_or(&[][..], Vec::as_slice);
        let Some(folder) = folder(subject) else {
            continue;
        };
        for file in all {
            let path = confine::join(folder, &file.name);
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
                    let is_shared = large.contains(&(&*from.subject, &*from.name)) && !file.secret;
                    if let Some(home) = folders.get(&*from.subject).filter(|_| is_shared) {
                        let target = confine::join(home, &from.name);
                        files.extend((target != path).then(|| OutputFile {
                            path,
                            link: Some(Link::Hard(target)),
                            ..OutputFile::default()
                        }));
                    } else if let Some((bytes, secret)) =
                        kept_bytes(prepared, own_vaults, subject, from)
                    {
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
    files.extend(stored_files(prepared, &folders, &vaults));
    files.sort_by(|a, b| a.path.cmp(&b.path));
    // Two services of a node may read one file of the chain.
    files.dedup_by(|a, b| a.path == b.path);
    files
}

/// The configured files and kept items of each subject, in the subject's folder.
fn stored_files(
    prepared: &Prepared,
    folders: &HashMap<&str, String>,
    vaults: &[&Vault],
) -> Vec<OutputFile> {
    let folder = |subject: &str| folders.get(subject);
    let mut files = Vec::new();
    for (ItemAddress { subject, name, .. }, bytes) in &prepared.outcome.configured {
        let Some(folder) = folder(subject) else {
            continue;
        };
        files.push(OutputFile {
            path: confine::join(folder, name),
            bytes: Some(bytes.clone()),
            secret: false,
            ..OutputFile::default()
        });
    }
    for (ItemAddress { subject, name, .. }, item) in &prepared.outcome.items {
        if let (false, Some(bytes), Some(folder)) = (item.secret, &item.bytes, folder(subject)) {
            let path = confine::join(folder, name);
            files.push(OutputFile {
                path,
                bytes: Some(bytes.clone()),
                secret: false,
                ..OutputFile::default()
            });
        }
    }
    for vault in vaults {
        let Some(folder) = folder(&vault.subject) else {
            continue;
        };
        for ((_, _, name), item) in vault.items.iter().filter(|(_, item)| item.secret) {
            let path = confine::join(folder, name);
            files.push(OutputFile {
                path,
                bytes: Some(item.bytes.clone()),
                secret: true,
                ..OutputFile::default()
            });
        }
    }
    files
}
