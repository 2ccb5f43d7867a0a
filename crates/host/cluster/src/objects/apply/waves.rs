//! Orders objects into waves. The objects of a wave are applied in parallel.

use crate::object_api::ApiKind;

pub(super) const WAVE_COUNT: usize = 4;

pub(super) const WORKLOAD_WAVE: usize = 2;

/// Returns the number of the wave (parallel batch) in which objects of this kind are applied. Dependencies are in earlier waves than the
/// objects that need them.
pub(super) fn wave_of(kind: &ApiKind) -> usize {
    match (kind.group.as_str(), kind.kind.as_str()) {
        ("" | "rbac.authorization.k8s.io", "Role" | "ClusterRole") => 0,
        (
            "" | "rbac.authorization.k8s.io" | "networking.k8s.io" | "policy" | "storage.k8s.io",
            "ServiceAccount"
            | "RoleBinding"
            | "ClusterRoleBinding"
            | "Secret"
            | "ConfigMap"
            | "PersistentVolumeClaim"
            | "PersistentVolume"
            | "StorageClass"
            | "Service"
            | "NetworkPolicy"
            | "PodDisruptionBudget",
        ) => 1,
        ("apps", _) | ("", "Pod") => WORKLOAD_WAVE,
        _ => 3,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_others_need_goes_first() {
        let wave = |group: &str, kind: &str| wave_of(&ApiKind::known(group, kind).unwrap());
        assert_eq!(wave("rbac.authorization.k8s.io", "Role"), 0);
        assert_eq!(wave("rbac.authorization.k8s.io", "RoleBinding"), 1);
        assert_eq!(wave("", "ServiceAccount"), 1);
        assert_eq!(wave("", "Secret"), 1);
        assert_eq!(wave("policy", "PodDisruptionBudget"), 1);
        assert_eq!(wave("networking.k8s.io", "NetworkPolicy"), 1);
        assert_eq!(wave("apps", "StatefulSet"), WORKLOAD_WAVE);
        assert_eq!(wave("networking.k8s.io", "Ingress"), 3);
    }
}
