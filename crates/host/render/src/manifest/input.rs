//! The input of the manifest layer as plain data: the layout of the chain and what its plugins rendered.
//!
//! The pipeline fills [`ChainLayout`] from spec, descriptors, lock and head, and one [`Part`] for each plugin and
//! subject. Nothing here is read from a cluster, a clock or the environment, so the same input gives the same bytes.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::Port;
use serde_json::Value;

use chain_model::state::ItemAddress;
pub use chain_runtime::contract::{Rendered, Subject};

/// The plugin that rendered something, with the role and instance that it fills.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Owner {
    /// Name of the plugin.
    pub plugin: String,
    /// The role it fills.
    pub role: String,
    /// The instance of the role; the role's own name when it is the only one.
    pub instance: String,
}

/// What one plugin rendered about one subject.
#[derive(Debug)]
pub struct Part {
    /// Who rendered it.
    pub owner: Owner,
    /// The subject's id.
    pub subject: String,
    /// Files, bindings and fragments.
    pub rendered: Rendered,
}

/// Where a kept item is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeptPlace {
    /// A secret item: mounted straight from the vault, a Secret in the subject's cluster and namespace. Its bytes are
    /// not here, so `apply` reads no key.
    Vault {
        /// Name of the vault's Secret.
        secret: String,
        /// Key in its data.
        key: String,
    },
    /// A public item: copied into a `ConfigMap` of the workload that binds it.
    PublicData(Vec<u8>),
}

/// The maker's descriptor, the taker's and the user's lock agree that one role may bind another's secret item.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Consent {
    /// Role that made the item.
    pub maker: String,
    /// Role that may bind it.
    pub taker: String,
    /// Name of the item.
    pub item: String,
}

/// What a declared volume is stored on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum VolumeMedium {
    /// A `PersistentVolumeClaim`, which outlives the pod.
    #[default]
    Disk,
    /// The node's disk, gone with the pod.
    Scratch,
    /// The node's memory, gone with the pod.
    Memory,
}

/// A volume that a descriptor names; all plugins of the pod may bind it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeDecl {
    /// The name by which bindings refer to it.
    pub name: String,
    /// Size unless the user says otherwise, e.g. `10Gi`. Of several declarations the first counts.
    pub size: Option<String>,
    /// What it is stored on.
    pub medium: VolumeMedium,
}

/// One plugin of the chain, as its descriptor declares it.
#[derive(Debug, Clone)]
pub struct Service {
    /// Plugin, role and instance.
    pub owner: Owner,
    /// The main container, which gets the host's keys for this role.
    pub container: Option<String>,
    /// Volumes that the descriptor declares. Over all services, the first on disk is the one at a shared claim's root.
    pub volumes: Vec<VolumeDecl>,
    /// Resources of the main container unless the user says otherwise; null for none.
    pub resources: Value,
}

/// The settings of the spec that the host itself applies, for one role at one subject.
#[derive(Debug, Clone, Default)]
pub struct RoleSettings {
    /// `resources` of the main container, merged over what the plugin says; null for none.
    pub resources: Value,
    /// An exception for an image that cannot run restricted: merged over the main container's `securityContext`.
    /// It needs the same permission as when a plugin asks for it.
    pub security: Value,
}

/// How the volumes of a subject are made.
#[derive(Debug, Clone, Default)]
pub struct Storage {
    /// Storage class; the cluster's default when absent.
    pub class: Option<String>,
    /// Size of every claim; the descriptor's when absent.
    pub size: Option<String>,
    /// One claim that the user made and that all subjects share, each in its own folder.
    pub claim: Option<String>,
    /// Access modes; `ReadWriteOnce` when empty.
    pub access_modes: Vec<String>,
    /// Annotations of the claims.
    pub annotations: BTreeMap<String, String>,
}

/// How Services with the annotation `chain.dev/expose` are reached from outside of the cluster.
#[derive(Debug, Clone, Default)]
pub struct Expose {
    /// `ClusterIP`, `NodePort` or `LoadBalancer`; what the plugin says when absent.
    pub kind: Option<String>,
    /// Annotations for the cluster's load balancer.
    pub annotations: BTreeMap<String, String>,
    /// Further fields of the Service's spec (`loadBalancerClass`, `externalTrafficPolicy`, ...); null for none.
    pub spec: Value,
}

/// The settings of the spec that the host itself applies, for one subject.
#[derive(Debug, Clone, Default)]
pub struct SubjectSettings {
    /// Scaled to zero on purpose.
    pub stopped: bool,
    /// Further fields of the pod's spec: `nodeSelector`, `affinity`, `tolerations`, `priorityClassName`, and
    /// `topologySpreadConstraints` in place of the default. Null for none.
    pub placement: Value,
    /// How strictly its group is spread.
    pub spread: chain_model::spec::Spread,
    /// Names of pull secrets, in the subject's namespace.
    pub pull_secrets: Vec<String>,
    /// `imagePullPolicy` of every container; what the plugin says when absent.
    pub pull_policy: Option<String>,
    /// Image of the init container; the first bound container's when absent. Needs a `sh`.
    pub seed_image: Option<String>,
    /// How its volumes are made.
    pub storage: Storage,
    /// How marked Services are reached.
    pub expose: Expose,
    /// By role and instance.
    pub roles: BTreeMap<(String, String), RoleSettings>,
}

