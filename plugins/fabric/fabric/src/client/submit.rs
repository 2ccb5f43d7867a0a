//! Submits transactions: proposes a call, collects endorsements, sends it to the orderers and waits for the commit.
//!
//! An orderer can lose a transaction that it acknowledged, if it stops before the block is cut. A transaction that does not appear in a
//! block is therefore resent unchanged; only one copy can be valid. A new proposal is made only if the transaction was committed as
//! invalid because another transaction changed the same keys first.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::{join, join_all};
use fabric_identity::certificate::Certificate;
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::Envelope;
use fabric_proto::msp::SerializedIdentity;
use fabric_proto::peer::{BlockchainInfo, ProcessedTransaction};
use fabric_service::kind;
use fabric_transaction::commit::{self, Committed};
use fabric_transaction::endorsement::{self, Endorsed, EndorsementError, Reply};
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::{self, Call, PreparedProposal, Stamp, system};
use fabric_transaction::transaction;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::{NodeError, error_chain};
use crate::client::retry::{NodeRetry, PAUSES_MS};

/// A proposal for which all endorsers returned the same result.
#[derive(Debug, Clone)]
pub struct EndorsedProposal {
    /// The signed proposal.
    pub prepared: PreparedProposal,
    /// The response of each endorser.
    pub replies: Vec<Reply>,
    /// The result that all endorsers signed.
    pub endorsed: Endorsed,
    /// The ledger height of the first endorser before the submission. The transaction cannot be in a block with a lower number.
    pub height: u64,
}

/// Returns whether `signature` is a valid signature of `message` by the serialized identity `endorser`.
pub fn is_signature_valid(endorser: &[u8], message: &[u8], signature: &[u8]) -> bool {
    let Ok(identity) = SerializedIdentity::decode(endorser) else {
        return false;
    };
    let Ok(text) = String::from_utf8(identity.id_bytes) else {
        return false;
    };
    let Ok(certificate) = Certificate::parse_pem(&text) else {
        return false;
    };
    let key = certificate.public_key();
    key.is_ok_and(|key| key.verify(message, signature).is_ok())
}

/// Converts an endorsement error into a [`NodeError`], with a hint if the cause is known.
pub fn endorsement_failure(channel: &Channel, fault: &EndorsementError) -> NodeError {
    let explanation = match fault {
        EndorsementError::Refused {
            source: proposal::AnswerError::Refused(refusal),
            ..
        } => refusal.explanation(),
        _ => None,
    };
    NodeError::new(&channel.name, error_chain(fault), fault.verdict()).with_hint(explanation)
}

/// Whether an orderer refused an envelope because it is not a consenter of the channel yet.
pub fn lacks_channel(error: &NodeError) -> bool {
    [
        "channel creation request not allowed",
        "channel does not exist",
    ]
    .iter()
    .any(|text| error.message.contains(text))
}

impl OperationContext {
    /// Submits a transaction and waits until all `endorsers` have committed its block. Also succeeds if the ledger is already in the
    /// desired state. The caller queries the state again afterwards.
    pub async fn submit_and_wait(
        &self,
        channel: &Channel,
        call: &Call,
        signer: &Identity,
        endorsers: &[&Node],
        says: &str,
    ) -> Result<(), Diagnostics> {
        let mut retry = NodeRetry::new(self);
        loop {
            let stamp = self.stamp();
            let result = match self
                .endorse(channel, call, signer, endorsers, says, &stamp)
                .await
            {
                Ok(agreed) => {
                    self.commit_endorsed(channel, &agreed, signer, endorsers, &mut retry)
                        .await
                }
                Err(error) => Err(error),
            };
            match result {
                Ok(()) => return Ok(()),
                // A concurrent run already made the same change. Some peers may not have the block with that change yet.
                Err(err) if err.verdict == Verdict::Done => {
                    self.runner()?.sleep(&channel.id, "", PAUSES_MS.1).await;
                    return Ok(());
                }
                Err(err) => retry.wait_or_fail(&channel.id, err).await?,
            }
        }
    }

    /// Collects endorsements for a call that is submitted later or by another party. Returns `None` if the ledger is already in the
    /// desired state.
    pub async fn endorse_with_retries(
        &self,
        channel: &Channel,
        call: &Call,
        signer: &Identity,
        endorsers: &[&Node],
        says: &str,
    ) -> Result<Option<EndorsedProposal>, Diagnostics> {
        let mut retry = NodeRetry::new(self);
        loop {
            let stamp = self.stamp();
            let agreed = self.endorse(channel, call, signer, endorsers, says, &stamp);
            match agreed.await {
                Ok(agreed) => return Ok(Some(agreed)),
                Err(err) if err.verdict == Verdict::Done => return Ok(None),
                Err(err) => retry.wait_or_fail(&channel.id, err).await?,
            }
        }
    }

