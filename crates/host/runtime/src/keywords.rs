//! The `x-chain-*` keywords of a descriptor, as types. A keyword with a value of another type counts as absent.
//!
//! A keyword that holds rules, such as `x-chain-reserved`, has its type beside the code that applies the rules.

use std::collections::BTreeMap;

use chain_diagnostic::{Text, text};
use chain_model::object::get;
use chain_plugin_sdk::descriptor::Operation;
use serde_json::Value;

use crate::Plugin;

/// The keywords of a plugin, including those of its base.
#[derive(Debug)]
pub struct Keywords {
    /// The role of the service that runs the stack's node software.
    pub program: Option<String>,
    /// The keywords of each option, by the option's name.
    pub options: BTreeMap<String, OptionKeywords>,
}

/// The keywords of one option.
#[derive(Debug)]
pub struct OptionKeywords {
    /// The part of an existing chain that a new value affects, if that is not the whole chain.
    pub applies_to: Option<String>,
    /// The option that extends a new value to the whole chain.
    pub enabled_by: Option<String>,
    /// What to do instead of changing the option.
    pub change_hint: Option<PluginHint>,
    /// What to do if the name of an object is taken.
    pub name_taken: Option<PluginHint>,
    /// The value that keeps the chain in one namespace.
    pub single_namespace: Option<String>,
    /// Whether the option publishes the peer ports.
    pub exposes_peers: bool,
    /// Whether the plugin compares the secret value with the stored one.
    pub is_compared: bool,
}

/// The keywords in an operation's `args`.
#[derive(Debug, Clone, Copy)]
pub struct OperationKeywords<'a> {
    /// Whether the operation gets the addresses for clients outside the cluster.
    pub needs_addresses: bool,
    /// Whether the operation gets the credentials with which the host calls a node.
    pub authenticates: bool,
    /// Whether the operation also gets the keys of removed subjects.
    pub sees_removed: bool,
    /// Whether `run` omits the operation from its list.
    pub is_hidden: bool,
    /// Whether the operation accepts the argument `undo`.
    pub accepts_undo: bool,
    /// The effect that cannot be undone.
    pub irreversible: Option<&'a str>,
}

/// Advice that a plugin wrote. It has no `Display`, because users paste hints: its only text names a third-party plugin as the author.
#[derive(Debug, Clone)]
pub struct PluginHint {
    third_party: Option<String>,
    advice: String,
}

impl PluginHint {
    /// Returns the hint. `format` fills in the placeholders of the plugin's advice.
    pub fn text(&self, format: impl FnOnce(&str) -> Text) -> Text {
        let advice = format(&self.advice);
        match &self.third_party {
            Some(plugin) => text!("plugin {plugin} suggests: {advice}"),
            None => advice,
        }
    }
}

impl Plugin {
    /// Wraps advice that contains text of this plugin.
    pub fn hint(&self, advice: &str) -> PluginHint {
        PluginHint {
            third_party: (!self.is_built_in()).then(|| self.name().to_owned()),
            advice: advice.to_owned(),
        }
    }
}

impl Keywords {
    pub(crate) fn parse(plugin: &Plugin) -> Self {
        let schema = &plugin.descriptor.options;
        let options = get(schema, &["properties"])
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        let options = options.map(|(name, schema)| {
            let owned = |keyword| string(schema, keyword).map(str::to_owned);
            let hint = |keyword| {
                Some(plugin.hint(string(schema, keyword).filter(|advice| !advice.is_empty())?))
            };
            let keywords = OptionKeywords {
                applies_to: owned("x-chain-applies-to"),
                enabled_by: owned("x-chain-enabled-by"),
                change_hint: hint("x-chain-change-hint"),
                name_taken: hint("x-chain-name-taken"),
                single_namespace: owned("x-chain-single-namespace"),
                exposes_peers: schema.get("x-chain-exposes-peers").is_some(),
                is_compared: is_set(schema, "x-chain-compared"),
            };
            (name.clone(), keywords)
        });
        Self {
            program: string(schema, "x-chain-program").map(str::to_owned),
            options: options.collect(),
        }
    }
}

impl<'a> OperationKeywords<'a> {
    /// Reads the keywords of an operation.
    pub fn of(operation: &'a Operation) -> Self {
        let args = &operation.args;
        Self {
            needs_addresses: is_set(args, "x-chain-addresses"),
            authenticates: is_set(args, crate::AUTHENTICATES),
            sees_removed: is_set(args, "x-chain-removed"),
            is_hidden: is_set(args, "x-chain-hidden"),
            accepts_undo: is_set(args, "x-chain-undo"),
            irreversible: string(args, "x-chain-irreversible"),
        }
    }
}

/// Returns whether an option's value is stored in a Secret.
pub fn is_secret(schema: &Value) -> bool {
    is_set(schema, "x-chain-secret")
}

fn is_set(schema: &Value, keyword: &str) -> bool {
    schema.get(keyword) == Some(&Value::Bool(true))
}

fn string<'a>(schema: &'a Value, keyword: &str) -> Option<&'a str> {
    schema.get(keyword)?.as_str()
}
