//! Detects genesis files that `geth init` would reject, before anything is applied.
//!
//! In a cluster, the error would appear much later, in an init container. Some client versions even continue after the error, and start a
//! different chain. Each check here mirrors a rule of the client.

use std::collections::BTreeSet;

use thiserror::Error;

use crate::address::Address;
use crate::genesis::Genesis;
use crate::genesis::config::{ChainConfig, CodeSize, Forks};
use crate::genesis::consensus::{Consensus, SelectionMode};
use crate::genesis::transition::{Algorithm, Transition};
use crate::version::Version;

/// A client rule that the configuration violates.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// The chain ID is 0, which would allow transactions to be replayed from a chain without an ID.
    #[error("chainId must not be 0")]
    ChainId,
    /// A fork activates before a fork that it depends on.
    #[error("{later} must not activate before {earlier}")]
    ForkOrder {
        /// The fork that must come first.
        earlier: &'static str,
        /// The fork that activates too early.
        later: &'static str,
    },
    /// The contract size limit is out of range.
    #[error("the contract size limit must be between 24 and 128 KB, found {0}")]
    CodeSize(u64),
    /// The transaction size limit is out of range.
    #[error("the transaction size limit must be between 32 and 128 KB, found {0}")]
    TransactionSize(u64),
    /// A list is not sorted by block number.
    #[error("{list} must be sorted by block number; block {block} is out of order")]
    Order {
        /// `maxCodeSizeConfig` or `transitions`.
        list: &'static str,
        /// The block that is out of order.
        block: u64,
    },
    /// The client version no longer supports `maxCodeSize`.
    #[error("maxCodeSize is not supported in 2.6.0 and later; use maxCodeSizeConfig")]
    Deprecated,
    /// The client version does not support `maxCodeSizeConfig` yet.
    #[error("maxCodeSizeConfig requires 2.6.0 or later; use maxCodeSize")]
    TooNew,
    /// Both `maxCodeSizeConfig` and a transition set the contract size limit.
    #[error("maxCodeSizeConfig cannot be combined with a transition that sets contractsizelimit")]
    TwoCodeSizes,
    /// Both `testQBFTBlock` and a transition switch the consensus.
    #[error("testQBFTBlock cannot be combined with a transition to another consensus")]
    TwoSwitches,
    /// A transition switches from QBFT back to IBFT.
    #[error("the consensus cannot change from qbft to ibft at block {0}")]
    BackToIbft(u64),
    /// A validator contract is set, but the selection mode is not `contract`.
    #[error("validatorcontractaddress at block {0} requires validatorselectionmode contract")]
    ContractMode(u64),
    /// IBFT starts with a validator contract, which `geth init` always rejects.
    #[error("ibft cannot start with validatorcontractaddress: the client rejects its extra data")]
    IbftContract,
    /// The selection mode is `contract`, but no contract address is set.
    #[error("validatorselectionmode contract requires validatorcontractaddress")]
    NoContract,
    /// There are no validators or signers, so no node could produce a block.
    #[error("the genesis block lists no validator or signer")]
    NoMembers,
    /// A validator or signer is listed twice.
    #[error("the genesis block lists {0} twice")]
    MemberTwice(Address),
    /// The genesis `extraData` is invalid. Either it has the format of another consensus, or it lists validators although a contract
    /// manages the validators.
    #[error("the extra data does not match the consensus")]
    ExtraData,
    /// The configuration sets `qibftBlock`, which no released client reads.
    #[error("no released client supports qibftBlock; use testQBFTBlock or transitions")]
    QibftBlock,
    /// The client version does not support a key and would ignore it.
    #[error("{key} requires {since} or later")]
    KeyTooNew {
        /// The unsupported key.
        key: &'static str,
        /// The first client version that reads the setting.
        since: &'static str,
    },
}

