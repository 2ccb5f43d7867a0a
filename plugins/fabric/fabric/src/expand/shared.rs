//! Expands the subjects that belong to no single organization: channels, chaincodes and brokers.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_channel::policy;
use fabric_channel::read::organization_group;
use fabric_channel::tree::ORDERER;
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{CHAIN, Release, extra, kind, port, role};
use serde_json::json;

use super::new_subjects::{NewSubjects, with_extra};
use super::orgs::{Org, ordering_elsewhere};
use super::servers::{Servers, digest};
use super::{chaincode_files, server_settings};
use crate::input::{self, key};
use crate::{data, docker, imported_channel, names};

/// Returns the channel subjects, each with its members.
pub fn channels(
    new_subjects: &mut NewSubjects<'_>,
    orgs: &[Org],
) -> Result<Vec<Subject>, Diagnostics> {
    let numbered = |index: u32| input::Channel {
        name: format!("channel{}", index.saturating_add(1)),
        ..input::Channel::default()
    };
    let entries = input::list(new_subjects.spec, key::CHANNELS, numbered)?.unwrap_or_default();
    let namespace = new_subjects.spec.namespace.clone();
    let mut seen = BTreeSet::new();
    let mut all = Vec::new();
    for (index, entry) in entries.into_iter().enumerate() {
        let path = format!("/{}/{index}", key::CHANNELS);
        if let Some(why) = names::not_a_channel(&entry.name) {
            let message = format!("channel {:?}: {why}", entry.name);
            return Err(refuse("channel", &format!("{path}/name"), message));
        }
        if !seen.insert(entry.name.clone()) {
            let message = format!("two channels are named {}", entry.name);
            return Err(refuse("channel", &format!("{path}/name"), message));
        }
        check_snapshot_peers(orgs, &entry, &path)?;
        let block = entry
            .block
            .as_ref()
            .map(|text| imported_channel::parse(&entry.name, text, &format!("{path}/block")))
            .transpose()?;
        let is_in_block = |org: &&Org| {
            block.as_ref().is_none_or(|block| {
                organization_group(&block.group, ORDERER, &org.msp_id).is_some()
            })
        };
        let mut ordering: Vec<String> = orgs
            .iter()
            .filter(|org| !org.orderers.is_empty())
            .filter(is_in_block)
            .map(Org::id)
            .collect();
        if ordering.is_empty() {
            ordering = ordering_elsewhere(new_subjects.spec);
        }
        let about = extra::Channel {
            orgs: members(orgs, &entry, &path)?,
            ordering,
            policies: entry.policies.clone(),
            block: entry.block.clone(),
            snapshot_peers: entry.snapshot_peers.clone(),
        };
        if about.ordering.is_empty() && block.is_none() {
            let message = format!("channel {} has no ordering organization", entry.name);
            let hint = "give an organization `ordering: true` and at least one orderer";
            return Err(refuse_with("channel", &path, message, hint));
        }
        let subject = new_subjects.subject(kind::CHANNEL, &entry.name, Some(CHAIN), &namespace);
        all.push(with_extra(subject, &about));
    }
    Ok(all)
}

/// Checks the names in `snapshotPeers`, because a misspelled name would make the peer join from block 0.
fn check_snapshot_peers(
    orgs: &[Org],
    entry: &input::Channel,
    path: &str,
) -> Result<(), Diagnostics> {
    for (index, name) in entry.snapshot_peers.iter().enumerate() {
        let (peer, org_name) = name.split_once('.').unwrap_or_default();
        let mut peers = orgs
            .iter()
            .filter(|org| org.entry.name == org_name)
            .flat_map(|org| &org.peers);
        if !peers.any(|node| node.name == peer) {
            let message = format!("channel {}: peer {name} not found", entry.name);
            return Err(refuse_with(
                "channel",
                &format!("{path}/snapshotPeers/{index}"),
                message,
                "use PEER.ORG, such as peer0.org1",
            ));
        }
    }
    Ok(())
}

