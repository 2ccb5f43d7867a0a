//! Computes what to store for a new or changed chain: the chain's state, the Secrets with its private keys, and a revision.
//!
//! [`prepare`] reads the stored records and runs the plugins. It writes nothing, so an error in the spec or in a plugin leaves no
//! trace. A transaction then stores [`Prepared::records`]. If the transaction is interrupted, the next run completes it. That run finds
//! the new subjects in the chain's state, and reuses their existing private keys.

pub(crate) mod addon_layout;
pub mod addon_settings;
mod advice;
mod changed_options;
mod checks;
mod commit;
mod copies;
mod default_limits;
mod defaults;
mod differs;
pub mod draining;
mod entries;
mod error;
mod external_keys;
pub mod folders;
mod head;
mod hosts;
mod known;
mod old_defaults;
mod own_secrets;
pub(crate) mod party_guard;
pub mod party_update;
pub mod recorded_quorums;
pub mod rendered_files;
pub(crate) mod replacement;
mod resets;
mod returning;
mod selectors;
mod shared_claims;
mod stages;
pub(crate) mod volume_sizes;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::Group;
use chain_runtime::recorded::{changed_builds, was_built_in};
use serde_json::{Value, json};

use self::changed_options::{applied_options, changed_options};
use self::head::new_head;
use self::known::{load_last_revision, unpruned_objects};
use self::stages::Run;
use super::parties::PartyChange;
use super::quorum::{self, NodeChanges};
use super::resolve::Resolved;
use super::run::{Outcome, RunInputs};
use super::shape::Identity;
use crate::budget::Budget;
use crate::manifest::Finished;
use chain_model::state::{
    ClusterRecord, Head, Inventory, Phase, PublicData, Revision, Store, StoredHead,
};
use chain_runtime::Runtime;

pub use chain_transaction::LOCK_MS;
pub use defaults::keep_previous;
pub use differs::differs;
pub use error::ChainUpdateError;
pub use head::record_clusters;
pub use old_defaults::OldDefaults;

/// The maximum number of key Secrets to read or write concurrently.
const MAX_CONCURRENT: usize = 64;

/// The command being run, which determines what may already exist and what may change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verb {
    /// `create` with a spec. The chain must not exist yet, or its last revision must have the same spec.
    Create,
    /// `create` for a chain that exists or was deleted. Reuses the spec of the last revision. Restores the chain if it was deleted.
    KeepRecordedSpec,
    /// `apply`, which creates the chain or changes it to match the spec.
    Apply,
}

/// The settings for computing a chain update. The spec and the stored records are passed separately.
pub struct RunSettings<'a> {
    /// The WebAssembly runtime that runs the plugins.
    pub runtime: &'a Runtime,
    /// The current time, the random seed, the permissions for plugins to share secrets, and the thread count.
    pub run_inputs: &'a RunInputs,
    /// The granted permissions, by plugin.
    pub granted: &'a BTreeMap<String, BTreeSet<String>>,
    /// The UID to use if the chain does not exist yet.
    pub fresh_uid: String,
    /// The user who runs the command, as `user@host`. Used only for display.
    pub by: String,
    /// Whether to return the files that plugins render, in addition to the Kubernetes objects. `--output-dir` needs these files.
    pub keep_files: bool,
    /// Set if this update adds or removes another party, which runs its own nodes in the same chain.
    pub party: Option<&'a PartyChange>,
    /// The current records of the chain's additional clusters.
    pub clusters: &'a BTreeMap<String, ClusterRecord>,
    /// Whether to use a placeholder for cross-cluster addresses that are not yet known. See [`cluster_addresses`].
    pub placeholder_addresses: bool,
    /// What to do with the open values that equal an old default.
    pub old_defaults: OldDefaults,
}

/// The complete result of a run, computed before anything is written.
pub struct Prepared {
    /// The state record as it was read, or `None` for a new chain.
    pub stored: Option<StoredHead>,
    /// The new state of the chain, including any new nodes and other subjects. It is written before the other records.
    pub head: Head,
    /// The output of the plugins.
    pub outcome: Outcome,
    /// The final objects.
    pub objects: Vec<Finished>,
    /// The values that no other chain may use, such as node ports.
    pub claims: BTreeSet<String>,
    /// The resulting revision. If nothing changed, it keeps the current revision's number.
    pub revision: Revision,
    /// Whether the revision is new.
    pub changed: bool,
    /// The chain's phase after all records are written.
    pub phase: Phase,
    /// The objects that earlier revisions applied and that may not have been pruned yet.
    pub previous: Inventory,
    /// The nodes that are added, removed, stopped or started.
    pub changes: NodeChanges,
    /// The previous options of each service whose options change, by service key. Empty for a new chain.
    pub changed_options: BTreeMap<String, Value>,
    /// The previous options of each changed service, taken from the last revision that was fully rolled out. Unlike `changed_options`,
    /// this ignores interrupted rollouts.
    pub applied_options: BTreeMap<String, Value>,
    /// Whether this update changes the stack's options, the other parties, or a list in the spec such as `nodes`.
    pub changes_entries: bool,
    /// The `host` values (DNS names or IP addresses) that this update adds to the spec.
    pub added_hosts: BTreeSet<String>,
    /// The voters of each consensus group, according to the stored records.
    pub quorums: Vec<Group>,
    /// The third-party plugin binaries that must still be stored with the chain.
    pub builds: Vec<Vec<u8>>,
    /// Summary lines to show to the user. They list changed plugins, changed defaults and changed nodes of other parties. They also
    /// list the images that an upgrade leaves unchanged.
    pub changed_defaults: Vec<String>,
}

