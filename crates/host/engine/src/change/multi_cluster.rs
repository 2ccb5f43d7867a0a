//! For a chain in several clusters, applies the Services first. The other objects need the addresses that the Services get.

use std::time::{Duration, Instant};

use anyhow::Result;
use chain_cluster::ClusterError;
use chain_cluster::addresses::Reach;
use chain_cluster::apply::{self, Hooks, Outcome};
use chain_model::state::ObjectId;
use chain_render::chain_update::ChainUpdateError;
use chain_render::chain_update::Prepared;
use chain_render::cluster_addresses::{Observed, assigned, is_multi_cluster, remember};
use serde_json::Value;

use super::part::parts;
use super::rollout::Rollout;
use super::{ChangeError, Plan};
use crate::event::change::ChangeEvent;
use crate::stored::address_finder::AddressFinder;
use crate::transaction::edit_head;

/// The pause between two requests for Services that wait for their load balancers.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The addresses at which other clusters reach the nodes.
#[derive(Default)]
struct Addresses {
    observed: Observed,
    /// Ports whose load balancer has no address yet.
    awaited: Vec<String>,
    /// The ports that will never get an address.
    unreachable: Vec<String>,
}

impl Rollout<'_> {
    /// For a chain in several clusters, finds the addresses at which the clusters reach each other's nodes. Renders the objects
    /// again if these addresses are new or have changed.
    pub(crate) async fn exchange_addresses(&mut self) -> Result<()> {
        if !is_multi_cluster(&self.plan.prepared.outcome.subjects) {
            return Ok(());
        }
        let addresses = self.read_addresses().await?;
        let Plan {
            request,
            chain,
            prepared,
            ..
        } = &*self.plan;
        let is_complete = addresses.awaited.is_empty() && addresses.unreachable.is_empty();
        if is_complete && !remember(&mut prepared.head.clone(), &addresses.observed) {
            return Ok(());
        }
        let records = prepared.records(&request.resolved)?;
        self.transaction(&records)
            .await?
            .claim(&chain.store, &records)
            .await
            .map_err(ChainUpdateError::from)?;
        let prepared = self.render_with_addresses().await?;
        self.plan.replace_objects(prepared)
    }

    /// Applies the Services, stores their addresses in the state record, and renders the objects with those addresses.
    async fn render_with_addresses(&self) -> Result<Prepared> {
        let Plan {
            request,
            chain,
            prepared,
            ..
        } = &*self.plan;
        for mut part in parts(prepared, &chain.clusters, false)? {
            part.objects
                .retain(|object| object.get("kind").and_then(Value::as_str) == Some("Service"));
            apply::apply(
                &part.connection,
                &self.plan.apply_plan(&part),
                &ServiceReporter(self),
            )
            .await
            .map_err(|error| error.of_cluster(&part.cluster))?;
        }
        let observed = self.wait_for_addresses().await?;
        let storing = edit_head(&chain.store, |head| {
            remember(head, &observed);
        });
        storing.await?;
        let options = request.prepare_options(&chain.records);
        Ok(request.prepare(&chain.store, chain.verb, &options).await?)
    }

    async fn wait_for_addresses(&self) -> Result<Observed> {
        let timeout = self.plan.request.options.timeout;
        let deadline = Instant::now() + timeout;
        let mut is_reported = false;
        loop {
            let addresses = self.read_addresses().await?;
            if !addresses.unreachable.is_empty() {
                return Err(ChangeError::NoExternalAddress(addresses.unreachable).into());
            }
            if addresses.awaited.is_empty() {
                return Ok(addresses.observed);
            }
            if Instant::now() >= deadline {
                let (seconds, ports) = (timeout.as_secs(), addresses.awaited);
                return Err(ChangeError::AddressTimeout { seconds, ports }.into());
            }
            if !is_reported {
                self.progress
                    .emit(ChangeEvent::WaitingForAddresses(&addresses.awaited));
                is_reported = true;
            }

            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn read_addresses(&self) -> Result<Addresses, ClusterError> {
        let Plan {
            request,
            chain,
            prepared,
            ..
        } = &*self.plan;
        let (services, subjects) = (&prepared.outcome.services, &prepared.outcome.subjects);
        let finder =
            AddressFinder::read(&chain.clusters, &request.resolved, services, subjects).await?;
        let mut addresses = Addresses::default();
        for (subject, endpoint) in assigned(subjects, &prepared.head) {
            let port = format!("port {} of {}", endpoint.port, subject.id);
            match finder.assigned(subject, endpoint, Reach::Outside, None) {
                Some(address) => {
                    let of_subject = addresses.observed.entry(subject.id.clone()).or_default();
                    of_subject.insert(endpoint.port.clone(), address);
                }
                None if finder.is_awaited(subject, endpoint) => addresses.awaited.push(port),
                None => addresses.unreachable.push(port),
            }
        }
        Ok(addresses)
    }
}

/// Reports each Service that changed.
struct ServiceReporter<'a>(&'a Rollout<'a>);

impl Hooks for ServiceReporter<'_> {
    fn done(&self, id: &ObjectId, outcome: Outcome) {
        // Unchanged Services are reported later, with all other objects.
        if outcome != Outcome::Unchanged {
            self.0
                .progress
                .emit(ChangeEvent::ServiceApplied(id, outcome));
        }
    }
}
