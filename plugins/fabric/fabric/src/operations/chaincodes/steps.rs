//! Operations for the individual steps of the chaincode lifecycle: package, install, approve, commit and upgrade.
//!
//! Each operation performs only its own step, so that parties can coordinate the timing.

use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_transaction::definition::{Definition, State, Step, next, target};
use serde_json::{Value, json};

use crate::client::context::{Chaincode, Channel, OperationContext};
use crate::client::hint;
use crate::client::retry::NodeRetry;
use crate::config::votes;
use crate::names;
use crate::operations::amend::{IN_FILE, amend};
use crate::operations::chaincodes::chaincode::{
    self, StateError, missing_approvals, spec_definition, state,
};
use crate::operations::chaincodes::current_peers::CurrentPeers;
use crate::operations::chaincodes::endorse::peer_query;
use crate::operations::chaincodes::invoke::committed_definition;
use crate::operations::{
    chaincodes::legacy, chaincodes::new_servers, chaincodes::old_servers, channels::admission, spec,
};
use crate::report::report;

/// Returns each organization's package as a file, with its package ID. Organizations with identical packages share a file.
pub fn package(context: &OperationContext, id: &str) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let mut files: Vec<Blob> = Vec::new();
    let mut rows = Vec::new();
    let mut lines = Vec::new();
    for (org, said) in &chaincode.packages {
        let made = chaincode::package(said)?;
        let org = org.rsplit('/').next().unwrap_or(org);
        let same = files.iter().find(|file| file.bytes == made.bytes);
        let name = if let Some(same) = same {
            same.name.clone()
        } else {
            let name = if files.is_empty() {
                format!("{}.tgz", made.label)
            } else {
                format!("{}-{org}.tgz", made.label)
            };
            files.push(Blob {
                name: name.clone(),
                bytes: made.bytes,
            });
            name
        };
        lines.push(format!("{org}  {}  {name}", made.id));
        rows.push(json!({"org": org, "packageId": made.id, "label": made.label, "file": name}));
    }
    if lines.is_empty() {
        let message = format!(
            "no organization of this party runs chaincode {}",
            chaincode.about.name
        );
        return Err(refuse("chaincode", "", message));
    }
    Ok(Report {
        files,
        ..report(lines.join("\n"), &json!(rows))
    })
}

/// Queries the state of a chaincode, and returns the next lifecycle step.
async fn next_step<'a>(
    context: &'a OperationContext,
    chaincode: &Chaincode,
) -> Result<(&'a Channel, CurrentPeers<'a>, Definition, State, Step), Diagnostics> {
    let channel = context.channel(&chaincode.about.channel)?;
    let spec_definition = spec_definition(chaincode)?;
    let peers = CurrentPeers::find(context, channel).await?;
    let mut retry = NodeRetry::new(context);
    loop {
        match state(context, channel, &peers, chaincode, &spec_definition).await {
            Ok(state) => {
                let goal = target(&spec_definition, state.committed.as_ref())
                    .map_err(fault_at("chaincode", ""))?;
                let step = next(&spec_definition, &state).map_err(fault_at("chaincode", ""))?;
                return Ok((channel, peers, goal, state, step));
            }
            Err(StateError::Node(err)) => retry.wait_or_fail(&channel.id, err).await?,
            Err(StateError::Final(diagnostics)) => return Err(diagnostics),
        }
    }
}

/// Installs the packages that this party's peers lack.
pub async fn install(context: &OperationContext, id: &str) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let (.., state, step) = next_step(context, chaincode).await?;
    let mut fresh = Vec::new();
    if let Step::Install(all) = step {
        chaincode::install(context, chaincode, &all).await?;
        fresh = all;
    }
    let mut lines = Vec::new();
    let mut rows = Vec::new();
    for (msp_id, organization) in &state.organisations {
        let Some(package) = &organization.package_id else {
            lines.push(format!("{msp_id} does not run this chaincode"));
            continue;
        };
        for peer in organization.peers.keys() {
            let now = fresh.iter().any(|(org, at, _)| org == msp_id && at == peer);
            let word = if now {
                "installed"
            } else {
                "already installed"
            };
            lines.push(format!("{peer}  {package}  {word}"));
            rows.push(json!({"org": msp_id, "peer": peer, "packageId": package, "installed": now}));
        }
    }
    Ok(report(lines.join("\n"), &json!(rows)))
}

