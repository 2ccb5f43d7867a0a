//! `platform`, `routes`, image architectures and `images`, without a cluster.

use super::*;

const RENDER: &str = "create --dry-run=client -o json";
const ARCHITECTURE: &str = "kubernetes.io/arch";
const SCHEDULE: &str = "schedules: {nightly: {cron: '0 3 * * *', image: 'tool:1', backup: {claim: backups, copyImage: 'tar:1', \
    recipients: [age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p]}}}";

#[test]
fn no_pod_has_a_fixed_id_on_openshift() {
    let place = Place::new();
    place.write("chain.yaml", &format!("spec: {{{SCHEDULE}}}"));
    let blockscout = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/blockscout");
    for flags in [
        "--release 6.7",
        "--stack quorum --privacy tessera",
        "--stack fabric --state-db couchdb --channel trade --chaincode basic=basic:1",
        &format!("--stack evm --addon {blockscout} --grant blockscout=connect"),
    ] {
        let output = place.run(&format!(
            "{RENDER} -f chain.yaml --platform openshift {flags}"
        ));
        output.assert_contains("\"CronJob\"");
        for field in ["runAsUser", "runAsGroup", "\"fsGroup\""] {
            output.assert_lacks(field);
        }
    }
}

#[test]
fn pods_require_amd64_only_with_the_makers_images() {
    let place = Place::new();
    for (flags, is_required) in [
        ("--release 6.7 --image-prefix mirror.example/", true),
        ("--stack quorum --privacy tessera", true),
        (
            "--stack quorum --privacy tessera --privacy-image own/tessera:24.4.2",
            false,
        ),
        ("--stack fabric", false),
    ] {
        let output = place.run(&format!("{RENDER} {flags}"));
        assert_eq!(output.contains(ARCHITECTURE), is_required, "{flags}");
    }
}

#[test]
fn incomplete_route_settings_are_refused() {
    let place = Place::new();
    for (flags, expected) in [
        ("--routes-type Gateway", "requires a Gateway"),
        ("--routes-gateway a/b/c", "--routes-gateway: routes.gateway"),
        ("--routes-type Route", "requires a host name"),
        (
            "--routes-gateway edge --ingress-host a.example --ingress-tls-secret tls",
            "--routes-listener",
        ),
    ] {
        let line = format!("{RENDER} --stack quorum --nodes 1 --ingress one-to-many {flags}");
        place.refused(&line, 1).assert_contains(expected);
    }
    let unused = place
        .command(&format!("{RENDER} --routes-type Route"))
        .output();
    String::from_utf8_lossy(&unused.unwrap().stderr).assert_contains("`routes` has no effect");
}

#[test]
fn images_include_sidecars_init_containers_and_schedules() {
    let place = Place::new();
    let images = "images: {prefix: mirror.example/, seed: 'seed:1'}";
    place.write(
        "chain.yaml",
        &format!("spec: {{stack: evm, {images}, {SCHEDULE}}}"),
    );
    let listed = place.run("images -f chain.yaml");
    let names: Vec<_> = listed
        .lines()
        .filter_map(|line| line.split(':').next())
        .collect();
    assert_eq!(
        names,
        [
            "mirror.example/hyperledger/besu",
            "mirror.example/nginx",
            "seed",
            "tar",
            "tool"
        ]
    );
    assert_eq!(
        place.run("images -f chain.yaml --no-prefix"),
        listed.replace("mirror.example/", "")
    );
}

#[test]
fn images_include_the_containers_that_peers_start() {
    let place = Place::new();
    let chaincode = format!("registry.example/basic@sha256:{}", "0".repeat(64));
    place.write("jobs.yaml", &format!("spec: {{stack: fabric, services: {{chaincode: k8s_builder}}, channels: [{{name: trade}}], chaincodes: [{{name: basic, image: '{chaincode}'}}]}}"));
    place
        .run("images -f jobs.yaml --grant k8s_builder=rbac --grant k8s_builder=token")
        .assert_contains(&chaincode);
    place.write(
        "docker.yaml",
        "spec: {stack: fabric, services: {chaincode: dind}}",
    );
    place
        .run("images -f docker.yaml --grant dind=privileged --grant dind=root --grant dind=capabilities")
        .assert_contains("hyperledger/fabric-ccenv:2.5\n");
}
