//! Stores records that may be too large for one object in several immutable `ConfigMap`s.

use std::collections::{BTreeMap, BTreeSet};

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::{Value, json};

use super::large_files::StoredForm;
use super::{ClusterStore, backend};
use crate::error::ClusterError;
use crate::labels::{
    CHAIN, COMMAND, CONFIGURATION, DIGEST, MANAGED_BY, MANAGER, PARTS, PUBLIC, RECORD, REVISION,
    UID, annotation, meta,
};
use crate::request::{ListQuery, Preconditions};
use crate::state::parts::{self, PART_KEY};
use chain_model::state::large_files::Omitted;
use chain_model::state::store::{digest_of, to_json};
use chain_model::state::{PublicData, Revision, StoreError};

/// The maximum number of parts per record. Limits the memory needed to read a record.
const MAX_PARTS: usize = 100;
/// The maximum number of parts that are read or written concurrently.
const MAX_CONCURRENT: usize = 8;

/// An annotation on the `ConfigMap`s of a revision or of public data. It lists the abbreviated digests of the folders and large files that
/// the record refers to.
pub(super) const FOLDERS: &str = "chain.dev/folders";

/// Returns the digest prefix that is used in object names.
fn abbreviated(digest: &str) -> &str {
    digest.get(..16).unwrap_or(digest)
}

/// A record that is stored in several `ConfigMaps`.
pub(super) struct ChunkedObject<'a> {
    /// The name prefix, such as `chain.<name>.v3`. A part's name appends a dot and the part number.
    pub(super) prefix: String,
    /// The value of the [`RECORD`] label.
    record: &'a str,
    /// The record's description for messages.
    pub(super) what: String,
}

/// What a revision or public data stores.
pub(crate) struct RecordObjects {
    /// The `ConfigMap`s of the record.
    pub parts: Vec<Value>,
    /// The record's large files by digest. They are stored like the archives of folders.
    pub files: BTreeMap<String, Vec<u8>>,
}

/// The chain that owns a set of records.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecordOwner<'a> {
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's UID.
    pub uid: &'a str,
    /// The chain's primary namespace.
    pub namespace: &'a str,
}

impl RecordOwner<'_> {
    fn revision_parts(&self, number: u32) -> ChunkedObject<'static> {
        ChunkedObject {
            prefix: format!("chain.{}.v{number}", self.chain),
            record: "revision",
            what: format!("revision {number} of chain {:?}", self.chain),
        }
    }

    fn public_parts(&self, digest: &str) -> ChunkedObject<'static> {
        ChunkedObject {
            prefix: format!("chain.{}.p{}", self.chain, abbreviated(digest)),
            record: "public",
            what: format!("public data {digest} of chain {:?}", self.chain),
        }
    }

    pub(super) fn folder_parts(&self, digest: &str) -> ChunkedObject<'static> {
        ChunkedObject {
            prefix: format!("chain.{}.f{}", self.chain, abbreviated(digest)),
            record: "folder",
            what: format!("folder {digest} of chain {:?}", self.chain),
        }
    }

    /// Builds the `ConfigMap`s that store the archive of a folder.
    pub(crate) fn folder_objects(&self, archive: &[u8]) -> Result<Vec<Value>, StoreError> {
        self.part_objects(&self.folder_parts(&digest_of(archive)), archive, &[])
    }

    /// Builds the `ConfigMap`s of a revision.
    pub(crate) fn revision_objects(
        &self,
        revision: &Revision,
    ) -> Result<RecordObjects, StoreError> {
        let chunked = self.revision_parts(revision.number);
        let json = to_json(&chunked.what, revision)?;
        let stored = StoredForm::of(&chunked.what, json, &revision.omitted)?;
        let (number, summary) = (revision.number.to_string(), stored.summary(revision)?);
        let extra = vec![
            (REVISION, number.as_str()),
            (PUBLIC, revision.public.as_str()),
            (COMMAND, summary.command.as_str()),
            (CONFIGURATION, summary.configuration.as_str()),
        ];
        self.record_objects(&chunked, stored, &BTreeSet::new(), extra)
    }

    /// Returns the digest and the `ConfigMap`s of a chain's public data.
    pub(crate) fn public_objects(
        &self,
        public: &PublicData,
    ) -> Result<(String, RecordObjects), StoreError> {
        let json = to_json("the public data", public)?;
        let digest = digest_of(&json);
        let chunked = self.public_parts(&digest);
        let stored = StoredForm::of(&chunked.what, json, &Omitted::new())?;
        let objects = self.record_objects(&chunked, stored, &public.folders, Vec::new())?;
        Ok((digest, objects))
    }

    fn record_objects(
        &self,
        chunked: &ChunkedObject<'_>,
        stored: StoredForm,
        folders: &BTreeSet<String>,
        extra: Vec<(&str, &str)>,
    ) -> Result<RecordObjects, StoreError> {
        let digests = folders.union(&stored.digests);
        let digests: Vec<&str> = digests.map(|digest| abbreviated(digest)).collect();
        let (digests, mut extra) = (digests.join(","), extra);
        extra.extend((!digests.is_empty()).then_some((FOLDERS, digests.as_str())));
        Ok(RecordObjects {
            parts: self.part_objects(chunked, &stored.json, &extra)?,
            files: stored.files,
        })
    }

    fn part_objects(
        &self,
        chunked: &ChunkedObject<'_>,
        json: &[u8],
        extra: &[(&str, &str)],
    ) -> Result<Vec<Value>, StoreError> {
        let pieces = parts::split(json);
        if pieces.len() > MAX_PARTS {
            return Err(StoreError::TooLarge {
                what: chunked.what.clone(),
                bytes: json.len(),
                limit: MAX_PARTS * 700_000,
            });
        }
        let count = pieces.len().to_string();
        let digest = digest_of(json);
        let objects = pieces.into_iter().enumerate().map(|(number, piece)| {
            let mut labels = json!({
                CHAIN: self.chain,
                UID: self.uid,
                RECORD: chunked.record,
                MANAGED_BY: MANAGER,
            });
            let mut annotations = json!({ PARTS: count, DIGEST: digest });
            for (name, value) in extra {
                let map = if *name == REVISION {
                    &mut labels
                } else {
                    &mut annotations
                };
                if let Value::Object(map) = map {
                    map.insert((*name).to_owned(), (*value).into());
                }
            }
            json!({
                "apiVersion": "v1",
                "kind": "ConfigMap",
                "immutable": true,
                "metadata": {
                    "name": format!("{}.{number}", chunked.prefix),
                    "namespace": self.namespace,
                    "labels": labels,
                    "annotations": annotations,
                },
                "binaryData": { PART_KEY: piece },
            })
        });
        Ok(objects.collect())
    }
}

