//! Determines which permissions an apply needs, and which of them the user lacks.

use std::collections::{BTreeMap, BTreeSet};

use super::{ClaimChecks, Finding};
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::object_api::ApiKind;
use crate::rights::{Right, Rights, role_yaml};
use crate::routes;
use chain_diagnostic::text;
use chain_model::finding::Code;

/// Returns the permissions needed to apply `checks.kinds` in a namespace.
pub fn needed_rights(checks: &ClaimChecks<'_>) -> BTreeSet<Right> {
    let mut needed: BTreeSet<Right> = BTreeSet::new();
    needed.extend(Right::each(
        "",
        "configmaps",
        &["get", "list", "create", "update", "delete"],
    ));
    needed.extend(Right::each("", "pods", &["list", "watch"]));
    needed.extend(Right::each("", "events", &["list"]));
    if checks.makes_vaults {
        needed.extend(Right::each("", "secrets", &["get", "create"]));
    }
    for (group, kind) in checks.kinds {
        let known = ApiKind::known(group, kind).or_else(|| routes::api_kind(group, kind));
        let Some(kind) = known.filter(|kind| kind.namespaced) else {
            continue;
        };
        // Applying a new object also requires `create`.
        needed.extend(Right::each(
            &kind.group,
            &kind.plural,
            &["get", "list", "create", "patch"],
        ));
        if kind.kind != "PersistentVolumeClaim" {
            needed.extend(Right::each(&kind.group, &kind.plural, &["delete"]));
        }
        if kind.group == routes::OPENSHIFT {
            needed.extend(Right::each(&kind.group, "routes/custom-host", &["create"]));
        }
        if kind.group == "apps" {
            needed.extend(Right::each(&kind.group, &kind.plural, &["watch"]));
        }
    }
    needed
}

/// Returns the findings about missing permissions. Namespaces that lack the same permissions share one finding and one Role.
pub(super) async fn check_rights(
    connection: &Connection,
    checks: &ClaimChecks<'_>,
) -> Result<Vec<Finding>, ClusterError> {
    let reviews = checks
        .namespaces
        .iter()
        .map(|namespace| connection.rights(namespace));
    let reviews = futures::future::try_join_all(reviews).await?;
    let mut groups: Vec<(&str, Finding, Vec<&str>)> = Vec::new();
    for (namespace, rights) in checks.namespaces.iter().zip(&reviews) {
        let same = groups.iter_mut().find(|(first, finding, _)| {
            rights_finding(rights, checks, first).as_ref() == Some(finding)
        });
        match same {
            Some((_, _, others)) => others.push(namespace),
            None => groups.extend(
                rights_finding(rights, checks, namespace)
                    .map(|finding| (namespace.as_str(), finding, Vec::new())),
            ),
        }
    }
    let findings = groups.into_iter().map(|(_, mut finding, others)| {
        if !others.is_empty() {
            finding.message = text!(
                "{}; you need the same Role in {}",
                finding.message,
                others.join(", ")
            );
        }
        finding
    });
    Ok(findings.collect())
}

/// Returns a finding if the user lacks permissions.
fn rights_finding(rights: &Rights, checks: &ClaimChecks<'_>, namespace: &str) -> Option<Finding> {
    let needed = needed_rights(checks);
    let missing = rights.missing(&needed);
    let out_of_reach = rights.missing(checks.plugin_rights);
    if missing.is_empty() && out_of_reach.is_empty() {
        return None;
    }
    // Check for the permission to create pods. Without it, the dry run in `preflight::pods` is skipped.
    let tries = Right::each("", "pods", &["create"]);
    let wanted = needed
        .iter()
        .chain(checks.plugin_rights)
        .cloned()
        .chain(tries);
    let hint = text!(
        "ask an administrator for this Role and a RoleBinding to it:\n{}",
        role_yaml("kubectl-chain", namespace, wanted)
    );
    if missing.is_empty() {
        let message = format!(
            "missing permissions in namespace {namespace:?}: {}; plugins need them to reach pods, so plugin operations may fail",
            join_rights(&out_of_reach)
        );
        return Some(Code::Permissions.warning(message).hint(hint));
    }
    let message = format!(
        "missing permissions in namespace {namespace:?}: {}",
        join_rights(&missing)
    );
    Some(if rights.incomplete {
        Code::Permissions
            .warning(format!(
                "possibly {message} (the API server cannot list all permissions)"
            ))
            .hint(hint)
    } else {
        Code::Permissions.error(message).hint(hint)
    })
}

/// Formats permissions as `get/list configmaps, patch statefulsets.apps`.
pub(crate) fn join_rights(rights: &BTreeSet<Right>) -> String {
    let mut by_resource: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for right in rights {
        let resource = if right.group.is_empty() {
            right.resource.clone()
        } else {
            format!("{}.{}", right.resource, right.group)
        };
        by_resource.entry(resource).or_default().push(&right.verb);
    }
    let list: Vec<String> = by_resource
        .iter()
        .map(|(resource, verbs)| format!("{} {resource}", verbs.join("/")))
        .collect();
    list.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::preflight::Severity;
    use serde_json::json;

    #[test]
    fn what_plugins_lack_in_pods_is_a_warning_only() {
        let (namespaces, kinds) = (BTreeSet::from(["n".to_owned()]), BTreeSet::new());
        let checks = ClaimChecks {
            chain: "c",
            uid: "",
            namespaces: &namespaces,
            kinds: &kinds,
            claims: &[],
            makes_vaults: false,
            plugin_rights: &BTreeSet::from_iter(Right::each("", "pods/portforward", &["create"])),
        };
        let rights = |more: &str| {
            let rule = |resources: &[&str], verbs: &[&str]| json!({"apiGroups": [""], "resources": resources, "verbs": verbs});
            let rules = [
                rule(&["configmaps"], &["*"]),
                rule(&["pods"], &["list", "watch"]),
                rule(&["events"], &["list"]),
                rule(&[more], &["create"]),
            ];
            Rights::from_review(&json!({"status": {"resourceRules": rules, "incomplete": false}}))
        };
        assert_eq!(
            rights_finding(&rights("pods/portforward"), &checks, "n"),
            None
        );
        let found = rights_finding(&rights("pods/eviction"), &checks, "n").unwrap();
        assert_eq!(found.severity, Severity::Warning);
        assert!(
            found
                .message
                .to_string()
                .contains("create pods/portforward"),
            "{found}"
        );
        let role = found.hints[0].to_string();
        assert!(
            role.contains("pods/portforward") && role.contains("configmaps"),
            "{role}"
        );
        // If the user lacks a permission that every apply needs, the finding is an error.
        let found = rights_finding(&Rights::default(), &checks, "n").unwrap();
        assert_eq!(found.severity, Severity::Error);
    }
}
