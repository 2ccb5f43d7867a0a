//! The discovery and Gateway services of a peer.

use std::collections::BTreeMap;

use chain_rehearsal::Response;
use fabric_proto::Message as _;
use fabric_proto::common::{Envelope, Payload};
use fabric_proto::discovery::{
    self, AliveMessage, ChaincodeCall, ChaincodeQueryResult, EndorsementDescriptor, GossipMessage,
    Layout, Member, PeerMembershipResult, Peers, Properties, QueryError, QueryResult, Request,
    Signed, StateInfo,
};
use fabric_proto::peer::{
    ChaincodeActionPayload, ChaincodeEndorsedAction, ChaincodeInput, EndorseRequest,
    EndorseResponse, SubmitRequest, Transaction, TransactionAction,
};
use fabric_transaction::proposal::PreparedProposal;

use super::chain::{Chain, LIFECYCLE, Simulation};
use super::member::VerifiedIdentity;
use super::message::decode_proposal;
use super::policy::is_satisfied;
use super::restart::GOSSIPS_AFTER_MS;
use super::wire::{aborted, messages};
use super::{Ledger, call};

impl Ledger {
    pub(super) fn chain_on(&self, peer: &str, channel: &str) -> Result<&Chain, String> {
        let chain = self
            .peers
            .get(peer)
            .and_then(|peer| self.chains.get(peer.channels.get(channel)?));
        chain.ok_or_else(|| format!("channel '{channel}' not found"))
    }

    /// Returns the peers that can endorse calls to a chaincode. Such a peer has the chaincode, and is known to the queried peer (`viewer`)
    /// through gossip. A peer is included even if its chaincode server is down.
    fn endorsers(
        &self,
        viewer: &str,
        chain: &Chain,
        chaincode: &str,
    ) -> Vec<(String, VerifiedIdentity)> {
        let known = self.peers.iter().filter(|(id, peer)| {
            let gossips =
                *id == viewer || self.uptime_ms(id).min(self.uptime_ms(viewer)) >= GOSSIPS_AFTER_MS;
            let outcome = call::invoke(
                peer,
                chain,
                &mut Simulation::new(chain),
                chaincode,
                &ChaincodeInput::default(),
            );
            let lacks_code = outcome.is_err_and(|(_, text)| {
                text.contains("not installed") || text.contains("cannot retrieve package")
            });
            gossips && !lacks_code && !self.is_down(id) && peer.channels.contains_key(&chain.name)
        });
        known
            .filter_map(|(id, peer)| {
                Some((
                    id.clone(),
                    chain
                        .verify_identity(peer.identity.creator(), self.clock_ms)
                        .ok()?,
                ))
            })
            .collect()
    }

    /// Builds the endorsement plan that the discovery service returns. The plan groups the endorsing peers by organization. It also lists
    /// layouts, which state how many peers of each group must endorse. This function tries one layout with all peers, and every layout with
    /// at most one peer per organization.
    fn plan(&self, viewer: &str, chain: &Chain, chaincode: &str) -> EndorsementDescriptor {
        let mut plan = EndorsementDescriptor::default();
        let (mut combinations, mut all) = (vec![Vec::new()], Vec::new());
        for (id, identity) in self.endorsers(viewer, chain, chaincode) {
            let group: &mut Peers = plan
                .endorsers_by_groups
                .entry(identity.msp_id.clone())
                .or_default();
            if group.peers.is_empty() {
                for mut combination in combinations.clone() {
                    combination.push(identity.clone());
                    combinations.push(combination);
                }
            }
            group.peers.push(self.announcement(&id, None));
            all.push(identity);
        }
        for combination in combinations
            .iter()
            .chain([&all])
            .filter(|peers| satisfy(chain, chaincode, peers))
        {
            let mut quantities_by_group = BTreeMap::new();
            for peer in combination {
                *quantities_by_group.entry(peer.msp_id.clone()).or_default() += 1;
            }
            plan.layouts.push(Layout {
                quantities_by_group,
            });
        }
        plan
    }

