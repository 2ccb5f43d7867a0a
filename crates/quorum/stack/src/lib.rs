//! The shared implementation of the stack plugins `quorum` and `evm`, which differ only in their defaults and release.
//!
//! Each node is one pod with the client and an optional privacy manager. The stack determines the chain's subjects
//! ([`Network::expand`]) and renders the objects that belong to no single role: Services, Ingresses, the `NetworkPolicy`, and the pod
//! labels that they select. It provides the operations `status`, `health`, `test`, `observe`, `catch-up`, `connect`, `endpoints` and
//! `transaction`. It learns the differences between clients from their facts and ports.

mod backup;
mod clone;
mod connect;
pub mod convert;
mod descriptor;
mod endpoints;
mod expand;
mod exposure;
mod gate;
mod health;
mod ingress;
mod inherited;
pub mod names;
mod objects;
mod observe;
mod options;
mod policy;
mod rpc_nodes;
mod rpc_service;
mod status;
mod support;
mod test_transaction;
mod transaction;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::quorum::SPREAD_GROUP;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Host, Operate, Outcome, Provisioned, Rendered,
    RenderedBuilder, Request, Subject, Topology, Turn,
};
use quorum_service::bootnodes::Peering;
use quorum_service::nodes::is_initial_validator;
use quorum_service::{CHAIN, Nodes};
use serde_json::json;

pub use crate::descriptor::StackProfile;
use crate::exposure::Exposure;
use crate::options::Options;

/// The stack plugin's state while it works on one chain.
#[derive(Debug)]
pub struct Network {
    nodes: Nodes,
    options: Options,
    exposure: Exposure,
}

impl Network {
    /// Opens a session for a topology. Fails if the stack's options or the `expose` section are invalid.
    pub fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let nodes = Nodes::new(topology);
        let options = Options::of(&nodes.extra.options)?;
        Ok(Self {
            exposure: Exposure::of(&nodes.extra.expose)?,
            options,
            nodes,
        })
    }

    /// Lists everything that the spec defines (the subjects): the chain itself, its nodes, and the explorer and monitor pods. The chain's
    /// files go under the directory `root`.
    pub fn expand(
        root: &str,
        spec: &ExpandSpec,
        existing: &[Subject],
        next: &BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics> {
        expand::expand(root, spec, existing, next, now_ms)
    }

    /// Generates the funded accounts, if the client lists the stack under `needs` in its descriptor.
    pub fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        inherited::provision(&self.nodes, at)
    }

    /// Generates the genesis file, if the client lists the stack under `needs` in its descriptor.
    pub fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        inherited::genesis::configure(&self.nodes, at)
    }

    /// Renders the Kubernetes objects that the stack itself owns for a node or for the chain, such as Services and Ingresses.
    pub fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let subject = self.nodes.subject(&at.call.subject)?;
        let builder = inherited::render(RenderedBuilder::new(), &self.nodes, subject, at)?;
        if subject.kind == CHAIN {
            support::check(&self.nodes, at)?;
            ingress::check(&self.nodes, &self.options)?;
            rpc_nodes::check(&self.nodes, at)?;
            let remarks =
                rpc_service::check_published(&self.nodes, (&self.exposure, &self.options))?;
            return Ok(self.chain(
                remarks.into_iter().fold(builder, RenderedBuilder::note),
                at.host,
            ));
        }
        let name = names::workload_of(subject);
        let mut labels = BTreeMap::from([(objects::NODE, name)]);
        // Choose the label that groups pods for topology spreading. Base it on whether the spec lists the node as an initial validator.
        // Later validator votes are ignored, because changing the label would restart the pod.
        if !is_initial_validator(subject) {
            labels.insert(SPREAD_GROUP, "non-validator");
        }
        let mut builder = builder.pod(&json!({"metadata": {"labels": labels}}));
        let discovery = subject.kind == "node" && Peering::of(at.host, subject).discovery;
        builder = objects::services(
            builder,
            &self.nodes,
            subject,
            (&self.exposure, &self.options),
            discovery,
        );
        if subject.kind == "node"
            && let Some(ingress) = ingress::of_node(&self.nodes, subject, &self.options)
        {
            builder = builder.object(&ingress);
        }
        Ok(builder.build())
    }

    fn chain(&self, builder: RenderedBuilder, host: &dyn Host) -> Rendered {
        let mut builder = rpc_service::add(builder, &self.nodes, &self.options);
        if self.options.publish_rpc && self.exposure.kind == exposure::ServiceType::ClusterIp {
            let message = "`publishRpc` has no effect without `expose`";
            let note = chain_plugin_sdk::warning("expose", "/options/publishRpc", message);
            builder = builder
                .note(note.hint("add `--expose-type NodePort` or `--expose-type LoadBalancer`"));
        }
        if self.options.network_policy {
            let policy = policy::policy(&self.nodes, (&self.exposure, &self.options), host);
            let mut clusters = self.nodes.clusters();
            // The explorer and the monitor run in the chain's primary cluster.
            clusters.insert("");
            for cluster in clusters {
                builder = builder.object_in(cluster, &policy);
            }
        }
        if let Some((ingress, note)) = ingress::of_chain(&self.nodes, &self.options) {
            builder = builder.object(&ingress);
            builder = note.into_iter().fold(builder, RenderedBuilder::note);
        }
        builder.build()
    }
}

/// A running operation.
#[derive(Debug)]
pub struct RunningOperation(AsyncOperation);

impl Operate for RunningOperation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        Ok(Self(match request.operation.as_str() {
            "endpoints" => AsyncOperation::ready(endpoints::list(topology)),
            connect::NAME => AsyncOperation::ready(connect::describe(topology, &request, host)?),
            backup::NAME => AsyncOperation::ready(backup::describe(topology, host)?),
            "observe" => observe::start(topology, &request, host)?,
            clone::NAME => clone::start(topology, &request, host)?,
            gate::NAME => gate::start(topology, request, host)?,
            health::NAME => health::start(topology, &request, host)?,
            test_transaction::NAME => test_transaction::start(topology, &request, host)?,
            transaction::NAME => transaction::start(topology, &request, host)?,
            "status" => status::start(topology, request, host),
            _ => inherited::operations::start(topology, request, host)?,
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

#[cfg(test)]
mod tests;
