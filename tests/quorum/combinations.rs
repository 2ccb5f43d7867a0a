//! Tests that the API server accepts all objects under strict validation, for each combination of consensus, privacy manager and
//! Ingress.

use super::Operator;
use super::plane::plane;

#[tokio::test(flavor = "multi_thread")]
async fn slow_every_combination_is_taken_strictly_by_the_server() {
    let one = Operator::new(plane(), "mix").await;
    let mut count = 0;
    for consensus in ["istanbul", "qbft", "raft", "clique"] {
        for privacy in ["", "--privacy tessera", "--privacy constellation"] {
            for ingress in [
                "",
                "--ingress one-to-one --ingress-host chain.example --ingress-tls-secret front",
                "--ingress one-to-many --ingress-host chain.example",
            ] {
                let line = format!(
                    "create mix --stack quorum --consensus {consensus} {privacy} {ingress} --explorer cakeshop --monitor prometheus --dry-run=client -o yaml"
                );
                one.validate_output(&line).await;
                count += 1;
            }
        }
    }
    assert_eq!(count, 36);
}

#[tokio::test(flavor = "multi_thread")]
async fn validation_reports_unknown_fields_and_warnings() {
    let user = Operator::new(plane(), "strict").await;
    let metadata = format!("metadata: {{name: x, namespace: {}}}", user.admin.namespace);
    for (fields, expected) in [
        ("kind: ConfigMap, typo: 1", "unknown field"),
        (
            "kind: Secret, type: kubernetes.io/tls, data: {tls.crt: '', tls.key: ''}",
            "299 - ",
        ),
    ] {
        let complaints = user
            .validate(&format!("{{apiVersion: v1, {metadata}, {fields}}}"))
            .await;
        assert!(complaints.concat().contains(expected), "{complaints:?}");
    }
}
