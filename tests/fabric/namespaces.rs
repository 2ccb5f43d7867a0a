//! Tests organizations in separate namespaces: a single command creates, inspects or deletes all of them.

use std::collections::BTreeSet;

use chain_cluster::object_api::ApiKind;
use chain_cluster::request::{ListQuery, Preconditions};
use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::Operator;
use super::plane::plane;
use crate::support::sample::{count_points, sample};

async fn names(of: &Operator, group: &str, kind: &str, namespace: &str) -> Vec<String> {
    let kind = ApiKind::known(group, kind).unwrap();
    let query = ListQuery {
        labels: "chain.dev/chain",
        ..ListQuery::default()
    };
    let all = of.admin.list(&kind, namespace, query).await.unwrap();
    let mut names: Vec<String> = all
        .iter()
        .map(|object| object["metadata"]["name"].as_str().unwrap().to_owned())
        .collect();
    names.sort();
    names
}

/// Returns a copy of the test user with a different current namespace.
fn at(of: &Operator, namespace: &str) -> Operator {
    Operator {
        admin: of.admin.in_namespace(namespace),
        kubeconfig: of.kubeconfig.clone(),
        home: tempfile::tempdir().unwrap(),
    }
}

/// Returns the content of the reference ConfigMap `chain-net` in a namespace.
async fn signpost(of: &Operator, namespace: &str) -> Option<Value> {
    let kind = ApiKind::known("", "ConfigMap").unwrap();
    let map = of.admin.get(&kind, namespace, "chain-net").await.unwrap()?;
    serde_json::from_str(map["data"]["signpost.json"].as_str()?).unwrap()
}

