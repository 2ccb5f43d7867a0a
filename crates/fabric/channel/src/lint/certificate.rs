//! Checks the CA and admin certificates in an MSP. This covers the checks that nodes run when they load a channel, and problems that
//! only appear later as failed connections.
//!
//! An MSP checks that a CA was valid at the time when the CA issued a certificate. TLS uses the current time instead. Keys and signatures
//! other than P-256 are not errors, but the linter cannot verify them.

use std::collections::BTreeSet;

use fabric_identity::certificate::{Certificate, IssuerError, KeyUsage};
use fabric_identity::check::{self, ChainError};
use fabric_identity::key::KeyError;
use fabric_identity::pem;
use fabric_identity::validity::ValidityState;
use fabric_proto::msp::{FabricMspConfig, FabricNodeOus, FabricOuIdentifier};

use super::capability::{LEVEL_NO_GLOBAL, LEVEL_NODE_OUS};
use super::{Linter, Severity};

/// The object identifiers of key algorithms and curves.
const RSA: &str = "1.2.840.113549.1.1.1";
const ED25519: &str = "1.3.101.112";
const CURVES: [&str; 3] = ["1.3.132.0.33", "1.3.132.0.34", "1.3.132.0.35"];

/// One set of an MSP's root and intermediate CAs. An MSP has two such sets: one for identities and one for TLS.
#[derive(Default)]
pub(super) struct Authorities {
    pub roots: Vec<Certificate>,
    pub intermediates: Vec<Certificate>,
}

impl Authorities {
    fn all(&self) -> impl Iterator<Item = &Certificate> {
        self.roots.iter().chain(&self.intermediates)
    }

    /// Verifies a certificate's chain, and returns the error if there is one. Returns `None` if the chain is valid. Also returns `None`
    /// if the chain uses an algorithm that the linter cannot verify.
    pub(super) fn chain_error(&self, certificate: &Certificate) -> Option<ChainError> {
        match check::chain(certificate, &self.roots, &self.intermediates) {
            Ok(_) => None,
            Err(error) => (!is_unsupported(&error)).then_some(error),
        }
    }
}

/// Parses the first certificate in PEM text. Nodes ignore any others.
pub(super) fn first(pem: &[u8]) -> Option<Certificate> {
    let text = String::from_utf8_lossy(pem);
    Certificate::parse_pem_all(&text).ok()?.into_iter().next()
}

/// Parses the first certificate of each PEM text, and skips invalid entries.
pub(super) fn readable(all: &[Vec<u8>]) -> Vec<Certificate> {
    all.iter().filter_map(|pem| first(pem)).collect()
}

/// Returns whether a chain failed only because this crate does not support its key or signature algorithm.
fn is_unsupported(error: &ChainError) -> bool {
    matches!(
        error,
        ChainError::Issuer {
            source: IssuerError::Unsupported(_),
            ..
        }
    )
}

/// Returns the name of a certificate for messages: its common name, or else its full subject.
pub(super) fn name_of(certificate: &Certificate) -> String {
    let subject = certificate.subject();
    subject
        .common_name()
        .map_or_else(|| subject.to_string(), ToOwned::to_owned)
}

fn overlap(one: &Certificate, other: &Certificate) -> bool {
    let (one, other) = (one.validity(), other.validity());
    one.not_before <= other.not_after && other.not_before <= one.not_after
}

