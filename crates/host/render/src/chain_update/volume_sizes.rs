//! Rejects a volume size without a unit, such as `10`. An existing chain may keep such a size, because some storage provisioners ignore
//! the size.

use chain_diagnostic::diagnostic;
use chain_model::spec::ChainSpec;
use serde_json::Value;

use super::ChainUpdateError;
use crate::resolve::values::is_too_small;

fn small_sizes(spec: &ChainSpec) -> Vec<String> {
    let nodes = spec.node_entries();
    std::iter::once(&spec.storage)
        .chain(spec.storage.by_kind.values())
        .chain(spec.addons.iter().map(|addon| &addon.storage))
        .chain(nodes.iter().map(|node| &node.storage))
        .filter_map(|storage| storage.size.clone())
        .filter(|size| is_too_small(size))
        .collect()
}

/// Fails if `spec` has a volume size that is too small. Allows the size if the stored spec (`stored`) already has it.
pub(super) fn check(spec: &ChainSpec, stored: Option<&Value>) -> Result<(), ChainUpdateError> {
    for size in small_sizes(spec) {
        let stored =
            stored.and_then(|stored| serde_json::from_value::<ChainSpec>(stored.clone()).ok());
        if stored.is_none_or(|stored| !small_sizes(&stored).contains(&size)) {
            return Err(ChainUpdateError::Fixed(
                diagnostic!("storage.size: `{size}` is less than one megabyte")
                    .hint("use a size with a unit, such as 10Gi"),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_existing_chain_keeps_a_size_without_a_unit() {
        for (size, is_valid) in [
            ("10", false),
            ("10Ki", false),
            ("1Mi", true),
            ("10737418240", true),
        ] {
            let storage = json!({"storage": {"size": size}});
            for stored in [
                json!({"nodes": [storage]}),
                json!({"addons": [storage]}),
                storage,
            ] {
                let spec: ChainSpec = serde_json::from_value(stored.clone()).unwrap();
                assert_eq!(check(&spec, None).is_ok(), is_valid, "{stored}");
                assert!(check(&spec, Some(&stored)).is_ok(), "{stored}");
            }
        }
    }
}
