//! The `identity-revoke` operation. It adds the certificates of a user or node to its organization's revocation list in every channel.
//! Orderers and peers then reject that identity's signatures.
//!
//! The organization's CA signs the list; its key is read only for this purpose. The list is stored before any channel is updated, so
//! the same command completes an interrupted run, and new channels are created with the list.

mod own_folders;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::{
    Blob, Diagnostic, Diagnostics, Host, Report, Request, Subject, UNFINISHED, warning,
};
use fabric_identity::certificate::Certificate;
use fabric_identity::key::PrivateKey;
use fabric_identity::revocation::RevocationList;
use fabric_service::facts::{NodeIdentity, OrgIdentity};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{Network, extra, item, kind, role};
use serde_json::{Value, json};

use super::register::CaSession;
use crate::client::context::first_signer;
use crate::client::context::{OperationContext, fact, required_fact};
use crate::client::hint;
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::revocation::revoke;
use crate::config::revoked::administrators;
use crate::config::revoked::{
    IdentityState, RevokedIdentities, remember, remembered, serial_bytes, serial_text,
};
use crate::names::comma_separated;
use crate::operations::Start;
use crate::removed::{Removed, user_item};
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "identity-revoke";
/// The secrets that a revocation in the channels reads: the admin keys to update channels, and the CA key to sign the list.
pub const SECRETS: &[&str] = &[item::KEY, item::CA_KEY];
/// The maximum number of names in an error message.
const LISTED: usize = 12;

/// Returns the argument schema of `identity-revoke`.
pub fn args() -> Value {
    json!({
        "x-chain-irreversible": "revokes the certificate permanently",
        "type": "object",
        "additionalProperties": false,
        "required": ["name"],
        "properties": {
            "name": {
                "type": "string", "minLength": 1,
                "description": "user or peer to revoke, such as User1@org1; with `--file CERTIFICATE`, the organization that issued the certificate",
            },
        },
    })
}

/// A certificate to revoke, with the name of its owner.
#[derive(Debug)]
struct Target {
    name: String,
    serial: Vec<u8>,
}

/// The certificates to revoke, and the CA that revokes them.
#[derive(Debug)]
pub struct Revocation {
    /// Whether only an old key is revoked. In that case, the user or node stays active with a new key.
    is_replaced: bool,
    /// Whether an administrator is revoked.
    is_admin: bool,
    org: String,
    msp_id: String,
    authority: Certificate,
    key: PrivateKey,
    known: RevokedIdentities,
    targets: Vec<Target>,
    notes: Vec<Diagnostic>,
    now: i64,
}

/// Starts the operation.
pub fn start(inputs: Start<'_>) -> Result<AsyncOperation, Diagnostics> {
    let (revocation, remaining) = Revocation::gather(&inputs.network, &inputs.what, inputs.host)?;
    let signer = first_signer(inputs.host, &revocation.msp_id, &remaining)?;
    // A certificate from a file may belong to an identity that is registered at the organization's CA server.
    let org = inputs.network.subject(&revocation.org)?;
    let has_server = inputs.network.children(&org.id, kind::CA).next().is_some();
    let server = (has_server && !inputs.what.files.is_empty())
        .then(|| CaSession::of_org(&inputs.network, &inputs.what, inputs.host, &org.name))
        .transpose()?;
    let names: Vec<String> = revocation
        .targets
        .iter()
        .map(|target| target.name.clone())
        .collect();
    inputs.run(|mut run| async move {
        if let Some(org) = run
            .context
            .orgs
            .iter_mut()
            .find(|org| org.id == revocation.org)
        {
            org.admin = signer;
        }
        let mut report = revocation.run(&run.context).await?;
        if let Some(server) = server
            && let Err(faults) = server.revoke(run.context.runner()?, &names).await
        {
            report.notes.extend(faults.into_iter().map(|fault| {
                let message = format!("the identity can still enroll again: {}", fault.message);
                Diagnostic { hint: fault.hint, ..warning(UNFINISHED, "", message) }
            }));
        }
        if !report.files.is_empty() {
            let message = "the identity stays valid in these channels until their updates are signed and submitted";
            report.notes.push(warning(UNFINISHED, "", message));
        }
        Ok(report)
    })
}

