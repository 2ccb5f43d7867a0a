//! Tests that one operation renews certificates and keeps their keys.

use chain_cluster::object_api::ApiKind;
use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::Operator;
use super::front::Front;
use super::plane::plane;

/// Reads a certificate from the `ConfigMap`s that an orderer's pod mounts.
async fn certificate(of: &Operator, name: &str) -> String {
    let kind = ApiKind::known("", "ConfigMap").unwrap();
    let query = chain_cluster::request::ListQuery {
        labels: "chain.dev/chain=renew",
        ..chain_cluster::request::ListQuery::default()
    };
    let all = of
        .admin
        .list(&kind, &of.admin.namespace, query)
        .await
        .unwrap();
    let set = of
        .admin
        .get(
            &ApiKind::known("apps", "StatefulSet").unwrap(),
            &of.admin.namespace,
            "renew-orderer0-nso",
        )
        .await
        .unwrap()
        .unwrap();
    let volumes = set["spec"]["template"]["spec"]["volumes"]
        .as_array()
        .unwrap();
    let used = |name: &Value| {
        volumes
            .iter()
            .any(|volume| volume["configMap"]["name"] == *name)
    };
    all.iter()
        .filter(|config_map| used(&config_map["metadata"]["name"]))
        .find_map(|config_map| config_map["data"][name].as_str())
        .unwrap()
        .to_owned()
}

const TLS: &str = "msp.tls-cert";

#[tokio::test(flavor = "multi_thread")]
async fn a_renewed_certificate_is_another_over_the_same_key() {
    let one = Operator::new(plane(), "fabricrenew").await;
    one.run("create renew --stack fabric --orgs nsr --orderer-org nso --peers 1 --namespaces one --wait");
    let before = certificate(&one, TLS).await;
    one.run("run cert-renew --chain renew");
    let history = one.run("history renew");
    let renewals = history
        .lines()
        .filter(|line| line.contains("run cert-renew"));
    assert_eq!(renewals.count(), 1, "one command, one revision:\n{history}");
    let after = certificate(&one, TLS).await;
    assert_ne!(before, after);
    let key = |pem: &str| {
        let (_, pem) = x509_parser::pem::parse_x509_pem(pem.as_bytes()).unwrap();
        pem.parse_x509().unwrap().public_key().raw.to_vec()
    };
    assert_eq!(
        key(&before),
        key(&after),
        "an orderer with another key is no consenter"
    );
    // Use an independent implementation to verify the signatures that the sandboxed plugin has made.
    let authority = certificate(&one, "msp.tlsca-cert").await;
    let (_, authority) = x509_parser::pem::parse_x509_pem(authority.as_bytes()).unwrap();
    let authority = authority.parse_x509().unwrap();
    for text in [&before, &after] {
        let (_, pem) = x509_parser::pem::parse_x509_pem(text.as_bytes()).unwrap();
        let signed = pem.parse_x509().unwrap();
        signed
            .verify_signature(Some(authority.public_key()))
            .unwrap();
    }
    // Applying the same chain again does not reissue the certificates.
    one.run("apply renew --stack fabric --orgs nsr --orderer-org nso --peers 1 --namespaces one");
    assert_eq!(certificate(&one, TLS).await, after);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_expiring_ca_is_reported_with_the_command_that_renews_it() {
    let _front = Front::of(plane(), "aging");
    let one = Operator::new(plane(), "fabricaging").await;
    one.run(
        "create aging --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 1 --channel ch --wait \
         --msp-authority-days 10 --msp-days 365",
    );
    let rotate = |org: &str| format!("rotate {org} --key ca-certificates --chain aging");
    let (_, status, warnings) = one.output("status aging --probe");
    status.assert_contains(" 9d ");
    warnings.assert_contains("certificate ca-cert, tlsca-cert of org/org1 expires on");
    let (_, diagnosis, _) = one.output("doctor aging");
    diagnosis.assert_contains(&rotate("org1"));
    diagnosis.assert_lacks("cert-renew");
    one.run("metrics aging")
        .assert_contains("a certificate of a CA of ");

    one.run("apply aging --msp-authority-days 3650");
    one.run(&rotate("org1"));
    let (_, diagnosis, _) = one.output("doctor aging");
    diagnosis.assert_contains(&rotate("orderer"));
    diagnosis.assert_lacks("org/org1");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_certificates_of_a_revoked_user_may_expire() {
    let _front = Front::of(plane(), "revoked");
    let one = Operator::new(plane(), "fabricrevoked").await;
    one.run("create revoked --stack fabric --namespaces one --orgs 1 --peers 1 --orderers 1 --channel ch --wait --msp-days 10");
    one.run("run identity-revoke User1@org1 --chain revoked -y");
    one.run("status revoked").assert_contains("expires on");
    one.run("apply revoked --msp-days 365");
    one.run("run cert-renew --chain revoked");
    one.output("doctor revoked").1.assert_lacks("expires");
}
