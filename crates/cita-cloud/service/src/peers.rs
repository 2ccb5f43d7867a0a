//! Renders the peer lists for v4.0.0 and v5.0.0, in which every node dials all other nodes.
//!
//! Nodes in the same namespace dial the same addresses, so they share one chain-level file that lists all nodes. Before each start of the
//! service, the run script copies that file and omits the node's own entry. The copy must be up to date: the name of a removed node no
//! longer resolves, and the service exits if such a name is in the list.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Phase;
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, RenderedBuilder, Subject, error,
};
use cita_cloud_formats::network_config::{NetworkConfig, P2P_PORT, Peer};
use serde_json::Value;

use crate::{CHAIN, Nodes, ServiceContainer};

/// The endpoint name of the peer-to-peer port.
pub const PORT: &str = "network";

/// The file name of the peer list for the primary namespace.
const LIST: &str = "peers.toml";

/// The mount path of a node's peer list.
const LIST_PATH: &str = "/etc/cita-cloud/peers.toml";

/// A cluster and a namespace.
type Site = (String, String);

/// Declares when the host calls a network plugin. Maps each phase, such as `Provision`, to the kinds of objects to call it for, such as
/// `node`. All plugins that use [`Peers`] share this map.
#[must_use]
pub fn phases() -> BTreeMap<Phase, Vec<String>> {
    let (chain, node) = (CHAIN.to_owned(), "node".to_owned());
    [
        (Phase::Provision, vec![node.clone()]),
        (Phase::Render, vec![chain, node]),
    ]
    .into()
}

/// The addresses at which the nodes of a chain dial each other.
#[derive(Debug)]
pub struct Peers {
    /// The nodes of the chain.
    pub nodes: Nodes,
    /// See [`NetworkConfig::enable_tls`].
    enable_tls: Option<bool>,
    /// Whether this plugin is configured as the network plugin of the whole chain. If only individual nodes use the plugin, the host never
    /// calls it to render chain-level files.
    is_of_chain: bool,
    /// The peer entries of all nodes. There is one list for each site (cluster and namespace) from which nodes connect.
    lists: BTreeMap<Site, OnceCell<Result<Vec<Peer>, Diagnostics>>>,
}

impl Peers {
    /// Prepares the peer lists for the network plugin named `plugin`. Each list is built on first use, because the `provision` phase does
    /// not need the lists.
    #[must_use]
    pub fn new(plugin: &str, nodes: Nodes, enable_tls: Option<bool>) -> Self {
        let extra: Value = serde_json::from_str(&nodes.topology.extra).unwrap_or_default();
        let services = extra.get("services").and_then(Value::as_array);
        let is_this = |service: &Value| service.get("plugin").is_some_and(|name| name == plugin);
        let lists = nodes.own().map(|node| (site(node), OnceCell::new()));
        Self {
            enable_tls,
            is_of_chain: services.into_iter().flatten().any(is_this),
            lists: lists.collect(),
            nodes,
        }
    }

    /// Renders the shared peer list files. There is one file for each combination of cluster and namespace in which nodes run.
    pub fn of_chain(&self) -> Result<RenderedBuilder, Diagnostics> {
        let mut builder = RenderedBuilder::new();
        for site in self.lists.keys() {
            let list = self.config(self.dialed_from(site)?.iter());
            builder = builder.file(&self.list_name(site)?, list.render_lines());
        }
        Ok(builder)
    }

    /// Renders a node's network container with its peer list.
    pub fn of_node(
        &self,
        at: &CallContext<'_>,
        mut container: ServiceContainer,
        image: &str,
    ) -> Result<RenderedBuilder, Diagnostics> {
        let this = self.nodes.subject(&at.call.subject)?;
        let site = site(this);
        let all = self.dialed_from(&site)?;
        // If the peer list changes and the node receives no new blocks, restart the service. The node may need a peer that is only in the
        // new list.
        let run = container
            .run
            .follow(LIST_PATH, NetworkConfig::FILE_NAME)
            .idle("blocks");
        container.run = run.without(self.peer(this, this)?.line());
        // Also render a `network-config.toml` that lists every node except this one. `runner_k8s` writes the same file to the node's
        // folder.
        let others = self.nodes.all().zip(all);
        let others = others.filter(|(other, _)| !std::ptr::eq(*other, this));
        let own = self.config(others.map(|(_, peer)| peer)).render();
        let mut builder = container
            .rendered_from(at, image)?
            .file(NetworkConfig::FILE_NAME, own);
        let list = if self.is_of_chain {
            at.own_of(CHAIN, &self.list_name(&site)?)
        } else {
            builder = builder.file(LIST, self.config(all.iter()).render_lines());
            at.own(LIST)
        };
        let name = container.service.name();
        Ok(builder.bind(name, LIST_PATH, list, Delivery::Live, Change::Wait))
    }

