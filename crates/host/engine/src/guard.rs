//! The guard, which checks every irreversible step before it runs.
//!
//! A command describes a [`Step`] and passes it to [`Consent::guard`] before it acts. The guard reports what will be lost, and
//! which other copies of a ledger it has seen. Then it proceeds, asks or refuses.

mod copies;
pub mod off_volume;
pub mod one_way;

/// Fails if any pod is affected by a failed Kubernetes node, which means that `outages` is not empty. The error suggests a fix. Without
/// this check, a command would wait for pods that can neither stop nor start.
pub(crate) fn refuse_outages(
    chain: &str,
    home: &str,
    outages: &[&Outage],
) -> Result<(), OperationError> {
    let problems = outage::findings(outages, chain, home);
    if problems.is_empty() {
        Ok(())
    } else {
        Err(OperationError::Unhealthy {
            chain: chain.to_owned(),
            problems,
        })
    }
}

#[cfg(test)]
mod tests;

use anyhow::Result;
use chain_cluster::outage;
use chain_cluster::outage::Outage;
use chain_diagnostic::{AsHints, Diagnose, Diagnostic, indented, text};
use chain_model::finding::{Code, Finding};

pub use self::copies::Holders;
use crate::Progress;
use crate::consent::Copies;
use crate::consent::OperatorError;
use crate::consent::{Answer, Consent};
use crate::consent::{Confirmation, Step};
use crate::event::change::ChangeEvent;
use crate::operate::OperationError;

impl Step {
    /// Creates a step for an irreversible change that the user has explicitly requested. The guard prints a warning, but does not
    /// ask for confirmation.
    pub fn one_way(action: impl Into<String>, effects: Vec<String>) -> Self {
        Self {
            action: action.into(),
            effects,
            question: "Continue? [y/N]".into(),
            name: None,
            confirmation: Confirmation::Implied,
            copies: Copies::default(),
            needs_no_copy: false,
            remedies: Vec::new(),
            command: None,
        }
    }

    /// Creates a step that deletes data which the user may not expect to lose. The user must confirm the step, either at a prompt or
    /// with [`Consent::yes`].
    pub fn deletion(action: impl Into<String>, effects: Vec<String>) -> Self {
        Self {
            confirmation: Confirmation::Required,
            ..Self::one_way(action, effects)
        }
    }

    /// Adds an action that the user can take instead of the step, or before it.
    #[must_use]
    pub fn with_remedy(mut self, remedy: impl AsHints) -> Self {
        self.remedies.extend(remedy.to_hints());
        self
    }

    /// Returns whether the step proceeds if the user cannot be asked.
    pub fn is_optional(&self) -> bool {
        self.confirmation == Confirmation::Optional
    }

    /// Reports the step as a warning, unless it has no effects.
    pub fn report(&self, progress: &Progress) {
        if !self.effects.is_empty() {
            let finding = Code::Irreversible
                .warning(text!("{} cannot be undone:{}", self.action, self.details()))
                .hint(&self.remedies);
            progress.emit(ChangeEvent::PreflightWarning(&finding));
        }
    }

    /// Formats the step's effects, and the ledger copies that remain on other nodes, as indented lines.
    fn details(&self) -> Diagnostic {
        let lines = self.effects.iter().cloned().chain(self.copies.lines());
        indented(lines.map(|line| line.replace('\n', " ")))
    }

    /// Returns the hint that repeats the command with a flag.
    fn repeat_with(&self, flag: &str) -> String {
        match &self.command {
            Some(command) => format!("run: {command} {flag}"),
            None => format!("pass {flag}"),
        }
    }
}

/// Why the guard has stopped a step.
#[derive(Debug, thiserror::Error, Diagnose)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum Refusal {
    #[error("{} would destroy the last known copy of {}:{}", .0.action, .0.copies.unseen().join(", "), .0.details())]
    #[hint(&.0.remedies)]
    #[hint("if you accept the permanent loss, add --allow-data-loss")]
    LastCopy(Box<Step>),
    #[error("{} needs a confirmation, but standard input is not a terminal", .0.action)]
    #[hint("to confirm, {}", .0.repeat_with("-y"))]
    Unconfirmed(Box<Step>),
    #[error(
        "{} was canceled{}",
        .0.action, .0.name.as_ref().map(|name| format!(": you must type the name `{name}`")).unwrap_or_default()
    )]
    Declined(Box<Step>),
    #[error("the backup would lack the blocks: {}", .0.message)]
    #[hint(.0.hints)]
    LedgerNotSaved(Box<Finding>),
    #[error(transparent)]
    Prompt(OperatorError),
}

impl Consent {
    /// Reports a step, and fails unless the step may proceed. Call this before the step has any effect.
    pub async fn guard(&self, step: Step, progress: &Progress) -> Result<()> {
        self.preview(&step, progress)?;
        // Skip the prompt if the user has passed `--yes`. `--allow-data-loss` also skips the prompt, unless the step requires the
        // user to type a name.
        let is_confirmed = self.yes || (self.allow_data_loss && step.name.is_none());
        if is_confirmed || step.confirmation == Confirmation::Implied {
            return Ok(());
        }
        let answer = match self.confirm.clone() {
            Some(confirm) => {
                let step = step.clone();
                // Ask on another thread, because the lock must be renewed while the user decides.
                let asking = tokio::task::spawn_blocking(move || confirm(&step));
                let answer = asking.await.map_err(std::io::Error::from)?;
                answer.map_err(Refusal::Prompt)?
            }
            None => Answer::Unavailable,
        };
        match (answer, step.confirmation) {
            (Answer::Yes, _) | (Answer::Unavailable, Confirmation::Optional) => Ok(()),
            (Answer::Unavailable, _) => Err(Refusal::Unconfirmed(Box::new(step)).into()),
            (Answer::No, _) => Err(Refusal::Declined(Box::new(step)).into()),
        }
    }

    /// Like [`Self::guard`], but for a dry run. Never prompts the user. Fails only if the step would destroy the last copy of data.
    pub fn preview(&self, step: &Step, progress: &Progress) -> Result<()> {
        self.check_copies(step)?;
        step.report(progress);
        Ok(())
    }

    /// Fails if the step would destroy the last copy of a ledger, and the user has not allowed data loss. Call this again if time
    /// has passed since [`Self::guard`], because other copies may have disappeared.
    pub fn check_copies(&self, step: &Step) -> Result<()> {
        if !step.copies.unseen().is_empty() && !step.needs_no_copy && !self.allow_data_loss {
            return Err(Refusal::LastCopy(Box::new(step.clone())).into());
        }
        Ok(())
    }
}
