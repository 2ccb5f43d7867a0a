//! The events of reading a status.

use chain_cluster::ClusterError;
use std::collections::BTreeSet;

/// Something that happened while a status was read or awaited.
#[derive(Debug)]
pub enum StatusEvent<'a> {
    /// The chain's primary namespace cannot be read, so the status covers only the given namespace.
    PartialView(&'a str, &'a ClusterError),
    /// This namespace cannot be read.
    NamespaceSkipped(&'a str, &'a ClusterError),
    /// The user may not list these resources.
    NotListed(&'a [&'a str]),
    /// These nodes are being probed.
    ProbeStarted(&'a BTreeSet<String>),
    /// The probe of this node has ended.
    Probed(&'a str),
    /// All probes have ended, or were canceled.
    ProbeEnded,
    /// A condition is not met yet, for this reason.
    Waiting(&'a str),
    /// `doctor --fix` applies the stored spec of this chain.
    Reapplying(&'a str),
    /// `doctor --fix` has changed nothing.
    NothingToFix,
}
