//! Annotations for Argo CD and Flux.

/// The annotation that every object in a GitOps folder has.
pub const FOLDER_ANNOTATION: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// Annotations that prevent Argo CD and Flux from deleting the objects that outlive the chain: volumes, namespaces, keys and the state.
pub const KEEP_ANNOTATIONS: [(&str, &str); 3] = [
    (
        "argocd.argoproj.io/sync-options",
        "Prune=false,Delete=false",
    ),
    ("argocd.argoproj.io/compare-options", "IgnoreExtraneous"),
    ("kustomize.toolkit.fluxcd.io/prune", "disabled"),
];
