//! The hook `clone`: a copy continues the ledger with new validators, a new chain ID and its own funded accounts.
//!
//! Besu cannot change a balance after block 0. So the copy's first blocks pay a reward to its test account, which pays the others.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner};
use chain_plugin_sdk::clone::{Answer, Arguments, LastBlock};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Request, Topology, reference};
use quorum_formats::key_pair::KeyPair;
use quorum_formats::node_key::NodeKey;
use quorum_formats::transaction::{Transfer, test_key};
use quorum_service::facts::{ClientChain, ClientFacts, known};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::nodes::is_rpc_node;
use quorum_service::operation::report;
use quorum_service::probe::{ChainProbe, POLL_INTERVAL_MS};
use quorum_service::transitions::{block_of, take, take_list};
use quorum_service::voting::{Handover, StoredChain};
use quorum_service::{CHAIN, CLIENT, funded_account, rpc};
use serde_json::{Map, Value, json};

/// The name of the operation.
pub const NAME: &str = "clone-keys";

/// The balance of each funded account in wei, as in a generated genesis block.
const BALANCE: u128 = 10_u128.pow(27);

const REWARD: &str = "blockreward";
const BENEFICIARY: &str = "miningbeneficiary";

/// Returns the descriptor entry of the hook.
pub fn operation() -> Operation {
    Operation {
        secrets: vec![funded_account::KEY.to_owned()],
        ..chain_plugin_sdk::clone::operation(NAME)
    }
}

/// Starts one step of the hook.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let (probe, done) = (ChainProbe::new(topology, host)?, |answer: Answer| {
        report("", &json!(answer), Vec::new())
    });
    match serde_json::from_str(&request.args).map_err(fault_at("args", ""))? {
        Arguments::Plan => {
            let random = request
                .seed
                .iter()
                .take(7)
                .fold(0, |number, byte| (number << 8) | u64::from(*byte));
            // The ID fits into 31 bits, which all wallets accept.
            let id = json!(1_000_000_000 + random % 1_000_000_000);
            let facts = Map::from_iter([
                ("chainId".to_owned(), id.clone()),
                ("networkId".to_owned(), id),
            ]);
            Ok(AsyncOperation::ready(done(Answer {
                new_keys: true,
                facts,
                ..Answer::default()
            })))
        }
        _ if !probe.nodes.extra.is_copy => Err(refuse(NAME, "", "the chain is not a copy")),
        Arguments::Begin {
            node,
            voters,
            timeout_ms,
        } => {
            // If only other parties vote in the original, all nodes of the copy vote.
            let nodes = probe.nodes.own().filter(|node| {
                voters.contains(&node.id) || (voters.is_empty() && !is_rpc_node(node))
            });
            let validators = nodes.filter_map(|node| known::<ClientFacts>(host, &node.id, CLIENT));
            let validators: Vec<String> = validators
                .map(|facts| facts.node_address.to_ascii_lowercase())
                .collect();
            let accounts = accounts(host)?
                .iter()
                .map(|key| key.address().to_string())
                .collect();
            Ok(AsyncOperation::new(
                request.now_ms,
                move |runner| async move {
                    let last = last_block(&runner, &probe, &node, timeout_ms).await?;
                    let now = runner.now_ms() / 1000;
                    let mut state = StoredChain::default();
                    state.validators.clone_from(&validators);
                    state.handover = Some(Handover {
                        now,
                        reward_until: now + timeout_ms / 500,
                        validators,
                        accounts,
                        ..last
                    });
                    state.store(&runner).await?;
                    Ok(done(Answer::default()))
                },
            ))
        }
        Arguments::Finish { timeout_ms, .. } => {
            let (accounts, last) = (
                accounts(host)?,
                StoredChain::read(host).handover.unwrap_or_default(),
            );
            let chain_id =
                known::<ClientChain>(host, CHAIN, CLIENT).map_or(0, |chain| chain.chain_id);
            Ok(AsyncOperation::new(
                request.now_ms,
                move |runner| async move {
                    fund(&runner, &probe, &accounts, chain_id, timeout_ms).await?;
                    let ledgers = [(
                        String::new(),
                        LastBlock {
                            height: last.block,
                            hash: last.hash,
                        },
                    )]
                    .into();
                    Ok(done(Answer {
                        ledgers,
                        ..Answer::default()
                    }))
                },
            ))
        }
    }
}

