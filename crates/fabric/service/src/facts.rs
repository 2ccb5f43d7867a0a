//! Facts and their JSON schemas. A fact is data that one plugin publishes for other plugins, such as a node's certificate.
//!
//! Facts use Fabric's own terms, such as MSP, certificate and consensus type. Each plugin translates the facts into the configuration of
//! the program that it runs.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::{CallContext, Diagnostics, Provisioned};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::extra::Index;
use crate::{CHAIN, kind, role};

/// An organization's MSP ID and CA certificates. The plugin with the `msp` role publishes this data for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OrgIdentity {
    /// The MSP ID.
    pub msp_id: String,
    /// The certificate of the organization's root CA, as PEM.
    pub ca_certificate: String,
    /// The certificate of the organization's root TLS CA, followed by any intermediate TLS CA certificates, as PEM.
    pub tls_ca_certificate: String,
    /// Whether `NodeOUs` is enabled, so that each certificate carries its role.
    pub node_ous: bool,
    /// The admin certificates as PEM, if `NodeOUs` is disabled.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub administrators: Vec<String>,
    /// The certificates of the intermediate CAs, as PEM. The CA directly below the root comes first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub intermediates: Vec<String>,
    /// The kinds of certificates that an external CA must sign: `cert` (signing certificates), `tls-cert` (TLS certificates) or both.
    /// `kubectl chain` cannot issue these certificates, because it does not have that CA's private key.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signed_externally: Vec<String>,
    /// The imported revocation lists, PEM.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revocation_lists: Vec<String>,
    /// The old and the new root CA certificate, as PEM. They are listed while the root CA is being replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trusted_cas: Vec<String>,
    /// The old and the new TLS CA certificate, as PEM. They are listed while the TLS CA is being replaced. `None` if the TLS CA certificate
    /// has never changed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trusted_tls_cas: Option<Vec<String>>,
}

impl OrgIdentity {
    /// Returns the old and the new TLS CA, if the TLS CA is being replaced.
    pub fn changing_tls_cas(&self) -> Option<&[String]> {
        self.trusted_tls_cas
            .as_deref()
            .filter(|both| !both.is_empty())
    }

    /// Returns the CA certificates that a client needs to verify the organization's nodes, as PEM.
    pub fn tls_roots(&self) -> String {
        self.changing_tls_cas()
            .map_or_else(|| self.tls_ca_certificate.clone(), <[String]>::concat)
    }

    /// Returns the certificate of the CA that issues identities, as PEM.
    pub fn issuing_ca(&self) -> &str {
        self.intermediates.last().unwrap_or(&self.ca_certificate)
    }

    /// Returns whether `kubectl chain` stores the private keys of both the root CA and the root TLS CA.
    pub fn has_root_keys(&self) -> bool {
        self.signed_externally.is_empty()
            && self.intermediates.is_empty()
            && self.tls_ca_certificate.matches("-----BEGIN").count() == 1
    }

    /// Returns whether an external CA signs the given kind of certificate. `item` is `cert` for signing certificates, or `tls-cert` for TLS
    /// certificates.
    pub fn is_signed_externally(&self, item: &str) -> bool {
        self.signed_externally.iter().any(|name| name == item)
    }
}

/// The certificates of an orderer, a peer or a user. The plugin with the `msp` role publishes them for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeIdentity {
    /// The signing certificate, as PEM.
    pub certificate: String,
    /// The TLS certificate, as PEM.
    pub tls_certificate: String,
}

/// The chain's consensus type and settings. The plugin with the `orderer` role publishes them for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Ordering {
    /// The consensus type in the channel config: `etcdraft`, `BFT`, `solo` or `kafka`.
    pub kind: String,
    /// The consensus options, keyed by metadata field name, such as `tickInterval` and `electionTick`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<String, Value>,
    /// Whether the channel lists each orderer as a consenter, with its TLS certificate.
    pub consenters: bool,
}

/// The TLS settings of a CA server. The plugin with the `ca` role publishes them for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CaServer {
    /// Whether the server uses TLS.
    pub tls: bool,
    /// The name of the CA that issues TLS certificates. The CA server runs this CA in addition to the CA for identities.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls_ca: Option<String>,
}

/// The chain's Kafka brokers. The plugin with the `kafka` role publishes them for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Brokers {
    /// The broker addresses, as `host:port`.
    pub brokers: Vec<String>,
}

/// How a peer connects to its state database. The plugin with the `state-db` role publishes this data for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StateDatabase {
    /// The database type in the peer's configuration: `goleveldb` or `CouchDB`.
    pub kind: String,
    /// The database's `host:port`, as seen from the peer's pod.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The database user name. The `state-db` plugin stores the user's password as a secret named `password`, one for each peer. The `peer`
    /// plugin may use that secret too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// How the chain's peers run chaincode. The plugin with the `chaincode` role publishes this data for other plugins.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Runtime {
    /// How chaincode runs: as a standalone server (`ccaas`), in pods that the peer starts (`k8s`), or in a Docker daemon (`docker`).
    pub kind: String,
    /// An additional external chaincode builder that peers need. The peer image already contains the `ccaas` builder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub builder: Option<Builder>,
    /// Whether a Docker daemon requires its clients to use the items [`DOCKER_TLS`] of its organization.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tls: bool,
}

