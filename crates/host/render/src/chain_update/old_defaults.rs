//! Closes the settings that earlier releases opened by default, if the user agrees, and keeps them closed.
//!
//! Saved chain files spell out every default, so an open value in a file does not show that the user wants it. The first `apply`
//! therefore asks. After the answer "close", only a flag opens such a value again.

use std::borrow::Cow;

use chain_diagnostic::suggest;
use chain_model::object::text;
use chain_model::state::marks::OldDefaultsAnswer as Answer;
use chain_model::state::{Head, Revision, Store};
use chain_runtime::Note;
use chain_runtime::contract::Severity;
use serde_json::{Value, json};

use super::ChainUpdateError;
use super::stages::{Notes, Run};
use crate::exclusive::SERVICE_TYPE;
use crate::profile::access::{Access, OpenValue};
use crate::profile::{Fix, key};
use crate::resolve::Resolved;

/// What a command does with the open values that equal an old default.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OldDefaults {
    /// Nothing, because the command starts from the stored spec.
    #[default]
    Ignore,
    /// Follows the recorded answer, and warns about each value that the command opens.
    Follow,
    /// Follows the recorded answer, and fails if the chain needs an answer.
    Ask,
    /// Closes the values, and records that answer.
    Close,
    /// Keeps the values, and records that answer.
    Keep,
}

impl<S: Store> Run<'_, S> {
    /// Closes the open values that the user has not asked for. Also returns the answer about old defaults, if it is new.
    pub(crate) fn close_old_defaults<'r>(
        &self,
        mut resolved: Cow<'r, Resolved>,
        head: &Head,
        notes: &mut Notes,
    ) -> Result<(Cow<'r, Resolved>, Option<Answer>), ChainUpdateError> {
        let stack = resolved.stack.plugin.clone();
        let access = Access::of(&stack.descriptor).map_err(ChainUpdateError::AccessRules)?;
        let completed = complete(&access, &resolved, self.last).apply(&resolved);
        resolved = completed.map_or(resolved, Cow::Owned);
        let request = self.settings.old_defaults;
        let decision = decide(&access, request, &resolved, (head, self.last))?;
        resolved = decision.apply(&resolved).map_or(resolved, Cow::Owned);
        notes.extend((decision.notes.into_iter()).map(|note| (stack.name().to_owned(), note)));
        Ok((resolved, decision.answer))
    }
}

/// What an update does about the old defaults.
#[derive(Default)]
struct Decision {
    /// The values to set, each with its JSON pointer.
    values: Vec<(String, Value)>,
    pub notes: Vec<Note>,
    /// The answer to record, if it is new.
    pub answer: Option<Answer>,
}

impl Decision {
    /// Returns the spec with the closed values, or `None` if there are none.
    pub fn apply(&self, resolved: &Resolved) -> Option<Resolved> {
        let mut changed = (!self.values.is_empty()).then(|| resolved.clone())?;
        for (path, value) in &self.values {
            changed.choose(path, value);
        }
        // The next revision stores the values, so the chain's state does not need them.
        changed.chosen.clone_from(&resolved.chosen);
        Some(changed)
    }

    fn close(&mut self, open: &OpenValue) {
        let closed = open.closed.clone();
        self.values
            .extend(closed.map(|value| (open.path.clone(), value)));
    }

    fn note(&mut self, severity: Severity, message: String, hint: Option<String>) {
        self.notes
            .push(Note::new(severity, "old-defaults", message).hint(hint));
    }

    /// Closes every value that may be closed automatically, and names the others.
    fn close_all(&mut self, open: &[OpenValue]) {
        for value in open.iter().filter(|value| !value.by_hook) {
            self.close(value);
            match (&value.closed, &value.fix) {
                (Some(_), _) => self.note(Severity::Info, format!("closing: {value}"), None),
                (None, fix) => {
                    let hint = match fix {
                        Fix::Manual(advice) => Some(advice.clone()),
                        _ => None,
                    };
                    self.note(Severity::Warning, format!("still open: {value}"), hint);
                }
            }
        }
    }
}

