//! Tracks which files in an output folder were written for a chain. The list of these files is called the record.
//!
//! Before a new file is written, its path and digest are recorded as pending. The next run accepts a pending entry only if the file has
//! that digest. So if a run is interrupted and the user then creates a file at that path, the user's file is safe.
//!
//! Release 0.4 listed its paths without digests, and omitted the GitOps folders. Older releases listed nothing. Output from these releases
//! is recognized by its manifest, which contains the chain's UID but is missing from the record.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;

use chain_diagnostic::diagnostic;
use chain_process::parallel;
use serde::{Deserialize, Serialize};

use super::disk::{Disk, Existing, link_text};
use super::{Content, File, FileError, GITOPS, OutputFolder, Part};
use chain_model::state::store::digest_of;

/// The name of the file that lists the written files. It is stored in the chain's state folder.
const RECORD: &str = "written.json";
/// The name of the file in which release 0.4 listed the written files, one path per line.
const OLD_LIST: &str = "files";

#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Entry {
    /// The digest of the content, or "" if it is unknown.
    digest: String,
    /// Whether the file must stay even when it is obsolete, because it may contain a private key.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    keep: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pending: bool,
}

/// The written files, by path. The path of a file in `DIR.secrets` starts with a slash.
type Entries = BTreeMap<String, Entry>;

/// A file that an earlier run wrote, but that the chain no longer needs.
pub struct Obsolete {
    pub path: String,
    /// Whether the file is in `DIR.secrets`.
    pub is_separate: bool,
    pub is_modified: bool,
}

/// The list of files that were written for a chain, together with the open folders that contain the files.
pub struct Record {
    state: Disk,
    public: Disk,
    secrets: Disk,
    entries: Entries,
    /// The entries of the files that are being written.
    current: Entries,
    /// The paths that other chains in the same output folder have written. If two chains have an add-on with the same name, they share that
    /// add-on's folder.
    shared: BTreeSet<String>,
}

impl Record {
    /// Records `files` as pending. Fails if a file already exists with different content and was not written by an earlier run.
    pub fn claim(
        folder: &OutputFolder,
        chain: &str,
        files: &[File<'_>],
    ) -> Result<Self, FileError> {
        let has_secrets_folder = folder.secrets.is_some();
        let mut record = Self {
            state: folder.state_folder(chain)?,
            public: folder.open(false)?,
            secrets: folder.open(true)?,
            entries: Entries::new(),
            current: entries(files, has_secrets_folder),
            shared: BTreeSet::new(),
        };
        record.entries = record.load(&record.state, has_secrets_folder)?;
        for other in folder.chains().iter().filter(|other| *other != chain) {
            let entries = record.load(&folder.state_folder(other)?, has_secrets_folder)?;
            record.shared.extend(entries.into_keys());
        }
        let is_recorded = |file: &File<'_>| {
            let key = key(file, has_secrets_folder);
            record.entries.contains_key(&key) || record.shared.contains(&key)
        };
        let (mut adopted, mut is_adopted) = (Entries::new(), record.adoption(chain)?);
        for (disk, files) in folder.by_folder(files)? {
            for file in disk.conflicts(&files)? {
                if !is_recorded(file) && !is_adopted(file) {
                    return Err(FileError::foreign(&disk, file));
                }
                adopted.insert(key(file, has_secrets_folder), Entry::unknown());
            }
        }
        drop(is_adopted);
        let pending = record.current.iter().map(|(key, entry)| {
            let mut entry = entry.clone();
            entry.pending = true;
            (key.clone(), entry)
        });
        for (key, entry) in adopted.into_iter().chain(pending) {
            record.entries.entry(key).or_insert(entry);
        }
        record.save()?;
        Ok(record)
    }

    /// Returns `DIR.secrets` if `is_separate` is true. Otherwise, returns the folder for public files.
    pub fn disk(&self, is_separate: bool) -> &Disk {
        if is_separate {
            &self.secrets
        } else {
            &self.public
        }
    }

    fn digest(&self, key: &str) -> Option<String> {
        let (is_separate, path) = split(key);
        self.disk(is_separate).digest(path)
    }

    /// Reads the list of written files from a state folder. Drops the files that an interrupted run planned but never wrote.
    fn load(&self, state: &Disk, has_secrets_folder: bool) -> Result<Entries, FileError> {
        let parsed = state
            .read(RECORD)?
            .map(|bytes| serde_json::from_slice(&bytes));
        let damaged = |cause: serde_json::Error| {
            let cause = diagnostic!("{cause}").hint("delete the file, and run the command again");
            FileError::new(state.path().join(RECORD), io::Error::other(cause))
        };
        let mut entries: Entries = parsed.transpose().map_err(damaged)?.unwrap_or_default();
        entries.retain(|key, entry| {
            !std::mem::take(&mut entry.pending) || self.digest(key).as_ref() == Some(&entry.digest)
        });
        let list = state.read(OLD_LIST)?.unwrap_or_default();
        for path in String::from_utf8_lossy(&list).lines() {
            let separate = has_secrets_folder.then(|| format!("/{path}"));
            for key in separate.into_iter().chain([path.to_owned()]) {
                entries.entry(key).or_insert_with(Entry::unknown);
            }
        }
        Ok(entries)
    }

