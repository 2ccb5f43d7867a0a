//! The `identity-register` operation, which registers an identity with a Fabric CA server.
//!
//! The server's bootstrap admin enrolls with a temporary key and registers the name. The user or application then enrolls with the
//! password that the operation prints.
//!
//! The operation generates the password itself, so that it can resend a request whose response was lost. The password is printed once
//! and never stored. A registration in progress is recorded: if the run is killed, the next run knows that nobody saw the password and
//! sets a new one.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    Act, Diagnostics, Host, Http, Report, Request, Step, Subject, Tls, reference, warning,
};
use fabric_identity::PrivateKey;
use fabric_service::facts::CaServer;
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{Network, item, kind, port, role};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::client::ca_server::{self, CaError};
use crate::client::context::fact;
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "identity-register";

/// How long an unresponsive server is retried, in milliseconds.
const GIVE_UP_AFTER_MS: u64 = 60_000;
/// The pause between two attempts, in milliseconds.
const PAUSE_MS: u32 = 1_000;

/// Fabric's identity types, which are also the organizational units in certificates.
const TYPES: [&str; 4] = ["client", "peer", "orderer", "admin"];

/// Returns the argument schema of `identity-register`.
pub fn args() -> Value {
    schema::of::<RegisterRequest>()
}

/// The arguments of the operation.
#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(extend("required" = ["name"]))]
struct RegisterRequest {
    /// name of the organization (default: the only one with a CA server)
    #[schemars(length(min = 1))]
    org: Option<String>,
    /// name of the user or application
    #[schemars(length(max = 64), pattern("^[A-Za-z0-9][A-Za-z0-9._@-]*$"), extend("default" = null))]
    name: String,
    /// identity type: client, peer, orderer or admin
    #[default = "client"]
    #[schemars(extend("enum" = TYPES, "type" = null))]
    r#type: String,
    /// affiliation, such as sales.europe; it is added to the CA server if missing (default: none)
    #[schemars(pattern(r"^([A-Za-z0-9_-]+(\.[A-Za-z0-9_-]+)*)?$"))]
    affiliation: Option<String>,
    /// attributes to include in the identity's certificates, as JSON
    #[schemars(extend("default" = null))]
    attributes: BTreeMap<String, String>,
    /// maximum number of enrollments with the password; -1 for no limit
    #[schemars(range(min = -1))]
    max_enrollments: Option<i32>,
    /// set a new password if the identity is already registered
    reset: bool,
}

impl RegisterRequest {
    /// Builds the body of a registration request.
    fn body(&self, secret: &str) -> Value {
        let attributes: Vec<Value> = self
            .attributes
            .iter()
            .map(|(name, value)| json!({"name": name, "value": value, "ecert": true}))
            .collect();
        let mut body = json!({
            "id": self.name,
            "type": self.r#type,
            "secret": secret,
            // A dot means no affiliation. The server would replace an empty value with the registrar's affiliation.
            "affiliation": self.affiliation.as_deref().filter(|name| !name.is_empty()).unwrap_or("."),
            "attrs": attributes,
        });
        if let (Some(most), Some(all)) = (self.max_enrollments, body.as_object_mut()) {
            all.insert("max_enrollments".to_owned(), json!(most));
        }
        body
    }
}

/// The state of a CA server that is stored between runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Memory {
    /// The names whose registration was started but is not known to have finished.
    registering: BTreeSet<String>,
}

/// A CA server, with the credentials needed to register identities.
#[derive(Debug)]
pub struct CaSession {
    request: RegisterRequest,
    id: String,
    name: String,
    org: String,
    tls: Option<Tls>,
    /// The CA that the server uses to issue TLS certificates.
    tls_ca: Option<String>,
    admin: String,
    password: String,
    memory: Memory,
    seed: Vec<u8>,
    until_ms: u64,
}

/// The enrolled administrator, who signs registrations.
struct Registrar {
    certificate: String,
    key: PrivateKey,
}

impl CaSession {
    /// Finds the CA server, and reads its administrator's credentials.
    pub fn gather(network: &Network, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let request: RegisterRequest = serde_json::from_str(&what.args)
            .map_err(|fault| refuse("args", "", fault.to_string()))?;
        if !ca_server::is_name(&request.name) {
            let message = format!(
                "invalid name {:?}: expected at most 64 letters, digits, `.`, `_`, `-` and `@`",
                request.name
            );
            return Err(refuse("name", "/name", message));
        }
        Self::open(network, what, host, request)
    }

    /// Like [`Self::gather`], for [revocations](Self::revoke) at an organization's server.
    pub fn of_org(
        network: &Network,
        what: &Request,
        host: &dyn Host,
        org: &str,
    ) -> Result<Self, Diagnostics> {
        let request = RegisterRequest {
            org: Some(org.to_owned()),
            ..RegisterRequest::default()
        };
        Self::open(network, what, host, request)
    }

