//! Resolves conflicts over values that two chains cannot share, such as node ports. If another chain uses the default value, the request is
//! planned again with a free value. If another chain uses a value that the user has set, the request fails.
//!
//! The preflight checks find most conflicts. But if two chains are created at the same time, both may choose the same free port. The API
//! server then refuses the Services of one chain, and that chain is applied again with other ports.

use std::cell::RefCell;
use std::collections::BTreeSet;

use anyhow::{Error, Result};
use chain_cluster::ClusterError;
use chain_cluster::preflight::{Finding, NodePortBlock, find_free_node_ports, fixed_node_ports};
use chain_diagnostic::Diagnostic;
use chain_model::state::Head;
use chain_render::chain_update::{ChainUpdateError, Verb};
use chain_render::exclusive::{FIRST_PORT, Source, is_node_port, is_settled};
use serde_json::Value;

use super::{ChangeError, Plan, ResolvedRequest};
use crate::Progress;
use crate::event::change::ChangeEvent;
use crate::event::plan::Choice;

/// The maximum number of conflicting values to replace in one request.
const MAX_REPLACED: usize = 16;

/// The maximum number of retries after an API server refused the request's node ports.
const MAX_REFUSALS: u32 = 8;

/// The values to use in the next planning attempt, instead of the default values that other chains already use.
#[derive(Default)]
pub(super) struct Replacement {
    choices: Vec<Choice>,
    /// The exclusive values, such as node ports, that other chains already use.
    claims: BTreeSet<String>,
}

/// Data that is carried over when the same request is planned again, for example after a port conflict.
#[derive(Default)]
pub(super) struct Attempts {
    /// What the attempts have seen of the chain.
    pub halt_risk: super::HaltRisk,
    pub has_reported_notes: bool,
    pub has_chosen_options: bool,
    /// True if a plugin has set temporary option values for this rollout. A second revision must then set the final values.
    pub needs_follow_up: bool,
    /// True if this attempt applies the second revision of the request. That revision replaces the temporary option values that a
    /// plugin set for the first rollout.
    pub is_follow_up: bool,
    /// How many times an API server has rejected the chosen node ports, although the preflight checks had found them unused.
    refusals: u32,
    replaced_claims: BTreeSet<String>,
    /// The conflict messages for the values that were most recently replaced, such as "port in use".
    conflicts: Vec<String>,
    unreported_choices: RefCell<Vec<Choice>>,
    reported_warnings: RefCell<BTreeSet<String>>,
}

impl Attempts {
    /// Returns whether an API server has refused the node ports. If so, the ports must be checked even if the chain is unchanged.
    pub(crate) fn were_ports_refused(&self) -> bool {
        self.refusals > 0
    }

    pub(crate) fn report_choices(&self, progress: &Progress) {
        for choice in &self.unreported_choices.take() {
            progress.emit(ChangeEvent::ValueChosen(choice));
        }
    }

    /// Returns true if no attempt of this request has seen this warning before.
    pub(crate) fn is_new_warning(&self, warning: &Finding) -> bool {
        self.reported_warnings
            .borrow_mut()
            .insert(warning.message.to_string())
    }

    /// Improves the error if a plugin has rejected a value that the command chose automatically. The user never set that value, so
    /// the new error instead describes the original conflict with another chain. Other errors are returned unchanged.
    pub fn explain(&self, error: Error) -> Error {
        if matches!(error.downcast_ref(), Some(ChainUpdateError::Pipeline(_)))
            && !self.conflicts.is_empty()
        {
            return ChangeError::ReplacementRefused(self.conflicts.clone()).into();
        }
        error
    }
}

impl ResolvedRequest {
    /// Prepares the request for a retry if `error` is a conflict with another chain, such as a node port that is now in use. Returns
    /// any other error to the caller.
    pub(super) fn prepare_retry(&mut self, error: Error) -> Result<()> {
        if error
            .downcast_ref()
            .is_some_and(ClusterError::is_about_node_ports)
            && self.attempts.refusals < MAX_REFUSALS
        {
            // Retry with `Verb::Apply` instead of `Verb::Create`. The failed attempt has already stored the chain's state, so the
            // chain now exists.
            self.attempts.refusals += 1;
            self.options.verb = Verb::Apply;
            return Ok(());
        }
        match error
            .downcast_ref()
            .and_then(|error| self.replacement_for(error))
        {
            Some(replacement) => self.use_replacement(replacement),
            None => Err(self.attempts.explain(error)),
        }
    }

    /// Chooses a new value if another chain has reserved our default value after the preflight checks ran. Returns `None` for other
    /// errors, or if the user has set the value explicitly.
    fn replacement_for(&self, error: &ChainUpdateError) -> Option<Replacement> {
        let ChainUpdateError::Claimed { claim, .. } = error else {
            return None;
        };
        let source = self
            .resolved
            .source_of(claim, false)
            .filter(|source| !source.given)?;
        let choice = Choice {
            place: source.place,
            value: self.resolved.another(claim)?,
            conflict: error.to_string().lines().next()?.to_owned(),
        };
        Some(Replacement {
            choices: vec![choice],
            claims: BTreeSet::from([claim.clone()]),
        })
    }