impl Genesis {
    /// Checks the configuration and the block against the rules of this client version. Returns the first violation.
    pub fn check(&self, client: &Version) -> Result<(), ConfigError> {
        self.config.check(client)?;
        let Some(members) = self.config.consensus.members(&self.extra_data) else {
            return Err(ConfigError::ExtraData);
        };
        let by_contract = matches!(
            &self.config.consensus,
            Consensus::Qbft(qbft) if qbft.bft.validator_contract.is_some()
        );
        match (&self.config.consensus, members.is_empty()) {
            (_, false) if by_contract => return Err(ConfigError::ExtraData),
            (Consensus::Raft, _) | (_, false) => {}
            (_, true) if by_contract => {}
            (_, true) => return Err(ConfigError::NoMembers),
        }
        let mut seen = BTreeSet::new();
        match members.into_iter().find(|member| !seen.insert(*member)) {
            Some(twice) => Err(ConfigError::MemberTwice(twice)),
            None => Ok(()),
        }
    }
}

impl ChainConfig {
    /// Checks the configuration against the rules of this client version. Returns the first violation.
    pub fn check(&self, client: &Version) -> Result<(), ConfigError> {
        if self.chain_id == 0 {
            return Err(ConfigError::ChainId);
        }
        self.check_keys(client)?;
        fork_order(&self.forks)?;
        transaction_size(self.transaction_size_limit)?;
        self.check_code_size(client)?;
        self.check_consensus(client)?;
        self.check_transitions()
    }

    /// Rejects genesis settings that this client version does not support yet. The client would silently ignore them.
    fn check_keys(&self, client: &Version) -> Result<(), ConfigError> {
        let keys = [
            (
                "txnSizeLimit",
                self.transaction_size_limit.is_some(),
                Version::new(2, 2, 2),
                "2.2.2",
            ),
            (
                "qip714Block",
                self.permissions.is_some(),
                Version::new(2, 3, 0),
                "2.3.0",
            ),
            (
                "isMPS",
                self.multiple_private_states,
                Version::new(21, 4, 2),
                "21.4.2",
            ),
            (
                "privacyPrecompileBlock",
                self.privacy_precompile.is_some(),
                Version::new(21, 7, 1),
                "21.7.1",
            ),
            (
                "berlinBlock",
                self.forks.berlin.is_some(),
                Version::new(22, 1, 0),
                "22.1.0",
            ),
            (
                "enableGasPriceBlock",
                self.gas_price.is_some(),
                Version::new(22, 7, 0),
                "22.7.0",
            ),
        ];
        let unknown = keys
            .into_iter()
            .find(|(_, is_set, first, _)| *is_set && client < first);
        match unknown {
            Some((key, _, _, since)) => Err(ConfigError::KeyTooNew { key, since }),
            None => Ok(()),
        }
    }

    fn check_code_size(&self, client: &Version) -> Result<(), ConfigError> {
        let later = *client >= Version::new(2, 6, 0);
        match &self.code_size {
            CodeSize::Default => Ok(()),
            CodeSize::Single { .. } if later => Err(ConfigError::Deprecated),
            CodeSize::Single { size, .. } => code_size(Some(*size)),
            CodeSize::PerBlock(_) if !later => Err(ConfigError::TooNew),
            CodeSize::PerBlock(sizes) => {
                ascending("maxCodeSizeConfig", sizes.iter().map(|(block, _)| *block))?;
                sizes
                    .iter()
                    .try_for_each(|(_, size)| code_size(Some(*size)))
            }
        }
    }

