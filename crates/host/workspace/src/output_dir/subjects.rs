//! Lists the files to write to the output folder of each subject, such as a node. If many nodes mount the same file, its content is held in
//! memory only once.

use std::collections::HashMap;

use crate::output_folder;
use crate::output_folder::File as FolderFile;
use chain_model::state::Vault;
use chain_runtime::contract::{Content, File, Ref};

use super::confine;
use chain_operate::run_state::address_of;
use chain_render::chain_update::Prepared;
use chain_render::run::Outcome;

/// The size limit for copying a public file into the folder of each node that mounts it. A larger file is written once, and the nodes'
/// folders get hard links to it.
const MAX_COPIED_BYTES: usize = 1 << 20;

/// Looks up the bytes of a rendered file that is only a reference to another file or to a stored key.
struct Contents<'a> {
    outcome: &'a Outcome,
    /// The public rendered files, by subject and name.
    rendered: HashMap<(&'a str, &'a str), &'a [u8]>,
    /// The key Secrets of each subject, oldest first.
    vaults: HashMap<&'a str, Vec<&'a Vault>>,
}

impl<'a> Contents<'a> {
    /// Resolves a file reference (`from`) to a file for the output folder of `subject`. Returns `None` if the reference points to another
    /// subject's secret, because a secret may appear only in its owner's folder.
    fn resolve(&self, path: String, subject: &str, from: &Ref) -> Option<FolderFile<'a>> {
        let address = address_of(from);
        if let Some(bytes) = self.outcome.configured.get(&address) {
            return Some(FolderFile::regular(path, bytes, false));
        }
        let Some(item) = self.outcome.items.get(&address) else {
            let bytes = *self.rendered.get(&(&*from.subject, &*from.name))?;
            return Some(FolderFile::regular(path, bytes, false));
        };
        if !item.secret {
            return Some(identity(path, item.bytes.as_ref()?, false));
        }
        let vaults = self.vaults.get(subject).filter(|_| from.subject == subject);
        // Search the newest Secret first. If a key or certificate was renewed, the older Secrets hold outdated values.
        let mut newest_first = vaults?.iter().rev();
        let item = newest_first.find_map(|vault| vault.items.get(&address.key()))?;
        Some(identity(path, &item.bytes, true))
    }
}

fn identity(path: String, bytes: &[u8], is_secret: bool) -> FolderFile<'_> {
    let mut file = FolderFile::regular(path, bytes, is_secret);
    file.is_identity = true;
    file
}

/// Returns the files for the folder of each existing subject, such as a node: its configuration files, keys and certificates. `vaults` must
/// contain all Secrets that store the chain's keys.
pub fn files_of_subjects<'a>(
    prepared: &'a Prepared,
    rendered: &'a [(String, Vec<File>)],
    vaults: &[&'a Vault],
) -> Vec<FolderFile<'a>> {
    let (head, outcome) = (&prepared.head, &prepared.outcome);
    let folders = outcome.subjects.iter().map(|subject| {
        let folder = confine::folder(&head.stack, &head.chain, subject);
        (subject.id.as_str(), folder)
    });
    let folders: HashMap<&str, String> = folders.collect();
    let path_of = |subject: &str, name: &str| Some(confine::join(folders.get(subject)?, name));
    let rendered = rendered
        .iter()
        .flat_map(|(subject, files)| files.iter().map(move |file| (subject.as_str(), file)));
    let (mut public, mut by_subject) = (HashMap::new(), HashMap::<_, Vec<_>>::new());
    for (subject, file) in rendered.clone().filter(|(_, file)| !file.secret) {
        if let Content::Bytes(bytes) = &file.content {
            public.entry((subject, &*file.name)).or_insert(&**bytes);
        }
    }
    for vault in vaults {
        by_subject.entry(&*vault.subject).or_default().push(*vault);
    }
    let contents = Contents {
        outcome,
        rendered: public,
        vaults: by_subject,
    };

    let rendered = rendered.filter_map(|(subject, file)| {
        let path = path_of(subject, &file.name)?;
        let from = match &file.content {
            Content::Bytes(bytes) => return Some(FolderFile::regular(path, bytes, file.secret)),
            Content::Directory => {
                return Some(FolderFile::new(path, output_folder::Content::Folder, false));
            }
            Content::Kept(from) => from,
        };
        let mut copy = contents.resolve(path, subject, from)?;
        copy.is_secret |= file.secret;
        let is_large = matches!(&copy.content, output_folder::Content::Bytes(bytes) if bytes.len() > MAX_COPIED_BYTES);
        let is_linked = is_large && !copy.is_secret && !copy.is_identity;
        let target = is_linked.then(|| path_of(&from.subject, &from.name));
        if let Some(target) = target.flatten().filter(|target| *target != copy.path) {
            copy.content = output_folder::Content::HardLink(target);
        }
        Some(copy)
    });
    let configured = outcome.configured.iter().filter_map(|(address, bytes)| {
        let path = path_of(&address.subject, &address.name)?;
        Some(FolderFile::regular(path, bytes, false))
    });
    let public_items = outcome.items.iter().filter_map(|(address, item)| {
        let bytes = item.bytes.as_ref().filter(|_| !item.secret)?;
        let path = path_of(&address.subject, &address.name)?;
        Some(identity(path, bytes, false))
    });
    let secret_items = vaults.iter().flat_map(|vault| {
        let items = vault.items.iter().filter(|(_, item)| item.secret);
        items.filter_map(|((_, _, name), item)| {
            Some(identity(path_of(&vault.subject, name)?, &item.bytes, true))
        })
    });
    let stored = configured.chain(public_items).chain(secret_items);
    let mut files: Vec<FolderFile<'a>> = rendered.chain(stored).collect();
    files.sort_by(|a, b| a.path.cmp(&b.path));
    // Remove duplicate paths. They occur when two services of a node mount the same chain-wide file.
    files.dedup_by(|a, b| a.path == b.path);
    files
}
