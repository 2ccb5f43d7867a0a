//! Tests the orderer's environment variables for Fabric 3.1.5, and option validation. Also compares the consensus metadata with the output
//! of configtxgen.

use super::*;
use chain_plugin_sdk::TestHost;
use fabric_service::fixture::{self, ROLES, Size};
use fabric_service::role;
use serde_json::{Value, json};

const IMAGE: (&str, &str) = ("orderer", "hyperledger/fabric-orderer:3.1.5");

fn session(orderers: u32) -> Bft {
    let size = Size {
        orderers,
        ..Size::default()
    };
    Bft::open(fixture::topology(Release::V3_1, size, &ROLES)).unwrap()
}

fn provisioned(orderers: u32, options: &Value) -> Result<Provisioned, Diagnostics> {
    let call = TestHost::call("chain", role::ORDERER, options, &[IMAGE]);
    session(orderers).provision(&TestHost::new().at(&call))
}

/// Returns the options in a genesis block that configtxgen 3.1.5 built for four consenters and then decoded.
fn made_by_configtxgen() -> Value {
    let text = include_str!("../../../../tests/fixtures/fabric/31-bft-app-genesis.json");
    let block: Value = serde_json::from_str(text).unwrap();
    let group = &block["data"]["data"][0]["payload"]["data"]["config"]["channel_group"];
    group["groups"]["Orderer"]["values"]["ConsensusType"]["value"]["metadata"].clone()
}

fn camel(name: &str) -> String {
    let mut words = name.split('_');
    let mut all = words.next().unwrap_or_default().to_owned();
    for word in words {
        let (first, rest) = word.split_at(1);
        all.push_str(&first.to_uppercase());
        all.push_str(rest);
    }
    all
}

/// Normalizes protobuf JSON, which encodes 64-bit numbers as strings and enum values by name.
fn plain(value: &Value) -> Value {
    match value.as_str() {
        Some("ROTATION_UNSPECIFIED") => json!(0),
        Some(text) => text
            .parse::<u64>()
            .map_or(value.clone(), |number| json!(number)),
        None => value.clone(),
    }
}

#[test]
fn the_defaults_are_those_of_configtxgen() {
    let facts: Ordering = serde_json::from_str(&provisioned(4, &json!({})).unwrap().facts).unwrap();
    assert_eq!((facts.kind.as_str(), facts.consenters), ("BFT", true));
    let made = made_by_configtxgen();
    let made = made.as_object().unwrap();
    assert!(made.len() >= 14, "{made:?}");
    for (name, value) in made {
        // The pool size differs on purpose.
        // In Fabric's sample configuration, configtxgen's pool cannot hold a full block, so the stack chooses its own size.
        if name == "request_pool_size" {
            assert_eq!(facts.settings.get("requestPoolSize"), None);
            continue;
        }
        let ours = facts.settings.get(&camel(name));
        assert_eq!(ours, Some(&plain(value)), "{name}");
    }
}

