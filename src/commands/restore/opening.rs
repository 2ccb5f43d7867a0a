//! Opens a backup and reads it to its end, so that a damaged one is told before anything is written.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, anyhow, bail};

use super::Restore;
use crate::commands::shared::network_hooks::Heights;
use crate::commands::shared::passphrase::{self, KeyPrompts};
use crate::ui::{Printer, sanitize};
use chain_engine::backup::age::parse_identities;
use chain_engine::backup::contents::{FORMAT, HEIGHTS};
use chain_engine::backup::{AgeError, ArchiveReader, Contents, Records, Unlock};

/// What a backup has besides volumes.
pub(super) struct Saved {
    pub contents: Contents,
    pub records: Records,
    /// Ids of the nodes with data, in the order in which they were copied.
    pub copied: Vec<String>,
    /// The heights of the copies, by node. Backups without them were not copied in a consistent order.
    pub heights: Option<BTreeMap<String, Heights>>,
}

/// Returns the identities from `-i`, or else a passphrase. Asks for a passphrase only if the backup has one.
pub(super) fn unlock(restore: &Restore, printer: &Printer) -> anyhow::Result<Unlock> {
    let prompts = KeyPrompts(printer.clone());
    let mut keys = Vec::new();
    for path in &restore.identity {
        let name = path.display().to_string();
        let content = std::fs::read(path).with_context(|| format!("cannot read {name}"))?;
        keys.extend(parse_identities(&content, &name, &prompts).context(name)?);
    }
    let is_named = !keys.is_empty();
    let with_keys = Unlock::keys(keys);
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
    let passphrase = passphrase::read(file, false, hint)?;
    Ok(Unlock::passphrase(passphrase))
}

/// Reads all of a backup.
pub(super) fn read(path: &Path, unlock: &Unlock) -> anyhow::Result<Saved> {
    let named = |fault| told(path, fault);
    let mut archive = ArchiveReader::open(path, unlock).map_err(named)?;
    let mut contents: Option<Contents> = None;
    let mut records = Records::default();
    let (mut folders, mut heights) = (Vec::new(), None);
    while let Some((name, length)) = archive.next_file().map_err(named)? {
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
        AgeError::Damaged | AgeError::Header => {
            "nothing was changed; use another copy of the backup"
        }
        // The error may quote an age plugin.
        _ => return anyhow!("{path} {}", sanitize::text(&fault.to_string())),
    };
    anyhow!("{path} {fault}\nhint: {hint}")
}
