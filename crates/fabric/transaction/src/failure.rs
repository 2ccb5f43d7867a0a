//! Classifies the errors of peers and orderers by their messages.
//!
//! Fabric's status codes are too coarse. For example, it returns 500 for an already installed chaincode, a failed build and an
//! unauthorized signer. The messages here come from Fabric 1.4.12, 2.5.16 and 3.1. They are matched as substrings, because nodes wrap
//! errors in other errors.

/// How a caller should handle a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Verdict {
    /// No action is needed, because the network is already in the requested state.
    Done,
    /// Retry later, perhaps at another node, for a limited time.
    TryAgain,
    /// The queried object does not exist, or does not exist yet.
    Absent,
    /// Report the error, because retrying will not help.
    GiveUp,
}

/// A recognized error from a peer or an orderer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KnownError {
    /// How to handle the error.
    pub verdict: Verdict,
    /// The cause and the fix, worded for users.
    pub explanation: &'static str,
}

/// Looks up an error by its message. Returns `None` if it is unknown, in which case the caller should use the status code.
pub fn known_error(text: &str) -> Option<KnownError> {
    KNOWN_ERRORS
        .iter()
        .find(|(parts, _, _)| parts.iter().all(|part| text.contains(part)))
        .map(|(_, verdict, explanation)| KnownError {
            verdict: *verdict,
            explanation,
        })
}

/// Returns whether an error means that a peer has the hash of some private data, but not the data.
pub fn lacks_private_data(text: &str) -> bool {
    text.contains("private data matching public hash version is not available")
}

/// Returns how to handle a Fabric `common.Status` and its message. The Broadcast and Deliver services return these statuses.
pub fn verdict(status: i32, text: &str) -> Verdict {
    let by_status = match status {
        200 => Verdict::Done,
        // Retry on 404 too, because an orderer returns 404 for a channel that it has not started yet.
        404 | 503 => Verdict::TryAgain,
        _ => Verdict::GiveUp,
    };
    if status == 200 {
        return by_status;
    }
    known_error(text).map_or(by_status, |known| known.verdict)
}

