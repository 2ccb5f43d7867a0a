//! Tests organization naming: MSP IDs in the files are kept, and generated IDs depend only on the organization.

use super::*;

/// Returns each name under `orgs` with the MSP ID that the stack derives for it.
fn ids_of(read: &Read) -> Vec<(String, String)> {
    let all = read.expanded();
    let orgs = all.iter().filter(|subject| subject.kind == "org");
    orgs.map(|subject| {
        (
            subject.name.clone(),
            extra::of::<Org>(subject).unwrap().msp_id,
        )
    })
    .collect()
}

fn pairs(all: &[(&str, &str)]) -> Vec<(String, String)> {
    let owned = |(a, b): &(&str, &str)| ((*a).to_owned(), (*b).to_owned());
    all.iter().map(owned).collect()
}

fn org(name: &str, domain: &str) -> String {
    format!("  - {{Name: {name}, Domain: {domain}, EnableNodeOUs: true, Template: {{Count: 2}}}}\n")
}

#[test]
fn capitals_stay_with_the_second_file_and_without() {
    let crypto = format!(
        "OrdererOrgs:\n{}PeerOrgs:\n{}{}",
        org("HighTide", "hightide.example"),
        org("OldWindMill", "oldwindmill.example"),
        org("eFarm", "efarm.example"),
    );
    let wanted = pairs(&[
        ("hightide", "HighTideMSP"),
        ("oldwindmill", "OldWindMillMSP"),
        ("efarm", "eFarmMSP"),
    ]);
    let read = self::crypto(&crypto);
    assert_eq!(ids_of(&read), wanted);
    assert!(!read.says(&["in channels"]), "{:#?}", read.notes);
    // The MSP paths in `configtx.yaml` do not follow cryptogen's layout.
    let tx = r"
Organizations:
  - &O {Name: HighTideMSP, ID: HighTideMSP, MSPDir: msp/tide}
  - &M {Name: OldWindMill, ID: OldWindMillMSP, MSPDir: msp/mill}
  - &F {Name: farmers, ID: FarmersOfMSP, MSPDir: ../msp/efarm}
Profiles:
  Flour:
    Orderer: {OrdererType: etcdraft, Organizations: [*O]}
    Application: {Organizations: [*M, *F]}
";
    let read = read_all(&[("crypto-config.yaml", &crypto), ("configtx.yaml", tx)]).unwrap();
    let mut wanted = wanted;
    wanted[2].1 = "FarmersOfMSP".to_owned();
    assert_eq!(ids_of(&read), wanted);
    assert_eq!(
        read.spec["channels"][0]["orgs"],
        json!(["oldwindmill", "efarm"])
    );
    assert_eq!(ids(&read.expanded(), "orderer").len(), 2);
}

#[test]
fn a_name_in_another_script_is_called_after_its_domain_and_told() {
    let one = |name: &str, domain: &str| {
        let read = crypto(&format!("PeerOrgs:\n{}", org(name, domain)));
        let org = ids_of(&read).remove(1);
        read.must_say(&["line 2", name, &org.0, &org.1]);
        org
    };
    let mill = one("磨坊", "mofang.example");
    assert_eq!(
        mill,
        ("mofang-example".to_owned(), "MofangExampleMSP".to_owned())
    );
    // An organization's name does not depend on the other organizations.
    let both = format!(
        "PeerOrgs:\n{}{}",
        org("粮仓", "liangcang.example"),
        org("磨坊", "mofang.example")
    );
    let all = ids_of(&crypto(&both));
    assert_eq!(all[2], mill);
    assert_eq!(all[1].1, "LiangcangExampleMSP");
    // An accented letter may be precomposed, or use a combining mark.
    let composed = one("M\u{fc}ller", "mueller.example");
    assert_eq!(composed.1, "MuellerExampleMSP");
    assert_eq!(one("Mu\u{308}ller", "mueller.example"), composed);
    // A non-ASCII domain is encoded as in DNS.
    let (name, id) = one("磨坊", "磨坊.example");
    assert!(
        name.starts_with("xn-") && name.ends_with("-example"),
        "{name}"
    );
    assert!(id.starts_with("Xn") && id.ends_with("ExampleMSP"), "{id}");
}

#[test]
fn a_digit_may_stand_first() {
    let read = crypto(&format!("PeerOrgs:\n{}", org("3Rivers", "3rivers.example")));
    assert_eq!(
        ids_of(&read)[1],
        ("org-3rivers".to_owned(), "3RiversMSP".to_owned())
    );
}

/// An organization with both orderers and peers, which cryptogen's file must list twice.
const TWICE: &str = "OrdererOrgs:\n  - {Name: Reef, Domain: reef.example, EnableNodeOUs: true, Specs: [{Hostname: orderer0}]}\n\
                     PeerOrgs:\n  - {Name: Reef, Domain: reef.example, EnableNodeOUs: true, Template: {Count: 3}, Users: {Count: 2}}\n  \
                     - {Name: Dune, Domain: dune.example, EnableNodeOUs: true, Template: {Count: 1}}\n";

fn channel_of(orderer: &str) -> String {
    format!(
        r"
Organizations:
  - &Own {{Name: ReefOrdererMSP, ID: ReefOrdererMSP, MSPDir: crypto-config/ordererOrganizations/reef.example/msp}}
  - &Reef {{Name: ReefMSP, ID: ReefMSP, MSPDir: crypto-config/peerOrganizations/reef.example/msp}}
  - &Dune {{Name: DuneMSP, ID: DuneMSP, MSPDir: crypto-config/peerOrganizations/dune.example/msp}}
Profiles:
  Shore:
    Orderer: {{OrdererType: etcdraft, Organizations: [*{orderer}]}}
    Application: {{Organizations: [*Reef, *Dune]}}
"
    )
}

