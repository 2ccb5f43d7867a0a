//! Besu's bootnodes, from the option or from the genesis file, and its arguments for peer discovery.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::genesis::block::File;
use quorum_service::bootnodes::{Bootnodes, Peering, host_name};
use serde_json::Value;

use crate::options::Options;

/// How a node finds peers outside the chain.
#[derive(Debug)]
pub struct Discovery {
    /// The bootnodes in effect.
    pub bootnodes: Bootnodes,
    /// The peer discovery settings that the node publishes for other plugins.
    pub peering: Peering,
    /// Whether Besu would exit because of the bootnodes in the genesis file, which it parses even without discovery.
    rejects_genesis: bool,
    is_from_genesis: bool,
}

impl Discovery {
    /// Like [`Self::of`], but a copy has no peers outside the chain.
    pub fn of_chain(nodes: &quorum_service::nodes::Nodes, options: &Options) -> Self {
        let discovery = Self::of(options);
        if nodes.extra.is_copy {
            return Self {
                bootnodes: Bootnodes::default(),
                peering: Peering::default(),
                ..discovery
            };
        }
        discovery
    }

    /// Reads the discovery settings. As in Besu, the `bootnodes` option replaces the bootnodes of the genesis file.
    pub fn of(options: &Options) -> Self {
        let listed = options.genesis.as_deref().and_then(listed_in);
        let listed = listed.unwrap_or_default();
        let of_genesis = Bootnodes::parse(&listed, "/genesis");
        let by_address = of_genesis.discoverable();
        let by_address = by_address.filter(|enode| host_name(enode).is_none());
        let rejects_genesis = by_address.count() + of_genesis.records.len() < listed.len();
        // A genesis file with `generateExtraData` does not count as imported. It is only a template for a new network.
        let is_imported = options.genesis.is_some() && !options.generate_extra_data;
        let is_from_genesis =
            is_imported && options.bootnodes.is_empty() && options.genesis_bootnodes;
        let bootnodes = if is_from_genesis {
            of_genesis
        } else {
            Bootnodes::parse(&options.bootnodes, "/bootnodes")
        };
        Self {
            peering: bootnodes.peering(is_imported),
            bootnodes,
            rejects_genesis,
            is_from_genesis,
        }
    }

    /// Refuses invalid entries in the option. Invalid entries in a genesis file only cause warnings.
    pub fn check(&self) -> Result<(), Diagnostics> {
        if self.is_from_genesis {
            return Ok(());
        }
        self.bootnodes.check()
    }

    /// The names and values of the arguments, for a node that advertises the IP address `host`.
    pub fn arguments(&self, host: String) -> Vec<(&'static str, String)> {
        let mut all = vec![("discovery-enabled", self.peering.discovery.to_string())];
        // Exclude bootnodes with an underscore in their host name from discovery, because Java rejects such URLs. These bootnodes are used
        // only as static peers.
        let enodes = self.bootnodes.discoverable();
        let enodes = enodes.filter(|enode| host_name(enode).is_none_or(|name| !name.contains('_')));
        let enodes: Vec<_> = enodes.collect();
        if self.peering.discovery || self.rejects_genesis {
            let mut urls: Vec<String> = enodes.iter().map(ToString::to_string).collect();
            urls.extend_from_slice(&self.bootnodes.records);
            all.push(("bootnodes", urls.join(",")));
        }
        if self.peering.discovery {
            all.push(("p2p-host", host));
        }
        if enodes.iter().any(|enode| host_name(enode).is_some()) {
            // Set both DNS flags. Without `Xdns-update-enabled`, Besu exits if a host name does not resolve at startup.
            let flags = ["Xdns-enabled", "Xdns-update-enabled"];
            all.extend(flags.map(|name| (name, true.to_string())));
        }
        all
    }
}

/// The entries of `config.discovery.bootnodes`. Besu ignores the case of keys.
fn listed_in(genesis: &str) -> Option<Vec<String>> {
    let fields = File::fields(genesis).ok()?;
    let mut value = &fields;
    for name in ["config", "discovery", "bootnodes"] {
        let mut entries = value.as_object()?.iter();
        value = entries.find(|(key, _)| key.eq_ignore_ascii_case(name))?.1;
    }
    let urls = value.as_array()?.iter().filter_map(Value::as_str);
    Some(urls.map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use quorum_service::fixture;
    use serde_json::json;

    use super::*;

    fn url(place: &str) -> String {
        format!("enode://{}@{place}", fixture::key(0).id())
    }

    fn arguments(in_genesis: &str, mut options: Value) -> String {
        let genesis = json!({"config": {"Discovery": {"bootNodes": [in_genesis]}}});
        options["genesis"] = json!(genesis.to_string());
        let discovery = Discovery::of(&serde_json::from_value(options).unwrap());
        let all = discovery.arguments("POD".to_owned()).into_iter();
        let all: Vec<String> = all.map(|(name, value)| format!("{name}={value}")).collect();
        all.join(" ")
    }

    #[test]
    fn a_host_name_in_the_genesis_file_enables_dns_unless_the_option_replaces_it() {
        let (name, address) = (url("boot.example:30303"), url("192.0.2.1:30303"));
        assert_eq!(
            arguments(&name, json!({})),
            format!(
                "discovery-enabled=true bootnodes={name} p2p-host=POD Xdns-enabled=true Xdns-update-enabled=true"
            )
        );
        for (in_genesis, options, expected) in [
            (name.as_str(), json!({"bootnodes": [address]}), &*address),
            ("enr:-AB_c", json!({}), "enr:-AB_c"),
        ] {
            assert_eq!(
                arguments(in_genesis, options),
                format!("discovery-enabled=true bootnodes={expected} p2p-host=POD")
            );
        }
    }

    #[test]
    fn unused_bootnodes_of_the_genesis_file_are_hidden_only_if_besu_rejects_them() {
        let off = json!({"genesisBootnodes": false});
        let unchanged = arguments(&url("192.0.2.1:30303"), off.clone());
        assert_eq!(unchanged, "discovery-enabled=false");
        let hidden = "discovery-enabled=false bootnodes=";
        assert_eq!(arguments(&url("boot.example:30303"), off), hidden);
        assert_eq!(arguments(&url("192.0.2.1:1?discport=0"), json!({})), hidden);
    }
}
