//! Tests that a command acts on the chain that the user meant, and that the commands in its hints act on the same chain.

use super::*;
use chain_rehearsal::TextAssertions as _;

/// A user whose current context has the namespace `live`. The context `my test` has the same server and namespace.
struct Shell {
    tool: Tool,
    kubeconfig: PathBuf,
}

impl Shell {
    fn new(live: &str) -> Self {
        let tool = Tool::new(live);
        let text = std::fs::read_to_string(&plane().kubeconfig).unwrap();
        let mut config: Value = serde_yaml::from_str(&text).unwrap();
        config["contexts"][0]["context"]["namespace"] = live.into();
        let mut second = config["contexts"][0].clone();
        second["name"] = "my test".into();
        config["contexts"].as_array_mut().unwrap().push(second);
        let kubeconfig = tool.path("kubeconfig");
        std::fs::write(&kubeconfig, config.to_string()).unwrap();
        Self { tool, kubeconfig }
    }

    /// Runs `kubectl chain LINE` in a shell, and returns whether it succeeded and all of its output.
    fn paste(&self, line: &str) -> (bool, String) {
        let mut command = launcher::process("sh", self.tool.home.path());
        command
            .args(["-c", &format!("\"$0\" {line} 2>&1")])
            .arg(launcher::PROGRAM)
            .env("KUBECONFIG", &self.kubeconfig);
        let output = command.output().unwrap();
        (output.status.success(), text(&output.stdout))
    }

    /// Runs a command line, and returns the suggested command that contains `word`.
    fn hint(&self, line: &str, word: &str) -> String {
        let (_, printed) = self.paste(line);
        let hints = hints::suggested(&printed);
        let hint = hints.iter().find(|hint| hint.contains(word));
        (*hint.unwrap_or_else(|| panic!("{line}\n{printed}"))).to_owned()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn pasted_hints_leave_a_chain_with_the_same_name_alone() {
    let (live, staging) = (
        plane().namespace("live").await,
        plane().namespace("staging").await,
    );
    let shell = Shell::new(&live.namespace);
    let create = "create twin --nodes 1 --expose-type ClusterIP";
    shell.tool.run(&format!("{create} --wait"));
    Tool::new(&staging.namespace).run(&format!("{create} --wait"));
    let before = of_chain(&live, "apps", "StatefulSet").await;

    let flags = format!("--context 'my test' -n {}", staging.namespace);
    for (line, word, more) in [
        ("stop twin", "--all", ""),
        ("doctor twin", "start", ""),
        ("delete twin -y", "create", ""),
        ("delete twin -y", "--purge", " -y"),
    ] {
        let hint = shell.hint(&format!("{line} {flags}"), word);
        assert!(hint.ends_with(&flags), "{line}: {hint}");
        let (succeeded, printed) = shell.paste(&format!("{hint}{more}"));
        assert!(succeeded, "{hint}\n{printed}");
    }
    assert!(of_chain(&staging, "", "Secret").await.is_empty());
    assert_eq!(of_chain(&live, "apps", "StatefulSet").await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forgotten_namespace_creates_no_chain() {
    let (current, other) = (
        plane().namespace("current").await,
        plane().namespace("other").await,
    );
    let shell = Shell::new(&current.namespace);
    let name = format!("c{}", std::process::id());
    let flags = "--nodes 1 --expose-type ClusterIP";
    Tool::new(&other.namespace).run(&format!("create {name} {flags}"));

    let (succeeded, printed) = shell.paste(&format!("apply {name} {flags}"));
    let hint = format!("kubectl chain apply {name} -n {}", other.namespace);
    assert!(!succeeded && printed.contains(&hint), "{printed}");
    assert!(of_chain(&current, "", "ConfigMap").await.is_empty());

    // With an explicit `-n`, the command prints only a warning and continues, so that scripts keep working.
    let (succeeded, printed) =
        shell.paste(&format!("apply {name} {flags} -n {}", current.namespace));
    assert!(succeeded, "{printed}");
    printed.assert_contains(&format!("warning: chain `{name}` does not exist"));
    assert_eq!(of_chain(&current, "apps", "StatefulSet").await.len(), 1);
}

#[test]
fn the_hint_checker_rejects_commands_that_cannot_be_pasted() {
    let is_accepted = |hint: &str| {
        let output = Output {
            status: std::process::ExitStatus::default(),
            stdout: Vec::new(),
            stderr: format!("hint: {hint}\n").into_bytes(),
        };
        std::panic::catch_unwind(|| hints::check("get", &output)).is_ok()
    };
    for (hint, expected) in [
        ("kubectl chain stop a --context 'my test' -n x", true),
        ("run `kubectl chain apply a --nodes N -n x` first", true),
        ("kubectl chain get a -o yaml -n x > chain.yaml", true),
        ("kubectl chain stop a -n x && kubectl chain get -A", true),
        ("kubectl chain stop a", false),
        ("kubectl chain stop a --unknown -n x", false),
        ("kubectl chain history a -n x shows the revisions", false),
        ("kubectl chain stop 'a -n x", false),
    ] {
        assert_eq!(is_accepted(hint), expected, "{hint}");
    }
}
