//! A simulated orderer: channel participation, broadcast and block delivery.

use std::collections::BTreeMap;

use chain_rehearsal::{Failure, Http, Response, failure};
use fabric_channel::block::{decode_config_block, open_config_block};
use fabric_channel::lint::{self, Severity};
use fabric_channel::model::Release as LintRelease;
use fabric_identity::certificate::Certificate;
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::{Block, Envelope, HeaderType};
use fabric_proto::configuration::Config;
use fabric_proto::peer::{
    BroadcastResponse, OrdererDeliverResponse, OrdererDeliverResponseKind as Kind, SeekBehavior,
    SeekErrorResponse, SeekInfo, SeekPosition, SeekPositionKind,
};
use fabric_service::Release;
use fabric_transaction::grpc::Method;
use fabric_transaction::participation::{CHANNELS, MAX_BODY};
use serde_json::{Value, json};

use super::Ledger;
use super::chain::Chain;
use super::message::{check_timestamp, decode_envelope};
use super::seal::first_block;
use super::wire::{form_file, messages, plain, refused};
use super::{policy, update};

/// The state of a simulated orderer.
#[derive(Debug, Clone)]
pub struct Orderer {
    /// The orderer's signing identity.
    pub identity: Identity,
    /// The orderer's TLS certificate.
    pub tls: Certificate,
    /// Maps the name of each joined channel to its key in [`Ledger::chains`].
    pub channels: BTreeMap<String, String>,
    /// The name of the system channel, if the orderer has one.
    pub system: Option<String>,
}

/// Converts a release to the type that the channel configuration linter uses.
pub fn lint_release(release: Release) -> LintRelease {
    match release {
        Release::V1_4 => LintRelease::V1_4,
        Release::V2_5 => LintRelease::V2_5,
        Release::V3_1 => LintRelease::V3_1,
    }
}

/// Validates a config block. Fails if real nodes would reject the block or the channel would be unusable.
pub fn check_config_block(bytes: &[u8], release: Release) -> Result<(), String> {
    super::known::check(&format!("config block of {release:?}"), &[bytes], || {
        let block = decode_config_block(bytes).map_err(|error| error.to_string())?;
        let target = lint::Target::new(lint_release(release));
        check_findings(&lint::lint_block(&block, target))
    })
}

/// Validates the block with which an orderer joins. Unlike a peer, an orderer may join with any config block of a channel.
fn check_join_block(bytes: &[u8], release: Release) -> Result<(), String> {
    let block = decode_config_block(bytes).map_err(|error| error.to_string())?;
    let header = block.block.header.as_ref();
    if header.is_none_or(|header| header.number == 0) {
        return check_config_block(bytes, release);
    }
    let target = lint::Target::new(lint_release(release));
    check_findings(&lint::lint_config(block.channel_id(), &block.group, target))
}

fn check_findings(found: &[lint::Diagnostic]) -> Result<(), String> {
    match found
        .iter()
        .find(|finding| finding.severity >= Severity::Broken)
    {
        Some(fault) => Err(format!("{}: {}", fault.path, fault.message)),
        None => Ok(()),
    }
}

impl Ledger {
    /// Handles a request to the channel participation API.
    pub(super) fn participation(&mut self, id: &str, http: &Http) -> Result<Response, Failure> {
        if self.release.system_channel() {
            return Err(failure("refused", "1.4 has no channel participation API"));
        }
        if http.h2 || http.tls.is_some() {
            return Err(failure("broken", "the interface speaks plain HTTP/1.1"));
        }
        let name = http
            .path
            .strip_prefix(CHANNELS)
            .map(|rest| rest.trim_start_matches('/').to_owned());
        let Some(name) = name else {
            return Ok(plain(404, &json!({"error": "no such path"})));
        };
        if let Some(answer) = self.with_system_channel(id, &http.method, &name) {
            return Ok(answer);
        }
        Ok(match (http.method.as_str(), name.is_empty()) {
            ("GET", true) => {
                let all = self.orderers.get(id).map(|orderer| orderer.channels.keys());
                let all: Vec<Value> = all
                    .into_iter()
                    .flatten()
                    .map(|channel| json!({"name": channel, "url": format!("{CHANNELS}/{channel}")}))
                    .collect();
                plain(200, &json!({"systemChannel": null, "channels": all}))
            }
            ("GET", false) => match self.channel_info(id, &name) {
                Some(info) => plain(200, &info),
                None => plain(404, &json!({"error": "channel does not exist"})),
            },
            ("POST", true) => self.join(id, http),
            ("DELETE", false) => {
                let found = self
                    .orderers
                    .get_mut(id)
                    .and_then(|orderer| orderer.channels.remove(&name));
                match found {
                    Some(_) => plain(204, &Value::Null),
                    None => plain(
                        404,
                        &json!({"error": "cannot remove: channel does not exist"}),
                    ),
                }
            }
            _ => plain(
                405,
                &json!({"error": format!("invalid request method: {}", http.method)}),
            ),
        })
    }