fn missing_step(what: &str, chaincode: &Chaincode) -> Diagnostics {
    let name = chaincode.qualified_name();
    let message = format!("chaincode {name} is not {what} by all organizations of this party");
    let verb = if what == "installed" {
        "install"
    } else {
        "approve"
    };
    let hint = format!("to {verb} it, run: kubectl chain run chaincode-{verb} {name}");
    refuse_with("chaincode", "", message, hint)
}

/// Approves the definition for this party's organizations.
pub async fn approve(context: &OperationContext, id: &str) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let (channel, peers, goal, _, step) = next_step(context, chaincode).await?;
    let name = &chaincode.about.name;
    let mut by = Vec::new();
    match step {
        Step::Install(_) => return Err(missing_step("installed", chaincode)),
        Step::Approve {
            definition,
            organisations: organizations,
        } => {
            new_servers::check(context, chaincode).await?;
            chaincode::approve(context, channel, &peers, &definition, &organizations).await?;
            by = organizations.into_iter().map(|(org, _)| org).collect();
        }
        _ => {}
    }
    let (sequence, version) = (goal.sequence, &goal.version);
    let who = if by.is_empty() {
        "is already approved".to_owned()
    } else {
        format!("is approved by {}", by.join(", "))
    };
    let mut done = report(
        format!("chaincode {name} {version} (sequence {sequence}) {who}"),
        &json!({"chaincode": name, "version": version, "sequence": sequence, "approvedNow": by}),
    );
    admission::after_approval(context, chaincode, &mut done).await?;
    Ok(done)
}

fn gateway_schema() -> Value {
    json!({"type": "boolean", "description": "ask other parties' peers to endorse the commit, instead of exchanging files"})
}

fn uses_gateway(args: &Value) -> bool {
    args.get("gateway") == Some(&Value::Bool(true))
}

/// Returns the argument schema of `chaincode-commit`.
pub fn commit_args() -> Value {
    json!({"type": "object", "additionalProperties": false, "properties": {"gateway": gateway_schema()}})
}

/// Commits the definition if enough organizations have approved it.
pub async fn commit(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let (channel, peers, goal, _, step) = next_step(context, chaincode).await?;
    let name = &chaincode.about.name;
    let mut now = false;
    match step {
        Step::Install(_) => return Err(missing_step("installed", chaincode)),
        Step::Approve { .. } => return Err(missing_step("approved", chaincode)),
        Step::Wait(waiting) => return Err(vec![as_error(missing_approvals(chaincode, &waiting))]),
        Step::Commit {
            definition,
            endorsers,
            other_approvers,
        } => {
            let whose = (endorsers.as_slice(), other_approvers.as_slice());
            let open = chaincode::commit(
                context,
                channel,
                &peers,
                &definition,
                whose,
                uses_gateway(args),
            )
            .await?;
            if let Some(pending) = open {
                return Ok(pending.report());
            }
            now = true;
        }
        Step::Done => {}
    }
    old_servers::remove(context, chaincode).await?;
    let (sequence, version) = (goal.sequence, &goal.version);
    let word = if now {
        "is committed"
    } else {
        "is already committed"
    };
    Ok(report(
        format!(
            "chaincode {name} {version} {word} on {} with sequence {sequence}",
            channel.name
        ),
        &json!({"chaincode": name, "version": version, "sequence": sequence, "committedNow": now}),
    ))
}

/// Turns a warning into an error. A commit cannot proceed without the other organizations' approvals.
fn as_error(note: chain_plugin_sdk::Diagnostic) -> chain_plugin_sdk::Diagnostic {
    chain_plugin_sdk::Diagnostic {
        severity: chain_plugin_sdk::Severity::Error,
        ..note
    }
}

/// Returns the argument schema of `chaincode-upgrade`.
pub fn upgrade_args() -> Value {
    let mut properties = legacy::sources();
    for (name, schema) in [
        (
            "version",
            json!({"type": "string", "minLength": 1, "description": "the new version"}),
        ),
        (
            "image",
            json!({"type": "string", "minLength": 1, "description": "the new image"}),
        ),
        (
            "policy",
            json!({"type": "string", "description": "endorsement policy; empty for the channel's default"}),
        ),
        ("gateway", gateway_schema()),
    ] {
        properties.insert(name.to_owned(), schema);
    }
    json!({
        "type": "object",
        "additionalProperties": false,
        "minProperties": 1,
        "properties": properties,
    })
}

