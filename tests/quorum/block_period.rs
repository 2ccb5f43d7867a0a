//! The default block period: which chains get short blocks, and that a chain never changes its period.

use serde_json::{Value, json};

use super::Operator;
use super::plane::plane;

/// Returns the block period and the empty block period of the chain `c`, after checking that the spec and the genesis file agree.
async fn periods(user: &Operator) -> Value {
    let chain: Value = serde_json::from_str(&user.run("get c -o json")).unwrap();
    let options = &chain["spec"]["services"]["consensus"]["options"];
    let periods = json!([options["blockPeriod"], options["emptyBlockPeriod"]]);
    let genesis: Value = serde_json::from_str(&user.file("genesis.json").await).unwrap();
    let config = &genesis["config"];
    let rules = config.get("qbft").unwrap_or(&config["ibft2"]);
    assert_eq!(
        json!([
            rules["blockperiodseconds"],
            rules["emptyblockperiodseconds"]
        ]),
        periods
    );
    periods
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_only_a_new_besu_chain_with_qbft_gets_short_blocks() {
    for (flags, expected) in [
        ("evm --consensus-empty-block-period 60", json!([1, 60])),
        ("evm --consensus-block-period 5", json!([5, null])),
        ("evm --consensus ibft2", json!([5, null])),
        ("evm --client-image example/besu:mine", json!([5, null])),
        ("quorum --consensus qbft", json!([5, null])),
    ] {
        let user = Operator::new(plane(), "period-new").await;
        user.run(&format!("create c --nodes 1 --stack {flags}"));
        assert_eq!(periods(&user).await, expected, "{flags}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chain_keeps_its_period_in_a_change_and_when_its_state_is_rebuilt() {
    for (image, expected) in [("26.5.0", json!([1, 5])), ("26.4.0", json!([5, null]))] {
        let user = Operator::new(plane(), "period-kept").await;
        let file = |tag: &str| {
            let client =
                json!({"image": format!("hyperledger/besu:{tag}"), "options": {"fork": "berlin"}});
            json!({"spec": {"stack": "evm", "nodes": 1, "services": {"client": client}}})
                .to_string()
        };
        user.write_file("chain.yaml", &file(image));
        for verb in ["create", "create", "apply"] {
            user.run(&format!("{verb} c -f chain.yaml"));
        }
        assert_eq!(periods(&user).await, expected);
        let history = user.run("history c --no-headers");
        assert_eq!(history.lines().count(), 1, "{history}");

        user.kubectl(
            &["delete", "configmaps,statefulsets", "-l"],
            "chain.dev/chain=c",
        );
        user.write_file("chain.yaml", &file("26.10.0"));
        user.run("create c -f chain.yaml --yes");
        assert_eq!(periods(&user).await, expected);
    }
}
