//! Finds the folder with the network's existing certificates and private keys.
//! The folder is next to the converted files, in a parent folder, or at the path in `MSPDir`.
//! The converter sees only the file names in that folder, not their contents.

use std::collections::BTreeSet;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::companion_files::LocationListing;
use chain_plugin_sdk::descriptor::CompanionLocation;
use fabric_service::fault::refuse_with;
use fabric_service::kind;

use super::label::{distinct, label};
use super::notes::Notes;
use super::org::{Node, Org};
use super::{CONFIGTX, CRYPTO_CONFIG};

/// Returns the folders that may contain existing keys. The host lists the files in these folders. An `organizations` folder does not always
/// hold keys, because fabric-samples also keeps scripts there.
pub fn locations() -> Vec<CompanionLocation> {
    let mut locations = Vec::new();
    for format in [CRYPTO_CONFIG, CONFIGTX] {
        for folder in ["crypto-config", "organizations", "**/organizations"] {
            locations.extend([kind::ORDERER, kind::PEER].map(|group| CompanionLocation {
                format: format.to_owned(),
                named: Vec::new(),
                usual: format!("{folder}/{group}Organizations"),
            }));
        }
    }
    locations
}

/// A folder with existing identities.
#[derive(Debug)]
pub struct KeyFolder {
    /// The name of the folder.
    pub name: String,
    /// The value of the option `import`.
    pub path: String,
    /// The paths of the folder's files.
    files: BTreeSet<String>,
}

impl KeyFolder {
    /// Returns the folder that contains existing certificates and keys. Fails if both `crypto-config/` and `organizations/` contain some.
    pub fn find(listings: Vec<LocationListing>) -> Result<Option<Self>, Diagnostics> {
        let mut found: Option<Self> = None;
        for listing in listings {
            let (name, group) = listing.path.rsplit_once('/').unwrap_or_default();
            for file in listing.files.unwrap_or_default().keys() {
                let folder = found.get_or_insert_with(|| Self {
                    name: name.to_owned(),
                    path: if listing.named {
                        name.to_owned()
                    } else {
                        format!("./{name}")
                    },
                    files: BTreeSet::new(),
                });
                if folder.name != name {
                    if listing.named {
                        // Use the first folder. The MSP plugin warns about each organization that is missing from it.
                        break;
                    }
                    let message = "both crypto-config/ and organizations/ contain keys";
                    return Err(refuse_with(
                        "convert",
                        "",
                        message,
                        "rename the folder that the network does not use",
                    ));
                }
                folder.files.insert(format!("{group}/{file}"));
            }
        }
        Ok(found)
    }

    /// The names of the files and subfolders in a folder.
    fn entries(&self, folder: &str) -> BTreeSet<&str> {
        let prefix = format!("{folder}/");
        let inside = self
            .files
            .range(prefix.clone()..)
            .map_while(|path| path.strip_prefix(&prefix));
        inside.filter_map(|path| path.split('/').next()).collect()
    }

    /// The subfolders of a folder that have an MSP.
    fn members(&self, folder: &str) -> BTreeSet<&str> {
        let mut names = self.entries(folder);
        names.retain(|name| self.entries(&format!("{folder}/{name}")).contains("msp"));
        names
    }

    /// Adds the nodes and users that appear only in the key folder, for example from `cryptogen extend` or a Fabric CA.
    pub fn complete(&self, orgs: &mut [Org<'_>], notes: &mut Notes) {
        for group in [kind::ORDERER, kind::PEER] {
            for domain in self.members(&format!("{group}Organizations")) {
                let path = format!("{group}Organizations/{domain}");
                let candidates = orgs.iter_mut().filter(|org| org.domain == domain);
                let Some(org) =
                    candidates.max_by_key(|org| org.ordering == (group == kind::ORDERER))
                else {
                    notes.inform_about_all(&format!(
                        "{}/{path} is not imported: no converted organization has this domain",
                        self.name
                    ));
                    continue;
                };
                org.node_ous = self.files.contains(&format!("{path}/msp/config.yaml"));
                let mut peers = self.members(&format!("{path}/peers"));
                for name in org.orderers.iter().flatten().flat_map(|node| &node.known) {
                    peers.remove(name.as_str());
                }
                add_nodes(&mut org.peers, peers);
                if org.ordering {
                    add_nodes(&mut org.orderers, self.members(&format!("{path}/orderers")));
                }
                let users = self
                    .members(&format!("{path}/users"))
                    .into_iter()
                    .filter_map(|folder| folder.split('@').next());
                org.imported_users
                    .extend(users.filter(|name| *name != "Admin").map(str::to_owned));
            }
        }
    }
}

fn add_nodes(nodes: &mut Option<Vec<Node>>, folders: BTreeSet<&str>) {
    for folder in folders {
        let nodes = nodes.get_or_insert_default();
        if nodes
            .iter()
            .any(|node| node.known.iter().any(|name| name == folder))
        {
            continue;
        }
        let mut taken = nodes.iter().map(|node| node.name.clone()).collect();
        let name = label(folder.split('.').next().unwrap_or(folder), "node");
        nodes.push(Node {
            name: distinct(&mut taken, &[name]),
            known: vec![folder.to_owned()],
            sans: vec![folder.to_owned()],
            anchor: false,
        });
    }
}
