//! Finds the PVCs that no StorageClass can provision.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::finding::{Code, Finding, Severity};
use chain_model::object::text;
use serde_json::Value;

use crate::capacity::list;
use crate::labels::{annotation, meta};
use crate::request::ListQuery;
use crate::scheduling::permitted;
use crate::{ClusterError, Connection, reasons};

pub(crate) const CLAIM: &str = "PersistentVolumeClaim";

fn class_of(object: &Value) -> Option<&str> {
    object.pointer("/spec/storageClassName")?.as_str()
}

fn has_volume(claim: &Value) -> bool {
    !text(claim, &["spec", "volumeName"]).is_empty()
}

/// Reports the unbound PVCs in `objects` that have no usable storage class. Reports nothing if the user may not list storage classes.
pub(crate) async fn check(
    connection: &Connection,
    objects: &[Value],
) -> Result<Vec<Finding>, ClusterError> {
    let of_kind = |kind: &'static str| {
        objects
            .iter()
            .filter(move |object| text(object, &["kind"]) == kind)
    };
    let Some(mut classes) = list(connection, "storage.k8s.io", "StorageClass").await? else {
        return Ok(Vec::new());
    };
    classes.extend(of_kind("StorageClass").cloned());
    let mut claims: Vec<&Value> = of_kind(CLAIM)
        .filter(|claim| lacks_class(claim, &classes))
        .collect();
    let namespaces: BTreeSet<&str> = claims
        .iter()
        .map(|claim| meta(claim, "namespace"))
        .collect();
    let kind = connection.kind_of("v1", CLAIM).await?;
    for namespace in namespaces {
        for live in permitted(
            connection
                .list(&kind, namespace, ListQuery::default())
                .await,
        )?
        .unwrap_or_default()
        {
            claims.retain(|claim| {
                let is_same = meta(claim, "namespace") == namespace
                    && meta(claim, "name") == meta(&live, "name");
                // A PVC keeps the class that was the default when it was created.
                let has_storage = has_volume(&live)
                    || (class_of(claim).is_none() && !lacks_class(&live, &classes));
                !(is_same && has_storage)
            });
        }
    }
    if claims.is_empty() {
        return Ok(Vec::new());
    }
    let mut volumes = list(connection, "", "PersistentVolume").await?;
    if let Some(volumes) = &mut volumes {
        volumes.extend(of_kind("PersistentVolume").cloned());
    }
    Ok(findings(&claims, &classes, volumes.as_deref()))
}

fn lacks_class(claim: &Value, classes: &[Value]) -> bool {
    let is_default = |class: &Value| {
        [
            "storageclass.kubernetes.io/is-default-class",
            "storageclass.beta.kubernetes.io/is-default-class",
        ]
        .iter()
        .any(|key| annotation(class, key) == "true")
    };
    !has_volume(claim)
        && match class_of(claim) {
            None => !classes.iter().any(is_default),
            Some(name) => {
                !name.is_empty() && classes.iter().all(|class| meta(class, "name") != name)
            }
        }
}

/// Returns the findings for PVCs without a StorageClass. If the PVs could not be listed (`volumes` is `None`), the findings are only
/// warnings. An administrator may have created a matching PV, which needs no class.
fn findings(claims: &[&Value], classes: &[Value], volumes: Option<&[Value]>) -> Vec<Finding> {
    let mut by_class = BTreeMap::<_, Vec<&str>>::new();
    for claim in claims {
        by_class
            .entry(class_of(claim).unwrap_or_default())
            .or_default()
            .push(meta(claim, "name"));
    }
    for volume in volumes.into_iter().flatten() {
        if !["Bound", "Released", "Failed"].contains(&text(volume, &["status", "phase"])) {
            by_class.remove(class_of(volume).unwrap_or_default());
        }
    }
    let names: Vec<&str> = classes.iter().map(|class| meta(class, "name")).collect();
    let hint = if names.is_empty() {
        "install a storage driver with a StorageClass, or create the PersistentVolumes first"
            .to_owned()
    } else {
        format!(
            "pass --storage-class NAME to `create`, `apply` or `restore`; available classes: {}",
            names.join(", ")
        )
    };
    let severity = if volumes.is_some() {
        Severity::Error
    } else {
        Severity::Warning
    };
    let findings = by_class.into_iter().map(|(class, claims)| {
        let cause = match class {
            "" => "the cluster has no default storage class".to_owned(),
            class => format!("storage class `{class}` does not exist"),
        };
        Code::Storage
            .finding(
                severity,
                format!(
                    "{cause}, so PVC {} cannot be provisioned",
                    reasons::list(&claims)
                ),
            )
            .hint(hint.clone())
    });
    findings.collect()
}

/// Returns whether the existing PVC (`live`) must be recreated to match the desired PVC (`wanted`). Only a PVC that was never bound is
/// recreated.
pub(crate) fn needs_replacement(live: &Value, wanted: &Value) -> bool {
    // A PVC with a source or a selector waits for existing data.
    let is_empty = || {
        !has_volume(live)
            && ["/spec/dataSource", "/spec/dataSourceRef", "/spec/selector"]
                .iter()
                .all(|field| live.pointer(field).is_none())
    };
    let size = |claim: &Value| {
        claim
            .pointer("/spec/resources/requests/storage")
            .and_then(crate::checks::quota::quantity)
    };
    let changes_class = || match class_of(wanted) {
        None => class_of(&crate::compare::applied_fields(live)).is_some(),
        class => class != class_of(live),
    };
    text(wanted, &["kind"]) == CLAIM
        && is_empty()
        && !crate::prune::is_kept(live)
        && (changes_class()
            || size(live) != size(wanted)
            || live.pointer("/spec/accessModes") != wanted.pointer("/spec/accessModes"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn without_a_default_class_only_a_free_volume_can_bind() {
        let (claim, classes) = (
            json!({"metadata": {"name": "data"}}),
            [json!({"metadata": {"name": "gp2"}})],
        );
        assert!(lacks_class(&claim, &classes));
        for class in ["", "gp2"] {
            assert!(!lacks_class(
                &json!({"spec": {"storageClassName": class}}),
                &classes
            ));
        }
        let with_volume = |phase: &str| {
            findings(
                &[&claim],
                &classes,
                Some(&[json!({"status": {"phase": phase}})]),
            )
        };
        assert_eq!(with_volume("Available"), []);
        let error = with_volume("Bound").remove(0);
        assert_eq!(error.severity, Severity::Error);
        assert_eq!(
            error.message,
            "the cluster has no default storage class, so PVC data cannot be provisioned".into()
        );
        assert!(
            error.hints[0]
                .to_string()
                .ends_with("available classes: gp2")
        );
        assert_eq!(
            findings(&[&claim], &classes, None)[0].severity,
            Severity::Warning
        );
    }

    #[test]
    fn a_claim_that_has_or_awaits_data_is_never_replaced() {
        let wanted = json!({"kind": CLAIM, "spec": {"storageClassName": "fast"}});
        assert!(needs_replacement(&json!({"spec": {}}), &wanted));
        assert!(!needs_replacement(&wanted, &wanted));
        for field in ["volumeName", "dataSource", "dataSourceRef", "selector"] {
            assert!(!needs_replacement(
                &json!({"spec": {field: "set"}}),
                &wanted
            ));
        }
    }
}
