//! Tests chains that Argo CD or Flux applies. kubectl simulates both tools, with their field managers and tracking metadata.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use chain_cluster::Connection;
use chain_rehearsal::TextAssertions as _;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::chain::plane::plane;
use crate::chain::{Tool, of_chain, text};

const ARGO_CD: &str = "argocd-controller";
const FLUX: &str = "kustomize-controller";

const KINDS: [(&str, &str); 8] = [
    ("apps", "StatefulSet"),
    ("", "ConfigMap"),
    ("", "PersistentVolumeClaim"),
    ("", "Secret"),
    ("", "Service"),
    ("", "ServiceAccount"),
    ("networking.k8s.io", "NetworkPolicy"),
    ("policy", "PodDisruptionBudget"),
];

fn documents(path: &Path) -> Vec<Value> {
    let content = std::fs::read_to_string(path).unwrap();
    let all = serde_yaml::Deserializer::from_str(&content);
    all.map(|document| Value::deserialize(document).unwrap())
        .collect()
}

/// Returns the objects that `kustomization.yaml` in a folder lists.
fn build(folder: &Path) -> Vec<Value> {
    let kustomization = documents(&folder.join("kustomization.yaml"));
    let resources = kustomization[0]["resources"].as_array().unwrap().iter();
    resources
        .flat_map(|path| documents(&folder.join(path.as_str().unwrap())))
        .collect()
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

fn reference(object: &Value) -> String {
    format!("{}/{}", object["kind"].as_str().unwrap(), name(object))
}

fn write_folder(tool: &Tool, line: &str) {
    let folder = tool.path("demo");
    tool.run(&format!(
        "{line} --no-secrets --output-dir {}",
        folder.display()
    ));
}

/// Returns the names of the `ConfigMaps` in the volumes of workloads.
fn mounted<'a>(workloads: impl IntoIterator<Item = &'a Value>) -> BTreeSet<String> {
    let volumes = workloads
        .into_iter()
        .filter_map(|workload| workload["spec"]["template"]["spec"]["volumes"].as_array())
        .flatten();
    let sources = volumes.flat_map(|volume| {
        let projected = volume["projected"]["sources"].as_array();
        projected.into_iter().flatten().chain([volume])
    });
    sources
        .filter_map(|source| source["configMap"]["name"].as_str().map(str::to_owned))
        .collect()
}

/// A chain named `demo` that a simulated Argo CD or Flux syncs from the output folder.
struct Synced {
    admin: Connection,
    tool: Tool,
    manager: &'static str,
    /// The objects that Argo CD or Flux applied in the last sync, and may prune in the next sync.
    prunable: BTreeSet<String>,
}

impl Synced {
    async fn new(test: &str, manager: &'static str) -> Self {
        let admin = plane().namespace(&format!("gitops-{test}")).await;
        let mut chain = Self {
            tool: Tool::new(&admin.namespace),
            admin,
            manager,
            prunable: BTreeSet::new(),
        };
        write_folder(&chain.tool, "create demo --nodes 2 --expose-type ClusterIP");
        let vaults = chain.tool.path("demo.secrets/vaults");
        chain.kubectl(&["apply", "-R", "-f", vaults.to_str().unwrap()]);
        chain.sync(|_| true);
        chain
    }

    fn kubectl(&self, arguments: &[&str]) {
        let output = std::process::Command::new("kubectl")
            .args(["-n", &self.admin.namespace])
            .args(arguments)
            .env("KUBECONFIG", &plane().kubeconfig)
            .env("HOME", self.tool.path(""))
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
    }

    fn apply_as(&self, manager: &str, objects: &[Value]) {
        let path = self.tool.path("sync.json");
        let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
        std::fs::write(&path, list.to_string()).unwrap();
        let (manager, path) = (format!("--field-manager={manager}"), path.to_str().unwrap());
        self.kubectl(&[
            "apply",
            "--server-side",
            "--force-conflicts",
            &manager,
            "-f",
            path,
        ]);
    }

