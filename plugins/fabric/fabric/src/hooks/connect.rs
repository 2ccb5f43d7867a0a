//! The hook `connect`: the endpoints, variables and files with which a client reaches the network.
//!
//! The fabric-samples applications and the `peer` CLI read the variables. The files have the layout of the
//! folder `organizations` in the samples' test network.

mod endpoints;
mod files;
mod users;

use chain_plugin_sdk::connect::{Answer, Arguments, Location, Variable};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Subject, Topology};
use fabric_service::fault::at as fault_at;
use fabric_service::{Network, extra, item, kind};
use serde_json::json;

use self::endpoints::Route;
use self::files::{Files, OrgFolder};
use crate::operations::identities::profile::{self, Addresses};
use crate::operations::secrets_of;
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "connect";

/// Returns the hook's entry for the plugin's descriptor.
pub fn description() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "report the endpoints, certificates and user identity for an application"
            .to_owned(),
        hook: NAME.to_owned(),
        secrets: vec![item::KEY.to_owned()],
        secrets_of: secrets_of(&[item::KEY]),
        ..Operation::default()
    }
}

/// Describes the connection for the users in the arguments. The variables describe the first user.
///
/// Fails if a named user does not exist, or if credentials are requested and a user's key is not readable.
pub fn connect(all: Topology, what: &Request, host: &dyn Host) -> Result<Report, Diagnostics> {
    let args: Arguments = serde_json::from_str(&what.args).map_err(fault_at("args", ""))?;
    let network = Network::new(all)?;
    let users = users::select(&network, args.user.as_deref())?;
    let mut orgs: Vec<&Subject> = Vec::new();
    for user in &users {
        let org = network.parent(user)?;
        if !orgs.iter().any(|known| known.id == org.id) {
            orgs.push(org);
        }
    }
    if orgs.is_empty() {
        let mut peers = network.of_kind(kind::PEER).filter(|peer| !peer.foreign);
        orgs.extend(peers.next().map(|peer| network.parent(peer)).transpose()?);
    }
    let routes = endpoints::routes(&network, host, &orgs)?;
    let mut connection = Connection {
        network: &network,
        host,
        args: &args,
        routes: &routes,
        files: Files::default(),
    };
    let mut variables = Vec::new();
    for (index, org) in orgs.iter().enumerate() {
        let org_variables = connection.add_org(org, &users)?;
        if index == 0 {
            variables = org_variables;
        }
    }
    variables.extend(connection.add_orderer()?);
    let answer = Answer {
        variables,
        files: connection.files.into_list(),
        endpoints: routes.iter().map(|route| route.endpoint.clone()).collect(),
        snippets: Vec::new(),
        users: users::names(&network),
    };
    let mut notes = users::notes(&network, host, &users, args.credentials)?;
    let used = routes
        .iter()
        .filter(|route| orgs.iter().any(|org| org.id == route.org.id));
    notes.extend(used.filter_map(|route| route.renewal_note(&network)));
    Ok(Report {
        notes,
        ..report("", &json!(answer))
    })
}

/// Collects the files that the `connect` hook returns, such as certificates and connection profiles.
struct Connection<'a> {
    network: &'a Network,
    host: &'a dyn Host,
    args: &'a Arguments,
    routes: &'a [Route<'a>],
    files: Files,
}

