//! Stores a chain's records in its clusters. The state, revisions and public data are `ConfigMap`s. Private keys are stored in Secrets, in
//! the cluster of the node or organization that owns them.
//!
//! This module never uses server-side apply: two runs with the same field manager would both succeed, and one run's keys would be lost. The
//! state `ConfigMap` is created with POST and updated with a versioned PUT. All other records are immutable, so they are only created, and
//! deleted when they are too old.

pub(crate) mod chunked;
mod large_files;

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::sync::Arc;

use futures::future::try_join;

use crate::clusters::Clusters;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{
    BORN, COMMAND, CONFIGURATION, HOME_REFERENCE, PUBLIC, RECORD, REVISION, annotation, head_name,
    label, meta,
};
use crate::lost_record::births;
use crate::object_api::ApiKind;
use crate::preflight::claims::{ChainIdentity, find_claim_holder};
use crate::request::Preconditions;
use crate::state::home_references::ReferenceCache;
use crate::{state::head_object, state::home_reference_object, state::vault_object};
use chain_model::state::large_files::Separated;
use chain_model::state::revision::{Summary, obsolete};
use chain_model::state::store::{
    KEPT_REVISIONS, NewVault, check_vault, digest_of, from_json, verified,
};
use chain_model::state::{
    ClusterNamespace, CurrentHolder, Head, HeadCreation, HeadPut, HeadVersion, PublicData,
    Revision, Store, StoreError, StoredHead, Vault, VaultCreation, VaultRef,
};

/// The store for one chain's records.
#[derive(Debug, Clone)]
pub struct ClusterStore {
    pub(crate) connection: Connection,
    clusters: Clusters,
    pub(crate) chain: String,
    namespace: String,
    /// The chain's UID, for labeling revisions.
    uid: String,
    /// The primary namespace's UID, or "" if it is unknown.
    pub(crate) home_uid: String,
    pub(crate) reference_cache: ReferenceCache,
    pub(crate) config_map: ApiKind,
    secret: ApiKind,
    /// The creation data of each node or organization, by its ID. The store records this data in the key Secrets.
    births: BTreeMap<String, String>,
    is_abridging: bool,
    /// The large files that this store and its clones have read, by digest.
    large_files: Arc<tokio::sync::Mutex<BTreeMap<String, Vec<u8>>>>,
}

impl ClusterStore {
    /// Creates the store for `chain`, whose primary namespace is `namespace`. `uid` is used only for labels. The stored state may have
    /// a different UID, which the caller must handle.
    pub fn new(connection: &Connection, chain: &str, uid: &str, namespace: &str) -> Self {
        let core = |kind: &str, plural: &str| ApiKind {
            group: String::new(),
            version: "v1".to_owned(),
            kind: kind.to_owned(),
            plural: plural.to_owned(),
            namespaced: true,
        };
        Self {
            connection: connection.clone(),
            clusters: Clusters::only(connection.clone()),
            chain: chain.to_owned(),
            namespace: namespace.to_owned(),
            uid: uid.to_owned(),
            home_uid: String::new(),
            reference_cache: ReferenceCache::default(),
            config_map: core("ConfigMap", "configmaps"),
            secret: core("Secret", "secrets"),
            births: BTreeMap::new(),
            is_abridging: false,
            large_files: Arc::default(),
        }
    }

    /// Sets the chain's UID, for example to the UID in the stored state.
    #[must_use]
    pub fn with_uid(mut self, uid: &str) -> Self {
        uid.clone_into(&mut self.uid);
        self
    }

    /// Makes the store record in each key Secret when its node or organization was created. The times come from the chain's state (`head`).
    #[must_use]
    pub fn with_births(mut self, head: &Head) -> Self {
        self.births = births(head);
        self
    }

    /// Adds connections to the chain's other clusters, for the key Secrets there.
    #[must_use]
    pub fn reaching(mut self, clusters: &Clusters) -> Self {
        self.clusters.clone_from(clusters);
        self
    }

    /// Sets the primary namespace's UID, which is written to reference `ConfigMap`s.
    #[must_use]
    pub fn at_home(mut self, namespace_uid: &str) -> Self {
        namespace_uid.clone_into(&mut self.home_uid);
        self
    }

    /// Returns the connection to a namespace's cluster.
    pub(crate) fn of(&self, location: ClusterNamespace<'_>) -> Result<&Connection, StoreError> {
        let found = self.clusters.of(location.cluster);
        found.map_err(|error| backend(format!("reach {location}"), error))
    }

    /// Returns the chain's primary namespace.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }
}

