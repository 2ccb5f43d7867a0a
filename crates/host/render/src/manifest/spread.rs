//! Spreads each group of pods across zones and Kubernetes nodes.
//!
//! The preference for different zones is expressed as pod anti-affinity. A topology spread constraint would make the scheduler ignore
//! every Kubernetes node without a zone label. That would disable all spreading in a cluster without zones.
//!
//! A pod with a PVC gets no mandatory scheduling rule, because the scheduler would enforce the rule even if the volume cannot move. The
//! pod gets the annotation [`SPREAD_ACROSS`] instead. The engine then enforces the spread once, when the PVC is first bound.

use chain_model::object::{get, list, push, set, text};
use chain_model::spec::Spread;
use chain_plugin_sdk::quorum::SPREAD_GROUP;
use chain_runtime::contract::Subject;
use serde_json::{Value, json};

use super::input::ChainLayout;
use super::labels::{CHAIN, MIN_DOMAINS, SPREAD_ACROSS, ZONE};

const HOST: &str = "kubernetes.io/hostname";
const CONSTRAINTS: &str = "topologySpreadConstraints";

/// Labels a pod with its spread group. Also adds scheduling rules that spread the group, unless the pod has its own topology spread
/// constraints.
pub(super) fn apply(
    template: &mut Value,
    layout: &ChainLayout,
    subject: &Subject,
    rollout_group: Option<&str>,
    spread: Spread,
) {
    let declared = text(template, &["metadata", "labels", SPREAD_GROUP]);
    let (group, namespaces) = match chain_runtime::addon::addon_of(subject) {
        // Give each add-on a separate group, so that it does not displace the pods of the stack.
        Some(addon) => (format!("addon-{addon}"), Vec::new()),
        None if declared.is_empty() => (
            subject.kind.clone(),
            namespaces(layout, subject, rollout_group),
        ),
        None => (declared.to_owned(), Vec::new()),
    };
    set(
        template,
        &["metadata", "labels"],
        SPREAD_GROUP,
        json!(group),
    );
    if get(template, &["spec", CONSTRAINTS]).is_some() {
        return;
    }
    let selector = json!({"matchLabels": {CHAIN: layout.chain, SPREAD_GROUP: group}});
    let has_claim = list(template, &["spec", "volumes"])
        .iter()
        .any(|volume| volume.get("persistentVolumeClaim").is_some());
    if has_claim && spread != Spread::Preferred {
        let key = if spread == Spread::Strict { ZONE } else { HOST };
        set(
            template,
            &["metadata", "annotations"],
            SPREAD_ACROSS,
            json!(key),
        );
    }
    for (key, is_strict) in [
        (HOST, spread != Spread::Preferred),
        (ZONE, spread == Spread::Strict),
    ] {
        let is_required = is_strict && !has_claim;
        if is_required {
            // Honor taints, so that tainted Kubernetes nodes do not count as empty topology domains. Also set `minDomains`, so that a drain
            // cannot move two pods of a group into the same domain.
            let constraint = json!({
                "labelSelector": selector, "maxSkew": 1, "minDomains": MIN_DOMAINS, "nodeTaintsPolicy": "Honor",
                "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule",
            });
            push(template, &["spec"], CONSTRAINTS, constraint);
        } else if is_strict || key == HOST {
            let constraint = json!({"labelSelector": selector, "maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "ScheduleAnyway"});
            push(template, &["spec"], CONSTRAINTS, constraint);
        }
        let mut term = json!({"labelSelector": selector, "topologyKey": key});
        // If the group spans several namespaces, list them in an anti-affinity rule. A topology spread constraint counts only the pods
        // of one namespace.
        if namespaces.len() > 1 {
            set(&mut term, &[], "namespaces", json!(namespaces));
        } else if is_required || key == HOST {
            continue;
        }
        let (rules, rule) = if is_required && key == HOST {
            ("requiredDuringSchedulingIgnoredDuringExecution", term)
        } else {
            (
                "preferredDuringSchedulingIgnoredDuringExecution",
                json!({"podAffinityTerm": term, "weight": 100}),
            )
        };
        push(
            template,
            &["spec", "affinity", "podAntiAffinity"],
            rules,
            rule,
        );
    }
}

/// Returns the namespaces of a rollout group in the subject's cluster.
fn namespaces<'a>(
    layout: &'a ChainLayout,
    subject: &Subject,
    name: Option<&str>,
) -> Vec<&'a String> {
    let groups = layout
        .groups
        .iter()
        .filter(|group| Some(group.name.as_str()) == name);
    let budgets = groups
        .flat_map(|group| &group.budgets)
        .filter(|budget| budget.cluster == subject.cluster);
    budgets.map(|budget| &budget.namespace).collect()
}

