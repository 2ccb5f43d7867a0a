//! Checks the `resources` of containers: requests and limits.

use plugin_yaml::json_pointer;
use serde_json::Value;

use super::ExplicitValues;
use chain_model::spec::SpecError;
use chain_model::spec::names::quantity;

/// The built-in resources of Kubernetes. All other resource names include a domain.
const KNOWN: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];

/// Checks the `resources` of a container at `pointer`: their names and amounts, and that no request exceeds its limit.
pub(super) fn check(
    explicit: &ExplicitValues<'_>,
    pointer: &str,
    resources: &Value,
) -> Result<(), SpecError> {
    let amounts = |kind: &str| {
        let all = resources.get(kind).and_then(Value::as_object);
        all.into_iter().flatten()
    };
    for kind in ["requests", "limits"] {
        for (name, amount) in amounts(kind) {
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
                negative.then(|| format!("`{}`: expected 0 or more, such as 500m", text(amount)))
            })?;
        }
    }
    let limit = |name: &str| resources.get("limits").and_then(|limits| limits.get(name));
    for (name, wanted) in amounts("requests") {
        let Some(most) = limit(name) else { continue };
        let pointer = format!("{pointer}/requests/{}", json_pointer::escape(name));
        explicit.refuse_if(&pointer, || {
            (number(wanted)? > number(most)?).then(|| {
                format!(
                    "the request `{}` exceeds the limit `{}`",
                    text(wanted),
                    text(most)
                )
            })
        })?;
    }
    Ok(())
}

fn text(amount: &Value) -> String {
    amount
        .as_str()
        .map_or_else(|| amount.to_string(), ToOwned::to_owned)
}

fn number(amount: &Value) -> Option<f64> {
    quantity(&text(amount))
}
