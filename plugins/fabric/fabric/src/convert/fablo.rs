//! Fablo's `fablo-config.json` or `.yaml`, read as a chain with Fablo's defaults.

mod chaincodes;
mod channels;
mod orgs;
mod variables;

use chain_plugin_sdk::Diagnostics;
use fabric_service::{Release, STACK, role};
use serde_json::{Map, Value, json};

use self::orgs::{Consensus, Network};
use super::notes::Notes;
use super::place::Place;

/// The tag that Fablo uses for a CA image that has no tag.
const CA_TAG: &str = "1.5.16";

/// The settings under `global` that other sections depend on.
struct Global<'a> {
    version: &'a str,
    release: Release,
    tls: bool,
}

/// Converts a file to the `spec` of a chain.
pub fn read(root: &Place<'_>, notes: &mut Notes) -> Result<Value, Diagnostics> {
    notes.is_map(root)?;
    notes.take(root, "$schema");
    let Some(section) = notes.map(root, "global")? else {
        let hint =
            "add `global` with `fabricVersion`; early Fablo releases call it `networkSettings`";
        return Err(notes.refuse(root, "`global` is required", hint));
    };
    let global = global(&section, notes)?;
    let network = orgs::read(root, global.release, notes)?;
    let channels = channels::read(root, &network, notes)?;
    let chaincodes = chaincodes::read(root, &global, &channels, notes)?;
    if let Some(hooks) = notes.map(root, "hooks")? {
        let hint = "for block settings, edit `options` in chain.yaml; run other commands after `create --wait`";
        for hook in ["postGenerate", "postStart"]
            .iter()
            .filter_map(|key| hooks.get(key))
        {
            notes.ignore(&hook, "ignored: hooks are not run", hint);
        }
    }
    notes.inform_about_all(
        "new keys and certificates will be generated; those in fablo-target are not imported",
    );
    Ok(json!({
        "stack": STACK,
        "release": global.release.name(),
        "options": block_options(network.consensus),
        "services": services(&section, &global, &network, notes)?,
        "orgs": network.orgs.iter().map(|org| org.converted.entry()).collect::<Vec<_>>(),
        "channels": channels.iter().map(channels::Channel::entry).collect::<Vec<_>>(),
        "chaincodes": chaincodes,
    }))
}

/// Returns the string value of a YAML key. Fails if the key is missing, because Fablo's schema requires it.
fn required<'a>(
    at: &Place<'a>,
    key: &str,
    notes: &mut Notes,
) -> Result<(&'a str, Place<'a>), Diagnostics> {
    let text = notes.text(at, key)?.filter(|(text, _)| !text.is_empty());
    text.ok_or_else(|| notes.refuse(at, &format!("`{key}` is required"), ""))
}

/// Returns the string value of a YAML key. Fails if the value is not in `allowed`.
fn choice<'a>(
    at: &Place<'a>,
    key: &str,
    allowed: &[&str],
    notes: &mut Notes,
) -> Result<Option<(&'a str, Place<'a>)>, Diagnostics> {
    match notes.text(at, key)? {
        Some((text, place)) if !allowed.contains(&text) => {
            let message = format!("expected one of: {}", allowed.join(", "));
            Err(notes.refuse(&place, &message, ""))
        }
        found => Ok(found),
    }
}

/// Warns if the boolean setting `key` equals `value`, which the converter does not support.
fn unsupported(
    at: &Place<'_>,
    (key, value): (&str, bool),
    (reason, hint): (&str, &str),
    notes: &mut Notes,
) -> Result<(), Diagnostics> {
    if notes.boolean(at, key)? == Some(value)
        && let Some(place) = at.get(key)
    {
        notes.ignore(&place, reason, hint);
    }
    Ok(())
}

/// Warns about the enabled `tools` of the network or of an organization.
fn tools(at: &Place<'_>, notes: &mut Notes) -> Result<(), Diagnostics> {
    let Some(section) = notes.map(at, "tools")? else {
        return Ok(());
    };
    let explorer = (
        "ignored: Hyperledger Explorer is not deployed",
        "to watch the chain, run: kubectl chain dashboard",
    );
    unsupported(&section, ("explorer", true), explorer, notes)?;
    let rest = (
        "ignored: Fablo REST is not deployed",
        "to get the settings for a client, run: kubectl chain connect",
    );
    unsupported(&section, ("fabloRest", true), rest, notes)
}