    fn open(
        network: &Network,
        what: &Request,
        host: &dyn Host,
        request: RegisterRequest,
    ) -> Result<Self, Diagnostics> {
        let server = server(network, request.org.as_deref(), &request.name)?;
        let org = network.org(server)?;
        let kept = |from: &str, subject: &str, name: &str| {
            host.kept(&reference(from, subject, name))
                .and_then(|bytes| String::from_utf8(bytes).ok())
        };
        let needed = |found: Option<String>, name: &str| {
            found.ok_or_else(|| {
                let message = format!("cannot read {name} of {}", server.id);
                let hint = "the key Secret is missing, or the plugin has no permission to use it; see `kubectl chain plugin grant --help`";
                refuse_with("kept", "", message, hint)
            })
        };
        let admin = needed(kept(role::CA, &server.id, item::CA_ADMIN), item::CA_ADMIN)?;
        let password = needed(
            kept(role::CA, &server.id, item::CA_PASSWORD),
            item::CA_PASSWORD,
        )?;
        let facts: Option<CaServer> = fact(host, &server.id, role::CA)?;
        let tls = if facts.as_ref().is_none_or(|settings| settings.tls) {
            let roots = needed(
                kept(role::MSP, &org.id, item::TLS_CA_CERT),
                item::TLS_CA_CERT,
            )?;
            Some(Tls {
                server_name: network.address(server, port::CA)?.0,
                roots: roots.into_bytes(),
                identity: None,
            })
        } else {
            None
        };
        let memory = host
            .state(&server.id)
            .and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default();
        Ok(Self {
            id: server.id.clone(),
            name: server.name.clone(),
            org: org.name.clone(),
            request,
            tls,
            tls_ca: facts.and_then(|settings| settings.tls_ca),
            admin,
            password,
            memory,
            seed: what.seed.clone(),
            until_ms: what.now_ms.saturating_add(GIVE_UP_AFTER_MS),
        })
    }

    /// Derives 32 bytes from this run's random seed. Each `purpose` gives different bytes.
    fn derive_bytes(&self, purpose: &str) -> [u8; 32] {
        Sha256::new()
            .chain_update(&self.seed)
            .chain_update(purpose.as_bytes())
            .finalize()
            .into()
    }

    /// Registers the name, or reports that it is already registered.
    pub async fn register(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let registrar = self.enroll(&runner).await?;
        let name = &self.request.name;
        let path = ca_server::identity_path(name);
        let says = format!("looking up {name} at {}", self.name);
        let known = match self
            .signed(&runner, &registrar, ("GET", &path), &says, None)
            .await?
        {
            (Ok(known), _) => Some(known),
            (Err(fault), _) if fault.is_absent() => None,
            (Err(fault), _) => return Err(self.refused(&fault)),
        };
        // A hexadecimal password never needs quoting.
        let secret: String = self
            .derive_bytes("password")
            .iter()
            .take(16)
            .map(|byte| format!("{byte:02x}"))
            .collect();
        let unseen = self.memory.registering.contains(name);
        let text = match known {
            Some(known) if !unseen && !self.request.reset => {
                return Ok(self.already_registered_report(&known));
            }
            Some(_) => {
                let says = format!("resetting the password of {name}");
                let body = json!({"secret": secret});
                let (answer, _) = self
                    .signed(&runner, &registrar, ("PUT", &path), &says, Some(&body))
                    .await?;
                answer.map_err(|fault| self.refused(&fault))?;
                format!("{name} is registered at {} with a new password", self.name)
            }
            None => {
                self.remember(&runner, true).await?;
                let says = format!("registering {name}");
                let body = self.request.body(&secret);
                let post = ("POST", ca_server::REGISTER);
                let (mut answer, mut again) = self
                    .signed(&runner, &registrar, post, &says, Some(&body))
                    .await?;
                let affiliation = self.request.affiliation.as_deref().unwrap_or_default();
                if !affiliation.is_empty() && answer.as_ref().is_err_and(CaError::is_forbidden) {
                    self.add_affiliation(&runner, &registrar).await?;
                    (answer, again) = self
                        .signed(&runner, &registrar, post, "", Some(&body))
                        .await?;
                }
                match answer {
                    Ok(_) => {}
                    // Treat "already registered" as success if the request was resent.
                    // The name did not exist before, so an earlier attempt of this run registered it with the same password.
                    Err(fault) if fault.is_already_registered() && again => {}
                    Err(fault) => {
                        self.remember(&runner, false).await?;
                        return Err(self.refused(&fault));
                    }
                }
                let kind = &self.request.r#type;
                format!("{name} is registered at {} as {kind}", self.name)
            }
        };
        self.remember(&runner, false).await?;
        let port = self.tls.as_ref().map_or("http", |_| "https");
        let host = self
            .tls
            .as_ref()
            .map_or_else(|| self.name.clone(), |tls| tls.server_name.clone());
        let enroll = format!("fabric-ca-client enroll -u {port}://{name}:PASSWORD@{host}:7054");
        let mut text = format!(
            "{text}; the password is shown only once:\n  {secret}\nto enroll, run this in a pod in the cluster, with the \
             organization's TLS root certificate:\n  {enroll}"
        );
        if let Some(tls_ca) = &self.tls_ca {
            text = format!(
                "{text}\nto get a TLS certificate, run:\n  {enroll} --caname {tls_ca} --enrollment.profile tls"
            );
        }
        let table = json!({"org": self.org, "name": name, "registered": true, "secret": secret});
        Ok(report(text, &table))
    }

