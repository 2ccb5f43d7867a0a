//! The operation `transaction`, which reports how the peers validated a transaction, why it is invalid, and what to do next.

mod policies;

use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_identity::identity::Identity;
use fabric_proto::common::Block;
use fabric_proto::peer::TxValidationCode as Code;
use fabric_service::fault::refuse_with;
use fabric_transaction::commit;
use fabric_transaction::ledger::{self, Entry, Key};
use fabric_transaction::proposal::{lifecycle, system};
use serde::Serialize;
use serde_json::{Value, json};

use crate::client::blocks::number_of;
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::hint;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "transaction";

/// The number of earlier blocks that are searched for the cause of a failure.
const MAX_BLOCKS: u64 = 200;

/// Returns the argument schema.
pub fn args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "required": ["id"],
        "properties": {
            "id": {"type": "string", "pattern": "^[0-9a-f]{64}$", "description": "ID of the transaction"},
            "channel": {"type": "string", "description": "channel to search (default: all)"},
        },
    })
}

/// The result of the operation.
#[derive(Debug, Default, Serialize)]
struct Finding {
    id: String,
    status: &'static str,
    channel: Option<String>,
    block: Option<u64>,
    code: Option<&'static str>,
    chaincode: Option<String>,
    endorsers: Vec<policies::Endorser>,
    conflict: Option<Conflict>,
    policies: Vec<policies::Requirement>,
    hint: String,
}

/// A key that the transaction read, and the transaction that changed the key before the validation.
#[derive(Debug, Serialize)]
struct Conflict {
    chaincode: String,
    collection: Option<String>,
    key: String,
    transaction: String,
    block: u64,
}

/// A peer's ledger, and the block in it that has the transaction.
struct Ledger<'a> {
    context: &'a OperationContext,
    channel: &'a Channel,
    peer: &'a Node,
    admin: &'a Identity,
    block: Block,
}

/// Searches the channels on this party's peers, and explains the transaction. Fails if no peer responds.
pub async fn run(context: &OperationContext, args: &Value) -> Result<Report, Diagnostics> {
    let text = |name| args.get(name).and_then(Value::as_str);
    let id = text("id").unwrap_or_default();
    let channels = match text("channel") {
        Some(name) => vec![context.channel(&format!("channel/{name}"))?],
        None => context.channels.iter().collect(),
    };
    let (mut searched, mut notes, mut silent) = (Vec::new(), Vec::new(), Vec::new());
    for channel in channels {
        let call = system::block_of_transaction(&channel.name, id);
        for (org, admin) in context.members(channel) {
            for peer in &org.peers {
                if silent.contains(&&peer.id) {
                    continue;
                }
                match context.find(peer, &call, admin).await {
                    Ok(Some(block)) => {
                        let ledger = Ledger {
                            context,
                            channel,
                            peer,
                            admin,
                            block,
                        };
                        if let Some(report) = ledger.explain(id).await {
                            return Ok(report);
                        }
                    }
                    Ok(None) => searched.push(channel.name.as_str()),
                    Err(error) => {
                        silent.extend(error.timed_out.then_some(&peer.id));
                        let message = format!(
                            "cannot search channel {} on {}: {}",
                            channel.name, peer.name, error.message
                        );
                        notes.push(warning(NAME, "", message));
                    }
                }
            }
        }
    }
    if searched.is_empty() {
        let (chain, namespace) = (
            &context.network.topology.chain,
            &context.network.chain()?.namespace,
        );
        let hint = format!("kubectl chain status {chain} -n {namespace}");
        notes.extend(refuse_with(NAME, "", "no peer can search a channel", hint));
        return Err(notes);
    }
    searched.dedup();
    let finding = Finding {
        id: id.to_owned(),
        status: "unknown",
        hint: format!(
            "its endorsement failed, or the orderers have not delivered it; search for {} in the output of: {}",
            id.get(..8).unwrap_or(id),
            hint::command(&context.network, "logs")
        ),
        ..Finding::default()
    };
    let text = format!(
        "transaction {id} is unknown: it is in no block of {}\nhint: {}",
        searched.join(", "),
        finding.hint
    );
    Ok(Report {
        notes,
        ..report(text, &json!(finding))
    })
}

fn describe(key: &Key<'_>) -> String {
    match key.collection {
        Some(collection) => format!(
            "the key with the SHA-256 hash {} in collection {collection} of {}",
            key.name, key.chaincode
        ),
        None => format!("key {:?} of {}", key.name, key.chaincode),
    }
}

