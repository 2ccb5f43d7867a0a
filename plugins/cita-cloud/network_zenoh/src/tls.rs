//! The chain's certificate authority, and the certificate of each node.
//!
//! As with `cloud-config`, the authority is `O=CITAHub, CN=CA` and self-signed, keys are P-256, and certificates are valid from 1975
//! to 4096. Only imported certificates expire earlier; see `expiry`.

use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{CallContext, Diagnostics, Item, Subject, error};
use cita_cloud_service::CHAIN;
use cita_cloud_service::v6::config_toml::entry;
use fabric_identity::issue::{self, CaProfile, Issuer, TlsProfile, draw_serial};
use fabric_identity::name::Place;
use fabric_identity::validity::Validity;
use fabric_identity::{Certificate, PrivateKey};

use crate::{P2P, own};

/// The name under which the chain's CA certificate is stored.
pub const CA_CERTIFICATE: &str = "ca_cert.pem";
/// The name of the stored secret that holds the private key of the chain's CA.
pub const CA_KEY: &str = "ca_key.pem";
/// The name of a stored text that lists the host names in a node's certificate, one per line.
pub const NAMES: &str = "tls_names";
/// The name of a secret item that each node has. The item holds the node's certificate, the node's private key and the CA certificate,
/// formatted as lines for `config.toml`.
pub const TLS: &str = "tls.toml";

/// 1975-01-01 to 4096-01-01, in seconds since 1970.
const VALIDITY: Validity = Validity {
    not_before: 157_766_400,
    not_after: 67_090_118_400,
};

const PEM: &str = "application/x-pem-file";

/// Precomputes the curve's base point table, which the first key needs.
pub fn warm() {
    fabric_identity::warm();
}

/// Converts a certificate error to diagnostics, for use with `map_err`.
fn fault(why: impl std::fmt::Display) -> Diagnostics {
    vec![error("certificate", "", why.to_string())]
}

fn item(name: &str, text: &str, secret: bool, media: &str) -> Item {
    Item {
        name: name.to_owned(),
        bytes: text.as_bytes().to_vec(),
        secret,
        media: media.to_owned(),
    }
}

/// Returns an empty location, because this CA's names have no country or city.
const fn nowhere() -> Place {
    Place {
        country: None,
        province: None,
        locality: None,
        street_address: None,
        postal_code: None,
    }
}

/// Generates or imports the CA, unless the chain already has one.
pub fn authority(at: &CallContext<'_>) -> Result<Vec<Item>, Diagnostics> {
    if at.kept(CA_CERTIFICATE).is_some() {
        return Ok(Vec::new());
    }
    if let Some((certificate, key)) = own::authority(at)? {
        let key = key.map(|key| item(CA_KEY, &key.to_pem(), true, PEM));
        let certificate = item(CA_CERTIFICATE, &certificate.to_pem(), false, PEM);
        return Ok([certificate].into_iter().chain(key).collect());
    }
    let mut entropy = |length| at.host.entropy(length);
    let key = PrivateKey::generate(&mut entropy).map_err(fault)?;
    let serial = draw_serial(&mut entropy).map_err(fault)?;
    let profile = CaProfile {
        place: nowhere(),
        organization: "CITAHub".to_owned(),
        organizational_unit: None,
        common_name: "CA".to_owned(),
    };
    let certificate = issue::authority(&profile, &key, VALIDITY, &serial).map_err(fault)?;
    Ok(vec![
        item(CA_CERTIFICATE, &certificate.to_pem(), false, PEM),
        item(CA_KEY, &key.to_pem(), true, PEM),
    ])
}

/// The parsed CA. It is cached for the session because parsing a key is slow.
#[derive(Debug)]
pub struct Authority {
    pem: String,
    certificate: Certificate,
    /// The CA's key, or `None` if the user keeps it outside the cluster.
    key: Option<PrivateKey>,
}