    fn announcement(&self, id: &str, properties: Option<Properties>) -> discovery::Peer {
        let host = self
            .peers
            .get(id)
            .and_then(|peer| peer.tls.dns_names().first());
        let membership = host.map(|host| Member {
            endpoint: format!("{host}:7051"),
        });
        let envelope = |alive_msg, state_info| Signed {
            payload: GossipMessage {
                alive_msg,
                state_info,
            }
            .encode_to_vec(),
            signature: Vec::new(),
        };
        discovery::Peer {
            membership_info: Some(envelope(Some(AliveMessage { membership }), None)),
            state_info: Some(envelope(None, Some(StateInfo { properties }))),
        }
    }

    /// Returns the peers that the queried peer (`viewer`) knows, each with the chaincodes that it can run.
    fn membership(&self, viewer: &str, chain: &Chain) -> PeerMembershipResult {
        let keys = chain
            .state
            .keys()
            .filter(|(namespace, _)| namespace == LIFECYCLE);
        let mut announced: BTreeMap<String, Vec<ChaincodeCall>> = BTreeMap::new();
        for name in keys
            .filter_map(|(_, key)| key.strip_prefix("definition/"))
            .chain([LIFECYCLE])
        {
            for (id, _) in self.endorsers(viewer, chain, name) {
                announced.entry(id).or_default().push(ChaincodeCall {
                    name: name.to_owned(),
                });
            }
        }
        let mut result = PeerMembershipResult::default();
        for (id, identity) in self.endorsers(viewer, chain, LIFECYCLE) {
            let properties = Properties {
                ledger_height: self.height_of(&id, &chain.name).unwrap_or(0),
                chaincodes: announced.remove(&id).unwrap_or_default(),
            };
            let org = result.peers_by_org.entry(identity.msp_id).or_default();
            org.peers.push(self.announcement(&id, Some(properties)));
        }
        result
    }

    pub(super) fn discover(&mut self, id: &str, message: &[u8]) -> Result<Response, String> {
        let signed = Signed::decode(message).map_err(|error| error.to_string())?;
        let request =
            Request::decode(signed.payload.as_slice()).map_err(|error| error.to_string())?;
        let client = request.authentication.unwrap_or_default().client_identity;
        let mut results = Vec::new();
        for query in request.queries {
            let client = self
                .chain_on(id, &query.channel)?
                .verify_identity(&client, self.clock_ms);
            let client = client.and_then(|client| {
                self.audit
                    .verify_signature(&client, &signed.payload, &signed.signature)
                    .map(|()| client)
            });
            let chain = self.chain_on(id, &query.channel)?;
            let calls = query
                .cc_query
                .unwrap_or_default()
                .interests
                .into_iter()
                .flat_map(|interest| interest.chaincodes);
            let content: Vec<_> = calls.map(|call| self.plan(id, chain, &call.name)).collect();
            let error = if client.is_ok_and(|client| {
                is_satisfied(chain.root(), "/Channel/Application/Writers", &[client])
            }) {
                content
                    .iter()
                    .any(|plan| plan.layouts.is_empty())
                    .then_some("failed constructing descriptor for chaincodes")
            } else {
                Some("access denied")
            };
            results.push(QueryResult {
                members: query
                    .peer_query
                    .filter(|()| error.is_none())
                    .map(|()| self.membership(id, chain)),
                cc_query_res: error.is_none().then_some(ChaincodeQueryResult { content }),
                error: error.map(|text| QueryError {
                    content: text.to_owned(),
                }),
            });
        }
        Ok(messages(&[discovery::Response { results }]))
    }

