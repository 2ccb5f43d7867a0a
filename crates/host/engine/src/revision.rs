//! The revisions of a chain: what changed between them, and what a rollback can restore.

mod changes;
mod newer_options;
mod volume_sizes;

pub(crate) use volume_sizes::has_size;

use anyhow::Result;
use chain_cluster::{ClusterStore, Connection};
use chain_diagnostic::{Diagnose, suggest};
use chain_model::spec::ChainFile;
use chain_model::state::{Head, PublicData, Revision, Store, StoreError};
use chain_runtime::recorded::{changed_builds, was_built_in};

pub use self::changes::between;
use crate::stored::{home_connection, stored_spec};
use crate::{Engine, Progress};

/// The maximum number of names to show on one line.
const MAX_NAMED: usize = 6;

/// Why a revision cannot be used.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum RevisionError {
    #[error("chain `{0}` has no revisions yet")]
    NoneYet(String),
    #[error("chain `{0}` has no earlier configuration to return to")]
    #[hint("to list the revisions, run: {}", suggest!("history", .0))]
    NoEarlier(String),
    #[error("revision {number} is the current revision of chain `{chain}`")]
    #[hint("to list the revisions, run: {}", suggest!("history", .chain))]
    Current { chain: String, number: u32 },
    #[error("chain `{chain}` has no revision {number}")]
    #[hint("its revisions are {}; to see their changes, run: {}", .known.join(", "), suggest!("history", .chain))]
    Missing {
        chain: String,
        number: u32,
        known: Vec<String>,
    },
}

/// An earlier revision that a chain can roll back to.
pub struct EarlierRevision {
    /// The revision number.
    pub number: u32,
    /// The chain file of that revision. The list of stopped nodes is omitted, because a rollback does not stop or start nodes.
    pub file: ChainFile,
    /// The things that a rollback does not restore.
    pub stays: Vec<String>,
    /// Whether `file` has the current configuration, so that a rollback changes nothing.
    pub is_current: bool,
}

/// Reads a revision. If it is missing, the error lists the existing revisions.
pub async fn read(store: &ClusterStore, head: &Head, number: u32) -> Result<Revision> {
    match store.read_revision(number).await {
        Err(StoreError::Missing { .. }) => {
            let known = store.list_revisions().await?;
            let known = known.iter().map(ToString::to_string).collect();
            let chain = head.chain.clone();
            Err(RevisionError::Missing {
                chain,
                number,
                known,
            }
            .into())
        }
        found => Ok(found?),
    }
}

/// Reads the revision to roll back to. `name` selects the chain, and may be omitted if there is only one chain. `number` selects the
/// revision. It defaults to the most recent earlier configuration that did not fail.
///
/// Fails if the chain or the revision does not exist, or if the revision is the current one.
pub async fn earlier(
    engine: &Engine,
    name: Option<&str>,
    number: Option<u32>,
    progress: &Progress,
) -> Result<EarlierRevision> {
    let connection = Connection::open(&engine.connect).await?;
    let found = home_connection::find(&connection, name, progress).await?;
    let (home, head) = (found.connection, found.head);
    let store = ClusterStore::new(&home, &head.chain, &head.uid, &home.namespace);
    let chain = head.chain.clone();
    if head.revision == 0 {
        return Err(RevisionError::NoneYet(chain).into());
    }
    let now = store.read_revision(head.revision).await?;
    let number = match number {
        Some(number) => Some(number),
        None => previous_configuration(&store, &head, &now).await?,
    };
    let Some(number) = number else {
        return Err(RevisionError::NoEarlier(chain).into());
    };
    if number == head.revision {
        return Err(RevisionError::Current { chain, number }.into());
    }
    let mut then = read(&store, &head, number).await?;
    let public_now = store.read_public(&now.public).await?;
    let public_then = store.read_public(&then.public).await?;
    let mut stays = stays(&head.chain, (&then, &public_then), (&now, &public_now));
    newer_options::reset(&mut then.spec, &now.spec, &engine.catalog);
    let recorded = then.spec.clone();
    volume_sizes::keep(&mut then.spec, &now.spec);
    if then.spec != recorded {
        stays.push("the current volume sizes, because a volume cannot shrink".to_owned());
    }
    let mut file = stored_spec::file_of(&home, &head, &then).await?;
    file.spec.stopped = None;
    // Set `connectSecrets` to an explicit empty value if the earlier spec lacks it. If the field were missing, the rollback would keep the
    // current connection Secrets.
    file.spec.connect_secrets.get_or_insert_default();
    Ok(EarlierRevision {
        number,
        file,
        stays,
        is_current: then.configuration() == now.configuration(),
    })
}

