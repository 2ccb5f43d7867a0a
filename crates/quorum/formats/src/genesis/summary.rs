//! Extracts the chain ID, consensus, initial members and hash from the genesis file of an existing network.
//!
//! The file itself is stored unchanged. The summary is used only for checks and command-line arguments.

use serde_json::Value;

use crate::address::Address;
use crate::extra_data::bft::Bft;
use crate::extra_data::clique::Clique;
use crate::extra_data::istanbul::Istanbul;
use crate::genesis::besu::setting;
use crate::genesis::block::{Block, BlockError, BlockHash, File, Object};

/// The consensus of a genesis file, identified by its key in `config`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// `istanbul`, with IBFT from the first block on.
    Istanbul,
    /// The file has an `istanbul` object with `testQBFTBlock` set to 0. The chain therefore uses QBFT from the first block.
    IstanbulQbft,
    /// `ibft`.
    Ibft,
    /// `qbft`.
    Qbft,
    /// `clique`.
    Clique,
    /// Raft. It has no key in `config`, because a command-line flag of the client selects it.
    Raft,
}

/// The source of the initial validators or signers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MemberSource {
    /// The validators are in the extra data.
    ExtraData,
    /// The `validators` list in `config`, which takes precedence over the extra data.
    List,
    /// The validators are in a contract, whose storage is not read here.
    Contract(Address),
}

/// The facts from a genesis file that a joining node needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Summary {
    /// The chain ID, which is usually also the network ID.
    pub chain_id: Option<u64>,
    /// The consensus at the first block, or `None` if the file has no `config`.
    pub consensus: Option<Kind>,
    /// The first QBFT block, if the network switches to QBFT after genesis.
    pub qbft_from: Option<u64>,
    /// The validators (node key addresses) or Clique signers (account addresses). Empty if a contract manages them.
    pub members: Vec<Address>,
    /// The source of `members`.
    pub member_source: MemberSource,
    /// Whether the chain starts with a quorum of 2F + 1 validators. See
    /// [`IstanbulConfig::ceil_2n_by_3_block`](super::consensus::IstanbulConfig::ceil_2n_by_3_block).
    pub two_f_plus_one: bool,
    /// The first block with privacy enhancements, which every privacy manager must then support.
    pub privacy_enhancements: Option<u64>,
    /// The gas limit of block 0.
    pub gas_limit: u64,
    /// The hash of the genesis block, which identifies the network.
    pub hash: BlockHash,
}

impl Summary {
    /// Parses a genesis file. Fails if the file is invalid; see [`Block::parse`].
    pub fn parse(json: &str) -> Result<Self, BlockError> {
        let file = File::parse(json)?;
        check_quotes(&file)?;
        let object = file.merged_fields();
        let block = Block::of_file(file)?;
        let empty = serde_json::Map::new();
        let given = Object(&object).object("config")?;
        let config = Object(given.unwrap_or(&empty));
        let istanbul = config.object("istanbul")?.map(Object);
        let test_qbft = match &istanbul {
            Some(istanbul) => istanbul.word("testQBFTBlock")?,
            None => None,
        };
        let has = |key| config.get(key).map(|found| found.is_some());
        let algorithm = first_algorithm(&config)?;
        let starts_with = |name| algorithm.as_deref() == Some(name);
        // Check in the same order as the client's `CreateConsensusEngine`.
        let consensus = if has("clique")? {
            Some(Kind::Clique)
        } else if istanbul.is_some() && (test_qbft == Some(0) || starts_with("qbft")) {
            Some(Kind::IstanbulQbft)
        } else if istanbul.is_some() {
            Some(Kind::Istanbul)
        } else if starts_with("qbft") {
            Some(Kind::Qbft)
        } else if has("ibft")? || starts_with("ibft") {
            Some(Kind::Ibft)
        } else if has("qbft")? {
            Some(Kind::Qbft)
        } else {
            given.map(|_| Kind::Raft)
        };
        let (member_source, listed) = match consensus {
            Some(Kind::Qbft) => qbft_members(&config)?,
            _ => (MemberSource::ExtraData, Vec::new()),
        };
        let members = match member_source {
            MemberSource::ExtraData => {
                consensus.map_or_else(Vec::new, |kind| kind.members(&block.extra_data))
            }
            MemberSource::List | MemberSource::Contract(_) => listed,
        };
        let two_f_plus_one = match &istanbul {
            Some(istanbul) => istanbul.word("ceil2Nby3Block")? != Some(0),
            None => false,
        };
        Ok(Self {
            chain_id: config.word("chainId")?,
            qbft_from: match test_qbft.filter(|block| *block > 0) {
                Some(block) => Some(block),
                None => transition_to_qbft(&config)?,
            },
            members,
            member_source,
            two_f_plus_one,
            consensus,
            privacy_enhancements: config.word("privacyEnhancementsBlock")?,
            gas_limit: block.gas_limit,
            hash: block.hash(),
        })
    }
}

