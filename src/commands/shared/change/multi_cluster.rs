//! A chain in several clusters: Services first, then the addresses that the clusters assigned to them, then all else.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::bail;
use serde_json::Value;

use super::part::{Target, parts};
use super::{PrepareOptions, ResolvedRequest};
use crate::commands::shared::address_finder::AddressFinder;
use crate::commands::{cluster_suffix, renew_lock};
use crate::ui::Printer;
use chain_cluster::addresses::Reach;
use chain_cluster::apply::{self, ApplyOptions, Hooks, Outcome};
use chain_cluster::{ClusterError, ClusterStore, Clusters};
use chain_model::state::store::update_head;
use chain_model::state::{ClusterRecord, Head, ObjectId, StoreError, lock};
use chain_process::suggestion::Suggestion;
use chain_render::chain_update::{Prepared, Verb};
use chain_render::cluster_addresses::{Observed, assigned, is_multi_cluster, remember};

/// Pause between two requests for Services that wait for their load balancers.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What it takes to find the addresses between clusters.
pub(super) struct AddressExchange<'a> {
    pub request: &'a ResolvedRequest,
    pub clusters: &'a Clusters,
    pub records: &'a BTreeMap<String, ClusterRecord>,
    pub store: &'a ClusterStore,
    pub lock_request: &'a lock::LockRequest,
}

/// The addresses at which other clusters reach the nodes.
struct SeenAddresses {
    observed: Observed,
    /// Ports whose load balancer has no address yet, for messages.
    awaited: Vec<String>,
    /// Ports that will get no address, for messages.
    unreachable: Vec<String>,
}

impl AddressExchange<'_> {
    /// Finds the addresses, and computes everything again if they are not those that it was computed with. True if it
    /// was computed again.
    pub async fn update_addresses(
        &self,
        prepared: &mut Prepared,
        verb: Verb,
        target: &Target<'_>,
        options: &ApplyOptions,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        if !is_multi_cluster(&prepared.outcome.subjects) {
            return Ok(false);
        }
        let seen = self.read_addresses(prepared).await?;
        let whole = seen.awaited.is_empty() && seen.unreachable.is_empty();
        if whole && !remember(&mut prepared.head.clone(), &seen.observed) {
            return Ok(false);
        }
        prepared
            .claim(self.store, &self.request.resolved, self.lock_request)
            .await?;
        let found = self
            .apply_services(prepared, target, options, printer)
            .await;
        let again = match found {
            Ok(observed) => self.prepare_again(&observed, verb).await,
            Err(error) => Err(error),
        };
        match again {
            Ok(again) => {
                *prepared = again;
                Ok(true)
            }
            Err(error) => {
                lock::release(self.store, &self.lock_request.holder)
                    .await
                    .ok();
                Err(error)
            }
        }
    }

    /// Applies the Services and waits until all addresses are there.
    async fn apply_services(
        &self,
        prepared: &Prepared,
        target: &Target<'_>,
        options: &ApplyOptions,
        printer: &Printer,
    ) -> anyhow::Result<Observed> {
        let reporter = ServiceReporter {
            store: self.store,
            printer,
            lock_request: self.lock_request,
        };
        for mut part in parts(prepared, self.clusters)? {
            let is_service =
                |object: &Value| object.get("kind").and_then(Value::as_str) == Some("Service");
            part.objects.retain(is_service);
            apply::apply(&part.connection, &part.plan(target, options), &reporter)
                .await
                .map_err(|error| error.of_cluster(&part.cluster))?;
        }
        let deadline = Instant::now() + options.timeout;
        let mut is_noted = false;
        loop {
            let seen = self.read_addresses(prepared).await?;
            if !seen.unreachable.is_empty() {
                bail!(
                    "nodes in other clusters cannot reach {}: no external address\nhint: expose the chain with --expose-type \
                     NodePort or LoadBalancer, or set `host` for the node or its cluster",
                    seen.unreachable.join(", ")
                );
            }
            if seen.awaited.is_empty() {
                return Ok(seen.observed);
            }
            if Instant::now() >= deadline {
                bail!(
                    "timed out after {} s waiting for a load balancer address for {}\nhint: check the events with `{}`, \
                     then run the same command again to resume",
                    options.timeout.as_secs(),
                    seen.awaited.join(", "),
                    Suggestion::kubectl(["describe", "service"])
                );
            }
            if !is_noted {
                printer.note(&format!(
                    "waiting for the address of {}",
                    seen.awaited.join(", ")
                ));
                is_noted = true;
            }
            reporter.fence().await?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn read_addresses(&self, prepared: &Prepared) -> Result<SeenAddresses, ClusterError> {
        let outcome = &prepared.outcome;
        let (resolved, subjects) = (&self.request.resolved, &outcome.subjects);
        let addresses =
            AddressFinder::read(self.clusters, resolved, &outcome.services, subjects).await?;
        let mut seen = SeenAddresses {
            observed: Observed::new(),
            awaited: Vec::new(),
            unreachable: Vec::new(),
        };
        for (subject, endpoint) in assigned(subjects, &prepared.head) {
            let port = format!("port {} of {}", endpoint.port, subject.id);
            match addresses.assigned(subject, endpoint, Reach::Outside, None) {
                Some(address) => {
                    let of_subject = seen.observed.entry(subject.id.clone()).or_default();
                    of_subject.insert(endpoint.port.clone(), address);
                }
                None if addresses.is_awaited(subject, endpoint) => seen.awaited.push(port),
                None => seen.unreachable.push(port),
            }
        }
        Ok(seen)
    }

    /// Stores the addresses in the head, and computes everything with them.
    async fn prepare_again(&self, observed: &Observed, verb: Verb) -> anyhow::Result<Prepared> {
        update_head(self.store, |head: &mut Head| {
            remember(head, observed);
            Ok::<(), StoreError>(())
        })
        .await?;
        let prepare_options = PrepareOptions {
            keep_files: false,
            renew: &self.request.renew,
            clusters: self.records,
            placeholder_addresses: false,
        };
        Ok(self
            .request
            .prepare(self.store, verb, &prepare_options)
            .await?)
    }
}

/// Prints a line for each Service that changed, and renews the lock.
struct ServiceReporter<'a> {
    store: &'a ClusterStore,
    printer: &'a Printer,
    lock_request: &'a lock::LockRequest,
}

impl Hooks for ServiceReporter<'_> {
    fn done(&self, id: &ObjectId, outcome: Outcome) {
        // Unchanged ones are printed later, with all other objects.
        if outcome != Outcome::Unchanged {
            let suffix = cluster_suffix(&id.cluster);
            let line = format!("service/{} {outcome}{suffix}", id.name);
            let _ = self.printer.line(&line);
        }
    }

    async fn fence(&self) -> Result<(), ClusterError> {
        renew_lock(self.store, &self.lock_request.holder).await
    }
}