    pub(super) fn gateway_endorse(&mut self, id: &str, message: &[u8]) -> Result<Response, String> {
        let request = EndorseRequest::decode(message).map_err(|error| error.to_string())?;
        let signed = request.proposed_transaction.unwrap_or_default();
        let prepared = PreparedProposal::open(&signed).map_err(|error| error.to_string())?;
        let chaincode = decode_proposal(&signed)?.chaincode;
        if self.gateways_are_isolated {
            return Ok(aborted("failed to select a set of endorsers", Vec::new()));
        }
        let is_listing = prepared.invocation().is_ok_and(|call| {
            call.args
                .first()
                .is_some_and(|name| name == b"QueryChaincodeDefinitions")
        });
        let chain = self.chain_on(id, &prepared.channel)?.clone();
        // Simulate endorsements that do not match. A real peer lists chaincode definitions in random order, so the responses of two peers
        // can differ if there are several definitions.
        let definitions = chain
            .state
            .keys()
            .filter(|(namespace, key)| namespace == LIFECYCLE && key.starts_with("definition/"));
        let differs = is_listing && definitions.count() > 1 && prepared.tx_id.as_str() > "2";
        let (mut action, mut endorsers, mut errors) =
            (ChaincodeEndorsedAction::default(), Vec::new(), Vec::new());
        for (peer, identity) in self.endorsers(id, &chain, &chaincode) {
            let named = &request.endorsing_organizations;
            if !named.is_empty() && !named.contains(&identity.msp_id) {
                continue;
            }
            let response = self.proposal(&peer, &signed.encode_to_vec())?;
            if response.endorsement.is_none() {
                errors.push((peer, response.response.unwrap_or_default().message));
            } else if !endorsers.is_empty()
                && (differs || response.payload != action.proposal_response_payload)
            {
                errors.push((peer, "ProposalResponsePayloads do not match".to_owned()));
            } else {
                action.proposal_response_payload = response.payload;
                action.endorsements.extend(response.endorsement);
                endorsers.push(identity);
            }
        }
        // The Gateway ignores the policy if the request names the organizations.
        let has_endorsed = |org: &String| endorsers.iter().any(|peer| peer.msp_id == *org);
        let is_complete = request
            .endorsing_organizations
            .iter()
            .map(has_endorsed)
            .min();
        if !is_complete.unwrap_or_else(|| satisfy(&chain, &chaincode, &endorsers)) {
            return Ok(aborted(
                "failed to collect enough transaction endorsements",
                errors,
            ));
        }
        let payload = ChaincodeActionPayload {
            chaincode_proposal_payload: prepared.public_payload(),
            action: Some(action),
        };
        let actions = vec![TransactionAction {
            header: prepared.header.signature_header.clone(),
            payload: payload.encode_to_vec(),
        }];
        let payload = Payload {
            header: Some(prepared.header),
            data: Transaction { actions }.encode_to_vec(),
        };
        let envelope = Envelope {
            payload: payload.encode_to_vec(),
            signature: Vec::new(),
        };
        Ok(messages(&[EndorseResponse {
            prepared_transaction: Some(envelope),
        }]))
    }

    pub(super) fn gateway_submit(&mut self, message: &[u8]) -> Result<Response, String> {
        let request = SubmitRequest::decode(message).map_err(|error| error.to_string())?;
        let envelope = request.prepared_transaction.unwrap_or_default();
        let running: Vec<String> = self
            .orderers
            .keys()
            .filter(|id| !self.is_down(id))
            .cloned()
            .collect();
        let mut errors = Vec::new();
        for orderer in running {
            match self.broadcast(&orderer, &envelope) {
                Ok(()) => return Ok(messages(&[()])),
                Err((400 | 403, text))
                    if self
                        .orderers
                        .get(&orderer)
                        .is_some_and(|node| node.channels.contains_key(&request.channel_id)) =>
                {
                    return Ok(aborted(
                        "received unsuccessful response from orderer",
                        vec![(orderer, text)],
                    ));
                }
                Err((_, text)) => errors.push((orderer, text)),
            }
        }
        Ok(aborted(
            "no orderers could successfully process transaction",
            errors,
        ))
    }
}

fn satisfy(chain: &Chain, chaincode: &str, endorsers: &[VerifiedIdentity]) -> bool {
    let key = (chaincode.to_owned(), String::new());
    endorsers
        .first()
        .is_some_and(|first| chain.endorsed(&key, first, endorsers).is_ok())
}
