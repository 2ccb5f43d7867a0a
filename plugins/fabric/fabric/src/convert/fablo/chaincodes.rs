//! Fablo's `chaincodes`: folders become chaincode from source, and `ccaas` images become servers.

use chain_plugin_sdk::Diagnostics;
use fabric_service::Release;
use fabric_service::extra::Collection;
use serde_json::{Value, json};

use super::channels::Channel;
use super::orgs::Org;
use super::{Global, choice, required, unsupported, variables};
use crate::convert::notes::Notes;
use crate::convert::place::Place;
use crate::input::Chaincode;

/// The port that Fablo dials. Images that are built for Fablo often ignore `CHAINCODE_SERVER_ADDRESS`.
const SERVER_PORT: u16 = 7052;
/// Images that have a toolchain but no chaincode. Fablo runs the code from `chaincodeMountPath` in them.
const TOOLCHAINS: [&str; 5] = [
    "fabric-nodeenv",
    "fabric-javaenv",
    "fabric-ccenv",
    "node",
    "golang",
];

/// Reads the chaincodes as entries of the chain.
pub fn read(
    root: &Place<'_>,
    global: &Global<'_>,
    channels: &[Channel<'_>],
    notes: &mut Notes,
) -> Result<Vec<Value>, Diagnostics> {
    let mut all = Vec::new();
    for entry in notes.list(root, "chaincodes")? {
        let Some((language, _)) =
            choice(&entry, "lang", &["golang", "java", "node", "ccaas"], notes)?
        else {
            return Err(notes.refuse(&entry, "`lang` is required", ""));
        };
        let mut chaincode = definition(&entry, global, channels, notes)?;
        let (directory, unused): (_, &[&str]) = if language == "ccaas" {
            let (image, place) = required(&entry, "image", notes)?;
            let image = variables::expand(image, &place, global, notes)?;
            if let Some(folder) = mounted_source(&entry, &image, global, notes)? {
                (
                    Some(folder),
                    &["directory", "image", "chaincodeStartCommand"],
                )
            } else {
                chaincode.image = Some(image);
                server(&entry, global, &mut chaincode, notes)?;
                (None, &["directory", "chaincodeMountPath"])
            }
        } else {
            let (directory, _) = required(&entry, "directory", notes)?;
            (
                Some(directory.to_owned()),
                &["image", "chaincodeMountPath", "chaincodeStartCommand"],
            )
        };
        if directory.is_some() {
            // Set an empty list if the chaincode has no collections. The `collections_config.json` in the source folder is then ignored, as
            // it is in Fablo.
            chaincode.collections.get_or_insert_default();
        }
        for place in unused.iter().filter_map(|key| entry.get(key)) {
            let reason = match directory {
                Some(_) if language == "ccaas" => {
                    "ignored: the chaincode is built from `chaincodeMountPath`"
                }
                Some(_) => "ignored: the chaincode is built from `directory`",
                None => {
                    "ignored: the chaincode runs from `image`, and local folders are not mounted"
                }
            };
            notes.ignore(&place, reason, "");
        }
        let mut converted = json!(chaincode);
        if let (Some(keys), Some(directory)) = (converted.as_object_mut(), directory) {
            keys.insert("source".to_owned(), json!(directory));
        }
        all.push(converted);
    }
    Ok(all)
}

/// Converts the settings that are part of a chaincode's definition. Organizations must approve these settings.
fn definition(
    entry: &Place<'_>,
    global: &Global<'_>,
    channels: &[Channel<'_>],
    notes: &mut Notes,
) -> Result<Chaincode, Diagnostics> {
    let (channel_name, place) = required(entry, "channel", notes)?;
    let Some(channel) = channels.iter().find(|channel| channel.name == channel_name) else {
        return Err(notes.refuse(&place, "no channel has this name", ""));
    };
    let is_v3 = global.release == Release::V3_1;
    if let Some(init) = entry.get("init") {
        let hint = "to initialize the chaincode, run `kubectl chain run chaincode-invoke` after it is deployed";
        notes.ignore(
            &init,
            "ignored: Fabric 2 and 3 take no initialization arguments at deployment",
            hint,
        );
    }
    if is_v3 {
        let reason = (
            "ignored: Fablo applies this key only to Fabric 2",
            "to require initialization, set `initRequired` in chain.yaml",
        );
        unsupported(entry, ("initRequired", true), reason, notes)?;
    }
    let policy = notes
        .text(entry, "endorsement")?
        .map(|(text, _)| text.to_owned());
    let mut collections = Vec::new();
    for data in notes.list(entry, "privateData")? {
        collections.push(collection(&data, channel, notes)?);
    }
    Ok(Chaincode {
        name: required(entry, "name", notes)?.0.to_owned(),
        channel: Some(channel_name.to_owned()),
        version: Some(required(entry, "version", notes)?.0.to_owned()),
        // With Fabric 3, Fablo requires all members by default. With Fabric 2, it uses the channel's policy.
        policy: policy.or_else(|| is_v3.then(|| member_policy("AND", &channel.members))),
        init_required: notes.boolean(entry, "initRequired")? == Some(true) && !is_v3,
        collections: Some(collections).filter(|all| !all.is_empty()),
        ..Chaincode::default()
    })
}

/// Returns the source folder that Fablo mounts into the container. Returns `None` unless `image` is a toolchain image without chaincode.
fn mounted_source(
    entry: &Place<'_>,
    image: &str,
    global: &Global<'_>,
    notes: &mut Notes,
) -> Result<Option<String>, Diagnostics> {
    let name = image.rsplit('/').next().unwrap_or(image);
    let is_toolchain = TOOLCHAINS.contains(&name.split([':', '@']).next().unwrap_or(name));
    let mount = notes.text(entry, "chaincodeMountPath")?;
    let Some((text, place)) = mount.filter(|(text, _)| is_toolchain && !text.is_empty()) else {
        return Ok(None);
    };
    // A relative path starts at the Compose file, which is in fablo-target/fabric-docker.
    let text = text
        .strip_prefix("../../")
        .map_or_else(|| text.to_owned(), |rest| format!("./{rest}"));
    variables::expand(&text, &place, global, notes).map(Some)
}

fn server(
    entry: &Place<'_>,
    global: &Global<'_>,
    chaincode: &mut Chaincode,
    notes: &mut Notes,
) -> Result<(), Diagnostics> {
    chaincode.port = Some(SERVER_PORT);
    chaincode.tls = global.tls;
    if let Some((command, _)) = notes
        .text(entry, "chaincodeStartCommand")?
        .filter(|(text, _)| !text.is_empty())
    {
        // Docker Compose reads `$$` as `$`.
        let command = command.replace("$$", "$");
        chaincode.command = ["sh", "-c", command.as_str()].map(str::to_owned).into();
    }
    Ok(())
}

fn member_policy(operator: &str, orgs: &[&Org<'_>]) -> String {
    let members: Vec<String> = orgs
        .iter()
        .map(|org| format!("'{}.member'", org.converted.id))
        .collect();
    format!("{operator}({})", members.join(","))
}

/// Converts a collection. As in Fablo, the peer counts are derived from the channel's anchor peers.
fn collection(
    data: &Place<'_>,
    channel: &Channel<'_>,
    notes: &mut Notes,
) -> Result<Collection, Diagnostics> {
    let names = notes.words(data, "orgNames")?;
    for (name, place) in &names {
        if !channel.members.iter().any(|org| org.name == *name) {
            return Err(notes.refuse(
                place,
                "the organization is not a member of the chaincode's channel",
                "",
            ));
        }
    }
    if names.is_empty() {
        return Err(notes.refuse(data, "`orgNames` must list at least one organization", ""));
    }
    let members = channel.members.iter().copied();
    let owners: Vec<&Org<'_>> = members
        .filter(|org| names.iter().any(|(name, _)| *name == org.name))
        .collect();
    let anchors = channel
        .members
        .iter()
        .map(|org| org.peers().iter().filter(|peer| peer.anchor).count());
    let wanted = anchors.clone().min().unwrap_or_default();
    // Limit `requiredPeerCount` to the number of the collection's peers, not counting the endorsing peer.
    // With a higher value, Fabric would refuse every write.
    let others = owners
        .iter()
        .map(|org| org.peers().len())
        .sum::<usize>()
        .saturating_sub(1);
    if others < wanted {
        let reason = format!(
            "`requiredPeerCount` is {others} instead of Fablo's {wanted}, because the collection has too few peers"
        );
        notes.warn(data, &reason, "");
    }
    let count = |number: usize| i32::try_from(number).unwrap_or(i32::MAX);
    Ok(Collection {
        name: required(data, "name", notes)?.0.to_owned(),
        policy: member_policy("OR", &owners),
        required_peer_count: count(wanted.min(others)),
        max_peer_count: count(anchors.sum()),
        member_only_read: true,
        member_only_write: true,
        ..Collection::default()
    })
}
