//! Runs the chaincode lifecycle from package to committed definition, as far as this party can on its own.

mod commit;
mod state;

use chain_plugin_sdk::async_operation::join_all;
use chain_plugin_sdk::quorum::Wait;
use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::policy::parse_signature;
use fabric_identity::identity::Identity;
use fabric_service::facts::Package as PackageFacts;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_transaction::definition::{
    Definition, EndorsementPolicy, Organisation, Step, Waiting, missing_installs, next,
};
use fabric_transaction::failure::Verdict;
use fabric_transaction::package::{self, Code, Connection, Image, Package};
use fabric_transaction::proposal::lifecycle;
use serde_json::json;

pub use self::commit::commit;
use self::state::installed;
pub use self::state::{StateError, approvals, state};
use crate::client::context::{Chaincode, Channel, OperationContext, Org};
use crate::client::hint;
use crate::client::retry::NodeRetry;
use crate::config::waits::{self, Until};
use crate::config::{policy_check, votes};
use crate::files::pending::Pending;
use crate::operations::chaincodes::current_peers::CurrentPeers;
use crate::operations::{chaincodes::new_servers, chaincodes::old_servers, channels::admission};
use crate::report::report;
use crate::{data, docker};

/// Builds the chaincode definition that the spec describes.
pub fn spec_definition(chaincode: &Chaincode) -> Result<Definition, Diagnostics> {
    definition_of(&chaincode.about)
}

/// Like [`spec_definition`], for a chaincode that may not be stored yet.
pub fn definition_of(about: &fabric_service::extra::Chaincode) -> Result<Definition, Diagnostics> {
    let mut definition = Definition::new(&about.name, &about.version);
    definition.init_required = about.init_required;
    definition.collections = data::collections(about, "")?;
    if !about.policy.is_empty() {
        definition.endorsement = if about.policy.starts_with('/') {
            EndorsementPolicy::Channel(about.policy.clone())
        } else {
            let policy = parse_signature(&about.policy).map_err(fault_at("policy", ""))?;
            EndorsementPolicy::Signature(policy)
        };
    }
    Ok(definition)
}

/// Builds a chaincode's package for one organization. The result must have the package ID that the chaincode's servers were given.
pub fn package(said: &PackageFacts) -> Result<Package, Diagnostics> {
    let image = said
        .image
        .as_deref()
        .and_then(|reference| reference.split_once('@'));
    let code = match (said.kind.as_str(), &said.address, image) {
        ("ccaas", Some(address), _) => {
            let usual = Connection::plain(address);
            let timeout = said.dial_timeout.clone();
            Code::Service(Connection {
                dial_timeout: timeout.unwrap_or_else(|| usual.dial_timeout.clone()),
                tls_required: said.root_certificate.is_some(),
                root_cert: said.root_certificate.clone().unwrap_or_default(),
                ..usual
            })
        }
        ("k8s", _, Some((name, digest))) => Code::Image(Image {
            name: name.to_owned(),
            digest: digest.to_owned(),
        }),
        (other, ..) => {
            let message = format!("this operation cannot create packages of type {other}");
            return Err(refuse("package", "", message));
        }
    };
    let indexes: Vec<_> = said.indexes.iter().map(package::Index::from).collect();
    let made = package::build(&said.label, &code, &indexes).map_err(fault_at("package", ""))?;
    if made.id == said.package_id {
        return Ok(made);
    }
    let message = format!(
        "the package of {} would have the ID {}, but its servers use {}",
        said.label, made.id, said.package_id
    );
    let hint = "different plugin versions computed these IDs; install matching versions, then run: kubectl chain apply";
    Err(refuse_with("package", "", message, hint))
}

/// The outcome of a chaincode deployment.
#[derive(Debug)]
pub enum Deployed {
    /// The definition is committed with this sequence number.
    Committed(i64),
    /// Other organizations must approve the definition first.
    Waiting(Waiting),
    /// The definition has enough approvals, and a member must start the commit.
    Approved,
    /// Other parties must endorse the commit from a file.
    Pending(Pending),
}

/// Deploys one chaincode, and reports what other parties must do.
pub async fn deploy_one(context: &OperationContext, id: &str) -> Result<Report, Diagnostics> {
    let chaincode = context.chaincode(id)?;
    docker::check(&context.network, &chaincode.about.name)?;
    let deployed = deploy(context, chaincode).await?;
    let name = &chaincode.about.name;
    let channel = context.channel(&chaincode.about.channel)?;
    let uncommitted = |note, missing: &[String]| {
        let mut notes = vec![note];
        notes.extend(old_servers::still_running(context, chaincode));
        Report {
            notes,
            ..report(
                format!("chaincode {name} is approved by this party, but not committed yet"),
                &json!({"chaincode": name, "committed": false, "missing": missing}),
            )
        }
    };
    Ok(match deployed {
        Deployed::Committed(sequence) => {
            let mut done = report(
                format!(
                    "chaincode {name} {} is committed on {} with sequence {sequence}",
                    chaincode.about.version, channel.name
                ),
                &json!({"chaincode": name, "sequence": sequence, "committed": true}),
            );
            admission::after_approval(context, chaincode, &mut done).await?;
            old_servers::remove(context, chaincode).await?;
            done
        }
        Deployed::Waiting(waiting) => {
            uncommitted(missing_approvals(chaincode, &waiting), &waiting.missing)
        }
        Deployed::Approved => uncommitted(missing_commit(chaincode), &[]),
        Deployed::Pending(pending) => pending.report(),
    })
}

