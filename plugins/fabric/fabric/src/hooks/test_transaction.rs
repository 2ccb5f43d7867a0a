//! The hook `test`: commits a read-only transaction on each channel.
//!
//! The transaction calls the metadata function that Fabric's contract API adds to a chaincode. If no chaincode has that
//! function, the transaction is a query of a system chaincode. The Gateway collects the endorsements, also from other parties.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{AsyncOperation, join_all};
use chain_plugin_sdk::test_transaction::{Arguments, Commit};
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Report, Request, Topology, duration, error, warning,
};
use fabric_identity::identity::Identity;
use fabric_proto::common::Envelope;
use fabric_proto::peer::{EndorseRequest, EndorseResponse, ProposalResponse, SubmitRequest};
use fabric_service::fault::at as fault_at;
use fabric_service::{CHAIN, Network};
use fabric_transaction::failure::Verdict;
use fabric_transaction::grpc::Method;
use fabric_transaction::proposal::{self, Call, lifecycle, system};
use fabric_transaction::{commit, open, transaction, writes};

use super::health::consensus::Outage;
use super::health::survey::{ChannelState, Problem, survey};
use super::health::{endorsement, expired_certificates, revoked_identities};
use crate::client::context::{Node, OperationContext};
use crate::client::error::NodeError;
use crate::client::hint;

/// The name of the hook.
pub const NAME: &str = "test";

const GET_METADATA: &[u8] = b"org.hyperledger.fabric:GetMetadata";
const PAUSE_MS: u32 = 1_000;
/// A transaction counts as lost if it is not in a block after this time. A transaction can be lost when the leader stops.
const LOST_AFTER_MS: u64 = 20_000;
/// How many attempts may fail because the endorsers return different results.
/// Results can differ because `_lifecycle` lists chaincodes in random order.
const MAX_MISMATCHES: usize = 100;

/// Why a channel committed no transaction.
enum Failure {
    /// The channel is halted, so applications cannot commit either.
    Halted(String),
    /// The channel cannot be tested, but applications may be able to commit.
    Untestable(String),
}

impl From<NodeError> for Failure {
    fn from(error: NodeError) -> Self {
        let message = format!("{}: {}", error.node, error.message);
        // Check whether access was denied. The test signs as an administrator, and a channel's policies may allow only clients.
        if ["access denied", "failed ACL check", "FORBIDDEN"]
            .iter()
            .any(|text| message.contains(text))
        {
            Self::Untestable(message)
        } else {
            Self::Halted(message)
        }
    }
}

/// Starts the test.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let arguments: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let network = Network::new(topology)?;
    let (revoked, timeout_ms) = (revoked_identities(&network, host), arguments.timeout_ms);
    let is_asked = move |id: &str| arguments.is_ready(id) && !revoked.contains(id);
    let expired = expired_certificates(&network, host, request.now_ms, &is_asked)?;
    let mut context = OperationContext::gather(network, request, host, true)?;
    context.deadline_ms = request.now_ms.saturating_add(timeout_ms);
    Ok(AsyncOperation::new(
        request.now_ms,
        move |runner| async move {
            let (commits, notes) = match expired {
                Some(note) => (Vec::new(), vec![note]),
                None => run(&context.with_runner(runner), is_asked, timeout_ms).await?,
            };
            Ok(Report {
                notes,
                ..Report::from_table(&commits)
            })
        },
    ))
}

