//! Finds the credentials that `docker login` stored for a registry.
//!
//! `docker_credential` decodes the entries and runs the credential helpers. This module selects the helper or entry, because the
//! crate differs from Docker there: it prefers `auths` to `credsStore`, and it treats empty strings as values.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use chain_diagnostic::{Diagnostic, diagnostic};
use docker_credential::{CredentialRetrievalError, DockerCredential, get_credential_from_reader};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::docker_hub;
use super::error::{RegistryError, said};

/// The user's credentials for a registry.
#[derive(Clone, PartialEq, Eq)]
pub enum Login {
    /// A user name and a password.
    Password {
        /// The user name.
        user: String,
        /// The password or access token.
        password: String,
    },
    /// An OAuth refresh token for the registry's token service.
    IdentityToken(String),
}

/// Hides the credentials.
impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Login(***)")
    }
}

/// The credential settings in Docker's `config.json`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Config {
    auths: BTreeMap<String, Map<String, Value>>,
    cred_helpers: BTreeMap<String, String>,
    creds_store: Option<String>,
}

/// Returns the credentials for a registry, or `None` if the user has not logged in.
///
/// Fails if Docker's `config.json` is unreadable or invalid, or if the credential helper fails.
pub fn find(registry: &str) -> Result<Option<Login>, RegistryError> {
    config_file().map_or(Ok(None), |path| find_in(&path, registry))
}

/// Returns `$DOCKER_CONFIG/config.json` or `$HOME/.docker/config.json`.
fn config_file() -> Option<PathBuf> {
    let variable = |name: &str| {
        let value = std::env::var_os(name).filter(|value| !value.is_empty());
        value.map(PathBuf::from)
    };
    let home = variable(chain_process::own_folder::HOME);
    let folder = variable("DOCKER_CONFIG").or_else(|| Some(home?.join(".docker")))?;
    Some(folder.join("config.json"))
}

fn find_in(path: &Path, registry: &str) -> Result<Option<Login>, RegistryError> {
    let invalid = |why: String| RegistryError::Login {
        what: path.display().to_string(),
        registry: registry.to_owned(),
        why: why.into(),
    };
    let bytes = match std::fs::read(path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(invalid(error.to_string())),
    };
    let config: Config =
        serde_json::from_slice(&bytes).map_err(|error| invalid(error.to_string()))?;
    let helper = setting_for(config.cred_helpers, registry).or(config.creds_store);
    if let Some(helper) = helper.filter(|name| !name.is_empty())
        && let Some(login) = from_helper(&helper, registry)?
    {
        return Ok(Some(login));
    }
    let entry = setting_for(config.auths, registry).unwrap_or_default();
    from_entry(entry)
        .map_err(|_| invalid("invalid `auth`: expected USER:PASSWORD in base64".to_owned()))
}

fn setting_for<T>(settings: BTreeMap<String, T>, registry: &str) -> Option<T> {
    let mut settings = settings.into_iter();
    settings.find_map(|(key, value)| is_for(&key, registry).then_some(value))
}

/// Returns whether a key in `config.json`, which is a host or a URL, refers to `registry`.
fn is_for(key: &str, registry: &str) -> bool {
    let key = key.split_once("://").map_or(key, |(_, rest)| rest);
    let host = key.split_once('/').map_or(key, |(host, _)| host);
    docker_hub::api_host(host) == docker_hub::api_host(registry)
}

/// Decodes an entry of `auths`.
fn from_entry(mut entry: Map<String, Value>) -> Result<Option<Login>, CredentialRetrievalError> {
    entry.retain(|_, value| value.as_str().is_some_and(|text| !text.is_empty()));
    if entry.contains_key("username") && entry.contains_key("password") {
        entry.remove("auth");
    } else if let Some(Value::String(auth)) = entry.get_mut("auth") {
        auth.retain(|character| !character.is_whitespace());
    }
    retrieve(&json!({"auths": {"registry": entry}}), "registry")
}