impl ClusterStore {
    pub(super) fn owner(&self) -> RecordOwner<'_> {
        RecordOwner {
            chain: &self.chain,
            uid: &self.uid,
            namespace: &self.namespace,
        }
    }

    pub(super) fn revision_parts(&self, number: u32) -> ChunkedObject<'static> {
        self.owner().revision_parts(number)
    }

    pub(super) fn public_parts(&self, digest: &str) -> ChunkedObject<'static> {
        self.owner().public_parts(digest)
    }

    /// Reads and joins all parts, and verifies the digest of the result.
    pub(super) async fn read_parts(
        &self,
        chunked: &ChunkedObject<'_>,
    ) -> Result<Vec<u8>, StoreError> {
        let missing = || StoreError::Missing {
            what: chunked.what.clone(),
            chain: self.chain.clone(),
        };
        let first = self.get_part(chunked, 0).await?.ok_or_else(missing)?;
        let damaged = |why: String| StoreError::Damaged {
            what: chunked.what.clone(),
            why,
        };
        let count: usize = annotation(&first, PARTS)
            .parse()
            .ok()
            .filter(|count| (1..=MAX_PARTS).contains(count))
            .ok_or_else(|| {
                damaged(format!(
                    "annotation {PARTS} is not a number from 1 to {MAX_PARTS}"
                ))
            })?;
        let digest = annotation(&first, DIGEST).to_owned();
        let mut json = parts::decode_part(&chunked.what, &first)?;
        let rest: Vec<Option<Value>> = stream::iter(1..count)
            .map(|number| self.get_part(chunked, number))
            .buffered(MAX_CONCURRENT)
            .try_collect()
            .await?;
        for part in rest {
            json.extend(parts::decode_part(
                &chunked.what,
                &part.ok_or_else(missing)?,
            )?);
        }
        if digest_of(&json) != digest {
            return Err(damaged("digest mismatch".to_owned()));
        }
        Ok(json)
    }

    async fn get_part(
        &self,
        chunked: &ChunkedObject<'_>,
        number: usize,
    ) -> Result<Option<Value>, StoreError> {
        let name = format!("{}.{number}", chunked.prefix);
        self.connection
            .get(&self.config_map, &self.namespace, &name)
            .await
            .map_err(|error| backend(format!("read {}", chunked.what), error))
    }

    /// Creates the `ConfigMap` for one part of a record. Returns `None` on success, or if an identical `ConfigMap` already exists. If a
    /// `ConfigMap` with this name has different content, returns that `ConfigMap`.
    pub(super) async fn create_part(
        &self,
        what: &str,
        object: &Value,
    ) -> Result<Option<Value>, StoreError> {
        let result = self
            .connection
            .create(&self.config_map, &self.namespace, object)
            .await;
        match result {
            Ok(_) => Ok(None),
            Err(ClusterError::AlreadyExists { .. }) => {
                let there = self
                    .connection
                    .get(&self.config_map, &self.namespace, meta(object, "name"))
                    .await
                    .map_err(|error| backend(format!("read {what}"), error))?
                    .ok_or_else(|| StoreError::Missing {
                        what: what.to_owned(),
                        chain: self.chain.clone(),
                    })?;
                let same = annotation(&there, DIGEST) == annotation(object, DIGEST)
                    && parts::decode_part(what, &there).ok()
                        == parts::decode_part(what, object).ok();
                Ok((!same).then_some(there))
            }
            Err(error) => Err(backend(format!("write {what}"), error)),
        }
    }

    /// Creates parts concurrently, and returns the result of [`ClusterStore::create_part`] for each part.
    pub(super) async fn create_parts(
        &self,
        what: &str,
        objects: &[Value],
    ) -> Result<Vec<Option<Value>>, StoreError> {
        let mut work = Vec::with_capacity(objects.len());
        for object in objects {
            work.push(self.create_part(what, object));
        }
        stream::iter(work)
            .buffered(MAX_CONCURRENT)
            .try_collect()
            .await
    }

    /// Replaces the parts that [`ClusterStore::create_parts`] has found with different content. Returns false if another command has
    /// written one of them meanwhile.
    pub(super) async fn replace_parts(
        &self,
        what: &str,
        objects: &[Value],
        differing: Vec<Option<Value>>,
    ) -> Result<bool, StoreError> {
        for (object, there) in objects.iter().zip(differing) {
            let Some(there) = there else { continue };
            self.delete_record(&there).await?;
            if self.create_part(what, object).await?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Creates the `ConfigMap`s of a content-addressed record. Their names contain the digest of the content.
    pub(super) async fn create_addressed(
        &self,
        what: String,
        objects: &[Value],
    ) -> Result<(), StoreError> {
        let differing = self.create_parts(&what, objects).await?;
        if differing.iter().any(Option::is_some) {
            let why = "a different ConfigMap with the same name already exists".to_owned();
            return Err(StoreError::Damaged { what, why });
        }
        Ok(())
    }

    /// Lists the metadata of the `ConfigMap`s whose [`RECORD`] label has one of the given values.
    pub(super) async fn records(&self, values: &[&str]) -> Result<Vec<Value>, StoreError> {
        let record = values.join(" and ");
        let labels = format!("{CHAIN}={},{RECORD} in ({})", self.chain, values.join(","));
        self.connection
            .list(
                &self.config_map,
                &self.namespace,
                ListQuery {
                    labels: &labels,
                    metadata_only: true,
                    ..ListQuery::default()
                },
            )
            .await
            .map_err(|error| {
                backend(
                    format!("list the {record} ConfigMaps of chain {:?}", self.chain),
                    error,
                )
            })
    }

    pub(super) async fn delete_record(&self, object: &Value) -> Result<(), StoreError> {
        let name = meta(object, "name");
        let conditions = Preconditions {
            uid: Some(meta(object, "uid").to_owned()),
            resource_version: None,
        };
        match self
            .connection
            .delete(&self.config_map, &self.namespace, name, &conditions)
            .await
        {
            // A conflict means that the object was replaced meanwhile. Keep the new object.
            Ok(_) | Err(ClusterError::Conflict { .. }) => Ok(()),
            Err(error) => Err(backend(format!("delete configmap {name:?}"), error)),
        }
    }

    pub(super) async fn delete_records(&self, objects: Vec<Value>) -> Result<(), StoreError> {
        let mut work = Vec::with_capacity(objects.len());
        for object in &objects {
            work.push(self.delete_record(object));
        }
        stream::iter(work)
            .buffer_unordered(MAX_CONCURRENT)
            .try_collect::<()>()
            .await
    }
}