fn members(orgs: &[Org], entry: &input::Channel, path: &str) -> Result<Vec<String>, Diagnostics> {
    let with_peers = || orgs.iter().filter(|org| !org.peers.is_empty());
    let mut members = Vec::new();
    for (index, name) in entry.orgs.iter().enumerate() {
        let Some(org) = with_peers().find(|org| org.entry.name == *name) else {
            // Skip an organization without peers in an imported channel. Its peers have not moved to this chain yet.
            if entry.block.is_some() && orgs.iter().any(|org| org.entry.name == *name) {
                continue;
            }
            let known: Vec<&str> = with_peers().map(|org| org.entry.name.as_str()).collect();
            let message = format!(
                "channel {}: organization {name} does not exist or has no peers",
                entry.name
            );
            let hint = format!("organizations with peers: {}", known.join(", "));
            return Err(refuse_with(
                "channel",
                &format!("{path}/orgs/{index}"),
                message,
                hint,
            ));
        };
        members.push(org.id());
    }
    if entry.orgs.is_empty() {
        members.extend(with_peers().map(Org::id));
    }
    if members.is_empty() && entry.block.is_none() {
        let message = format!("channel {}: no organization has peers", entry.name);
        return Err(refuse("channel", path, message));
    }
    Ok(members)
}

/// Returns the chaincode subjects. For chaincode that runs as a server, also returns the servers of each channel member.
pub fn chaincodes(
    new_subjects: &mut NewSubjects<'_>,
    orgs: &[Org],
    channels: &[Subject],
) -> Result<Vec<Subject>, Diagnostics> {
    let numbered = |index: u32| input::Chaincode {
        name: format!("chaincode{}", index.saturating_add(1)),
        ..input::Chaincode::default()
    };
    let entries = input::list(new_subjects.spec, key::CHAINCODES, numbered)?.unwrap_or_default();
    let serves = new_subjects
        .spec
        .services
        .iter()
        .filter(|service| service.role == role::CHAINCODE)
        .flat_map(|service| &service.ports)
        .find(|listener| listener.name == port::CHAINCODE)
        .map(|listener| listener.number);
    let namespace = new_subjects.spec.namespace.clone();
    let release = Release::of(&new_subjects.spec.release);
    let mut seen = BTreeSet::new();
    let mut all = Vec::new();
    for (index, entry) in entries.iter().enumerate() {
        let path = format!("/{}/{index}", key::CHAINCODES);
        let mut about = about(entry, channels, &path)?;
        chaincode_files::read(entry, &mut about, &path)?;
        // Store a hash of the chaincode's settings, so that a hook can upgrade the chaincode when they change. Skip this in Fabric 1.4,
        // where an upgrade needs a code file from the user and a hook therefore cannot perform it.
        if !release.is_some_and(Release::system_channel) {
            about.digest = approval_digest(&about, serves.is_some());
        }
        data::check(&about, release, &path)?;
        server_settings::check(&about, serves.is_some(), &path)?;
        let channel = about.channel.rsplit('/').next().unwrap_or_default();
        let is_shared = entries
            .iter()
            .filter(|other| other.name == entry.name)
            .count()
            > 1;
        let name = subject_name(new_subjects, &about, channel, is_shared);
        let id = format!("{}/{name}", kind::CHAINCODE);
        if new_subjects.is_new(&id) {
            data::check_indexes(&about, &path)?;
            let services = &new_subjects.spec.services;
            let fault =
                release.and_then(|known| docker::fault(services, known, &entry.name, &path));
            if let Some(fault) = fault {
                return Err(vec![fault]);
            }
        }
        if let Some(why) = names::not_an_image(&about.image).filter(|_| new_subjects.is_new(&id)) {
            let message = format!("chaincode {}: image {:?}: {why}", entry.name, about.image);
            return Err(refuse("image", &format!("{path}/image"), message));
        }
        if !seen.insert((entry.name.clone(), about.channel.clone())) {
            let message = format!(
                "two chaincodes on channel {channel} are named {}",
                entry.name
            );
            return Err(refuse("chaincode", &format!("{path}/name"), message));
        }
        let recorded = new_subjects.recorded(&id);
        check_code(&about, serves.is_some(), recorded.as_ref(), &path)?;
        let members: Vec<String> = channels
            .iter()
            .find(|subject| subject.id == about.channel)
            .map(|subject| extra::of::<extra::Channel>(subject).map(|details| details.orgs))
            .transpose()?
            .unwrap_or_default();
        let subject =
            new_subjects.subject(kind::CHAINCODE, &name, Some(&about.channel), &namespace);
        all.push(with_extra(subject, &about));
        let Some(port) = serves else { continue };
        let deployment = Servers {
            chaincode_id: &id,
            chaincode: &about,
            channel: (name != entry.name).then_some(channel),
            port,
            keeps_earlier: entry.committed_version.as_ref() != Some(&about.version),
            path: &path,
        };
        for org in orgs.iter().filter(|org| members.contains(&org.id())) {
            all.extend(deployment.of_org(new_subjects, org)?);
        }
    }
    Ok(all)
}