/// The known error messages of Fabric nodes. Each entry has a list of substrings, how to handle the error, and an explanation. An entry
/// matches if the message contains all its substrings. The first match wins, so specific entries come before general entries.
const KNOWN_ERRORS: &[(&[&str], Verdict, &str)] = &[
    // Errors which mean that the network is already in the requested state.
    (
        &["chaincode already successfully installed"],
        Verdict::Done,
        "the package is already installed on this peer",
    ),
    (
        &["error installing chaincode code", " exists)"],
        Verdict::Done,
        "a chaincode with this name and version is already installed on this peer, possibly with different code",
    ),
    (
        &[
            "attempted to redefine uncommitted sequence",
            "with unchanged content",
        ],
        Verdict::Done,
        "the organization has already approved this definition",
    ),
    (
        &[
            "attempted to redefine the current committed sequence",
            "with different parameters",
        ],
        Verdict::GiveUp,
        "this sequence is already committed with a different definition; use the next sequence",
    ),
    (
        &["attempted to redefine the current committed sequence"],
        Verdict::Done,
        "this definition is already committed, and the organization has approved it with this package",
    ),
    (
        &["already exists with state [ACTIVE]"],
        Verdict::Done,
        "the peer has already joined the channel",
    ),
    (
        &["LedgerID already exists"],
        Verdict::Done,
        "the peer has already joined the channel",
    ),
    (
        &["version already exists for chaincode with name"],
        Verdict::Done,
        "this version of the chaincode is already instantiated",
    ),
    (
        &["chaincode with name '", "already exists"],
        Verdict::Done,
        "a chaincode with this name is already instantiated; upgrade it to a new version",
    ),
    (
        &["duplicate transaction found"],
        Verdict::Done,
        "the transaction is already in a block",
    ),
    // Errors which mean that the queried object does not exist.
    (
        &["namespace ", " is not defined"],
        Verdict::Absent,
        "no definition of this chaincode is committed on the channel",
    ),
    (
        &["could not fetch approved chaincode definition"],
        Verdict::Absent,
        "the organization has not approved a definition of this chaincode",
    ),
    (
        &["chaincode install package '", "' not found"],
        Verdict::Absent,
        "the package is not installed on this peer",
    ),
    (
        &["could not find chaincode with package id"],
        Verdict::Absent,
        "the package is not installed on this peer",
    ),
    (
        &["could not find chaincode with name"],
        Verdict::Absent,
        "no chaincode with this name is instantiated on the channel",
    ),
    (
        &["no such transaction ID"],
        Verdict::Absent,
        "the transaction is not in any block on this peer yet",
    ),
    (
        &["Entry not found in index"],
        Verdict::Absent,
        "the transaction is not in any block on this peer yet",
    ),
    // Errors that depend on the current state of a node or chaincode. Most are temporary.
    (
        &["no Raft leader"],
        Verdict::TryAgain,
        "the channel's orderers currently have no leader; an election takes up to 10s",
    ),
    (
        &["configuration will result in quorum loss"],
        Verdict::TryAgain,
        "too few consenters are active for this change; a new leader needs a few seconds to count them",
    ),
    (
        &["waiting on forwarding to"],
        Verdict::TryAgain,
        "the orderer cannot currently reach the channel's leader",
    ),
    (
        &["cannot enqueue"],
        Verdict::TryAgain,
        "the orderer cannot reach Kafka: the brokers are starting or down",
    ),
    (
        &["chain is not started"],
        Verdict::TryAgain,
        "the orderer is still starting the channel",
    ),
    (
        &["chain is stopped"],
        Verdict::TryAgain,
        "the orderer is stopping, or was removed from the channel",
    ),
    (
        &["is not serviced by me"],
        Verdict::TryAgain,
        "this orderer is only a follower of the channel; use another orderer, and check that this orderer's TLS key \
         matches its consenter entry",
    ),
    (
        &["maintenance mode"],
        Verdict::GiveUp,
        "the orderers are in maintenance mode; finish the consensus migration first",
    ),
    (
        &["too many requests for", "exceeding concurrency limit"],
        Verdict::TryAgain,
        "the peer is handling too many requests",
    ),
    (
        &["could not get channelconfig for channel"],
        Verdict::TryAgain,
        "the peer is still starting the channel",
    ),
    (
        &["could not get application config for channel"],
        Verdict::GiveUp,
        "the channel has no Application group, so peers cannot use it",
    ),
    (
        &["chaincode definition not agreed to by this org"],
        Verdict::TryAgain,
        "the peer's organization has not approved this exact definition, or the peer has not yet received the block with the approval",
    ),
    (
        &["requested sequence is 0"],
        Verdict::GiveUp,
        "sequence numbers start at 1",
    ),
    (
        &["but new definition must be sequence"],
        Verdict::Done,
        "a different sequence is now committed; query the committed definition",
    ),
    (
        &["is larger than requested sequence"],
        Verdict::Done,
        "a later sequence is now committed; query the committed definition",
    ),
    (
        &["is larger than the next available sequence number"],
        Verdict::GiveUp,
        "sequence numbers must be consecutive; use the committed sequence plus 1",
    ),
    (
        &[
            "make sure the chaincode",
            "has been successfully instantiated",
        ],
        Verdict::TryAgain,
        "no chaincode with this name is instantiated on the channel, or the peer has not received that block yet",
    ),
    (
        &[
            "make sure the chaincode",
            "has been successfully defined on channel",
        ],
        Verdict::TryAgain,
        "no definition of this chaincode is committed on the channel, or the peer has not received that block yet",
    ),
    (
        &[
            "chaincode definition for '",
            "exists, but chaincode is not installed",
        ],
        Verdict::GiveUp,
        "the peer does not have the package that its organization approved; install the package on this peer",
    ),
    (
        &["could not launch chaincode"],
        Verdict::TryAgain,
        "the peer cannot reach the chaincode; check that the chaincode pods are ready and that the package has their address",
    ),
    (
        &["connection to ", " terminated"],
        Verdict::TryAgain,
        "the peer lost its connection to the chaincode; check that the chaincode pods are ready",
    ),
    (
        &["has not been initialized for this version, must call as init first"],
        Verdict::GiveUp,
        "the chaincode definition requires initialization; call its init function first",
    ),
    // Permissions and clock skew.
    (
        &["creator org unknown"],
        Verdict::GiveUp,
        "the signer's organization is not a member of the channel (or, for calls without a channel, is not the peer's organization)",
    ),
    (
        &["Failed to authorize invocation due to failed ACL check"],
        Verdict::GiveUp,
        "the signer lacks permission: only an admin of the peer's organization can install and approve chaincode",
    ),
    (
        &["access denied"],
        Verdict::GiveUp,
        "the signer lacks permission, or its certificate is not valid for its organization (expired, wrong CA or no role)",
    ),
    (
        &["implicit policy evaluation failed"],
        Verdict::GiveUp,
        "too few signatures from the organizations in the policy, or the signers have the wrong role",
    ),
    (
        &["permission denied"],
        Verdict::GiveUp,
        "the signer lacks permission: the channel's Writers policy requires a different role or organization",
    ),
    (
        &["client identity expired"],
        Verdict::GiveUp,
        "the signer's certificate has expired",
    ),
    (
        &["envelope timestamp", "apart from current server time"],
        Verdict::GiveUp,
        "the local clock and the node's clock differ by more than 15 minutes",
    ),
    (
        &["request unauthorized due to incorrect timestamp"],
        Verdict::GiveUp,
        "the local clock and the peer's clock differ by more than 15 minutes",
    ),
    (
        &["TLS cert hash"],
        Verdict::GiveUp,
        "the node requires mutual TLS: the request must include the hash of the client's TLS certificate",
    ),
    // Channel membership and channel config.
    (
        &["channel '", "' not found"],
        Verdict::GiveUp,
        "the peer has not joined the channel",
    ),
    (
        &["Invalid chain ID"],
        Verdict::GiveUp,
        "the peer has not joined the channel",
    ),
    (
        &["Unknown channel ID"],
        Verdict::GiveUp,
        "the peer has not joined the channel",
    ),
    (
        &["channel does not exist"],
        Verdict::TryAgain,
        "the orderer does not serve the channel yet",
    ),
    (
        &["cannot use new lifecycle for channel"],
        Verdict::GiveUp,
        "the channel's application capability is below V2_0; use the 1.x lifecycle, or raise the capability",
    ),
    (
        &[
            "must be defined for channel",
            "before chaincode operations can be attempted",
        ],
        Verdict::GiveUp,
        "the channel's Application group has no Endorsement policy",
    ),
    (
        &["exceeds maximum allowed"],
        Verdict::GiveUp,
        "the transaction is larger than the channel's AbsoluteMaxBytes",
    ),
    (
        &["message larger than max"],
        Verdict::GiveUp,
        "the message exceeds this node's gRPC size limit (100 MB by default)",
    ),
    // Chaincode packages.
    (
        &["read-only file system"],
        Verdict::GiveUp,
        "the peer's chaincode builders need a writable /tmp",
    ),
    (
        &["could not parse as a chaincode install package"],
        Verdict::GiveUp,
        "the peer cannot parse the chaincode package",
    ),
    (
        &["docker build failed"],
        Verdict::GiveUp,
        "no external builder accepted the package, and the peer has no Docker daemon; check the package type",
    ),
    (
        &["could not build chaincode"],
        Verdict::GiveUp,
        "the peer cannot build the package; check that the peer has a builder for the package type",
    ),
    // Network errors.
    (
        &["connection refused"],
        Verdict::TryAgain,
        "nothing is listening at the address yet",
    ),
    (
        &["connection reset"],
        Verdict::TryAgain,
        "the connection was interrupted",
    ),
    (
        &["no such host"],
        Verdict::TryAgain,
        "the host name does not resolve in DNS yet",
    ),
    (
        &["context deadline exceeded"],
        Verdict::TryAgain,
        "the node did not respond in time; a TLS host name mismatch causes the same error",
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    /// The messages were captured from real nodes, or assembled from Fabric's source code.
    #[test]
    fn texts_of_the_field_are_understood_although_they_are_wrapped() {
        for (text, verdict) in [
            (
                "failed to invoke backing implementation of 'InstallChaincode': chaincode already successfully installed (package ID 'kv_1:ad0a')",
                Verdict::Done,
            ),
            (
                "failed to invoke backing implementation of 'ApproveChaincodeDefinitionForMyOrg': attempted to redefine uncommitted sequence (1) for namespace kv with unchanged content",
                Verdict::Done,
            ),
            (
                "attempted to redefine the current committed sequence (1) for namespace kv with different parameters: expected Version '1' does not match passed Version '2'",
                Verdict::GiveUp,
            ),
            (
                "attempted to redefine the current committed sequence (1) for namespace kv",
                Verdict::Done,
            ),
            (
                "cannot create ledger from genesis block: ledger [mychannel] already exists with state [ACTIVE]",
                Verdict::Done,
            ),
            ("namespace kv is not defined", Verdict::Absent),
            (
                "failed to invoke backing implementation of 'QueryInstalledChaincode': could not find chaincode with package id 'x:0'",
                Verdict::Absent,
            ),
            ("rejected by Order: no Raft leader", Verdict::TryAgain),
            ("channel 'mychannel' not found", Verdict::GiveUp),
            (
                "implicit policy evaluation failed - 0 sub-policies were satisfied, but this policy requires 1 of the 'Writers' sub-policies to be satisfied: permission denied",
                Verdict::GiveUp,
            ),
            (
                "make sure the chaincode kv has been successfully defined on channel mychannel and try again: chaincode kv not found",
                Verdict::TryAgain,
            ),
            (
                "make sure the chaincode kv has been successfully instantiated and try again: chaincode kv not found",
                Verdict::TryAgain,
            ),
            (
                "error in simulation: failed to execute transaction 01: could not launch chaincode kv_1:ad: connection to kv_1:ad failed: error creating grpc connection to 127.0.0.1:17999",
                Verdict::TryAgain,
            ),
        ] {
            assert_eq!(
                known_error(text).map(|known| known.verdict),
                Some(verdict),
                "{text}"
            );
        }
        assert_eq!(known_error("account Alice is overdrawn"), None);
    }

    #[test]
    fn without_a_known_text_the_status_decides() {
        assert_eq!(verdict(200, ""), Verdict::Done);
        assert_eq!(verdict(503, ""), Verdict::TryAgain);
        assert_eq!(verdict(404, ""), Verdict::TryAgain);
        assert_eq!(verdict(403, ""), Verdict::GiveUp);
        assert_eq!(verdict(400, "no Raft leader"), Verdict::TryAgain);
        assert_eq!(
            verdict(503, "normal transactions are rejected: maintenance mode"),
            Verdict::GiveUp
        );
    }

    #[test]
    fn no_entry_hides_another() {
        for (at, (parts, _, _)) in KNOWN_ERRORS.iter().enumerate() {
            let text = parts.join(" x ");
            let first = KNOWN_ERRORS
                .iter()
                .position(|(parts, _, _)| parts.iter().all(|part| text.contains(part)));
            assert_eq!(first, Some(at), "{parts:?}");
        }
    }
}
