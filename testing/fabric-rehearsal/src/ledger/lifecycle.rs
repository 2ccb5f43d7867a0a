//! Simulates `_lifecycle`, the system chaincode for the chaincode lifecycle in Fabric 2.0 and later.
//!
//! Only an organization's own peers return the content of its approvals. Any peer reports whether an organization has approved a given
//! definition.

use std::collections::BTreeMap;

use fabric_channel::read::capability_names;
use fabric_channel::tree::APPLICATION;
use fabric_proto::Message;
use fabric_proto::peer::{
    ApproveChaincodeDefinitionForMyOrgArgs as Approval, ChaincodeInput, ChaincodeSourceKind,
    CheckCommitReadinessResult, CommitChaincodeDefinitionArgs as Definition, DefinedChaincode,
    InstallChaincodeArgs, InstalledChaincode, QueryApprovedChaincodeDefinitionArgs,
    QueryApprovedChaincodeDefinitionResult, QueryChaincodeDefinitionArgs,
    QueryChaincodeDefinitionResult, QueryChaincodeDefinitionsResult,
    QueryInstalledChaincodesResult,
};
use fabric_transaction::package::{self, Limits};

use super::chain::{Chain, LIFECYCLE, Simulation};
use super::member::{OrgMsp, Role, VerifiedIdentity};
use super::peer::{Outcome, Peer, fault};

fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, (i32, String)> {
    M::decode(bytes).map_err(|error| (500, format!("failed to decode input arg: {error}")))
}

fn backing<T>(function: &str, why: impl std::fmt::Display) -> Result<T, (i32, String)> {
    fault(format!(
        "failed to invoke backing implementation of '{function}': {why}"
    ))
}

/// Handles the `_lifecycle` calls that need no channel.
pub fn invoke_without_channel(peer: &mut Peer, function: &str, argument: &[u8]) -> Outcome {
    let installed = |id: &String, label: &str| InstalledChaincode {
        package_id: id.clone(),
        label: label.to_owned(),
        references: BTreeMap::new(),
    };
    let label = |id: &str| {
        id.rsplit_once(':')
            .map(|parts| parts.0.to_owned())
            .unwrap_or_default()
    };
    match function {
        "InstallChaincode" => {
            let args: InstallChaincodeArgs = decode(argument)?;
            let read = package::read(&args.chaincode_install_package, &Limits::default());
            let contents = match read {
                Ok(contents) => contents,
                Err(why) => {
                    let text = format!("could not parse as a chaincode install package: {why}");
                    return backing(function, text);
                }
            };
            if peer.installed.contains_key(&contents.id) {
                let text = format!(
                    "chaincode already successfully installed (package ID '{}')",
                    contents.id
                );
                return backing(function, text);
            }
            peer.installed
                .insert(contents.id.clone(), args.chaincode_install_package);
            Ok(installed(&contents.id, &contents.label).encode_to_vec())
        }
        "QueryInstalledChaincodes" => Ok(QueryInstalledChaincodesResult {
            installed_chaincodes: peer
                .installed
                .keys()
                .map(|id| installed(id, &label(id)))
                .collect(),
        }
        .encode_to_vec()),
        other => fault(format!("Requested function {other} not found.")),
    }
}

/// Returns the definition that an approval contains, with default plugins filled in.
fn content(approval: &Approval) -> Definition {
    let or = |text: &str, usual: &str| if text.is_empty() { usual } else { text }.to_owned();
    Definition {
        sequence: approval.sequence,
        name: approval.name.clone(),
        version: approval.version.clone(),
        endorsement_plugin: or(&approval.endorsement_plugin, "escc"),
        validation_plugin: or(&approval.validation_plugin, "vscc"),
        validation_parameter: approval.validation_parameter.clone(),
        collections: approval.collections.clone(),
        init_required: approval.init_required,
    }
}

fn approval_key(org: &str, name: &str, sequence: i64) -> String {
    format!("approval/{org}/{name}/{sequence}")
}

fn approval(
    simulation: &mut Simulation<'_>,
    org: &str,
    name: &str,
    sequence: i64,
) -> Result<Option<Approval>, (i32, String)> {
    match simulation.get(LIFECYCLE, &approval_key(org, name, sequence)) {
        Some(bytes) => decode(&bytes).map(Some),
        None => Ok(None),
    }
}

