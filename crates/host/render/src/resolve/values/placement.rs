//! Checks `placement` against the fields, operators and effects of the Kubernetes API.

use serde_json::Value;

use super::ExplicitValues;
use super::shape::ExpectedType::{self, Fields, Key, Labels, List, Number, Text, Word};
use super::shape::differs;
use chain_model::spec::names::invalid_subdomain;
use chain_model::spec::{Placement, SpecError};

const ANY: ExpectedType = Number(i64::MIN, i64::MAX);
const WEIGHT: ExpectedType = Number(1, 100);
const POSITIVE: ExpectedType = Number(1, i64::MAX);
const HONOR: ExpectedType = Word(&["Honor", "Ignore"]);

const TOLERATION: ExpectedType = Fields(
    &[
        ("key", Key),
        ("operator", Word(&["Exists", "Equal", "Lt", "Gt"])),
        ("value", Text),
        (
            "effect",
            Word(&["NoSchedule", "PreferNoSchedule", "NoExecute"]),
        ),
        ("tolerationSeconds", ANY),
    ],
    &[],
);

const SELECTOR: ExpectedType = Fields(
    &[
        ("matchLabels", Labels),
        (
            "matchExpressions",
            List(&Fields(
                &[
                    ("key", Key),
                    ("operator", Word(&["In", "NotIn", "Exists", "DoesNotExist"])),
                    ("values", List(&Text)),
                ],
                &["key", "operator"],
            )),
        ),
    ],
    &[],
);

const NODES: ExpectedType = Fields(
    &[
        ("matchExpressions", List(&ABOUT_NODE)),
        ("matchFields", List(&ABOUT_NODE)),
    ],
    &[],
);

const ABOUT_NODE: ExpectedType = Fields(
    &[
        ("key", Key),
        (
            "operator",
            Word(&["In", "NotIn", "Exists", "DoesNotExist", "Gt", "Lt"]),
        ),
        ("values", List(&Text)),
    ],
    &["key", "operator"],
);

const PODS: ExpectedType = Fields(
    &[
        ("labelSelector", SELECTOR),
        ("matchLabelKeys", List(&Key)),
        ("mismatchLabelKeys", List(&Key)),
        ("namespaceSelector", SELECTOR),
        ("namespaces", List(&Text)),
        ("topologyKey", Key),
    ],
    &["topologyKey"],
);

const NEAR_PODS: ExpectedType = Fields(
    &[
        (
            "requiredDuringSchedulingIgnoredDuringExecution",
            List(&PODS),
        ),
        (
            "preferredDuringSchedulingIgnoredDuringExecution",
            List(&Fields(
                &[("weight", WEIGHT), ("podAffinityTerm", PODS)],
                &["weight", "podAffinityTerm"],
            )),
        ),
    ],
    &[],
);

const AFFINITY: ExpectedType = Fields(
    &[
        (
            "nodeAffinity",
            Fields(
                &[
                    (
                        "requiredDuringSchedulingIgnoredDuringExecution",
                        Fields(
                            &[("nodeSelectorTerms", List(&NODES))],
                            &["nodeSelectorTerms"],
                        ),
                    ),
                    (
                        "preferredDuringSchedulingIgnoredDuringExecution",
                        List(&Fields(
                            &[("weight", WEIGHT), ("preference", NODES)],
                            &["weight", "preference"],
                        )),
                    ),
                ],
                &[],
            ),
        ),
        ("podAffinity", NEAR_PODS),
        ("podAntiAffinity", NEAR_PODS),
    ],
    &[],
);

const SPREAD: ExpectedType = Fields(
    &[
        ("labelSelector", SELECTOR),
        ("matchLabelKeys", List(&Key)),
        ("maxSkew", POSITIVE),
        ("minDomains", POSITIVE),
        ("nodeAffinityPolicy", HONOR),
        ("nodeTaintsPolicy", HONOR),
        ("topologyKey", Key),
        (
            "whenUnsatisfiable",
            Word(&["DoNotSchedule", "ScheduleAnyway"]),
        ),
    ],
    &["maxSkew", "topologyKey", "whenUnsatisfiable"],
);

/// Validates the `placement` at `pointer`.
pub(super) fn check(
    explicit: &ExplicitValues<'_>,
    pointer: &str,
    placement: &Placement,
) -> Result<(), SpecError> {
    explicit.labels(&format!("{pointer}/nodeSelector"), &placement.node_selector)?;
    fits(
        explicit,
        format!("{pointer}/affinity"),
        &placement.affinity,
        &AFFINITY,
    )?;
    for (index, toleration) in placement.tolerations.iter().enumerate() {
        let pointer = format!("{pointer}/tolerations/{index}");
        fits(explicit, pointer.clone(), toleration, &TOLERATION)?;
        explicit.refuse_if(&pointer, || contradicts(toleration))?;
    }
    for (index, spread) in placement.topology_spread_constraints.iter().enumerate() {
        let pointer = format!("{pointer}/topologySpreadConstraints/{index}");
        fits(explicit, pointer, spread, &SPREAD)?;
    }
    if let Some(class) = &placement.priority_class_name {
        explicit.refuse_value(&format!("{pointer}/priorityClassName"), class, || {
            Some(format!("{}, e.g. high-priority", invalid_subdomain(class)?))
        })?;
    }
    Ok(())
}

fn fits(
    explicit: &ExplicitValues<'_>,
    pointer: String,
    value: &Value,
    shape: &ExpectedType,
) -> Result<(), SpecError> {
    match differs(value, shape) {
        Some((below, why)) => explicit.refuse_if(&format!("{pointer}{below}"), || Some(why)),
        None => Ok(()),
    }
}

/// Returns an error message if the fields of a toleration contradict each other, such as `operator: Exists` with a `value`. The API server
/// would reject such a toleration.
fn contradicts(toleration: &Value) -> Option<String> {
    let text = |key: &str| toleration.get(key).and_then(Value::as_str).unwrap_or("");
    let exists = text("operator") == "Exists";
    if text("key").is_empty() && !exists {
        return Some(
            "`key` is missing; set it, or use `operator: Exists` to tolerate every taint"
                .to_owned(),
        );
    }
    if exists && !text("value").is_empty() {
        return Some(
            "`operator: Exists` cannot be combined with `value`; remove one of them".to_owned(),
        );
    }
    let seconds = toleration.get("tolerationSeconds");
    (seconds.is_some_and(|seconds| !seconds.is_null()) && text("effect") != "NoExecute")
        .then(|| "`tolerationSeconds` requires `effect: NoExecute`".to_owned())
}
