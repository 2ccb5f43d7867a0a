//! Validates the spec keys that the stack plugin defines for its subject kinds. Also validates the per-kind settings under `byKind`.

use super::{ResolveError, host_keys};
use chain_model::spec::{ChainSpec, LoadedSpec};
use chain_runtime::{Catalog, nearest};

pub(super) fn check_kinds(
    loaded: &LoadedSpec,
    kinds: &[chain_plugin_sdk::descriptor::Kind],
    spec: &ChainSpec,
    catalog: &Catalog,
) -> Result<(), ResolveError> {
    for key in spec.kinds.keys() {
        if !kinds.iter().any(|kind| kind.key == *key) {
            let known = kinds.iter().map(|kind| kind.key.as_str());
            let known = host_keys().collect::<Vec<&str>>().into_iter().chain(known);
            // If the user did not set `stack`, look for another stack that defines this key. The user may have forgotten to select that
            // stack.
            let hint = if loaded.file.spec.stack.is_none() {
                stack_with(catalog, key)
            } else {
                None
            };
            let hint =
                hint.or_else(|| nearest(key, known).map(|near| format!("did you mean `{near}`?")));
            return Err(loaded
                .refuse(
                    &format!("/spec/{key}"),
                    format!("unknown field `spec.{key}`"),
                    hint,
                )
                .into());
        }
    }
    check_by_kind(loaded, kinds, spec)
}

/// Validates the `byKind` settings. Each key must be a subject kind of the stack. `byKind` is allowed only directly under `spec.placement`
/// and `spec.storage`.
fn check_by_kind(
    loaded: &LoadedSpec,
    kinds: &[chain_plugin_sdk::descriptor::Kind],
    spec: &ChainSpec,
) -> Result<(), ResolveError> {
    let known = || kinds.iter().map(|kind| kind.name.as_str()).chain(["node"]);
    let settings = [
        (
            "placement",
            spec.placement.by_kind.keys().collect::<Vec<_>>(),
        ),
        ("storage", spec.storage.by_kind.keys().collect()),
    ];
    for (field, names) in settings {
        let unknown = names
            .into_iter()
            .find(|name| known().all(|kind| kind != *name));
        if let Some(name) = unknown {
            let all: Vec<&str> = known().collect();
            let near = nearest(name, known());
            let hint = near.map_or_else(
                || format!("known kinds: {}", all.join(", ")),
                |near| format!("did you mean `{near}`?"),
            );
            let pointer = format!("/spec/{field}/byKind/{name}");
            let message = format!("{field}.byKind: the stack has no kind `{name}`");
            return Err(loaded.refuse(&pointer, message, Some(hint)).into());
        }
    }
    // Reject `byKind` anywhere else, because it would be ignored.
    let nodes = spec.node_entries();
    let nodes = nodes.iter().enumerate().flat_map(|(index, node)| {
        let at = |field: &str| format!("/spec/nodes/{index}/{field}/byKind");
        [
            (at("placement"), node.placement.by_kind.is_empty()),
            (at("storage"), node.storage.by_kind.is_empty()),
        ]
    });
    let at = |field: &str, name: &str| format!("/spec/{field}/byKind/{name}/byKind");
    let placements = spec.placement.by_kind.iter();
    let storages = spec.storage.by_kind.iter();
    let mut places = nodes
        .chain(
            placements
                .map(|(name, placement)| (at("placement", name), placement.by_kind.is_empty())),
        )
        .chain(storages.map(|(name, storage)| (at("storage", name), storage.by_kind.is_empty())));
    if let Some((pointer, _)) = places.find(|(_, is_empty)| !is_empty) {
        let message = "byKind is allowed only under `spec.placement` and `spec.storage`";
        return Err(loaded.refuse(&pointer, message, None).into());
    }
    Ok(())
}

/// Returns a hint that names the first stack that declares `key`.
fn stack_with(catalog: &Catalog, key: &str) -> Option<String> {
    let all = catalog.stacks();
    all.map(|plugin| &plugin.descriptor)
        .find(|stack| stack.kinds.iter().any(|kind| kind.key == key))
        .map(|stack| {
            format!(
                "this field belongs to stack `{0}`; use `--stack {0}`",
                stack.stack
            )
        })
}
