//! A simulated peer: endorsement, system chaincodes and block delivery.

use std::collections::BTreeMap;

use chain_rehearsal::{Failure, Response, failure};
use fabric_identity::certificate::Certificate;
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::{Block, Envelope};
use fabric_proto::peer::{
    BlockchainInfo, ChaincodeAction, ChaincodeId, ChannelInfo, ChannelQueryResponse,
    DeliverResponse, DeliverResponseKind as Kind, Endorsement, FilteredBlock, FilteredTransaction,
    ProcessedTransaction, ProposalResponse, ProposalResponsePayload, Response as Said,
    SignedProposal,
};
use fabric_service::Release;
use fabric_transaction::grpc::Method;

use super::Ledger;
use super::chain::{Chain, LIFECYCLE, LSCC, ReadWriteSet, Simulation};
use super::member::{OrgMsp, Role, VerifiedIdentity};
use super::message::{DecodedProposal, check_timestamp, decode_envelope, decode_proposal};
use super::orderer::{SeekError, blocks, check_config_block};
use super::policy::is_satisfied;
use super::wire::{messages, refused};
use super::{call, legacy, lifecycle};

/// The state of a simulated peer.
#[derive(Debug, Clone)]
pub struct Peer {
    /// The peer's signing identity.
    pub identity: Identity,
    /// The peer's TLS certificate.
    pub tls: Certificate,
    /// The MSP of the peer's organization.
    pub local: OrgMsp,
    /// Maps the name of each joined channel to its key in [`Ledger::chains`].
    pub channels: BTreeMap<String, String>,
    /// The installed chaincode packages, by package ID.
    pub installed: BTreeMap<String, Vec<u8>>,
    /// The deployment specs of the installed Fabric 1.4 chaincodes, by name and version.
    pub legacy: BTreeMap<(String, String), Vec<u8>>,
    /// The package ID of the chaincode server at each address. See [`Ledger::start_servers`].
    pub servers: Option<BTreeMap<String, String>>,
}

/// The result of a chaincode call: the payload, or an error status and message.
pub type Outcome = Result<Vec<u8>, (i32, String)>;

/// Returns a chaincode error with status 500.
pub fn fault<T>(message: impl Into<String>) -> Result<T, (i32, String)> {
    Err((500, message.into()))
}

impl Ledger {
    /// Handles a gRPC call to a peer.
    pub(super) fn peer_rpc(
        &mut self,
        id: &str,
        method: Method,
        message: &[u8],
    ) -> Result<Response, Failure> {
        let has_gateway = self.release > Release::V1_4;
        let answer =
            |result: Result<Response, String>| Ok(result.unwrap_or_else(|why| refused(2, &why)));
        match method {
            Method::Discover => answer(self.discover(id, message)),
            Method::GatewayEndorse if has_gateway => answer(self.gateway_endorse(id, message)),
            Method::GatewaySubmit if has_gateway => answer(self.gateway_submit(message)),
            Method::ProcessProposal => Ok(match self.proposal(id, message) {
                Ok(answer) => messages(&[answer]),
                Err(why) => {
                    self.refuse(id, &why);
                    refused(2, &why)
                }
            }),
            Method::PeerDeliver | Method::DeliverFiltered | Method::DeliverWithPrivateData => {
                let Ok(envelope) = Envelope::decode(message) else {
                    return Ok(refused(13, "not an envelope"));
                };
                self.deliver(id, method, &envelope)
            }
            other => Ok(refused(12, &format!("unknown service {}", other.path()))),
        }
    }

