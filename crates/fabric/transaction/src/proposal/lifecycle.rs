//! Calls to `_lifecycle`, the system chaincode for the lifecycle of Fabric 2.0 and later.
//!
//! Each call consists of a function name and one encoded message. Calls that install or query packages apply to one peer, and name no
//! channel. All other calls apply to a channel.
//!
//! Approvals and commits are ordinary transactions, which are endorsed, ordered and committed. An approval needs an endorsement from
//! one peer of the approving organization. A commit needs endorsements from as many organizations as the channel's policy requires.

use fabric_proto::Message;
use fabric_proto::peer::{
    ApproveChaincodeDefinitionForMyOrgArgs, ChaincodeType, CheckCommitReadinessArgs,
    CommitChaincodeDefinitionArgs, InstallChaincodeArgs, QueryApprovedChaincodeDefinitionArgs,
    QueryChaincodeDefinitionArgs, QueryInstalledChaincodesArgs,
};

use super::Call;

/// The name of the system chaincode.
pub const NAME: &str = "_lifecycle";

fn call(channel: &str, function: &str, argument: &impl Message) -> Call {
    let args = vec![function.as_bytes().to_vec(), argument.encode_to_vec()];
    Call {
        kind: ChaincodeType::Undefined,
        ..Call::new(channel, NAME, args)
    }
}

/// Builds a call that installs a package on a peer. The result has the ID and label of an
/// [`InstalledChaincode`](fabric_proto::peer::InstalledChaincode).
pub fn install(package: &[u8]) -> Call {
    let argument = InstallChaincodeArgs {
        chaincode_install_package: package.to_vec(),
    };
    call("", "InstallChaincode", &argument)
}

/// Builds a query for the packages installed on a peer. The result is a
/// [`QueryInstalledChaincodesResult`](fabric_proto::peer::QueryInstalledChaincodesResult).
pub fn installed() -> Call {
    call(
        "",
        "QueryInstalledChaincodes",
        &QueryInstalledChaincodesArgs {},
    )
}

/// Builds a transaction that approves a definition for the endorsing peer's organization. The result is empty.
pub fn approve(channel: &str, definition: &ApproveChaincodeDefinitionForMyOrgArgs) -> Call {
    call(channel, "ApproveChaincodeDefinitionForMyOrg", definition)
}

/// Builds a query for the organizations that have approved an uncommitted definition. The result is a
/// [`CheckCommitReadinessResult`](fabric_proto::peer::CheckCommitReadinessResult).
pub fn readiness(channel: &str, definition: &CheckCommitReadinessArgs) -> Call {
    call(channel, "CheckCommitReadiness", definition)
}

/// Builds a transaction that commits a definition. The result is empty.
pub fn commit(channel: &str, definition: &CommitChaincodeDefinitionArgs) -> Call {
    call(channel, "CommitChaincodeDefinition", definition)
}

/// Builds a query for the committed definition of a chaincode. The result is a
/// [`QueryChaincodeDefinitionResult`](fabric_proto::peer::QueryChaincodeDefinitionResult), or status 404 if there is no definition.
pub fn committed(channel: &str, name: &str) -> Call {
    let argument = QueryChaincodeDefinitionArgs {
        name: name.to_owned(),
    };
    call(channel, "QueryChaincodeDefinition", &argument)
}

/// Builds a query for the definition that the peer's organization has approved. Sequence 0 selects the latest approval. The result is a
/// [`QueryApprovedChaincodeDefinitionResult`](fabric_proto::peer::QueryApprovedChaincodeDefinitionResult).
///
/// Without an approval, the peer returns a 500 error that [`failure`](crate::failure) classifies as `Absent`. Requires Fabric 2.2 or
/// later.
pub fn approved(channel: &str, name: &str, sequence: i64) -> Call {
    let argument = QueryApprovedChaincodeDefinitionArgs {
        name: name.to_owned(),
        sequence,
    };
    call(channel, "QueryApprovedChaincodeDefinition", &argument)
}

/// Builds a query for all committed definitions. The result is a
/// [`QueryChaincodeDefinitionsResult`](fabric_proto::peer::QueryChaincodeDefinitionsResult), in random order.
pub fn definitions(channel: &str) -> Call {
    call(channel, "QueryChaincodeDefinitions", &())
}
