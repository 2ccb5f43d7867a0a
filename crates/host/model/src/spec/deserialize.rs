//! Deserializes the fields of chain.yaml that accept several forms, such as a number or a list. This preserves the message and line
//! number of an error inside such a field. Serde's untagged enums would report only that no variant matches.

use std::collections::BTreeSet;
use std::fmt;

use plugin_yaml::CountOrList;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde::{Serialize, Serializer};

use super::chain_spec::{Nodes, Service, Services, Stopped};

impl<'de> Deserialize<'de> for Nodes {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(match CountOrList::deserialize(from)? {
            CountOrList::Count(count) => Self::Count(count),
            CountOrList::List(entries) => Self::List(entries),
        })
    }
}

impl<'de> Deserialize<'de> for Stopped {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct StoppedVisitor;
        impl<'de> Visitor<'de> for StoppedVisitor {
            type Value = Stopped;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("true, false or a list of names such as [node0]")
            }

            fn visit_bool<E: Error>(self, all: bool) -> Result<Stopped, E> {
                Ok(Stopped::All(all))
            }

            fn visit_str<E: Error>(self, name: &str) -> Result<Stopped, E> {
                Ok(match name {
                    "true" => Stopped::All(true),
                    "false" => Stopped::All(false),
                    _ => Stopped::Some(BTreeSet::from([name.to_owned()])),
                })
            }

            fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Stopped, A::Error> {
                Deserialize::deserialize(SeqAccessDeserializer::new(list)).map(Stopped::Some)
            }
        }
        from.deserialize_any(StoppedVisitor)
    }
}

fn service<'de, A: MapAccess<'de>>(map: A) -> Result<Service, A::Error> {
    Service::deserialize(MapAccessDeserializer::new(map))
}

impl Serialize for Service {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Self::serialize(self, to)
    }
}

/// Accepts a full service, or only a plugin name.
impl<'de> Deserialize<'de> for Service {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct ServiceVisitor;
        impl<'de> Visitor<'de> for ServiceVisitor {
            type Value = Service;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a plugin name, or a service with `plugin` and `options`")
            }

            fn visit_str<E: Error>(self, plugin: &str) -> Result<Service, E> {
                Ok(Service {
                    plugin: Some(plugin.to_owned()),
                    ..Service::default()
                })
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Service, A::Error> {
                service(map)
            }
        }
        from.deserialize_any(ServiceVisitor)
    }
}

impl<'de> Deserialize<'de> for Services {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        struct ServicesVisitor;
        impl<'de> Visitor<'de> for ServicesVisitor {
            type Value = Services;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(
                    "a plugin name, a service with `plugin` and `options`, or a list of services",
                )
            }

            fn visit_str<E: Error>(self, name: &str) -> Result<Services, E> {
                Ok(Services::Name(name.to_owned()))
            }

            fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Services, A::Error> {
                service(map).map(|one| Services::One(Box::new(one)))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Services, A::Error> {
                let all: Vec<Service> = Deserialize::deserialize(SeqAccessDeserializer::new(list))?;
                if all.is_empty() {
                    return Err(A::Error::custom(
                        "the list of services is empty; add a service, or omit the role",
                    ));
                }
                Ok(Services::Many(all))
            }
        }
        from.deserialize_any(ServicesVisitor)
    }
}

#[cfg(test)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use serde_json::{Value, json};

    use crate::spec::{ChainFile, LoadedSpec, RawFile};

    fn parse(spec: &str) -> Result<ChainFile, String> {
        let raw = RawFile {
            path: "chain.yaml".into(),
            text: format!("spec:\n{spec}"),
        };
        let loaded = LoadedSpec::parse(raw).map_err(|fault| fault.with_hints());
        loaded.map(|loaded| loaded.file)
    }

    #[test]
    fn what_is_wrong_inside_is_said() {
        for (spec, said) in [
            (
                "  services:\n    network: {plugin: p, imge: foo}\n",
                "unknown field `imge`",
            ),
            ("  services:\n    kms:\n", "expected a plugin name"),
            (
                "  services:\n    kms: []\n",
                "the list of services is empty",
            ),
            ("  nodes: -1\n", "a number that is not negative"),
            (
                "  nodes: [{name: n, placement: {nodeSelecter: {}}}]\n",
                "did you mean `nodeSelector`",
            ),
            (
                "  expose: {port: 70000}\n",
                "expected a number from 0 to 65535, found `70000`\nhint: for example, `expose: {type: NodePort, port: 30004}`",
            ),
            (
                "  storage: fast\n",
                "for example, `storage: {class: fast, size: 20Gi}`",
            ),
            (
                "  storage: !include x.yaml\n",
                "the tag `!include` is not supported",
            ),
        ] {
            let fault = parse(spec).unwrap_err();
            let place = fault.contains("chain.yaml:2: ") || fault.contains("chain.yaml:3: ");
            assert!(fault.contains(said) && place, "{spec}: {fault}");
            for word in ["struct", "enum", "variant", "u16", "invalid type"] {
                assert!(!fault.contains(word), "{spec}: {fault}");
            }
        }
    }

    #[test]
    fn what_has_one_meaning_is_taken() {
        for (typed, meant) in [
            ("  nodes: \"4\"\n", json!({"nodes": 4})),
            (
                "  nodes: [a, b]\n",
                json!({"nodes": [{"name": "a"}, {"name": "b"}]}),
            ),
            ("  nodes: {name: a}\n", json!({"nodes": [{"name": "a"}]})),
            ("  stopped: a\n", json!({"stopped": ["a"]})),
            ("  stopped: 'true'\n", json!({"stopped": true})),
            (
                "  expose: {port: '30004'}\n",
                json!({"expose": {"port": 30004}}),
            ),
            (
                "  images: {pullSecrets: one}\n",
                json!({"images": {"pullSecrets": ["one"]}}),
            ),
            (
                "  storage: [{size: 1Gi}]\n",
                json!({"storage": {"size": "1Gi"}}),
            ),
            ("  storage:\n  options:\n", json!({})),
            (
                "  nodes: [{name: a, services: {kms: p}}]\n",
                json!({"nodes": [{"name": "a", "services": {"kms": {"plugin": "p"}}}]}),
            ),
            (
                "  services: {kms: [a]}\n",
                json!({"services": {"kms": [{"plugin": "a"}]}}),
            ),
            ("  release: 2.10\n", json!({"release": "2.10"})),
            (
                "  orgs: [{version: 1.10, at: 1.5}]\n",
                json!({"orgs": [{"version": "1.10", "at": 1.5}]}),
            ),
        ] {
            let spec = parse(typed).unwrap().spec;
            let spec: Value = serde_json::to_value(spec).unwrap();
            assert_eq!(spec, meant, "{typed}");
        }
    }
}
