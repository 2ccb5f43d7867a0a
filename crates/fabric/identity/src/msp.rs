//! Generates the files of an MSP, including `config.yaml`, in the directory layout of `cryptogen`.
//!
//! Paths are relative to the directory of the organization, node or user. `cryptogen` also creates empty directories, such as
//! `admincerts` with `NodeOUs`. This module omits them, because Kubernetes volumes cannot contain empty directories, and nodes do not
//! need them.
//!
//! The file name of a user's certificate contains `@`, which is not allowed in the data keys of a Secret. To mount such a file, map a
//! valid data key to its path with the volume's `items` field.

mod tree;
mod units;

use thiserror::Error;

use self::tree::Tree;
use crate::certificate::Certificate;
use crate::check::{self, AuthorityError};
use crate::key::{KeyFileName, PrivateKey};

pub use tree::TreeFile;
pub use units::{NodeOus, config_yaml};

/// An error from generating an MSP directory.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum MspError {
    /// The name is not a valid file name.
    #[error(
        "invalid file name `{0}`: expected letters, digits and `._-@`, not starting with a dot"
    )]
    Name(String),
    /// Two files have the same path.
    #[error("two files are named `{0}`")]
    Duplicate(String),
    /// The MSP has no root CA.
    #[error("MSP has no root CA")]
    NoRoot,
    /// The MSP has no admin certificates, and `NodeOUs` is disabled.
    #[error("MSP has neither an admin certificate nor NodeOUs")]
    NoAdministrator,
    /// Nodes would reject a CA certificate.
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    /// A private key does not match its certificate.
    #[error("private key does not match the certificate of `{0}`")]
    ForeignKey(String),
}

/// A certificate and its file name, without the `-cert.pem` suffix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NamedCertificate {
    /// The file name. By convention it is the common name, such as `ca.<domain>` or `Admin@<domain>`.
    pub name: String,
    /// The certificate to store in the file.
    pub certificate: Certificate,
}

impl NamedCertificate {
    /// Pairs a certificate with a file name.
    pub fn new(name: impl Into<String>, certificate: Certificate) -> Self {
        Self {
            name: name.into(),
            certificate,
        }
    }

    fn file(&self) -> String {
        format!("{}-cert.pem", self.name)
    }
}

/// A certificate and its private key.
#[derive(Debug, Clone, Copy)]
pub struct CertifiedKey<'a> {
    /// The certificate for `key`.
    pub certificate: &'a Certificate,
    /// The private key.
    pub key: &'a PrivateKey,
}

impl CertifiedKey<'_> {
    fn check(&self) -> Result<(), MspError> {
        if self.certificate.is_of(self.key.public()) {
            Ok(())
        } else {
            let subject = self.certificate.subject().to_string();
            Err(MspError::ForeignKey(subject))
        }
    }
}

/// The public part of an organization's MSP, which every member uses to verify identities.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Msp {
    /// The root CAs for identities. At least one is required.
    pub roots: Vec<NamedCertificate>,
    /// The intermediate CAs for identities.
    pub intermediates: Vec<NamedCertificate>,
    /// The root CAs for TLS.
    pub tls_roots: Vec<NamedCertificate>,
    /// The intermediate CAs for TLS.
    pub tls_intermediates: Vec<NamedCertificate>,
    /// The admin certificates. `cryptogen` lists none if `NodeOUs` is enabled. Channels with a capability below `V1_4_3` still need
    /// them, because those channels ignore the admin OU.
    pub admins: Vec<NamedCertificate>,
    /// Whether OUs determine the role of an identity.
    pub node_ous: NodeOus,
}

impl Msp {
    /// Creates an MSP as `cryptogen` does, with one CA for identities and one for TLS. Both are named after the domain.
    #[must_use]
    pub fn of_domain(domain: &str, ca: Certificate, tls_ca: Certificate, ous: NodeOus) -> Self {
        Self {
            roots: vec![NamedCertificate::new(ca_name(domain), ca)],
            intermediates: Vec::new(),
            tls_roots: vec![NamedCertificate::new(tls_ca_name(domain), tls_ca)],
            tls_intermediates: Vec::new(),
            admins: Vec::new(),
            node_ous: ous,
        }
    }

    /// Returns the content of `config.yaml`, or `None` if `NodeOUs` is disabled.
    #[must_use]
    pub fn config_yaml(&self) -> Option<String> {
        match self.node_ous {
            NodeOus::Off => None,
            NodeOus::AnyAuthority => Some(config_yaml(None)),
            NodeOus::FirstRoot => {
                let certificate = self
                    .roots
                    .first()
                    .map(|root| format!("cacerts/{}", root.file()));
                Some(config_yaml(certificate.as_deref()))
            }
        }
    }

