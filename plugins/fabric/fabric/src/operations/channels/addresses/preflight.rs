//! The checks that `address-update` runs before it changes a channel. Orderers keep their existing connections, so an unreachable
//! address may go unnoticed until they restart. By then, there is no quorum left to revert the change.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, error};
use fabric_service::{Network, port};

use crate::client::context::{Node, OperationContext};
use crate::client::dial::{Dialed, dial};
use crate::hosts::check_certificate_host;
use crate::operations::channels::channel::anchors;
use crate::remarks::shared_addresses;

/// An address to test, and the orderer that tests it.
struct Attempt<'a> {
    /// The owner of the address, for messages.
    of: String,
    from: &'a Node,
    host: String,
    port: Option<u16>,
}

/// Fails if any node would be unreachable at its address. Returns the names of the orderers that another orderer reached.
pub async fn check(context: &OperationContext) -> Result<BTreeSet<String>, Diagnostics> {
    let as_error = |note| Diagnostic {
        severity: Severity::Error,
        ..note
    };
    let shared = shared_addresses(&context.network);
    if !shared.is_empty() {
        return Err(shared.into_iter().map(as_error).collect());
    }
    // Check routes before certificates, so that the user does not renew a certificate for a mistyped name.
    let reached = check_routes(context).await?;
    for org in &context.orgs {
        for node in org.orderers.iter().chain(&org.peers) {
            let subject = context.network.subject(&node.id)?;
            let certificate = &node.tls_certificate;
            check_certificate_host(&context.network, subject, &node.known_as, certificate)?;
        }
    }
    Ok(reached)
}

/// If the network fails to start, tests the nodes' addresses and adds the unreachable addresses to the errors.
///
/// In a hook, only adds a hint that names the operation to run.
/// A hook cannot test addresses, because every `apply` would then need permission to execute commands in pods.
pub async fn explain(context: &OperationContext, faults: &mut Diagnostics) {
    match check_routes(context).await {
        Err(causes) => faults.extend(causes),
        Ok(reached) => {
            let has_hosts = attempts(context).is_ok_and(|all| !all.is_empty());
            if let Some(last) = faults
                .last_mut()
                .filter(|_| has_hosts && reached.is_empty())
            {
                let hint = "pods in this cluster must also reach each node at its `host`; to check this, run: kubectl chain run bring-up";
                last.hint.get_or_insert_with(|| hint.to_owned());
            }
        }
    }
}

/// Lists the connection tests. Each orderer's address is tested from the pod of the next orderer.
/// In two cases, the test only resolves the host name.
/// The first is a single orderer, because some load balancers do not route back to the calling pod.
/// The second is an anchor peer, because orderers never connect to peers.
fn attempts(context: &OperationContext) -> Result<Vec<Attempt<'_>>, Diagnostics> {
    let orderers: Vec<&Node> = context.orgs.iter().flat_map(|org| &org.orderers).collect();
    let mut all = Vec::new();
    for (orderer, &from) in orderers.iter().zip(orderers.iter().cycle().skip(1)) {
        let subject = context.network.subject(&orderer.id)?;
        if let Some((host, number)) = Network::outside(subject, port::ORDERER) {
            all.push(Attempt {
                of: orderer.name.clone(),
                from,
                host,
                port: (from.id != orderer.id).then_some(number),
            });
        }
    }
    if let Some(&from) = orderers.first() {
        for org in &context.orgs {
            let is_service = |host: &str| org.peers.iter().any(|peer| peer.host == host);
            let mut outside = anchors(context, org)?;
            outside.retain(|anchor| !is_service(&anchor.host));
            all.extend(outside.into_iter().map(|anchor| Attempt {
                of: format!("an anchor peer of {}", org.name()),
                from,
                host: anchor.host,
                port: None,
            }));
        }
    }
    Ok(all)
}

/// Fails if an address is unreachable from the orderers' pods. Returns the names of the orderers that another orderer reached.
async fn check_routes(context: &OperationContext) -> Result<BTreeSet<String>, Diagnostics> {
    let all = attempts(context)?;
    let dialed = all
        .iter()
        .map(|attempt| dial(context, &attempt.from.id, &attempt.host, attempt.port));
    let dialed = join_all(dialed.collect::<Vec<_>>()).await;
    let (mut reached, mut faults) = (BTreeSet::new(), Diagnostics::new());
    for (attempt, dialed) in all.into_iter().zip(dialed) {
        let Attempt {
            of,
            from,
            host,
            port,
        } = attempt;
        let why = match (dialed, port) {
            (Dialed::Unresolved, _) => format!("{host}, which does not resolve in"),
            (Dialed::Unanswered, Some(port)) => {
                format!("{host}:{port}, which does not accept connections from")
            }
            (Dialed::Reached, Some(_)) => {
                reached.insert(of);
                continue;
            }
            _ => continue,
        };
        let message = format!("{of} has the address {why} the pod of {}", from.name);
        let hint = "pods in this cluster also use this address; fix its DNS or routing, or change `host` in chain.yaml and run \
         `kubectl chain apply -f chain.yaml`, `kubectl chain run cert-renew` and `kubectl chain run address-update`";
        faults.push(error("host", "/orgs", message).hint(hint));
    }
    if faults.is_empty() {
        Ok(reached)
    } else {
        Err(faults)
    }
}