/// Tests all channels, and repeats the test of halted channels until the deadline.
async fn run(
    context: &OperationContext,
    is_asked: impl Fn(&str) -> bool,
    timeout_ms: u64,
) -> Result<(Vec<Commit>, Diagnostics), Diagnostics> {
    if context.channels.is_empty() {
        return Ok((
            Vec::new(),
            vec![warning(NAME, "", "the chain has no channel to test")],
        ));
    }
    let is_halted = |result: &Result<Commit, Failure>| matches!(result, Err(Failure::Halted(_)));
    let mut results = BTreeMap::new();
    loop {
        let survey = survey(context, &is_asked).await;
        let pending = survey
            .channels
            .iter()
            .filter(|state| results.get(&state.channel.name).is_none_or(is_halted));
        let attempts = pending.map(|state| async move {
            (
                &state.channel.name,
                attempt(context, state, timeout_ms).await,
            )
        });
        let attempts = join_all(attempts.collect::<Vec<_>>()).await;
        let is_late = context.now_ms().saturating_add(PAUSE_MS.into()) >= context.deadline_ms;
        for (name, result) in attempts {
            // Discard the result of an attempt that the deadline interrupted, because its error would hide the real cause.
            if !(is_late && is_halted(&result) && results.contains_key(name)) {
                results.insert(name, result);
            }
        }
        if is_late || !results.values().any(is_halted) {
            break;
        }
        context.runner()?.sleep(CHAIN, "", PAUSE_MS).await;
    }
    let (mut commits, mut notes) = (Vec::new(), Vec::new());
    if results.is_empty() {
        notes.push(warning(
            NAME,
            "",
            "no orderer or peer responds, so the channels were not tested",
        ));
    }
    for (name, result) in results {
        match result {
            Ok(commit) => commits.push(commit),
            Err(failure) => notes.push(note(context, name, failure)),
        }
    }
    Ok((commits, notes))
}

fn note(context: &OperationContext, channel: &str, failure: Failure) -> Diagnostic {
    match failure {
        Failure::Untestable(cause) => warning(
            NAME,
            "",
            format!("channel {channel} was not tested: {cause}"),
        ),
        Failure::Halted(cause) => error(
            NAME,
            "",
            format!("channel {channel} cannot commit: {cause}"),
        )
        .hint(hint::command(&context.network, "doctor")),
    }
}

/// Returns the reason why this party cannot test a channel. That does not mean that the channel is broken.
fn obstacle(
    context: &OperationContext,
    state: &ChannelState<'_>,
    timeout_ms: u64,
) -> Option<&'static str> {
    let mut members = state
        .peers
        .iter()
        .filter(|peer| peer.receives_blocks)
        .peekable();
    let batch_timeout = state
        .model()
        .and_then(|model| duration::parse(&model.orderer?.batch_timeout));
    Some(if members.peek().is_none() {
        "this party has no peer in the channel"
    } else if members.all(|peer| peer.org.admin.is_none()) {
        "the test needs permission to read the administrators' key Secrets"
    } else if matches!(state.outage, Some(Outage::AwaitsOtherParties)) {
        "the orderers of other parties have not joined it"
    } else if context.network.release.system_channel() && state.orderers.is_empty() {
        "this party has no orderer, and peers of Fabric 1.4 do not forward transactions"
    } else if batch_timeout.is_some_and(|batch| batch.as_millis() >= timeout_ms.into()) {
        "its batch timeout is longer than the timeout of the test"
    } else {
        return None;
    })
}

async fn attempt(
    context: &OperationContext,
    state: &ChannelState<'_>,
    timeout_ms: u64,
) -> Result<Commit, Failure> {
    if let Some(cause) = obstacle(context, state, timeout_ms) {
        return Err(Failure::Untestable(cause.to_owned()));
    }
    for peer in &state.peers {
        if let Some(Problem::Stuck(target) | Problem::FarBehind(target)) = peer.problem {
            return Err(Failure::Halted(format!(
                "{} has only {} of {target} blocks",
                peer.node.name,
                peer.height()
            )));
        }
    }
    let Some(gateway) = state.working_peers().next() else {
        return Err(Failure::Halted("no peer is available".to_owned()));
    };
    let test = ChannelTest {
        context,
        state,
        gateway,
    };
    test.commit(&test.choose_call().await?).await
}

/// One attempt on one channel.
struct ChannelTest<'a> {
    context: &'a OperationContext,
    state: &'a ChannelState<'a>,
    /// The peer that the test connects to, and the identity that signs the test's requests.
    gateway: (&'a Node, &'a Identity),
}

