//! The hook `health`: whether each channel can commit transactions, and whether the nodes of all parties agree on its blocks.

pub mod consensus;
mod drift;
pub mod endorsement;
mod forks;
mod gateway;
mod gossip;
pub mod lag;
mod notes;
mod party_notes;
mod private_data;
mod routes;
pub mod survey;
pub mod view;

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::health::{Arguments, PERMANENT};
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Report, Request, Severity, Topology, error, warning,
};
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::at as fault_at;
use fabric_service::{Network, kind, role};
use serde_json::json;

use crate::client::context::{OperationContext, fact};
use crate::client::hint;
use crate::config::revoked::{RevokedIdentities, remembered};
use crate::hooks::status::expires_at;
use crate::operations::identities::expired_ca::{self, Stage};
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "health";

/// Starts the check.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let arguments: Arguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", "/running"))?;
    let network = Network::new(topology)?;
    let revoked = revoked_identities(&network, host);
    let is_asked = |id: &str| arguments.is_running(id) && !revoked.contains(id);
    // Stop at an expired certificate. Nodes reject every request with such a certificate, so further checks would only repeat this
    // error.
    let of_cas = |stage| expired_ca::check(&network, host, request.now_ms, stage);
    let of_members = expired_certificates(&network, host, request.now_ms, is_asked)?;
    if let Some(note) = of_cas(Stage::Nodes)
        .or(of_members)
        .or_else(|| of_cas(Stage::Channels))
    {
        let report = summary(vec![note.clone()], vec![note.message]);
        return Ok(AsyncOperation::new(request.now_ms, |_| async {
            Ok(report)
        }));
    }
    let drift = drift::Drift::gather(&network, host);
    let context = OperationContext::gather(network, request, host, true)?;
    Ok(AsyncOperation::new(
        request.now_ms,
        move |runner| async move {
            let context = context.with_runner(runner);
            if context.channels.is_empty() && !drift.has_removed_channels() {
                return Ok(summary(Vec::new(), Vec::new()));
            }
            let is_asked = |id: &str| arguments.is_running(id) && !revoked.contains(id);
            let survey = survey::survey(&context, is_asked).await;
            if !survey.has_answers() {
                let message = "no orderer or peer responds, so the channels were not checked";
                return Ok(summary(vec![warning(NAME, "", message)], Vec::new()));
            }
            let mut notes = drift.check(&context, &survey).await;
            let (findings, outages) = notes::of_survey(&context, &survey).await;
            notes.extend(findings);
            Ok(summary(notes, outages))
        },
    ))
}

fn summary(notes: Diagnostics, outages: Vec<String>) -> Report {
    let is_healthy = notes.iter().all(|note| note.severity != Severity::Error);
    let text = if is_healthy {
        "no errors found"
    } else {
        "the network is not healthy"
    };
    Report {
        notes,
        ..report(text, &json!({"healthy": is_healthy, "outages": outages}))
    }
}

/// Ids of the peers and users that were revoked. A revoked peer receives no blocks, which is intended.
pub fn revoked_identities(network: &Network, host: &dyn Host) -> BTreeSet<String> {
    let mut ids = BTreeSet::new();
    for org in network.of_kind(kind::ORG).filter(|org| !org.foreign) {
        let revoked: RevokedIdentities = remembered(host, &org.id);
        let names = revoked.who();
        let peers = network.children(&org.id, kind::PEER);
        let subjects = peers.chain(network.children(&org.id, kind::USER));
        let subjects = subjects.filter(|subject| names.contains(subject.name.as_str()));
        ids.extend(subjects.map(|subject| subject.id.clone()));
    }
    ids
}

/// The error about administrators and running nodes whose certificates have expired.
pub fn expired_certificates(
    network: &Network,
    host: &dyn Host,
    now_ms: u64,
    is_running: impl Fn(&str) -> bool,
) -> Result<Option<Diagnostic>, Diagnostics> {
    let now = i64::try_from(now_ms / 1000).unwrap_or(i64::MAX);
    let mut expired = Vec::new();
    for org in network.of_kind(kind::ORG).filter(|org| !org.foreign) {
        let orderers = network.children(&org.id, kind::ORDERER);
        let nodes = orderers.chain(network.children(&org.id, kind::PEER));
        let mut subjects: Vec<_> = nodes.filter(|node| is_running(&node.id)).collect();
        // Check the organization's first administrator, because operations sign their requests with that identity.
        if let Some(admin) = crate::config::revoked::administrators(network, host, &org.id)?.first()
        {
            subjects.push(network.subject(admin)?);
        }
        for subject in subjects {
            let identity: Option<NodeIdentity> = fact(host, &subject.id, role::MSP)?;
            let expiry = identity.and_then(|identity| expires_at(&identity));
            if expiry.is_some_and(|expiry| expiry < now) {
                expired.push(subject.name.as_str());
            }
        }
    }
    let message = format!("the certificates of {} have expired", expired.join(", "));
    let hint = hint::command(network, "run cert-renew");
    Ok((!expired.is_empty()).then(|| error(PERMANENT, "", message).hint(hint)))
}