    fn check_consensus(&self, client: &Version) -> Result<(), ConfigError> {
        let needs = |key, since: Version, text| {
            if *client < since {
                return Err(ConfigError::KeyTooNew { key, since: text });
            }
            Ok(())
        };
        match &self.consensus {
            Consensus::Istanbul(istanbul) => {
                if istanbul.qibft_block.is_some() {
                    return Err(ConfigError::QibftBlock);
                }
                if istanbul.test_qbft_block.is_some() {
                    needs("testQBFTBlock", Version::new(21, 7, 0), "21.7.0")?;
                }
                Ok(())
            }
            Consensus::Ibft(bft) => {
                needs("ibft", Version::new(22, 4, 0), "22.4.0")?;
                match bft.validator_contract {
                    Some(_) => Err(ConfigError::IbftContract),
                    None => Ok(()),
                }
            }
            Consensus::Qbft(qbft) => {
                needs("qbft", Version::new(22, 4, 0), "22.4.0")?;
                let contract = qbft.bft.validator_contract.is_some();
                match qbft.selection_mode {
                    Some(SelectionMode::Contract) if !contract => Err(ConfigError::NoContract),
                    Some(SelectionMode::Contract) => Ok(()),
                    _ if contract => Err(ConfigError::ContractMode(0)),
                    _ => Ok(()),
                }
            }
            Consensus::Clique(_) | Consensus::Raft => Ok(()),
        }
    }

    fn check_transitions(&self) -> Result<(), ConfigError> {
        let blocks = self.transitions.iter().map(|transition| transition.block);
        ascending("transitions", blocks)?;
        let mut qbft = matches!(self.consensus, Consensus::Qbft(_));
        let switched = matches!(
            &self.consensus,
            Consensus::Istanbul(istanbul) if istanbul.test_qbft_block.is_some()
        );
        let limited = matches!(&self.code_size, CodeSize::PerBlock(sizes) if !sizes.is_empty());
        for transition in &self.transitions {
            match transition.algorithm {
                Some(_) if switched => return Err(ConfigError::TwoSwitches),
                Some(Algorithm::Ibft) if qbft => {
                    return Err(ConfigError::BackToIbft(transition.block));
                }
                Some(Algorithm::Qbft) => qbft = true,
                _ => {}
            }
            if limited && transition.contract_size_limit.is_some() {
                return Err(ConfigError::TwoCodeSizes);
            }
            transition.check()?;
        }
        Ok(())
    }
}

impl Transition {
    fn check(&self) -> Result<(), ConfigError> {
        let contract = self.selection_mode == Some(SelectionMode::Contract);
        if self.validator_contract.is_some() && !contract {
            return Err(ConfigError::ContractMode(self.block));
        }
        code_size(self.contract_size_limit)?;
        transaction_size(self.transaction_size_limit)
    }
}

fn code_size(size: Option<u64>) -> Result<(), ConfigError> {
    match size {
        Some(size) if !(24..=128).contains(&size) => Err(ConfigError::CodeSize(size)),
        _ => Ok(()),
    }
}

fn transaction_size(size: Option<u64>) -> Result<(), ConfigError> {
    match size {
        Some(size) if !(32..=128).contains(&size) => Err(ConfigError::TransactionSize(size)),
        _ => Ok(()),
    }
}

fn ascending(list: &'static str, blocks: impl Iterator<Item = u64>) -> Result<(), ConfigError> {
    let mut reached = 0;
    for block in blocks {
        if block < reached {
            return Err(ConfigError::Order { list, block });
        }
        reached = block;
    }
    Ok(())
}

/// Checks the order of the forks. If a fork is configured, all earlier forks must be configured too, at the same or an earlier block. Muir
/// Glacier is optional.
fn fork_order(forks: &Forks) -> Result<(), ConfigError> {
    let mut last: Option<(&'static str, Option<u64>)> = None;
    for (name, block, optional) in [
        ("homesteadBlock", forks.homestead, false),
        ("eip150Block", forks.eip150, false),
        ("eip155Block", forks.eip155, false),
        ("eip158Block", forks.eip158, false),
        ("byzantiumBlock", forks.byzantium, false),
        ("constantinopleBlock", forks.constantinople, false),
        ("petersburgBlock", forks.petersburg, false),
        ("istanbulBlock", forks.istanbul, false),
        ("muirGlacierBlock", forks.muir_glacier, true),
        ("berlinBlock", forks.berlin, false),
    ] {
        if let (Some((earlier, before)), Some(block)) = (last, block)
            && before.is_none_or(|before| before > block)
        {
            return Err(ConfigError::ForkOrder {
                earlier,
                later: name,
            });
        }
        if !optional || block.is_some() {
            last = Some((name, block));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
