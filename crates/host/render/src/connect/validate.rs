//! Validates the connection settings that a plugin's `connect` hook returns. The variables and files leave the sandbox and reach the
//! user's shell and disk, so they must be safe.

use std::collections::BTreeSet;

use chain_diagnostic::Diagnose;
use chain_plugin_sdk::connect::Answer;

use super::variables::file_key;
use chain_runtime::contract::Subject;

/// The file in which the host saves the variables.
pub const ENV_FILE: &str = "connect.env";

/// The maximum total size of the connection settings. It leaves room for metadata within the size limit of a Secret.
const MAX_BYTES: usize = 900 * 1024;
const MAX_ENDPOINTS: usize = 64;
const MAX_VARIABLES: usize = 256;
const MAX_FILES: usize = 512;
const MAX_NAME: usize = 200;
/// The minimum length of a secret to search for. A shorter secret could occur in any text by chance.
const MIN_SECRET: usize = 8;

/// Variables that make shells, loaders and common tools run other code, trust other servers, or use other credentials.
const RESERVED_NAMES: &str = "BASHOPTS BROWSER CC CDPATH CXX EDITOR ENV GOENV GOFLAGS GOPROXY GOROOT GOTOOLCHAIN HOME IFS \
    KUBECONFIG NODE_EXTRA_CA_CERTS NODE_OPTIONS NODE_PATH NODE_TLS_REJECT_UNAUTHORIZED PAGER PATH PROMPT PS0 PS1 PS2 PS3 PS4 \
    RPROMPT SHELL SHELLOPTS TMPDIR VISUAL ZDOTDIR CLASSPATH FPATH GCONV_PATH LESSOPEN PROMPT_COMMAND FOUNDRY_FFI";
const RESERVED_PREFIXES: &str = "BASH_ CARGO_ CGO_ DYLD_ GIT_ GRADLE_ JAVA_ JDK_ KUBECTL_ LD_ MAKE MAVEN_ NPM_ OPENSSL_ PERL \
    PIP_ PYTHON RUBY RUSTC RUSTUP_ SSH_ SSL_ XDG_ YARN_";

/// An error in the connection settings that a plugin returned. The messages never include a variable's value or a file's content, which
/// could be a private key.
#[derive(Debug, thiserror::Error, Diagnose, PartialEq, Eq)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum InvalidAnswer {
    #[error("the table is not a `connect` answer (line {line}, column {column})")]
    Shape { line: usize, column: usize },
    #[error("the settings exceed {} KiB", MAX_BYTES / 1024)]
    TooLarge,
    #[error("more than {1} {0}")]
    TooMany(&'static str, usize),
    #[error("{0} {1:?} is listed twice, or conflicts with another name")]
    Duplicate(&'static str, String),
    #[error("endpoint {0:?} needs a name, a port, a local port and a Service address")]
    Endpoint(String),
    #[error("endpoint {endpoint:?} lists {node:?}, which is not a node of this party")]
    Node { endpoint: String, node: String },
    #[error(
        "variable {0:?} must have a name of uppercase letters, digits and `_`, and a value without control characters"
    )]
    Variable(String),
    #[error("variable {0} is reserved, because it controls how programs run")]
    Reserved(String),
    #[error("path {0:?} must be relative and normalized, and no component may start with a dot")]
    Path(String),
    #[error("snippet {0:?} contains a secret")]
    SecretInSnippet(String),
}

/// Parses the connection settings from the JSON text (`table`) that a `connect` hook returned.
pub(super) fn parse(table: &str) -> Result<Answer, InvalidAnswer> {
    if table.len() > MAX_BYTES {
        return Err(InvalidAnswer::TooLarge);
    }
    serde_json::from_str(table).map_err(|error| InvalidAnswer::Shape {
        line: error.line(),
        column: error.column(),
    })
}