impl ChannelTest<'_> {
    /// Checks that every chaincode can be endorsed, and returns the call to commit.
    async fn choose_call(&self) -> Result<Call, Failure> {
        let Self {
            context,
            state,
            gateway,
        } = *self;
        let (channel, has_lifecycle) = (state.channel, state.has_lifecycle());
        let deployed = context
            .deployed_chaincodes(channel, gateway, has_lifecycle)
            .await?;
        let checks = join_all(
            deployed
                .iter()
                .map(|chaincode| self.check_chaincode(&chaincode.name)),
        )
        .await;
        let calls = checks.into_iter().collect::<Result<Vec<_>, _>>()?;
        if !has_lifecycle {
            return Ok(Call {
                channel: channel.name.clone(),
                ..system::chain_info(&channel.name)
            });
        }
        if let Some(call) = calls.into_iter().flatten().next() {
            return Ok(call);
        }
        let plan = context
            .endorsement_plan(channel, lifecycle::NAME, gateway)
            .await?;
        let unavailable = self.unavailable();
        if plan.is_met_without(&context.network, &unavailable, &[]) {
            return Ok(lifecycle::definitions(&channel.name));
        }
        // Applications do not need the `LifecycleEndorsement` policy, so the channel may still work for them.
        // If all peers are running, the policy fails only until they have discovered each other.
        let cause = "too few peers are available for its LifecycleEndorsement policy".to_owned();
        let needs_own_peers = state.members_without_peers().is_empty() && state.has_anchor_peers();
        Err(
            if needs_own_peers && (deployed.is_empty() || unavailable.is_empty()) {
                Failure::Halted(cause)
            } else {
                Failure::Untestable(cause)
            },
        )
    }

    fn unavailable(&self) -> Vec<&Node> {
        let peers = self.state.peers.iter().filter(|peer| !peer.is_working());
        peers.map(|peer| peer.node).collect()
    }

    /// Checks which peers can reach a chaincode, and fails if those peers do not satisfy its endorsement policy.
    /// Returns a read-only call for the test, if the chaincode supports one.
    async fn check_chaincode(&self, name: &str) -> Result<Option<Call>, Failure> {
        let Self {
            context,
            state,
            gateway,
        } = *self;
        let plan = context
            .endorsement_plan(state.channel, name, gateway)
            .await?;
        let mut unavailable = self.unavailable();
        if !plan.is_met_without(&context.network, &unavailable, &[]) {
            return Err(if unavailable.is_empty() && !state.has_anchor_peers() {
                Failure::Untestable(
                    "it has no anchor peers, so a Gateway cannot find endorsers".to_owned(),
                )
            } else {
                Failure::Halted(endorsement::describe(state, name))
            });
        }
        let call = Call::new(&state.channel.name, name, vec![GET_METADATA.to_vec()]);
        let prepared = &proposal::prepare(&call, gateway.1, &context.stamp());
        let proposals = state
            .working_peers()
            .map(|(peer, _)| async move { (peer, context.propose(peer, prepared, "").await) });
        let mut responses = Vec::new();
        for (peer, response) in join_all(proposals).await {
            match response.and_then(|response| from_chaincode(peer, response)) {
                Ok(response) => responses.push(response),
                Err(mut error) => {
                    unavailable.push(peer);
                    if !plan.is_met_without(&context.network, &unavailable, &[]) {
                        error.message = format!("cannot call chaincode {name}: {}", error.message);
                        return Err(error.into());
                    }
                }
            }
        }
        let is_usable = |first: &ProposalResponse| {
            writes::is_read_only(first)
                && responses.iter().all(|other| other.payload == first.payload)
        };
        Ok(responses.first().is_some_and(is_usable).then_some(call))
    }

    /// Returns the ID and the signed envelope of a transaction. `None` if the endorsers disagree.
    async fn endorse(&self, call: &Call) -> Result<Option<(String, Envelope)>, Failure> {
        let Self {
            context,
            state,
            gateway: (peer, signer),
        } = *self;
        if call.chaincode == "qscc" {
            // One endorser is enough here. With the Fabric 1.4 lifecycle, a system chaincode accepts an endorsement from any single peer.
            let endorsed = context
                .endorse(state.channel, call, signer, &[peer], "", &context.stamp())
                .await?;
            let envelope = transaction::assemble(&endorsed.prepared, &endorsed.endorsed, signer);
            return Ok(Some((
                endorsed.prepared.tx_id,
                envelope.map_err(|error| Failure::Untestable(error.to_string()))?,
            )));
        }
        let prepared = proposal::prepare(call, signer, &context.stamp());
        let request = EndorseRequest {
            proposed_transaction: Some(prepared.signed.clone()),
            ..EndorseRequest::default()
        };
        let response: EndorseResponse =
            match context.unary(peer, Method::GatewayEndorse, &request).await {
                Err(error)
                    if error
                        .message
                        .contains("ProposalResponsePayloads do not match") =>
                {
                    return Ok(None);
                }
                response => response?,
            };
        let mut envelope = response.prepared_transaction.unwrap_or_default();
        let opened = open::transaction(&envelope);
        if !opened.is_ok_and(|(proposal, responses)| {
            proposal.hash() == prepared.hash()
                && responses.first().is_some_and(writes::is_read_only)
        }) {
            return Err(Failure::Untestable(format!(
                "the transaction that {} prepared is not the read-only call",
                peer.name
            )));
        }
        envelope.signature = signer.sign(&envelope.payload);
        Ok(Some((prepared.tx_id, envelope)))
    }

    /// Commits a call, and waits until all working peers have its block.
    async fn commit(&self, call: &Call) -> Result<Commit, Failure> {
        let Self {
            context,
            state,
            gateway: (peer, signer),
        } = *self;
        let channel = state.channel;
        for _ in 0..MAX_MISMATCHES {
            let height = context.height(channel, peer, signer).await?;
            let start_ms = context.now_ms();
            let Some((transaction, envelope)) = self.endorse(call).await? else {
                if start_ms < context.deadline_ms {
                    continue;
                }
                break;
            };
            if context.network.release.system_channel() {
                context.send_to_orderers(channel, &envelope).await?;
            } else {
                let request = SubmitRequest {
                    channel_id: channel.name.clone(),
                    prepared_transaction: Some(envelope),
                };
                context
                    .unary::<()>(peer, Method::GatewaySubmit, &request)
                    .await?;
            }
            let block = self.find(&transaction, height).await?;
            let latency_ms = context.now_ms().saturating_sub(start_ms);
            let others = state
                .working_peers()
                .skip(1)
                .map(|(other, _)| context.wait_for_block(other, &channel.name, block, signer));
            if let Some(error) = join_all(others).await.into_iter().find_map(Result::err) {
                return Err(no_block(block, &error));
            }
            return Ok(Commit {
                ledger: channel.name.clone(),
                transaction,
                block,
                latency_ms,
            });
        }
        Err(Failure::Untestable(format!(
            "the endorsers keep returning different results for {}",
            call.chaincode
        )))
    }

    /// Searches the blocks for the transaction, starting at block `number`. Returns the number of the block that committed it as valid.
    async fn find(&self, transaction: &str, mut number: u64) -> Result<u64, Failure> {
        let Self {
            context,
            state,
            gateway: (peer, signer),
        } = *self;
        let end_ms = context
            .deadline_ms
            .max(context.now_ms().saturating_add(PAUSE_MS.into()))
            .min(context.now_ms().saturating_add(LOST_AFTER_MS));
        while context.now_ms() < end_ms {
            let block = context
                .wait_for_block(peer, &state.channel.name, number, signer)
                .await;
            if let Some(found) = commit::find(
                &block.map_err(|error| no_block(number, &error))?,
                transaction,
            ) {
                commit::check(found.code).map_err(|error| Failure::Halted(error.to_string()))?;
                return Ok(number);
            }
            number += 1;
        }
        Err(Failure::Halted(format!(
            "the transaction did not reach {} in time",
            peer.name
        )))
    }
}

fn no_block(number: u64, error: &NodeError) -> Failure {
    Failure::Halted(format!(
        "{} did not commit block {number}: {}",
        error.node, error.message
    ))
}

/// Fails if the peer did not reach the chaincode. An error of the chaincode itself shows that it runs.
fn from_chaincode(peer: &Node, response: ProposalResponse) -> Result<ProposalResponse, NodeError> {
    const PEER_ERRORS: [&str; 6] = [
        "error in simulation",
        "failed to execute transaction",
        "could not launch chaincode",
        "make sure the chaincode",
        "chaincode is not installed",
        "cannot retrieve package",
    ];
    let message = response
        .response
        .as_ref()
        .map_or("", |status| &status.message);
    // A missing init call is not an error, because an application may be responsible for initializing the chaincode.
    if PEER_ERRORS.iter().any(|text| message.contains(text))
        && !message.contains("must call as init first")
    {
        return Err(NodeError::new(&peer.name, message, Verdict::TryAgain));
    }
    Ok(response)
}