impl Connection<'_> {
    /// Adds the files of an organization. Also adds the files of each entry of `users` that belongs to this organization.
    /// Returns the environment variables for the organization's first user.
    fn add_org(&mut self, org: &Subject, users: &[&Subject]) -> Result<Vec<Variable>, Diagnostics> {
        let folder = OrgFolder::of(org, self.host)?;
        self.files.add_authorities(&folder);
        let mut msp_folders = Vec::new();
        for user in users {
            if user.parent.as_ref() == Some(&org.id) {
                let key = self.args.credentials.then(|| users::key(self.host, user));
                let identity = users::identity(self.network, self.host, user, key.transpose()?)?;
                msp_folders.push(self.files.add_user(&folder, user, identity));
            }
        }
        let mut variables = channel_variables(self.network, org)?;
        variables.extend([
            Variable::new("MSP_ID", &folder.identity.msp_id),
            Variable::path("CRYPTO_PATH", &folder.path),
        ]);
        let mut cli = vec![Variable::new(
            "CORE_PEER_LOCALMSPID",
            &folder.identity.msp_id,
        )];
        if let Some(msp) = msp_folders.first() {
            variables.push(Variable::path(
                "CERT_DIRECTORY_PATH",
                format!("{msp}/signcerts"),
            ));
            if self.args.credentials {
                variables.push(Variable::path(
                    "KEY_DIRECTORY_PATH",
                    format!("{msp}/keystore"),
                ));
            }
            cli.push(Variable::path("CORE_PEER_MSPCONFIGPATH", msp));
        }
        let mut routes = self.routes.iter();
        if let Some(peer) =
            routes.find(|route| route.node.kind == kind::PEER && route.org.id == org.id)
        {
            let address = self.args.address(&peer.endpoint);
            let tls_ca = self.files.add_peer(&folder, peer.node);
            let profile = self.files.add_profile(&folder, org, self.profile(org)?);
            variables.extend([
                Variable::new("PEER_ENDPOINT", &address),
                Variable::new("PEER_HOST_ALIAS", peer.tls_name(self.args.location)),
                Variable::path("TLS_CERT_PATH", &tls_ca),
                Variable::path("CONNECTION_PROFILE", profile),
            ]);
            let cli_address = match self.args.location {
                Location::Cluster => &peer.cli_address,
                Location::Local => &address,
            };
            cli.extend([
                Variable::new("CORE_PEER_ADDRESS", cli_address),
                Variable::new("CORE_PEER_TLS_ENABLED", "true"),
                Variable::path("CORE_PEER_TLS_ROOTCERT_FILE", tls_ca),
            ]);
        }
        if self.args.location == Location::Local {
            self.files.add_other_names(&folder);
        }
        variables.extend(cli);
        Ok(variables)
    }

    /// Adds the TLS CA of this party's first orderer, and returns the orderer's variables.
    fn add_orderer(&mut self) -> Result<Vec<Variable>, Diagnostics> {
        let mut routes = self.routes.iter();
        let Some(orderer) = routes.find(|route| route.node.kind == kind::ORDERER) else {
            return Ok(Vec::new());
        };
        let folder = OrgFolder::of(orderer.org, self.host)?;
        Ok(vec![
            Variable::new("ORDERER_ADDRESS", self.args.address(&orderer.endpoint)),
            Variable::path("ORDERER_CA", self.files.add_authorities(&folder)),
        ])
    }

    /// The connection profile of an organization, with addresses that work where the application runs.
    fn profile(&self, org: &Subject) -> Result<String, Diagnostics> {
        let forwarded = self.routes.iter().map(|route| {
            let target = profile::Target {
                address: self.args.address(&route.endpoint),
                tls_name: route.tls_name(Location::Local).to_owned(),
            };
            (route.node.id.clone(), target)
        });
        let addresses = match self.args.location {
            Location::Cluster => Addresses::Cluster,
            Location::Local => Addresses::Forwarded(forwarded.collect()),
        };
        profile::json_text(self.network, self.host, org, addresses)
    }
}

/// Returns the variables with the names of a channel and a chaincode.
/// Uses the first chaincode in the organization's channels, and that chaincode's channel.
/// If there is no chaincode, returns only the name of the first channel.
fn channel_variables(network: &Network, org: &Subject) -> Result<Vec<Variable>, Diagnostics> {
    let mut channels = Vec::new();
    for channel in network.of_kind(kind::CHANNEL) {
        if extra::of::<extra::Channel>(channel)?.orgs.contains(&org.id) {
            channels.push(channel);
        }
    }
    for chaincode in network.of_kind(kind::CHAINCODE) {
        let about: extra::Chaincode = extra::of(chaincode)?;
        if let Some(channel) = channels.iter().find(|channel| channel.id == about.channel) {
            return Ok(vec![
                Variable::new("CHANNEL_NAME", &channel.name),
                Variable::new("CHAINCODE_NAME", about.name),
            ]);
        }
    }
    let first = channels.first();
    Ok(Vec::from_iter(first.map(|channel| {
        Variable::new("CHANNEL_NAME", &channel.name)
    })))
}