    /// Writes the newly chosen values, such as unused node ports, into the spec. Fails if the same conflict occurred in an earlier
    /// attempt, because changing the value evidently does not help.
    pub(super) fn use_replacement(&mut self, replacement: Replacement) -> Result<()> {
        let Replacement { choices, claims } = replacement;
        let attempts = &mut self.attempts;
        let conflicts = choices
            .iter()
            .map(|choice| choice.conflict.clone())
            .collect();
        if !claims.is_disjoint(&attempts.replaced_claims)
            || attempts.replaced_claims.len() > MAX_REPLACED
        {
            return Err(ChangeError::ConflictRemains(conflicts).into());
        }
        for choice in &choices {
            self.resolved.choose(&choice.place, &choice.value);
        }
        attempts.unreported_choices.get_mut().extend(choices);
        attempts.replaced_claims.extend(claims);
        attempts.conflicts = conflicts;
        Ok(())
    }
}

/// Returns the stored state record if the chain was created earlier.
fn existing_head(plan: &Plan) -> Option<&Head> {
    let stored = plan.prepared.stored.as_ref().map(|stored| &stored.head);
    stored.filter(|head| head.revision > 0)
}

fn claim_source(plan: &Plan, claim: &str) -> Option<Source> {
    plan.request
        .resolved
        .source_of(claim, existing_head(plan).is_some())
}

/// Returns whether the command can resolve a conflict by choosing another value, such as another node port. That is possible
/// only for a default value that is still allowed to change.
pub(super) fn may_replace(plan: &Plan, finding: &Finding) -> bool {
    finding.claim.as_ref().is_some_and(|claim| {
        let is_default = claim_source(plan, claim).is_some_and(|source| !source.given);
        is_default && !is_settled(claim, existing_head(plan))
    })
}

/// Returns the hint for a conflict that cannot be resolved automatically.
pub(super) async fn conflict_hint(plan: &Plan, claim: &str) -> Result<String, ClusterError> {
    let Some(source) = claim_source(plan, claim) else {
        return Ok(
            "change the value in one of the two chains, or delete the other chain".to_owned(),
        );
    };
    let (flag, settled) = (&source.flag, is_settled(claim, existing_head(plan)));
    if !is_node_port(claim) {
        return Ok(if settled {
            "the value cannot change after the chain is created; delete one of the two chains"
                .to_owned()
        } else {
            format!(
                "choose another value with {flag}, or omit {flag} to select a free value automatically"
            )
        });
    }
    if plan.request.command.name == "restore" && source.given {
        return Ok("the ledger has recorded this port; free it and run the same command again, or try the backup with `backup verify --rehearse`".to_owned());
    }
    Ok(match free_port(plan).await? {
        None => format!(
            "no free block of ports is large enough: use fewer nodes, or --expose-type ClusterIP, or set the first port with {flag}"
        ),
        Some(port) if settled => {
            format!("ports from {port} are free; use {flag} {port} to move all ports of the chain")
        }
        Some(port) => format!(
            "ports from {port} are free; use {flag} {port}, or omit {flag} to select free ports automatically"
        ),
    })
}

/// Chooses an unused value for each conflict in `taken`, such as a node port that another chain uses. Fails if no unused value
/// is available.
pub(super) async fn choose_free_values(plan: &Plan, taken: &[Finding]) -> Result<Replacement> {
    let mut replacement = Replacement::default();
    for finding in taken {
        let Some((claim, source)) = finding
            .claim
            .as_ref()
            .and_then(|claim| Some((claim, claim_source(plan, claim)?)))
        else {
            continue;
        };
        replacement.claims.insert(claim.clone());
        if replacement
            .choices
            .iter()
            .any(|choice| choice.place == source.place)
        {
            continue;
        }
        let value = if source.place == FIRST_PORT {
            free_port(plan).await?.map(Value::from)
        } else {
            plan.request.resolved.another(claim)
        };
        let conflict = finding.message.to_string();
        let Some(value) = value else {
            let problem = Diagnostic::from(conflict).hint(conflict_hint(plan, claim).await?);
            return Err(ChangeError::Preflight(vec![problem]).into());
        };
        replacement.choices.push(Choice {
            place: source.place,
            value,
            conflict,
        });
    }
    Ok(replacement)
}

/// Finds a range of node ports that is free in every cluster of the chain. Returns the first port of the range.
async fn free_port(plan: &Plan) -> Result<Option<u16>, ClusterError> {
    let blocks: Vec<NodePortBlock<'_>> = plan
        .parts
        .iter()
        .map(|part| NodePortBlock {
            connection: &part.connection,
            namespaces: &part.namespaces,
            ports: part.objects.iter().flat_map(fixed_node_ports).collect(),
        })
        .collect();
    let ports = blocks.iter().flat_map(|block| &block.ports);
    let Some(first) = plan.request.resolved.first_port().or(ports.min().copied()) else {
        return Ok(None);
    };
    let head = &plan.prepared.head;
    // After a conflict, skip a pseudo-random number of unused port ranges, based on the chain's UID. Chains that are created
    // concurrently see the same unused ranges, and would otherwise all choose the first range.
    let skip = match plan.request.attempts.refusals {
        0 => 0,
        times => {
            head.uid
                .bytes()
                .fold(times, |sum, byte| sum * 31 % 251 + u32::from(byte))
                % 8
        }
    };
    let find = |skip| find_free_node_ports(&head.chain, &head.uid, first, &blocks, skip);
    match find(skip).await? {
        // If the search returns the port range that has just caused the conflict, take the next range. A range still looks
        // unused while the other chain's Service is being created.
        Some(port) if port == first => find(skip + 1).await,
        port => Ok(port),
    }
}
