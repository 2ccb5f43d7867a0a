//! The events of planning and applying a change.

use chain_cluster::apply::Outcome;
use chain_cluster::preflight::Finding;
use chain_cluster::status::Fault;
use chain_model::reasons::Reason;
use chain_model::state::{Head, ObjectId};
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::Note;

use super::plan::{Choice, RemovedVoter, Summary, UnpulledImage};

/// Something that happened while a change was planned or applied.
#[derive(Debug)]
#[allow(missing_docs, reason = "each variant is documented")]
pub enum ChangeEvent<'a> {
    /// A plugin requests a permission that the user has not granted. `origin` is the plugin's name or file path.
    MissingGrant {
        plugin: &'a str,
        origin: &'a str,
        permission: &'a str,
    },
    /// The objects have been rendered, and the plugins' messages can be shown. `notes` pairs each message with the name of its
    /// plugin. `new_plugins` lists the chain's plugins if the chain is new, and is empty otherwise.
    PluginNotes {
        new_plugins: Vec<&'a Descriptor>,
        notes: &'a [(String, Note)],
        adds_no_node: bool,
    },
    /// A deleted chain is recreated with its keys and volumes.
    Recreating(&'a Head),
    /// The chain to create already exists with the same configuration.
    AlreadyExists(&'a Head),
    /// The chain's key Secrets exist, but its state ConfigMap was missing. The command has recreated the state from the Secrets.
    /// Holds the chain's name.
    StateRecreated(&'a str),
    /// A default value, such as a node port, is already in use by another chain. The command chose an unused value instead.
    ValueChosen(&'a Choice),
    /// A preflight check found a problem that does not prevent the change.
    PreflightWarning(&'a Finding),
    /// A node's PVC was deleted, so the node gets a new, empty PVC.
    LostVolume(&'a Fault),
    /// The preflight checks passed for a change of an existing chain.
    Planned(&'a Summary),
    /// The network will temporarily be unable to commit transactions, because the plan stops or restarts nodes.
    InterruptsCommits(&'a super::plan::Downtime),
    /// This version of the program generates different Kubernetes objects for the same spec. So the command will make changes that
    /// the user did not ask for. Holds these changes.
    Upgrading(&'a super::plan::Diff),
    /// These new host names do not resolve on this computer.
    UnresolvedHosts(&'a [&'a str]),
    /// The user has changed a plugin's options, and the plugin has described the effect. Holds the plugin's description.
    OptionsChanging(&'a str),
    /// A node is being removed, but it stays in the set of voters, because the plugin has no command to remove a voter.
    VoterRemoved(&'a RemovedVoter),
    /// A namespace was created.
    NamespaceCreated { cluster: &'a str, name: &'a str },
    /// A Service was applied ahead of the other objects, so that it gets an address.
    ServiceApplied(&'a ObjectId, Outcome),
    /// These ports have no load balancer address yet.
    WaitingForAddresses(&'a [String]),
    /// The command starts to apply the objects. `is_repeated` is true if the same change has already applied them once.
    ApplyStarted { objects: usize, is_repeated: bool },
    /// An object was applied, restarted or pruned.
    Object(&'a ObjectId, Outcome),
    /// The command is waiting for an object before it continues to apply objects.
    WaitingForObject { id: &'a ObjectId, reason: &'a str },
    /// The command has finished applying objects, whether or not it succeeded.
    ApplyEnded,
    /// This node is not restarted because it is stopped.
    SkippedStopped(&'a str),
    /// The command starts to wait for these nodes to become ready.
    WaitStarted(&'a [String]),
    /// The readiness of some nodes has been observed. Holds each node's name and, if the node is not ready, the reason.
    Readiness(&'a [(String, Option<&'a Reason>)]),
    /// The command has stopped waiting for the nodes, whether or not they are ready.
    WaitEnded,
    /// Nodes did not become ready, because the cluster cannot pull this image.
    ImageNotPulled(&'a UnpulledImage<'a>),
    /// The objects were applied, but this error prevented the command from marking the revision as applied.
    FinishNotRecorded(&'a anyhow::Error),
    /// This chain is ready and healthy.
    Ready(&'a str),
}