#[test]
fn two_of_one_name_are_two_with_an_id_each() {
    let read = crypto(TWICE);
    assert_eq!(
        ids_of(&read),
        pairs(&[
            ("reef", "ReefOrdererMSP"),
            ("reef-example", "ReefMSP"),
            ("dune", "DuneMSP"),
        ])
    );
    read.must_say(&[
        "line 2",
        "Reef becomes organization `reef`",
        "ReefOrdererMSP",
    ]);
    let all = read.expanded();
    assert_eq!(ids(&all, "orderer"), ["orderer0.reef"]);
    assert_eq!(ids(&all, "peer").len(), 4);

    let read = read_all(&[
        ("crypto-config.yaml", TWICE),
        ("configtx.yaml", &channel_of("Own")),
    ]);
    let read = read.unwrap();
    assert_eq!(ids_of(&read)[0].1, "ReefOrdererMSP");
    assert_eq!(
        read.spec["channels"][0]["orgs"],
        json!(["reef-example", "dune"])
    );
    // If two peer organizations share a name, the second is named after its domain.
    let peers = format!(
        "PeerOrgs:\n{}{}",
        org("Reef", "a.example"),
        org("Reef", "b.example")
    );
    assert_eq!(
        ids_of(&crypto(&peers))[1..],
        pairs(&[("reef", "ReefMSP"), ("b-example", "BExampleMSP")])
    );
}

#[test]
fn one_msp_that_orders_and_has_peers_has_the_nodes_of_both() {
    let read = read_all(&[
        ("crypto-config.yaml", TWICE),
        ("configtx.yaml", &channel_of("Reef")),
    ]);
    let read = read.unwrap();
    assert_eq!(
        read.spec["orgs"][0],
        json!({
            "name": "reef", "namespace": "reef-example", "domain": "reef.example", "ordering": true, "users": 2,
            "orderers": [{"name": "orderer0", "sans": ["orderer0.reef.example"]}],
            "peers": [
                {"name": "peer0", "sans": ["peer0.reef.example"]},
                {"name": "peer1", "sans": ["peer1.reef.example"]},
                {"name": "peer2", "sans": ["peer2.reef.example"]},
            ],
        })
    );
    assert_eq!(
        ids_of(&read),
        pairs(&[("reef", "ReefMSP"), ("dune", "DuneMSP")])
    );
    assert_eq!(read.spec["channels"][0]["orgs"], json!(["reef", "dune"]));
}

#[test]
fn of_configtx_alone_an_organization_has_peers_too_when_it_orders() {
    let tx = r"
Organizations:
  - &Tin
    ID: TinMSP
    MSPDir: crypto-config/peerOrganizations/tin.example/msp
    OrdererEndpoints: ['orderer0.tin.example:7050']
    AnchorPeers: [{Host: peer2.tin.example, Port: 7051}]
Profiles:
  Solder:
    Orderer: {OrdererType: etcdraft, Organizations: [*Tin]}
    Application: {Organizations: [*Tin]}
";
    let read = read_all(&[("configtx.yaml", tx)]).unwrap();
    assert_eq!(
        read.spec["channels"],
        json!([{"name": "solder", "orgs": ["tin"]}])
    );
    let all = read.expanded();
    assert_eq!(ids(&all, "orderer"), ["orderer0.tin"]);
    assert_eq!(ids(&all, "peer"), ["peer0.tin", "peer1.tin", "peer2.tin"]);
    assert_eq!(ids(&all, "user"), ["Admin@tin", "User1@tin"]);
    let few = read_all(&[("configtx.yaml", &tx.replace("peer2", "peer0"))]).unwrap();
    assert_eq!(ids(&few.expanded(), "peer"), ["peer0.tin", "peer1.tin"]);
}

#[test]
fn an_id_that_no_channel_takes_is_another_and_told() {
    let tx = r"
Organizations:
  - &Elm {Name: Elm, ID: Elm_1, MSPDir: peerOrganizations/elm.example/msp}
Profiles:
  Wood:
    Orderer: {OrdererType: etcdraft}
    Application: {Organizations: [*Elm]}
";
    let read = read_all(&[("configtx.yaml", tx)]).unwrap();
    read.must_say(&["line 3", "invalid MSP ID Elm_1", "Elm1MSP"]);
    assert_eq!(ids_of(&read)[1].1, "Elm1MSP");
    assert_eq!(read.spec["channels"][0]["orgs"], json!(["elm-1"]));
}

/// The Fabric 1.4 samples also list the ordering organization under a profile's `Application`.
#[test]
fn who_only_orders_has_no_peers_wherever_it_is_listed() {
    let tx = r"
Organizations:
  - &Own {ID: OrdererMSP, MSPDir: crypto-config/ordererOrganizations/reef.example/msp}
  - &Dune {ID: DuneMSP, MSPDir: crypto-config/peerOrganizations/dune.example/msp}
Profiles:
  Shore:
    Orderer: {OrdererType: etcdraft, Organizations: [*Own]}
    Application: {Organizations: [*Own, *Dune]}
";
    let crypto = format!(
        "OrdererOrgs:\n{}PeerOrgs:\n{}",
        org("Orderer", "reef.example"),
        org("Dune", "dune.example")
    );
    for files in [
        vec![("configtx.yaml", tx)],
        vec![("crypto-config.yaml", &crypto), ("configtx.yaml", tx)],
    ] {
        let read = read_all(&files).unwrap();
        let peers = ids(&read.expanded(), "peer");
        assert!(
            peers.iter().all(|peer| !peer.ends_with(".orderer")),
            "{peers:?}"
        );
        assert_eq!(read.spec["channels"][0]["orgs"], json!(["dune"]));
        read.must_say(&["OrdererMSP has no peers"]);
    }
}
