//! Fablo's configuration files.

use super::*;

const FILE: &str = r"
global: {fabricVersion: 2.5.16, tls: true}
orgs:
  - organization: {name: Orderer, domain: orderer.example.com}
    orderers: [{groupName: group1, type: raft, instances: 1}]
  - organization: {name: Mill, domain: mill.example.com}
    peer: {instances: 2, anchorPeerInstances: 1}
  - organization: {name: Farm, mspName: FarmID, domain: farm.example.com}
    peer: {instances: 1}
channels:
  - {name: wheat, orgs: [{name: Mill, peers: [peer0, peer1]}, {name: Farm, peers: [peer0]}]}
chaincodes:
  - {name: sacks, version: '1.10', channel: wheat, lang: node, directory: ./sacks}
";

/// Converts [`FILE`] after replacements.
fn convert(edits: &[(&str, &str)]) -> Result<Read, Diagnostics> {
    let text = edits.iter().fold(FILE.to_owned(), |text, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replacen(old, new, 1)
    });
    let (json, notes) = Converter::read(FABLO, vec![blob("fablo-config.yaml", &text)])?;
    let warnings = notes
        .into_iter()
        .filter(|note| note.severity == Severity::Warning);
    Ok(Read {
        spec: serde_json::from_str::<Value>(&json).unwrap()["spec"].take(),
        notes: warnings.map(|note| note.message).collect(),
    })
}

#[test]
fn names_and_defaults_follow_fablo() {
    let read = convert(&[]).unwrap();
    assert_eq!(read.notes, [""; 0]);
    assert_eq!(
        read.spec["orgs"][1],
        json!({
            "name": "mill", "namespace": "mill-example-com", "domain": "mill.example.com", "users": 1,
            "peers": [
                {"name": "peer0", "anchor": true, "sans": ["peer0.mill.example.com"]},
                {"name": "peer1", "sans": ["peer1.mill.example.com"]},
            ],
        })
    );
    assert_eq!(
        read.spec["orgs"][0]["orderers"],
        json!([{"name": "orderer0-group1", "sans": ["orderer0.group1.orderer.example.com"]}])
    );
    assert_eq!(read.spec["orgs"][2]["mspId"], "FarmID");
    assert_eq!(
        read.spec["channels"],
        json!([{"name": "wheat", "orgs": ["mill", "farm"]}])
    );
    assert_eq!(
        read.spec["chaincodes"],
        json!([{"name": "sacks", "version": "1.10", "channel": "wheat", "source": "./sacks", "collections": []}])
    );
}

#[test]
fn a_server_on_fabric_3_keeps_its_port_command_and_default_policy() {
    let server = "lang: ccaas, image: 'sacks:1', chaincodeStartCommand: npm start";
    let read = convert(&[
        ("2.5.16", "3.1.5"),
        ("raft", "BFT"),
        ("lang: node, directory: ./sacks", server),
    ])
    .unwrap();
    assert_eq!(read.spec["services"]["orderer"]["plugin"], "orderer_bft");
    assert_eq!(
        read.spec["chaincodes"][0],
        json!({
            "name": "sacks", "version": "1.10", "channel": "wheat", "image": "sacks:1", "port": 7052, "tls": true,
            "command": ["sh", "-c", "npm start"], "policy": "AND('MillMSP.member','FarmID.member')",
        })
    );
}

#[test]
fn a_collection_requires_only_peers_that_exist() {
    let data = "./sacks, privateData: [{name: both, orgNames: [Farm, Mill]}, {name: own, orgNames: [Farm]}]";
    let read = convert(&[("./sacks", data)]).unwrap();
    let collections = &read.spec["chaincodes"][0]["collections"];
    assert_eq!(
        collections[0],
        json!({
            "name": "both", "policy": "OR('MillMSP.member','FarmID.member')", "requiredPeerCount": 1, "maxPeerCount": 2,
            "blockToLive": 0, "memberOnlyRead": true, "memberOnlyWrite": true,
        })
    );
    assert_eq!(collections[1]["requiredPeerCount"], 0);
    read.must_say(&["/privateData/1", "0 instead of Fablo's 1"]);
}

#[test]
fn images_without_a_tag_get_the_version() {
    let images = "2.5.9, fabricImages: {peer: 'mirror:5000/peer', orderer: 'orderer:own'}, monitoring: {loglevel: debug}";
    let services = convert(&[("2.5.16", images)]).unwrap().spec["services"].take();
    assert_eq!(services["peer"]["image"], "mirror:5000/peer:2.5.9");
    assert_eq!(services["orderer"]["image"], "orderer:own");
    assert_eq!(services["peer"]["options"]["logging"], "debug");
}

