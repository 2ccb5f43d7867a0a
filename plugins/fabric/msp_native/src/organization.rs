//! Provisions the CAs of an organization: generates them, or imports them.

use chain_plugin_sdk::{CallContext, Diagnostics, Item, Provisioned, Subject, warning};
use fabric_identity::revocation::RevocationList;
use fabric_identity::validity::ValidityState;
use fabric_identity::{Certificate, oid};
use fabric_service::descriptor::text_item;
use fabric_service::facts::{self, OrgIdentity};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{Network, extra, item, kind};

use crate::ca_chain::CaChain;
use crate::import::KeyFolder;
use crate::issue::{self, CertificateUse, ValidityDays};

/// The name of a stored item that exists only for imported organizations.
/// It holds a JSON list of the certificates that an external CA must sign.
pub const EXTERNAL: &str = "external";

/// The item with a JSON list of the imported revocation lists.
pub const REVOCATION_LISTS: &str = "revocation-lists";

/// Returns the facts of an organization that was provisioned before this call.
pub fn stored(at: &CallContext<'_>, org: &Subject) -> Result<OrgIdentity, Diagnostics> {
    identity(at, org, &[])
}

fn identity(
    at: &CallContext<'_>,
    org: &Subject,
    created: &[Item],
) -> Result<OrgIdentity, Diagnostics> {
    let about: extra::Org = extra::of(org)?;
    let text = |name: &str| {
        let new = created
            .iter()
            .find(|item| item.name == name)
            .map(|item| item.bytes.clone());
        String::from_utf8(new.or_else(|| at.host.kept(&at.own_of(&org.id, name)))?).ok()
    };
    let required = |name: &str| text(name).ok_or_else(|| issue::missing_item(&org.id, name));
    let trusted = |name: &str| {
        text(name).map(|both| {
            Certificate::parse_pem_all(&both)
                .unwrap_or_default()
                .iter()
                .map(Certificate::to_pem)
                .collect()
        })
    };
    Ok(OrgIdentity {
        trusted_cas: trusted(item::TRUSTED_CAS).unwrap_or_default(),
        trusted_tls_cas: trusted(item::TRUSTED_TLS_CAS),
        revocation_lists: text(REVOCATION_LISTS)
            .and_then(|json| serde_json::from_str(&json).ok())
            .unwrap_or_default(),
        msp_id: about.msp_id,
        ca_certificate: required(item::CA_CERT)?,
        tls_ca_certificate: required(item::TLS_CA_CERT)?,
        node_ous: about.node_ous,
        administrators: Vec::new(),
        intermediates: (0..u8::MAX)
            .map_while(|index| text(&format!("{}{index}", item::INTERMEDIATES)))
            .collect(),
        signed_externally: text(EXTERNAL)
            .and_then(|json| serde_json::from_str(&json).ok())
            .unwrap_or_default(),
    })
}

/// Whether the folder at `path` has the CA that the organization uses.
pub fn has_same_ca(folder: &KeyFolder, path: &str, org: &OrgIdentity) -> Result<bool, Diagnostics> {
    let theirs = folder.authorities(path, CertificateUse::Signing)?;
    let ours = CaChain::of(org, CertificateUse::Signing)?;
    Ok(theirs.issuer()?.subject_public_key_info() == ours.issuer()?.subject_public_key_info())
}

/// Returns an organization's MSP ID and CA certificates. If the organization is new, first creates or imports its CAs.
pub fn provision(
    at: &CallContext<'_>,
    network: &Network,
    org: &Subject,
    folder: Option<&KeyFolder>,
    validity: ValidityDays,
) -> Result<Provisioned, Diagnostics> {
    let about: extra::Org = extra::of(org)?;
    let source = folder.and_then(|folder| Some((folder, folder.org(&about)?)));
    let mut notes = Vec::new();
    let keep = if !at.call.renew.is_empty() {
        crate::rotation::authorities(at, validity)?
    } else if at.kept(item::CA_CERT).is_some() {
        if let Some((folder, path)) = &source
            && !has_same_ca(folder, path, &stored(at, org)?)?
        {
            let message = format!(
                "{path} is not imported: organization {} already exists with another CA",
                org.name
            );
            notes.push(warning("import", "/import", message));
        }
        Vec::new()
    } else if let Some((folder, path)) = &source {
        import(
            folder,
            path,
            issue::unix_seconds(at.call.now_ms),
            &mut notes,
        )?
    } else {
        if let Some(folder) = folder {
            let message = format!(
                "the import folder has no organization with the domain {}",
                about.domain
            );
            let hint = "set `domain` to the name of a folder in peerOrganizations/ or ordererOrganizations/";
            let mut orgs = network.of_kind(kind::ORG).flat_map(extra::of::<extra::Org>);
            if !orgs.any(|other| folder.org(&other).is_some()) {
                return Err(refuse_with("import", "/import", message, hint));
            }
            notes.push(warning(
                "import",
                "/import",
                format!("{message}, so {} gets new CAs and keys", org.name),
            ));
        }
        issue::new_authorities(at, org, validity)?
    };
    let identity = identity(at, org, &keep)?;
    if !identity.has_root_keys() && network.children(&org.id, kind::CA).next().is_some() {
        let message = format!(
            "organization {} has an external or intermediate CA, so it cannot run a CA server; remove `services.ca`",
            org.name
        );
        return Err(refuse("ca", "", message));
    }
    Ok(Provisioned {
        keep,
        notes,
        ..facts::provisioned(&identity)
    })
}

