//! Validates and stores the config block of a channel that another tool created.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::{Blob, CallContext, Configured, Diagnostics, Item, Subject, warning};
use fabric_channel::block::{ConfigBlock, block_data_hash, decode_config_block};
use fabric_channel::read::{msp_of, organization_group, release_of};
use fabric_channel::tree::{APPLICATION, ORDERER};
use fabric_identity::Certificate;
use fabric_proto::Message as _;
use fabric_service::descriptor::text_item;
use fabric_service::facts::{Ordering, OrgIdentity};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{CHAIN, Network, extra, item, kind, role};

use crate::config::consenters::consensus_type;
use crate::first_block::{NONCE, channel_release};

/// Fabric 1.4.0 wrote four metadata entries, and later versions write five. A node crashes on a block with too few.
const MIN_METADATA: usize = 4;

/// Parses the `block` of a channel's entry. `path` points to the key in the spec.
pub fn parse(channel: &str, base64: &str, path: &str) -> Result<ConfigBlock, Diagnostics> {
    let invalid = |why: &str| {
        let hint = format!(
            "fetch the block with `peer channel fetch config {channel}.block -c {channel}`"
        );
        refuse_with(
            "block",
            path,
            format!("channel {channel}: invalid config block: {why}"),
            hint,
        )
    };
    let bytes = BASE64
        .decode(base64.split_whitespace().collect::<String>())
        .map_err(|_| invalid("expected a path"))?;
    let config = decode_config_block(&bytes).map_err(|error| invalid(&error.to_string()))?;
    if config.channel_id() != channel {
        return Err(invalid(&format!(
            "it belongs to channel {}",
            config.channel_id()
        )));
    }
    let block = &config.block;
    let has_hash = block
        .header
        .as_ref()
        .zip(block.data.as_ref())
        .is_some_and(|(header, data)| header.data_hash == block_data_hash(data));
    if !has_hash
        || block
            .metadata
            .as_ref()
            .is_none_or(|slots| slots.metadata.len() < MIN_METADATA)
    {
        return Err(invalid("the file is damaged"));
    }
    if !config.group.groups.contains_key(APPLICATION) {
        return Err(invalid("it belongs to a system channel"));
    }
    Ok(config)
}

/// Returns a marker that is stored with a new channel if that channel is imported from another tool. Fails if the user added the `block`
/// setting to a channel that this chain created.
pub fn provision(at: &CallContext<'_>, channel: &Subject) -> Result<Option<Item>, Diagnostics> {
    if extra::of::<extra::Channel>(channel)?.block.is_none() || at.kept(item::IMPORTED).is_some() {
        return Ok(None);
    }
    if at.kept(NONCE).is_some() {
        let message = format!(
            "channel {} was created by this chain, so it cannot have a `block`",
            channel.name
        );
        return Err(refuse_with(
            "block",
            "/channels",
            message,
            "to join an existing channel with this name, create a new chain",
        ));
    }
    Ok(Some(text_item(item::IMPORTED, "true", false)))
}

/// Stores the block. Fails if the chain's release, consensus type or CAs do not match it.
pub fn configure(
    at: &CallContext<'_>,
    network: &Network,
    channel: &Subject,
    base64: &str,
) -> Result<Configured, Diagnostics> {
    let name = &channel.name;
    let config = parse(name, base64, "/channels")?;
    if network.release.system_channel()
        || release_of(&config.group) > channel_release(network.release)
    {
        let message = format!(
            "joining channel {name} requires a newer release than {}",
            network.release.name()
        );
        return Err(refuse("release", "/release", message));
    }
    let ordering: Ordering = at.fact(CHAIN, role::ORDERER)?;
    let consensus = consensus_type(&config.group).unwrap_or_default().r#type;
    if consensus != ordering.kind {
        let message = format!(
            "channel {name} has consensus type {consensus}, but the chain uses {}",
            ordering.kind
        );
        return Err(refuse_with(
            "orderer",
            "/channels",
            message,
            "use the channel's newest config block, and select the matching plugin with --orderer",
        ));
    }
    let members = extra::of::<extra::Channel>(channel)?.orgs;
    let mut notes = Vec::new();
    for org in network.of_kind(kind::ORG).filter(|org| !org.foreign) {
        let identity: OrgIdentity = at.fact(&org.id, role::MSP)?;
        let msp_id = &identity.msp_id;
        let group = [APPLICATION, ORDERER]
            .into_iter()
            .find_map(|section| organization_group(&config.group, section, msp_id));
        let own_key = public_key(identity.ca_certificate.as_bytes());
        match group.and_then(msp_of) {
            Some(msp)
                if !msp
                    .root_certs
                    .iter()
                    .any(|root| public_key(root) == own_key) =>
            {
                let message = format!(
                    "channel {name} has another root CA for {msp_id} than organization {}",
                    org.name
                );
                return Err(refuse_with(
                    "block",
                    "/channels",
                    message,
                    "import the organization's keys with --msp-import FOLDER",
                ));
            }
            None if members.contains(&org.id) => {
                let message = format!(
                    "the block of channel {name} does not list {msp_id}; its peers receive blocks only after it becomes a member"
                );
                notes.push(warning("block", "/channels", message));
            }
            _ => {}
        }
    }
    Ok(Configured {
        files: vec![Blob {
            name: item::BLOCK.to_owned(),
            bytes: config.block.encode_to_vec(),
        }],
        facts: "{}".to_owned(),
        fingerprint: Some(BASE64.encode(config.hash())),
        notes,
    })
}

fn public_key(pem: &[u8]) -> Option<Vec<u8>> {
    let certificates = Certificate::parse_pem_all(str::from_utf8(pem).ok()?).ok()?;
    Some(certificates.first()?.subject_public_key_info().to_vec())
}
