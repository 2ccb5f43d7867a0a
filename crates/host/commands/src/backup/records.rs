//! Saves and restores a chain's records: the state record, revisions, public data, folders and key Secrets.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use chain_diagnostic::Diagnose;
use chain_render::chain_update::ChainUpdateError;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::ArchiveWriter;
use chain_cluster::{vault_from_manifest, vault_manifest};
use chain_model::spec::OutsidePlugin;
use chain_model::state::store::NewVault;
use chain_model::state::store::digest_of;
use chain_model::state::{Head, PublicData, Revision, Store, StoreError, Vault};
use chain_runtime::recorded::{builds_of, stored_address};
use chain_transaction::{CommitError, Transaction};

/// The maximum number of key Secrets to read or write concurrently.
const MAX_CONCURRENT: usize = 16;

/// An error from saving or restoring a chain's records.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum RecordsError {
    /// The store cannot read or write a record.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The backup file cannot be written.
    #[error("cannot write the backup")]
    File(#[from] io::Error),
    /// A record in the backup is missing or invalid.
    #[error("{0} in the backup is missing or cannot be read by this version")]
    Missing(String),
    /// A key Secret with this name already exists and has different keys.
    #[error("Secret {0:?} already exists, and its keys differ from the backup")]
    OtherKeys(String),
}

/// Everything that is stored for a chain except its volumes: the state, revisions, public data, folders and keys.
#[derive(Debug, Default)]
pub struct Records {
    /// The state record, or `None` until it has been read.
    pub head: Option<Head>,
    /// The chain's revisions.
    pub revisions: Vec<Revision>,
    /// The public data of the revisions, by digest.
    pub public: BTreeMap<String, PublicData>,
    /// The folder archives and plugin builds of the revisions, by digest.
    pub folders: BTreeMap<String, Vec<u8>>,
    /// The key Secrets, by name.
    pub vaults: BTreeMap<String, Vault>,
}

impl Records {
    /// Reads all records of a chain from a store. Fails if a record is missing or unreadable. However, the key Secrets of removed
    /// nodes may be missing.
    pub async fn read<S: Store>(store: &S, head: Head) -> Result<Self, StoreError> {
        let mut records = Self::default();
        for number in store.list_revisions().await? {
            // Skip revisions that are newer than the current revision. An interrupted command has left them behind.
            if number <= head.revision {
                records.revisions.push(store.read_revision(number).await?);
            }
        }
        let digests: BTreeSet<String> = records
            .revisions
            .iter()
            .map(|revision| revision.public.clone())
            .collect();
        for digest in digests {
            let public = store.read_public(&digest).await?;
            records.public.insert(digest, public);
        }
        let digests = records.public.values().flat_map(|public| &public.folders);
        for digest in digests.collect::<BTreeSet<_>>() {
            records
                .folders
                .insert(digest.clone(), store.read_folder(digest).await?);
        }
        let mut work = Vec::new();
        for (subject, record) in &head.subjects {
            for listed in &record.vaults {
                let is_optional =
                    record.retired || head.unsaved_keys(subject).contains(&listed.name);
                let reading = head.read_vault(store, subject, listed);
                work.push(async move {
                    match reading.await {
                        Err(StoreError::VaultMissing { .. } | StoreError::VaultDiffers { .. })
                            if is_optional =>
                        {
                            Ok(None)
                        }
                        read => Ok::<_, StoreError>(Some((listed.name.clone(), read?))),
                    }
                });
            }
        }
        let vaults: Vec<Option<(String, Vault)>> = stream::iter(work)
            .buffered(MAX_CONCURRENT)
            .try_collect()
            .await?;
        records.vaults = vaults.into_iter().flatten().collect();
        records.head = Some(head);
        Ok(records)
    }

    /// Adds the chain's third-party plugin builds to the records, taking them from this computer. This is needed because earlier
    /// releases did not store the builds with the chain.
    pub(crate) fn add_builds(&mut self, resolved: &chain_render::Resolved) -> anyhow::Result<()> {
        for plugin in chain_render::resolve::outside::plugins(resolved) {
            if let Some(address) = stored_address(&plugin.digest)
                .filter(|address| !self.folders.contains_key(*address))
                && let Some(component) = plugin.storable()?
            {
                self.folders
                    .insert(address.to_owned(), component.into_owned());
            }
        }
        Ok(())
    }

    /// Returns the third-party plugin builds that a revision uses. Each build is paired with a boolean that is true if these records
    /// contain the build.
    pub(crate) fn builds(&self, number: u32) -> Vec<(OutsidePlugin, bool)> {
        let builds = self
            .revisions
            .iter()
            .filter(|revision| revision.number == number)
            .flat_map(builds_of);
        let has = |build: &OutsidePlugin| {
            build
                .digest
                .as_deref()
                .and_then(stored_address)
                .is_some_and(|address| self.folders.contains_key(address))
        };
        builds.map(|build| (build.clone(), has(&build))).collect()
    }

