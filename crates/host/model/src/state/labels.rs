//! The labels and annotations on a chain's objects and records. They are stored in clusters, so their names and meanings must never
//! change.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

/// The label with the chain's name.
pub const CHAIN: &str = "chain.dev/chain";
/// The label with the chain's UID. An object without this label does not belong to a chain.
pub const UID: &str = "chain.dev/uid";
/// The pod label with the kind of the pod's subject, such as `node` or `peer`.
pub const KIND: &str = "chain.dev/kind";
/// The label with the type of a record: `head`, `signpost`, `vault`, `revision` or `public`.
pub const RECORD: &str = "chain.dev/record";
/// The value of [`RECORD`] on the state `ConfigMap`.
pub const HEAD: &str = "head";
/// The value of [`RECORD`] on a reference `ConfigMap`.
pub const HOME_REFERENCE: &str = "signpost";
/// The pod label with the name of the pod's subject.
pub const NODE: &str = "chain.dev/node";
/// The label with the revision number, set on each part of a revision.
pub const REVISION: &str = "chain.dev/revision";
/// The annotation with the subject that owns a key Secret.
pub const SUBJECT: &str = "chain.dev/subject";
/// The annotation with the SHA-256 digest of a whole key Secret, revision or public data record.
pub const DIGEST: &str = "chain.dev/digest";
/// The annotation with the version of a key Secret.
pub const VERSION: &str = "chain.dev/version";
/// The key Secret annotation with the creation times of the chain and the subject, and the subject's ordinal. These values allow a lost
/// state record to be rebuilt.
pub const BORN: &str = "chain.dev/born";
/// The annotation with the number of parts that a record is split into.
pub const PARTS: &str = "chain.dev/parts";
/// The annotation with the digest of a revision's public data, set on each part of the revision.
pub const PUBLIC: &str = "chain.dev/public";
/// The annotation with the ID of the command that created a revision, set on each part of the revision.
pub const COMMAND: &str = "chain.dev/command";
/// The annotation with the digest of a revision's configuration.
pub const CONFIGURATION: &str = "chain.dev/configuration";
/// An annotation that lists additional container images, separated by spaces. The chain's own programs start containers from these images.
/// Any object may have this annotation.
pub const IMAGES: &str = "chain.dev/images";
/// The annotation on an Ingress that must become a route with TLS passthrough.
pub const TLS_PASSTHROUGH: &str = "chain.dev/tls-passthrough";
/// The route annotation with the equivalent Ingress spec as JSON, from which commands derive the route's URL.
pub const INGRESS_SPEC: &str = "chain.dev/ingress-spec";
/// The label with the CPU architecture of a Kubernetes node.
pub const ARCHITECTURE: &str = "kubernetes.io/arch";
/// The label with the zone of a Kubernetes node.
pub const ZONE: &str = "topology.kubernetes.io/zone";
/// A pod annotation that requests an even spread across zones or Kubernetes nodes. Its value is the topology key, such as the zone label.
/// The spread is enforced when the pod's PVC is first bound.
pub const SPREAD_ACROSS: &str = "chain.dev/spread-across";
/// The `minDomains` of a required topology spread constraint. If the cluster has fewer zones or Kubernetes nodes than this, each of them
/// gets at most one pod of a group.
pub const MIN_DOMAINS: usize = 3;
/// If this annotation is `true`, the object is never pruned or deleted.
pub const KEEP: &str = "chain.dev/keep";
/// If this annotation is `true` on the state `ConfigMap`, a tool such as Argo CD or Flux applies the chain from Git.
pub const GITOPS: &str = "chain.dev/gitops";
/// The annotation on a namespace that a command has created for a chain. Its value is `PRIMARY_NAMESPACE/CHAIN`.
pub const CREATED_FOR: &str = "chain.dev/created-for";
/// The label with the name of the tool that manages the object.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The value of [`MANAGED_BY`].
pub const MANAGER: &str = "kubectl-chain";
/// The label with the ID of an `ApplySet`, set on its parent.
pub const APPLYSET_ID: &str = "applyset.kubernetes.io/id";
/// The label with the ID of an `ApplySet`, set on its members.
pub const APPLYSET_PART_OF: &str = "applyset.kubernetes.io/part-of";
/// The annotation with the tool that manages an `ApplySet`, set on its parent.
pub const APPLYSET_TOOLING: &str = "applyset.kubernetes.io/tooling";
/// The annotation with the kinds of an `ApplySet`'s members, set on its parent.
pub const APPLYSET_GROUP_KINDS: &str = "applyset.kubernetes.io/contains-group-kinds";
/// The label with the workload's name, used in selectors.
pub const WORKLOAD: &str = "chain.dev/workload";
/// The label that assigns a pod to a group, such as the validators. A `PodDisruptionBudget` selects its pods by this label.
pub const GROUP: &str = "chain.dev/group";
/// The annotation with which a plugin marks a Service for external access.
pub const EXPOSE: &str = "chain.dev/expose";
/// The annotation with an object's target cluster, set only if that is not the primary cluster. It lets users separate rendered
/// manifests by cluster.
pub const CLUSTER: &str = "chain.dev/cluster";
/// The `type` of key Secrets.
pub const VAULT_TYPE: &str = "chain.dev/vault";

/// Labels that have the same value on all pods of a chain. They are ignored when selectors are compared, because they do not affect which
/// of the chain's pods match.
pub const NEUTRAL: [&str; 2] = ["app.kubernetes.io/instance", MANAGED_BY];

/// Returns whether two Services of a chain select the same pods.
pub fn select_same_pods(one: &serde_json::Value, other: &serde_json::Value) -> bool {
    fn selector(
        service: &serde_json::Value,
    ) -> impl Iterator<Item = (&String, &serde_json::Value)> {
        let labels = crate::object::get(service, &["spec", "selector"]);
        let labels = labels
            .and_then(serde_json::Value::as_object)
            .into_iter()
            .flatten();
        labels.filter(|(key, _)| !NEUTRAL.contains(&key.as_str()))
    }
    selector(one).eq(selector(other))
}

/// Returns the name of a chain's state `ConfigMap`. Reference `ConfigMaps` have the same name.
pub fn head_name(chain: &str) -> String {
    format!("chain-{chain}")
}

/// Returns the `ApplySet` ID of a chain in a namespace. Every object that is applied there has the ID in its [`APPLYSET_PART_OF`]
/// label. The format matches kubectl: `applyset-<base64url(sha256("name.namespace.kind.group"))>-v1`.
pub fn applyset_id(chain: &str, namespace: &str) -> String {
    let parent = format!("{}.{namespace}.ConfigMap.", head_name(chain));
    format!(
        "applyset-{}-v1",
        URL_SAFE_NO_PAD.encode(Sha256::digest(parent.as_bytes()))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_applyset_id_is_what_kubectl_computes() {
        // printf 'chain-c.ns.ConfigMap.' | openssl dgst -sha256 -binary | base64 | tr '+/' '-_' | tr -d =
        let id = applyset_id("c", "ns");
        assert_eq!(
            id,
            "applyset-TtZnjWajVTDv-Ng_UJau46tZO04ptBqa0pvSIJutZQs-v1"
        );
        assert!(id.len() <= 63);
    }
}
