//! Checks the BFT options, the consenters' IDs and identities, and the block validation policy.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::duration;
use fabric_identity::Certificate;
use fabric_proto::Message;
use fabric_proto::configuration::{ConfigGroup, Consenter, Orderers, smartbft};
use fabric_proto::msp::{FabricMspConfig, SerializedIdentity};
use fabric_proto::policies::{
    PolicyType, PrincipalClassification, SignaturePolicyEnvelope, SignatureRule,
};

use super::capability::LEVEL_NO_GLOBAL;
use super::certificate::{Authorities, readable};
use super::consensus::{ConsenterEntry, msp_config};
use super::{Linter, Severity, path_of};
use crate::model::Release;
use crate::tree::{ORDERER, bft_quorum};

impl Linter<'_> {
    pub(super) fn bft(&mut self, metadata: &[u8], path: &str, group: &ConfigGroup) {
        if self.target.release < Release::V3_1 || self.root_level() < LEVEL_NO_GLOBAL {
            self.add(
                Severity::Refused,
                "bft-capability",
                path,
                "BFT requires Fabric 3.x nodes and channel capability V3_0",
                "upgrade the nodes and raise the capability, or use etcdraft",
            );
        }
        match smartbft::Options::decode(metadata) {
            Err(error) => self.undecodable(path, &error),
            Ok(options) => self.bft_options(path, &options),
        }
        let place = format!("{}/Orderers", path_of(ORDERER));
        let orderers: Orderers = self
            .value(group, &path_of(ORDERER), "Orderers")
            .unwrap_or_default();
        let consenters = orderers.consenter_mapping;
        let ids: BTreeSet<u32> = consenters.iter().map(|one| one.id).collect();
        if ids.len() < consenters.len() || ids.contains(&0) {
            self.add(
                Severity::Refused,
                "bft-identifiers",
                place.clone(),
                "consenter IDs are missing or not unique, so orderers reject the channel",
                "give each consenter a unique ID, starting at 1",
            );
        }
        let known: BTreeSet<String> = group
            .groups
            .values()
            .filter_map(msp_config)
            .map(|msp| msp.name)
            .collect();
        for one in &consenters {
            if !known.contains(&one.msp_id) {
                self.add(
                    Severity::Refused,
                    "bft-organization",
                    place.clone(),
                    format!(
                        "consenter {} belongs to `{}`, which is not an orderer organization of this channel",
                        one.id, one.msp_id
                    ),
                    "use the MSP ID of an orderer organization",
                );
            }
            let what = format!("the identity of consenter {}", one.id);
            if let Some(identity) = self.read_one(&place, &what, &one.identity) {
                self.bft_identity(&place, one, &identity, group);
            }
        }
        if (1..4).contains(&consenters.len()) {
            self.add(
                Severity::Warning,
                "bft-few",
                place.clone(),
                format!(
                    "with fewer than 4 consenters (found {}), BFT cannot tolerate any failure",
                    consenters.len()
                ),
                "use at least 4 consenters",
            );
        }
        self.bft_validation(&consenters, group);
        let members: Vec<ConsenterEntry> = consenters
            .into_iter()
            .map(|one| ConsenterEntry {
                host: one.host,
                port: one.port,
                certificates: [one.client_tls_cert, one.server_tls_cert],
            })
            .collect();
        self.members(&place, &members);
    }

    /// Checks that a consenter's identity is a member of its organization. Otherwise its block signatures do not count.
    fn bft_identity(
        &mut self,
        place: &str,
        consenter: &Consenter,
        identity: &Certificate,
        group: &ConfigGroup,
    ) {
        let of_it = |msp: &FabricMspConfig| msp.name == consenter.msp_id;
        let Some(msp) = group.groups.values().filter_map(msp_config).find(of_it) else {
            return;
        };
        let authorities = Authorities {
            roots: readable(&msp.root_certs),
            intermediates: readable(&msp.intermediate_certs),
        };
        let fault = if identity.is_ca() {
            Some("is a CA certificate".to_owned())
        } else {
            authorities
                .chain_error(identity)
                .map(|error| format!("was not issued by a CA of `{}` ({error})", consenter.msp_id))
        };
        if let Some(fault) = fault {
            self.add(
                Severity::Broken,
                "bft-identity",
                place,
                format!(
                    "the identity of consenter {} {fault}, so its block signatures do not count",
                    consenter.id
                ),
                "use the certificate that the orderer signs with",
            );
        }
    }

    fn bft_options(&mut self, path: &str, options: &smartbft::Options) {
        if options.leader_rotation == smartbft::LeaderRotation::On as i32 {
            let (severity, what) = if options.decisions_per_leader == 0 {
                (
                    Severity::Refused,
                    "leader_rotation is on but decisions_per_leader is 0, so orderers reject the channel",
                )
            } else {
                (
                    Severity::Broken,
                    "leader_rotation is on: orderers accept this in block 0, but then reject every channel update",
                )
            };
            self.add(
                severity,
                "bft-options",
                path,
                what,
                "leave leader_rotation unspecified",
            );
        }
        for (name, number) in [
            (
                "incoming_message_buffer_size",
                options.incoming_message_buffer_size,
            ),
            ("request_pool_size", options.request_pool_size),
            ("leader_heartbeat_count", options.leader_heartbeat_count),
        ] {
            if number == 0 {
                self.bft_option(path, format!("{name} is 0, expected a positive number"));
            }
        }
        let mut lengths = BTreeMap::new();
        for (name, text) in [
            (
                "request_batch_max_interval",
                &options.request_batch_max_interval,
            ),
            ("request_forward_timeout", &options.request_forward_timeout),
            (
                "request_complain_timeout",
                &options.request_complain_timeout,
            ),
            (
                "request_auto_remove_timeout",
                &options.request_auto_remove_timeout,
            ),
            (
                "view_change_resend_interval",
                &options.view_change_resend_interval,
            ),
            ("view_change_timeout", &options.view_change_timeout),
            (
                "leader_heartbeat_timeout",
                &options.leader_heartbeat_timeout,
            ),
            ("collect_timeout", &options.collect_timeout),
        ] {
            match duration::parse(text).filter(|length| !length.is_zero()) {
                Some(length) => {
                    lengths.insert(name, length);
                }
                None => self.bft_option(
                    path,
                    format!("{name} is `{text}`, expected a positive duration"),
                ),
            }
        }
        // Check pairs of options in which the first must not exceed the second. The SmartBFT library enforces the same in
        // `Configuration.Validate`.
        for (less, more) in [
            ("request_forward_timeout", "request_complain_timeout"),
            ("request_complain_timeout", "request_auto_remove_timeout"),
            ("view_change_resend_interval", "view_change_timeout"),
        ] {
            if let (Some(low), Some(high)) = (lengths.get(less), lengths.get(more))
                && low > high
            {
                self.bft_option(path, format!("{less} is greater than {more}"));
            }
        }
    }

    fn bft_option(&mut self, path: &str, fault: String) {
        self.add(
            Severity::Refused,
            "bft-options",
            path,
            format!("{fault}; orderers reject the channel"),
            "use the values from Fabric's sample configuration",
        );
    }

    /// Checks that the block validation policy requires signatures from a quorum of exactly these consenters.
    fn bft_validation(&mut self, consenters: &[Consenter], group: &ConfigGroup) {
        let Some(policy) = group
            .policies
            .get("BlockValidation")
            .and_then(|one| one.policy.as_ref())
        else {
            return;
        };
        let rule = SignaturePolicyEnvelope::decode(policy.value.as_slice()).ok();
        let fits = policy.r#type == PolicyType::Signature as i32
            && rule.is_some_and(|rule| {
                let threshold = match rule.rule.and_then(|rule| rule.r#type) {
                    Some(SignatureRule::NOutOf(gate)) => usize::try_from(gate.n).unwrap_or(0),
                    _ => 0,
                };
                let identities: BTreeSet<Vec<u8>> = rule
                    .identities
                    .into_iter()
                    .filter(|one| {
                        one.principal_classification == PrincipalClassification::Identity as i32
                    })
                    .map(|one| one.principal)
                    .collect();
                let expected: BTreeSet<Vec<u8>> = consenters
                    .iter()
                    .map(|one| {
                        SerializedIdentity {
                            mspid: one.msp_id.clone(),
                            id_bytes: one.identity.clone(),
                        }
                        .encode_to_vec()
                    })
                    .collect();
                threshold == bft_quorum(consenters.len()) && identities == expected
            });
        if !fits {
            self.add(
                Severity::Broken,
                "bft-block-validation",
                format!("{}/BlockValidation", path_of(ORDERER)),
                format!(
                    "the policy does not require {} of the consenter identities, so blocks can have the wrong signers or too few signatures",
                    bft_quorum(consenters.len())
                ),
                "regenerate the policy whenever a consenter changes",
            );
        }
    }
}
