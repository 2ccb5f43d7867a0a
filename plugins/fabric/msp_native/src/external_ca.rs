//! The operations `cert-request` and `cert-import`, for organizations whose CA key the chain does not have.
//!
//! A new node or user gets its private key and a placeholder certificate.
//! `cert-import` stores the signed certificates in the chain's state.
//! The host then starts a renewal, in which `provision` replaces the placeholders with the stored certificates.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{
    Act, Blob, Diagnostics, Host, Operate, Outcome, Report, Request, Subject, Topology, Turn,
    reference,
};
use fabric_identity::issue::is_placeholder;
use fabric_identity::request::SigningRequest;
use fabric_identity::validity::ValidityState;
use fabric_identity::{Certificate, PrivateKey};
use fabric_service::facts::OrgIdentity;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::operation::{perform, report, step};
use fabric_service::{CHAIN, Network, extra, item, kind, role};
use serde::Deserialize;
use serde_json::json;

use crate::ca_chain::CaChain;
use crate::issue::{self, CertificateUse, unix_seconds};
use chain_plugin_sdk::descriptor::Changes;

/// The operation that writes CSRs.
pub const REQUEST: &str = "cert-request";
const IMPORT: &str = "cert-import";
/// `cert-request` includes the certificates that expire within this time. `status --probe` warns about the same certificates.
const DUE_SECONDS: i64 = 30 * 86_400;

/// Signed certificates in PEM, by `SUBJECT:ITEM`.
type Accepted = BTreeMap<String, String>;

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(extend("x-chain-positional" = "org"))]
struct Arguments {
    /// name of the organization (default: all organizations with an external CA)
    org: Option<String>,
    /// also request certificates that are valid for more than 30 days
    all: bool,
}

/// Returns the operation entries for the plugin's descriptor.
pub fn operations() -> Vec<Operation> {
    vec![
        Operation {
            name: REQUEST.to_owned(),
            summary: "write CSRs for the missing and expiring certificates of an external CA"
                .to_owned(),
            args: schema::of::<Arguments>(),
            secrets: vec![item::KEY.to_owned(), item::TLS_KEY.to_owned()],
            ..Operation::default()
        },
        Operation {
            name: IMPORT.to_owned(),
            summary: "install certificates that an external CA signed, and restart their nodes"
                .to_owned(),
            args: json!({"type": "object", "additionalProperties": false, "properties": {}}),
            ..Operation::default()
        }
        .changing(Changes::Spec),
    ]
}

/// Returns the command line that runs an operation on this chain.
pub fn command(network: &Network, operation: &str) -> String {
    let namespace = network.chain().map_or("", |chain| &chain.namespace);
    format!(
        "kubectl chain run {operation} --chain {} -n {namespace}",
        network.topology.chain
    )
}

fn item_address(subject: &Subject, usage: CertificateUse) -> String {
    format!("{}:{}", subject.id, usage.items().0)
}

/// Returns the certificate that `cert-import` has accepted for a subject.
pub fn accepted(host: &dyn Host, subject: &Subject, usage: CertificateUse) -> Option<String> {
    let mut accepted: Accepted = serde_json::from_str(&host.state(CHAIN)?).ok()?;
    accepted.remove(&item_address(subject, usage))
}

/// Returns whether a node or user cannot work until the external CA signs a certificate for it. A user does not need a TLS certificate.
pub fn is_pending(
    subject: &Subject,
    org: &Subject,
    usage: CertificateUse,
    certificate: &Certificate,
) -> Result<bool, Diagnostics> {
    Ok(match usage {
        CertificateUse::Signing => is_placeholder(certificate),
        CertificateUse::Tls if subject.kind == kind::USER => false,
        CertificateUse::Tls => {
            is_placeholder(certificate)
                || !required_names_missing(subject, org, certificate)?.is_empty()
        }
    })
}

/// Returns the required host names that a certificate lacks. Loopback names are not required, because many CAs refuse them and nodes
/// work without them.
fn required_names_missing(
    subject: &Subject,
    org: &Subject,
    certificate: &Certificate,
) -> Result<Vec<String>, Diagnostics> {
    let mut missing = issue::missing_names(subject, org, certificate)?;
    missing.retain(|name| name != "localhost" && name != "127.0.0.1");
    Ok(missing)
}

/// A stored certificate that an external CA signs.
struct ExternalCertificate<'a> {
    subject: &'a Subject,
    org: &'a Subject,
    usage: CertificateUse,
    authorities: CaChain,
    current: Certificate,
    is_pending: bool,
    /// Whether the certificate must not be replaced. Without node OUs, channels identify an administrator by the certificate itself.
    is_fixed: bool,
}

