//! Reports pods that the API server would reject. Similar pods share one dry run.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::{Finding, NamespaceState};
use crate::apply::{PodSample, Samples};
use crate::checks::pod_security;
use crate::error::ClusterError;
use crate::object_api::show_object;
use crate::volume_pod::INIT as INIT_CONTAINER;
use chain_model::finding::Code;
use chain_model::state::ObjectId;

/// The namespace label that holds the enforced Pod Security level.
const ENFORCED: &str = "pod-security.kubernetes.io/enforce";

/// Reports the sample pods that the API server rejected in the dry run. If the user may not create pods, checks the namespace's Pod
/// Security level locally instead. `objects` holds the plan's objects. `full` lists the namespaces for which a quota error was already
/// reported.
pub(super) fn check_pods(
    samples: &Samples,
    objects: &BTreeMap<ObjectId, &Value>,
    states: &BTreeMap<String, NamespaceState>,
    full: &BTreeSet<&str>,
) -> Vec<Finding> {
    let mut findings = Vec::new();
    for sample in &samples.pods {
        let Err(error) = &sample.result else { continue };
        if !error.is_forbidden() {
            findings.extend(refusal_finding(sample, error, full));
            continue;
        }
        for id in &sample.workloads {
            let level = match states.get(&id.namespace) {
                Some(NamespaceState::Exists { labels, .. }) => labels.get(ENFORCED),
                _ => None,
            };
            findings.extend(
                level
                    .zip(objects.get(id))
                    .and_then(|(level, object)| pod_security::violations(object, level)),
            );
        }
    }
    findings
}

/// Returns the finding for a rejected pod, or `None` if the rejection does not affect the chain.
fn refusal_finding(
    sample: &PodSample,
    error: &ClusterError,
    full: &BTreeSet<&str>,
) -> Option<Finding> {
    let (first, more) = sample.workloads.split_first()?;
    let text = match error {
        ClusterError::Refused { message, .. } => message.clone(),
        other => other.to_string(),
    };
    // The message has the form `pods "x-" is forbidden: REASON`.
    let why = text
        .split_once(" is forbidden: ")
        .map_or(text.as_str(), |parts| parts.1);
    let says = |words: &str| why.contains(words);
    // Ignore two rejections. A missing service account will be created with the chain. A quota error is irrelevant if the pods already
    // exist, or if the error was already reported.
    let already_reported = !sample.has_new_workload || full.contains(first.namespace.as_str());
    if says("looking up service account") || (says("exceeded quota: ") && already_reported) {
        return None;
    }
    let of_others = match more.len() {
        0 => String::new(),
        more => format!(" (and the pods of {more} more)"),
    };
    let message = format!(
        "{}: namespace {:?} would reject its pods{of_others}: {why}",
        show_object(first),
        first.namespace
    );
    // Treat a rejection by an admission webhook as a warning. The dry-run pod has no owner, and the webhook might reject only such pods.
    if says("denied the request") || says("denied request") || !is_refusal(error) {
        return Some(Code::Admission.warning(message));
    }
    let hint = if says("violates PodSecurity") {
        pod_security::HINT
    } else if says("failed quota: ") && why.ends_with(&format!(" for: {INIT_CONTAINER}")) {
        "the init container inherits the limits of its pod when you change the limits of a service (services: {ROLE: {resources: {limits: …}}}); or add defaults to the namespace with a LimitRange"
    } else if says("failed quota: ") {
        "set the missing resources in the chain file (services: {ROLE: {resources: {requests: …, limits: …}}}), or add \
         defaults to the namespace with a LimitRange"
    } else if says("quota") || says(" usage per ") {
        "change the resources in the chain file (services: {ROLE: {resources: {requests: …, limits: …}}}), or ask an \
         administrator to change the namespace's LimitRange"
    } else {
        return Some(Code::Admission.error(message));
    };
    Some(Code::Admission.error(message).hint(hint))
}

/// Returns whether the API server rejected the pod. After any other error, the pod was not checked.
fn is_refusal(error: &ClusterError) -> bool {
    matches!(error, ClusterError::Refused { .. })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::object_api::test_id;
    use crate::preflight::Severity;

    fn found(new: bool, message: &str) -> Option<(Severity, String)> {
        let id = |name: &str| test_id("apps", "StatefulSet", "n", name);
        let sample = PodSample {
            workloads: vec![id("c-0"), id("c-1")],
            has_new_workload: new,
            result: Err(ClusterError::Refused {
                what: "pods".to_owned(),
                code: 403,
                message: format!("pods \"c-0-\" is forbidden: {message}"),
            }),
        };
        let finding = refusal_finding(
            &sample,
            sample.result.as_ref().unwrap_err(),
            &BTreeSet::new(),
        )?;
        Some((finding.severity, finding.message.to_string()))
    }

    #[test]
    fn the_servers_reason_is_told_with_the_workload() {
        let violates = "violates PodSecurity \"baseline:latest\": hostPath volumes (volume \"v\")";
        let (severity, message) = found(false, violates).unwrap();
        assert_eq!(severity, Severity::Error);
        assert_eq!(
            message,
            format!(
                "statefulset.apps/c-0: namespace \"n\" would reject its pods (and the pods of 1 more): {violates}"
            )
        );
    }

    #[test]
    fn what_is_no_fault_of_the_chain_does_not_stop_it() {
        let full = "exceeded quota: q, requested: pods=1, used: pods=3, limited: pods=3";
        assert_eq!(
            found(false, full),
            None,
            "a pod that is replaced has its share"
        );
        assert_eq!(found(true, full).unwrap().0, Severity::Error);
        let account =
            "error looking up service account n/default: serviceaccount \"default\" not found";
        assert_eq!(found(true, account), None);
        let naked = "admission webhook \"policy\" denied the request: pods need an owner";
        assert_eq!(found(true, naked).unwrap().0, Severity::Warning);
    }
}
