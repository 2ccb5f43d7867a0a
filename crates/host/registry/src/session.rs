//! Authenticated requests to one repository of an OCI registry.
//!
//! A registry's challenge asks for a password or for a token from its token service. The session reads the user's credentials
//! only after such a challenge.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use chain_diagnostic::diagnostic;
use http::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, Method, StatusCode};
use reqwest::Response;
use serde::Deserialize;
use url::{Url, form_urlencoded};

use super::challenge::Challenge;
use super::docker_hub;
use super::error::RegistryError;
use super::http::{HttpClient, MAX_MESSAGE_BYTES, error_message, host, read};
use super::login::{self, Login};
use super::source::OciReference;

/// A repository, and the `Authorization` header for it once the registry has asked for one.
pub struct Session<'c> {
    http: &'c HttpClient,
    /// The artifact to read or write.
    pub reference: &'c OciReference,
    /// The repository's base URL: `https://REGISTRY/v2/REPOSITORY/`.
    base: Url,
    /// The token scope to request if the challenge names none.
    scope: String,
    authorization: Option<HeaderValue>,
    /// Why the credentials could not be read. Reported if the registry denies anonymous access.
    login_error: Option<RegistryError>,
}

impl<'c> Session<'c> {
    /// Creates a session. `actions` is `pull` or `pull,push`. Fails if the registry's name is not a valid host.
    pub async fn open(
        http: &'c HttpClient,
        reference: &'c OciReference,
        actions: &'static str,
    ) -> Result<Self, RegistryError> {
        let registry = docker_hub::api_host(&reference.registry);
        let repository = docker_hub::api_repository(&reference.registry, &reference.repository);
        let scheme = if http.is_plain(registry).await {
            "http"
        } else {
            "https"
        };
        let base = Url::parse(&format!("{scheme}://{registry}/v2/{repository}/"));
        let base = base.map_err(|error| RegistryError::Source {
            given: reference.to_string(),
            why: error.to_string(),
        })?;
        Ok(Self {
            http,
            reference,
            base,
            scope: format!("repository:{repository}:{actions}"),
            authorization: None,
            login_error: None,
        })
    }

