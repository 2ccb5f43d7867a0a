//! `kubectl chain doctor`: what is wrong with a chain, or will be, each with its remedy.

mod certificates;
mod clocks;
mod identities;
mod schedules;

use std::collections::BTreeSet;
use std::fmt::Write as _;

use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::Context;
use super::status::probe::{Probe, probe};
use super::status::{self, Selection};
use crate::ui::{Printer, program, sanitize};
use chain_cluster::preflight::{Finding, Severity};
use chain_cluster::reasons::{Reason, group_by_reason};
use chain_cluster::status::{ChainStatus, Fault};
use chain_cluster::{Connection, error::one_line};
use chain_engine::change::{Options, Request};
use chain_engine::stored::{ChainContext, home_connection};
use chain_process::suggestion::{self, suggest};
use chain_render::manifest::yaml;

/// Diagnose problems with a chain
///
/// The command asks the nodes whether the network can commit transactions. It
/// also checks your permissions, the Kubernetes version, quotas, storage
/// classes, Kubernetes nodes, port and name conflicts, keys, certificates,
/// clocks, schedules, and drift from the applied state. Each finding includes a
/// suggested fix.
///
/// The exit code is 1 if the command finds an error. Potential problems are
/// reported as warnings.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Check the only chain in the namespace
  kubectl chain doctor

  # Fix the problems that are safe to fix automatically
  kubectl chain doctor test-chain --fix")]
pub struct Doctor {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Recreate missing objects and finish interrupted changes
    #[arg(long)]
    pub fix: bool,
    /// Check only the Kubernetes objects; do not query the nodes
    #[arg(long)]
    pub no_probe: bool,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<DoctorOutput>,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<std::path::PathBuf>,
}

/// `-o` of `doctor`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DoctorOutput {
    /// A single JSON document
    Json,
    /// A single YAML document
    Yaml,
}

/// What was found out about a chain.
struct Diagnosis {
    chain: String,
    namespace: String,
    findings: Vec<Finding>,
    /// Whether applying the stored file repairs something, and risks nothing.
    is_fixable: bool,
}

impl Doctor {
    /// Prints what is found. True when nothing is wrong.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        context.engine.catalog.add_files(&self.plugins)?;
        let mut diagnosis =
            Box::pin(examine(self.chain.as_deref(), !self.no_probe, context)).await?;
        if self.fix && diagnosis.is_fixable {
            let chain = diagnosis.chain.clone();
            context.printer.note(&format!(
                "reapplying the stored configuration of chain {chain}"
            ));
            let connection = Connection::open(&context.engine.connect).await?;
            let stored = context.read_chain(&connection, Some(&chain)).await?;
            let options = Options {
                command: Some("doctor --fix".to_owned()),
                ..Options::default()
            };
            let request = Request::new(stored.file().await?, options);
            context.engine.change(request, &context.progress).await?;
            diagnosis = Box::pin(examine(self.chain.as_deref(), !self.no_probe, context)).await?;
        } else if self.fix {
            context
                .printer
                .note("found nothing that is safe to fix automatically");
        }
        print(&diagnosis, self.output, &context.printer)
    }
}

/// Prints the findings about a chain without querying its nodes. Returns true if there are no errors.
pub(super) async fn print_findings(context: &mut Context, chain: &str) -> anyhow::Result<bool> {
    let diagnosis = Box::pin(examine(Some(chain), false, context)).await?;
    print(&diagnosis, None, &context.printer)
}

fn print(
    diagnosis: &Diagnosis,
    output: Option<DoctorOutput>,
    printer: &Printer,
) -> anyhow::Result<bool> {
    match output {
        Some(DoctorOutput::Json) => {
            let document = document(diagnosis);
            printer.line(&serde_json::to_string_pretty(&document)?)?;
        }
        Some(DoctorOutput::Yaml) => {
            printer.data(yaml::value(&document(diagnosis))?.as_bytes())?;
        }
        None => printer.data(text(diagnosis).as_bytes())?,
    }
    let is_wrong = |finding: &Finding| finding.severity == Severity::Error;
    Ok(!diagnosis.findings.iter().any(is_wrong))
}

