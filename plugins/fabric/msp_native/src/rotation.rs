//! Generates the replacement keys and CAs for a rotation. Each new certificate has the same names as the certificate that it replaces.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::rotate::{Key, previous, staged};
use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use fabric_identity::certificate::Certificate;
use fabric_identity::issue::{Issuer, rekeyed_authority};
use fabric_identity::key::PrivateKey;
use fabric_service::descriptor::text_item;
use fabric_service::fault::at as fault_at;
use fabric_service::{item, rotated};

use crate::issue::{self, CertificateUse, ValidityDays};

/// Adds the keys that can be rotated to the plugin's descriptor. The `fabric` stack plugin plans the steps of a rotation.
pub fn with_keys(descriptor: Descriptor) -> Descriptor {
    descriptor
        .with_key(
            rotated::IDENTITY,
            &Key::coordinated(&[item::CERT, item::KEY, item::TLS_CERT, item::TLS_KEY]),
        )
        .with_key(
            rotated::CA,
            &Key::coordinated(&[item::CA_CERT, item::CA_KEY]),
        )
        .with_key(
            rotated::TLS_CA,
            &Key::coordinated(&[item::TLS_CA_CERT, item::TLS_CA_KEY]),
        )
        .with_key(
            rotated::CA_CERTIFICATES,
            &Key::coordinated(&[item::CA_CERT, item::TLS_CA_CERT]),
        )
}

fn stored(at: &CallContext<'_>, name: &str) -> Option<Certificate> {
    Certificate::parse_pem(&at.kept_text(name)?).ok()
}

/// During a key rotation, returns the old certificate that is being replaced. Returns `None` outside a rotation.
pub fn predecessor(at: &CallContext<'_>, name: &str) -> Option<Certificate> {
    at.call
        .renew
        .first()
        .and_then(|_| stored(at, &previous(name)))
}

/// Returns an organization's new CA certificates and keys, for a call that replaces or renews its CAs.
pub fn authorities(at: &CallContext<'_>, days: ValidityDays) -> Result<Vec<Item>, Diagnostics> {
    let is_requested = |name: &str| at.call.renew.iter().any(|item| item == name);
    let mut keep = Vec::new();
    for (usage, trusted) in CertificateUse::ALL
        .into_iter()
        .zip([item::TRUSTED_CAS, item::TRUSTED_TLS_CAS])
    {
        let (name, key_item) = usage.authority();
        let mut validity = issue::validity_from(at.call.now_ms, days.authority)?;
        if let Some(old) = predecessor(at, name) {
            let key = issue::key(at)?;
            let new = rekeyed_authority(&old, &key, validity, &issue::serial(at)?)
                .map_err(fault_at("ca", ""))?;
            keep.extend([
                text_item(name, &new.to_pem(), false),
                text_item(key_item, &key.to_pem(), true),
            ]);
            continue;
        }
        let current =
            stored(at, name).ok_or_else(|| issue::missing_item(&at.call.subject, name))?;
        if is_requested(name) {
            let key = at
                .kept_text(key_item)
                .ok_or_else(|| issue::missing_item(&at.call.subject, key_item))?;
            let key = PrivateKey::parse_pem(&key).map_err(fault_at("ca", ""))?;
            // Keep the CA's start date. Fabric checks whether the CA was valid on the start date of each identity's certificate.
            validity.not_before = current.validity().not_before;
            let serial = issue::serial(at)?;
            let renewed = Issuer::new(&current, &key)
                .and_then(|issuer| issuer.renew(&current, validity, &serial))
                .map_err(fault_at("ca", ""))?;
            keep.push(text_item(name, &renewed.to_pem(), false));
        }
        if is_requested(trusted) {
            let next = stored(at, &staged(name)).filter(|next| {
                !is_requested(name)
                    && next.subject_public_key_info() != current.subject_public_key_info()
            });
            let both =
                next.map_or_else(|| "\n".to_owned(), |next| current.to_pem() + &next.to_pem());
            keep.push(text_item(trusted, &both, false));
        }
    }
    Ok(keep)
}
