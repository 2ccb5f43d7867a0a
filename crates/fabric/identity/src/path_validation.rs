//! The limits that Go's `crypto/x509` and Fabric's MSP put on a certificate chain. They differ from RFC 5280 in places.
//!
//! Each list of CAs starts with the root. The caller verifies the signatures.

use core::net::IpAddr;

use der::Decode as _;
use der::oid::db::{rfc5280, rfc5912};
use thiserror::Error;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{NameConstraints, PolicyConstraints};

use crate::certificate::{Certificate, KeyUsage};
use crate::oid;
use crate::validity::ValidityState;

const POLICIES: &[u8] = rfc5280::ID_CE_CERTIFICATE_POLICIES.as_bytes();
const POLICY_CONSTRAINTS: &[u8] = rfc5280::ID_CE_POLICY_CONSTRAINTS.as_bytes();
const ED25519: &[u8] = &[0x2b, 0x65, 0x70];

/// The extensions that a certificate may mark as critical.
const EXTENSIONS: [&[u8]; 10] = [
    oid::KEY_USAGE,
    oid::BASIC_CONSTRAINTS,
    oid::SUBJECT_ALT_NAME,
    oid::EXTENDED_KEY_USAGE,
    oid::NAME_CONSTRAINTS,
    POLICIES,
    POLICY_CONSTRAINTS,
    rfc5280::ID_CE_POLICY_MAPPINGS.as_bytes(),
    rfc5280::ID_CE_INHIBIT_ANY_POLICY.as_bytes(),
    rfc5280::ID_CE_CRL_DISTRIBUTION_POINTS.as_bytes(),
];

const SIGNATURE_ALGORITHMS: [&[u8]; 8] = [
    oid::ECDSA_WITH_SHA256,
    oid::ECDSA_WITH_SHA384,
    oid::ECDSA_WITH_SHA512,
    rfc5912::SHA_256_WITH_RSA_ENCRYPTION.as_bytes(),
    rfc5912::SHA_384_WITH_RSA_ENCRYPTION.as_bytes(),
    rfc5912::SHA_512_WITH_RSA_ENCRYPTION.as_bytes(),
    rfc5912::ID_RSASSA_PSS.as_bytes(),
    ED25519,
];

const KEY_TYPES: [&[u8]; 6] = [
    rfc5912::SECP_224_R_1.as_bytes(),
    rfc5912::SECP_256_R_1.as_bytes(),
    rfc5912::SECP_384_R_1.as_bytes(),
    rfc5912::SECP_521_R_1.as_bytes(),
    rfc5912::RSA_ENCRYPTION.as_bytes(),
    ED25519,
];

/// Why Fabric rejects a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("Fabric rejects the certificate `{subject}`: {reason}")]
pub struct Rejection {
    subject: String,
    reason: String,
}

fn reject(certificate: &Certificate, reason: impl Into<String>) -> Result<(), Rejection> {
    Err(Rejection {
        subject: certificate.subject().to_string(),
        reason: reason.into(),
    })
}

/// Checks an organization's CAs for identities, or for TLS.
pub fn authorities(chain: &[Certificate], is_tls: bool) -> Result<(), Rejection> {
    for (index, ca) in chain.iter().enumerate() {
        let parents = chain.split_at(index).0;
        // Check the signature algorithm only if a node will verify this CA's signature. Go verifies the signatures of intermediate CAs, but
        // not of a root CA. An MSP also verifies its root CA for identities if the signature is ECDSA, in order to normalize that
        // signature.
        if index > 0 || (!is_tls && ca.is_ecdsa_signed()) {
            signature_algorithm(ca)?;
        }
        extensions(ca, parents)?;
        msp_rules(ca, parents)?;
        if is_tls && !ca.allows(oid::CLIENT_AUTH) {
            return reject(
                ca,
                "the extended key usage of a TLS CA must include clientAuth",
            );
        }
        if ca
            .key_usage()
            .is_some_and(|usage| !usage.contains(KeyUsage::KEY_CERT_SIGN))
        {
            return reject(ca, "the key usage of a CA must include keyCertSign");
        }
        let key = ca.subject_public_key_info();
        if !KEY_TYPES
            .iter()
            .any(|id| key.windows(id.len()).any(|bytes| bytes == *id))
        {
            return reject(
                ca,
                "unsupported key type: expected a named NIST curve, or RSA",
            );
        }
        let below = chain.len() - index - 1;
        if let Some(limit) = ca.basic_constraints().and_then(|basic| basic.path_length)
            && usize::try_from(limit).is_ok_and(|limit| below > limit)
        {
            return reject(
                ca,
                format!(
                    "its path length constraint allows {limit} CAs below it, but the chain has {below}"
                ),
            );
        }
        let start = ca.validity().not_before.saturating_add(1);
        if parents
            .iter()
            .any(|parent| parent.validity().at(start) != ValidityState::Valid)
        {
            return reject(
                ca,
                "its validity starts outside the validity of a parent CA",
            );
        }
    }
    Ok(())
}