/// Returns the committed definition of a chaincode.
pub fn committed(
    simulation: &mut Simulation<'_>,
    name: &str,
) -> Result<Option<Definition>, (i32, String)> {
    match simulation.get(LIFECYCLE, &format!("definition/{name}")) {
        Some(bytes) => decode(&bytes).map(Some),
        None => Ok(None),
    }
}

/// Returns whether each organization of the channel has approved the definition.
fn approvals(
    chain: &Chain,
    simulation: &mut Simulation<'_>,
    wanted: &Definition,
) -> Result<BTreeMap<String, bool>, (i32, String)> {
    let mut all = BTreeMap::new();
    let root = chain.root();
    let orgs = root.groups.get(APPLICATION).into_iter();
    for group in orgs.flat_map(|application| application.groups.values()) {
        let org = OrgMsp::of_group(group).map_err(|message| (500, message))?;
        let Some(org) = org else { continue };
        let found = approval(simulation, &org.msp_id, &wanted.name, wanted.sequence)?;
        let agrees = found.is_some_and(|approved| content(&approved) == *wanted);
        all.insert(org.msp_id, agrees);
    }
    Ok(all)
}

/// Handles the `_lifecycle` calls on a channel.
pub fn invoke_on_channel(
    peer: &Peer,
    chain: &Chain,
    simulation: &mut Simulation<'_>,
    input: &ChaincodeInput,
    who: &VerifiedIdentity,
    writer: bool,
) -> Outcome {
    let function = String::from_utf8_lossy(input.args.first().map_or(&[], Vec::as_slice));
    let function = function.as_ref();
    let application = chain.root().groups.get(APPLICATION).map(capability_names);
    let names = application.unwrap_or_default();
    if !names.iter().any(|capability| capability.starts_with("V2_")) {
        return fault(format!(
            "cannot use new lifecycle for channel '{}' as it does not have the required capabilities enabled",
            chain.name
        ));
    }
    let argument = input.args.get(1).map_or(&[][..], Vec::as_slice);
    let org = peer.local.msp_id.as_str();
    let of_peer = who.msp_id == org && who.roles.contains(&Role::Admin);
    let own = matches!(
        function,
        "ApproveChaincodeDefinitionForMyOrg" | "QueryApprovedChaincodeDefinition"
    );
    if (own && !of_peer) || (!own && !writer) {
        return fault(format!(
            "Failed to authorize invocation due to failed ACL check: Failed verifying that proposal's creator satisfies local MSP principal during channelless check policy: [{function}] by {}",
            who.certificate.subject()
        ));
    }
    match function {
        "ApproveChaincodeDefinitionForMyOrg" => approve(simulation, org, function, argument),
        "QueryApprovedChaincodeDefinition" => {
            let args: QueryApprovedChaincodeDefinitionArgs = decode(argument)?;
            let mut sequence = args.sequence;
            if sequence == 0 {
                let committed = committed(simulation, &args.name)?;
                let next = committed.map_or(0, |definition| definition.sequence) + 1;
                let newest = approval(simulation, org, &args.name, next)?;
                sequence = if newest.is_some() { next } else { next - 1 };
            }
            let Some(found) = approval(simulation, org, &args.name, sequence)? else {
                let text = format!(
                    "could not fetch approved chaincode definition (name: '{}', sequence: '{}') on channel '{}'",
                    args.name, args.sequence, chain.name
                );
                return backing(function, text);
            };
            let source = found.source.clone();
            let found = content(&found);
            Ok(QueryApprovedChaincodeDefinitionResult {
                sequence: found.sequence,
                version: found.version,
                endorsement_plugin: found.endorsement_plugin,
                validation_plugin: found.validation_plugin,
                validation_parameter: found.validation_parameter,
                collections: found.collections,
                init_required: found.init_required,
                source,
            }
            .encode_to_vec())
        }
        "CheckCommitReadiness" => {
            let wanted: Definition = decode(argument)?;
            next_only(simulation, function, &wanted)?;
            Ok(CheckCommitReadinessResult {
                approvals: approvals(chain, simulation, &wanted)?,
                mismatches: BTreeMap::new(),
            }
            .encode_to_vec())
        }
        "CommitChaincodeDefinition" => {
            let wanted: Definition = decode(argument)?;
            next_only(simulation, function, &wanted)?;
            let all = approvals(chain, simulation, &wanted)?;
            if all.get(org) != Some(&true) {
                let text = format!("chaincode definition not agreed to by this org ({org})");
                return backing(function, text);
            }
            let key = format!("definition/{}", wanted.name);
            simulation.put(LIFECYCLE, &key, wanted.encode_to_vec());
            Ok(Vec::new())
        }
        "QueryChaincodeDefinition" => {
            let args: QueryChaincodeDefinitionArgs = decode(argument)?;
            let Some(found) = committed(simulation, &args.name)? else {
                return Err((404, format!("namespace {} is not defined", args.name)));
            };
            let approvals = approvals(chain, simulation, &found)?;
            Ok(QueryChaincodeDefinitionResult {
                sequence: found.sequence,
                version: found.version,
                endorsement_plugin: found.endorsement_plugin,
                validation_plugin: found.validation_plugin,
                validation_parameter: found.validation_parameter,
                collections: found.collections,
                init_required: found.init_required,
                approvals,
            }
            .encode_to_vec())
        }
        "QueryChaincodeDefinitions" => {
            let mut all = Vec::new();
            for (place, (bytes, _)) in &chain.state {
                if place.0 == LIFECYCLE && place.1.starts_with("definition/") {
                    let Definition {
                        name,
                        sequence,
                        version,
                        validation_parameter,
                        collections,
                        ..
                    } = decode(bytes)?;
                    all.push(DefinedChaincode {
                        name,
                        sequence,
                        version,
                        validation_parameter,
                        collections,
                    });
                }
            }
            Ok(QueryChaincodeDefinitionsResult {
                chaincode_definitions: all,
            }
            .encode_to_vec())
        }
        other => fault(format!("Requested function {other} not found.")),
    }
}

