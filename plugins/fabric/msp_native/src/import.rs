//! Finds CAs and identities in a folder with the layout of `cryptogen`, or of the Fabric CA scripts in fabric-samples.
//!
//! The tools name their files differently, so a key is matched to its certificate by the public key.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_identity::{Certificate, PrivateKey};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{Network, extra, kind};

use crate::ca_chain::CaChain;
use crate::issue::CertificateUse;

/// The patterns of the files that the host reads from the import folder.
pub const FILES: [&str; 12] = [
    "*Organizations/*/ca/*",
    "*Organizations/*/tlsca/*",
    "*Organizations/*/msp/*certs/*",
    "*Organizations/*/msp/crls/*",
    "*Organizations/*/*/*/*/signcerts/*",
    "*Organizations/*/*/*/*/keystore/*_sk",
    "*Organizations/*/*/*/*/keystore/*.pem",
    "*Organizations/*/*/*/*/keystore/*.key",
    "*Organizations/*/*/*/tls/server.*",
    "*Organizations/*/*/*/tls/client.*",
    "fabric-ca/**/*_sk",
    "fabric-ca/**/*key.pem",
];

/// The folder with the existing certificates and keys to import. The plugin parses it once per session.
pub struct KeyFolder {
    /// The text of each file, by its path in the folder.
    files: BTreeMap<String, String>,
    /// The names of the nodes that each subfolder could belong to.
    /// The map key is the organization, the kind of node and the subfolder's path.
    owners: BTreeMap<[String; 3], Vec<String>>,
    /// Caches, by organization ID, whether the import folder has the same CA as the existing organization.
    pub same_ca: RefCell<BTreeMap<String, bool>>,
}

impl fmt::Debug for KeyFolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeyFolder").finish_non_exhaustive()
    }
}

/// A certificate with its key.
pub struct Imported {
    /// The path of the certificate.
    pub file: String,
    /// The parsed certificate.
    pub certificate: Certificate,
    /// The private key.
    pub key: PrivateKey,
}

impl KeyFolder {
    /// Parses the option `import`.
    pub fn parse(option: &str, network: &Network) -> Result<Self, Diagnostics> {
        let mut folder = Self {
            files: serde_json::from_str(option).map_err(fault_at("import", "/import"))?,
            owners: BTreeMap::new(),
            same_ca: RefCell::default(),
        };
        let nodes = network
            .of_kind(kind::ORDERER)
            .chain(network.of_kind(kind::PEER));
        for node in nodes.filter(|node| !node.foreign) {
            let org = network.parent(node)?;
            if let Some(path) = folder.member(node, &extra::of(org)?)? {
                let key = [org.id.clone(), node.kind.clone(), path];
                folder
                    .owners
                    .entry(key)
                    .or_default()
                    .push(node.name.clone());
            }
        }
        Ok(folder)
    }

    /// Returns the names of an organization's orderers or peers that match the folder at `path`.
    pub fn owners(&self, org: &str, of_kind: &str, path: &str) -> &[String] {
        let key = [org, of_kind, path].map(str::to_owned);
        self.owners.get(&key).map(Vec::as_slice).unwrap_or_default()
    }

    fn has_folder(&self, path: &str) -> bool {
        let prefix = format!("{path}/");
        let first = self.files.range(prefix.clone()..).next();
        first.is_some_and(|(file, _)| file.starts_with(&prefix))
    }