/// Checks the identity or TLS certificate of a node or user against the CAs above it.
pub fn leaf(
    certificate: &Certificate,
    chain: &[Certificate],
    is_tls: bool,
) -> Result<(), Rejection> {
    signature_algorithm(certificate)?;
    extensions(certificate, chain)?;
    if is_tls {
        Ok(())
    } else {
        msp_rules(certificate, chain)
    }
}

/// Fails if Go does not verify signatures with the certificate's algorithm.
pub fn signature_algorithm(certificate: &Certificate) -> Result<(), Rejection> {
    let algorithm = certificate.signature_algorithm();
    if SIGNATURE_ALGORITHMS.contains(&algorithm) {
        return Ok(());
    }
    let algorithm = oid::dotted(algorithm);
    reject(
        certificate,
        format!(
            "unsupported signature algorithm {algorithm}: expected SHA-256, SHA-384 or SHA-512, not SHA-1 or MD5"
        ),
    )
}

/// Checks the rules that an MSP applies to every certificate, whether it belongs to an identity or to a CA.
fn msp_rules(certificate: &Certificate, parents: &[Certificate]) -> Result<(), Rejection> {
    // Require the extended key usage to allow serverAuth, even if the certificate is not for TLS. An MSP does not specify a usage when it
    // verifies a certificate, and Go then defaults to serverAuth.
    if !certificate.allows(oid::SERVER_AUTH) {
        return reject(
            certificate,
            "the extended key usage must be absent or include serverAuth",
        );
    }
    // Apply Fabric's extra rule for a certificate that has no subject alternative names, but whose CA has name constraints. See
    // `verifyLegacyNameConstraints` in Fabric.
    if let Some(ca) = parents
        .iter()
        .find(|ca| ca.extension(oid::NAME_CONSTRAINTS).is_some())
        && certificate.extension(oid::SUBJECT_ALT_NAME).is_none()
        && certificate
            .subject()
            .common_name()
            .is_some_and(is_host_name)
    {
        return reject(
            certificate,
            format!(
                "the CA `{}` has name constraints, which forbid a host name as the common name without subject alternative names",
                ca.subject()
            ),
        );
    }
    Ok(())
}

fn is_host_name(name: &str) -> bool {
    let name = name.strip_prefix("*.").unwrap_or(name);
    name.strip_suffix('.')
        .unwrap_or(name)
        .split('.')
        .all(|label| {
            !label.is_empty()
                && !label.starts_with('-')
                && label
                    .chars()
                    .all(|c| c.is_ascii_alphanumeric() || "-_:".contains(c))
        })
}

/// Checks a certificate's critical extensions, and the constraints of its parents.
fn extensions(certificate: &Certificate, parents: &[Certificate]) -> Result<(), Rejection> {
    for extension in certificate
        .extensions()
        .iter()
        .filter(|extension| extension.critical)
    {
        if !EXTENSIONS.contains(&extension.kind.as_slice()) {
            return reject(
                certificate,
                format!(
                    "unsupported critical extension {}",
                    oid::dotted(&extension.kind)
                ),
            );
        }
        if extension.kind == oid::NAME_CONSTRAINTS
            && !name_constraints(certificate)
                .is_some_and(|lists| lists.iter().flatten().all(is_supported))
        {
            return reject(
                certificate,
                "critical name constraints may only have DNS names, IP ranges, email addresses and URIs",
            );
        }
    }
    for ca in parents {
        if let Some(name) = forbidden_name(certificate, ca) {
            return reject(
                certificate,
                format!(
                    "the name constraints of the CA `{}` do not permit {name}",
                    ca.subject()
                ),
            );
        }
    }
    // Check the policy constraints of the intermediate CAs. Skip the root CA, because Go ignores its policy constraints.
    for (ca, distance) in parents.iter().skip(1).rev().zip(1_u32..) {
        let skipped = ca.extension(POLICY_CONSTRAINTS).and_then(|extension| {
            PolicyConstraints::from_der(&extension.value)
                .ok()?
                .require_explicit_policy
        });
        if skipped.is_some_and(|skipped| skipped <= distance)
            && certificate.extension(POLICIES).is_none()
        {
            return reject(
                certificate,
                format!(
                    "the policy constraints of the CA `{}` require a certificate policy",
                    ca.subject()
                ),
            );
        }
    }
    Ok(())
}

