//! From one consensus to the next: from Kafka to Raft, and from Raft to BFT with consenters and the policy of blocks in one
//! update.

use fabric_proto::configuration::{ConfigGroup, ConfigPolicy, ConsensusState, ConsensusType};

use super::{EditError, decode, group, set};
use crate::model::{BftConsenter, BftOptions, Consensus, RaftConsenter, RaftOptions};
use crate::tree::{CHANNEL, ORDERER, bft_block_validation, consensus_values, guarded};

/// The group of the orderers, if they agree by `expected` and are in maintenance: orderers take no other consensus else.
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

/// Makes Raft of a channel that Kafka orders and that is in maintenance. Orderers begin with it at their next start, and until
/// then the configuration must stay as it is. The value with the brokers stays: later releases still read it.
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

/// Makes BFT of a Raft channel that is in maintenance. Orderers take no other way: the consenters must be those of Raft, by
/// host, port and TLS certificates, and each organisation that orders must have addresses.
///
/// From the next block on a quorum of the consenters must have signed: `BlockValidation` is made anew.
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
