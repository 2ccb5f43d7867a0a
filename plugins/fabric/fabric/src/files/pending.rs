//! Writes a transaction to a file when this party cannot submit it alone.
//! The user sends the file to a party that must endorse the transaction, or to a party that has an orderer.

use chain_plugin_sdk::quorum::Wait;
use chain_plugin_sdk::{Blob, Diagnostics, Report, warning};
use fabric_channel::policy::MemberSet;
use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::common::Envelope;
use fabric_service::Release;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_transaction::proposal::Call;
use fabric_transaction::transaction::assemble;
use serde_json::{Value, json};

use crate::client::context::{Channel, Node, OperationContext};
use crate::files::invocation::TransactionKind;
use crate::files::proposed::Proposed;
use crate::files::update;
use crate::names::comma_separated;

/// The maximum age of a proposal that peers endorse, in minutes. Applies since Fabric 3.1.
pub const MAX_PROPOSAL_MINUTES: u64 = 15;

/// Returns whether peers of `release` reject proposals older than [`MAX_PROPOSAL_MINUTES`].
pub fn limits_proposal_age(release: Release) -> bool {
    release >= Release::V3_1
}

/// A transaction that is waiting for other parties.
/// Holds instructions for the user, and the file that the user must send to those parties.
#[derive(Debug, Clone)]
pub struct Pending {
    text: String,
    row: Value,
    file: Blob,
    /// The action that another party must take next. The `status` command shows it.
    pub wait: Wait,
}

/// The endorsements that a call needs.
#[derive(Debug, Clone)]
pub struct Wanted {
    /// This party's organizations, which endorse in this run.
    pub by: MemberSet,
    /// The organizations of other parties that must also endorse.
    pub missing: MemberSet,
    /// See [`Proposed::sequence`].
    pub sequence: i64,
}

impl Pending {
    /// Creates the request for other parties to endorse a proposal.
    pub fn for_endorsers(
        context: &OperationContext,
        channel: &Channel,
        proposed: &Proposed,
        wanted: &Wanted,
    ) -> Self {
        let name = format!("{}.pb", proposed.file_stem());
        let endorse = format!(
            "kubectl chain run chaincode-endorse {} --file",
            channel.name
        );
        let does = proposed.description();
        let haste = if limits_proposal_age(context.network.release) {
            format!(
                "\nFabric 3.1 peers endorse a proposal for only {MAX_PROPOSAL_MINUTES} minutes; after that, run the same command again"
            )
        } else {
            String::new()
        };
        let alternative = if matches!(proposed.kind, TransactionKind::Call(_)) {
            let own = context.members(channel).map(|(org, _)| org.name());
            let orgs: Vec<&str> = own
                .chain(wanted.missing.iter().map(String::as_str))
                .collect();
            format!(
                "\nto call their peers instead, repeat the call with `orgs={}`",
                orgs.join(",")
            )
        } else {
            let name = context.qualified_name(channel, proposed.kind.chaincode());
            format!(
                "\nto call their peers instead, run: kubectl chain run chaincode-commit {name} gateway=true"
            )
        };
        let returned: Vec<String> = wanted
            .missing
            .iter()
            .map(|org| format!("{}-{org}.pb", proposed.file_stem()))
            .collect();
        let returned = returned.join(" --file ");
        let text = format!(
            "pending: a transaction that {does}\nendorsed by {}; missing endorsements from {}; send {name} to each of \
             these organizations, which runs:\n  {endorse} {name} -n NAMESPACE\nand returns an endorsed file; then submit all \
             endorsed files here:\n  {endorse} {returned}{haste}{alternative}",
            comma_separated(&wanted.by),
            comma_separated(&wanted.missing),
        );
        let row = json!({
            "channel": channel.name, "transaction": proposed.prepared.tx_id, "does": does, "done": false,
            "endorsed": wanted.by, "missing": wanted.missing, "file": name,
        });
        Self {
            text,
            row,
            file: proposed.file(&name),
            wait: Wait::new(
                comma_separated(&wanted.missing),
                format!("endorse {name}"),
                format!("{endorse} {name} -n NAMESPACE"),
            ),
        }
    }

