//! Commands that messages suggest to the user.
//!
//! A suggested command must act on the same cluster and namespace as the command that printed it. Otherwise a pasted
//! `delete --purge` could hit another chain with the same name. The host builds every suggested command with [`suggest!`] or
//! [`Suggestion::kubectl`], and passes text from plugins through [`complete`].
//!
//! Write a suggested command at the end of its line, or between backticks.

mod prose;

use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{OnceLock, PoisonError, RwLock};

pub use prose::complete;

/// Builds a [`Suggestion`] for `kubectl chain` from its arguments: `suggest!("delete", name, "--purge")`.
#[macro_export]
macro_rules! suggest {
    ($($argument:expr),+ $(,)?) => {
        $crate::suggestion::Suggestion::chain([$($argument.to_string()),+])
    };
}

/// The cluster, namespace and chain that the running command targets. They are added to suggested commands as flags. Tokens and passwords
/// are excluded, because messages must not print them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scope {
    /// Flags that apply to every context, such as `--kubeconfig` and `--as`, as separate words.
    pub identity: Vec<String>,
    /// Flags that apply to one server, such as `--server` and `--user`, as separate words.
    pub server: Vec<String>,
    /// The kubeconfig context, if it is not the current one.
    pub context: Option<String>,
    /// The namespace that the command works in.
    pub namespace: Option<String>,
    /// The chain that the command works on.
    pub chain: Option<String>,
    /// The flags that make the command write to a folder instead of a cluster, such as `--output-dir`, as separate words.
    pub folder: Vec<String>,
}

/// The connection settings of the running command. They are global, because a process runs only one command and the code that formats
/// errors has no access to the parsed flags.
static SCOPE: RwLock<Option<Scope>> = RwLock::new(None);

/// The arguments of the running command. [`Suggestion::repeat_with`] uses them to suggest the same command with a different flag.
static ARGUMENTS: OnceLock<Vec<String>> = OnceLock::new();

/// Whether any argument of the running command is a secret.
static HAS_SECRET: AtomicBool = AtomicBool::new(false);

/// Records the arguments of the running command, without credentials.
pub fn record_arguments(arguments: impl IntoIterator<Item = String>) {
    let arguments = without_flags(arguments, &["--token", "--username", "--password"]);
    let _ = ARGUMENTS.set(arguments);
}

/// Records that an argument of the running command is a secret. Messages then never suggest repeating the command. The suggestion would
/// have to omit the secret, and the command would behave differently.
pub fn record_secret_argument() {
    HAS_SECRET.store(true, Ordering::Relaxed);
}

/// Removes each of `flags` and its value from `arguments`. Handles both `--flag value` and `--flag=value`.
fn without_flags(arguments: impl IntoIterator<Item = String>, flags: &[&str]) -> Vec<String> {
    let (mut words, mut kept) = (arguments.into_iter(), Vec::new());
    while let Some(word) = words.next() {
        if flags.contains(&word.as_str()) {
            words.next();
        } else if word
            .split_once('=')
            .is_none_or(|(flag, _)| !flags.contains(&flag))
        {
            kept.push(word);
        }
    }
    kept
}

impl Scope {
    /// Stores these connection settings globally, so that all later suggested commands include them.
    pub fn install(self) {
        *SCOPE.write().unwrap_or_else(PoisonError::into_inner) = Some(self);
    }

    fn current() -> Self {
        let scope = SCOPE.read().unwrap_or_else(PoisonError::into_inner);
        scope.clone().unwrap_or_default()
    }

    /// Records the chain that the command works on, and its primary namespace, which may differ from `-n`. Does nothing before
    /// [`Scope::install`].
    pub fn select_chain(name: &str, namespace: &str) {
        let mut scope = SCOPE.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(scope) = scope.as_mut() {
            scope.chain = Some(name.to_owned());
            scope.namespace = Some(namespace.to_owned());
        }
    }