async fn examine(
    name: Option<&str>,
    probes: bool,
    context: &mut Context,
) -> anyhow::Result<Diagnosis> {
    let connection = Connection::open(&context.engine.connect).await?;
    let found = home_connection::find(&connection, name, &context.progress).await?;
    let (home, head) = (found.connection, found.head);
    let selection = Selection::named(Some(&head.chain));
    let reading = selection.read_chains(&context.engine.connect, &home, &context.printer);
    let chains = reading.await?.chains;
    let mut findings = Vec::new();
    let mut is_fixable = false;
    for status in &chains {
        findings.extend(of_status(status));
        findings.extend(schedules::of_status(status));
        is_fixable |= can_be_applied(status);
    }
    findings.extend(identities::check(&home, &head, &chains).await?);
    if status::can_be_probed(&head) {
        match ChainContext::of(&mut context.engine, &home, head.clone(), &context.progress).await {
            Ok(stored) => {
                for status in chains.iter().filter(|_| probes) {
                    findings.extend(of_probe(probe(&stored, status, &context.printer).await?));
                }
                findings.extend(certificates::check(&stored));
                findings.extend(
                    schedules::missing_objects(&home, &stored.resolved.spec.schedules).await,
                );
                findings.extend(clocks::check(&stored, &chains).await);
                let mut differences = of_change(context, &stored).await;
                // Nodes that a failed rollout did not reach differ from the revision, and must not be updated.
                if let Some(hint) = head.rollback_hint(&home.namespace) {
                    for difference in &mut differences {
                        difference.hint = Some(hint.clone());
                    }
                }
                findings.extend(differences);
            }
            Err(error) => findings.push(of_error(&error.into())),
        }
    }
    findings.sort_by_key(|it| std::cmp::Reverse(it.severity));
    for hint in findings
        .iter_mut()
        .filter_map(|finding| finding.hint.as_mut())
    {
        *hint = suggestion::complete(hint).into_owned();
    }
    let mut seen = BTreeSet::new();
    findings.retain(|it| seen.insert(it.message.clone()));
    Ok(Diagnosis {
        chain: head.chain,
        namespace: home.namespace,
        findings,
        is_fixable,
    })
}

/// What computing the chain and comparing it with the cluster finds.
async fn of_change(context: &Context, stored: &ChainContext) -> Vec<Finding> {
    let examined = async {
        let options = Options {
            dry_run: true,
            ..Options::default()
        };
        let request = Request::new(stored.file().await?, options);
        let plan = context
            .engine
            .plan_unchecked(request, &context.progress)
            .await?;
        anyhow::Ok(plan.examine().await)
    };
    examined
        .await
        .unwrap_or_else(|error| vec![of_error(&error)])
}

/// What the nodes report. If no request reaches any node, the nodes' state is unknown, and only their pods can be judged.
fn of_probe(mut probe: Probe) -> Vec<Finding> {
    if probe.is_unreachable {
        let reason = probe.node_faults.first().map_or("", |fault| &fault.message);
        probe.warnings.push(Fault {
            message: format!("cannot check the network because no node is reachable: {reason}"),
            hint: None,
        });
        probe.node_faults.clear();
    }
    let errors = probe.network_faults.into_iter().chain(probe.node_faults);
    let errors = errors.map(|fault| (Severity::Error, fault));
    let warnings = probe
        .warnings
        .into_iter()
        .map(|fault| (Severity::Warning, fault));
    let finding = |(severity, Fault { message, hint })| Finding {
        severity,
        message,
        hint,
        claim: None,
    };
    errors.chain(warnings).map(finding).collect()
}

fn of_error(fault: &anyhow::Error) -> Finding {
    let text = one_line(fault.as_ref());
    let (message, hint) = match text.split_once("\nhint: ") {
        Some((message, hint)) => (message.to_owned(), Some(hint.to_owned())),
        None => (text, super::hint(fault)),
    };
    Finding {
        severity: Severity::Error,
        message,
        hint,
        claim: None,
    }
}

/// What `status` shows: missing objects and keys, interrupted changes, and nodes that are not ready.
fn of_status(chain: &ChainStatus) -> Vec<Finding> {
    let wrong = |message: String, hint: Option<String>| Finding {
        severity: Severity::Error,
        message,
        hint,
        claim: None,
    };
    let faults = chain.faults.iter();
    let mut findings: Vec<Finding> = faults
        .map(|it| wrong(it.message.clone(), it.hint.clone()))
        .collect();
    findings.extend(chain.unreached.iter().map(|it| wrong(it.clone(), None)));
    let waiting: Vec<_> = chain
        .nodes
        .iter()
        .filter(|node| !node.is_ready && !node.is_stopped)
        .collect();
    let reasons: Vec<(&str, Reason)> = waiting
        .iter()
        .map(|node| {
            let own = [
                node.workload.as_str(),
                node.ip.as_deref().unwrap_or_default(),
            ];
            let why = node.why.as_deref().unwrap_or(&node.status);
            (node.name.as_str(), Reason::new(why, &own))
        })
        .collect();
    let hint = waiting.iter().find_map(|node| node.hint.clone());
    let logs = waiting.first().map(|node| {
        format!(
            "see `{}` and `{}`",
            suggest!("logs", node.name, "--chain", chain.name, "--tail", "20"),
            suggest!("events", "--chain", chain.name)
        )
    });
    let lines = group_by_reason(reasons.iter().map(|(name, it)| (*name, it)));
    let hint = hint.or(logs);
    findings.extend(lines.into_iter().map(|line| wrong(line, hint.clone())));
    findings
}

