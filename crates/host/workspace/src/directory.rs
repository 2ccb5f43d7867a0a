//! A store in a folder, for `--output-dir`: `head.json`, `vaults/`, `revisions/`, `public/`, `folders/`.
//!
//! Writes are atomic, and symbolic links are not followed. A folder that other users can write to is rejected, because they could
//! substitute their own keys. All files have mode 0600, in folders with mode 0700.
//! The version of the state record is the digest of `head.json`.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};

use crate::output_folder::FileError;
use crate::output_folder::disk::{Disk, Existing};
use chain_model::state::head::{ClusterNamespace, Head, VaultRef};
use chain_model::state::revision::{PublicData, Revision, obsolete};
use chain_model::state::store::{
    HeadCreation, HeadPut, HeadVersion, KEPT_REVISIONS, NewVault, Store, StoreError, StoredHead,
    VaultCreation, check_vault, digest_of, from_json, public_digest, to_json, verified,
};
use chain_model::state::vault::{KeptItem, Vault};
use folder::Folder;

mod folder;
#[cfg(test)]
mod tests;

const HEAD: &str = "head.json";
const VAULTS: &str = "vaults";
const REVISIONS: &str = "revisions";
const PUBLIC: &str = "public";
const FOLDERS: &str = "folders";

/// A [`Store`] that keeps a chain's records in a local folder.
#[derive(Debug)]
pub struct DirectoryStore {
    chain: String,
    folder: Folder,
}

/// The file format of a [`Vault`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct VaultFile {
    chain_uid: String,
    subject: String,
    version: u32,
    items: Vec<ItemFile>,
}

#[derive(Serialize, Deserialize)]
struct ItemFile {
    role: String,
    instance: String,
    name: String,
    secret: bool,
    media: String,
    /// The item's bytes in Base64.
    data: String,
}

impl DirectoryStore {
    /// Creates a store in an opened folder. If `disk` is an error, returns it as a `StoreError`.
    pub(crate) fn on_disk(disk: Result<Disk, FileError>, chain: &str) -> Result<Self, StoreError> {
        Ok(Self {
            chain: chain.to_owned(),
            folder: Folder::new(disk)?,
        })
    }

    fn stored_head(&self) -> Result<Option<StoredHead>, StoreError> {
        let Some(bytes) = self.folder.read("", HEAD)? else {
            return Ok(None);
        };
        let head: Head = from_json(&self.folder.show(HEAD), &bytes)?;
        let version = HeadVersion::of(digest_of(&bytes), &head);
        Ok(Some(StoredHead { head, version }))
    }

    fn write_head(
        &self,
        head: &Head,
        existing: Existing,
    ) -> Result<Option<HeadVersion>, StoreError> {
        let bytes = pretty("the state record", head)?;
        let written = self.folder.write("", HEAD, &bytes, existing)?;
        Ok(written.then(|| HeadVersion::of(digest_of(&bytes), head)))
    }

    fn missing(&self, what: String) -> StoreError {
        StoreError::Missing {
            what,
            chain: self.chain.clone(),
        }
    }

    fn vault_creation(&self, name: &str, is_new: bool) -> Result<VaultCreation, StoreError> {
        if is_new {
            return Ok(VaultCreation::Created);
        }
        match self.load_vault(name)? {
            Some(found) => Ok(VaultCreation::Exists(Box::new(found))),
            None => Err(StoreError::Busy {
                chain: self.chain.clone(),
                attempts: 1,
            }),
        }
    }

    fn load_vault(&self, name: &str) -> Result<Option<Vault>, StoreError> {
        let file = vault_file(name)?;
        let Some(bytes) = self.folder.read(VAULTS, &file)? else {
            return Ok(None);
        };
        let what = format!("key file {name:?}");
        // Serde's error message may quote key material, so report only the position.
        let parsed: VaultFile =
            serde_json::from_slice(&bytes).map_err(|error| StoreError::Damaged {
                what: what.clone(),
                why: format!("line {} column {}", error.line(), error.column()),
            })?;
        parsed.into_vault(&what).map(Some)
    }
}

/// Serializes `value` as indented JSON with a trailing newline.
fn pretty<T: Serialize>(what: &str, value: &T) -> Result<Vec<u8>, StoreError> {
    let mut bytes = serde_json::to_vec_pretty(value).map_err(|error| StoreError::CannotStore {
        what: what.to_owned(),
        why: error.to_string(),
    })?;
    bytes.push(b'\n');
    Ok(bytes)
}

/// Returns the name of a key file. Fails if `name` has characters that Kubernetes names do not allow.
fn vault_file(name: &str) -> Result<String, StoreError> {
    let plain = !name.is_empty()
        && !name.starts_with('.')
        && name
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || "-.".contains(c));
    if plain {
        Ok(format!("{name}.json"))
    } else {
        Err(StoreError::CannotStore {
            what: format!("key file {name:?}"),
            why: "the name is not a valid Kubernetes name".to_owned(),
        })
    }
}