    /// Sends a GET request for a URL, or for a path below the repository, such as `manifests/1.0`.
    pub async fn get(
        &mut self,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<Response, RegistryError> {
        let url = self.url(path)?;
        self.request(Method::GET, &url, headers, Bytes::new()).await
    }

    /// Resolves a path or URL relative to the repository.
    pub fn url(&self, path: &str) -> Result<Url, RegistryError> {
        self.base
            .join(path)
            .map_err(|error| RegistryError::Content {
                what: self.reference.registry.clone(),
                why: diagnostic!("invalid URL `{path}`: {error}"),
            })
    }

    /// Sends a request, and repeats it with credentials if the registry responds with a challenge.
    ///
    /// Fails if the registry is unreachable or denies access.
    pub async fn request(
        &mut self,
        method: Method,
        url: &Url,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<Response, RegistryError> {
        let mut headers = headers.clone();
        let is_own = url.origin() == self.base.origin();
        let mut is_retry = false;
        loop {
            if let Some(authorization) = self.authorization.as_ref().filter(|_| is_own) {
                headers.insert(AUTHORIZATION, authorization.clone());
            }
            let response = if method == Method::GET {
                self.http.get(url, &headers).await?
            } else {
                let sent = self.http.send(method.clone(), url, &headers, body.clone());
                sent.await?
            };
            // Answer an authentication challenge only if the registry itself sent it. After a redirect, another server could otherwise
            // choose the token service that receives the password.
            let is_from_registry = is_own && response.url().origin() == self.base.origin();
            match response.status() {
                StatusCode::UNAUTHORIZED if is_from_registry && !is_retry => {
                    self.authorization = Some(self.authenticate(response.headers()).await?);
                    is_retry = true;
                }
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                    return Err(self.denied(error_message(response).await));
                }
                _ => return Ok(response),
            }
        }
    }

    /// Returns the error for an unsuccessful response.
    pub async fn refusal(&self, what: &str, response: Response) -> RegistryError {
        let status = response.status();
        RegistryError::Status {
            what: what.to_owned(),
            host: self.reference.registry.clone(),
            status,
            said: error_message(response).await,
        }
    }

    /// Returns the `Authorization` header for the challenges in `headers`.
    async fn authenticate(&mut self, headers: &HeaderMap) -> Result<HeaderValue, RegistryError> {
        let challenges = headers.get_all(WWW_AUTHENTICATE).iter();
        let challenges = challenges.filter_map(|header| Challenge::parse(header.to_str().ok()?));
        let challenges: Vec<Challenge> = challenges.collect();
        let login = match login::find(&self.reference.registry) {
            Ok(login) => login,
            Err(error) => {
                self.login_error = Some(error);
                None
            }
        };
        let of_scheme = |scheme: &str| {
            challenges
                .iter()
                .find(|challenge| challenge.scheme == scheme)
        };
        let authorization = if let Some(challenge) = of_scheme("bearer") {
            format!("Bearer {}", self.token(challenge, login.as_ref()).await?)
        } else if let (Some(_), Some(Login::Password { user, password })) =
            (of_scheme("basic"), &login)
        {
            basic(user, password)
        } else {
            return Err(self.denied(String::new()));
        };
        let mut authorization =
            HeaderValue::from_str(&authorization).map_err(|_| RegistryError::Content {
                what: self.reference.registry.clone(),
                why: "the token contains invalid characters".into(),
            })?;
        authorization.set_sensitive(true);
        Ok(authorization)
    }

    /// Requests a token from the service that the challenge names.
    async fn token(
        &mut self,
        challenge: &Challenge,
        login: Option<&Login>,
    ) -> Result<String, RegistryError> {
        let what = format!("the token service of {}", self.reference.registry);
        let refuse = |why: &str| RegistryError::Content {
            what: what.clone(),
            why: why.to_owned().into(),
        };
        let realm = challenge.parameters.get("realm");
        let realm = realm.and_then(|realm| Url::parse(realm).ok());
        let mut realm = realm.ok_or_else(|| refuse("the realm URL is missing or invalid"))?;
        let scope = challenge.parameters.get("scope").unwrap_or(&self.scope);
        let service = challenge.parameters.get("service");
        let mut parameters = vec![("scope", scope.as_str())];
        parameters.extend(service.map(|service| ("service", service.as_str())));
        let mut headers = HeaderMap::new();
        let response = if let Some(Login::IdentityToken(token)) = login {
            parameters.extend([
                ("grant_type", "refresh_token"),
                ("refresh_token", token.as_str()),
                ("client_id", "kubectl-chain"),
            ]);
            let mut form = form_urlencoded::Serializer::new(String::new());
            let form = form.extend_pairs(parameters).finish();
            let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
            headers.insert(CONTENT_TYPE, kind);
            let sent = self.http.send(Method::POST, &realm, &headers, form.into());
            sent.await?
        } else {
            if let Some(Login::Password { user, password }) = login
                && let Ok(authorization) = HeaderValue::from_str(&basic(user, password))
            {
                headers.insert(AUTHORIZATION, authorization);
            }
            realm.query_pairs_mut().extend_pairs(parameters);
            self.http.get(&realm, &headers).await?
        };
        let status = response.status();
        if !status.is_success() {
            let message = error_message(response).await;
            return Err(if status.is_client_error() {
                self.denied(message)
            } else {
                RegistryError::Status {
                    what: "a token".to_owned(),
                    host: host(&realm),
                    status,
                    said: message,
                }
            });
        }
        let body = read(response, &what, MAX_MESSAGE_BYTES).await?;
        // Omit the parser's error, which could quote the token.
        let body: TokenResponse =
            serde_json::from_slice(&body).map_err(|_| refuse("the response is not valid JSON"))?;
        let token = body.token.or(body.access_token);
        token.ok_or_else(|| refuse("the response contains no token"))
    }

    /// Returns the error for denied access. `message` is the result of [`error_message`].
    fn denied(&mut self, message: String) -> RegistryError {
        if let Some(error) = self.login_error.take() {
            return error;
        }
        let registry = &self.reference.registry;
        RegistryError::Denied {
            registry: registry.clone(),
            repository: self.reference.repository.clone(),
            said: message,
            hint: format!("docker login {registry}"),
        }
    }
}

#[derive(Deserialize)]
struct TokenResponse {
    token: Option<String>,
    access_token: Option<String>,
}

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Opening a session sends no request to a remote registry.
    #[tokio::test]
    async fn docker_hub_references_use_the_api_host() {
        let http = HttpClient::new(false).unwrap();
        for (name, host, repository) in [
            ("docker.io/stone", "registry-1.docker.io", "library/stone"),
            ("docker.io/team/stone", "registry-1.docker.io", "team/stone"),
            ("index.docker.io/a", "registry-1.docker.io", "library/a"),
            ("registry-1.docker.io/a", "registry-1.docker.io", "a"),
            ("registry.example/stone", "registry.example", "stone"),
        ] {
            let reference = OciReference::parse(&format!("oci://{name}:1")).unwrap();
            let session = Session::open(&http, &reference, "pull").await.unwrap();
            let expected = format!("https://{host}/v2/{repository}/");
            assert_eq!(session.base.as_str(), expected);
            assert_eq!(session.scope, format!("repository:{repository}:pull"));
        }
    }
}
