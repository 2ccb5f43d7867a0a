//! The events that the engine reports while it works.

use std::sync::Arc;

use chain_runtime::contract::Diagnostic;

/// Something that happened during a request.
#[derive(Debug)]
pub enum Event<'a> {
    /// A plugin reported a note or a warning.
    PluginNote {
        /// The name of the plugin.
        plugin: &'a str,
        /// The note.
        note: &'a Diagnostic,
    },
}

/// Receives [`Event`]s as they happen. The default discards them.
#[derive(Clone, Default)]
pub struct Progress(Option<Arc<dyn Fn(Event<'_>) + Send + Sync>>);

impl Progress {
    /// Calls `receiver` with each event. The request waits for it, so it must return quickly.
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
