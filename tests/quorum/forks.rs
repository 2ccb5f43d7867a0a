//! Moves a Besu chain to a later fork.

use serde_json::Value;

use super::Operator;
use super::plane::plane;

#[tokio::test(flavor = "multi_thread")]
async fn a_fork_gets_its_time_once_and_a_rollback_cancels_it() {
    let one = Operator::new(plane(), "besu-fork").await;
    one.run("create b --stack evm --client-fork berlin --nodes 1 --wait");
    let genesis = one.file("genesis.json").await;
    let time = async || {
        let file: Value =
            serde_json::from_str(&one.file("genesis-with-transitions.json").await).unwrap();
        file["config"]["osakaTime"].as_u64().unwrap()
    };

    let (code, _, told) = one.output("apply b --client-fork osaka");
    assert_eq!(code, Some(0), "{told}");
    let first = time().await;
    assert!(
        told.contains(&format!("plan: osaka activates at time {first} (in 2 min)")),
        "{told}"
    );
    assert!(!told.contains("has no effect"), "{told}");
    assert!(
        one.run("get b -o yaml")
            .contains(&format!("osakaTime: {first}"))
    );
    let block_zero = |text: &str| {
        let mut file: Value = serde_json::from_str(text).unwrap();
        file.as_object_mut().unwrap().remove("config").unwrap();
        file
    };
    let upgraded = one.file("genesis-with-transitions.json").await;
    assert_eq!(block_zero(&upgraded), block_zero(&genesis));

    one.write_file(
        "chain.yaml",
        "metadata: {name: b}\nspec: {stack: evm, nodes: 1}\n",
    );
    one.run("apply -f chain.yaml");
    assert_eq!(time().await, first);
    let said = one.fails("apply b --client-image hyperledger/besu:26.6.1");
    assert!(said.contains("osaka requires Besu 26.7.0"), "{said}");

    let (code, _, told) = one.output("rollback b 1");
    assert_eq!(code, Some(0), "{told}");
    assert!(told.contains("plan: osaka is canceled"), "{told}");
    one.run("apply -f chain.yaml");
    assert!(!one.run("get b -o yaml").contains("osakaTime"));
}
