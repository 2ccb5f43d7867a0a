//! Names of the labels and annotations on a chain's objects and records. They are stored in clusters, so names and
//! meanings never change.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use sha2::{Digest, Sha256};

/// Label: the chain's name.
pub const CHAIN: &str = "chain.dev/chain";
/// Label: the chain's UID. An object without it does not belong to a chain.
pub const UID: &str = "chain.dev/uid";
/// Label of a pod: the kind of its subject, such as `node` or `peer`.
pub const KIND: &str = "chain.dev/kind";
/// Label: what kind of record an object is: `head`, `signpost`, `vault`, `revision` or `public`.
pub const RECORD: &str = "chain.dev/record";
/// The value of [`RECORD`] of a head.
pub const HEAD: &str = "head";
/// The value of [`RECORD`] of a home reference. Users know it as a signpost.
pub const HOME_REFERENCE: &str = "signpost";
/// Label of a pod: its subject's name.
pub const NODE: &str = "chain.dev/node";
/// Label of a revision's parts: its number.
pub const REVISION: &str = "chain.dev/revision";
/// Annotation of a vault: its subject.
pub const SUBJECT: &str = "chain.dev/subject";
/// Annotation of a vault, a revision or a public part: SHA-256 of the whole.
pub const DIGEST: &str = "chain.dev/digest";
/// Annotation of a vault: its version.
pub const VERSION: &str = "chain.dev/version";
/// Annotation of a vault: when its chain and its subject were born, and the subject's ordinal. With it a chain can be formed again
/// whose record is lost.
pub const BORN: &str = "chain.dev/born";
/// Annotation of a part: how many there are.
pub const PARTS: &str = "chain.dev/parts";
/// Annotation of a revision's parts: digest of its public part.
pub const PUBLIC: &str = "chain.dev/public";
/// Annotation of a revision's parts: the id of the command that made it.
pub const COMMAND: &str = "chain.dev/command";
/// Annotation of a revision: the digest of its configuration.
pub const CONFIGURATION: &str = "chain.dev/configuration";
/// Annotation of any object: the images, separated by spaces, of containers that the chain's programs start themselves.
pub const IMAGES: &str = "chain.dev/images";
/// Annotation of an Ingress that must become a route with TLS passthrough.
pub const TLS_PASSTHROUGH: &str = "chain.dev/tls-passthrough";
/// Annotation of a route: the equivalent Ingress spec as JSON, from which commands derive the route's URL.
pub const INGRESS_SPEC: &str = "chain.dev/ingress-spec";
/// Label of a Kubernetes node: its CPU architecture.
pub const ARCHITECTURE: &str = "kubernetes.io/arch";
/// The label with the zone of a Kubernetes node.
pub const ZONE: &str = "topology.kubernetes.io/zone";
/// The pod annotation with the topology key across which the first placement of the pod's volumes must spread.
pub const SPREAD_ACROSS: &str = "chain.dev/spread-across";
/// The `minDomains` of a required spread. With fewer zones or Kubernetes nodes, each gets at most one pod of a group.
pub const MIN_DOMAINS: usize = 3;
/// Annotation `true`: prune and delete leave the object where it is.
pub const KEEP: &str = "chain.dev/keep";
/// Annotation `true` of a head: a tool such as Argo CD or Flux applies the chain from Git.
pub const GITOPS: &str = "chain.dev/gitops";
/// Label: which tool manages the object.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The value of [`MANAGED_BY`].
pub const MANAGER: &str = "kubectl-chain";
/// Label of an `ApplySet`'s parent: the set's id.
pub const APPLYSET_ID: &str = "applyset.kubernetes.io/id";
/// Label of an `ApplySet`'s members: the set's id.
pub const APPLYSET_PART_OF: &str = "applyset.kubernetes.io/part-of";
/// Annotation of an `ApplySet`'s parent: which tool.
pub const APPLYSET_TOOLING: &str = "applyset.kubernetes.io/tooling";
/// Annotation of an `ApplySet`'s parent: the kinds of its members.
pub const APPLYSET_GROUP_KINDS: &str = "applyset.kubernetes.io/contains-group-kinds";
/// Label in selectors: the workload's name.
pub const WORKLOAD: &str = "chain.dev/workload";
/// Label in the selector of a disruption budget: the disruption group.
pub const GROUP: &str = "chain.dev/group";
/// Annotation with which a plugin marks a Service that is reached from outside.
pub const EXPOSE: &str = "chain.dev/expose";
/// Annotation with the name of the cluster that an object is for, where that is not the chain's home: whoever has the
/// manifests in files can tell them apart.
pub const CLUSTER: &str = "chain.dev/cluster";
/// Type of the Secrets that are vaults.
pub const VAULT_TYPE: &str = "chain.dev/vault";

/// Labels that have the same value on all nodes of a chain. In a selector, they change nothing but its text.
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

/// The name of the `ConfigMap` of a chain's head, and of those of its home references.
pub fn head_name(chain: &str) -> String {
    format!("chain-{chain}")
}

/// The `ApplySet` id of a chain in a namespace: every object that is applied there carries it as
/// [`APPLYSET_PART_OF`]. The form is kubectl's: `applyset-<base64url(sha256("name.namespace.kind.group"))>-v1`.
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
