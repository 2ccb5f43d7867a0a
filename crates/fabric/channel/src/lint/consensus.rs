//! Checks the consensus type, its options and its consenters.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::duration;
use fabric_identity::Certificate;
use fabric_identity::check::{self, ChainError};
use fabric_identity::validity::ValidityState;
use fabric_proto::Message;
use fabric_proto::configuration::{
    ConfigGroup, ConsensusState, ConsensusType, KafkaBrokers, etcdraft,
};
use fabric_proto::msp::{FabricMspConfig, MspConfig};

use super::capability::LEVEL_NO_GLOBAL;
use super::certificate::{Authorities, first, readable};
use super::organization::{is_host, split_address};
use super::{Linter, Severity, path_of};
use crate::model::Release;
use crate::tree::{CONSORTIUMS, ORDERER};

/// The fields that Raft and BFT consenters have in common.
pub(super) struct ConsenterEntry {
    /// The host name that other consenters connect to.
    pub host: String,
    pub port: u32,
    /// The TLS client and server certificates, in that order.
    pub certificates: [Vec<u8>; 2],
}

impl Linter<'_> {
    pub(super) fn consensus(&mut self) {
        if self.target.release >= Release::V3_1 && self.consortiums().is_some() {
            self.add(
                Severity::Refused,
                "system-channel-removed",
                path_of(CONSORTIUMS),
                "this group defines a system channel, which Fabric 3.x does not support",
                "create application channels and join the orderers to each channel",
            );
        }
        let Some(group) = self.orderer() else { return };
        let path = path_of(ORDERER);
        let Some(consensus) = self.value::<ConsensusType>(group, &path, "ConsensusType") else {
            return;
        };
        let place = format!("{path}/ConsensusType");
        match consensus.r#type.as_str() {
            "solo" | "kafka" => self.old_consensus(&consensus.r#type, &place, group),
            "etcdraft" => self.raft(&consensus.metadata, &place),
            "BFT" => self.bft(&consensus.metadata, &place, group),
            other => self.add(
                Severity::Refused,
                "consensus-type",
                place.clone(),
                format!("unknown consensus type `{other}`"),
                "use etcdraft, or BFT with Fabric 3.x",
            ),
        }
        if consensus.state != ConsensusState::Normal as i32 {
            self.add(
                Severity::Warning,
                "maintenance",
                place,
                "the channel is in maintenance mode and rejects transactions",
                "set the state to normal when the migration is complete",
            );
        }
    }

    fn old_consensus(&mut self, name: &str, path: &str, group: &ConfigGroup) {
        let release = self.target.release;
        if release >= Release::V3_1 || self.root_level() >= LEVEL_NO_GLOBAL {
            self.add(
                Severity::Refused,
                "consensus-removed",
                path,
                format!(
                    "Fabric 3.x (and capability V3_0) does not support consensus type `{name}`"
                ),
                "use etcdraft or BFT",
            );
        } else if release > Release::V1_4 {
            let through_system =
                self.consortiums().is_some() || self.root.values.contains_key("Consortium");
            if through_system {
                self.add(
                    Severity::Warning,
                    "consensus-deprecated",
                    path,
                    format!(
                        "consensus type `{name}` is deprecated since Fabric 2.0 and removed in 3.0"
                    ),
                    "migrate to etcdraft",
                );
            } else {
                self.add(
                    Severity::Refused,
                    "consensus-participation",
                    path,
                    format!("an orderer without a system channel cannot join a channel with consensus type `{name}`"),
                    "use etcdraft, or start the orderer with a system channel",
                );
            }
        }
        if name != "kafka" {
            return;
        }
        let brokers: KafkaBrokers = self
            .value(group, &path_of(ORDERER), "KafkaBrokers")
            .unwrap_or_default();
        let valid = !brokers.brokers.is_empty()
            && brokers
                .brokers
                .iter()
                .all(|one| split_address(one).is_some());
        if !valid {
            self.add(
                Severity::Refused,
                "kafka-brokers",
                format!("{}/KafkaBrokers", path_of(ORDERER)),
                "the broker list is empty or has an entry that is not `host:port`, so orderers reject the channel",
                "list the brokers as `host:port`",
            );
        }
    }

    fn raft(&mut self, metadata: &[u8], path: &str) {
        let metadata = match etcdraft::ConfigMetadata::decode(metadata) {
            Ok(metadata) => metadata,
            Err(error) => return self.undecodable(path, &error),
        };
        let options = metadata.options.unwrap_or_default();
        let ticks = [
            options.election_tick,
            options.heartbeat_tick,
            options.max_inflight_blocks,
        ];
        let fault = if ticks.contains(&0) {
            Some("election_tick, heartbeat_tick and max_inflight_blocks must not be 0")
        } else if options.election_tick <= options.heartbeat_tick {
            Some("election_tick must be greater than heartbeat_tick")
        } else if duration::parse(&options.tick_interval).is_none_or(|length| length.is_zero()) {
            Some("tick_interval must be a positive duration")
        } else {
            None
        };
        if let Some(fault) = fault {
            self.add(
                Severity::Refused,
                "raft-options",
                path,
                format!("{fault}; orderers reject the channel"),
                "use Fabric's sample values: tick_interval 500ms, election_tick 10, heartbeat_tick 1, max_inflight_blocks 5",
            );
        }
        let members: Vec<ConsenterEntry> = metadata
            .consenters
            .into_iter()
            .map(|one| ConsenterEntry {
                host: one.host,
                port: one.port,
                certificates: [one.client_tls_cert, one.server_tls_cert],
            })
            .collect();
        match members.len() {
            0 => {}
            1 => self.add(
                Severity::Warning,
                "raft-single",
                path,
                "only one consenter: the channel halts while that orderer is down, and halts permanently if its disk is lost",
                "use 3 or 5 consenters",
            ),
            count if count % 2 == 0 => self.add(
                Severity::Warning,
                "raft-even",
                path,
                format!(
                    "{count} consenters tolerate the loss of {}, the same as with one consenter fewer",
                    (count - 1) / 2
                ),
                "use an odd number of consenters",
            ),
            _ => {}
        }
        self.members(path, &members);
    }

    pub(super) fn undecodable(&mut self, path: &str, error: &fabric_proto::prost::DecodeError) {
        self.add(
            Severity::Refused,
            "value-undecodable",
            path,
            format!("cannot decode the metadata ({error}), so orderers reject the channel"),
            "regenerate the value",
        );
    }

    /// Runs the checks that apply to both Raft and BFT consenters.
    pub(super) fn members(&mut self, path: &str, members: &[ConsenterEntry]) {
        if members.is_empty() {
            self.add(
                Severity::Refused,
                "consenters-empty",
                path,
                "no consenters, so orderers reject the channel",
                "add at least one consenter",
            );
            return;
        }
        let (authorities, without) = self.tls_authorities();
        let all_without = authorities.roots.is_empty();
        for organization in &without {
            let (severity, what) = if all_without {
                (
                    Severity::Refused,
                    "orderers reject the consenter certificates",
                )
            } else {
                (
                    Severity::Warning,
                    "the organization's orderers cannot be consenters",
                )
            };
            self.add(
                severity,
                "tls-roots-missing",
                format!("{}/{organization}/MSP", path_of(ORDERER)),
                format!("no TLS root certificate, so {what}"),
                "add the certificate of the organization's TLS CA",
            );
        }
        let mut addresses = BTreeSet::new();
        let mut owners: BTreeMap<&[u8], String> = BTreeMap::new();
        let mut keys: BTreeMap<Vec<u8>, (String, Certificate)> = BTreeMap::new();
        for member in members {
            let name = format!("{}:{}", member.host, member.port);
            if !is_host(&member.host) || !(1..=65_535).contains(&member.port) {
                self.add(
                    Severity::Broken,
                    "consenter-address",
                    path,
                    format!("consenter `{name}` is unreachable: expected a host and a port"),
                    "set the host and port that the other consenters connect to",
                );
            }
            if !addresses.insert(name.clone()) {
                self.add(
                    Severity::Warning,
                    "consenter-duplicate",
                    path,
                    format!(
                        "two consenters have the address `{name}`, so one of them is unreachable"
                    ),
                    "give each consenter its own address",
                );
            }
            let mut own: Vec<&[u8]> = member.certificates.iter().map(Vec::as_slice).collect();
            own.dedup();
            for certificate in own {
                let read = self.certificate(path, &name, certificate, &authorities);
                if let Some(read) = read {
                    self.check_shared_key(path, &name, read, &mut keys);
                }
                // Skip empty certificates, which the format check has already reported.
                let before = owners.insert(certificate, name.clone());
                if let Some(before) = before.filter(|_| !certificate.is_empty()) {
                    self.add(
                        Severity::Refused,
                        "consenter-certificate-shared",
                        path,
                        format!("`{before}` and `{name}` share a TLS certificate, so orderers reject the channel"),
                        "give each consenter its own certificate",
                    );
                }
            }
            self.check_server_certificate(path, &name, member);
        }
    }

    /// Checks a consenter's TLS certificate in the same way as orderers do. Orderers accept an expired certificate in the channel config,
    /// but TLS clients reject an expired certificate when they connect.
    fn certificate(
        &mut self,
        path: &str,
        name: &str,
        pem: &[u8],
        authorities: &Authorities,
    ) -> Option<Certificate> {
        let what = format!("a TLS certificate of consenter `{name}`");
        let read = self.read_one(path, &what, pem)?;
        if authorities.roots.is_empty() {
            return Some(read);
        }
        let fault = match authorities.chain_error(&read) {
            Some(ChainError::Unknown { .. }) => {
                Some("does not chain to a TLS root of an orderer organization".to_owned())
            }
            Some(error) => Some(format!(
                "does not chain to a TLS root of an orderer organization ({error})"
            )),
            None => check::chain(&read, &authorities.roots, &authorities.intermediates)
                .is_ok_and(|chain| !check::is_client_and_server(&chain))
                .then(|| "is not valid for both client and server authentication".to_owned()),
        };
        if let Some(fault) = fault {
            self.add(
                Severity::Refused,
                "consenter-untrusted",
                path,
                format!("{what} {fault}, so orderers reject the channel"),
                "issue the certificate from the orderer organization's TLS CA, for both client and server authentication",
            );
        }
        if self
            .target
            .now
            .is_some_and(|now| read.validity().at(now) == ValidityState::Expired)
        {
            // Report an expired certificate only as a warning. The consenter may already serve a renewed certificate with the same key.
            // That works, because orderers compare only the public key.
            self.add(
                Severity::Warning,
                "consenter-expired",
                path,
                format!("{what} has expired; the orderer must serve a renewed certificate"),
                "if the orderer still serves the expired certificate, renew it with the same key: kubectl chain run cert-renew",
            );
        }
        Some(read)
    }

    /// Reports consenters that share a TLS key. An orderer finds its own consenter entry by that key.
    fn check_shared_key(
        &mut self,
        path: &str,
        name: &str,
        read: Certificate,
        keys: &mut BTreeMap<Vec<u8>, (String, Certificate)>,
    ) {
        let key = read.subject_public_key_info().to_vec();
        let Some((before, other)) = keys.insert(key, (name.to_owned(), read.clone())) else {
            return;
        };
        if before != name && other != read {
            self.add(
                Severity::Broken,
                "consenter-key-shared",
                path,
                format!("`{before}` and `{name}` share a TLS key, so neither orderer can determine which consenter it is"),
                "give each consenter its own key",
            );
        }
    }

    /// Checks that a consenter's TLS certificate is valid for the consenter's host name. Other consenters connect to that name.
    fn check_server_certificate(&mut self, path: &str, name: &str, member: &ConsenterEntry) {
        let [_, server] = &member.certificates;
        let Some(certificate) = first(server) else {
            return;
        };
        if is_host(&member.host) && !certificate.covers(&member.host) {
            self.add(
                Severity::Broken,
                "consenter-host",
                path,
                format!(
                    "the TLS certificate of consenter `{name}` is not valid for `{}`, so the other consenters reject the connection",
                    member.host
                ),
                "reissue the certificate with this host as a subject alternative name, or use a host that the certificate lists",
            );
        }
        self.servers.push(certificate);
    }

    /// Returns two things: the TLS CAs of all orderer organizations, and the names of the orderer organizations without a TLS root CA.
    fn tls_authorities(&self) -> (Authorities, Vec<String>) {
        let mut all = Authorities::default();
        let mut without = Vec::new();
        // Skip anything that cannot be parsed. The organization checks report it.
        for (name, group) in self.orderer().into_iter().flat_map(|group| &group.groups) {
            let Some(msp) = msp_config(group) else {
                continue;
            };
            if msp.tls_root_certs.is_empty() {
                without.push(name.clone());
            }
            all.roots.extend(readable(&msp.tls_root_certs));
            all.intermediates
                .extend(readable(&msp.tls_intermediate_certs));
        }
        (all, without)
    }
}

/// Decodes the MSP in an organization's group, or returns `None`. Other rules report a missing or malformed MSP.
pub(super) fn msp_config(group: &ConfigGroup) -> Option<FabricMspConfig> {
    let value = group.values.get("MSP")?;
    let config = MspConfig::decode(value.value.as_slice()).ok()?;
    FabricMspConfig::decode(config.config.as_slice()).ok()
}
