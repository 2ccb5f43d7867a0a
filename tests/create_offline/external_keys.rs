//! Node keys in a secret store or a token.

use serde_json::json;

use super::*;

/// The public keys that belong to the test private keys with the values 1 and 2.
const KEYS: [&str; 2] = [
    "79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8",
    "c6047f9441ed7d6d3045406e95c07cd85c778e4b8cef3ca7abac09b95c709ee51ae168fea63dc339a3c58419466ceaeef7f632653266d0e1236431a950cfe52a",
];
const CREATE: &str = "create x -f chain.yaml --dry-run=client -o json";

fn write_spec(place: &Place, stack: &str, nodes: &[Value]) {
    let mut options = json!({"secretProviderClass": "keys"});
    if stack == "evm" {
        options["pkcs11Library"] = "/usr/lib/token.so".into();
        options["pkcs11PinSecret"] = "pin".into();
    }
    let nodes = nodes
        .iter()
        .map(|options| json!({"services": {"client": {"options": options}}}));
    let spec = json!({"stack": stack, "nodes": nodes.collect::<Value>(), "services": {"client": {"options": options}}});
    place.write("chain.yaml", &json!({"spec": spec}).to_string());
}

fn file(key: usize, name: &str) -> Value {
    json!({"publicKey": KEYS[key], "keyFileName": name})
}

fn token(key: usize, label: &str) -> Value {
    json!({"publicKey": format!("0x04{}", KEYS[key]), "keyLabel": label})
}

#[test]
fn only_the_nodes_without_an_external_key_have_one_in_a_secret() {
    let place = Place::new();
    for (stack, second) in [("evm", token(1, "b")), ("quorum", file(1, "b"))] {
        write_spec(&place, stack, &[file(0, "a"), second, json!({})]);
        let all = objects(&place.run(CREATE));
        let has_key = |object: &&Value| object["data"].get("client.nodekey").is_some();
        let holders: Vec<&Value> = all
            .iter()
            .filter(has_key)
            .map(|secret| &secret["metadata"]["name"])
            .collect();
        assert_eq!(holders.len(), 1);
        assert!(
            holders[0]
                .as_str()
                .unwrap()
                .starts_with("x-vault-node-node2-")
        );
        let pod = |name: &str| {
            let is_workload = |object: &&Value| {
                object["kind"] == "StatefulSet" && object["metadata"]["name"] == name
            };
            all.iter().find(is_workload).unwrap()["spec"]["template"].to_string()
        };
        for part in [
            r#""secretProviderClass":"keys""#,
            "/run/node-key/nodekey",
            KEYS[0],
        ] {
            assert!(pod("x-node0").contains(part), "{part}");
        }
        assert_eq!(
            pod("x-node1").contains("--plugin-hsm-key-alias=b"),
            stack == "evm"
        );
        assert!(!pod("x-node2").contains("node-key/"));
        let messages = place.messages(CREATE);
        assert!(messages.contains("node2 has no `publicKey`"), "{messages}");
    }
}

#[test]
fn incomplete_or_shared_keys_are_refused() {
    let place = Place::new();
    let both = json!({"publicKey": KEYS[0], "keyFileName": "a", "keyLabel": "a"});
    let imported =
        json!({"publicKey": KEYS[0], "keyFileName": "a", "nodeKey": format!("{:064x}", 1)});
    for (nodes, expected) in [
        (
            vec![file(0, "a"), file(1, "a")],
            "node0 and node1 both use file a of SecretProviderClass keys",
        ),
        (
            vec![token(0, "a"), token(1, "a")],
            "node0 and node1 both use label a",
        ),
        (vec![file(0, "a"), token(0, "b")], "twice"),
        (
            vec![json!({"publicKey": KEYS[0]})],
            "no `keyFileName` or `keyLabel`",
        ),
        (vec![json!({"keyLabel": "a"})], "no `publicKey`"),
        (vec![both], "both `keyFileName` and `keyLabel`"),
        (vec![imported], "both `nodeKey` and `publicKey`"),
        (vec![file(0, "../a")], "keyFileName"),
        (
            vec![json!({"publicKey": "ab".repeat(64), "keyFileName": "a"})],
            "not a point on the curve",
        ),
    ] {
        write_spec(&place, "evm", &nodes);
        let error = place.refused(CREATE, 1);
        assert!(error.contains(expected), "{expected}: {error}");
    }
}

#[test]
fn apply_changes_where_a_key_is_but_never_the_key() {
    let place = Place::new();
    let apply = "apply x -f chain.yaml --output-dir out";
    for node in [file(0, "a"), token(0, "b")] {
        write_spec(&place, "evm", &[node]);
        place.run(apply);
    }
    for (node, expected) in [
        (token(1, "b"), "`publicKey` differs from the key of node0"),
        (json!({}), "the chain does not store key `node` of node0"),
    ] {
        write_spec(&place, "evm", &[node]);
        let error = place.refused(apply, 1);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_private_key_in_place_of_the_public_key_is_not_printed() {
    let (place, private) = (Place::new(), "c4".repeat(32));
    write_spec(
        &place,
        "evm",
        &[json!({"publicKey": private, "keyFileName": "a"})],
    );
    let error = place.refused(CREATE, 1);
    assert!(
        error.contains("looks like a private key") && !error.contains("c4c4"),
        "{error}"
    );
}
