//! Reads an organization's group from the JSON of `configtxgen -printOrg` and `configtxlator`.
//!
//! The parsing functions replace invalid fields with defaults. To ensure that no field is silently lost, the result is converted back to
//! JSON and compared with the input.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use fabric_proto::Message as _;
use fabric_proto::configuration::{
    AnchorPeer, AnchorPeers, ConfigGroup, ConfigPolicy, ConfigValue, OrdererAddresses,
};
use fabric_proto::msp::{
    FabricCryptoConfig, FabricMspConfig, FabricNodeOus, FabricOuIdentifier, MSP_TYPE_FABRIC,
    MspConfig, SerializedIdentity,
};
use fabric_proto::policies::{
    MspPrincipal, MspRole, NOutOf, OrganizationUnit, Policy, PrincipalClassification,
    SignaturePolicy, SignaturePolicyEnvelope, SignatureRule,
};
use serde_json::Value;

use super::group_json;

/// The JSON pointer of a field that cannot be encoded.
#[derive(Debug, thiserror::Error)]
#[error("invalid or unsupported field {0}")]
pub struct UnsupportedField(String);

/// Encodes the group of an X.509 organization. All versions become 0, as a new group requires.
pub fn organization_from_json(json: &Value) -> Result<ConfigGroup, UnsupportedField> {
    let root = Field(json);
    let entries = |key| root.get(key).0.as_object().into_iter().flatten();
    let group = ConfigGroup {
        mod_policy: root.get("mod_policy").text(),
        values: entries("values")
            .map(|(name, entry)| (name.clone(), value(name, Field(entry))))
            .collect(),
        policies: entries("policies")
            .map(|(name, entry)| (name.clone(), policy(Field(entry))))
            .collect(),
        ..ConfigGroup::default()
    };
    match lost_field(json, &group_json(&group).unwrap_or_default()) {
        Some(pointer) => Err(UnsupportedField(pointer)),
        None => Ok(group),
    }
}

/// Finds the first field that was lost in encoding, and returns its JSON pointer. Compares the input JSON (`given`) with the JSON of the
/// encoded result (`encoded`).
fn lost_field(given: &Value, encoded: &Value) -> Option<String> {
    let compare = |key: &str, given: &Value, encoded: Option<&Value>| {
        lost_field(given, encoded.unwrap_or(&Value::Null)).map(|rest| format!("/{key}{rest}"))
    };
    match given {
        Value::Object(fields) => fields
            .iter()
            .filter(|(key, _)| *key != "version")
            .find_map(|(key, field)| compare(key, field, encoded.get(key))),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| compare(&index.to_string(), item, encoded.get(index))),
        _ if given.is_null() || given == "" || given == encoded => None,
        _ => Some(String::new()),
    }
}

#[derive(Clone, Copy)]
struct Field<'a>(&'a Value);

impl Field<'_> {
    fn get(self, key: &str) -> Self {
        Self(self.0.get(key).unwrap_or(&Value::Null))
    }

    fn optional(self, key: &str) -> Option<Self> {
        Some(self.get(key)).filter(|field| !field.0.is_null())
    }

    fn list<T>(self, read: impl Fn(Self) -> T) -> Vec<T> {
        self.0
            .as_array()
            .into_iter()
            .flatten()
            .map(Self)
            .map(read)
            .collect()
    }

    fn text(self) -> String {
        self.0.as_str().unwrap_or_default().to_owned()
    }

    fn bytes(self) -> Vec<u8> {
        STANDARD.decode(self.text()).unwrap_or_default()
    }

    fn number(self) -> i32 {
        self.0
            .as_i64()
            .and_then(|number| number.try_into().ok())
            .unwrap_or_default()
    }
}

fn value(name: &str, entry: Field<'_>) -> ConfigValue {
    let content = entry.get("value");
    let value = match name {
        "MSP" => MspConfig {
            r#type: MSP_TYPE_FABRIC,
            config: msp(content.get("config")).encode_to_vec(),
        }
        .encode_to_vec(),
        "AnchorPeers" => AnchorPeers {
            anchor_peers: content.get("anchor_peers").list(|peer| AnchorPeer {
                host: peer.get("host").text(),
                port: peer.get("port").number(),
            }),
        }
        .encode_to_vec(),
        "Endpoints" => OrdererAddresses {
            addresses: content.get("addresses").list(Field::text),
        }
        .encode_to_vec(),
        _ => Vec::new(),
    };
    ConfigValue {
        value,
        mod_policy: entry.get("mod_policy").text(),
        ..ConfigValue::default()
    }
}

