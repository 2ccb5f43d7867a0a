//! Checks the gRPC listener of an orderer or a peer, without a key.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Diagnostics, Failure, Host, Http, Step, Subject, Tls};
use fabric_service::facts::OrgIdentity;
use fabric_service::{Network, kind, port, role};
use fabric_transaction::grpc;

use crate::client::context::fact;

/// Timeout of the check, in milliseconds.
const TIMEOUT_MS: u32 = 5_000;
/// A method that every gRPC server answers, even if only with an "unimplemented" error.
const HEALTH_CHECK: &str = "/grpc.health.v1.Health/Check";

/// The gRPC listener of a node.
#[derive(Debug, Default)]
pub struct Listener {
    node: String,
    port: &'static str,
    server_name: String,
    roots: Vec<u8>,
}

impl Listener {
    /// The listener of an orderer or a peer.
    pub fn of(network: &Network, node: &Subject, host: &dyn Host) -> Result<Self, Diagnostics> {
        let port = if node.kind == kind::ORDERER {
            port::ORDERER
        } else {
            port::PEER
        };
        let org: Option<OrgIdentity> = fact(host, &network.parent(node)?.id, role::MSP)?;
        Ok(Self {
            node: node.id.clone(),
            port,
            server_name: network.address(node, port).unwrap_or_default().0,
            roots: org.unwrap_or_default().tls_roots().into_bytes(),
        })
    }

    /// Sends one gRPC request to test whether the node's listener responds.
    pub async fn check(&self, runner: &StepRunner) -> Result<(), Failure> {
        let http = Http {
            port: self.port.to_owned(),
            h2: true,
            tls: Some(Tls {
                server_name: self.server_name.clone(),
                roots: self.roots.clone(),
                identity: None,
            }),
            method: grpc::HTTP_METHOD.to_owned(),
            path: HEALTH_CHECK.to_owned(),
            headers: grpc::HEADERS
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .to_vec(),
            body: grpc::frame(&[]),
        };
        let step = Step {
            on: self.node.clone(),
            says: String::new(),
            sensitive: false,
            timeout_ms: TIMEOUT_MS,
            act: Act::Http(http),
        };
        runner.act(step).await.answer.map(drop)
    }

    /// Whether the node serves an expired certificate. It does so until it restarts, even after a renewal.
    pub async fn serves_expired_certificate(&self, runner: &StepRunner) -> bool {
        let failure = self.check(runner).await.err();
        // Look for expiry in the error message.
        // The error kind `tls` is not enough, because it covers all failed handshakes, including one with a node that is still starting.
        failure.is_some_and(|failure| failure.kind == "tls" && failure.message.contains("expired"))
    }
}
