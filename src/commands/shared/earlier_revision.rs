//! An earlier revision of a chain, for `rollback` and `diff --revision`: its file, and what cannot go back with it.

mod volume_sizes;

use anyhow::bail;

use super::revision_changes::plugins;
use super::{home_connection, stored_spec};
use crate::commands::{Context, history};
use chain_cluster::{ClusterStore, Connection};
use chain_model::spec::ChainFile;
use chain_model::state::{Head, PublicData, Revision, Store, StoreError};
use chain_process::suggestion::suggest;
use chain_runtime::recorded::was_built_in;

/// Names that one line has room for.
const MAX_NAMED: usize = 6;

/// An earlier revision.
pub struct EarlierRevision {
    /// Its number.
    pub number: u32,
    /// The chain's file as it was. Who is stopped is not in it: that stays as it is.
    pub file: ChainFile,
    /// What stays as it is today, a line each.
    pub stays: Vec<String>,
    /// Whether `file` has the current configuration, so that a rollback changes nothing.
    pub is_current: bool,
}

/// Reads revision `number` of the chain called `name`, or of the only one; without a number, the [`previous_configuration`].
///
/// # Errors
/// There is no such chain or revision, or it is the current one.
pub async fn read(
    context: &Context,
    name: Option<&str>,
    number: Option<u32>,
) -> anyhow::Result<EarlierRevision> {
    let connection = Connection::open(&context.engine.connect).await?;
    let found = home_connection::find(&connection, name, &context.printer).await?;
    let (home, head) = (found.connection, found.head);
    let store = ClusterStore::new(&home, &head.chain, &head.uid, &home.namespace);
    let chain = &head.chain;
    let hint = format!("to list the revisions, run: {}", suggest!("history", chain));
    if head.revision == 0 {
        bail!("chain `{chain}` has no revisions yet");
    }
    let now = store.read_revision(head.revision).await?;
    let number = match number {
        Some(number) => Some(number),
        None => previous_configuration(&store, &head, &now).await?,
    };
    let Some(number) = number else {
        bail!("chain `{chain}` has no earlier configuration to return to\nhint: {hint}");
    };
    if number == head.revision {
        bail!("revision {number} is the current revision of chain `{chain}`\nhint: {hint}");
    }
    let mut then = history::read(&store, &head, number).await?;
    let public_now = store.read_public(&now.public).await?;
    let public_then = store.read_public(&then.public).await?;
    let mut stays = stays((&then, &public_then), (&now, &public_now));
    let recorded = then.spec.clone();
    volume_sizes::keep(&mut then.spec, &now.spec);
    if then.spec != recorded {
        stays.push("the current volume sizes, because a volume cannot shrink".to_owned());
    }
    let mut file = stored_spec::file_of(&home, &head, &then).await?;
    file.spec.stopped = None;
    Ok(EarlierRevision {
        number,
        file,
        stays,
        is_current: then.configuration() == now.configuration(),
    })
}

/// Returns the revision that introduced the last configuration before that of `current`. Failed revisions are skipped, and so
/// are revisions that change no configuration, such as those of `stop` and `start`.
pub async fn previous_configuration<S: Store>(
    store: &S,
    head: &Head,
    current: &Revision,
) -> Result<Option<u32>, StoreError> {
    // Each configuration change, with whether any revision failed before the next change.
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

/// What a rollback does not bring back: keys and genesis are made once, certificates are not made older, other parties decide
/// for themselves, and a build of a plugin is not in the cluster.
fn stays(then: (&Revision, &PublicData), now: (&Revision, &PublicData)) -> Vec<String> {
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
        .filter(|it| !old.parties.contains_key(*it));
    lines.extend(joined.map(|party| {
        let remove = suggest!("join", "--remove", party);
        format!("party {party}, which joined later; to remove it, run: {remove}")
    }));
    let left = old
        .parties
        .keys()
        .filter(|it| !new.parties.contains_key(*it));
    lines.extend(left.map(|party| {
        let join = suggest!("join", "-f", "FILE");
        format!("the removal of party {party}; to add it again, run: {join}")
    }));
    // Earlier builds of other plugins are kept, so a rollback returns to them.
    let mut built_in = then.0.clone();
    built_in
        .lock
        .retain(|_, pin| was_built_in(then.0, &pin.plugin));
    let builds = plugins(&built_in, now.0).into_iter().take(MAX_NAMED);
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
        let told = stays((&revision("a"), &old), (&revision("b"), &new));
        assert_eq!(
            told,
            [
                "keys, the genesis block and all data of the chain",
                "certificates that were renewed later: peer/a",
                "another build of plugin brook 1.0.0, because it is built in",
            ]
        );
        assert_eq!(
            stays((&revision("a"), &old), (&revision("a"), &old)).len(),
            1
        );
    }
}
