//! Checks that the genesis matches `cloud-config`'s output for both crypto families and both validator address types.

use super::*;
use chain_plugin_sdk::serde_json::from_str;
use chain_plugin_sdk::{Source, Target, TestHost};

const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

fn vectors(key: &str) -> Vec<Value> {
    let all: Value = from_str(VECTORS).unwrap();
    all[key]["cases"].as_array().unwrap().clone()
}

fn controller(stack_options: &Value) -> Controller {
    let mut topology = TestHost::topology(&[
        ("chain", "chain"),
        ("account", SUPER_ADMIN),
        ("node", "node/node0"),
        ("node", "node/late"),
    ]);
    topology.subjects[3].born_ms += 1;
    topology.extra = json!({"options": stack_options}).to_string();
    Controller::open(topology).unwrap()
}

/// Returns a host with a node and a super admin whose keys come from the test vectors.
fn host(family: &str, overlord: bool) -> TestHost {
    let all = vectors("identity");
    let case = |name: &str| all.iter().find(|case| case["name"] == name).unwrap();
    let account = |name: &str| json!({"address": case(name)[family]["address"], "family": family});
    let node = case("readme_cloud_config");
    let vote = if overlord {
        &node["bls12_381_validator_address"]
    } else {
        &node[family]["address"]
    };
    let consensus = json!({"grpcPort": 50001, "config": {}, "validatorAddress": vote});
    TestHost::new()
        .fact(SUPER_ADMIN, "crypto", &account("ones"))
        .fact("node/node0", "crypto", &account("readme_cloud_config"))
        .fact("node/node0", "consensus", &consensus)
}

fn configured(
    family: &str,
    overlord: bool,
    stack: &Value,
    options: &Value,
) -> (toml::Table, Value) {
    let call = TestHost::call("chain", "controller", options, &[]);
    let made = controller(stack)
        .configure(&host(family, overlord).at(&call))
        .unwrap();
    let text = String::from_utf8(made.files[0].bytes.clone()).unwrap();
    (text.parse().unwrap(), from_str(&made.facts).unwrap())
}

#[test]
fn the_genesis_is_that_of_cloud_config() {
    for (overlord, vote) in [
        (
            true,
            "965e7f200043a8ae543478330faf1c751f4c4d8040f93a7d0b8881085b8583bea6f7166ddc0c5bb9adff8563f7b3cbd2",
        ),
        (false, "097913007f2c8d9ac87f89664fc70977fee6bf9a"),
    ] {
        let (read, facts) = configured("sm", overlord, &json!({}), &json!({}));
        let expected: toml::Table = format!(
            r#"
            [genesis_block]
            prevhash = "{}"
            timestamp = 1618560000000
            [system_config]
            admin = "38b8de2a4c0760ce288e5d88bf4d6c6b3b2ce0a0"
            block_interval = 3
            block_limit = 100
            chain_id = "63586a3c0255f337c77a777ff54f0040b8c388da04f23ecee6bfd4953a6512b4"
            quota_limit = 1073741824
            validators = ["{vote}"]
            version = 0
            "#,
            format_args!("0x{}", "0".repeat(64)),
        )
        .parse()
        .unwrap();
        assert_eq!(read, expected);
        assert_eq!(facts["validators"], 1);
    }
}

#[test]
fn the_hash_of_block_0_is_that_of_the_family() {
    let case = &vectors("genesis_block_hash")[0];
    for (family, key) in [("sm", "genesis_hash_sm"), ("eth", "genesis_hash_eth")] {
        let (_, facts) = configured(family, false, &json!({}), &json!({}));
        let expected = format!("0x{}", case[key].as_str().unwrap());
        assert_eq!(facts["genesisHash"], expected);
    }
}

