//! Describes a transaction for the people who endorse or submit it.

use fabric_channel::policy::signature_text;
use fabric_proto::Message as _;
use fabric_proto::peer::{
    CollectionPolicyKind, CommitChaincodeDefinitionArgs, StaticCollectionConfig,
};
use fabric_proto::policies::SignaturePolicyEnvelope;
use fabric_transaction::definition::{Definition, EndorsementPolicy, is_system};
use fabric_transaction::open::Invocation;
use fabric_transaction::proposal::lifecycle;

/// The maximum length of an argument that is shown without truncation.
const LONGEST: usize = 64;

/// The action that a transaction performs.
#[derive(Debug, Clone, PartialEq)]
pub enum TransactionKind {
    /// Commits a chaincode definition.
    Commit(Box<Definition>),
    /// Approves a chaincode definition for the signer's organization.
    Approve(Box<Definition>),
    /// Calls a chaincode.
    Call(Invocation),
}

impl TransactionKind {
    /// Classifies the call in a proposal. Fails if the call is invalid or unsupported.
    pub fn read(call: Invocation) -> Result<Self, String> {
        if call.chaincode != lifecycle::NAME {
            // Reject calls to system chaincodes. Their state must be changed through the dedicated operations.
            if is_system(&call.chaincode) {
                return Err(format!(
                    "the transaction calls the system chaincode {}",
                    call.chaincode
                ));
            }
            // Validate the name, because it comes from a file and is used in file names.
            let named = Definition::new(&call.chaincode, "0");
            named.check().map_err(|fault| fault.to_string())?;
            return Ok(Self::Call(call));
        }
        let [function, argument] = call.args.as_slice() else {
            return Err(format!(
                "the transaction calls {} with {} arguments, expected 2",
                lifecycle::NAME,
                call.args.len()
            ));
        };
        let function = String::from_utf8_lossy(function);
        let definition = || {
            // Decode the arguments as a commit, even for an approval. An approval has the same fields as a commit, plus a final field for
            // the package.
            let args = CommitChaincodeDefinitionArgs::decode(argument.as_slice())
                .map_err(|fault| format!("cannot read the chaincode definition: {fault}"))?;
            let definition = Definition::from_commit_args(&args);
            definition.check().map_err(|fault| fault.to_string())?;
            if definition.sequence < 1 {
                return Err(format!("invalid sequence {}", definition.sequence));
            }
            Ok(Box::new(definition))
        };
        match function.as_ref() {
            "CommitChaincodeDefinition" => definition().map(Self::Commit),
            "ApproveChaincodeDefinitionForMyOrg" => definition().map(Self::Approve),
            other => Err(format!(
                "the transaction calls the unsupported function {other} of {}",
                lifecycle::NAME
            )),
        }
    }

    /// Returns the name of the affected chaincode.
    pub fn chaincode(&self) -> &str {
        match self {
            Self::Commit(definition) | Self::Approve(definition) => &definition.name,
            Self::Call(call) => &call.chaincode,
        }
    }

    /// Describes the transaction as signed by a member of `org`. Removes control characters, because the text comes from a file and is
    /// printed to a terminal.
    pub fn description(&self, org: &str) -> String {
        let text = match self {
            Self::Commit(definition) => format!("commits {}", definition_text(definition)),
            Self::Approve(definition) => {
                format!("approves, for {org}, {}", definition_text(definition))
            }
            Self::Call(call) => {
                let verb = if call.is_init { "initializes" } else { "calls" };
                let args: Vec<String> = call.args.iter().map(|arg| argument_text(arg)).collect();
                format!("{verb} chaincode {}: {}", call.chaincode, args.join(" "))
            }
        };
        text.chars()
            .filter(|character| !character.is_control())
            .collect()
    }

    /// Returns the prefix for the transaction's file names. Repeating a commit or an approval gives the same prefix.
    /// Each chaincode call gets a unique prefix.
    pub fn file_stem(&self, tx_id: &str) -> String {
        match self {
            Self::Commit(definition) => {
                format!("{}-commit-{}", definition.name, definition.sequence)
            }
            Self::Approve(definition) => {
                format!("{}-approve-{}", definition.name, definition.sequence)
            }
            Self::Call(call) => {
                let short: String = tx_id.chars().take(8).collect();
                format!("{}-invoke-{short}", call.chaincode)
            }
        }
    }
}

