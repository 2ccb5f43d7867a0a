//! The script of the GitHub Action, with a local release.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Command;

use chain_rehearsal::TextAssertions as _;
use rustix::process::{Pid, Signal, kill_process_group};

use super::*;
use crate::support::operator::Operator;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

/// A simulated GitHub Actions job. Dropping it ends the port forward, as a real runner does at the end of a job.
struct Job(Operator);

impl Job {
    /// Publishes a local release. The release's executable is a wrapper that starts the binary under test.
    async fn new(test: &str) -> Self {
        let job = Self(Operator::new(plane(), test).await);
        let release = job.path(VERSION);
        fs::create_dir(&release).unwrap();
        fs::create_dir(job.path("temp")).unwrap();
        let program = release.join("kubectl-chain");
        let binary = job.0.program().get_program().display().to_string();
        fs::write(&program, format!("#!/bin/sh\nexec '{binary}' \"$@\"\n")).unwrap();
        fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
        let script = r#"for platform in {linux,darwin}_{amd64,arm64}; do tar -czf "kubectl-chain_$1_$platform.tar.gz" kubectl-chain; done
            "$2/packaging/manifest" "$1" file:. ."#;
        let mut publish = Command::new("bash");
        publish.args(["-ec", script, "publish", VERSION, ROOT]);
        assert!(
            publish
                .current_dir(release)
                .output()
                .unwrap()
                .status
                .success()
        );
        job
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.home.path().join(name)
    }

    /// Returns whether the action succeeds, and its log.
    fn run(&self, inputs: &[(&str, &str)]) -> (bool, String) {
        let script = format!("{ROOT}/packaging/action.py");
        let mut action = launcher::with_variables(script, self.0.program().get_envs());
        for name in ["GITHUB_ENV", "GITHUB_PATH", "GITHUB_OUTPUT"] {
            action.env(name, self.path(name));
        }
        let output = action
            .current_dir(self.path(""))
            .env("RUNNER_TEMP", self.path("temp"))
            .env(
                "INPUT_RELEASES_URL",
                format!("file://{}", self.path("").display()),
            )
            .env("INPUT_NAMESPACE", &self.0.admin.namespace)
            .envs(
                inputs
                    .iter()
                    .map(|(name, value)| (format!("INPUT_{name}"), value)),
            )
            .output()
            .unwrap();
        (
            output.status.success(),
            text(&output.stdout) + &text(&output.stderr),
        )
    }

    /// Returns a value from one of the runner's files.
    fn exported(&self, file: &str, name: &str) -> String {
        let content = fs::read_to_string(self.path(file)).unwrap();
        let mut lines = content
            .lines()
            .skip_while(|line| !line.starts_with(&format!("{name}<<")));
        lines.nth(1).unwrap().to_owned()
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        for folder in fs::read_dir(self.path("temp")).unwrap() {
            if let Ok(id) = fs::read_to_string(folder.unwrap().path().join("connect.pid")) {
                let _ =
                    kill_process_group(Pid::from_raw(id.parse().unwrap()).unwrap(), Signal::KILL);
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_action_creates_a_chain_and_exports_its_masked_settings() {
    let job = Job::new("action").await;
    // Occupy the default port. The exported URL must then have the port that `connect` chose instead.
    let _occupied = TcpListener::bind("127.0.0.1:18999");
    let mut files = BTreeMap::new();
    guests::collect(
        format!("{ROOT}/sample-plugins/anvil").as_ref(),
        "".as_ref(),
        &mut files,
    );
    for (name, content) in files {
        // Remove the `requests` section from the stack's files, so that the test needs no simulated node.
        let content = match content.split_once("requests:\n") {
            Some((start, rest)) => format!("{start}{}", &rest[rest.find("connect:").unwrap()..]),
            None => content,
        };
        let content = content.replace("scheme: http", "scheme: http, localPort: 18999");
        guests::put(&job.path("my stack").join(name), content.as_bytes());
    }
    let file = "$(touch ran).yaml";
    let metadata = format!("{{name: demo, namespace: {}}}", job.0.admin.namespace);
    job.0.write_file(
        file,
        &format!("metadata: {metadata}\nspec: {{stack: anvil}}\n"),
    );
    let (is_ok, log) = job.run(&[
        ("FILE", file),
        ("NAMESPACE", ""),
        ("FLAGS", "--wait --storage-size\n'2Gi'"),
        ("PLUGINS", "'./my stack' -y\n"),
    ]);
    assert!(is_ok, "{log}");
    assert_eq!(job.exported("GITHUB_OUTPUT", "name"), "demo");
    let key = job.exported("GITHUB_ENV", "PRIVATE_KEY");
    let shown: Vec<&str> = log.lines().filter(|line| line.contains(&key)).collect();
    assert_eq!(shown, [format!("::add-mask::{key}")]);
    // The runner ignores workflow commands in the program's output, and obeys the masks.
    let mut pause = None;
    for line in log.lines() {
        if let Some(token) = line.strip_prefix("::stop-commands::") {
            pause = Some(format!("::{token}::"));
        } else if pause.as_deref() == Some(line) {
            pause = None;
        } else if line.ends_with(" created") || line.starts_with("::add-mask::") {
            assert_eq!(pause.is_some(), line.ends_with(" created"), "{line}");
        }
    }
    let url = job.exported("GITHUB_ENV", "ETH_RPC_URL");
    url.assert_lacks("18999");
    TcpStream::connect(url.strip_prefix("http://").unwrap()).unwrap();
    job.0.run("get demo -o yaml").assert_contains("2Gi");

    let (is_ok, log) = job.run(&[
        ("NAME", "other"),
        ("FLAGS", "--stack '$(touch ran)' ; touch ran"),
    ]);
    assert!(!is_ok && !job.path("ran").exists(), "{log}");
    log.assert_contains("::error::`kubectl chain create` failed");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_action_installs_only_a_verified_release() {
    let job = Job::new("action-install").await;
    let refusal = |inputs: &[(&str, &str)]| {
        let (is_ok, log) = job.run(inputs);
        assert!(!is_ok && !job.path("GITHUB_PATH").exists(), "{log}");
        log
    };
    refusal(&[("VERSION", "../x\n::warning::y")]).assert_starts_with("::error::invalid version");
    refusal(&[("VERSION", "9.9.9")]).assert_contains("cannot download");
    let path = job.path(VERSION).join("SHA256SUMS");
    let sums = fs::read_to_string(&path).unwrap();
    let wrong = sums.lines().map(|line| "0".repeat(64) + &line[64..] + "\n");
    fs::write(&path, wrong.collect::<String>()).unwrap();
    refusal(&[]).assert_contains("does not match SHA256SUMS");
    fs::write(&path, "").unwrap();
    refusal(&[]).assert_contains("does not list");

    fs::write(&path, sums).unwrap();
    assert_eq!(job.run(&[]), (true, String::new()));
    let folder = fs::read_to_string(job.path("GITHUB_PATH")).unwrap();
    assert!(PathBuf::from(folder.trim()).join("kubectl-chain").is_file());
}
