//! Submits a user's chaincode call exactly once, even if the command is killed and run again.
//!
//! An interrupted call is looked up by the transaction ID in the [`Journal`], and resent with the same ID if no block contains it.
//! Peers accept at most one transaction per ID. The record is deleted when the call finishes, so repeating a finished call creates a
//! new transaction.

use chain_plugin_sdk::async_operation::join;
use chain_plugin_sdk::{Act, Diagnostics, Step};
use fabric_identity::identity::Identity;
use fabric_proto::peer::ProcessedTransaction;
use fabric_transaction::commit;
use fabric_transaction::failure::Verdict;
use fabric_transaction::open;
use fabric_transaction::proposal::{Call, prepare, system, tx_id};
use serde_json::json;

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::journal::{Journal, REMEMBER_FOR_MS, StartedCall, hex};
use crate::client::retry::NodeRetry;

/// For how long an interrupted call may be resent with its original transaction ID, in milliseconds.
/// Peers accept a proposal for 15 minutes. After that time, the original call can no longer be in flight.
const RESEND_FOR_MS: i64 = 600_000;
/// The outcome of a committed call.
#[derive(Debug)]
pub struct CommittedCall {
    /// The transaction ID.
    pub transaction: String,
    /// The number of the block that contains the transaction. `None` if this run did not see the transaction being committed.
    pub block: Option<u64>,
    /// The chaincode's response payload.
    pub result: Vec<u8>,
    /// Whether an earlier run started the call.
    pub resumed: bool,
    /// The error, if the pending call could not be recorded in the journal.
    pub write_error: Option<String>,
}

/// The target of a call, and the identities and peers that take part in it.
#[derive(Debug, Clone, Copy)]
pub struct CallSite<'a> {
    /// The channel on which the chaincode is called.
    pub channel: &'a Channel,
    /// The chaincode's subject ID.
    pub chaincode: &'a str,
    /// The identity that signs the proposal and the transaction.
    pub signer: &'a Identity,
    /// The endorsing peers. The first peer is also queried for the outcome.
    pub endorsers: &'a [&'a Node],
    /// The MSP IDs of all endorsing organizations.
    /// Set only if some of them belong to other parties, whose peers are called through the Gateway.
    pub gateway_orgs: &'a [String],
}

impl OperationContext {
    /// Submits a call and waits until it is committed. If an interrupted run started the same call, resumes that call instead.
    pub async fn call_once(
        &self,
        at: CallSite<'_>,
        call: &Call,
        says: &str,
    ) -> Result<CommittedCall, Diagnostics> {
        let mut journal = self.journal(at.chaincode);
        if journal.salt.is_empty() {
            journal.salt = hex(&self.unique_bytes());
        }
        let now = self.now_ms();
        journal
            .calls
            .retain(|_, record| (0..REMEMBER_FOR_MS).contains(&record.age_ms(now)));
        let key = journal.key(call, at.signer.creator());
        let mut started = journal.calls.get(&key).cloned();
        let resumed = started.is_some();
        let mut retry = NodeRetry::new(self);
        let pending = PendingCall {
            context: self,
            at,
            call,
            key: &key,
        };
        loop {
            let made = pending.attempt(&mut journal, &mut started, says, &mut retry);
            let err = match made.await {
                Ok(done) => {
                    pending.forget(&mut journal).await;
                    return Ok(CommittedCall {
                        resumed,
                        write_error: journal.write_error,
                        ..done
                    });
                }
                Err(err) => err,
            };
            // A `Verdict::Done` error means that a peer has already committed the transaction. The next attempt will find that transaction.
            let err = match err.verdict {
                Verdict::Done => NodeError {
                    verdict: Verdict::TryAgain,
                    ..err
                },
                _ => err,
            };
            if let Err(fault) = retry.wait_or_fail(&at.channel.id, err).await {
                if started.is_none() {
                    pending.forget(&mut journal).await;
                }
                return Err(fault);
            }
        }
    }
}

/// A call that is being submitted.
struct PendingCall<'a> {
    context: &'a OperationContext,
    at: CallSite<'a>,
    call: &'a Call,
    key: &'a str,
}

