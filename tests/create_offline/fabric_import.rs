//! Fabric organizations with existing keys or their own CAs, and channels that another tool created.

mod authority;
mod constraints;
mod layouts;

use std::fs;
use std::path::PathBuf;

use chain_diagnostic::Diagnose as _;
use chain_rehearsal::driver::{self, Faults, Responder};
use chain_rehearsal::{
    Blob, Chain, Definition, Failure, Http, Report, Response, TextAssertions as _,
};
use fabric_rehearsal::ledger::Ledger;
use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, KeyPair};
use serde_json::{Value, json};
use x509_parser::pem::parse_x509_pem;

use self::authority::{Authority, write};
use super::{Place, objects};

const PEER: &str = "peers/peer0.mill.example";
const CREATE: &str = "create demo -f crypto-config.yaml";
const BLOCK: &[u8] = include_bytes!("../fixtures/fabric/25-etcdraft-app-genesis.block");

/// Writes the files of an existing organization, without the CA's key. Returns its folder and its CA.
fn existing_org(place: &Place, tree: &str) -> (PathBuf, Authority) {
    place.write(
        "crypto-config.yaml",
        "PeerOrgs: [{Name: Mill, Domain: mill.example, EnableNodeOUs: true, Template: {Count: 1}}]",
    );
    let (org, ca) = (
        place
            .path()
            .join(tree)
            .join("peerOrganizations/mill.example"),
        Authority::new("ca", None),
    );
    write(org.join("msp/cacerts/ca.pem"), &ca.certificate);
    write(org.join("msp/config.yaml"), "NodeOUs: {Enable: true}");
    for (folder, role) in [
        (PEER, "peer"),
        ("peers/extra.mill.example", "peer"),
        ("users/Admin@mill.example", "admin"),
        ("users/Alice@mill.example", "client"),
    ] {
        ca.enroll(&org.join(folder), role);
    }
    (org, ca)
}

#[test]
fn the_folder_beside_the_files_keeps_every_identity() {
    for (tree, ca_key) in [
        ("crypto-config", "ca/priv_sk"),
        ("organizations", "../../fabric-ca/mill/msp/keystore/1f_sk"),
    ] {
        let place = Place::new();
        let (org, ca) = existing_org(&place, tree);
        write(org.join(ca_key), &ca.key);
        let output = place
            .command(&format!("{CREATE} --channel trade --output-dir out"))
            .assert()
            .success();
        String::from_utf8_lossy(&output.get_output().stderr)
            .assert_contains("orderer gets new CAs and keys");
        let old = |path: &str| fs::read_to_string(org.join(path)).unwrap();
        let new = |path: &str| {
            fs::read_to_string(place.path().join("out/fabric/demo/mill").join(path)).unwrap()
        };
        let public = |pem: String| KeyPair::from_pem(&pem).unwrap().public_key_pem();
        for (group, name) in [
            ("peers", "peer0.mill"),
            ("peers", "extra.mill"),
            ("users", "Admin@mill"),
            ("users", "Alice@mill"),
        ] {
            assert_eq!(
                new(&format!("{name}/msp/signcerts/cert.pem")),
                old(&format!("{group}/{name}.example/msp/signcerts/cert.pem"))
            );
            assert_eq!(
                public(new(&format!("{name}/msp/keystore/priv_sk"))),
                public(old(&format!("{group}/{name}.example/msp/keystore/priv_sk")))
            );
        }
        assert_eq!(
            public(new("peer0.mill/tls/server.key")),
            public(old(&format!("{PEER}/tls/server.key")))
        );
        let tls = parse_x509_pem(new("peer0.mill/tls/server.crt").as_bytes())
            .unwrap()
            .1;
        let names = format!("{:?}", tls.parse_x509().unwrap().subject_alternative_name());
        names.assert_contains("\"peer0.mill.example\"");
        names.assert_contains("\"peer0.mill-example\"");

        place
            .run(&format!("{CREATE} --dry-run=client -o spec"))
            .assert_lacks("PRIVATE KEY");
        // Delete the imported folder. The chain has stored the CA's private key, so the next apply must work without the folder.
        fs::remove_dir_all(place.path().join(tree)).unwrap();
        let output = place
            .command("apply demo --peers 3 --output-dir out")
            .assert()
            .success();
        String::from_utf8_lossy(&output.get_output().stderr).assert_contains("gets a new key");
    }
}

#[test]
fn a_broken_folder_is_refused_and_no_key_is_generated() {
    let place = Place::new();
    let (org, ca) = existing_org(&place, "crypto-config");
    write(org.join("ca/priv_sk"), &ca.key);
    let refused = |flags: &str| place.refused(&format!("{CREATE} --dry-run=client {flags}"), 1);
    refused("--msp-import missing").assert_contains("cannot read");
    refused("--msp-import crypto-config/peerOrganizations").assert_contains("has no organization");
    fs::remove_file(org.join(PEER).join("msp/keystore/priv_sk")).unwrap();
    refused("").assert_contains("signcerts/cert.pem is missing");
    ca.enroll(&org.join(PEER), "client");
    refused("").assert_contains("OU=peer");
    let other = Authority::new("ca", None);
    other.enroll(&org.join(PEER), "peer");
    refused("").assert_contains("not signed by its issuer");
    write(org.join("msp/cacerts/other.pem"), &other.certificate);
    refused("").assert_contains("single chain");
    existing_org(&place, "organizations");
    refused("").assert_contains("both crypto-config/ and organizations/");
}

