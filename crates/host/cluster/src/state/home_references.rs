//! Reads and writes home references. A home reference is a `ConfigMap` that points to the chain's primary namespace, and exists in
//! every other namespace of the chain. The docs call it a reference `ConfigMap`.
//!
//! Like the state `ConfigMap`, it is created with POST and updated with a versioned PUT, never applied. If an unrelated `ConfigMap`
//! already has its name, the command fails before writing anything.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use serde_json::Value;

use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{HEAD, HOME_REFERENCE, RECORD, UID, head_name, label, meta};
use crate::store::backend;
use crate::{ClusterStore, state::head_object, state::home_reference_object};
use chain_diagnostic::{Suggestion, suggest};
use chain_model::state::store::check_home_reference;
use chain_model::state::{
    ClusterNamespace, Head, HomeLocation, HomeReference, Phase, Store as _, StoreError,
};

/// The maximum number of namespaces that are read or written concurrently.
const MAX_CONCURRENT: usize = 16;
/// The number of write attempts if another client modifies the `ConfigMap` concurrently.
const ATTEMPTS: u32 = 8;

/// The namespaces of a chain, each with the kinds of its objects there.
pub type KindsByNamespace<'a> = BTreeMap<ClusterNamespace<'a>, BTreeSet<String>>;

/// The state of a chain's reference `ConfigMap` in one namespace.
#[derive(Debug, Clone)]
enum ReferenceState {
    /// No `ConfigMap` has this name.
    Absent,
    /// The chain's reference exists.
    Present {
        /// `None` if the reference cannot be parsed. It is then overwritten.
        reference: Option<Box<HomeReference>>,
        version: String,
    },
}

impl ReferenceState {
    /// Returns the reference to write, or `None` if the stored reference is up to date.
    fn needed_update(&self, wanted: &HomeReference) -> Option<HomeReference> {
        let Self::Present {
            reference: Some(there),
            ..
        } = self
        else {
            return Some(wanted.clone());
        };
        let wanted = wanted.clone().keep_known_home(there);
        (wanted != **there).then_some(wanted)
    }
}

/// Caches the references by cluster and namespace, so that each is read only once.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReferenceCache(Arc<Mutex<BTreeMap<(String, String), ReferenceState>>>);

impl ReferenceCache {
    fn get(&self, location: ClusterNamespace<'_>) -> Option<ReferenceState> {
        let key = (location.cluster.to_owned(), location.namespace.to_owned());
        let seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        seen.get(&key).cloned()
    }

    fn set(&self, location: ClusterNamespace<'_>, state: ReferenceState) {
        let key = (location.cluster.to_owned(), location.namespace.to_owned());
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        seen.insert(key, state);
    }
}

impl ClusterStore {
    /// Returns whether the references in these namespaces are up to date, so that
    /// [`write_home_references`](chain_model::state::Store::write_home_references) would write nothing. Fails if an unrelated
    /// `ConfigMap` has the reference's name.
    pub async fn has_home_references(
        &self,
        head: &Head,
        kinds_by_namespace: &KindsByNamespace<'_>,
    ) -> Result<bool, StoreError> {
        let mut work = Vec::new();
        for (location, kinds) in self.outside_home(kinds_by_namespace) {
            let wanted = self.reference_for(head, location, kinds);
            work.push(async move {
                let state = self.read_state(location, &head.uid).await?;
                let is_as_wanted = state.needed_update(&wanted).is_none();
                self.reference_cache.set(location, state);
                Ok::<bool, StoreError>(is_as_wanted)
            });
        }
        let all: Vec<bool> = stream::iter(work)
            .buffered(MAX_CONCURRENT)
            .try_collect()
            .await?;
        Ok(all.into_iter().all(|is_current| is_current))
    }

    pub(crate) async fn write_references(
        &self,
        head: &Head,
        kinds_by_namespace: &KindsByNamespace<'_>,
    ) -> Result<(), StoreError> {
        let mut work = Vec::new();
        for (location, kinds) in self.outside_home(kinds_by_namespace) {
            work.push(self.write_reference(location, self.reference_for(head, location, kinds)));
        }
        stream::iter(work)
            .buffer_unordered(MAX_CONCURRENT)
            .try_collect()
            .await
    }