/// The items with a Docker daemon's CA, certificate and secret key.
pub const DOCKER_TLS: [&str; 3] = ["docker-ca.pem", "docker-cert.pem", "docker-key.pem"];

/// The peer's configuration for an external builder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Builder {
    /// The name of the builder, such as `k8s_builder`.
    pub name: String,
    /// The directory in the peer's container that contains the builder's `bin/`.
    pub path: String,
    /// The volume that the peer mounts at `path`. The `chaincode` plugin declares this volume, and an init container copies the builder
    /// into it. `None` if the peer's image includes the builder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume: Option<String>,
    /// The environment variables for the builder.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// The names of additional variables that the peer passes to the builder from its own environment.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub passed: Vec<String>,
}

/// A description of a chaincode package. The plugin with the `chaincode` role publishes one description for each chaincode server. If
/// `kubectl chain` does not manage a chaincode's pods, the description belongs to the chaincode itself.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Package {
    /// The package type: `ccaas` or `k8s`.
    pub kind: String,
    /// The package label.
    pub label: String,
    /// The address that peers connect to. Only for `ccaas`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The peers' connection timeout, if it differs from the package default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dial_timeout: Option<String>,
    /// The PEM certificate of the TLS CA that issued the server's certificate, if peers connect over TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub root_certificate: Option<String>,
    /// The image and its digest. Only for `k8s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The indexes in the package.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub indexes: Vec<Index>,
    /// The package ID: `<label>:<hex SHA-256 of the package>`.
    pub package_id: String,
}

/// Serializes facts (the data that a plugin publishes for other plugins) to JSON text.
pub fn text<T: Serialize>(facts: &T) -> String {
    serde_json::to_string(facts).unwrap_or_default()
}

/// Builds the result of a plugin's `provision` call. The result publishes `facts` for other plugins, and stores no keys or certificates.
pub fn provisioned<T: Serialize>(facts: &T) -> Provisioned {
    Provisioned {
        keep: Vec::new(),
        facts: text(facts),
        notes: Vec::new(),
    }
}

/// Returns the data (facts) that another plugin has published about a subject, such as a peer. `role` selects that plugin. Returns `None`
/// if the plugin has published nothing about the subject.
pub fn optional<T: DeserializeOwned>(
    at: &CallContext<'_>,
    subject: &str,
    role: &str,
) -> Result<Option<T>, Diagnostics> {
    if at.facts(subject, role).is_empty() {
        return Ok(None);
    }
    at.fact(subject, role).map(Some)
}

fn string(description: &str) -> Value {
    json!({"type": "string", "description": description})
}

fn strings(description: &str) -> Value {
    json!({"type": "array", "items": {"type": "string"}, "description": description})
}

fn boolean(description: &str) -> Value {
    json!({"type": "boolean", "description": description})
}

fn one_of(values: &[&str], description: &str) -> Value {
    json!({"enum": values, "description": description})
}

fn named(description: &str) -> Value {
    json!({"type": "string", "minLength": 1, "description": description})
}

