//! The allowlist of object kinds and fields that plugins and patches may use without a permission.
//!
//! Anything else needs a permission that the plugin's descriptor requests and the user has granted. Each plugin's fragments are checked
//! before they are merged. The final objects are then checked again, because the user's settings and patches can add fields. A field
//! that only a patch adds needs a permission granted to `patches`.
//!
//! | permission | allows |
//! | --- | --- |
//! | `root`, `privileged`, `escalation`, `unconfined`, `capability:NAME`, `capabilities`, `sysctl:NAME`, `procMount`, `seLinux` | exceptions from the `restricted` profile |
//! | `hostNetwork`, `hostPID`, `hostIPC`, `hostPort`, `hostPath`, `nodeName` | access to the Kubernetes node |
//! | `token` | a token for the pod's own service account |
//! | `volume:TYPE` | other volumes, e.g. `volume:nfs`, `volume:csi` |
//! | `rbac`, `kind:GROUP/KIND`, `secretType:TYPE` | other kinds of objects |
//! | `externalIPs`, `externalName`, `probeHost`, `dataSource` | access to resources outside the chain |
//! | `field:NAME` | a field that this host does not know |

mod objects;
mod pod;
mod references;
mod schedules;

use std::collections::{BTreeSet, HashMap, HashSet};

use chain_runtime::catalog::nearest;
use serde_json::Value;

pub use objects::{FILE_PERMISSION, requirements, unchecked_effect};
pub use pod::template_requirements;

use super::input::AddonLayout;
use super::input::ChainLayout;
use super::problem::Problem;
use chain_model::object::Object;
use chain_model::state::ObjectId;

/// A field of a Kubernetes object that is not on the allowlist, and the permission that the field requires.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Requirement {
    /// The path of the field.
    pub path: String,
    /// A description for the error message.
    pub what: String,
    /// The permission that would allow the field, or `None` if it is never allowed.
    pub permission: Option<String>,
}

/// The name to which permissions for the user's own patches are granted.
pub const PATCHES: &str = "patches";

/// Records which plugins produced each object and container. Used in messages, and to decide which objects may be mounted.
#[derive(Debug, Default)]
pub struct Origin<'a> {
    /// The plugins that contributed fragments to each object.
    pub plugins: HashMap<ObjectId, BTreeSet<&'a str>>,
    /// Maps each object that only an add-on has rendered to that add-on.
    pub addons: HashMap<ObjectId, &'a AddonLayout>,
    /// Maps each Service to the ID of the subject, such as a node, that the Service belongs to.
    pub services: HashMap<ObjectId, &'a str>,
    /// The containers of each workload, as (container name, plugin name).
    pub containers: HashMap<ObjectId, Vec<(String, &'a str)>>,
    /// The workloads that the host itself built, such as a node's `StatefulSet`. They may refer to any object of the chain.
    pub from_bindings: HashSet<ObjectId>,
    /// Routes that the host made from Ingresses. Their kinds need no permission.
    pub routes: HashSet<ObjectId>,
    /// The cluster, namespace and name of each key Secret.
    pub vaults: HashSet<(&'a str, &'a str, &'a str)>,
}

impl Origin<'_> {
    /// Returns the plugin of the add-on that owns an object.
    pub(crate) fn addon_plugin(&self, id: &ObjectId) -> Option<&str> {
        self.addons.get(id).map(|addon| addon.plugin.as_str())
    }
}

/// Earlier versions of an object, used to find out whether a plugin, the host or a patch added a field. A version is `None` if the
/// corresponding step did not change the object.
pub struct Earlier {
    /// The object before the host mounted files into it.
    pub unmounted: Option<Object>,
    /// The object before the user's patches were applied.
    pub unpatched: Option<Object>,
}

/// Checks a plugin's partial object (a fragment) before it is merged. `found` lists the fragment's restricted fields. Reports a problem
/// for each field that the plugin has no permission to use.
pub(crate) fn check_fragment(
    layout: &ChainLayout,
    plugin: &str,
    object: &str,
    found: Vec<Requirement>,
    problems: &mut Vec<Problem>,
) {
    for one in found {
        if !granted(layout, plugin, one.permission.as_deref()) {
            problems.push(forbidden(object, plugin, one));
        }
    }
}

/// Checks the final objects against the allowlist.
pub struct FinalCheck<'a> {
    layout: &'a ChainLayout,
    origin: &'a Origin<'a>,
    references: references::AllowedReferences<'a>,
    /// The cluster and name of each namespace of the chain.
    namespaces: HashSet<(&'a str, &'a str)>,
    /// The (object, field path) pairs that the earlier check of each plugin's output has already reported.
    reported: HashSet<(String, String)>,
}

impl<'a> FinalCheck<'a> {
    /// Creates the check for a chain with the given objects. `earlier` holds the problems found in the fragments.
    pub fn new(
        layout: &'a ChainLayout,
        objects: &'a [ObjectId],
        origin: &'a Origin<'a>,
        earlier: &[Problem],
    ) -> Self {
        let reported = earlier.iter().filter_map(|problem| match problem {
            Problem::Forbidden { object, path, .. } => Some((object.clone(), path.clone())),
            _ => None,
        });
        Self {
            layout,
            origin,
            references: references::AllowedReferences::new(layout, objects),
            namespaces: objects::chain_namespaces(layout),
            reported: reported.collect(),
        }
    }