/// Returns the test account, followed by the funded accounts.
fn accounts(host: &dyn Host) -> Result<Vec<KeyPair>, Diagnostics> {
    let text = host
        .kept(&reference(CLIENT, CHAIN, funded_account::KEY))
        .unwrap_or_default();
    let key = NodeKey::parse(&String::from_utf8_lossy(&text)).map_err(fault_at("account", ""))?;
    let mut all = vec![
        test_key(key.pair().private()).map_err(fault_at("account", ""))?,
        KeyPair::from_private(key.pair().private()).map_err(fault_at("account", ""))?,
    ];
    all.extend(funded_account::signers(&key)?);
    Ok(all)
}

async fn last_block(
    runner: &StepRunner,
    probe: &ChainProbe,
    node: &str,
    timeout_ms: u64,
) -> Result<Handover, Diagnostics> {
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, timeout_ms);
    loop {
        if let Ok(block) = probe
            .call(
                runner,
                node,
                "eth_getBlockByNumber",
                &json!(["latest", false]),
            )
            .await
        {
            let number = |key| block.get(key).and_then(rpc::quantity).unwrap_or_default();
            let hash = block
                .get("hash")
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned();
            return Ok(Handover {
                block: number("number"),
                time: number("timestamp"),
                hash,
                ..Handover::default()
            });
        }
        if !retry.wait(node, "").await {
            let name = probe.nodes.name(node);
            let logs = probe.nodes.command(&format!("logs {name}"));
            return Err(refuse_with(
                NAME,
                "",
                format!("{name} does not start on the copied data"),
                logs,
            ));
        }
    }
}

/// Pays each of the `accounts` that has no funds from the first account.
async fn fund(
    runner: &StepRunner,
    probe: &ChainProbe,
    accounts: &[KeyPair],
    chain_id: u64,
    timeout_ms: u64,
) -> Result<(), Diagnostics> {
    let states = probe.states(runner, probe.own_ids()).await;
    let (Some(node), Some((payer, accounts))) = (states.first(), accounts.split_first()) else {
        return Err(refuse(
            NAME,
            "",
            "cannot fund the accounts of the copy: no node responds",
        ));
    };
    let call = async |method: &str, params: Value| {
        let result = probe.call(runner, &node.id, method, &params).await;
        result.map_err(|error| {
            refuse(
                NAME,
                "",
                format!("cannot fund the accounts of the copy: {}", error.message()),
            )
        })
    };
    let latest = async |method: &str, key: &KeyPair| {
        let number = call(method, json!([key.address().to_string(), "latest"])).await?;
        Ok::<_, Diagnostics>(rpc::wei(&number).unwrap_or(u128::MAX))
    };
    let mut retry = Retry::new(runner, POLL_INTERVAL_MS, timeout_ms);
    let mut wait_for = async |method: &str, least: u128| {
        while latest(method, payer).await? < least {
            if !retry.wait(CHAIN, "").await {
                return Err(refuse(
                    NAME,
                    "",
                    "cannot fund the accounts of the copy: no block has paid them",
                ));
            }
        }
        Ok(())
    };
    wait_for("eth_getBalance", BALANCE * 10).await?;
    let suggested = rpc::wei(&call("eth_gasPrice", json!([])).await?).unwrap_or_default();
    let gas_price = suggested.saturating_add(node.base_fee.into());
    let mut nonce =
        u64::try_from(latest("eth_getTransactionCount", payer).await?).unwrap_or_default();
    for account in accounts {
        if latest("eth_getBalance", account).await? == 0 {
            let transfer = Transfer {
                chain_id,
                nonce,
                gas_price,
                to: account.address(),
                value: BALANCE,
            };
            call(
                "eth_sendRawTransaction",
                json!([transfer.sign(payer).map_err(fault_at(NAME, ""))?.to_hex()]),
            )
            .await?;
            nonce += 1;
        }
    }
    wait_for("eth_getTransactionCount", nonce.into()).await
}

