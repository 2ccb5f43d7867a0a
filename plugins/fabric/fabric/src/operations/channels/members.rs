//! Adds organizations to a channel, removes them, sets their anchor peers, and exports their definitions for other parties.

use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_channel::edit;
use fabric_channel::json::group_json;
use fabric_channel::model::{AnchorPeer, Organization};
use fabric_channel::read::organization_group;
use fabric_channel::tree::{APPLICATION, ORDERER};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{extra, kind, port};
use serde_json::{Value, json};

use crate::client::context::{Channel, OperationContext, Org};
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::org_definition::OrgDefinition;
use crate::config::roster::Roster;
use crate::first_block;
use crate::operations::amend::amend;
use crate::operations::channels::channel::{anchors, create_and_join};
use crate::operations::{channels::admission, ordering::shared_ordering, spec};
use crate::report::report;

fn schema(more: &Value, org: &str) -> Value {
    let mut properties = json!({"org": {"type": "string", "minLength": 1, "description": org}});
    if let (Some(all), Some(more)) = (properties.as_object_mut(), more.as_object()) {
        all.extend(more.clone());
    }
    json!({"type": "object", "additionalProperties": false, "properties": properties})
}

/// Returns the argument schema of `channel-add-org` and `channel-remove-org`.
pub fn args() -> Value {
    let more = json!({"ordering": {
        "type": "boolean", "default": false, "description": "treat it as an ordering organization instead of a peer organization",
    }});
    schema(&more, "name or MSP ID of the organization")
}

/// Returns the argument schema of `anchor-set`.
pub fn anchor_args() -> Value {
    let more = json!({"peers": {
        "type": "array", "items": {"type": "string", "minLength": 1},
        "description": "comma-separated peer names or HOST:PORT addresses (default: the anchor peers in the spec)",
    }});
    schema(
        &more,
        "name of the organization (default: this party's only organization)",
    )
}

fn text<'a>(args: &'a Value, name: &str) -> Option<&'a str> {
    args.get(name).and_then(Value::as_str)
}

fn is_ordering(args: &Value) -> bool {
    args.get("ordering")
        .and_then(Value::as_bool)
        .unwrap_or(false)
}

/// Finds an organization of any party by name or MSP ID. The party prefix may be omitted if the name is unique.
pub fn find_org<'a>(context: &'a OperationContext, name: &str) -> Result<&'a Org, Diagnostics> {
    let id = format!("{}/{name}", kind::ORG);
    let found = context.orgs.iter().find(|org| org.id == id);
    found
        .or_else(|| context.orgs.iter().find(|org| org.msp_id == name))
        .or_else(|| {
            let mut others = context.orgs.iter().filter(|org| name_of(&org.id) == name);
            others.next().filter(|_| others.next().is_none())
        })
        .ok_or_else(|| {
            let prefix = format!("{}/", kind::ORG);
            let name_of = |org: &'a Org| org.id.strip_prefix(&prefix).unwrap_or(&org.id);
            let names: Vec<&str> = context.orgs.iter().map(name_of).collect();
            let hint = format!(
                "available organizations: {}; for any other organization, pass its definition with `--file FILE`",
                names.join(", ")
            );
            refuse_with(
                "org",
                "/org",
                format!("organization {name} not found"),
                hint,
            )
        })
}

fn name_of(id: &str) -> &str {
    id.rsplit('/').next().unwrap_or(id)
}

fn group_name(ordering: bool) -> &'static str {
    if ordering { ORDERER } else { APPLICATION }
}

pub(in crate::operations) fn has_org(group: &ConfigGroup, part: &str, name: &str) -> bool {
    organization_group(group, part, name).is_some()
}

