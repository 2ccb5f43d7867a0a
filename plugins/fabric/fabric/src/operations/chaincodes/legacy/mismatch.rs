//! Compares the instantiated version of a chaincode with the spec.

use chain_plugin_sdk::{Diagnostic, warning};
use fabric_identity::identity::Identity;
use fabric_proto::peer::ChaincodeData;
use fabric_service::extra;
use fabric_transaction::proposal::legacy::chaincode_data;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::hint;

/// Returns a warning if the instantiated version differs from the version in the spec.
/// In Fabric 1.4, `apply` cannot upgrade a chaincode, because it does not have the code.
pub async fn version_mismatch(
    context: &OperationContext,
    channel: &Channel,
    wanted: &extra::Chaincode,
    (peer, admin): (&Node, &Identity),
) -> Option<Diagnostic> {
    let found: ChaincodeData = context
        .find(peer, &chaincode_data(&channel.name, &wanted.name), admin)
        .await
        .ok()??;
    let name = context.qualified_name(channel, &wanted.name);
    let message = format!(
        "chaincode {name} has version {} in the spec, but {} on the ledger",
        wanted.version, found.version
    );
    (found.version != wanted.version).then(|| {
        warning("chaincode", "", message).hint(hint::command(
            &context.network,
            &format!("run chaincode-deploy {name}"),
        ))
    })
}
