//! The events that the engine reports while it works.

use std::sync::Arc;

use chain_model::spec::OutsidePlugin;
use chain_runtime::Note;
use chain_runtime::contract::Subject;

/// Something that happened during a request.
#[derive(Debug)]
pub enum Event<'a> {
    /// A change is being planned or applied.
    Change(crate::event::change::ChangeEvent<'a>),
    /// A stored chain was read or checked.
    Stored(crate::event::stored::StoredEvent<'a>),
    /// An operation or a hook runs.
    Operation(crate::event::operation::OperationEvent<'a>),
    /// Ports are being forwarded for an application.
    Connect(crate::event::commands::ConnectEvent<'a>),
    /// A chain is being deleted.
    Delete(crate::event::commands::DeleteEvent<'a>),
    /// A chain is being backed up or restored.
    Backup(crate::event::backup::BackupEvent<'a>),
    /// A node is being moved from another deployment tool's workload to the chain's workload, or back.
    TakeOver(crate::event::commands::TakeOverEvent<'a>),
    /// The command has found the lock or the unfinished work of another command.
    Transaction(crate::event::stored::TransactionEvent<'a>),
    /// The status of chains is being read.
    Status(crate::event::status::StatusEvent<'a>),
    /// A node was repaired.
    Repaired(&'a Subject),
    /// A node that was selected for a repair is intact.
    NeedsNoRepair(&'a Subject),
    /// A plugin reported a note or a warning.
    PluginNote {
        /// The name of the plugin.
        plugin: &'a str,
        /// The note.
        note: Note,
    },
    /// The build of a plugin that this program would use by default differs from the build that is recorded in the chain's state.
    OtherPluginBuild {
        /// The name of the chain.
        chain: &'a str,
        /// The recorded build.
        used: &'a OutsidePlugin,
        /// The default build.
        other: &'a OutsidePlugin,
        /// Whether the chain switches to the default build.
        is_accepted: bool,
    },
}

impl<'a> From<crate::event::change::ChangeEvent<'a>> for Event<'a> {
    fn from(event: crate::event::change::ChangeEvent<'a>) -> Self {
        Self::Change(event)
    }
}

impl<'a> From<crate::event::stored::StoredEvent<'a>> for Event<'a> {
    fn from(event: crate::event::stored::StoredEvent<'a>) -> Self {
        Self::Stored(event)
    }
}

impl<'a> From<crate::event::operation::OperationEvent<'a>> for Event<'a> {
    fn from(event: crate::event::operation::OperationEvent<'a>) -> Self {
        Self::Operation(event)
    }
}

impl<'a> From<crate::event::commands::ConnectEvent<'a>> for Event<'a> {
    fn from(event: crate::event::commands::ConnectEvent<'a>) -> Self {
        Self::Connect(event)
    }
}

impl<'a> From<crate::event::commands::DeleteEvent<'a>> for Event<'a> {
    fn from(event: crate::event::commands::DeleteEvent<'a>) -> Self {
        Self::Delete(event)
    }
}

impl<'a> From<crate::event::backup::BackupEvent<'a>> for Event<'a> {
    fn from(event: crate::event::backup::BackupEvent<'a>) -> Self {
        Self::Backup(event)
    }
}

impl<'a> From<crate::event::commands::TakeOverEvent<'a>> for Event<'a> {
    fn from(event: crate::event::commands::TakeOverEvent<'a>) -> Self {
        Self::TakeOver(event)
    }
}

impl<'a> From<crate::event::stored::TransactionEvent<'a>> for Event<'a> {
    fn from(event: crate::event::stored::TransactionEvent<'a>) -> Self {
        Self::Transaction(event)
    }
}

impl<'a> From<crate::event::status::StatusEvent<'a>> for Event<'a> {
    fn from(event: crate::event::status::StatusEvent<'a>) -> Self {
        Self::Status(event)
    }
}

/// Receives [`Event`]s as they happen. The default discards them.
#[derive(Clone, Default)]
pub struct Progress(Option<Arc<dyn Fn(Event<'_>) + Send + Sync>>);

impl Progress {
    /// Creates a `Progress` that calls `receiver` with each event. The engine blocks during each call, so `receiver` must return quickly.
    pub fn new(receiver: impl Fn(Event<'_>) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(receiver)))
    }

    /// Reports an event.
    pub fn emit<'a>(&self, event: impl Into<Event<'a>>) {
        if let Some(receiver) = &self.0 {
            receiver(event.into());
        }
    }
}