/// The warning that an approved definition is not committed.
pub fn missing_commit(chaincode: &Chaincode) -> chain_plugin_sdk::Diagnostic {
    let message = format!(
        "chaincode {} {} has enough approvals, but is not committed yet",
        chaincode.qualified_name(),
        chaincode.about.version
    );
    warning("chaincode", "", message)
        .hint(format!("to commit it, run: {}", commit_command(chaincode)))
}

fn commit_command(chaincode: &Chaincode) -> String {
    format!(
        "kubectl chain run chaincode-commit {} gateway=true",
        chaincode.qualified_name()
    )
}

/// Returns the warning that other organizations have not approved yet.
pub fn missing_approvals(chaincode: &Chaincode, waiting: &Waiting) -> chain_plugin_sdk::Diagnostic {
    let name = chaincode.qualified_name();
    let message = format!(
        "chaincode {name}: {} of {} organizations have approved, which does not satisfy the channel's \
         LifecycleEndorsement policy; missing: {}",
        waiting.approved,
        waiting.all,
        waiting.missing.join(", ")
    );
    warning("approvals", "", message).hint(format!(
        "each missing organization needs the same definition in its spec, and runs: {}",
        approval_command(chaincode)
    ))
}

/// The command with which another party approves the definition in this party's spec.
fn approval_command(chaincode: &Chaincode) -> String {
    let about = &chaincode.about;
    let settings = [
        ("version", &about.version),
        ("image", &about.image),
        ("policy", &about.policy),
    ];
    let settings = settings.iter().filter(|(_, value)| !value.is_empty());
    let settings: Vec<String> = settings
        .map(|(key, value)| format!("{key}={}", hint::quote(value)))
        .collect();
    if about.source.is_some() {
        return "kubectl chain apply -f chain.yaml --wait -n NAMESPACE".to_owned();
    }
    format!(
        "kubectl chain run chaincode-upgrade {} {} gateway=true -n NAMESPACE",
        chaincode.qualified_name(),
        settings.join(" ")
    )
}

/// Runs the remaining lifecycle steps, until the chaincode is committed or other parties must act.
pub async fn deploy(
    context: &OperationContext,
    chaincode: &Chaincode,
) -> Result<Deployed, Diagnostics> {
    let (about, channel) = (&chaincode.about, context.channel(&chaincode.about.channel)?);
    let use_gateway = context
        .votes
        .borrow()
        .get(&channel.id)
        .is_some_and(|stored| stored.gateway_commits.get(&chaincode.id) == Some(&about.version));
    let deployed = run_steps(context, chaincode, use_gateway).await?;
    votes::update(context, channel, |stored| {
        stored.gateway_commits.remove(&chaincode.id);
    })
    .await?;
    let wait = match &deployed {
        Deployed::Committed(_) => None,
        Deployed::Waiting(waiting) => {
            let action = format!(
                "approve chaincode {} {} on channel {}",
                about.name, about.version, channel.name
            );
            Some(Wait::new(
                waiting.missing.join(", "),
                action,
                approval_command(chaincode),
            ))
        }
        Deployed::Approved => Some(Wait::new(
            "a member",
            format!(
                "commit chaincode {} {} on channel {}",
                about.name, about.version, channel.name
            ),
            format!("{} -n NAMESPACE", commit_command(chaincode)),
        )),
        Deployed::Pending(pending) => Some(pending.wait.clone()),
    };
    waits::set(
        context,
        channel,
        Until::Committed(chaincode.id.clone()),
        wait,
    )
    .await?;
    Ok(deployed)
}