impl PendingCall<'_> {
    async fn attempt(
        &self,
        journal: &mut Journal,
        started: &mut Option<StartedCall>,
        says: &str,
        retry: &mut NodeRetry,
    ) -> Result<CommittedCall, NodeError> {
        let CallSite {
            channel,
            signer,
            endorsers,
            ..
        } = self.at;
        let Some(&observer) = endorsers.first() else {
            let message = "no peer is available to endorse the transaction";
            return Err(NodeError::new(&channel.name, message, Verdict::GiveUp));
        };
        if let Some(earlier) = started.clone() {
            let call = system::transaction(&channel.name, &earlier.transaction);
            let found: Option<ProcessedTransaction> =
                self.context.find(observer, &call, signer).await?;
            match found {
                Some(found) if commit::check(found.validation_code).is_ok() => {
                    return Ok(CommittedCall {
                        transaction: earlier.transaction,
                        block: None,
                        result: response_payload(&found),
                        resumed: false,
                        write_error: None,
                    });
                }
                // The earlier transaction was committed as invalid, so start a new one.
                Some(_) => *started = None,
                None if earlier.age_ms(self.context.now_ms()) >= RESEND_FOR_MS => *started = None,
                None => {}
            }
        }
        let again = started.as_ref().and_then(StartedCall::stamp);
        let is_new = again.is_none();
        let stamp = again.unwrap_or_else(|| self.context.stamp());
        let remember = async {
            if is_new {
                let transaction = tx_id(&stamp.nonce, signer.creator());
                let entry = StartedCall::of(transaction, &stamp);
                journal.calls.insert(self.key.to_owned(), entry);
                self.remember(journal).await;
            }
        };
        // Request the endorsements while the journal is being written. This is safe, because an endorsement changes no state.
        let agreed = async {
            let (context, orgs) = (self.context, self.at.gateway_orgs);
            if orgs.is_empty() {
                return context
                    .endorse(channel, self.call, signer, endorsers, says, &stamp)
                    .await;
            }
            let prepared = prepare(self.call, signer, &stamp);
            context
                .endorse_through_gateway(channel, prepared, (observer, signer), orgs)
                .await
        };
        let ((), agreed) = join(remember, agreed).await;
        let agreed = agreed?;
        *started = journal.calls.get(self.key).cloned();
        let found = self
            .context
            .submit_endorsed(channel, &agreed, signer, endorsers, retry)
            .await?;
        if let Err(fault) = commit::check(found.code) {
            *started = None;
            return Err(NodeError::new(&channel.name, &fault, fault.verdict()));
        }
        self.context
            .wait_for_endorsers(channel, found.block, signer, endorsers)
            .await?;
        Ok(CommittedCall {
            transaction: agreed.prepared.tx_id,
            block: Some(found.block),
            result: agreed.endorsed.result,
            resumed: false,
            write_error: None,
        })
    }

    async fn forget(&self, journal: &mut Journal) {
        if journal.calls.remove(self.key).is_some() {
            self.remember(journal).await;
        }
    }

    /// Stores the journal. If that fails, the call proceeds and the user gets a warning.
    async fn remember(&self, journal: &mut Journal) {
        let Ok(runner) = self.context.runner() else {
            return;
        };
        let step = Step {
            on: self.at.chaincode.to_owned(),
            says: String::new(),
            sensitive: false,
            timeout_ms: 0,
            act: Act::Remember(json!(journal).to_string()),
        };
        if let Err(failure) = runner.act(step).await.answer {
            journal.write_error = Some(failure.message);
        }
    }
}

/// Extracts the payload of the chaincode's response from a transaction.
fn response_payload(found: &ProcessedTransaction) -> Vec<u8> {
    let opened = found
        .transaction_envelope
        .as_ref()
        .and_then(|envelope| open::transaction(envelope).ok());
    let response = opened.and_then(|(_, all)| all.into_iter().next()?.response);
    response
        .map(|response| response.payload)
        .unwrap_or_default()
}
