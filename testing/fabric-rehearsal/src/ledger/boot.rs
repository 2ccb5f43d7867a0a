//! Starts a simulated node from only the environment variables and files of its container, as the real program does in a pod.

use chain_plugin_sdk::{Diagnostics, error};
use fabric_identity::certificate::Certificate;
use fabric_identity::check;
use fabric_identity::identity::Identity;
use fabric_identity::key::PrivateKey;

use super::Ledger;
use super::member::OrgMsp;
use crate::pod::Container;

/// The configuration that a node reads at startup.
#[derive(Debug, Clone)]
pub struct NodeConfig {
    /// Whether the node is a peer rather than an orderer.
    pub peer: bool,
    /// The node's signing identity.
    pub identity: Identity,
    /// The node's TLS certificate.
    pub tls: Certificate,
    /// The MSP of the node's organization.
    pub local: OrgMsp,
    /// The genesis block of the system channel, for a Fabric 1.4 orderer.
    pub genesis: Option<Vec<u8>>,
}

/// A node's TLS certificate, private key and root CA, in PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsMaterial {
    /// The TLS certificate.
    pub certificate: String,
    /// The private key of the certificate.
    pub key: String,
    /// The root CA of the certificate.
    pub root: String,
}

/// Names of the environment variables that a program reads.
struct Names {
    msp_id: &'static str,
    msp: &'static str,
    certificate: &'static str,
    key: &'static str,
    root: &'static str,
}

const PEER: Names = Names {
    msp_id: "CORE_PEER_LOCALMSPID",
    msp: "CORE_PEER_MSPCONFIGPATH",
    certificate: "CORE_PEER_TLS_CERT_FILE",
    key: "CORE_PEER_TLS_KEY_FILE",
    root: "CORE_PEER_TLS_ROOTCERT_FILE",
};

const ORDERER: Names = Names {
    msp_id: "ORDERER_GENERAL_LOCALMSPID",
    msp: "ORDERER_GENERAL_LOCALMSPDIR",
    certificate: "ORDERER_GENERAL_TLS_CERTIFICATE",
    key: "ORDERER_GENERAL_TLS_PRIVATEKEY",
    root: "ORDERER_GENERAL_TLS_ROOTCAS",
};

fn refuse(why: impl std::fmt::Display) -> Diagnostics {
    vec![error("boot", "", why.to_string())]
}

fn variable<'a>(container: &'a Container, name: &str) -> Result<&'a str, Diagnostics> {
    let found = container.env.get(name).map(String::as_str);
    found.ok_or_else(|| refuse(format!("{name} is not set")))
}

fn file(container: &Container, path: &str) -> Result<String, Diagnostics> {
    let found = container.files.get(path);
    let bytes = found.ok_or_else(|| refuse(format!("{path}: no such file")))?;
    String::from_utf8(bytes.clone()).map_err(|error| refuse(format!("{path}: {error}")))
}

/// Reads the files in a folder, excluding subfolders.
fn folder(container: &Container, path: &str) -> Result<Vec<String>, Diagnostics> {
    let inside = |name: &&String| {
        let rest = name
            .strip_prefix(path)
            .and_then(|suffix| suffix.strip_prefix('/'));
        rest.is_some_and(|relative| !relative.contains('/'))
    };
    let all = container.files.keys().filter(inside);
    all.map(|name| file(container, name)).collect()
}

fn certificates(container: &Container, path: &str) -> Result<Vec<Certificate>, Diagnostics> {
    let all = folder(container, path)?;
    let read = |text: &String| Certificate::parse_pem(text).map_err(refuse);
    all.iter().map(read).collect()
}

impl Names {
    fn of(container: &Container) -> (&'static Self, bool) {
        let peer = container.env.contains_key(PEER.msp_id);
        (if peer { &PEER } else { &ORDERER }, peer)
    }
}

impl TlsMaterial {
    /// Reads the TLS files of a container. Fails if an environment variable or a file is missing.
    pub fn of(container: &Container) -> Result<Self, Diagnostics> {
        let (names, _) = Names::of(container);
        let read = |name: &str| {
            let path = variable(container, name)?;
            // Remove the brackets around the path. An orderer's variable for root certificates holds a list, such as `[ca.crt]`.
            file(container, path.trim_matches(['[', ']']))
        };
        Ok(Self {
            certificate: read(names.certificate)?,
            key: read(names.key)?,
            root: read(names.root)?,
        })
    }
}

impl NodeConfig {
    /// Reads a node's configuration from its container.
    ///
    /// Fails where the real program would exit: a variable or file is missing, or a certificate is not from the organization's CA.
    pub fn read(container: &Container) -> Result<Self, Diagnostics> {
        let (names, peer) = Names::of(container);
        let msp_id = variable(container, names.msp_id)?;
        let msp = variable(container, names.msp)?;
        let alone = |name: &str| {
            let mut all = folder(container, &format!("{msp}/{name}"))?.into_iter();
            match (all.next(), all.next()) {
                (Some(only), None) => Ok(only),
                _ => Err(refuse(format!("{msp}/{name} has not exactly one file"))),
            }
        };
        let options = file(container, &format!("{msp}/config.yaml")).unwrap_or_default();
        let local = OrgMsp {
            msp_id: msp_id.to_owned(),
            roots: certificates(container, &format!("{msp}/cacerts"))?,
            intermediates: certificates(container, &format!("{msp}/intermediatecerts"))?,
            admins: certificates(container, &format!("{msp}/admincerts"))?,
            node_ous: options.contains("Enable: true"),
            revoked: Vec::new(),
        };
        let certificate = alone("signcerts")?;
        let read = Certificate::parse_pem(&certificate).map_err(refuse)?;
        check::chain(&read, &local.roots, &local.intermediates).map_err(refuse)?;
        let key = PrivateKey::parse_pem(&alone("keystore")?).map_err(refuse)?;
        let tls =
            Certificate::parse_pem(&TlsMaterial::of(container)?.certificate).map_err(refuse)?;
        let genesis = match container.env.get("ORDERER_GENERAL_GENESISFILE") {
            Some(path) => {
                let bytes = container.files.get(path).cloned();
                Some(bytes.ok_or_else(|| refuse(format!("{path}: no such file")))?)
            }
            None => None,
        };
        Ok(Self {
            peer,
            identity: Identity::new(msp_id, &certificate, key).map_err(refuse)?,
            tls,
            local,
            genesis,
        })
    }
}

impl Ledger {
    /// Starts a node from its container. A node that ran before keeps the data on its volume.
    ///
    /// Fails where the real program would exit. See [`NodeConfig::read`].
    pub fn boot(&mut self, id: &str, container: &Container) -> Result<(), Diagnostics> {
        self.names.overrides.remove(id);
        if let Some(overrides) = container
            .env
            .get("CORE_PEER_DELIVERYCLIENT_ADDRESSOVERRIDES")
        {
            self.names.overrides.insert(
                id.to_owned(),
                serde_json::from_str(overrides).map_err(refuse)?,
            );
            self.redial_orderers();
        }
        self.start_node(id, NodeConfig::read(container)?)
    }
}
