//! Describes this party's nodes for other parties, and records what those parties know.

pub(crate) mod hosts;
pub(crate) mod ports;
pub mod record;

use std::collections::BTreeMap;

use anyhow::Result;
use chain_cluster::addresses::Reach;
use chain_model::finding::Finding;
use chain_model::state::bundle::{ForeignEndpoint, ForeignSubject, Party};
use chain_render::chain_update::party_update;
use chain_render::options::private_fields::remove_from_configured;
use chain_render::parties::rules;
use chain_runtime::contract::Subject;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use self::record::Record;
use crate::stored::ChainContext;
use crate::stored::address_finder::AddressFinder;

/// The settings of an export. They define this party's name, and the addresses at which other parties reach its nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Settings {
    /// The name of this party.
    pub party: String,
    /// The host name or IP address that other parties use to reach this party's node ports.
    pub host: Option<String>,
    /// Whether the other parties run in the same cluster.
    pub same_cluster: bool,
}

impl Settings {
    /// Returns the settings of the chain's last export, or the defaults.
    pub fn of(chain: &ChainContext) -> Self {
        let defaults = || Self {
            party: chain.resolved.namespace.clone(),
            host: None,
            same_cluster: false,
        };
        Record::of(&chain.head).map_or_else(defaults, |record| record.settings)
    }

    fn reach(&self) -> Reach {
        if self.same_cluster {
            Reach::Cluster
        } else {
            Reach::Outside
        }
    }
}

/// The result of an export: the description of this party's nodes for other parties, and any problems with their addresses.
#[non_exhaustive]
pub struct Export {
    /// The content of the bundle, which is the file that other parties import.
    pub party: Party,
    /// The peer-to-peer ports that other parties cannot reach, because the ports have no external address.
    pub unreachable: Vec<String>,
    /// A hint on how to expose the peer-to-peer ports. It is set only if the user must turn on an option of the stack plugin.
    pub publish_hint: Option<String>,
    /// Warnings about configured addresses that may not point to their nodes.
    pub warnings: Vec<Finding>,
    record: Record,
}

impl Export {
    /// Reads the addresses of a chain. Fails if the user cannot list its Services.
    pub async fn read(chain: &ChainContext, settings: &Settings) -> Result<Self> {
        if chain.head.copy().is_some() {
            anyhow::bail!(
                "chain `{}` is an isolated copy, so no other party can join it",
                chain.head.chain
            );
        }
        let addresses = AddressFinder::of(chain).await?;
        let (mut subjects, mut unreachable) = (Vec::new(), Vec::new());
        for subject in own_subjects(&chain.topology.subjects) {
            let mut endpoints = Vec::new();
            for endpoint in &subject.endpoints {
                let port = endpoint.port.clone();
                match addresses.for_parties(
                    subject,
                    endpoint,
                    settings.reach(),
                    settings.host.as_deref(),
                ) {
                    Some(address) => endpoints.push(ForeignEndpoint { port, address }),
                    None if addresses.is_for_peers(&port) => {
                        unreachable.push(format!("port {port} of {}", subject.id));
                    }
                    None => {}
                }
            }
            subjects.push(ForeignSubject {
                id: subject.id.clone(),
                kind: subject.kind.clone(),
                name: subject.name.clone(),
                parent: subject.parent.clone(),
                ordinal: subject.ordinal,
                born_ms: subject.born_ms,
                extra: public_extra(subject),
                endpoints,
                facts: stack_facts(chain, subject),
            });
        }
        let mut party = Party {
            uid: chain.head.uid.clone(),
            stack: chain.resolved.stack.plugin.descriptor.stack.clone(),
            release: chain.resolved.release.clone(),
            fingerprint: chain.head.fingerprint.clone(),
            born_ms: born_ms(&chain.topology.subjects),
            configured: remove_from_configured(&chain.resolved, chain.public.configured.clone()),
            subjects,
            plugins: chain.resolved.spec.plugins.clone(),
        };
        rules::attach(&mut party, &chain.resolved);
        let record = Record::current(chain, &addresses, settings, None);
        let record = record.with_time(&chain.head, chain_process::clock::now_ms());
        // Set the bundle's timestamp to the export time or the revision's creation time, whichever is later. After a restore, the
        // export time comes from the backup and is old, but the revision is new.
        party_update::set_time(&mut party, record.time_ms.max(chain.revision.created_ms));
        Ok(Self {
            party,
            unreachable,
            publish_hint: hosts::publish_hint(chain),
            warnings: hosts::check(chain, &addresses, settings),
            record,
        })
    }

    /// Records this export in the chain's state. Later commands use the record to keep the exported node ports, and to warn when
    /// other parties need a new bundle. Writes nothing if the record is unchanged. A write fails if the chain is locked, or if the
    /// user may not change the chain.
    pub async fn record(&self, chain: &ChainContext) -> Result<()> {
        let services = ports::live_services(&chain.clusters, &chain.head).await?;
        let node_ports = ports::NodePorts::of_services(&services, &chain.resolved.namespace);
        if Record::of(&chain.head).as_ref() == Some(&self.record)
            && ports::NodePorts::of(&chain.head) == node_ports
        {
            return Ok(());
        }
        let writing = crate::transaction::edit_separately(&chain.store, "export", |head| {
            self.record.store(head);
            node_ports.store(head);
        });
        Ok(writing.await?)
    }
}

/// Returns the subjects to export: this party's own nodes and organizations. Leaves out private subjects, add-ons and the subject that represents the
/// chain itself.
fn own_subjects(subjects: &[Subject]) -> impl Iterator<Item = &Subject> {
    subjects.iter().filter(|subject| {
        let extra: Value = serde_json::from_str(&subject.extra).unwrap_or_default();
        !subject.foreign
            && extra.get("private") != Some(&Value::Bool(true))
            && subject.kind != "chain"
            && chain_runtime::addon::addon_of(subject).is_none()
    })
}

/// Returns the public data (facts) that plugins have recorded about a node or organization, for export. Omits the locations of
/// external private keys. Also omits the facts of add-ons, because other parties do not run the add-ons.
fn stack_facts(chain: &ChainContext, subject: &Subject) -> BTreeMap<String, Value> {
    let facts = chain.public.facts.get(&subject.id);
    let mut facts = facts.cloned().unwrap_or_default();
    for addon in chain.services.iter().filter(|service| service.is_addon()) {
        facts.remove(&addon.key());
    }
    for facts in facts.values_mut().filter_map(Value::as_object_mut) {
        facts.remove(chain_model::state::external_keys::FACT);
    }
    facts
}

/// Returns the chain's creation time in milliseconds since 1970.
fn born_ms(subjects: &[Subject]) -> u64 {
    let chain = subjects.iter().find(|subject| subject.kind == "chain");
    chain.map_or(0, |chain| chain.born_ms)
}

/// Returns the extra JSON data that the stack plugin has attached to a node or organization. Removes the field `private`, which only
/// this party's plugins may see.
fn public_extra(subject: &Subject) -> Value {
    let mut extra: Value = serde_json::from_str(&subject.extra).unwrap_or_default();
    if let Some(all) = extra.as_object_mut() {
        all.remove("private");
    }
    extra
}
