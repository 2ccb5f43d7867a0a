//! Checks the common flags and fields that some stacks ignore.

use anyhow::bail;
use chain_diagnostic::{diagnostic, text};
use chain_plugin_sdk::descriptor::Descriptor;

use super::SpecFlags;
use chain_model::spec::{Expose, LoadedSpec, Nodes};

/// Rejects flags that the stack ignores, and returns warnings about ignored fields in a file. Such fields are not errors, because the
/// file of an existing chain may have them from an earlier version.
pub(super) fn check(
    flags: &SpecFlags,
    loaded: &LoadedSpec,
    stack: &Descriptor,
) -> anyhow::Result<Vec<String>> {
    let is_unused = |key: &str| stack.unused.iter().any(|unused| unused == key);
    let name = &stack.stack;
    if let Some(count) = flags.nodes.filter(|_| is_unused("nodes")) {
        bail!(
            diagnostic!("--nodes {count}: stack `{name}` does not use this flag").hint(text!(
                "set the count of each kind instead: {}",
                count_flags(stack).join(", ")
            ))
        );
    }
    let inside = |kind: &String| kind == "ClusterIP";
    let exposed = flags.expose_type.as_ref().filter(|kind| !inside(kind));
    let port = flags
        .expose_port
        .map(|port| format!("--expose-port {port}"));
    let typed = exposed.map(|kind| format!("--expose-type {kind}")).or(port);
    if let Some(typed) = typed.filter(|_| is_unused("expose")) {
        bail!(
            diagnostic!("{typed}: stack `{name}` does not expose nodes itself")
                .hint("remove the flag, and set `host` in each node's entry in the file")
        );
    }
    let spec = &loaded.file.spec;
    let fields = [
        ("nodes", matches!(spec.nodes, Some(Nodes::List(_)))),
        (
            "expose",
            spec.expose != Expose::default() && !spec.expose.kind.as_ref().is_some_and(inside),
        ),
        ("clusters", !spec.clusters.is_empty()),
    ];
    let unused = fields
        .into_iter()
        .filter(|(key, is_set)| *is_set && is_unused(key) && loaded.path.is_some());
    let warnings = unused.map(|(key, _)| format!("`spec.{key}` has no effect for stack `{name}`"));
    Ok(warnings.collect())
}

/// Returns the stack's flags that set how many nodes of each kind run.
fn count_flags(stack: &Descriptor) -> Vec<String> {
    let has_pods = |name: &String| stack.rollout.iter().any(|group| group.kinds.contains(name));
    let kinds = stack.kinds.iter().filter(|kind| !kind.flag.is_empty());
    let pods = kinds.filter(|kind| has_pods(&kind.name));
    pods.map(|kind| format!("--{}", kind.flag)).collect()
}
