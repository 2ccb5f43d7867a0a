//! The hook `rotate`: the steps that replace the keys of a node, a user or a CA.

mod channels;
mod plan;

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::rotate::{self, Arguments, staged};
use chain_plugin_sdk::{Act, Diagnostics, Host, Report, Subject, reference};
use fabric_service::descriptor::kinds;
use fabric_service::facts::{NodeIdentity, OrgIdentity};
use fabric_service::fault::refuse;
use fabric_service::{item, kind, role, rotated};
use plugin_pods::operation::{perform, step};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::client::context::required_fact;
use crate::config::revoked::{RevokedIdentities, remember, remembered};
use crate::operations::identities::expired_ca::Stage;
use crate::operations::identities::renew::Renewal;
use crate::operations::identities::revoke::{self, Revocation};
use crate::operations::{Start, amend, secrets_of};

/// The name of the operation.
pub const NAME: &str = "rotate-key";

/// One step in the key rotation of a node or user.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum MemberStep {
    /// Writes the new certificates of a stopped consenter to its channels. The certificates are prepared (staged), but not in use yet.
    Consenter,
    /// Adds an administrator's new certificate to the organization's admin list. Only organizations without node OUs need this step.
    AddAdmin,
    /// Removes this certificate from the administrators of an organization without node OUs.
    RemoveAdmin(String),
    /// Revokes the certificate with this serial number, and all earlier certificates.
    Revoke(Vec<u8>),
}

/// One step in the rotation of an organization's CA.
#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum CaStep {
    /// Adds the new CA, which is prepared (staged) but not in use yet, to the trusted CAs. Updates the channels first, and then the nodes.
    Trust,
    /// Pauses the rotation until the next run, so that other parties can restart their nodes.
    Parties,
    /// Renews the certificates of both CAs, and of all nodes and users.
    Renew,
    /// Issues all certificates again.
    Reissue,
    /// Writes the current certificates of all consenters to the channels.
    Consenters,
    /// Replaces the chaincode packages and servers, so that they use the current TLS CA. This is the last step of the recovery from an
    /// expired CA.
    Chaincode,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Step {
    Member(MemberStep),
    Ca(CaStep),
    /// A step that applies to the organization with this ID, instead of the organization that is being rotated.
    OfOrg(String, Box<Step>),
    /// Replaces these CA certificates with the current ones, in the channels and then on the nodes.
    Distrust {
        ca: Option<String>,
        tls_ca: Option<String>,
    },
}

/// Returns the operation's entry for the plugin's descriptor.
pub fn description() -> Operation {
    Operation {
        secrets: kinds(revoke::SECRETS),
        secrets_of: secrets_of(revoke::SECRETS),
        ..rotate::operation(NAME)
    }
}

/// Returns a certificate or other public PEM file that the MSP plugin stored for a node, user or organization.
pub fn pem(host: &dyn Host, subject: &str, name: &str) -> Result<String, Diagnostics> {
    let text = host
        .kept(&reference(role::MSP, subject, name))
        .and_then(|bytes| String::from_utf8(bytes).ok());
    text.ok_or_else(|| refuse(NAME, "", format!("{subject} has no item {name}")))
}

/// Starts the hook.
pub fn start(start: Start<'_>) -> Result<AsyncOperation, Diagnostics> {
    let Arguments { subject, key, step } = Arguments::<Step>::of(&start.what)?;
    let subject = start.network.subject(&subject)?.clone();
    let Some(step) = step else {
        return plan::make(&start, &subject, &key).map(AsyncOperation::ready);
    };
    run_step(start, &subject, &key, step)
}

fn run_step(
    start: Start<'_>,
    subject: &Subject,
    key: &str,
    step: Step,
) -> Result<AsyncOperation, Diagnostics> {
    match step {
        Step::OfOrg(id, step) => {
            let org = start.network.subject(&id)?.clone();
            run_step(start, &org, key, *step)
        }
        Step::Member(step) => member_step(start, subject, step),
        Step::Ca(step) => ca_step(start, subject, key, step),
        Step::Distrust { ca, tls_ca } => {
            let current: OrgIdentity = required_fact(start.host, &subject.id, role::MSP)?;
            let refresh = Refresh::new(start.host, &subject.id, &current, key);
            channels::edit_msp(start, subject, refresh, move |msp| {
                if ca.is_some() {
                    channels::change_ca(msp, ca.as_deref(), &current.ca_certificate);
                }
                if tls_ca.is_some() {
                    channels::replace(
                        &mut msp.tls_root_certs,
                        tls_ca.as_deref(),
                        &current.tls_ca_certificate,
                    );
                }
            })
        }
    }
}

/// Restarts an organization's nodes, so that they trust both the current CA and the new (staged) CA.
/// Once the new CA is activated, it is the only CA that they trust.
///
/// The restart must follow the channel update.
/// A running orderer keeps using the CAs that the channel had when the orderer first connected.
struct Refresh {
    org: String,
    state: RevokedIdentities,
    item: &'static str,
}

impl Refresh {
    fn new(host: &dyn Host, org: &str, identity: &OrgIdentity, key: &str) -> Option<Self> {
        let mut state: RevokedIdentities = remembered(host, org);
        let item = match key {
            rotated::CA => item::TRUSTED_CAS,
            rotated::TLS_CA => {
                state
                    .for_expand
                    .get_or_insert_default()
                    .first
                    .get_or_insert_with(|| identity.tls_ca_certificate.clone());
                item::TRUSTED_TLS_CAS
            }
            _ => return None,
        };
        // Clear the revocation lists that a removed CA signed, because they no longer apply.
        for list in [&mut state.list, &mut state.local_list] {
            if !channels::is_list_of(list.as_bytes(), &identity.ca_certificate) {
                list.clear();
            }
        }
        Some(Self {
            org: org.to_owned(),
            state,
            item,
        })
    }

