//! Prevents an organization from switching to a package whose source does not build or start.

use chain_plugin_sdk::{Act, Diagnostics, Http, Tls};
use fabric_service::{Network, extra, kind, port};
use fabric_transaction::grpc;

use crate::client::context::{Chaincode, Node, OperationContext};

/// Timeout of one request, in milliseconds.
const TIMEOUT_MS: u32 = 10_000;
/// A gRPC method that no chaincode server implements. Any response to it, even an error, shows that the server is running.
const UNKNOWN_METHOD: &str = "/protos.Chaincode/Ping";
const HINT: &str = "the previous version stays in service; fix the source if it does not build, then run `kubectl chain apply`";

/// Waits until the new servers that were built from source respond. Fails if any of them does not.
pub async fn check(context: &OperationContext, chaincode: &Chaincode) -> Result<(), Diagnostics> {
    let mut servers = Vec::new();
    for subject in context.network.of_kind(kind::SERVER) {
        let server: extra::Server = extra::of(subject)?;
        if !subject.foreign
            && Network::replica_of(subject).is_none()
            && server.chaincode == chaincode.id
        {
            servers.push((subject, server));
        }
    }
    if chaincode.about.source.is_none() || !servers.iter().any(|(_, server)| server.draining) {
        return Ok(());
    }
    for (subject, server) in servers.iter().filter(|(_, server)| !server.draining) {
        let mut packages = chaincode.packages.iter();
        let package = packages.find(|(org, _)| subject.parent.as_ref() == Some(org));
        let root = package.and_then(|(_, package)| package.root_certificate.clone());
        let host = server.address.split(':').next().unwrap_or_default();
        let node = Node {
            id: subject.id.clone(),
            name: subject.name.clone(),
            host: host.to_owned(),
            known_as: host.to_owned(),
            known_port: 0,
            tls_certificate: String::new(),
            tls_ca: root.map(String::into_bytes).unwrap_or_default(),
        };
        let ping = async || {
            let response = context.act(&node, "", TIMEOUT_MS, request(&node)).await;
            response.map_err(|error| error.with_hint(Some(HINT)))
        };
        context.retry(&node.id, ping).await?;
    }
    Ok(())
}

fn request(server: &Node) -> Act {
    Act::Http(Http {
        port: port::CHAINCODE.to_owned(),
        h2: true,
        tls: (!server.tls_ca.is_empty()).then(|| Tls {
            server_name: server.host.clone(),
            roots: server.tls_ca.clone(),
            identity: None,
        }),
        method: grpc::HTTP_METHOD.to_owned(),
        path: UNKNOWN_METHOD.to_owned(),
        headers: grpc::HEADERS
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .to_vec(),
        body: Vec::new(),
    })
}