    /// Collects endorsements for a call, without retries. `stamp` determines the transaction ID.
    pub async fn endorse(
        &self,
        channel: &Channel,
        call: &Call,
        signer: &Identity,
        endorsers: &[&Node],
        says: &str,
        stamp: &Stamp,
    ) -> Result<EndorsedProposal, NodeError> {
        let Some(&observer) = endorsers.first() else {
            return Err(NodeError::new(
                &channel.name,
                "no peer is available to endorse the transaction",
                Verdict::GiveUp,
            ));
        };
        let prepared = proposal::prepare(call, signer, stamp);
        let height = self.height(channel, observer, signer);
        let (height, replies) = join(height, self.propose_to_all(&prepared, endorsers, says)).await;
        let (height, replies) = (height?, replies?);
        let endorsed = endorsement::combine_endorsements(&prepared, &replies, is_signature_valid)
            .map_err(|fault| endorsement_failure(channel, &fault))?;
        Ok(EndorsedProposal {
            prepared,
            replies,
            endorsed,
            height,
        })
    }

    /// Queries the height of a peer's ledger.
    pub async fn height(
        &self,
        channel: &Channel,
        peer: &Node,
        signer: &Identity,
    ) -> Result<u64, NodeError> {
        let call = system::chain_info(&channel.name);
        let bytes = self.call_peer(peer, &call, signer, "").await?;
        let info = BlockchainInfo::decode(bytes.as_slice())
            .map_err(|fault| NodeError::new(&peer.name, fault, Verdict::GiveUp))?;
        Ok(info.height)
    }

    /// Sends a proposal to several peers concurrently.
    pub async fn propose_to_all(
        &self,
        prepared: &PreparedProposal,
        endorsers: &[&Node],
        says: &str,
    ) -> Result<Vec<Reply>, NodeError> {
        let proposals = endorsers.iter().enumerate().map(|(index, peer)| {
            let says = if index == 0 { says } else { "" };
            async move {
                let answer = self.propose(peer, prepared, says).await?;
                Ok::<Reply, NodeError>(Reply {
                    peer: peer.name.clone(),
                    answer,
                })
            }
        });
        join_all(proposals.collect::<Vec<_>>())
            .await
            .into_iter()
            .collect()
    }

    /// Submits an endorsed transaction, and waits until all `endorsers` have it. Fails if the transaction is invalid.
    pub async fn commit_endorsed(
        &self,
        channel: &Channel,
        agreed: &EndorsedProposal,
        signer: &Identity,
        endorsers: &[&Node],
        retry: &mut NodeRetry,
    ) -> Result<(), NodeError> {
        let found = self
            .submit_endorsed(channel, agreed, signer, endorsers, retry)
            .await?;
        commit::check(found.code)
            .map_err(|fault| NodeError::new(&channel.name, &fault, fault.verdict()))?;
        self.wait_for_endorsers(channel, found.block, signer, endorsers)
            .await
    }

    /// Sends an endorsed transaction to the orderers, and waits until the first endorser has committed it.
    pub async fn submit_endorsed(
        &self,
        channel: &Channel,
        agreed: &EndorsedProposal,
        signer: &Identity,
        endorsers: &[&Node],
        retry: &mut NodeRetry,
    ) -> Result<Committed, NodeError> {
        let EndorsedProposal {
            prepared, endorsed, ..
        } = agreed;
        let envelope = transaction::assemble(prepared, endorsed, signer)
            .map_err(|fault| NodeError::new(&channel.name, fault, Verdict::GiveUp))?;
        let Some(observer) = endorsers.first() else {
            return Err(NodeError::new(
                &channel.name,
                "no peer is available",
                Verdict::GiveUp,
            ));
        };
        let from = (*observer, signer, agreed.height);
        self.order_until_committed(channel, &envelope, &prepared.tx_id, from, retry)
            .await
    }

    /// Waits until the remaining endorsers also have `block`, because the next call may go to any of them.
    pub async fn wait_for_endorsers(
        &self,
        channel: &Channel,
        block: u64,
        signer: &Identity,
        endorsers: &[&Node],
    ) -> Result<(), NodeError> {
        let others = endorsers.iter().skip(1).map(|peer| async move {
            let mut retry = NodeRetry::new(self);
            loop {
                match self
                    .wait_for_block(peer, &channel.name, block, signer)
                    .await
                {
                    Ok(_) => return Ok::<(), NodeError>(()),
                    Err(err) => retry.wait_or_node_error(&channel.id, err).await?,
                }
            }
        });
        join_all(others).await.into_iter().collect()
    }

    /// Queries a peer for the validation code of a transaction. Returns `None` if the peer has not committed the transaction.
    pub async fn validation_code_of(
        &self,
        channel: &Channel,
        tx_id: &str,
        (observer, signer): (&Node, &Identity),
    ) -> Result<Option<i32>, NodeError> {
        let call = system::transaction(&channel.name, tx_id);
        let found: Option<ProcessedTransaction> = self.find(observer, &call, signer).await?;
        Ok(found.map(|processed| processed.validation_code))
    }

