//! `kubectl chain export`: what another party needs to join the chain, as one file.

use std::collections::BTreeMap;

use anyhow::bail;
use clap::Args;
use serde_json::Value;

use super::Context;
use chain_cluster::Connection;
use chain_cluster::addresses::Reach;
use chain_engine::stored::ChainContext;
use chain_engine::stored::address_finder::AddressFinder;
use chain_model::spec::names::invalid_label;
use chain_model::state::bundle::{Bundle, ForeignEndpoint, ForeignSubject, Party};
use chain_render::convert;
use chain_render::manifest::yaml;
use chain_render::options::private_fields::remove_from_configured;
use chain_runtime::contract::Subject;

/// Longest name of a party: it is part of the names of subjects.
const MAX_PARTY_NAME: usize = 30;

/// Export the data that another party needs to join a chain
///
/// The file contains this party's nodes with their public keys and addresses,
/// the genesis block and its fingerprint. It contains no secrets. The other
/// party passes the file to the `join` command and sends you its own export.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Export for a party in another cluster that reaches node ports at this host
  kubectl chain export demo --party alpha --host 192.0.2.1 > alpha.yaml

  # Export for a party in another namespace of this cluster
  kubectl chain export demo --party alpha --reach cluster > alpha.yaml")]
pub struct Export {
    /// Name of the chain, if the namespace has more than one
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Name of this party as other parties see it (default: the namespace)
    #[arg(long, value_name = "NAME")]
    pub party: Option<String>,
    /// Host for node ports (default: the address of a Kubernetes node)
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    /// Where the other parties connect from
    #[arg(long, value_parser = crate::cli::choice::reach(), default_value = "outside")]
    pub reach: Reach,
    /// Export in another tool's format instead of a bundle
    #[arg(short, long, value_name = "FORMAT")]
    pub output: Option<String>,
}

impl Export {
    /// Prints it.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let connection = Connection::open(&context.engine.connect).await?;
        let chain = context
            .read_chain(&connection, self.chain.as_deref())
            .await?;
        let party = self
            .party
            .clone()
            .unwrap_or_else(|| chain.resolved.namespace.clone());
        if let Some(why) = invalid_label(&party, MAX_PARTY_NAME) {
            bail!("invalid party name `{party}`: {why}\nhint: set a name with --party");
        }
        let addresses = AddressFinder::of(&chain).await?;
        let (subjects, missing) = self.subjects(&chain, &addresses);
        if !missing.is_empty() {
            let hint = "expose the chain with --expose-type NodePort or LoadBalancer, and wait until the load balancer has an \
             address\nhint: for node ports, pass --host or set `host` for each node in chain.yaml\nhint: for a party in \
             another namespace of this cluster, pass --reach cluster";
            bail!(
                "other parties cannot reach {}: no external address\nhint: {hint}",
                missing.join(", ")
            );
        }
        let exported = Party {
            uid: chain.head.uid.clone(),
            stack: chain.resolved.stack.plugin.descriptor.stack.clone(),
            release: chain.resolved.release.clone(),
            fingerprint: chain.head.fingerprint.clone(),
            born_ms: born_ms(&chain.topology.subjects),
            configured: remove_from_configured(&chain.resolved, chain.public.configured.clone()),
            subjects,
            plugins: chain.resolved.spec.plugins.clone(),
        };
        if let Some(format) = &self.output {
            return print_foreign_format(context, &chain, format, &exported);
        }
        if let Some(fingerprint) = &exported.fingerprint {
            context.printer.note(&format!(
                "chain fingerprint (compare it with the other party): {fingerprint}"
            ));
        }
        let bundle = Bundle::new(&chain.head.chain, &party, exported);
        let tree = serde_json::to_value(&bundle)?;
        context.printer.data(yaml::value(&tree)?.as_bytes())?;
        Ok(true)
    }

    /// This party's own subjects, and their ports that nobody outside can reach.
    fn subjects(
        &self,
        chain: &ChainContext,
        addresses: &AddressFinder<'_>,
    ) -> (Vec<ForeignSubject>, Vec<String>) {
        let mut missing = Vec::new();
        let own = chain
            .topology
            .subjects
            .iter()
            .filter(|subject| !subject.foreign && subject.kind != "chain")
            .filter(|subject| chain_runtime::addon::addon_of(subject).is_none());
        let subjects = own
            .map(|subject| ForeignSubject {
                id: subject.id.clone(),
                kind: subject.kind.clone(),
                name: subject.name.clone(),
                parent: subject.parent.clone(),
                ordinal: subject.ordinal,
                born_ms: subject.born_ms,
                extra: public_extra(subject),
                endpoints: self.endpoints(addresses, subject, &mut missing),
                facts: stack_facts(chain, subject),
            })
            .collect();
        (subjects, missing)
    }

    fn endpoints(
        &self,
        addresses: &AddressFinder<'_>,
        subject: &Subject,
        missing: &mut Vec<String>,
    ) -> Vec<ForeignEndpoint> {
        let mut endpoints = Vec::new();
        for endpoint in &subject.endpoints {
            match addresses.for_parties(subject, endpoint, self.reach, self.host.as_deref()) {
                Some(address) => endpoints.push(ForeignEndpoint {
                    port: endpoint.port.clone(),
                    address,
                }),
                None if addresses.is_for_peers(&endpoint.port) => {
                    missing.push(format!("port {} of {}", endpoint.port, subject.id));
                }
                None => {}
            }
        }
        endpoints
    }
}

/// The facts about a subject, without those of add-ons, which other parties do not run.
fn stack_facts(chain: &ChainContext, subject: &Subject) -> BTreeMap<String, Value> {
    let facts = chain.public.facts.get(&subject.id);
    let mut facts = facts.cloned().unwrap_or_default();
    for addon in chain.services.iter().filter(|service| service.is_addon()) {
        facts.remove(&addon.key());
    }
    facts
}

/// When the chain was created.
fn born_ms(subjects: &[Subject]) -> u64 {
    let chain = subjects.iter().find(|subject| subject.kind == "chain");
    chain.map_or(0, |chain| chain.born_ms)
}

/// Prints the chain in another tool's format, which the stack writes.
fn print_foreign_format(
    context: &Context,
    chain: &ChainContext,
    format: &str,
    party: &Party,
) -> anyhow::Result<bool> {
    let mut subjects: Vec<Subject> = chain.topology.subjects.clone();
    subjects
        .retain(|subject| !subject.foreign && chain_runtime::addon::addon_of(subject).is_none());
    for subject in &mut subjects {
        let known = party.subjects.iter().find(|it| it.id == subject.id);
        for endpoint in &mut subject.endpoints {
            let address = known
                .into_iter()
                .flat_map(|it| &it.endpoints)
                .find(|it| it.port == endpoint.port);
            endpoint.outside = address.map(|it| it.address.clone());
        }
    }
    let runtime = context.engine.runtime()?;
    let facts = &chain.public.facts;
    for file in convert::write(format, &chain.resolved, subjects, facts, &runtime)? {
        context.printer.data(&file.bytes)?;
    }
    Ok(true)
}

/// What the stack says about a subject, without its key `private`: that is for this party's plugins alone.
fn public_extra(subject: &Subject) -> serde_json::Value {
    let mut extra: serde_json::Value = serde_json::from_str(&subject.extra).unwrap_or_default();
    if let Some(all) = extra.as_object_mut() {
        all.remove("private");
    }
    extra
}