    /// Creates a request that asks a party with an orderer to submit a transaction.
    /// The argument `by` lists the organizations that endorsed it.
    fn for_orderer(
        channel: &Channel,
        proposed: &Proposed,
        envelope: &Envelope,
        by: &MemberSet,
    ) -> Self {
        let name = format!("{}-ready.pb", proposed.file_stem());
        let does = proposed.description();
        let text = format!(
            "pending: a transaction that {does}\nendorsed by {} and signed, but this party has no orderer in channel {}; \
             send {name} to a party that has one, which runs:\n  kubectl chain run channel-submit {} --file {name} -n \
             NAMESPACE",
            comma_separated(by),
            channel.name,
            channel.name,
        );
        let row = json!({
            "channel": channel.name, "transaction": proposed.prepared.tx_id, "does": does, "done": false,
            "endorsed": by, "missing": [], "file": name,
        });
        Self {
            text,
            row,
            wait: Wait::new(
                "a party with an orderer",
                format!("submit {name}"),
                update::command("submit", &channel.name, &name),
            ),
            file: Blob {
                name,
                bytes: envelope.encode_to_vec(),
            },
        }
    }

    /// Builds the operation's final report.
    pub fn report(self) -> Report {
        let note = format!(
            "other parties must endorse or submit the transaction first; send them {}",
            self.file.name
        );
        Report {
            text: self.text,
            table: self.row.to_string(),
            notes: vec![warning("endorsements", "", note)],
            files: vec![self.file],
        }
    }
}

/// Collects endorsements from this party's peers, and writes the proposal to a file for the remaining endorsers. Returns `None` if the
/// ledger is already in the desired state.
pub async fn request_endorsements(
    context: &OperationContext,
    channel: &Channel,
    (call, signer): (&Call, &Identity),
    peers: &[&Node],
    says: &str,
    wanted: &Wanted,
) -> Result<Option<Pending>, Diagnostics> {
    if !call.transient.is_empty() {
        let message = format!(
            "the call to chaincode {} needs endorsements from {}, but its transient data must not be written to a file",
            call.chaincode,
            comma_separated(&wanted.missing)
        );
        let hint = "to send the data to their peers, name all endorsing organizations in `orgs`";
        return Err(refuse_with("transient", "/transient", message, hint));
    }
    let Some(agreed) = context
        .endorse_with_retries(channel, call, signer, peers, says)
        .await?
    else {
        return Ok(None);
    };
    let proposed = Proposed::new(agreed.prepared, agreed.replies, wanted.sequence)
        .map_err(|why| refuse("chaincode", "", why))?;
    Ok(Some(Pending::for_endorsers(
        context, channel, &proposed, wanted,
    )))
}

/// Collects endorsements from this party's peers, and writes the signed transaction to a file for a party with an orderer.
pub async fn sign_for_orderer(
    context: &OperationContext,
    channel: &Channel,
    (call, signer): (&Call, &Identity),
    peers: &[&Node],
    says: &str,
) -> Result<Option<Pending>, Diagnostics> {
    let Some(agreed) = context
        .endorse_with_retries(channel, call, signer, peers, says)
        .await?
    else {
        return Ok(None);
    };
    let envelope = assemble(&agreed.prepared, &agreed.endorsed, signer)
        .map_err(fault_at("transaction", ""))?;
    let by = context
        .orgs
        .iter()
        .filter(|org| {
            peers
                .iter()
                .any(|peer| org.peers.iter().any(|own| own.id == peer.id))
        })
        .map(|org| org.msp_id.clone())
        .collect();
    let proposed = Proposed::new(agreed.prepared, agreed.replies, 0)
        .map_err(|why| refuse("chaincode", "", why))?;
    Ok(Some(Pending::for_orderer(
        channel, &proposed, &envelope, &by,
    )))
}
