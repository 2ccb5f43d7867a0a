//! The `config` object of a genesis file, which holds the rules of the chain.
//!
//! An activation block of `None` means that the rule never activates. The configuration is not hashed, so a node with different rules
//! joins without an error and forks at the first block where the rules differ.

use serde::ser::SerializeMap;
use serde::{Serialize, Serializer};
use serde_json::{Map, Value};

use crate::genesis::consensus::Consensus;
use crate::genesis::transition::Transition;
use crate::version::Version;

/// The activation block of each Ethereum fork that GoQuorum supports. There is no field for the London fork, because the newest GoQuorum is
/// based on geth 1.10.3, which predates London.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Forks {
    /// `homesteadBlock`.
    pub homestead: Option<u64>,
    /// `eip150Block`.
    pub eip150: Option<u64>,
    /// `eip155Block`.
    pub eip155: Option<u64>,
    /// `eip158Block`.
    pub eip158: Option<u64>,
    /// `byzantiumBlock`.
    pub byzantium: Option<u64>,
    /// `constantinopleBlock`.
    pub constantinople: Option<u64>,
    /// `petersburgBlock`.
    pub petersburg: Option<u64>,
    /// `istanbulBlock`: the fork, not the consensus.
    pub istanbul: Option<u64>,
    /// `muirGlacierBlock`.
    pub muir_glacier: Option<u64>,
    /// `berlinBlock`, supported since `GoQuorum` 22.1.
    pub berlin: Option<u64>,
}

/// The contract size limit, in units of 1024 bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CodeSize {
    /// The genesis file sets no limit, so the client uses its default of 24 KiB.
    Default,
    /// `maxCodeSize` and `maxCodeSizeChangeBlock`, for clients before 2.6.0. Later clients reject them in `geth init`.
    Single {
        /// The limit, from 24 to 128.
        size: u64,
        /// The first block that the limit applies to.
        from: u64,
    },
    /// `maxCodeSizeConfig`, supported since 2.6.0: pairs of a block and a limit from 24 to 128, sorted by block. Since 22.4.1, the
    /// client logs a warning for each contract and recommends `contractsizelimit` in a transition.
    PerBlock(Vec<(u64, u64)>),
}

/// The `config` object of a genesis file.
#[derive(Debug, Clone, PartialEq)]
pub struct ChainConfig {
    /// The chain ID, which transaction signatures include.
    pub chain_id: u64,
    /// The activation blocks of the Ethereum forks.
    pub forks: Forks,
    /// The contract size limit.
    pub code_size: CodeSize,
    /// `privacyEnhancementsBlock`: needs Tessera 1.0.0 or later on every node.
    pub privacy_enhancements: Option<u64>,
    /// `privacyPrecompileBlock`: privacy marker transactions.
    pub privacy_precompile: Option<u64>,
    /// `isMPS`: enables multiple private states on one node. It cannot change after the genesis block.
    pub multiple_private_states: bool,
    /// `enableGasPriceBlock`: the first block in which gas has a price.
    pub gas_price: Option<u64>,
    /// `qip714Block`: the first block with contract-based permissioning.
    pub permissions: Option<u64>,
    /// `txnSizeLimit`: the transaction size limit, from 32 to 128 KB. Defaults to 64.
    pub transaction_size_limit: Option<u64>,
    /// The initial consensus.
    pub consensus: Consensus,
    /// Rule changes at later blocks, sorted by block.
    pub transitions: Vec<Transition>,
    /// Extra keys, written last and unchanged.
    pub extra: Map<String, Value>,
}

impl Default for Forks {
    /// Activates all forks up to Istanbul at block 0, as qubernetes does.
    fn default() -> Self {
        Self {
            homestead: Some(0),
            eip150: Some(0),
            eip155: Some(0),
            eip158: Some(0),
            byzantium: Some(0),
            constantinople: Some(0),
            petersburg: Some(0),
            istanbul: Some(0),
            muir_glacier: None,
            berlin: None,
        }
    }
}

/// The contract size limit that qubernetes sets, in units of 1024 bytes.
const CODE_SIZE: u64 = 32;

