//! Runs the commands of the guide for two companies, and compares their output with the page.

use chain_rehearsal::TextAssertions as _;

use super::Operator;
use super::front::Front;
use super::plane::plane;
use crate::support::pages;

#[tokio::test(flavor = "multi_thread")]
async fn slow_the_guide_leads_to_a_shared_transaction() {
    let front = Front::of(plane(), "trade");
    let (alpha, beta) = (
        Operator::new(plane(), "guidealpha").await,
        Operator::new(plane(), "guidebeta").await,
    );
    let page = std::fs::read_to_string("docs/guides/fabric-two-companies.md").unwrap();
    // The page's last section needs a file name and a confirmation, so the test runs its commands after the loop.
    let (page, _) = page.split_once("## Leave the channel").unwrap();
    let mut printed = String::new();
    for (language, block) in pages::fenced(page) {
        match language {
            "yaml" => alpha.write_file("chain.yaml", &block),
            "text" => {
                for line in block.lines().filter(|line| line.trim() != "...") {
                    printed.assert_contains(line.trim());
                }
            }
            _ => {
                for line in pages::commands(&block) {
                    let (party, other) = if block.starts_with("# Alpha") {
                        (&alpha, &beta)
                    } else {
                        (&beta, &alpha)
                    };
                    let (code, out, err) =
                        party.output(&pages::words(party.home.path(), &line).join(" "));
                    printed = format!("{out}{err}");
                    assert_eq!(code, Some(0), "{line}\n{printed}");
                    printed.assert_lacks(".pb");
                    printed.assert_lacks(".tx");
                    if let Some((_, file)) = line.split_once(" > ") {
                        other.write_file(file, &out);
                    }
                }
            }
        }
    }
    for party in [&alpha, &beta] {
        party.run("status").assert_lacks("waiting for");
    }
    assert_eq!(front.ledger().audit.raised.len(), 2);

    let removal_plan = || {
        alpha
            .output("join --remove beta --chain trade --dry-run=server --allow-quorum-loss")
            .2
    };
    removal_plan().assert_contains("run channel-remove-org orders org=ShopMSP");
    alpha.run("run channel-remove-org orders org=ShopMSP");
    let update = alpha.home.path().join("orders-update.pb");
    beta.run(&format!(
        "run channel-submit orders --file {}",
        update.display()
    ));
    beta.run("delete trade --purge -y");
    removal_plan().assert_lacks("stays a member");
    alpha.run("join --remove beta --chain trade");
    // No other party depends on these orderers any longer.
    alpha.run("stop trade --all");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_member_gets_the_chaincode_definition_and_needs_its_own_msp_id() {
    let (alpha, beta) = (
        Operator::new(plane(), "adoptalpha").await,
        Operator::new(plane(), "adoptbeta").await,
    );
    let chaincode = r#"{name: kv, image: "kv:3", version: "3.1", policy: "OR('Org1MSP.peer')",
        collections: [{name: secret, policy: "OR('Org1MSP.member')"}]}"#;
    let spec = "stack: fabric, options: {namespaces: one}, orderers: 1, orgs: 1, peers: 1, channels: [{name: ch}]";
    alpha.write_file(
        "chain.yaml",
        &format!("spec: {{{spec}, chaincodes: [{chaincode}]}}"),
    );
    alpha.run("create adopt -f chain.yaml --wait=false");
    beta.write_file(
        "alpha.yaml",
        &alpha.run("export --party alpha --reach cluster"),
    );

    let join = "join -f alpha.yaml --namespaces one --channel ch --chaincode kv=mirror.example/kv:3 --wait=false";
    beta.fails(join)
        .assert_contains("have the MSP ID Org1MSP, but different CAs");
    beta.run(&format!("{join} --orgs shop"));
    let stored = beta.run("get adopt -o yaml");
    for expected in [
        "mirror.example/kv:3",
        "3.1",
        "OR('Org1MSP.peer')",
        "name: secret",
    ] {
        stored.assert_contains(expected);
    }

    // The founding party also refuses a bundle if an organization in it has the same MSP ID as the founding party's own organization.
    alpha.write_file(
        "beta.yaml",
        &beta.run("export --party beta --reach cluster"),
    );
    alpha.run("apply adopt --orgs org1,shop --wait=false");
    alpha
        .fails("join -f beta.yaml")
        .assert_contains("have the MSP ID ShopMSP");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_address_of_moved_orderers_can_be_routed_to_their_pods() {
    let user = Operator::new(plane(), "oldaddress").await;
    let write = |host: &str| {
        let orderers = (0..3).map(|n| format!("{{name: orderer{n}, host: '{host}:710{n}'}}"));
        let orderers = orderers.collect::<Vec<_>>().join(", ");
        let orgs = format!(
            "[{{name: ord, ordering: true, orderers: [{orderers}]}}, {{name: org1, peers: 1}}]"
        );
        let spec = format!(
            "stack: fabric, options: {{namespaces: one}}, channels: [{{name: ch}}], orgs: {orgs}"
        );
        user.write_file("chain.yaml", &format!("spec: {{{spec}}}"));
    };
    let routes = async || {
        let services = user.of_chain("", "Service").await.into_values();
        let routed = services.filter(|service| service["spec"]["externalIPs"].is_array());
        let route = |service: serde_json::Value| {
            format!(
                "{}:{}",
                service["spec"]["externalIPs"][0].as_str().unwrap(),
                service["spec"]["ports"][0]["port"]
            )
        };
        routed.map(route).collect::<Vec<_>>()
    };
    write("192.0.2.1");
    let (_, _, messages) =
        user.output("create moved -f chain.yaml --route-old-addresses --wait=false");
    messages.assert_contains("3 of 3 orderers dial each other at 192.0.2.1");
    assert_eq!(routes().await, [""; 0]);
    user.run("stop moved --all");
    write("192.0.2.2");
    let (code, _, later) =
        user.output("apply moved -f chain.yaml --route-old-addresses --wait=false");
    assert_eq!(code, Some(0), "{later}");
    assert!(
        messages.contains("has no effect") && !later.contains("has no effect"),
        "{messages}{later}"
    );
    assert_eq!(
        routes().await,
        ["192.0.2.1:7100", "192.0.2.1:7101", "192.0.2.1:7102"]
    );
}
