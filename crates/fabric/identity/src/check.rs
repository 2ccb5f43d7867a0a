//! Detects certificate problems that Fabric reports late or not at all.
//!
//! This module checks an MSP's requirements for its CAs, builds certificate chains, and determines the role of a certificate. To check
//! hosts, keys and expiry, use [`Certificate::covers`], [`Certificate::is_of`] and [`Certificate::validity`].

use core::fmt;

use thiserror::Error;

use crate::certificate::{Certificate, IssuerError};
use crate::oid;

/// The maximum number of CAs above a certificate. Real chains have one or two.
const MAX_DEPTH: usize = 8;
/// The maximum number of signatures to verify while building one chain.
const MAX_CHECKS: usize = 100;

/// The role of an identity, as given by the organizational unit (OU) in its certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// A client application or user.
    Client,
    /// A peer node.
    Peer,
    /// An administrator of the organization.
    Admin,
    /// An ordering node.
    Orderer,
}

impl Role {
    /// All roles, in the order in which `config.yaml` lists them.
    pub const ALL: [Self; 4] = [Self::Client, Self::Peer, Self::Admin, Self::Orderer];

    /// Returns the OU that marks this role.
    #[must_use]
    pub const fn unit(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Peer => "peer",
            Self::Admin => "admin",
            Self::Orderer => "orderer",
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.unit())
    }
}

/// An error from determining the role of a certificate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum RoleError {
    /// The certificate has no role OU.
    #[error(
        "certificate of `{0}` has no role OU: expected exactly one of client, peer, admin or orderer"
    )]
    None(String),
    /// The certificate has more than one role OU.
    #[error(
        "certificate of `{subject}` has {count} role OUs: expected exactly one of client, peer, admin or orderer"
    )]
    Several {
        /// The subject of the certificate.
        subject: String,
        /// The number of role OUs.
        count: usize,
    },
}

/// Returns the role of a certificate in an MSP that has `NodeOUs` enabled. Fails unless the certificate has exactly one role OU.
pub fn role(certificate: &Certificate) -> Result<Role, RoleError> {
    let roles: Vec<Role> = certificate
        .subject()
        .organizational_units()
        .filter_map(|unit| Role::ALL.into_iter().find(|role| role.unit() == unit))
        .collect();
    let subject = || certificate.subject().to_string();
    match roles.as_slice() {
        [] => Err(RoleError::None(subject())),
        [one] => Ok(*one),
        several => Err(RoleError::Several {
            subject: subject(),
            count: several.len(),
        }),
    }
}

/// The reason why an MSP rejects a CA certificate.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum AuthorityError {
    /// The certificate lacks the `CA` basic constraint.
    #[error("certificate of `{0}` is not a CA certificate: expected the CA basic constraint")]
    NotMarked(String),
    /// The certificate has no subject key identifier.
    #[error("CA `{0}` has no subject key identifier")]
    NoKeyId(String),
}

/// Checks that a certificate has the `CA` basic constraint and a subject key identifier. An MSP requires both from every root and
/// intermediate CA, including TLS CAs.
pub fn authority(certificate: &Certificate) -> Result<(), AuthorityError> {
    let subject = || certificate.subject().to_string();
    if !certificate.is_ca() {
        return Err(AuthorityError::NotMarked(subject()));
    }
    if certificate.subject_key_id().is_none_or(<[u8]>::is_empty) {
        return Err(AuthorityError::NoKeyId(subject()));
    }
    Ok(())
}

/// The reason why a certificate does not chain to a root CA.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ChainError {
    /// The certificate's issuer name matches none of the given CAs.
    #[error("certificate of `{subject}` was issued by `{issuer}`, which is not a trusted CA")]
    Unknown {
        /// The subject of the certificate.
        subject: String,
        /// The issuer name in the certificate.
        issuer: String,
    },
    /// A CA with the certificate's issuer name was found, but verifying the certificate against that CA failed.
    #[error("certificate of `{subject}`: {source}")]
    Issuer {
        /// The subject of the certificate.
        subject: String,
        /// The verification error.
        source: IssuerError,
    },
    /// The chain violates the path length constraint of this CA.
    #[error("CA `{0}` has more intermediate CAs than its path length constraint allows")]
    Depth(String),
    /// The chain is implausibly long.
    #[error("certificate chain of `{0}` is too long")]
    Length(String),
}

/// Builds the chain from `certificate` to a root CA, with the root last. If there is no chain, returns the first error found.
///
/// Every certificate in `roots` is trusted. Like an MSP, this function ignores validity periods. TLS enforces them, so for TLS the
/// caller must check each certificate in the chain.
pub fn chain<'a>(
    certificate: &'a Certificate,
    roots: &'a [Certificate],
    intermediates: &'a [Certificate],
) -> Result<Vec<&'a Certificate>, ChainError> {
    let mut search = Search {
        roots,
        intermediates,
        checks: 0,
        fault: None,
    };
    let mut path = vec![certificate];
    if roots.contains(certificate) || search.extend_to_root(&mut path) {
        return Ok(path);
    }
    Err(search.fault.unwrap_or_else(|| ChainError::Unknown {
        subject: certificate.subject().to_string(),
        issuer: certificate.issuer().to_string(),
    }))
}

struct Search<'a> {
    roots: &'a [Certificate],
    intermediates: &'a [Certificate],
    checks: usize,
    fault: Option<ChainError>,
}

impl<'a> Search<'a> {
    /// Extends `path` until it reaches a root CA. Returns whether that succeeded.
    fn extend_to_root(&mut self, path: &mut Vec<&'a Certificate>) -> bool {
        let Some(&lowest) = path.last() else {
            return false;
        };
        let subject = || lowest.subject().to_string();
        let roots = self.roots.iter().map(|root| (root, true));
        let others = self.intermediates.iter().map(|other| (other, false));
        let candidates: Vec<_> = roots.chain(others).collect();
        let mut named = false;
        for (candidate, is_root) in candidates {
            if candidate.subject().der() != lowest.issuer().der() || path.contains(&candidate) {
                continue;
            }
            named = true;
            self.checks += 1;
            if path.len() > MAX_DEPTH || self.checks > MAX_CHECKS {
                self.fault.get_or_insert(ChainError::Length(subject()));
                return false;
            }
            if let Err(source) = lowest.verify_issued_by(candidate) {
                self.fault.get_or_insert(ChainError::Issuer {
                    subject: subject(),
                    source,
                });
                continue;
            }
            // The leaf certificate does not count toward the path length.
            let below = path.iter().skip(1).filter(|one| !one.is_self_issued());
            let allowed = candidate
                .basic_constraints()
                .and_then(|basic| basic.path_length);
            if allowed
                .is_some_and(|most| below.count() > usize::try_from(most).unwrap_or(usize::MAX))
            {
                self.fault
                    .get_or_insert(ChainError::Depth(candidate.subject().to_string()));
                continue;
            }
            path.push(candidate);
            if is_root || self.extend_to_root(path) {
                return true;
            }
            path.pop();
        }
        if !named {
            self.fault.get_or_insert(ChainError::Unknown {
                subject: subject(),
                issuer: lowest.issuer().to_string(),
            });
        }
        false
    }
}

/// Returns whether every certificate in a chain allows both TLS client and TLS server authentication. Consenters need both.
#[must_use]
pub fn is_client_and_server(chain: &[&Certificate]) -> bool {
    chain
        .iter()
        .all(|one| one.allows(oid::CLIENT_AUTH) && one.allows(oid::SERVER_AUTH))
}
