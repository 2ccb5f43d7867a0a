//! The `cert-renew` operation, which issues new certificates for existing keys.
//!
//! One step renews all certificates, so the host restarts the nodes in one rollout: first those that are down, then the others
//! one at a time. The operation needs no working node and signs nothing, so it also recovers a network whose certificates have
//! expired. Channels need no update, because Fabric identifies a consenter by its public key.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{
    Act, Diagnostic, Diagnostics, Host, Report, Request, Severity, Step, Subject, UNFINISHED,
    reference, warning,
};
use fabric_identity::certificate::Certificate;
use fabric_service::facts::{NodeIdentity, OrgIdentity};
use fabric_service::fault::refuse_with;
use fabric_service::{CHAIN, Network, extra, item, kind, port, role};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::client::context::{OperationContext, fact, required_fact};
use crate::client::hint;
use crate::client::version::fetch_version;
use crate::config::revoked::is_revoked_by_import;
use crate::config::revoked::{IdentityState, RevokedIdentities, remember, remembered, serial_text};
use crate::operations::identities::expired_ca::{self, Stage};
use crate::operations::spec;
use crate::report::report;

/// The one reason for skipping an identity that leaves nothing to do.
const REVOKED: &str = "the identity is revoked";

/// The first version whose BFT orderers accept a renewed certificate without a channel update.
const BFT_RENEWS_SINCE: [u32; 3] = [3, 1, 2];

/// Without `withinDays`, the operation warns about a CA that expires within this time.
const CA_WARNING_DAYS: u32 = 30;

/// Returns the argument schema of `cert-renew`.
pub fn args() -> Value {
    schema::of::<Arguments>()
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(extend("x-chain-positional" = "org"))]
struct Arguments {
    /// name of the organization (default: all organizations of this party)
    #[schemars(length(min = 1))]
    org: Option<String>,
    /// comma-separated names of nodes and users (default: all)
    #[schemars(inner(length(min = 1)))]
    only: Option<Vec<String>>,
    /// renew only the certificates that expire within this number of days
    #[serde(rename = "withinDays")]
    within_days: Option<u32>,
    /// after a CA of the orderers has expired, restart them although that interrupts their remaining connections; implies withinDays=1
    #[serde(rename = "allowQuorumLoss")]
    allow_quorum_loss: bool,
}

/// The certificates to renew.
#[derive(Debug, Default)]
pub struct Renewal {
    subjects: Vec<Subject>,
    /// The name of a certificate to leave unchanged. The other certificates of the selected nodes and users are renewed.
    except: Option<&'static str>,
    /// Additional items to renew in the same rollout, as `SUBJECT:ITEM`.
    authorities: Vec<String>,
    /// The organizations whose expired CAs are renewed too, each with its state.
    expired: Vec<(Subject, RevokedIdentities)>,
    /// The names of the selected organizations whose CA expires soon.
    expiring: Vec<String>,
    /// The names of the selected organizations that have an external CA.
    external: BTreeSet<String>,
    /// Ids of subjects whose certificates cannot be renewed, each with the reason.
    skipped: Vec<(String, String)>,
    /// The serial numbers of each identity's present and earlier certificates. A replaced certificate is valid until it
    /// expires, so `identity-revoke` must revoke all of them.
    serials: BTreeMap<String, IdentityState>,
}

impl Renewal {
    /// Selects all nodes and users of an organization for renewal, except the revoked ones. Used when the organization's CAs change.
    pub fn of_org(
        network: &Network,
        org: &Subject,
        host: &dyn Host,
        except: Option<&'static str>,
    ) -> Result<Self, Diagnostics> {
        let identity: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
        let revoked: RevokedIdentities = remembered(host, &org.id);
        let (mut renewal, revoked) = (
            Self {
                except,
                ..Self::default()
            },
            revoked.who(),
        );
        // Skip chaincode servers, which are replaced instead of renewed.
        for subject in certificate_holders(network, org).filter(|subject| {
            subject.kind != kind::SERVER && !is_revoked(subject, &revoked, &identity, host)
        }) {
            renewal.add(subject, &identity, host)?;
        }
        Ok(renewal)
    }

