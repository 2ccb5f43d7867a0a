//! Handles optional settings that must be unique across chains, such as the first node port or a chain ID.
//!
//! The first chain gets the plugin's default, which docs and scripts rely on. If another chain already uses the default, the host picks
//! an unused value and treats it as user input. The chain's state stores that value in `chosen`. The chain therefore keeps the value
//! even if the chain file omits it, and also after `delete`.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use sha2::{Digest as _, Sha256};

use super::options::properties;
use super::resolve::{Resolved, ResolvedService, STACK_ROLE, split_key};
use crate::manifest::Finished;
use chain_model::node_ports::fixed_node_ports;
use chain_model::spec::{ChainSpec, Services};
use chain_model::state::Head;
use chain_runtime::flags::kebab;

/// The schema keyword for an option whose value must be unique across chains. The keyword's value names the type of the unique value,
/// such as `nodeport`.
pub const CLAIM_KEY: &str = "x-chain-claim";

/// The prefix of the strings that reserve a node port for a chain. The full form is `nodeport/CLUSTER/PORT`.
pub const NODE_PORT: &str = "nodeport";

/// The JSON pointer of the first node port in the spec.
pub const FIRST_PORT: &str = "/expose/port";

/// The JSON pointer of the type of the published Services in the spec.
pub(crate) const SERVICE_TYPE: &str = "/expose/type";

/// The largest offset that the host adds to a default number, such as a chain ID, when another chain already uses that number.
const SPREAD: u64 = 1_000_000;

/// The values that the host picked because another chain already uses the default. The map key is the setting's JSON pointer, relative
/// to `spec`.
pub type ChosenValues = BTreeMap<String, Value>;

/// The user setting that determines a value that must be unique across chains, such as a node port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The JSON pointer in the spec, such as `/expose/port` or `/services/client/options/chainId`.
    pub place: String,
    /// The command-line flag, such as `--expose-port`.
    pub flag: String,
    /// Whether the user set the value. If not, the host may choose another value.
    pub given: bool,
}

/// Returns the type of a reserved value (`claim`). For example, returns `nodeport` for `nodeport/CLUSTER/PORT`.
fn claim_kind(claim: &str) -> &str {
    claim.split('/').next().unwrap_or(claim)
}

/// Returns whether a reserved value (`claim`) is a node port. The API server itself ensures that node ports are unique.
pub fn is_node_port(claim: &str) -> bool {
    claim_kind(claim) == NODE_PORT
}

/// Returns whether the chain has already reserved a value of the same type as `claim`, such as a chain ID. If so, the value must not
/// change, because clients may rely on it.
pub fn is_settled(claim: &str, head: Option<&Head>) -> bool {
    head.is_some_and(|head| {
        let written = if is_node_port(claim) {
            head.applied
        } else {
            head.revision
        };
        written > 0
            && head
                .claims
                .iter()
                .any(|recorded| claim_kind(recorded) == claim_kind(claim))
    })
}

/// Returns a reservation string, `nodeport/CLUSTER/PORT`, for each explicit `nodePort` in the Services. Includes ports that no plugin
/// declares.
pub(crate) fn node_port_claims(objects: &[Finished]) -> impl Iterator<Item = String> {
    let services = objects
        .iter()
        .filter_map(|finished| finished.of_kind("Service"));
    services.flat_map(|object| {
        let ports = fixed_node_ports(&object.value).into_iter();
        ports.map(move |port| format!("{NODE_PORT}/{}/{port}", object.cluster))
    })
}

/// Finds the option of `service` that sets a given type of unique value, such as `nodeport`. Returns the option's name and schema.
fn option_for_claim<'a>(
    service: &'a ResolvedService,
    claim_kind: &str,
) -> Option<(&'a str, &'a Value)> {
    properties(&service.plugin.descriptor.options)
        .find(|(_, schema)| schema.get(CLAIM_KEY).and_then(Value::as_str) == Some(claim_kind))
        .map(|(name, schema)| (name.as_str(), schema))
}

/// The JSON pointer of an option below `spec`.
pub fn place_of(service: &ResolvedService, option: &str) -> String {
    if service.role == STACK_ROLE {
        format!("/options/{option}")
    } else {
        format!("/services/{}/options/{option}", service.key())
    }
}

