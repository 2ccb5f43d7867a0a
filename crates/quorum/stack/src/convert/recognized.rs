//! Error messages for files that the converter recognizes but cannot convert, such as Helm values. Each message names the file type and
//! suggests how to proceed.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::yaml::Node;
use quorum_service::fault::refuse_with;

use super::{CODE, Client};

/// The `network.yaml` of Hyperledger Bevel, for any platform.
pub const BEVEL: &str = "bevel";
/// The YAML keys by which a file is recognized as a Hyperledger Bevel `network.yaml` ([`BEVEL`]).
pub const BEVEL_KEYS: [&str; 2] = [
    "/network/type /network/organizations",
    "/network/type /network/env",
];

/// The values of a Helm chart for Besu or GoQuorum, such as those of quorum-kubernetes and Bevel.
pub const HELM_VALUES: &str = "evm-helm-values";
/// The YAML keys by which a file is recognized as Helm values for Besu or GoQuorum ([`HELM_VALUES`]).
pub const HELM_KEYS: [&str; 10] = [
    "quorumFlags",
    "rawGenesisConfig",
    "/node/besu",
    "/node/goquorum",
    "/image/besu",
    "/image/goquorum",
    "/image/repository=hyperledger/besu",
    "/image/repository=quorumengineering/quorum",
    "besu-genesis",
    "besu-node",
];

const GUIDE: &str = "docs/guides/migrate-besu.md#helm-charts-and-bevel";

const TAKE_OVER: &str = "convert its live objects: kubectl get statefulsets,configmaps,secrets,pvc -o yaml | kubectl chain convert -";

fn value<'a>(root: Option<&'a Node>, path: &str) -> Option<&'a Node> {
    path.split('.').try_fold(root?, |node, key| node.get(key))
}

/// Returns a hint that tells the user how to get started with an existing Besu or GoQuorum network.
fn start_with(client: Client, consensus: Option<&str>) -> String {
    let consensus = match (consensus, client) {
        (Some("ibft" | "ibft2"), Client::Besu) => "ibft2",
        (Some("ibft"), Client::GoQuorum) => "istanbul",
        (Some(name @ ("raft" | "clique")), Client::GoQuorum) => name,
        _ => "qbft",
    };
    format!(
        "to keep the network's keys and genesis file, see {GUIDE}; to write a chain file for a new network, run: kubectl \
         chain create demo --stack {} --consensus {consensus} --dry-run=client -o spec",
        client.stack()
    )
}

/// The error for Bevel's `network.yaml`.
pub fn bevel(text: &str) -> Diagnostics {
    let root = Node::parse(text).ok();
    let word = |path| value(root.as_ref(), path).and_then(Node::text);
    let consensus = word("network.config.consensus");
    let unsupported =
        || "to list the supported platforms, run: kubectl chain plugin list".to_owned();
    let (platform, hint) = match word("network.type") {
        Some("besu") => ("Besu", start_with(Client::Besu, consensus)),
        Some("quorum") => ("GoQuorum", start_with(Client::GoQuorum, consensus)),
        Some("fabric") => (
            "Fabric",
            "see docs/guides/migrate-fabric.md; to write a chain file for a new network, run: kubectl chain create demo \
             --stack fabric --dry-run=client -o spec"
                .to_owned(),
        ),
        Some("corda" | "corda-enterprise") => ("Corda", unsupported()),
        Some("indy") => ("Indy", unsupported()),
        Some("substrate") => ("Substrate", unsupported()),
        _ => ("an unknown platform", unsupported()),
    };
    let message = format!(
        "this is a Hyperledger Bevel network.yaml for {platform}, which cannot be converted"
    );
    refuse_with(CODE, "", message, hint)
}

/// The error for Helm values.
pub fn helm_values(text: &str) -> Diagnostics {
    let root = Node::parse(text).ok();
    let has = |path| value(root.as_ref(), path).is_some();
    let word = |path| value(root.as_ref(), path).and_then(Node::text);
    let consensus = word("rawGenesisConfig.genesis.config.algorithm.consensus");
    let is_goquorum = matches!(consensus, Some("raft" | "ibft" | "clique"))
        || word("image.repository") == Some("quorumengineering/quorum")
        || ((has("node.goquorum") || has("image.goquorum")) && !has("node.besu"));
    let client = if is_goquorum {
        Client::GoQuorum
    } else {
        Client::Besu
    };
    let chart = if has("quorumFlags") {
        "a quorum-kubernetes chart"
    } else {
        "a Besu or GoQuorum chart"
    };
    let message = format!("this file has Helm values for {chart}, which cannot be converted");
    let hint = start_with(client, consensus);
    let hint = if has("node.besu") && !is_goquorum {
        format!("to take over a running network, {TAKE_OVER}\nhint: {hint}")
    } else {
        hint
    };
    refuse_with(CODE, "", message, hint)
}
