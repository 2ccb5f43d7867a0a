//! `kubectl chain doctor`: reports a chain's current and upcoming problems, each with a fix.

use std::fmt::Write as _;

use chain_commands::doctor;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::diagnostic::plain;
use crate::ui::{Printer, program};
use chain_cluster::Connection;
use chain_commands::doctor::{Diagnosis, Request};
use chain_engine::finding::{Finding, Severity};
use chain_engine::status::Commits;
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
  kubectl chain doctor test-chain --fix

  # Check whether the chain is ready for production
  kubectl chain doctor test-chain --profile production")]
pub struct Doctor {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Clean up after interrupted commands, finish interrupted changes, and
    /// recreate missing objects
    #[arg(long)]
    pub fix: bool,
    /// Check only the Kubernetes objects; do not query the nodes
    #[arg(long)]
    pub no_probe: bool,
    /// Output format
    #[arg(short, long, value_enum)]
    pub output: Option<DoctorOutput>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// Also check the chain against a profile, e.g. production
    #[arg(long, value_name = "NAME")]
    pub profile: Option<String>,
}

/// The values of `-o` for `doctor` and `test`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum DoctorOutput {
    /// A single JSON document
    Json,
    /// A single YAML document
    Yaml,
}

impl Doctor {
    /// Prints the findings. Returns `true` if there are no errors.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let request = Request {
            chain: self.chain,
            probe: !self.no_probe,
            fix: self.fix,
        };
        if self.no_probe {
            context.printer.note("the nodes are not queried, so block production, forks and other parties are not checked");
        }
        print(
            &examine(&request, self.profile.as_deref(), context).await?,
            self.output,
            &context.printer,
        )
    }
}

/// Prints the findings about a chain without querying its nodes. Returns true if there are no errors.
pub(super) async fn print_findings(context: &mut Context, chain: &str) -> anyhow::Result<bool> {
    let request = Request {
        chain: Some(chain.to_owned()),
        ..Request::default()
    };
    print(
        &examine(&request, None, context).await?,
        None,
        &context.printer,
    )
}

fn print(
    (diagnosis, commits): &(Diagnosis, Commits),
    output: Option<DoctorOutput>,
    printer: &Printer,
) -> anyhow::Result<bool> {
    match output {
        Some(DoctorOutput::Json) => {
            let document = document(diagnosis, commits);
            printer.document(&serde_json::to_string_pretty(&document)?)?;
        }
        Some(DoctorOutput::Yaml) => {
            printer.data(yaml::value(&document(diagnosis, commits))?.as_bytes())?;
        }
        None => printer.data(crate::ui::wrap::lines(&text(diagnosis), printer).as_bytes())?,
    }
    let is_wrong = |finding: &Finding| finding.severity == Severity::Error;
    Ok(!diagnosis.findings.iter().any(is_wrong))
}

async fn examine(
    request: &Request,
    profile: Option<&str>,
    context: &mut Context,
) -> anyhow::Result<(Diagnosis, Commits)> {
    let connection = Connection::open(&context.engine.connect).await?;
    Box::pin(doctor::diagnose(
        &mut context.engine,
        &connection,
        request,
        profile,
        &context.progress,
    ))
    .await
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
    let errors = findings
        .iter()
        .filter(|finding| finding.severity == Severity::Error);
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
        let _ = writeln!(
            out,
            "{}: {}",
            word(finding.severity),
            plain(&finding.message)
        );
        for hint in &finding.hints {
            let hint = plain(hint).replace('\n', "\n  ");
            let _ = writeln!(out, "  {}", program::localized(&hint));
        }
    }
    out
}

fn document(diagnosis: &Diagnosis, commits: &Commits) -> Value {
    let findings = diagnosis
        .findings
        .iter()
        .map(|finding| json!({"severity": word(finding.severity), "code": finding.code, "message": finding.message, "remedy": chain_diagnostic::joined_hints(&finding.hints), "action": finding.remedy}));
    json!({
        "kind": "ChainDiagnosis",
        "chain": diagnosis.chain,
        "namespace": diagnosis.namespace,
        "commits": commits,
        "findings": findings.collect::<Vec<_>>(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_engine::finding::{Code, Remedy};

    #[test]
    fn each_finding_is_printed_with_its_remedy() {
        let drift = Code::Drift
            .warning("differs".to_owned())
            .resolved_by(Remedy::APPLY, "c", "n");
        let fork = Code::of_plugin("fork")
            .error("forked".to_owned())
            .hint("do that");
        let diagnosis = Diagnosis {
            chain: "c".to_owned(),
            namespace: "n".to_owned(),
            findings: vec![fork, drift],
        };
        assert_eq!(
            text(&diagnosis),
            "chain/c in n: 1 error, 1 warning\nerror: forked\n  do that\nwarning: differs\n  kubectl chain apply c -n n\n"
        );
        let expected = json!([
            {"severity": "error", "code": "plugin/fork", "message": "forked", "remedy": "do that", "action": {"type": "manual"}},
            {
                "severity": "warning", "code": "drift", "message": "differs", "remedy": "kubectl chain apply c -n n",
                "action": {"type": "apply", "forceConflicts": false},
            },
        ]);
        assert_eq!(
            document(&diagnosis, &Commits::default())["findings"],
            expected
        );
    }
}
