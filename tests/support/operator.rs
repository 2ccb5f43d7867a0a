//! Runs `kubectl chain` as one user, in a namespace of a test control plane and with a separate home folder.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Mutex;

use assert_cmd::Command;
use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use kube::Resource as _;
use kube::api::{ApiResource, DynamicObject, TypeMeta};
use serde::Deserialize as _;
use serde_json::Value;

use super::plane::ControlPlane;
use super::{hints, launcher};

/// A user of `kubectl chain`, with a namespace of a control plane and a home folder.
pub struct Operator {
    /// A connection to the namespace, as admin.
    pub admin: Connection,
    /// The kubeconfig that commands use.
    pub kubeconfig: PathBuf,
    /// The home folder, which is also the working folder of commands.
    pub home: tempfile::TempDir,
}

impl Operator {
    /// Creates a user with a new namespace whose name starts with `test`.
    pub async fn new(plane: &ControlPlane, test: &str) -> Self {
        Self {
            admin: plane.namespace(test).await,
            kubeconfig: plane.kubeconfig.clone(),
            home: tempfile::tempdir().unwrap(),
        }
    }

    /// Adds a kubeconfig context for another control plane. The `other` argument is the name of the context.
    pub fn with_context(mut self, other: &str, plane: &ControlPlane) -> Self {
        let read = |path: &std::path::Path| -> Value {
            let text = std::fs::read_to_string(path).unwrap();
            serde_yaml::from_str(&text).unwrap()
        };
        let (mut own, mut more) = (read(&self.kubeconfig), read(&plane.kubeconfig));
        for kind in ["clusters", "users", "contexts"] {
            let entry = &mut more[kind][0];
            entry["name"] = other.into();
            if kind == "contexts" {
                entry["context"]["cluster"] = other.into();
                entry["context"]["user"] = other.into();
            }
            own[kind].as_array_mut().unwrap().push(entry.take());
        }
        self.kubeconfig = self.home.path().join("kubeconfig");
        std::fs::write(&self.kubeconfig, own.to_string()).unwrap();
        self
    }

    /// Returns a user of the same namespace who reaches the API server under another URL, such as that of a relay.
    pub fn through(&self, server: &str) -> Self {
        let text = std::fs::read_to_string(&self.kubeconfig).unwrap();
        let mut config: Value = serde_yaml::from_str(&text).unwrap();
        config["clusters"][0]["cluster"]["server"] = server.into();
        let home = tempfile::tempdir().unwrap();
        let kubeconfig = home.path().join("kubeconfig");
        std::fs::write(&kubeconfig, config.to_string()).unwrap();
        Self {
            admin: self.admin.clone(),
            kubeconfig,
            home,
        }
    }

    /// Builds the command `kubectl chain LINE`.
    pub fn command(&self, line: &str) -> Command {
        let (own, nested) = line.split_at(line.find(" -- ").unwrap_or(line.len()));
        let mut command = Command::from(self.program());
        command
            .args(own.split_whitespace())
            .args(["-n", &self.admin.namespace])
            .args(nested.split_whitespace())
            .timeout(std::time::Duration::from_mins(3));
        command
    }

    /// Builds the program without arguments, in the environment of [`Self::command`] but without a timeout.
    pub fn program(&self) -> std::process::Command {
        let mut command = launcher::process(launcher::PROGRAM, self.home.path());
        command
            .current_dir(self.home.path())
            .env("KUBECONFIG", &self.kubeconfig)
            .env("CHAIN_TEST_TURN_MS", "0")
            // Test host names are fictional, so stop glibc from querying a name server.
            .env("RES_OPTIONS", "attempts:0");
        command
    }

    /// Starts the command in the background and discards its output.
    pub fn start(&self, line: &str, variables: &[(&str, &str)]) -> std::process::Child {
        let mut command = self.program();
        command
            .args(self.command(line).get_args())
            .stdin(std::process::Stdio::null())
            .stdout(std::process::Stdio::null())
            .stderr(std::process::Stdio::null());
        command.envs(variables.iter().copied()).spawn().unwrap()
    }

    /// Runs the command, and returns exit code, stdout and stderr.
    pub fn output(&self, line: &str) -> (Option<i32>, String, String) {
        let output = self.command(line).output().unwrap();
        hints::check(line, &output);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (
            output.status.code(),
            text(&output.stdout),
            text(&output.stderr),
        )
    }

    /// Runs the command, and returns its stdout. Panics with its output if it fails.
    pub fn run(&self, line: &str) -> String {
        let (code, out, said) = self.output(line);
        assert_eq!(code, Some(0), "{line}\n{out}\n{said}");
        out
    }

