//! Inspects the write sets of endorsed transactions.

use fabric_proto::Message as _;
use fabric_proto::common::Envelope;
use fabric_proto::peer::{ChaincodeAction, ProposalResponse, ProposalResponsePayload};
use fabric_proto::rwset::{BlockAndPrivateData, NsReadWriteSet, TxReadWriteSet};

use crate::ledger::validation_codes;
use crate::open;

pub(crate) fn action(response: &ProposalResponse) -> Option<ChaincodeAction> {
    let payload = ProposalResponsePayload::decode(response.payload.as_slice()).ok()?;
    ChaincodeAction::decode(payload.extension.as_slice()).ok()
}

pub(crate) fn namespaces(action: &ChaincodeAction) -> Option<Vec<NsReadWriteSet>> {
    Some(
        TxReadWriteSet::decode(action.results.as_slice())
            .ok()?
            .ns_rwset,
    )
}

fn written_collections(namespace: &NsReadWriteSet) -> impl Iterator<Item = &String> {
    let collections = namespace.collection_hashed_rwset.iter();
    collections
        .filter(|collection| !collection.pvt_rwset_hash.is_empty())
        .map(|collection| &collection.collection_name)
}

/// Returns whether a response is endorsed, writes nothing and emits no event.
pub fn is_read_only(response: &ProposalResponse) -> bool {
    let only_reads = |namespace: &NsReadWriteSet| {
        let mut public = namespace.rwset.iter();
        public.all(|set| set.writes.is_empty() && set.metadata_writes.is_empty())
            && written_collections(namespace).next().is_none()
    };
    let action = action(response)
        .filter(|action| response.endorsement.is_some() && action.events.is_empty());
    action
        .as_ref()
        .and_then(namespaces)
        .is_some_and(|namespaces| namespaces.iter().all(only_reads))
}

/// Finds the private data that a peer did not include with a delivered block. Returns the chaincode name and the collection name for each
/// write whose data is missing. Ignores invalid transactions.
pub fn missing_private_data(delivered: &BlockAndPrivateData) -> Vec<(String, String)> {
    let block = delivered.block.iter();
    let codes = block.clone().flat_map(validation_codes);
    let envelopes = block
        .flat_map(|block| &block.data)
        .flat_map(|data| &data.data);
    let decode = |bytes: &[u8]| {
        let (_, responses) = open::transaction(&Envelope::decode(bytes).ok()?).ok()?;
        namespaces(&action(responses.first()?)?)
    };
    let mut missing = Vec::new();
    for ((index, envelope), _) in (0..)
        .zip(envelopes)
        .zip(codes)
        .filter(|(_, code)| **code == 0)
    {
        for public in decode(envelope).unwrap_or_default() {
            let private = delivered
                .private_data_map
                .get(&index)
                .into_iter()
                .flat_map(|set| &set.ns_pvt_rwset);
            let private = private
                .filter(|set| set.namespace == public.namespace)
                .flat_map(|set| &set.collection_pvt_rwset);
            let absent = written_collections(&public)
                .filter(|name| private.clone().all(|set| set.collection_name != **name));
            missing.extend(absent.map(|name| (public.namespace.clone(), name.clone())));
        }
    }
    missing
}