/// Describes a chaincode definition, including every field that the organizations must agree on.
fn definition_text(definition: &Definition) -> String {
    let usual = Definition::new(&definition.name, &definition.version);
    let mut text = format!(
        "chaincode {} {}, sequence {}, with policy {}",
        definition.name,
        definition.version,
        definition.sequence,
        policy(&definition.endorsement)
    );
    if definition.init_required {
        text.push_str(", init required");
    }
    for collection in definition.static_collections() {
        text = format!("{text}, {}", collection_text(collection));
    }
    for (what, plugin, usual) in [
        (
            "endorsed",
            &definition.endorsement_plugin,
            &usual.endorsement_plugin,
        ),
        (
            "validated",
            &definition.validation_plugin,
            &usual.validation_plugin,
        ),
    ] {
        if plugin != usual {
            text = format!("{text}, {what} by plugin {plugin}");
        }
    }
    text
}

/// Describes a private data collection: its members, and the settings that differ from the defaults.
fn collection_text(collection: &StaticCollectionConfig) -> String {
    let members = collection.member_orgs_policy.as_ref();
    let members = match members.and_then(|config| config.payload.as_ref()) {
        Some(CollectionPolicyKind::SignaturePolicy(rule)) => signed(rule),
        None => "nobody".to_owned(),
    };
    let mut text = format!(
        "collection {} of {members} distributed to between {} and {} other peers",
        collection.name, collection.required_peer_count, collection.maximum_peer_count
    );
    if collection.block_to_live > 0 {
        text = format!("{text}, kept for {} blocks", collection.block_to_live);
    }
    if collection.member_only_read {
        text.push_str(", read by members only");
    }
    if collection.member_only_write {
        text.push_str(", written by members only");
    }
    if let Some(endorsement) = &collection.endorsement_policy {
        let endorsement = EndorsementPolicy::decode(&endorsement.encode_to_vec());
        text = format!("{text}, with policy {}", policy(&endorsement));
    }
    text
}

fn signed(rule: &SignaturePolicyEnvelope) -> String {
    signature_text(rule).unwrap_or_else(|_| "(cannot be displayed)".to_owned())
}

fn policy(of: &EndorsementPolicy) -> String {
    match of {
        EndorsementPolicy::Channel(path) => path.clone(),
        EndorsementPolicy::Signature(rule) => signed(rule),
        EndorsementPolicy::Other(bytes) => format!("(plugin-specific, {} bytes)", bytes.len()),
    }
}

