//! Starts a node of the model from the environment variables and files of its container alone, as its program does in a pod.

use chain_plugin_sdk::{Diagnostics, error};
use fabric_identity::certificate::Certificate;
use fabric_identity::check;
use fabric_identity::identity::Identity;
use fabric_identity::key::PrivateKey;

use super::Ledger;
use super::member::OrgMsp;
use crate::pod::Container;

/// What the program of a node reads when it starts.
#[derive(Debug, Clone)]
pub struct NodeConfig {
    /// Whether it is a peer; else it is an orderer.
    pub peer: bool,
    /// Its identity.
    pub identity: Identity,
    /// Its TLS certificate.
    pub tls: Certificate,
    /// The MSP of its own organisation.
    pub local: OrgMsp,
    /// Block 0 of the system channel, for an orderer of 1.4.
    pub genesis: Option<Vec<u8>>,
}

/// The TLS certificate, key and root of a program, as PEM.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsMaterial {
    /// Its TLS certificate.
    pub certificate: String,
    /// The key of the certificate.
    pub key: String,
    /// The root of the certificate.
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
    String::from_utf8(bytes.clone()).map_err(|it| refuse(format!("{path}: {it}")))
}

/// The files in a folder, without those in its subfolders.
fn folder(container: &Container, path: &str) -> Result<Vec<String>, Diagnostics> {
    let inside = |it: &&String| {
        let rest = it.strip_prefix(path).and_then(|it| it.strip_prefix('/'));
        rest.is_some_and(|it| !it.contains('/'))
    };
    let all = container.files.keys().filter(inside);
    all.map(|it| file(container, it)).collect()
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
    /// Reads them for the program in a container.
    ///
    /// # Errors
    /// A variable that is not set, a file that is not there.
    pub fn of(container: &Container) -> Result<Self, Diagnostics> {
        let (names, _) = Names::of(container);
        let read = |name: &str| {
            let path = variable(container, name)?;
            // Orderers take a list of roots.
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
    /// Reads what the program in a container reads.
    ///
    /// # Errors
    /// What makes the program itself exit: a missing variable or file, or a certificate that is not from the organisation's CA.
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
    /// Starts the program in a container as a node. One that ran before still has the data of its volume.
    ///
    /// # Errors
    /// What makes the program itself exit: see [`NodeConfig::read`].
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