/// Checks how commands behave if the user runs them in an organization's namespace instead of the chain's primary namespace.
async fn the_way_home(one: &Operator, other: &Operator) {
    let home = &one.admin.namespace;
    let here = at(one, "nsa");
    for namespace in ["nsa", "nsb", "nso"] {
        let said = signpost(one, namespace).await.unwrap();
        assert_eq!(said["home"]["namespace"], home.as_str());
        assert!(said["home"]["uid"].is_string() && said["home"]["context"].is_null());
        let kinds = said["groupKinds"].to_string();
        kinds.assert_contains("StatefulSet.apps");
    }
    assert!(signpost(one, home).await.is_none(), "the head is there");

    // Test the commands that list chains.
    let shown = here.run("get");
    let way = format!("primary: -n {home}");
    shown.assert_contains("net");
    shown.assert_contains(&way);
    assert_eq!(here.run("get -o name").trim(), "chain/net");
    let (code, document, said) = here.output("get net -o yaml");
    assert_eq!(code, Some(0), "{said}");
    document.assert_contains(&format!("namespace: {home}"));
    document.assert_contains("stack: fabric");
    let all = here.run("get -A --no-headers");
    let ours = [home.as_str(), "nsa", "nsb", "nso"];
    let places = all
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    let places: Vec<&str> = places
        .filter(|namespace| ours.contains(namespace))
        .collect();
    assert_eq!(places, [home.as_str()], "{all}");

    // Test read-only commands. A command about the whole chain uses the primary namespace. A command about a node in the current namespace
    // does not need the primary namespace.
    let note = format!("using the primary namespace of chain net: {home}");
    for line in ["status", "status net"] {
        let (code, shown, said) = here.output(line);
        assert!(code == Some(0) && said.contains(&note), "{line}: {said}");
        assert!(shown.contains("5/5 nodes ready"), "{line}: {shown}");
        assert!(shown.contains("formed"), "{line}: {shown}");
    }
    let (code, lines, said) = here.output("logs peer0");
    assert_eq!((code, said.as_str()), (Some(0), ""));
    lines.assert_contains("net-peer0-0");
    let (code, lines, said) = here.output("logs peer0.nsb");
    assert!(code == Some(0) && said.contains(&note), "{said}");
    lines.assert_contains("net-peer0-0");

    // Test the commands that run operations or change the chain.
    let (code, shown, said) = here.output("run");
    assert!(code == Some(0) && said.contains(&note), "{said}");
    shown.assert_contains("channel-create");
    here.run("run --chain net");
    here.run("stop peer0.nsb --chain net");
    here.run("start peer0.nsb");
    one.run("apply net --wait");
    let said = here.fails("stop --all");
    let typed = format!("kubectl chain stop --all --chain net -n {home}");
    said.assert_contains(&typed);
    let said = here.fails("delete net -y --purge");
    let typed = format!("kubectl chain delete net --purge -n {home}");
    said.assert_contains(&typed);
    let said = here.fails("create net --stack fabric --peers 1");
    said.assert_contains("has objects of another chain named `net`");
    said.assert_contains(home.as_str());

    // Another chain with the same name is refused before anything is written.
    let said = other.fails("create net --stack fabric --orgs nsa,nsfree --orderer-org nsother");
    said.assert_contains("chain \"net\" cannot use namespace \"nsa\"");
    said.assert_contains(&format!("kubectl chain delete net -n {home}"));
    let kind = ApiKind::known("", "Namespace").unwrap();
    let made = other.admin.get(&kind, "", "nsfree").await.unwrap();
    assert!(made.is_none(), "it was made before the refusal");
    assert_eq!(other.run("get -o name"), "");

    // A user with access to only one namespace sees the nodes there, and gets a note about the unreadable primary namespace.
    plane()
        .user(&one.admin.in_namespace("nsa"), "neighbour", "view")
        .await;
    let closed = format!("namespace \"{home}\", which you do not have permission to read");
    let (code, shown, said) = here.output("status net --as neighbour");
    assert!(code == Some(0) && said.contains(&closed), "{said}");
    shown.assert_contains("1/1 nodes ready");
    here.run("logs peer0 --as neighbour");
    let (_, _, said) = here.output("logs --as neighbour");
    said.assert_contains(&closed);
    for line in ["run", "apply net --peers 2", "get net -o yaml"] {
        let said = here.fails(&format!("{line} --as neighbour"));
        assert!(said.contains(&closed), "{line}: {said}");
    }

    // An apply recreates a deleted reference ConfigMap, even if nothing else has changed.
    let map = ApiKind::known("", "ConfigMap").unwrap();
    let any = Preconditions::default();
    let gone = one.admin.delete(&map, "nsb", "chain-net", &any).await;
    gone.unwrap();
    let again = one.run("apply net");
    again.assert_lines_end_with(" unchanged");
    assert!(signpost(one, "nsb").await.is_some());
}