/// Splits a pointer from [`place_of`] into the service key ("" for the stack) and the option name.
fn split_place(place: &str) -> Option<(&str, &str)> {
    match place.strip_prefix("/options/") {
        Some(option) => Some(("", option)),
        None => place.strip_prefix("/services/")?.rsplit_once("/options/"),
    }
}

/// Returns the options of a service in the spec.
fn options_in<'a>(spec: &'a mut ChainSpec, key: &str) -> Option<&'a mut Map<String, Value>> {
    if key.is_empty() {
        return Some(&mut spec.options);
    }
    let (role, instance) = split_key(key);
    if role == chain_runtime::addon::ROLE && spec.addon(instance).is_some() {
        let mut addons = spec.addons.iter_mut();
        let entry = addons.find(|addon| addon.name.as_deref() == Some(instance))?;
        return Some(&mut entry.options);
    }
    match spec.services.get_mut(role)? {
        Services::Name(_) => None,
        Services::One(one) => Some(&mut one.options),
        Services::Many(many) => many
            .iter_mut()
            .find(|service| service.name.as_deref().unwrap_or(role) == instance)
            .map(|service| &mut service.options),
    }
}

impl Resolved {
    /// Finds the user setting that determines a reserved value (`claim`), such as `--expose-port` for a node port. Returns `None` if
    /// there is no such setting. `exists` is true for an existing chain, whose spec also contains the stack's defaults. In that case,
    /// only a non-default value counts as set by the user.
    pub fn source_of(&self, claim: &str, exists: bool) -> Option<Source> {
        if is_node_port(claim) {
            return Some(self.source_of_ports(exists));
        }
        self.all().find_map(|service| {
            let (name, _) = option_for_claim(service, claim_kind(claim))?;
            let place = place_of(service, name);
            let flag = if service.role == STACK_ROLE {
                format!("--{}", kebab(name))
            } else if service.is_addon() {
                format!("--addon-option {}.{name}", service.instance)
            } else {
                format!("--{}-{}", kebab(&service.role), kebab(name))
            };
            let given =
                service.options.public.contains_key(name) && !self.chosen.contains_key(&place);
            Some(Source { place, flag, given })
        })
    }

    fn source_of_ports(&self, exists: bool) -> Source {
        let place = FIRST_PORT.to_owned();
        let said = self.spec.expose.port.is_some() && !self.chosen.contains_key(FIRST_PORT);
        match self.stack_port_option(exists) {
            Some((name, _)) if !said => Source {
                place,
                flag: format!("--{}", kebab(name)),
                given: true,
            },
            _ => Source {
                place,
                flag: "--expose-port".to_owned(),
                given: said,
            },
        }
    }

    /// Returns the name and value of the stack option for the first node port, if the user set that option.
    fn stack_port_option(&self, exists: bool) -> Option<(&str, &Value)> {
        let (name, schema) = option_for_claim(&self.stack, NODE_PORT)?;
        let value = self.stack.options.public.get(name)?;
        let usual = schema.get("default") == Some(value);
        (self.given.contains(name) && !(exists && usual)).then_some((name, value))
    }

    /// Returns the first node port, if the spec or a stack option sets it.
    pub fn first_port(&self) -> Option<u16> {
        self.spec.expose.port.or_else(|| {
            let (name, _) = option_for_claim(&self.stack, NODE_PORT)?;
            let port = self.stack.options.public.get(name)?.as_u64()?;
            u16::try_from(port).ok()
        })
    }

    /// Returns `Some` if the request sets the option at the JSON pointer `place`. The value is true if a flag sets it.
    pub(crate) fn listing(&self, place: &str) -> Option<bool> {
        let (key, option) = split_place(place)?;
        let mut services = self.services.iter();
        let service = match key {
            "" => &self.stack,
            _ => services.find(|service| service.key() == key)?,
        };
        let listed = &service.options.listed;
        listed.get(&format!("options/{option}")).copied()
    }

