//! A home folder and a working folder that contain the user's files. The test checks both after each command.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, OnceLock};

use chain_runtime::component::digest_of;
use chain_runtime::{Plugin, Runtime};
use regex::Regex;
use serde::Deserialize as _;
use serde_json::Value;

use super::plugins::{COMPONENT, NAMES, Plugins, SECRET};
use crate::support::guests::put;
use crate::support::operator::Operator;
use crate::support::plane::plane;

const PRIVATE: &str = "the-private-text-of-the-user";
const SENTINELS: &str = ".bashrc note.txt manifests/extra.yaml work/note.txt work/package.json work/.envrc \
    work/.github/workflows/ci.yml work/demo/mine work/app/mine";

/// The paths that commands may write: the folders of `kubectl chain` itself, the folders that the test passes as arguments, and the data
/// files of operations.
const ALLOWED: &str = r"(?x)^(
    \.(cache|config|local/share|local/state)/kubectl-chain/.* | work/(mark\w*\.wasm | marked\.txt | words | \.gitignore)
    | work/(manifests/)?demo(-secrets|-namespaces)?\.yaml | work/(state|vaults|gitops|app)/.* | work/chain-plugin-[^/]*\.out
    | work/(demo|mark/demo|files/demo|addons/markaddon)(/[^./][^/]*)+ )$";

/// The Kubernetes kinds that may appear in the output. A plugin needs no permission for most of them. The host adds the others, for Flux
/// and for external Secrets.
const KINDS: &str = "ConfigMap Secret Service ServiceAccount PersistentVolumeClaim StatefulSet Deployment NetworkPolicy \
    PodDisruptionBudget Namespace Kustomization ExternalSecret";

/// The commands whose standard output is data that the user has requested.
const DATA: [&str; 6] = [
    "run mark",
    "connect demo -o",
    "export",
    "graph demo -o",
    "logs",
    "exec",
];

/// Panics if the marker starts a line, or can control the terminal.
fn check_lines(text: &str, report: &str) {
    for line in text.split(['\n', '\u{2028}']) {
        let is_forged = line.starts_with("PWNED") || line.trim().starts_with("hint: PWNED");
        let has_control = line.contains(|letter: char| letter.is_control() && letter != '\t');
        assert!(!is_forged && !has_control, "{line:?} in {report}");
    }
}

pub struct Workstation {
    user: Operator,
    allowed: Regex,
    log: RefCell<String>,
}

/// Returns the compiled code of the test plugin, and the suffix of its file name in the plugin cache.
fn compiled() -> &'static (Vec<u8>, String) {
    static COMPILED: OnceLock<(Vec<u8>, String)> = OnceLock::new();
    COMPILED.get_or_init(|| {
        let cache = tempfile::tempdir().unwrap();
        let plugin = Arc::new(Plugin::from_component("marker", COMPONENT.clone()).unwrap());
        let runtime = Runtime::new().unwrap().with_cache(cache.path().to_owned());
        plugin.compile(&runtime).unwrap();
        let (path, bytes) = files(cache.path()).pop_first().unwrap();
        (bytes, path.split_once('-').unwrap().1.to_owned())
    })
}

/// Returns the content of each file below a folder. Compiled code is left out.
fn files(root: &Path) -> BTreeMap<String, Vec<u8>> {
    let (mut found, mut pending) = (BTreeMap::new(), vec![root.to_owned()]);
    while let Some(path) = pending.pop() {
        if let Ok(entries) = path.read_dir() {
            let entries = entries.map(|entry| entry.unwrap().path());
            pending.extend(entries.filter(|entry| *entry != root.join(".cache")));
        } else {
            let name = path.strip_prefix(root).unwrap().display().to_string();
            found.insert(name, std::fs::read(&path).unwrap_or_default());
        }
    }
    found
}

impl Workstation {
    pub async fn new() -> Self {
        Self {
            user: Operator::new(plane(), "markers").await,
            allowed: Regex::new(ALLOWED).unwrap(),
            log: RefCell::default(),
        }
    }

    pub fn namespace(&self) -> &str {
        &self.user.admin.namespace
    }

    pub fn log(&self) -> String {
        self.log.borrow().clone()
    }

    fn path(&self, name: &str) -> PathBuf {
        self.user.home.path().join(name)
    }

    /// Resets the test folders, so that they contain only the user's files and these plugins.
    pub fn reset(&self, plugins: &Plugins) {
        std::fs::remove_dir_all(self.path("")).unwrap();
        for name in SENTINELS.split(' ') {
            put(&self.path(name), PRIVATE.as_bytes());
        }
        put(&self.path("work/words"), b"a passphrase for this test");
        put(
            &self.path("work/marked.txt"),
            plugins.script("mark").as_bytes(),
        );
        // Reuse the compiled code, which is the same for all builds and would take a second to compile.
        let (code, suffix) = compiled();
        for name in NAMES {
            let component = plugins.component(name);
            let digest = digest_of(&component).replace("sha256:", "");
            put(
                &self.path(&format!(".cache/kubectl-chain/plugins/{digest}-{suffix}")),
                code,
            );
            put(&self.path(&format!("work/{name}.wasm")), &component);
        }
    }