/// Creates a chain whose only organization has an intermediate CA.
fn with_intermediate(place: &Place, has_key: bool) -> (Chain, Authority) {
    let root = Authority::new("root", None);
    let ca = Authority::new("issuing", Some(&root));
    let folder = place.path().join("peerOrganizations/mill/ca");
    write(
        folder.join("chain.pem"),
        format!("{}{}", ca.certificate, root.certificate),
    );
    if has_key {
        write(folder.join("key.pem"), &ca.key);
    }
    let spec = json!({
        "stack": "fabric", "services": {"msp": {"options": {"import": place.path()}}},
        "orgs": [{"name": "mill", "ordering": true, "orderers": 1, "peers": 1}],
    });
    (
        Chain::new(Definition {
            namespace: "home",
            spec,
            now_ms: 1_750_000_000_000,
            seed: 1,
        })
        .unwrap(),
        ca,
    )
}

/// Runs an operation that needs no node, and applies its renewals.
fn run(chain: &mut Chain, operation: &str, args: &Value, files: &[Blob]) -> Result<Report, String> {
    let report = driver::run(
        chain,
        &mut NoNodes,
        operation,
        "chain",
        args,
        files,
        &Faults::none(),
    );
    for (_, items) in chain.log.renewed.clone() {
        chain.renew(&items).unwrap();
    }
    report.map_err(|errors| errors[0].message.clone())
}

struct NoNodes;

impl Responder for NoNodes {
    fn http(&mut self, node: &str, _: &str, _: &Http) -> Result<Response, Failure> {
        panic!("unexpected request to {node}")
    }
}

#[test]
fn an_intermediate_ca_issues_and_renews_certificates() {
    let place = Place::new();
    let (mut chain, ca) = with_intermediate(&place, true);
    let certificate = |chain: &Chain| chain.item("peer/peer0.mill", "msp", "cert").unwrap();
    let first = certificate(&chain);
    chain.now_ms += 86_400_000;
    run(&mut chain, "cert-renew", &json!({}), &[]).unwrap();
    assert_ne!(certificate(&chain), first);
    let issuer = parse_x509_pem(ca.certificate.as_bytes()).unwrap().1;
    for pem in [first, certificate(&chain)] {
        let leaf = parse_x509_pem(&pem).unwrap().1;
        leaf.parse_x509()
            .unwrap()
            .verify_signature(Some(issuer.parse_x509().unwrap().public_key()))
            .unwrap();
    }
    json!(chain.objects("mill"))
        .to_string()
        .assert_contains("intermediatecerts/ca0.pem");
    chain.amend(&json!({"channels": ["trade"]})).unwrap();
    String::from_utf8_lossy(
        &chain
            .item("channel/trade", "stack", "channel.block")
            .unwrap(),
    )
    .assert_contains(&ca.certificate);
    run(&mut chain, "cert-request", &json!({}), &[])
        .unwrap_err()
        .assert_contains("no organization has an external CA");
}

#[test]
fn an_external_ca_signs_new_and_expiring_certificates() {
    let place = Place::new();
    let (mut chain, ca) = with_intermediate(&place, false);
    let (none, channel) = (json!({}), json!({"channels": ["trade"]}));
    chain
        .amend(&channel)
        .unwrap_err()
        .with_hints()
        .assert_contains("needs a certificate from its external CA");
    let requests = run(&mut chain, "cert-request", &none, &[]).unwrap().files;
    assert_eq!(requests.len(), 5);
    let sign = |ca: &Authority, edit: fn(&mut CertificateParams)| -> Vec<Blob> {
        let sign = |csr: &Blob| Blob {
            name: csr.name.clone(),
            bytes: (ca.sign(&csr.bytes, edit) + &ca.certificate).into_bytes(),
        };
        requests.iter().map(sign).collect()
    };
    for (files, error) in [
        (Vec::new(), "found no certificate"),
        (requests.clone(), "no PEM block"),
        (sign(&ca, |_| ())[1..].to_vec(), "are missing"),
        (
            sign(&Authority::new("issuing", None), |_| ()),
            "not signed by its issuer",
        ),
        (
            sign(&ca, |new| new.subject_alt_names.clear()),
            "lacks the subject alternative names",
        ),
        (
            sign(&ca, |new| {
                new.distinguished_name
                    .push(DnType::OrganizationalUnitName, "sales");
            }),
            "must have OU=",
        ),
        (
            sign(&ca, |new| {
                new.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
            }),
            "clientAuth",
        ),
        (
            sign(&ca, |new| new.not_after = rcgen::date_time_ymd(2020, 1, 1)),
            "expired",
        ),
    ] {
        run(&mut chain, "cert-import", &none, &files)
            .unwrap_err()
            .assert_contains(error);
    }

    let expiring = sign(&ca, |new| new.not_after = rcgen::date_time_ymd(2025, 7, 1));
    run(&mut chain, "cert-import", &none, &expiring).unwrap();
    chain.amend(&channel).unwrap();
    for arguments in [&none, &json!({"withinDays": 365})] {
        run(&mut chain, "cert-renew", arguments, &[]).unwrap().notes[0]
            .message
            .assert_contains("were not renewed");
    }
    assert_eq!(
        run(&mut chain, "cert-request", &none, &[])
            .unwrap()
            .files
            .len(),
        5
    );
    // Certificates for the earlier signing requests can still be imported, because the private keys have not changed.
    run(&mut chain, "cert-import", &none, &sign(&ca, |_| ())).unwrap();
    assert!(
        run(&mut chain, "cert-request", &none, &[])
            .unwrap()
            .files
            .is_empty()
    );
}

