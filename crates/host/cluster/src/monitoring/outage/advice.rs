//! Describes failures of Kubernetes nodes, and suggests fixes. A fix that loses no data is suggested first.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::addon::is_addon_kind;
use chain_model::finding::{Code, Finding};
use chain_model::object::{list, text};
use chain_model::state::labels::{KIND, NODE};
use serde_json::Value;

use super::{HostState, Outage, host_of, repair_command};
use crate::labels::{label, meta};
use crate::scheduling::{self, condition};
use crate::{ClusterError, Connection, reasons};

/// How long to wait for an autoscaler to add a Kubernetes node. Only after this time does a hint suggest deleting a zonal volume.
const SCALE_UP_SECONDS: i64 = 15 * 60;

/// Additional information for the hints about outages. By default, no hint suggests deleting a PVC.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Advice {
    /// Maps the name of each unreachable PVC to the places where it can be mounted. Each place is a Kubernetes node label, as `KEY=VALUE`.
    places: BTreeMap<String, BTreeSet<String>>,
    /// Whether an unaffected blockchain node still has a copy of the data.
    pub has_other_copy: bool,
    /// Whether the user is already repairing these nodes. If so, the advice does not wait for an autoscaler.
    pub is_repair: bool,
}

impl Advice {
    /// Looks up the zones or Kubernetes nodes where the unreachable volumes can be mounted. Does nothing if the user may not read PVs.
    pub async fn locate(
        &mut self,
        connection: &Connection,
        outage: &Outage,
    ) -> Result<(), ClusterError> {
        if !outage.unreachable_claims.is_empty() {
            let volumes = scheduling::volume_affinities(connection, &outage.pod).await?;
            let volumes = volumes.into_iter().flatten();
            self.places
                .extend(volumes.map(|(claim, affinity)| (claim, labels_of(&affinity))));
        }
        Ok(())
    }

    /// Merges in the volume locations from `other`.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.places.extend(other.places.clone());
    }

    fn places_of<'a>(&'a self, outage: &'a Outage) -> impl Iterator<Item = &'a String> {
        let claims = outage.unreachable_claims.iter();
        claims.filter_map(|claim| self.places.get(claim)).flatten()
    }

    /// Returns the hint that loses no data: wait for a Kubernetes node that can mount the unreachable volumes.
    pub fn wait_for_host(&self, outages: &[&Outage]) -> String {
        let places = outages.iter().flat_map(|outage| self.places_of(outage));
        let places = Vec::from_iter(places.map(String::as_str).collect::<BTreeSet<_>>());
        let place = if places.is_empty() {
            "in the zone of each volume".to_owned()
        } else {
            format!(
                "for each volume's zone or host ({})",
                reasons::list(&places)
            )
        };
        format!(
            "the data is probably intact; wait for a Kubernetes node {place}, or add one, and the pods start by themselves"
        )
    }

    /// Returns whether the hint may suggest the `repair` command. This depends on the volume: a zonal volume survives the loss of its
    /// Kubernetes node, but a local volume does not.
    fn offers_repair(&self, outage: &Outage) -> bool {
        let mut places = self.places_of(outage).peekable();
        let is_local = places.peek().is_some() && !places.any(|place| is_zone(place));
        let kind = if outage.host.is_some() {
            "Ready"
        } else {
            "PodScheduled"
        };
        let since = condition(&outage.pod, kind, "lastTransitionTime").parse();
        let is_overdue = since
            .or_else(|_| meta(&outage.pod, "creationTimestamp").parse())
            .is_ok_and(|since| {
                crate::clock::now().duration_since(since).as_secs() > SCALE_UP_SECONDS
            });
        let is_addon = is_addon_kind(label(&outage.pod, KIND));
        outage.unreachable_claims.is_empty()
            || (self.has_other_copy && !is_addon && (is_local || is_overdue || self.is_repair))
    }

    /// Returns a single hint that covers all failed nodes. They are handled together, because one blockchain node may need the others in
    /// order to catch up.
    fn hint(&self, outages: &[&Outage], chain: &str, home: &str) -> Vec<String> {
        let has_claims = |outage: &&Outage| !outage.unreachable_claims.is_empty();
        let (repairable, waiting): (Vec<&Outage>, Vec<&Outage>) = outages
            .iter()
            .partition(|outage| self.offers_repair(outage));
        let mut hints = Vec::new();
        if outages.iter().any(has_claims) {
            hints.push(self.wait_for_host(outages));
        }
        if !repairable.is_empty() {
            let silent = repairable
                .iter()
                .filter(|outage| outage.host == Some(HostState::Silent));
            let silent = Vec::from_iter(
                silent
                    .map(|outage| host_of(&outage.pod))
                    .collect::<BTreeSet<_>>(),
            );
            let fence = if silent.is_empty() {
                String::new()
            } else {
                format!(
                    "a Kubernetes node that is only cut off still runs its pods, so first make sure that {} is powered off; ",
                    reasons::list(&silent)
                )
            };
            let lead = if repairable.iter().any(has_claims) {
                "only if the volumes are lost for good, delete them and download the blocks from the other nodes"
            } else {
                "to replace the pods, run"
            };
            hints.push(format!(
                "{fence}{lead}: {}",
                repair_command(&repairable, chain, home)
            ));
        }
        if !waiting.is_empty() {
            hints.push("if a volume is lost for good, `repair` needs another node that has the ledger; without one, restore a backup".to_owned());
        }
        hints
    }

    /// Returns one error for each failed Kubernetes node. Adds one more error for all pods that are waiting for their volumes.
    pub fn findings(&self, outages: &[&Outage], chain: &str, home: &str) -> Vec<Finding> {
        let mut by_host: BTreeMap<_, Vec<&Outage>> = BTreeMap::new();
        for outage in outages {
            let key = (host_of(&outage.pod), outage.host);
            by_host.entry(key).or_default().push(outage);
        }
        let hint = self.hint(outages, chain, home);
        let findings = by_host.into_iter().map(|((host, state), outages)| {
            let nodes = outages.iter().map(|outage| label(&outage.pod, NODE));
            let nodes = reasons::list(&nodes.collect::<Vec<_>>());
            let (code, mut message) = match state {
                None => (
                    Code::VolumeUnreachable,
                    format!("{nodes} cannot be scheduled"),
                ),
                Some(HostState::Fenced) => (
                    Code::KubernetesNodeDown,
                    format!(
                        "Kubernetes node {host}, which ran {nodes}, is deleted or out of service"
                    ),
                ),
                Some(_) => (
                    Code::KubernetesNodeDown,
                    format!("Kubernetes node {host}, which runs {nodes}, is not ready"),
                ),
            };
            let claims = outages.iter().flat_map(|outage| &outage.unreachable_claims);
            let claims: Vec<&str> = claims.map(String::as_str).collect();
            if !claims.is_empty() {
                message = format!(
                    "{message}; no working Kubernetes node can mount PVC {}",
                    reasons::list(&claims)
                );
            }
            code.error(message).hint(hint.clone())
        });
        findings.collect()
    }
}

