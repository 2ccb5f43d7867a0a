//! Interrupts a command when it writes to the API server, and checks that the next run finishes without data loss. `make test-all`
//! interrupts the command at every write.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::*;
use crate::support::sample::{count_points, sample};

/// Returns the UID of each key Secret, by name.
pub async fn vaults(connection: &Connection) -> BTreeMap<String, String> {
    list(connection, "", "Secret")
        .await
        .into_iter()
        .filter(|secret| secret["type"] == "chain.dev/vault")
        .map(|secret| {
            let name = secret["metadata"]["name"].as_str().unwrap().to_owned();
            (name, secret["metadata"]["uid"].as_str().unwrap().to_owned())
        })
        .collect()
}

/// Asserts, for each genesis validator, that a single key Secret holds both its key database and its address.
pub async fn every_validator_has_its_key(connection: &Connection, count: usize) {
    let config = list(connection, "", "ConfigMap")
        .await
        .into_iter()
        .find_map(|config_map| {
            let data = config_map["data"].as_object()?.clone();
            data.into_iter()
                .find(|(key, _)| key.ends_with("init_sys_config.toml"))
                .map(|(_, text)| text)
        })
        .expect("the genesis is in a ConfigMap");
    let config = config.as_str().unwrap();
    let (_, validators) = config.split_once("validators").unwrap();
    let named: Vec<&str> = validators
        .split('"')
        .filter(|part| part.starts_with("0x"))
        .collect();
    assert_eq!(named.len(), count, "{config}");
    let secrets = list(connection, "", "Secret").await;
    for address in named {
        let holds = |secret: &&Value| {
            secret["type"] == "chain.dev/vault"
                && secret["data"]["kms.node_address"].as_str() == Some(&BASE64.encode(address))
                && secret["data"]["kms.kms.db"]
                    .as_str()
                    .is_some_and(|db| db.len() > 10_000)
        };
        assert_eq!(
            secrets.iter().filter(holds).count(),
            1,
            "validator {address}"
        );
    }
}

/// Returns the names, data and specs of the stored objects, without the fields that differ between runs.
async fn picture(connection: &Connection) -> BTreeMap<String, Value> {
    let mut all = BTreeMap::new();
    let kinds = [
        ("", "ConfigMap"),
        ("", "Secret"),
        ("", "Service"),
        ("", "ServiceAccount"),
        ("", "PersistentVolumeClaim"),
        ("apps", "StatefulSet"),
        ("policy", "PodDisruptionBudget"),
        ("networking.k8s.io", "NetworkPolicy"),
    ];
    for (group, kind) in kinds {
        for (name, object) in of_chain(connection, group, kind).await {
            if name == "chain-crash" || name.starts_with("chain.crash.v") {
                continue;
            }
            let mut shown = serde_json::json!({"data": object["data"], "binaryData": object["binaryData"], "type": object["type"]});
            for path in [
                "/spec/template",
                "/spec/ports",
                "/spec/selector",
                "/spec/ingress",
                "/spec/maxUnavailable",
                "/spec/resources",
            ] {
                if let Some(value) = object.pointer(path) {
                    shown[path] = value.clone();
                }
            }
            let text = shown
                .to_string()
                .replace(&connection.namespace, "NAMESPACE");
            all.insert(
                format!("{kind}/{name}"),
                serde_json::from_str(&text).unwrap(),
            );
        }
    }
    all
}

fn fixed(mut command: Command) -> Command {
    command
        .env("CHAIN_TEST_SEED", "s")
        .env("CHAIN_TEST_NOW", "1700000000000");
    command
}

const CREATE: &str = "create crash --nodes 2 --expose-type ClusterIP";
const APPLY: &str = "apply crash --nodes 3 --expose-type ClusterIP";

/// A command to interrupt at each of its writes, and its setup.
struct Sweep {
    /// The commands that run to completion first.
    before: Vec<String>,
    /// The command to interrupt.
    line: String,
    /// The number of genesis validators that belong to this chain.
    own: usize,
    /// A lower bound for the number of points at which the command can be crashed. A smaller count would mean that the counting is broken.
    least: usize,
    /// The message that the retry may print if the interrupted run had already finished its work.
    done: Option<&'static str>,
    /// The random seed from which UIDs and private keys are generated.
    seed: &'static str,
}

