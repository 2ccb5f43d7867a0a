//! What a user may not do, and the right that would allow it.

/// What the user may not do, and the Role that would allow it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Denial {
    /// Kubernetes verb, e.g. `patch`.
    pub verb: String,
    /// Resource in the plural, with its subresource if any, e.g. `pods/log`.
    pub resource: String,
    /// API group, "" for core.
    pub group: String,
    /// Namespace, "" for cluster-scoped resources.
    pub namespace: String,
    /// What the server said.
    pub message: String,
}

impl Denial {
    /// Reads what the authorizer says, for requests of which nothing else is known: `User "u" cannot watch resource "pods" in
    /// API group "" in the namespace "team"`.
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

    /// `statefulsets.apps`, or `secrets` in the core group.
    pub(super) fn qualified(&self) -> String {
        if self.group.is_empty() {
            self.resource.clone()
        } else {
            format!("{}.{}", self.resource, self.group)
        }
    }

    /// The right that is missing.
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
        // A policy of admission refuses with the same code, and no Role would help.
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
        let hint = error.hint().unwrap_or_default();
        assert!(
            hint.contains("kind: Role") && hint.contains("secrets"),
            "{hint}"
        );
    }
}
