//! Tests transitions, which change the rules of a running chain at a future block. An edit restarts each node and keeps the genesis
//! block.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Operator;
use super::enough::{lead, serve};
use super::plane::plane;

/// Splits a genesis file into two parts: the transitions, and the fields that determine the genesis block.
fn parts(text: &str) -> (Value, Value) {
    let mut file: Value = serde_json::from_str(text).unwrap();
    let config = file.as_object_mut().unwrap().remove("config").unwrap();
    (config["transitions"].clone(), file)
}

/// Reads and splits the genesis file that nodes use while transitions exist.
async fn read(one: &Operator) -> (Value, Value) {
    parts(&one.file("genesis-with-transitions.json").await)
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_transition_ahead_restarts_the_nodes_and_one_in_the_past_is_refused() {
    let pods = plane().pods_folder();
    let one = Operator::new(plane(), "later").await;
    let chain = |transitions: &str| {
        format!(
            "metadata: {{name: later}}\nspec: {{stack: quorum, nodes: 4, services: {{client: {{options: {{{transitions}}}}}}}}}\n"
        )
    };
    one.write_file("chain.yaml", &chain(""));
    one.run("create -f chain.yaml --wait");
    let (_, block) = parts(&one.file("genesis.json").await);
    let before = one.of_chain("apps", "StatefulSet").await;

    // Adding a transition fails at first, because no node reports the current block height.
    let ahead = chain("transitions: [{block: 5000, blockPeriod: 2}]");
    one.write_file("chain.yaml", &ahead);
    let said = one.fails("apply -f chain.yaml");
    said.assert_contains("cannot get the block height from any node");

    // Simulate a chain at block 1000. The route to this server is deleted with the pod, so the `tell` closure must set it again after each
    // restart.
    let port = serve(|| json!("0x3e8"));
    let tell = || lead(&pods, &one.admin.namespace, "later-node0-0", port);
    tell();
    for (block, why) in [
        (1000, ": the chain is already at block 1000"),
        (1010, "before all 4 nodes can restart"),
    ] {
        let early = chain(&format!(
            "transitions: [{{block: {block}, blockPeriod: 2}}]"
        ));
        one.write_file("early.yaml", &early);
        let said = one.fails("apply -f early.yaml");
        said.assert_contains(why);
        said.assert_contains("use block 1049 or later");
    }
    assert_eq!(one.of_chain("apps", "StatefulSet").await.len(), 4);

    let (code, out, told) = one.output("apply -f chain.yaml --dry-run=server");
    assert_eq!(code, Some(0), "{out}\n{told}");
    let plan = "plan: from block 5000: a block every 2 s (current block 1000";
    told.assert_contains(plan);
    let (code, out, told) = one.output("apply -f chain.yaml");
    assert_eq!(code, Some(0), "{out}\n{told}");
    told.assert_contains(plan);
    let all = json!([{"block": 0, "contractsizelimit": 32, "miner.gaslimit": 100_000_000}, {"block": 5000, "blockperiodseconds": 2}]);
    assert_eq!(read(&one).await, (all, block));
    let after = one.of_chain("apps", "StatefulSet").await;
    for (name, set) in &after {
        let template = |set: &Value| set["spec"]["template"].clone();
        assert_ne!(template(set), template(&before[name]), "{name}");
    }

    // A second apply changes nothing and queries no node.
    let (code, _, told) = one.output("apply -f chain.yaml");
    assert_eq!(code, Some(0), "{told}");
    told.assert_lacks("from block 5000: ");

    // Canceling a future transition requires an explicit empty list. Omitting the field is refused.
    one.write_file("chain.yaml", &chain(""));
    let said = one.fails("apply -f chain.yaml");
    said.assert_contains("`transitions: []`");
    one.write_file("chain.yaml", &chain("transitions: []"));
    tell();
    one.run("apply -f chain.yaml");
    let (left, _) = read(&one).await;
    assert_eq!(
        left,
        json!([{"block": 0, "contractsizelimit": 32, "miner.gaslimit": 100_000_000}])
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn besu_gets_them_by_a_flag_too_and_refuses_what_it_does_not_know() {
    let pods = plane().pods_folder();
    let one = Operator::new(plane(), "besu-later").await;
    one.run("create b --stack evm --client-fork berlin --nodes 4 --wait");
    let port = serve(|| json!("0x3e8"));
    lead(&pods, &one.admin.namespace, "b-node0-0", port);
    let flag = r#"apply b --client-transitions [{"block":5000,"emptyBlockPeriod":60}]"#;
    one.run(flag);
    let (all, _) = read(&one).await;
    assert_eq!(
        all,
        json!({"qbft": [{"block": 5000, "emptyblockperiodseconds": 60}]})
    );
    let said = one.fails(r#"apply b --client-transitions [{"block":5000,"gasLimit":900000000}]"#);
    said.assert_contains("`gasLimit`");
}
