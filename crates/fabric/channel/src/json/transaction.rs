//! Converts endorser transactions to JSON.

use fabric_proto::peer::{
    ChaincodeAction, ChaincodeActionPayload, ChaincodeEvent, ChaincodeId, ChaincodeInvocationSpec,
    ChaincodeProposalPayload, ProposalResponsePayload, Transaction, TransactionAction,
};
use fabric_proto::rwset::{
    HashedRwSet, KvMetadataEntry, KvRead, KvRwSet, NsReadWriteSet, RangeQueryInfo, TxReadWriteSet,
    Version,
};
use serde_json::{Value, json};

use super::{bytes, map, signature_header_json, u64_text};
use crate::block::{BlockError, layer};

fn list<T>(items: &[T], of: impl Fn(&T) -> Value) -> Value {
    items.iter().map(of).collect()
}

/// Converts an encoded `Transaction` to JSON.
pub(super) fn transaction_json(data: &[u8]) -> Result<Value, BlockError> {
    let transaction: Transaction = layer("Transaction", data)?;
    let actions = transaction.actions.iter().map(action_json);
    Ok(json!({"actions": actions.collect::<Result<Value, _>>()?}))
}

pub(super) fn chaincode_json(id: &ChaincodeId) -> Value {
    json!({"name": id.name, "path": id.path, "version": id.version})
}

fn action_json(action: &TransactionAction) -> Result<Value, BlockError> {
    let payload: ChaincodeActionPayload = layer("ChaincodeActionPayload", &action.payload)?;
    let proposal: ChaincodeProposalPayload = layer(
        "ChaincodeProposalPayload",
        &payload.chaincode_proposal_payload,
    )?;
    let spec: ChaincodeInvocationSpec = layer("ChaincodeInvocationSpec", &proposal.input)?;
    let spec = spec.chaincode_spec.unwrap_or_default();
    let input = spec.input.clone().unwrap_or_default();
    let endorsed = payload.action.unwrap_or_default();
    let response: ProposalResponsePayload = layer(
        "ProposalResponsePayload",
        &endorsed.proposal_response_payload,
    )?;
    Ok(json!({
        "header": signature_header_json(&layer("SignatureHeader", &action.header)?)?,
        "payload": {
            "chaincode_proposal_payload": {
                "TransientMap": map(&proposal.transient_map, |_, value| Ok(bytes(value)))?,
                "input": {"chaincode_spec": {
                    "type": format!("{:?}", spec.r#type()).to_uppercase(),
                    "chaincode_id": spec.chaincode_id.as_ref().map(chaincode_json),
                    "input": {
                        "args": list(&input.args, |argument| bytes(argument)),
                        "decorations": map(&input.decorations, |_, value| Ok(bytes(value)))?,
                        "is_init": input.is_init,
                    },
                    "timeout": spec.timeout,
                }},
            },
            "action": {
                "proposal_response_payload": {
                    "proposal_hash": bytes(&response.proposal_hash),
                    "extension": result_json(&layer("ChaincodeAction", &response.extension)?)?,
                },
                "endorsements": list(&endorsed.endorsements, |endorsement| {
                    json!({"endorser": bytes(&endorsement.endorser), "signature": bytes(&endorsement.signature)})
                }),
            },
        },
    }))
}

fn result_json(action: &ChaincodeAction) -> Result<Value, BlockError> {
    let results: TxReadWriteSet = layer("TxReadWriteSet", &action.results)?;
    let event: ChaincodeEvent = layer("ChaincodeEvent", &action.events)?;
    Ok(json!({
        "chaincode_id": action.chaincode_id.as_ref().map(chaincode_json),
        "results": {"data_model": "KV", "ns_rwset": list(&results.ns_rwset, namespace_json)},
        "events": (!action.events.is_empty()).then(|| json!({
            "chaincode_id": event.chaincode_id, "tx_id": event.tx_id, "event_name": event.event_name, "payload": bytes(&event.payload),
        })),
        "response": action.response.as_ref().map(|response| {
            json!({"status": response.status, "message": response.message, "payload": bytes(&response.payload)})
        }),
    }))
}

fn namespace_json(namespace: &NsReadWriteSet) -> Value {
    json!({
        "namespace": namespace.namespace,
        "rwset": namespace.rwset.as_ref().map(public_json),
        "collection_hashed_rwset": list(&namespace.collection_hashed_rwset, |collection| json!({
            "collection_name": collection.collection_name,
            "hashed_rwset": collection.hashed_rwset.as_ref().map(hashed_json),
            "pvt_rwset_hash": bytes(&collection.pvt_rwset_hash),
        })),
    })
}

fn public_json(set: &KvRwSet) -> Value {
    json!({
        "reads": list(&set.reads, read_json),
        "range_queries_info": list(&set.range_queries_info, range_json),
        "writes": list(&set.writes, |write| json!({"key": write.key, "is_delete": write.is_delete, "value": bytes(&write.value)})),
        "metadata_writes": list(&set.metadata_writes, |write| json!({"key": write.key, "entries": list(&write.entries, entry_json)})),
    })
}

fn hashed_json(set: &HashedRwSet) -> Value {
    json!({
        "hashed_reads": list(&set.hashed_reads, |read| {
            json!({"key_hash": bytes(&read.key_hash), "version": read.version.map(version_json)})
        }),
        "hashed_writes": list(&set.hashed_writes, |write| json!({
            "key_hash": bytes(&write.key_hash), "is_delete": write.is_delete, "value_hash": bytes(&write.value_hash), "is_purge": write.is_purge,
        })),
        "metadata_writes": list(&set.metadata_writes, |write| {
            json!({"key_hash": bytes(&write.key_hash), "entries": list(&write.entries, entry_json)})
        }),
    })
}

fn range_json(range: &RangeQueryInfo) -> Value {
    let (name, reads) = if let Some(tree) = &range.reads_merkle_hashes {
        let hashes = list(&tree.max_level_hashes, |hash| bytes(hash));
        let tree = json!({"max_degree": tree.max_degree, "max_level": tree.max_level, "max_level_hashes": hashes});
        ("reads_merkle_hashes", tree)
    } else {
        let reads = range.raw_reads.as_ref().map(|raw| raw.kv_reads.as_slice());
        let reads = list(reads.unwrap_or_default(), read_json);
        ("raw_reads", json!({"kv_reads": reads}))
    };
    json!({"start_key": range.start_key, "end_key": range.end_key, "itr_exhausted": range.itr_exhausted, name: reads})
}

fn read_json(read: &KvRead) -> Value {
    json!({"key": read.key, "version": read.version.map(version_json)})
}

fn version_json(version: Version) -> Value {
    json!({"block_num": u64_text(version.block_num), "tx_num": u64_text(version.tx_num)})
}

fn entry_json(entry: &KvMetadataEntry) -> Value {
    json!({"name": entry.name, "value": bytes(&entry.value)})
}