impl Sweep {
    fn of(before: &[&str], line: &str) -> Self {
        Self {
            before: before.iter().map(|line| (*line).to_owned()).collect(),
            line: line.to_owned(),
            own: 2,
            least: 20,
            done: None,
            seed: "s",
        }
    }

    fn command(&self, tool: &Tool, line: &str) -> Command {
        let mut command = fixed(tool.command(line));
        command.env("CHAIN_TEST_SEED", self.seed);
        command
    }

    /// Creates a namespace and runs the setup commands in it.
    async fn prepared(&self, name: &str) -> (Connection, Tool) {
        let admin = plane().namespace(name).await;
        let tool = Tool::new(&admin.namespace);
        for line in &self.before {
            let output = self.command(&tool, line).output().unwrap();
            assert!(output.status.success(), "{line}: {}", text(&output.stderr));
        }
        (admin, tool)
    }
}

/// Runs the command to completion, and returns the number of crash points that it passed.
fn points(tool: &Tool, sweep: &Sweep) -> usize {
    let file = tool.path("points");
    let _ = std::fs::remove_file(&file);
    let output = sweep
        .command(tool, &sweep.line)
        .env("CHAIN_CRASH_COUNT", &file)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", text(&output.stderr));
    count_points(&std::fs::read_to_string(&file).unwrap_or_default())
}

/// Interrupts the command at crash point `at` and checks the cluster. Then reruns the command and checks the cluster again.
async fn stop_and_finish(at: usize, sweep: &Sweep, wanted: &BTreeMap<String, Value>) {
    let (admin, tool) = sweep.prepared("crash").await;
    let line = &sweep.line;
    let stopped = sweep
        .command(&tool, line)
        .env("CHAIN_CRASH_AT", at.to_string())
        .output()
        .unwrap();
    assert_eq!(
        stopped.status.code(),
        Some(86),
        "point {at}: {}",
        text(&stopped.stderr)
    );
    let left = vaults(&admin).await;
    let again = sweep.command(&tool, line).output().unwrap();
    let said = text(&again.stderr);
    let was_done = sweep.done.is_some_and(|done| said.contains(done));
    assert!(again.status.success() || was_done, "point {at}: {said}");
    let after = vaults(&admin).await;
    assert!(
        left.iter().all(|(name, uid)| after.get(name) == Some(uid)),
        "point {at}: a vault was written twice"
    );
    if sweep.own > 0 {
        every_validator_has_its_key(&admin, sweep.own).await;
    }
    let picture = picture(&admin).await;
    assert_eq!(
        picture.keys().collect::<Vec<_>>(),
        wanted.keys().collect::<Vec<_>>(),
        "point {at}"
    );
    for (name, value) in &picture {
        assert_eq!(Some(value), wanted.get(name), "point {at}: {name}");
    }
    if sweep.done.is_some() {
        return;
    }
    let third = sweep.command(&tool, line).output().unwrap();
    let said = text(&third.stdout);
    assert!(
        said.lines().all(|line| line.ends_with(" unchanged")),
        "point {at}: {said}"
    );
}

