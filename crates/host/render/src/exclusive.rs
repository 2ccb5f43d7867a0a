//! Values that no two chains may share, and that the user may leave open: the first node port, a number such as a chain id.
//!
//! Plugins have a default for each, which docs and scripts use, and the first chain gets it. When another chain has it already,
//! the host chooses a free value, as if the user had set it. The head stores it (`chosen`), so the chain keeps it when the file
//! does not set it, and after `delete`.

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

/// The key in an option's schema that names the kind of claim which the option's value decides, such as `nodeport`.
pub const CLAIM_KEY: &str = "x-chain-claim";

/// The kind of claims on node ports: `nodeport/CLUSTER/PORT`.
pub const NODE_PORT: &str = "nodeport";

/// Where the first node port stands in the spec.
pub const FIRST_PORT: &str = "/expose/port";

/// How far a chosen number is from the default at most.
const SPREAD: u64 = 1_000_000;

/// Values by their JSON pointers below `spec`.
pub type ChosenValues = BTreeMap<String, Value>;

/// Where the user sets the value that decides a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// In the spec: `/expose/port`, `/services/client/options/chainId`.
    pub place: String,
    /// On the command line: `--expose-port`.
    pub flag: String,
    /// Whether the user set it; if not, the host may choose another value.
    pub given: bool,
}

/// The kind of a claim: the part before the first `/`.
fn claim_kind(claim: &str) -> &str {
    claim.split('/').next().unwrap_or(claim)
}

/// Whether a claim is about a node port: the server itself sees to it that a port is given once.
pub fn is_node_port(claim: &str) -> bool {
    claim_kind(claim) == NODE_PORT
}

/// Whether the chain has a claim of this kind already. Clients may rely on its value, so it must not change.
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
                .any(|it| claim_kind(it) == claim_kind(claim))
    })
}

/// The claims for all node ports that are fixed in objects, also where the plugins do not declare them.
pub fn node_port_claims(objects: &[Finished]) -> impl Iterator<Item = String> {
    let services = objects.iter().filter_map(|it| it.of_kind("Service"));
    services.flat_map(|object| {
        let ports = fixed_node_ports(&object.value).into_iter();
        ports.map(move |port| format!("{NODE_PORT}/{}/{port}", object.cluster))
    })
}

/// The option of a service whose value decides claims of this kind.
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

/// The service's key, "" for the stack, and the option's name of a place that [`place_of`] made.
fn split_place(place: &str) -> Option<(&str, &str)> {
    match place.strip_prefix("/options/") {
        Some(option) => Some(("", option)),
        None => place.strip_prefix("/services/")?.rsplit_once("/options/"),
    }
}

/// The options of a service as they stand in the spec.
fn options_in<'a>(spec: &'a mut ChainSpec, key: &str) -> Option<&'a mut Map<String, Value>> {
    if key.is_empty() {
        return Some(&mut spec.options);
    }
    let (role, instance) = split_key(key);
    if role == chain_runtime::addon::ROLE && spec.addon(instance).is_some() {
        let mut addons = spec.addons.iter_mut();
        let entry = addons.find(|it| it.name.as_deref() == Some(instance))?;
        return Some(&mut entry.options);
    }
    match spec.services.get_mut(role)? {
        Services::Name(_) => None,
        Services::One(one) => Some(&mut one.options),
        Services::Many(many) => many
            .iter_mut()
            .find(|it| it.name.as_deref().unwrap_or(role) == instance)
            .map(|it| &mut it.options),
    }
}

impl Resolved {
    /// Where the user can set the value that decides `claim`; none when no option does. The spec of a chain that `exists` has the
    /// stack's defaults written out, so only a value that differs from its default counts as set by the user.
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

    /// The first node port, if the user sets it by an option of the stack.
    fn stack_port_option(&self, exists: bool) -> Option<(&str, &Value)> {
        let (name, schema) = option_for_claim(&self.stack, NODE_PORT)?;
        let value = self.stack.options.public.get(name)?;
        let usual = schema.get("default") == Some(value);
        (self.given.contains(name) && !(exists && usual)).then_some((name, value))
    }

    /// The first node port, if the spec or an option of the stack has it.
    pub fn first_port(&self) -> Option<u16> {
        self.spec.expose.port.or_else(|| {
            let (name, _) = option_for_claim(&self.stack, NODE_PORT)?;
            let port = self.stack.options.public.get(name)?.as_u64()?;
            u16::try_from(port).ok()
        })
    }

    /// Sets a value, as if the user had set it. Null removes an option.
    pub fn choose(&mut self, place: &str, value: &Value) {
        if place == FIRST_PORT {
            self.spec.expose.port = value.as_u64().and_then(|it| u16::try_from(it).ok());
        } else if let Some((key, option)) = split_place(place) {
            let mut services: Vec<&mut ResolvedService> = Vec::new();
            if key.is_empty() {
                services.push(&mut self.stack);
            } else {
                services.extend(self.services.iter_mut().filter(|it| it.key() == key));
                let of_nodes = self.overrides.iter_mut();
                services.extend(of_nodes.filter(|((_, of), _)| of == key).map(|(_, it)| it));
            }
            // Only the user can give an existing object to a plugin.
            if services.iter().any(|service| {
                crate::options::existing_kind(&service.plugin.descriptor.options, option).is_some()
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

    /// Sets the values that were chosen for the chain earlier, unless the user sets another one or this run has chosen one.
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
                // This port comes from the last revision's spec; the user now sets it by the stack's option.
                self.spec.expose.port = None;
            }
            return by_option || differs(port.as_ref());
        }
        let said = split_place(place).and_then(|(key, option)| {
            let service = self
                .all()
                .find(|it| it.key() == key || (key.is_empty() && it.role == STACK_ROLE))?;
            service.options.public.get(option)
        });
        differs(said)
    }

    /// A number to use instead of the one at the end of `claim`, a little above it. It depends on the chain's name and namespace
    /// only, so that a chain that is created again gets the same one. None when it would be above the option's `maximum`.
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
            .find_map(|it| option_for_claim(it, claim_kind(claim)))?
            .1;
        let most = schema.get("maximum").and_then(Value::as_u64);
        (number <= most.unwrap_or(u64::MAX)).then(|| Value::from(number))
    }
}

#[cfg(test)]
mod tests;
