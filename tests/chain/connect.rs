//! `kubectl chain connect`: printed settings, commands, forwarding, and the Secret for pods.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_rehearsal::TextAssertions as _;
use rustix::process::{Pid, Signal, kill_process};

use super::*;
use crate::support::operator::Operator;

const CREATE: &str = "create demo --stack quorum --nodes 2";

async fn secret(user: &Operator, name: &str) -> Option<BTreeMap<String, String>> {
    let secret = user.of_chain("", "Secret").await.remove(name)?;
    let decode = |value: &Value| text(&BASE64.decode(value.as_str().unwrap()).unwrap());
    let data = secret["data"].as_object().unwrap().iter();
    Some(
        data.map(|(key, value)| (key.clone(), decode(value)))
            .collect(),
    )
}

/// Starts `connect` with a shell script, and returns the first line that the script prints.
fn start_script(user: &Operator, script: &str) -> (Child, String) {
    let mut command = user.program();
    command.args(user.command("connect demo").get_args());
    command.args(["--", "sh", "-c", script]);
    let piped = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = piped.spawn().unwrap();
    let mut line = String::new();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    output.read_line(&mut line).unwrap();
    (child, line.trim().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_name_their_addresses_and_hold_no_node_key() {
    let user = Operator::new(plane(), "connect-settings").await;
    user.run(CREATE);
    let (_, env, notes) = user.output("connect demo -o env");
    let url = format!("http://demo-rpc.{}.svc:8545", user.admin.namespace);
    env.assert_contains(&format!("export ETH_RPC_URL={url}\n"));
    env.assert_contains("export PRIVATE_KEY=0x");
    notes.assert_contains("only inside the cluster");
    let local = user.run("connect demo -o json --addresses local");
    let parsed: Value = serde_json::from_str(&local).unwrap();
    assert_eq!(parsed["variables"]["ETH_RPC_URL"], "http://127.0.0.1:8545");
    let secrets = user.of_chain("", "Secret").await;
    let of_nodes: Vec<_> = secrets
        .keys()
        .filter(|name| name.contains("-vault-node"))
        .collect();
    assert_eq!(of_nodes.len(), 2);
    for name in of_nodes {
        let items = secret(&user, name).await.unwrap().into_iter();
        for (_, key) in items.filter(|(name, _)| name.contains("nodekey")) {
            assert!(!local.contains(key.trim()) && !env.contains(key.trim()));
        }
        // Delete the node's key Secret, to check that `connect` works without it.
        user.kubectl(&["delete", "secret"], name);
    }
    assert_eq!(user.run("connect demo -o env"), env);
    let unknown = user.fails("connect demo -o env --user nobody");
    unknown.assert_contains("funded");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_receives_signals_and_connections_follow_ready_nodes() {
    let pods = plane().pods_folder();
    let user = Operator::new(plane(), "connect-forward").await;
    user.run(CREATE);
    user.run("wait demo --for condition=NodesReady");
    let names: Vec<String> = user.of_chain("", "Pod").await.into_keys().collect();
    for name in names.clone() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let ports = pods.join(&user.admin.namespace).join(&name).join("ports");
        std::fs::create_dir_all(&ports).unwrap();
        let port = server.local_addr().unwrap().port();
        std::fs::write(ports.join("8545"), port.to_string()).unwrap();
        std::thread::spawn(move || {
            for stream in server.incoming() {
                stream.unwrap().write_all(name.as_bytes()).unwrap();
            }
        });
    }
    let script = "trap 'exit 42' TERM; echo $ETH_RPC_URL; while :; do sleep 0.1; done";
    let (mut child, url) = start_script(&user, script);
    let answer = || {
        let mut stream = TcpStream::connect(url.strip_prefix("http://").unwrap()).unwrap();
        let mut name = vec![0; names[0].len()];
        stream.read_exact(&mut name).map(|()| text(&name)).ok()
    };
    let before = answer();
    let workload = format!("statefulset/{}", names[0].strip_suffix("-0").unwrap());
    user.kubectl(&["scale", "--replicas=0"], &workload);
    wait_until_gone(&user.admin, &names[0]).await;
    let after = answer();
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(42));
    assert_eq!(
        [before.as_ref(), after.as_ref()],
        [names.first(), names.last()]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_is_a_setting_of_the_chain() {
    let user = Operator::new(plane(), "connect-secret").await;
    let file = "metadata: {name: demo}\nspec: {stack: quorum, nodes: 1}\n";
    user.write_file("chain.yaml", file);
    user.run("create -f chain.yaml");
    let workloads = async || {
        let all = user.of_chain("apps", "StatefulSet").await.into_values();
        all.map(|set| set["spec"].clone()).collect::<Vec<_>>()
    };
    let before = workloads().await;

    user.kubectl(&["create", "secret", "generic"], "demo-other");
    let refused = user.fails("connect demo --secret other");
    refused.assert_contains("demo-other");
    assert!(!user.run("get demo -o yaml").contains("connectSecrets"));

    let printed = user.run("connect demo --secret app");
    printed.assert_contains("secret/demo-app created");
    let data = secret(&user, "demo-app").await.unwrap();
    let env = user.run("connect demo -o env");
    env.assert_contains(&format!("PRIVATE_KEY={}\n", data["PRIVATE_KEY"]));
    assert_eq!(workloads().await, before);

    user.run("apply -f chain.yaml");
    user.run("create -f chain.yaml");
    assert_eq!(secret(&user, "demo-app").await.as_ref(), Some(&data));
    user.run("rollback demo");
    assert_eq!(secret(&user, "demo-app").await, None);
    user.run("rollback demo");
    assert_eq!(secret(&user, "demo-app").await.as_ref(), Some(&data));
    user.run("connect demo --remove-secret app");
    assert_eq!(secret(&user, "demo-app").await, None);
    let unknown = user.fails("connect demo --remove-secret app");
    unknown.assert_contains("has no connection Secret `app`");

    user.write_file(
        "chain.yaml",
        &file.replace("1}", "1, connectSecrets: {app: {}}}"),
    );
    user.run("apply -f chain.yaml");
    assert_eq!(secret(&user, "demo-app").await, Some(data));
    user.run("delete demo -y");
    assert_eq!(secret(&user, "demo-app").await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_secret_keeps_its_user_and_is_not_printed() {
    let user = Operator::new(plane(), "connect-user").await;
    user.run("create f --stack fabric --orgs org1,org2 --peers 1 --namespaces one");
    user.run("connect f --secret app");
    let before = secret(&user, "f-app").await.unwrap();
    for flags in ["--dry-run=client -o yaml", "-o yaml"] {
        let objects = user.run(&format!("apply f --orgs org2,org1 {flags}"));
        objects.assert_contains("kind: StatefulSet");
        objects.assert_lacks("kind: Secret");
    }
    assert_eq!(secret(&user, "f-app").await.unwrap(), before);
}

#[tokio::test(flavor = "multi_thread")]
async fn create_ends_with_the_connect_command() {
    let user = Operator::new(plane(), "connect-hint").await;
    let (_, _, notes) = user.output("create demo --nodes 1 --expose-type ClusterIP --wait");
    let command = format!("kubectl chain connect demo -n {}\n", user.admin.namespace);
    notes.assert_ends_with(&format!("to connect an application, run: {command}"));
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_temporary_and_the_secret_follows_a_renewal() {
    let user = Operator::new(plane(), "connect-renew").await;
    user.run("create demo --stack fabric --orgs org1 --peers 1 --namespaces one --wait");
    let script = r#"echo "$CERT_DIRECTORY_PATH/cert.pem"; read -r line; exit 7"#;
    let (mut child, path) = start_script(&user, script);
    let certificate = std::fs::read_to_string(&path);
    assert_eq!(child.wait().unwrap().code(), Some(7));
    assert!(!PathBuf::from(path).exists());

    let pod = user.run("connect demo --secret app --user User1@org1");
    pod.assert_contains("mountPath: /var/run/secrets/chain/demo-app");
    let stored = async || {
        let mut data = secret(&user, "demo-app").await.unwrap().into_iter();
        let found = data.find(|(key, _)| key.ends_with("signcerts_cert.pem"));
        found.unwrap().1
    };
    let before = stored().await;
    assert_eq!(before, certificate.unwrap());
    user.run("run cert-renew --chain demo");
    let after = stored().await;
    assert_ne!(after, before);
    user.run("connect demo --dir wallet");
    let wallet = user.home.path().join("wallet");
    let saved = wallet.join("peerOrganizations/org1/users/User1@org1/msp/signcerts/cert.pem");
    assert_eq!(std::fs::read_to_string(saved).unwrap(), after);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stack_without_the_hook_gets_a_clear_error() {
    let user = Operator::new(plane(), "connect-none").await;
    user.run(&operations::pebble("create", "brook"));
    for flags in ["-o env", "--secret app"] {
        let error = user.fails(&operations::with_plugins(&format!("connect brook {flags}")));
        error.assert_contains("stack `pebble` does not provide connection settings");
    }
}

#[test]
fn a_public_folder_does_not_contain_the_secret() {
    let tool = Tool::new("team");
    let (file, folder) = (tool.path("chain.yaml"), tool.path("out"));
    let spec = "spec: {stack: quorum, nodes: 1, connectSecrets: {app: {}}}";
    std::fs::write(&file, spec).unwrap();
    let (file, out) = (file.display(), folder.display());
    tool.run(&format!(
        "create demo -f {file} --output-dir {out} --no-secrets"
    ));
    let mut public = BTreeMap::new();
    guests::collect(&folder, "".as_ref(), &mut public);
    assert!(public.contains_key("demo.yaml"));
    let leaked = public.iter().find(|(_, text)| text.contains("PRIVATE_KEY"));
    assert_eq!(leaked.map(|(name, _)| name), None);
    let private = std::fs::read_to_string(tool.path("out.secrets/demo-secrets.yaml"));
    private.unwrap().assert_contains("PRIVATE_KEY");
}
