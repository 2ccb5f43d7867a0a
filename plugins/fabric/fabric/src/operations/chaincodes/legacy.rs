//! The Fabric 1.4 chaincode lifecycle (`lscc`). Chaincode is installed on each peer from the user's file, and then instantiated once
//! per channel.
//!
//! Peers build the chaincode with a Docker daemon. Each step first queries what is installed and instantiated, so the next run
//! completes an interrupted one. The file is needed only while a peer lacks the code.

mod code;
mod code_state;
mod mismatch;

pub use mismatch::version_mismatch;
#[cfg(test)]
mod tests;

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::{Blob, Diagnostics, Report};
use fabric_channel::policy::parse_signature;
use fabric_proto::peer::ChaincodeType;
use fabric_service::extra;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_transaction::definition::{LegacyStep, next_legacy};
use fabric_transaction::failure::Verdict;
use fabric_transaction::proposal::legacy::{self, Instantiation, LegacyChaincode};
use serde_json::{Map, Value, json};

use self::code::{Code, read};
use self::code_state::{CodeState, first_peer, query_code_state};
use crate::client::context::{Chaincode, OperationContext};
use crate::client::retry::NodeRetry;
use crate::operations::amend::{IN_FILE, amend};
use crate::operations::spec;
use crate::report::report;
use crate::{data, names};

/// Returns the argument schema of `chaincode-install` and `chaincode-deploy`.
pub fn args() -> Value {
    json!({"type": "object", "additionalProperties": false, "properties": sources()})
}

/// Returns the schemas of the arguments that describe the sources in `--file`.
pub fn sources() -> Map<String, Value> {
    let path = json!({
        "type": "string", "minLength": 1,
        "description": "path of the sources under src/ in the `--file` archive (1.4 only)",
    });
    let language = json!({
        "enum": ["golang", "node", "java"], "default": "golang",
        "description": "language of the sources in `--file` (1.4 only)",
    });
    [("path".to_owned(), path), ("language".to_owned(), language)]
        .into_iter()
        .collect()
}

/// Returns the error for an operation that Fabric 1.4 does not support.
pub fn not_in_legacy(operation: &str) -> Diagnostics {
    let message = format!(
        "{operation} requires the chaincode lifecycle of Fabric 2.0 or later, but this chain runs 1.4"
    );
    let hint = "install and instantiate with `kubectl chain run chaincode-deploy NAME --file CODE`, or upgrade with `kubectl \
     chain run chaincode-upgrade NAME version=V --file CODE`";
    refuse_with("operation", "", message, hint)
}

/// Returns the arguments, policy and collections for instantiating a chaincode.
fn instantiation(about: &extra::Chaincode) -> Result<Instantiation, Diagnostics> {
    let policy = match about.policy.as_str() {
        "" => None,
        path if path.starts_with('/') => {
            let message = format!(
                "chaincode {}: Fabric 1.4 requires a signature policy, not {path}",
                about.name
            );
            return Err(refuse_with(
                "policy",
                "",
                message,
                "use a policy such as OR('Org1MSP.peer')",
            ));
        }
        text => Some(parse_signature(text).map_err(fault_at("policy", ""))?),
    };
    let args = about.init_args.iter().map(|arg| arg.as_bytes().to_vec());
    Ok(Instantiation {
        args: args.collect(),
        policy,
        collections: Some(data::collections(about, "")?)
            .filter(|package| !package.config.is_empty()),
    })
}

async fn install_on(
    context: &OperationContext,
    code: &Code,
    state: &CodeState<'_>,
) -> Result<(), Diagnostics> {
    let call = &legacy::install(&code.chaincode, &code.bytes);
    let says = &format!(
        "installing chaincode {} {}",
        code.chaincode.name, code.chaincode.version
    );
    let work = state
        .peers_without_code
        .iter()
        .map(|(admin, peer)| async move {
            let mut retry = NodeRetry::new(context);
            loop {
                match context.call_peer(peer, call, admin, retry.says(says)).await {
                    Ok(_) => return Ok(()),
                    Err(err) if err.verdict == Verdict::Done => return Ok(()),
                    Err(err) => retry.wait_or_fail(&peer.id, err).await?,
                }
            }
        });
    join_all(work.collect::<Vec<_>>())
        .await
        .into_iter()
        .collect()
}

/// The outcome of a Fabric 1.4 chaincode deployment.
#[derive(Debug)]
pub enum Deployed {
    /// The chaincode is instantiated.
    Done,
    /// These peers lack the code, and no file was given.
    CodeMissing(Vec<String>),
}