    /// Applies the selected objects of the folder, and prunes the objects that have left the folder.
    fn sync(&mut self, is_selected: impl Fn(&Value) -> bool) {
        let mut objects = build(&self.tool.path("demo/gitops"));
        let prunable = objects.iter().filter(|object| {
            object["metadata"]["annotations"]["kustomize.toolkit.fluxcd.io/prune"] != "disabled"
        });
        let prunable = prunable.map(reference).collect();
        objects.retain(is_selected);
        for object in &mut objects {
            let (map, key) = match self.manager {
                FLUX => ("labels", "kustomize.toolkit.fluxcd.io/name"),
                _ => ("annotations", "argocd.argoproj.io/tracking-id"),
            };
            object["metadata"][map][key] = json!("demo");
        }
        self.apply_as(self.manager, &objects);
        self.prune(prunable);
    }

    fn prune(&mut self, wanted: BTreeSet<String>) {
        let gone: Vec<&str> = self
            .prunable
            .difference(&wanted)
            .map(String::as_str)
            .collect();
        if !gone.is_empty() {
            self.kubectl(&[&["delete", "--wait=false"], gone.as_slice()].concat());
        }
        self.prunable = wanted;
    }

    fn leave_git(&self) {
        self.kubectl(&["annotate", "configmap", "chain-demo", "chain.dev/gitops-"]);
    }

    async fn objects(&self) -> BTreeMap<String, Value> {
        let mut all = BTreeMap::new();
        for (group, kind) in KINDS {
            let objects = of_chain(&self.admin, group, kind).await.into_values();
            all.extend(objects.map(|object| (reference(&object), object)));
        }
        all
    }

    /// Returns the objects that our field manager has applied.
    async fn applied_by_us(&self) -> Vec<String> {
        let mut all = self.objects().await;
        all.retain(|_, object| {
            let mut entries = object["metadata"]["managedFields"]
                .as_array()
                .unwrap()
                .iter();
            entries
                .any(|entry| entry["manager"] == "kubectl-chain" && entry["operation"] == "Apply")
        });
        all.into_keys().collect()
    }