fn argument_text(bytes: &[u8]) -> String {
    match str::from_utf8(bytes) {
        Ok(text) if text.chars().count() <= LONGEST && !text.chars().any(char::is_control) => {
            text.to_owned()
        }
        Ok(text) => {
            let plain = text.chars().filter(|character| !character.is_control());
            let head: String = plain.take(LONGEST).collect();
            format!("{head}... ({} bytes)", bytes.len())
        }
        Err(_) => format!("({} bytes)", bytes.len()),
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::policy::parse_signature;
    use fabric_proto::peer::{
        ApplicationPolicy, ApplicationPolicyKind, CollectionConfig, CollectionConfigKind,
        CollectionPolicyConfig,
    };
    use fabric_transaction::proposal::Call;

    use super::*;

    fn read(call: Call) -> Result<TransactionKind, String> {
        TransactionKind::read(Invocation {
            chaincode: call.chaincode,
            args: call.args,
            is_init: call.is_init,
        })
    }

    fn definition() -> Definition {
        let rule = parse_signature("AND('Org1MSP.peer', 'Org2MSP.peer')").unwrap();
        Definition {
            sequence: 2,
            init_required: true,
            endorsement: EndorsementPolicy::Signature(rule),
            ..Definition::new("basic", "1.1")
        }
    }

    #[test]
    fn a_transaction_is_told_in_words() {
        let definition = definition();
        let commit = read(lifecycle::commit("c", &definition.commit_args())).unwrap();
        let description = "chaincode basic 1.1, sequence 2, with policy AND('Org1MSP.peer', 'Org2MSP.peer'), init required";
        assert_eq!(
            commit.description("Org1MSP"),
            format!("commits {description}")
        );
        assert_eq!(commit.file_stem("abc"), "basic-commit-2");
        let args = definition.approve_args(Some("basic:1"));
        let approve = read(lifecycle::approve("c", &args)).unwrap();
        assert_eq!(
            approve.description("Org2MSP"),
            format!("approves, for Org2MSP, {description}")
        );
        assert_eq!(approve, TransactionKind::Approve(Box::new(definition)));
        let long = "x".repeat(100);
        let args = ["put", "k\u{1b}[2J", &long].map(|arg| arg.as_bytes().to_vec());
        let call = read(Call::new("c", "kv", args.to_vec())).unwrap();
        let head = "x".repeat(LONGEST);
        assert_eq!(
            call.description("Org1MSP"),
            format!("calls chaincode kv: put k[2J... (5 bytes) {head}... (100 bytes)")
        );
        assert_eq!(call.file_stem("0123456789"), "kv-invoke-01234567");
    }

    #[test]
    fn whose_private_data_it_is_stands_in_the_words() {
        let rule = |text: &str| parse_signature(text).unwrap();
        let mut definition = definition();
        let collection = |name: &str| StaticCollectionConfig {
            name: name.to_owned(),
            member_orgs_policy: Some(CollectionPolicyConfig {
                payload: Some(CollectionPolicyKind::SignaturePolicy(rule(
                    "OR('Org1MSP.member')",
                ))),
            }),
            maximum_peer_count: 1,
            ..StaticCollectionConfig::default()
        };
        let special = StaticCollectionConfig {
            required_peer_count: 1,
            block_to_live: 9,
            member_only_read: true,
            member_only_write: true,
            endorsement_policy: Some(ApplicationPolicy {
                r#type: Some(ApplicationPolicyKind::SignaturePolicy(rule(
                    "OR('Org2MSP.peer')",
                ))),
            }),
            ..collection("b")
        };
        definition.collections.config = [collection("a"), special]
            .map(|config| CollectionConfig {
                payload: Some(CollectionConfigKind::StaticCollectionConfig(config)),
            })
            .into();
        let commit = read(lifecycle::commit("c", &definition.commit_args())).unwrap();
        let description = commit.description("Org1MSP");
        let expected = ", collection a of OR('Org1MSP.member') distributed to between 0 and 1 other peers, collection b of \
         OR('Org1MSP.member') distributed to between 1 and 1 other peers, kept for 9 blocks, read by members only, \
         written by members only, with policy OR('Org2MSP.peer')";
        assert!(description.ends_with(expected), "{description}");
    }

    #[test]
    fn what_a_file_says_does_not_steer_a_terminal() {
        let mut definition = definition();
        definition.endorsement = EndorsementPolicy::Channel("/Channel\u{1b}[2J\n/A".to_owned());
        let commit = read(lifecycle::commit("c", &definition.commit_args())).unwrap();
        let description = commit.description("Org1MSP");
        assert!(description.contains("/Channel[2J/A"), "{description}");
        assert!(!description.chars().any(char::is_control), "{description}");
    }

    #[test]
    fn what_goes_other_ways_is_refused() {
        let mut short = lifecycle::commit("c", &definition().commit_args());
        short.args.pop();
        let mut none = definition();
        none.sequence = 0;
        for (call, word) in [
            (short, "1 arguments"),
            (
                lifecycle::commit("c", &none.commit_args()),
                "invalid sequence 0",
            ),
            (lifecycle::installed(), "QueryInstalledChaincodes"),
            (Call::new("c", "lscc", Vec::new()), "system chaincode lscc"),
            (Call::new("c", "../kv", Vec::new()), "chaincode name"),
        ] {
            let fault = read(call).unwrap_err();
            assert!(fault.contains(word), "{word} in {fault}");
        }
    }
}
