//! Finds the primary namespace of a chain, which holds its state. Every other namespace of the chain has a reference to it.

use super::StoredError;
use crate::Progress;
use crate::event::stored::StoredEvent;
use anyhow::Result;
use chain_cluster::{ClusterStore, Connection, Records, home_of, records};
use chain_diagnostic::suggestion::Scope;
use chain_model::state::{Head, HomeReference, Store as _, StoreError};

/// A chain's state, and the connection to its primary namespace.
pub struct HomeConnection {
    /// The connection, in the primary namespace.
    pub connection: Connection,
    /// The chain's state record.
    pub head: Head,
    /// The namespace that the command was run in, if that is not the chain's primary namespace.
    pub from: Option<String>,
}

/// Finds the chain called `name`. Without a name, finds the only chain. First looks for a chain whose primary namespace is the connection's
/// namespace. If there is none, follows a reference ConfigMap to another namespace.
///
/// Fails unless exactly one chain matches. Also fails if the chain's primary namespace is in another cluster or cannot be read.
pub async fn find(
    connection: &Connection,
    name: Option<&str>,
    progress: &Progress,
) -> Result<HomeConnection> {
    let found = records(connection, Some(&connection.namespace)).await?;
    find_in(connection, found, name, progress).await
}

/// Like [`find`], but uses records that were already read from the connection's namespace.
pub async fn find_in(
    connection: &Connection,
    mut found: Records,
    name: Option<&str>,
    progress: &Progress,
) -> Result<HomeConnection> {
    let namespace = &connection.namespace;
    found.only(name);
    if let Some(home_reference) = sole_reference(&found) {
        let (home, head) = home_of(connection, home_reference).await?;
        note_home(home_reference, progress);
        return Ok(HomeConnection {
            connection: home,
            head,
            from: Some(namespace.clone()),
        });
    }
    match (found.heads.pop(), found.heads.is_empty(), name) {
        (Some((_, head)), true, _) => {
            Scope::select_chain(&head.chain, namespace);
            Ok(HomeConnection {
                connection: connection.clone(),
                head,
                from: None,
            })
        }
        (_, _, Some(name)) => Err(StoredError::NotFound {
            chain: name.to_owned(),
            namespace: namespace.clone(),
        }
        .into()),
        _ => Err(StoredError::NoSoleChain(namespace.clone()).into()),
    }
}

/// If this namespace has no chain state and exactly one reference to another namespace, returns that reference.
pub fn sole_reference(found: &Records) -> Option<&HomeReference> {
    match found.home_references.as_slice() {
        [(_, home_reference)] if found.heads.is_empty() => Some(home_reference),
        _ => None,
    }
}

/// Reports that the command continues in the chain's primary namespace. Suggested commands then target that namespace.
pub fn note_home(home_reference: &HomeReference, progress: &Progress) {
    Scope::select_chain(&home_reference.chain, &home_reference.home.namespace);
    progress.emit(StoredEvent::UsingHome(home_reference));
}

/// Returns the connection to the primary namespace of the chain called `name`, and its state. If the chain does not exist,
/// returns the same connection and `None`.
///
/// Fails if the primary namespace is in another cluster or is unreadable.
pub async fn follow_reference(
    connection: Connection,
    name: &str,
    progress: &Progress,
) -> Result<(Connection, Option<Head>)> {
    let store = ClusterStore::new(&connection, name, "", &connection.namespace);
    match store.load_head().await {
        Ok(stored) => Ok((connection, stored.map(|stored| stored.head))),
        Err(StoreError::HomeElsewhere { home_reference, .. }) => {
            let (home, head) = home_of(&connection, &home_reference).await?;
            note_home(&home_reference, progress);
            Ok((home, Some(head)))
        }
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_model::state::HomeLocation;

    fn home_reference(chain: &str) -> (String, HomeReference) {
        let home_reference = HomeReference {
            schema: 1,
            minimum_host: "0.1.0".to_owned(),
            uid: "u".to_owned(),
            chain: chain.to_owned(),
            stack: "s".to_owned(),
            home: HomeLocation::default(),
            group_kinds: std::collections::BTreeSet::new(),
        };
        ("here".to_owned(), home_reference)
    }

    #[test]
    fn a_reference_is_followed_only_if_it_is_the_only_record() {
        let head: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "a", "stack": "s", "release": "r",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 1
        }))
        .unwrap();
        let heads = vec![("here".to_owned(), head)];
        let led = |mut records: Records, chain: Option<&str>| {
            records.only(chain);
            sole_reference(&records).map(|reference| reference.chain.clone())
        };
        let some = |chain: &str| Some(chain.to_owned());
        let both = || Records {
            heads: heads.clone(),
            home_references: vec![home_reference("b")],
        };
        assert_eq!(led(both(), None), None, "a is at home here");
        assert_eq!(led(both(), Some("a")), None);
        assert_eq!(led(both(), Some("b")), some("b"));
        let two = || Records {
            heads: Vec::new(),
            home_references: vec![home_reference("b"), home_reference("c")],
        };
        assert_eq!(led(two(), None), None, "which?");
        assert_eq!(led(two(), Some("c")), some("c"));
    }
}
