//! Finds the home of a chain: the namespace with its head. Any other namespace of the chain has a reference to its
//! home.

use anyhow::bail;

use crate::ui::Printer;
use chain_cluster::{ClusterStore, Connection, Records, home_of, records};
use chain_model::state::{Head, HomeReference, Store as _, StoreError};
use chain_process::suggestion::Scope;

/// A chain's head, and the connection to its home.
pub struct HomeConnection {
    /// The connection, in the home namespace.
    pub connection: Connection,
    /// The head.
    pub head: Head,
    /// The namespace that the command was run in, if its reference led here.
    pub from: Option<String>,
}

/// Finds the chain called `name`, or the only one. A chain whose home is the connection's namespace comes first;
/// without one, a reference there is followed to the home, and a note says so.
///
/// # Errors
/// There is no such chain, or several without a name; its home is in another cluster, or may not be read.
pub async fn find(
    connection: &Connection,
    name: Option<&str>,
    printer: &Printer,
) -> anyhow::Result<HomeConnection> {
    let found = records(connection, Some(&connection.namespace)).await?;
    find_in(connection, found, name, printer).await
}

/// As [`find`], among the records of the connection's namespace.
///
/// # Errors
/// As [`find`].
pub async fn find_in(
    connection: &Connection,
    mut found: Records,
    name: Option<&str>,
    printer: &Printer,
) -> anyhow::Result<HomeConnection> {
    let namespace = &connection.namespace;
    found.only(name);
    if let Some(home_reference) = sole_reference(&found) {
        let (there, head) = home_of(connection, home_reference).await?;
        note_home(home_reference, printer);
        return Ok(HomeConnection {
            connection: there,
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
        (_, _, Some(name)) => bail!("no chain `{name}` in namespace `{namespace}`"),
        _ => bail!(
            "namespace `{namespace}` has no chain, or more than one\nhint: select a chain with --chain, or another namespace with -n"
        ),
    }
}

/// The only reference to a home elsewhere, if no chain has its home here.
pub fn sole_reference(found: &Records) -> Option<&HomeReference> {
    match found.home_references.as_slice() {
        [(_, home_reference)] if found.heads.is_empty() => Some(home_reference),
        _ => None,
    }
}

/// Reports that the command continues in the chain's primary namespace. Suggested commands then target that namespace.
pub fn note_home(home_reference: &HomeReference, printer: &Printer) {
    Scope::select_chain(&home_reference.chain, &home_reference.home.namespace);
    printer.note(&format!(
        "using the primary namespace of chain {}: {}",
        home_reference.chain, home_reference.home.namespace
    ));
}

/// Prints why only the part of a chain in the connection's namespace is shown.
pub fn note_partial_view(connection: &Connection, why: &str, printer: &Printer) {
    printer.note(&format!(
        "{why}; showing only namespace {}",
        connection.namespace
    ));
}

/// The connection to the home of the chain called `name`, and its head. For a chain that does not exist these are the
/// connection as it is, and none.
///
/// # Errors
/// The home is in another cluster, or may not be read.
pub async fn follow_reference(
    connection: Connection,
    name: &str,
    printer: &Printer,
) -> anyhow::Result<(Connection, Option<Head>)> {
    let store = ClusterStore::new(&connection, name, "", &connection.namespace);
    match store.load_head().await {
        Ok(stored) => Ok((connection, stored.map(|it| it.head))),
        Err(StoreError::HomeElsewhere { home_reference, .. }) => {
            let (there, head) = home_of(&connection, &home_reference).await?;
            note_home(&home_reference, printer);
            Ok((there, Some(head)))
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
    fn only_one_signpost_leads_away_and_none_from_a_home() {
        let head: Head = serde_json::from_value(serde_json::json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "a", "stack": "s", "release": "r",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": 1
        }))
        .unwrap();
        let heads = vec![("here".to_owned(), head)];
        let led = |mut records: Records, chain: Option<&str>| {
            records.only(chain);
            sole_reference(&records).map(|it| it.chain.clone())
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
