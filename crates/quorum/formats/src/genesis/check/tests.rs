//! Tests for configurations that a client would reject or ignore.

use super::*;
use crate::genesis::consensus::{BftConfig, IstanbulConfig, QbftConfig};

const NEWEST: Version = Version::new(24, 4, 1);

fn config(consensus: Consensus) -> ChainConfig {
    ChainConfig::new(1337, consensus, &NEWEST, None)
}

#[test]
fn what_the_original_writes_is_accepted() {
    let istanbul = Consensus::Istanbul(IstanbulConfig::default());
    for version in [Version::new(2, 4, 0), Version::new(2, 7, 0), NEWEST] {
        let config = ChainConfig::new(10, istanbul.clone(), &version, None);
        assert_eq!(config.check(&version), Ok(()));
    }
    let old = ChainConfig::new(10, istanbul, &Version::new(2, 5, 0), None);
    assert_eq!(old.check(&NEWEST), Err(ConfigError::Deprecated));
}

#[test]
fn forks_build_on_each_other() {
    let mut chain = config(Consensus::Raft);
    chain.forks.berlin = Some(5);
    assert_eq!(chain.check(&NEWEST), Ok(()));
    chain.forks.istanbul = None;
    let error = chain.check(&NEWEST).unwrap_err();
    assert_eq!(
        error.to_string(),
        "berlinBlock must not activate before istanbulBlock"
    );
}

#[test]
fn sizes_have_bounds_and_blocks_ascend() {
    let mut chain = config(Consensus::Raft);
    chain.transaction_size_limit = Some(31);
    assert_eq!(chain.check(&NEWEST), Err(ConfigError::TransactionSize(31)));
    chain.transaction_size_limit = None;
    chain.code_size = CodeSize::PerBlock(vec![(0, 129)]);
    assert_eq!(chain.check(&NEWEST), Err(ConfigError::CodeSize(129)));
    chain.code_size = CodeSize::PerBlock(vec![(5, 32), (4, 32)]);
    assert!(matches!(
        chain.check(&NEWEST),
        Err(ConfigError::Order { block: 4, .. })
    ));
}

#[test]
fn there_is_no_way_back_from_qbft() {
    let mut chain = config(Consensus::Qbft(QbftConfig::default()));
    chain.transitions = vec![Transition {
        block: 9,
        algorithm: Some(Algorithm::Ibft),
        ..Transition::default()
    }];
    assert_eq!(chain.check(&NEWEST), Err(ConfigError::BackToIbft(9)));
}

#[test]
fn a_contract_needs_its_mode_and_the_mode_its_contract() {
    let bft = BftConfig {
        validator_contract: Some(Address::from_bytes([7; 20])),
        ..BftConfig::default()
    };
    let mut qbft = QbftConfig {
        bft: bft.clone(),
        ..QbftConfig::default()
    };
    let checked = |consensus| config(consensus).check(&NEWEST);
    assert_eq!(
        checked(Consensus::Qbft(qbft.clone())),
        Err(ConfigError::ContractMode(0))
    );
    qbft.selection_mode = Some(SelectionMode::Contract);
    assert_eq!(checked(Consensus::Qbft(qbft.clone())), Ok(()));
    qbft.bft.validator_contract = None;
    assert_eq!(checked(Consensus::Qbft(qbft)), Err(ConfigError::NoContract));
    assert_eq!(
        checked(Consensus::Ibft(bft)),
        Err(ConfigError::IbftContract)
    );
}

#[test]
fn a_client_is_not_asked_for_what_it_does_not_know() {
    let qbft = config(Consensus::Qbft(QbftConfig::default()));
    let error = qbft.check(&Version::new(21, 10, 0)).unwrap_err();
    assert_eq!(error.to_string(), "qbft requires 22.4.0 or later");
    let never_released = IstanbulConfig {
        qibft_block: Some(5),
        ..IstanbulConfig::default()
    };
    let chain = config(Consensus::Istanbul(never_released));
    assert_eq!(chain.check(&NEWEST), Err(ConfigError::QibftBlock));
}

#[test]
fn every_block_needs_members_and_none_twice() {
    let one = Address::from_bytes([1; 20]);
    let raft = Genesis::new(config(Consensus::Raft), &[], vec![]);
    assert_eq!(raft.check(&NEWEST), Ok(()));
    let qbft = || config(Consensus::Qbft(QbftConfig::default()));
    for (members, found) in [
        (&[one][..], Ok(())),
        (&[], Err(ConfigError::NoMembers)),
        (&[one, one], Err(ConfigError::MemberTwice(one))),
    ] {
        assert_eq!(Genesis::new(qbft(), members, vec![]).check(&NEWEST), found);
    }
    let other = Genesis {
        extra_data: raft.extra_data,
        ..Genesis::new(qbft(), &[one], vec![])
    };
    assert_eq!(other.check(&NEWEST), Err(ConfigError::ExtraData));
}

#[test]
fn keys_are_refused_before_the_release_that_knows_them() {
    let since = |change: &dyn Fn(&mut ChainConfig), version: Version| {
        let mut chain = ChainConfig::new(1337, Consensus::Raft, &version, None);
        change(&mut chain);
        chain.check(&version)
    };
    let berlin = |chain: &mut ChainConfig| chain.forks.berlin = Some(0);
    assert_eq!(since(&berlin, Version::new(22, 1, 0)), Ok(()));
    let error = since(&berlin, Version::new(21, 10, 2)).unwrap_err();
    assert_eq!(error.to_string(), "berlinBlock requires 22.1.0 or later");
    let private = |chain: &mut ChainConfig| chain.multiple_private_states = true;
    assert_eq!(since(&private, Version::new(21, 4, 2)), Ok(()));
    assert!(since(&private, Version::new(21, 4, 1)).is_err());
}
