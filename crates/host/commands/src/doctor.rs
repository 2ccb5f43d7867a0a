//! Diagnoses a chain, and applies the fixes that are safe.

mod causes;
mod clocks;
mod features;
pub(crate) mod halt;
mod identities;
mod images;
mod profile;
mod schedules;
mod stopped_nodes;

pub use self::halt::explain_halt;
use std::collections::BTreeSet;

use anyhow::{Error, Result};
use chain_cluster::{Connection, network_policy, spread};
use chain_diagnostic::{AsHints, diagnostic, suggest, text, with_causes};
use chain_engine::change;
use chain_engine::change::Options;
use chain_engine::event::status::StatusEvent;
use chain_engine::guard::off_volume;
use chain_engine::guard::one_way;
use chain_engine::status::{
    ChainStatus, Commits, NodeStatus, Probe, Survey, can_be_probed, certificates,
};
use chain_engine::stored::{ChainContext, home_connection};
use chain_engine::transaction::{WhenBusy, exclusive};
use chain_engine::{Engine, Progress};
use chain_model::finding::{Code, Finding, Remedy};
use chain_model::reasons::{Reason, groups};
use chain_render::chain_update::ChainUpdateError;
use chain_render::parties::rules;

pub use self::halt::Halt;

const FIX: &str = "doctor --fix";

/// What to diagnose.
#[derive(Debug, Clone, Default)]
pub struct Request {
    /// The name of the chain. It can be omitted if the namespace has only one chain.
    pub chain: Option<String>,
    /// If true, also queries the nodes themselves, in addition to checking the Kubernetes objects.
    pub probe: bool,
    /// Whether to fix problems before the diagnosis. This cleans up after an interrupted command, recreates missing objects, and finishes
    /// an interrupted change.
    pub fix: bool,
}

/// The findings about a chain.
#[derive(Debug)]
pub struct Diagnosis {
    /// The chain's name.
    pub chain: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// The errors, and then the warnings.
    pub findings: Vec<Finding>,
}

/// Diagnoses a chain, optionally against a profile such as `production`, and returns whether the chain can commit transactions. The
/// engine switches to the plugin builds that the chain uses.
pub async fn diagnose(
    engine: &mut Engine,
    connection: &Connection,
    request: &Request,
    profile: Option<&str>,
    progress: &Progress,
) -> Result<(Diagnosis, Commits)> {
    let found = home_connection::find(connection, request.chain.as_deref(), progress).await?;
    let (home, chain) = (found.connection, found.head.chain);
    if request.fix && !exclusive(fix(engine, &home, &chain, progress)).await? {
        progress.emit(StatusEvent::NothingToFix);
    }
    let (status, head) = engine.status_of(&home, &chain, progress).await?;
    let mut findings: Vec<Finding> = schedules::of_status(&status).collect();
    findings.extend(identities::check(&home, &head, std::slice::from_ref(&status)).await?);
    let (mut stored, mut survey) = (None, Survey::default());
    if can_be_probed(&head) {
        match ChainContext::reachable(engine, &home, head, &status, progress).await {
            Ok(chain) => stored = Some(chain),
            Err(error) => findings.push(of_error(&error)),
        }
    }
    if let Some(stored) = &stored {
        if request.probe {
            let probe;
            (probe, survey) = Box::pin(engine.probe_and_survey(stored, &status, progress)).await?;
            findings.extend(of_probe(probe, &status));
        } else {
            findings.extend(certificates::check(stored));
        }
        // Run the remaining checks only if all of the chain's clusters are reachable.
        if status.unreached.is_empty() {
            let checking = check_objects(engine, stored, &status, request, profile, progress);
            findings.extend(Box::pin(checking).await);
        }
    }
    findings.splice(..0, of_status(&status, &survey.explained));
    if let Some(stored) = &stored
        && let Err(error) = stopped_nodes::advise(stored, &status, &mut findings).await
    {
        findings.push(of_error(&error));
    }
    // Remove the drift findings if a command is running or was interrupted. In that situation, objects are expected to differ
    // from the revision.
    if findings
        .iter()
        .any(|finding| [Code::CommandRunning, Code::CommandInterrupted].contains(&finding.code))
    {
        findings.retain(|finding| finding.code != Code::Drift);
    }
    causes::put_first(&mut findings);
    if let Some(stored) = &stored
        && let Some(advice) = one_way::instead_of_rollback(stored).await
    {
        for Finding { hints, remedy, .. } in &mut findings {
            one_way::replace_rollback(&advice, hints, remedy);
        }
    }

    let mut seen = BTreeSet::new();
    findings.retain(|finding| seen.insert(finding.message.clone()));
    let diagnosis = Diagnosis {
        chain,
        namespace: home.namespace,
        findings,
    };
    Ok((diagnosis, survey.commits))
}