#[test]
fn each_key_without_effect_has_one_warning() {
    for (old, new, pointer) in [
        ("tls: true", "tls: false", "/global/tls"),
        ("tls: true", "peerDevMode: true", "/global/peerDevMode"),
        ("tls: true", "engine: docker", "/global/engine"),
        (
            "tls: true",
            "tools: {explorer: true}",
            "/global/tools/explorer",
        ),
        (
            "tls: true",
            "fabricImages: {ccenv: x}",
            "/global/fabricImages/ccenv",
        ),
        ("tls: true", "colour: red", "/global/colour"),
        ("2.5.16", "2.3.2", "/global/fabricVersion"),
        ("raft", "solo", "/orgs/0/orderers/0/type"),
        (
            "instances: 1}]",
            "instances: 1}, {groupName: b, type: solo, instances: 1}]",
            "/orgs/0/orderers/1",
        ),
        (
            "peer: {instances: 1}",
            "peer: {instances: 1, db: CouchDb}",
            "/orgs/1/peer",
        ),
        (
            "channels:",
            "    ca: {db: mysql}\nchannels:",
            "/orgs/2/ca/db",
        ),
        ("[peer0, peer1]", "[peer0]", "/channels/0/orgs/0/peers"),
        ("lang: node", "lang: node, init: '{}'", "/chaincodes/0/init"),
        (
            "channels:",
            "hooks: {postStart: ls}\nchannels:",
            "/hooks/postStart",
        ),
    ] {
        let read = convert(&[(old, new)]).unwrap();
        assert_eq!(read.notes.len(), 1, "{new}: {:?}", read.notes);
        read.must_say(&[&format!(": {pointer}: ")]);
    }
}

#[test]
fn java_chaincode_is_built_from_its_directory() {
    let java = convert(&[("lang: node", "lang: java")]).unwrap();
    assert!(java.notes.is_empty(), "{:?}", java.notes);
    assert_eq!(java.spec, convert(&[]).unwrap().spec);
}

#[test]
fn invalid_files_are_refused_with_the_place() {
    for (old, new, expected) in [
        (
            "2.5.16",
            "1.4.11",
            "line 2: /global/fabricVersion: expected",
        ),
        ("raft", "BFT", "BFT requires Fabric 3"),
        ("raft", "kafka", "expected one of: solo, raft, BFT"),
        ("instances: 2", "instances: 0", "from 1 to 9"),
        ("anchorPeerInstances: 1", "anchorPeerInstances: 3", "to 2"),
        (
            "name: wheat",
            "name: wheat, ordererGroup: b",
            "orderer group",
        ),
        (
            "{name: Farm, peers",
            "{name: Orderer, peers",
            "has no peers",
        ),
        ("channel: wheat", "channel: rye", "no channel has this name"),
        (", directory: ./sacks", "", "`directory` is required"),
    ] {
        let errors = convert(&[(old, new)]).err().unwrap();
        assert!(errors[0].message.contains(expected), "{errors:?}");
    }
}

#[test]
fn variables_in_an_image_are_expanded_as_in_compose() {
    for (tag, expected) in [
        ("${TAG:-3}", Some("3")),
        ("${TAG-${OTHER:-a}b}c", Some("abc")),
        ("$FABRIC_VERSION-x", Some("2.5.16-x")),
        ("${FABRIC_NODEENV_VERSION:-9}", Some("2.5")),
        ("1${TAG:+a}${FABRIC_VERSION+b}", Some("1b")),
        ("$TAG", None),
        ("${TAG:?required}", None),
        ("${TAG:-3", None),
    ] {
        let server = format!("lang: ccaas, image: 'sacks:{tag}'");
        let read = convert(&[("lang: node, directory: ./sacks", &server)]).ok();
        let image = read.map(|read| read.spec["chaincodes"][0]["image"].clone());
        assert_eq!(image, expected.map(|tag| json!(format!("sacks:{tag}"))));
    }
}

#[test]
fn code_that_is_mounted_into_a_toolchain_is_built_from_source() {
    for base in ["$CHAINCODES_BASE_DIR", "../.."] {
        let server = format!(
            "lang: ccaas, image: 'hyperledger/fabric-nodeenv:2.5', chaincodeMountPath: '{base}/sacks'"
        );
        let read = convert(&[("lang: node, directory: ./sacks", &server)]).unwrap();
        assert_eq!(read.spec, convert(&[]).unwrap().spec);
        read.must_say(&["built from `chaincodeMountPath`"]);
    }
}
