//! Checks the user's RBAC permissions, and builds the smallest Role that grants the missing permissions.
//!
//! One `SelfSubjectRulesReview` per namespace covers all verbs. Some authorizers cannot list their rules. The API server then marks the
//! review as incomplete, and a missing permission is only a warning.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use chain_diagnostic::{Text, text};
use chain_model::finding::{Code, Finding};
use serde_json::{Value, json};

use crate::connect::Connection;
use crate::error::ClusterError;

/// An RBAC permission: a verb on a resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Right {
    /// The verb, such as `patch`.
    pub verb: String,
    /// The API group, or "" for the core group.
    pub group: String,
    /// The plural resource name and any subresource, such as `pods/log`.
    pub resource: String,
}

impl Right {
    /// Returns one permission per verb for a resource.
    pub fn each(group: &str, resource: &str, verbs: &[&str]) -> Vec<Self> {
        verbs
            .iter()
            .map(|verb| Self {
                verb: (*verb).to_owned(),
                group: group.to_owned(),
                resource: resource.to_owned(),
            })
            .collect()
    }
}

/// A user's permissions in one namespace.
#[derive(Debug, Clone, Default)]
pub struct Rights {
    rules: Vec<Rule>,
    /// Whether the API server could not list all rules. If so, the user may have additional permissions.
    pub incomplete: bool,
}

#[derive(Debug, Clone)]
struct Rule {
    verbs: Vec<String>,
    groups: Vec<String>,
    resources: Vec<String>,
    names: Vec<String>,
}

impl Rights {
    /// Parses the `status` of a `SelfSubjectRulesReview`.
    pub(crate) fn from_review(review: &Value) -> Self {
        let strings = |rule: &Value, key: &str| -> Vec<String> {
            rule.get(key)
                .and_then(Value::as_array)
                .into_iter()
                .flatten()
                .filter_map(|v| v.as_str().map(str::to_owned))
                .collect()
        };
        let rules = review
            .pointer("/status/resourceRules")
            .and_then(Value::as_array)
            .into_iter()
            .flatten()
            .map(|rule| Rule {
                verbs: strings(rule, "verbs"),
                groups: strings(rule, "apiGroups"),
                resources: strings(rule, "resources"),
                names: strings(rule, "resourceNames"),
            })
            .collect();
        Self {
            rules,
            incomplete: review
                .pointer("/status/incomplete")
                .and_then(Value::as_bool)
                .unwrap_or(false),
        }
    }

    /// Returns whether the user has this permission for all objects of the resource.
    pub fn allow(&self, right: &Right) -> bool {
        let has = |list: &[String], wanted: &str| list.iter().any(|x| x == "*" || x == wanted);
        let any_subresource = right
            .resource
            .split_once('/')
            .map(|(_, sub)| format!("*/{sub}"));
        self.rules.iter().any(|rule| {
            rule.names.is_empty()
                && has(&rule.verbs, &right.verb)
                && has(&rule.groups, &right.group)
                && (has(&rule.resources, &right.resource)
                    || any_subresource
                        .as_ref()
                        .is_some_and(|any| rule.resources.contains(any)))
        })
    }

    /// Returns the `needed` permissions that the user lacks.
    pub fn missing<'a>(&self, needed: impl IntoIterator<Item = &'a Right>) -> BTreeSet<Right> {
        needed
            .into_iter()
            .filter(|right| !self.allow(right))
            .cloned()
            .collect()
    }
}

impl Connection {
    /// Returns the user's name according to the API server, or `None` if it is unavailable, as before Kubernetes 1.28.
    pub async fn user_name(&self) -> Option<String> {
        let review = json!({"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"});
        let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
        let answer = self.post_query(path, &review).await.ok()?;
        let name = answer.pointer("/status/userInfo/username")?.as_str()?;
        Some(name.to_owned())
    }

    /// Queries the user's permissions in a namespace.
    pub async fn rights(&self, namespace: &str) -> Result<Rights, ClusterError> {
        let body = json!({
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectRulesReview",
            "spec": {"namespace": namespace},
        });
        let answer = self
            .post_query(
                "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews",
                &body,
            )
            .await?;
        Ok(Rights::from_review(&answer))
    }