/// Adds an organization to a channel.
pub async fn add(
    context: &OperationContext,
    roster: &Roster,
    id: &str,
    args: &Value,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let ordering = is_ordering(args);
    let release = first_block::channel_release(context.network.release);
    let (definition, own) = match (text(args, "org"), files) {
        (None, [file]) => (OrgDefinition::read(file, release, ordering)?, None),
        (Some(name), []) => {
            let org = find_org(context, name)?;
            if ordering && context.ordering.consenters {
                let added = shared_ordering::add_org(context, roster, channel, org).await?;
                return Ok(change_report(channel, added));
            }
            let found = if ordering {
                roster.ordering(&org.id)
            } else {
                roster.member(&org.id)
            };
            (
                OrgDefinition::new(found?, release, ordering)?,
                own_org(context, org),
            )
        }
        _ => {
            let message = "specify exactly one organization, by name or by definition file";
            let hint = "pass `org=NAME`, or `--file FILE` with the file that the organization's party gets from `kubectl chain run \
             org-definition ORG -n NAMESPACE`";
            return Err(refuse_with("org", "/org", message, hint));
        }
    };
    // Skip the check if the organization belongs to this party. During a CA rotation, its current CA is newer than the CA in the channel.
    let notes = if own.is_some() {
        Vec::new()
    } else {
        let config = crate::client::blocks::configuration(context, channel).await?;
        definition.check(&config.group, group_name(ordering))?
    };
    let changed = if ordering {
        change::apply(context, channel, |root| {
            definition.add_to(root, ORDERER);
            Ok(())
        })
        .await?
    } else {
        admission::add(context, channel, &definition).await?
    };
    let open = matches!(changed, ChangeOutcome::Pending(_));
    let mut done = change_report(channel, changed);
    done.notes.extend(notes);
    if let (false, false, Some(org)) = (open, ordering, own) {
        join_and_record(context, channel, org, &mut done).await?;
    }
    if !open && !ordering {
        admission::complete(context, channel, &mut done).await?;
    }
    Ok(done)
}

/// Returns the organization if it belongs to this party.
pub fn own_org<'a>(context: &OperationContext, org: &'a Org) -> Option<&'a Org> {
    let subject = context.network.subject(&org.id).ok()?;
    (!subject.foreign).then_some(org)
}

/// Joins the peers of this party's newly added organization, and records the membership in the spec.
async fn join_and_record(
    context: &OperationContext,
    channel: &Channel,
    org: &Org,
    done: &mut Report,
) -> Result<(), Diagnostics> {
    let mut whole = channel.clone();
    let listed = whole.about.orgs.contains(&org.id);
    if !listed {
        whole.about.orgs.push(org.id.clone());
    }
    let joined = create_and_join(context, &whole).await?;
    done.text.push('\n');
    done.text.push_str(&joined.text(channel));
    if listed {
        return Ok(());
    }
    let mut channels = spec::channels(&context.network)?;
    for entry in channels
        .iter_mut()
        .filter(|entry| entry.name == channel.name)
    {
        entry.orgs.push(name_of(&org.id).to_owned());
    }
    let says = format!(
        "adding {} to channel {} in the spec",
        name_of(&org.id),
        channel.name
    );
    amend(context, &says, &spec::channels_patch(&channels)).await?;
    done.text.push_str(crate::operations::amend::IN_FILE);
    Ok(())
}

/// Removes an organization from a channel.
pub async fn remove(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let ordering = is_ordering(args);
    let Some(name) = text(args, "org") else {
        let hint = "pass `org=NAME` with an organization name from this chain or an MSP ID";
        return Err(refuse_with(
            "org",
            "/org",
            "an organization is required",
            hint,
        ));
    };
    // An organization that is no longer in this chain can still be removed by MSP ID.
    let org = find_org(context, name).ok();
    let msp_id = org.map_or(name, |found| found.msp_id.as_str());
    let mine = org.and_then(|org| own_org(context, org));
    if let Some(org) = mine
        && !ordering
        && channel.about.orgs == [org.id.clone()]
    {
        let message = format!(
            "{name} is the only member of channel {} in this chain",
            channel.name
        );
        let hint = "if the channel is no longer needed, remove it from chain.yaml";
        return Err(refuse_with("org", "/org", message, hint));
    }
    let changed = change::apply(context, channel, |group| {
        if !has_org(group, group_name(ordering), msp_id) {
            return Ok(());
        }
        let removed = if ordering {
            edit::remove_orderer_organization(group, msp_id)
        } else {
            edit::remove_application_organization(group, msp_id)
        };
        removed.map_err(fault_at("org", "/org"))
    })
    .await?;
    let open = matches!(changed, ChangeOutcome::Pending(_));
    let mut done = change_report(channel, changed);
    if let (false, false, Some(org)) = (open, ordering, mine)
        && channel.about.orgs.contains(&org.id)
    {
        let mut channels = spec::channels(&context.network)?;
        for entry in channels
            .iter_mut()
            .filter(|entry| entry.name == channel.name)
        {
            entry.orgs.retain(|member| member != name_of(&org.id));
        }
        let says = format!(
            "removing {} from channel {} in the spec",
            name_of(&org.id),
            channel.name
        );
        amend(context, &says, &spec::channels_patch(&channels)).await?;
        done.text.push_str(crate::operations::amend::IN_FILE);
    }
    Ok(done)
}