    fn outside_home<'a>(
        &'a self,
        kinds_by_namespace: &'a KindsByNamespace<'a>,
    ) -> impl Iterator<Item = (ClusterNamespace<'a>, &'a BTreeSet<String>)> {
        let home = ClusterNamespace::home(self.namespace());
        let others = kinds_by_namespace
            .iter()
            .filter(move |(location, _)| **location != home);
        others.map(|(location, kinds)| (*location, kinds))
    }

    fn reference_for(
        &self,
        head: &Head,
        location: ClusterNamespace<'_>,
        kinds: &BTreeSet<String>,
    ) -> HomeReference {
        let far = !location.cluster.is_empty();
        let home = HomeLocation {
            namespace: self.namespace().to_owned(),
            uid: self.home_uid.clone(),
            context: far.then(|| self.connection.context_name.clone()),
        };
        HomeReference::of(head, home, kinds.clone())
    }

    async fn write_reference(
        &self,
        location: ClusterNamespace<'_>,
        wanted: HomeReference,
    ) -> Result<(), StoreError> {
        let connection = self.of(location)?;
        let name = head_name(&self.chain);
        let mut state = match self.reference_cache.get(location) {
            Some(seen) => seen,
            None => self.read_state(location, &wanted.uid).await?,
        };
        for _ in 0..ATTEMPTS {
            let Some(reference) = state.needed_update(&wanted) else {
                self.reference_cache.set(location, state);
                return Ok(());
            };
            let namespace = location.namespace;
            let (is_there, written) = match &state {
                ReferenceState::Absent => {
                    let object = home_reference_object::to_object(&reference, namespace, None)?;
                    let made = connection.create(&self.config_map, namespace, &object);
                    (false, made.await)
                }
                ReferenceState::Present { version, .. } => {
                    let object =
                        home_reference_object::to_object(&reference, namespace, Some(version))?;
                    let made = connection.replace(&self.config_map, namespace, &name, &object);
                    (true, made.await)
                }
            };
            match written {
                Ok(made) => {
                    let version = meta(&made, "resourceVersion").to_owned();
                    let reference = Some(Box::new(reference));
                    self.reference_cache
                        .set(location, ReferenceState::Present { reference, version });
                    return Ok(());
                }
                Err(ClusterError::AlreadyExists { .. } | ClusterError::Conflict { .. }) => {}
                Err(error) if error.is_not_found() && is_there => {}
                Err(error) => {
                    let action = format!(
                        "write the reference ConfigMap of chain {:?} in {location}",
                        self.chain
                    );
                    return Err(backend(action, error.of_cluster(location.cluster)));
                }
            }
            state = self.read_state(location, &wanted.uid).await?;
        }
        Err(StoreError::Busy {
            chain: self.chain.clone(),
            attempts: ATTEMPTS,
        })
    }

    /// Reads the reference in a namespace. Fails if a `ConfigMap` of that name has another owner.
    async fn read_state(
        &self,
        location: ClusterNamespace<'_>,
        uid: &str,
    ) -> Result<ReferenceState, StoreError> {
        let connection = self.of(location)?;
        let name = head_name(&self.chain);
        let found = connection
            .get(&self.config_map, location.namespace, &name)
            .await
            .map_err(|error| {
                let action = format!(
                    "check whether {location} is available for chain {:?}",
                    self.chain
                );
                backend(action, error.of_cluster(location.cluster))
            })?;
        let Some(object) = found else {
            return Ok(ReferenceState::Absent);
        };
        let reference = match owner(&object) {
            Owner::HomeReference(there) if there.uid == uid => {
                check_home_reference(&there)?;
                Some(Box::new(there))
            }
            Owner::Unreadable(its) if its == uid => None,
            other => return Err(self.name_taken(location, &connection.context_name, &other)),
        };
        Ok(ReferenceState::Present {
            reference,
            version: meta(&object, "resourceVersion").to_owned(),
        })
    }

    fn name_taken(
        &self,
        location: ClusterNamespace<'_>,
        context: &str,
        owner: &Owner,
    ) -> StoreError {
        let (chain, name) = (&self.chain, head_name(&self.chain));
        let context = if location.cluster.is_empty() {
            ""
        } else {
            context
        };
        let here =
            |command: Suggestion| command.in_namespace(location.namespace).in_context(context);
        let delete = suggest!("delete", chain);
        let is_orphaned = matches!(owner, Owner::HomeReference(reference) if reference.home.namespace == self.namespace()
            && reference.home.context.is_none() == location.cluster.is_empty());
        let (whose, remedy) = match owner {
            Owner::HomeReference(_) if is_orphaned => (
                format!("belongs to an earlier chain {chain:?}, whose state is missing"),
                format!(
                    "to bring that chain back from a backup, run: {}",
                    suggest!("restore", "FILE", "-i", "KEY_FILE").in_namespace(self.namespace())
                ),
            ),
            Owner::HomeReference(reference) => {
                let home = &reference.home;
                let delete = delete.in_namespace(&home.namespace);
                let delete = delete.in_context(home.context.as_deref().unwrap_or(context));
                (
                    format!("belongs to another chain {chain:?}, which is managed from {home}"),
                    format!("to delete the other chain, run: {delete}"),
                )
            }
            Owner::Head(head) if head.phase == Phase::Tombstone => (
                format!(
                    "holds the state of another chain {chain:?}, which was deleted but keeps its keys"
                ),
                format!(
                    "if the keys and volumes of the other chain are no longer needed, run: {}",
                    here(delete.with(["--purge"]))
                ),
            ),
            Owner::Head(_) => (
                format!("holds the state of another chain {chain:?}"),
                format!("to delete the other chain, run: {}", here(delete)),
            ),
            Owner::Unreadable(_) | Owner::Unknown => (
                "does not belong to a known chain".to_owned(),
                format!(
                    "if the ConfigMap is no longer needed, run: {}",
                    here(Suggestion::kubectl(["delete", "configmap", name.as_str()]))
                ),
            ),
        };
        let hint = format!("give this chain another name, or, {remedy}");
        StoreError::NamespaceTaken {
            hint,
            chain: chain.clone(),
            place: location.to_string(),
            name,
            whose,
            is_orphaned,
        }
    }
}

