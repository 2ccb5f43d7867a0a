//! Plans a rotation, or explains why Fabric does not allow it.

use chain_plugin_sdk::rotate::{Action, Plan};
use chain_plugin_sdk::{Diagnostics, Report, Subject, warning};
use fabric_identity::certificate::Certificate;
use fabric_service::facts::{Ordering, OrgIdentity};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{CHAIN, extra, item, kind, role, rotated};

use super::{CaStep, MemberStep, NAME, Step, pem};
use crate::client::context::required_fact;
use crate::client::hint;
use crate::config::consenters::BFT;
use crate::config::revoked::{RevokedIdentities, remembered};
use crate::operations::Start;
use crate::operations::identities::expired_ca::{self, Stage};

/// Returns the report with the plan.
pub fn make(start: &Start<'_>, subject: &Subject, key: &str) -> Result<Report, Diagnostics> {
    if ![
        rotated::IDENTITY,
        rotated::CA,
        rotated::TLS_CA,
        rotated::CA_CERTIFICATES,
    ]
    .contains(&key)
    {
        return Ok(Report::from_table(&Plan::default()));
    }
    let (network, host, is_org) = (&start.network, start.host, subject.kind == kind::ORG);
    let org = if is_org {
        subject
    } else {
        network.org(subject)?
    };
    let identity: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
    let ordering: Ordering = required_fact(host, CHAIN, role::ORDERER)?;
    check(start, subject, key, &identity)?;
    // Refuse while a CA is expired, because any restart would lose the connections that still work.
    if let Some(note) = expired_ca::check(network, host, start.what.now_ms, Stage::Nodes) {
        return Err(vec![note]);
    }
    let has_orderers = network.children(&org.id, kind::ORDERER).next().is_some();
    let changes_consenters = ordering.consenters
        && (subject.kind == kind::ORDERER
            || (has_orderers
                && (key == rotated::TLS_CA || (key == rotated::CA && ordering.kind == BFT))));
    if changes_consenters && network.of_kind(kind::ORDERER).count() < 3 {
        let message = "the other orderers must keep a quorum while the certificate of a consenter changes, which requires three orderers";
        return Err(refuse_with(
            NAME,
            "",
            message,
            format!(
                "to add an orderer, run: {}",
                hint::command(network, "run orderer-add")
            ),
        ));
    }
    let has_parties = network.of_kind(kind::ORG).any(|other| other.foreign);
    let mut notes = Vec::new();
    let is_renewed = expired_ca::stage(host, org, start.what.now_ms) == Some(Stage::Channels);
    let plan = if is_org && is_renewed && key == rotated::CA_CERTIFICATES {
        of_expired_cas(start)?
    } else if is_org {
        if key != rotated::CA_CERTIFICATES {
            notes.push(warning(NAME, "", "certificates that the chain does not store, such as enrollments at a CA server, stop working"));
        }
        let is_imported =
            |channel| extra::of::<extra::Channel>(channel).is_ok_and(|about| about.block.is_some());
        of_ca(
            key,
            identity,
            changes_consenters,
            has_orderers,
            has_parties || network.of_kind(kind::CHANNEL).any(is_imported),
        )
    } else {
        if subject.kind != kind::USER {
            let command = hint::command(
                network,
                &format!("rotate {} --key {}", org.name, rotated::TLS_CA),
            );
            let message = format!(
                "Fabric cannot revoke a TLS certificate, so clients would still trust a server with the old TLS key of {}",
                subject.name
            );
            notes.push(
                warning(NAME, "", message)
                    .hint(format!("to prevent that, run afterward: {command}")),
            );
        }
        let is_listed = !identity.node_ous
            && extra::administrators(network, &org.id)?.contains(&subject.id.as_str());
        of_member(
            subject,
            pem(host, &subject.id, item::CERT).ok(),
            is_listed,
            changes_consenters,
        )?
    };
    if subject.kind != kind::USER && has_parties {
        notes.push(
            warning(NAME, "", "other parties need the new certificates").hint(format!(
                "afterward, send them a new bundle from `{}`",
                hint::command(network, "export")
            )),
        );
    }
    Ok(Report {
        notes,
        ..Report::from_table(&plan)
    })
}

fn check(
    start: &Start<'_>,
    subject: &Subject,
    key: &str,
    org: &OrgIdentity,
) -> Result<(), Diagnostics> {
    let is_org = subject.kind == kind::ORG;
    let has_intermediates = !org.intermediates.is_empty()
        || Certificate::parse_pem_all(&org.tls_ca_certificate).is_ok_and(|chain| chain.len() > 1);
    let revoked: RevokedIdentities = remembered(start.host, &subject.id);
    let reason = if !org.signed_externally.is_empty() {
        "the organization has an external CA, and only that CA can issue and revoke certificates"
    } else if is_org && has_intermediates {
        "the organization has an intermediate CA, and the chain does not have the key of the root CA"
    } else if is_org && key != rotated::CA_CERTIFICATES && !org.node_ous {
        "without node OUs, channels identify an administrator by the certificate from the old CA"
    } else if start
        .network
        .children(&subject.id, kind::PEER)
        .any(|peer| revoked.who().contains(peer.name.as_str()))
    {
        "a peer of the organization is revoked; first remove that peer, or replace its key"
    } else if (is_org || subject.kind == kind::ORDERER) && start.network.release.system_channel() {
        "Fabric 1.4 also has these certificates in its system channel; upgrade to 2.5 first"
    } else {
        return Ok(());
    };
    Err(refuse(
        NAME,
        "",
        format!(
            "key `{key}` of {} cannot be replaced: {reason}",
            subject.name
        ),
    ))
}