    pub(super) fn proposal(
        &mut self,
        id: &str,
        message: &[u8],
    ) -> Result<ProposalResponse, String> {
        let signed = SignedProposal::decode(message).map_err(|error| error.to_string())?;
        let proposed = decode_proposal(&signed)?;
        if let Some(proposals) = &mut self.audit.proposals {
            proposals.push((id.to_owned(), proposed.channel.tx_id.clone()));
        }
        let now = self.now_ms();
        // Before Fabric 3.1, peers do not check the timestamp by default.
        if self.release >= Release::V3_1 {
            check_timestamp(proposed.channel.timestamp.as_ref(), now).map_err(|reason| {
                format!("request unauthorized due to incorrect timestamp: {reason}")
            })?;
        }
        let name = proposed.channel.channel_id.clone();
        let creator = &proposed.signature.creator;
        let peer = self.peers.get(id).ok_or("no peer")?;
        let chain = if name.is_empty() {
            None
        } else {
            let key = peer.channels.get(&name);
            let found = key.and_then(|key| self.chains.get(key));
            Some(found.ok_or_else(|| format!("channel '{name}' not found"))?)
        };
        let who = match chain {
            Some(chain) => chain.verify_identity(creator, now),
            // A `qscc` call names its channel in an argument, and any member of that channel may make the call.
            None if proposed.chaincode == "qscc" => self
                .channel_argument(id, &proposed)
                .and_then(|chain| chain.verify_identity(creator, now)),
            None => peer.local.verify_identity(creator, now),
        }
        .map_err(|reason| format!("access denied: {reason}"))?;
        self.audit
            .verify_signature(&who, &signed.proposal_bytes, &signed.signature)
            .map_err(|reason| format!("access denied: {reason}"))?;
        if chain.is_some_and(|chain| chain.has(&proposed.channel.tx_id)) {
            return Err(format!(
                "duplicate transaction found [{}]",
                proposed.channel.tx_id
            ));
        }
        let (outcome, read_write_set) = match chain.map(|chain| chain.name.clone()) {
            None => (
                self.invoke_without_channel(id, &proposed, &who),
                ReadWriteSet::default(),
            ),
            Some(name) => self.simulated(id, &name, &proposed, &who),
        };
        let said = match outcome {
            Ok(payload) => Said {
                status: 200,
                message: String::new(),
                payload,
            },
            Err((status, message)) => Said {
                status,
                message,
                payload: Vec::new(),
            },
        };
        if name.is_empty() || said.status >= 400 {
            return Ok(ProposalResponse {
                version: 1,
                response: Some(said),
                ..ProposalResponse::default()
            });
        }
        let action = ChaincodeAction {
            results: read_write_set.encode(),
            events: Vec::new(),
            response: Some(said.clone()),
            chaincode_id: Some(ChaincodeId {
                name: proposed.chaincode.clone(),
                ..ChaincodeId::default()
            }),
        };
        let payload = ProposalResponsePayload {
            proposal_hash: proposed.hash,
            extension: action.encode_to_vec(),
        }
        .encode_to_vec();
        let identity = &self.peers.get(id).ok_or("no peer")?.identity;
        let endorser = identity.creator().to_vec();
        let signature = identity.sign(&[payload.as_slice(), endorser.as_slice()].concat());
        Ok(ProposalResponse {
            version: 1,
            timestamp: None,
            response: Some(said),
            payload,
            endorsement: Some(Endorsement {
                endorser,
                signature,
            }),
        })
    }

    /// Returns the channel named by the first argument of a query.
    fn channel_argument(&self, id: &str, proposed: &DecodedProposal) -> Result<&Chain, String> {
        let name = proposed.input.args.get(1).cloned().unwrap_or_default();
        let name = String::from_utf8(name).map_err(|error| error.to_string())?;
        let key = self.peers.get(id).and_then(|peer| peer.channels.get(&name));
        key.and_then(|key| self.chains.get(key))
            .ok_or_else(|| format!("Invalid chain ID, {name}"))
    }

    /// Handles a system chaincode call that has no channel in its header.
    fn invoke_without_channel(
        &mut self,
        id: &str,
        proposed: &DecodedProposal,
        who: &VerifiedIdentity,
    ) -> Outcome {
        let args = &proposed.input.args;
        let function = String::from_utf8_lossy(args.first().map_or(&[], Vec::as_slice));
        let argument = args.get(1).map_or(&[][..], Vec::as_slice);
        let admin = who.roles.contains(&Role::Admin);
        let denied = || {
            fault(format!(
                "Failed to authorize invocation due to failed ACL check: access denied for [{function}]: the creator certificate is not an admin"
            ))
        };
        match (proposed.chaincode.as_str(), function.as_ref()) {
            ("cscc", "JoinChain") if !admin => {
                fault("access denied for [JoinChain][]: the creator is not an admin")
            }
            ("cscc", "JoinChain") => self.join_peer(id, argument),
            ("cscc", "GetChannels") => {
                let names = self.peers.get(id).map(|peer| peer.channels.keys());
                let channels = names.into_iter().flatten().map(|name| ChannelInfo {
                    channel_id: name.clone(),
                });
                Ok(ChannelQueryResponse {
                    channels: channels.collect(),
                }
                .encode_to_vec())
            }
            ("cscc", "GetConfigBlock") => {
                let denied = |why: String| (500, format!("access denied for [{function}]: {why}"));
                let chain = self.channel_argument(id, proposed).map_err(denied)?;
                let people = std::slice::from_ref(who);
                if !is_satisfied(chain.root(), "/Channel/Application/Readers", people) {
                    return Err(denied("no reader".to_owned()));
                }
                let index = usize::try_from(chain.configured).unwrap_or(usize::MAX);
                let block = chain.blocks.get(index);
                Ok(block.map(Block::encode_to_vec).unwrap_or_default())
            }
            ("qscc", _) => {
                let chain = self
                    .channel_argument(id, proposed)
                    .map_err(|reason| (500, reason))?;
                let people = std::slice::from_ref(who);
                if !is_satisfied(chain.root(), "/Channel/Application/Readers", people) {
                    return fault(format!("access denied for [{function}]"));
                }
                query_ledger(chain, &function, args.get(2).map_or(&[], Vec::as_slice))
            }
            (LIFECYCLE | LSCC, _) if !admin => denied(),
            (LIFECYCLE, function) => match self.peers.get_mut(id) {
                Some(peer) => lifecycle::invoke_without_channel(peer, function, argument),
                None => fault("no peer"),
            },
            (LSCC, function) => match self.peers.get_mut(id) {
                Some(peer) if self.release.system_channel() => {
                    legacy::invoke_without_channel(peer, function, argument)
                }
                _ => fault("lscc is not served by this release"),
            },
            (other, _) => fault(format!("chaincode {other} needs a channel")),
        }
    }