    /// Records the flags that select a folder, so that a suggested `create` or `apply` does not change a cluster.
    pub fn select_folder(flags: Vec<String>) {
        let mut scope = SCOPE.write().unwrap_or_else(PoisonError::into_inner);
        if let Some(scope) = scope.as_mut() {
            scope.folder = flags;
        }
    }

    /// Returns the flags that must be added to a suggested command, because `arguments` lacks them. The flags are quoted for a shell.
    fn missing_flags(&self, arguments: &[&str]) -> Vec<String> {
        let has = |names: &[&str]| {
            let mut flags = arguments.iter().filter_map(|word| word.split('=').next());
            flags.any(|flag| names.contains(&flag))
        };
        let is_local = arguments.first().is_none_or(|verb| LOCAL.contains(verb));
        if is_local || has(&["--help"]) {
            return Vec::new();
        }
        let lacks = |flags: &[String]| flags.first().is_some_and(|flag| !has(&[flag]));
        let mut words: Vec<&str> = Vec::new();
        if matches!(arguments, ["create" | "apply" | "join", ..]) && lacks(&self.folder) {
            words.extend(self.folder.iter().map(String::as_str));
        }
        if lacks(&self.identity) {
            words.extend(self.identity.iter().map(String::as_str));
        }
        if !has(&["--context"]) {
            // Write `--kube-user` instead of `--user` for the `connect` command. That command uses `--user` for a blockchain identity.
            let server = self
                .server
                .iter()
                .map(|word| match (word.as_str(), arguments) {
                    ("--user", ["connect", ..]) => "--kube-user",
                    (word, _) => word,
                });
            if server.clone().next().is_some_and(|flag| !has(&[flag])) {
                words.extend(server);
            }
            words.extend(self.context.iter().flat_map(|name| ["--context", name]));
        }
        if !has(&["-n", "--namespace", "-A", "--all-namespaces"]) {
            words.extend(self.namespace.iter().flat_map(|name| ["-n", name]));
        }
        words.into_iter().map(quote).collect()
    }
}

/// Subcommands of `kubectl` and `kubectl chain` that get no connection flags.
const LOCAL: [&str; 8] = [
    "completion",
    "config",
    "convert",
    "explain",
    "krew",
    "options",
    "plugin",
    "schema",
];

/// A command for the user to paste. It is displayed with the connection flags of the running command, quoted for a POSIX shell.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Suggestion {
    program: &'static str,
    arguments: Vec<String>,
    scope: Scope,
}

impl Suggestion {
    /// Creates a suggested `kubectl chain` command with these arguments.
    pub fn chain(arguments: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self {
            program: "kubectl chain",
            arguments: arguments.into_iter().map(Into::into).collect(),
            scope: Scope::current(),
        }
    }

    /// Returns the running command with `flag` set to `value`. Returns `None` if an argument is a secret, or if [`record_arguments`] has
    /// not been called.
    pub fn repeat_with(flag: &str, value: &str) -> Option<Self> {
        let arguments = ARGUMENTS
            .get()
            .filter(|_| !HAS_SECRET.load(Ordering::Relaxed))?;
        let arguments = without_flags(arguments.iter().cloned(), &[flag]);
        Some(Self::chain(arguments).with([flag, value]))
    }

    /// Adds the name of the chain that the running command works on.
    pub fn with_current_chain(mut self) -> Self {
        self.arguments.push(
            self.scope
                .chain
                .clone()
                .unwrap_or_else(|| "CHAIN".to_owned()),
        );
        self
    }

    /// Creates a suggested plain `kubectl` command with these arguments.
    pub fn kubectl(arguments: impl IntoIterator<Item = impl Into<String>>) -> Self {
        let mut suggestion = Self::chain(arguments);
        suggestion.program = "kubectl";
        suggestion.scope.folder.clear();
        suggestion
    }