#[test]
fn an_admin_and_an_id_of_ones_own_are_written_without_0x() {
    let stack = json!({"superAdmin": format!("0x{}", "AB".repeat(20))});
    let options = json!({"chainId": format!("0x{}", "CD".repeat(32)), "blockInterval": 6});
    let (read, facts) = configured("sm", false, &stack, &options);
    let system = read["system_config"].as_table().unwrap();
    assert_eq!(system["admin"].as_str().unwrap(), "ab".repeat(20));
    assert_eq!(system["chain_id"].as_str().unwrap(), "cd".repeat(32));
    assert_eq!(facts["chainId"], format!("0x{}", "cd".repeat(32)));
    assert_eq!(facts["blockInterval"], 6);
}

#[test]
fn a_node_is_healthy_between_two_blocks_however_long_that_is() {
    let patience = |seconds: u32| {
        let options = json!({"blockInterval": seconds});
        let call = TestHost::call("node/node0", "controller", &options, &[]);
        let given = controller(&json!({})).provision(&TestHost::new().at(&call));
        let facts: Value = from_str(&given.unwrap().facts).unwrap();
        facts["config"]["controller"]["health_check_timeout"].as_u64()
    };
    assert_eq!(patience(3), None);
    assert_eq!(patience(600), Some(1200));
}

#[test]
fn it_mounts_the_account_and_has_the_genesis_appended() {
    let call = TestHost::call("node/node0", "controller", &json!({}), &[]);
    let rendered = controller(&json!({}))
        .render(&TestHost::new().at(&call))
        .unwrap();
    for (path, role, name) in [
        ("/mnt/private_key", "crypto", "private_key"),
        ("/mnt/node_address", "crypto", "node_address"),
        ("/mnt/validator_address", "consensus", "validator_address"),
    ] {
        let target = Target::Path(path.to_owned());
        let binding = rendered
            .bindings
            .iter()
            .find(|candidate| candidate.target == target)
            .unwrap();
        assert_eq!(
            binding.source,
            Source::File(reference(role, "node/node0", name))
        );
    }
    assert!(
        rendered.fragments[0]
            .body
            .contains(r#""--append","/etc/cita-cloud/parts/genesis.toml""#)
    );
    let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
    for (probe, what) in [("readinessProbe", "ready"), ("livenessProbe", "alive")] {
        let command = &pod["spec"]["containers"][0][probe]["exec"]["command"];
        assert_eq!(
            command,
            &json!(["bash", "/etc/cita-cloud/parts/probe.sh", what])
        );
    }
}

#[test]
fn validators_that_are_named_keep_their_order() {
    let (own, other) = ("097913007f2c8d9ac87f89664fc70977fee6bf9a", "ab".repeat(20));
    let options = json!({"validators": format!("0x{},{own}", other.to_uppercase())});
    let (read, _) = configured("sm", false, &json!({}), &options);
    assert_eq!(
        read["system_config"]["validators"],
        vec![other.as_str(), own].into()
    );
    for (list, why) in [
        (format!("{own},{own}"), "twice"),
        (format!("{own},abcd"), "40 hex digits"),
        (other, "none of the validators"),
    ] {
        let call = TestHost::call("chain", "controller", &json!({"validators": list}), &[]);
        let made = controller(&json!({})).configure(&host("sm", false).at(&call));
        let fault = made.unwrap_err().remove(0);
        assert!(fault.message.contains(why), "{fault:?}");
    }
}

#[test]
fn the_published_image_is_warned_of_with_accounts_of_eth() {
    let hints = |family: &str, image: &str| -> Vec<String> {
        let call = TestHost::call(
            "node/node0",
            "controller",
            &json!({}),
            &[("controller", image)],
        );
        let rendered = controller(&json!({})).render(&host(family, false).at(&call));
        rendered
            .unwrap()
            .notes
            .into_iter()
            .filter_map(|note| note.hint)
            .collect()
    };
    let published = "m.example/citacloud/controller_hsm:v6.7.3";
    assert_eq!(
        hints("eth", published),
        ["set `--controller-image` to an image built with `--no-default-features --features eth`"]
    );
    let default = &Controller::descriptor().images[0].default;
    assert_eq!(hints("eth", default), hints("eth", published));
    assert!(hints("sm", published).is_empty());
    assert!(hints("eth", "own/controller_hsm:v6.7.3").is_empty());
}