impl VaultFile {
    fn from_vault(vault: &Vault) -> Self {
        Self {
            chain_uid: vault.chain_uid.clone(),
            subject: vault.subject.clone(),
            version: vault.version,
            items: vault
                .items
                .iter()
                .map(|((role, instance, name), item)| ItemFile {
                    role: role.clone(),
                    instance: instance.clone(),
                    name: name.clone(),
                    secret: item.secret,
                    media: item.media.clone(),
                    data: BASE64.encode(&item.bytes),
                })
                .collect(),
        }
    }

    fn into_vault(self, what: &str) -> Result<Vault, StoreError> {
        let mut vault = Vault {
            chain_uid: self.chain_uid,
            subject: self.subject,
            version: self.version,
            items: std::collections::BTreeMap::new(),
        };
        for item in self.items {
            let bytes = BASE64.decode(&item.data).map_err(|_| StoreError::Damaged {
                what: what.to_owned(),
                why: format!("item {:?} is not valid base64", item.name),
            })?;
            vault.items.insert(
                (item.role, item.instance, item.name),
                KeptItem {
                    bytes,
                    secret: item.secret,
                    media: item.media,
                },
            );
        }
        Ok(vault.redacted_from_now())
    }
}

impl Store for DirectoryStore {
    fn chain(&self) -> &str {
        &self.chain
    }

    async fn load_head(&self) -> Result<Option<StoredHead>, StoreError> {
        self.stored_head()
    }

    async fn create_head(&self, head: &Head) -> Result<HeadCreation, StoreError> {
        let _guard = self.folder.lock()?;
        if let Some(version) = self.write_head(head, Existing::Keep)? {
            return Ok(HeadCreation::Created(version));
        }
        match self.stored_head()? {
            Some(stored) => Ok(HeadCreation::Exists(Box::new(stored))),
            None => Err(StoreError::Busy {
                chain: self.chain.clone(),
                attempts: 1,
            }),
        }
    }

    async fn put_head(&self, head: &Head, version: &HeadVersion) -> Result<HeadPut, StoreError> {
        let _guard = self.folder.lock()?;
        match self.stored_head()? {
            Some(there) if there.version == *version => version.check()?,
            _ => return Ok(HeadPut::Conflict),
        }
        Ok(match self.write_head(head, Existing::Replace)? {
            Some(version) => HeadPut::Written(version),
            None => HeadPut::Conflict,
        })
    }

    async fn delete_head(&self, version: &HeadVersion) -> Result<HeadPut, StoreError> {
        let _guard = self.folder.lock()?;
        match self.stored_head()? {
            None => {}
            Some(there) if there.version == *version => self.folder.remove("", HEAD)?,
            Some(_) => return Ok(HeadPut::Conflict),
        }
        Ok(HeadPut::Written(version.clone()))
    }

    async fn read_vault(
        &self,
        _site: ClusterNamespace<'_>,
        subject: &str,
        vault: &VaultRef,
    ) -> Result<Vault, StoreError> {
        let place = self.folder.place(VAULTS);
        let found = match self.load_vault(&vault.name) {
            Ok(Some(found)) => found,
            Ok(None) => {
                return Err(StoreError::VaultMissing {
                    subject: subject.to_owned(),
                    name: vault.name.clone(),
                    place,
                });
            }
            Err(source) => {
                return Err(StoreError::VaultUnreadable {
                    subject: subject.to_owned(),
                    name: vault.name.clone(),
                    place,

                    source: Box::new(source),
                });
            }
        };
        check_vault(&found, subject, vault, &place)?;
        Ok(found)
    }

    async fn find_vault(
        &self,
        _site: ClusterNamespace<'_>,
        name: &str,
    ) -> Result<Option<Vault>, StoreError> {
        self.load_vault(name)
    }

    async fn create_vault(
        &self,
        _site: ClusterNamespace<'_>,
        name: &str,
        vault: &Vault,
    ) -> Result<VaultCreation, StoreError> {
        let file = vault_file(name)?;
        let bytes = pretty("a vault", &VaultFile::from_vault(vault))?;
        let is_new = self.folder.write(VAULTS, &file, &bytes, Existing::Keep)?;
        self.vault_creation(name, is_new)
    }

    async fn replace_vault(&self, new: &NewVault<'_>) -> Result<(), StoreError> {
        let bytes = pretty("a vault", &VaultFile::from_vault(new.vault))?;
        self.folder
            .write(VAULTS, &vault_file(&new.name)?, &bytes, Existing::Replace)
            .map(drop)
    }