/// Converts a cluster error to a store error, keeping its hint.
pub(crate) fn backend(action: String, error: ClusterError) -> StoreError {
    match error {
        ClusterError::Store(error) => error,
        error => StoreError::Backend {
            action,

            source: Box::new(error),
        },
    }
}

impl Store for ClusterStore {
    fn chain(&self) -> &str {
        &self.chain
    }

    fn now_ms(&self) -> u64 {
        chain_process::clock::now_ms_at(&self.connection.server)
    }

    async fn load_head(&self) -> Result<Option<StoredHead>, StoreError> {
        let found = self
            .connection
            .get(&self.config_map, &self.namespace, &head_name(&self.chain))
            .await
            .map_err(|error| {
                backend(
                    format!("read the state ConfigMap of chain {:?}", self.chain),
                    error,
                )
            })?;
        let Some(object) = found else {
            return Ok(None);
        };
        if label(&object, RECORD) == HOME_REFERENCE {
            return Err(StoreError::HomeElsewhere {
                chain: self.chain.clone(),
                namespace: self.namespace.clone(),
                home_reference: Box::new(home_reference_object::from_object(&object)?),
            });
        }
        head_object::from_object(&object).map(Some)
    }

    async fn create_head(&self, head: &Head) -> Result<HeadCreation, StoreError> {
        let object = head_object::to_object(head, &self.namespace, None)?;
        let result = self
            .connection
            .create(&self.config_map, &self.namespace, &object)
            .await;
        match result {
            Ok(created) => Ok(HeadCreation::Created(HeadVersion::of(
                meta(&created, "resourceVersion"),
                head,
            ))),
            Err(ClusterError::AlreadyExists { .. }) => match self.load_head().await? {
                // The stored state equals the state that was sent. The request was retried, and its first attempt had already created the
                // state.
                Some(stored) if stored.head == *head => Ok(HeadCreation::Created(stored.version)),
                Some(stored) => Ok(HeadCreation::Exists(Box::new(stored))),
                None => Err(StoreError::Busy {
                    chain: self.chain.clone(),
                    attempts: 1,
                }),
            },
            Err(error) => Err(backend(
                format!("write the state ConfigMap of chain {:?}", self.chain),
                error,
            )),
        }
    }

    async fn put_head(&self, head: &Head, version: &HeadVersion) -> Result<HeadPut, StoreError> {
        version.check()?;
        let object = head_object::to_object(head, &self.namespace, Some(version))?;
        let name = head_name(&self.chain);
        let result = self
            .connection
            .replace(&self.config_map, &self.namespace, &name, &object)
            .await;
        match result {
            Ok(written) => Ok(HeadPut::Written(
                version.next(meta(&written, "resourceVersion"), head),
            )),
            Err(ClusterError::NotFound { .. }) => Ok(HeadPut::Conflict),
            Err(ClusterError::Conflict { .. }) => match self.load_head().await? {
                // A retried request conflicted with its own first attempt.
                Some(stored) if stored.head == *head && head.lock.is_some() => {
                    Ok(HeadPut::Written(stored.version))
                }
                _ => Ok(HeadPut::Conflict),
            },
            Err(error) => Err(backend(
                format!("write the state ConfigMap of chain {:?}", self.chain),
                error,
            )),
        }
    }

    async fn delete_head(&self, version: &HeadVersion) -> Result<HeadPut, StoreError> {
        let conditions = Preconditions {
            uid: None,
            resource_version: Some(version.token.clone()),
        };
        let name = head_name(&self.chain);
        match self
            .connection
            .delete(&self.config_map, &self.namespace, &name, &conditions)
            .await
        {
            Ok(_) => Ok(HeadPut::Written(version.clone())),
            Err(ClusterError::Conflict { .. }) => Ok(HeadPut::Conflict),
            Err(error) => Err(backend(
                format!("delete the state ConfigMap of chain {:?}", self.chain),
                error,
            )),
        }
    }

    async fn write_home_references(
        &self,
        head: &Head,
        kinds_by_namespace: &BTreeMap<ClusterNamespace<'_>, BTreeSet<String>>,
    ) -> Result<(), StoreError> {
        self.write_references(head, kinds_by_namespace).await
    }

    async fn find_claim_holder(
        &self,
        head: &Head,
        claims: &BTreeSet<String>,
    ) -> Result<Option<CurrentHolder>, StoreError> {
        let namespaces = BTreeSet::from([self.namespace.clone()]);
        let own = ChainIdentity {
            chain: &head.chain,
            uid: &head.uid,
            namespaces: &namespaces,
        };
        let found = find_claim_holder(&self.connection, own, claims).await;
        found.map_err(|error| {
            backend(
                "list the state ConfigMaps of other chains".to_owned(),
                error,
            )
        })
    }