    /// Appends all records to an archive.
    pub fn save<W: Write>(&self, archive: &mut ArchiveWriter<W>) -> Result<(), RecordsError> {
        if let Some(head) = &self.head {
            archive.add("head.json", &json(head)?)?;
            for (name, vault) in &self.vaults {
                let namespace = head.subjects.get(&vault.subject);
                let namespace = namespace.map_or("", |subject| subject.namespace.as_str());
                let object = vault_manifest(&head.chain, namespace, name, vault)?;
                archive.add(&format!("vaults/{name}.json"), &json(&object)?)?;
            }
        }
        for revision in &self.revisions {
            let path = format!("revisions/{}.json", revision.number);
            archive.add(&path, &json(revision)?)?;
        }
        for (digest, public) in &self.public {
            archive.add(&format!("public/{digest}.json"), &json(public)?)?;
        }
        for (digest, packed) in &self.folders {
            archive.add(&format!("folders/{digest}.tar.gz"), packed)?;
        }
        Ok(())
    }

    /// Parses one file of a backup archive, and adds it to these records. Returns false if the file is not a record, such as volume
    /// data. Fails if this version cannot parse the record.
    pub fn take(&mut self, path: &str, content: &[u8]) -> Result<bool, RecordsError> {
        let folder = path.split_once('/').map_or("", |(folder, _)| folder);
        let name = path.rsplit('/').next().unwrap_or_default();
        let name = name.strip_suffix(".json").unwrap_or(name);
        match folder {
            "" if name == "head" => self.head = Some(parse(path, content)?),
            "revisions" => self.revisions.push(parse(path, content)?),
            "public" => {
                self.public.insert(name.to_owned(), parse(path, content)?);
            }
            "folders" => {
                self.folders.insert(digest_of(content), content.to_vec());
            }
            "vaults" => {
                let object: Value = parse(path, content)?;
                let vault = vault_from_manifest(&object)?;
                self.vaults.insert(name.to_owned(), vault);
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    /// Returns the state record after verifying that all records it refers to are present and unmodified.
    pub fn check(&self) -> Result<&Head, RecordsError> {
        let missing = RecordsError::Missing;
        let Some(head) = &self.head else {
            return Err(missing("the chain's state ConfigMap".to_owned()));
        };
        let current = self
            .revisions
            .iter()
            .find(|revision| revision.number == head.revision);
        let Some(current) = current else {
            return Err(missing(format!("revision {}", head.revision)));
        };
        let Some(public) = self.public.get(&current.public) else {
            return Err(missing(format!("public data {}", current.public)));
        };
        let is_missing = |digest: &&String| !self.folders.contains_key(*digest);
        if let Some(digest) = public.folders.iter().find(is_missing) {
            return Err(missing(format!("folder {digest}")));
        }
        let wanted = head
            .subjects
            .iter()
            .filter(|(_, record)| !record.retired)
            .flat_map(|(id, record)| {
                let unsaved = head.unsaved_keys(id);
                record
                    .vaults
                    .iter()
                    .filter(move |listed| !unsaved.contains(&listed.name))
            });
        for listed in wanted {
            let vault = self.vaults.get(&listed.name);
            if vault.is_none_or(|vault| vault.digest() != listed.digest) {
                return Err(missing(format!("secret {}", listed.name)));
            }
        }
        Ok(head)
    }

    /// Writes the revisions, with their public data and folders. Keeps the records that an interrupted restore has already written.
    pub(crate) async fn restore_revisions<S: Store>(
        &self,
        transaction: &Transaction,
        store: &S,
    ) -> anyhow::Result<()> {
        let folders: Vec<&[u8]> = self.folders.values().map(Vec::as_slice).collect();
        let (public, revisions): (Vec<_>, Vec<_>) = (
            self.public.values().collect(),
            self.revisions.iter().collect(),
        );
        Ok(transaction
            .add_records(store, &folders, &public, &revisions)
            .await?)
    }

    /// Creates the key Secrets with these names. Fails if one of them exists with other keys.
    pub(crate) async fn restore_keys<S: Store>(
        &self,
        transaction: &Transaction,
        store: &S,
        head: &Head,
        names: &BTreeSet<String>,
    ) -> anyhow::Result<()> {
        let vaults = names.iter().filter_map(|name| {
            let vault = self.vaults.get(name)?;
            Some(NewVault {
                location: head.subjects.get(&vault.subject)?.location(),
                name: name.clone(),
                vault,
            })
        });
        match transaction
            .add_vaults(store, &vaults.collect::<Vec<_>>())
            .await
        {
            Err(CommitError::ForeignVault { name, .. }) => {
                Err(RecordsError::OtherKeys(name).into())
            }
            result => Ok(result.map_err(ChainUpdateError::from)?),
        }
    }
}

fn json<T: Serialize>(record: &T) -> Result<Vec<u8>, RecordsError> {
    serde_json::to_vec(record).map_err(|fault| RecordsError::File(fault.into()))
}

fn parse<T: DeserializeOwned>(path: &str, content: &[u8]) -> Result<T, RecordsError> {
    serde_json::from_slice(content).map_err(|_| RecordsError::Missing(path.to_owned()))
}