fn is_supported(constraint: &GeneralName) -> bool {
    matches!(
        constraint,
        GeneralName::DnsName(_)
            | GeneralName::IpAddress(_)
            | GeneralName::Rfc822Name(_)
            | GeneralName::UniformResourceIdentifier(_)
    )
}

/// Returns the permitted names and the excluded names.
fn name_constraints(ca: &Certificate) -> Option<[Vec<GeneralName>; 2]> {
    let constraints =
        NameConstraints::from_der(&ca.extension(oid::NAME_CONSTRAINTS)?.value).ok()?;
    let lists = [
        constraints.permitted_subtrees,
        constraints.excluded_subtrees,
    ];
    Some(lists.map(|list| {
        list.into_iter()
            .flatten()
            .map(|subtree| subtree.base)
            .collect()
    }))
}

/// Finds a name in the certificate that violates the name constraints of `ca`. The name is a DNS name or an IP address.
fn forbidden_name(certificate: &Certificate, ca: &Certificate) -> Option<String> {
    let [permitted, excluded] = name_constraints(ca)?;
    // Define a helper that checks one name against the CA's name constraints. Its callback (`covers`) tests whether a single constraint
    // matches the name. The callback returns `None` if the constraint is for another type of name, such as an IP range for a DNS name.
    let is_forbidden = |covers: &dyn Fn(&GeneralName) -> Option<bool>| {
        permitted.iter().filter_map(covers).max() == Some(false)
            || excluded.iter().filter_map(covers).max() == Some(true)
    };
    let host = certificate.dns_names().iter().find(|host| {
        is_forbidden(&|constraint: &GeneralName| match constraint {
            GeneralName::DnsName(domain) => Some(is_in_domain(host, domain.as_ref())),
            _ => None,
        })
    });
    let address = certificate.ip_addresses().iter().find(|address| {
        is_forbidden(&|constraint: &GeneralName| match constraint {
            GeneralName::IpAddress(range) => Some(is_in_range(**address, range.as_bytes())),
            _ => None,
        })
    });
    host.cloned().or_else(|| address.map(ToString::to_string))
}

fn is_in_domain(host: &str, domain: &str) -> bool {
    let (host, domain) = (host.to_ascii_lowercase(), domain.to_ascii_lowercase());
    domain.is_empty()
        || host == domain
        || host.ends_with(&format!(".{}", domain.trim_start_matches('.')))
}

/// Returns whether an IP address is in a range. `range` holds a network address followed by a mask.
fn is_in_range(address: IpAddr, range: &[u8]) -> bool {
    let octets = match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    let (network, mask) = range.split_at(range.len() / 2);
    octets.len() == network.len()
        && octets
            .iter()
            .zip(network)
            .zip(mask)
            .all(|((octet, network), mask)| (octet ^ network) & mask == 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn constraints_match_whole_labels_and_masked_addresses() {
        for domain in ["", "mill", ".mill", "PEER0.mill"] {
            assert!(is_in_domain("peer0.Mill", domain), "{domain}");
        }
        assert!(!is_in_domain("mill", ".mill") && !is_in_domain("sawmill", "mill"));
        let address = IpAddr::from([10, 1, 2, 3]);
        assert!(is_in_range(address, &[10, 0, 0, 0, 255, 0, 0, 0]));
        assert!(!is_in_range(address, &[10, 0, 0, 0, 255, 255, 0, 0]));
        assert!(!is_in_range(address, &[0; 32]));
    }

    #[test]
    fn only_a_tls_root_may_be_signed_with_ecdsa_and_a_weak_hash() {
        let der = hex::encode(crate::vectors::certificate("ca.org1-cert.pem").der());
        // Change the hash algorithm from SHA-256 to SHA-224. Their identifiers have the same length, so the DER stays well formed.
        let der = hex::decode(der.replace("2a8648ce3d040302", "2a8648ce3d040301")).unwrap();
        let chain = [Certificate::parse_der(&der).unwrap()];
        assert_eq!(authorities(&chain, true), Ok(()));
        assert!(
            authorities(&chain, false)
                .unwrap_err()
                .reason
                .contains("1.2.840.10045.4.3.1")
        );
    }
}