    /// Also renews both CAs of an organization.
    pub fn add_authorities(&mut self, org: &Subject) {
        let items = [item::CA_CERT, item::TLS_CA_CERT, item::TRUSTED_TLS_CAS];
        self.authorities
            .extend(items.map(|name| format!("{}:{name}", org.id)));
    }

    /// Selects an organization whose CA has expired, with all of its members.
    fn add_expired(
        &mut self,
        network: &Network,
        org: &Subject,
        arguments: &Arguments,
        host: &dyn Host,
    ) -> Result<(), Diagnostics> {
        let identity: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
        let message = |why: &str| {
            format!(
                "a CA of {} has expired, {why}; nothing was changed",
                org.name
            )
        };
        if !identity.has_root_keys() {
            let hint = "have the CA's owner renew its certificate with the same key, and update the channels with Fabric's own tools";
            return Err(refuse_with(
                "ca",
                "",
                message("and the chain lacks the key of its root"),
                hint,
            ));
        }
        let has_orderers = network.children(&org.id, kind::ORDERER).next().is_some();
        if arguments.only.is_some() || (has_orderers && !arguments.allow_quorum_loss) {
            let message = message(
                "so all of its nodes must restart, which interrupts their remaining connections",
            );
            let hint = format!(
                "to renew the CA, run: {}",
                expired_ca::renew_command(network)
            );
            return Err(refuse_with("ca", "", message, hint));
        }
        let all = Self::of_org(network, org, host, None)?;
        self.subjects.extend(all.subjects);
        self.skipped.extend(all.skipped);
        self.serials.extend(all.serials);
        self.add_authorities(org);
        let mut state: RevokedIdentities = remembered(host, &org.id);
        // Record the old TLS CA certificate.
        // The chaincode packages contain it, and must keep their IDs until `rotate` replaces the packages.
        let roots = state.for_expand.get_or_insert_default();
        roots.first.get_or_insert(identity.tls_ca_certificate);
        self.expired.push((org.clone(), state));
        Ok(())
    }

    /// Selects the subjects that the request names. Fails if an organization or a name does not exist, or if an expired CA cannot be
    /// renewed.
    pub fn gather(
        network: &Network,
        request: &Request,
        host: &dyn Host,
    ) -> Result<Self, Diagnostics> {
        let mut arguments: Arguments = serde_json::from_str(&request.args).unwrap_or_default();
        // With `allowQuorumLoss`, renew by default only the certificates that expire within a day.
        // The quorum check is skipped in this mode, so as few nodes as possible should restart.
        if arguments.allow_quorum_loss {
            arguments.within_days.get_or_insert(1);
        }
        let mut renewal = Self::default();
        let mut unmatched = arguments.only.clone().unwrap_or_default();
        let mut known = Vec::new();
        for org in organizations(network, arguments.org.as_deref())? {
            if expired_ca::stage(host, org, request.now_ms) == Some(Stage::Nodes) {
                renewal.add_expired(network, org, &arguments, host)?;
                continue;
            }
            let identity: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
            let revoked: RevokedIdentities = remembered(host, &org.id);
            let revoked = revoked.who();
            if [item::CA_CERT, item::TLS_CA_CERT].iter().any(|name| {
                is_due(
                    org,
                    name,
                    arguments.within_days.unwrap_or(CA_WARNING_DAYS),
                    request,
                    host,
                )
            }) {
                renewal.expiring.push(org.name.clone());
            }
            for subject in certificate_holders(network, org) {
                let short = short_name(subject, org);
                known.push(short);
                let is_named =
                    |name: &String| [short, &subject.name, &subject.id].contains(&&**name);
                unmatched.retain(|name| !is_named(name));
                // Do not renew a revoked certificate, because the new certificate would not be on the revocation list.
                let is_revoked = is_revoked(subject, &revoked, &identity, host);
                if arguments
                    .only
                    .as_ref()
                    .is_none_or(|only| only.iter().any(is_named))
                {
                    if let Some(days) = arguments.within_days {
                        let (external, own): (Vec<&str>, Vec<&str>) = [item::CERT, item::TLS_CERT]
                            .into_iter()
                            .filter(|name| {
                                !is_revoked && is_due(subject, name, days, request, host)
                            })
                            .partition(|name| identity.is_signed_externally(name));
                        if !external.is_empty() {
                            renewal.external.insert(org.name.clone());
                        }
                        if own.is_empty() {
                            continue;
                        }
                    }
                    if is_revoked {
                        renewal
                            .skipped
                            .push((subject.id.clone(), REVOKED.to_owned()));
                        continue;
                    }
                    if is_being_rotated(subject, &identity, host) {
                        renewal.skipped.push((
                            subject.id.clone(),
                            "`rotate` has not finished replacing its key or CA".to_owned(),
                        ));
                        continue;
                    }
                    if !identity.signed_externally.is_empty() {
                        renewal.external.insert(org.name.clone());
                    }
                    renewal.add(subject, &identity, host)?;
                }
            }
        }
        if !unmatched.is_empty() || arguments.only.is_some_and(|only| only.is_empty()) {
            let message = format!("no node or user is named `{}`", unmatched.join("`, `"));
            let hint = format!("known names: {}", known.join(", "));
            return Err(refuse_with("only", "/only", message, hint));
        }
        Ok(renewal)
    }

