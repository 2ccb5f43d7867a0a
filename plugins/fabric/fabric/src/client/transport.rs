//! Makes single calls to a node: gRPC over TLS to peers and orderers, and HTTP to an orderer's channel participation API.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use chain_plugin_sdk::{Act, Http, Outcome, Ref, Response, Step, Tls, reference};
use fabric_identity::identity::Identity;
use fabric_proto::Message;
use fabric_proto::common::{Block, Envelope};
use fabric_proto::peer::{
    ChaincodeInvocationSpec, FilteredBlock, GatewayStatus, ProposalResponse, SeekInfo,
};
use fabric_service::{extra, item, port, role};
use fabric_transaction::broadcast;
use fabric_transaction::definition::is_system;
use fabric_transaction::deliver::{self, Delivered, Seek};
use fabric_transaction::failure::Verdict;
use fabric_transaction::grpc::{self, Method};
use fabric_transaction::participation::{
    self, CHANNELS, Channel as Joined, Channels, ParticipationError,
};
use fabric_transaction::proposal::{self, Call, PreparedProposal};
use serde_json::Value;

use crate::client::context::{Node, OperationContext};
use crate::client::error::{NodeError, error_chain};

/// The timeout of calls that return immediately, in milliseconds.
const ANSWER_TIMEOUT_MS: u32 = 30_000;
/// How long to wait for a block, in milliseconds. The block may never come, because an orderer can lose a transaction that it
/// acknowledged.
const BLOCK_TIMEOUT_MS: u32 = 20_000;
/// The timeout for installing or building a package, in milliseconds.
const INSTALL_TIMEOUT_MS: u32 = 300_000;
/// The minimum timeout of a step when the operation is close to its deadline, in milliseconds.
/// The timeout is short because steps run in batches, and one call that hangs delays the whole batch.
const LATE_TIMEOUT_MS: u32 = 3_000;

fn header_pairs(more: &str, name: &str) -> Vec<(String, String)> {
    let more: Value = serde_json::from_str(more).unwrap_or_default();
    let pair = |entry: &Value| {
        let part = |at: usize| entry.get(at).and_then(Value::as_str).map(ToOwned::to_owned);
        Some((part(0)?, part(1)?))
    };
    let list = more.get(name).and_then(Value::as_array);
    list.into_iter().flatten().filter_map(pair).collect()
}

/// Formats the errors of the nodes that a Gateway called, with a semicolon before each error.
fn gateway_details<'a>(mut headers: impl Iterator<Item = &'a (String, String)>) -> Option<String> {
    let (_, encoded) = headers.find(|(name, _)| name == "grpc-status-details-bin")?;
    let bytes = STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')).ok()?;
    let details = GatewayStatus::decode(bytes.as_slice())
        .ok()?
        .details
        .into_iter()
        .filter_map(|any| any.value);
    let details: Vec<String> = details
        .map(|detail| format!("; {}: {}", detail.address, detail.message))
        .collect();
    Some(details.concat())
}

fn read_outcome(by: &str, outcome: Outcome) -> Result<Response, NodeError> {
    outcome.answer.map_err(|failure| {
        let verdict = match failure.kind.as_str() {
            "timeout" | "refused" | "not-found" | "broken" | "truncated" => Verdict::TryAgain,
            _ => Verdict::GiveUp,
        };
        NodeError {
            timed_out: failure.kind == "timeout",
            ..NodeError::new(by, failure.message, verdict)
        }
    })
}

/// Returns whether a proposal's input calls a user chaincode rather than a system chaincode.
fn calls_user_chaincode(input: &[u8]) -> bool {
    let spec = ChaincodeInvocationSpec::decode(input).ok();
    let id = spec.and_then(|invocation| invocation.chaincode_spec?.chaincode_id);
    id.is_some_and(|chaincode| !is_system(&chaincode.name))
}

impl OperationContext {
    /// Sends one request to a node. The host performs the request as a step of the operation.
    pub async fn act(
        &self,
        node: &Node,
        says: &str,
        timeout_ms: u32,
        act: Act,
    ) -> Result<Response, NodeError> {
        let runner = self.runner().map_err(|_| {
            NodeError::new(&node.name, "the operation has not started", Verdict::GiveUp)
        })?;
        let remaining_ms =
            u32::try_from(self.deadline_ms.saturating_sub(runner.now_ms())).unwrap_or(u32::MAX);
        let step = Step {
            on: node.id.clone(),
            says: says.to_owned(),
            sensitive: matches!(&act, Act::Http(http) if http.path == Method::DeliverWithPrivateData.path()),
            timeout_ms: timeout_ms.min(remaining_ms.max(LATE_TIMEOUT_MS)),
            act,
        };
        read_outcome(&node.name, runner.act(step).await)
    }

