//! The chain's endpoints for client applications, as the dashboard shows them.

use chain_commands::network_graph::observed_chain::ObservedChain;
use chain_plugin_sdk::connect::{Arguments, Endpoint};
use serde::Serialize;

/// An endpoint, without any credential.
#[derive(Debug, Clone, Serialize)]
pub struct ShownEndpoint {
    name: String,
    /// The address for pods.
    url: String,
    /// The address outside the cluster; empty if the endpoint is not published.
    outside: String,
}

/// Reads the endpoints of a chain. The error is one line for the page.
pub async fn read(chain: &ObservedChain) -> Result<Vec<ShownEndpoint>, String> {
    let endpoints = Box::pin(chain.endpoints()).await.map_err(|error| {
        let text = error.to_string();
        format!(
            "cannot list the endpoints: {}",
            text.lines().next().unwrap_or_default()
        )
    })?;
    let show = |endpoint: Endpoint| ShownEndpoint {
        url: Arguments::default().url(&endpoint),
        name: endpoint.name,
        outside: endpoint.outside,
    };
    Ok(endpoints.into_iter().map(show).collect())
}