/// The name of a chaincode's subject: `NAME`, or `NAME.CHANNEL` if several channels have a chaincode of that name. A chaincode's
/// name has no dot. An existing subject keeps its name, because its servers and packages are named after it.
fn subject_name(
    new_subjects: &NewSubjects<'_>,
    chaincode: &extra::Chaincode,
    channel: &str,
    is_shared: bool,
) -> String {
    let qualified = format!("{}.{channel}", chaincode.name);
    let is_on_channel = |name: &str| {
        let id = format!("{}/{name}", kind::CHAINCODE);
        let recorded = new_subjects.recorded::<extra::Chaincode>(&id);
        recorded.is_some_and(|old| old.channel == chaincode.channel)
    };
    if is_on_channel(&qualified) || (is_shared && !is_on_channel(&chaincode.name)) {
        qualified
    } else {
        chaincode.name.clone()
    }
}

/// Refuses a chaincode whose servers would have nothing to run.
fn check_code(
    chaincode: &extra::Chaincode,
    has_servers: bool,
    recorded: Option<&extra::Chaincode>,
    path: &str,
) -> Result<(), Diagnostics> {
    let (name, image) = (&chaincode.name, &chaincode.image);
    // Do not reject an image value that is already stored.
    // Earlier releases accepted a path as the image, and such chains must still load.
    let is_stored = recorded.is_some_and(|old| old.digest.is_empty() || old.image == *image);
    if !is_stored && image.starts_with(['.', '/']) {
        let message = format!("chaincode {name}: image {image:?} is a path");
        let hint = format!("to build the chaincode from this folder, set `source: {image}`");
        return Err(refuse_with(
            "image",
            &format!("{path}/image"),
            message,
            hint,
        ));
    }
    if has_servers && image.is_empty() && chaincode.source.is_none() {
        let message = format!("chaincode {name} has no image or source");
        let hint = format!(
            "pass `--chaincode {name}=./FOLDER`, or `--chaincode {name}=IMAGE` with an image that runs as a chaincode server"
        );
        return Err(refuse_with("chaincode", path, message, hint));
    }
    Ok(())
}

/// Returns a hash of everything that organizations approve: the definition and the package.
/// For chaincode that runs as a server, the image is not part of the package.
fn approval_digest(chaincode: &extra::Chaincode, has_servers: bool) -> String {
    let code = match &chaincode.source {
        Some(source) => Some(&source.digest),
        None => (!has_servers).then_some(&chaincode.image),
    };
    let mut approved = json!([
        chaincode.channel,
        chaincode.version,
        chaincode.policy,
        chaincode.init_required,
        chaincode.collections,
        chaincode.indexes,
        chaincode.tls,
        code,
    ]);
    if let (Some(values), Some(port)) = (approved.as_array_mut(), chaincode.port) {
        values.push(port.into());
    }
    digest(&approved)
}

