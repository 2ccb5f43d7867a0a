//! Cancellation of requests that must clean up before they return.

use anyhow::{Error, Result};
use chain_diagnostic::Diagnose;
use tokio::sync::watch;

/// The request has ended early because of its [`Interrupt`].
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("interrupted")]
pub struct Interrupted;

/// Asks a request to end early. The request cleans up and returns [`Interrupted`]. Clones share their state.
#[derive(Debug, Clone, Default)]
pub struct Interrupt(watch::Sender<bool>);

impl Interrupt {
    /// Interrupts the requests that use this token.
    pub fn trigger(&self) {
        self.0.send_replace(true);
    }

    /// Fails if the request was interrupted.
    pub fn check(&self) -> Result<()> {
        if *self.0.borrow() {
            return Err(Interrupted.into());
        }
        Ok(())
    }

    /// Runs `work` to its end, or drops it when the request is interrupted.
    pub async fn during<T, E: Into<Error>>(
        &self,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T> {
        let mut receiver = self.0.subscribe();
        tokio::select! {
            // If `work` fails after an interruption, return `Interrupted` instead of its error. Blocking I/O reports an
            // interruption as an ordinary I/O error.
            result = work => result.map_err(|error| self.check().err().unwrap_or_else(|| error.into())),
            _ = receiver.wait_for(|is_triggered| *is_triggered) => Err(Interrupted.into()),
        }
    }
}