    /// Returns the paths that start with `prefix`, each with the file's text.
    pub fn files<'a>(&'a self, prefix: &str) -> Vec<(&'a String, &'a String)> {
        self.files
            .range(prefix.to_owned()..)
            .take_while(|(path, _)| path.starts_with(prefix))
            .collect()
    }

    /// Returns the path of an organization's folder.
    pub fn org(&self, org: &extra::Org) -> Option<String> {
        let mut groups = [kind::PEER, kind::ORDERER];
        if org.ordering && !org.application {
            groups.reverse();
        }
        let mut paths = groups
            .into_iter()
            .map(|group| format!("{group}Organizations/{}", org.domain));
        paths.find(|path| self.has_folder(path))
    }

    /// Returns the CAs in an organization's folder. Without a TLS CA, the identity CA also issues TLS certificates.
    pub fn authorities(&self, org: &str, usage: CertificateUse) -> Result<CaChain, Diagnostics> {
        let tls = if usage == CertificateUse::Tls {
            "tls"
        } else {
            ""
        };
        let mut found = Vec::new();
        for prefix in [
            format!("{org}/msp/{tls}cacerts/"),
            format!("{org}/msp/{tls}intermediatecerts/"),
            format!("{org}/{tls}ca/"),
        ] {
            found.extend(
                self.certificates(&prefix)?
                    .into_iter()
                    .map(|(_, certificate)| certificate),
            );
        }
        found.retain(Certificate::is_ca);
        match (found.is_empty(), usage) {
            (false, _) => CaChain::sort(found, org),
            (true, CertificateUse::Tls) => self.authorities(org, CertificateUse::Signing),
            (true, CertificateUse::Signing) => Err(refuse(
                "import",
                "/import",
                format!("{org} has no PEM CA certificate in ca/ or msp/cacerts/"),
            )),
        }
    }

    /// Returns the key of a CA, if the folder has it.
    pub fn authority_key(&self, org: &str, ca: &Certificate) -> Option<PrivateKey> {
        let prefixes = [
            format!("{org}/ca/"),
            format!("{org}/tlsca/"),
            "fabric-ca/".to_owned(),
        ];
        prefixes.iter().find_map(|prefix| self.key(prefix, ca))
    }

    /// Returns the path of the folder of a node or user.
    pub fn member(
        &self,
        subject: &Subject,
        org: &extra::Org,
    ) -> Result<Option<String>, Diagnostics> {
        let (of_kind, domain) = (&subject.kind, &org.domain);
        let separator = if of_kind == kind::USER { '@' } else { '.' };
        let name = subject.name.split(separator).next().unwrap_or_default();
        let mut names = vec![format!("{name}{separator}{domain}"), name.to_owned()];
        let parent = if of_kind == kind::USER {
            self.org(org).unwrap_or_default()
        } else {
            // cryptogen names the folder after the common name, which `convert` adds to `sans`.
            names.extend(extra::of::<extra::Node>(subject)?.sans);
            format!("{of_kind}Organizations/{domain}")
        };
        let org_path = self.org(org).unwrap_or_default();
        let parents = [&parent, &org_path];
        let usual = names
            .iter()
            .flat_map(|name| parents.map(|parent| format!("{parent}/{of_kind}s/{name}")));
        // Fablo generates orderers under `PeerOrgs`.
        let among_peers = names
            .iter()
            .filter(|_| of_kind == kind::ORDERER)
            .map(|name| format!("{org_path}/peers/{name}"));
        Ok(usual.chain(among_peers).find(|path| self.has_folder(path)))
    }

    /// Returns the newest certificate in the folder of a node or user, with its private key. Fails if either is missing.
    /// Returns `None` if a TLS certificate is requested and the folder has no TLS files at all.
    pub fn identity(
        &self,
        member: &str,
        usage: CertificateUse,
    ) -> Result<Option<Imported>, Diagnostics> {
        let prefix = match usage {
            CertificateUse::Signing => format!("{member}/msp/"),
            CertificateUse::Tls => format!("{member}/tls/"),
        };
        if usage == CertificateUse::Tls && self.files(&prefix).is_empty() {
            return Ok(None);
        }
        let leaves = self
            .certificates(&prefix)?
            .into_iter()
            .filter(|(_, certificate)| !certificate.is_ca());
        let newest = leaves.max_by_key(|(path, certificate)| {
            (
                path.ends_with("/server.crt"),
                certificate.validity().not_before,
            )
        });
        let (file, certificate) = newest.ok_or_else(|| {
            refuse(
                "import",
                "/import",
                format!("{prefix} has no PEM certificate"),
            )
        })?;
        let key = self.key(&prefix, &certificate).ok_or_else(|| {
            let hint = format!("put the unencrypted P-256 key in {prefix}keystore/priv_sk");
            refuse_with(
                "import",
                "/import",
                format!("the private key of {file} is missing"),
                hint,
            )
        })?;
        Ok(Some(Imported {
            file,
            certificate,
            key,
        }))
    }

    fn certificates(&self, prefix: &str) -> Result<Vec<(String, Certificate)>, Diagnostics> {
        let mut found = Vec::new();
        for (path, text) in self.files(prefix) {
            if text.contains("-----BEGIN CERTIFICATE-----") {
                let parsed = Certificate::parse_pem_all(text)
                    .map_err(|error| refuse("import", "/import", format!("{path}: {error}")))?;
                found.extend(
                    parsed
                        .into_iter()
                        .map(|certificate| (path.clone(), certificate)),
                );
            }
        }
        Ok(found)
    }

    fn key(&self, prefix: &str, certificate: &Certificate) -> Option<PrivateKey> {
        let mut keys = self
            .files(prefix)
            .into_iter()
            .filter_map(|(_, text)| PrivateKey::parse_pem(text).ok());
        keys.find(|key| certificate.is_of(key.public()))
    }
}
