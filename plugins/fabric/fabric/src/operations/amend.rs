//! Operations that add a channel or an identity to the spec.
//!
//! These operations change the spec with an amendment, which works like `apply`.
//! The host creates the new subjects, waits until they are ready, and runs the `after-ready` hook.
//! The running operation does not see the updated network, so the amendment must be its last step.

use chain_plugin_sdk::{Act, Diagnostics, Report, Step};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{CHAIN, kind};
use serde_json::{Value, json};

use crate::client::context::OperationContext;
use crate::input::{Channel, Several};
use crate::names;
use crate::operations::spec;
use crate::report::report;

/// The reminder to make the same change in the chain file.
pub const IN_FILE: &str = "\nthe chain's spec was updated; make the same change in your chain.yaml, or the next apply will revert it";

/// The timeout of an amendment, in milliseconds. It covers starting pods and running `after-ready`.
const AMEND_TIMEOUT_MS: u32 = 1_800_000;

/// Merges a patch into the chain's spec, and asks the host to apply the new spec.
pub async fn amend(
    context: &OperationContext,
    says: &str,
    patch: &Value,
) -> Result<(), Diagnostics> {
    let step = Step {
        on: CHAIN.to_owned(),
        says: says.to_owned(),
        sensitive: false,
        timeout_ms: AMEND_TIMEOUT_MS,
        act: Act::Amend(patch.to_string()),
    };
    let outcome = context.runner()?.act(step).await;
    outcome.answer.map(|_| ()).map_err(|failure| {
        let hint = "completed steps are kept; run the same command again";
        refuse_with("amend", "", failure.message, hint)
    })
}

/// Returns the argument schema of `channel-create`.
pub fn channel_args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "required": ["name"],
        "properties": {
            "name": {"type": "string", "minLength": 1, "description": "name of the channel"},
            "orgs": {
                "type": "array", "items": {"type": "string", "minLength": 1},
                "description": "comma-separated organizations whose peers join the channel (default: all)",
            },
            "policies": {
                "type": "object", "additionalProperties": {"type": "string"},
                "description": "Application policies that override the defaults, as JSON",
            },
        },
    })
}

/// Runs `channel-create`, which adds a channel to the spec.
pub async fn channel_create(
    context: &OperationContext,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let channel: Channel = serde_json::from_value(args.clone())
        .map_err(|fault| refuse("args", "", fault.to_string()))?;
    if let Some(why) = names::not_a_channel(&channel.name) {
        let message = format!("channel {:?}: {why}", channel.name);
        return Err(refuse("channel", "/name", message));
    }
    let name = channel.name.clone();
    let table = json!({"channel": name});
    if context
        .channels
        .iter()
        .any(|existing| existing.name == name)
    {
        let text = format!(
            "channel {name} already exists; to join the remaining nodes, run: kubectl chain run channel-join {name}"
        );
        return Ok(report(text, &table));
    }
    let mut channels = spec::channels(&context.network)?;
    let was_only = channels.len() == 1;
    channels.push(channel);
    let mut patch = spec::channels_patch(&channels);
    // Set the channel explicitly in each chaincode entry. An entry may omit its channel only while the chain has a single channel.
    let chaincodes = spec::chaincodes(&context.network)?;
    if was_only
        && !chaincodes.is_empty()
        && let (Some(all), Value::Object(more)) =
            (patch.as_object_mut(), spec::chaincodes_patch(&chaincodes))
    {
        all.extend(more);
    }
    let says = format!("creating channel {name}");
    amend(context, &says, &patch).await?;
    Ok(report(
        format!("created channel {name} and joined its orderers and peers{IN_FILE}"),
        &table,
    ))
}

/// Returns the argument schema of `identity-issue`.
pub fn identity_args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "required": ["org", "name"],
        "properties": {
            "org": {"type": "string", "minLength": 1, "description": "name of the organization"},
            "name": {
                "type": "string", "pattern": "^[A-Za-z0-9][A-Za-z0-9._-]*$", "maxLength": 64,
                "description": "name of the user or application",
            },
            "role": {"enum": ["client", "admin"], "default": "client", "description": "role of the identity"},
        },
    })
}

/// Runs `identity-issue`, which issues an identity to a user or an application.
pub async fn identity_issue(
    context: &OperationContext,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let said = |name: &str| args.get(name).and_then(Value::as_str).unwrap_or_default();
    let (org, name) = (said("org"), said("name"));
    let mut orgs = spec::orgs(&context.network)?;
    let entry = spec::org(&mut orgs, org)?;
    let id = format!("{}/{name}@{org}", kind::USER);
    let namespace = context
        .network
        .subject(&format!("{}/{org}", kind::ORG))?
        .namespace
        .clone();
    let where_it_is = format!(
        "its key is in a key Secret in namespace {namespace}, and its certificate is public"
    );
    let table = json!({"org": org, "name": name, "subject": id});
    let mut users = spec::user_names(entry.users.as_ref());
    if name == "Admin" || users.iter().chain(&entry.admins).any(|user| user == name) {
        return Ok(report(
            format!("{id} already exists; {where_it_is}"),
            &table,
        ));
    }
    let role = if said("role") == "admin" {
        entry.admins.push(name.to_owned());
        "admin"
    } else {
        users.push(name.to_owned());
        entry.users = Some(Several::List(users));
        "client"
    };
    let says = format!("issuing an identity to {name} of {org}");
    amend(context, &says, &spec::orgs_patch(&orgs)).await?;
    Ok(report(
        format!("issued {id} with the {role} role; {where_it_is}{IN_FILE}"),
        &table,
    ))
}