/// Runs the checks of a chain's settings and objects.
async fn check_objects(
    engine: &Engine,
    stored: &ChainContext,
    status: &ChainStatus,
    request: &Request,
    profile: Option<&str>,
    progress: &Progress,
) -> Vec<Finding> {
    let or_error =
        |found: Result<Vec<Finding>>| found.unwrap_or_else(|error| vec![of_error(&error)]);
    let mut findings = or_error(Box::pin(resilience(stored, status, request.probe)).await);
    findings.extend(images::check(stored));
    findings.extend(schedules::published_recipients(
        &stored.resolved.spec.schedules,
    ));
    findings.extend(rules::differences(&stored.resolved, &stored.public.parties));
    let outdated = Box::pin(chain_engine::export::record::check(stored)).await;
    findings.extend(or_error(outdated));
    findings.extend(features::check(stored));
    findings.extend(or_error(profile::open_ports(stored)));
    if let Some(name) = profile {
        findings.extend(or_error(profile::check(stored, name)));
    }
    if let Ok(home) = stored.clusters.of("") {
        findings.extend(schedules::missing_objects(home, &stored.resolved.spec.schedules).await);
    }
    findings.extend(clocks::check(stored, std::slice::from_ref(status)).await);
    findings.extend(or_error(Box::pin(compare(engine, stored, progress)).await));
    findings
}

/// Applies the safe automatic fixes of `doctor --fix`. Returns whether there was anything to fix.
async fn fix(
    engine: &mut Engine,
    home: &Connection,
    name: &str,
    progress: &Progress,
) -> Result<bool> {
    let quiet = &Progress::default();
    // Read the status before locking the chain, because the status of a locked chain does not report missing objects.
    let (status, seen) = engine.status_of(home, name, quiet).await?;
    let applies = is_safe_to_apply(&status);
    let cleans_up = remedies(&status).any(|remedy| *remedy == Remedy::CleanUp)
        || status.activity.is_some()
        || engine.when_busy == WhenBusy::TakeOver;
    if !applies && !cleans_up {
        return Ok(false);
    }
    let Some(head) = engine
        .take_lock(home, name, FIX, progress)
        .await?
        .filter(can_be_probed)
    else {
        return Ok(true);
    };
    if applies && !chain_transaction::has_same_records(&head, &seen) {
        return Err(ChainUpdateError::HeadConflict { chain: head.chain }.into());
    }
    let chain = ChainContext::of(engine, home, head, quiet).await?;
    Box::pin(engine.clean_up(&chain, &BTreeSet::new(), progress)).await?;
    let options = Options {
        command: Some(FIX.to_owned()),
        ..Options::default()
    };
    let request = change::Request::new(chain.latest_file().await?, options.clone());
    if applies
        && !engine
            .has_pending_upgrade(&chain.reload(engine).await?)
            .await?
    {
        progress.emit(StatusEvent::Reapplying(name));
        engine.change(request, progress).await?;
        return Ok(true);
    }
    if chain.head.unchecked_nodes().next().is_some() && !chain.head.is_unfinished() {
        let plan = engine.plan_nodes(&chain, options, quiet).await?;
        chain_engine::change::finish_health_checks(&plan, false, progress).await?;
    }
    Ok(cleans_up)
}

