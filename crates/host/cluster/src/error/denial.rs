//! Requests that RBAC denied, and the permission that each request needs.

/// A request that RBAC denied.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Denial {
    /// The Kubernetes verb, such as `patch`.
    pub verb: String,
    /// The plural resource name and any subresource, such as `pods/log`.
    pub resource: String,
    /// The API group, or "" for the core group.
    pub group: String,
    /// The namespace, or "" for a cluster-scoped resource.
    pub namespace: String,
    /// The API server's message.
    pub message: String,
}

impl Denial {
    /// Builds a denial from the text of an RBAC error. Use this when the denied request is not available. Example:
    /// `User "u" cannot watch resource "pods" in API group "" in the namespace "team"`.
    pub(crate) fn from_message(message: &str) -> Option<Self> {
        let (_, denied) = message.split_once(" cannot ")?;
        let (verb, _) = denied.split_once(" resource ")?;
        let quoted = |label: &str| {
            let (_, rest) = denied.split_once(label)?;
            rest.split('"').nth(1)
        };
        Some(Self {
            verb: verb.to_owned(),
            resource: quoted("resource ")?.to_owned(),
            group: quoted("API group ")?.to_owned(),
            namespace: quoted("namespace ").unwrap_or_default().to_owned(),
            message: message.to_owned(),
        })
    }

    /// Returns the resource qualified by its group, such as `statefulsets.apps`. Core resources have no suffix.
    pub(super) fn qualified(&self) -> String {
        if self.group.is_empty() {
            self.resource.clone()
        } else {
            format!("{}.{}", self.resource, self.group)
        }
    }

    /// Returns the missing permission.
    pub(super) fn right(&self) -> crate::rights::Right {
        crate::rights::Right {
            verb: self.verb.clone(),
            group: self.group.clone(),
            resource: self.resource.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ClusterError;

    #[test]
    fn a_denial_is_read_from_what_the_authorizer_says() {
        let said = r#"pods is forbidden: User "ann" cannot watch resource "pods" in API group "" in the namespace "team""#;
        let denial = Denial::from_message(said).unwrap();
        let parts = (
            &*denial.verb,
            &*denial.resource,
            &*denial.group,
            &*denial.namespace,
        );
        assert_eq!(parts, ("watch", "pods", "", "team"));
        // A quota error also has status 403. It must not count as an RBAC denial, because a Role would not fix it.
        assert_eq!(Denial::from_message("exceeded quota: q"), None);
    }

    #[test]
    fn a_denial_brings_its_role() {
        let error = ClusterError::Forbidden(Box::new(Denial {
            verb: "create".into(),
            resource: "secrets".into(),
            group: String::new(),
            namespace: "team".into(),
            message: "no".into(),
        }));
        assert_eq!(
            error.to_string(),
            "not allowed to create secrets in namespace \"team\": no"
        );
        let hint = chain_diagnostic::with_causes(&error).hints[0].to_string();
        assert!(
            hint.contains("kind: Role") && hint.contains("secrets"),
            "{hint}"
        );
    }
}
