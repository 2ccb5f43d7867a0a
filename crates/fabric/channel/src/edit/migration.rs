//! Migrates a channel from Kafka to Raft, or from Raft to BFT. The BFT migration sets the consenters and the block validation policy in
//! one update.

use fabric_proto::configuration::{ConfigGroup, ConfigPolicy, ConsensusState, ConsensusType};

use super::{EditError, decode, group, set};
use crate::model::{BftConsenter, BftOptions, Consensus, RaftConsenter, RaftOptions};
use crate::tree::{CHANNEL, ORDERER, bft_block_validation, consensus_values, guarded};

/// Returns the `Orderer` group for a consensus migration. Fails if the consensus type is not `expected`. Also fails if the channel is not
/// in maintenance mode, because orderers require that mode for a migration.
fn in_maintenance<'a>(
    root: &'a mut ConfigGroup,
    expected: &'static str,
) -> Result<&'a mut ConfigGroup, EditError> {
    let path = format!("/{CHANNEL}/{ORDERER}");
    let group = group(root, &[ORDERER])?;
    let consensus: ConsensusType = decode(group, &path, "ConsensusType", "ConsensusType")?;
    if consensus.r#type != expected {
        return Err(EditError::Consensus {
            found: consensus.r#type,
            expected,
        });
    }
    if consensus.state != ConsensusState::Maintenance as i32 {
        return Err(EditError::Value {
            field: "consensus state",
            found: "normal".to_owned(),
            expected: "maintenance",
        });
    }
    Ok(group)
}

/// Migrates a channel from Kafka to Raft. The channel must be in maintenance mode.
///
/// Orderers switch to Raft when they restart, and the config must not change before then. The `KafkaBrokers` value is kept, because
/// later releases still read it.
pub fn migrate_to_raft(
    root: &mut ConfigGroup,
    consenters: Vec<RaftConsenter>,
    options: RaftOptions,
) -> Result<(), EditError> {
    let group = in_maintenance(root, "kafka")?;
    let raft = Consensus::Etcdraft {
        consenters,
        options,
    };
    for (name, value) in consensus_values(&raft, true) {
        set(group, &name, value);
    }
    Ok(())
}

/// Migrates a channel from Raft to BFT. The channel must be in maintenance mode.
///
/// Orderers require the consenters to have the same hosts, ports and TLS certificates as in Raft. Every ordering organization must have
/// endpoints.
///
/// This also regenerates `BlockValidation`, so every later block needs signatures from a quorum of consenters.
pub fn migrate_to_bft(
    root: &mut ConfigGroup,
    consenters: Vec<BftConsenter>,
    options: BftOptions,
) -> Result<(), EditError> {
    let group = in_maintenance(root, "etcdraft")?;
    let made = guarded(bft_block_validation(&consenters));
    let bft = Consensus::Bft {
        consenters,
        options: Box::new(options),
    };
    for (name, value) in consensus_values(&bft, true) {
        set(group, &name, value);
    }
    let policy = group
        .policies
        .entry("BlockValidation".to_owned())
        .or_insert(ConfigPolicy {
            policy: None,
            ..made.clone()
        });
    policy.policy = made.policy;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::block::decode_config_block;
    use crate::edit::set_maintenance;
    use crate::read::channel_model;

    const KAFKA: &[u8] =
        include_bytes!("../../../../../tests/fixtures/fabric/14-kafka-genesis.block");

    fn consenter() -> RaftConsenter {
        RaftConsenter {
            host: "orderer0.orderer".to_owned(),
            port: 7050,
            client_tls_cert: "c".to_owned(),
            server_tls_cert: "c".to_owned(),
        }
    }

    #[test]
    fn kafka_becomes_raft_in_maintenance_alone_and_keeps_its_brokers() {
        let mut root = decode_config_block(KAFKA).unwrap().group;
        let change = |root: &mut ConfigGroup| {
            migrate_to_raft(root, vec![consenter()], RaftOptions::default())
        };
        let why = change(&mut root).unwrap_err().to_string();
        assert!(why.contains("expected maintenance"), "{why}");
        set_maintenance(&mut root, true).unwrap();
        change(&mut root).unwrap();
        let orderer = channel_model("syschannel", &root).unwrap().orderer.unwrap();
        assert!(orderer.maintenance);
        let Consensus::Etcdraft { consenters, .. } = orderer.consensus else {
            panic!("no Raft")
        };
        assert_eq!(consenters, [consenter()]);
        assert!(root.groups[ORDERER].values.contains_key("KafkaBrokers"));
        let why = change(&mut root).unwrap_err().to_string();
        assert!(why.contains("expected `kafka`"), "{why}");
    }
}