    /// Makes one gRPC call, and returns the body of the response.
    pub(super) async fn grpc(
        &self,
        node: &Node,
        method: Method,
        says: &str,
        timeout_ms: u32,
        body: Vec<u8>,
    ) -> Result<Vec<u8>, NodeError> {
        let port = match method {
            Method::Broadcast | Method::OrdererDeliver => port::ORDERER,
            _ => port::PEER,
        };
        let http = Http {
            port: port.to_owned(),
            h2: true,
            tls: Some(Tls {
                server_name: node.host.clone(),
                roots: node.tls_ca.clone(),
                identity: (method == Method::Discover)
                    .then(|| self.client_certificate(node))
                    .flatten(),
            }),
            method: grpc::HTTP_METHOD.to_owned(),
            path: method.path().to_owned(),
            headers: grpc::HEADERS
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .to_vec(),
            body,
        };
        let response = self.act(node, says, timeout_ms, Act::Http(http)).await?;
        let status = u16::try_from(response.code).unwrap_or(0);
        let (headers, trailers) = (
            header_pairs(&response.more, "headers"),
            header_pairs(&response.more, "trailers"),
        );
        grpc::check(status, &headers, &trailers).map_err(|fault| {
            let details = gateway_details(headers.iter().chain(&trailers)).unwrap_or_default();
            NodeError::new(&node.name, format!("{fault}{details}"), fault.verdict())
                .with_hint(fault.explanation())
        })?;
        Ok(response.body)
    }

    /// The certificate and key of a peer's administrator. The discovery service requires a TLS client certificate, but
    /// accepts any issuer.
    fn client_certificate(&self, peer: &Node) -> Option<(Ref, Ref)> {
        let org = self.network.subject(&peer.id).ok()?.parent.as_ref()?;
        let admin = *extra::administrators(&self.network, org).ok()?.first()?;
        Some((
            reference(role::MSP, admin, item::CERT),
            reference(role::MSP, admin, item::KEY),
        ))
    }

    /// Makes a gRPC call with one request and one response.
    pub async fn unary<T: Message + Default>(
        &self,
        node: &Node,
        method: Method,
        request: &impl Message,
    ) -> Result<T, NodeError> {
        let body = self
            .grpc(
                node,
                method,
                "",
                ANSWER_TIMEOUT_MS,
                grpc::frame(&request.encode_to_vec()),
            )
            .await?;
        let message = grpc::single_message(&body, grpc::MAX_MESSAGE)
            .map_err(|error| NodeError::new(&node.name, error, Verdict::TryAgain))?;
        T::decode(message).map_err(|error| NodeError::new(&node.name, error, Verdict::GiveUp))
    }

    /// Fetches blocks with their private data from a peer, as gRPC frames.
    pub async fn fetch_private_data(
        &self,
        channel: &str,
        seek: Seek,
        (peer, signer): (&Node, &Identity),
    ) -> Result<Vec<u8>, NodeError> {
        let body = self.seek(channel, &seek.info(false), signer);
        self.grpc(
            peer,
            Method::DeliverWithPrivateData,
            "",
            ANSWER_TIMEOUT_MS,
            body,
        )
        .await
    }

    /// Sends a signed proposal to a peer.
    pub async fn propose(
        &self,
        peer: &Node,
        prepared: &PreparedProposal,
        says: &str,
    ) -> Result<ProposalResponse, NodeError> {
        // Check whether this call may include a chaincode build. Fabric 1.4 peers build a chaincode when it is first called.
        let builds = self.network.release.system_channel();
        let wait = if builds || says.starts_with("install") {
            INSTALL_TIMEOUT_MS
        } else {
            ANSWER_TIMEOUT_MS
        };
        let body = self
            .grpc(peer, Method::ProcessProposal, says, wait, prepared.body())
            .await
            .map_err(|err| {
                let starts = err.timed_out && calls_user_chaincode(&prepared.input);
                let why = "the peer may still be starting the chaincode; check the chaincode pods and their images, or run the same \
                 command again to keep waiting";
                if starts { err.with_hint(Some(why)) } else { err }
            })?;
        proposal::read_answer(&body)
            .map_err(|fault| NodeError::new(&peer.name, error_chain(&fault), fault.verdict()))
    }

