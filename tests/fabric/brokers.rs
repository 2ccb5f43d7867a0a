//! Tests scaling Kafka in a Fabric 1.4 network with one `apply`: the restarts, the commands sent to brokers, and the refused changes.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use chain_rehearsal::TextAssertions as _;
use fabric_service::Release;

use super::Operator;
use super::front::Front;
use super::plane::plane;

/// A mock shell for the containers. In this mock, every `ZooKeeper` server reports that it is serving. The state of the only Kafka topic is
/// stored in files next to the script.
const BASH: &str = r#"#!/bin/sh
cd "${0%/*}" || exit 1
case $2 in
*srvr*) printf 'Mode: follower\ninitLimit=13\n' ;;
*'grep ^server'*) for id in 1 2 3; do echo "server.$id=zookeeper$id:2888:3888"; done ;;
*--describe*)
	all=$(cat replicas)
	printf 'default: 1\nTopic:a\tConfigs:%s\n\tTopic: a\tPartition: 0\tLeader: 0\tReplicas: %s\tIsr: %s\n' "$(cat config)" "$all" "$all"
	;;
*--execute*) sed 's/.*"replicas":\[\([0-9,]*\)\].*/\1/' >replicas && echo 'Successfully started' ;;
*--alter*) echo "min.insync.replicas=$5" >config ;;
esac
"#;

/// Writes the mock `bash` for Kafka brokers and `ZooKeeper` servers. `folder` holds the programs that `exec` runs in the test pods.
pub fn furnish(folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    fs::write(folder.join("replicas"), "0").unwrap();
    fs::write(folder.join("config"), "").unwrap();
    fs::write(folder.join("bash"), BASH).unwrap();
    fs::set_permissions(folder.join("bash"), fs::Permissions::from_mode(0o755)).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn one_apply_grows_brokers_and_their_ensemble() {
    let front = Front::of_release(plane(), "old", Release::V1_4);
    let exec = plane().exec_folder();
    let one = Operator::new(plane(), "fabricbrokers").await;
    let exec = exec.join(&one.admin.namespace);
    furnish(&exec);
    let create = "create old --stack fabric --release 1.4 --orderer orderer_kafka --kafka kafka_zookeeper \
        --namespaces one --orgs 1 --peers 1 --orderers 1 --kafkas 1 --zookeepers 1 --wait";
    let (_, _, said) = one.output(create);
    said.assert_contains("hint: `--kafkas 4`");
    let (code, out, said) = one.output("apply old --kafkas 4 --zookeepers 3 --wait");
    assert_eq!(code, Some(0), "{out}\n{said}");
    said.assert_ends_with("chain old is ready\n");
    for (name, word) in [("replicas", "0,1,2"), ("config", "min.insync.replicas=2")] {
        assert_eq!(fs::read_to_string(exec.join(name)).unwrap().trim(), word);
    }
    let pod = |name: &str| {
        let path = "jsonpath={.spec.template.spec.containers[0].args}";
        one.kubectl(&["get", "statefulset", name, "-o"], path)
    };
    assert!(pod("old-zookeeper2").contains("join.sh"));
    assert_eq!(pod("old-zookeeper0"), "");
    assert_eq!(front.ledger().audit.fault(), None);
    // A change that would cost ZooKeeper its majority is refused. The refusal does not block later changes.
    let said = one.fails("apply old --zookeepers 1");
    said.assert_contains("1 of 3 ZooKeeper servers are not a quorum");
    said.assert_contains("kubectl chain apply old --zookeepers 2");
    one.run("apply old --zookeepers 3");
}