/// Checks that a definition has the next sequence number.
fn next_only(
    simulation: &mut Simulation<'_>,
    function: &str,
    wanted: &Definition,
) -> Result<(), (i32, String)> {
    let next = committed(simulation, &wanted.name)?.map_or(0, |definition| definition.sequence) + 1;
    if wanted.sequence == next {
        return Ok(());
    }
    backing(
        function,
        format!(
            "requested sequence is {}, but new definition must be sequence {next}",
            wanted.sequence
        ),
    )
}

fn approve(simulation: &mut Simulation<'_>, org: &str, function: &str, argument: &[u8]) -> Outcome {
    let wanted: Approval = decode(argument)?;
    let (name, sequence) = (wanted.name.as_str(), wanted.sequence);
    if sequence < 1 {
        return backing(
            function,
            "requested sequence is 0, but first definable sequence number is 1",
        );
    }
    let current = committed(simulation, name)?;
    let last = current.as_ref().map_or(0, |definition| definition.sequence);
    if sequence < last {
        let text = format!(
            "currently defined sequence {last} is larger than requested sequence {sequence}"
        );
        return backing(function, text);
    }
    if sequence > last + 1 {
        let text = format!(
            "requested sequence {sequence} is larger than the next available sequence number {}",
            last + 1
        );
        return backing(function, text);
    }
    let before = approval(simulation, org, name, sequence)?;
    let same = before.is_some_and(|approved| {
        content(&approved) == content(&wanted) && approved.source == wanted.source
    });
    if let Some(current) = current
        && sequence == last
    {
        if content(&wanted) != current {
            let text = format!(
                "attempted to redefine the current committed sequence ({sequence}) for namespace {name} with different parameters"
            );
            return backing(function, text);
        }
        if same {
            let text = format!(
                "attempted to redefine the current committed sequence ({sequence}) for namespace {name}"
            );
            return backing(function, text);
        }
    }
    if same {
        let text = format!(
            "attempted to redefine uncommitted sequence ({sequence}) for namespace {name} with unchanged content"
        );
        return backing(function, text);
    }
    let key = approval_key(org, name, sequence);
    simulation.put(LIFECYCLE, &key, wanted.encode_to_vec());
    Ok(Vec::new())
}

/// Returns the ID of the package that `org` approved with a definition, or `None` if it approved no package.
pub fn package_of(
    simulation: &mut Simulation<'_>,
    org: &str,
    definition: &Definition,
) -> Result<Option<String>, (i32, String)> {
    let found = approval(simulation, org, &definition.name, definition.sequence)?;
    Ok(found
        .filter(|approved| content(approved) == *definition)
        .and_then(|approved| approved.source)
        .and_then(|source| source.r#type)
        .and_then(|kind| match kind {
            ChaincodeSourceKind::LocalPackage(package) => Some(package.package_id),
            ChaincodeSourceKind::Unavailable(_) => None,
        }))
}
