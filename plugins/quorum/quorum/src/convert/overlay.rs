//! Splits a service's settings into a shared part under `services`, and overrides under each node.

use serde_json::{Map, Value, json};

/// The option that holds extra command-line arguments.
pub const ARGUMENTS: &str = "extraArgs";

/// One node's settings for a service.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct NodeService {
    /// The image reference.
    pub image: String,
    /// The plugin's options.
    pub options: Map<String, Value>,
}

/// The error for nodes that disagree on a chain-wide setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValuesDiffer;

impl NodeService {
    fn arguments(&self) -> Vec<String> {
        let all = self.options.get(ARGUMENTS).and_then(Value::as_array);
        let words = all.into_iter().flatten().filter_map(Value::as_str);
        words.map(str::to_owned).collect()
    }
}

/// Removes a numeric flag from a command line. Returns its value and the remaining arguments.
fn take_argument(arguments: &[String], name: &str) -> (Option<u64>, Vec<String>) {
    let (mut value, mut left) = (None, Vec::new());
    let mut all = arguments.iter().peekable();
    while let Some(argument) = all.next() {
        let (key, given) = match argument.split_once('=') {
            Some((key, given)) => (key, Some(given)),
            None => (argument.as_str(), None),
        };
        let given = given.or_else(|| all.peek().map(|next| next.as_str()));
        match given.and_then(|given| given.parse().ok()) {
            Some(number) if key == name => {
                value = Some(number);
                if key == argument {
                    all.next();
                }
            }
            _ => left.push(argument.clone()),
        }
    }
    (value, left)
}

/// A service of a chain, with its settings for each node.
#[derive(Debug)]
pub struct Overlay {
    plugin: &'static str,
    nodes: Vec<NodeService>,
    /// The index of the node that supplies the defaults: its settings are written once for all nodes.
    reference_node: usize,
    /// Options that belong to the chain and to no single node.
    chain: Map<String, Value>,
}

impl Overlay {
    /// Creates the service of `plugin` from each node's settings. The settings of `reference_node` become the shared settings.
    pub fn new(plugin: &'static str, nodes: Vec<NodeService>, reference_node: usize) -> Self {
        Self {
            plugin,
            nodes,
            reference_node,
            chain: Map::new(),
        }
    }

    /// Sets a chain-wide option.
    pub fn chain_option(&mut self, name: &str, value: Value) {
        self.chain.insert(name.to_owned(), value);
    }

    /// Sets an option for one node only.
    pub fn own_option(&mut self, node: usize, name: &str, value: Value) {
        if let Some(node) = self.nodes.get_mut(node) {
            node.options.insert(name.to_owned(), value);
        }
    }

    /// Removes a flag from all nodes and returns its value. If the values differ, fails and leaves the arguments unchanged.
    pub fn common_argument(&mut self, name: &str) -> Result<Option<u64>, ValuesDiffer> {
        let mut values: Vec<Option<u64>> = Vec::new();
        let mut left = Vec::new();
        for node in &self.nodes {
            let arguments = node.arguments();
            let (value, rest) = take_argument(&arguments, name);
            values.push(value);
            left.push(rest);
        }
        let first = values.first().copied().flatten();
        if values.iter().any(|value| *value != first) {
            return Err(ValuesDiffer);
        }
        if first.is_some() {
            for (node, rest) in self.nodes.iter_mut().zip(left) {
                node.options.insert(ARGUMENTS.to_owned(), json!(rest));
            }
        }
        Ok(first)
    }

    /// Builds the service's entry in the top-level `services` section of `chain.yaml`. The entry holds the settings that all nodes share.
    pub fn base(&self) -> Value {
        let reference_node = self
            .nodes
            .get(self.reference_node)
            .cloned()
            .unwrap_or_default();
        let mut options = self.chain.clone();
        // Omit an empty list from the shared settings, because it is the default. An empty list is written only as a node's override of a
        // different shared list.
        let shared = self.shared(&reference_node).into_iter();
        options.extend(shared.filter(|(_, value)| *value != json!([])));
        let mut base = json!({"plugin": self.plugin, "image": reference_node.image});
        if let (false, Some(base)) = (options.is_empty(), base.as_object_mut()) {
            base.insert("options".to_owned(), Value::Object(options));
        }
        base
    }

    /// Builds the entry under a node's `services`, with the settings that differ from the shared ones. Returns `None` if none differ.
    pub fn overrides(&self, index: usize) -> Option<Value> {
        let node = self.nodes.get(index)?;
        let reference_node = self.nodes.get(self.reference_node)?;
        let shared = self.shared(reference_node);
        let mut over = Map::new();
        if node.image != reference_node.image {
            over.insert("image".to_owned(), json!(node.image));
        }
        let differs = |(name, value): &(&String, &Value)| shared.get(*name) != Some(*value);
        let options: Map<String, Value> = node
            .options
            .iter()
            .filter(differs)
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        if !options.is_empty() {
            over.insert("options".to_owned(), Value::Object(options));
        }
        (!over.is_empty()).then_some(Value::Object(over))
    }

    /// Returns the options to share between all nodes, with the values of `reference_node`. An option is shared if every node sets it, even
    /// to different values. Options that refer to files, such as key files, are never shared.
    fn shared(&self, reference_node: &NodeService) -> Map<String, Value> {
        let everywhere = |name: &str| {
            self.nodes
                .iter()
                .all(|node| node.options.contains_key(name))
        };
        let secret = |name: &str| name.ends_with("File");
        reference_node
            .options
            .iter()
            .filter(|(name, _)| everywhere(name) && !secret(name))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }
}
