//! Tests access to nodes by name, and small everyday changes.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::process::Stdio;

use super::*;
use chain_rehearsal::TextAssertions as _;

/// Runs the program with `words` after the namespace flag, because everything after `--` belongs to the remote command.
fn in_namespace(tool: &Tool, words: &[&str]) -> Output {
    tool.command("").args(words).output().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_is_reached_by_its_name() {
    let pods = plane().pods_folder();
    let admin = plane().namespace("touch").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create touch --nodes 1 --expose-type ClusterIP --wait");
    let folder = pods.join(&admin.namespace).join("touch-0-0");

    let output = in_namespace(&tool, &["exec", "node0", "--", "printenv", "POD_NAME"]);
    assert_eq!(text(&output.stdout), "touch-0-0\n", "{output:?}");
    let named = ["exec", "-i", "touch", "node0", "-c", "kms", "--", "cat"];
    let output = tool
        .command("")
        .args(named)
        .write_stdin("typed")
        .output()
        .unwrap();
    assert_eq!(text(&output.stdout), "typed", "{output:?}");
    let output = in_namespace(&tool, &["exec", "node0", "--", "sh", "-c", "exit 7"]);
    assert_eq!(output.status.code(), Some(7));
    let said = text(&output.stderr);
    said.assert_ends_with("command terminated with exit code 7\n");

    let local = tool.path("file");
    std::fs::write(&local, "content").unwrap();
    let path = local.display();
    tool.run(&format!("cp {path} node0:copied"));
    let copied = std::fs::read_to_string(folder.join("copied")).unwrap();
    assert_eq!(copied, "content");
    tool.run(&format!("cp node0:copied {path}.back"));
    let back = std::fs::read_to_string(format!("{path}.back")).unwrap();
    assert_eq!(back, "content");
    let missing = tool.fails(&format!("cp node0:nothing {path}.none"), 1);
    missing.assert_contains("nothing");

    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    std::fs::create_dir_all(folder.join("ports")).unwrap();
    std::fs::write(folder.join("ports/4321"), port.to_string()).unwrap();
    let answering = std::thread::spawn(move || {
        let (mut stream, _) = server.accept().unwrap();
        let mut asked = [0; 4];
        stream.read_exact(&mut asked).unwrap();
        stream.write_all(b"pong").unwrap();
        asked
    });
    let made = tool.command("port-forward node0 :4321");
    let mut command = launcher::with_variables(launcher::PROGRAM, made.get_envs());
    command.args(made.get_args()).stdout(Stdio::piped());
    let mut forwarding = command.spawn().unwrap();
    let mut line = String::new();
    let mut said = BufReader::new(forwarding.stdout.take().unwrap());
    said.read_line(&mut line).unwrap();
    let address = line.strip_prefix("Forwarding from ").unwrap();
    let (address, remote) = address.trim().split_once(" -> ").unwrap();
    assert_eq!(remote, "4321");
    let mut stream = std::net::TcpStream::connect(address).unwrap();
    stream.write_all(b"ping").unwrap();
    let mut answer = [0; 4];
    stream.read_exact(&mut answer).unwrap();
    assert_eq!((&answer, &answering.join().unwrap()), (b"pong", b"ping"));
    forwarding.kill().unwrap();
    forwarding.wait().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_restart_replaces_pods_and_changes_nothing() {
    let admin = plane().namespace("again").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create again --nodes 3 --expose-type ClusterIP --wait");
    let before = uids(&admin, "", "Pod").await;
    let said = tool.run("restart node0");
    assert_eq!(said, "statefulset.apps/again-0 restarted\n");
    let after = uids(&admin, "", "Pod").await;
    assert_ne!(before["again-0-0"], after["again-0-0"]);
    assert_eq!(before["again-1-0"], after["again-1-0"]);
    let said = tool.run("apply again");
    assert!(
        said.lines().all(|line| line.ends_with(" unchanged")),
        "a restart is no change:\n{said}"
    );
    tool.fails("restart again", 1).assert_contains("--all");

    tool.run("set image consensus=registry.example/consensus:v2");
    let sets = of_chain(&admin, "apps", "StatefulSet").await;
    for (name, set) in sets {
        let containers = set["spec"]["template"]["spec"]["containers"].to_string();
        assert!(
            containers.contains("registry.example/consensus:v2"),
            "{name}"
        );
    }
    let unknown = tool.fails("set image nothing=x:1", 1);
    unknown.assert_contains("consensus");

    let shown = tool.run("status again -A");
    let place = format!("chain/again in {}", admin.namespace);
    shown.assert_contains(&place);
    let mut events = (0..50).map(|_| tool.run("events node0"));
    let events = events.find(|shown| shown.contains("SuccessfulCreate"));
    assert!(events.unwrap().contains("statefulset/again-0"));
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_wrong_is_found_and_repaired() {
    let admin = plane().namespace("doctor").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create ill --nodes 2 --expose-type ClusterIP --wait");
    let healthy = tool.run("doctor --no-probe");
    healthy.assert_lacks("error: ");

    let kind = ApiKind::known("", "Service").unwrap();
    let conditions = chain_cluster::request::Preconditions::default();
    admin
        .delete(&kind, &admin.namespace, "ill-1", &conditions)
        .await
        .unwrap();
    let output = tool.output("doctor ill");
    let found = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{found}");
    found.assert_contains("error: missing: service/ill-1");
    found.assert_contains("  kubectl chain apply ill -n");
    let output = tool.output("doctor ill -o json");
    let document: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(document["findings"][0]["severity"], "error");

    let repaired = tool.run("doctor ill --fix --no-probe");
    repaired.assert_contains("service/ill-1 created");
    assert!(of_chain(&admin, "", "Service").await.contains_key("ill-1"));
}