/// Runs `docker-credential-HELPER get`.
fn from_helper(helper: &str, registry: &str) -> Result<Option<Login>, RegistryError> {
    let failed = |why: Diagnostic| RegistryError::Login {
        what: format!("docker-credential-{helper}"),
        registry: registry.to_owned(),
        why,
    };
    if helper.contains(['/', '\\']) {
        return Err(failed("invalid credential helper name".into()));
    }
    let server = docker_hub::login_server(registry);
    retrieve(&json!({"credsStore": helper}), server).or_else(|error| match error {
        CredentialRetrievalError::HelperFailure { stdout, .. } => {
            // Match the text, because the credential helper protocol has no other signal for a missing login.
            if stdout.contains("credentials not found") {
                return Ok(None);
            }
            Err(failed(diagnostic!("the helper failed{}", said(&stdout))))
        }
        CredentialRetrievalError::MalformedHelperResponse => Err(failed(
            "invalid response: expected JSON with Username and Secret".into(),
        )),
        _ => Err(failed(diagnostic!("cannot run the helper").hint(
            "install the helper in PATH, or remove it from Docker's config.json",
        ))),
    })
}

fn retrieve(config: &Value, server: &str) -> Result<Option<Login>, CredentialRetrievalError> {
    match get_credential_from_reader(config.to_string().as_bytes(), server) {
        Ok(DockerCredential::IdentityToken(token)) => Ok(Some(Login::IdentityToken(token))),
        Ok(DockerCredential::UsernamePassword(user, password)) => {
            let password = password.trim_end_matches('\0').to_owned();
            Ok(Some(Login::Password { user, password }))
        }
        Err(CredentialRetrievalError::NoCredentialConfigured) => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;

    use super::*;

    fn login(config: &Value, registry: &str) -> Result<Option<Login>, String> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, config.to_string()).unwrap();
        find_in(file.path(), registry).map_err(|error| error.to_string())
    }

    #[test]
    fn entries_of_auths_are_decoded() {
        let entry = |entry: Value| login(&json!({"auths": {"a": entry}, "credsStore": ""}), "a");
        let ann = Login::Password {
            user: "ann".to_owned(),
            password: "a:b".to_owned(),
        };
        let encoded = STANDARD.encode("ann:a:b");
        for valid in [
            json!({"auth": encoded}),
            json!({"auth": format!("{encoded}\n"), "identitytoken": ""}),
            json!({"username": "ann", "password": "a:b"}),
            json!({"username": "ann", "password": "a:b", "auth": "eDp5"}),
        ] {
            assert_eq!(entry(valid), Ok(Some(ann.clone())));
        }
        assert_eq!(
            entry(json!({"auth": "eDp5", "identitytoken": "t"})),
            Ok(Some(Login::IdentityToken("t".to_owned())))
        );
        assert_eq!(entry(json!({})), Ok(None));
        assert_eq!(entry(json!({"auth": ""})), Ok(None));
        let error = entry(json!({"auth": "?"})).unwrap_err();
        assert!(error.contains("invalid `auth`"), "{error}");
        assert_eq!(format!("{ann:?}"), "Login(***)");
    }

    #[test]
    fn a_key_is_a_host_or_a_url() {
        for key in [
            "registry.example:5000",
            "https://registry.example:5000",
            "https://registry.example:5000/v1/",
        ] {
            assert!(is_for(key, "registry.example:5000"), "{key}");
            assert!(!is_for(key, "registry.example"), "{key}");
        }
    }

    #[test]
    fn every_name_of_docker_hub_finds_its_login() {
        let config = json!({"auths": {"https://index.docker.io/v1/": {"auth": "eDp5"}}});
        for registry in ["docker.io", "index.docker.io", "registry-1.docker.io"] {
            assert!(login(&config, registry).unwrap().is_some(), "{registry}");
        }
        assert_eq!(login(&config, "docker.io.example"), Ok(None));
    }

    #[test]
    fn a_helper_name_is_not_a_path() {
        let error = login(&json!({"credsStore": "../helper"}), "a").unwrap_err();
        assert!(error.contains("invalid credential helper name"), "{error}");
    }
}
