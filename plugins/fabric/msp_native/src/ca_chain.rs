//! An organization's CA chain, from the root CA to the issuing CA.
//! This module also validates imported and externally signed certificates.

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_identity::certificate::{Certificate, IssuerError};
use fabric_identity::{check, path_validation};
use fabric_service::facts::OrgIdentity;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{extra, kind};

use crate::issue::{CertificateUse, certificate_names};

/// A root CA, followed by its intermediate CAs. The last CA issues certificates.
#[derive(Debug, Clone)]
pub struct CaChain(pub Vec<Certificate>);

impl CaChain {
    /// Returns the CAs of an existing organization.
    pub fn of(org: &OrgIdentity, usage: CertificateUse) -> Result<Self, Diagnostics> {
        let pem = match usage {
            CertificateUse::Signing => {
                format!("{}{}", org.ca_certificate, org.intermediates.concat())
            }
            CertificateUse::Tls => org.tls_ca_certificate.clone(),
        };
        Certificate::parse_pem_all(&pem)
            .map(Self)
            .map_err(fault_at("ca", ""))
    }

    /// Sorts the CA certificates of `folder`. Fails unless they form exactly one chain that starts at a root.
    pub fn sort(mut unsorted: Vec<Certificate>, folder: &str) -> Result<Self, Diagnostics> {
        let mut chain: Vec<Certificate> = Vec::new();
        while let Some(stray) = unsorted.first() {
            let next = unsorted.iter().find(|ca| match chain.last() {
                Some(parent) => !ca.is_self_issued() && verify(ca, parent).is_ok(),
                None => ca.is_self_issued(),
            });
            let Some(next) = next.cloned() else {
                if let Some(parent) = chain.last()
                    && let Some(child) = unsorted
                        .iter()
                        .find(|ca| !ca.is_self_issued() && ca.issuer() == parent.subject())
                {
                    path_validation::signature_algorithm(child).map_err(rejected(folder))?;
                    verify(child, parent)
                        .map_err(|error| refuse("ca", "", format!("{folder}: {error}")))?;
                }
                let message = format!(
                    "{folder}: the CA `{}` is not part of a single chain from a root CA",
                    stray.subject()
                );
                let hint = "provide one root CA, and each intermediate CA between the root and the issuing CA, as PEM files";
                return Err(refuse_with("ca", "", message, hint));
            };
            check::authority(&next)
                .map_err(|error| refuse("ca", "", format!("{folder}: {error}")))?;
            unsorted.retain(|ca| !ca.is_same_but_signature(&next));
            chain.push(next);
        }
        Ok(Self(chain))
    }

    /// Refuses CAs from `folder` that Fabric would reject.
    pub fn check_authorities(
        &self,
        folder: &str,
        usage: CertificateUse,
    ) -> Result<(), Diagnostics> {
        path_validation::authorities(&self.0, usage == CertificateUse::Tls)
            .map_err(rejected(folder))
    }

    /// Fails if a new certificate violates the constraints of its CAs. `holder` names the certificate's owner in the error.
    pub fn check_issued(
        &self,
        holder: &str,
        certificate: &Certificate,
        usage: CertificateUse,
    ) -> Result<(), Diagnostics> {
        path_validation::leaf(certificate, &self.0, usage == CertificateUse::Tls)
            .map_err(rejected(holder))
    }

    /// Returns the CA that issues certificates.
    pub fn issuer(&self) -> Result<&Certificate, Diagnostics> {
        self.0
            .last()
            .ok_or_else(|| refuse("ca", "", "the organization has no CA"))
    }

    /// Returns the time from which all CAs are valid. Fabric verifies an identity's certificate chain as of that certificate's start
    /// date.
    pub fn not_before(&self) -> i64 {
        self.0
            .iter()
            .map(|ca| ca.validity().not_before)
            .max()
            .unwrap_or(0)
    }

    /// Fails if nodes would not accept a certificate as the identity of its owner (`holder`).
    /// `file` names the certificate's source in the error.
    pub fn check(
        &self,
        file: &str,
        certificate: &Certificate,
        holder: &Subject,
        org: &extra::Org,
        usage: CertificateUse,
    ) -> Result<(), Diagnostics> {
        let invalid = |why: &str| {
            Err(refuse(
                "certificate",
                "",
                format!("{file}: invalid certificate for {}: {why}", holder.name),
            ))
        };
        if let Err(error) =
            path_validation::leaf(certificate, &self.0, usage == CertificateUse::Tls)
        {
            return invalid(&error.to_string());
        }
        if let Err(error) = verify(certificate, self.issuer()?) {
            return invalid(&error.to_string());
        }
        if certificate.is_ca() {
            return invalid("it is a CA certificate");
        }
        if usage == CertificateUse::Tls {
            let is_node = [kind::ORDERER, kind::PEER].contains(&holder.kind.as_str());
            if is_node && !check::is_client_and_server(&[certificate]) {
                return invalid("the extended key usage must include serverAuth and clientAuth");
            }
            return Ok(());
        }
        if certificate.validity().not_before.saturating_add(1) < self.not_before() {
            return invalid("its validity starts before the validity of its CA");
        }
        let expected = certificate_names(holder, org)?.role;
        // A user other than Admin may have any role. cryptogen gives OU=peer to an orderer under `PeerOrgs`.
        let has_role = check::role(certificate).is_ok_and(|role| {
            role.unit() == expected
                || expected == "client"
                || (holder.kind == kind::ORDERER && role == check::Role::Peer)
        });
        if org.node_ous && !has_role {
            return invalid(&format!(
                "the subject must have OU={expected}, unless the organization has `nodeOus: false`"
            ));
        }
        Ok(())
    }
}

fn rejected(origin: &str) -> impl Fn(path_validation::Rejection) -> Diagnostics + '_ {
    move |error| {
        refuse_with(
            "ca",
            "",
            format!("{origin}: {error}"),
            "have the CA certificate reissued, or use another CA",
        )
    }
}

/// Checks that `ca` issued a certificate. If the CA's key is not P-256, only names and key identifiers are compared.
fn verify(certificate: &Certificate, ca: &Certificate) -> Result<(), IssuerError> {
    let has_key_id = certificate
        .authority_key_id()
        .is_none_or(|id| Some(id) == ca.subject_key_id());
    match certificate.verify_issued_by(ca) {
        Err(IssuerError::Unsupported(_)) if has_key_id && ca.public_key().is_err() => Ok(()),
        result => result,
    }
}
