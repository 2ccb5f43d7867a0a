//! The channel updates of a rotation.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::{Diagnostics, Report, Subject, rotate};
use fabric_channel::edit;
use fabric_identity::certificate::Certificate;
use fabric_identity::revocation::RevocationList;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::msp::FabricMspConfig;
use fabric_service::extra;
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::at as fault_at;

use crate::client::context::OperationContext;
use crate::config::change::{self, ChangeOutcome, change_report};
use crate::config::consenters::{BFT, listed_as};
use crate::config::revocation::each_definition;
use crate::operations::{Run, Start};

/// Marks a report as pending if it contains channel updates that other parties must sign or submit.
pub fn report(report: Report) -> Report {
    if report.files.is_empty() {
        report
    } else {
        rotate::pending(report)
    }
}

/// Changes all channels of an organization. The report has the updates that other parties must sign or submit.
async fn edit_all(
    context: &OperationContext,
    org: &str,
    edit: impl Fn(&mut ConfigGroup) -> Result<(), Diagnostics>,
) -> Result<Report, Diagnostics> {
    let (mut lines, mut files) = (Vec::new(), Vec::new());
    for channel in context.channels.iter().filter(|channel| {
        channel
            .about
            .orgs
            .iter()
            .chain(&channel.about.ordering)
            .any(|member| member == org)
    }) {
        if let pending @ ChangeOutcome::Pending(_) = change::apply(context, channel, &edit).await? {
            let report = change_report(channel, pending);
            lines.push(report.text);
            files.extend(report.files);
        }
    }
    Ok(Report {
        files,
        ..Report::from_text(lines.join("\n"))
    })
}

/// Changes an organization's MSP in all of its channels. Afterwards, restarts the organization's nodes if `refresh` is set.
/// Skips the restart while an update is waiting for other parties.
pub(super) fn edit_msp(
    start: Start<'_>,
    org: &Subject,
    refresh: Option<super::Refresh>,
    edit: impl Fn(&mut FabricMspConfig) + 'static,
) -> Result<AsyncOperation, Diagnostics> {
    let (id, msp_id) = (org.id.clone(), extra::of::<extra::Org>(org)?.msp_id);
    start.run(|run| async move {
        let edit = |group: &mut ConfigGroup| {
            each_definition(group, &msp_id, &mut |msp| edit(msp));
            Ok(())
        };
        let result = edit_all(&run.context, &id, edit).await?;
        if let Some(refresh) = refresh.filter(|_| result.files.is_empty()) {
            refresh.run(run.context.runner()?).await?;
        }
        Ok(report(result))
    })
}

/// Sets the certificates of a consenter. Its address and ID stay the same.
pub async fn update_consenter(
    run: &Run,
    org: &str,
    orderer: &str,
    identity: &NodeIdentity,
) -> Result<Report, Diagnostics> {
    let consenter = run.roster.consenter(orderer)?;
    let edit = |group: &mut ConfigGroup| {
        let Some(listed) = listed_as(group, consenter) else {
            return Ok(());
        };
        let (host, port, tls) = (
            &listed.host,
            u16::try_from(listed.port).unwrap_or_default(),
            &identity.tls_certificate,
        );
        let result = if run.context.ordering.kind == BFT {
            let mut new = consenter.bft.clone();
            (new.host, new.port, new.client_tls_cert, new.server_tls_cert) =
                (host.clone(), port, tls.clone(), tls.clone());
            edit::move_bft_consenter(group, host, port, &new)
                .and_then(|()| edit::set_bft_identity(group, host, port, &identity.certificate))
        } else {
            let mut new = consenter.raft.clone();
            (new.host, new.port, new.client_tls_cert, new.server_tls_cert) =
                (host.clone(), port, tls.clone(), tls.clone());
            edit::replace_raft_consenter(group, host, port, &new)
        };
        result.map_err(fault_at("orderer", ""))
    };
    edit_all(&run.context, org, edit).await
}

fn public_key(pem: &[u8]) -> Option<Vec<u8>> {
    Some(
        Certificate::parse_pem(str::from_utf8(pem).ok()?)
            .ok()?
            .subject_public_key_info()
            .to_vec(),
    )
}

/// Adds the certificate `new` to a list. Removes every other certificate that has the same public key as the certificate `old`.
pub fn replace(certificates: &mut Vec<Vec<u8>>, old: Option<&str>, new: &str) {
    let old = old.and_then(|pem| public_key(pem.as_bytes()));
    certificates.retain(|pem| pem == new.as_bytes() || old.is_none() || public_key(pem) != old);
    if !certificates.iter().any(|pem| pem == new.as_bytes()) {
        certificates.push(new.into());
    }
}

/// Returns whether a revocation list belongs to a CA.
pub fn is_list_of(list: &[u8], ca: &str) -> bool {
    let list = RevocationList::parse_pem(&String::from_utf8_lossy(list)).ok();
    list.zip(Certificate::parse_pem(ca).ok())
        .is_some_and(|(list, ca)| list.is_of(&ca))
}

/// Adds the signing CA certificate `new` to an MSP. If `old` is set, removes that CA certificate and the revocation lists that it signed.
pub fn change_ca(msp: &mut FabricMspConfig, old: Option<&str>, new: &str) {
    replace(&mut msp.root_certs, old, new);
    msp.revocation_list
        .retain(|list| is_list_of(list, new) || !old.is_some_and(|old| is_list_of(list, old)));
    if let Some(units) = &mut msp.fabric_node_ous {
        // If a node OU entry names a CA certificate, it applies only to the certificates that this CA issued.
        for unit in [
            &mut units.client_ou_identifier,
            &mut units.peer_ou_identifier,
            &mut units.admin_ou_identifier,
            &mut units.orderer_ou_identifier,
        ]
        .into_iter()
        .flatten()
        {
            unit.certificate = if old.is_some() && msp.root_certs.len() == 1 {
                new.into()
            } else {
                Vec::new()
            };
        }
    }
}