async fn run_steps(
    context: &OperationContext,
    chaincode: &Chaincode,
    use_gateway: bool,
) -> Result<Deployed, Diagnostics> {
    let channel = context.channel(&chaincode.about.channel)?;
    let spec_definition = spec_definition(chaincode)?;
    let peers = CurrentPeers::find(context, channel).await?;
    let mut retry = NodeRetry::new(context);
    loop {
        let state = match state(context, channel, &peers, chaincode, &spec_definition).await {
            Ok(state) => state,
            Err(StateError::Node(mut err)) => {
                // Query the state again if a concurrent run committed the definition between two of this run's queries.
                if err.verdict == Verdict::Done {
                    err.verdict = Verdict::TryAgain;
                }
                retry.wait_or_fail(&channel.id, err).await?;
                continue;
            }
            Err(StateError::Final(diagnostics)) => return Err(diagnostics),
        };
        match next(&spec_definition, &state).map_err(fault_at("chaincode", ""))? {
            Step::Install(all) => install(context, chaincode, &all).await?,
            Step::Approve {
                definition,
                organisations: organizations,
            } => {
                new_servers::check(context, chaincode).await?;
                approve(context, channel, &peers, &definition, &organizations).await?;
            }
            Step::Commit {
                definition,
                endorsers,
                other_approvers,
            } => {
                let whose = (endorsers.as_slice(), other_approvers.as_slice());
                let open =
                    commit(context, channel, &peers, &definition, whose, use_gateway).await?;
                if let Some(pending) = open {
                    return Ok(if context.writes_files {
                        Deployed::Pending(pending)
                    } else {
                        Deployed::Approved
                    });
                }
            }
            Step::Wait(waiting) => return Ok(Deployed::Waiting(waiting)),
            Step::Done => {
                let sequence = state.committed.map_or(0, |committed| committed.sequence);
                return Ok(Deployed::Committed(sequence));
            }
        }
    }
}

fn own_org<'a>(
    context: &'a OperationContext,
    msp_id: &str,
) -> Result<(&'a Org, &'a Identity), Diagnostics> {
    context
        .orgs
        .iter()
        .find(|org| org.msp_id == msp_id)
        .and_then(|org| Some((org, org.admin.as_ref()?)))
        .ok_or_else(|| refuse("org", "", format!("{msp_id} does not belong to this party")))
}

/// Installs chaincode packages on peers. Each entry of the argument `all` holds an MSP ID, a peer name and a package ID.
pub async fn install(
    context: &OperationContext,
    chaincode: &Chaincode,
    all: &[(String, String, String)],
) -> Result<(), Diagnostics> {
    let mut work = Vec::new();
    for (msp_id, peer, id) in all {
        let (org, admin) = own_org(context, msp_id)?;
        let Some(peer) = org.peers.iter().find(|node| node.name == *peer) else {
            continue;
        };
        let Some(said) = chaincode.package_of(org) else {
            continue;
        };
        data::check_indexes(&chaincode.about, "")?;
        let package = package(said)?;
        work.push(async move {
            let call = lifecycle::install(&package.bytes);
            let says = format!("installing {id}");
            let mut retry = NodeRetry::new(context);
            loop {
                match context.call_peer(peer, &call, admin, &says).await {
                    Ok(_) => return Ok(()),
                    Err(err) if err.verdict == Verdict::Done => return Ok(()),
                    Err(err) => retry.wait_or_fail(&peer.id, err).await?,
                }
            }
        });
    }
    join_all(work)
        .await
        .into_iter()
        .collect::<Result<(), Diagnostics>>()
}

/// Installs the package on this party's peers that lack it. Installation needs no channel, so it can run while the peers join their
/// channels. [`deploy`] then skips this step.
pub async fn install_before_joining(
    context: &OperationContext,
    chaincode: &Chaincode,
) -> Result<(), Diagnostics> {
    spec_definition(chaincode)?
        .check()
        .map_err(fault_at("chaincode", ""))?;
    let channel = context.channel(&chaincode.about.channel)?;
    let supplies = context
        .members(channel)
        .filter_map(|(org, admin)| Some((org, admin, chaincode.package_of(org)?)));
    let work = supplies.map(|(org, admin, said)| async move {
        let peers = context
            .retry(&org.id, || installed(context, org, admin))
            .await?;
        let organization = Organisation {
            package_id: Some(said.package_id.clone()),
            peers,
            approved: None,
        };
        let lacks = missing_installs(&[(org.msp_id.clone(), organization)].into());
        install(context, chaincode, &lacks).await
    });
    join_all(work.collect::<Vec<_>>())
        .await
        .into_iter()
        .collect()
}

/// Approves a definition for organizations, each with its package.
pub async fn approve(
    context: &OperationContext,
    channel: &Channel,
    peers: &CurrentPeers<'_>,
    definition: &Definition,
    organizations: &[(String, Option<String>)],
) -> Result<(), Diagnostics> {
    policy_check::check_satisfiable(context, channel, definition).await?;
    let mut work = Vec::new();
    for (msp_id, package_id) in organizations {
        let (org, admin) = own_org(context, msp_id)?;
        let Some(peer) = peers.of(org) else {
            continue;
        };
        let call = lifecycle::approve(
            &channel.name,
            &definition.approve_args(package_id.as_deref()),
        );
        let says = format!(
            "approving chaincode {} {} (sequence {}) for {msp_id}",
            definition.name, definition.version, definition.sequence
        );
        work.push(async move {
            context
                .submit_and_wait(channel, &call, admin, &[peer], &says)
                .await
        });
    }
    join_all(work).await.into_iter().collect()
}