fn about(
    entry: &input::Chaincode,
    channels: &[Subject],
    path: &str,
) -> Result<extra::Chaincode, Diagnostics> {
    if let Some(why) = names::not_a_chaincode(&entry.name) {
        let message = format!("chaincode {:?}: {why}", entry.name);
        return Err(refuse("chaincode", &format!("{path}/name"), message));
    }
    let version = entry.version.clone().unwrap_or_else(|| "1.0".to_owned());
    if let Some(why) = names::not_a_version(&version) {
        let message = format!("chaincode {}: version {version:?}: {why}", entry.name);
        return Err(refuse("chaincode", &format!("{path}/version"), message));
    }
    if let Some(why) = entry.policy.as_deref().and_then(not_a_policy) {
        let message = format!("chaincode {}: {why}", entry.name);
        let hint = "use a policy over MSP IDs, such as `OR('Org1MSP.peer','Org2MSP.peer')`, or a channel policy, such as \
         `/Channel/Application/Endorsement`";
        return Err(refuse_with(
            "policy",
            &format!("{path}/policy"),
            message,
            hint,
        ));
    }
    let known = || {
        let names: Vec<&str> = channels
            .iter()
            .map(|channel| channel.name.as_str())
            .collect();
        names.join(", ")
    };
    let channel = match (&entry.channel, channels) {
        (Some(name), _) => channels.iter().find(|channel| channel.name == *name),
        (None, [only]) => Some(only),
        (None, _) => None,
    };
    let Some(channel) = channel else {
        let (message, hint) = match &entry.channel {
            Some(name) => (
                format!("chaincode {}: channel {name} not found", entry.name),
                format!("channels: {}", known()),
            ),
            None if channels.is_empty() => (
                format!("chaincode {} needs a channel", entry.name),
                "create one with `--channel mychannel`".to_owned(),
            ),
            None => (
                format!(
                    "chaincode {} must specify a channel, because the chain has several",
                    entry.name
                ),
                format!("in chain.yaml, set `channel` to one of: {}", known()),
            ),
        };
        return Err(refuse_with(
            "chaincode",
            &format!("{path}/channel"),
            message,
            hint,
        ));
    };
    Ok(extra::Chaincode {
        name: entry.name.clone(),
        channel: channel.id.clone(),
        version,
        image: entry.image.clone().unwrap_or_default(),
        policy: entry.policy.clone().unwrap_or_default(),
        init_required: entry.init_required,
        init_args: entry.init_args.clone(),
        collections: entry.collections.clone().unwrap_or_default(),
        indexes: entry.indexes.clone(),
        tls: entry.tls,
        env: entry.env.plain.clone(),
        secret_env: entry.env.secret.clone(),
        resources: entry.resources.clone(),
        port: entry.port,
        command: entry.command.clone(),
        ..extra::Chaincode::default()
    })
}

/// Returns an error message if `text` is not an endorsement policy or can never be satisfied. Whether its organizations are channel
/// members is checked later.
fn not_a_policy(text: &str) -> Option<String> {
    if text.is_empty() {
        return None;
    }
    if text.starts_with('/') {
        return (!data::is_policy_path(text)).then(|| {
            format!(
                "invalid policy path {text:?}: it must start with /Channel/ and end with a name"
            )
        });
    }
    match policy::parse_signature(text) {
        Err(fault) => Some(fault.to_string()),
        Ok(rule) => {
            let all = policy::policy_members(&rule);
            let met = policy::satisfiable_signature(&rule, &all);
            (!met).then(|| {
                format!(
                    "policy `{text}` requires more signatures than its organizations can provide"
                )
            })
        }
    }
}

/// The default numbers of `ZooKeeper` servers and Kafka brokers.
const BROKERS: [(&str, &str, u32); 2] = [
    (kind::ZOOKEEPER, key::ZOOKEEPERS, 3),
    (kind::KAFKA, key::KAFKAS, 4),
];

/// Returns the subjects for the Kafka brokers and `ZooKeeper` servers, if the orderers need them.
pub fn brokers(new_subjects: &mut NewSubjects<'_>) -> Result<Vec<Subject>, Diagnostics> {
    let filled = new_subjects
        .spec
        .services
        .iter()
        .any(|service| service.role == role::KAFKA);
    let (chain, namespace) = (
        new_subjects.spec.chain.clone(),
        new_subjects.spec.namespace.clone(),
    );
    let mut all = Vec::new();
    for (of_kind, key, usual) in BROKERS {
        let count = input::count(new_subjects.spec, key)?;
        if !filled {
            if count.is_some() {
                let message = format!("{key}: no plugin is selected for the role `kafka`");
                let hint = "add `--kafka kafka_zookeeper`";
                return Err(refuse_with(key, &format!("/{key}"), message, hint));
            }
            continue;
        }
        for n in 0..count.unwrap_or(usual) {
            let name = format!("{of_kind}{n}");
            let service = format!("{chain}-{name}");
            crate::names::check_workload(&service, (CHAIN, &chain), "/chain")?;
            let subject = new_subjects.subject(of_kind, &name, Some(CHAIN), &namespace);
            all.push(new_subjects.pod(subject, &service, &service, None));
        }
    }
    Ok(all)
}