/// Sets `private` on each variable and file that contains a secret, in case the plugin forgot to. Fails if a code snippet contains a
/// secret.
pub(super) fn protect<'a>(
    answer: &mut Answer,
    secrets: impl Iterator<Item = &'a [u8]>,
) -> Result<(), InvalidAnswer> {
    let texts = secrets.filter_map(|bytes| Some(str::from_utf8(bytes).ok()?.trim()));
    for secret in texts.filter(|text| text.len() >= MIN_SECRET) {
        for variable in &mut answer.variables {
            variable.private |= variable.value.contains(secret);
        }
        for file in &mut answer.files {
            file.private |= file.text.contains(secret);
        }
        if let Some(snippet) = answer
            .snippets
            .iter()
            .find(|snippet| snippet.text.contains(secret))
        {
            return Err(InvalidAnswer::SecretInSnippet(snippet.title.clone()));
        }
    }
    Ok(())
}

/// Validates connection settings: their size, their endpoints, and the names of their variables and files.
pub(super) fn check(answer: &Answer, subjects: &[Subject]) -> Result<(), InvalidAnswer> {
    for (what, count, limit) in [
        ("endpoints", answer.endpoints.len(), MAX_ENDPOINTS),
        ("variables", answer.variables.len(), MAX_VARIABLES),
        ("files", answer.files.len(), MAX_FILES),
    ] {
        if count > limit {
            return Err(InvalidAnswer::TooMany(what, limit));
        }
    }
    let values = answer.variables.iter().map(|variable| variable.value.len());
    let texts = answer.files.iter().map(|file| file.text.len());
    if values.chain(texts).sum::<usize>() > MAX_BYTES {
        return Err(InvalidAnswer::TooLarge);
    }
    check_endpoints(answer, subjects)?;
    // Variables and files become keys of the same Secret, so their names must not collide.
    let mut keys = BTreeSet::from([ENV_FILE.to_owned()]);
    for variable in &answer.variables {
        let name = &variable.name;
        let is_control = |c: char| c.is_control() && !matches!(c, '\n' | '\t');
        if !is_variable_name(name) || variable.value.contains(is_control) {
            return Err(InvalidAnswer::Variable(name.clone()));
        }
        if is_reserved(name) {
            return Err(InvalidAnswer::Reserved(name.clone()));
        }
        if variable.path && !is_safe_path(&variable.value) {
            return Err(InvalidAnswer::Path(variable.value.clone()));
        }
        if !keys.insert(name.clone()) {
            return Err(InvalidAnswer::Duplicate("variable", name.clone()));
        }
    }
    let paths: BTreeSet<&str> = answer.files.iter().map(|file| &*file.path).collect();
    for path in answer.files.iter().map(|file| &file.path) {
        let key = file_key(path);
        // Reject unsafe paths. Also reject a file that is named like a reserved variable, because `envFrom` turns every key of a Secret
        // into a variable.
        if !is_safe_path(path) || (is_variable_name(&key) && is_reserved(&key)) {
            return Err(InvalidAnswer::Path(path.clone()));
        }
        let mut folders = path
            .match_indices('/')
            .filter_map(|(end, _)| path.get(..end));
        if folders.any(|folder| folder == ENV_FILE || paths.contains(folder)) || !keys.insert(key) {
            return Err(InvalidAnswer::Duplicate("file", path.clone()));
        }
    }
    Ok(())
}

fn check_endpoints(answer: &Answer, subjects: &[Subject]) -> Result<(), InvalidAnswer> {
    let own = subjects.iter().filter(|subject| !subject.foreign);
    let with_pod = own.filter(|subject| subject.workload.is_some());
    let nodes: BTreeSet<&String> = with_pod.map(|subject| &subject.id).collect();
    let mut names = BTreeSet::new();
    for endpoint in &answer.endpoints {
        let name = &endpoint.name;
        let has_ports = endpoint.port > 0 && endpoint.local_port > 0;
        if !is_safe_path(name) || !has_ports || endpoint.service.is_empty() {
            return Err(InvalidAnswer::Endpoint(name.clone()));
        }
        if !names.insert(name) {
            return Err(InvalidAnswer::Duplicate("endpoint", name.clone()));
        }
        if let Some(node) = endpoint.nodes.iter().find(|node| !nodes.contains(node)) {
            return Err(InvalidAnswer::Node {
                endpoint: name.clone(),
                node: node.clone(),
            });
        }
    }
    Ok(())
}

fn is_variable_name(name: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_';
    name.len() <= MAX_NAME
        && name.starts_with(|c: char| c.is_ascii_uppercase())
        && name.chars().all(is_allowed)
}