fn units(units: &FabricNodeOus) -> [(&'static str, Option<&FabricOuIdentifier>); 4] {
    [
        ("clients", units.client_ou_identifier.as_ref()),
        ("peers", units.peer_ou_identifier.as_ref()),
        ("administrators", units.admin_ou_identifier.as_ref()),
        ("orderers", units.orderer_ou_identifier.as_ref()),
    ]
}

impl Linter<'_> {
    /// Parses each entry with [`Linter::read_one`], and skips invalid entries.
    pub(super) fn read(&mut self, path: &str, what: &str, all: &[Vec<u8>]) -> Vec<Certificate> {
        all.iter()
            .filter_map(|bytes| self.read_one(path, what, bytes))
            .collect()
    }

    /// Parses the first certificate in PEM text, as nodes do. Reports a finding if the text is invalid or has more certificates.
    pub(super) fn read_one(&mut self, path: &str, what: &str, pem: &[u8]) -> Option<Certificate> {
        match Certificate::parse_pem_all(&String::from_utf8_lossy(pem)) {
            Ok(mut found) => {
                let others = found.len().saturating_sub(1);
                if others > 0 {
                    self.add(
                        Severity::Warning,
                        "certificate-several",
                        path,
                        format!("{what} is followed by {others} more in the same entry; nodes use only the first certificate"),
                        "put each certificate in a separate entry",
                    );
                }
                found.truncate(1);
                found.pop()
            }
            Err(error) => {
                self.add(
                    Severity::Refused,
                    "certificate-format",
                    path,
                    format!("cannot parse {what} ({error}), so nodes reject the channel"),
                    "use the complete PEM file",
                );
                None
            }
        }
    }

    /// Checks all certificates in an MSP. `path` is the path of the `MSP` value.
    pub(super) fn certificates(&mut self, path: &str, config: &FabricMspConfig) {
        let own = Authorities {
            roots: self.read(path, "a root certificate", &config.root_certs),
            intermediates: self.read(
                path,
                "an intermediate certificate",
                &config.intermediate_certs,
            ),
        };
        let tls = Authorities {
            roots: self.read(path, "a TLS root certificate", &config.tls_root_certs),
            intermediates: self.read(
                path,
                "a TLS intermediate certificate",
                &config.tls_intermediate_certs,
            ),
        };
        let admins = self.read(path, "an admin certificate", &config.admins);
        self.authorities(path, &own, false);
        self.authorities(path, &tls, true);
        for root in &own.roots {
            self.check_self_signature(path, root);
        }
        self.duplicate_authorities(path, &own);
        // Check that certificates chain to the MSP's CAs only if the MSP has a root CA. Without a root CA, every such check would fail. A
        // separate rule reports the missing root CA.
        if !own.roots.is_empty() {
            self.units(path, config, &own);
            for admin in &admins {
                self.administrator(path, config, &own, admin);
            }
        }
        self.revocations(path, config);
    }

    /// Runs the checks that apply to both identity CAs and TLS CAs.
    fn authorities(&mut self, path: &str, all: &Authorities, tls: bool) {
        let kind = if tls { "TLS CA" } else { "CA" };
        let mut known: BTreeSet<&[u8]> = BTreeSet::new();
        for one in all.all() {
            let name = name_of(one);
            if let Err(error) = check::authority(one) {
                self.add(
                    Severity::Refused,
                    "authority-unfit",
                    path,
                    format!("a {kind} certificate is invalid ({error}), so nodes reject the channel"),
                    "use the CA's own certificate, with the CA basic constraint and a subject key identifier",
                );
            } else if tls
                && one
                    .key_usage()
                    .is_some_and(|usage| !usage.contains(KeyUsage::KEY_CERT_SIGN))
            {
                // Report that this TLS CA lacks the key usage for signing certificates. For the root CA of identities,
                // `check_self_signature` reports the same problem, because nodes then reject the CA completely.
                self.add(
                    Severity::Broken,
                    "authority-usage",
                    path,
                    format!("{kind} `{name}` lacks the keyCertSign key usage, so no certificate that it issues is trusted"),
                    "reissue the CA certificate with keyCertSign",
                );
            }
            if !tls {
                self.key_kind(path, &format!("{kind} `{name}`"), one, false);
            }
            if !known.insert(one.der()) {
                self.add(
                    Severity::Warning,
                    "certificate-duplicate",
                    path,
                    format!("{kind} `{name}` is listed twice"),
                    "remove the duplicate",
                );
            }
            self.validity(path, kind, one, tls);
        }
        for one in &all.intermediates {
            if let Some(error) = all.chain_error(one) {
                self.add(
                    Severity::Refused,
                    "authority-chain",
                    path,
                    format!("an intermediate {kind} does not chain to any root certificate ({error}), so nodes reject the channel"),
                    "add the root certificate that signed it, or remove the intermediate certificate",
                );
            }
        }
    }

    fn validity(&mut self, path: &str, kind: &str, one: &Certificate, tls: bool) {
        let Some(now) = self.target.now else { return };
        let name = name_of(one);
        match one.validity().at(now) {
            ValidityState::Valid => {}
            ValidityState::NotYet => self.add(
                Severity::Warning,
                "certificate-early",
                path,
                format!("{kind} `{name}` is not valid yet, so the certificates that it issues are not trusted yet"),
                "wait, or correct the clock of the system that issued the certificate",
            ),
            ValidityState::Expired if tls => self.add(
                Severity::Broken,
                "certificate-expired",
                path,
                format!("{kind} `{name}` has expired, so all connections to its nodes fail"),
                "renew the certificate with the same key",
            ),
            ValidityState::Expired => self.add(
                Severity::Warning,
                "certificate-expired",
                path,
                format!("{kind} `{name}` has expired, so certificates that it issues from now on are rejected"),
                "renew the certificate with the same key",
            ),
        }
    }

    /// Checks that a root CA certificate is self-signed. Nodes need the issuer of each CA certificate, because they use the issuer's public
    /// key to convert the signature to low-S form.
    fn check_self_signature(&mut self, path: &str, root: &Certificate) {
        if !root.is_ecdsa_signed() || check::authority(root).is_err() {
            return;
        }
        if let Err(error) = root.verify_issued_by(root)
            && !matches!(error, IssuerError::Unsupported(_))
        {
            self.add(
                Severity::Refused,
                "root-signature",
                path,
                format!(
                    "root certificate `{}` is not self-signed ({error}), so nodes reject the channel",
                    name_of(root)
                ),
                "use the root of the certificate chain, and list the CAs below it as intermediate certificates",
            );
        }
    }

    /// Reports a CA that the MSP lists twice, as two certificates with the same name and public key. An identity from that CA then has two
    /// valid certificate chains, but nodes require exactly one chain.
    fn duplicate_authorities(&mut self, path: &str, own: &Authorities) {
        let all: Vec<&Certificate> = own.all().collect();
        for (number, one) in all.iter().enumerate() {
            let twin = all.iter().skip(number + 1).find(|other| {
                one.der() != other.der()
                    && one.subject().der() == other.subject().der()
                    && one.subject_public_key_info() == other.subject_public_key_info()
                    && overlap(one, other)
            });
            if twin.is_some() {
                self.add(
                    Severity::Broken,
                    "authority-twins",
                    path,
                    format!(
                        "CA `{}` has two certificates with the same key: an identity issued while both are valid has two certificate chains and is rejected",
                        name_of(one)
                    ),
                    "list only the CA certificate that issued the identities in use",
                );
            }
        }
    }

    /// Checks that nodes support a certificate's key type. `signs` is true for an identity that signs messages, and false for a CA.
    fn key_kind(&mut self, path: &str, who: &str, one: &Certificate, signs: bool) {
        let Err(KeyError::Unsupported(kind)) = one.public_key() else {
            return;
        };
        let (severity, what) = match kind.as_str() {
            RSA if signs => (
                Severity::Broken,
                "an RSA key, so every message that it signs is rejected",
            ),
            RSA => return,
            ED25519 if self.root_level() >= LEVEL_NO_GLOBAL => return,
            ED25519 => (
                Severity::Refused,
                "an Ed25519 key, which requires channel capability V3_0, so nodes reject the channel",
            ),
            curve if CURVES.contains(&curve) => return,
            _ => (
                Severity::Refused,
                "an unsupported key type, so nodes reject the channel",
            ),
        };
        self.add(
            severity,
            "certificate-key",
            path,
            format!("{who} has {what}"),
            "use an ECDSA key, such as P-256",
        );
    }

    /// Checks that the required OUs are defined, and that each OU's certificate is one of the MSP's own CAs.
    fn units(&mut self, path: &str, config: &FabricMspConfig, own: &Authorities) {
        let level = self.root_level();
        let mut certifiers: Vec<(&str, &FabricOuIdentifier)> = config
            .organizational_unit_identifiers
            .iter()
            .map(|unit| (unit.organizational_unit_identifier.as_str(), unit))
            .collect();
        if let Some(node_ous) = config.fabric_node_ous.as_ref().filter(|_| level >= 0) {
            let known = if level < LEVEL_NODE_OUS { 2 } else { 4 };
            for (name, unit) in units(node_ous).into_iter().take(known) {
                match unit {
                    Some(unit) if !unit.certificate.is_empty() => certifiers.push((name, unit)),
                    None if level < LEVEL_NODE_OUS => self.add(
                        Severity::Refused,
                        "node-ous-units",
                        path,
                        format!("NodeOUs has no OU for {name}; below channel capability V1_4_3, nodes reject the channel"),
                        "define the client and peer OUs",
                    ),
                    _ => {}
                }
            }
        }
        for (name, unit) in certifiers {
            let what = format!("the certificate of OU `{name}`");
            let Some(certifier) = self.read_one(path, &what, &unit.certificate) else {
                continue;
            };
            if !own.all().any(|one| one.is_same_but_signature(&certifier)) {
                self.add(
                    Severity::Refused,
                    "unit-certificate",
                    path,
                    format!("{what} (`{}`) is not a CA of this organization, so nodes reject the channel", name_of(&certifier)),
                    "use one of the organization's CA certificates, or omit the certificate",
                );
            }
        }
    }

    /// Checks that a listed admin certificate is a member of the MSP. If `NodeOUs` is enforced, also checks that the certificate has a
    /// suitable OU.
    fn administrator(
        &mut self,
        path: &str,
        config: &FabricMspConfig,
        own: &Authorities,
        admin: &Certificate,
    ) {
        let name = name_of(admin);
        let level = self.root_level();
        self.key_kind(path, &format!("admin `{name}`"), admin, true);
        let enforced = config
            .fabric_node_ous
            .as_ref()
            .filter(|units| units.enable && level >= 0);
        let fault = if admin.is_ca() {
            Some("is a CA".to_owned())
        } else if let Some(error) = own.chain_error(admin) {
            Some(format!("is not a member of the organization ({error})"))
        } else if let Some(node_ous) = enforced {
            let mut roles = vec![node_ous.client_ou_identifier.as_ref()];
            if level >= LEVEL_NODE_OUS {
                roles.push(node_ous.admin_ou_identifier.as_ref());
            }
            let is_one = admin.subject().organizational_units().any(|own| {
                roles
                    .iter()
                    .flatten()
                    .any(|unit| unit.organizational_unit_identifier == own)
            });
            (!is_one).then(|| {
                if level >= LEVEL_NODE_OUS {
                    "has neither the client OU nor the admin OU".to_owned()
                } else {
                    "does not have the client OU".to_owned()
                }
            })
        } else {
            None
        };
        if let Some(fault) = fault {
            self.add(
                Severity::Refused,
                "administrator-unfit",
                path,
                format!("admin `{name}` {fault}, so nodes reject the channel"),
                "list user certificates issued by the organization's CA",
            );
        }
        if self
            .target
            .now
            .is_some_and(|now| admin.validity().at(now) == ValidityState::Expired)
        {
            self.add(
                Severity::Warning,
                "certificate-expired",
                path,
                format!(
                    "the certificate of admin `{name}` has expired, so its signatures do not count"
                ),
                "list the renewed certificate",
            );
        }
    }

    fn revocations(&mut self, path: &str, config: &FabricMspConfig) {
        let is_list = |bytes: &Vec<u8>| {
            let text = String::from_utf8_lossy(bytes);
            let der = match pem::decode_all(&text) {
                Ok(blocks) if !blocks.is_empty() => blocks
                    .into_iter()
                    .next()
                    .filter(|block| block.label == "X509 CRL")
                    .map(|block| block.der.to_vec()),
                _ => Some(bytes.clone()),
            };
            der.is_some_and(|der| pem::is_one_sequence(&der))
        };
        if !config.revocation_list.iter().all(is_list) {
            self.add(
                Severity::Refused,
                "revocation-list",
                path,
                "a certificate revocation list is invalid, so nodes reject the channel",
                "use the list exactly as the CA issued it: a PEM `X509 CRL` block, or DER",
            );
        }
    }
}
