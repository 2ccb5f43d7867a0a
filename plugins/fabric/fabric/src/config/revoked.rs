//! Stored state about revoked identities and replaced certificates. The state is public: it holds certificate serial numbers and a
//! revocation list that the organization's CA signed.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Diagnostics, Host, Step};
use fabric_identity::certificate::Certificate;
use fabric_identity::revocation::RevocationList;
use fabric_service::facts::OrgIdentity;
use fabric_service::fault::refuse_with;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// The stored state of an organization.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RevokedIdentities {
    /// The revocation list in PEM format, or empty if nothing is revoked. New channels are created with this list.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub list: String,
    /// The names of the revoked identities, by certificate serial number.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, String>,
    /// A copy of the revocation list, taken when an administrator was last revoked.
    /// Peers are restarted with this copy in their local MSP.
    /// They need it because they do not check requests such as chaincode installation against a channel's revocation list.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub local_list: String,
    /// The new TLS CA certificate in PEM format.
    /// Set when `rotate` asks the other parties to restart their nodes so that they trust this CA.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub announced_tls_ca: String,
    /// The stage of an unfinished recovery from an expired CA.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expired_ca: Option<crate::operations::identities::expired_ca::Stage>,
    /// The TLS CA certificates for the organization's chaincode packages. The host passes this field to the plugin's `expand` function.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub for_expand: Option<PackageRoots>,
}

/// The TLS CA certificate that an organization's chaincode packages contain. A new CA certificate changes the package ID, and therefore
/// requires new chaincode servers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackageRoots {
    /// The original CA, PEM.
    pub first: Option<String>,
    /// The CA that has replaced the original CA in the packages, in PEM format.
    pub current: Option<String>,
}

/// Returns whether an imported revocation list includes a certificate.
pub fn is_revoked_by_import(org: &OrgIdentity, pem: &str) -> bool {
    let mut lists = org
        .revocation_lists
        .iter()
        .flat_map(|list| RevocationList::parse_pem(list));
    lists
        .any(|list| Certificate::parse_pem(pem).is_ok_and(|certificate| list.revokes(&certificate)))
}

/// Returns the IDs of an organization's administrators that are not revoked.
pub fn administrators<'a>(
    network: &'a fabric_service::Network,
    host: &dyn Host,
    org: &str,
) -> Result<Vec<&'a str>, Diagnostics> {
    let revoked: RevokedIdentities = remembered(host, org);
    let mut users = fabric_service::extra::administrators(network, org)?;
    users.retain(|id| !revoked.who().contains(id.trim_start_matches("user/")));
    Ok(users)
}

impl RevokedIdentities {
    /// Returns the distinct names of the revoked identities.
    pub fn who(&self) -> BTreeSet<&str> {
        self.names.values().map(String::as_str).collect()
    }
}

/// The stored state of a user or node. All operations share this one record, so each must preserve the fields that it does not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct IdentityState {
    /// The serial numbers of the certificates that renewals have replaced. They stay valid until they expire.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub replaced: BTreeSet<String>,
    /// The `host:port` that all channels list for an orderer. Empty until `address-update` has run once.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub known_as: String,
}

/// Encodes a serial number for storage.
pub fn serial_text(serial: &[u8]) -> String {
    BASE64.encode(serial)
}

/// Decodes a stored serial number.
pub fn serial_bytes(text: &str) -> Option<Vec<u8>> {
    BASE64.decode(text).ok()
}

/// Loads the stored state of a subject. Returns the default if the state is missing or does not parse as `T`.
pub fn remembered<T: DeserializeOwned + Default>(host: &dyn Host, subject: &str) -> T {
    let text = host.state(subject);
    text.and_then(|text| serde_json::from_str(&text).ok())
        .unwrap_or_default()
}

/// Replaces the stored state of a subject.
pub async fn remember<T: Serialize>(
    runner: &StepRunner,
    subject: &str,
    what: &T,
) -> Result<(), Diagnostics> {
    let step = Step {
        on: subject.to_owned(),
        says: String::new(),
        sensitive: false,
        timeout_ms: 0,
        act: Act::Remember(json!(what).to_string()),
    };
    let answer = runner.act(step).await.answer;
    answer.map(drop).map_err(|failure| {
        let hint = "run the same command again";
        refuse_with("remember", "", failure.message, hint)
    })
}