/// Plans the rotation of a node or user. `old` is the signing certificate, which chaincode servers and CA servers do not have.
fn of_member(
    subject: &Subject,
    old: Option<String>,
    is_listed_admin: bool,
    is_consenter: bool,
) -> Result<Plan, Diagnostics> {
    let (mut plan, name) = (Plan::generate(), &subject.name);
    if is_listed_admin {
        plan.call(
            "add the new certificate to the administrators in all channels",
            &Step::Member(MemberStep::AddAdmin),
        );
    }
    if is_consenter {
        plan.add(format!("stop {name}"), Action::Stop);
        plan.call(
            "replace the consenter's certificates in all channels",
            &Step::Member(MemberStep::Consenter),
        );
    }
    plan.add(
        "activate the new keys, and update the pods and Secrets that use them",
        Action::Activate,
    );
    if is_consenter {
        plan.add(format!("start {name}"), Action::Start);
    }
    if let Some(old) = old {
        let serial = Certificate::parse_pem(&old)
            .map_err(fault_at("certificate", ""))?
            .serial()
            .to_vec();
        if is_listed_admin {
            plan.call(
                "remove the old certificate from the administrators",
                &Step::Member(MemberStep::RemoveAdmin(old)),
            );
        }
        plan.call(
            "revoke the old certificates in all channels",
            &Step::Member(MemberStep::Revoke(serial)),
        );
    }
    Ok(plan)
}

/// Plans the recovery from expired CAs. `cert-renew` has already renewed the CAs and restarted the nodes. The network works again only
/// when the channels have all renewed CAs.
fn of_expired_cas(start: &Start<'_>) -> Result<Plan, Diagnostics> {
    let (mut plan, host) = (Plan::default(), start.host);
    let orgs = expired_ca::orgs_at(&start.network, host, start.what.now_ms, Stage::Channels);
    let of = |org: &Subject, step| Step::OfOrg(org.id.clone(), Box::new(step));
    for org in &orgs {
        let renewed: OrgIdentity = required_fact(host, &org.id, role::MSP)?;
        let distrust = Step::Distrust {
            ca: Some(renewed.ca_certificate),
            tls_ca: Some(renewed.tls_ca_certificate),
        };
        plan.call(
            format!(
                "replace the CA certificates of {} in all channels",
                org.name
            ),
            &of(org, distrust),
        );
    }
    for org in orgs {
        plan.call(
            format!("redeploy the chaincode of {} that uses TLS", org.name),
            &of(org, Step::Ca(CaStep::Chaincode)),
        );
    }
    Ok(plan)
}

fn of_ca(
    key: &str,
    old: OrgIdentity,
    changes_consenters: bool,
    has_orderers: bool,
    is_shared: bool,
) -> Plan {
    let distrust = Step::Distrust {
        ca: (key != rotated::TLS_CA).then_some(old.ca_certificate),
        tls_ca: (key != rotated::CA).then_some(old.tls_ca_certificate),
    };
    let (redeploy, chaincode) = (
        "redeploy the chaincode that uses TLS",
        Step::Ca(CaStep::Chaincode),
    );
    if key == rotated::CA_CERTIFICATES {
        let mut plan = Plan::default();
        plan.call(
            "record the TLS CA of the current chaincode packages",
            &chaincode,
        );
        plan.call(
            "renew both CAs and all certificates with the same keys, and restart the nodes",
            &Step::Ca(CaStep::Renew),
        );
        plan.call("replace the CA certificates in all channels", &distrust);
        if has_orderers {
            plan.call("restart the nodes with new TLS certificates, so that their connections use the renewed CA", &Step::Ca(CaStep::Reissue));
        }
        plan.call(redeploy, &chaincode);
        return plan;
    }
    let mut plan = Plan::generate();
    plan.call(
        "add the new CA to all channels, and restart the nodes with both CAs",
        &Step::Ca(CaStep::Trust),
    );
    if key == rotated::TLS_CA && has_orderers && is_shared {
        plan.call(
            "wait for the other parties to restart their nodes",
            &Step::Ca(CaStep::Parties),
        );
    }
    plan.add("make the new CA the issuer", Action::Activate);
    plan.call(
        "reissue all certificates, and restart the nodes",
        &Step::Ca(CaStep::Reissue),
    );
    if changes_consenters {
        plan.call(
            "replace the consenters' certificates in all channels, one at a time",
            &Step::Ca(CaStep::Consenters),
        );
    }
    if key == rotated::TLS_CA {
        plan.call(redeploy, &chaincode);
    }
    plan.call(
        "remove the old CA from all channels, and restart the nodes without it",
        &distrust,
    );
    plan
}
