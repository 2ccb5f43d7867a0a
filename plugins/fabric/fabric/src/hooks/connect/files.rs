//! Certificates and keys, in the layout of the folder `organizations` of the fabric-samples test network.

use std::collections::BTreeMap;

use chain_plugin_sdk::connect::File;
use chain_plugin_sdk::{Diagnostics, Host, Subject};
use fabric_identity::msp::config_yaml;
use fabric_service::facts::OrgIdentity;
use fabric_service::{extra, role};

use super::users::Identity;
use crate::client::context::required_fact;

/// The folder of an organization.
pub struct OrgFolder {
    /// The relative path, such as `peerOrganizations/org1.example.com`.
    pub path: String,
    /// The MSP ID and the CA certificates.
    pub identity: OrgIdentity,
    domain: String,
}

impl OrgFolder {
    /// Names the folder after the domain in the organization's certificates.
    pub fn of(org: &Subject, host: &dyn Host) -> Result<Self, Diagnostics> {
        let about: extra::Org = extra::of(org)?;
        let domain = file_name(&about.domain);
        let group = if about.application { "peer" } else { "orderer" };
        Ok(Self {
            path: format!("{group}Organizations/{domain}"),
            identity: required_fact(host, &org.id, role::MSP)?,
            domain,
        })
    }
}

/// The files that the `connect` hook returns, by path.
#[derive(Default)]
pub struct Files(BTreeMap<String, File>);

impl Files {
    /// Adds a public file, and returns its path.
    fn add(&mut self, path: String, text: impl Into<String>) -> String {
        self.0.insert(path.clone(), File::new(&path, text));
        path
    }

    /// Adds the CA certificates of an organization, and returns the path of the TLS CA certificate.
    pub fn add_authorities(&mut self, org: &OrgFolder) -> String {
        let OrgFolder {
            path,
            identity,
            domain,
        } = org;
        self.add(
            format!("{path}/ca/ca.{domain}-cert.pem"),
            &identity.ca_certificate,
        );
        self.add(
            format!("{path}/tlsca/tlsca.{domain}-cert.pem"),
            identity.tls_roots(),
        )
    }

    /// Adds the certificate that verifies a peer's TLS connections, and returns its path.
    pub fn add_peer(&mut self, org: &OrgFolder, peer: &Subject) -> String {
        let name = peer.name.split('.').next().unwrap_or_default();
        self.add(
            format!("{}/peers/{name}.{}/tls/ca.crt", org.path, org.domain),
            org.identity.tls_roots(),
        )
    }

    /// Adds a connection profile, and returns its path.
    pub fn add_profile(&mut self, folder: &OrgFolder, org: &Subject, text: String) -> String {
        let path = format!("{}/connection-{}.json", folder.path, org.name);
        self.add(path, text)
    }

    /// Adds the MSP folder of a user, and returns its path.
    pub fn add_user(&mut self, org: &OrgFolder, user: &Subject, identity: Identity) -> String {
        let name = file_name(user.name.split('@').next().unwrap_or_default());
        let msp = format!("{}/users/{name}@{}/msp", org.path, org.domain);
        self.add(format!("{msp}/signcerts/cert.pem"), identity.certificate);
        self.add(
            format!("{msp}/cacerts/ca.pem"),
            &org.identity.ca_certificate,
        );
        self.add(
            format!("{msp}/tlscacerts/tlsca.pem"),
            org.identity.tls_roots(),
        );
        for pem in org
            .identity
            .trusted_cas
            .iter()
            .filter(|pem| **pem != org.identity.ca_certificate)
        {
            self.add(format!("{msp}/cacerts/other.pem"), pem);
        }
        for (index, pem) in org.identity.intermediates.iter().enumerate() {
            self.add(format!("{msp}/intermediatecerts/ca{index}.pem"), pem);
        }
        match identity.admin_certificate {
            Some(admin) => self.add(format!("{msp}/admincerts/admin.pem"), admin),
            None => self.add(format!("{msp}/config.yaml"), config_yaml(None)),
        };
        if let Some(key) = identity.key {
            let file = File::private(format!("{msp}/keystore/priv_sk"), key);
            self.0.insert(file.path.clone(), file);
        }
        msp
    }

    /// Copies an organization's files to the alternative file names that the fabric-samples test network also uses.
    /// Caliper's tutorial needs those names.
    pub fn add_other_names(&mut self, org: &OrgFolder) {
        let copies = self.0.values().filter_map(|file| {
            let name = file.path.strip_prefix(&org.path)?;
            let path = if let Some(user) = name.strip_prefix("/users/") {
                let user = user.strip_suffix("/msp/signcerts/cert.pem")?;
                format!("{}/users/{user}/msp/signcerts/{user}-cert.pem", org.path)
            } else {
                // JSON is valid YAML.
                format!("{}.yaml", file.path.strip_suffix(".json")?)
            };
            Some((
                path.clone(),
                File {
                    path,
                    ..file.clone()
                },
            ))
        });
        self.0.extend(copies.collect::<Vec<_>>());
    }

    /// Returns the files, ordered by path.
    pub fn into_list(self) -> Vec<File> {
        self.0.into_values().collect()
    }
}

/// Escapes the characters that the host does not accept in a file name: `Alice Smith` becomes `Alice_20Smith`.
fn file_name(name: &str) -> String {
    let escape = |(index, character): (usize, char)| match character {
        'a'..='z' | 'A'..='Z' | '0'..='9' | '_' | '-' => character.to_string(),
        '.' if index > 0 => character.to_string(),
        other => format!("_{:x}", u32::from(other)),
    };
    name.char_indices().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_become_single_path_components() {
        for (name, expected) in [
            ("org1.example.com", "org1.example.com"),
            ("Alice Smith", "Alice_20Smith"),
            ("../x", "_2e._2fx"),
            ("张三", "_5f20_4e09"),
        ] {
            assert_eq!(file_name(name), expected);
        }
    }
}