fn import(
    folder: &KeyFolder,
    path: &str,
    now: i64,
    notes: &mut Diagnostics,
) -> Result<Vec<Item>, Diagnostics> {
    let (mut keep, mut external) = (Vec::new(), Vec::new());
    for usage in CertificateUse::ALL {
        let chain = folder.authorities(path, usage)?;
        chain.check_authorities(path, usage)?;
        if let Some(ca) = chain
            .0
            .iter()
            .find(|ca| ca.validity().at(now) != ValidityState::Valid)
        {
            let message = format!(
                "{path}: the CA `{}` has expired or is not valid yet, so Fabric rejects new certificates",
                ca.subject()
            );
            notes.push(warning("import", "/import", message));
        }
        let (certificate_item, key_item) = usage.authority();
        let mut certificates = chain.0.iter().map(Certificate::to_pem);
        // Bundle the CA certificates only for TLS. A TLS client reads several certificates from one file, but an MSP reads only one per
        // file.
        let bundled = if usage == CertificateUse::Tls {
            chain.0.len()
        } else {
            1
        };
        let bundle: String = certificates.by_ref().take(bundled).collect();
        keep.push(text_item(certificate_item, &bundle, false));
        for (index, pem) in certificates.enumerate() {
            keep.push(text_item(
                &format!("{}{index}", item::INTERMEDIATES),
                &pem,
                false,
            ));
        }
        let issuer = chain.issuer()?;
        if let Some(key) = folder.authority_key(path, issuer) {
            keep.push(text_item(key_item, &key.to_pem(), true));
        } else {
            external.push(usage.items().0);
            if chain
                .0
                .iter()
                .any(|ca| ca.extension(oid::NAME_CONSTRAINTS).is_some())
            {
                let message = format!(
                    "{path}: a CA has name constraints, so each certificate of a node needs subject alternative names that the CA permits"
                );
                notes.push(warning("import", "/import", message));
            }
            let message = format!(
                "{path} has no unencrypted P-256 key for `{}`, so this CA is external and must sign CSRs",
                issuer.subject()
            );
            notes.push(warning("import", "/import", message));
        }
    }
    keep.push(text_item(EXTERNAL, &facts::text(&external), false));
    let files = folder.files(&format!("{path}/"));
    if let Some((file, _)) = files.iter().find(|(_, text)| text.is_empty()) {
        notes.push(warning(
            "import",
            "/import",
            format!("files that are not PEM are skipped, such as {file}"),
        ));
    }
    let mut lists = Vec::new();
    for (file, text) in folder.files(&format!("{path}/msp/crls/")) {
        match RevocationList::parse_pem(text) {
            Ok(_) => lists.push(text),
            Err(error) => notes.push(warning(
                "import",
                "/import",
                format!("{file} is not imported: {error}"),
            )),
        }
    }
    if !lists.is_empty() {
        keep.push(text_item(REVOCATION_LISTS, &facts::text(&lists), false));
    }
    if folder.files(&format!("{path}/msp/admincerts/")).len() > 1 {
        let message = format!(
            "{path}/msp/admincerts: administrators other than Admin are not imported; existing channels keep them, but new channels do not get them"
        );
        notes.push(warning("import", "/import", message));
    }
    // Remove duplicate notes, because one CA may issue both kinds of certificates.
    notes.sort_by(|a, b| a.message.cmp(&b.message));
    notes.dedup();
    Ok(keep)
}