/// Returns the JSON schema of published plugin data (facts). `of_role` is the role of the publishing plugin, such as `msp`. `of_kind` is
/// the kind of subject that the data describes, such as `peer`. Returns null if no such data exists.
pub fn schema(of_role: &str, of_kind: &str) -> Value {
    let (required, properties) = match (of_role, of_kind) {
        (role::MSP, kind::ORG) => (
            json!(["mspId", "caCertificate", "tlsCaCertificate", "nodeOus"]),
            json!({
                "mspId": named("MSP ID that identifies the organization in channels"),
                "caCertificate": string("the organization's CA certificate (PEM)"),
                "tlsCaCertificate": string("the organization's root TLS CA certificate, followed by any intermediate TLS CA certificates (PEM)"),
                "nodeOus": boolean("whether certificates carry their role as an OU (NodeOUs)"),
                "administrators": strings("admin certificates (PEM), used when NodeOUs are disabled"),
                "intermediates": strings("intermediate CA certificates (PEM), from the root down; also kept as intermediates/0, intermediates/1, ..."),
                "revocationLists": strings("imported certificate revocation lists (PEM)"),
                "trustedCas": strings("the old and the new root CA (PEM), while the CA is being replaced"),
                "trustedTlsCas": strings("the same for the TLS CA; empty after a replacement or renewal"),
                "signedExternally": strings("the items, cert or tls-cert, for which the chain has no CA key"),
            }),
        ),
        (role::MSP, kind::ORDERER | kind::PEER | kind::USER) => (
            json!(["certificate", "tlsCertificate"]),
            json!({
                "certificate": string("identity certificate (PEM)"),
                "tlsCertificate": string("TLS certificate (PEM)"),
            }),
        ),
        (role::ORDERER, CHAIN) => (
            json!(["kind", "consenters"]),
            json!({
                "kind": one_of(&["etcdraft", "BFT", "solo", "kafka"], "consensus type, as written in the channel configuration"),
                "settings": {
                    "type": "object",
                    "description": "consensus settings, keyed by metadata field name, such as tickInterval and electionTick",
                },
                "consenters": boolean("whether the channel lists each orderer as a consenter with its TLS certificate"),
            }),
        ),
        (role::KAFKA, CHAIN) => (
            json!(["brokers"]),
            json!({"brokers": {
                "type": "array", "items": {"type": "string"}, "minItems": 1,
                "description": "host:port of each broker",
            }}),
        ),
        (role::STATE_DB, kind::PEER) => (
            json!(["kind"]),
            json!({
                "kind": one_of(&["goleveldb", "CouchDB"], "state database type, as written in the peer configuration"),
                "address": string("host:port of the database, as seen from the peer's pod"),
                "user": string("database user; the password is this role's `password` item"),
            }),
        ),
        (role::CA, kind::CA) => (
            json!(["tls"]),
            json!({
                "tls": boolean("whether the server uses TLS"),
                "tlsCa": string("name of the server's second CA, which issues TLS certificates"),
            }),
        ),
        (role::CHAINCODE, CHAIN) => (
            json!(["kind"]),
            json!({
                "kind": one_of(
                    &["ccaas", "k8s", "docker"],
                    "how chaincode runs: as a standalone server, in pods that the peer starts, or in a Docker daemon",
                ),
                "builder": builder(),
                "tls": {"type": "boolean", "description": "whether a Docker daemon requires the items docker-ca.pem, docker-cert.pem and docker-key.pem of its organization"},
            }),
        ),
        (role::CHAINCODE, kind::SERVER | kind::CHAINCODE) => {
            (json!(["kind", "label", "packageId"]), package())
        }
        _ => return Value::Null,
    };
    json!({
        "type": "object",
        "required": required,
        "additionalProperties": false,
        "properties": properties,
    })
}

/// Returns the schema of [`Builder`].
fn builder() -> Value {
    json!({
        "type": "object",
        "required": ["name", "path"],
        "additionalProperties": false,
        "properties": {
            "name": named("name of the builder"),
            "path": {
                "type": "string", "pattern": "^/",
                "description": "directory in the peer container that contains the builder's bin/",
            },
            "volume": string("volume that the peer mounts at the path; unset if the peer image includes the builder"),
            "environment": {
                "type": "object", "additionalProperties": {"type": "string"},
                "description": "environment variables for the builder",
            },
            "passed": strings("names of additional environment variables that the peer passes to the builder"),
        },
        "description": "external builder that peers need in addition to the ccaas builder",
    })
}

/// Returns the schema properties of [`Package`].
fn package() -> Value {
    json!({
        "kind": one_of(&["ccaas", "k8s"], "package type"),
        "label": string("package label"),
        "address": string("address that peers connect to (ccaas only)"),
        "dialTimeout": string("connection timeout for peers, if different from the default"),
        "rootCertificate": string("certificate (PEM) of the TLS CA that issued the chaincode server's certificate, if peers connect over TLS"),
        "image": string("image and digest (k8s only)"),
        "indexes": {
            "type": "array",
            "items": {
                "type": "object",
                "required": ["name", "definition"],
                "additionalProperties": false,
                "properties": {
                    "collection": string("private data collection; unset for the channel state"),
                    "name": string("name of the index"),
                    "definition": {"type": "object", "description": "index definition in CouchDB format"},
                },
            },
            "description": "CouchDB indexes in the package",
        },
        "packageId": string("<label>:<hex SHA-256 of the package>"),
    })
}

/// A record of the administrators whose certificates were revoked. The stack plugin publishes this record as facts about the chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct RevokedAdministrators {
    /// For each organization ID, the certificate revocation list that was issued when an administrator was last revoked, as PEM.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub revocation_lists: BTreeMap<String, String>,
}

/// The orderer endpoints in a channel's past configs. The stack plugin publishes this history as facts about the channel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct EndpointHistory {
    /// The orderer endpoints of past configs. Each set holds the `host:port` addresses of one config. To catch up, a peer must reach at
    /// least one address in each set. It must also reach one of the addresses in block 0.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub orderer_endpoints: BTreeSet<BTreeSet<String>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_fact_is_described() {
        for (role, kind) in [
            (role::MSP, kind::ORG),
            (role::MSP, kind::PEER),
            (role::ORDERER, CHAIN),
            (role::KAFKA, CHAIN),
            (role::STATE_DB, kind::PEER),
            (role::CA, kind::CA),
            (role::CHAINCODE, CHAIN),
            (role::CHAINCODE, kind::SERVER),
        ] {
            let schema = schema(role, kind);
            for (name, property) in schema["properties"].as_object().unwrap() {
                assert!(property["description"].is_string(), "{role} {kind} {name}");
            }
        }
        assert!(schema(role::KAFKA, kind::PEER).is_null());
    }
}
