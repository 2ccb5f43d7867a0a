//! Reports PVC changes that the API server rejects. Most fields of a `PersistentVolumeClaim` are immutable.

use std::collections::BTreeMap;

use serde_json::Value;

use super::finding::Finding;
use crate::apply::{ApplyPlan, Preview};
use crate::error::ClusterError;
use crate::labels::meta;
use chain_model::finding::Code;
use chain_model::spec::names::quantity;

/// The maximum number of PVCs that one message names.
const MAX_NAMED: usize = 5;

/// Reports the PVCs that would change an immutable field, and removes them from `previews`. PVCs with the same change share one finding.
pub(super) fn refused_changes(plan: &ApplyPlan<'_>, previews: &mut Vec<Preview>) -> Vec<Finding> {
    let mut found: BTreeMap<ImmutableChange, Vec<String>> = BTreeMap::new();
    previews.retain(|preview| {
        let refused = matches!(preview.result, Err(ClusterError::Refused { .. }));
        if !refused || preview.id.kind != "PersistentVolumeClaim" {
            return true;
        }
        let wanted = plan.objects.iter().find(|object| {
            object.get("kind").and_then(Value::as_str) == Some(&preview.id.kind)
                && meta(object, "name") == preview.id.name
                && [&preview.id.namespace, ""].contains(&meta(object, "namespace"))
        });
        let change = wanted
            .zip(preview.live.as_ref())
            .and_then(|(wanted, live)| ImmutableChange::between(live, wanted));
        match change {
            Some(change) => {
                found
                    .entry(change)
                    .or_default()
                    .push(preview.id.name.clone());
                false
            }
            None => true,
        }
    });
    found
        .into_iter()
        .map(|(change, claims)| change.finding(&claims))
        .collect()
}

/// A change that a PVC does not allow.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum ImmutableChange {
    Class { was: String, is: String },
    Modes { was: String, is: String },
    Smaller { was: String, is: String },
}

impl ImmutableChange {
    fn between(live: &Value, wanted: &Value) -> Option<Self> {
        let class = |claim: &Value| {
            let class = claim.pointer("/spec/storageClassName")?.as_str()?;
            Some(class.to_owned())
        };
        let modes = |claim: &Value| {
            let modes = claim.pointer("/spec/accessModes")?.as_array()?.iter();
            let modes: Vec<&str> = modes.filter_map(Value::as_str).collect();
            Some(modes.join(", "))
        };
        let size = |claim: &Value| {
            let size = claim.pointer("/spec/resources/requests/storage")?;
            Some(size.as_str()?.to_owned())
        };
        if let Some(is) = class(wanted)
            && class(live).as_ref() != Some(&is)
        {
            let was = class(live).unwrap_or_default();
            return Some(Self::Class { was, is });
        }
        if let (Some(was), Some(is)) = (modes(live), modes(wanted))
            && was != is
        {
            return Some(Self::Modes { was, is });
        }
        let (was, is) = (size(live)?, size(wanted)?);
        (quantity(&is)? < quantity(&was)?).then_some(Self::Smaller { was, is })
    }

    fn finding(&self, claims: &[String]) -> Finding {
        let mut names = claims
            .iter()
            .take(MAX_NAMED)
            .cloned()
            .collect::<Vec<_>>()
            .join(", ");
        if claims.len() > MAX_NAMED {
            names = format!(
                "{names} and {} more",
                claims.len().saturating_sub(MAX_NAMED)
            );
        }
        let (noun, has) = if claims.len() == 1 {
            ("volume", "has")
        } else {
            ("volumes", "have")
        };
        let (message, hint) = match self {
            Self::Class { was, is } => (
                format!(
                    "{noun} {names} {has} storage class `{was}`, which cannot be changed to `{is}`"
                ),
                format!(
                    "keep the class with --storage-class {was}; to use another class for a new node, set it in the node's entry in \
                     the chain file: storage: {{class: {is}}}"
                ),
            ),
            Self::Modes { was, is } => (
                format!("{noun} {names} {has} access modes {was}, which cannot be changed to {is}"),
                format!(
                    "keep the access modes in the chain file: storage: {{accessModes: [{was}]}}"
                ),
            ),
            Self::Smaller { was, is } => (
                format!("{noun} {names} {has} size {was} and cannot shrink to {is}"),
                format!("use --storage-size {was} or a larger size"),
            ),
        };
        Code::Storage.error(message).hint(hint)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn claim(class: Option<&str>, mode: &str, size: &str) -> Value {
        json!({"spec": {
            "storageClassName": class, "accessModes": [mode], "resources": {"requests": {"storage": size}},
        }})
    }

    #[test]
    fn what_cannot_change_is_named_with_the_way_out() {
        let live = claim(Some("standard"), "ReadWriteOnce", "10Gi");
        let finding = |wanted: &Value, claims: &[&str]| {
            let claims: Vec<String> = claims.iter().map(ToString::to_string).collect();
            let change = ImmutableChange::between(&live, wanted)?;
            let finding = change.finding(&claims);
            Some(format!("{}; {}", finding.message, finding.hints[0]))
        };
        let class = finding(&claim(Some("fast"), "ReadWriteOnce", "10Gi"), &["a", "b"]).unwrap();
        assert!(
            class.starts_with("volumes a, b have storage class `standard`, which cannot be changed to `fast`; keep the class with --storage-class standard"),
            "{class}"
        );
        let less = finding(&claim(None, "ReadWriteOnce", "1Gi"), &["a"]).unwrap();
        assert!(
            less.starts_with("volume a has size 10Gi and cannot shrink to 1Gi"),
            "{less}"
        );
        let modes = finding(&claim(None, "ReadWriteMany", "10Gi"), &["a"; 7]).unwrap();
        assert!(modes.contains("a, a, a, a, a and 2 more have access modes"));
        assert_eq!(finding(&claim(None, "ReadWriteOnce", "20Gi"), &["a"]), None);
    }
}