async fn deploy_with(
    context: &OperationContext,
    chaincode: &Chaincode,
    code: Option<&Code>,
) -> Result<Deployed, Diagnostics> {
    let about = &chaincode.about;
    let channel = context.channel(&about.channel)?;
    let with = instantiation(about)?;
    // Peers look up installed code by name and version only.
    let named = LegacyChaincode {
        name: about.name.clone(),
        version: about.version.clone(),
        path: String::new(),
        language: ChaincodeType::Golang,
    };
    loop {
        let state = query_code_state(context, channel, about).await?;
        let everywhere = state.peers_without_code.is_empty();
        let (call, word) =
            match next_legacy(&about.version, everywhere, state.instantiated.as_ref()) {
                LegacyStep::Install => {
                    let Some(code) = code else {
                        let peers = state
                            .peers_without_code
                            .iter()
                            .map(|(_, peer)| peer.name.clone());
                        return Ok(Deployed::CodeMissing(peers.collect()));
                    };
                    install_on(context, code, &state).await?;
                    continue;
                }
                LegacyStep::Deploy => (
                    legacy::deploy(&channel.name, &named, &with),
                    "instantiating",
                ),
                LegacyStep::Upgrade => (legacy::upgrade(&channel.name, &named, &with), "upgrading"),
                LegacyStep::Done => return Ok(Deployed::Done),
            };
        let Some((peer, admin)) = first_peer(context, channel) else {
            return Err(refuse(
                "channel",
                "",
                "this party has no peer in the channel",
            ));
        };
        let says = format!("{word} chaincode {} {}", about.name, about.version);
        context
            .submit_and_wait(channel, &call, admin, &[peer], &says)
            .await?;
    }
}

/// Instantiates or upgrades a chaincode whose code is installed, or returns the peers that lack the code.
pub async fn deploy(
    context: &OperationContext,
    chaincode: &Chaincode,
) -> Result<Deployed, Diagnostics> {
    deploy_with(context, chaincode, None).await
}

/// Returns the message that peers lack the code, and a hint with the command to run.
pub fn missing_code_text(name: &str, version: &str, peers: &[String]) -> (String, String) {
    let message = format!(
        "chaincode {name} {version} is not installed on {}",
        peers.join(", ")
    );
    let hint = format!(
        "pass a source archive or the output of `peer chaincode package`: kubectl chain run chaincode-deploy {name} \
         --file CODE.tar.gz path=PATH"
    );
    (message, hint)
}

fn missing_code(chaincode: &Chaincode, peers: &[String]) -> Diagnostics {
    let (message, hint) =
        missing_code_text(chaincode.qualified_name(), &chaincode.about.version, peers);
    refuse_with("file", "", message, hint)
}

/// Installs a chaincode on the peers that lack it, instantiates or upgrades it, and waits until that is committed.
pub async fn deploy_one(
    context: &OperationContext,
    id: &str,
    args: &Value,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let about = &chaincode.about;
    let code = read(about, args, files)?;
    deploy_and_report(context, chaincode, code.as_ref(), "").await
}

/// Deploys a chaincode and builds the report. The argument `last` is appended to the report's text.
async fn deploy_and_report(
    context: &OperationContext,
    chaincode: &Chaincode,
    code: Option<&Code>,
    last: &str,
) -> Result<Report, Diagnostics> {
    let about = &chaincode.about;
    match deploy_with(context, chaincode, code).await? {
        Deployed::Done => Ok(report(
            format!(
                "chaincode {} {} is instantiated on {}{last}",
                about.name,
                about.version,
                context.channel(&about.channel)?.name
            ),
            &json!({"chaincode": about.name, "version": about.version, "instantiated": true}),
        )),
        Deployed::CodeMissing(peers) => Err(missing_code(chaincode, &peers)),
    }
}

/// Writes the code to a file in the format of `peer chaincode package`, for other parties. All peers must install identical code.
pub fn package(
    context: &OperationContext,
    id: &str,
    args: &Value,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let about = &context.chaincode(id)?.about;
    let code = read(about, args, files)?.ok_or_else(|| {
        let message = format!("chaincode {}: no code was given to package", about.name);
        refuse_with("file", "", message, "pass `--file CODE.tar.gz path=PATH`")
    })?;
    let call = legacy::install(&code.chaincode, &code.bytes);
    let bytes = call.args.into_iter().nth(1).unwrap_or_default();
    let file = format!("{}-{}.cds", about.name, about.version);
    let text = format!(
        "{file} contains chaincode {} {}; each party installs it with: kubectl chain run chaincode-install {} --file {file} -n NAMESPACE",
        about.name, about.version, about.name
    );
    let table = json!({"chaincode": about.name, "version": about.version, "file": file});
    Ok(Report {
        files: vec![Blob { name: file, bytes }],
        ..report(text, &table)
    })
}

