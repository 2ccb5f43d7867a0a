//! The progress of `backup` and `restore` as text.

use chain_diagnostic::{diagnostic, suggest, with_causes};
use chain_engine::event::backup::BackupEvent;

use crate::ui::{Level, Message, Printer, cluster_suffix};

/// Formats a number of bytes: `312 B`, `1.5 GiB`.
pub fn size(bytes: u64) -> String {
    chain_commands::backup::size(bytes)
}

pub(super) fn show(event: BackupEvent<'_>, printer: &Printer) {
    match event {
        BackupEvent::StartingLeftNodes(nodes) => printer.note(format!(
            "starting {}, which an interrupted backup left stopped",
            nodes.join(", ")
        )),
        BackupEvent::WaitingForTurn(other) => printer.note(format!("waiting for {other} to finish")),
        BackupEvent::MayLoseData(risk) => printer.message(&Message::new(Level::Warning, risk).hint("to stop all nodes during the backup instead, pass --consistent, or set `consistent: true` in the schedule",)),
        BackupEvent::Copied { node, claim, bytes } => {
            printer.note(format!("{node}: {claim} {}", size(bytes)));
        }
        BackupEvent::SnapshotLeft(claim, error) => {
            printer.warning(diagnostic!("cannot delete the snapshot of {claim}: {error}"));
        }
        BackupEvent::Skipped { node, source } => {
            printer.note(format!("skipping {node}, which the copy of {source} restores"));
        }
        BackupEvent::Step(text) => printer.note(text),
BackupEvent::KeysRestored(name) => {
            let _ = printer.line(format!("secret/{name} created"));
        }
        BackupEvent::DataKept(node) => printer.note(format!(
            "{node}: keeping the data that is already on its volume; only --allow-data-loss replaces it with the backup"
        )),
        BackupEvent::NothingSkipped => printer.note("copying every node, because no copy is known to restore another node"),
        BackupEvent::Retrying(node, error) => {
            printer.warning(format!("copying the volumes of {node} again: {}", with_causes(error.as_ref())));
        }
        BackupEvent::SnapshotFailed(node, error) => printer.warning(format!(
            "cannot copy {node} from a snapshot, so the node is stopped for the copy: {}",
            with_causes(error.as_ref())
        )),
        BackupEvent::SeparateSnapshots(node) => printer.warning(format!(
            "{node} runs between the snapshots of its volumes, so it may need a repair after a restore"
        )),
        BackupEvent::MayBeRetained { claim, object } => printer.warning(format!(
            "cannot read or change {object}; if its policy is Retain, it keeps an unencrypted copy of {claim}"
        )),
        BackupEvent::NamespaceCreated(place) => {
            let suffix = cluster_suffix(place.cluster);
            let _ = printer.line(format!("namespace/{} created{suffix}", place.namespace));
        }
        BackupEvent::CopyNotMarked { chain, namespace, error } => printer.warning(format!(
            "cannot record the restore in namespace `{namespace}`, so chain `{chain}` could still be started there: {error}"
        )),
        BackupEvent::WaitingForBlocks(node) => printer.note(format!(
            "waiting for {node} to load the newest blocks of the backup"
        )),
        BackupEvent::StaysStopped(chain) => printer.note(format!(
            "the chain was stopped when it was backed up, and stays stopped; to start it, run: {}",
            suggest!("start", chain.chain, "--all").in_namespace(&chain.namespace)
        )),
        BackupEvent::MayBeInconsistent(reason) => printer.warning(format!(
            "an older release created this backup while the chain was running: {}; checking the network",
            reason.unwrap_or("some nodes may have blocks that the voters lack")
        )),
        BackupEvent::Unhealthy(chain) => printer.note(format!(
            "the data is restored; to find the nodes that need a repair, run: {}",
            suggest!("doctor", chain.chain).in_namespace(&chain.namespace)
        )),
    }
}