    fn join_peer(&mut self, id: &str, bytes: &[u8]) -> Outcome {
        // Validate the genesis block only in releases without a system channel. With a system channel, the orderers generate that block.
        if !self.release.system_channel()
            && let Err(why) = check_config_block(bytes, self.release)
        {
            self.refuse(id, &why);
            return fault(format!("error validating config tx: {why}"));
        }
        let chain = Block::decode(bytes)
            .map_err(|error| error.to_string())
            .and_then(|block| {
                let number = block.header.as_ref().map(|header| header.number);
                if number == Some(0) {
                    Chain::new(block, self.release)
                } else {
                    Err("cannot join with a block that is not the first".to_owned())
                }
            });
        let chain = chain.or_else(|why| {
            self.refuse(id, &why);
            fault(why)
        })?;
        let name = chain.name.clone();
        let there = self
            .peers
            .get(id)
            .map(|peer| peer.channels.contains_key(&name));
        if there == Some(true) {
            return fault(if self.release.system_channel() {
                "cannot create ledger from genesis block: LedgerID already exists".to_owned()
            } else {
                format!(
                    "cannot create ledger from genesis block: ledger [{name}] already exists with state [ACTIVE]"
                )
            });
        }
        let key = self.add_chain_of(id, chain);
        if let Some(peer) = self.peers.get_mut(id) {
            peer.channels.insert(name, key);
        }
        Ok(Vec::new())
    }

    /// Simulates a call on a channel, and returns its result and read-write set.
    fn simulated(
        &mut self,
        id: &str,
        name: &str,
        proposed: &DecodedProposal,
        who: &VerifiedIdentity,
    ) -> (Outcome, ReadWriteSet) {
        let Some(peer) = self.peers.get(id) else {
            return (fault("no peer"), ReadWriteSet::default());
        };
        let Some(chain) = peer.channels.get(name).and_then(|key| self.chains.get(key)) else {
            return (fault("no channel"), ReadWriteSet::default());
        };
        let mut simulation = Simulation::new(chain);
        let people = std::slice::from_ref(who);
        let writer = is_satisfied(chain.root(), "/Channel/Application/Writers", people);
        let outcome = match proposed.chaincode.as_str() {
            LIFECYCLE => lifecycle::invoke_on_channel(
                peer,
                chain,
                &mut simulation,
                &proposed.input,
                who,
                writer,
            ),
            LSCC => legacy::invoke_on_channel(peer, chain, &mut simulation, &proposed.input, who),
            _ if !writer => fault(format!(
                "access denied: policy /Channel/Application/Writers not satisfied by {}",
                who.msp_id
            )),
            "qscc" => query_ledger(
                chain,
                &String::from_utf8_lossy(proposed.input.args.first().map_or(&[], Vec::as_slice)),
                &[],
            ),
            chaincode => call::invoke(peer, chain, &mut simulation, chaincode, &proposed.input),
        };
        let simulated = simulation.read_write_set();
        // Only `QueryApproved` and `Approve` calls read the content of an approval. Other functions only compare the approval's hash.
        let function = proposed.input.args.first().map_or(&[][..], Vec::as_slice);
        let reads_content =
            function.starts_with(b"QueryApproved") || function.starts_with(b"Approve");
        if reads_content && self.reads_lost_approval(&simulated) {
            let message = "private data matching public hash version is not available";
            return (fault(message), simulated);
        }
        (outcome, simulated)
    }

