//! Checks in each cluster before the first write.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::bail;
use futures::future::{join, try_join_all};
use tokio::task::JoinHandle;

use super::ResolvedRequest;
use super::free_values::ValueChooser;
use super::part::{Part, Target};
use crate::commands::shared::hooks;
use crate::ui::{Message, Printer};
use chain_cluster::apply::{ApplyOptions, ApplyPlan};
use chain_cluster::preflight::{self, ClaimChecks, Finding, NamespaceState};
use chain_cluster::{ClusterError, Connection};
use chain_model::state::{Head, Phase};
use chain_render::chain_update::Prepared;
use chain_render::exclusive::is_node_port;

/// The pending answer about the namespace of a chain's head.
pub(super) type HomeNamespaceTask = JoinHandle<Result<NamespaceState, ClusterError>>;

/// Checks everything that can be known to fail before the first write. Returns the state of each namespace.
pub(super) async fn check(
    request: &ResolvedRequest,
    target: &Target<'_>,
    options: &ApplyOptions,
    parts: &[Part],
    prepared: &Prepared,
    home: HomeNamespaceTask,
    printer: &Printer,
) -> anyhow::Result<BTreeMap<(String, String), NamespaceState>> {
    let kinds = kinds(prepared);
    request.taken_values.print_notes(printer);
    let chooser = ValueChooser {
        request,
        prepared,
        parts,
    };
    let mut taken = Vec::new();
    let claims = new_claims(prepared);
    let rights = hooks::pod_rights(&prepared.outcome.services);
    let mut home = Some(home);
    let mut all = BTreeMap::new();
    for part in parts {
        let checks = ClaimChecks {
            chain: target.chain,
            uid: target.uid,
            namespaces: &part.namespaces,
            kinds: &kinds,
            // The claims of other chains are in their heads, which are in the home cluster.
            claims: if part.cluster.is_empty() {
                &claims
            } else {
                &[]
            },
            makes_vaults: !prepared.outcome.vaults.is_empty(),
            plugin_rights: &rights,
        };
        let asked = home.take().filter(|_| part.cluster.is_empty());
        let plan = part.plan(target, options);
        let (states, open) = check_part(part, &plan, &checks, asked, &chooser, printer).await?;
        taken.extend(open);
        all.extend(
            states
                .into_iter()
                .map(|(name, state)| ((part.cluster.clone(), name), state)),
        );
    }
    if !taken.is_empty() {
        chooser.replace(&taken).await?;
    }
    Ok(all)
}

/// Kinds of objects that are applied or pruned, as (group, kind).
pub(super) fn kinds(prepared: &Prepared) -> BTreeSet<(String, String)> {
    let ids = prepared.revision.inventory.iter();
    ids.chain(&prepared.previous)
        .map(|id| (id.group.clone(), id.kind.clone()))
        .collect()
}

/// Names all missing rights at once to a user who may not even read whether the chain exists.
///
/// # Errors
/// Always, if a right is missing.
pub(super) async fn refuse_without_rights(
    connection: &Connection,
    guessed: &Prepared,
) -> anyhow::Result<()> {
    let checks = ClaimChecks {
        chain: &guessed.head.chain,
        uid: &guessed.head.uid,
        namespaces: &BTreeSet::from([connection.namespace.clone()]),
        kinds: &kinds(guessed),
        claims: &[],
        makes_vaults: true,
        plugin_rights: &hooks::pod_rights(&guessed.outcome.services),
    };
    let findings = preflight::before_claim(connection, &checks).await?;
    let mut errors = findings
        .into_iter()
        .filter(|it| it.severity == preflight::Severity::Error);
    match errors.next() {
        Some(Finding { message, hint, .. }) => {
            bail!("{message}\nhint: {}", hint.unwrap_or_default())
        }
        None => Ok(()),
    }
}