    async fn create_vaults(
        &self,
        vaults: &[NewVault<'_>],
    ) -> Result<Vec<VaultCreation>, StoreError> {
        if vaults.is_empty() {
            return Ok(Vec::new());
        }
        let mut encoded = Vec::new();
        for new in vaults {
            let bytes = pretty("a vault", &VaultFile::from_vault(new.vault))?;
            encoded.push((vault_file(&new.name)?, bytes));
        }
        let files = encoded.iter().map(|(name, bytes)| (&**name, &**bytes));
        let files: Vec<(&str, &[u8])> = files.collect();
        let written = self.folder.write_all(VAULTS, &files, Existing::Keep)?;
        let results = vaults.iter().zip(written);
        results
            .map(|(new, is_new)| self.vault_creation(&new.name, is_new))
            .collect()
    }

    async fn read_public(&self, digest: &str) -> Result<PublicData, StoreError> {
        let what = format!("public data {digest}");
        let bytes = self
            .folder
            .read(PUBLIC, &public_file(digest)?)?
            .ok_or_else(|| self.missing(what.clone()))?;
        from_json(&what, &verified(&what, digest, bytes)?)
    }

    async fn write_public(&self, public: &PublicData) -> Result<String, StoreError> {
        let digest = public_digest(public)?;
        let bytes = to_json("the public data", public)?;
        self.folder
            .write(PUBLIC, &public_file(&digest)?, &bytes, Existing::Keep)?;
        Ok(digest)
    }

    async fn read_folder(&self, digest: &str) -> Result<Vec<u8>, StoreError> {
        let what = format!("folder {digest}");
        let bytes = self.folder.read(FOLDERS, &folder_file(digest)?)?;
        verified(
            &what,
            digest,
            bytes.ok_or_else(|| self.missing(what.clone()))?,
        )
    }

    async fn write_folder(&self, archive: &[u8]) -> Result<(), StoreError> {
        let name = folder_file(&digest_of(archive))?;
        self.folder.write(FOLDERS, &name, archive, Existing::Keep)?;
        Ok(())
    }

    async fn read_revision(&self, number: u32) -> Result<Revision, StoreError> {
        let what = format!("revision {number}");
        let bytes = self
            .folder
            .read(REVISIONS, &format!("{number}.json"))?
            .ok_or_else(|| self.missing(what.clone()))?;
        from_json(&what, &bytes)
    }

    async fn write_revision(&self, revision: &Revision) -> Result<(), StoreError> {
        let name = format!("{}.json", revision.number);
        let bytes = pretty("a revision", revision)?;
        if self
            .folder
            .write(REVISIONS, &name, &bytes, Existing::Keep)?
        {
            return Ok(());
        }
        if self.folder.read(REVISIONS, &name)?.as_ref() == Some(&bytes) {
            return Ok(());
        }
        let known = self.stored_head()?.map_or(0, |stored| stored.head.revision);
        if known >= revision.number {
            return Err(StoreError::RevisionTaken {
                chain: self.chain.clone(),
                number: revision.number,
            });
        }
        self.folder
            .write(REVISIONS, &name, &bytes, Existing::Replace)?;
        Ok(())
    }

    async fn list_revisions(&self) -> Result<BTreeSet<u32>, StoreError> {
        Ok(self
            .folder
            .names(REVISIONS)?
            .iter()
            .filter_map(|name| name.strip_suffix(".json")?.parse().ok())
            .collect())
    }

    async fn collect_revisions(&self, current: u32) -> Result<(), StoreError> {
        let (mut summaries, mut public) = (BTreeMap::new(), BTreeMap::new());
        for number in self.list_revisions().await? {
            let revision = self.read_revision(number).await?;
            summaries.insert(number, revision.summary());
            public.insert(number, revision.public);
        }
        for number in obsolete(&summaries, current, KEPT_REVISIONS) {
            self.folder.remove(REVISIONS, &format!("{number}.json"))?;
            public.remove(&number);
        }
        let has_folders = !self.folder.names(FOLDERS)?.is_empty();
        let mut named = BTreeSet::new();
        for digest in public.into_values() {
            if named.insert(public_file(&digest)?) && has_folders {
                for folder in self.read_public(&digest).await?.folders {
                    named.insert(folder_file(&folder)?);
                }
            }
        }
        for directory in [PUBLIC, FOLDERS] {
            for name in self.folder.names(directory)? {
                // Skip a file whose name is not a digest, because it belongs to the user.
                let digest = name.split('.').next().unwrap_or_default();
                if !named.contains(&name) && public_file(digest).is_ok() {
                    self.folder.remove(directory, &name)?;
                }
            }
        }
        Ok(())
    }
}

fn public_file(digest: &str) -> Result<String, StoreError> {
    file_name("public data", digest, "json")
}

fn folder_file(digest: &str) -> Result<String, StoreError> {
    file_name("folder", digest, "tar.gz")
}

fn file_name(record: &str, digest: &str, extension: &str) -> Result<String, StoreError> {
    if digest.len() == 64 && digest.chars().all(|c| c.is_ascii_hexdigit()) {
        Ok(format!("{digest}.{extension}"))
    } else {
        Err(StoreError::CannotStore {
            what: format!("{record} {digest:?}"),
            why: "invalid digest: expected 64 hex digits".to_owned(),
        })
    }
}
