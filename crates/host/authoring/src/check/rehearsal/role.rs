//! Compares the checked plugin with a known-good plugin for the same role (the reference plugin). Detects two mistakes: a hard-coded
//! identity, such as a node address, and a missing data volume.

use std::collections::BTreeSet;

use chain_diagnostic::Diagnostic;
use chain_render::Resolved;
use chain_render::run::{CallOrder, Known, Outcome, run};
use chain_runtime::Runtime;
use serde_json::Value;

use super::{CREATED_MS, RehearsalError, run_inputs};
use crate::check::{Check, CheckedPlugin, FindingSeverity};
use crate::role_example::RoleOfStack;
use crate::role_output::RoleOutput;
use crate::sample_chain::SEED;

/// Compares the checked plugin with a known-good plugin for the same role. `outcome` is the output of the test chain, which must have used
/// the random seed [`SEED`].
pub fn check(
    subject: &CheckedPlugin<'_>,
    resolved: &Resolved,
    outcome: &Outcome,
    runtime: &Runtime,
    check: &mut Check,
) -> Result<(), RehearsalError> {
    let (stack, release) = (&resolved.stack.plugin.descriptor, resolved.release.as_str());
    let name = subject.descriptor().role.as_str();
    let mut roles = stack
        .releases
        .get(release)
        .into_iter()
        .flat_map(|release| &release.roles);
    let Some(role) = roles.find(|role| role.name == name && !subject.plugin.is_built_in()) else {
        return Ok(());
    };
    let role = RoleOfStack {
        stack,
        release,
        role,
    };
    let mut others = role.plugins(subject.catalog);
    others.retain(|other| other.name() != subject.plugin.name());
    let base = subject
        .plugin
        .base()
        .and_then(|base| subject.catalog.built_in_named(base.name()));
    let Some(usual) = base.as_ref().or(others.first()) else {
        return Ok(());
    };
    let sample = |seed| role.sample(usual, subject.catalog, seed, runtime);
    let (Ok(first), Ok(second)) = (sample(SEED), sample(SEED + 1)) else {
        return Ok(());
    };
    let (own, expected) = (
        RoleOutput::new(outcome, name),
        RoleOutput::new(&first.outcome, name),
    );
    let format = subject.descriptor().options.get("x-chain-data-format");
    if let Some((volume, path)) = expected.disks().pop_first()
        && own.disks().is_empty()
        && !own.containers().is_empty()
        && format.is_none_or(|format| format != "none")
    {
        let message =
            "the plugin mounts no persistent volume, so it loses its data when its pod restarts";
        let hint = format!(
            "{} mounts the volume `{volume}` at {path}; if your service stores nothing, declare the data format `none`",
            usual.name()
        );
        // If the role is optional and publishes no facts, such as a monitor, report a warning instead of an error. No other plugin depends
        // on such a role.
        let is_optional = role.role.default.is_empty() && role.role.facts.is_empty();
        let severity = if is_optional {
            FindingSeverity::Warning
        } else {
            FindingSeverity::Fault
        };
        check.find(
            severity,
            String::new(),
            Diagnostic::from(message).hint(hint),
        );
    }

    let inputs = run_inputs(resolved, SEED + 1, CREATED_MS, 1, CallOrder::BySubject);
    let rekeyed = run(
        resolved,
        outcome.subjects.clone(),
        &Known::default(),
        &inputs,
        runtime,
    )?;
    let (own_again, expected) = (RoleOutput::new(&rekeyed, name).facts(), expected.facts());
    let expected_again = RoleOutput::new(&second.outcome, name).facts();
    let constant: BTreeSet<String> = own
        .facts()
        .into_iter()
        .filter(|(fact, value)| {
            expected.get(fact) != expected_again.get(fact) && own_again.get(fact) == Some(value)
        })
        .filter(|(_, value)| may_be_identity(value))
        .map(|((_, fact), _)| fact)
        .collect();
    // If the author supplied the chain file, report a warning instead of an error. That file can import keys or a genesis block.
    let severity = if subject.chain.is_some() {
        FindingSeverity::Warning
    } else {
        FindingSeverity::Fault
    };
    for fact in constant {
        let message = format!(
            "the fact `{fact}` is the same in a chain with different keys, so it matches no node"
        );
        let hint = "derive it from a key, or from the facts of the role that has the key";
        check.find(
            severity,
            String::new(),
            Diagnostic::from(message).hint(hint),
        );
    }
    Ok(())
}

/// Returns whether a JSON value could contain a key, an address or a hash. Returns false for numbers, short strings and strings of zeros.
fn may_be_identity(value: &Value) -> bool {
    match value {
        Value::String(text) => {
            text.len() >= 32 && text.contains(|letter| !matches!(letter, '0' | 'x'))
        }
        Value::Array(items) => items.iter().any(may_be_identity),
        Value::Object(fields) => fields.values().any(may_be_identity),
        _ => false,
    }
}
