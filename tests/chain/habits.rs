//! The commands, flags and argument forms that kubectl users expect.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::sync::mpsc;
use std::time::Duration;

use chain_rehearsal::TextAssertions as _;
use chain_runtime::Catalog;
use kubectl_chain::app::{self, Command as Verb};
use kubectl_chain::cli::selector;
use kubectl_chain::ui::jsonpath::Template;
use serde_json::json;

use super::*;

const SMALL: &str = "--nodes 3 --expose-type ClusterIP";

fn parse(line: &str) -> Result<Verb, clap::Error> {
    let words = std::iter::once("kubectl-chain").chain(line.split_whitespace());
    app::parse(words, &Catalog::built_in().unwrap()).map(|(cli, _)| cli.command)
}

/// Runs a command that must succeed, and returns its stdout and stderr.
fn streams(tool: &Tool, line: &str) -> (String, String) {
    let output = tool.output(line);
    assert!(output.status.success(), "{line}\n{}", text(&output.stderr));
    (text(&output.stdout), text(&output.stderr))
}

#[test]
fn every_command_on_a_chain_accepts_the_chain_flag() {
    let program = app::command(&Catalog::default());
    let mut without: Vec<&str> = program
        .get_subcommands()
        .filter(|verb| {
            verb.get_arguments()
                .all(|arg| arg.get_long() != Some("chain"))
        })
        .map(clap::Command::get_name)
        .collect();
    without.sort_unstable();
    // List the commands that do not have this flag. `set` has the flag on its subcommand instead, and the other listed commands do not
    // operate on a chain.
    assert_eq!(
        without.join(" "),
        "completion convert explain manual options plugin schema set version"
    );
}

#[test]
fn a_chain_is_named_by_argument_flag_or_both() {
    for form in [
        "a",
        "chain/a",
        "--chain a",
        "--chain=chain/a",
        "chain/a --chain a",
    ] {
        let Ok(Verb::Delete(delete)) = parse(&format!("delete {form}")) else {
            panic!("delete {form}");
        };
        assert_eq!(delete.name, "a");
        let Ok(Verb::Apply(apply)) = parse(&format!("apply {form} --peers 3")) else {
            panic!("apply {form}");
        };
        assert_eq!(apply.name.as_deref(), Some("a"));
        let Ok(Verb::Rollback(rollback)) = parse(&format!("rollback {form} --wait 3")) else {
            panic!("rollback {form}");
        };
        assert_eq!((rollback.name.as_str(), rollback.revision), ("a", Some(3)));
    }
    for verb in ["create", "rollback", "status"] {
        let error = parse(&format!("{verb} b --chain a"))
            .unwrap_err()
            .to_string();
        error.assert_contains("name different chains");
    }
    assert!(parse("delete").is_err());
    assert!(parse("get --chain a -l env=prod").is_err());
}

#[test]
fn flags_may_separate_positional_arguments() {
    let Ok(Verb::PortForward(forward)) = parse("port-forward a -n x node0 --address ::1 rpc")
    else {
        panic!("port-forward was refused");
    };
    assert_eq!(forward.words, ["a", "node0", "rpc"]);
    assert!(parse("port-forward node0 -n x").is_err());
}

