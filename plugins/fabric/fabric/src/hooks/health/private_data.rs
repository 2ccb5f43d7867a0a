//! Finds private data that a peer is missing, which means that it has only the hash.
//!
//! Fabric has no query or metric for missing private data, and a ledger is too large to scan.
//! So the check reads only the newest blocks, and the blocks at which the peer
//! [skipped private data](fabric_service::lifecycle::run_peer).

use std::collections::BTreeSet;

use chain_plugin_sdk::{Act, Diagnostic, Exec, warning};
use fabric_proto::Message as _;
use fabric_proto::peer::{
    CollectionConfigKind, CollectionPolicyKind, DefinedChaincode, StaticCollectionConfig,
};
use fabric_proto::policies::{MspRole, MspRoleType};
use fabric_proto::rwset::PrivateDeliverResponse;
use fabric_service::kind;
use fabric_service::lifecycle::SKIPPED_PRIVATE_DATA;
use fabric_transaction::deliver::Seek;
use fabric_transaction::{grpc, writes};

use super::NAME;
use super::survey::Member;
use crate::client::blocks::number_of;
use crate::client::context::{Node, OperationContext};

const BLOCKS_PER_REQUEST: u64 = 5;
/// How many blocks the check reads at the end of the ledger. It reads the same number at each point where the peer skipped private data.
const NEWEST_BLOCKS: u64 = 10;
const SKIPPED_BLOCKS: u64 = 200;
/// The check of a peer ends after this many bytes.
const MAX_BYTES: usize = 8 << 20;
const EXEC_TIMEOUT_MS: u32 = 10_000;
const ATTEMPTS: usize = 3;

/// A warning about the private data that a peer should have and lacks.
pub async fn check(
    context: &OperationContext,
    channel: &str,
    peer: &Member<'_>,
    chaincodes: &[DefinedChaincode],
) -> Option<Diagnostic> {
    let collections = collections(chaincodes, &peer.org.msp_id);
    let admin = peer
        .org
        .admin
        .as_ref()
        .filter(|_| peer.is_working() && !collections.is_empty())?;
    let height = peer.height();
    let mut starts = skipped(context, channel, peer.node).await;
    starts.insert(height.saturating_sub(NEWEST_BLOCKS));
    let (mut next, mut bytes, mut missing) = (0, 0, Vec::new());
    let mut failures = 0;
    for start in starts {
        next = start.max(next);
        while next < height.min(start.saturating_add(SKIPPED_BLOCKS)) && bytes < MAX_BYTES {
            let end = height.min(next + BLOCKS_PER_REQUEST);
            let seek = Seek::Range(next, end - 1);
            let body = match context
                .fetch_private_data(channel, seek, (peer.node, admin))
                .await
            {
                Ok(body) => body,
                Err(error) => {
                    failures += 1;
                    if failures < ATTEMPTS {
                        continue;
                    }
                    let message = format!(
                        "the private data of {} in channel {channel} was not checked: {}",
                        error.node, error.message
                    );
                    return Some(warning(NAME, "", message));
                }
            };
            (next, bytes) = (end, bytes + body.len());
            let messages = grpc::all_messages(&body, grpc::MAX_MESSAGE)
                .into_iter()
                .flatten();
            for delivered in messages.filter_map(|message| {
                PrivateDeliverResponse::decode(message)
                    .ok()?
                    .block_and_private_data
            }) {
                let number = delivered.block.as_ref().map_or(0, number_of);
                for (chaincode, name) in writes::missing_private_data(&delivered) {
                    let found = collections
                        .iter()
                        .find(|(owner, collection)| *owner == chaincode && collection.name == name);
                    missing.extend(found.map(|found| (number, found)));
                }
            }
        }
    }
    missing.first()?;
    // Read the height again, because data may have expired during the check.
    let height = context.ledger_height(peer.node, channel).await?;
    missing.retain(|(number, (_, collection))| {
        collection.block_to_live == 0 || number.saturating_add(collection.block_to_live) >= height
    });
    let names: BTreeSet<String> = missing
        .iter()
        .map(|(_, (chaincode, collection))| format!("{chaincode}/{}", collection.name))
        .collect();
    let message = format!(
        "{} is missing private data of {} in channel {channel}: at least {} of the writes in blocks {} to {}",
        peer.node.name,
        Vec::from_iter(names).join(", "),
        missing.len(),
        missing.first()?.0,
        missing.last()?.0
    );
    Some(warning(chain_plugin_sdk::backup::INCOMPLETE_DATA, "", message).hint("the peer fetches the values that other peers have in the background; applications must write the remaining values again"))
}

/// Returns the private data collections that can be checked for an organization, each with the name of its chaincode.
/// The organization's peers must store the collection, and its administrator must be allowed to read it.
fn collections<'a>(
    chaincodes: &'a [DefinedChaincode],
    msp_id: &str,
) -> Vec<(&'a str, &'a StaticCollectionConfig)> {
    let mut found = Vec::new();
    for chaincode in chaincodes {
        let configs = chaincode
            .collections
            .iter()
            .flat_map(|package| &package.config);
        for CollectionConfigKind::StaticCollectionConfig(collection) in
            configs.flat_map(|config| &config.payload)
        {
            let policies = collection
                .member_orgs_policy
                .iter()
                .flat_map(|config| &config.payload);
            let principals = policies
                .flat_map(|CollectionPolicyKind::SignaturePolicy(policy)| &policy.identities);
            let mut roles =
                principals.flat_map(|principal| MspRole::decode(principal.principal.as_slice()));
            if roles.any(|role| {
                role.msp_identifier == msp_id
                    && (!collection.member_only_read
                        || matches!(role.role(), MspRoleType::Member | MspRoleType::Admin))
            }) {
                found.push((chaincode.name.as_str(), collection));
            }
        }
    }
    found
}

/// Returns the block numbers at which a peer started to skip private data. Returns nothing if the user may not run commands in pods.
async fn skipped(context: &OperationContext, channel: &str, peer: &Node) -> BTreeSet<u64> {
    let exec = Exec {
        container: kind::PEER.to_owned(),
        command: vec!["cat".to_owned(), SKIPPED_PRIVATE_DATA.to_owned()],
        stdin: Vec::new(),
        tty: false,
    };
    let mut body = Vec::new();
    for _ in 0..ATTEMPTS {
        match context
            .act(peer, "", EXEC_TIMEOUT_MS, Act::Exec(exec.clone()))
            .await
        {
            // Try again if the output is empty. The file is never empty, so the exec stream must have lost the output.
            Ok(response) if response.code == 0 && response.body.is_empty() => continue,
            Err(error) if error.is_retryable() => continue,
            Ok(response) => body = response.body,
            Err(_) => {}
        }
        break;
    }
    let text = String::from_utf8_lossy(&body);
    text.lines()
        .filter_map(|line| line.strip_prefix(channel)?.strip_prefix(' ')?.parse().ok())
        .collect()
}