fn global<'a>(section: &Place<'a>, notes: &mut Notes) -> Result<Global<'a>, Diagnostics> {
    let (version, place) = required(section, "fabricVersion", notes)?;
    let release = match version.split('.').next() {
        Some("2") => Release::V2_5,
        Some("3") => Release::V3_1,
        _ => return Err(notes.refuse(&place, "expected a Fabric version 2.x or 3.x", "")),
    };
    if version != release.tag() {
        let reason = format!(
            "the chain uses release {}, whose default images are Fabric {}",
            release.name(),
            release.tag()
        );
        let hint = "to choose other images, set `image` in `services.peer` and `services.orderer`";
        notes.warn(&place, &reason, hint);
    }
    let tls = notes.boolean(section, "tls")?.unwrap_or(true);
    let always = ("ignored: orderers and peers always use TLS", "");
    unsupported(section, ("tls", false), always, notes)?;
    let dev_mode = (
        "ignored: peers do not run in development mode",
        "to redeploy chaincode after an edit, run `kubectl chain apply` again",
    );
    unsupported(section, ("peerDevMode", true), dev_mode, notes)?;
    if let Some(("docker", engine)) = choice(section, "engine", &["docker", "kubernetes"], notes)? {
        notes.ignore(&engine, "ignored: the chain runs on Kubernetes", "");
    }
    tools(section, notes)?;
    Ok(Global {
        version,
        release,
        tls,
    })
}

/// The block settings of Fablo's `configtx.yaml`. BFT has no preferred block size.
fn block_options(consensus: Consensus) -> Value {
    match consensus {
        Consensus::Bft => json!({"batchTimeout": "2s", "maxMessageCount": 10}),
        Consensus::Raft => json!({
            "batchTimeout": "2s",
            "maxMessageCount": 10,
            // Fablo sets 99 MB, which is above the stack's limit.
            "absoluteMaxBytes": 98 * 1024 * 1024,
            "preferredMaxBytes": 512 * 1024,
        }),
    }
}

fn services(
    section: &Place<'_>,
    global: &Global<'_>,
    network: &Network<'_>,
    notes: &mut Notes,
) -> Result<Map<String, Value>, Diagnostics> {
    let level = match notes.map(section, "monitoring")? {
        Some(monitoring) => choice(&monitoring, "loglevel", &["debug", "info", "warn"], notes)?,
        None => None,
    };
    let images = notes.map(section, "fabricImages")?;
    // If Fablo's Fabric version is older than the chosen release, use the release's image tag instead.
    // The older version does not support the release's channel capabilities.
    let is_in_release = global
        .version
        .starts_with(&format!("{}.", global.release.name()));
    let node_tag = if is_in_release {
        global.version
    } else {
        global.release.tag()
    };
    let orderer = match network.consensus {
        Consensus::Raft => "orderer_raft",
        Consensus::Bft => "orderer_bft",
    };
    let mut services = Map::new();
    // Convert the images for `ca`, `orderer` and `peer`. Fablo's file and this stack use the same three names.
    for (name, plugin, tag) in [
        (role::CA, "fabric_ca", CA_TAG),
        (role::ORDERER, orderer, node_tag),
        (role::PEER, "fabric_peer", node_tag),
    ] {
        let mut service = Map::from_iter([("plugin".to_owned(), json!(plugin))]);
        if let Some(images) = &images
            && let Some((image, place)) = notes.text(images, name)?
        {
            let image = variables::expand(image, &place, global, notes)?;
            service.insert("image".to_owned(), json!(tagged(&image, tag)));
        }
        if let Some((level, _)) = level.as_ref().filter(|_| name != role::CA) {
            service.insert("options".to_owned(), json!({"logging": level}));
        }
        services.insert(name.to_owned(), service.into());
    }
    for key in ["tools", "ccenv", "baseos", "javaenv", "nodeenv"] {
        if let Some(place) = images.as_ref().and_then(|images| images.get(key)) {
            let reason = "ignored: the chain has no CLI pod, and its peers do not build chaincode";
            let hint = "to choose the images that build chaincode, set `go` and `node` in `services.chaincode.images`";
            notes.ignore(&place, reason, hint);
        }
    }
    if network.uses_couchdb {
        services.insert(role::STATE_DB.to_owned(), json!({"plugin": "couchdb"}));
    }
    Ok(services)
}

/// Appends `tag` to an image reference, unless the reference already has a tag or a digest.
fn tagged(image: &str, tag: &str) -> String {
    if image
        .rsplit('/')
        .next()
        .unwrap_or(image)
        .contains([':', '@'])
    {
        image.to_owned()
    } else {
        format!("{image}:{tag}")
    }
}