impl Authority {
    /// Reads the chain's stored CA. The host permits this only while the plugin provisions a new node or renews a certificate.
    pub fn read(at: &CallContext<'_>) -> Result<Self, Diagnostics> {
        let text = |name: &str| {
            let bytes = at.host.kept(&at.own_of(CHAIN, name));
            bytes.and_then(|bytes| String::from_utf8(bytes).ok())
        };
        let pem =
            text(CA_CERTIFICATE).ok_or_else(|| fault("the chain's CA certificate is missing"))?;
        let key = match text(CA_KEY) {
            Some(key) => Some(PrivateKey::parse_pem(&key).map_err(fault)?),
            // If the CA's private key is not stored, read it from the plugin's options. The user passes the key that way to add nodes.
            None => own::authority(at)?.and_then(|(_, key)| key),
        };
        Ok(Self {
            certificate: Certificate::parse_pem(&pem).map_err(fault)?,
            key,
            pem,
        })
    }
}

/// Returns whether the current node already has a certificate.
pub fn is_certified(at: &CallContext<'_>) -> bool {
    at.kept(NAMES).is_some()
}

/// Issues a certificate for a node, or imports the user's certificate.
pub fn certificate(
    at: &CallContext<'_>,
    authority: &Authority,
    node: &Subject,
) -> Result<Vec<Item>, Diagnostics> {
    let mut names = names(node);
    let is_renewal = !at.call.renew.is_empty();
    if !is_renewal && let Some((own, key)) = own::certificate(at, &authority.certificate, &names)? {
        names.retain(|name| own.covers(name));
        return Ok(kept(authority, &own, &key, &names));
    }
    let signer = authority.key.as_ref().ok_or_else(|| {
        if is_renewal {
            return fault(format!(
                "cannot renew the certificate of {}: the chain was created without the key of its certificate authority; replace the node with one that has a valid certificate",
                node.name
            ));
        }
        let message = format!(
            "cannot issue a certificate for {}: the chain does not have its CA key",
            node.name
        );
        let hint = "set `authorityKeyFile` next to `authorityCertificate`, or set `certificate` and `certificateKeyFile` on the node";
        vec![error("certificate", "", message).hint(hint)]
    })?;
    let mut entropy = |length| at.host.entropy(length);
    let key = PrivateKey::generate(&mut entropy).map_err(fault)?;
    let serial = draw_serial(&mut entropy).map_err(fault)?;
    let profile = TlsProfile {
        place: nowhere(),
        organizational_unit: None,
        common_name: names.first().cloned().unwrap_or_default(),
        alternative_names: names.clone(),
    };
    let certificate = Issuer::new(&authority.certificate, signer)
        .and_then(|issuer| issuer.tls(&profile, key.public(), VALIDITY, &serial))
        .map_err(fault)?;
    Ok(kept(authority, &certificate, &key, &names))
}

/// Returns the data that the host stores for a node: the TLS certificate, the private key, and the host names in the certificate.
fn kept(
    authority: &Authority,
    certificate: &Certificate,
    key: &PrivateKey,
    names: &[String],
) -> Vec<Item> {
    let lines = [
        ("ca_cert", json!(authority.pem)),
        ("cert", json!(certificate.to_pem())),
        ("priv_key", json!(key.to_pem().as_str())),
    ];
    let lines: String = lines.iter().map(|(key, value)| entry(key, value)).collect();
    vec![
        item(TLS, &lines, true, "application/toml"),
        item(NAMES, &names.join("\n"), false, "text/plain"),
    ]
}

/// Returns the host names that other nodes use to connect to this node. These are the Service name, the Service name with its namespace,
/// and the external host name if the node has one.
fn names(node: &Subject) -> Vec<String> {
    let endpoint = node
        .endpoints
        .iter()
        .find(|candidate| candidate.port == P2P);
    let Some(endpoint) = endpoint else {
        return Vec::new();
    };
    let mut names = vec![
        endpoint.service.clone(),
        format!("{}.{}", endpoint.service, node.namespace),
    ];
    let outside = endpoint.outside.as_deref();
    let host = outside.and_then(|address| address.rsplit_once(':'));
    names.extend(host.map(|(host, _)| host.to_owned()));
    names
}