/// Returns the labels that a node affinity asks for.
fn labels_of(affinity: &Value) -> BTreeSet<String> {
    let terms = list(affinity, &["nodeSelectorTerms"]).iter();
    let expressions = terms.flat_map(|term| {
        list(term, &["matchExpressions"])
            .iter()
            .chain(list(term, &["matchFields"]))
    });
    let labels = expressions
        .filter(|expression| text(expression, &["operator"]) == "In")
        .flat_map(|expression| {
            let values = list(expression, &["values"])
                .iter()
                .filter_map(Value::as_str);
            values.map(|value| format!("{}={value}", text(expression, &["key"])))
        });
    labels.collect()
}

/// Returns whether a label names a zone. Storage drivers have their own keys, such as `topology.ebs.csi.aws.com/zone`.
fn is_zone(label: &str) -> bool {
    let key = label.split('=').next().unwrap_or_default();
    key.ends_with("zone") || key.ends_with("region")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn hint(key: &str, since: &str, has_other_copy: bool) -> String {
        let outage = Outage {
            pod: json!({"metadata": {"labels": {NODE: "node0"}, "creationTimestamp": since}}),
            host: None,
            unreachable_claims: vec!["data".to_owned()],
        };
        let term = json!({"matchExpressions": [{"key": key, "operator": "In", "values": ["a"]}]});
        let advice = Advice {
            places: [(
                "data".to_owned(),
                labels_of(&json!({"nodeSelectorTerms": [term]})),
            )]
            .into(),
            has_other_copy,
            is_repair: false,
        };
        advice.hint(&[&outage], "demo", "ns").join("\nhint: ")
    }

    #[test]
    fn a_deletion_is_suggested_last_and_only_with_another_copy() {
        let (zone, host) = ("topology.ebs.csi.aws.com/zone", "kubernetes.io/hostname");
        let (now, old) = (&*crate::clock::now().to_string(), "2020-01-01T00:00:00Z");
        for (key, since, has_other_copy, suggests) in [
            (zone, now, true, false),
            (zone, old, true, true),
            (zone, old, false, false),
            (host, now, true, true),
            (host, old, false, false),
        ] {
            let hint = hint(key, since, has_other_copy);
            let (first, rest) = hint.split_once('\n').unwrap();
            assert!(
                first.contains("wait for") && first.contains(&format!("{key}=a")),
                "{hint}"
            );
            let command = "kubectl chain repair node0 --chain demo --delete-unreachable-volumes";
            assert_eq!(rest.contains(command), suggests, "{hint}");
        }
    }
}