/// Fails if a block header field or an account field in the genesis file is an unquoted number. GoQuorum accepts only strings for these
/// fields.
fn check_quotes(file: &File) -> Result<(), BlockError> {
    let check = |object: &Value, keys: &[&'static str]| {
        keys.iter().try_for_each(|key| match setting(object, key) {
            Some(Value::Number(number)) => Err(BlockError::unquoted(key, number)),
            _ => Ok(()),
        })
    };
    let header = [
        "difficulty",
        "gasLimit",
        "gasUsed",
        "nonce",
        "number",
        "timestamp",
    ];
    check(&Value::Object(file.merged_fields()), &header)?;
    let mut accounts = file.allocs.iter().flat_map(|(_, accounts)| accounts);
    accounts.try_for_each(|(key, account)| {
        check(account, &["balance", "nonce"]).map_err(|fault| fault.of_account(key))
    })
}

/// Returns the consensus algorithm that the `transitions` list sets for block 0, if any.
fn first_algorithm(config: &Object<'_>) -> Result<Option<String>, BlockError> {
    let first = config.get("transitions")?.and_then(|all| all.get(0));
    let first = first.filter(|first| setting(first, "block").and_then(Value::as_u64) == Some(0));
    let algorithm = first.and_then(|first| setting(first, "algorithm")?.as_str());
    Ok(algorithm.map(str::to_ascii_lowercase))
}

impl Kind {
    fn members(self, extra_data: &[u8]) -> Vec<Address> {
        let members = match self {
            Self::Istanbul | Self::Ibft => Istanbul::decode(extra_data).map(|e| e.validators),
            Self::Qbft | Self::IstanbulQbft => Bft::decode(extra_data).map(|e| e.validators),
            Self::Clique => Clique::decode(extra_data).map(|e| e.signers),
            Self::Raft => Ok(Vec::new()),
        };
        members.unwrap_or_default()
    }
}

/// Returns the source of the initial QBFT validators, and their addresses if the source is a list. A transition at block 0 overrides
/// the `qbft` object.
fn qbft_members(config: &Object<'_>) -> Result<(MemberSource, Vec<Address>), BlockError> {
    let transitions = config.get("transitions")?.and_then(Value::as_array);
    let first = transitions
        .and_then(|all| all.first())
        .and_then(Value::as_object)
        .map(Object);
    let first = match first {
        Some(first) if first.word("block")? == Some(0) => Some(first),
        _ => None,
    };
    let mut mode: Option<&str> = None;
    let mut contract: Option<Address> = None;
    let mut listed: Vec<Address> = Vec::new();
    let qbft = config.object("qbft")?.map(Object);
    for rules in qbft.iter().chain(&first) {
        let text = |key| Ok::<_, BlockError>(rules.get(key)?.and_then(Value::as_str));
        mode = text("validatorselectionmode")?.or(mode);
        let address: Option<Address> =
            text("validatorcontractaddress")?.and_then(|text| text.parse().ok());
        contract = address
            .filter(|address| *address != Address::default())
            .or(contract);
        let validators = rules.get("validators")?.and_then(Value::as_array);
        // The client prefers the list in the `qbft` object to the list in a transition.
        if listed.is_empty() {
            listed = validators
                .into_iter()
                .flatten()
                .filter_map(|address| address.as_str()?.parse().ok())
                .collect();
        }
    }
    Ok(match contract {
        Some(contract) if mode == Some("contract") => {
            (MemberSource::Contract(contract), Vec::new())
        }
        _ if listed.is_empty() => (MemberSource::ExtraData, listed),
        _ => (MemberSource::List, listed),
    })
}

