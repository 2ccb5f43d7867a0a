//! The input of the manifest layer as plain data: the chain's layout and the plugins' rendered output.
//!
//! The pipeline builds a [`ChainLayout`] from the spec, descriptors, plugin lock and state record, and one [`Part`] for each plugin and
//! subject. This layer never reads a cluster, a clock or the environment, so the same input always produces the same bytes.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::spec::Placement;
use chain_plugin_sdk::descriptor::Port;
use serde_json::Value;
use serde_json::{Map, json};

use chain_model::state::ItemAddress;
pub use chain_runtime::contract::{Rendered, Subject};

/// Identifies a plugin together with the role and instance that it fills.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// The plugin's name.
    pub plugin: String,
    /// The role that the plugin fills.
    pub role: String,
    /// The instance name, which equals the role name if the role has only one instance.
    pub instance: String,
}

/// The output of one plugin for one subject.
#[derive(Debug)]
pub struct Part {
    /// The plugin that rendered the part.
    pub owner: Owner,
    /// The subject's ID.
    pub subject: String,
    /// The rendered files, bindings and fragments.
    pub rendered: Rendered,
}

/// Where a generated key, certificate or password (a kept item) is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeptPlace {
    /// A secret value, such as a private key. Pods mount it directly from a Secret in the subject's namespace. This variant holds only
    /// a reference, so `apply` does not need to read the value.
    Vault {
        /// The name of the key Secret.
        secret: String,
        /// The key in the Secret's data.
        key: String,
    },
    /// A public value, such as a certificate. The host copies it into a `ConfigMap` for each workload that mounts it.
    PublicData(Vec<u8>),
}

/// Permission for one plugin role to mount a secret, such as a private key, that another role has created. Both plugins must declare
/// this in their descriptors, and the user must approve it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Consent {
    /// The role of the plugin that created the secret.
    pub maker: String,
    /// The role of the plugin that may mount the secret.
    pub taker: String,
    /// The name of the secret.
    pub item: String,
}

/// The storage medium of a declared volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum VolumeMedium {
    /// A `PersistentVolumeClaim`, which outlives the pod.
    #[default]
    Disk,
    /// The Kubernetes node's disk. The data is deleted with the pod.
    Scratch,
    /// The Kubernetes node's memory. The data is deleted with the pod.
    Memory,
}

/// A volume that a descriptor declares. Every plugin in the pod may bind it.
#[derive(Debug, Clone, PartialEq)]
pub struct VolumeDecl {
    /// The name by which bindings refer to the volume.
    pub name: String,
    /// The default size, such as `10Gi`. If the volume is declared several times, the first declaration wins.
    pub size: Option<String>,
    /// The bytes that a disk volume must hold, even if the user has set a smaller size.
    pub needed: f64,
    /// The storage medium.
    pub medium: VolumeMedium,
}

/// One plugin of the chain, as its descriptor declares it.
#[derive(Debug, Clone)]
pub struct Service {
    /// The plugin, role and instance.
    pub owner: Owner,
    /// The main container, which receives the user's [`RoleSettings`] for this role.
    pub container: Option<String>,
    /// The volumes that the plugin declares. On a shared PVC, the first disk volume of the chain is stored directly in each node's
    /// folder. The other volumes use subfolders.
    pub volumes: Vec<VolumeDecl>,
    /// The default resources of the main container, or null.
    pub resources: Value,
}

/// The user's settings for one plugin's main container in one pod.
#[derive(Debug, Clone, Default)]
pub struct RoleSettings {
    /// The `resources` to merge over the main container's resources, or null.
    pub resources: Value,
    /// The environment variables to add.
    pub env: Vec<Value>,
    /// The variables among `env` that replace the plugin's variables.
    pub presets: Vec<Value>,
    /// Fields to merge over the main container's `securityContext`, for an image that cannot run under the `restricted` profile. They
    /// need the same permissions as if the plugin had set them.
    pub security: Value,
}

/// The settings for a subject's PVCs.
#[derive(Debug, Clone, Default)]
pub struct Storage {
    /// The storage class. Defaults to the cluster's default class.
    pub class: Option<String>,
    /// The size of every PVC. Defaults to the size in the descriptor.
    pub size: Option<String>,
    /// An existing PVC that all subjects share, each in a separate folder.
    pub claim: Option<String>,
    /// The access modes. Defaults to `ReadWriteOnce` if empty.
    pub access_modes: Vec<String>,
    /// The annotations of the PVCs.
    pub annotations: BTreeMap<String, String>,
}

