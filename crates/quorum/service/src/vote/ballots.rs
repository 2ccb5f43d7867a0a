//! The votes that the chain has recorded, from the validators of all parties.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::StepRunner;
use quorum_formats::address::Address;
use quorum_formats::extra_data::bft::Bft;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::facts::Identity;
use crate::network::member_id;
use crate::probe::{ChainProbe, NodeState};

/// One recorded vote, from the `votes` list in GoQuorum's consensus snapshot.
#[derive(Deserialize)]
struct Ballot {
    #[serde(alias = "signer")]
    validator: String,
    address: String,
    authorize: bool,
}

/// Returns the member IDs of the validators that have voted to add `target`, or to remove it.
pub async fn supporters(
    runner: &StepRunner,
    probe: &ChainProbe,
    top: &NodeState,
    target: Address,
    join: bool,
) -> BTreeSet<String> {
    let method = match probe.consensus.identity {
        Identity::Account => "clique_getSnapshot",
        _ => "istanbul_getSnapshot",
    };
    let ballots: Vec<Ballot> = if let Ok(snapshot) = probe
        .call(runner, &top.id, method, &json!(["latest"]))
        .await
    {
        snapshot
            .get("votes")
            .and_then(|votes| Vec::<Ballot>::deserialize(votes).ok())
            .unwrap_or_default()
    } else {
        // With Besu, read the votes from recent blocks, because Besu has no method that lists the recorded votes. A validator includes its
        // vote in the blocks that it proposes.
        let heights = (1..=top.height).rev().take(2 * top.validators.len());
        let params = heights.map(|height| json!([format!("{height:#x}"), false]));
        let blocks = probe
            .client(runner)
            .call_each(&top.id, "eth_getBlockByNumber", params.collect())
            .await;
        blocks
            .unwrap_or_default()
            .iter()
            .filter_map(ballot_in)
            .collect()
    };
    let matching = ballots.iter().filter(|ballot| {
        ballot.authorize == join && ballot.address.parse::<Address>().ok() == Some(target)
    });
    matching
        .map(|ballot| member_id(probe, &ballot.validator))
        .collect()
}

fn ballot_in(block: &Value) -> Option<Ballot> {
    let extra_data = hex::decode(block.get("extraData")?.as_str()?.strip_prefix("0x")?).ok()?;
    let vote = Bft::decode(&extra_data).ok()?.vote?;
    Some(Ballot {
        validator: block.get("miner")?.as_str()?.to_owned(),
        address: vote.validator.to_string(),
        authorize: vote.add,
    })
}
