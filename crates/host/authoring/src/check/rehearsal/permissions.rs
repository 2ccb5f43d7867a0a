//! Finds permissions that a plugin requests but does not use. Users would have to grant them for no reason.
//!
//! The check renders the chain again with none of the plugin's permissions granted. Each "forbidden" error reveals a permission that the
//! plugin uses. Operations do not run during rendering, so the check compares `exec:` permissions with the containers that the descriptor
//! lists instead.

use std::collections::{BTreeMap, BTreeSet};

use super::{CREATED_MS, RehearsalError, all_permissions, run_inputs, second_run};
use crate::check::{Check, CheckedPlugin};
use chain_model::state::memory::MemoryStore;
use chain_render::Resolved;
use chain_render::chain_update::{ChainUpdateError, Verb, prepare};
use chain_render::connect::variables;
use chain_render::manifest::{FILE_PERMISSION, Problem};
use chain_render::run::CallOrder;
use chain_runtime::Note;
use chain_runtime::Runtime;

const HINT: &str = "remove the permission if it is unused; if only an option or a rare operation needs it, ignore this warning, \
 or pass -f FILE to rehearse with that option";

/// Returns the permissions without which the chain cannot be rendered.
pub async fn used(
    subject: &CheckedPlugin<'_>,
    runtime: &Runtime,
    resolved: &Resolved,
) -> Result<BTreeSet<String>, RehearsalError> {
    let descriptor = subject.descriptor();
    if descriptor.permissions.is_empty() {
        return Ok(BTreeSet::new());
    }
    let mut granted: BTreeMap<String, BTreeSet<String>> = all_permissions(resolved);
    granted.remove(&descriptor.name);
    let clusters = resolved.clusters();
    let run_inputs = run_inputs(resolved, 7, CREATED_MS, 1, CallOrder::BySubject);
    let settings = second_run::settings(runtime, &run_inputs, &granted, &clusters);
    let store = MemoryStore::new(&resolved.chain);
    let problems = match prepare(&store, resolved, Verb::Create, &settings).await {
        Ok(_) => Vec::new(),
        Err(ChainUpdateError::Objects { problems, .. }) => problems,
        Err(fault) => return Err(fault.into()),
    };
    let refused = problems.into_iter().filter_map(|problem| match problem {
        Problem::Forbidden { permission, .. } => permission,
        _ => None,
    });
    Ok(refused.collect())
}

/// Checks actions of the plugin that need a permission, such as running an undeclared image. `notes` describes these actions. Adds a
/// warning if the plugin does not request the permission. Returns the permissions that the actions need.
pub(crate) fn check_effects(
    subject: &CheckedPlugin<'_>,
    notes: Vec<(String, Note)>,
    check: &mut Check,
) -> BTreeSet<String> {
    let (descriptor, variables) = (subject.descriptor(), variables::of_template(subject.plugin));
    let mut needed = BTreeSet::new();
    for (plugin, note) in notes {
        if plugin != descriptor.name || note.code != chain_render::missing_permission::CODE {
            continue;
        }
        let is_requested =
            descriptor.permissions.contains(&note.path) || variables.contains(&note.path);
        if !is_requested
            && check
                .findings
                .iter()
                .all(|finding| finding.message != note.message.to_string())
        {
            let hint = if note.path.starts_with("image:") {
                "declare the image under `images`, so that users can see and replace it".to_owned()
            } else {
                format!(
                    "add `{}` to `permissions`, so that users accept it with the plugin",
                    note.path
                )
            };
            check.warn("/permissions", note.message, Some(&hint));
        }
        needed.insert(note.path);
    }
    needed
}

/// Warns about each permission that the plugin requests, but needs neither for the test chains nor for its operations.
pub fn check(subject: &CheckedPlugin<'_>, used: &BTreeSet<String>, check: &mut Check) {
    let descriptor = subject.descriptor();
    for (index, permission) in descriptor.permissions.iter().enumerate() {
        let container = permission.strip_prefix("exec:");
        let reached = |name: &str| {
            let mut operations = descriptor.operations.iter();
            operations.any(|operation| operation.exec.iter().any(|target| target == name))
        };
        let is_inherited = !subject.plugin.declared().permissions.contains(permission);
        // Do not report permissions for the environment variables and files of connection settings. Which of these exist depends on the
        // selected blockchain user, and this check does not try different users.
        let depends_on_user = permission
            .starts_with(chain_render::manifest::allow_list::PERMISSION)
            || permission.starts_with(FILE_PERMISSION);
        if is_inherited
            || depends_on_user
            || used.contains(permission)
            || container.is_some_and(reached)
        {
            continue;
        }
        let message = match container {
            Some(name) => {
                format!("`{permission}`: no operation lists container {name} under `exec`")
            }
            None => format!("`{permission}` was not used in the rehearsal"),
        };
        check.warn(format!("/permissions/{index}"), message, Some(HINT));
    }
}