    async fn workload(&self, name: &str) -> Value {
        let mut all = of_chain(&self.admin, "apps", "StatefulSet").await;
        all.remove(name).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_commands_read_a_synced_chain_and_refuse_to_change_it() {
    for manager in [ARGO_CD, FLUX] {
        let chain = Synced::new("read", manager).await;
        let tool = &chain.tool;
        assert_eq!(tool.run("diff demo"), "");
        for flags in ["", "--dry-run=client", "--dry-run=server"] {
            let lines = tool.run(&format!("apply demo {flags}"));
            lines.assert_contains("statefulset.apps/demo-0 unchanged");
            assert!(
                lines.lines().all(|line| line.contains(" unchanged")),
                "{lines}"
            );
        }
        let ready = ["rollout", "status", "--timeout=1m", "statefulset"];
        chain.kubectl(&ready);
        let report = tool.run("doctor demo --no-probe");
        report.assert_lacks("statefulset.apps/");
        for line in [
            "stop node0",
            "stop demo --all",
            "apply demo --nodes 3 --dry-run=server",
        ] {
            let error = tool.fails(line, 1);
            assert!(error.contains("is applied from Git"), "{line}: {error}");
        }
        tool.run("restart node0 --allow-quorum-loss");
        assert_eq!(tool.run("diff demo"), "");
        assert_eq!(chain.applied_by_us().await, [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn drift_is_reported_and_left_to_the_tool() {
    let chain = Synced::new("drift", FLUX).await;
    chain.kubectl(&["scale", "statefulset/demo-1", "--replicas=0"]);
    let diff = chain.tool.output("diff demo");
    let changes = text(&diff.stdout);
    assert_eq!(diff.status.code(), Some(1), "{}", text(&diff.stderr));
    changes.assert_contains("+  replicas: 1");
    changes.assert_lacks("demo-0");
    let report = text(&chain.tool.output("doctor demo").stdout);
    report.assert_contains("sync the chain with Argo CD or Flux");

    // Simulate an earlier release, whose field manager shared the ownership of fields with Argo CD or Flux.
    let mut accounts = build(&chain.tool.path("demo/gitops"));
    accounts.retain(|object| object["kind"] == "ServiceAccount");
    chain.apply_as("kubectl-chain", &accounts);
    let lines = chain.tool.run("apply demo");
    lines.assert_contains("statefulset.apps/demo-1 out of sync");
    assert_eq!(chain.workload("demo-1").await["spec"]["replicas"], 0);
    assert_eq!(chain.applied_by_us().await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_take_over_a_chain_that_left_git() {
    for manager in [ARGO_CD, FLUX] {
        let chain = Synced::new("leave", manager).await;
        chain.leave_git();
        assert_eq!(chain.tool.run("diff demo"), "");
        let before = chain.workload("demo-0").await;
        let template = chain.workload("demo-1").await["spec"]["template"].take();
        chain.tool.run("stop node1 --allow-quorum-loss");
        assert_eq!(chain.workload("demo-1").await["spec"]["replicas"], 0);
        assert_eq!(chain.workload("demo-1").await["spec"]["template"], template);
        assert_eq!(chain.tool.run("diff demo"), "");
        chain.tool.run("apply demo");
        let after = chain.workload("demo-0").await;
        assert_eq!(after["spec"], before["spec"], "no pod restarts");
        assert!(!after["metadata"].to_string().contains(manager), "{after}");
        assert_eq!(chain.tool.run("diff demo"), "");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn purge_waits_for_the_tool_to_let_go_and_then_removes_everything() {
    for manager in [ARGO_CD, FLUX] {
        let mut chain = Synced::new("purge", manager).await;
        let count = chain.objects().await.len();
        for flags in ["", "--purge"] {
            let error = chain
                .tool
                .fails(&format!("delete demo -y --timeout 5s {flags}"), 1);
            error.assert_contains("is applied from Git");
        }
        assert_eq!(chain.objects().await.len(), count);
        if manager == FLUX {
            // The user deletes the Kustomization.
            chain.prune(BTreeSet::new());
        } else {
            // The user deletes the Application without its resources.
            chain.leave_git();
        }
        let lines = chain.tool.run("delete demo -y --purge");
        lines.assert_ends_with("chain/demo purged\n");
        let left: Vec<_> = chain.objects().await.into_keys().collect();
        assert_eq!(left, [""; 0]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn purge_names_what_it_keeps() {
    let chain = Synced::new("kept", ARGO_CD).await;
    chain.leave_git();
    let kept = ["statefulset/demo-0", "pvc/demo-1-data"];
    chain.kubectl(&["annotate", kept[0], kept[1], "chain.dev/keep=true"]);
    let error = chain.tool.fails("delete demo -y --purge", 1);
    error.assert_contains("demo-0 would keep running");
    let lines = chain.tool.run("delete demo -y --timeout 30s");
    lines.assert_contains("statefulset.apps/demo-0 kept");
    chain.kubectl(&["delete", kept[0]]);
    let lines = chain.tool.run("delete demo -y --purge");
    let summary = "chain/demo purged, except for persistentvolumeclaim/demo-1-data\n";
    lines.assert_ends_with(summary);
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_keep_their_config_maps_until_they_restart() {
    for manager in [ARGO_CD, FLUX] {
        let mut chain = Synced::new("mounts", manager).await;
        // Simulate a rollout that stalls before it updates any node, by syncing everything except the StatefulSets. The user then makes a
        // second change.
        for level in ["debug", "warn"] {
            write_folder(
                &chain.tool,
                &format!("apply demo --controller-log-level {level}"),
            );
            chain.sync(|object| object["kind"] != "StatefulSet");
            let needed = mounted(of_chain(&chain.admin, "apps", "StatefulSet").await.values());
            let next = mounted(&build(&chain.tool.path("demo/gitops")));
            assert!(!needed.is_subset(&next), "the change replaces ConfigMaps");
            let existing = of_chain(&chain.admin, "", "ConfigMap").await;
            for name in needed {
                assert!(existing.contains_key(&name), "{name} was pruned");
            }
        }
    }
}

#[test]
fn unused_config_maps_leave_the_folder_after_ten_revisions() {
    let tool = Tool::new("default");
    let folder = tool.path("demo/gitops");
    write_folder(&tool, "create demo --nodes 1");
    let first = mounted(&build(&folder));
    write_folder(&tool, "apply demo --controller-log-level debug");
    let has_first = || {
        let names = build(&folder)
            .into_iter()
            .map(|object| name(&object).to_owned());
        first.is_subset(&names.collect())
    };
    let second = build(&folder);
    write_folder(&tool, "apply demo");
    assert_eq!(build(&folder), second, "a rerun changes nothing");
    for size in 11..=20 {
        assert!(has_first(), "before {size}Gi");
        write_folder(&tool, &format!("apply demo --storage-size {size}Gi"));
    }
    assert!(!has_first());
}

/// Flux may apply the manifests of a new commit before it has updated its Kustomizations. The Kustomizations of a new chain have no
/// ordering, so they must not be able to apply the chain's first change.
#[test]
fn the_unordered_steps_of_a_new_chain_cannot_apply_its_first_change() {
    let tool = Tool::new("default");
    let steps = || documents(&tool.path("demo/gitops/flux/kustomizations.yaml")).split_off(1);
    let folder = |step: &Value| {
        let path = step["spec"]["path"].as_str().unwrap();
        tool.path(&path.replace("${folder}", "demo"))
    };
    write_folder(&tool, "create demo --nodes 3");
    write_folder(&tool, "apply demo");
    let unordered = steps();
    assert_eq!(unordered.len(), 3);
    for step in &unordered {
        assert!(
            build(&folder(step))
                .iter()
                .any(|object| object["kind"] == "StatefulSet")
        );
    }
    write_folder(&tool, "apply demo --controller-log-level debug");
    assert!(unordered.iter().all(|step| !folder(step).exists()));
    let ordered = steps();
    assert!(ordered.iter().map(name).eq(unordered.iter().map(name)));
    for pair in ordered.windows(2) {
        assert_eq!(pair[1]["spec"]["dependsOn"][1]["name"], name(&pair[0]));
        assert_eq!(pair[0]["spec"]["wait"], true);
        assert!(folder(&pair[1]).join("objects.yaml").exists());
    }
}

#[test]
fn pods_that_change_without_a_new_revision_restart_in_order() {
    let tool = Tool::new("default");
    write_folder(&tool, "create demo --nodes 2");
    // Simulate an earlier release that rendered a different pod template.
    let path = tool.path("demo/gitops/workloads/demo-0.default/objects.yaml");
    let content = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, content.replace("chain-init", "old-init")).unwrap();
    for _ in 0..2 {
        write_folder(&tool, "apply demo");
        let steps = documents(&tool.path("demo/gitops/flux/kustomizations.yaml"));
        assert_eq!(steps[2]["spec"]["dependsOn"][1]["name"], "demo-0.default");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_of_delete_prints_what_delete_then_does() {
    let admin = plane().namespace("gitops-dry-run").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create demo --nodes 1 --expose-type ClusterIP");
    let lines = |output: &str, suffix: &str| -> BTreeSet<String> {
        let all = output
            .lines()
            .map(|line| line.strip_suffix(suffix).unwrap());
        all.map(str::to_owned).collect()
    };
    for flags in ["", "--purge"] {
        let state = of_chain(&admin, "", "ConfigMap").await;
        let client = tool.run(&format!("delete demo {flags} --dry-run"));
        let server = tool.run(&format!("delete demo {flags} --dry-run=server"));
        assert_eq!(of_chain(&admin, "", "ConfigMap").await, state);
        let output = tool.output(&format!("delete demo {flags} -y"));
        let done = lines(&text(&output.stdout), "");
        assert_eq!(lines(&client, " (dry run)"), done);
        assert_eq!(lines(&server, " (server dry run)"), done);
        let purge = format!("kubectl chain delete demo --purge -n {}\n", admin.namespace);
        assert_eq!(text(&output.stderr).contains(&purge), flags.is_empty());
    }
}
