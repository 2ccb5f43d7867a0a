//! Logins to registries, as `docker login` keeps them: in docker's `config.json`, or with a credential helper that it names.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;

use super::error::{RegistryError, said};

/// Who the user is for a registry.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// A name and a password.
    Password {
        /// Name.
        user: String,
        /// Password, or a token in its place.
        password: String,
    },
    /// A token for which the registry's own service gives others.
    IdentityToken(String),
}

/// Nothing of it is shown.
impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Login(***)")
    }
}

/// docker's `config.json`, as far as it is about logins.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Config {
    auths: BTreeMap<String, Entry>,
    cred_helpers: BTreeMap<String, String>,
    creds_store: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Entry {
    auth: Option<String>,
    username: Option<String>,
    password: Option<String>,
    identitytoken: Option<String>,
}

/// What a credential helper answers.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HelperAnswer {
    username: String,
    secret: String,
}

/// The login for a registry; none if the user has not logged in there.
///
/// # Errors
/// docker's file cannot be read, or the credential helper fails.
pub fn find(registry: &str) -> Result<Option<Login>, RegistryError> {
    let Some(path) = config_file() else {
        return Ok(None);
    };
    let refuse = |why: String| RegistryError::Login {
        what: path.display().to_string(),
        registry: registry.to_owned(),
        why,
    };
    let bytes = match std::fs::read(&path) {
        Ok(bytes) => bytes,
        Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(fault) => return Err(refuse(fault.to_string())),
    };
    let config: Config = serde_json::from_slice(&bytes).map_err(|it| refuse(it.to_string()))?;
    let mut helpers = config.cred_helpers.iter();
    let helper = helpers.find(|(key, _)| is_for(key, registry));
    let store = config.creds_store.as_ref().filter(|it| !it.is_empty());
    if let Some(helper) = helper.map(|(_, helper)| helper).or(store)
        && let Some(login) = ask(helper, registry)?
    {
        return Ok(Some(login));
    }
    let mut entries = config.auths.into_iter();
    let entry = entries.find(|(key, _)| is_for(key, registry));
    entry.map_or(Ok(None), |(_, entry)| entry.login().map_err(refuse))
}

/// `$DOCKER_CONFIG/config.json`, else that in `$HOME/.docker`.
fn config_file() -> Option<PathBuf> {
    let set = |name: &str| {
        std::env::var_os(name)
            .filter(|value| !value.is_empty())
            .map(PathBuf::from)
    };
    let folder = set("DOCKER_CONFIG").or_else(|| set("HOME").map(|home| home.join(".docker")))?;
    Some(folder.join("config.json"))
}

/// Whether a key of docker's file means a registry: it may be written as a URL.
fn is_for(key: &str, registry: &str) -> bool {
    let key = key.split_once("://").map_or(key, |(_, rest)| rest);
    key.split('/').next() == Some(registry)
}

impl Entry {
    fn login(self) -> Result<Option<Login>, String> {
        let given = |text: Option<String>| text.filter(|text| !text.is_empty());
        if let Some(token) = given(self.identitytoken) {
            return Ok(Some(Login::IdentityToken(token)));
        }
        if let (Some(user), Some(password)) = (given(self.username), given(self.password)) {
            return Ok(Some(Login::Password { user, password }));
        }
        // A credential helper leaves an entry without anything in it.
        let Some(auth) = given(self.auth) else {
            return Ok(None);
        };
        let plain = STANDARD.decode(auth.trim()).ok();
        let plain = plain.and_then(|bytes| String::from_utf8(bytes).ok());
        let pair = plain.as_deref().and_then(|text| text.split_once(':'));
        let (user, password) = pair.ok_or("invalid `auth`: expected USER:PASSWORD in base64")?;
        Ok(Some(Login::Password {
            user: user.to_owned(),
            password: password.trim_end_matches('\0').to_owned(),
        }))
    }
}

/// Asks `docker-credential-HELPER` for a login. None if it has none.
fn ask(helper: &str, registry: &str) -> Result<Option<Login>, RegistryError> {
    let program = format!("docker-credential-{helper}");
    let refuse = |why: String| RegistryError::Login {
        what: program.clone(),
        registry: registry.to_owned(),
        why,
    };
    if helper.contains(['/', '\\']) {
        return Err(refuse("invalid credential helper name".to_owned()));
    }
    let mut child = Command::new(&program)
        .arg("get")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|fault| refuse(fault.to_string()))?;
    if let Some(mut stdin) = child.stdin.take() {
        // A helper that does not read says itself what is wrong.
        let _ = stdin.write_all(registry.as_bytes());
    }
    let output = child
        .wait_with_output()
        .map_err(|fault| refuse(fault.to_string()))?;
    let text = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        // That nobody has logged in is told by this sentence alone.
        if text.contains("credentials not found") {
            return Ok(None);
        }
        let why = format!("{}{}", output.status, said(&text));
        return Err(refuse(why));
    }
    // The error of the parser could quote the secret.
    let answer: HelperAnswer = serde_json::from_str(&text).map_err(|_| {
        refuse("invalid response: expected JSON with Username and Secret".to_owned())
    })?;
    Ok(Some(if answer.username == "<token>" {
        Login::IdentityToken(answer.secret)
    } else {
        Login::Password {
            user: answer.username,
            password: answer.secret,
        }
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(json: &str) -> Result<Option<Login>, String> {
        serde_json::from_str::<Entry>(json).unwrap().login()
    }

    #[test]
    fn an_entry_of_dockers_file_is_a_login() {
        let ann = Login::Password {
            user: "ann".to_owned(),
            password: "a:b".to_owned(),
        };
        let encoded = STANDARD.encode("ann:a:b");
        assert_eq!(
            entry(&format!(r#"{{"auth": "{encoded}"}}"#)),
            Ok(Some(ann.clone()))
        );
        assert_eq!(
            entry(r#"{"username": "ann", "password": "a:b"}"#),
            Ok(Some(ann.clone()))
        );
        let token = Login::IdentityToken("t".to_owned());
        assert_eq!(
            entry(r#"{"auth": "eDp5", "identitytoken": "t"}"#),
            Ok(Some(token))
        );
        assert_eq!(entry("{}"), Ok(None));
        assert!(entry(r#"{"auth": "?"}"#).is_err());
        assert_eq!(format!("{ann:?}"), "Login(***)");
    }

    #[test]
    fn a_registry_is_found_however_docker_wrote_it() {
        for key in [
            "registry.example:5000",
            "https://registry.example:5000",
            "https://registry.example:5000/v1/",
        ] {
            assert!(is_for(key, "registry.example:5000"), "{key}");
            assert!(!is_for(key, "registry.example"), "{key}");
        }
    }
}