    /// Runs a command that must fail, and returns its stderr.
    pub fn fails(&self, line: &str) -> String {
        let (code, out, said) = self.output(line);
        assert_eq!(code, Some(1), "{line}\n{out}\n{said}");
        said
    }

    /// Runs kubectl in the same namespace; the last argument may hold spaces.
    pub fn kubectl(&self, words: &[&str], last: &str) -> String {
        let output = Command::new("kubectl")
            .args(words)
            .arg(last)
            .args(["-n", &self.admin.namespace])
            .env("KUBECONFIG", &self.kubeconfig)
            .timeout(std::time::Duration::from_mins(2))
            .output()
            .unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "kubectl {words:?} {last}\n{said}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Panics unless the API server accepts the YAML that `line` prints, without any warning.
    pub async fn validate_output(&self, line: &str) {
        let mut command = self.command(line);
        // Use a fixed random seed, so that every call generates the same private keys. Many objects are then identical, and need to be
        // validated only once.
        let result = command.env("CHAIN_TEST_SEED", "v").assert().success();
        hints::check(line, result.get_output());
        let yaml = String::from_utf8_lossy(&result.get_output().stdout);
        let complaints = self.validate(&yaml).await;
        assert!(complaints.is_empty(), "{line}\n{complaints:#?}");
    }

    /// Creates each object in a strict dry run, and returns the errors and warnings. kubectl would need far more CPU time for the same
    /// check.
    pub async fn validate(&self, yaml: &str) -> Vec<String> {
        // Cache the accepted objects, because most are the same in many combinations of plugins.
        static ACCEPTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
        let mut complaints = Vec::new();
        for document in serde_yaml::Deserializer::from_str(yaml) {
            let object = Value::deserialize(document).unwrap();
            let key = format!("{} {object}", self.admin.namespace);
            if ACCEPTED.lock().unwrap().contains(&key) {
                continue;
            }
            let types = TypeMeta::deserialize(&object).unwrap();
            let kind = ApiResource::from_gvk(&types.try_into().unwrap());
            let path = DynamicObject::url_path(&kind, object["metadata"]["namespace"].as_str());
            let request = http::Request::post(format!("{path}?dryRun=All&fieldValidation=Strict"))
                .header("content-type", "application/json")
                .body(serde_json::to_vec(&object).unwrap().into());
            let (head, body) = self
                .admin
                .client
                .send(request.unwrap())
                .await
                .unwrap()
                .into_parts();
            let body = body.collect_bytes().await.unwrap();
            complaints.extend(
                head.headers
                    .get_all("warning")
                    .iter()
                    .map(|warning| format!("{path}: {warning:?}")),
            );
            if !head.status.is_success() {
                complaints.push(format!("{path}: {}", String::from_utf8_lossy(&body)));
            }
            if complaints.is_empty() {
                ACCEPTED.lock().unwrap().insert(key);
            }
        }
        complaints
    }

    /// Sets the address of a load balancer in the status of an object, as the load balancer's controller does.
    pub fn set_load_balancer(&self, object: &str, ingress: &Value) {
        let patch = serde_json::json!({"status": {"loadBalancer": {"ingress": [ingress]}}});
        let words = [
            "patch",
            object,
            "--subresource=status",
            "--type=merge",
            "-p",
        ];
        self.kubectl(&words, &patch.to_string());
    }

    /// Writes a file into the working folder of commands, such as one from another party.
    pub fn write_file(&self, name: &str, text: &str) {
        std::fs::write(self.home.path().join(name), text).unwrap();
    }

    /// Returns all objects of a kind that have a chain label, by name.
    pub async fn of_chain(&self, group: &str, kind: &str) -> BTreeMap<String, Value> {
        let kind = ApiKind::known(group, kind).unwrap();
        let query = ListQuery {
            labels: "chain.dev/chain",
            ..ListQuery::default()
        };
        let all = self.admin.list(&kind, &self.admin.namespace, query).await;
        all.unwrap()
            .into_iter()
            .map(|object| {
                (
                    object["metadata"]["name"].as_str().unwrap().to_owned(),
                    object,
                )
            })
            .collect()
    }

    /// Returns the text of the only file with this name in the chain's `ConfigMap` objects.
    pub async fn file(&self, file: &str) -> String {
        let maps = self.of_chain("", "ConfigMap").await;
        let suffix = format!(".{file}");
        let data = maps.values().filter_map(|map| map["data"].as_object());
        let mut found = data
            .flatten()
            .filter(|(key, _)| key.ends_with(&suffix))
            .filter_map(|(_, text)| text.as_str());
        let text = found.next().unwrap_or_else(|| panic!("no {file}"));
        assert!(found.next().is_none(), "{file} is there twice");
        text.to_owned()
    }
}
