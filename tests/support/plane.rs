//! A real control plane for the tests of one program: started once, and stopped when the process ends.
//!
//! Each test works in its own namespace and need not clean up.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use chain_cluster::object_api::ApiKind;
use chain_cluster::wait::{WaitCondition, WaitTarget, wait};
use chain_cluster::{ConnectFlags, Connection};
use serde_json::{Value, json};

/// A cluster to test on.
pub struct ControlPlane {
    /// The admin's kubeconfig.
    pub kubeconfig: PathBuf,
}

/// Returns this test binary's control plane, and starts it on first use.
pub fn plane() -> &'static ControlPlane {
    static PLANE: OnceLock<ControlPlane> = OnceLock::new();
    PLANE.get_or_init(|| ControlPlane {
        kubeconfig: start(""),
    })
}

/// Returns a second control plane, for tests with two clusters.
pub fn second_plane() -> &'static ControlPlane {
    static PLANE: OnceLock<ControlPlane> = OnceLock::new();
    PLANE.get_or_init(|| ControlPlane {
        kubeconfig: start("-2"),
    })
}

/// Runs a test that changes cluster-wide settings on a dedicated control plane.
pub async fn with_own_plane(name: &str, test: impl AsyncFnOnce(&ControlPlane)) {
    let plane = ControlPlane {
        kubeconfig: start(&format!("-{name}")),
    };
    test(&plane).await;
    let run = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/controlplane/run");
    let folder = plane.kubeconfig.parent().unwrap();
    Command::new(run).arg("stop").arg(folder).status().unwrap();
}

/// Starts a control plane in a folder that is named after this process's ID.
pub fn start(suffix: &str) -> PathBuf {
    let parent = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let run = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/controlplane/run");
    // Remove what earlier test runs left behind.
    for entry in std::fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = entry.file_name().to_string_lossy().into_owned();
        let Some(pid) = name
            .strip_prefix("plane-")
            .and_then(|rest| rest.split('-').next())
        else {
            continue;
        };
        if !Path::new("/proc").join(pid).exists() {
            // Stop the control plane before removing its folder, because the folder lists processes that may still be running.
            let _ = Command::new(&run).arg("stop").arg(entry.path()).status();
            let _ = std::fs::remove_dir_all(entry.path());
        }
    }
    let folder = parent.join(format!("plane-{}{suffix}", std::process::id()));
    let status = Command::new(&run)
        .arg("start")
        .arg(&folder)
        .env("CHAIN_CONTROLPLANE_PARENT", std::process::id().to_string())
        // Start the servers in their low-resource mode, because they compete with the tests for CPU time.
        .env("CHAIN_CONTROLPLANE_LEAN", "1")
        .status()
        .unwrap_or_else(|error| panic!("cannot run {}: {error}", run.display()));
    assert!(status.success(), "the control plane did not start");
    folder.join("kubeconfig")
}

impl ControlPlane {
    /// Returns the folder for the programs that `exec` runs in pods.
    pub fn exec_folder(&self) -> PathBuf {
        self.kubeconfig.with_file_name("exec")
    }

    /// Replaces a program in the pods of a namespace with a stub. Returns the file to which the stub appends its arguments.
    pub fn stub(&self, namespace: &str, program: &str) -> PathBuf {
        let path = self.exec_folder().join(namespace).join(program);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, "#!/bin/sh\necho \"$@\" >>\"$0.calls\"\n").unwrap();
        std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o755))
            .unwrap();
        path.with_extension("calls")
    }

    /// Returns the folder that has one subfolder for each simulated pod. See `tests/controlplane/README.md` for the layout.
    pub fn pods_folder(&self) -> PathBuf {
        self.kubeconfig.with_file_name("pods")
    }

    /// Returns the admin's connection flags for a namespace.
    pub fn flags(&self, namespace: &str) -> ConnectFlags {
        ConnectFlags {
            kubeconfig: Some(self.kubeconfig.clone()),
            namespace: Some(namespace.to_owned()),
            ..ConnectFlags::default()
        }
    }

    /// Creates a namespace, and returns an admin connection to it. The connection is tied to the calling test's async runtime, so do
    /// not share it.
    pub async fn namespace(&self, test: &str) -> Connection {
        self.namespace_with(test, json!({})).await
    }

    /// Like `namespace`, but sets labels on the namespace.
    pub async fn namespace_with(&self, test: &str, labels: Value) -> Connection {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = format!("{test}-{}-{number}", std::process::id());
        let connection = Connection::open(&self.flags(&name)).await.unwrap();
        let kind = ApiKind::known("", "Namespace").unwrap();
        let object = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}});
        connection.create(&kind, "", &object).await.unwrap();
        connection
    }

    /// Grants the given `ClusterRole` to a user, and returns a connection as that user. The grant applies to the namespace of the `admin`
    /// connection.
    pub async fn user(&self, admin: &Connection, user: &str, role: &str) -> Connection {
        let binding = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding",
            "metadata": {"name": format!("{user}-{role}"), "namespace": admin.namespace},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role},
            "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}],
        });
        let kind = ApiKind::known("rbac.authorization.k8s.io", "RoleBinding").unwrap();
        admin
            .create(&kind, &admin.namespace, &binding)
            .await
            .unwrap();
        let flags = ConnectFlags {
            as_user: Some(user.to_owned()),
            ..self.flags(&admin.namespace)
        };
        let connection = Connection::open(&flags).await.unwrap();
        // Wait until the role binding takes effect. The API server's authorizer sees a new binding only after a short delay.
        for _ in 0..100 {
            let rights = connection.rights(&admin.namespace).await.unwrap();
            let get = chain_cluster::rights::Right::each("", "pods", &["list"]);
            if rights.missing(&get).is_empty() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        connection
    }
}

/// Waits until a pod in the connection's namespace is deleted. A pod outlives the command that stops its node.
pub async fn wait_until_gone(connection: &Connection, pod: &str) {
    let (pod, timeout) = (WaitTarget::Pod(pod.to_owned()), Duration::from_mins(1));
    let namespace = &connection.namespace;
    wait(connection, namespace, &pod, WaitCondition::Gone, timeout)
        .await
        .unwrap();
}