    fn add(
        &mut self,
        subject: &Subject,
        org: &OrgIdentity,
        host: &dyn Host,
    ) -> Result<(), Diagnostics> {
        if org.is_signed_externally(item::TLS_CERT)
            && (org.is_signed_externally(item::CERT) || !has_signing_identity(subject))
        {
            return Ok(());
        }
        if !org.node_ous
            && subject.kind == kind::USER
            && extra::of::<extra::User>(subject)?.role == "admin"
        {
            let why =
                "without node OUs, channels identify an administrator by the certificate itself";
            self.skipped.push((subject.id.clone(), why.to_owned()));
            return Ok(());
        }
        if has_signing_identity(subject)
            && let Some(identity) = fact::<NodeIdentity>(host, &subject.id, role::MSP)?
            && let Ok(present) = Certificate::parse_pem(&identity.certificate)
        {
            let mut serials: IdentityState = remembered(host, &subject.id);
            serials.replaced.insert(serial_text(present.serial()));
            self.serials.insert(subject.id.clone(), serials);
        }
        self.subjects.push(subject.clone());
        Ok(())
    }

    /// Renews the certificates, and waits until the nodes have restarted with them.
    pub async fn run(mut self, context: &OperationContext) -> Result<Report, Diagnostics> {
        self.skip_old_bft_orderers(context).await?;
        let runner = context.runner()?;
        let mut items = self.authorities.clone();
        self.record(runner, Stage::Nodes).await?;
        for subject in &self.subjects {
            if let Some(serials) = self.serials.get(&subject.id) {
                remember(runner, &subject.id, serials).await?;
            }
            let names = has_signing_identity(subject)
                .then_some(item::CERT)
                .into_iter()
                .chain([item::TLS_CERT]);
            items.extend(
                names
                    .filter(|name| Some(*name) != self.except)
                    .map(|name| format!("{}:{name}", subject.id)),
            );
        }
        let renewed: Vec<String> = self
            .subjects
            .iter()
            .map(|subject| subject.id.clone())
            .collect();
        let text = if items.is_empty() {
            "no certificates to renew".to_owned()
        } else {
            let step = Step {
                on: CHAIN.to_owned(),
                says: "renewing certificates".to_owned(),
                sensitive: false,
                // Set no timeout here, because the rollout has a time limit for each node.
                timeout_ms: u32::MAX,
                act: Act::Renew(items),
            };
            runner.act(step).await.answer.map_err(|failure| {
                let command = if self.expired.is_empty() {
                    hint::command(&context.network, "run cert-renew")
                } else {
                    expired_ca::renew_command(&context.network)
                };
                let hint = format!("to renew all certificates and finish the restarts: {command}");
                refuse_with("renew", "", failure.message, hint)
            })?;
            self.record(runner, Stage::Channels).await?;
            format!("renewed with the same keys: {}", renewed.join(", "))
        };
        let skipped = self.skipped.iter();
        let notes = skipped.map(|(id, why)| {
            let code = if why == REVOKED { "renew" } else { UNFINISHED };
            warning(code, "", format!("{id} was skipped: {why}"))
        });
        let external = self.external.iter().map(|org| {
            let command = hint::command(&context.network, &format!("run cert-request {org}"));
            let message =
                format!("the certificates from the external CA of {org} were not renewed");
            warning("renew", "", message).hint(format!("to write CSRs, run: {command}"))
        });
        let expiring = self.expiring.iter().map(|org| {
            warning(
                "renew",
                "",
                format!("a CA of {org} expires soon, and cert-renew does not renew a valid CA"),
            )
            .hint(format!(
                "to renew the CAs, run: {}",
                expired_ca::rotate_command(&context.network, org)
            ))
        });
        let expired: Vec<&Subject> = self.expired.iter().map(|(org, _)| org).collect();
        let expired = expired_ca::note(&context.network, &expired, Stage::Channels);
        let expired = expired.map(|note| Diagnostic {
            severity: Severity::Warning,
            ..note
        });
        Ok(Report {
            notes: notes
                .chain(external)
                .chain(expiring)
                .chain(expired)
                .collect(),
            ..report(text, &json!({"renewed": renewed}))
        })
    }