    /// Returns the files of a peer or orderer: `msp/` with its identity, and `tls/` with its TLS certificate and key.
    ///
    /// Fails if CAs or administrators are missing, a CA certificate or file name is invalid, or a key does not match its certificate.
    pub fn node(
        &self,
        name: &str,
        identity: CertifiedKey<'_>,
        tls: CertifiedKey<'_>,
        key_file: KeyFileName,
    ) -> Result<Vec<TreeFile>, MspError> {
        identity.check()?;
        let mut tree = Tree::default();
        self.write(&mut tree)?;
        let key_name = key_file.of(identity.key.public());
        tree.key(format!("msp/keystore/{key_name}"), identity.key)?;
        let own = NamedCertificate::new(name, identity.certificate.clone());
        tree.certificates("msp/signcerts", &[own])?;
        tls.check()?;
        let roots: String = self
            .tls_roots
            .iter()
            .map(|root| root.certificate.to_pem())
            .collect();
        tree.public("tls/ca.crt".to_owned(), roots)?;
        tree.public("tls/server.crt".to_owned(), tls.certificate.to_pem())?;
        tree.key("tls/server.key".to_owned(), tls.key)?;
        Ok(tree.files)
    }

    /// Adds the files that all nodes of the organization share.
    fn write(&self, tree: &mut Tree) -> Result<(), MspError> {
        if self.roots.is_empty() {
            return Err(MspError::NoRoot);
        }
        if self.admins.is_empty() && self.node_ous == NodeOus::Off {
            return Err(MspError::NoAdministrator);
        }
        tree.certificates("msp/admincerts", &self.admins)?;
        for (folder, authorities) in [
            ("msp/cacerts", &self.roots),
            ("msp/intermediatecerts", &self.intermediates),
            ("msp/tlscacerts", &self.tls_roots),
            ("msp/tlsintermediatecerts", &self.tls_intermediates),
        ] {
            for authority in authorities {
                check::authority(&authority.certificate)?;
            }
            tree.certificates(folder, authorities)?;
        }
        if let Some(text) = self.config_yaml() {
            tree.public("msp/config.yaml".to_owned(), text)?;
        }
        Ok(())
    }
}

/// Returns the name of an organization's identity CA: `ca.<domain>`.
#[must_use]
pub fn ca_name(domain: &str) -> String {
    format!("ca.{domain}")
}