/// Whether `status` names `apply` as what mends something, and neither keys nor data are lost.
fn can_be_applied(chain: &ChainStatus) -> bool {
    let apply = format!("kubectl chain apply {} ", chain.name);
    let of_nodes = chain.nodes.iter().filter_map(|it| it.hint.as_deref());
    let of_faults = chain.faults.iter().filter_map(|it| it.hint.as_deref());
    let hints: Vec<&str> = of_nodes.chain(of_faults).collect();
    let is_safe = |hint: &&str| hint.starts_with(&apply) && !hint.contains("--force-conflicts");
    !hints.is_empty() && hints.iter().all(is_safe)
}

fn word(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning | Severity::Reserved => "warning",
    }
}

fn text(diagnosis: &Diagnosis) -> String {
    let Diagnosis {
        chain,
        namespace,
        findings,
        ..
    } = diagnosis;
    let mut out = format!("chain/{chain} in {namespace}: ");
    let errors = findings.iter().filter(|it| it.severity == Severity::Error);
    let errors = errors.count();
    let _ = match (errors, findings.len() - errors) {
        (0, 0) => writeln!(out, "no problems found"),
        (errors, warnings) => {
            let plural = |count: usize| if count == 1 { "" } else { "s" };
            let (error_suffix, warning_suffix) = (plural(errors), plural(warnings));
            writeln!(
                out,
                "{errors} error{error_suffix}, {warnings} warning{warning_suffix}"
            )
        }
    };
    for finding in findings {
        let message = sanitize::text(&finding.message);
        let _ = writeln!(out, "{}: {message}", word(finding.severity));
        if let Some(hint) = &finding.hint {
            let hint = sanitize::text(hint).replace('\n', "\n  ");
            let _ = writeln!(out, "  {}", program::localized(&hint));
        }
    }
    out
}

fn document(diagnosis: &Diagnosis) -> Value {
    let findings = diagnosis
        .findings
        .iter()
        .map(|it| json!({"severity": word(it.severity), "message": it.message, "remedy": it.hint}));
    json!({
        "kind": "ChainDiagnosis",
        "chain": diagnosis.chain,
        "namespace": diagnosis.namespace,
        "findings": findings.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_cluster::status::NodeStatus;

    fn status(hints: &[&str]) -> ChainStatus {
        let fault = |hint: &&str| Fault {
            message: format!("something, see {hint}"),
            hint: Some((*hint).to_owned()),
        };
        ChainStatus {
            name: "c".to_owned(),
            faults: hints.iter().map(fault).collect(),
            ..ChainStatus::default()
        }
    }

    #[test]
    fn only_what_risks_nothing_is_repaired() {
        let fixable = |hints: &[&str]| can_be_applied(&status(hints));
        assert!(fixable(&["kubectl chain apply c -n n"]));
        for hints in [
            &[][..],
            &["kubectl chain apply c -n n --force-conflicts"],
            &["kubectl chain apply c -n n", "restore the Secret"],
            &["kubectl chain apply cc -n n"],
        ] {
            assert!(!fixable(hints), "{hints:?}");
        }
    }

    #[test]
    fn each_finding_stands_with_its_remedy() {
        let node = |name: &str| NodeStatus {
            name: name.to_owned(),
            workload: format!("c-{name}"),
            why: Some(format!("pod c-{name}-0: ImagePullBackOff")),
            ..NodeStatus::default()
        };
        let mut chain = status(&["do that"]);
        chain.nodes = vec![node("a"), node("b")];
        let diagnosis = Diagnosis {
            chain: "c".to_owned(),
            namespace: "n".to_owned(),
            findings: of_status(&chain),
            is_fixable: false,
        };
        assert_eq!(
            text(&diagnosis),
            "chain/c in n: 2 errors, 0 warnings\n\
             error: something, see do that\n  do that\n\
             error: a, b: ImagePullBackOff\n  see `kubectl chain logs a --chain c --tail 20` and `kubectl chain events --chain c`\n"
        );
        let document = document(&diagnosis);
        assert_eq!(document["findings"][0]["remedy"], "do that");
    }
}