impl Revocation {
    /// Prepares the revocation of all certificates for a private key that `rotate` has replaced.
    /// `serial` is the serial number of the old key's newest certificate.
    pub fn of_replaced(
        start: &Start<'_>,
        subject: &Subject,
        serial: &[u8],
    ) -> Result<Self, Diagnostics> {
        let (network, host) = (&start.network, start.host);
        let org = network.org(subject)?;
        let facts: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
        let mut targets = own_certificates(host, subject)?;
        let current = targets.first().map(|target| target.serial.clone());
        targets.push(Target {
            name: subject.name.clone(),
            serial: serial.to_vec(),
        });
        targets.retain(|target| Some(&target.serial) != current.as_ref());
        Ok(Self {
            is_replaced: true,
            is_admin: extra::administrators(network, &org.id)?.contains(&subject.id.as_str()),
            key: authority_key(host, org)?,
            known: remembered(host, &org.id),
            org: org.id.clone(),
            authority: Certificate::parse_pem(facts.issuing_ca()).map_err(fault_at("ca", ""))?,
            msp_id: facts.msp_id,
            targets,
            notes: Vec::new(),
            now: i64::try_from(start.what.now_ms / 1000).unwrap_or(i64::MAX),
        })
    }

    /// Collects the certificates to revoke, and also returns the admins that remain.
    fn gather<'a>(
        network: &'a Network,
        what: &Request,
        host: &dyn Host,
    ) -> Result<(Self, Vec<&'a str>), Diagnostics> {
        let args: Value = serde_json::from_str(&what.args).unwrap_or_default();
        let name = args.get("name").and_then(Value::as_str).unwrap_or_default();
        let removed = Removed::user(network, name);
        let (org, subject) = if what.files.is_empty() {
            let subject = removed
                .as_ref()
                .map_or_else(|| identity(network, name), Ok)?;
            (network.org(subject)?, Some(subject))
        } else {
            (organization(network, name)?, None)
        };
        if org.foreign {
            let message = format!("{name} belongs to another party");
            let hint = "an organization can revoke only its own identities";
            return Err(refuse_with("name", "/name", message, hint));
        }
        let facts: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
        if facts.is_signed_externally(item::CERT) {
            let message = format!(
                "organization {} has an external CA, and only that CA can sign a revocation list",
                org.name
            );
            return Err(refuse("ca", "", message));
        }
        let authority = Certificate::parse_pem(facts.issuing_ca()).map_err(fault_at("ca", ""))?;
        let mut notes = Vec::new();
        let targets = if let Some(subject) = subject {
            notes.extend(removed.is_none().then(|| still_listed(network, subject)));
            own_certificates(host, subject)?
        } else {
            certificates_of_files(&what.files, &authority, &org.name)?
        };
        let (is_admin, remaining) = check_needed(network, host, org, &targets)?;
        let revocation = Self {
            is_replaced: false,
            is_admin,
            key: authority_key(host, org)?,
            known: remembered(host, &org.id),
            org: org.id.clone(),
            msp_id: facts.msp_id,
            authority,
            targets,
            notes,
            now: i64::try_from(what.now_ms / 1000).unwrap_or(i64::MAX),
        };
        Ok((revocation, remaining))
    }

    fn sign(&self, list: &RevocationList) -> Result<String, Diagnostics> {
        list.sign(&self.authority, &self.key, self.now)
            .map_err(fault_at("ca", ""))
    }

    /// Returns the organization's existing revocation list, extended by the certificates to revoke.
    fn wanted(&self) -> Result<RevocationList, Diagnostics> {
        let mut list = RevocationList::new(&self.authority).map_err(fault_at("ca", ""))?;
        if let Ok(old) = RevocationList::parse_pem(&self.known.list) {
            list.merge(&old);
        }
        for target in &self.targets {
            list.revoke(&target.serial, self.now);
        }
        Ok(list)
    }

    /// Updates the stored list, the channels and the peers.
    pub async fn run(self, context: &OperationContext) -> Result<Report, Diagnostics> {
        let wanted = self.wanted()?;
        let mut known = self.known.clone();
        for target in &self.targets {
            if self.is_replaced {
                known.names.retain(|_, name| *name != target.name);
            } else {
                known
                    .names
                    .insert(serial_text(&target.serial), target.name.clone());
            }
        }
        if RevocationList::parse_pem(&known.list).as_ref() != Ok(&wanted) {
            known.list = self.sign(&wanted)?;
        }
        if self.is_admin {
            known.local_list.clone_from(&known.list);
        }
        if known != self.known {
            remember(context.runner()?, &self.org, &known).await?;
        }
        let (mut done, mut pending) = (Vec::new(), Vec::new());
        let (mut notes, mut files) = (self.notes.clone(), Vec::new());
        for channel in &context.channels {
            let about = &channel.about;
            if !about.orgs.contains(&self.org) && !about.ordering.contains(&self.org) {
                continue;
            }
            let outcome = change::apply(context, channel, |group| {
                revoke(group, &self.msp_id, &wanted, |list| self.sign(list))
            });
            match outcome.await? {
                open @ ChangeOutcome::Pending(_) => {
                    let mut open = change_report(channel, open);
                    notes.append(&mut open.notes);
                    files.append(&mut open.files);
                    pending.push(open.text);
                }
                ChangeOutcome::Applied(_) | ChangeOutcome::Unchanged => {
                    done.push(channel.name.clone());
                }
            }
        }
        let mut names: Vec<String> = self
            .targets
            .iter()
            .map(|target| target.name.clone())
            .collect();
        names.dedup();
        let state = if pending.is_empty() {
            "revoked"
        } else {
            "is not revoked in all channels yet"
        };
        let mut text = format!("{} {state}", comma_separated(&names));
        if !done.is_empty() {
            let channels = comma_separated(&done);
            text = format!("{text}: orderers and peers of {channels} now reject its signatures");
        }
        for open in pending {
            text = format!("{text}\n{open}");
        }
        if self.is_admin {
            crate::operations::amend::amend(
                context,
                "restarting the peers with the revocation list",
                &json!({}),
            )
            .await?;
        } else if let Some(left) = own_folders::write(context, &self.org).await? {
            text = format!("{text}\n{left}");
        }
        if context.network.release.system_channel() {
            text.push_str("\nchannels that you create later will not include this revocation; run the same command again after you create one");
        }
        Ok(Report {
            files,
            notes,
            ..report(text, &json!({"revoked": names, "channels": done}))
        })
    }
}