/// Adds the handover to a genesis `config` that already has its forks and transitions. `first_fork` is its first time-based fork.
pub fn hand_over(
    config: &mut Map<String, Value>,
    kind: &str,
    handover: &Handover,
    chain_id: u64,
    first_fork: Option<u64>,
) {
    let mut object = |key: &str| {
        take(config, key)
            .and_then(|value| value.as_object().cloned())
            .unwrap_or_default()
    };
    let (mut settings, mut lists) = (object(kind), object("transitions"));
    let mut entries = take_list(&mut lists, kind);
    let first = handover.block + 1;
    // After a time-based fork, Besu reads the start of a reward as a time.
    let (start, end) = match first_fork.filter(|time| *time <= handover.now) {
        Some(time) => (time.max(handover.time + 1), handover.reward_until),
        None => (first, first + 1),
    };
    let mut usual = Map::from_iter([
        (REWARD.to_owned(), json!("0")),
        (BENEFICIARY.to_owned(), json!("")),
    ]);
    entries.sort_by_key(block_of);
    let dated = entries
        .iter_mut()
        .filter_map(|entry| Some((block_of(entry), entry.as_object_mut()?)));
    for (block, rules) in [(0, &mut settings)].into_iter().chain(dated) {
        // The original's contracts and later lists name validators whose keys the copy lacks.
        take(rules, "validatorcontractaddress");
        take(rules, "validatorselectionmode");
        if block >= first {
            take(rules, "validators");
        }
        for (key, value) in usual.iter_mut().filter(|_| block <= end) {
            if let Some((_, set)) = rules
                .iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(key))
            {
                value.clone_from(set);
            }
        }
    }
    let reward =
        json!({REWARD: (BALANCE * 11).to_string(), BENEFICIARY: handover.accounts.first()});
    for (block, mut rules) in [
        (first, json!({"validators": handover.validators})),
        (start, reward),
        (end, json!(usual)),
    ] {
        if entries.iter().all(|entry| block_of(entry) != block) {
            entries.push(json!({"block": block}));
        }
        let entry = entries
            .iter_mut()
            .find(|entry| block_of(entry) == block)
            .and_then(Value::as_object_mut);
        if let Some((entry, rules)) = entry.zip(rules.as_object_mut()) {
            entry.retain(|key, _| !rules.contains_key(&key.to_ascii_lowercase()));
            entry.append(rules);
        }
    }
    take(config, "chainId");
    take(config, "discovery");
    lists.insert(kind.to_owned(), entries.into());
    config.extend([
        ("chainId".to_owned(), json!(chain_id)),
        (kind.to_owned(), settings.into()),
        ("transitions".to_owned(), lists.into()),
    ]);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn handed_over(config: &Value, first_fork: Option<u64>) -> Value {
        let (validators, accounts) = (vec!["0xnew".to_owned()], vec!["0xpayer".to_owned()]);
        let handover = Handover {
            block: 50,
            time: 1_700_000_000,
            now: 1_800_000_000,
            reward_until: 1_800_000_600,
            validators,
            accounts,
            ..Handover::default()
        };
        let mut config = config.as_object().unwrap().clone();
        hand_over(&mut config, "qbft", &handover, 7, first_fork);
        config.into()
    }

    #[test]
    fn the_next_block_gets_the_new_validators_and_pays_one_reward() {
        let config = json!({
            "chainid": 1, "discovery": {"bootnodes": []}, "qbft": {"blockReward": "5", "validatorcontractaddress": "0xc"},
            "transitions": {"qbft": [{"block": 90, "validators": ["0xold"], "blockperiodseconds": 2}, {"block": 9, "validators": ["0xold"]}]},
        });
        let entries = json!([
            {"block": 9, "validators": ["0xold"]},
            {"block": 90, "blockperiodseconds": 2},
            {"block": 51, "validators": ["0xnew"], "blockreward": "11000000000000000000000000000", "miningbeneficiary": "0xpayer"},
            {"block": 52, "blockreward": "5", "miningbeneficiary": ""},
        ]);
        assert_eq!(
            handed_over(&config, None),
            json!({"chainId": 7, "qbft": {"blockReward": "5"}, "transitions": {"qbft": entries}})
        );
    }

    #[test]
    fn after_a_time_based_fork_the_reward_has_times() {
        let starts = |first_fork| {
            let config = handed_over(&json!({}), Some(first_fork));
            Vec::from_iter(
                config["transitions"]["qbft"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(block_of),
            )
        };
        assert_eq!(starts(0), [51, 1_700_000_001, 1_800_000_600]);
        assert_eq!(starts(1_750_000_000), [51, 1_750_000_000, 1_800_000_600]);
        assert_eq!(starts(1_900_000_000), [51, 52]);
    }
}