/// Writes the new version to the spec, installs the code on the peers that lack it, and upgrades the chaincode. Leaves the spec
/// unchanged if the code is needed but was not given.
pub async fn upgrade(
    context: &OperationContext,
    id: &str,
    args: &Value,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let old = &chaincode.about;
    let name = &old.name;
    let said = |key: &str| args.get(key).and_then(Value::as_str);
    if said("image").is_some() {
        let message = format!(
            "chaincode {name}: `image` is not supported in Fabric 1.4, where peers build the code"
        );
        return Err(refuse_with(
            "image",
            "/image",
            message,
            "pass the code with `--file CODE`",
        ));
    }
    let Some(version) = said("version") else {
        let message = format!("chaincode {name}: an upgrade in Fabric 1.4 requires a new version");
        return Err(refuse_with(
            "version",
            "/version",
            message,
            "pass a version such as `version=2.0`",
        ));
    };
    if let Some(why) = names::not_a_version(version) {
        let message = format!("chaincode {name}: {why}");
        return Err(refuse("version", "/version", message));
    }
    if version == old.version && said("policy").is_some_and(|policy| policy != old.policy) {
        let message =
            format!("chaincode {name}: a new policy requires a version other than {version}");
        return Err(refuse("version", "/version", message));
    }
    let mut updated = chaincode.clone();
    version.clone_into(&mut updated.about.version);
    if let Some(policy) = said("policy") {
        policy.clone_into(&mut updated.about.policy);
    }
    let about = &updated.about;
    instantiation(about)?;
    let code = read(about, args, files)?;
    let channel = context.channel(&about.channel)?;
    let state = query_code_state(context, channel, about).await?;
    if code.is_none() && !state.peers_without_code.is_empty() {
        let peers: Vec<String> = state
            .peers_without_code
            .iter()
            .map(|missing| missing.1.name.clone())
            .collect();
        let name = chaincode.qualified_name();
        let (message, _) = missing_code_text(name, version, &peers);
        let hint = format!(
            "to provide the code, run: kubectl chain run chaincode-upgrade {name} version={version} --file CODE.tar.gz path=PATH"
        );
        return Err(refuse_with("file", "", message, hint));
    }
    if about.version != old.version {
        let mut chaincodes = spec::chaincodes(&context.network)?;
        for entry in chaincodes
            .iter_mut()
            .filter(|entry| chaincode.is_entry(entry))
        {
            entry.version = Some(version.to_owned());
            if let Some(policy) = said("policy") {
                entry.policy = Some(policy.to_owned()).filter(|rule| !rule.is_empty());
            }
        }
        let says = format!("updating chaincode {name} in the spec");
        amend(context, &says, &spec::chaincodes_patch(&chaincodes)).await?;
    }
    deploy_and_report(context, &updated, code.as_ref(), IN_FILE).await
}

/// Installs a chaincode on the peers that lack it.
pub async fn install(
    context: &OperationContext,
    id: &str,
    args: &Value,
    files: &[Blob],
) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    let about = &chaincode.about;
    let channel = context.channel(&about.channel)?;
    let code = read(about, args, files)?;
    let state = query_code_state(context, channel, about).await?;
    let fresh: Vec<String> = state
        .peers_without_code
        .iter()
        .map(|missing| missing.1.name.clone())
        .collect();
    if !fresh.is_empty() {
        let code = code.ok_or_else(|| missing_code(chaincode, &fresh))?;
        install_on(context, &code, &state).await?;
    }
    let mut lines = Vec::new();
    let mut rows = Vec::new();
    for (peers, now) in [(&state.peers_with_code, false), (&fresh, true)] {
        for peer in peers {
            let word = if now {
                "installed"
            } else {
                "already installed"
            };
            lines.push(format!("{peer}  {} {}  {word}", about.name, about.version));
            rows.push(json!({"peer": peer, "version": about.version, "installed": now}));
        }
    }
    Ok(report(lines.join("\n"), &json!(rows)))
}