/// Returns the name of an organization's TLS CA: `tlsca.<domain>`.
#[must_use]
pub fn tls_ca_name(domain: &str) -> String {
    format!("tlsca.{domain}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::issue::{self, CaProfile, IdentityProfile, Issuer, TlsProfile};
    use crate::validity::Validity;
    use crate::vectors;

    fn key(number: u8) -> PrivateKey {
        PrivateKey::from_scalar(&[number; 32]).unwrap()
    }

    fn validity() -> Validity {
        Validity::cryptogen(1_795_195_560).unwrap()
    }

    fn authority(name: &str, number: u8) -> Certificate {
        let profile = CaProfile {
            organization: "org1".to_owned(),
            common_name: name.to_owned(),
            ..CaProfile::default()
        };
        issue::authority(&profile, &key(number), validity(), &[number; 16]).unwrap()
    }

    fn msp(ous: NodeOus) -> Msp {
        Msp::of_domain(
            "org1",
            authority("ca.org1", 1),
            authority("tlsca.org1", 2),
            ous,
        )
    }

    fn identity(name: &str, number: u8) -> Certificate {
        let profile = IdentityProfile {
            common_name: name.to_owned(),
            ..IdentityProfile::default()
        };
        let (ca, ca_key) = (authority("ca.org1", 1), key(1));
        Issuer::new(&ca, &ca_key)
            .unwrap()
            .identity(&profile, key(number).public(), validity(), &[3; 16])
            .unwrap()
    }

    fn tls(name: &str, number: u8) -> Certificate {
        let profile = TlsProfile {
            common_name: name.to_owned(),
            ..TlsProfile::default()
        };
        let (ca, ca_key) = (authority("tlsca.org1", 2), key(2));
        Issuer::new(&ca, &ca_key)
            .unwrap()
            .tls(&profile, key(number).public(), validity(), &[3; 16])
            .unwrap()
    }

    fn verifying(msp: &Msp) -> Result<Vec<TreeFile>, MspError> {
        let mut tree = Tree::default();
        msp.write(&mut tree).map(|()| tree.files)
    }

    fn paths(files: &[TreeFile]) -> Vec<&str> {
        files.iter().map(|file| file.path.as_str()).collect()
    }

    #[test]
    fn config_yaml_names_four_units() {
        let pinned = msp(NodeOus::FirstRoot).config_yaml().unwrap();
        assert_eq!(
            pinned,
            "NodeOUs:
  Enable: true
  ClientOUIdentifier:
    Certificate: cacerts/ca.org1-cert.pem
    OrganizationalUnitIdentifier: client
  PeerOUIdentifier:
    Certificate: cacerts/ca.org1-cert.pem
    OrganizationalUnitIdentifier: peer
  AdminOUIdentifier:
    Certificate: cacerts/ca.org1-cert.pem
    OrganizationalUnitIdentifier: admin
  OrdererOUIdentifier:
    Certificate: cacerts/ca.org1-cert.pem
    OrganizationalUnitIdentifier: orderer
"
        );
        let any = msp(NodeOus::AnyAuthority).config_yaml().unwrap();
        let without: String = pinned
            .lines()
            .filter(|line| !line.contains("Certificate:"))
            .map(|line| format!("{line}\n"))
            .collect();
        assert_eq!(any, without);
        assert_eq!(msp(NodeOus::Off).config_yaml(), None);
    }

    #[test]
    fn trees_are_those_of_cryptogen() {
        let msp = msp(NodeOus::FirstRoot);
        let shared = [
            "msp/cacerts/ca.org1-cert.pem",
            "msp/tlscacerts/tlsca.org1-cert.pem",
            "msp/config.yaml",
        ];
        assert_eq!(paths(&verifying(&msp).unwrap()), shared);

        let (certificate, tls) = (identity("peer0.org1", 3), tls("peer0.org1", 4));
        let (own_key, tls_key) = (key(3), key(4));
        let identity = CertifiedKey {
            certificate: &certificate,
            key: &own_key,
        };
        let tls = CertifiedKey {
            certificate: &tls,
            key: &tls_key,
        };
        let node = msp
            .node("peer0.org1", identity, tls, KeyFileName::PrivSk)
            .unwrap();
        let own = [
            "msp/keystore/priv_sk",
            "msp/signcerts/peer0.org1-cert.pem",
            "tls/ca.crt",
            "tls/server.crt",
            "tls/server.key",
        ];
        assert_eq!(paths(&node), [&shared[..], &own].concat());
        for file in &node {
            let is_key = ["msp/keystore/priv_sk", "tls/server.key"].contains(&file.path.as_str());
            assert_eq!(file.secret, is_key);
            assert_eq!(file.mode, if is_key { 0o600 } else { 0o644 });
            let text = std::str::from_utf8(&file.bytes).unwrap();
            assert_eq!(text.contains("PRIVATE KEY"), is_key);
            assert!(!format!("{file:?}").contains("PRIVATE"));
        }
        let named = |path: &str| node.iter().find(|file| file.path == path).unwrap();
        assert_eq!(
            named("tls/ca.crt").bytes.as_slice(),
            msp.tls_roots[0].certificate.to_pem().as_bytes()
        );
        assert_eq!(
            named("tls/server.key").bytes.as_slice(),
            tls_key.to_pem().as_bytes()
        );
    }

    #[test]
    fn without_units_administrators_are_listed() {
        let mut msp = msp(NodeOus::Off);
        assert_eq!(verifying(&msp).err(), Some(MspError::NoAdministrator));
        let admin = NamedCertificate::new("Admin@org1", identity("Admin@org1", 5));
        msp.admins.push(admin.clone());
        let files = verifying(&msp).unwrap();
        assert_eq!(
            paths(&files),
            [
                "msp/admincerts/Admin@org1-cert.pem",
                "msp/cacerts/ca.org1-cert.pem",
                "msp/tlscacerts/tlsca.org1-cert.pem",
            ]
        );
        assert_eq!(
            files[0].bytes.as_slice(),
            admin.certificate.to_pem().as_bytes()
        );
    }

    #[test]
    fn what_no_node_takes_is_refused() {
        let good = msp(NodeOus::AnyAuthority);
        let mut wrong = good.clone();
        wrong.roots.clear();
        assert_eq!(verifying(&wrong).err(), Some(MspError::NoRoot));
        let mut wrong = good.clone();
        wrong.tls_roots[0].certificate = vectors::certificate("peer0-tls-server.crt");
        assert!(matches!(
            verifying(&wrong),
            Err(MspError::Authority(AuthorityError::NotMarked(_)))
        ));
        let mut wrong = good.clone();
        wrong.roots.push(good.roots[0].clone());
        assert!(matches!(verifying(&wrong), Err(MspError::Duplicate(_))));
        for name in [
            "", ".", "..", "..data", "a/b", "a b", "a\n", "\u{e9}", "a:b",
        ] {
            let mut wrong = good.clone();
            wrong.roots[0].name = name.to_owned();
            assert_eq!(
                verifying(&wrong).err(),
                Some(MspError::Name(name.to_owned()))
            );
        }
        let (certificate, other) = (identity("p", 3), key(4));
        let pair = CertifiedKey {
            certificate: &certificate,
            key: &other,
        };
        assert!(matches!(
            good.node("p", pair, pair, KeyFileName::PrivSk),
            Err(MspError::ForeignKey(_))
        ));
    }
}
