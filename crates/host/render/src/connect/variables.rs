//! Prevents a third-party plugin from setting environment variables that the user has not accepted. Any variable could control some
//! program.

use std::collections::BTreeSet;

use chain_plugin_sdk::connect::Answer;
use chain_runtime::{Plugin, template};

use crate::manifest::allow_list::PERMISSION;
use crate::missing_permission::warning;
use chain_operate::metrics::Notes;

/// The prefix of variables that need no permission, because no other program reads them.
pub(crate) const SAFE_PREFIX: &str = "CHAIN_PLUGIN_";

/// Who receives the settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Receiver {
    /// Programs on the user's computer. If the user has not allowed a variable, its name gets the prefix `CHAIN_PLUGIN_`.
    Workstation,
    /// A pod, which receives the settings through a Secret. Variables are never renamed, so that the Secret's keys do not depend on the
    /// permissions of the user who last applied the chain.
    Pod,
}

fn permission(name: &str) -> Option<String> {
    (!name.starts_with(SAFE_PREFIX)).then(|| format!("{PERMISSION}{name}"))
}

/// Returns the `env:NAME` permissions that a template plugin needs for the environment variables in its `connect` section.
pub fn of_template(plugin: &Plugin) -> Vec<String> {
    let names = template::connect_variables(plugin);
    names.iter().filter_map(|name| permission(name)).collect()
}

/// Returns a warning for each environment variable that the user has not allowed the plugin to set. If the receiver is a workstation, also
/// adds the safe prefix to the variable's name.
pub(super) fn restrict(
    answer: &mut Answer,
    plugin: &Plugin,
    granted: Option<&BTreeSet<String>>,
    receiver: Receiver,
) -> Notes {
    let mut notes = Notes::new();
    let missing = |name: &str| {
        permission(name).filter(|needed| !granted.is_some_and(|all| all.contains(needed)))
    };
    if receiver == Receiver::Pod {
        // Check file names as well as variable names, because `envFrom` turns every key of the Secret into an environment variable.
        let keys = answer.files.iter().map(|file| file_key(&file.path));
        let names = answer
            .variables
            .iter()
            .map(|variable| variable.name.clone());
        for name in names.chain(keys.filter(|key| !key.contains('.'))) {
            let effect = format!("sets the variable {name} in pods that use a connection Secret");
            notes.extend(missing(&name).map(|needed| warning(plugin, needed, &effect)));
        }
        return notes;
    }
    for name in answer
        .variables
        .iter_mut()
        .map(|variable| &mut variable.name)
    {
        if let Some(needed) = missing(name) {
            let effect = format!(
                "you have not accepted the variable {name}, so it is named {SAFE_PREFIX}{name}"
            );
            notes.push(warning(plugin, needed, &effect));
            name.insert_str(0, SAFE_PREFIX);
        }
    }
    notes
}

/// Converts a file path into a key for the Secret's `data`. Replaces `/`, `@` and `+`, which Kubernetes does not allow in such keys.
pub fn file_key(path: &str) -> String {
    path.replace('/', "_").replace(['@', '+'], "-")
}