    async fn record(&mut self, runner: &StepRunner, stage: Stage) -> Result<(), Diagnostics> {
        for (org, state) in &mut self.expired {
            state.expired_ca = Some(stage);
            remember(runner, &org.id, state).await?;
        }
        Ok(())
    }

    /// Leaves out the BFT orderers if one of them would not accept a renewed certificate.
    async fn skip_old_bft_orderers(
        &mut self,
        context: &OperationContext,
    ) -> Result<(), Diagnostics> {
        let is_orderer = |subject: &Subject| subject.kind == kind::ORDERER;
        if context.ordering.kind != "BFT" || !self.subjects.iter().any(is_orderer) {
            return Ok(());
        }
        let runner = context.runner()?;
        let orderers = context.orgs.iter().flat_map(|org| &org.orderers);
        let queries = orderers.map(|orderer| fetch_version(runner, &orderer.id, port::ORDERER_OPS));
        let versions = join_all(queries.collect::<Vec<_>>()).await;
        let Some(old) = versions
            .iter()
            .flatten()
            .find(|version| !bft_can_renew(version))
        else {
            return Ok(());
        };
        let why =
            format!("renewal with BFT requires Fabric 3.1.2 or later, but an orderer runs {old}");
        let orderers = self.subjects.extract_if(.., |subject| is_orderer(subject));
        self.skipped
            .extend(orderers.map(|orderer| (orderer.id, why.clone())));
        Ok(())
    }
}

/// A version that is not a number, as in a custom build, counts as new.
fn bft_can_renew(version: &str) -> bool {
    let numbers: Result<Vec<u32>, _> = version.split(['.', '-']).take(3).map(str::parse).collect();
    !numbers.is_ok_and(|numbers| numbers.as_slice() < BFT_RENEWS_SINCE.as_slice())
}