    async fn run(self, runner: &StepRunner) -> Result<(), Diagnostics> {
        remember(runner, &self.org, &self.state).await?;
        perform(
            runner,
            step(
                &self.org,
                "updating the trusted CAs",
                u32::MAX,
                Act::Renew(vec![self.item.to_owned()]),
            ),
        )
        .await
    }
}

fn member_step(
    start: Start<'_>,
    subject: &Subject,
    step: MemberStep,
) -> Result<AsyncOperation, Diagnostics> {
    let org = start.network.org(subject)?.clone();
    let certificate = pem(start.host, &subject.id, &staged(item::CERT))?;
    match step {
        MemberStep::Consenter => {
            let tls_certificate = pem(start.host, &subject.id, &staged(item::TLS_CERT))?;
            let id = subject.id.clone();
            start.run(|mut run| async move {
                run.context.remove_orderer(&id);
                channels::update_consenter(
                    &run,
                    &org.id,
                    &id,
                    &NodeIdentity {
                        certificate,
                        tls_certificate,
                    },
                )
                .await
                .map(channels::report)
            })
        }
        MemberStep::AddAdmin => channels::edit_msp(start, &org, None, move |msp| {
            channels::replace(&mut msp.admins, None, &certificate);
        }),
        MemberStep::RemoveAdmin(old) => channels::edit_msp(start, &org, None, move |msp| {
            channels::replace(&mut msp.admins, Some(&old), &certificate);
        }),
        MemberStep::Revoke(serial) => {
            let revocation = Revocation::of_replaced(&start, subject, &serial)?;
            start.run(|run| async move { revocation.run(&run.context).await.map(channels::report) })
        }
    }
}

fn ca_step(
    start: Start<'_>,
    org: &Subject,
    key: &str,
    action: CaStep,
) -> Result<AsyncOperation, Diagnostics> {
    let (host, id, is_signing) = (start.host, org.id.clone(), key == rotated::CA);
    let identity: OrgIdentity = required_fact(host, &id, role::MSP)?;
    let mut state: RevokedIdentities = remembered(host, &id);
    match action {
        CaStep::Parties => {
            let ca = pem(host, &id, &staged(item::TLS_CA_CERT))?;
            let is_announced =
                std::mem::replace(&mut state.announced_tls_ca, ca) == state.announced_tls_ca;
            let report = Report::from_text(format!(
                "send the other parties a new bundle from `{}`; they must join it, and restart their orderers and peers",
                crate::client::hint::command(&start.network, "export")
            ));
            Ok(AsyncOperation::new(
                start.what.now_ms,
                |runner| async move {
                    remember(&runner, &id, &state).await?;
                    Ok(if is_announced {
                        report
                    } else {
                        rotate::pending(report)
                    })
                },
            ))
        }
        CaStep::Trust if is_signing => {
            let new = pem(host, &id, &staged(item::CA_CERT))?;
            channels::edit_msp(
                start,
                org,
                Refresh::new(host, &id, &identity, key),
                move |msp| channels::change_ca(msp, None, &new),
            )
        }
        CaStep::Trust => {
            let new = pem(host, &id, &staged(item::TLS_CA_CERT))?;
            channels::edit_msp(
                start,
                org,
                Refresh::new(host, &id, &identity, key),
                move |msp| {
                    channels::replace(&mut msp.tls_root_certs, None, &new);
                },
            )
        }
        CaStep::Reissue | CaStep::Renew => {
            let except = matches!(action, CaStep::Reissue).then_some(if is_signing {
                item::TLS_CERT
            } else {
                item::CERT
            });
            let mut renewal = Renewal::of_org(&start.network, org, host, except)?;
            if except.is_none() {
                renewal.add_authorities(org);
            }
            start.run(|run| async move {
                let report = renewal.run(&run.context).await?;
                // Fail if a node was skipped, because it would stop working when the old CA is removed.
                match report.notes.first() {
                    Some(skipped) if except.is_some() => {
                        Err(refuse(NAME, "", skipped.message.clone()))
                    }
                    _ => Ok(report),
                }
            })
        }
        CaStep::Consenters => {
            let orderers = start.network.children(&id, kind::ORDERER).map(|orderer| {
                Ok((
                    orderer.id.clone(),
                    required_fact(host, &orderer.id, role::MSP)?,
                ))
            });
            let orderers: Vec<(String, NodeIdentity)> =
                orderers.collect::<Result<_, Diagnostics>>()?;
            start.run(|run| async move {
                for (orderer, identity) in &orderers {
                    // A channel accepts the change of only one consenter at a time.
                    let report = channels::update_consenter(&run, &id, orderer, identity).await?;
                    if !report.files.is_empty() {
                        return Ok(rotate::pending(report));
                    }
                }
                Ok(Report::from_text(""))
            })
        }
        CaStep::Chaincode => {
            state
                .expired_ca
                .take_if(|stage| *stage == Stage::Channels && key == rotated::CA_CERTIFICATES);
            let roots = state.for_expand.get_or_insert_default();
            if *roots
                .first
                .get_or_insert_with(|| identity.tls_ca_certificate.clone())
                != identity.tls_ca_certificate
            {
                roots.current = Some(identity.tls_ca_certificate);
            }
            start.run(|run| async move {
                remember(run.context.runner()?, &id, &state).await?;
                amend::amend(
                    &run.context,
                    "updating the chaincode servers that use TLS",
                    &json!({}),
                )
                .await?;
                Ok(Report::from_text(""))
            })
        }
    }
}