/// Renders the stored spec, and compares the result with the cluster.
async fn compare(
    engine: &Engine,
    stored: &ChainContext,
    progress: &Progress,
) -> Result<Vec<Finding>> {
    let unavailable =
        stored.unavailable_addons("the objects were not checked for drift, quotas or admission");
    if !unavailable.is_empty() {
        return Ok(unavailable);
    }
    let options = Options {
        dry_run: true,
        ..Options::default()
    };
    let request = change::Request::new(stored.file().await?, options);
    let mut plan = engine.plan_unchecked(request, progress).await?;
    change::omit_unreadable_roles(&mut plan).await?;
    let mut findings = change::examine(&plan).await;
    let (head, home) = (&stored.head, &stored.resolved.namespace);
    let is_drift =
        |finding: &Finding| finding.code == Code::Drift && finding.remedy == Remedy::APPLY;
    if let revision @ Some(_) = head.rollback_target() {
        // The last rollout has failed, so suggest `rollback` instead of `apply` for drifted objects. Some nodes still have the
        // previous configuration, and `apply` would update them to the failed revision.
        for finding in findings.iter_mut().filter(|finding| is_drift(finding)) {
            (finding.hints, finding.remedy) = (
                head.rollback_hint(home).to_hints(),
                Remedy::Rollback { revision },
            );
        }
    } else if engine.is_other_build(&stored.revision) && findings.iter().any(is_drift) {
        findings.retain(|finding| !is_drift(finding));
        let message =
            "the chain's objects differ from what this version of kubectl-chain renders".to_owned();
        let lead = format!(
            "review the changes with `{}`, then run",
            suggest!("diff", head.chain)
        );
        findings.push(
            Code::UpgradePending
                .warning(message)
                .hint(lead)
                .resolved_by(Remedy::APPLY, &head.chain, home),
        );
    }
    Ok(findings)
}

/// Checks how well the chain survives failures and restarts. Reports low fault tolerance, unfinished volume expansions, and pods
/// that could not rejoin the network after a restart.
async fn resilience(
    chain: &ChainContext,
    status: &ChainStatus,
    probe: bool,
) -> Result<Vec<Finding>> {
    let nodes = chain_engine::stored::live_nodes::read(chain, &|_| true).await?;
    let mut findings = chain_engine::placement::check(chain, status, &nodes, probe).await?;
    findings
        .extend(chain_engine::status::volumes::pending_expansion(chain, &nodes).filter(|_| !probe));
    let exposed = nodes.iter().filter_map(|node| {
        off_volume::Exposed::of(node.subject, &node.pod, &chain.head, &chain.services)
    });
    findings.extend(off_volume::finding(&exposed.collect::<Vec<_>>()));
    let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
    for (cluster, connection) in chain.clusters.all() {
        let here = nodes.iter().filter(|node| node.subject.cluster == cluster);
        let pods: Vec<_> = here.map(|node| &node.pod).collect();
        findings.extend(network_policy::check_pods(connection, cluster, name, &pods).await?);
        findings.extend(spread::check_return(connection, &pods, &pods, name, home).await?);
    }
    Ok(findings)
}

/// Converts the result of a probe into findings. If no node was reachable, reports one error that the check could not run. That way, an
/// unknown state does not count as healthy.
fn of_probe(mut probe: Probe, status: &ChainStatus) -> Vec<Finding> {
    if let Some(fault) = probe.node_faults.first().filter(|_| probe.is_unreachable) {
        let message = diagnostic!("cannot check the network because no node is reachable: {fault}");
        let doctor = suggest!("doctor", status.name, "--no-probe").in_namespace(&status.namespace);
        let hint = format!(
            "check the logs of the nodes, and your permission to create pods/portforward; to check only the Kubernetes objects, run: {doctor}"
        );
        probe.node_faults = vec![Code::CheckFailed.error(message).hint(hint)];
    }
    [probe.network_faults, probe.node_faults, probe.warnings].concat()
}

fn of_error(error: &Error) -> Finding {
    Code::CheckFailed.error(with_causes(error.as_ref()))
}

