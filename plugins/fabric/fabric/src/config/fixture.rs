//! A channel configuration for tests.

use fabric_channel::block::decode_config_block;
use fabric_channel::model::{AnchorPeer, Organization};
use fabric_channel::read::channel_model;
use fabric_channel::tree::channel_group;
use fabric_proto::configuration::ConfigGroup;

const BLOCK: &[u8] =
    include_bytes!("../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block");

/// Returns a channel with three orderers in `OrdererMSP`, `Org1MSP` with an anchor peer, and `Org2MSP`.
pub fn channel() -> ConfigGroup {
    let block = decode_config_block(BLOCK).unwrap();
    let mut model = channel_model("mychannel", &block.group).unwrap();
    let of = |ordering: bool, name: &str| {
        let mut org = model
            .organizations
            .iter()
            .find(|org| org.role.has_orderer() == ordering)
            .unwrap()
            .clone();
        name.clone_into(&mut org.name);
        name.clone_into(&mut org.msp_id);
        org.policies.clear();
        org.anchor_peers.clear();
        org
    };
    let mut one = of(false, "Org1MSP");
    one.anchor_peers = vec![AnchorPeer {
        host: "peer0.org1".to_owned(),
        port: 7051,
    }];
    model.organizations = vec![of(true, "OrdererMSP"), one, of(false, "Org2MSP")];
    channel_group(&model).unwrap()
}

/// Returns `Org3MSP`, a peer organization that is not in [`channel`].
pub fn org3() -> Organization {
    let model = channel_model("mychannel", &channel()).unwrap();
    let mut org = model
        .organizations
        .into_iter()
        .find(|org| org.name == "Org2MSP")
        .unwrap();
    "Org3MSP".clone_into(&mut org.name);
    "Org3MSP".clone_into(&mut org.msp_id);
    org
}