/// The settings for external access to Services with the annotation `chain.dev/expose`.
#[derive(Debug, Clone, Default)]
pub struct Expose {
    /// `ClusterIP`, `NodePort` or `LoadBalancer`. Defaults to the type that the plugin rendered.
    pub kind: Option<String>,
    /// Annotations for the cluster's load balancer.
    pub annotations: BTreeMap<String, String>,
    /// Additional fields for the Service's spec, such as `loadBalancerClass` or `externalTrafficPolicy`, or null.
    pub spec: Value,
}

/// The settings that the host applies to one subject.
#[derive(Debug, Clone, Default)]
pub struct SubjectSettings {
    /// Whether the workload is deliberately scaled to zero.
    pub stopped: bool,
    /// Additional fields for the pod spec, or null: `nodeSelector`, `affinity`, `tolerations`, `priorityClassName` and
    /// `topologySpreadConstraints`. The constraints replace the default ones.
    pub placement: Value,
    /// How strictly the scheduler must spread this pod and similar pods across zones and Kubernetes nodes.
    pub spread: chain_model::spec::Spread,
    /// The names of image pull Secrets in the subject's namespace.
    pub pull_secrets: Vec<String>,
    /// The `imagePullPolicy` of every container. Defaults to the policy that the plugin rendered.
    pub pull_policy: Option<String>,
    /// The init container's image, which must include `sh`. Defaults to the image of the first container in which the host mounts a
    /// file or volume.
    pub seed_image: Option<String>,
    /// The settings for the subject's PVCs.
    pub storage: Storage,
    /// The settings for Services that are marked for external access.
    pub expose: Expose,
    /// The settings of each role, by role and instance.
    pub roles: BTreeMap<(String, String), RoleSettings>,
}

/// A patch from the user. Patches override everything else.
#[derive(Debug, Clone)]
pub struct Patch {
    /// The kind of the objects to patch.
    pub kind: String,
    /// The name of the objects to patch. One `*` matches any text.
    pub name: String,
    /// The fields to merge, using the API's list-map keys. Null deletes a field, and `$patch: delete` deletes a list entry.
    pub patch: Value,
}

/// A group of subjects with a limit on how many may be down at once.
#[derive(Debug, Clone)]
pub struct DisruptionGroup {
    /// The group's name, which must be a DNS label.
    pub name: String,
    /// The IDs of the subjects.
    pub subjects: Vec<String>,
    /// The disruption budgets that enforce the limit, one for each namespace with members of the group.
    pub budgets: Vec<Budget>,
}

/// The disruption budget of a group in one namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    /// The cluster's name in the spec, or "" for the primary cluster.
    pub cluster: String,
    /// The budget's namespace.
    pub namespace: String,
    /// How many pods may be evicted at once.
    pub limit: Limit,
    /// An explanation of the limit, for users who inspect the budget.
    pub description: Option<String>,
}

/// The eviction limit of a disruption budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    /// `minAvailable`: the number of pods that must keep running.
    MinAvailable(usize),
    /// `maxUnavailable`: the number of desired pods that may be down.
    MaxUnavailable(usize),
}

/// What the host needs to create the Services and network policies of an add-on.
#[derive(Debug, Clone, Default)]
pub struct AddonLayout {
    /// The add-on's name.
    pub name: String,
    /// The name of the add-on's plugin.
    pub plugin: String,
    /// The add-on's ports that other pods can connect to, keyed by subject kind, such as `addon` or `addon.db`.
    pub ports: BTreeMap<String, Vec<Port>>,
    /// The ports of nodes that the add-on connects to.
    pub node_ports: BTreeSet<u16>,
    /// The external access settings for the add-on's client ports.
    pub expose: chain_model::spec::addon::AddonExpose,
    /// The value of the stack's option `clientsFrom`, or "" if the stack has no such option.
    pub clients_from: String,
    /// The add-on's public options. Its Jobs run again when the options change.
    pub options: Value,
    /// Whether the add-on changes the pods of nodes.
    pub has_sidecars: bool,
    /// The permissions that the add-on needs. Each comes with a description for messages, such as "changing the pods of nodes".
    pub permissions: Vec<(&'static str, &'static str)>,
}

impl AddonLayout {
    /// Returns the ports of the add-on's subject of this kind.
    pub fn ports_of(&self, kind: &str) -> &[Port] {
        self.ports.get(kind).map_or(&[], Vec::as_slice)
    }
}

