//! Requests to one repository of an OCI registry, as whoever the registry wants.
//!
//! A registry says by a challenge how it wants to know the user: by a password, or by a token that a service of its own gives for
//! this repository. So the login is only looked for when a registry asks.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderMap, HeaderValue, Method, Response, StatusCode};
use hyper::body::Incoming;
use serde::Deserialize;
use url::{Url, form_urlencoded};

use super::error::{RegistryError, said};
use super::http::{HttpClient, host, read};
use super::login::{self, Login};
use super::source::OciReference;

/// Most bytes of a token, or of what a server says about an error.
const MAX_WORDS: u64 = 64 << 10;

/// A repository, and the proof of who the user is once the registry asked for it.
pub struct Session<'c> {
    http: &'c HttpClient,
    /// The artefact that it is about.
    pub reference: &'c OciReference,
    /// `https://REGISTRY/v2/REPOSITORY/`
    base: Url,
    /// What is done there: `pull` or `pull,push`.
    actions: &'static str,
    authorization: Option<HeaderValue>,
    /// Why the user's login could not be read: told when the registry refuses somebody without one.
    no_login: Option<RegistryError>,
}

impl<'c> Session<'c> {
    /// A session in which nothing was asked of the repository yet.
    ///
    /// # Errors
    /// The registry's name is no host.
    pub async fn open(
        http: &'c HttpClient,
        reference: &'c OciReference,
        actions: &'static str,
    ) -> Result<Self, RegistryError> {
        let (registry, repository) = (&reference.registry, &reference.repository);
        let scheme = if http.is_plain(registry).await {
            "http"
        } else {
            "https"
        };
        let base = Url::parse(&format!("{scheme}://{registry}/v2/{repository}/"));
        let base = base.map_err(|fault| RegistryError::Source {
            given: reference.to_string(),
            why: fault.to_string(),
        })?;
        Ok(Self {
            http,
            reference,
            base,
            actions,
            authorization: None,
            no_login: None,
        })
    }

    /// Asks for a path below the repository, such as `manifests/1.0`. Whoever the registry wants to know is told.
    ///
    /// # Errors
    /// The registry cannot be reached, or does not take the user.
    pub async fn get(
        &mut self,
        path: &str,
        headers: &HeaderMap,
    ) -> Result<Response<Incoming>, RegistryError> {
        let url = self.url(path)?;
        self.request(Method::GET, &url, headers, Bytes::new()).await
    }

    /// The URL of a path below the repository, or of one that the registry named.
    ///
    /// # Errors
    /// It is no URL.
    pub fn url(&self, path: &str) -> Result<Url, RegistryError> {
        self.base
            .join(path)
            .map_err(|fault| RegistryError::Content {
                what: self.reference.registry.clone(),
                why: format!("invalid URL `{path}`: {fault}"),
            })
    }

    /// Sends a request, and sends it again with a proof if the registry wants one.
    ///
    /// # Errors
    /// The registry cannot be reached, or does not take the user.
    pub async fn request(
        &mut self,
        method: Method,
        url: &Url,
        headers: &HeaderMap,
        body: Bytes,
    ) -> Result<Response<Incoming>, RegistryError> {
        let mut headers = headers.clone();
        let is_own = url.origin() == self.base.origin();
        let mut is_asked = false;
        loop {
            if let Some(proof) = self.authorization.as_ref().filter(|_| is_own) {
                headers.insert(AUTHORIZATION, proof.clone());
            }
            let response = if method == Method::GET {
                self.http.get(url, &headers).await?
            } else {
                let sent = self.http.send(method.clone(), url, &headers, body.clone());
                sent.await?
            };
            match response.status() {
                StatusCode::UNAUTHORIZED if is_own && !is_asked => {
                    self.authorization = Some(self.prove(response.headers()).await?);
                    is_asked = true;
                }
                StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => {
                    let words = read(response, "the error response", MAX_WORDS).await;
                    return Err(self.denied(&words.unwrap_or_default()));
                }
                _ => return Ok(response),
            }
        }
    }

    /// The error for an answer that is no success.
    pub async fn refusal(&self, what: &str, response: Response<Incoming>) -> RegistryError {
        let status = response.status();
        let words = read(response, "the error response", MAX_WORDS).await;
        RegistryError::Status {
            what: what.to_owned(),
            host: self.reference.registry.clone(),
            status,
            said: words_of(&words.unwrap_or_default()),
        }
    }

    /// What the registry wants in the header `Authorization`.
    async fn prove(&mut self, headers: &HeaderMap) -> Result<HeaderValue, RegistryError> {
        let challenges = headers.get_all(WWW_AUTHENTICATE).iter();
        let challenges = challenges.filter_map(|it| Challenge::parse(it.to_str().ok()?));
        let challenges: Vec<Challenge> = challenges.collect();
        let login = match login::find(&self.reference.registry) {
            Ok(login) => login,
            Err(fault) => {
                self.no_login = Some(fault);
                None
            }
        };
        let of_scheme = |scheme: &str| challenges.iter().find(|it| it.scheme == scheme);
        let proof = if let Some(challenge) = of_scheme("bearer") {
            format!("Bearer {}", self.token(challenge, login.as_ref()).await?)
        } else if let (Some(_), Some(Login::Password { user, password })) =
            (of_scheme("basic"), &login)
        {
            basic(user, password)
        } else {
            return Err(self.denied(&[]));
        };
        let mut proof = HeaderValue::from_str(&proof).map_err(|_| RegistryError::Content {
            what: self.reference.registry.clone(),
            why: "the token contains invalid characters".to_owned(),
        })?;
        proof.set_sensitive(true);
        Ok(proof)
    }