    fn channel_info(&self, id: &str, name: &str) -> Option<Value> {
        let orderer = self.orderers.get(id)?;
        let chain = self.chains.get(orderer.channels.get(name)?)?;
        let relation = match &chain.ordering.consenters {
            None => "other",
            Some(_) if chain.ordering.has(&orderer.tls) => "consenter",
            Some(_) => "follower",
        };
        Some(json!({
            "name": name, "url": format!("{CHANNELS}/{name}"),
            "consensusRelation": relation, "status": "active", "height": chain.height(),
        }))
    }

    fn join(&mut self, id: &str, http: &Http) -> Response {
        let bad = |why: String| plain(400, &json!({"error": why}));
        if http.body.len() > MAX_BODY {
            return bad("cannot read form from request body: too large".to_owned());
        }
        let bytes = match form_file(http, "config-block") {
            Ok(bytes) => bytes,
            Err(why) => return bad(why),
        };
        let made = check_join_block(&bytes, self.release).and_then(|()| {
            let block = Block::decode(bytes.as_slice()).map_err(|error| error.to_string())?;
            Chain::new(block, self.release)
        });
        let chain = match made {
            Ok(chain) => chain,
            Err(why) => {
                self.refuse(id, &why);
                return bad(format!("invalid join block: {why}"));
            }
        };
        let name = chain.name.clone();
        let there = self.orderers.get(id);
        if there.is_some_and(|orderer| orderer.channels.contains_key(&name)) {
            return plain(
                405,
                &json!({"error": "cannot join: channel already exists"}),
            );
        }
        let key = self.join_chain(id, chain);
        if let Some(orderer) = self.orderers.get_mut(id) {
            orderer.channels.insert(name.clone(), key);
        }
        let info = self.channel_info(id, &name).unwrap_or_default();
        plain(201, &info)
    }

    /// Handles a gRPC call to an orderer.
    pub(super) fn orderer_rpc(
        &mut self,
        id: &str,
        method: Method,
        message: &[u8],
    ) -> Result<Response, Failure> {
        let envelope = match Envelope::decode(message) {
            Ok(envelope) => envelope,
            Err(fault) => return Ok(refused(13, &fault.to_string())),
        };
        match method {
            Method::Broadcast => {
                let (status, info) = match self.broadcast(id, &envelope) {
                    Ok(()) => (200, String::new()),
                    Err((status, info)) => {
                        if status < 404 {
                            self.refuse(id, &info);
                        }
                        (status, info)
                    }
                };
                Ok(messages(&[BroadcastResponse { status, info }]))
            }
            Method::OrdererDeliver => self.deliver_blocks(id, &envelope),
            other => Ok(refused(12, &format!("unknown service {}", other.path()))),
        }
    }

    /// Returns the IDs of the consenters that are running and have joined the channel.
    pub(super) fn running_consenters(&self, key: &str) -> impl Iterator<Item = &str> {
        let chain = self.chains.get(key);
        self.orderers.iter().filter_map(move |(id, orderer)| {
            let chain = chain?;
            let joined = orderer
                .channels
                .get(&chain.name)
                .is_some_and(|stored| stored == key);
            let consents = joined && chain.ordering.has(&orderer.tls) && !self.is_down(id);
            consents.then_some(id.as_str())
        })
    }

    /// Returns whether a channel has a leader, which requires a quorum of running consenters.
    pub(super) fn has_leader(&self, key: &str) -> bool {
        let chain = self.chains.get(key);
        chain.is_some_and(|chain| self.running_consenters(key).count() >= chain.ordering.quorum)
    }