    /// Sends a proposal to one peer, and returns the payload of a successful response.
    pub async fn call_peer(
        &self,
        peer: &Node,
        call: &Call,
        signer: &Identity,
        says: &str,
    ) -> Result<Vec<u8>, NodeError> {
        let prepared = proposal::prepare(call, signer, &self.stamp());
        let answer = self.propose(peer, &prepared, says).await?;
        match proposal::success(&answer) {
            Ok(response) => Ok(response.payload.clone()),
            Err(fault) => {
                let explanation = match &fault {
                    proposal::AnswerError::Refused(refusal) => refusal.explanation(),
                    _ => None,
                };
                Err(
                    NodeError::new(&peer.name, error_chain(&fault), fault.verdict())
                        .with_hint(explanation),
                )
            }
        }
    }

    /// Like [`Self::call_peer`], but decodes the payload. Returns `None` if the requested item does not exist.
    pub async fn find<T: Message + Default>(
        &self,
        peer: &Node,
        call: &Call,
        signer: &Identity,
    ) -> Result<Option<T>, NodeError> {
        match self.call_peer(peer, call, signer, "").await {
            Ok(bytes) => T::decode(bytes.as_slice())
                .map(Some)
                .map_err(|fault| NodeError::new(&peer.name, fault, Verdict::GiveUp)),
            Err(err) if err.verdict == Verdict::Absent => Ok(None),
            Err(err) => Err(err),
        }
    }

    /// Sends an envelope to an orderer.
    pub async fn broadcast(&self, orderer: &Node, envelope: &Envelope) -> Result<(), NodeError> {
        let body = self
            .grpc(
                orderer,
                Method::Broadcast,
                "",
                ANSWER_TIMEOUT_MS,
                broadcast::body(envelope),
            )
            .await?;
        broadcast::read(&body).map_err(|fault| {
            NodeError::new(&orderer.name, error_chain(&fault), fault.verdict())
                .with_hint(fault.explanation())
        })
    }

    fn seek(&self, channel: &str, seek: &SeekInfo, signer: &Identity) -> Vec<u8> {
        let envelope = deliver::envelope(channel, seek, signer, &self.stamp());
        grpc::frame(&envelope.encode_to_vec())
    }

    /// Fetches one block of a channel from an orderer. An orderer without a leader refuses, since it may lack blocks.
    pub async fn fetch_block(
        &self,
        orderer: &Node,
        channel: &str,
        seek: Seek,
        signer: &Identity,
    ) -> Result<Block, NodeError> {
        let body = self.seek(channel, &seek.info(false), signer);
        self.deliver_block(orderer, body).await
    }

    /// Fetches one block from an orderer's ledger, even if the channel has no leader.
    pub async fn fetch_stored_block(
        &self,
        orderer: &Node,
        channel: &str,
        seek: Seek,
        signer: &Identity,
    ) -> Result<Block, NodeError> {
        let body = self.seek(channel, &seek.info(true), signer);
        self.deliver_block(orderer, body).await
    }

    async fn deliver_block(&self, orderer: &Node, body: Vec<u8>) -> Result<Block, NodeError> {
        let body = self
            .grpc(orderer, Method::OrdererDeliver, "", ANSWER_TIMEOUT_MS, body)
            .await?;
        let messages = grpc::all_messages(&body, grpc::MAX_MESSAGE)
            .map_err(|fault| NodeError::new(&orderer.name, fault, Verdict::TryAgain))?;
        for message in messages {
            match deliver::read_orderer(message) {
                Ok(Delivered::Block(block)) => return Ok(block),
                Ok(_) => {}
                Err(fault) => {
                    let why = fault.explanation_with(&self.ordering.kind);
                    let message = error_chain(&fault).replace(fault.explanation(), why);
                    let err = NodeError::new(&orderer.name, message, fault.verdict());
                    return Err(err.with_hint(Some(why)));
                }
            }
        }
        Err(NodeError::new(
            &orderer.name,
            "the orderer delivered no block",
            Verdict::TryAgain,
        ))
    }