    async fn read_vault(
        &self,
        location: ClusterNamespace<'_>,
        subject: &str,
        vault: &VaultRef,
    ) -> Result<Vault, StoreError> {
        let place = location.to_string();
        let unreadable = |source: Box<dyn Error + Send + Sync>| StoreError::VaultUnreadable {
            subject: subject.to_owned(),
            name: vault.name.clone(),
            place: place.clone(),
            source,
        };
        let connection = self.of(location)?;
        let found = match connection
            .get(&self.secret, location.namespace, &vault.name)
            .await
        {
            Ok(Some(object)) => {
                vault_object::from_object(&object).map_err(|e| unreadable(Box::new(e)))?
            }
            Ok(None) => {
                return Err(StoreError::VaultMissing {
                    subject: subject.to_owned(),
                    name: vault.name.clone(),
                    place,
                });
            }
            Err(error) => return Err(unreadable(Box::new(error))),
        };
        check_vault(&found, subject, vault, &place)?;
        Ok(found)
    }

    async fn find_vault(
        &self,
        location: ClusterNamespace<'_>,
        name: &str,
    ) -> Result<Option<Vault>, StoreError> {
        let found = self
            .of(location)?
            .get(&self.secret, location.namespace, name)
            .await
            .map_err(|error| backend(format!("read key Secret {name:?}"), error))?;
        found.as_ref().map(vault_object::from_object).transpose()
    }