/// Finds the configuration that the chain had before the revision `current`. Returns the number of the revision that introduced that
/// configuration. Skips failed revisions. Also skips revisions that do not change the configuration, such as those that `stop` and `start`
/// create.
pub(crate) async fn previous_configuration<S: Store>(
    store: &S,
    head: &Head,
    current: &Revision,
) -> Result<Option<u32>, StoreError> {
    // One entry for each configuration change: its revision number, its configuration digest, and whether any revision with that
    // configuration failed.
    let mut changes: Vec<(u32, String, bool)> = Vec::new();
    for &number in store.list_revisions().await?.range(..current.number) {
        let configuration = store.read_revision(number).await?.configuration();
        match changes.last_mut() {
            Some((_, last, failed)) if *last == configuration => *failed |= head.has_failed(number),
            _ => changes.push((number, configuration, head.has_failed(number))),
        }
    }
    let now = current.configuration();
    changes.retain(|(_, configuration, failed)| *configuration != now && !failed);
    Ok(changes.last().map(|(number, ..)| *number))
}

/// Describes, for the user, what a rollback does not undo.
///
/// Keys and the genesis block never change, and renewed certificates are kept. The nodes of other parties are not affected, because those
/// parties control them. Built-in plugins keep their current build, because they are part of this program.
fn stays(
    chain: &str,
    then: (&Revision, &PublicData),
    now: (&Revision, &PublicData),
) -> Vec<String> {
    let mut lines = vec!["keys, the genesis block and all data of the chain".to_owned()];
    let (old, new) = (then.1, now.1);
    let renewed = new.items.iter().filter(|(subject, items)| {
        let before = old.items.get(*subject);
        before.is_some_and(|before| before != *items)
    });
    let renewed: Vec<&str> = renewed.map(|(subject, _)| subject.as_str()).collect();
    if !renewed.is_empty() {
        let names = chain_cluster::reasons::list(&renewed);
        lines.push(format!("certificates that were renewed later: {names}"));
    }
    let joined = new
        .parties
        .keys()
        .filter(|party| !old.parties.contains_key(*party));
    lines.extend(joined.map(|party| {
        let remove = suggest!("join", "--remove", party, "--chain", chain);
        format!("party {party}, which joined later; to remove it, run: {remove}")
    }));
    let left = old
        .parties
        .keys()
        .filter(|party| !new.parties.contains_key(*party));
    lines.extend(left.map(|party| {
        let join = suggest!("join", "-f", "FILE");
        format!("the removal of party {party}; to add it again, run: {join}")
    }));
    // List the changed builds of built-in plugins only. A rollback does restore the earlier builds of other plugins, because those builds
    // are still stored.
    let mut built_in = then.0.clone();
    built_in
        .lock
        .retain(|_, pin| was_built_in(then.0, &pin.plugin));
    let builds = changed_builds(&built_in, now.0).into_iter().take(MAX_NAMED);
    lines.extend(builds.map(|build| format!("{build}, because it is built in")));
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn what_cannot_go_back_is_named() {
        let revision = |digest: &str| -> Revision {
            serde_json::from_value(json!({
                "number": 1, "createdMs": 1, "by": "a@b", "tool": "0.1.0", "spec": {}, "public": "p", "inventory": [],
                "command": {"id": "x", "name": "apply"},
                "lock": {"": {"plugin": "brook", "version": "1.0.0", "digest": digest}}
            }))
            .unwrap()
        };
        let public = |items: Value| -> PublicData {
            serde_json::from_value(json!({"facts": {}, "configured": {}, "items": items})).unwrap()
        };
        let item = |bytes: &str| json!({"peer/a": {"msp": {"cert": bytes}}});
        let (old, new) = (public(item("x")), public(item("y")));
        let lines = stays("c", (&revision("a"), &old), (&revision("b"), &new));
        assert_eq!(
            lines,
            [
                "keys, the genesis block and all data of the chain",
                "certificates that were renewed later: peer/a",
                "another build of plugin brook 1.0.0, because it is built in",
            ]
        );
        assert_eq!(
            stays("c", (&revision("a"), &old), (&revision("a"), &old)).len(),
            1
        );
    }
}