impl<'a> ExternalCertificate<'a> {
    /// Lists the externally signed certificates of one organization or of all. Fails if there are none.
    fn list(
        network: &'a Network,
        host: &dyn Host,
        org_name: Option<&str>,
    ) -> Result<Vec<Self>, Diagnostics> {
        let mut found = Vec::new();
        for org in network
            .of_kind(kind::ORG)
            .filter(|org| !org.foreign && org_name.is_none_or(|name| name == org.name))
        {
            let (_, facts) = host.facts(&org.id, role::MSP).pop().unwrap_or_default();
            let msp: OrgIdentity = serde_json::from_str(&facts).map_err(fault_at("facts", ""))?;
            let admins = extra::administrators(network, &org.id)?;
            for usage in CertificateUse::ALL
                .into_iter()
                .filter(|usage| msp.is_signed_externally(usage.items().0))
            {
                let authorities = CaChain::of(&msp, usage)?;
                for subject in network
                    .topology
                    .subjects
                    .iter()
                    .filter(|subject| subject.parent.as_ref() == Some(&org.id))
                {
                    let Some(pem) = kept(host, subject, usage.items().0) else {
                        continue;
                    };
                    let current =
                        Certificate::parse_pem(&pem).map_err(fault_at("certificate", ""))?;
                    let is_pending = is_pending(subject, org, usage, &current)?;
                    let is_admin =
                        usage == CertificateUse::Signing && admins.contains(&subject.id.as_str());
                    found.push(Self {
                        subject,
                        org,
                        usage,
                        authorities: authorities.clone(),
                        current,
                        is_pending,
                        is_fixed: is_admin && !msp.node_ous && !is_pending,
                    });
                }
            }
        }
        if found.is_empty() {
            let named = org_name
                .map(|name| format!(" named {name}"))
                .unwrap_or_default();
            let hint = format!(
                "to renew certificates with the chain's own CAs, run: {}",
                command(network, "cert-renew")
            );
            return Err(refuse_with(
                "org",
                "",
                format!("no organization{named} has an external CA"),
                hint,
            ));
        }
        Ok(found)
    }

    /// The name of the CSR file, without its extension.
    fn name(&self) -> String {
        let suffix = if self.usage == CertificateUse::Tls {
            "tls"
        } else {
            "msp"
        };
        format!("{}.{suffix}", self.subject.name)
    }

    fn request(&self, host: &dyn Host) -> Result<Blob, Diagnostics> {
        let key_item = self.usage.items().1;
        let key = kept(host, self.subject, key_item)
            .ok_or_else(|| issue::missing_item(&self.subject.id, key_item))?;
        let key = PrivateKey::parse_pem(&key).map_err(fault_at("key", ""))?;
        let hosts = issue::renewed_hosts(self.subject, self.org, self.usage, &self.current)?;
        let request = SigningRequest::for_successor(&self.current, &hosts, &key)
            .map_err(fault_at("certificate", ""))?;
        Ok(Blob {
            name: format!("{}.csr", self.name()),
            bytes: request.into_bytes(),
        })
    }

    fn check_successor(
        &self,
        file: &str,
        successor: &Certificate,
        now: i64,
    ) -> Result<(), Diagnostics> {
        self.authorities.check(
            file,
            successor,
            self.subject,
            &extra::of(self.org)?,
            self.usage,
        )?;
        let missing = required_names_missing(self.subject, self.org, successor)?;
        let problem = if successor.validity().at(now) != ValidityState::Valid {
            "it has expired or is not valid yet".to_owned()
        } else if self.usage == CertificateUse::Tls && !missing.is_empty() {
            format!(
                "it lacks the subject alternative names {}",
                missing.join(", ")
            )
        } else if self.is_fixed && *successor != self.current {
            "without node OUs, channels identify an administrator by the current certificate"
                .to_owned()
        } else {
            return Ok(());
        };
        Err(refuse(
            "certificate",
            "",
            format!(
                "{file}: invalid certificate for {}: {problem}",
                self.subject.name
            ),
        ))
    }
}

fn kept(host: &dyn Host, subject: &Subject, name: &str) -> Option<String> {
    String::from_utf8(host.kept(&reference(role::MSP, &subject.id, name))?).ok()
}

