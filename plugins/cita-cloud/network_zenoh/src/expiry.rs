//! The hook `health` for expired node certificates, and the operation `cert-renew`.
//!
//! A node verifies the certificate of each node that it dials. Existing connections survive the expiry, so the chain halts only
//! after later restarts. The expiry date of the certificate authority is not checked by the nodes.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::health::PERMANENT;
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{
    Act, Diagnostic, Diagnostics, Host, Operate, Outcome, Report, Request, Step, Subject, Topology,
    Turn, descriptor, error, reference, warning,
};
use cita_cloud_service::chain_info::command;
use cita_cloud_service::{Nodes, health};
use fabric_identity::Certificate;
use serde::Deserialize;
use toml::de::DeTable;

use crate::{SERVICE, tls};

/// The name of the hook `health`.
pub const CHECK: &str = "cert-check";

/// The name of the operation that renews certificates.
pub const RENEW: &str = "cert-renew";

const DAY_SECONDS: i64 = 86_400;

/// How many days before its expiry a certificate starts to cause a warning.
const WARNING_DAYS: i64 = 30;

/// Milliseconds that one renewal may take, including the restart of the node.
const RENEW_TIMEOUT_MS: u32 = 30 * 60 * 1000;

/// Returns the operations for the descriptor. Both operations need to read a secret item, because each certificate is stored together with
/// its private key.
pub fn operations() -> Vec<descriptor::Operation> {
    let check = descriptor::Operation {
        name: CHECK.to_owned(),
        secrets: vec![tls::TLS.to_owned()],
        ..health::operation("check that the nodes' TLS certificates have not expired")
    };
    let renew = descriptor::Operation {
        name: RENEW.to_owned(),
        summary: "issue new TLS keys and certificates, and restart the nodes one at a time"
            .to_owned(),
        secrets: vec![tls::TLS.to_owned()],
        args: schema::of::<Arguments>(),
        ..descriptor::Operation::default()
    };
    vec![check, renew.changing(descriptor::Changes::Spec)]
}

/// The arguments of `cert-renew`.
#[derive(Debug, Deserialize, JsonSchema)]
struct Arguments {
    /// comma-separated node names (default: all nodes)
    #[schemars(inner(length(min = 1)))]
    only: Option<Vec<String>>,
    /// renew only the certificates that expire within this number of days
    #[serde(rename = "withinDays")]
    within_days: Option<u32>,
}

/// A running operation.
#[derive(Debug)]
pub struct Operation(AsyncOperation);

impl Operate for Operation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let nodes = Nodes::new(all);
        let now = i64::try_from(what.now_ms / 1000).unwrap_or(i64::MAX);
        let mut lifetimes: Vec<(Option<i64>, &Subject)> = nodes
            .own()
            .map(|node| (seconds_left(host, node, now), node))
            .collect();
        if what.operation == CHECK {
            let report = health::report("all certificates are valid", check(&nodes, &lifetimes));
            return Ok(Self(AsyncOperation::new(what.now_ms, |_| async {
                Ok(report)
            })));
        }
        let arguments: Arguments = serde_json::from_str(&what.args)
            .map_err(|fault| vec![error("args", "/only", fault.to_string())])?;
        if let Some(only) = &arguments.only {
            let is_node = |name: &&String| nodes.own().any(|node| node.name == **name);
            if let Some(name) = only.iter().find(|name| !is_node(name)) {
                let message = format!("the chain has no node {name}");
                return Err(vec![error("args", "/only", message)]);
            }
            lifetimes.retain(|(_, node)| only.contains(&node.name));
        }
        if let Some(days) = arguments.within_days {
            lifetimes.retain(|(left, _)| {
                left.is_none_or(|seconds| seconds < i64::from(days) * DAY_SECONDS)
            });
        }
        // Renew the expired certificates first. Their nodes may be down, and no other node can be restarted while they are down.
        lifetimes.sort_by_key(|(seconds, _)| *seconds);
        let chosen: Vec<Subject> = lifetimes.iter().map(|(_, node)| (*node).clone()).collect();
        Ok(Self(AsyncOperation::new(
            what.now_ms,
            |runner| async move { renew(&runner, &nodes, &chosen).await },
        )))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

/// Returns the seconds until a node's certificate expires (negative if it has expired), or `None` if it cannot be read.
fn seconds_left(host: &dyn Host, node: &Subject, now: i64) -> Option<i64> {
    let bytes = host.kept(&reference(SERVICE.name(), &node.id, tls::TLS))?;
    let table = DeTable::parse(std::str::from_utf8(&bytes).ok()?).ok()?;
    let pem = table.get_ref().get("cert")?.get_ref().as_str()?;
    Some(Certificate::parse_pem(pem).ok()?.validity().left(now))
}

fn check(nodes: &Nodes, lifetimes: &[(Option<i64>, &Subject)]) -> Vec<Diagnostic> {
    let names = |matches: &dyn Fn(Option<i64>) -> bool| {
        let found = lifetimes.iter().filter(|(seconds, _)| matches(*seconds));
        let names: Vec<&str> = found.map(|(_, node)| node.name.as_str()).collect();
        (!names.is_empty()).then_some(names)
    };
    let mut findings = Vec::new();
    if let Some(names) = names(&|left| left.is_some_and(|seconds| seconds < 0)) {
        let message = format!("the TLS certificates of {} have expired", names.join(", "));
        findings.push(error(PERMANENT, "", message).hint(renew_command(nodes, &names)));
    }
    let soon = 0..WARNING_DAYS * DAY_SECONDS;
    if let Some(names) = names(&|left| left.is_some_and(|seconds| soon.contains(&seconds))) {
        let message = format!(
            "the TLS certificates of {} expire within {WARNING_DAYS} days",
            names.join(", ")
        );
        findings.push(warning("certificate", "", message).hint(renew_command(nodes, &names)));
    }
    if names(&|left| left.is_none()).is_some() {
        let message = "TLS certificates were not checked: that requires permission to read Secrets";
        findings.push(warning("certificate", "", message));
    }
    findings
}

fn renew_command(nodes: &Nodes, names: &[&str]) -> String {
    command(nodes, &format!("run {RENEW} only={}", names.join(",")))
}

async fn renew(
    runner: &StepRunner,
    nodes: &Nodes,
    chosen: &[Subject],
) -> Result<Report, Diagnostics> {
    let names: Vec<&str> = chosen.iter().map(|node| node.name.as_str()).collect();
    for (index, node) in chosen.iter().enumerate() {
        let step = Step {
            on: node.id.clone(),
            says: "renewing the TLS certificate".to_owned(),
            sensitive: false,
            timeout_ms: RENEW_TIMEOUT_MS,
            act: Act::Renew(vec![tls::TLS.to_owned(), tls::NAMES.to_owned()]),
        };
        if let Err(failure) = runner.act(step).await.answer {
            let message = format!("{}: {}", node.name, failure.message);
            let hint = renew_command(nodes, names.get(index..).unwrap_or_default());
            return Err(vec![error("renew", "", message).hint(hint)]);
        }
    }
    Ok(Report {
        text: if names.is_empty() {
            "no certificates to renew".to_owned()
        } else {
            format!("renewed the TLS certificates of {}", names.join(", "))
        },
        table: json!({"renewed": names}).to_string(),
        files: Vec::new(),
        notes: Vec::new(),
    })
}