    /// Returns a function that checks whether an existing file was written by an earlier release. Earlier releases did not record all of
    /// the files that they wrote.
    fn adoption(&self, chain: &str) -> Result<impl FnMut(&File<'_>) -> bool, FileError> {
        let head = self.state.read("head.json")?.unwrap_or_default();
        let head: serde_json::Value = serde_json::from_slice(&head).unwrap_or_default();
        let uid = chain_model::object::text(&head, &["uid"]).to_owned();
        let mut known = HashMap::new();
        let mut has_uid = move |path: &str| {
            *known.entry(path.to_owned()).or_insert_with(|| {
                let bytes = self.public.read(path).ok().flatten().unwrap_or_default();
                !uid.is_empty() && String::from_utf8_lossy(&bytes).contains(&uid)
            })
        };
        Ok(move |file: &File<'_>| {
            // Treat a differing key, certificate or symbolic link as the user's file. This program never changes such files after writing
            // them.
            if file.is_identity || matches!(file.content, Content::SymbolicLink(_)) {
                return false;
            }
            let gitops = gitops_folder(&file.path);
            let manifest = match gitops {
                Some(folder) => format!("{folder}/chain/objects.yaml"),
                None => format!("{chain}.yaml"),
            };
            // Treat a file as our own output if it contains the chain's UID. Earlier releases left the workload file of a removed node
            // behind, and the node may be added again.
            (!self.entries.contains_key(&manifest) && has_uid(&manifest))
                || (gitops.is_some() && has_uid(&file.path))
        })
    }

    /// Removes the obsolete files of one group (`part`) from the list of written files. Returns the obsolete files that still exist on
    /// disk. Files that may contain private keys stay in the list.
    pub(crate) fn take_obsolete(&mut self, part: Part<'_>) -> Vec<Obsolete> {
        let mut all = std::mem::take(&mut self.entries);
        if let Part::GitOps { unrecorded } = part {
            for (key, entry) in entries(unrecorded, false) {
                all.entry(key).or_insert(entry);
            }
        }
        let mut obsolete = Vec::new();
        all.retain(|key, entry| {
            let (is_separate, path) = split(key);
            let is_in_part = gitops_folder(path).is_some() == matches!(part, Part::GitOps { .. });
            if !is_in_part || self.current.contains_key(key) {
                return true;
            }
            if entry.keep {
                return self.disk(is_separate).exists(path);
            }
            let found = self.digest(key).filter(|_| !self.shared.contains(key));
            obsolete.extend(found.map(|digest| Obsolete {
                path: path.to_owned(),
                is_separate,
                is_modified: digest != entry.digest,
            }));
            false
        });
        self.entries = all;
        obsolete
    }

    /// Deletes each previously written file whose content equals one of the entries in `contents`.
    pub fn remove_copies(&self, contents: &[Vec<u8>]) -> Result<(), FileError> {
        let digests: BTreeSet<String> = contents.iter().map(|bytes| digest_of(bytes)).collect();
        for key in self.entries.keys() {
            if self
                .digest(key)
                .is_some_and(|digest| digests.contains(&digest))
            {
                let (is_separate, path) = split(key);
                self.disk(is_separate).remove(path, |_| true)?;
            }
        }
        Ok(())
    }

    /// Marks the pending files as written, and saves the list of written files.
    pub fn confirm(mut self) -> Result<(), FileError> {
        self.entries.append(&mut self.current);
        self.save()
    }

    fn save(&self) -> Result<(), FileError> {
        // Serializing a map with string keys cannot fail.
        let bytes = serde_json::to_vec(&self.entries).unwrap_or_default();
        if self.state.read(RECORD)?.as_ref() != Some(&bytes) {
            let file = File::regular(RECORD, &bytes, true);
            self.state.write(&[&file], Existing::Replace)?;
        }
        if self.state.exists(OLD_LIST) {
            self.state.remove(OLD_LIST, |_| true)?;
        }
        Ok(())
    }
}

impl Entry {
    /// Returns the entry for a file that an earlier release wrote. The file's content is unknown, so the file is never removed.
    fn unknown() -> Self {
        Self {
            keep: true,
            ..Self::default()
        }
    }
}

fn key(file: &File<'_>, has_secrets_folder: bool) -> String {
    let is_separate = file.is_secret && has_secrets_folder;
    format!("{}{}", if is_separate { "/" } else { "" }, file.path)
}

/// Parses a path from the list of written files. Returns whether the file is in `DIR.secrets`, and the path without its leading slash.
fn split(key: &str) -> (bool, &str) {
    key.strip_prefix('/')
        .map_or((false, key), |path| (true, path))
}

/// Returns the first component of a path, if it is a GitOps folder.
fn gitops_folder(path: &str) -> Option<&str> {
    let (folder, _) = path.split_once('/')?;
    (folder.split('.').next() == Some(GITOPS)).then_some(folder)
}

fn entries(files: &[File<'_>], has_secrets_folder: bool) -> Entries {
    let digests = parallel::map(files, 16, |file| match &file.content {
        Content::Bytes(bytes) => Some((&file.path, digest_of(bytes))),
        Content::SymbolicLink(target) => {
            let text = link_text(&file.path, target);
            Some((&file.path, digest_of(text.as_bytes())))
        }
        Content::HardLink(_) | Content::Folder => None,
    });
    let digests: HashMap<&String, String> = digests.into_iter().flatten().collect();
    let entries = files.iter().filter_map(|file| {
        let path = match &file.content {
            Content::HardLink(target) => target,
            _ => &file.path,
        };
        let entry = Entry {
            digest: digests.get(path)?.clone(),
            keep: file.is_secret || file.is_identity,
            pending: false,
        };
        Some((key(file, has_secrets_folder), entry))
    });
    entries.collect()
}