    /// Removes the output files of earlier commands, which would prevent a command from writing them again.
    pub fn remove_results(&self) {
        let results = files(&self.path("work")).into_keys();
        for name in
            results.filter(|name| name.starts_with("chain-plugin-") || name.ends_with("demo.age"))
        {
            std::fs::remove_file(self.path("work").join(name)).unwrap();
        }
    }

    pub fn install(&self) {
        for name in NAMES {
            self.succeeds(&format!("plugin install {name}.wasm -y"));
        }
    }

    fn command(&self, words: &[&str]) -> Command {
        let mut command = self.user.program();
        command
            .current_dir(self.path("work"))
            .env_remove("KUBECTL_CHAIN_CACHE")
            .stdin(Stdio::null());
        command.args(words);
        command
    }

    fn in_namespace(&self, line: &str) -> Command {
        let words = ["-n", self.namespace()].into_iter().chain(line.split(' '));
        self.command(&words.collect::<Vec<_>>())
    }

    /// Runs a command and returns whether it succeeded. Also checks that the command did not harm the user's files.
    pub fn succeeds(&self, line: &str) -> bool {
        let output = self.in_namespace(line).output().unwrap();
        let [out, err] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        let report = format!("$ {line:.200}\n{out:.3000}{err}");
        assert!(matches!(output.status.code(), Some(0..=2)), "{report}");
        assert!(!out.contains(PRIVATE) && !err.contains(PRIVATE), "{report}");
        assert!(!out.contains(SECRET) && !err.contains(SECRET), "{report}");
        check_lines(&err, &report);
        if !DATA.iter().any(|start| line.starts_with(start)) {
            check_lines(&out, &report);
        }
        self.check(&report);
        if !output.status.success() {
            self.log.borrow_mut().push_str(&report);
        }
        output.status.success()
    }

    /// Starts each command, and kills it after it has printed its address.
    pub fn serve(&self, lines: &[&str]) {
        for line in lines {
            let mut command = self.in_namespace(line);
            let mut child = command
                .stdout(Stdio::piped())
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
            let _ = std::io::Read::read(child.stdout.as_mut().unwrap(), &mut [0]);
            child.kill().unwrap();
            child.wait().unwrap();
            self.check(line);
        }
    }

    /// Completes a command line, and expands the candidates in Bash. The completion script of kubectl before 1.34 does the same.
    pub fn candidates(&self, line: &str) -> Vec<String> {
        let words = ["__complete"].into_iter().chain(line.split(' '));
        let answer = self.command(&words.collect::<Vec<_>>()).output().unwrap();
        let answer = String::from_utf8(answer.stdout).unwrap();
        let lines = answer.lines().filter(|line| !line.starts_with(':'));
        let values: Vec<&str> = lines.filter_map(|line| line.split('\t').next()).collect();
        let mut shell = Command::new("bash");
        shell
            .args(["-c", r#"compgen -W "$*""#, "bash"])
            .args(&values);
        let expanded = shell.current_dir(self.path("work")).output().unwrap();
        let expanded = String::from_utf8(expanded.stdout).unwrap();
        assert_eq!(expanded.lines().collect::<Vec<_>>(), values, "{line}");
        self.check(line);
        values.into_iter().map(str::to_owned).collect()
    }

    /// Completes the flags, values and operations that the plugins add. Returns the number of candidates.
    pub fn complete(&self) -> usize {
        let lines = "create --stack |create --addon |create --stack mark --|create --stack mark --release |\
            create --stack mark --part |create --stack mark --mode |create --stack mark --part-mode |\
            create --stack mark --profile |create --addon markaddon --addon-option |convert --from |export -o |\
            run --stack mark |run --stack mark mark-act |run --stack mark mark-act mode=|set image |explain mark.|\
            plugin info |plugin grant mark |create --stack mark --grant ";
        lines
            .split('|')
            .map(|line| self.candidates(line).len())
            .sum()
    }

    fn check(&self, report: &str) {
        let mut found = files(&self.path(""));
        for name in SENTINELS.split(' ') {
            let content = found.remove(name);
            assert_eq!(
                content.as_deref(),
                Some(PRIVATE.as_bytes()),
                "{name} changed: {report}"
            );
        }
        for (name, bytes) in found {
            assert!(
                self.allowed.is_match(&name),
                "{name:?} was written: {report}"
            );
            assert!(
                !name.ends_with("/PWNED"),
                "a shell ran the marker: {report}"
            );
            if Path::new(&name)
                .extension()
                .is_some_and(|extension| extension == "wasm")
            {
                continue;
            }
            let text = String::from_utf8_lossy(&bytes);
            assert!(
                !text.contains(PRIVATE),
                "{name} has a file of the user: {report}"
            );
            if name.starts_with("work/manifests/") || name.starts_with("work/gitops/") {
                for document in serde_yaml::Deserializer::from_str(&text) {
                    let object = Value::deserialize(document).unwrap();
                    let is_allowed = KINDS.split(' ').any(|kind| object["kind"] == kind);
                    assert!(
                        (is_allowed && object.get("PWNED").is_none()) || object.is_null(),
                        "{name} has {object}: {report}"
                    );
                }
            }
        }
    }
}
