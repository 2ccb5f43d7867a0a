//! Key folders in the layouts of fabric-samples and Fablo.

use std::fs;

use super::{PEER, Place, existing_org, write};

const CONFIGTX: &str = "
Organizations: [&Mill {Name: MillMSP, ID: MillMSP, MSPDir: ../organizations/peerOrganizations/mill.example/msp}]
Profiles:
  trade:
    Capabilities: {V2_0: true}
    Application: {Organizations: [*Mill]}
    Orderer:
      OrdererType: etcdraft
      Organizations: [*Mill]
      EtcdRaft: {Consenters: [{Host: extra.mill.example, Port: 7050}]}
";

#[test]
fn keys_are_found_above_the_files_and_a_consenter_is_not_a_peer() {
    let crypto = "organizations/cryptogen/crypto-config.yaml";
    let configtx = "configtx/configtx.yaml";
    let both = format!("{crypto},{configtx}");
    for files in [crypto, configtx, both.as_str()] {
        let place = Place::new();
        let (org, ca) = existing_org(&place, "organizations");
        write(org.join("ca/priv_sk"), &ca.key);
        write(place.path().join(configtx), CONFIGTX);
        write(
            place.path().join(crypto),
            "PeerOrgs: [{Name: Mill, Domain: mill.example, Specs: [{Hostname: extra}], Template: {Count: 1}}]",
        );
        // Success shows that the command did not also create an orderer named `extra`. It would refuse a peer and an orderer with the same
        // name.
        place.run(&format!("create demo -f {files} --output-dir out"));
        let output = place.path().join("out/fabric/demo/mill");
        for (old, new) in [
            (PEER, "peer0.mill"),
            ("peers/extra.mill.example", "extra.mill"),
        ] {
            let [old, new] = [org.join(old), output.join(new)]
                .map(|node| fs::read_to_string(node.join("msp/signcerts/cert.pem")).unwrap());
            assert_eq!(old, new, "{files}");
        }
    }
}