    /// Checks one final object.
    pub fn check(
        &self,
        id: &ObjectId,
        object: &Object,
        earlier: &Earlier,
        problems: &mut Vec<Problem>,
    ) {
        let Self { layout, origin, .. } = *self;
        // Handle an object that the host created for a schedule: check only the fields that patches have added. A plugin cannot imitate
        // such an object, because a second object with the same ID is rejected as a duplicate.
        let is_same = |own: &&Object| own.name() == id.name && own.id() == *id;
        if let Some(original) = layout.schedules.iter().find(is_same) {
            let added = schedules::added_requirements(original, object);
            return check_fragment(layout, PATCHES, &id.to_string(), added, problems);
        }
        let mut found = Vec::new();
        objects::check_identity(layout, &self.namespaces, object, &mut found);
        let from_bindings = origin.from_bindings.contains(id);
        objects::check_isolation(layout, object, from_bindings, &mut found);
        requirements(object.kind(), &object.value, &mut found);
        if origin.routes.contains(id) {
            found.retain(|requirement| requirement.path != "kind");
        }
        self.references
            .check(object, earlier, id, origin, &mut found);
        let unpatched = earlier.unpatched.as_ref().map(|object| {
            let mut required = Vec::new();
            requirements(&id.kind, &object.value, &mut required);
            self.references
                .check(object, earlier, id, origin, &mut required);
            required
        });
        for one in found {
            let display = id.to_string();
            if self.reported.contains(&(display.clone(), one.path.clone())) {
                continue;
            }
            let permission = one.permission.as_deref();
            let by_patch = unpatched
                .as_ref()
                .is_some_and(|before| !before.contains(&one));
            let plugin = if by_patch {
                PATCHES
            } else {
                owner_of(&one.path, id, origin)
            };
            let mut all = origin.plugins.get(id).into_iter().flatten();
            let allowed = granted(layout, plugin, permission)
                || (!by_patch && all.any(|p| granted(layout, p, permission)));
            if !allowed {
                problems.push(forbidden(&display, plugin, one));
            }
        }
    }
}

/// Returns whether the field at `path` in `object` requires the given `permission`.
pub fn uses_permission(kind: &str, object: &Value, path: &str, permission: &str) -> bool {
    let mut found = Vec::new();
    requirements(kind, object, &mut found);
    found
        .iter()
        .any(|one| one.path == path && one.permission.as_deref() == Some(permission))
}

fn granted(layout: &ChainLayout, plugin: &str, permission: Option<&str>) -> bool {
    permission.is_some_and(|p| {
        layout
            .granted
            .get(plugin)
            .is_some_and(|all| all.contains(p))
    })
}

fn forbidden(object: &str, plugin: &str, one: Requirement) -> Problem {
    Problem::Forbidden {
        object: object.to_owned(),
        path: one.path,
        plugin: plugin.to_owned(),
        why: one.what,
        permission: one.permission,
    }
}

/// Returns the plugin responsible for a field: the owner of the field's container, or else the object's first plugin.
fn owner_of<'a>(path: &str, id: &ObjectId, origin: &'a Origin<'_>) -> &'a str {
    let container = path
        .split_once("ontainers[")
        .and_then(|(_, rest)| rest.split_once(']'))
        .map(|(name, _)| name);
    let mut containers = origin.containers.get(id).into_iter().flatten();
    containers
        .rfind(|(name, _)| Some(name.as_str()) == container)
        .map(|(_, owner)| owner)
        .or_else(|| origin.plugins.get(id).and_then(|all| all.iter().next()))
        .copied()
        .unwrap_or_default()
}

/// Records a field that needs `permission`.
fn require(out: &mut Vec<Requirement>, path: String, what: &str, permission: &str) {
    out.push(Requirement {
        path,
        what: what.to_owned(),
        permission: Some(permission.to_owned()),
    });
}

/// Records a field that is never allowed.
fn forbid(out: &mut Vec<Requirement>, path: &str, what: &str) {
    out.push(Requirement {
        path: path.to_owned(),
        what: what.to_owned(),
        permission: None,
    });
}

/// Requires the permission `field:KEY` for every key that is not in `allowed`. The caller checks the keys in `special`.
fn check_fields(
    value: &Value,
    path: &str,
    allowed: &[&str],
    special: &[&str],
    out: &mut Vec<Requirement>,
) {
    for key in value.as_object().into_iter().flat_map(|map| map.keys()) {
        if !allowed.contains(&key.as_str()) && !special.contains(&key.as_str()) {
            let what = match nearest(key, allowed.iter().chain(special).copied()) {
                Some(known) => format!("an unknown field (did you mean `{known}`?)"),
                None => "a field outside the allowlist".to_owned(),
            };
            require(out, format!("{path}.{key}"), &what, &format!("field:{key}"));
        }
    }
}

/// The prefix of the permission to set one variable.
pub const PERMISSION: &str = "env:";