/// Finds a user or node by ID, by full name, or by its name without the organization if that is unique.
fn identity<'a>(network: &'a Network, name: &str) -> Result<&'a Subject, Diagnostics> {
    let of_kind = |subject: &&Subject| {
        [kind::USER, kind::PEER, kind::ORDERER].contains(&subject.kind.as_str())
    };
    let all: Vec<&Subject> = network.topology.subjects.iter().filter(of_kind).collect();
    if let Some(found) = all
        .iter()
        .find(|subject| subject.id == name || subject.name == name)
    {
        return Ok(found);
    }
    let short = |subject: &Subject| subject.name.split(['@', '.']).next() == Some(name);
    let found: Vec<&Subject> = all
        .iter()
        .copied()
        .filter(|subject| short(subject))
        .collect();
    if let [only] = found.as_slice() {
        return Ok(only);
    }
    let near = if found.is_empty() { &all } else { &found };
    let names: Vec<&str> = near
        .iter()
        .map(|subject| subject.name.as_str())
        .take(LISTED)
        .collect();
    let message = if found.is_empty() {
        format!("user or node {name} not found")
    } else {
        format!("{name} exists in several organizations")
    };
    let hint = format!(
        "available identities: {}; for an identity that this chain does not list, name its organization and pass `--file CERTIFICATE`",
        names.join(", ")
    );
    Err(refuse_with("name", "/name", message, hint))
}

fn organization<'a>(network: &'a Network, name: &str) -> Result<&'a Subject, Diagnostics> {
    let mut all = network.of_kind(kind::ORG);
    let found = all.find(|org| org.name == name || org.id == name);
    found.ok_or_else(|| {
        let names: Vec<&str> = network
            .of_kind(kind::ORG)
            .map(|org| org.name.as_str())
            .collect();
        let message =
            format!("with `--file`, {name} must be the organization that issued the certificate");
        refuse_with(
            "name",
            "/name",
            message,
            format!("available organizations: {}", names.join(", ")),
        )
    })
}

/// Returns the current certificate of a user or node, and the unexpired certificates that renewals replaced.
fn own_certificates(host: &dyn Host, subject: &Subject) -> Result<Vec<Target>, Diagnostics> {
    let certificate = match fact::<NodeIdentity>(host, &subject.id, role::MSP)? {
        Some(facts) => facts.certificate,
        None => user_item(host, &subject.name, item::CERT).unwrap_or_default(),
    };
    let current = Certificate::parse_pem(&certificate).map_err(fault_at("certificate", ""))?;
    let replaced: IdentityState = remembered(host, &subject.id);
    let older = replaced
        .replaced
        .iter()
        .filter_map(|text| serial_bytes(text));
    let target = |serial: Vec<u8>| Target {
        name: subject.name.clone(),
        serial,
    };
    Ok(std::iter::once(current.serial().to_vec())
        .chain(older)
        .map(target)
        .collect())
}