/// Returns the kind and name of each of the chain's objects in these namespaces. Replaces the organization names, so that two chains can be
/// compared.
async fn picture(of: &Operator, namespaces: &[&str]) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for namespace in namespaces {
        for (group, kind) in [
            ("apps", "StatefulSet"),
            ("", "Service"),
            ("", "Secret"),
            ("", "PersistentVolumeClaim"),
        ] {
            for name in names(of, group, kind, namespace).await {
                // Drop the hash at the end of a key Secret's name, because it depends on the organization's name.
                let parts = name.rsplitn(3, '-').last().filter(|_| kind == "Secret");
                let name = parts.unwrap_or(&name);
                all.insert(format!("{kind}/{name}").replace(namespace, "NAMESPACE"));
            }
        }
        let said = signpost(of, namespace).await.unwrap();
        all.insert(format!(
            "{} {}",
            said["home"]["namespace"], said["groupKinds"]
        ));
    }
    let home = &of.admin.namespace;
    all.iter()
        .map(|entry| entry.replace(home.as_str(), "HOME"))
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_run_that_stopped_among_the_places_is_finished_by_the_next() {
    let line = |prefix: &str| {
        format!(
            "create net --stack fabric --orgs {prefix}p --orderer-org {prefix}o --peers 1 --orderers 1"
        )
    };
    let whole = Operator::new(plane(), "wholeplaces").await;
    let counted = whole.home.path().join("points");
    let mut command = whole.command(&line("cw"));
    let done = command.env("CHAIN_CRASH_COUNT", &counted).output().unwrap();
    assert!(done.status.success(), "{done:?}");
    let wanted = picture(&whole, &["cwp", "cwo"]).await;
    // The writes are, in order: the namespaces, the state ConfigMap, the reference ConfigMaps, and the first key Secret.
    let points = std::fs::read_to_string(&counted).unwrap();
    let posts: Vec<usize> = points
        .lines()
        .enumerate()
        .filter(|(_, point)| point.contains("POST cw") && point.contains("chain-net"))
        .map(|(number, _)| number + 1)
        .collect();
    assert_eq!(posts.len(), 4, "{points}");
    let head = points.lines().position(|point| point.contains("chain-net"));
    let vault = points.lines().position(|point| point.contains("-vault-"));
    let (head, vault) = (head.unwrap() + 1, vault.unwrap() + 1);
    assert!(
        posts.iter().all(|at| head < *at && *at < vault),
        "the head, the places, the vaults: {points}"
    );
    for at in sample(1..=vault + 1) {
        let name = format!("c{at}");
        let (peers, orderers) = (format!("{name}p"), format!("{name}o"));
        let one = Operator::new(plane(), "cutplaces").await;
        let mut command = one.command(&line(&name));
        let stopped = command
            .env("CHAIN_CRASH_AT", at.to_string())
            .output()
            .unwrap();
        assert_eq!(stopped.status.code(), Some(86), "{at}: it did not stop");
        let before = names(&one, "", "Secret", &peers).await;
        one.run(&line(&name));
        let after = names(&one, "", "Secret", &peers).await;
        assert!(before.iter().all(|secret| after.contains(secret)), "{at}");
        assert_eq!(picture(&one, &[&peers, &orderers]).await, wanted, "{at}");
        let again = one.run(&line(&name));
        assert!(
            again.lines().all(|line| line.ends_with(" unchanged")),
            "{at}: {again}"
        );
    }
    // Interrupt the purge at each write. A second run must leave nothing behind.
    let counted = whole.home.path().join("purged");
    let mut command = whole.command("delete net -y --purge");
    let done = command.env("CHAIN_CRASH_COUNT", &counted).output().unwrap();
    assert!(done.status.success(), "{done:?}");
    let points = std::fs::read_to_string(&counted).unwrap();
    let first = points
        .lines()
        .position(|point| point.contains("-vault-"))
        .unwrap()
        + 1;
    let last = count_points(&points);
    let of_heads: Vec<&str> = points
        .lines()
        .filter(|point| point.contains("after DELETE") && point.contains("chain-net"))
        .collect();
    assert!(
        matches!(of_heads.as_slice(), [_, _, home] if home.contains("wholeplaces")),
        "the home goes last: {of_heads:?}"
    );
    let points: BTreeSet<usize> = (first..=last).step_by(5).chain(last - 4..=last).collect();
    for at in sample(points) {
        let name = format!("d{at}");
        let one = Operator::new(plane(), "cutpurge").await;
        one.run(&line(&name));
        let mut command = one.command("delete net -y --purge");
        let stopped = command
            .env("CHAIN_CRASH_AT", at.to_string())
            .output()
            .unwrap();
        assert_eq!(stopped.status.code(), Some(86), "{at}: it did not stop");
        let (code, _, said) = one.output("delete net -y --purge");
        let was_done = said.contains("chain `net` not found");
        assert!(code == Some(0) || was_done, "{at}: {said}");
        for namespace in [format!("{name}p"), format!("{name}o")] {
            for kind in ["ConfigMap", "Secret"] {
                let left = names(&one, "", kind, &namespace).await;
                assert!(left.is_empty(), "{at}: {namespace}: {left:?}");
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_each_organization_lives_in_a_namespace_of_its_own() {
    let one = Operator::new(plane(), "fabrichome").await;
    let spec = "--stack fabric --orgs nsa,nsb --orderer-org nso --peers 1";
    one.run(&format!("create net {spec} --dry-run=server"));
    let said = one.run(&format!("create net {spec} --wait"));
    for namespace in ["nsa", "nsb", "nso"] {
        said.assert_contains(&format!("namespace/{namespace} created"));
    }
    // The Service has the host name used in certificates. The StatefulSet's name includes the chain's name.
    assert_eq!(
        names(&one, "", "Service", "nsa").await,
        ["net-nsa", "peer0"]
    );
    assert_eq!(
        names(&one, "apps", "StatefulSet", "nsa").await,
        ["net-peer0"]
    );
    assert_eq!(
        names(&one, "", "Service", "nso").await,
        ["orderer0", "orderer1", "orderer2"]
    );
    let status = one.run("status net");
    for node in ["peer0.nsa", "peer0.nsb", "orderer2.nso"] {
        status.assert_contains(node);
    }
    status.assert_contains("5/5 nodes ready");
    one.run("logs peer0.nsb --chain net")
        .assert_contains("net-peer0-0");
    // An organization's logs contain no lines from other organizations.
    let of_org = one.run("logs nsb --chain net --prefix");
    of_org.assert_contains("net-peer0-0");
    of_org.assert_lacks("nsa");
    // A second chain also places an organization in that namespace. It must not take over the first chain's Service.
    let other = Operator::new(plane(), "fabricother").await;
    let said =
        other.fails("create other --stack fabric --orgs nsa --orderer-org nsother --peers 1");
    said.assert_contains("service/peer0");
    // `--adopt` is refused too, because the owning chain still exists. The stack suggests an alternative.
    let said = other
        .fails("create other --stack fabric --orgs nsa --orderer-org nsother --peers 1 --adopt");
    said.assert_contains("service/peer0");
    said.assert_contains("chain \"net\"");
    said.assert_contains("--namespaces one");
    said.assert_lacks("--adopt");
    the_way_home(&one, &other).await;
    // Adding a peer does not affect the other peers.
    let before = names(&one, "", "Secret", "nsa").await;
    // The command works from any of the chain's namespaces.
    let (code, _, said) = at(&one, "nsa").output("apply net --peers 2 --wait");
    assert_eq!(code, Some(0), "{said}");
    said.assert_contains("using the primary namespace of chain net");
    let again = one.run("apply net");
    again.assert_lines_end_with(" unchanged");
    let after = names(&one, "", "Secret", "nsa").await;
    assert!(
        before.iter().all(|secret| after.contains(secret)),
        "{before:?} {after:?}"
    );
    assert_eq!(
        names(&one, "", "Service", "nsa").await,
        ["net-nsa", "peer0", "peer1"]
    );
    // Without `--purge`, all of the chain's namespaces stay reserved, like the primary namespace.
    one.run("delete net -y");
    let said = other.fails("create net --stack fabric --orgs nsa --orderer-org nsother --peers 1");
    said.assert_contains("belongs to another chain");
    one.fails("delete net --purge")
        .assert_contains("deletes PVC nsa/net-peer0-");
    one.run("delete net -y --purge");
    for namespace in ["nsa", "nsb", "nso"] {
        for (group, kind) in [
            ("apps", "StatefulSet"),
            ("", "Service"),
            ("", "Secret"),
            ("", "ConfigMap"),
        ] {
            let left = names(&one, group, kind, namespace).await;
            assert!(left.is_empty(), "{namespace}: {kind} {left:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_key_goes_into_a_namespace_that_nobody_chose() {
    let user = Operator::new(plane(), "foreign").await;
    user.kubectl(&["create", "namespace"], "theirs");
    let create = "create net --stack fabric --peers 1 --orderers 1 --orderer-org ours-o --orgs";
    let refusal = user.fails(&format!("{create} theirs"));
    refusal.assert_contains("would store private keys in namespace \"theirs\"");
    assert!(names(&user, "", "Secret", "theirs").await.is_empty());

    // The chain's own namespaces outlive a purge, and stay its own.
    for _ in 0..2 {
        user.run(&format!("{create} ours-p"));
        user.fails("apply net --orgs ours-p,theirs");
        user.run("delete net -y --purge");
    }
    user.run(&format!("{create} theirs --adopt"));
    user.run("apply net");
}