/// Writes a new version to the spec, or deploys it if the spec already has it.
///
/// Changing the spec starts the new servers and runs the `after-ready` hook. The hook installs, approves and commits the chaincode.
pub async fn upgrade(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let name = &chaincode.about.name;
    let said = |key: &str| args.get(key).and_then(Value::as_str);
    if ["version", "image", "policy"]
        .iter()
        .all(|key| said(key).is_none())
    {
        let hint =
            "pass a version such as `version=1.1`, and `image=IMAGE` if the code has changed";
        return Err(refuse_with("args", "", "no change was specified", hint));
    }
    if let Some(why) = said("version").and_then(names::not_a_version) {
        return Err(refuse(
            "version",
            "/version",
            format!("chaincode {name}: {why}"),
        ));
    }
    let about = &chaincode.about;
    let is_so = said("version").is_none_or(|version| version == about.version)
        && said("image").is_none_or(|image| image == about.image)
        && said("policy").is_none_or(|policy| policy == about.policy);
    // Check that a new image comes with a new version. Peers tell old code from new code only by the version in the package label.
    if said("image").is_some_and(|image| image != about.image)
        && said("version").is_none_or(|version| version == about.version)
    {
        let message = format!(
            "chaincode {name}: a new image requires a version other than {}",
            about.version
        );
        let hint = "add `version=...`; otherwise, the old and new code would have the same package";
        return Err(refuse_with("version", "/version", message, hint));
    }
    // Store the `gateway` choice, because the hook that deploys the new version receives no arguments.
    votes::update(context, context.channel(&about.channel)?, |stored| {
        stored.gateway_commits.remove(&chaincode.id);
        if uses_gateway(args) {
            let version = said("version").unwrap_or(&about.version);
            stored
                .gateway_commits
                .insert(chaincode.id.clone(), version.to_owned());
        }
    })
    .await?;
    if is_so {
        return chaincode::deploy_one(context, id).await;
    }
    let mut chaincodes = spec::chaincodes(&context.network)?;
    for entry in chaincodes
        .iter_mut()
        .filter(|entry| chaincode.is_entry(entry))
    {
        let chosen = |key: &str, old: Option<String>| said(key).map(ToOwned::to_owned).or(old);
        entry.version = chosen("version", entry.version.take());
        entry.image = chosen("image", entry.image.take());
        entry.source = entry.source.take().filter(|_| entry.image.is_none());
        entry.policy = chosen("policy", entry.policy.take()).filter(|rule| !rule.is_empty());
    }
    let says = format!("updating chaincode {name} in the spec");
    amend(context, &says, &spec::chaincodes_patch(&chaincodes)).await?;
    let mut upgraded = chaincode.clone();
    let about = &mut upgraded.about;
    for (key, field) in [
        ("version", &mut about.version),
        ("policy", &mut about.policy),
    ] {
        if let Some(value) = said(key) {
            value.clone_into(field);
        }
    }
    upgrade_report(context, &upgraded).await
}

/// Reports whether the definition of an upgraded chaincode is committed.
async fn upgrade_report(
    context: &OperationContext,
    chaincode: &Chaincode,
) -> Result<Report, Diagnostics> {
    let (name, version) = (&chaincode.about.name, &chaincode.about.version);
    let channel = context.channel(&chaincode.about.channel)?;
    let mut retry = NodeRetry::new(context);
    let committed = loop {
        let Some(peer) = peer_query(context, channel).await else {
            break None;
        };
        match committed_definition(context, channel, name, peer).await {
            Ok(committed) => break committed,
            Err(err) => retry.wait_or_fail(&channel.id, err).await?,
        }
    };
    let wanted = spec_definition(chaincode)?;
    let is_committed = committed.is_some_and(|(definition, _)| {
        target(&wanted, Some(&definition)).is_ok_and(|goal| goal.sequence == definition.sequence)
    });
    let outcome = if is_committed {
        format!("is committed on {}", channel.name)
    } else {
        let command = hint::command(&context.network, "run bring-up");
        format!("is not committed yet; to continue, run: {command}")
    };
    Ok(report(
        format!("chaincode {name} {version} {outcome}{IN_FILE}"),
        &json!({"chaincode": name, "version": version, "committed": is_committed}),
    ))
}