/// Classifies an existing `ConfigMap` that has the name reserved for the chain's state.
enum Owner {
    HomeReference(HomeReference),
    Head(Box<Head>),
    /// A reference that cannot be parsed. Holds the chain UID from its label.
    Unreadable(String),
    Unknown,
}

fn owner(object: &Value) -> Owner {
    match label(object, RECORD) {
        HOME_REFERENCE => match home_reference_object::from_object(object) {
            Ok(reference) => Owner::HomeReference(reference),
            Err(_) => Owner::Unreadable(label(object, UID).to_owned()),
        },
        HEAD => head_object::from_object(object)
            .map_or(Owner::Unknown, |stored| Owner::Head(Box::new(stored.head))),
        _ => Owner::Unknown,
    }
}

/// Follows a reference from the connection's namespace. Returns a connection to the primary namespace, and the chain's state.
///
/// Fails with [`ClusterError::HomeInOtherCluster`] if the primary namespace is in another cluster, with [`ClusterError::HomeForbidden`]
/// if the user may not read it, and with [`ClusterError::HomeMissing`] if the chain does not exist.
pub async fn home_of(
    connection: &Connection,
    reference: &HomeReference,
) -> Result<(Connection, Head), ClusterError> {
    let HomeReference {
        chain, home, uid, ..
    } = reference;
    if home.context.is_some() {
        return Err(ClusterError::HomeInOtherCluster {
            chain: chain.clone(),
            home: home.clone(),
        });
    }
    let there = connection.in_namespace(&home.namespace);
    let gone = || ClusterError::HomeMissing {
        chain: chain.clone(),
        place: connection.namespace.clone(),
        home: home.namespace.clone(),
    };
    let store = ClusterStore::new(&there, chain, uid, &home.namespace);
    match store.load_head().await {
        Ok(Some(stored)) if stored.head.uid == *uid => Ok((there, stored.head)),
        Ok(_) | Err(StoreError::HomeElsewhere { .. }) => Err(gone()),
        Err(error) => Err(ClusterError::HomeForbidden {
            chain: chain.clone(),
            home: home.namespace.clone(),
            source: forbidden_cause(error)?,
        }),
    }
}

/// Returns the cause of a store error if the cause is an RBAC denial. Any other error is returned as `Err`.
fn forbidden_cause(error: StoreError) -> Result<Box<ClusterError>, ClusterError> {
    match error {
        StoreError::Backend { action, source } => match source.downcast::<ClusterError>() {
            Ok(error) if error.is_forbidden() => Ok(error),
            Ok(error) => Err(*error),
            Err(source) => Err(StoreError::Backend { action, source }.into()),
        },
        error => Err(error.into()),
    }
}