    fn config<'a>(&self, peers: impl Iterator<Item = &'a Peer>) -> NetworkConfig<'a> {
        NetworkConfig {
            enable_tls: self.enable_tls,
            port: P2P_PORT,
            peers: peers.collect(),
        }
    }

    fn list_name(&self, of: &Site) -> Result<String, Diagnostics> {
        if *of == site(self.nodes.chain()?) {
            return Ok(LIST.to_owned());
        }
        Ok(format!("peers_{}_{}.toml", of.0, of.1))
    }

    fn dialed_from(&self, from: &Site) -> Result<&[Peer], Diagnostics> {
        let nobody = || vec![error("subject", "", format!("no node found in {}", from.1))];
        let all = self.lists.get(from).ok_or_else(nobody)?.get_or_init(|| {
            let this = self.nodes.own().find(|node| site(node) == *from);
            let this = this.ok_or_else(nobody)?;
            self.nodes.all().map(|node| self.peer(this, node)).collect()
        });
        all.as_deref().map_err(Clone::clone)
    }

    fn peer(&self, from: &Subject, to: &Subject) -> Result<Peer, Diagnostics> {
        let (host, port) = self.nodes.address(Some(from), to, PORT)?;
        Ok(Peer::new(&host, port))
    }
}

fn site(subject: &Subject) -> Site {
    (subject.cluster.clone(), subject.namespace.clone())
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Content, Endpoint, File, Rendered, Source, Target, TestHost};
    use cita_cloud_formats::service::Service;
    use serde_json::json;

    use super::*;
    use crate::Run;

    /// Returns the peer lists for a test plugin that has the name "mine". The `of_chain` argument is the name of the network plugin that
    /// the chain uses.
    fn peers(of_chain: &str) -> Peers {
        let nodes = [
            ("chain", CHAIN),
            ("node", "node/a"),
            ("node", "node/b"),
            ("node", "node/c"),
        ];
        let mut topology = TestHost::topology(&nodes);
        for (node, namespace) in topology
            .subjects
            .iter_mut()
            .zip(["one", "one", "one", "two"])
        {
            node.namespace = namespace.to_owned();
            node.endpoints = vec![Endpoint {
                port: PORT.to_owned(),
                service: node.id.replace("node/", ""),
                number: 7,
                outside: None,
            }];
        }
        topology.extra = json!({"services": [{"role": "network", "plugin": of_chain}]}).to_string();
        Peers::new("mine", Nodes::new(topology), None)
    }

    fn of_node(peers: &Peers, node: &str) -> Rendered {
        let container = ServiceContainer {
            service: Service::Network,
            run: Run::new("network", &["network"]),
            ports: Vec::new(),
        };
        let call = TestHost::call(node, "network", &json!({}), &[]);
        let rendered = peers.of_node(&TestHost::new().at(&call), container, "n:1");
        rendered.unwrap().build()
    }

    fn text<'a>(files: &'a [File], name: &str) -> &'a str {
        let file = files.iter().find(|file| file.name == name).unwrap();
        let Content::Bytes(bytes) = &file.content else {
            panic!("no bytes")
        };
        std::str::from_utf8(bytes).unwrap()
    }

    #[test]
    fn each_namespace_has_its_own_addresses_and_no_node_dials_itself() {
        for (of_chain, is_shared) in [("mine", true), ("another", false)] {
            let peers = peers(of_chain);
            let shared = peers.of_chain().unwrap().build().files;
            for (node, others) in [
                ("node/a", ["b", "c.two"]),
                ("node/c", ["a.one", "b.one"]),
                ("node/b", ["a", "c.two"]),
            ] {
                let others = others.map(|host| Peer::new(host, 7));
                let expected = peers.config(others.iter());
                let rendered = of_node(&peers, node);
                assert_eq!(
                    text(&rendered.files, NetworkConfig::FILE_NAME),
                    expected.render()
                );

                let bound = rendered.bindings.last().unwrap();
                assert_eq!(bound.target, Target::Path(LIST_PATH.to_owned()));
                let Source::File(list) = &bound.source else {
                    panic!("a volume")
                };
                assert_eq!(list.subject, if is_shared { CHAIN } else { node });
                let list = text(
                    if is_shared { &shared } else { &rendered.files },
                    &list.name,
                );
                let pod: Value = serde_json::from_str(&rendered.fragments[0].body).unwrap();
                let command = pod["spec"]["containers"][0]["command"].as_array().unwrap();
                let without = command
                    .iter()
                    .skip_while(|word| *word != "--without")
                    .nth(1);
                let own = format!("{}\n", without.unwrap().as_str().unwrap());
                assert_eq!(list.replace(&own, ""), expected.render_lines());
            }
        }
    }
}