#[test]
fn jsonpath_templates_have_the_syntax_of_kubectl() {
    let document = json!({"kind": "List", "items": [
        {"name": "a", "size": 1.5, "labels": {"app.io/part-of": "x"}, "up": true},
        {"name": "b}", "size": 4, "ports": [1, 2], "up": false},
    ]});
    for (template, expected) in [
        ("kind is {.kind}", "kind is List"),
        ("{$.items[*].name}", "a b}"),
        ("{.items[-1].ports}|{.items[0:1].name}", "[1,2]|a"),
        ("{..name}", "a b}"),
        ("{.items[0]['name','size']}", "a 1.5"),
        (r"{.items[0].labels.app\.io/part-of}", "x"),
        (r#"{.items[?(@.name=="b}")].size}"#, "4"),
        (r"{.items[?(@.labels.app\.io/part-of=='x')].name}", "a"),
        ("{.items[?(@.size > 1.6)].up}", "false"),
        ("{.items[?(@.ports)].name}", "b}"),
        ("{.missing.field}", ""),
        (
            r#"{range .items[*]}{.name}{'\t'}{range .ports[*]}{@},{end}{"\n"}{end}"#,
            "a\t\nb}\t1,2,\n",
        ),
    ] {
        let parsed: Template = template.parse().unwrap();
        assert_eq!(parsed.render(&document), expected, "{template}");
    }
    let deep = "{range .a}".repeat(10_000);
    for invalid in ["", "{.a", "{range .a}", "{end}", "{.a[}", "{a}", &deep] {
        assert!(invalid.parse::<Template>().is_err(), "{invalid}");
    }
}

#[test]
fn label_selectors_have_the_syntax_of_kubectl() {
    let parsed = selector::parse("a=1, b==2,c!=3,x.io/d in (4, 5),e notin (6),f,!g").unwrap();
    assert_eq!(
        parsed.to_string(),
        "a=1,b=2,c!=3,x.io/d in (4,5),e notin (6),f,!g"
    );
    for invalid in ["=1", "a=1,", "a in (1", "a of (1)", "a b", "a=1=2"] {
        assert!(selector::parse(invalid).is_err(), "{invalid}");
    }
}

#[test]
fn run_prints_json_without_a_cluster() {
    let home = tempfile::tempdir().unwrap();
    let run = |line: &str| -> Value {
        let mut command = launcher::command(home.path());
        command.args(line.split(' ')).current_dir(home.path());
        let output = command.output().unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        serde_json::from_slice(&output.stdout).unwrap()
    };
    let list = run("run --stack cita-cloud -o json");
    let mut items = list["items"].as_array().unwrap().iter();
    assert!(items.any(|item| item["name"] == "account-create"), "{list}");
    let result = run("run --stack cita-cloud -o json account-create");
    let file = result["files"][0].as_str().unwrap();
    assert!(home.path().join(file).is_file(), "{result}");
}

#[tokio::test(flavor = "multi_thread")]
async fn chains_are_listed_selected_and_described() {
    let admin = plane().namespace("habits-read").await;
    let tool = Tool::new(&admin.namespace);
    let file = tool.path("chain.yaml");
    let mut chain: Value =
        serde_yaml::from_str(&tool.run(&format!("create prod {SMALL} -o spec"))).unwrap();
    chain["metadata"]["labels"] = json!({"env": "prod"});
    std::fs::write(&file, chain.to_string()).unwrap();
    tool.run(&format!("create -f {} --wait", file.display()));
    let (_, notes) = streams(
        &tool,
        &format!("create --chain test --stack quorum {SMALL} --wait"),
    );
    notes.assert_contains("GoQuorum has been unsupported");

    assert_eq!(tool.run("list -o name"), "chain/prod\nchain/test\n");
    assert_eq!(tool.run("get -l env!=prod -o name"), "chain/test\n");
    assert_eq!(tool.run("get chain/prod -o jsonpath={.spec.nodes}"), "3");
    let names = tool.run("status -l env=prod -o jsonpath={.items[*].name}");
    assert_eq!(names, "prod");
    assert_eq!(
        tool.run("wait -l env --for=condition=NodesReady"),
        "chain/prod condition met\n"
    );
    tool.fails("status -l env=none", 1)
        .assert_contains("label selector");
    assert_eq!(
        streams(&tool, "status test").1,
        "",
        "the notice is not repeated"
    );

    let description = tool.run("describe prod");
    for part in [
        "Name:         prod\n",
        "Labels:       env=prod\n",
        "\n  nodes: 3\n",
        "3/3 nodes ready",
        "Endpoints:\n  NODE",
        "Events:\n  LAST SEEN",
    ] {
        assert!(description.contains(part), "{part}\n{description}");
    }
    let events: Value = serde_json::from_str(&tool.run("events prod node1 -o json")).unwrap();
    assert_eq!(events["items"][0]["node"], "node1", "{events}");
    let result: Value = serde_json::from_str(&tool.run("run prod raft-voters -o json")).unwrap();
    assert!(
        result["text"].as_str().unwrap().starts_with("2 of 3"),
        "{result}"
    );
    tool.fails("delete test --chain prod --purge -y", 1);
    tool.run("delete chain/prod --purge -y");
    tool.run("delete --chain test --purge -y");
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_stop_start_and_set_image_can_wait() {
    let admin = plane().namespace("habits-stop").await;
    let tool = Tool::new(&admin.namespace);
    tool.run(&format!("create a {SMALL} --wait"));
    let history = tool.run("history -o json");
    let preview = tool.run("stop node0 --dry-run");
    preview.assert_starts_with("statefulset.apps/a-0 configured (server dry run)\n");
    assert_eq!(preview.lines().count(), 2, "{preview}");
    assert_eq!(tool.run("history -o json"), history);
    tool.fails("stop node0 node1 --dry-run", 1)
        .assert_contains("--allow-quorum-loss");

    let (changed, notes) = streams(&tool, "stop chain/a --wait node0 --timeout 1m");
    assert_eq!(changed, "statefulset.apps/a-0 configured\n");
    notes.assert_lacks("only inside the cluster");
    assert!(!of_chain(&admin, "", "Pod").await.contains_key("a-0-0"));
    let error = tool.fails("wait --for=condition=Stopped --timeout=0", 1);
    error.assert_contains("not stopped: node1, node2");

    tool.run("start node0 --wait");
    assert_eq!(tool.run("status a -o jsonpath={.ready}"), "3");
    tool.run("set image kms=mirror/kms:v2 --wait --timeout 1m");
    let pods = of_chain(&admin, "", "Pod").await;
    let updated = pods
        .values()
        .filter(|pod| pod["spec"].to_string().contains("mirror/kms:v2"));
    assert_eq!(updated.count(), 3);

    tool.run("stop --all");
    tool.run("wait a --for=condition=Stopped");
    tool.fails("wait a --timeout=1s", 1)
        .assert_contains("the chain is stopped");
    tool.run("delete a --purge -y");
}

#[tokio::test(flavor = "multi_thread")]
async fn scale_changes_an_existing_chain_and_get_watches_it() {
    let admin = plane().namespace("habits-scale").await;
    let tool = Tool::new(&admin.namespace);
    tool.fails("scale a --replicas 4", 1)
        .assert_contains("no chain `a`");
    tool.fails("scale a", 1).assert_contains("needs a count");
    tool.fails("wait a", 1);
    tool.fails("wait a --for=create --timeout=0", 1);
    tool.run(&format!("create a {SMALL}"));
    assert_eq!(
        tool.run("wait chain/a --for=condition=NodesReady"),
        "chain/a condition met\n"
    );
    // `wait` must fail, because no node responds although the simulated pods are ready.
    let mut wait = tool.command("wait a --timeout=0");
    let result = wait.env_remove("CHAIN_TEST_EMPTY_PODS").assert().code(1);
    text(&result.get_output().stderr).assert_contains("node0");

    let mut watch = launcher::process(launcher::PROGRAM, tool.path(""))
        .args(["get", "-w", "-n", &admin.namespace])
        .env("KUBECONFIG", &plane().kubeconfig)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (sender, receiver) = mpsc::channel();
    let stdout = BufReader::new(watch.stdout.take().unwrap());
    std::thread::spawn(move || {
        stdout
            .lines()
            .try_for_each(|line| sender.send(line.ok()?).ok())
    });
    let next = || receiver.recv_timeout(Duration::from_secs(30)).ok();
    let (headers, first) = (next(), next());
    let scaled = tool.output("scale --replicas 4");
    let nodes = |line: &str| line.split_whitespace().nth(3).map(ToOwned::to_owned);
    let changed = std::iter::from_fn(next).find(|line| nodes(line).as_deref() != Some("3"));
    watch.kill().unwrap();
    watch.wait().unwrap();
    assert!(scaled.status.success(), "{}", text(&scaled.stderr));
    assert!(headers.unwrap().starts_with("NAME"));
    assert_eq!(nodes(&first.unwrap()).unwrap(), "3");
    assert_eq!(nodes(&changed.unwrap()).unwrap(), "4");

    tool.run("wait a --for=jsonpath={.ready}=4");
    tool.fails("scale a --peers 3", 1).assert_contains("fabric");
    tool.run("delete a -y");
    tool.run("wait a --for=delete");
    tool.fails("scale a --nodes 3", 1)
        .assert_contains("was deleted");
    tool.run("delete a --purge -y");
    tool.run("wait a --for=delete --timeout=0");
}

#[tokio::test(flavor = "multi_thread")]
async fn run_omits_internal_hooks_and_aligns_tables() {
    let admin = plane().namespace("habits-run").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create demo --stack evm --nodes 2 --client-image example/besu:99.1 --wait");
    let listed = tool.run("run");
    listed.assert_contains("\nvalidators ");
    for hidden in ["catch-up", "health", "accept"] {
        listed.assert_lacks(&format!("\n{hidden} "));
    }
    tool.fails("run orderer-add", 1)
        .assert_contains("did you mean `add-validator`?");
    tool.run("status").assert_contains(": besu 99.1, formed");
    tool.run("status -o json")
        .assert_contains("\"stack\": \"evm\"");
    tool.run("run -o json").assert_contains("\"catch-up\"");

    let table = tool.run("run endpoints");
    let mut lines = table.lines();
    let header = lines.next().unwrap();
    let columns: Vec<&str> = header.split_whitespace().collect();
    assert_eq!(columns, ["NODE", "PORT", "INTERNAL", "EXTERNAL"]);
    let offsets: Vec<_> = lines.map(|line| line.find("demo-node")).collect();
    assert_eq!(offsets, [header.find("INTERNAL"); 10], "{table}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_warning_of_the_api_server_is_shown_once() {
    let admin = plane().namespace("habits-warning").await;
    let tool = Tool::new(&admin.namespace);
    let rule = "{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}";
    let file = tool.path("chain.yaml");
    std::fs::write(
        &file,
        format!(
            "spec: {{stack: evm, nodes: 2, placement: {{topologySpreadConstraints: [{rule}]}}}}"
        ),
    )
    .unwrap();
    for line in [
        &format!("create demo -f {} --wait", file.display()),
        "doctor --no-probe",
    ] {
        let warnings = text(&tool.output(line).stderr);
        assert_eq!(
            warnings.matches("warning: Kubernetes: ").count(),
            1,
            "{line}: {warnings}"
        );
        warnings.assert_contains("labelSelector");
    }
}