impl CodeSize {
    /// Returns the size limit setting that qubernetes writes for this client version. Returns `Default` if the client takes the limit from
    /// a transition. Versions compare numerically, so 10.0 and 20.10 are later than 2.6.
    #[must_use]
    pub fn of_version(client: &Version) -> Self {
        if has_code_size_in_transitions(client) {
            Self::Default
        } else if *client >= Version::new(2, 6, 0) {
            Self::PerBlock(vec![(0, CODE_SIZE)])
        } else {
            Self::Single { size: 35, from: 0 }
        }
    }
}

fn has_code_size_in_transitions(client: &Version) -> bool {
    *client >= Version::new(22, 4, 1)
}

impl ChainConfig {
    /// Creates the configuration that qubernetes writes for these client and privacy manager versions. Privacy enhancements are enabled
    /// only with a privacy manager of 1.0.0 or later.
    #[must_use]
    pub fn new(
        chain_id: u64,
        consensus: Consensus,
        client: &Version,
        privacy_manager: Option<&Version>,
    ) -> Self {
        let enhanced = privacy_manager.is_some_and(|version| *version >= Version::new(1, 0, 0));
        let code_size = has_code_size_in_transitions(client).then(|| Transition {
            contract_size_limit: Some(CODE_SIZE),
            ..Transition::default()
        });
        Self {
            chain_id,
            forks: Forks::default(),
            code_size: CodeSize::of_version(client),
            privacy_enhancements: enhanced.then_some(0),
            privacy_precompile: None,
            multiple_private_states: false,
            gas_price: None,
            permissions: None,
            transaction_size_limit: None,
            consensus,
            transitions: code_size.into_iter().collect(),
            extra: Map::new(),
        }
    }
}

impl Serialize for ChainConfig {
    /// Writes the keys in the same order as qubernetes, followed by newer keys.
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        let forks = &self.forks;
        let zero_hash = format!("0x{}", "0".repeat(64));
        optional(&mut map, "homesteadBlock", forks.homestead)?;
        optional(&mut map, "byzantiumBlock", forks.byzantium)?;
        optional(&mut map, "constantinopleBlock", forks.constantinople)?;
        optional(&mut map, "petersburgBlock", forks.petersburg)?;
        optional(&mut map, "istanbulBlock", forks.istanbul)?;
        optional(&mut map, "muirGlacierBlock", forks.muir_glacier)?;
        optional(&mut map, "berlinBlock", forks.berlin)?;
        optional(
            &mut map,
            "privacyEnhancementsBlock",
            self.privacy_enhancements,
        )?;
        optional(&mut map, "eip150Block", forks.eip150)?;
        if forks.eip150.is_some() {
            map.serialize_entry("eip150Hash", &zero_hash)?;
        }
        optional(&mut map, "eip155Block", forks.eip155)?;
        optional(&mut map, "eip158Block", forks.eip158)?;
        match &self.code_size {
            CodeSize::Default => {}
            CodeSize::Single { size, from } => {
                map.serialize_entry("maxCodeSize", size)?;
                map.serialize_entry("maxCodeSizeChangeBlock", from)?;
            }
            CodeSize::PerBlock(sizes) => {
                let sizes: Vec<SizeAt> = sizes
                    .iter()
                    .map(|&(block, size)| SizeAt { block, size })
                    .collect();
                map.serialize_entry("maxCodeSizeConfig", &sizes)?;
            }
        }
        map.serialize_entry("chainId", &self.chain_id)?;
        map.serialize_entry("isQuorum", &true)?;
        optional(&mut map, "txnSizeLimit", self.transaction_size_limit)?;
        optional(&mut map, "qip714Block", self.permissions)?;
        if self.multiple_private_states {
            map.serialize_entry("isMPS", &true)?;
        }
        optional(&mut map, "privacyPrecompileBlock", self.privacy_precompile)?;
        optional(&mut map, "enableGasPriceBlock", self.gas_price)?;
        self.consensus.serialize_entry(&mut map)?;
        if !self.transitions.is_empty() {
            map.serialize_entry("transitions", &self.transitions)?;
        }
        for (key, value) in &self.extra {
            map.serialize_entry(key, value)?;
        }
        map.end()
    }
}

fn optional<M: SerializeMap>(map: &mut M, key: &str, value: Option<u64>) -> Result<(), M::Error> {
    match value {
        Some(value) => map.serialize_entry(key, &value),
        None => Ok(()),
    }
}

#[derive(Serialize)]
struct SizeAt {
    block: u64,
    size: u64,
}
