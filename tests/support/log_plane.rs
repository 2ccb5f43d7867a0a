//! The control plane for the log tests. Each test binary starts one in a temporary folder, and it stops when the process exits.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::config::{KubeConfigOptions, Kubeconfig};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

static PLANE: OnceCell<ControlPlane> = OnceCell::const_new();

/// A running control plane.
pub struct ControlPlane {
    folder: PathBuf,
}

/// Returns this test binary's control plane, and starts it on first use.
pub async fn plane() -> &'static ControlPlane {
    PLANE.get_or_init(|| async { ControlPlane::start() }).await
}

impl ControlPlane {
    fn start() -> Self {
        let folder = tempfile::tempdir().unwrap().keep();
        let run = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/controlplane/run");
        let status = Command::new(&run)
            .arg("start")
            .arg(&folder)
            .env("CHAIN_CONTROLPLANE_PARENT", std::process::id().to_string())
            .status()
            .unwrap();
        assert!(status.success(), "{} start: {status}", run.display());
        Self { folder }
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.folder.join("kubeconfig")
    }

    /// Returns a client for the admin, or for the user `impersonate`.
    pub async fn client(&self, impersonate: Option<&str>) -> kube::Client {
        let kubeconfig = Kubeconfig::read_from(self.kubeconfig()).unwrap();
        let options = KubeConfigOptions::default();
        let mut config = kube::Config::from_custom_kubeconfig(kubeconfig, &options)
            .await
            .unwrap();
        config.auth_info.impersonate = impersonate.map(str::to_owned);
        kube::Client::try_from(config).unwrap()
    }

    /// Returns the folder that holds a simulated pod's files.
    pub fn pod_folder(&self, namespace: &str, pod: &str) -> PathBuf {
        self.folder.join("pods").join(namespace).join(pod)
    }

    /// Appends a line with the current time to the log of a container.
    pub fn write(&self, namespace: &str, pod: &str, container: &str, text: &str) {
        use std::io::Write as _;
        let path = self
            .pod_folder(namespace, pod)
            .join(format!("{container}.log"));
        let line = format!("{:.9} stdout F {text}\n", jiff::Timestamp::now());
        let mut file = std::fs::OpenOptions::new()
            .append(true)
            .create(true)
            .open(path)
            .unwrap();
        file.write_all(line.as_bytes()).unwrap();
    }
}

/// Creates an object by posting it to an API path.
pub async fn post(client: &kube::Client, path: &str, body: &Value) -> Value {
    let request = http::Request::post(path).header("content-type", "application/json");
    client
        .request(request.body(serde_json::to_vec(body).unwrap()).unwrap())
        .await
        .unwrap()
}

/// Creates a namespace.
pub async fn namespace(client: &kube::Client, name: &str) {
    post(
        client,
        "/api/v1/namespaces",
        &json!({"metadata": {"name": name}}),
    )
    .await;
}

/// Creates a chain's node as the host would: a StatefulSet with one pod.
pub async fn node(client: &kube::Client, namespace: &str, chain: &str, name: &str, image: &str) {
    let workload = format!("{chain}-{name}");
    let selector = json!({"chain.dev/chain": chain, "chain.dev/workload": workload});
    let mut labels = selector.clone();
    labels["chain.dev/node"] = json!(name);
    let body = json!({
        "apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": workload, "labels": selector},
        "spec": {"replicas": 1, "serviceName": workload, "podManagementPolicy": "Parallel",
            "selector": {"matchLabels": selector},
            "template": {"metadata": {"labels": labels, "annotations": {
                    "kubectl.kubernetes.io/default-container": "consensus"}},
                "spec": {"terminationGracePeriodSeconds": 0, "containers": [
                    {"name": "consensus", "image": image, "ports": [{"containerPort": 8080}]},
                    {"name": "kms", "image": image}]}}}});
    post(
        client,
        &format!("/apis/apps/v1/namespaces/{namespace}/statefulsets"),
        &body,
    )
    .await;
}

/// Waits until a pod is running and has a log, and returns its UID. Ignores the earlier pod whose UID is given in `before`.
pub async fn wait_until_running(
    plane: &ControlPlane,
    client: &kube::Client,
    namespace: &str,
    pod: &str,
    before: &str,
) -> String {
    let pods: Api<Pod> = Api::namespaced(client.clone(), namespace);
    for _ in 0..300 {
        if let Some(found) = pods.get_opt(pod).await.unwrap() {
            let uid = found.metadata.uid.unwrap_or_default();
            let phase = found
                .status
                .and_then(|status| status.phase)
                .unwrap_or_default();
            let log = plane.pod_folder(namespace, pod).join("consensus.log");
            if uid != before && phase == "Running" && log.exists() {
                return uid;
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("pod {pod} does not run");
}