#[cfg(test)]
mod tests {
    use super::super::input::{Budget, DisruptionGroup, Limit};
    use super::*;

    #[test]
    fn only_strict_needs_zone_labels_and_every_mode_crosses_namespaces() {
        for (spread, namespaces, expected) in [
            (
                Spread::Preferred,
                "a",
                "hostname ScheduleAnyway, zone preferred",
            ),
            (
                Spread::StrictNodes,
                "a",
                "hostname DoNotSchedule, zone preferred",
            ),
            (
                Spread::Strict,
                "a",
                "hostname DoNotSchedule, zone DoNotSchedule",
            ),
            (
                Spread::Preferred,
                "a b",
                "hostname ScheduleAnyway, hostname preferred, zone preferred",
            ),
            (
                Spread::StrictNodes,
                "a b",
                "hostname DoNotSchedule, zone preferred, hostname required",
            ),
        ] {
            let mut layout = crate::manifest::fixture::layout(1);
            let budget = |namespace: &str| Budget {
                cluster: String::new(),
                namespace: namespace.to_owned(),
                limit: Limit::MinAvailable(1),
                description: None,
            };
            layout.groups.push(DisruptionGroup {
                name: "voters".to_owned(),
                subjects: Vec::new(),
                budgets: namespaces.split(' ').map(budget).collect(),
            });
            let (mut pod, mut with_claim) = (
                json!({}),
                json!({"spec": {"volumes": [{"persistentVolumeClaim": {}}]}}),
            );
            for pod in [&mut pod, &mut with_claim] {
                apply(
                    pod,
                    &layout,
                    layout.subjects.last().unwrap(),
                    Some("voters"),
                    spread,
                );
            }
            let with_claim = with_claim.to_string();
            assert!(!with_claim.contains("DoNotSchedule") && !with_claim.contains("required"));
            assert_eq!(
                with_claim.contains(SPREAD_ACROSS),
                spread != Spread::Preferred
            );
            let mut rules: Vec<_> = list(&pod, &["spec", CONSTRAINTS])
                .iter()
                .map(|rule| (rule, text(rule, &["whenUnsatisfiable"])))
                .collect();
            for mode in ["preferred", "required"] {
                let terms = list(
                    &pod,
                    &[
                        "spec",
                        "affinity",
                        "podAntiAffinity",
                        &format!("{mode}DuringSchedulingIgnoredDuringExecution"),
                    ],
                );
                rules.extend(
                    terms
                        .iter()
                        .map(|term| (term.get("podAffinityTerm").unwrap_or(term), mode)),
                );
            }
            assert!(
                rules
                    .iter()
                    .all(|(rule, _)| rule["labelSelector"]["matchLabels"][SPREAD_GROUP] == "node")
            );
            let rules: Vec<_> = rules
                .iter()
                .map(|(rule, mode)| {
                    format!(
                        "{} {mode}",
                        text(rule, &["topologyKey"]).rsplit('/').next().unwrap()
                    )
                })
                .collect();
            assert_eq!(rules.join(", "), expected);
        }
    }
}
