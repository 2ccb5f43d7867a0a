//! Values of Helm charts for Fabric. They are recognized but not converted.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::descriptor::Format;
use fabric_service::fault::refuse_with;

/// The name of the format.
pub const NAME: &str = "fabric-helm-values";

/// Returns the description of this format.
/// It lists the YAML keys that identify the values files of hlf-peer, hlf-ord, hlf-ca, Bevel and PIVT.
pub fn format() -> Format {
    let keys = [
        "/peer/mspID",
        "/ord/mspID",
        "/certs/orgData",
        "/network/genesisProfile",
        "/image/repository=hyperledger/fabric-peer",
        "/image/repository=hyperledger/fabric-orderer",
        "/image/repository=hyperledger/fabric-ca",
    ];
    Format {
        name: NAME.to_owned(),
        keys: keys.map(str::to_owned).to_vec(),
        ..Format::default()
    }
}

/// Returns the error for a Helm values file. The error explains that the file cannot be converted, and what the user can do instead.
pub fn refusal() -> Diagnostics {
    refuse_with(
        NAME,
        "",
        "this file has Helm values for a Fabric chart, which cannot be converted",
        "convert the network's crypto-config.yaml and configtx.yaml instead (see docs/guides/migrate-fabric.md); to write a \
         chain file for a new network, run: kubectl chain create demo --stack fabric --dry-run=client -o spec",
    )
}
