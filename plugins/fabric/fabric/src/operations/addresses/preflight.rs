//! What `address-update` looks at before it changes a channel. Orderers keep the connections that they have, so an address
//! that leads nowhere may show only when they start again, and then no quorum is left that could order the way back.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, error};
use fabric_service::{Network, port};

use crate::client::context::{Node, OperationContext};
use crate::client::dial::{Dialled, dial};
use crate::hosts::check_certificate_host;
use crate::operations::channel::anchors;
use crate::remarks::shared_addresses;

/// An address that channels are to name, and who tries it.
struct Attempt<'a> {
    /// Whose address it is, for messages.
    of: String,
    from: &'a Node,
    host: String,
    port: Option<u16>,
}

/// Refuses addresses at which nobody could reach a node. Gives the names of the orderers that another one has reached.
pub async fn check(context: &OperationContext) -> Result<BTreeSet<String>, Diagnostics> {
    let as_error = |note| Diagnostic {
        severity: Severity::Error,
        ..note
    };
    let shared = shared_addresses(&context.network);
    if !shared.is_empty() {
        return Err(shared.into_iter().map(as_error).collect());
    }
    // Before the certificates: nobody shall renew one for a name with a typing error.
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

/// Adds to the faults of a network that does not come up which addresses lead nowhere. A hook cannot try any, or each `apply`
/// would need the right to run programs in pods: it names the operation that can.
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

/// Each orderer is dialled by the next one. Of one that is alone, and of anchor peers, the name is only looked up: some
/// balancers do not lead back to the pod that dials, and no orderer needs a way to peers.
fn attempts(context: &OperationContext) -> Result<Vec<Attempt<'_>>, Diagnostics> {
    let orderers: Vec<&Node> = context.orgs.iter().flat_map(|it| &it.orderers).collect();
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
            let is_service = |host: &str| org.peers.iter().any(|it| it.host == host);
            let mut outside = anchors(context, org)?;
            outside.retain(|it| !is_service(&it.host));
            all.extend(outside.into_iter().map(|it| Attempt {
                of: format!("an anchor peer of {}", org.name()),
                from,
                host: it.host,
                port: None,
            }));
        }
    }
    Ok(all)
}

/// Refuses addresses that lead nowhere from the pods of orderers. Gives the names of the orderers that another one has reached.
async fn check_routes(context: &OperationContext) -> Result<BTreeSet<String>, Diagnostics> {
    let runner = context.runner()?;
    let all = attempts(context)?;
    let dialled = all
        .iter()
        .map(|it| dial(runner, &it.from.id, &it.host, it.port));
    let dialled = join_all(dialled.collect::<Vec<_>>()).await;
    let (mut reached, mut faults) = (BTreeSet::new(), Diagnostics::new());
    for (attempt, dialled) in all.into_iter().zip(dialled) {
        let Attempt {
            of,
            from,
            host,
            port,
        } = attempt;
        let why = match (dialled, port) {
            (Dialled::Unresolved, _) => format!("{host}, which does not resolve in"),
            (Dialled::Unanswered, Some(port)) => {
                format!("{host}:{port}, which does not accept connections from")
            }
            (Dialled::Reached, Some(_)) => {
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