impl Ledger<'_> {
    /// Explains the transaction. Returns `None` if the block lacks it.
    async fn explain(&self, id: &str) -> Option<Report> {
        // A resubmitted transaction can appear twice, and only the first copy can be valid.
        let mut entries = ledger::entries(&self.block).into_iter();
        let entry = entries.find(|entry| entry.id == id)?;
        let (block, code) = (entry.position.block_num, commit::name(entry.code));
        let is_valid = entry.code == Code::Valid as i32;
        let (channel, endorsements) = (&self.channel.name, entry.endorsements.iter());
        let mut finding = Finding {
            id: id.to_owned(),
            status: if is_valid { "committed" } else { "invalid" },
            channel: Some(channel.clone()),
            block: Some(block),
            code: Some(code),
            chaincode: entry.invocation.as_ref().map(|call| call.chaincode.clone()),
            endorsers: endorsements.map(policies::Endorser::of).collect(),
            ..Finding::default()
        };
        let status = finding.status;
        let endorsers: Vec<String> = finding.endorsers.iter().map(ToString::to_string).collect();
        let lines = [
            Some(format!(
                "transaction {id} is {status} in block {block} of channel {channel}"
            )),
            (!is_valid).then(|| format!("{code}: {}", commit::explanation(entry.code))),
            (finding.chaincode.as_ref()).map(|name| format!("chaincode: {name}")),
            (!endorsers.is_empty()).then(|| format!("endorsed by: {}", endorsers.join(", "))),
        ];
        let mut lines: Vec<String> = lines.into_iter().flatten().collect();
        finding.hint = match Code::try_from(entry.code) {
            Ok(Code::Valid) => String::new(),
            Ok(Code::MvccReadConflict | Code::PhantomReadConflict) => {
                let (line, conflict) = self.conflict(&entry).await.unzip();
                lines.push(line.unwrap_or_else(|| {
                    format!("conflict: not found in the previous {MAX_BLOCKS} blocks")
                }));
                finding.conflict = conflict;
                let chaincode = finding.conflict.as_ref().map(|found| &*found.chaincode);
                let cause = if chaincode == Some(lifecycle::NAME) {
                    "a chaincode definition changed after the endorsement"
                } else {
                    "the transaction changed nothing"
                };
                format!("{cause}; submit the call again as a new transaction")
            }
            Ok(Code::EndorsementPolicyFailure) => {
                finding.policies = self.requirements(&entry, &finding.endorsers).await;
                lines.extend(finding.policies.iter().map(ToString::to_string));
                policies::hint(&finding.policies)
            }
            _ => format!(
                "the transaction changed nothing; for details, run: {}",
                hint::command(&self.context.network, &format!("logs {}", self.peer.name))
            ),
        };
        lines.extend((!finding.hint.is_empty()).then(|| format!("hint: {}", finding.hint)));
        Some(report(lines.join("\n"), &json!(finding)))
    }

    /// Finds the write that caused a read conflict. Also returns a line that describes it.
    async fn conflict(&self, entry: &Entry) -> Option<(String, Conflict)> {
        self.search_before(entry, |earlier| {
            let (key, block) = (entry.conflict(earlier)?, earlier.position.block_num);
            let line = format!(
                "conflict: transaction {} in block {block} wrote {}",
                earlier.id,
                describe(&key)
            );
            let conflict = Conflict {
                chaincode: key.chaincode.to_owned(),
                collection: key.collection.map(str::to_owned),
                key: key.name,
                transaction: earlier.id.clone(),
                block,
            };
            Some((line, conflict))
        })
        .await
    }

    /// Passes the valid transactions before `entry` to `check`, newest first, and returns the first result. Stops after [`MAX_BLOCKS`]
    /// blocks, or at a block that the peer does not return.
    async fn search_before<T>(
        &self,
        entry: &Entry,
        check: impl Fn(&Entry) -> Option<T>,
    ) -> Option<T> {
        let search = |block: &Block| {
            let entries = ledger::entries(block);
            let is_before = |other: &&Entry| other.code == 0 && other.position < entry.position;
            entries.iter().rev().filter(is_before).find_map(&check)
        };
        let mut found = search(&self.block);
        let newest = number_of(&self.block);
        let mut numbers = (newest.saturating_sub(MAX_BLOCKS)..newest).rev();
        while found.is_none() {
            let call = system::block(&self.channel.name, numbers.next()?);
            let block = self.context.find(self.peer, &call, self.admin).await;
            found = search(&block.ok()??);
        }
        found
    }
}
