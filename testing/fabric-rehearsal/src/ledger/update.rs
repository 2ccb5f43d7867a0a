//! Validates and applies channel config updates, as an orderer does.

use std::collections::BTreeMap;

use fabric_channel::model::Consensus;
use fabric_channel::read::channel_model;
use fabric_channel::tree::{ADMINS, APPLICATION, CONSORTIUMS, ORDERER, bft_block_validation};
use fabric_channel::update::review;
use fabric_proto::Message as _;
use fabric_proto::common::SignatureHeader;
use fabric_proto::configuration::{
    Config, ConfigGroup, ConfigPolicy, ConfigUpdate, ConfigUpdateEnvelope, ConfigValue, Consortium,
};
use fabric_proto::policies::Policy;

use super::member::{OrgMsp, VerifiedIdentity, verify_identity};
use super::message::{Audit, DecodedEnvelope};
use super::policy::is_resolved_satisfied;

/// The policy that protects the `Application` group of a new channel until the config update replaces it.
const CREATION: &str = "ChannelCreationPolicy";

/// Extracts the config update from a decoded envelope.
pub fn read(decoded: &DecodedEnvelope) -> Result<(ConfigUpdateEnvelope, ConfigUpdate), String> {
    let signed_update = ConfigUpdateEnvelope::decode(decoded.data.as_slice())
        .map_err(|error| format!("config update envelope: {error}"))?;
    let update = ConfigUpdate::decode(signed_update.config_update.as_slice())
        .map_err(|error| format!("config update: {error}"))?;
    if update.channel_id != decoded.channel.channel_id {
        return Err(format!(
            "config update is of channel {:?}, its envelope of {:?}",
            update.channel_id, decoded.channel.channel_id
        ));
    }
    Ok((signed_update, update))
}

/// Verifies the signatures on a config update and returns the signers.
fn signers(
    signed_update: &ConfigUpdateEnvelope,
    members: &[OrgMsp],
    now_ms: u64,
    audit: &mut Audit,
) -> Result<Vec<VerifiedIdentity>, String> {
    let mut people = Vec::new();
    for signature in &signed_update.signatures {
        let header = SignatureHeader::decode(signature.signature_header.as_slice())
            .map_err(|error| format!("signature header: {error}"))?;
        if header.nonce.is_empty() {
            return Err("a signature of the change has no nonce".to_owned());
        }
        let who = verify_identity(members, &header.creator, now_ms)?;
        let message = [
            signature.signature_header.as_slice(),
            &signed_update.config_update,
        ]
        .concat();
        audit.verify_signature(&who, &message, &signature.signature)?;
        people.push(who);
    }
    Ok(people)
}

/// Applies a config update and returns the new configuration.
///
/// Fails if the signers do not satisfy the policy of every changed element.
pub fn apply(
    config: &Config,
    members: &[OrgMsp],
    (signed_update, update): (&ConfigUpdateEnvelope, &ConfigUpdate),
    now_ms: u64,
    audit: &mut Audit,
) -> Result<Config, String> {
    let people = signers(signed_update, members, now_ms, audit)?;
    let review =
        review(config, update).map_err(|error| format!("error authorizing update: {error}"))?;
    let root = config.channel_group.clone().unwrap_or_default();
    for change in &review.changes {
        let met = change
            .policy
            .as_ref()
            .is_some_and(|policy| is_resolved_satisfied(&root, policy, &people));
        if !met {
            let by: Vec<&str> = people.iter().map(|signer| signer.msp_id.as_str()).collect();
            return Err(format!(
                "error authorizing update: policy for {} not satisfied by [{}]: implicit policy evaluation failed",
                change.element,
                by.join(", ")
            ));
        }
    }
    Ok(review.result)
}

/// Builds the base configuration to which a channel creation request is applied. It contains the orderers of the system channel and the
/// consortium members that the request names.
pub fn template(system: &ConfigGroup, update: &ConfigUpdate) -> Result<Config, String> {
    let write = update.write_set.as_ref().ok_or("no write set")?;
    let said = write
        .values
        .get("Consortium")
        .ok_or("config update does not name a consortium")?;
    let name = Consortium::decode(said.value.as_slice())
        .map_err(|error| error.to_string())?
        .name;
    let consortium = system
        .groups
        .get(CONSORTIUMS)
        .and_then(|consortiums| consortiums.groups.get(&name))
        .ok_or_else(|| format!("unknown consortium name: {name}"))?;
    let policy = consortium
        .values
        .get(CREATION)
        .ok_or("the consortium has no creation policy")?;
    let policy = Policy::decode(policy.value.as_slice()).map_err(|error| error.to_string())?;
    let named = write
        .groups
        .get(APPLICATION)
        .ok_or("config update has no group Application")?;
    if named.version != 1 {
        return Err(format!(
            "expected version 1 of group Application, found {}",
            named.version
        ));
    }
    if named.groups.is_empty() {
        return Err("config update names no members".to_owned());
    }
    let mut members = BTreeMap::new();
    for org in named.groups.keys() {
        let group = consortium.groups.get(org).ok_or_else(|| {
            format!("attempted to include member {org} which is not in the consortium")
        })?;
        members.insert(org.clone(), group.clone());
    }
    let application = ConfigGroup {
        groups: members,
        policies: BTreeMap::from([(
            CREATION.to_owned(),
            ConfigPolicy {
                policy: Some(policy),
                ..ConfigPolicy::default()
            },
        )]),
        mod_policy: CREATION.to_owned(),
        ..ConfigGroup::default()
    };
    let mut root = ConfigGroup {
        values: system.values.clone(),
        policies: system.policies.clone(),
        mod_policy: system.mod_policy.clone(),
        ..ConfigGroup::default()
    };
    root.values.insert(
        "Consortium".to_owned(),
        ConfigValue {
            value: Consortium { name }.encode_to_vec(),
            mod_policy: ADMINS.to_owned(),
            ..ConfigValue::default()
        },
    );
    let orderers = system.groups.get(ORDERER).ok_or("no group Orderer")?;
    root.groups.insert(ORDERER.to_owned(), orderers.clone());
    root.groups.insert(APPLICATION.to_owned(), application);
    versions(&mut root);
    Ok(Config {
        sequence: 0,
        channel_group: Some(root),
    })
}

fn versions(group: &mut ConfigGroup) {
    group.version = 0;
    for value in group.values.values_mut() {
        value.version = 0;
    }
    for policy in group.policies.values_mut() {
        policy.version = 0;
    }
    for below in group.groups.values_mut() {
        versions(below);
    }
}

/// Checks that the `BlockValidation` policy of a BFT channel is exactly the signature policy of its consenters, in the same order.
/// BFT orderers reject any other policy.
pub fn check_block_validation_policy(name: &str, root: &ConfigGroup) -> Result<(), String> {
    let model = channel_model(name, root).map_err(|error| error.to_string())?;
    let Some(Consensus::Bft { consenters, .. }) = model.orderer.map(|orderer| orderer.consensus)
    else {
        return Ok(());
    };
    let policies = root.groups.get(ORDERER).map(|group| &group.policies);
    let found = policies.and_then(|policies| policies.get("BlockValidation"));
    if found.and_then(|entry| entry.policy.as_ref()) == Some(&bft_block_validation(&consenters)) {
        return Ok(());
    }
    Err("block validation policy should be a signature policy of the consenters".to_owned())
}
