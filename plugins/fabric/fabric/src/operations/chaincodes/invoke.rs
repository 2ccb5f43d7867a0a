//! The `chaincode-invoke` and `chaincode-query` operations.

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::policy::MemberSet;
use fabric_identity::identity::Identity;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::peer::QueryChaincodeDefinitionResult;
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_transaction::definition::Definition;
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::{Call, arguments, lifecycle};
use serde_json::{Value, json};

use crate::client::blocks;
use crate::client::committed_call::CallSite;
use crate::client::context::{Chaincode, Channel, Node, OperationContext, Org};
use crate::client::error::NodeError;
use crate::client::retry::NodeRetry;
use crate::files::missing_endorsements::Rule;
use crate::files::pending::{self, Wanted};
use crate::operations::chaincodes::current_peers::highest_peer;
use crate::operations::chaincodes::undefined::wait_until_defined;
use crate::operations::channels::inherited::has_only_instantiation;
use crate::operations::channels::members::{find_org, own_org};
use crate::report::report;

/// Returns the argument schema of both operations.
pub fn args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "required": ["call"],
        "properties": {
            "call": {"type": "string", "minLength": 1, "description":
                "function and arguments, as a JSON list or an object in the format of Fabric's `-c` flag"},
            "transient": {"type": "string", "description":
                "transient data, in the format of Fabric's `--transient` flag: {\"KEY\":\"BASE64\"}"},
            "orgs": {"type": "string", "minLength": 1, "description":
                "comma-separated organizations whose peers receive the call; the first one of this party signs (default: all of this party)"},
            "init": {"type": "boolean", "default": false, "description": "call the chaincode's initialization function"},
        },
    })
}

/// Builds the chaincode call from the arguments.
fn parse_call(channel: &Channel, chaincode: &Chaincode, args: &Value) -> Result<Call, Diagnostics> {
    let said = |name: &str| args.get(name).and_then(Value::as_str);
    let text = said("call").unwrap_or_default();
    let words = if text.trim_start().starts_with('[') {
        let list: Vec<Value> = serde_json::from_str(text).map_err(fault_at("call", "/call"))?;
        list.into_iter()
            .map(|word| match word {
                Value::String(text) => text.into_bytes(),
                other => other.to_string().into_bytes(),
            })
            .collect()
    } else if text.trim_start().starts_with('{') {
        arguments::args(text).map_err(fault_at("call", "/call"))?
    } else {
        text.split_whitespace()
            .map(|word| word.as_bytes().to_vec())
            .collect()
    };
    let mut call = Call::new(&channel.name, &chaincode.about.name, words);
    if let Some(text) = said("transient") {
        call.transient = arguments::transient(text).map_err(|fault| {
            let hint = "for example: transient={\"price\":\"NDI=\"}; encode each value with `printf %s VALUE | base64`";
            refuse_with("transient", "/transient", fault.to_string(), hint)
        })?;
    }
    call.is_init = args.get("init").and_then(Value::as_bool).unwrap_or(false);
    Ok(call)
}

/// Returns the organization's peer that has the greatest block height. If no peer answers, returns the first peer.
pub async fn responsive_peer<'a>(
    context: &OperationContext,
    channel: &Channel,
    (org, admin): (&'a Org, &Identity),
) -> Option<&'a Node> {
    let highest = highest_peer(context, channel, (org, admin)).await;
    highest.map_or(org.peers.first(), |(peer, _)| Some(peer))
}

/// Returns the channel members that the `orgs` argument names, in that order, each with its admin. Defaults to all of this party's
/// members.
fn chosen_orgs<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
    args: &Value,
) -> Result<Vec<(&'a Org, &'a Identity)>, Diagnostics> {
    let members: Vec<_> = context.members(channel).collect();
    let Some(said) = args.get("orgs").and_then(Value::as_str) else {
        return Ok(members);
    };
    let mut chosen = Vec::new();
    for name in said.split(',').map(str::trim) {
        let found = members.iter().find(|(org, _)| org.name() == name);
        let Some(found) = found else {
            if other_party(context, channel, name).is_some() {
                continue;
            }
            let known: Vec<&str> = members.iter().map(|(org, _)| org.name()).collect();
            let message = format!(
                "this party has no organization {name:?} with peers in channel {}",
                channel.name
            );
            let hint = format!("available organizations: {}", known.join(", "));
            return Err(refuse_with("orgs", "/orgs", message, hint));
        };
        if chosen
            .iter()
            .all(|(org, _): &(&Org, _)| org.id != found.0.id)
        {
            chosen.push(*found);
        }
    }
    if chosen.is_empty() {
        return Err(refuse_with(
            "orgs",
            "/orgs",
            "`orgs` has no organization of this party",
            "add the organization that signs the call",
        ));
    }
    Ok(chosen)
}

