//! The events of planning and applying a change.

use chain_cluster::apply::Outcome;
use chain_cluster::preflight::Finding;
use chain_cluster::status::Fault;
use chain_model::reasons::Reason;
use chain_model::state::{Head, ObjectId};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::contract::Diagnostic;

use super::{Choice, RemovedVoter, Summary, UnpulledImage};

/// Something that happened while a change was planned or applied.
#[derive(Debug)]
#[allow(missing_docs, reason = "each variant is documented")]
pub enum ChangeEvent<'a> {
    /// A plugin requests a permission that the user has not granted. `origin` is its name or path.
    MissingGrant {
        plugin: &'a str,
        origin: &'a str,
        permission: &'a str,
    },
    /// The objects are rendered. `new_plugins` are the plugins of a new chain, and `notes` are by plugin name.
    PluginNotes {
        new_plugins: Vec<&'a Descriptor>,
        notes: &'a [(String, Diagnostic)],
        adds_no_node: bool,
    },
    /// A deleted chain is recreated with its keys and volumes.
    Recreating(&'a Head),
    /// The chain to create already exists with the same configuration.
    AlreadyExists(&'a Head),
    /// The keys of this chain exist without its state, so the state was recreated from them.
    StateRecreated(&'a str),
    /// Another chain uses a default value, so a free value was chosen.
    ValueChosen(&'a Choice),
    /// A preflight check found a problem that does not prevent the change.
    PreflightWarning(&'a Finding),
    /// A node's PVC was deleted, so the node gets a new, empty PVC.
    LostVolume(&'a Fault),
    /// The preflight checks passed for a change of an existing chain.
    Planned(&'a Summary),
    /// The planned stops or restarts interrupt commits.
    InterruptsCommits(&'a super::Downtime),
    /// This version of the program renders the stored spec differently. Holds the resulting changes, which the request did not ask for.
    Upgrading(&'a super::Diff),
    /// These new host names do not resolve on this computer.
    UnresolvedHosts(&'a [&'a str]),
    /// A plugin described the effect of its changed options. The text is the plugin's own.
    OptionsChanging(&'a str),
    /// A node is removed, but its vote cannot be removed.
    VoterRemoved(&'a RemovedVoter),
    /// A namespace was created.
    NamespaceCreated { cluster: &'a str, name: &'a str },
    /// A Service was applied ahead of the other objects, so that it gets an address.
    ServiceApplied(&'a ObjectId, Outcome),
    /// These ports have no load balancer address yet.
    WaitingForAddresses(&'a [String]),
    /// Applying begins. `is_repeated` means that this change has applied the objects before.
    ApplyStarted { objects: usize, is_repeated: bool },
    /// An object was applied, restarted or pruned.
    Object(&'a ObjectId, Outcome),
    /// Applying waits for an object.
    WaitingForObject { id: &'a ObjectId, reason: &'a str },
    /// Applying ended, with or without success.
    ApplyEnded,
    /// This node is not restarted because it is stopped.
    SkippedStopped(&'a str),
    /// Waiting for these nodes begins.
    WaitStarted(&'a [String]),
    /// The state of some nodes, each with the reason why it is not ready.
    Readiness(&'a [(String, Option<&'a Reason>)]),
    /// Waiting ended, with or without success.
    WaitEnded,
    /// Nodes did not become ready because of this image.
    ImageNotPulled(&'a UnpulledImage<'a>),
    /// The objects are applied, but the chain's state does not record that.
    FinishNotRecorded(&'a dyn std::error::Error),
    /// This chain is ready and healthy.
    Ready(&'a str),
}
