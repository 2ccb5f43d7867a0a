//! Tests that the state stored by earlier releases still loads completely. `tests/fixtures/stored/N/CHAIN` is a chain's state in format
//! N. Its keys were generated for this test and protect nothing.

use super::*;

fn copy(from: &Path, to: &Path) {
    for (name, content) in files(from) {
        let path = to.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    }
}

#[test]
fn chains_of_format_1_keep_every_key_and_their_genesis() {
    let stored = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/stored/1");
    let place = Place::new();
    for line in [
        "ct --nodes 3",
        "qt --stack quorum --consensus qbft --privacy tessera --nodes 4",
        "qr --stack quorum --consensus raft --nodes 3",
        "fb --stack fabric --orgs org1,org2 --peers 1 --orderers 3 --channel ch",
    ] {
        let name = line.split_whitespace().next().unwrap();
        let state = place.path().join(name).join("state").join(name);
        copy(&stored.join(name), &state);
        let made_once = || {
            let mut all = files(&state);
            all.retain(|file, _| file.starts_with("vaults/") || file.starts_with("public/"));
            all
        };
        let before = made_once();
        assert!(before.len() > 3, "{name}: {:?}", before.keys());
        place.run(&format!("create {line} --output-dir {name}"));
        place.run(&format!(
            "apply {name} --output-dir {name} --old-defaults keep"
        ));
        let after = made_once();
        assert!(
            before == after,
            "{name}: {:?}, then {:?}",
            before.keys(),
            after.keys()
        );
    }
    // The stored chain must not get a node affinity for the CPU architecture, because adding one would restart its pods.
    for content in files(&place.path().join("ct")).values() {
        String::from_utf8_lossy(content).assert_lacks("kubernetes.io/arch");
    }
    // The option `rpcProxy` is newer than the stored chain, so it is off until it is set.
    let has_proxy = || {
        let contents = files(&place.path().join("qr")).into_values();
        let mut texts = contents.filter_map(|bytes| String::from_utf8(bytes).ok());
        texts.any(|text| text.contains("name: qr-rpc\n"))
    };
    assert!(!has_proxy());
    place.run("apply qr --output-dir qr --rpc-proxy");
    assert!(has_proxy());
    // The default of this option has changed. The stored chain keeps the old value until it is set.
    let tick_interval = || {
        let revisions = files(&place.path().join("fb/state/fb/revisions"));
        let last: Value = serde_json::from_slice(revisions.values().last().unwrap()).unwrap();
        last["spec"]["services"]["orderer"]["options"]["tickInterval"].clone()
    };
    assert_eq!(tick_interval(), "500ms");
    place.run("apply fb --output-dir fb --orderer-tick-interval 200ms");
    assert_eq!(tick_interval(), "200ms");
}
