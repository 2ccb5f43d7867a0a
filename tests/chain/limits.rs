//! Limits, quotas and user text.

use std::time::Duration;

use chain_rehearsal::TextAssertions as _;
use serde_json::json;

use super::*;

/// An age public key, for backups that no test reads.
const RECIPIENT: &str = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p";

/// The command in a temporary working directory, without a cluster.
struct Offline(tempfile::TempDir);

impl Offline {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    /// Writes `chain.yaml` with these lines below `spec`.
    fn spec(&self, lines: &str) {
        self.write("chain.yaml", &chain_file(lines));
    }

    /// Runs the command, checks its exit code, and returns stdout and stderr.
    fn run(&self, line: &str, code: i32) -> (String, String) {
        let mut command = launcher::command(self.0.path());
        command
            .args(line.split_whitespace())
            .current_dir(self.0.path())
            .timeout(Duration::from_secs(30));
        let output = command.output().unwrap();
        let stderr = text(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{line}\n{stderr}");
        (text(&output.stdout), stderr)
    }

    /// Returns the error for `chain.yaml`.
    fn refusal(&self) -> String {
        self.run("create -f chain.yaml --dry-run=client -o name", 1)
            .1
    }

    /// Returns the containers that `chain.yaml` renders.
    fn containers(&self) -> Vec<Value> {
        let (list, _) = self.run("create -f chain.yaml --dry-run=client -o json", 0);
        let list: Value = serde_json::from_str(&list).unwrap();
        let objects = list["items"].as_array().unwrap().iter();
        let pods = objects.filter_map(|object| object.pointer("/spec/template/spec/containers"));
        pods.flat_map(|containers| containers.as_array().unwrap().clone())
            .collect()
    }
}

fn chain_file(spec: &str) -> String {
    let version = chain_model::spec::chain_spec::API_VERSION;
    format!("apiVersion: {version}\nkind: Chain\nmetadata: {{name: demo}}\nspec:\n{spec}\n")
}

/// Creates a quota, and waits until it is enforced.
async fn add_quota(admin: &Connection, name: &str, hard: Value) {
    let kind = ApiKind::known("", "ResourceQuota").unwrap();
    let quota = json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": name}, "spec": {"hard": hard}});
    admin.create(&kind, &admin.namespace, &quota).await.unwrap();
    for _ in 0..300 {
        let live = admin.get(&kind, &admin.namespace, name).await.unwrap();
        if live.is_some_and(|quota| quota.pointer("/status/used").is_some()) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("quota {name} has no status");
}

#[test]
fn counts_that_cannot_work_are_refused_before_any_work() {
    let offline = Offline::new();
    let total = "at most 20000 orderers, peers and users";
    for (spec, expected) in [
        ("stack: fabric, orgs: [{name: a, peers: 100000}]", total),
        ("stack: fabric, orgs: [{name: a, users: 100000}]", total),
        (
            "stack: fabric, orgs: [{name: a, ordering: true, orderers: 99999999999}]",
            total,
        ),
        ("stack: fabric, orgs: 1000, peers: 1000", total),
        ("stack: evm, nodes: 10000", "node list"),
        (
            "stack: fabric, orgs: 101, channels: 1, chaincodes: 1000",
            "too many chaincode servers",
        ),
        ("nodes: 10000", "at most 1360"),
    ] {
        offline.spec(&format!("  {{{spec}}}"));
        let error = offline.refusal();
        assert!(error.contains(expected), "{spec}: {error}");
    }
    offline.spec("  {stack: fabric, orgs: [{name: a}]}");
    let (_, error) = offline.run("create -f chain.yaml --orgs 999999999 --dry-run=client", 1);
    error.assert_contains("expected at most 20000");
}

#[test]
fn an_option_file_that_is_too_large_is_not_cut_off() {
    let offline = Offline::new();
    offline.write("pw", &"a".repeat((1 << 20) + 1));
    let (_, error) = offline.run("create --kms-password-file pw --dry-run=client", 1);
    error.assert_contains("larger than 1 MiB");
}

#[test]
fn quoted_options_give_the_same_chain() {
    let offline = Offline::new();
    let quoted = r#"  stack: evm
  nodes: [{name: a}, {name: b, options: {validator: "false"}}]
  services:
    client: {options: {chainId: "4711", graphql: "true"}}
    consensus: {options: {blockPeriod: "2"}}"#;
    let genesis = |spec: &str, folder: &str| {
        offline.spec(spec);
        offline.run(
            &format!("create demo -f chain.yaml --output-dir {folder}"),
            0,
        );
        let text = std::fs::read_to_string(
            offline
                .0
                .path()
                .join(format!("{folder}/evm/demo/genesis.json")),
        )
        .unwrap();
        let genesis: serde_json::Value = serde_json::from_str(&text).unwrap();
        // The validator keys differ in each run, so compare only the length of `extraData`, which depends on the number of validators.
        let validators = genesis["extraData"].as_str().unwrap().len();
        (genesis["config"].clone(), validators)
    };
    let found = genesis(quoted, "quoted");
    assert_eq!(found.0["chainId"], 4711);
    assert_eq!(found, genesis(&quoted.replace('"', ""), "plain"));
}

#[test]
fn a_large_genesis_reaches_each_node_folder_unchanged() {
    let offline = Offline::new();
    let read = |path: &str| std::fs::read_to_string(offline.0.path().join(path)).unwrap();
    offline.run("create demo --stack evm --nodes 1 --output-dir first", 0);
    let mut genesis: Value = serde_json::from_str(&read("first/evm/demo/genesis.json")).unwrap();
    for number in 1000..16_000 {
        genesis["alloc"][format!("0x{number:040x}")] = json!({"balance": "1000000000000000000"});
    }
    let genesis = format!("{genesis:#}\n");
    assert!(genesis.len() > 1 << 20);
    offline.write("genesis.json", &genesis);
    offline.spec(
        "  stack: evm
  services: {client: {options: {genesis: genesis.json}}}
  nodes:
  - {name: a, services: {client: {options: {nodeKeyFile: first/evm/demo/node0/nodekey}}}}
  - {name: b, options: {validator: false}}",
    );
    offline.run("create demo -f chain.yaml --output-dir large", 0);
    for node in ["a", "b"] {
        assert!(read(&format!("large/evm/demo/{node}/genesis.json")) == genesis);
    }
    read("large/demo.yaml").assert_contains("chain-unpack");
}

#[test]
fn user_text_is_escaped_but_patches_and_references_of_plugins_are_not() {
    let offline = Offline::new();
    offline.spec(
        r"  stack: quorum
  nodes: 1
  services:
    client: {options: {extraArgs: ['--identity=a$$b', '--other=$(HOME)', '--plain=$5']}}
    privacy: {plugin: tessera, options: {javaOptions: '-Da=$(HOME) -Db=$$'}}
  patches:
  - target: {kind: StatefulSet}
    patch: {spec: {template: {spec: {containers: [{name: quorum, env: [{name: RAW, value: 'a$$b$(HOME)'}]}]}}}}",
    );
    let rendered = json!(offline.containers()).to_string();
    for expected in [
        "--identity=a$$$$b",
        "--other=$$(HOME)",
        "--plain=$5",
        "\"-Da=$$(HOME) -Db=$$$$\"",
        "\"a$$b$(HOME)\"",
    ] {
        assert!(rendered.contains(expected), "{expected}: {rendered}");
    }

    offline.spec("  {stack: fabric, channels: [one], chaincodes: [{name: cc, image: 'cc:1', env: {WORD: 'pa$$word'}}]}");
    let rendered = json!(offline.containers()).to_string();
    rendered.assert_contains("\"pa$$$$word\"");

    offline.spec("  {nodes: 1, services: {executor: executor_chaincode_ext}}");
    let rendered = json!(offline.containers()).to_string();
    rendered.assert_contains("\"$(COUCHDB_PASSWORD)\"");
}

#[test]
fn errors_in_yaml_do_not_show_passwords() {
    let offline = Offline::new();
    for options in [
        "options: {password: hunter2",
        "options: {password: \"hunter2}",
        "options: {password: a, password: hunter2}",
        "options: {password:hunter2}",
        "options: password=hunter2",
        "options:\n        password: *hunter2",
        "options:\n        password: !hunter2",
        "options:\n        password:hunter2",
        "options:\n        password: a\n          hunter2: b",
        "options:\n        anything: hunter2: b",
        "options:\n        blockInterval: postgres://ann:hunter2@db/one",
    ] {
        offline.spec(&format!("  services:\n    controller:\n      {options}"));
        let error = offline.refusal();
        assert!(error.contains("chain.yaml:"), "{options}: {error}");
        assert!(!error.contains("hunter2"), "{options}: {error}");
    }
}

#[test]
fn a_password_in_a_database_url_is_refused_for_new_chains_and_reported_for_others() {
    let offline = Offline::new();
    let with_url = |url: &str| {
        let privacy = format!("{{plugin: tessera, options: {{jdbcUrl: '{url}'}}}}");
        offline.spec(&format!(
            "  {{stack: quorum, nodes: 1, services: {{privacy: {privacy}}}}}"
        ));
    };
    for url in [
        "jdbc:postgresql://db/tm?user=ann&password=hunter2",
        "jdbc:mysql://ann:hunter2@db/tm",
        "jdbc:sqlserver://db;Password=hunter2",
        "jdbc:oracle:thin:ann/hunter2@db:1521:tm",
    ] {
        with_url(url);
        let error = offline.refusal();
        assert!(error.contains("`jdbcPasswordFile`"), "{url}: {error}");
        assert!(!error.contains("hunter2"), "{url}: {error}");
    }
    let apply = "apply -f chain.yaml --output-dir out";
    let warning = "`jdbcUrl` contains a password";
    with_url("jdbc:postgresql://db:5432/tm?user=ann@example");
    assert!(!offline.run(apply, 0).1.contains(warning));
    with_url("jdbc:postgresql://db/tm?password=hunter2");
    assert!(offline.run(apply, 0).1.contains(warning));
}

#[test]
fn a_path_in_a_flag_is_relative_to_the_working_directory() {
    let offline = Offline::new();
    offline.write("dir/chain.yaml", &chain_file("  nodes: 1"));
    let create = "create -f dir/chain.yaml --kms-password-file pw --dry-run=client -o name";
    offline.write("dir/pw", "the old place\n");
    offline.run(create, 0);
    // Empty the password file in `dir`. An empty password is an error, so success shows that the command read the file in the working
    // directory.
    offline.write("dir/pw", "");
    offline.write("pw", "the working directory\n");
    offline.run(create, 0);
}

#[test]
fn a_folder_refuses_only_a_change_that_breaks_quorum() {
    let offline = Offline::new();
    let apply = |nodes: u32, code| {
        offline
            .run(
                &format!("apply demo --stack evm --output-dir out --nodes {nodes}"),
                code,
            )
            .1
    };
    apply(7, 0);
    apply(6, 0);
    apply(2, 1).assert_contains("this change leaves 2");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quota_on_limits_accepts_a_chain_and_backup_checks_its_pod_before_a_node_stops() {
    let admin = plane().namespace("limits-quota").await;
    let tool = Tool::new(&admin.namespace);
    // Set the memory quota to the sum of the memory limits of Besu and the RPC proxy.
    add_quota(&admin, "memory", json!({"limits.memory": "1792Mi"})).await;
    tool.run("create demo --stack evm --nodes 1 --expose-type ClusterIP --wait");

    add_quota(&admin, "cpu", json!({"limits.cpu": "8"})).await;
    let pods = uids(&admin, "", "Pod").await;
    let file = tool.path("demo.age");
    let flags = "--volumes stop --allow-quorum-loss --timeout 20s";
    let backup = format!("backup demo -o {} -r {RECIPIENT} {flags}", file.display());
    let error = tool.fails(&backup, 1);
    error.assert_contains("no node was stopped");
    error.assert_contains("must specify limits.cpu");
    error.assert_lacks("limits.memory");
    assert_eq!(uids(&admin, "", "Pod").await, pods);
    tool.run("delete demo --purge -y");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_note_about_the_node_port_names_the_port_that_the_chain_gets() {
    let _usual = ports::USUAL_PORTS.lock().await;
    let admin = plane().namespace("limits-port").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create first --nodes 1 --publish-executor");
    let output = tool.output("create second --nodes 1 --publish-executor");
    let services = of_chain(&admin, "", "Service").await;
    let port = &services["second-node-port"]["spec"]["ports"][0]["nodePort"];
    tool.run("delete first --purge -y");
    tool.run("delete second --purge -y");
    let notes = text(&output.stderr);
    let note = notes.lines().find(|line| line.contains("controller_poc:"));
    assert!(note.unwrap().contains(&format!("port {port} ")), "{notes}");
}