/// Interrupts the command at a sample of its crash points, and checks the recovery each time. Tests two crash points in parallel.
async fn all_points(sweep: Sweep) {
    let (admin, tool) = sweep.prepared("whole").await;
    let count = points(&tool, &sweep);
    assert!(
        count > sweep.least,
        "only {count} points: is this a build with --features crash-points?"
    );
    let wanted = std::sync::Arc::new(picture(&admin).await);
    let sweep = std::sync::Arc::new(sweep);
    let chosen = sample(1..=count);
    let mut workers = Vec::new();
    for share in chosen.chunks(chosen.len().div_ceil(2)) {
        let (wanted, share, sweep) = (wanted.clone(), share.to_vec(), sweep.clone());
        workers.push(tokio::spawn(async move {
            for at in share {
                stop_and_finish(at, &sweep, &wanted).await;
            }
        }));
    }
    for worker in workers {
        worker.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn create_stopped_at_each_write_is_finished_by_a_second_run() {
    all_points(Sweep::of(&[], CREATE)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn apply_stopped_at_each_write_is_finished_by_a_second_run() {
    all_points(Sweep::of(&[CREATE], APPLY)).await;
}

/// The export files of two parties. [`CREATE`] creates the chain of the first party, and the second party has joined that chain.
struct Bundles {
    /// Keeps the files from being deleted.
    _folder: tempfile::TempDir,
    first: String,
    second: String,
}

impl Bundles {
    async fn made() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let export = |tool: &Tool, party: &str| {
            let path = folder.path().join(format!("{party}.yaml"));
            let line = format!("export crash --party {party} --reach cluster");
            std::fs::write(&path, tool.run(&line)).unwrap();
            path.display().to_string()
        };
        let admin = plane().namespace("first").await;
        let tool = Tool::new(&admin.namespace);
        let output = fixed(tool.command(CREATE)).output().unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        let first = export(&tool, "first");
        let admin = plane().namespace("second").await;
        let tool = Tool::new(&admin.namespace);
        let output = fixed(tool.command(&joining(&first)))
            .env("CHAIN_TEST_SEED", "t")
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        let second = export(&tool, "second");
        Self {
            _folder: folder,
            first,
            second,
        }
    }
}

/// Returns the command that joins a network as a new chain with one node.
fn joining(bundle: &str) -> String {
    format!("join -f {bundle} --nodes 1 --expose-type ClusterIP")
}

#[tokio::test(flavor = "multi_thread")]
async fn join_of_a_new_chain_stopped_at_each_write_is_finished_by_a_second_run() {
    let bundles = Bundles::made().await;
    all_points(Sweep {
        own: 0,
        seed: "t",
        ..Sweep::of(&[], &joining(&bundles.first))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_a_party_taken_in_or_out_at_each_write_is_finished_by_a_second_run() {
    let bundles = Bundles::made().await;
    let join = format!("join -f {} --chain crash", bundles.second);
    let leave = "join --remove second --chain crash";
    all_points(Sweep {
        least: 8,
        ..Sweep::of(&[CREATE], &join)
    })
    .await;
    all_points(Sweep {
        least: 8,
        done: Some("no party `second` has joined"),
        ..Sweep::of(&[CREATE, &join], leave)
    })
    .await;
}

#[test]
fn a_folder_stopped_at_each_write_is_finished_by_a_second_run() {
    let tool = Tool::new("default");
    let run = |folder: &str, at: Option<usize>| {
        let folder = tool.path(folder);
        let mut command = fixed(tool.command("create crash --nodes 2"));
        command
            .arg("--output-dir")
            .arg(&folder)
            .env("CHAIN_CRASH_COUNT", folder.with_extension("points"));
        if let Some(at) = at {
            command.env("CHAIN_CRASH_AT", at.to_string());
        }
        (command.output().unwrap(), folder)
    };
    let files = |folder: &std::path::Path| {
        let mut all = BTreeMap::new();
        let mut open = vec![folder.to_path_buf()];
        while let Some(next) = open.pop() {
            for entry in std::fs::read_dir(&next).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    open.push(path);
                } else {
                    let name = path.strip_prefix(folder).unwrap().display().to_string();
                    // Identify the entries that differ between runs. The chain state and the revisions contain an author and a timestamp,
                    // and `written.json` contains their digests.
                    let is_record = ["head.json", "written.json", "revisions", "gitops/chain"];
                    if !is_record.iter().any(|record| name.contains(record)) {
                        all.insert(name, std::fs::read(&path).unwrap());
                    }
                }
            }
        }
        all
    };
    let (output, whole) = run("whole", None);
    assert!(output.status.success(), "{}", text(&output.stderr));
    let count = std::fs::read_to_string(whole.with_extension("points"))
        .unwrap()
        .lines()
        .count();
    assert!(count > 20, "only {count} points");
    let wanted = files(&whole);
    for at in sample(1..=count) {
        let name = format!("stop{at}");
        let (output, _) = run(&name, Some(at));
        assert_eq!(
            output.status.code(),
            Some(86),
            "point {at}: {}",
            text(&output.stderr)
        );
        let (output, folder) = run(&name, None);
        assert!(
            output.status.success(),
            "point {at}: {}",
            text(&output.stderr)
        );
        let found = files(&folder);
        assert_eq!(
            found.keys().collect::<Vec<_>>(),
            wanted.keys().collect::<Vec<_>>(),
            "point {at}"
        );
        assert!(found == wanted, "point {at}: a file differs");
    }
}
