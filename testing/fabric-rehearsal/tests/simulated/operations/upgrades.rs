//! Tests release upgrades and the migration from Raft to BFT.

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Failure, Http, Response};
use fabric_channel::model::Consensus;
use fabric_channel::read::{capability_names, channel_model};
use fabric_rehearsal::driver::Responder;
use fabric_transaction::grpc::Method;

use super::*;

/// Switches all nodes to `release`, as the host does when it replaces their images.
pub fn replaced(network: &mut Network, ledger: &mut Ledger, release: Release) {
    release.name().clone_into(&mut network.topology.release);
    ledger.release = release;
    for chain in ledger.chains.values_mut() {
        chain.release = release;
    }
}

#[test]
fn channels_are_raised_when_all_nodes_run_the_release_and_not_before() {
    let (mut network, mut ledger) = brought_up(raft());
    let (before, args) = (ledger.summary(), json!({"release": "3.1"}));
    let ended = attempt(&mut network, &mut ledger, "upgrade", "chain", &args);
    let fault = ended.unwrap_err();
    assert!(
        fault[0].message.contains("peer0.org1 runs 2.5.16"),
        "{fault:?}"
    );
    assert_eq!(network.log.amended, [json!({"release": "3.1"})]);
    assert_eq!(ledger.summary(), before);

    replaced(&mut network, &mut ledger, Release::V3_1);
    let report = run_operation(&mut network, &mut ledger, "upgrade", "chain", &args);
    let root = ledger.chain("mychannel").unwrap().root();
    assert_eq!(capability_names(root), ["V3_0"], "{}", report.text);
    let blocks = ledger.blocks();
    run_operation(&mut network, &mut ledger, "upgrade", "chain", &args);
    assert_eq!(ledger.blocks(), blocks);
    assert!(network.log.amended.is_empty(), "nothing is left to replace");
    is_clean(&ledger, "upgraded");
}

/// The release of a node that does not respond is unknown.
#[test]
fn a_node_that_does_not_tell_its_version_is_not_said_to_be_old() {
    let (mut network, mut ledger) = brought_up(alone());
    replaced(&mut network, &mut ledger, Release::V3_1);
    ledger.stop("peer/peer0.org1");
    let args = json!({"release": "3.1"});
    let ended = attempt(&mut network, &mut ledger, "upgrade", "chain", &args);
    let text = format!("{:?}", ended.unwrap_err());
    let said = "cannot verify that these nodes run 3.1: peer0.org1: peer/peer0.org1 does not run";
    text.assert_contains(said);
    text.assert_lacks("not all nodes");
}

#[test]
fn steps_that_fabric_does_not_go_are_refused_before_anything_changes() {
    let (mut network, mut ledger) = brought_up(solo());
    let blocks = ledger.blocks();
    let args = json!({"release": "3.1"});
    let ended = attempt(&mut network, &mut ledger, "upgrade", "chain", &args);
    let fault = ended.unwrap_err();
    assert!(
        fault[0]
            .message
            .contains("cannot upgrade directly from 1.4 to 3.1"),
        "{fault:?}"
    );
    assert!(network.log.amended.is_empty());
    assert_eq!(ledger.blocks(), blocks);
}

#[test]
fn raft_becomes_bft_with_the_same_consenters_and_leaves_maintenance() {
    let spec = Spec::new(Release::V3_1, Orderers::Raft, &kinds(4, 1));
    let (mut network, mut ledger) = brought_up(spec);
    let none = json!({});
    let model = |ledger: &Ledger| {
        let root = ledger.chain("mychannel").unwrap().root();
        channel_model("mychannel", root).unwrap().orderer.unwrap()
    };
    let pause = json!({"pause": true});
    run_operation(
        &mut network,
        &mut ledger,
        "consensus-migrate",
        "chain",
        &pause,
    );
    assert!(model(&ledger).maintenance);
    assert!(matches!(
        model(&ledger).consensus,
        Consensus::Etcdraft { .. }
    ));

    let report = run_operation(
        &mut network,
        &mut ledger,
        "consensus-migrate",
        "chain",
        &none,
    );
    let orderer = model(&ledger);
    assert!(!orderer.maintenance, "{}", report.text);
    let Consensus::Bft {
        consenters,
        options,
    } = orderer.consensus
    else {
        panic!("no BFT: {}", report.text)
    };
    assert_eq!(consenters.len(), 4);
    assert!(options.request_pool_size >= u64::from(orderer.batch_size.max_message_count));
    let plugin = &network.log.amended[0]["services"]["orderer"]["plugin"];
    assert_eq!(plugin, "orderer_bft");
    is_clean(&ledger, "BFT");
}

/// A simulated network in which the last orderer delivers no blocks, so the block height of that orderer is unknown.
struct Behind(Ledger);

impl Responder for Behind {
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure> {
        if node == "orderer/orderer3.orderer" && http.path == Method::OrdererDeliver.path() {
            return Err(Failure {
                kind: "timeout".to_owned(),
                message: "no answer in time".to_owned(),
            });
        }
        self.0.http(node, port, http)
    }

    fn sleep(&mut self, ms: u32) {
        self.0.sleep(ms);
    }

    fn now_ms(&mut self) -> Option<u64> {
        Some(self.0.clock_ms())
    }
}

/// An orderer must have the migration block before it restarts with BFT. Otherwise it waits to receive the block over Raft, which the
/// other orderers no longer run.
#[test]
fn orderers_start_with_bft_when_each_has_the_block_that_says_so() {
    let spec = Spec::new(Release::V3_1, Orderers::Raft, &kinds(4, 1));
    let (mut network, ledger) = brought_up(spec);
    let mut behind = Behind(ledger);
    let what = ("consensus-migrate", "chain");
    let (none, faults) = (json!({}), Faults::none());
    let ended = run(
        &mut network,
        &mut behind,
        what.0,
        what.1,
        &none,
        &[],
        &faults,
    );
    let text = format!("{:?}", ended.unwrap_err());
    text.assert_contains("orderer3");
    assert!(network.log.amended.is_empty());
}

#[test]
fn too_few_orderers_or_too_old_ones_stay_with_raft() {
    for (spec, word) in [
        (raft(), "Fabric 2.5 does not support BFT"),
        (
            Spec::new(Release::V3_1, Orderers::Raft, &kinds(3, 1)),
            "has 3 consenters, but BFT needs 4",
        ),
    ] {
        let (mut network, mut ledger) = brought_up(spec);
        let blocks = ledger.blocks();
        let (name, none) = ("consensus-migrate", json!({}));
        let ended = attempt(&mut network, &mut ledger, name, "chain", &none);
        let fault = ended.unwrap_err();
        assert!(fault[0].message.contains(word), "{fault:?}");
        assert_eq!(ledger.blocks(), blocks);
    }
}