/// The description of a chain from which the `manifest` module builds the Kubernetes objects.
#[derive(Debug, Default)]
pub struct ChainLayout {
    /// The chain's name.
    pub chain: String,
    /// The chain's UID.
    pub uid: String,
    /// The stack's name.
    pub stack: String,
    /// The stack's release.
    pub release: String,
    /// The chain's primary namespace.
    pub home_namespace: String,
    /// All subjects, including other parties' subjects.
    pub subjects: Vec<Subject>,
    /// Labels that the user wants on every object.
    pub labels: BTreeMap<String, String>,
    /// Annotations that the user wants on every object.
    pub annotations: BTreeMap<String, String>,
    /// All plugins of the chain, in container order.
    pub services: Vec<Service>,
    /// The add-ons, which are also in `services`.
    pub addons: Vec<AddonLayout>,
    /// The settings by subject ID. Subjects that are not listed use the defaults.
    pub settings: BTreeMap<String, SubjectSettings>,
    /// The user's patches, in order.
    pub patches: Vec<Patch>,
    /// The disruption groups. A subject belongs to at most one group.
    pub groups: Vec<DisruptionGroup>,
    /// The permissions that the user granted, by plugin. The key `patches` holds the permissions for patches.
    pub granted: BTreeMap<String, BTreeSet<String>>,
    /// Where each generated key, certificate or password is stored.
    pub kept: BTreeMap<ItemAddress, KeptPlace>,
    /// The contents of the files that `configure` returned.
    pub configured: BTreeMap<ItemAddress, Vec<u8>>,
    /// The permissions that let one plugin role mount the secrets of another role.
    pub consents: BTreeSet<Consent>,
    /// The namespace and name of each user-created Secret that the spec refers to, such as an Ingress certificate.
    pub secrets: BTreeSet<(String, String)>,
    /// The existing Kubernetes objects that the user has named in a plugin's options, as (plugin, kind, name). The plugin may use these
    /// objects.
    pub existing: BTreeSet<(String, &'static str, String)>,
    /// The name and ordinal of each removed subject with a pod. Their PVCs still exist.
    pub removed: Vec<(String, u32)>,
    /// True if an add-on's plugin is not installed and a placeholder is used instead. The add-on's objects are then missing.
    pub is_partial: bool,
    /// The number of resets. Jobs run again after each reset.
    pub resets: u32,
    /// Whether the whole chain is stopped.
    pub is_stopped: bool,
    /// The Secrets that give applications their connection settings. No object of the chain may refer to these Secrets.
    pub connect_secrets: Vec<chain_model::object::Object>,
    /// The objects that the host creates to run scheduled tasks. No other object of the chain may refer to them.
    pub schedules: Vec<chain_model::object::Object>,
    /// Whether init containers get the resource limits of their pod.
    pub init_limits: bool,
    /// The clusters that run OpenShift; "" is the primary cluster.
    pub openshift: BTreeSet<String>,
    /// The CPU architectures that images support, as (image name prefix, architectures).
    pub architectures: Vec<(String, Vec<String>)>,
    /// The settings for replacing Ingresses with Gateway API routes or OpenShift Routes.
    pub routes: chain_model::spec::Routes,
}

impl ChainLayout {
    /// Returns the add-on for `owner`, if `owner` is an add-on.
    pub(super) fn addon(&self, owner: &Owner) -> Option<&AddonLayout> {
        self.addons
            .iter()
            .find(|addon| addon.plugin == owner.plugin && addon.name == owner.instance)
    }

    /// Returns the add-on that owns a subject, if any.
    pub(super) fn addon_of(&self, subject: &Subject) -> Option<&AddonLayout> {
        let name = chain_runtime::addon::addon_of(subject)?;
        self.addons.iter().find(|addon| addon.name == name)
    }

    /// Returns whether the user has allowed `plugin` to use an existing Kubernetes object, by naming the object in an option.
    pub(crate) fn is_given(&self, plugin: &str, kind: &'static str, name: &str) -> bool {
        self.existing
            .contains(&(plugin.to_owned(), kind, name.to_owned()))
    }
}

/// Merges layers of placement settings, typically chain-wide, per kind and per node. Later layers override earlier layers, except that node
/// selectors are combined.
pub(crate) fn placement(said: &[&Placement]) -> Value {
    let mut out = Map::new();
    let mut selector = BTreeMap::new();
    for one in said {
        selector.extend(one.node_selector.clone());
        if !one.affinity.is_null() {
            out.insert("affinity".to_owned(), one.affinity.clone());
        }
        for (key, list) in [
            ("tolerations", &one.tolerations),
            (
                "topologySpreadConstraints",
                &one.topology_spread_constraints,
            ),
        ] {
            if !list.is_empty() {
                out.insert(key.to_owned(), json!(list));
            }
        }
        if let Some(class) = &one.priority_class_name {
            out.insert("priorityClassName".to_owned(), json!(class));
        }
    }
    if !selector.is_empty() {
        out.insert("nodeSelector".to_owned(), json!(selector));
    }
    if out.is_empty() {
        Value::Null
    } else {
        Value::Object(out)
    }
}