    /// Sets the spec field at the JSON pointer `place` to `value`, as if the user had set it. A null `value` removes the option.
    pub fn choose(&mut self, place: &str, value: &Value) {
        if place == FIRST_PORT {
            self.spec.expose.port = value.as_u64().and_then(|port| u16::try_from(port).ok());
        } else if place == SERVICE_TYPE {
            self.spec.expose.kind = value.as_str().map(str::to_owned);
        } else if let Some((key, option)) = split_place(place) {
            let mut services: Vec<&mut ResolvedService> = Vec::new();
            if key.is_empty() {
                services.push(&mut self.stack);
            } else {
                services.extend(
                    self.services
                        .iter_mut()
                        .filter(|service| service.key() == key),
                );
                let nodes = self.spec.node_entries();
                let inherits = |index: usize| {
                    let own = nodes.get(index).and_then(|node| node.services.get(key));
                    own.is_none_or(|own| !own.options.contains_key(option))
                };
                let of_nodes = self.overrides.iter_mut();
                services.extend(
                    of_nodes
                        .filter(|((index, of), _)| of == key && inherits(*index))
                        .map(|(_, service)| service),
                );
            }
            // Ignore an option that names an existing Kubernetes object. Only the user may give a plugin access to such an object.
            if services.iter().any(|service| {
                crate::options::referenced_kind(&service.plugin.descriptor.options, option)
                    .is_some()
            }) {
                return;
            }
            let safe = services.iter().try_fold(value.clone(), |value, service| {
                let property = chain_model::object::get(
                    &service.plugin.descriptor.options,
                    &["properties", option],
                );
                crate::options::without_path(property.unwrap_or_default(), &value)
            });
            let Some(value) = safe else { return };
            let resolved = services
                .into_iter()
                .map(|service| &mut service.options.public);
            for options in resolved.chain(options_in(&mut self.spec, key)) {
                if value.is_null() {
                    options.remove(option);
                } else {
                    options.insert(option.to_owned(), value.clone());
                }
            }
        }
        self.chosen.insert(place.to_owned(), value.clone());
    }

    /// Reapplies the values that the host picked for this chain earlier, such as a node port. Skips each setting that the user or this
    /// run has set to a different value.
    pub fn restore_chosen(&mut self, chosen: &ChosenValues) {
        for (place, value) in chosen {
            if !self.chosen.contains_key(place) && !self.user_sets_other_value(place, value) {
                self.choose(place, value);
            }
        }
    }

    fn user_sets_other_value(&mut self, place: &str, value: &Value) -> bool {
        let differs = |said: Option<&Value>| said.is_some_and(|said| said != value);
        if place == FIRST_PORT {
            let port = self.spec.expose.port.map(Value::from);
            let by_option = differs(self.stack_port_option(true).map(|(_, value)| value));
            if by_option && port.as_ref() == Some(value) {
                // This port comes from the last revision's spec, and the user now overrides it with the stack's option.
                self.spec.expose.port = None;
            }
            return by_option || differs(port.as_ref());
        }
        let said = split_place(place).and_then(|(key, option)| {
            let service = self.all().find(|service| {
                service.key() == key || (key.is_empty() && service.role == STACK_ROLE)
            })?;
            service.options.public.get(option)
        });
        differs(said)
    }

    /// Proposes another number when a unique value (`claim`), such as a chain ID, is already in use. Adds an offset to the number at
    /// the end of `claim`. The offset depends only on the chain's name and namespace, so a recreated chain gets the same number.
    /// Returns `None` if the result would exceed the option's `maximum`.
    pub fn another(&self, claim: &str) -> Option<Value> {
        let taken: u64 = claim.rsplit('/').next()?.parse().ok()?;
        let digest = Sha256::digest(format!("{}/{}", self.namespace, self.chain));
        let hash = digest
            .iter()
            .take(7)
            .fold(0, |hash, byte| (hash << 8) | u64::from(*byte));
        let number = taken.checked_add(1 + hash % SPREAD)?;
        let schema = self
            .all()
            .find_map(|service| option_for_claim(service, claim_kind(claim)))?
            .1;
        let most = schema.get("maximum").and_then(Value::as_u64);
        (number <= most.unwrap_or(u64::MAX)).then(|| Value::from(number))
    }
}

#[cfg(test)]
mod tests;
