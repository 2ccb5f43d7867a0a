//! Tests completion through kubectl, which runs the script that `completion install` writes.

use std::ffi::OsString;
use std::os::unix::fs::symlink;
use std::time::{Duration, Instant};

use super::*;
use crate::support::timing::assert_within;
use chain_rehearsal::TextAssertions as _;

/// Runs kubectl with a PATH that contains the program under a given name.
struct Kubectl {
    tool: Tool,
    name: &'static str,
    folder: PathBuf,
    program: PathBuf,
    path: OsString,
}

impl Kubectl {
    fn new(namespace: &str, name: &'static str) -> Self {
        let tool = Tool::new(namespace);
        let folder = tool.path("bin");
        std::fs::create_dir(&folder).unwrap();
        symlink(launcher::PROGRAM, folder.join(format!("kubectl-{name}"))).unwrap();
        let built = std::process::Command::new("tests/controlplane/build")
            .output()
            .unwrap();
        let programs = PathBuf::from(text(&built.stdout).trim());
        let kubectl = Self {
            name,
            program: programs.join("kubectl"),
            path: std::env::join_paths([&folder, &programs]).unwrap(),
            folder,
            tool,
        };
        let said = kubectl.install();
        said.assert_ends_with(" written\n");
        kubectl
    }

    /// Runs `completion install` with the program on PATH.
    fn install(&self) -> String {
        let program = self.folder.join(format!("kubectl-{}", self.name));
        let output = self.run(program, &["completion", "install"]);
        assert_eq!(text(&output.stderr), "");
        text(&output.stdout)
    }

    fn run(&self, program: PathBuf, words: &[&str]) -> Output {
        launcher::process(program, self.tool.path(""))
            .args(words)
            .env("PATH", &self.path)
            .env(DEADLINE, "60000")
            .env("KUBECONFIG", &plane().kubeconfig)
            .output()
            .unwrap()
    }

    /// Returns kubectl's candidates for the last word with their descriptions, but without the directive line.
    fn lines(&self, words: &[&str]) -> Vec<String> {
        let words = [&["__complete", self.name][..], words].concat();
        let output = self.run(self.program.clone(), &words);
        assert!(output.status.success(), "{}", text(&output.stderr));
        let said = text(&output.stdout);
        let lines = said.lines().filter(|line| !line.starts_with(':'));
        lines.map(ToOwned::to_owned).collect()
    }

    fn values(&self, words: &[&str]) -> Vec<String> {
        let lines = self.lines(words).into_iter();
        lines
            .map(|line| line.split('\t').next().unwrap().to_owned())
            .collect()
    }
}

/// The environment variable that overrides how long completion waits for names from the cluster. A busy machine would exceed the default.
const DEADLINE: &str = "CHAIN_TEST_COMPLETION_MS";

#[tokio::test(flavor = "multi_thread")]
async fn kubectl_completes_commands_options_and_names_from_the_cluster() {
    let admin = plane().namespace("tab").await;
    let namespace = admin.namespace.as_str();
    let kubectl = Kubectl::new(namespace, "chain");
    assert!(kubectl.install().ends_with(" unchanged\n"));

    let commands = kubectl.lines(&[""]);
    let create = "create\tCreate a chain".to_owned();
    assert!(commands.contains(&create), "{commands:?}");
    assert_eq!(
        kubectl.values(&["create", "--kms-log-level", "w"]),
        ["warn"]
    );
    assert_eq!(kubectl.values(&["create", "--dry-run=c"]), ["client"]);
    assert_eq!(kubectl.values(&["get", "--no"]), ["--no-headers"]);

    kubectl
        .tool
        .run("create tabbed --nodes 2 --expose-type ClusterIP");
    let names = |words: &[&str]| kubectl.values(&[&["-n", namespace][..], words].concat());
    assert_eq!(names(&["get", ""]), ["tabbed"]);
    assert_eq!(names(&["run", "--chain=t"]), ["tabbed"]);
    assert_eq!(names(&["logs", ""]), ["node0", "node1", "tabbed"]);
    assert_eq!(names(&["stop", "node0", ""]), ["node1"]);
    assert_eq!(names(&["run", "status", ""]), ["node0", "node1"]);
    assert_eq!(kubectl.values(&["get", "-n", namespace]), [namespace]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_script_has_the_name_of_the_program() {
    let admin = plane().namespace("named").await;
    let kubectl = Kubectl::new(&admin.namespace, "blockchain");
    assert!(kubectl.folder.join("kubectl_complete-blockchain").is_file());
    assert_eq!(kubectl.values(&["crea"]), ["create"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn timed_names_come_within_a_tenth_of_a_second() {
    let admin = plane().namespace("swift").await;
    let tool = Tool::new(&admin.namespace);
    tool.run("create swift --nodes 1 --expose-type ClusterIP");
    let answer_of = |kubeconfig: &std::path::Path, deadline: &str| {
        let begun = Instant::now();
        let output = launcher::process(launcher::PROGRAM, tool.path(""))
            .args(["__complete", "-n", &admin.namespace, "get", ""])
            .env("KUBECONFIG", kubeconfig)
            .env(DEADLINE, deadline)
            // Connect directly to the unresponsive server, not through a proxy.
            .env_remove("HTTPS_PROXY")
            .env_remove("https_proxy")
            .output()
            .unwrap();
        let elapsed = begun.elapsed();
        assert!(output.status.success());
        assert_eq!(text(&output.stderr), "");
        (text(&output.stdout), elapsed)
    };
    let answers = (0..5).map(|_| answer_of(&plane().kubeconfig, "60000"));
    let (answer, fastest) = answers.min_by_key(|(_, elapsed)| *elapsed).unwrap();
    assert_eq!(answer, "swift\n:4\n");
    assert_within(fastest, Duration::from_millis(100));

    // Simulate an unresponsive API server. The kernel accepts connections to this listener, but nothing responds.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let server = format!("http://{}", silent.local_addr().unwrap());
    let file = tool.path("silent");
    let content = serde_json::json!({
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": server}}],
        "users": [{"name": "a", "user": {}}],
    });
    std::fs::write(&file, content.to_string()).unwrap();
    let (answer, elapsed) = answer_of(&file, "");
    assert_eq!(answer, ":4\n");
    assert_within(elapsed, Duration::from_secs(5));
    assert!(elapsed > Duration::from_millis(80), "it was not asked");
}