fn is_reserved(name: &str) -> bool {
    name.ends_with("_PROXY")
        || RESERVED_NAMES.split(' ').any(|reserved| name == reserved)
        || RESERVED_PREFIXES
            .split(' ')
            .any(|prefix| name.starts_with(prefix))
}

fn is_safe_path(path: &str) -> bool {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-@+".contains(c);
    let is_component =
        |part: &str| !part.is_empty() && !part.starts_with('.') && part.chars().all(is_allowed);
    path.len() <= MAX_NAME && path.split('/').all(is_component)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::connect::{Endpoint, File, Snippet, Variable};

    use super::*;

    fn check_files(paths: &[&str]) -> Result<(), InvalidAnswer> {
        let files = paths.iter().map(|path| File::new(*path, "")).collect();
        let answer = Answer {
            files,
            ..Answer::default()
        };
        check(&answer, &[])
    }

    fn check_variable(variable: Variable) -> Result<(), InvalidAnswer> {
        let answer = Answer {
            variables: vec![variable],
            ..Answer::default()
        };
        check(&answer, &[])
    }

    #[test]
    fn paths_stay_inside_the_folder() {
        assert_eq!(check_files(&["users/User1@org1/key.pem", "ca.pem"]), Ok(()));
        for path in [
            "",
            "/a",
            "../a",
            "a/../b",
            "a//b",
            "a/",
            ".bashrc",
            "a\\b",
            "LD/PRELOAD",
        ] {
            let invalid = InvalidAnswer::Path(path.to_owned());
            assert_eq!(check_files(&[path]), Err(invalid));
        }
        assert!(check_variable(Variable::path("KEY", "../key")).is_err());
    }

    #[test]
    fn files_must_differ_on_disk_and_in_a_secret() {
        for paths in [["a", "a"], ["a/b", "a_b"], ["a", "a/b"], ["a", ENV_FILE]] {
            let duplicate = InvalidAnswer::Duplicate("file", paths[1].to_owned());
            assert_eq!(check_files(&paths), Err(duplicate));
        }
    }

    #[test]
    fn variables_cannot_change_how_programs_run() {
        for name in ["RPC_URL", "CRYPTO_PATH", "NODE_ADDRESS"] {
            assert_eq!(check_variable(Variable::new(name, "a\n'b'")), Ok(()));
        }
        for name in [
            "PATH",
            "LD_PRELOAD",
            "BASH_ENV",
            "NODE_OPTIONS",
            "HTTPS_PROXY",
            "KUBECONFIG",
        ] {
            let reserved = InvalidAnswer::Reserved(name.to_owned());
            assert_eq!(check_variable(Variable::new(name, "")), Err(reserved));
        }
        for (name, value) in [
            ("", ""),
            ("a", ""),
            ("A;B", ""),
            ("1A", ""),
            ("A", "\u{1b}[2J"),
        ] {
            let invalid = InvalidAnswer::Variable(name.to_owned());
            assert_eq!(check_variable(Variable::new(name, value)), Err(invalid));
        }
    }

    #[test]
    fn an_endpoint_lists_only_nodes_of_the_chain() {
        let answer = Answer {
            endpoints: vec![Endpoint {
                name: "rpc".into(),
                port: 80,
                local_port: 8080,
                service: "a:80".into(),
                nodes: vec!["node/other".into()],
                ..Endpoint::default()
            }],
            ..Answer::default()
        };
        let message = check(&answer, &[]).unwrap_err().to_string();
        assert!(message.contains("\"node/other\", which is not a node"));
    }

    #[test]
    fn a_secret_is_private_even_if_the_plugin_does_not_mark_it() {
        let secrets = || std::iter::once(b"0123456789\n".as_slice());
        let mut answer = Answer {
            variables: vec![Variable::new("A", "0x0123456789"), Variable::new("B", "b")],
            files: vec![File::new("key", "0123456789")],
            ..Answer::default()
        };
        protect(&mut answer, secrets()).unwrap();
        assert!(answer.variables[0].private && answer.files[0].private);
        assert!(!answer.variables[1].private);
        answer
            .snippets
            .push(Snippet::new("tool", "key = 0123456789"));
        let refused = InvalidAnswer::SecretInSnippet("tool".to_owned());
        assert_eq!(protect(&mut answer, secrets()), Err(refused));
    }
}