    pub(crate) fn runs(&self, subcommand: &str) -> bool {
        self.program == "kubectl chain"
            && self
                .arguments
                .first()
                .is_some_and(|first| first == subcommand)
    }

    /// Adds more arguments.
    pub fn with(mut self, arguments: impl IntoIterator<Item = impl Into<String>>) -> Self {
        self.arguments.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Targets another namespace.
    pub fn in_namespace(mut self, namespace: &str) -> Self {
        self.scope.namespace = Some(namespace.to_owned());
        self
    }

    /// Targets another kubeconfig context. An empty name keeps the context of the running command.
    pub fn in_context(mut self, context: &str) -> Self {
        if !context.is_empty() && self.scope.context.as_deref() != Some(context) {
            self.scope.server.clear();
            self.scope.context = Some(context.to_owned());
        }
        self
    }
}

impl fmt::Display for Suggestion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let arguments: Vec<&str> = self.arguments.iter().map(String::as_str).collect();
        let (own, passed_on) = split_at_separator(&arguments);
        let words = own.iter().copied().map(quote);
        let words = words.chain(self.scope.missing_flags(own));
        let words: Vec<String> = words.chain(passed_on.iter().copied().map(quote)).collect();
        write!(f, "{} {}", self.program, words.join(" "))
    }
}

/// Splits before `--`, after which the arguments belong to another program.
fn split_at_separator<'a, 'w>(words: &'a [&'w str]) -> (&'a [&'w str], &'a [&'w str]) {
    let separator = words.iter().position(|word| *word == "--");
    words.split_at(separator.unwrap_or(words.len()))
}

/// Quotes a word for a POSIX shell if it needs quotes. Unlike the `shlex` crate, it leaves `key=value` readable.
pub fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_alphanumeric() || "-_./:@%+=,".contains(letter);
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn scope() -> Scope {
        Scope {
            identity: vec!["--kubeconfig".into(), "my config".into()],
            server: vec!["--user".into(), "bob".into()],
            context: Some("west".into()),
            namespace: Some("staging".into()),
            chain: Some("demo".into()),
            folder: Vec::new(),
        }
    }

    fn scoped(suggestion: Suggestion) -> Suggestion {
        Suggestion {
            scope: scope(),
            ..suggestion
        }
    }

    #[test]
    fn a_suggestion_has_the_connection_flags() {
        let flags = "--kubeconfig 'my config' --user bob --context west";
        for (suggestion, expected) in [
            (
                suggest!("delete", "demo", "--purge"),
                format!("kubectl chain delete demo --purge {flags} -n staging"),
            ),
            (
                suggest!("get", "-A"),
                format!("kubectl chain get -A {flags}"),
            ),
            (
                suggest!("exec", "node0", "--", "ls", "-n"),
                format!("kubectl chain exec node0 {flags} -n staging -- ls -n"),
            ),
            (
                Suggestion::kubectl(["get", "pods"]),
                format!("kubectl get pods {flags} -n staging"),
            ),
            (
                suggest!("plugin", "list"),
                "kubectl chain plugin list".to_owned(),
            ),
        ] {
            assert_eq!(scoped(suggestion).to_string(), expected);
        }
    }

    #[test]
    fn another_context_drops_the_flags_of_this_server() {
        let suggestion = scoped(suggest!("status", "demo"));
        assert_eq!(
            suggestion.in_context("east").in_namespace("b").to_string(),
            "kubectl chain status demo --kubeconfig 'my config' --context east -n b"
        );
    }

    #[test]
    fn a_shell_reads_each_quoted_word_back() {
        let words = [
            "a=b", "", "it's", "$(id)", "a b", "*", "~", "`id`", "a;b", "#", "链",
        ];
        let script = format!("printf '%s\\n' {}", words.map(quote).join(" "));
        let mut shell = std::process::Command::new("sh");
        let output = shell.args(["-c", &script]).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        assert_eq!(printed.lines().collect::<Vec<_>>(), words);
    }
}
