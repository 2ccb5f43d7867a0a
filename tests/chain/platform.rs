//! OpenShift, routes and CPU architectures, with the CRDs of the Go modules in `tests/crds`.

use chain_rehearsal::TextAssertions as _;

use super::plane::{ControlPlane, with_own_plane};
use super::*;
use crate::support::operator::Operator;

const GATEWAY_API: &str = "sigs.k8s.io/gateway-api";
const OPENSHIFT: &str = "github.com/openshift/api";
const QUORUM: &str = "--stack quorum --nodes 1";
const FABRIC: &str = "spec:
  stack: fabric
  options: {ingress: routes, namespaces: one}
  stopped: true
  orgs:
    - {name: order, ordering: true, orderers: [{name: orderer0, host: orderer0.example.com}]}
    - {name: bank, peers: [{name: peer0, host: peer0.example.com}]}
";

fn install_crd(user: &Operator, module: &str, path: &str) {
    let mut download = Command::new("go");
    download.args(["mod", "download", "-json", module]);
    download.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/crds"));
    let module: Value = serde_json::from_slice(&download.unwrap().stdout).unwrap();
    let file = format!("{}/{path}", module["Dir"].as_str().unwrap());
    user.kubectl(&["create", "-f"], &file);
    // Poll instead of using `kubectl wait`, which fails if the CRD has no conditions yet. Also, API discovery lists the new kind only after
    // the CRD is established.
    let name = user.kubectl(&["get", "-ojsonpath={.metadata.name}", "-f"], &file);
    let is_served = || {
        let mut get = Command::new("kubectl");
        get.args(["get", &name]).env("KUBECONFIG", &user.kubeconfig);
        let is_served = get.env("HOME", user.home.path()).ok().is_ok();
        std::thread::sleep(std::time::Duration::from_millis(200));
        is_served
    };
    assert!((0..150).any(|_| is_served()), "{name} is not served");
}

fn fields(user: &Operator, kind: &str, path: &str) -> String {
    user.kubectl(
        &["get", kind, "-o"],
        &format!("jsonpath={{.items[*]{path}}}"),
    )
}

/// All steps run in one test with a separate control plane, because CRDs and node labels would affect all other tests.
#[tokio::test(flavor = "multi_thread")]
async fn slow_chains_adapt_to_the_cluster() {
    with_own_plane("platform", async |plane| {
        http_routes(plane).await;
        passthrough_routes(plane).await;
        architectures(plane).await;
        openshift(plane).await;
    })
    .await;
}

async fn http_routes(plane: &ControlPlane) {
    let user = Operator::new(plane, "http").await;
    let create = format!(
        "create demo {QUORUM} --ingress one-to-one --ingress-host chain.example --routes-gateway infra/edge"
    );
    user.fails(&create)
        .assert_contains("install the Gateway API CRDs");
    assert!(user.of_chain("", "ConfigMap").await.is_empty());
    for kind in ["httproutes", "tlsroutes"] {
        let path = format!("config/crd/standard/gateway.networking.k8s.io_{kind}.yaml");
        install_crd(&user, GATEWAY_API, &path);
    }
    install_crd(&user, OPENSHIFT, "route/v1/zz_generated.crd-manifests");

    user.run(&create);
    assert_eq!(
        fields(&user, "httproutes", "..path.value"),
        "/quorum-rpc /quorum-ws /quorum-rpc /quorum-ws"
    );
    assert_eq!(fields(&user, "ingresses", ".kind"), "");
    user.run("apply demo").assert_lacks("configured");
    let status = || user.output("status demo -o json").1;
    status().assert_contains("http://node0.chain.example/quorum-rpc");

    user.run("apply demo --routes-type Route --ingress-tls-secret tls");
    assert_eq!(fields(&user, "httproutes", ".kind"), "");
    assert_eq!(
        fields(&user, "routes", "..externalCertificate.name"),
        "tls tls tls tls"
    );
    user.run("diff demo");
    status().assert_contains("https://node0.chain.example/quorum-rpc");
    user.run("images")
        .assert_contains("quorumengineering/quorum:");
    user.run("delete demo -y");
    assert_eq!(fields(&user, "routes", ".kind"), "");
}

async fn passthrough_routes(plane: &ControlPlane) {
    let user = Operator::new(plane, "passthrough").await;
    user.write_file("chain.yaml", FABRIC);
    user.fails("create -f chain.yaml")
        .assert_contains("TLS passthrough requires routes");
    user.run("create -f chain.yaml --routes-gateway edge --routes-listener tls");
    assert_eq!(
        fields(&user, "tlsroutes", ".spec.hostnames[0]"),
        "orderer0.example.com peer0.example.com"
    );
    assert_eq!(fields(&user, "tlsroutes", "..port"), "7050 7051");
    user.run("apply -f chain.yaml --routes-type Route");
    assert_eq!(
        fields(&user, "routes", "..termination"),
        "passthrough passthrough"
    );
}

async fn architectures(plane: &ControlPlane) {
    let user = Operator::new(plane, "arm").await;
    user.kubectl(
        &["label", "nodes", "--all", "--overwrite"],
        "kubernetes.io/arch=arm64",
    );
    user.fails("create demo --nodes 1")
        .assert_contains("architecture amd64, but the Kubernetes nodes have only arm64");
    assert!(user.of_chain("", "ConfigMap").await.is_empty());
    user.write_file(
        "emulated.yaml",
        "spec: {placement: {nodeSelector: {kubernetes.io/arch: arm64}}}",
    );
    user.run("create -f emulated.yaml --dry-run=server");
    user.kubectl(
        &["label", "node", "node-2", "--overwrite"],
        "kubernetes.io/arch=amd64",
    );
    user.run("create demo --nodes 2 --wait");
    assert_eq!(fields(&user, "pods", ".spec.nodeName"), "node-2 node-2");
}

async fn openshift(plane: &ControlPlane) {
    let user_ids = |user| fields(user, "statefulsets", "..runAsUser");
    let (old, new) = (
        Operator::new(plane, "old").await,
        Operator::new(plane, "new").await,
    );
    for user in [&old, &new] {
        user.write_file(
            "chain.yaml",
            "spec: {stack: quorum, nodes: 1, stopped: true}",
        );
    }
    old.run("create demo -f chain.yaml");
    let (_, _, warnings) = old.output("diff demo --platform openshift");
    warnings.assert_contains("does not run OpenShift");
    install_crd(&old, OPENSHIFT, "security/v1/zz_generated.crd-manifests");

    for verb in ["create", "create", "apply"] {
        new.run(&format!("{verb} fresh -f chain.yaml"));
        assert_eq!(user_ids(&new), "");
    }
    new.run("get fresh -o yaml")
        .assert_contains("platform: openshift");

    let (_, _, warnings) = old.output("apply demo --image-pull-secret login");
    warnings.assert_contains("set `platform: openshift`");
    assert_eq!(user_ids(&old), "1000");
    old.write_file("words", "a passphrase for this test");
    old.run("backup demo -o demo.age --passphrase-file words --volumes none");
    old.run("delete demo --purge -y");
    old.run("restore demo.age --passphrase-file words");
    assert_eq!(user_ids(&old), "");
}