/// Exclusive claims that are new: those of an existing chain are its own already.
fn new_claims(prepared: &Prepared) -> Vec<String> {
    let exists = |head: &&Head| head.revision > 0 && head.phase != Phase::Tombstone;
    let stored = prepared.stored.as_ref().map(|stored| &stored.head);
    let had = stored.filter(exists).map(|head| head.claims.as_slice());
    let new = prepared.claims.iter();
    new.filter(|claim| !had.unwrap_or_default().contains(claim))
        .cloned()
        .collect()
}

/// Checks one cluster. Returns the state of each namespace, and the taken values that may be replaced.
async fn check_part(
    part: &Part,
    plan: &ApplyPlan<'_>,
    checks: &ClaimChecks<'_>,
    home: Option<HomeNamespaceTask>,
    chooser: &ValueChooser<'_>,
    printer: &Printer,
) -> anyhow::Result<(BTreeMap<String, NamespaceState>, Vec<Finding>)> {
    let connection = &part.connection;
    // Both rounds only read, so they run at once; the findings of the first one are reported first.
    let second = async {
        let others = part
            .namespaces
            .iter()
            .filter(|namespace| home.is_none() || **namespace != connection.namespace)
            .map(|namespace| async move {
                let state = preflight::namespace_state(connection, namespace).await?;
                Ok::<_, ClusterError>((namespace.clone(), state))
            });
        let others = try_join_all(others).await?;
        let mut states: BTreeMap<_, _> = others.into_iter().collect();
        if let Some(home) = home {
            states.insert(connection.namespace.clone(), home.await??);
        }
        let findings = preflight::before_apply(connection, plan, &states).await?;
        Ok::<_, anyhow::Error>((states, findings))
    };
    let (first, second) = join(preflight::before_claim(connection, checks), second).await;
    let first = first.map_err(|error| error.of_cluster(&part.cluster))?;
    // A taken node port is reported with the Service that has it, if the second round finds one; else by the claim.
    let (ports, first): (Vec<Finding>, Vec<Finding>) = first
        .into_iter()
        .partition(|it| it.claim.as_deref().is_some_and(is_node_port));
    let mut taken = report(&part.cluster, first, chooser, printer).await?;
    let (states, mut findings) = second?;
    if findings.iter().all(|it| it.claim.is_none()) {
        findings.extend(ports);
    }
    taken.extend(report(&part.cluster, findings, chooser, printer).await?);
    Ok((states, taken))
}

/// Prints warnings, and fails if there are errors. Returns the findings about taken values that may be replaced.
async fn report(
    cluster: &str,
    findings: Vec<Finding>,
    chooser: &ValueChooser<'_>,
    printer: &Printer,
) -> anyhow::Result<Vec<Finding>> {
    let (mut errors, mut hints, mut open) = (Vec::new(), Vec::new(), Vec::new());
    for mut finding in findings {
        if chooser.may_replace(&finding) {
            open.push(finding);
            continue;
        }
        if let (Some(claim), preflight::Severity::Error) = (&finding.claim, finding.severity) {
            finding.hint = Some(chooser.hint(claim).await?);
        }
        if !cluster.is_empty() {
            finding.message = format!("cluster {cluster:?}: {}", finding.message);
        }
        match finding.severity {
            // A value that the user set may be one that a deleted chain had.
            preflight::Severity::Reserved => {}
            preflight::Severity::Warning
                if !chooser.request.taken_values.is_new(&finding.message) => {}
            preflight::Severity::Warning => {
                printer.message(
                    &Message::new(crate::ui::Level::Warning, finding.message).hint(finding.hint),
                );
            }
            preflight::Severity::Error => {
                errors.push(finding.message);
                // Several errors may have the same hint.
                let hint = finding.hint.filter(|hint| !hints.contains(hint));
                hints.extend(hint);
            }
        }
    }
    match (errors.is_empty(), hints.is_empty()) {
        (true, _) => Ok(open),
        (false, true) => bail!("{}", errors.join("\n")),
        (false, false) => bail!("{}\nhint: {}", errors.join("\n"), hints.join("\n")),
    }
}