    pub(super) fn broadcast(&mut self, id: &str, envelope: &Envelope) -> Result<(), (i32, String)> {
        let decoded = decode_envelope(envelope).map_err(|reason| (400, reason))?;
        let name = decoded.channel.channel_id.clone();
        let now = self.now_ms();
        let kind = HeaderType::try_from(decoded.channel.r#type);
        let Some(orderer) = self.orderers.get(id) else {
            return Err((500, "no orderer".to_owned()));
        };
        let Some(key) = orderer.channels.get(&name).cloned() else {
            if kind == Ok(HeaderType::ConfigUpdate)
                && let Some(system) = orderer.system.clone()
            {
                return self.create(id, &system, envelope);
            }
            return Err((404, "channel does not exist".to_owned()));
        };
        let identity = orderer.identity.clone();
        let (tls, has_leader) = (orderer.tls.clone(), self.has_leader(&key));
        let Some(chain) = self.chains.get_mut(&key) else {
            return Err((404, "channel does not exist".to_owned()));
        };
        if !chain.ordering.has(&tls) {
            return Err((503, format!("channel {name} is not serviced by me")));
        }
        if !has_leader {
            return Err((503, "no Raft leader".to_owned()));
        }
        chain
            .admit(envelope, "/Channel/Writers", now, &mut self.audit)
            .map_err(|reason| (403, reason))?;
        match kind {
            Ok(HeaderType::EndorserTransaction) => {
                // Do not order the same envelope twice on a BFT channel, because real BFT orderers detect duplicate requests.
                let known = chain.ordering.bft && chain.has_envelope(envelope);
                if known {
                    return Ok(());
                }
                chain
                    .order(envelope, &identity, now, &mut self.audit)
                    .map_err(|reason| (400, reason))
            }
            Ok(HeaderType::ConfigUpdate) => {
                let (signed_update, update) =
                    update::read(&decoded).map_err(|reason| (400, reason))?;
                let parts = (&signed_update, &update);
                let applied =
                    update::apply(&chain.config, &chain.members, parts, now, &mut self.audit);
                let config = match applied {
                    Ok(config) => config,
                    // Report success if this config update was already applied. Real BFT orderers detect duplicate requests.
                    Err(_) if chain.ordering.bft && chain.was_applied(envelope) => return Ok(()),
                    Err(why) => {
                        let text = format!(
                            "error applying config update to existing channel '{name}': {why}"
                        );
                        return Err((400, text));
                    }
                };
                let target = lint::Target::new(lint_release(self.release));
                let group = config.channel_group.clone().unwrap_or_default();
                check_findings(&lint::lint_config(&name, &group, target))
                    .map_err(|reason| (400, reason))?;
                update::check_block_validation_policy(&name, &group)
                    .map_err(|reason| (400, reason))?;
                chain
                    .configure(config, envelope, &identity, now)
                    .map_err(|reason| (400, reason))?;
                self.forget_removed_consenters();
                Ok(())
            }
            _ => Err((
                400,
                format!("unknown message type {}", decoded.channel.r#type),
            )),
        }
    }

    /// Creates a channel on all orderers through the system channel.
    fn create(&mut self, id: &str, system: &str, envelope: &Envelope) -> Result<(), (i32, String)> {
        let bad = |reason: String| (400, reason);
        let decoded = decode_envelope(envelope).map_err(bad)?;
        let name = decoded.channel.channel_id.clone();
        let now = self.now_ms();
        let Some(orderer) = self.orderers.get(id) else {
            return Err((500, "no orderer".to_owned()));
        };
        let key = orderer.channels.get(system);
        let Some(source) = key.and_then(|key| self.chains.get(key)) else {
            return Err((404, "channel does not exist".to_owned()));
        };
        let (signed_update, parts) = update::read(&decoded).map_err(bad)?;
        let template = update::template(source.root(), &parts).map_err(bad)?;
        let members = source.members.clone();
        let who = super::member::verify_identity(&members, &decoded.signature.creator, now)
            .map_err(|reason| (403, reason))?;
        self.audit
            .verify_signature(&who, &envelope.payload, &envelope.signature)
            .map_err(|reason| (403, reason))?;
        // Only orderers are `Writers` of the system channel. Consortium members are authorized by the channel creation policy.
        let config: Config = update::apply(
            &template,
            &members,
            (&signed_update, &parts),
            now,
            &mut self.audit,
        )
        .map_err(bad)?;
        let group = config.channel_group.clone().unwrap_or_default();
        if !policy::is_satisfied(&group, "/Channel/Writers", std::slice::from_ref(&who)) {
            return Err((403, format!("{} may not write", who.certificate.subject())));
        }
        let block = first_block(&name, &config, envelope, &orderer.identity, now);
        open_config_block(block.clone()).map_err(|error| bad(error.to_string()))?;
        let chain = Chain::new(block, self.release).map_err(bad)?;
        let key = self.add_chain(chain);
        for orderer in self.orderers.values_mut() {
            if orderer.system.as_deref() == Some(system) {
                orderer.channels.insert(name.clone(), key.clone());
            }
        }
        Ok(())
    }

    fn deliver_blocks(&mut self, id: &str, envelope: &Envelope) -> Result<Response, Failure> {
        let answer = |kind: Kind| OrdererDeliverResponse { r#type: Some(kind) };
        let status = |status: i32| Ok(messages(&[answer(Kind::Status(status))]));
        let Ok(decoded) = decode_envelope(envelope) else {
            self.refuse(id, "deliver: malformed");
            return status(400);
        };
        let now = self.now_ms();
        if let Err(why) = check_timestamp(decoded.channel.timestamp.as_ref(), now) {
            self.refuse(id, &why);
            return status(400);
        }
        let Some(orderer) = self.orderers.get(id) else {
            return status(500);
        };
        let Some(key) = orderer.channels.get(&decoded.channel.channel_id).cloned() else {
            return status(404);
        };
        let Some(chain) = self.chains.get(&key) else {
            return status(404);
        };
        // Refuse the request if this orderer is not a consenter. Such an orderer is a follower, and does not deliver blocks.
        if !chain.ordering.has(&orderer.tls) {
            return status(404);
        }
        let height = chain.height();
        let found = chain.admit(envelope, "/Channel/Readers", now, &mut self.audit);
        if let Err(why) = found {
            self.refuse(id, &why);
            return status(403);
        }
        let seek = SeekInfo::decode(decoded.data.as_slice()).unwrap_or_default();
        // A BFT orderer does not know whether it is cut off, and always delivers.
        let is_best_effort = seek.error_response == SeekErrorResponse::BestEffort as i32;
        if !self.has_leader(&key) && !is_best_effort && !chain.ordering.bft {
            return status(503);
        }
        match blocks(&decoded.data, decoded.channel.r#type, height) {
            Ok(numbers) => {
                let mut all: Vec<OrdererDeliverResponse> = numbers
                    .filter_map(|number| {
                        self.chains
                            .get(&key)?
                            .blocks
                            .get(usize::try_from(number).ok()?)
                    })
                    .map(|block| answer(Kind::Block(block.clone())))
                    .collect();
                all.push(answer(Kind::Status(200)));
                Ok(messages(&all))
            }
            Err(SeekError::Status(code)) => status(code),
            Err(SeekError::Waits) => Err(failure("timeout", "no answer in time")),
        }
    }
}

/// The reason why blocks cannot be delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SeekError {
    /// The node responds with this status.
    Status(i32),
    /// The blocks do not exist yet, and the stream waits for them.
    Waits,
}

/// Returns the range of block numbers that a seek request asks for, in a channel with `height` blocks.
pub fn blocks(
    data: &[u8],
    kind: i32,
    height: u64,
) -> Result<std::ops::RangeInclusive<u64>, SeekError> {
    let bad = SeekError::Status(400);
    if kind != HeaderType::DeliverSeekInfo as i32 {
        return Err(bad);
    }
    let info = SeekInfo::decode(data).map_err(|_| bad)?;
    let newest = height.saturating_sub(1);
    let number =
        |position: Option<&SeekPosition>| match position.and_then(|seek| seek.r#type.as_ref()) {
            Some(SeekPositionKind::Newest(_)) => Ok(newest),
            Some(SeekPositionKind::Oldest(_)) => Ok(0),
            Some(SeekPositionKind::Specified(specified)) => Ok(specified.number),
            Some(SeekPositionKind::NextCommit(_)) => Ok(height),
            None => Err(bad),
        };
    let start = number(info.start.as_ref())?;
    let stop = match info.stop.as_ref().and_then(|seek| seek.r#type.as_ref()) {
        // With `Oldest` as the end, Fabric delivers only the first requested block.
        Some(SeekPositionKind::Oldest(_)) => start,
        _ => number(info.stop.as_ref())?,
    };
    if stop < start {
        return Err(bad);
    }
    if stop > newest {
        return Err(if info.behavior == SeekBehavior::FailIfNotReady as i32 {
            SeekError::Status(404)
        } else {
            SeekError::Waits
        });
    }
    Ok(start..=stop)
}