    /// Waits until a peer has a block, and returns the block's transactions with their validation codes.
    pub async fn wait_for_block(
        &self,
        peer: &Node,
        channel: &str,
        number: u64,
        signer: &Identity,
    ) -> Result<FilteredBlock, NodeError> {
        let body = self.seek(channel, &Seek::Number(number).info(false), signer);
        let body = self
            .grpc(peer, Method::DeliverFiltered, "", BLOCK_TIMEOUT_MS, body)
            .await?;
        let messages = grpc::all_messages(&body, grpc::MAX_MESSAGE)
            .map_err(|fault| NodeError::new(&peer.name, fault, Verdict::TryAgain))?;
        for message in messages {
            match deliver::read_peer(message) {
                Ok(Delivered::Filtered(block)) => return Ok(block),
                Ok(_) => {}
                Err(fault) => {
                    let err = NodeError::new(&peer.name, error_chain(&fault), fault.verdict());
                    return Err(err.with_hint(Some(fault.explanation())));
                }
            }
        }
        Err(NodeError::new(
            &peer.name,
            "the orderer delivered no block",
            Verdict::TryAgain,
        ))
    }

    /// Sends a request to an orderer's channel participation API, and returns the HTTP status and body.
    pub async fn participation(
        &self,
        orderer: &Node,
        says: &str,
        method: &str,
        path: String,
        content: Option<(String, Vec<u8>)>,
    ) -> Result<(u16, Vec<u8>), NodeError> {
        let (headers, body) = match content {
            Some((kind, body)) => (vec![("content-type".to_owned(), kind)], body),
            None => (Vec::new(), Vec::new()),
        };
        let http = Http {
            port: port::ADMIN.to_owned(),
            h2: false,
            tls: None,
            method: method.to_owned(),
            path,
            headers,
            body,
        };
        let response = self
            .act(orderer, says, ANSWER_TIMEOUT_MS, Act::Http(http))
            .await?;
        Ok((u16::try_from(response.code).unwrap_or(0), response.body))
    }

    /// Joins an orderer to the channel that `block` belongs to.
    pub async fn join_orderer(
        &self,
        orderer: &Node,
        says: &str,
        block: &[u8],
    ) -> Result<Result<Joined, ParticipationError>, NodeError> {
        let boundary: String = self
            .unique_bytes()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let request = participation::join_request(block, &boundary)
            .map_err(|fault| NodeError::new(&orderer.name, fault, Verdict::GiveUp))?;
        let content = Some((request.content_type, request.body));
        let (status, body) = self
            .participation(orderer, says, "POST", CHANNELS.to_owned(), content)
            .await?;
        Ok(participation::read_join(status, &body))
    }

    /// Lists the channels that an orderer has joined.
    pub async fn orderer_channels(&self, orderer: &Node) -> Result<Channels, NodeError> {
        let (status, body) = self
            .participation(orderer, "", "GET", CHANNELS.to_owned(), None)
            .await?;
        participation::read_list(status, &body)
            .map_err(|fault| NodeError::new(&orderer.name, &fault, fault.verdict()))
    }

    /// Returns an orderer's status in a channel, or `None` if it has not joined the channel.
    pub async fn orderer_channel(
        &self,
        orderer: &Node,
        channel: &str,
    ) -> Result<Option<Joined>, NodeError> {
        let path = participation::channel_path(channel)
            .map_err(|fault| NodeError::new(&orderer.name, fault, Verdict::GiveUp))?;
        let (status, body) = self.participation(orderer, "", "GET", path, None).await?;
        match participation::read_channel(status, &body) {
            Ok(joined) => Ok(Some(joined)),
            Err(ParticipationError::NotFound(_)) => Ok(None),
            Err(fault) => Err(NodeError::new(&orderer.name, &fault, fault.verdict())),
        }
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::Failure;
    use fabric_proto::peer::{ChaincodeId, ChaincodeSpec};

    use super::*;

    #[test]
    fn only_deployed_chaincode_is_started() {
        let input = |name: &str| {
            let id = ChaincodeId {
                name: name.to_owned(),
                ..ChaincodeId::default()
            };
            let spec = ChaincodeSpec {
                chaincode_id: Some(id),
                ..ChaincodeSpec::default()
            };
            let spec = ChaincodeInvocationSpec {
                chaincode_spec: Some(spec),
            };
            spec.encode_to_vec()
        };
        assert!(calls_user_chaincode(&input("basic")));
        for own in ["_lifecycle", "lscc", "qscc"] {
            assert!(!calls_user_chaincode(&input(own)), "{own}");
        }
        assert!(!calls_user_chaincode(b"no message"));
    }

    #[test]
    fn an_answer_that_is_late_is_known_by_its_kind() {
        let failed = |kind: &str| Outcome {
            at_ms: 0,
            answer: Err(Failure {
                kind: kind.to_owned(),
                message: "no".to_owned(),
            }),
        };
        let late = |kind: &str| read_outcome("peer0", failed(kind)).unwrap_err().timed_out;
        assert_eq!((late("timeout"), late("refused")), (true, false));
    }
}