/// Converts a chain's status into findings: missing objects and keys, interrupted commands, and nodes that are not ready. Skips the unready
/// nodes that are listed in `explained`, because a probe has already reported their cause.
fn of_status(chain: &ChainStatus, explained: &BTreeSet<String>) -> Vec<Finding> {
    let mut findings = chain.faults.clone();
    findings.extend(
        chain
            .unreached
            .iter()
            .map(|reason| Code::CheckFailed.error(reason.clone())),
    );
    findings.extend(chain.activity.iter().map(|command| {
        let hint = "check again when that command has ended; the lock of a killed command expires within a minute";
        Code::CommandRunning.warning(format!("{command} is in progress")).hint(hint)
    }));
    let waiting: Vec<&NodeStatus> = chain
        .nodes
        .iter()
        .filter(|node| node.is_unavailable() && (node.is_reachable() || node.pod.is_none()))
        .filter(|node| !explained.contains(&node.name))
        .collect();
    let reason = |node: &&NodeStatus| {
        let own = [
            node.workload.as_str(),
            node.ip.as_deref().unwrap_or_default(),
        ];
        Reason::new(node.why.as_deref().unwrap_or(&node.status), &own)
    };
    let reasons: Vec<Reason> = waiting.iter().map(reason).collect();
    for (names, line) in groups(waiting.iter().map(|node| node.name.as_str()).zip(&reasons)) {
        let group = waiting.iter().filter(|node| names.contains(&&*node.name));
        let Some(example) = group.min_by_key(|node| node.hints.is_empty()) else {
            continue;
        };
        let is_cause =
            |fault: &Finding| fault.code == Code::VolumeUnreachable && fault.hints == example.hints;
        if chain.faults.iter().any(is_cause) {
            continue;
        }
        let general = example.hints.is_empty().then(|| {
            let logs = suggest!("logs", example.name, "--chain", chain.name, "--tail", "20");
            let events = suggest!("events", "--chain", chain.name);
            text!("see `{logs}` and `{events}`")
        });
        findings.push(Finding {
            remedy: example.remedy.clone(),
            ..Code::NodeNotReady
                .error(line)
                .hint(&example.hints)
                .hint(general)
        });
    }
    findings
}

/// Returns the fixes that the status suggests.
fn remedies(status: &ChainStatus) -> impl Iterator<Item = &Remedy> {
    let of_nodes = status.nodes.iter().map(|node| (&node.hints, &node.remedy));
    let advice = of_nodes.chain(
        status
            .faults
            .iter()
            .map(|fault| (&fault.hints, &fault.remedy)),
    );
    advice.filter_map(|(hints, remedy)| hints.first().and(Some(remedy)))
}

/// Returns whether `doctor --fix` may run `apply` automatically. The status must suggest `apply` as a fix. It must also show no
/// problem that needs the user's decision, such as lost keys or lost data.
fn is_safe_to_apply(status: &ChainStatus) -> bool {
    let mut others = remedies(status)
        .filter(|remedy| **remedy != Remedy::CleanUp)
        .peekable();
    others.peek().is_some() && others.all(|remedy| *remedy == Remedy::APPLY)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(remedies: &[Remedy]) -> ChainStatus {
        let finding = Code::ObjectMissing
            .error("missing".to_owned())
            .hint("kubectl chain apply c -n n");
        let faults = remedies.iter().cloned().map(|remedy| Finding {
            remedy,
            ..finding.clone()
        });
        ChainStatus {
            name: "c".to_owned(),
            faults: faults.collect(),
            ..ChainStatus::default()
        }
    }

    #[test]
    fn the_remedy_decides_what_is_fixed_and_not_the_hint() {
        assert!(is_safe_to_apply(&status(&[Remedy::APPLY, Remedy::CleanUp])));
        for remedies in [
            &[][..],
            &[Remedy::Apply {
                force_conflicts: true,
            }],
            &[Remedy::APPLY, Remedy::Manual],
            &[Remedy::Rollback { revision: Some(1) }],
        ] {
            assert!(!is_safe_to_apply(&status(remedies)), "{remedies:?}");
        }
    }

    #[test]
    fn nodes_with_one_reason_share_a_finding_and_its_hint() {
        let node = |name: &str| NodeStatus {
            name: name.to_owned(),
            workload: format!("c-{name}"),
            why: Some(format!("pod c-{name}-0: ImagePullBackOff")),
            ..NodeStatus::default()
        };
        let other = NodeStatus {
            why: Some("no volume".to_owned()),
            hints: vec!["repair d".into()],
            ..node("d")
        };
        let chain = ChainStatus {
            nodes: vec![node("a"), node("b"), other],
            ..status(&[])
        };
        let hint =
            "see `kubectl chain logs a --chain c --tail 20` and `kubectl chain events --chain c`";
        assert_eq!(
            of_status(&chain, &BTreeSet::new()),
            [
                Code::NodeNotReady
                    .error("a, b: ImagePullBackOff".to_owned())
                    .hint(hint),
                Code::NodeNotReady
                    .error("d: no volume".to_owned())
                    .hint("repair d")
            ]
        );
    }
}
