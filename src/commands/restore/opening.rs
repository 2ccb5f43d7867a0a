//! Opens a backup and reads it to its end, so that a damaged one is told before anything is written.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};

use super::Restore;
use crate::backup::age::Identity;
use crate::backup::contents::{FORMAT, HEIGHTS};
use crate::backup::{AgeError, ArchiveReader, Contents, Records, Unlock};
use crate::commands::shared::network_hooks::Heights;
use crate::commands::shared::passphrase;
use crate::ui::Printer;

/// What a backup has besides volumes.
pub(super) struct Saved {
    pub contents: Contents,
    pub records: Records,
    /// Ids of the nodes with data, in the order in which they were copied.
    pub copied: Vec<String>,
    /// The heights of the copies, by node. Backups without them were not copied in a consistent order.
    pub heights: Option<BTreeMap<String, Heights>>,
}

/// With what the file is opened: the keys that are named, or a passphrase. Nobody is asked for one that the file has not.
pub(super) fn unlock(restore: &Restore, printer: &Printer) -> anyhow::Result<Unlock> {
    let mut keys = Vec::new();
    for path in &restore.identity {
        let text = std::fs::read_to_string(path);
        let text = text.with_context(|| format!("cannot read {}", path.display()))?;
        keys.extend(Identity::list(&text).with_context(|| path.display().to_string())?);
    }
    let is_named = !keys.is_empty();
    let with_keys = Unlock::Keys(keys);
    match ArchiveReader::open(&restore.file, &with_keys) {
        Ok(_) => return Ok(with_keys),
        Err(AgeError::NeedsPassphrase) if !is_named => {}
        Err(AgeError::WrongKey) if !is_named => {
            return Err(told(&restore.file, AgeError::NeedsKey));
        }
        Err(fault) => return Err(told(&restore.file, fault)),
    }
    let file = restore.passphrase_file.as_deref();
    let hint = "read the passphrase from a file with --passphrase-file FILE";
    let passphrase = passphrase::read(file, false, hint, printer)?;
    Ok(Unlock::Passphrase(passphrase))
}

/// Reads all of a backup.
pub(super) async fn read(path: &Path, unlock: &Unlock) -> anyhow::Result<Saved> {
    let named = |fault| told(path, fault);
    let mut archive = ArchiveReader::open(path, unlock).map_err(named)?;
    let mut contents: Option<Contents> = None;
    let mut records = Records::default();
    let (mut folders, mut heights) = (Vec::new(), None);
    while let Some((name, length)) = archive.next_file().await.map_err(named)? {
        if name.starts_with("volumes/") {
            let folder = name.rsplit_once('/').map_or("", |(folder, _)| folder);
            if folders.last().map(String::as_str) != Some(folder) {
                folders.push(folder.to_owned());
            }
            continue;
        }
        let content = archive.content(length).map_err(named)?;
        if name == "backup.json" {
            let found: Contents = serde_json::from_slice(&content)
                .with_context(|| format!("{} is not a chain backup", path.display()))?;
            if found.format > FORMAT {
                bail!(
                    "{} was written by a newer version of this tool ({})\nhint: upgrade to that version or later",
                    path.display(),
                    found.tool
                );
            }
            contents = Some(found);
        } else if name == HEIGHTS {
            let parsed = serde_json::from_slice(&content);
            heights = Some(parsed.with_context(|| format!("{HEIGHTS} in the backup is invalid"))?);
        } else {
            records.take(&name, &content)?;
        }
    }
    archive.finish().map_err(named)?;
    let contents = contents.ok_or_else(|| named(AgeError::NoArchive))?;
    let mut copied: Vec<String> = folders
        .iter()
        .filter_map(|folder| {
            contents
                .volumes
                .iter()
                .find(|volume| volume.folder == *folder)
        })
        .map(|volume| volume.subject.clone())
        .collect();
    copied.dedup();
    Ok(Saved {
        contents,
        records,
        copied,
        heights,
    })
}

/// An error of opening a file, with its name and what to do.
pub(super) fn told(path: &Path, fault: AgeError) -> anyhow::Error {
    let path = path.display();
    let hint = match fault {
        AgeError::File(source) => {
            return anyhow::Error::new(source).context(format!("cannot read {path}"));
        }
        AgeError::NeedsKey => "pass the private key with -i FILE",
        AgeError::NeedsPassphrase => "omit -i and enter the passphrase",
        AgeError::WrongKey => "pass another private key with -i FILE",
        AgeError::Armored => "decrypt the file with age, then encrypt it again without --armor",
        AgeError::Damaged | AgeError::Header => {
            "nothing was changed; use another copy of the backup"
        }
        _ => return anyhow!("{path} {fault}"),
    };
    anyhow!("{path} {fault}\nhint: {hint}")
}