    /// Checks that the user has the `needed` permissions. If some are missing, the error includes a Role that grants them. The result is
    /// exact even if the API server cannot list the user's rules.
    pub async fn check_permissions(
        &self,
        namespace: &str,
        needed: &BTreeSet<Right>,
    ) -> Result<Option<Finding>, ClusterError> {
        let unlisted = self.rights(namespace).await?.missing(needed);
        let reviews = unlisted.into_iter().map(async |right| {
            let (resource, subresource) = right.resource.split_once('/').unwrap_or((&right.resource, ""));
            let review = json!({
                "apiVersion": "authorization.k8s.io/v1", "kind": "SelfSubjectAccessReview",
                "spec": {"resourceAttributes": {
                    "namespace": namespace, "verb": right.verb, "group": right.group, "resource": resource, "subresource": subresource,
                }},
            });
            let answer = self.post_query("/apis/authorization.k8s.io/v1/selfsubjectaccessreviews", &review).await?;
            Ok::<_, ClusterError>((answer.pointer("/status/allowed") != Some(&json!(true))).then_some(right))
        });
        let denied: BTreeSet<Right> = futures::future::try_join_all(reviews)
            .await?
            .into_iter()
            .flatten()
            .collect();
        Ok((!denied.is_empty()).then(|| {
            let message = format!(
                "missing permissions in namespace {namespace:?}: {}",
                crate::preflight::join_rights(&denied)
            );
            let role = role_yaml("kubectl-chain-volumes", namespace, needed.iter().cloned());
            Code::Permissions.error(message).hint(text!(
                "ask an administrator for this Role and a RoleBinding to it:\n{role}"
            ))
        }))
    }
}

/// Returns the YAML of the smallest Role that grants these permissions, or of a `ClusterRole` if `namespace` is empty.
pub(crate) fn role_yaml(
    name: &str,
    namespace: &str,
    rights: impl IntoIterator<Item = Right>,
) -> Text {
    let mut verbs: BTreeMap<(String, String), BTreeSet<String>> = BTreeMap::new();
    for right in rights {
        verbs
            .entry((right.group, right.resource))
            .or_default()
            .insert(right.verb);
    }
    // Combine resources into one rule if they have the same API group and the same verbs.
    let mut rules: BTreeMap<(String, BTreeSet<String>), Vec<String>> = BTreeMap::new();
    for ((group, resource), verbs) in verbs {
        rules.entry((group, verbs)).or_default().push(resource);
    }
    let quoted = |items: &mut dyn Iterator<Item = &String>| -> String {
        items
            .map(|item| format!("{item:?}"))
            .collect::<Vec<_>>()
            .join(", ")
    };
    let mut yaml = String::from("apiVersion: rbac.authorization.k8s.io/v1\n");
    if namespace.is_empty() {
        let _ = write!(
            yaml,
            "kind: ClusterRole\nmetadata:\n  name: {name:?}\nrules:\n"
        );
    } else {
        let _ = write!(
            yaml,
            "kind: Role\nmetadata:\n  name: {name:?}\n  namespace: {namespace:?}\nrules:\n"
        );
    }
    for ((group, verbs), resources) in rules {
        let _ = writeln!(
            yaml,
            "- apiGroups: [{group:?}]\n  resources: [{}]\n  verbs: [{}]",
            quoted(&mut resources.iter()),
            quoted(&mut verbs.iter()),
        );
    }
    // Every value is quoted, so the only line breaks are the ones written above.
    chain_diagnostic::lines(yaml.lines()).message
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rights(rules: &Value) -> Rights {
        Rights::from_review(&json!({"status": {"resourceRules": rules, "incomplete": false}}))
    }

    #[test]
    fn stars_and_names_are_understood() {
        let all = rights(&json!([{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]));
        assert!(
            all.missing(&Right::each("apps", "statefulsets", &["patch", "list"]))
                .is_empty()
        );

        let some = rights(&json!([
            {"verbs": ["get", "list"], "apiGroups": [""], "resources": ["configmaps", "*/log"]},
            {"verbs": ["get"], "apiGroups": [""], "resources": ["secrets"], "resourceNames": ["one"]},
        ]));
        assert!(some.allow(&Right::each("", "pods/log", &["get"]).remove(0)));
        assert!(!some.allow(&Right::each("", "secrets", &["get"]).remove(0)));
        assert_eq!(
            some.missing(&Right::each("", "configmaps", &["get", "create"]))
                .len(),
            1
        );
    }

    #[test]
    fn the_role_is_as_small_as_it_can_be() {
        let mut needed = Right::each("", "services", &["patch", "list"]);
        needed.extend(Right::each("", "configmaps", &["list", "patch"]));
        needed.extend(Right::each("apps", "statefulsets", &["patch"]));
        assert_eq!(
            role_yaml("kubectl-chain", "team", needed).to_string(),
            "apiVersion: rbac.authorization.k8s.io/v1\n\
             kind: Role\n\
             metadata:\n  name: \"kubectl-chain\"\n  namespace: \"team\"\n\
             rules:\n\
             - apiGroups: [\"\"]\n  resources: [\"configmaps\", \"services\"]\n  verbs: [\"list\", \"patch\"]\n\
             - apiGroups: [\"apps\"]\n  resources: [\"statefulsets\"]\n  verbs: [\"patch\"]"
        );
    }
}