/// The organization with this name or id, or all organizations of this party.
fn organizations<'a>(
    network: &'a Network,
    name: Option<&str>,
) -> Result<Vec<&'a Subject>, Diagnostics> {
    let own = || network.of_kind(kind::ORG).filter(|org| !org.foreign);
    let Some(name) = name else {
        return Ok(own().collect());
    };
    let found = own().find(|org| org.name == name || org.id == name);
    found.map(|org| vec![org]).ok_or_else(|| {
        let known: Vec<String> = own().map(|org| org.name.clone()).collect();
        spec::unknown("org", "organization", name, &known)
    })
}

/// The subjects of an organization that have a certificate.
fn certificate_holders<'a>(
    network: &'a Network,
    org: &'a Subject,
) -> impl Iterator<Item = &'a Subject> {
    let has_certificate = |subject: &&Subject| {
        subject.kind != kind::SERVER
            || extra::of::<extra::Server>(subject).is_ok_and(|server| server.tls)
    };
    [
        kind::USER,
        kind::PEER,
        kind::ORDERER,
        kind::SERVER,
        kind::CA,
    ]
    .into_iter()
    .flat_map(move |of_kind| network.children(&org.id, of_kind))
    .filter(has_certificate)
}

/// Whether the subject's certificate `name` expires within `days`.
fn is_due(subject: &Subject, name: &str, days: u32, request: &Request, host: &dyn Host) -> bool {
    let now = i64::try_from(request.now_ms / 1000).unwrap_or(i64::MAX);
    host.kept(&reference(role::MSP, &subject.id, name))
        .and_then(|pem| Certificate::parse_pem(&String::from_utf8_lossy(&pem)).ok())
        .is_some_and(|certificate| certificate.validity().left(now) < i64::from(days) * 86_400)
}

fn is_revoked(
    subject: &Subject,
    revoked: &BTreeSet<&str>,
    org: &OrgIdentity,
    host: &dyn Host,
) -> bool {
    revoked.contains(subject.name.as_str())
        || crate::operations::identities::rotate::pem(host, &subject.id, item::CERT)
            .is_ok_and(|pem| is_revoked_by_import(org, &pem))
}

/// Returns whether a certificate must not be renewed because a key or CA rotation is in progress.
/// During a key rotation, a renewal would issue a certificate for the old key, and the rotation would not revoke it.
/// During a CA rotation, a chaincode server must keep using the CA that its package contains.
fn is_being_rotated(subject: &Subject, org: &OrgIdentity, host: &dyn Host) -> bool {
    let key = |name: &str| {
        Some(
            Certificate::parse_pem(
                &crate::operations::identities::rotate::pem(host, &subject.id, name).ok()?,
            )
            .ok()?
            .subject_public_key_info()
            .to_vec(),
        )
    };
    key(&chain_plugin_sdk::rotate::staged(item::CERT))
        .is_some_and(|staged| Some(staged) != key(item::CERT))
        || (subject.kind == kind::SERVER && org.changing_tls_cas().is_some())
}

/// Returns whether a subject has a signing certificate. Chaincode servers and CA servers have only a TLS certificate.
fn has_signing_identity(subject: &Subject) -> bool {
    ![kind::SERVER, kind::CA].contains(&subject.kind.as_str())
}

/// Returns the name without its organization: `peer0` for `peer0.org1`, and `Admin` for `Admin@org1`.
fn short_name<'a>(subject: &'a Subject, org: &Subject) -> &'a str {
    let short = subject.name.strip_suffix(org.name.as_str());
    let short = short.and_then(|name| name.strip_suffix(['.', '@']));
    short.unwrap_or(&subject.name)
}

#[cfg(test)]
mod tests {
    use super::bft_can_renew;

    #[test]
    fn bft_orderers_accept_renewed_certificates_since_3_1_2() {
        for (version, expected) in [
            ("3.0.0", false),
            ("3.1.1", false),
            ("3.1.2", true),
            ("3.1.10-custom", true),
            ("latest", true),
        ] {
            assert_eq!(bft_can_renew(version), expected, "{version}");
        }
    }
}