/// Keeps the values that a file leaves to the host. They never open anything.
fn complete(access: &Access, resolved: &Resolved, last: Option<&Revision>) -> Decision {
    let stored = last.map(|last| &last.spec);
    let mut values = access.omitted_values(resolved, stored);
    let was_unpublished = stored.is_some_and(|spec| {
        matches!(
            text(spec, &["expose", "type"]),
            "ClusterIP" | "LoadBalancer"
        )
    });
    if access.published_by_default() && was_unpublished && resolved.spec.expose.kind.is_none() {
        values.push((SERVICE_TYPE.to_owned(), json!("ClusterIP")));
    }
    Decision {
        values,
        ..Decision::default()
    }
}

/// Decides which open values the update closes. Fails if the command must ask the user first.
fn decide(
    access: &Access,
    request: OldDefaults,
    resolved: &Resolved,
    (head, last): (&Head, Option<&Revision>),
) -> Result<Decision, ChainUpdateError> {
    let mut decision = Decision::default();
    // A take-over creates the chain stopped, and starts one node at a time. It must not close anything meanwhile.
    let Some(last) = last else {
        let is_settled = access.has_old_defaults() && resolved.spec.stopped.is_none();
        decision.answer = is_settled.then_some(Answer::Unneeded);
        return Ok(decision);
    };
    let recorded = head.old_defaults_answer(last.number);
    let is_idle = match request {
        OldDefaults::Ignore => true,
        OldDefaults::Follow => false,
        _ => recorded == Some(Answer::Unneeded),
    };
    if is_idle || !access.has_old_defaults() {
        return Ok(decision);
    }
    let answer = match request {
        OldDefaults::Close => Some(Answer::Close),
        OldDefaults::Keep => Some(Answer::Keep),
        _ => recorded,
    };
    decision.answer = answer.filter(|_| answer != recorded);
    let open_in = |spec: &Resolved| {
        let mut open = access.old_defaults(json!(spec.spec), spec);
        open.retain(|value| resolved.listing(&value.path) != Some(true));
        open
    };
    let mut open = open_in(resolved);
    if decision.answer == Some(Answer::Close) {
        open.retain(|value| value.closed.is_some());
        decision.close_all(&open);
        // A rule can depend on a value that has just been closed.
        let closed = decision.apply(resolved);
        decision.close_all(&open_in(closed.as_ref().unwrap_or(resolved)));
        return Ok(decision);
    }
    let is_closable = |value: &&OpenValue| value.closed.is_some();
    if request == OldDefaults::Ask && answer.is_none() && last.spec.get("stopped").is_none() {
        let values = open.iter().filter(is_closable).map(ToString::to_string);
        let (chain, values) = (resolved.chain.clone(), values.collect::<Vec<_>>());
        if !values.is_empty() {
            return Err(ChainUpdateError::OldDefaults { chain, values });
        }
    }
    let before = access.old_defaults(last.spec.clone(), resolved);
    open.retain(|value| before.iter().all(|old| old.path != value.path));
    for value in &open {
        if answer == Some(Answer::Close) && value.closed.is_some() {
            decision.close(value);
            let hint = value.opening_flag.as_ref().map(|flag| {
                let command = suggest!("apply", resolved.chain, flag);
                format!(
                    "to open it, run: {}",
                    command.in_namespace(&resolved.namespace)
                )
            });
            if request != OldDefaults::Close {
                let message = format!(
                    "{} keeps its closed value, instead of an old default",
                    key(&value.path)
                );
                decision.note(Severity::Warning, message, hint);
            }
        } else if request == OldDefaults::Follow {
            decision.note(Severity::Warning, format!("opening: {value}"), None);
        }
    }
    Ok(decision)
}