fn transition_to_qbft(config: &Object<'_>) -> Result<Option<u64>, BlockError> {
    let transitions = config.get("transitions")?.and_then(Value::as_array);
    for transition in transitions
        .into_iter()
        .flatten()
        .filter_map(Value::as_object)
    {
        let transition = Object(transition);
        let algorithm = transition.get("algorithm")?.and_then(Value::as_str);
        if algorithm.is_some_and(|name| name.eq_ignore_ascii_case("qbft")) {
            return transition.word("block");
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::genesis::Genesis;
    use crate::genesis::config::ChainConfig;
    use crate::genesis::consensus::{
        BftConfig, CliqueConfig, Consensus, IstanbulConfig, QbftConfig,
    };
    use crate::genesis::transition::{Algorithm, Transition};
    use crate::vectors::{addresses, cases};
    use crate::version::Version;
    use serde_json::json;

    fn genesis(consensus: Consensus) -> Genesis {
        let members = addresses(&cases("istanbul_extraData")[0], "validators");
        let version = Version::new(24, 4, 1);
        let config = ChainConfig::new(10, consensus, &version, Some(&version));
        Genesis::new(config, &members, vec![])
    }

    #[test]
    fn every_consensus_is_known_by_its_key() {
        let switched = IstanbulConfig {
            test_qbft_block: Some(0),
            ..IstanbulConfig::default()
        };
        for (consensus, kind) in [
            (
                Consensus::Istanbul(IstanbulConfig::default()),
                Kind::Istanbul,
            ),
            (Consensus::Istanbul(switched), Kind::IstanbulQbft),
            (Consensus::Ibft(BftConfig::default()), Kind::Ibft),
            (Consensus::Qbft(QbftConfig::default()), Kind::Qbft),
            (Consensus::Clique(CliqueConfig::default()), Kind::Clique),
            (Consensus::Raft, Kind::Raft),
        ] {
            let genesis = genesis(consensus);
            let summary = Summary::parse(&genesis.render().unwrap()).unwrap();
            assert_eq!(summary.consensus, Some(kind));
            assert_eq!(summary.chain_id, Some(10));
            assert_eq!(summary.privacy_enhancements, Some(0));
            assert_eq!(summary.hash, genesis.block().hash());
            assert_eq!(summary.qbft_from, None);
            let members = if kind == Kind::Raft { 0 } else { 7 };
            assert_eq!(summary.members.len(), members);
        }
    }

    #[test]
    fn a_later_change_to_qbft_is_found() {
        let later = IstanbulConfig {
            test_qbft_block: Some(100),
            ..IstanbulConfig::default()
        };
        let summary = |genesis: &Genesis| Summary::parse(&genesis.render().unwrap()).unwrap();
        let by_key = genesis(Consensus::Istanbul(later));
        assert_eq!(summary(&by_key).qbft_from, Some(100));
        let mut by_list = genesis(Consensus::Ibft(BftConfig::default()));
        by_list.config.transitions = vec![Transition {
            block: 200,
            algorithm: Some(Algorithm::Qbft),
            ..Transition::default()
        }];
        assert_eq!(summary(&by_list).qbft_from, Some(200));
    }

    #[test]
    fn the_validators_of_qbft_may_stand_in_the_configuration_or_in_a_contract() {
        let (listed, contract) = (Address::from_bytes([5; 20]), Address::from_bytes([7; 20]));
        let file = genesis(Consensus::Qbft(QbftConfig::default()));
        let with = |qbft: serde_json::Value, transition: serde_json::Value| {
            let mut file: Value = serde_json::from_str(&file.render().unwrap()).unwrap();
            file["config"]["qbft"] = qbft;
            file["config"]["transitions"] = json!([transition]);
            let summary = Summary::parse(&file.to_string()).unwrap();
            (summary.member_source, summary.members)
        };
        let size = json!({"block": 0, "contractsizelimit": 32});
        let by_list = with(json!({"validators": [listed.to_string()]}), size.clone());
        assert_eq!(by_list, (MemberSource::List, vec![listed]));
        let rules = json!({
            "block": 0, "validatorselectionmode": "contract",
            "validatorcontractaddress": contract.to_string(),
        });
        let in_contract = (MemberSource::Contract(contract), vec![]);
        assert_eq!(with(rules.clone(), size.clone()), in_contract);
        assert_eq!(with(json!({}), rules), in_contract);
        let later = json!({"block": 9, "validatorselectionmode": "contract"});
        for transition in [size, later] {
            let (source, members) = with(json!({}), transition);
            assert_eq!((source, members.len()), (MemberSource::ExtraData, 7));
        }
    }

    #[test]
    fn a_file_of_istanbul_says_whether_half_of_its_validators_are_enough() {
        let mut istanbul = IstanbulConfig::default();
        let mut said = |block| {
            istanbul.ceil_2n_by_3_block = block;
            let file = genesis(Consensus::Istanbul(istanbul.clone())).render();
            Summary::parse(&file.unwrap()).unwrap().two_f_plus_one
        };
        assert!(said(None) && said(Some(100)) && !said(Some(0)));
    }

    #[test]
    fn a_configuration_without_a_consensus_is_raft_and_numbers_need_quotes() {
        let mut file = json!({"alloc": {}, "difficulty": "0x1", "gasLimit": "0x1", "extraData": "", "config": {"chainId": 1}});
        assert_eq!(
            Summary::parse(&file.to_string()).unwrap().consensus,
            Some(Kind::Raft)
        );
        file["gasLimit"] = json!(1);
        let message = Summary::parse(&file.to_string()).unwrap_err().to_string();
        assert_eq!(
            message,
            "the genesis file has an invalid gasLimit: 1 must be in quotes"
        );
    }

    #[test]
    fn a_file_without_consensus_has_none() {
        let file = r#"{"alloc": {}, "difficulty": "0x1", "gasLimit": "0x1"}"#;
        let summary = Summary::parse(file).unwrap();
        assert_eq!((summary.consensus, summary.chain_id), (None, None));
    }
}