/// Finds another party's organization, if a Gateway can call its peers.
fn other_party<'a>(
    context: &'a OperationContext,
    channel: &Channel,
    name: &str,
) -> Option<&'a Org> {
    find_org(context, name)
        .ok()
        .filter(|org| own_org(context, org).is_none() && context.has_gateway(channel))
}

/// Selects one peer from each of the given organizations.
async fn endorsers<'a>(
    context: &'a OperationContext,
    channel: &'a Channel,
    asked: &[(&'a Org, &'a Identity)],
) -> Vec<(&'a Org, &'a Node)> {
    let chosen = asked.iter().map(|(org, admin)| async move {
        let peer = responsive_peer(context, channel, (org, admin)).await?;
        Some((*org, peer))
    });
    let chosen = join_all(chosen.collect::<Vec<_>>()).await;
    chosen.into_iter().flatten().collect()
}

/// Queries a peer for a chaincode's committed definition and the MSP IDs of the channel's members.
pub async fn committed_definition(
    context: &OperationContext,
    channel: &Channel,
    name: &str,
    (peer, signer): (&Node, &Identity),
) -> Result<Option<(Definition, MemberSet)>, NodeError> {
    let call = lifecycle::committed(&channel.name, name);
    let found: Option<QueryChaincodeDefinitionResult> = context.find(peer, &call, signer).await?;
    Ok(found.map(|result| {
        let members = result.approvals.keys().cloned().collect();
        (Definition::from_committed(name, &result), members)
    }))
}

/// Returns the endorsements that a call needs from other parties. Returns `None` if this party's endorsements are enough, or if the
/// requirement cannot be determined.
async fn missing_endorsers(
    context: &OperationContext,
    channel: &Channel,
    chaincode: &Chaincode,
    signer: &Identity,
    endorsers: &[(&Org, &Node)],
    by: MemberSet,
) -> Result<Option<Wanted>, Diagnostics> {
    let Some((_, peer)) = endorsers.first() else {
        return Ok(None);
    };
    let place = (*peer, signer);
    if context.network.release.system_channel() {
        wait_until_defined(context, channel, chaincode, place).await?;
        return Ok(None);
    }
    let name = &chaincode.about.name;
    if has_only_instantiation(context, channel, name, place).await {
        return Ok(None);
    }
    let mut retry = NodeRetry::new(context);
    let found = loop {
        match committed_definition(context, channel, name, place).await {
            Ok(None) => wait_until_defined(context, channel, chaincode, place).await?,
            Ok(found) => break found,
            Err(err) => retry.wait_or_fail(&channel.id, err).await?,
        }
    };
    let Some((definition, members)) = found.filter(|(_, all)| !all.is_subset(&by)) else {
        return Ok(None);
    };
    let rule = Rule::of_call(&definition.endorsement);
    let root = match rule {
        Rule::Channel(_) => blocks::configuration(context, channel).await?.group,
        _ => ConfigGroup::default(),
    };
    let missing = rule
        .missing(&root, &by, &members)
        .filter(|orgs| !orgs.is_empty());
    Ok(missing.map(|missing| Wanted {
        by,
        missing,
        sequence: definition.sequence,
    }))
}

/// Checks the `orgs` argument against the endorsement policy. Fails if `orgs` omits a required organization of this party.
/// Also fails if `orgs` names some of the required organizations of other parties, but not all of them.
fn check_named_endorsers(
    context: &OperationContext,
    channel: &Channel,
    name: &str,
    wanted: &Wanted,
) -> Result<(), Diagnostics> {
    let own = context.members(channel).map(|(org, _)| org);
    let mut left: Vec<&str> = own
        .filter(|org| wanted.missing.contains(&org.msp_id))
        .map(Org::name)
        .collect();
    let is_own = |id: &String| context.members(channel).any(|(org, _)| org.msp_id == *id);
    if left.is_empty() && !wanted.by.iter().all(is_own) {
        left.extend(wanted.missing.iter().map(String::as_str));
    }
    if left.is_empty() {
        return Ok(());
    }
    let message = format!(
        "the endorsement policy of chaincode {name} also requires {}",
        left.join(", ")
    );
    Err(refuse_with("orgs", "/orgs", message, "add them to `orgs`"))
}

