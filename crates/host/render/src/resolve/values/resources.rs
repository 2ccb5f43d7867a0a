//! Checks the `resources` of containers: requests and limits.

use plugin_yaml::json_pointer;
use serde_json::Value;

use super::ExplicitValues;
use crate::manifest::requests::{amounts, number, over_limit, written};
use chain_model::spec::SpecError;

/// The built-in resources of Kubernetes. All other resource names include a domain.
const KNOWN: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];

/// Checks the `resources` of a container at `pointer`: their names and amounts, and that no request exceeds its limit.
pub(super) fn check(
    explicit: &ExplicitValues<'_>,
    pointer: &str,
    resources: &Value,
) -> Result<(), SpecError> {
    for kind in ["requests", "limits"] {
        for (name, amount) in amounts(resources, kind) {
            let pointer = format!("{pointer}/{kind}/{}", json_pointer::escape(name));
            explicit.refuse_if(&pointer, || {
                let known = KNOWN.contains(&name.as_str())
                    || name.contains('/')
                    || name.starts_with("hugepages-");
                if !known {
                    return Some(format!(
                        "expected {}, or a name with a domain, such as example.com/gpu",
                        KNOWN.join(", ")
                    ));
                }
                let negative = number(amount)? < 0.0;
                negative.then(|| format!("`{}`: expected 0 or more, such as 500m", written(amount)))
            })?;
        }
    }
    for (name, request, limit) in over_limit(resources) {
        let pointer = format!("{pointer}/requests/{}", json_pointer::escape(name));
        let (request, limit) = (written(request), written(limit));
        explicit.refuse_if(&pointer, || {
            Some(format!(
                "the request `{request}` exceeds the limit `{limit}`"
            ))
        })?;
    }
    Ok(())
}
