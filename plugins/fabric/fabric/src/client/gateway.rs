//! Reaches other parties' orderers and peers through the Gateway service of this party's peers.

use chain_plugin_sdk::async_operation::join_all;
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::Envelope;
use fabric_proto::peer::{EndorseRequest, EndorseResponse, SubmitRequest};
use fabric_transaction::endorsement::{Reply, combine_endorsements};
use fabric_transaction::failure::{Verdict, known_error};
use fabric_transaction::grpc::{self, Method};
use fabric_transaction::open;
use fabric_transaction::proposal::PreparedProposal;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::submit::{
    EndorsedProposal, endorsement_failure, is_signature_valid, lacks_channel,
};

const TIMEOUT_MS: u32 = 60_000;

impl OperationContext {
    /// Whether this party has a peer with a Gateway in the channel. Fabric 1.4 has no Gateway.
    pub fn has_gateway(&self, channel: &Channel) -> bool {
        !self.network.release.system_channel() && self.members(channel).next().is_some()
    }

    /// Whether this party has a node that accepts transactions for the channel.
    pub async fn can_submit(&self, channel: &Channel) -> bool {
        if self.has_gateway(channel) {
            return true;
        }
        if !channel.is_external() {
            return self.orderers(channel).next().is_some();
        }
        let states = self
            .orderers(channel)
            .map(|(_, orderer)| self.orderer_channel(orderer, &channel.name));
        join_all(states)
            .await
            .into_iter()
            .flatten()
            .flatten()
            .any(|state| state.is_active_consenter())
    }

    /// Sends an envelope to the orderers through the first peer that accepts it.
    pub async fn submit_through_peers(
        &self,
        channel: &Channel,
        envelope: &Envelope,
    ) -> Result<(), NodeError> {
        let request = SubmitRequest {
            channel_id: channel.name.clone(),
            prepared_transaction: Some(envelope.clone()),
        };
        let body = grpc::frame(&request.encode_to_vec());
        let mut errors = Vec::new();
        for peer in self.members(channel).flat_map(|(org, _)| &org.peers) {
            match self
                .grpc(peer, Method::GatewaySubmit, "", TIMEOUT_MS, body.clone())
                .await
            {
                Ok(_) => return Ok(()),
                // Detect a transaction that an orderer refused. The Gateway reports this with a status code that normally means "try
                // again".
                Err(error)
                    if error.message.contains("unsuccessful response from orderer")
                        && known_error(&error.message).is_none()
                        && !lacks_channel(&error) =>
                {
                    return Err(NodeError {
                        verdict: Verdict::GiveUp,
                        ..error
                    });
                }
                Err(error) => errors.push(error),
            }
        }
        let error = errors.into_iter().max_by_key(NodeError::is_retryable);
        Err(error.unwrap_or_else(|| {
            NodeError::new(&channel.name, "no peer is available", Verdict::GiveUp)
        }))
    }

    /// Collects the endorsements of the organizations with these MSP IDs. If the list is empty, the Gateway chooses them.
    pub async fn endorse_through_gateway(
        &self,
        channel: &Channel,
        prepared: PreparedProposal,
        (peer, signer): (&Node, &Identity),
        orgs: &[String],
    ) -> Result<EndorsedProposal, NodeError> {
        let height = self.height(channel, peer, signer).await?;
        let request = EndorseRequest {
            proposed_transaction: Some(prepared.signed.clone()),
            endorsing_organizations: orgs.to_vec(),
        };
        let response: EndorseResponse = self.unary(peer, Method::GatewayEndorse, &request).await?;
        let (_, answers) = open::transaction(&response.prepared_transaction.unwrap_or_default())
            .map_err(|error| NodeError::new(&peer.name, error, Verdict::GiveUp))?;
        let replies: Vec<Reply> = answers
            .into_iter()
            .map(|answer| Reply {
                peer: peer.name.clone(),
                answer,
            })
            .collect();
        let endorsed = combine_endorsements(&prepared, &replies, is_signature_valid)
            .map_err(|error| endorsement_failure(channel, &error))?;
        Ok(EndorsedProposal {
            prepared,
            replies,
            endorsed,
            height,
        })
    }
}