    /// Sends a previously endorsed transaction to the orderers, and returns its validation code and block number. If the transaction is
    /// already in a block, it is not resent and the block number is `None`.
    pub async fn submit_envelope(
        &self,
        channel: &Channel,
        envelope: &Envelope,
        tx_id: &str,
        (observer, signer): (&Node, &Identity),
    ) -> Result<(i32, Option<u64>), Diagnostics> {
        let mut retry = NodeRetry::new(self);
        // Read the height first: if the lookup then finds nothing, the transaction can only be in a later block.
        let height = loop {
            let look = async {
                let height = self.height(channel, observer, signer).await?;
                let code = self
                    .validation_code_of(channel, tx_id, (observer, signer))
                    .await?;
                Ok::<_, NodeError>((height, code))
            };
            match look.await {
                Ok((_, Some(code))) => return Ok((code, None)),
                Ok((height, None)) => break height,
                Err(err) => retry.wait_or_fail(&channel.id, err).await?,
            }
        };
        let from = (observer, signer, height);
        let found = self.order_until_committed(channel, envelope, tx_id, from, &mut retry);
        let found = found.await.map_err(NodeError::into_diagnostics)?;
        Ok((found.code, Some(found.block)))
    }

    /// Resends an envelope to the orderers until a peer has committed it. Always sends the same transaction, even if responses are
    /// lost, because a new transaction could apply the change twice.
    async fn order_until_committed(
        &self,
        channel: &Channel,
        envelope: &Envelope,
        tx_id: &str,
        (observer, signer, height): (&Node, &Identity, u64),
        retry: &mut NodeRetry,
    ) -> Result<Committed, NodeError> {
        let mut number = height;
        let mut sent = false;
        loop {
            let place = (observer, &mut number);
            let ordered = self.order_and_find(channel, envelope, tx_id, place, signer, sent);
            match ordered.await {
                Ok(found) => return Ok(found),
                Err(err) => retry.wait_or_node_error(&channel.id, err).await?,
            }
            sent = true;
        }
    }

    /// Sends a transaction to the orderers, and searches a peer's blocks for it, starting at block `number`.
    /// If `sent` is true, an earlier attempt already sent the transaction. It is then resent only if the peer has not committed it.
    /// A duplicate is harmless: it is committed as invalid and changes nothing.
    async fn order_and_find(
        &self,
        channel: &Channel,
        envelope: &Envelope,
        tx_id: &str,
        (observer, number): (&Node, &mut u64),
        signer: &Identity,
        sent: bool,
    ) -> Result<Committed, NodeError> {
        let place = (observer, signer);
        if !sent
            || self
                .validation_code_of(channel, tx_id, place)
                .await?
                .is_none()
        {
            self.send_to_orderers(channel, envelope).await?;
        }
        loop {
            let block = self.wait_for_block(observer, &channel.name, *number, signer);
            if let Some(found) = commit::find(&block.await?, tx_id) {
                return Ok(found);
            }
            *number += 1;
        }
    }

    /// Sends an envelope to this party's orderers.
    /// If this party has none, its peers forward the envelope to the orderers of other parties.
    pub async fn send_to_orderers(
        &self,
        channel: &Channel,
        envelope: &Envelope,
    ) -> Result<(), NodeError> {
        let has_gateway = self.has_gateway(channel);
        if !has_gateway || (!channel.is_external() && self.orderers(channel).next().is_some()) {
            let is_shared = self
                .network
                .of_kind(kind::ORDERER)
                .any(|orderer| orderer.foreign);
            match self.send_to_own_orderers(channel, envelope).await {
                Err(error)
                    if has_gateway
                        && is_shared
                        && (error.is_retryable() || lacks_channel(&error)) => {}
                result => return result,
            }
        }
        self.submit_through_peers(channel, envelope).await
    }

    /// Sends an envelope to this party's orderers. With BFT, sends it to all of them, because a faulty orderer may drop it. Otherwise
    /// one orderer is enough.
    async fn send_to_own_orderers(
        &self,
        channel: &Channel,
        envelope: &Envelope,
    ) -> Result<(), NodeError> {
        let orderers: Vec<&Node> = self.orderers(channel).map(|(_, node)| node).collect();
        if orderers.is_empty() {
            let message = "this party has no orderer in the channel";
            let err = NodeError::new(&channel.name, message, Verdict::GiveUp);
            return Err(err);
        }
        if self.ordering.kind == "BFT" {
            let all = join_all(
                orderers
                    .iter()
                    .map(|orderer| self.broadcast(orderer, envelope)),
            )
            .await;
            // If f + 1 orderers accept the transaction, at least one honest orderer has it.
            let enough = orderers.len().saturating_sub(1) / 3 + 1;
            if all.iter().filter(|result| result.is_ok()).count() >= enough {
                return Ok(());
            }
            return all.into_iter().collect();
        }
        let mut last = None;
        for orderer in orderers {
            match self.broadcast(orderer, envelope).await {
                Ok(()) => return Ok(()),
                Err(err) if err.is_retryable() => last = Some(err),
                Err(err) if lacks_channel(&err) => last = last.or(Some(err)),
                Err(err) => return Err(err),
            }
        }
        last.map_or(Ok(()), Err)
    }
}