/// Formats a response payload as text, or as hexadecimal if it is not UTF-8.
pub fn payload_text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec())
        .unwrap_or_else(|_| bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

/// Submits a transaction, endorsed by one peer from each of this party's organizations. If other parties must endorse or submit it,
/// returns it as a file instead.
pub async fn invoke(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let channel = context.channel(&chaincode.about.channel)?;
    let name = &chaincode.about.name;
    let call = parse_call(channel, chaincode, args)?;
    let asked = chosen_orgs(context, channel, args)?;
    let signer = match asked.first() {
        Some((_, admin)) => admin,
        None => context.signer(channel)?,
    };
    let says = format!("invoking chaincode {name}");
    let endorsers = endorsers(context, channel, &asked).await;
    let named = args
        .get("orgs")
        .and_then(Value::as_str)
        .unwrap_or_default()
        .split(',');
    let others = named.filter_map(|name| other_party(context, channel, name.trim()));
    let by: MemberSet = endorsers
        .iter()
        .map(|(org, _)| *org)
        .chain(others)
        .map(|org| org.msp_id.clone())
        .collect();
    let gateway_orgs: Vec<String> = if by.len() > endorsers.len() {
        by.iter().cloned().collect()
    } else {
        Vec::new()
    };
    let wanted = missing_endorsers(context, channel, chaincode, signer, &endorsers, by).await?;
    if let Some(wanted) = &wanted {
        check_named_endorsers(context, channel, name, wanted)?;
    }
    let endorsers: Vec<&Node> = endorsers.into_iter().map(|(_, peer)| peer).collect();
    let made = (&call, signer);
    let open = match wanted {
        Some(wanted) => {
            pending::request_endorsements(context, channel, made, &endorsers, &says, &wanted)
                .await?
        }
        None if !context.can_submit(channel).await => {
            pending::sign_for_orderer(context, channel, made, &endorsers, &says).await?
        }
        None => None,
    };
    if let Some(pending) = open {
        return Ok(pending.report());
    }
    let at = CallSite {
        channel,
        chaincode: id,
        signer,
        endorsers: &endorsers,
        gateway_orgs: &gateway_orgs,
    };
    let done = context.call_once(at, &call, &says).await?;
    let place = done
        .block
        .map_or_else(String::new, |block| format!(" in block {block}"));
    let result = payload_text(&done.result);
    let write_error = done.write_error.map(|why| {
        let message = format!(
            "cannot record the call while it is in progress: {why}; after an interruption, the same command would have \
             sent a second transaction"
        );
        warning("remember", "", message).hint("recording a call requires permission to update ConfigMaps")
    });
    let resumed = done.resumed.then(|| {
        let message = format!(
            "an interrupted or unfinished run already started the same call to chaincode {name}; this is the transaction \
             of that run, and no second transaction was sent"
        );
        warning("invoke", "", message).hint("to send another transaction, run the same command again")
    });
    Ok(Report {
        notes: resumed.into_iter().chain(write_error).collect(),
        ..report(
            format!(
                "transaction {} is committed{place}\n{result}",
                done.transaction
            ),
            &json!({"transaction": done.transaction, "block": done.block, "result": result}),
        )
    })
}

/// Queries a chaincode on the first peer that answers.
pub async fn query(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let channel = context.channel(&chaincode.about.channel)?;
    let call = parse_call(channel, chaincode, args)?;
    let mut last = NodeError::new(
        &channel.name,
        "this party has no peer in the channel",
        Verdict::GiveUp,
    );
    for (org, admin) in chosen_orgs(context, channel, args)? {
        for peer in &org.peers {
            match context.call_peer(peer, &call, admin, "").await {
                Ok(bytes) => {
                    let result = payload_text(&bytes);
                    let table = json!({"result": result, "peer": peer.name});
                    return Ok(report(result, &table));
                }
                Err(err) => {
                    let is_retryable = err.is_retryable();
                    last = err;
                    if !is_retryable {
                        return Err(last.into_diagnostics());
                    }
                }
            }
        }
    }
    Err(last.into_diagnostics())
}