    /// Keeps identities from enrolling again, with their passwords or their certificates. Skips the names that are not registered, and the
    /// administrator, whom later registrations need.
    pub async fn revoke(
        mut self,
        runner: &StepRunner,
        names: &[String],
    ) -> Result<(), Diagnostics> {
        let (registrar, admin) = (self.enroll(runner).await?, self.admin.clone());
        for name in names.iter().filter(|name| **name != admin) {
            self.request.name.clone_from(name);
            let (says, body) = (
                format!("revoking {name} at {}", self.name),
                json!({"id": name}),
            );
            let (answer, _) = self
                .signed(
                    runner,
                    &registrar,
                    ("POST", ca_server::REVOKE),
                    &says,
                    Some(&body),
                )
                .await?;
            if let Some(fault) = answer.err().filter(|fault| !fault.is_absent()) {
                return Err(self.refused(&fault));
            }
        }
        Ok(())
    }

    /// Creates the requested affiliation and its parents. A new server has no affiliations.
    async fn add_affiliation(
        &self,
        runner: &StepRunner,
        registrar: &Registrar,
    ) -> Result<(), Diagnostics> {
        let name = self.request.affiliation.as_deref().unwrap_or_default();
        let says = format!("adding affiliation {name}");
        let body = json!({"name": name});
        let post = ("POST", ca_server::ADD_AFFILIATION);
        let (answer, _) = self
            .signed(runner, registrar, post, &says, Some(&body))
            .await?;
        match answer {
            // An earlier attempt, or another user, may have created it already.
            Ok(_) => Ok(()),
            Err(fault) if fault.is_already_there() => Ok(()),
            Err(fault) => {
                self.remember(runner, false).await?;
                Err(self.refused(&fault))
            }
        }
    }