    /// A token of the service that the challenge names.
    async fn token(
        &mut self,
        challenge: &Challenge,
        login: Option<&Login>,
    ) -> Result<String, RegistryError> {
        let what = format!("the token service of {}", self.reference.registry);
        let refuse = |why: &str| RegistryError::Content {
            what: what.clone(),
            why: why.to_owned(),
        };
        let realm = challenge.parameters.get("realm");
        let realm = realm.and_then(|realm| Url::parse(realm).ok());
        let mut realm = realm.ok_or_else(|| refuse("the realm URL is missing or invalid"))?;
        let usual = format!("repository:{}:{}", self.reference.repository, self.actions);
        let scope = challenge.parameters.get("scope").unwrap_or(&usual);
        let service = challenge.parameters.get("service");
        let mut asked = vec![("scope", scope.as_str())];
        asked.extend(service.map(|service| ("service", service.as_str())));
        let mut headers = HeaderMap::new();
        let response = if let Some(Login::IdentityToken(token)) = login {
            asked.extend([
                ("grant_type", "refresh_token"),
                ("refresh_token", token.as_str()),
                ("client_id", "kubectl-chain"),
            ]);
            let mut form = form_urlencoded::Serializer::new(String::new());
            let form = form.extend_pairs(asked).finish();
            let kind = HeaderValue::from_static("application/x-www-form-urlencoded");
            headers.insert(CONTENT_TYPE, kind);
            let sent = self.http.send(Method::POST, &realm, &headers, form.into());
            sent.await?
        } else {
            if let Some(Login::Password { user, password }) = login
                && let Ok(proof) = HeaderValue::from_str(&basic(user, password))
            {
                headers.insert(AUTHORIZATION, proof);
            }
            realm.query_pairs_mut().extend_pairs(asked);
            self.http.get(&realm, &headers).await?
        };
        let status = response.status();
        let answer = read(response, &what, MAX_WORDS).await?;
        if !status.is_success() {
            let is_refusal = status.is_client_error();
            return Err(if is_refusal {
                self.denied(&answer)
            } else {
                RegistryError::Status {
                    what: "a token".to_owned(),
                    host: host(&realm),
                    status,
                    said: words_of(&answer),
                }
            });
        }
        // The error of the parser could quote the token.
        let answer: TokenAnswer = serde_json::from_slice(&answer)
            .map_err(|_| refuse("the response is not valid JSON"))?;
        let token = answer.token.or(answer.access_token);
        token.ok_or_else(|| refuse("the response contains no token"))
    }

    /// The error for a user whom the registry does not take.
    fn denied(&mut self, answer: &[u8]) -> RegistryError {
        if let Some(fault) = self.no_login.take() {
            return fault;
        }
        let registry = &self.reference.registry;
        RegistryError::Denied {
            registry: registry.clone(),
            repository: self.reference.repository.clone(),
            said: words_of(answer),
            hint: format!("docker login {registry}"),
        }
    }
}

#[derive(Deserialize)]
struct TokenAnswer {
    token: Option<String>,
    access_token: Option<String>,
}

/// What a registry says about an error: the message of its JSON, else its text.
fn words_of(answer: &[u8]) -> String {
    #[derive(Deserialize)]
    struct Errors {
        errors: Vec<OneError>,
    }
    #[derive(Deserialize)]
    struct OneError {
        message: String,
    }
    let errors = serde_json::from_slice::<Errors>(answer);
    let first = errors.ok().and_then(|it| it.errors.into_iter().next());
    match first {
        Some(error) => said(&error.message),
        None if answer.starts_with(b"<") => String::new(),
        None => said(&String::from_utf8_lossy(answer)),
    }
}

fn basic(user: &str, password: &str) -> String {
    format!("Basic {}", STANDARD.encode(format!("{user}:{password}")))
}

/// A header `WWW-Authenticate`: `Bearer realm="https://…",service="…",scope="…"`.
#[derive(Debug, PartialEq, Eq)]
struct Challenge {
    /// In lower case.
    scheme: String,
    parameters: BTreeMap<String, String>,
}

impl Challenge {
    fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let (scheme, mut rest) = text.split_once(' ').unwrap_or((text, ""));
        let mut parameters = BTreeMap::new();
        while let Some((key, value)) = rest.split_once('=') {
            let (value, next) = match value.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => value.split_once(',').unwrap_or((value, "")),
            };
            let key = key.trim_matches([' ', ',']).to_ascii_lowercase();
            parameters.insert(key, value.to_owned());
            rest = next;
        }
        Some(Self {
            scheme: scheme.to_ascii_lowercase(),
            parameters,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_challenge_says_where_the_token_is_to_be_had() {
        let text = r#"Bearer realm="https://auth.example/token", service=registry, scope="repository:a:pull,push""#;
        let challenge = Challenge::parse(text).unwrap();
        assert_eq!(challenge.scheme, "bearer");
        let of = |key: &str| challenge.parameters[key].as_str();
        assert_eq!(of("realm"), "https://auth.example/token");
        assert_eq!(of("service"), "registry");
        assert_eq!(of("scope"), "repository:a:pull,push");
        assert_eq!(Challenge::parse("Basic").unwrap().scheme, "basic");
        assert_eq!(Challenge::parse(r#"Bearer realm="x"#), None);
    }

    #[test]
    fn a_refusal_is_told_in_the_words_of_the_registry() {
        let json = br#"{"errors": [{"code": "DENIED", "message": "no\nsuch user"}]}"#;
        assert_eq!(words_of(json), ": no such user");
        assert_eq!(words_of(b"busy"), ": busy");
        assert_eq!(words_of(b"<html>"), "");
        assert_eq!(words_of(b""), "");
    }
}