fn msp(config: Field<'_>) -> FabricMspConfig {
    let files = |key| config.get(key).list(Field::bytes);
    let unit = |unit: Field<'_>| FabricOuIdentifier {
        certificate: unit.get("certificate").bytes(),
        organizational_unit_identifier: unit.get("organizational_unit_identifier").text(),
    };
    FabricMspConfig {
        name: config.get("name").text(),
        root_certs: files("root_certs"),
        intermediate_certs: files("intermediate_certs"),
        admins: files("admins"),
        revocation_list: files("revocation_list"),
        signing_identity: None,
        organizational_unit_identifiers: config.get("organizational_unit_identifiers").list(unit),
        crypto_config: config
            .optional("crypto_config")
            .map(|crypto| FabricCryptoConfig {
                signature_hash_family: crypto.get("signature_hash_family").text(),
                identity_identifier_hash_function: crypto
                    .get("identity_identifier_hash_function")
                    .text(),
            }),
        tls_root_certs: files("tls_root_certs"),
        tls_intermediate_certs: files("tls_intermediate_certs"),
        fabric_node_ous: config
            .optional("fabric_node_ous")
            .map(|units| FabricNodeOus {
                enable: units.get("enable").0.as_bool().unwrap_or_default(),
                client_ou_identifier: units.optional("client_ou_identifier").map(unit),
                peer_ou_identifier: units.optional("peer_ou_identifier").map(unit),
                admin_ou_identifier: units.optional("admin_ou_identifier").map(unit),
                orderer_ou_identifier: units.optional("orderer_ou_identifier").map(unit),
            }),
    }
}

/// Parses a policy of an organization as a signature policy. Implicit meta policies need child groups, and an organization has none.
fn policy(entry: Field<'_>) -> ConfigPolicy {
    let envelope = entry
        .get("policy")
        .optional("value")
        .map(|policy| SignaturePolicyEnvelope {
            version: 0,
            rule: policy.optional("rule").map(rule),
            identities: policy.get("identities").list(principal),
        });
    ConfigPolicy {
        version: 0,
        policy: envelope.as_ref().map(Policy::from_signature),
        mod_policy: entry.get("mod_policy").text(),
    }
}

fn rule(field: Field<'_>) -> SignaturePolicy {
    let threshold = field.optional("n_out_of").map(|gate| {
        SignatureRule::NOutOf(NOutOf {
            n: gate.get("n").number(),
            rules: gate.get("rules").list(rule),
        })
    });
    let signer = field
        .optional("signed_by")
        .map(|index| SignatureRule::SignedBy(index.number()));
    SignaturePolicy {
        r#type: threshold.or(signer),
    }
}

fn principal(field: Field<'_>) -> MspPrincipal {
    let content = field.get("principal");
    let msp_identifier = content.get("msp_identifier").text();
    let (kind, principal) = match field.get("principal_classification").0.as_str() {
        Some("IDENTITY") => {
            let identity = SerializedIdentity {
                mspid: content.get("mspid").text(),
                id_bytes: content.get("id_bytes").bytes(),
            };
            (PrincipalClassification::Identity, identity.encode_to_vec())
        }
        Some("ORGANIZATION_UNIT") => {
            let unit = OrganizationUnit {
                msp_identifier,
                organizational_unit_identifier: content
                    .get("organizational_unit_identifier")
                    .text(),
                certifiers_identifier: content.get("certifiers_identifier").bytes(),
            };
            (
                PrincipalClassification::OrganizationUnit,
                unit.encode_to_vec(),
            )
        }
        _ => {
            let mut roles = (0..).zip(["MEMBER", "ADMIN", "CLIENT", "PEER", "ORDERER"]);
            let role = roles
                .find(|(_, name)| content.get("role").0 == name)
                .map_or(0, |(number, _)| number);
            (
                PrincipalClassification::Role,
                MspRole {
                    msp_identifier,
                    role,
                }
                .encode_to_vec(),
            )
        }
    };
    MspPrincipal {
        principal_classification: kind as i32,
        principal,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::block::decode_config_block;

    fn printed(section: &str, name: &str) -> Value {
        let block: Value = serde_json::from_str(include_str!(
            "../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.json"
        ))
        .unwrap();
        block["data"]["data"][0]["payload"]["data"]["config"]["channel_group"]["groups"][section]["groups"][name].clone()
    }

    #[test]
    fn the_json_of_configtxlator_gives_the_bytes_of_configtxgen() {
        let block = decode_config_block(include_bytes!(
            "../../../../../tests/fixtures/fabric/25-etcdraft-app-genesis.block"
        ))
        .unwrap();
        for (section, parent) in &block.group.groups {
            for (name, group) in &parent.groups {
                assert_eq!(
                    organization_from_json(&printed(section, name)).unwrap(),
                    *group
                );
            }
        }
    }

    #[test]
    fn a_field_that_would_be_lost_is_refused() {
        for (pointer, value) in [
            (
                "/policies/Writers/policy/value/identities/0/principal/role",
                json!("ADMINS"),
            ),
            (
                "/policies/Writers/policy/value/rule/n_out_of/n",
                json!(1_u64 << 32),
            ),
            ("/values/MSP/value/config/root_certs/0", json!("not base64")),
            (
                "/values/MSP/value/config/signing_identity",
                json!({"public_signer": "YQ=="}),
            ),
            ("/values/MSP/value/type", json!(1)),
        ] {
            let mut json = printed("Application", "Org1MSP");
            *json.pointer_mut(pointer).unwrap() = value;
            assert!(
                organization_from_json(&json)
                    .unwrap_err()
                    .0
                    .starts_with(pointer),
                "{pointer}"
            );
        }
    }
}
