//! Determines who owns an existing object whose name the plan uses, and whether the chain may take it over.
//!
//! `--adopt` takes over objects that no chain owns. A chain owns its objects as long as its state `ConfigMap` or one of its reference
//! `ConfigMap`s exists. This includes a chain that was deleted without `--purge`. `create` can recreate such a chain from its keys and
//! volumes. That would fail if another chain had adopted these objects.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde_json::Value;

use super::{Applier, Hooks, Item};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, HEAD, HOME_REFERENCE, MANAGED_BY, RECORD, UID, head_name, label, meta};
use crate::live::is_of_chain;
use crate::object_api::{ApiKind, show_object};
use crate::request::ListQuery;
use crate::{home_of, state::head_object, state::home_reference_object};
use chain_diagnostic::{Diagnose, suggest};
use chain_model::state::{Head, Phase};

/// The owner of an object, according to its labels.
#[derive(Debug, Clone)]
pub(super) enum Owner {
    /// The object has no chain label, or its chain no longer has a state or reference `ConfigMap`.
    NoChain,
    /// The chain exists, or was deleted and can be recreated.
    Chain {
        /// The chain's primary namespace and whether the chain was deleted, for the error message.
        description: String,
        /// The command that deletes the owner's objects, so that the name becomes free. `None` if the command would harm a running chain.
        remedy: Option<String>,
    },
}

/// A cache of owners by namespace and UID. Conflicts usually involve many objects of the same chain.
#[derive(Debug, Default)]
pub(crate) struct Owners(Mutex<BTreeMap<(String, String), Owner>>);

impl Owners {
    fn known(&self) -> MutexGuard<'_, BTreeMap<(String, String), Owner>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn find(
        &self,
        connection: &Connection,
        namespace: &str,
        object: &Value,
    ) -> Result<Owner, ClusterError> {
        let (chain, uid) = (label(object, CHAIN), label(object, UID));
        let key = (namespace.to_owned(), uid.to_owned());
        if let Some(owner) = self.known().get(&key) {
            return Ok(owner.clone());
        }
        let owner = find_owner(connection, namespace, chain, uid).await?;
        self.known().insert(key, owner.clone());
        Ok(owner)
    }
}

/// Finds the chain that owns an object, by looking for the chain's state or reference `ConfigMap`. Searches the object's namespace first.
/// The `ConfigMap` may have been deleted there, so it then searches all namespaces that the user may list.
async fn find_owner(
    connection: &Connection,
    namespace: &str,
    chain: &str,
    uid: &str,
) -> Result<Owner, ClusterError> {
    let Some(kind) = ApiKind::known("", "ConfigMap").filter(|_| !uid.is_empty()) else {
        return Ok(Owner::NoChain);
    };
    let here = connection
        .get(&kind, namespace, &head_name(chain))
        .await?
        .filter(|record| is_of_chain(record, uid));
    if let Some(record) = here {
        return Ok(describe_owner(connection, namespace, chain, &record).await);
    }
    let labels = format!("{UID}={uid},{RECORD} in ({HEAD},{HOME_REFERENCE})");
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    let elsewhere = match connection.list(&kind, "", query).await {
        Err(error) if error.is_forbidden() => Vec::new(),
        found => found?,
    };
    let is_head = |record: &&Value| label(record, RECORD) == HEAD;
    let record = elsewhere.iter().find(is_head).or(elsewhere.first());
    Ok(match record {
        Some(record) => describe_owner(connection, meta(record, "namespace"), chain, record).await,
        None => Owner::NoChain,
    })
}

/// Describes the chain that owns an object, based on the chain's state or reference `ConfigMap`.
async fn describe_owner(
    connection: &Connection,
    namespace: &str,
    chain: &str,
    record: &Value,
) -> Owner {
    let of_head = |home: &str, context: Option<&str>, head: &Head| {
        let deleted = head.phase == Phase::Tombstone;
        let how = if deleted {
            "which was deleted but still has its keys and volumes, with primary"
        } else {
            "with primary"
        };
        Owner::Chain {
            description: format!("{how} namespace {home:?}"),
            // If the chain is in another cluster and that cluster's context is unknown, suggest no command. Without `--context`, the
            // command would run against this cluster.
            remedy: (deleted && context != Some("")).then(|| {
                let purge = suggest!("delete", chain, "--purge").in_namespace(home);
                let purge = purge.in_context(context.unwrap_or_default());
                format!("if you no longer need its keys and volumes, run: {purge}")
            }),
        }
    };
    if label(record, RECORD) == HEAD {
        return match head_object::from_object(record) {
            Ok(stored) => of_head(namespace, None, &stored.head),
            Err(_) => Owner::Chain {
                description: format!(
                    "whose state ConfigMap in namespace {namespace:?} cannot be read"
                ),
                remedy: None,
            },
        };
    }
    let Ok(reference) = home_reference_object::from_object(record) else {
        return Owner::Chain {
            description: format!(
                "whose reference ConfigMap in namespace {namespace:?} cannot be read"
            ),
            remedy: None,
        };
    };
    match home_of(&connection.in_namespace(namespace), &reference).await {
        Ok((home, head)) => of_head(&home.namespace, reference.home.context.as_deref(), &head),
        // The primary namespace cannot be read from here, but the reference `ConfigMap` still names it.
        Err(error) => Owner::Chain {
            description: format!("whose state is stored in {}", reference.home),
            remedy: matches!(error, ClusterError::HomeMissing { .. })
                .then(|| Some(error.diagnose().hints.first()?.to_string()))
                .flatten(),
        },
    }
}

impl<H: Hooks> Applier<'_, H> {
    /// Checks that an existing object may be modified: either it belongs to this chain, or no chain owns it and `--adopt` is set.
    pub(super) async fn check_owner(
        &self,
        item: &Item<'_>,
        there: &Value,
    ) -> Result<(), ClusterError> {
        if is_of_chain(there, self.plan.uid) {
            return Ok(());
        }
        let (what, namespace) = (show_object(&item.id), item.id.namespace.clone());
        let (its_chain, chain) = (label(there, CHAIN), self.plan.chain);
        let owner = if its_chain.is_empty() {
            Owner::NoChain
        } else {
            self.owners.find(self.connection, &namespace, there).await?
        };
        if let Owner::Chain {
            description,
            remedy,
        } = owner
        {
            let mut hint = self.rename_hint(&item.id.name);
            if let Some(remedy) = remedy {
                hint = format!("{hint}; {remedy}");
            }
            return Err(ClusterError::OwnedByOtherChain {
                what,
                namespace,
                chain: chain.to_owned(),
                owner: format!("chain {its_chain:?}, {description}"),
                hint,
            });
        }
        if self.plan.options.adopt {
            return Ok(());
        }
        let owner = match (its_chain, label(there, MANAGED_BY)) {
            ("", "") => "it has no owner label".to_owned(),
            ("", tool) => format!("it is managed by {tool:?}"),
            (other, _) if other == chain => {
                "it belongs to an earlier chain of the same name".to_owned()
            }
            (other, _) => format!("it belongs to chain {other:?}, which no longer exists"),
        };
        Err(ClusterError::NotOwnedByChain {
            what,
            namespace,
            chain: chain.to_owned(),
            owner,
        })
    }

    /// Returns a hint on how to avoid a conflict over this object name. Most object names start with the chain's name.
    fn rename_hint(&self, object: &str) -> String {
        let stacks = &self.plan.options.name_taken;
        if object.starts_with(self.plan.chain) || stacks.is_empty() {
            "choose another name for the chain, or another namespace".to_owned()
        } else {
            stacks.clone()
        }
    }
}