    fn deliver(
        &mut self,
        id: &str,
        method: Method,
        envelope: &Envelope,
    ) -> Result<Response, Failure> {
        let answer = |kind: Kind| DeliverResponse { r#type: Some(kind) };
        let status = |status: i32| Ok(messages(&[answer(Kind::Status(status))]));
        let now = self.now_ms();
        let decoded = decode_envelope(envelope).and_then(|message| {
            check_timestamp(message.channel.timestamp.as_ref(), now).map(|()| message)
        });
        let decoded = match decoded {
            Ok(decoded) => decoded,
            Err(why) => {
                self.refuse(id, &why);
                return status(400);
            }
        };
        let name = &decoded.channel.channel_id;
        let key = self.peers.get(id).and_then(|peer| peer.channels.get(name));
        let Some(chain) = key.and_then(|key| self.chains.get(key)) else {
            return status(404);
        };
        let readers = "/Channel/Application/Readers";
        let (height, admitted) = (
            chain.height(),
            chain.admit(envelope, readers, now, &mut self.audit),
        );
        if let Err(why) = admitted {
            self.refuse(id, &why);
            return status(403);
        }
        match blocks(&decoded.data, decoded.channel.r#type, height) {
            Ok(numbers) if method == Method::DeliverWithPrivateData => {
                let all: Vec<_> = numbers
                    .filter_map(|number| self.with_private_data(id, name, number))
                    .collect();
                Ok(messages(&all))
            }
            Ok(numbers) => {
                let mut all: Vec<DeliverResponse> = numbers
                    .filter_map(|number| {
                        let index = usize::try_from(number).ok()?;
                        Some(answer(if method == Method::PeerDeliver {
                            Kind::Block(chain.blocks.get(index)?.clone())
                        } else {
                            Kind::FilteredBlock(filtered(chain, index)?)
                        }))
                    })
                    .collect();
                all.push(answer(Kind::Status(200)));
                Ok(messages(&all))
            }
            Err(SeekError::Status(code)) => status(code),
            Err(SeekError::Waits) => Err(failure("timeout", "no answer in time")),
        }
    }
}

fn filtered(chain: &Chain, index: usize) -> Option<FilteredBlock> {
    Some(FilteredBlock {
        channel_id: chain.name.clone(),
        number: u64::try_from(index).ok()?,
        filtered_transactions: chain
            .entries
            .get(index)?
            .iter()
            .map(|entry| FilteredTransaction {
                txid: entry.id.clone(),
                r#type: entry.kind,
                tx_validation_code: entry.code,
            })
            .collect(),
    })
}

/// Handles a query to the `qscc` system chaincode.
fn query_ledger(chain: &Chain, function: &str, argument: &[u8]) -> Outcome {
    let text = String::from_utf8_lossy(argument);
    match function {
        "GetChainInfo" => {
            let (current, previous) = chain.hashes();
            Ok(BlockchainInfo {
                height: chain.height(),
                current_block_hash: current.to_vec(),
                previous_block_hash: previous,
                bootstrapping_snapshot_info: None,
            }
            .encode_to_vec())
        }
        "GetBlockByNumber" => {
            let number = text.parse::<usize>().ok();
            match number.and_then(|index| chain.blocks.get(index)) {
                Some(block) => Ok(block.encode_to_vec()),
                None => fault(format!("Entry not found in index: block {text}")),
            }
        }
        "GetBlockByTxID" => {
            let mut blocks = chain.blocks.iter().zip(&chain.entries);
            match blocks.find(|(_, entries)| entries.iter().any(|entry| entry.id == text)) {
                Some((block, _)) => Ok(block.encode_to_vec()),
                None => fault(format!("no such transaction ID [{text}] in index")),
            }
        }
        "GetTransactionByID" => {
            for (block, entries) in chain.blocks.iter().zip(&chain.entries) {
                let data = block.data.iter().flat_map(|contents| &contents.data);
                for (bytes, entry) in data.zip(entries) {
                    if entry.id == text && !text.is_empty() {
                        return Ok(ProcessedTransaction {
                            transaction_envelope: Envelope::decode(bytes.as_slice()).ok(),
                            validation_code: entry.code,
                        }
                        .encode_to_vec());
                    }
                }
            }
            fault(format!("no such transaction ID [{text}] in index"))
        }
        other => fault(format!("Requested function {other} not found.")),
    }
}