/// Reads the stored records and computes the update, without writing anything.
pub async fn prepare<S: Store>(
    store: &S,
    resolved: &Resolved,
    verb: Verb,
    settings: &RunSettings<'_>,
) -> Result<Prepared, ChainUpdateError> {
    let stored = store.load_head().await?;
    Box::pin(prepare_from(stored, store, resolved, verb, settings)).await
}

/// Like [`prepare`], but takes a state record that was already read. If `stored` is `None`, the store is not read.
pub async fn prepare_from<S: Store>(
    stored: Option<StoredHead>,
    store: &S,
    resolved: &Resolved,
    verb: Verb,
    settings: &RunSettings<'_>,
) -> Result<Prepared, ChainUpdateError> {
    let before = stored.as_ref().map(|stored| stored.head.clone());
    let mut head = before
        .clone()
        .unwrap_or_else(|| new_head(resolved, settings));
    let (last, mut public) = load_last_revision(store, &head).await?;
    let last = crate::migrate::before_change(last, &mut public, resolved);
    head::forget_purged(&head, &mut public);
    resets::forget_genesis(&head, &mut public);
    let run = Run {
        store,
        settings,
        verb,
        before: before.as_ref(),
        last: last.as_ref(),
        is_from_git: (stored.as_ref()).is_some_and(|stored| stored.version.is_from_git()),
        budget: Budget::default(),
    };
    // This check comes first, because later errors can quote an option's value, and plugins receive it.
    let input_notes =
        crate::local_inputs::check(resolved, (&head, last.as_ref()), settings.granted)?;
    let (resolved, mut notes) = run.complete_spec(resolved, &head, &public)?;
    notes.extend(input_notes);
    let (resolved, answer) = run.close_old_defaults(resolved, &head, &mut notes)?;
    let resolved = &*resolved;
    let replacements = run.check_spec(resolved, &head, &public)?;
    let mut members =
        Box::pin(run.update_members(resolved, &mut head, &mut public, &mut notes)).await?;
    let calling = run.call_plugins(resolved, &head, public, &members, notes);
    let (mut outcome, known) = Box::pin(calling).await?;
    let decided = defaults::with_decided(resolved, &outcome.public);
    if let Some(decided) = &decided {
        let services = json!(decided.spec.services);
        chain_model::object::set(&mut members.spec, &[], "services", services);
    }
    let resolved = decided.as_ref().unwrap_or(resolved);

    let mut changed_defaults = members.party_lines;
    for replacement in &replacements {
        replacement.check_outcome(&known.public, &mut outcome)?;
        changed_defaults.push(replacement.describe());
    }
    changed_defaults.extend(
        last.iter()
            .flat_map(|last| crate::settings::describe_changes(resolved, last)),
    );
    keep_pending(&mut head, &mut outcome, &known.public);
    external_keys::check(&mut head, &outcome, &settings.run_inputs.renew)?;
    let identity = Identity {
        uid: head.uid.clone(),
        stopped: members.stopped,
        granted: settings.granted.clone(),
        consents: settings.run_inputs.consents.clone(),
        quorums: quorum::recorded_quorums(resolved, &mut outcome, &head, settings.runtime).await?,
    };
    let state = (&mut head, &known.public);
    let assembling = run.assemble(resolved, state, &mut outcome, &identity, members.phase);
    let output = Box::pin(assembling).await?;
    let (revision, changed) = run.revision(
        resolved,
        &mut head,
        &outcome,
        members.spec,
        output.inventory,
    )?;
    if let Some(answer) = answer {
        head.record_old_defaults_answer(answer, revision.number);
    }
    if let Some(last) = last.as_ref().filter(|last| last.lock != revision.lock) {
        // Leave built-in plugins out of the list of changed plugins. They change only with an upgrade of this program, which is
        // reported in a separate line.
        let mut outside = revision.clone();
        outside.lock.retain(|_, pin| {
            !was_built_in(last, &pin.plugin) || !was_built_in(&revision, &pin.plugin)
        });
        changed_defaults.extend(changed_builds(last, &outside));
    }
    let changed_options = last
        .as_ref()
        .map(|last| changed_options(resolved, last))
        .unwrap_or_default();
    let applied_options = applied_options(store, &head, resolved).await?;
    Ok(Prepared {
        previous: unpruned_objects(store, &head, last.as_ref()).await?,
        changes_entries: run.changes_entries(resolved, &revision),
        stored,
        head,
        outcome,
        objects: output.objects,
        claims: output.claims,
        revision,
        changed,
        phase: members.phase,
        changes: members.changes,
        applied_options: applied_options.unwrap_or_else(|| changed_options.clone()),
        changed_options,
        added_hosts: members.added_hosts,
        quorums: identity.quorums,
        builds: output.builds,
        changed_defaults,
    })
}

/// Sets `pending` on each subject, such as a node, that has new private keys to store. Also keeps the published data (facts) of removed
/// subjects, because the `before-remove` hook may still need that data.
fn keep_pending(head: &mut Head, outcome: &mut Outcome, stored: &PublicData) {
    let removed = head
        .subjects
        .iter()
        .filter(|(_, record)| record.retired && !record.due.is_empty());
    let facts = removed.filter_map(|(id, _)| Some((id.clone(), stored.facts.get(id)?.clone())));
    outcome.public.facts.extend(facts);
    for vault in &outcome.vaults {
        if let Some(record) = head.subjects.get_mut(&vault.subject) {
            record.pending = true;
        }
    }
}
