//! The `fabric` stack: Hyperledger Fabric 1.4, 2.5 and 3.1.
//!
//! Each orderer, peer and chaincode server has its own pod. By default, each organization has its own namespace.
//! The name `peer0.org1` then identifies the Service, and is also the DNS name and the name in the certificate.
//!
//! This plugin derives the subjects (`expand`), builds genesis blocks (`first_block`) and renders Services (`objects`). It manages a
//! running network through `operations`, which users run, and `hooks`, which the host runs around changes.

mod client;
mod config;
mod convert;
mod data;
mod descriptor;
mod docker;
mod expand;
mod exposure;
mod files;
mod first_block;
mod hooks;
mod hosts;
mod imported_channel;
mod input;
mod names;
mod objects;
mod operations;
mod options;
mod policy;
mod remarks;
mod removed;
mod report;

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Host, Operate, Outcome, Plugin, Provisioned, Rendered,
    RenderedBuilder, Request, Stack, Subject, Topology, Turn, export_plugin,
};
use fabric_service::{Network, item, kind};
use serde_json::json;

use crate::config::history::History;
use crate::config::revoked::{RevokedIdentities, remembered};
pub use crate::convert::Converter;
use crate::exposure::Exposure;
use crate::first_block::FirstBlockBuilder;
use crate::options::Options;

/// The stack plugin for Hyperledger Fabric.
#[derive(Debug)]
pub struct Fabric {
    network: Network,
    options: Options,
}

impl Plugin for Fabric {
    fn descriptor() -> Descriptor {
        descriptor::descriptor()
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let network = Network::new(topology)?;
        Ok(Self {
            options: Options::of(&network.session.options)?,
            network,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let subject = self.network.subject(&at.call.subject)?;
        let mut given = first_block::provision(at);
        if subject.kind == kind::CHANNEL {
            given.keep.extend(imported_channel::provision(at, subject)?);
            given.notes = remarks::of_channel(&self.network, subject)?;
            let mut history: History = remembered(at.host, fabric_service::CHAIN);
            given.facts =
                json!(history.channels.remove(&subject.id).unwrap_or_default()).to_string();
        } else {
            given.notes = remarks::of_orgs(&self.network)?;
            let lists = self.network.of_kind(kind::ORG).map(|org| {
                (
                    org.id.clone(),
                    remembered::<RevokedIdentities>(at.host, &org.id).local_list,
                )
            });
            let revocation_lists = lists.filter(|(_, list)| !list.is_empty()).collect();
            given.facts = json!(fabric_service::facts::RevokedAdministrators { revocation_lists })
                .to_string();
            let exposure = Exposure::of(&self.network.session.expose, &self.options)?;
            given.notes.extend(exposure.unnamed(&self.network));
            // Show the warning only once, when the chain is created. Creation is detected by a new value to store: the nonce of the genesis
            // block.
            if !given.keep.is_empty() {
                given
                    .notes
                    .extend(remarks::shared_ip_address(&self.network));
            }
        }
        Ok(given)
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let blocks = FirstBlockBuilder {
            network: &self.network,
            options: &self.options,
            at,
        };
        let subject = self.network.subject(&at.call.subject)?;
        if subject.kind == kind::CHANNEL {
            blocks.of_channel(subject)
        } else {
            blocks.of_chain()
        }
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let subject = self.network.subject(&at.call.subject)?;
        let exposure = Exposure::of(&self.network.session.expose, &self.options)?;
        let mut builder = RenderedBuilder::new();
        if subject.kind == kind::ORG {
            if self.options.network_policy {
                let policy = objects::policy(&self.network, subject, exposure.is_open())?;
                builder = builder.object(&policy);
            } else if !self.options.open_internal_ports {
                builder = builder.object(&policy::internal_ports(&self.network, subject)?);
            }
            if let Some(service) = objects::peer_service(&self.network, subject) {
                builder = builder.object(&service);
            }
            if self.options.revocation_lists {
                let revoked: RevokedIdentities = remembered(at.host, &subject.id);
                builder = builder.file(item::REVOKED, revoked.list);
            }
            let first = self.network.of_kind(kind::ORG).find(|org| !org.foreign);
            if self.options.route_old_addresses
                && first.is_some_and(|org| org.id == subject.id)
                && let Some(note) = exposure::unused_routes(&self.network, at.host)
            {
                builder = builder.note(note);
            }
            let conflicts = remarks::shared_msp_id(&self.network, at.host, subject)?;
            return Ok(conflicts
                .into_iter()
                .fold(builder, RenderedBuilder::note)
                .build());
        }
        let labels = objects::pod_labels(&self.network, subject)?;
        builder = builder.pod(&json!({"metadata": {"labels": labels}}));
        if let Some(original) = Network::replica_of(subject) {
            let budget = objects::server_budget(&self.network, self.network.subject(original)?);
            return Ok(builder.object(&budget).build());
        }
        builder = objects::service(builder, &self.network, subject);
        builder = exposure.render(builder, &self.network, subject);
        if self.options.route_old_addresses
            && let Some(service) = exposure::old_address(&self.network, at.host, subject)
        {
            builder = builder.object(&service);
        }
        Ok(builder.build())
    }
}

impl Stack for Fabric {
    fn expand(
        spec: ExpandSpec,
        existing: Vec<Subject>,
        next: BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics> {
        expand::expand(&spec, &existing, &next, now_ms)
    }
}

/// A running operation or hook.
#[derive(Debug)]
pub struct Work(AsyncOperation);

impl Operate for Work {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        if let Some(hook) = hooks::start(&all, &what, host)? {
            return Ok(Self(hook));
        }
        operations::start(all, what, host).map(Self)
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }

    fn ended(
        &mut self,
        outcomes: Vec<(u32, Outcome)>,
        _: &dyn Host,
    ) -> Result<Turn, Vec<(u32, Outcome)>> {
        Ok(self.0.ended(outcomes))
    }
}

export_plugin!(Fabric, stack = Fabric, operate = Work, convert = Converter);

#[cfg(test)]
mod tests;