fn write_requests(
    network: &Network,
    request: &Request,
    host: &dyn Host,
) -> Result<Report, Diagnostics> {
    let arguments: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let deadline = unix_seconds(request.now_ms).saturating_add(DUE_SECONDS);
    let mut files = Vec::new();
    for certificate in ExternalCertificate::list(network, host, arguments.org.as_deref())? {
        let is_due = certificate.is_pending || certificate.current.validity().not_after < deadline;
        if (is_due || arguments.all) && !certificate.is_fixed {
            files.push(certificate.request(host)?);
        }
    }
    let text = if files.is_empty() {
        "no certificate is missing or expires within 30 days; to request all certificates, pass all=true".to_owned()
    } else {
        format!(
            "have the CA sign each request, then run: {}",
            command(network, &format!("{IMPORT} --file FILE"))
        )
    };
    let table = json!({"requests": files.iter().map(|file| &file.name).collect::<Vec<_>>()});
    Ok(Report {
        files,
        ..report(text, &table, Vec::new())
    })
}

/// Matches the certificates in the request's files to their keys, and validates all of them.
fn accept(network: &Network, request: &Request, host: &dyn Host) -> Result<Accepted, Diagnostics> {
    let stored = ExternalCertificate::list(network, host, None)?;
    let mut accepted = Accepted::new();
    for Blob { name, bytes } in &request.files {
        let parsed = Certificate::parse_pem_all(&String::from_utf8_lossy(bytes));
        for signed in parsed.map_err(|error| refuse("file", "", format!("{name}: {error}")))? {
            let key = signed.subject_public_key_info();
            match stored
                .iter()
                .find(|old| old.current.subject_public_key_info() == key)
            {
                Some(old) => {
                    old.check_successor(name, &signed, unix_seconds(request.now_ms))?;
                    let earlier =
                        accepted.insert(item_address(old.subject, old.usage), signed.to_pem());
                    if earlier.is_some_and(|pem| pem != signed.to_pem()) {
                        return Err(refuse(
                            "file",
                            "",
                            format!("{name}: found a second certificate for {}", old.name()),
                        ));
                    }
                }
                // Ignore CA certificates, because CAs often append their own chain.
                None if signed.is_ca() => {}
                None => {
                    let message = format!(
                        "{name}: the certificate `{}` matches no key that needs an external CA",
                        signed.subject()
                    );
                    return Err(refuse("file", "", message));
                }
            }
        }
    }
    if accepted.is_empty() {
        return Err(refuse_with(
            "file",
            "",
            "found no certificate of a node or user",
            "pass the signed certificates with `--file FILE`",
        ));
    }
    // Require the certificates of all waiting nodes and administrators at once.
    // The rollout waits until all pods are ready, and then signs requests with the administrators' identities.
    let blockers = stored.iter().filter(|old| {
        old.is_pending && (old.subject.kind != kind::USER || old.subject.name.starts_with("Admin@"))
    });
    let missing: Vec<String> = blockers
        .filter(|old| !accepted.contains_key(&item_address(old.subject, old.usage)))
        .map(ExternalCertificate::name)
        .collect();
    if !missing.is_empty() {
        let message = format!(
            "the certificates for {} are missing; nothing was imported",
            missing.join(", ")
        );
        return Err(refuse_with(
            "file",
            "",
            message,
            "import the certificates of all waiting nodes and administrators together",
        ));
    }
    Ok(accepted)
}

async fn install(runner: StepRunner, accepted: Accepted) -> Result<Report, Diagnostics> {
    let remember = Act::Remember(json!(accepted).to_string());
    let items: Vec<String> = accepted.keys().cloned().collect();
    perform(&runner, step(CHAIN, "", 0, remember)).await?;
    // Set no timeout here, because the rollout has a time limit for each node.
    perform(
        &runner,
        step(
            CHAIN,
            "installing certificates",
            u32::MAX,
            Act::Renew(items.clone()),
        ),
    )
    .await?;

    Ok(report(
        format!("imported: {}", items.join(", ")),
        &json!({"imported": items}),
        Vec::new(),
    ))
}

/// A run of `cert-request` or `cert-import`.
#[derive(Debug)]
pub struct Run(AsyncOperation);

impl Operate for Run {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let network = Network::new(topology)?;
        Ok(Self(match request.operation.as_str() {
            REQUEST => {
                let report = write_requests(&network, &request, host)?;
                AsyncOperation::new(request.now_ms, |_| async { Ok(report) })
            }
            IMPORT => {
                let accepted = accept(&network, &request, host)?;
                AsyncOperation::new(request.now_ms, |runner| install(runner, accepted))
            }
            other => {
                return Err(refuse(
                    "operation",
                    "",
                    format!("unknown operation {other}"),
                ));
            }
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}
