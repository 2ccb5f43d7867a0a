//! Stores the large files of revisions and public data once, under their digests. See [`chain_model::state::large_files`].

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize as _;
use serde::de::DeserializeOwned;

use super::ClusterStore;
use crate::labels::{DIGEST, PARTS, annotation};
use chain_model::state::large_files::{LARGE, Omitted, Separated};
use chain_model::state::revision::Summary;
use chain_model::state::store::{from_json, to_json};
use chain_model::state::{Revision, Store as _, StoreError};

/// A record as it is stored.
pub(super) struct StoredForm {
    pub json: Vec<u8>,
    /// The digests of all files that the record refers to.
    pub digests: BTreeSet<String>,
    /// The files that were taken out of the record.
    pub files: BTreeMap<String, Vec<u8>>,
}

impl StoredForm {
    /// Takes the large files out of a record's `json`. `omitted` lists the files that the record already lacks.
    pub fn of(what: &str, mut json: Vec<u8>, omitted: &Omitted) -> Result<Self, StoreError> {
        let (mut digests, mut files) = (BTreeSet::new(), BTreeMap::new());
        if json.len() > LARGE || !omitted.is_empty() {
            let mut separated = Separated {
                omitted: omitted.clone(),
                record: from_json(what, &json)?,
            };
            files = separated.take_files();
            digests.extend(separated.omitted.values().map(|file| file.digest.clone()));
            if !digests.is_empty() {
                json = to_json(what, &separated)?;
            }
        }
        Ok(Self {
            json,
            digests,
            files,
        })
    }

    /// Returns the summary of the stored `revision`. It is the same for a complete and an abridged value.
    pub fn summary(&self, revision: &Revision) -> Result<Summary, StoreError> {
        if self.digests.is_empty() {
            return Ok(revision.summary());
        }
        let what = "a revision";
        let Separated { omitted, record } = from_json(what, &self.json)?;
        let mut abridged = Revision::deserialize(record).map_err(|error| damaged(what, &error))?;
        abridged.spec = serde_json::json!([abridged.configuration(), omitted]);
        Ok(abridged.summary())
    }
}

fn damaged(what: &str, why: &dyn std::fmt::Display) -> StoreError {
    StoreError::Damaged {
        what: what.to_owned(),
        why: why.to_string(),
    }
}

impl ClusterStore {
    /// Sets whether the store returns records with abridged copies of large JSON files. Such a store writes no public data.
    #[must_use]
    pub fn abridging(mut self, is_abridging: bool) -> Self {
        self.is_abridging = is_abridging;
        self
    }

    /// Parses a record that is [`Separated`] from its files, and reads the files. Also returns the files that stay abridged.
    pub(super) async fn with_files<T: DeserializeOwned>(
        &self,
        what: &str,
        json: &[u8],
    ) -> Result<(T, Omitted), StoreError> {
        let Separated {
            mut omitted,
            mut record,
        } = from_json(what, json)?;
        let needed: Omitted = omitted
            .extract_if(.., |_, file| !(self.is_abridging && file.is_abridged))
            .collect();
        let mut files = self.large_files.lock().await;
        for (pointer, file) in needed {
            if !files.contains_key(&file.digest) {
                files.insert(file.digest.clone(), self.read_folder(&file.digest).await?);
            }
            let text = files.get(&file.digest).and_then(|bytes| file.text(bytes));
            let (place, text) = (record.pointer_mut(&pointer).zip(text))
                .ok_or_else(|| damaged(what, &format!("the file at {pointer} does not fit")))?;
            *place = text.into();
        }
        let record = T::deserialize(record).map_err(|error| damaged(what, &error))?;
        Ok((record, omitted))
    }

    /// Writes each file that is not completely stored yet.
    pub(super) async fn write_large_files(
        &self,
        files: BTreeMap<String, Vec<u8>>,
    ) -> Result<(), StoreError> {
        if files.is_empty() {
            return Ok(());
        }
        // A revision and its public data are written concurrently. With the lock, only the first uploads a file that they share.
        let _writing = self.large_files.lock().await;
        let stored = self.records(&["folder"]).await?;
        for (digest, content) in files {
            let parts = stored
                .iter()
                .filter(|part| annotation(part, DIGEST) == digest);
            let count = parts.clone().count().to_string();
            if !parts.clone().any(|part| annotation(part, PARTS) == count) {
                #[allow(clippy::disallowed_methods, reason = "the caller is a transaction")]
                self.write_folder(&content).await?;
            }
        }
        Ok(())
    }
}