fn certificates_of_files(
    files: &[Blob],
    authority: &Certificate,
    org: &str,
) -> Result<Vec<Target>, Diagnostics> {
    let mut targets = Vec::new();
    for file in files {
        let fault = |why: String| refuse("file", "", format!("{}: {why}", file.name));
        let text = str::from_utf8(&file.bytes).map_err(|error| fault(error.to_string()))?;
        let all = Certificate::parse_pem_all(text).map_err(|error| fault(error.to_string()))?;
        for certificate in all {
            if certificate.is_ca() {
                return Err(fault(
                    "this is a CA certificate; revoking it would invalidate every certificate that the CA issued".to_owned(),
                ));
            }
            certificate.verify_issued_by(authority).map_err(|why| {
                let message = format!("{}: the certificate was not issued by the CA of {org}: {why}", file.name);
                let hint = "TLS certificates cannot be revoked, because nodes check only signing certificates for revocation";
                refuse_with("file", "", message, hint)
            })?;
            let subject = certificate.subject();
            let name = subject
                .common_name()
                .map_or_else(|| subject.to_string(), ToOwned::to_owned);
            targets.push(Target {
                name,
                serial: certificate.serial().to_vec(),
            });
        }
    }
    Ok(targets)
}

/// Refuses to revoke an identity that is essential. An organization cannot work without its last admin.
/// An orderer cannot be revoked because it signs every block, so its channels would halt.
///
/// Returns whether an admin is being revoked, and the admins that remain.
fn check_needed<'a>(
    network: &'a Network,
    host: &dyn Host,
    org: &Subject,
    targets: &[Target],
) -> Result<(bool, Vec<&'a str>), Diagnostics> {
    let is_target = |subject: &str| -> Result<bool, Diagnostics> {
        let Some(facts) = fact::<NodeIdentity>(host, subject, role::MSP)? else {
            return Ok(false);
        };
        let certificate =
            Certificate::parse_pem(&facts.certificate).map_err(fault_at("certificate", ""))?;
        Ok(targets
            .iter()
            .any(|target| target.serial == certificate.serial()))
    };
    let mut left = administrators(network, host, &org.id)?;
    let mut last = None;
    for admin in extra::administrators(network, &org.id)? {
        if is_target(admin)? {
            last = Some(admin);
            left.retain(|other| *other != admin);
        }
    }
    if let (Some(admin), 0) = (last, left.len()) {
        let name = admin.trim_start_matches("user/");
        let message = format!(
            "{name} is the last administrator of {}; without it, the organization could no longer be updated",
            org.name
        );
        let hint = replace_hint(network, name);
        return Err(refuse_with("name", "/name", message, hint));
    }
    for orderer in network.children(&org.id, kind::ORDERER) {
        if is_target(&orderer.id)? {
            let message = format!(
                "{} is an orderer, and peers would reject the blocks that it has signed",
                orderer.name
            );
            return Err(refuse_with(
                "name",
                "/name",
                message,
                replace_hint(network, &orderer.name),
            ));
        }
    }
    Ok((last.is_some(), left))
}

fn replace_hint(network: &Network, name: &str) -> String {
    format!(
        "to replace its key, run: {}",
        crate::client::hint::command(network, &format!("rotate {name}"))
    )
}

fn authority_key(host: &dyn Host, org: &Subject) -> Result<PrivateKey, Diagnostics> {
    let from = chain_plugin_sdk::reference(role::MSP, &org.id, item::CA_KEY);
    let bytes = host.kept(&from).ok_or_else(|| {
        let message = format!("cannot read the CA key of {}", org.name);
        let hint =
            "the key Secret is missing, or the plugin has no permission to use it; see `kubectl chain plugin grant --help`";
        refuse_with("kept", "", message, hint)
    })?;
    let text =
        String::from_utf8(bytes).map_err(|_| refuse("kept", "", "invalid CA key: expected PEM"))?;
    PrivateKey::parse_pem(&text).map_err(fault_at("ca", ""))
}

/// Warns that a revoked identity that is still in the spec keeps its key and, for a peer, its pod.
fn still_listed(network: &Network, subject: &Subject) -> Diagnostic {
    let what = match subject.kind.as_str() {
        kind::PEER => "its pod keeps running, but other peers no longer communicate with it",
        _ => "its key remains in its key Secret",
    };
    let message = format!("{} is still in the spec: {what}", subject.name);
    warning("identity", "", message).hint(hint::remove_from_spec(network, subject))
}