#[test]
fn the_environment_is_that_of_3_1_with_a_log_and_no_snapshots() {
    let org = json!({
        "mspId": "OrdererMSP", "caCertificate": "", "tlsCaCertificate": "", "nodeOus": true,
    });
    let host = TestHost::new().fact("org/orderer", role::MSP, &org);
    let call = TestHost::call(
        "orderer/orderer3.orderer",
        role::ORDERER,
        &json!({}),
        &[IMAGE],
    );
    let rendered = session(4).render(&host.at(&call)).unwrap();
    let env = fixture::variables(&rendered, "orderer");
    assert_eq!(
        env,
        [
            "FABRIC_LOGGING_SPEC=info:grpc=error",
            "ORDERER_GENERAL_LISTENADDRESS=0.0.0.0",
            "ORDERER_GENERAL_LISTENPORT=7050",
            "ORDERER_GENERAL_LOCALMSPID=OrdererMSP",
            "ORDERER_GENERAL_LOCALMSPDIR=/etc/hyperledger/id/msp",
            "ORDERER_GENERAL_TLS_ENABLED=true",
            "ORDERER_GENERAL_TLS_CERTIFICATE=/etc/hyperledger/id/tls/server.crt",
            "ORDERER_GENERAL_TLS_PRIVATEKEY=/etc/hyperledger/id/tls/server.key",
            "ORDERER_GENERAL_TLS_ROOTCAS=[/etc/hyperledger/id/tls/ca.crt]",
            "ORDERER_GENERAL_KEEPALIVE_SERVERMININTERVAL=5s",
            "ORDERER_ADMIN_LISTENADDRESS=127.0.0.1:9443",
            "ORDERER_ADMIN_TLS_ENABLED=false",
            "ORDERER_OPERATIONS_LISTENADDRESS=0.0.0.0:8443",
            "ORDERER_METRICS_PROVIDER=prometheus",
            "ORDERER_FILELEDGER_LOCATION=/var/hyperledger/production/orderer",
            "ORDERER_CONSENSUS_WALDIR=/var/hyperledger/smartbft/wal",
            "ORDERER_GENERAL_CLUSTER_RPCTIMEOUT=11s",
            "ORDERER_GENERAL_BACKOFF_MAXDELAY=1s",
        ]
    );
    let bound = fixture::bindings(&rendered, "orderer");
    assert_eq!(bound[1], "/var/hyperledger/smartbft <- bft/");
    assert_eq!(fixture::container(&rendered, "orderer")["image"], IMAGE.1);
}

#[test]
fn what_the_library_refuses_is_refused_here() {
    for (options, path, word) in [
        (
            json!({"collectTimeout": "0s"}),
            "/collectTimeout",
            "greater than zero",
        ),
        (
            json!({"requestPoolSize": 0}),
            "/requestPoolSize",
            "greater than zero",
        ),
        (
            json!({"requestForwardTimeout": "21s"}),
            "/requestForwardTimeout",
            "greater than option `requestComplainTimeout` (20s)",
        ),
        (
            json!({"requestComplainTimeout": "4m"}),
            "/requestComplainTimeout",
            "greater than option `requestAutoRemoveTimeout` (3m0s)",
        ),
        (
            json!({"viewChangeTimeout": "1s"}),
            "/viewChangeResendInterval",
            "greater than option `viewChangeTimeout` (1s)",
        ),
        (
            json!({"leaderRotation": "on"}),
            "/decisionsPerLeader",
            "is on",
        ),
        (
            json!({"decisionsPerLeader": 3}),
            "/decisionsPerLeader",
            "not on",
        ),
    ] {
        let fault = provisioned(4, &options).unwrap_err();
        assert_eq!(fault[0].path, path);
        assert!(fault[0].message.contains(word), "{}", fault[0].message);
    }
    let said = provisioned(4, &json!({"requestPoolSize": 900}))
        .unwrap()
        .facts;
    assert!(said.contains("\"requestPoolSize\":900"), "{said}");
    let turning = json!({"leaderRotation": "on", "decisionsPerLeader": 3});
    let facts = provisioned(4, &turning).unwrap().facts;
    assert!(facts.contains("\"leaderRotation\":2"), "{facts}");
}

#[test]
fn fewer_than_four_are_remarked_upon() {
    let said = |orderers: u32| provisioned(orderers, &json!({})).unwrap().notes.len();
    assert_eq!([said(1), said(3), said(4), said(7)], [1, 1, 0, 0]);
}

/// `consensus-migrate` switches a Raft chain to this plugin.
/// The plugin must then accept the chain's image settings, even for releases without BFT.
#[test]
fn orderers_that_come_from_raft_keep_their_images() {
    let images = Bft::descriptor().images;
    let names: Vec<&str> = images.iter().map(|image| image.name.as_str()).collect();
    assert_eq!(names, ["orderer", "orderer-1.4", "orderer-3.1"]);
}