/// One of the user's patches, which win over everything else.
#[derive(Debug, Clone)]
pub struct Patch {
    /// Kind of the objects that it changes.
    pub kind: String,
    /// Name of the object. A final `*` matches any suffix.
    pub name: String,
    /// Merged by the API's list-map keys; null deletes a field, and `$patch: delete` the entry of a list.
    pub patch: Value,
}

/// Subjects of which only so many may be down at once.
#[derive(Debug, Clone)]
pub struct DisruptionGroup {
    /// Name, a DNS label.
    pub name: String,
    /// Ids of the subjects.
    pub subjects: Vec<String>,
    /// The disruption budgets that enforce it, one for each namespace with some of these subjects.
    pub budgets: Vec<Budget>,
}

/// The disruption budget of a group in one namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Budget {
    /// Cluster by its name in the spec, "" for the home.
    pub cluster: String,
    /// The namespace.
    pub namespace: String,
    /// How many pods may be evicted at once.
    pub limit: Limit,
    /// Why evictions are limited, for people who look at the budget.
    pub description: Option<String>,
}

/// How many pods an eviction must leave, or may take.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    /// `minAvailable`.
    MinAvailable(usize),
    /// `maxUnavailable`, of the pods that controllers want.
    MaxUnavailable(usize),
}

/// What the host needs to create the Services and network policies of an add-on.
#[derive(Debug, Clone, Default)]
pub struct AddonLayout {
    /// The add-on's name.
    pub name: String,
    /// The name of its plugin.
    pub plugin: String,
    /// The ports that other pods reach, by the kind of the subject that has them.
    pub ports: BTreeMap<String, Vec<Port>>,
    /// The ports of nodes that the add-on connects to.
    pub node_ports: BTreeSet<u16>,
    /// How its client ports are reached from outside the cluster.
    pub expose: chain_model::spec::Expose,
    /// Its public options. Its Jobs run again when they change.
    pub options: Value,
    /// Whether it changes the pods of nodes.
    pub has_sidecars: bool,
    /// The permissions that it needs, each with the action that needs it.
    pub permissions: Vec<(&'static str, &'static str)>,
}

impl AddonLayout {
    /// Returns the ports of the add-on's subject of this kind.
    pub fn ports_of(&self, kind: &str) -> &[Port] {
        self.ports.get(kind).map_or(&[], Vec::as_slice)
    }
}

/// The chain as the manifest layer sees it.
#[derive(Debug, Default)]
pub struct ChainLayout {
    /// Name of the chain.
    pub chain: String,
    /// UID of the chain.
    pub uid: String,
    /// Name of the stack.
    pub stack: String,
    /// Release of the stack.
    pub release: String,
    /// The chain's own namespace in the home cluster.
    pub home_namespace: String,
    /// All subjects, foreign ones too.
    pub subjects: Vec<Subject>,
    /// Labels that the user wants on every object.
    pub labels: BTreeMap<String, String>,
    /// Annotations that the user wants on every object.
    pub annotations: BTreeMap<String, String>,
    /// All plugins that take part, in container order.
    pub services: Vec<Service>,
    /// The add-ons, which are also in `services`.
    pub addons: Vec<AddonLayout>,
    /// Settings by subject id; a subject that is not here has the defaults.
    pub settings: BTreeMap<String, SubjectSettings>,
    /// The user's patches, in order.
    pub patches: Vec<Patch>,
    /// Disruption groups; a subject is in one at most.
    pub groups: Vec<DisruptionGroup>,
    /// Permissions that the user granted, by plugin; those for `patches` stand under that name.
    pub granted: BTreeMap<String, BTreeSet<String>>,
    /// Where kept items live.
    pub kept: BTreeMap<ItemAddress, KeptPlace>,
    /// Configured files.
    pub configured: BTreeMap<ItemAddress, Vec<u8>>,
    /// Who may bind whose secrets.
    pub consents: BTreeSet<Consent>,
    /// Secrets that the user made and names in the spec (certificates of an Ingress), by namespace and name.
    pub secrets: BTreeSet<(String, String)>,
    /// The existing objects that the user has given to a plugin in its options, as plugin, kind and name.
    pub existing: BTreeSet<(String, &'static str, String)>,
    /// The name and ordinal of each removed subject with a pod. Their PVCs still exist.
    pub removed: Vec<(String, u32)>,
    /// Whether placeholders replace the add-ons, so that some objects are missing.
    pub is_partial: bool,
    /// Whether the whole chain is stopped.
    pub is_stopped: bool,
    /// The Secrets for applications. No object of the chain may refer to them.
    pub connect_secrets: Vec<chain_model::object::Object>,
    /// The objects of schedules. No other object of the chain may refer to them.
    pub schedules: Vec<chain_model::object::Object>,
    /// Whether init containers get the resource limits of their pod.
    pub init_limits: bool,
    /// The clusters that run OpenShift; "" is the primary cluster.
    pub openshift: BTreeSet<String>,
    /// The CPU architectures of images, by the start of the image reference.
    pub architectures: Vec<(String, Vec<String>)>,
    /// Which objects replace Ingresses.
    pub routes: chain_model::spec::Routes,
}

impl ChainLayout {
    /// Returns the add-on that `owner` is, if any.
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

    /// Returns whether the user has given an existing object to a plugin.
    pub(crate) fn is_given(&self, plugin: &str, kind: &'static str, name: &str) -> bool {
        self.existing
            .contains(&(plugin.to_owned(), kind, name.to_owned()))
    }
}