    fn already_registered_report(&self, known: &Value) -> Report {
        let name = &self.request.name;
        let said = |key: &str| known.get(key).and_then(Value::as_str).unwrap_or_default();
        let text = format!(
            "{name} is already registered at {} as {}; the password cannot be shown again, but `reset=true` sets a new one",
            self.name,
            said("type"),
        );
        let mut end = report(
            text,
            &json!({"org": self.org, "name": name, "registered": false, "type": said("type")}),
        );
        if said("type") != self.request.r#type {
            let message = format!(
                "{name} is registered as {}, not {}; an existing registration is not changed",
                said("type"),
                self.request.r#type
            );
            end.notes.push(warning("identity-type", "/type", message));
        }
        end
    }

    /// Enrolls the administrator, with a new key for each run.
    async fn enroll(&self, runner: &StepRunner) -> Result<Registrar, Diagnostics> {
        let key = PrivateKey::from_scalar(&self.derive_bytes("key"))
            .map_err(|fault| refuse("key", "", fault.to_string()))?;
        let body = ca_server::enrollment_request(&self.admin, &key).to_string();
        let says = format!("enrolling the administrator of {}", self.name);
        let (answer, _) = self
            .ask(
                runner,
                ("POST", ca_server::ENROLL),
                &says,
                body.as_bytes(),
                &|_| ca_server::basic_authorization(&self.admin, &self.password),
            )
            .await?;
        let result = answer.map_err(|fault| {
            if fault.is_unauthorized() {
                let message = format!("{} rejected its administrator's credentials: {}", self.name, fault.description());
                let hint = "the server's database may be from an earlier chain, or the `maxEnrollments` limit of fabric_ca was reached";
                return refuse_with("ca", "", message, hint);
            }
            self.refused(&fault)
        })?;
        let certificate = ca_server::certificate(&result).ok_or_else(|| {
            let message = format!("{} returned no certificate for the enrollment", self.name);
            refuse("ca", "", message)
        })?;
        Ok(Registrar { certificate, key })
    }

    fn refused(&self, fault: &CaError) -> Diagnostics {
        let message = format!(
            "{} refuses {}: {}",
            self.name,
            self.request.name,
            fault.description()
        );
        refuse("ca", "", message)
    }

    /// Sends a request that the administrator signs.
    async fn signed(
        &self,
        runner: &StepRunner,
        by: &Registrar,
        (method, path): (&str, &str),
        says: &str,
        body: Option<&Value>,
    ) -> Result<(Result<Value, CaError>, bool), Diagnostics> {
        let body = body.map(Value::to_string).unwrap_or_default();
        self.ask(runner, (method, path), says, body.as_bytes(), &|body| {
            ca_server::signed_authorization(&by.certificate, &by.key, method, path, body)
        })
        .await
    }

    /// Sends a request, and retries until the server responds. Also returns whether an earlier attempt may have taken effect.
    async fn ask(
        &self,
        runner: &StepRunner,
        (method, path): (&str, &str),
        says: &str,
        body: &[u8],
        authorization: &dyn Fn(&[u8]) -> String,
    ) -> Result<(Result<Value, CaError>, bool), Diagnostics> {
        let mut again = false;
        loop {
            let act = Act::Http(Http {
                port: port::CA.to_owned(),
                h2: false,
                tls: self.tls.clone(),
                method: method.to_owned(),
                path: path.to_owned(),
                headers: vec![
                    ("authorization".to_owned(), authorization(body)),
                    ("content-type".to_owned(), "application/json".to_owned()),
                ],
                body: body.to_vec(),
            });
            let says = if again { "" } else { says };
            let outcome = runner.act(self.step(says, act)).await;
            let why = match outcome.answer {
                Ok(response) => match ca_server::read_response(response.code, &response.body) {
                    Err(fault) if fault.is_retryable() => fault.description(),
                    answer => return Ok((answer, again)),
                },
                Err(failure) => {
                    let retryable = ["timeout", "refused", "broken", "truncated", "not-found"];
                    if !retryable.contains(&failure.kind.as_str()) {
                        return Err(refuse(
                            "ca",
                            "",
                            format!("{}: {}", self.name, failure.message),
                        ));
                    }
                    failure.message
                }
            };
            if runner.now_ms() >= self.until_ms {
                let message = format!("{} does not respond: {why}", self.name);
                let hint = format!(
                    "check that its pod is ready and read `kubectl chain logs {}`, then run the same command again",
                    self.name
                );
                return Err(refuse_with("ca", "", message, hint));
            }
            again = true;
            runner.sleep(&self.id, "", PAUSE_MS).await;
        }
    }

    fn step(&self, says: &str, act: Act) -> Step {
        Step {
            on: self.id.clone(),
            says: says.to_owned(),
            sensitive: true,
            timeout_ms: 0,
            act,
        }
    }

    /// Records whether a registration is in progress.
    async fn remember(&self, runner: &StepRunner, under_way: bool) -> Result<(), Diagnostics> {
        let mut memory = self.memory.clone();
        if under_way {
            memory.registering.insert(self.request.name.clone());
        } else {
            memory.registering.remove(&self.request.name);
        }
        let act = Act::Remember(json!(memory).to_string());
        let outcome = runner.act(self.step("", act)).await;
        let failed = |failure: chain_plugin_sdk::Failure| {
            let hint = "run the same command again";
            refuse_with("remember", "", failure.message, hint)
        };
        outcome.answer.map(|_| ()).map_err(failed)
    }
}

/// Returns the CA server of the given organization, or this party's only CA server.
fn server<'a>(
    network: &'a Network,
    org: Option<&str>,
    user: &str,
) -> Result<&'a Subject, Diagnostics> {
    let own: Vec<&Subject> = network
        .of_kind(kind::CA)
        .filter(|node| !node.foreign)
        .collect();
    let found: Vec<&&Subject> = own
        .iter()
        .filter(|node| {
            let parent = node.parent.as_deref().unwrap_or_default();
            org.is_none_or(|org| parent == format!("{}/{org}", kind::ORG))
        })
        .collect();
    match (found.as_slice(), own.is_empty()) {
        ([one], _) => Ok(one),
        (_, true) => {
            let message = "no organization of this chain has a CA server";
            let hint = format!(
                "use `--ca fabric_ca` to give each organization one, or create a user without a CA server with `kubectl chain run identity-issue org={} name={user}`",
                org.unwrap_or("ORG")
            );
            Err(refuse_with("org", "/org", message, hint))
        }
        (found, false) => {
            let names: Vec<&str> = own
                .iter()
                .filter_map(|node| node.parent.as_deref()?.rsplit('/').next())
                .collect();
            let message = if found.is_empty() {
                format!("organization {} has no CA server", org.unwrap_or_default())
            } else {
                "several organizations have a CA server".to_owned()
            };
            Err(refuse_with(
                "org",
                "/org",
                message,
                format!("pass `org=NAME` with one of: {}", names.join(", ")),
            ))
        }
    }
}
