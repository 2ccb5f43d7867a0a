//! The initial node list and the command line of the Cakeshop block explorer.
//!
//! Qubernetes filled in IP addresses from the environment at startup. This module uses Service names, which stay valid when an IP
//! address changes.

use serde::Serialize;
use thiserror::Error;

/// The port that Cakeshop listens on. The manifests of qubernetes declare a different port.
pub const PORT: u16 = 8080;

/// A JSON serialization error. It cannot occur with these types.
#[derive(Debug, Error)]
#[error("cannot serialize the explorer's node list as JSON")]
pub struct RenderError(#[source] serde_json::Error);

/// The name and URLs of a node that the explorer connects to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CakeshopNode {
    /// The display name.
    pub name: String,
    /// The URL of the client's JSON-RPC endpoint.
    pub rpc_url: String,
    /// The URL of the privacy manager's third-party API.
    pub transaction_manager_url: String,
}

impl CakeshopNode {
    /// Creates an entry with HTTP URLs for the given host and ports.
    #[must_use]
    pub fn new(name: &str, host: &str, rpc_port: u16, third_party_port: u16) -> Self {
        Self {
            name: name.to_owned(),
            rpc_url: format!("http://{host}:{rpc_port}"),
            transaction_manager_url: format!("http://{host}:{third_party_port}"),
        }
    }
}

/// Renders `cakeshop-nodes.json` with two-space indentation and a trailing newline.
pub fn nodes_file(nodes: &[CakeshopNode]) -> Result<String, RenderError> {
    let text = serde_json::to_string_pretty(nodes).map_err(RenderError)?;
    Ok(text + "\n")
}

/// Returns the arguments for `java`. Cakeshop reads the node list only on its first start.
#[must_use]
pub fn arguments(nodes_file: &str, data_folder: &str) -> Vec<String> {
    vec![
        format!("-Dcakeshop.initialnodes={nodes_file}"),
        format!("-Dcakeshop.config.dir={data_folder}"),
        "-jar".to_owned(),
        "/cakeshop/cakeshop.war".to_owned(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    #[test]
    fn the_list_is_that_of_the_original() {
        let node = CakeshopNode::new("quorum-node1", "quorum-node1", 8545, 9080);
        let file: Value = serde_json::from_str(&nodes_file(&[node]).unwrap()).unwrap();
        assert_eq!(
            file,
            json!([{
                "name": "quorum-node1",
                "rpcUrl": "http://quorum-node1:8545",
                "transactionManagerUrl": "http://quorum-node1:9080",
            }])
        );
    }

    #[test]
    fn arguments_name_the_list_and_the_folder() {
        assert_eq!(
            arguments("/cakeshop/cakeshop-nodes.json", "/cakeshop/data").join(" "),
            "-Dcakeshop.initialnodes=/cakeshop/cakeshop-nodes.json \
             -Dcakeshop.config.dir=/cakeshop/data -jar /cakeshop/cakeshop.war"
        );
    }
}