#[test]
fn a_channel_with_a_block_needs_no_orderer_and_must_match_the_chain() {
    let place = Place::new();
    write(place.path().join("config.block"), BLOCK);
    write(place.path().join("short.block"), &BLOCK[..1000]);
    let command = "create demo -f chain.yaml --dry-run=client -o json";
    let spec = |org: &str, channel: &str| {
        place.write(
            "chain.yaml",
            &format!("spec: {{stack: fabric, peers: 1, orgs: [{org}], channels: [{{{channel}}}]}}"),
        );
    };
    let valid = "name: mychannel, block: config.block";
    spec("mill", valid);
    assert_eq!(
        objects(&place.run(command))
            .iter()
            .filter(|object| object["kind"] == "StatefulSet")
            .count(),
        1
    );
    place
        .refused(&format!("{command} --release 3.1 --orderer orderer_bft"), 1)
        .assert_contains("consensus type etcdraft");
    for (org, channel, error) in [
        ("org1", valid, "another root CA for Org1MSP"),
        // In the imported config block, this organization has the name `OrdererOrg`.
        (
            "{name: orderer, ordering: true}",
            valid,
            "another root CA for OrdererMSP",
        ),
        (
            "mill",
            "name: trade, block: config.block",
            "belongs to channel mychannel",
        ),
        (
            "mill",
            "name: mychannel, block: short.block",
            "invalid config block",
        ),
        (
            "mill",
            "name: trade, snapshotPeers: [peer1.mill]",
            "peer peer1.mill not found",
        ),
    ] {
        spec(org, channel);
        place.refused(command, 1).assert_contains(error);
    }
    spec("mill", "name: mychannel");
    place.run("create demo -f chain.yaml --output-dir out");
    spec("mill", valid);
    place
        .refused("apply demo -f chain.yaml --output-dir out", 1)
        .assert_contains("created by this chain");
}

#[test]
fn a_peer_that_waits_for_a_snapshot_does_not_join_from_block_0() {
    let spec = json!({"stack": "fabric", "orgs": 1, "orderers": 1, "channels": [{"name": "trade", "snapshotPeers": ["peer1.org1"]}]});
    let mut chain = Chain::new(Definition {
        namespace: "home",
        spec,
        now_ms: 1_750_000_000_000,
        seed: 1,
    })
    .unwrap();
    let mut ledger = Ledger::new(&chain).unwrap();
    let report = driver::run(
        &mut chain,
        &mut ledger,
        "bring-up",
        "chain",
        &json!({}),
        &[],
        &Faults::none(),
    )
    .unwrap();
    report.text.assert_contains("1 peers have joined");
    report.notes[0]
        .message
        .assert_contains("run snapshot-join trade peer=peer1.org1");
}

#[test]
fn revocation_lists_are_imported_and_a_changed_key_causes_a_warning() {
    use fabric_identity::{certificate::Certificate, key::PrivateKey, revocation::RevocationList};

    let place = Place::new();
    let (org, ca) = existing_org(&place, "crypto-config");
    write(org.join("ca/priv_sk"), &ca.key);
    let issuer = Certificate::parse_pem(&ca.certificate).unwrap();
    let mut list = RevocationList::new(&issuer).unwrap();
    list.revoke(&[7], 1_700_000_000);
    let list = list
        .sign(
            &issuer,
            &PrivateKey::parse_pem(&ca.key).unwrap(),
            1_700_000_000,
        )
        .unwrap();
    write(org.join("msp/crls/crl.pem"), &list);
    let create = format!("{CREATE} --channel trade --output-dir out");
    place.run(&create);
    let written = super::files(&place.path().join("out/fabric"));
    assert!(
        written
            .values()
            .any(|block| String::from_utf8_lossy(block).contains(&list))
    );

    ca.enroll(&org.join(PEER), "peer");
    let output = place.command(&create).assert().success();
    String::from_utf8_lossy(&output.get_output().stderr)
        .assert_contains("peer0.mill already has a different key");
}