/// Sets the anchor peers of an organization.
pub async fn anchor_set(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let org = named_or_only_org(context, channel, text(args, "org"))?;
    let said = args.get("peers").and_then(Value::as_array);
    let wanted = match said {
        None => anchors(context, org)?,
        Some(peers) => peers
            .iter()
            .filter_map(Value::as_str)
            .map(|peer| parse_anchor(context, org, peer))
            .collect::<Result<_, _>>()?,
    };
    if wanted.is_empty() {
        let message = format!("no anchor peer is specified for {}", name_of(&org.id));
        return Err(refuse_with(
            "peers",
            "/peers",
            message,
            "pass `peers=peer0` or `peers=HOST:PORT`",
        ));
    }
    let changed = change::apply(context, channel, |group| {
        edit::set_anchor_peers(group, &org.msp_id, &wanted).map_err(fault_at("org", "/org"))
    })
    .await?;
    Ok(change_report(channel, changed))
}

/// Returns the named organization, or this party's only channel member if no name is given.
fn named_or_only_org<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
    said: Option<&str>,
) -> Result<&'a Org, Diagnostics> {
    if let Some(name) = said {
        return find_org(context, name);
    }
    let mine: Vec<&Org> = context.members(channel).map(|(org, _)| org).collect();
    if let &[only] = mine.as_slice() {
        return Ok(only);
    }
    let names: Vec<&str> = mine.iter().map(|org| name_of(&org.id)).collect();
    let hint = format!("pass `org=NAME` with one of: {}", names.join(", "));
    Err(refuse_with(
        "org",
        "/org",
        "specify the organization whose anchor peers to set",
        hint,
    ))
}

/// Parses an anchor peer: a peer name, with or without its organization, or `host:port`.
fn parse_anchor(
    context: &OperationContext,
    org: &Org,
    said: &str,
) -> Result<AnchorPeer, Diagnostics> {
    let full = format!("{said}.{}", name_of(&org.id));
    let mut peers = context.network.children(&org.id, kind::PEER);
    if let Some(peer) = peers.find(|peer| peer.name == said || peer.name == full) {
        let (host, port) = context.network.published(peer, port::PEER)?;
        return Ok(AnchorPeer { host, port });
    }
    let outside = said.rsplit_once(':').and_then(|(host, port)| {
        let port = port.parse().ok().filter(|number| *number != 0)?;
        (!host.is_empty()).then(|| AnchorPeer {
            host: host.to_owned(),
            port,
        })
    });
    outside.ok_or_else(|| {
        let names: Vec<&str> = context
            .network
            .children(&org.id, kind::PEER)
            .map(|peer| peer.name.as_str())
            .collect();
        let hint = format!("use HOST:PORT or one of these peers: {}", names.join(", "));
        refuse_with("peers", "/peers", format!("peer {said} not found"), hint)
    })
}

/// Exports an organization's definition as a file, which another party uses to add the organization to a channel.
pub fn export_definition(
    context: &OperationContext,
    roster: &Roster,
    id: &str,
) -> Result<Report, Diagnostics> {
    let org = context
        .orgs
        .iter()
        .find(|org| org.id == id)
        .ok_or_else(|| refuse("org", "", format!("{id} not found")))?;
    let definition: &Organization = roster.member(id)?;
    let ordering = !extra::of::<extra::Org>(context.network.subject(id)?)?.application;
    let model = if ordering {
        roster.ordering(id)?
    } else {
        definition
    };
    let group = OrgDefinition::new(
        model,
        first_block::channel_release(context.network.release),
        ordering,
    )?
    .group;
    let standard = group_json(&group).map_err(fault_at("org", ""))?;
    let file = |suffix: &str, json: &Value| Blob {
        name: format!("{}{suffix}.json", name_of(id)),
        bytes: format!("{json:#}\n").into_bytes(),
    };
    let (native, standard) = (file("", &json!(definition)), file("-configtx", &standard));
    let text = format!(
        "{}: the files contain certificates and addresses, but no private key; {} has the format of `configtxgen -printOrg`\n\
         to add the organization, a channel member runs:\n  kubectl chain run channel-add-org CHANNEL --file {} -n NAMESPACE",
        org.msp_id, standard.name, native.name
    );
    Ok(Report {
        files: vec![native, standard],
        ..report(text, &json!({"org": name_of(id), "mspId": org.msp_id}))
    })
}