    async fn create_vault(
        &self,
        location: ClusterNamespace<'_>,
        name: &str,
        vault: &Vault,
    ) -> Result<VaultCreation, StoreError> {
        let what = format!("key Secret {name:?} of {:?}", vault.subject);
        let mut object = vault_object::to_object(&self.chain, location.namespace, name, vault)?;
        if let (Some(born), Some(annotations)) = (
            self.births.get(&vault.subject),
            object.pointer_mut("/metadata/annotations"),
        ) && let Some(annotations) = annotations.as_object_mut()
        {
            annotations.insert(BORN.to_owned(), born.as_str().into());
        }
        let connection = self.of(location)?;
        match connection
            .create(&self.secret, location.namespace, &object)
            .await
        {
            Ok(_) => Ok(VaultCreation::Created),
            Err(ClusterError::AlreadyExists { .. }) => {
                let there = connection
                    .get(&self.secret, location.namespace, name)
                    .await
                    .map_err(|error| backend(format!("read {what}"), error))?
                    .ok_or_else(|| StoreError::VaultMissing {
                        subject: vault.subject.clone(),
                        name: name.to_owned(),
                        place: location.to_string(),
                    })?;
                let there = vault_object::from_object(&there)?;
                Ok(VaultCreation::Exists(Box::new(there)))
            }
            Err(error) => Err(backend(format!("write {what}"), error)),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the caller is a transaction")]
    async fn replace_vault(&self, new: &NewVault<'_>) -> Result<(), StoreError> {
        let NewVault {
            location,
            name,
            vault,
        } = new;
        if self
            .find_vault(*location, name)
            .await?
            .is_some_and(|found| found != **vault)
        {
            let conditions = crate::request::Preconditions::default();
            let deleting = self
                .of(*location)?
                .delete(&self.secret, location.namespace, name, &conditions)
                .await;
            deleting.map_err(|error| backend(format!("delete key Secret {name:?}"), error))?;
        }
        match self.create_vault(*location, name, vault).await? {
            VaultCreation::Exists(found) if *found != **vault => Err(StoreError::CannotStore {
                what: format!("key Secret {name:?}"),
                why: "a finalizer or a controller keeps the old Secret".to_owned(),
            }),
            _ => Ok(()),
        }
    }

    async fn read_public(&self, digest: &str) -> Result<PublicData, StoreError> {
        let chunked = self.public_parts(digest);
        let json = self.read_parts(&chunked).await?;
        if json.starts_with(Separated::PREFIX) {
            return Ok(self.with_files(&chunked.what, &json).await?.0);
        }
        from_json(&chunked.what, &verified(&chunked.what, digest, json)?)
    }

    async fn write_public(&self, public: &PublicData) -> Result<String, StoreError> {
        let (digest, objects) = self.owner().public_objects(public)?;
        let what = self.public_parts(&digest).what;
        if self.is_abridging {
            let why = "it was read without its large files".to_owned();
            return Err(StoreError::CannotStore { what, why });
        }
        if objects.files.is_empty() {
            self.create_addressed(what, &objects.parts).await?;
            return Ok(digest);
        }
        self.write_large_files(objects.files).await?;
        // The same data may be stored with its files inside. Replace that record only if an interrupted command has left it incomplete.
        let differing = self.create_parts(&what, &objects.parts).await?;
        if differing.iter().any(Option::is_some) {
            match self.read_public(&digest).await {
                Err(StoreError::Missing { .. })
                    if self.replace_parts(&what, &objects.parts, differing).await? => {}
                stored => drop(stored?),
            }
        }
        Ok(digest)
    }

    async fn read_folder(&self, digest: &str) -> Result<Vec<u8>, StoreError> {
        let chunked = self.owner().folder_parts(digest);
        verified(&chunked.what, digest, self.read_parts(&chunked).await?)
    }

    async fn write_folder(&self, archive: &[u8]) -> Result<(), StoreError> {
        let chunked = self.owner().folder_parts(&digest_of(archive));
        let objects = self.owner().folder_objects(archive)?;
        self.create_addressed(chunked.what, &objects).await
    }

    async fn read_revision(&self, number: u32) -> Result<Revision, StoreError> {
        let chunked = self.revision_parts(number);
        let json = self.read_parts(&chunked).await?;
        if json.starts_with(Separated::PREFIX) {
            let (revision, omitted) = self.with_files(&chunked.what, &json).await?;
            return Ok(Revision {
                omitted,
                ..revision
            });
        }
        from_json(&chunked.what, &json)
    }

    async fn write_revision(&self, revision: &Revision) -> Result<(), StoreError> {
        let chunked = self.revision_parts(revision.number);
        let objects = self.owner().revision_objects(revision)?;
        self.write_large_files(objects.files).await?;
        let differing = self.create_parts(&chunked.what, &objects.parts).await?;
        if differing.iter().all(Option::is_none) {
            return Ok(());
        }
        // Other content is already stored under this revision number. Either a concurrent command wrote it, or an interrupted command left
        // it behind. Read the chain's state to find out which.
        let known = self
            .load_head()
            .await?
            .map_or(0, |stored| stored.head.revision);
        if known < revision.number
            && (self.replace_parts(&chunked.what, &objects.parts, differing)).await?
        {
            return Ok(());
        }
        Err(StoreError::RevisionTaken {
            chain: self.chain.clone(),
            number: revision.number,
        })
    }

    async fn list_revisions(&self) -> Result<BTreeSet<u32>, StoreError> {
        let records = self.records(&["revision"]).await?;
        Ok(records
            .iter()
            .filter_map(|object| label(object, REVISION).parse().ok())
            .collect())
    }

    async fn collect_revisions(&self, current: u32) -> Result<(), StoreError> {
        let mut old = Vec::new();
        let mut named = BTreeSet::new();
        let (revisions, mut public) = try_join(
            self.records(&["revision"]),
            self.records(&["public", "folder"]),
        )
        .await?;
        let summaries = revisions.iter().filter_map(|object| {
            let number = label(object, REVISION).parse::<u32>().ok()?;
            let summary = Summary {
                command: annotation(object, COMMAND).to_owned(),
                configuration: annotation(object, CONFIGURATION).to_owned(),
            };
            Some((number, summary))
        });
        let gone = obsolete(&summaries.collect(), current, KEPT_REVISIONS);
        let folders_of = |object: &serde_json::Value| -> Vec<String> {
            let digests = annotation(object, chunked::FOLDERS).split_terminator(',');
            let folders = digests.map(|digest| self.owner().folder_parts(digest).prefix);
            folders.collect()
        };
        for object in revisions {
            match label(&object, REVISION).parse::<u32>() {
                Ok(number) if gone.contains(&number) => old.push(object),
                Ok(_) => {
                    let chunked = self.public_parts(annotation(&object, PUBLIC));
                    named.insert(chunked.prefix);
                    named.extend(folders_of(&object));
                }
                Err(_) => {}
            }
        }
        // Delete the revisions first, so that no revision ever refers to missing public data.
        self.delete_records(old).await?;
        let prefix = |object: &serde_json::Value| {
            let name = meta(object, "name");
            name.rsplit_once('.')
                .map_or(name, |(prefix, _)| prefix)
                .to_owned()
        };
        for object in &public {
            if named.contains(&prefix(object)) {
                named.extend(folders_of(object));
            }
        }
        public.retain(|object| !named.contains(&prefix(object)));
        self.delete_records(public).await
    }
}
