//! Completion candidates from plugin descriptors. No plugin code runs.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::{Descriptor, Format, Operation};
use serde_json::Value;

use super::candidates::{Candidates, Files};
use chain_engine::grants::take_permission;
use chain_registry::index::{PluginIndex, PluginIndexes};
use chain_render::options::properties;
use chain_render::resolve::STACK_ROLE;
use chain_runtime::flags::{has_image, kebab};
use chain_runtime::keywords::is_secret;
use chain_runtime::{Catalog, SharedPlugin, is_made_for};

/// The plugins that a command line may refer to.
#[derive(Debug)]
pub(super) struct Plugins<'c>(Vec<&'c SharedPlugin>);

impl<'c> Plugins<'c> {
    /// Selects all plugins in the catalog, or only the plugins of `stack`.
    pub(super) fn of(catalog: &'c Catalog, stack: Option<&str>) -> Self {
        let is_wanted = |plugin: &&SharedPlugin| {
            stack.is_none_or(|name| catalog.is_of_stack(&plugin.descriptor, name))
        };
        Self(catalog.all().filter(is_wanted).collect())
    }

    /// Keeps only the plugins of `stacks`. Keeps all plugins if `stacks` is empty.
    pub(super) fn of_stacks(&self, stacks: &BTreeSet<&str>) -> Self {
        let known = self
            .stack_plugins()
            .filter(|descriptor| stacks.contains(descriptor.stack.as_str()));
        let known: Vec<&Descriptor> = known.collect();
        let is_wanted = |plugin: &&SharedPlugin| {
            let descriptor = &plugin.descriptor;
            stacks.is_empty()
                || stacks.contains(descriptor.stack.as_str())
                || known.iter().any(|stack| is_made_for(descriptor, stack))
        };
        Self(self.0.iter().copied().filter(is_wanted).collect())
    }

    fn descriptors(&self) -> impl Iterator<Item = &'c Descriptor> {
        self.0.iter().copied().map(|plugin| &plugin.descriptor)
    }

    /// Returns the descriptors of the stack plugins.
    fn stack_plugins(&self) -> impl Iterator<Item = &'c Descriptor> {
        self.descriptors()
            .filter(|descriptor| descriptor.role.is_empty())
    }

    /// Returns the plugin names. Files are offered too, because a path is also valid.
    pub(super) fn names(&self) -> Candidates {
        let mut names = Candidates::files(Files::Any);
        for plugin in self.descriptors() {
            names.add(&plugin.name, about(plugin));
        }
        names
    }

    /// Returns the names of the plugins that are not built in.
    pub(super) fn outside(&self) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self.0.iter().filter(|plugin| !plugin.is_built_in()) {
            names.add(plugin.name(), about(&plugin.descriptor));
        }
        names
    }

    /// Returns the stack names. Files are offered too, because a path is also valid.
    pub(super) fn stacks(&self) -> Candidates {
        let mut names = Candidates::files(Files::Any);
        for plugin in self.stack_plugins() {
            names.add(&plugin.stack, &plugin.summary);
        }
        names
    }

    pub(super) fn releases(&self) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self.stack_plugins() {
            for release in plugin.releases.keys() {
                names.add(release, &plugin.stack);
            }
        }
        names
    }

    pub(super) fn roles(&self) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self.stack_plugins() {
            for role in plugin.releases.values().flat_map(|release| &release.roles) {
                names.add(&role.name, &plugin.stack);
            }
        }
        names
    }

    /// Returns the names of the third-party file formats that plugins read or write.
    pub(super) fn formats(&self, is_wanted: impl Fn(&Format) -> bool) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self.descriptors() {
            for format in plugin.formats.iter().filter(|format| is_wanted(format)) {
                names.add(&format.name, &plugin.stack);
            }
        }
        names
    }

    /// Returns the name of each plugin's main container.
    pub(super) fn containers(&self) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self.descriptors() {
            names.add(&plugin.container, &plugin.name);
        }
        names
    }

    /// Returns the port names.
    pub(super) fn ports(&self) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self.descriptors() {
            for port in &plugin.ports {
                names.add(&port.name, format!("{} of {}", port.number, plugin.name));
            }
        }
        names
    }

    /// Returns `ROLE=` for each role whose image can be set.
    pub(super) fn images(&self) -> Candidates {
        let mut names = Candidates::default();
        for plugin in self
            .descriptors()
            .filter(|descriptor| has_image(descriptor))
        {
            let role = match plugin.role.as_str() {
                "" => STACK_ROLE,
                role => role,
            };
            names.add(format!("{role}="), &plugin.stack);
        }
        names
    }

    /// Returns the permissions that `plugin` requests.
    pub(super) fn permissions(&self, plugin: &str) -> Candidates {
        let mut names = Candidates::default();
        let mut all = self.0.iter();
        let found =
            all.find(|candidate| candidate.descriptor.name == plugin || candidate.origin == plugin);
        if let Some(descriptor) = found.map(|found| &found.descriptor) {
            for permission in &descriptor.permissions {
                names.add(permission, "");
            }
            for take in &descriptor.takes {
                names.add(take_permission(&take.role, &take.item), "");
            }
        }
        names
    }

    /// Returns the operations that users can run.
    pub(super) fn operations(&self) -> Vec<&'c Operation> {
        let all = self
            .descriptors()
            .flat_map(|descriptor| &descriptor.operations);
        // Hide the operations that implement any other plugin hook. Users do not run them; this program calls them during a change.
        all.filter(|operation| matches!(operation.hook.as_str(), "" | "status" | "quorum"))
            .collect()
    }

    /// Returns the values of a plugin flag. `flag` is its name without the leading dashes.
    pub(super) fn flag(&self, flag: &str) -> Candidates {
        let mut values = Candidates::default();
        for plugin in self.descriptors() {
            let option = match plugin.role.as_str() {
                "" => Some(flag),
                role => flag
                    .strip_prefix(&kebab(role))
                    .and_then(|rest| rest.strip_prefix('-')),
            };
            for (name, schema) in properties(&plugin.options) {
                let name = kebab(name);
                if option == Some(name.as_str()) {
                    values.append(schema_values(schema));
                } else if is_secret(schema) && option == Some(format!("{name}-file").as_str()) {
                    values.append(Candidates::files(Files::Any));
                }
            }
        }
        for stack in self.stack_plugins() {
            let roles = stack.releases.values().flat_map(|release| &release.roles);
            for role in roles.filter(|role| kebab(&role.name) == flag) {
                let fills = |descriptor: &&Descriptor| {
                    is_made_for(descriptor, stack) && descriptor.role == role.name
                };
                for plugin in self.descriptors().filter(fills) {
                    values.add(&plugin.name, about(plugin));
                }
                if !matches!(role.count.as_str(), "" | "one") {
                    values.add("none", "leave the role empty");
                }
                values.append(Candidates::files(Files::Any));
            }
        }
        values
    }

    /// Returns the kinds of nodes or organizations that match `name`. `name` may be the kind's own name, its field in the chain file, its
    /// flag, or a node group such as `validator`.
    pub(super) fn kinds(&self, name: &str) -> BTreeSet<&'c str> {
        let mut kinds = BTreeSet::new();
        if matches!(name, "node" | "nodes") {
            kinds.insert("node");
        }
        for stack in self.stack_plugins() {
            let named = stack.kinds.iter();
            let named = named.filter(|kind| {
                [&kind.name, &kind.key, &kind.flag]
                    .into_iter()
                    .any(|spelling| spelling == name)
            });
            kinds.extend(named.map(|kind| kind.name.as_str()));
            let groups = stack.rollout.iter();
            let groups = groups
                .filter(|group| group.name == name || group.name.strip_suffix('s') == Some(name));
            kinds.extend(groups.flat_map(|group| &group.kinds).map(String::as_str));
        }
        kinds
    }
}

/// Returns the names of the user's plugin indexes.
pub(super) fn indexes() -> Candidates {
    let mut names = Candidates::default();
    for index in all_indexes() {
        names.add(index.name, "");
    }
    names
}

/// Returns the plugins in the user's indexes. Files are offered too, because a path is also valid.
pub(super) fn indexed() -> Candidates {
    let mut names = Candidates::files(Files::Any);
    for index in all_indexes() {
        for plugin in index.plugins() {
            names.add(format!("{}/{plugin}", index.name), "");
        }
    }
    names
}

fn all_indexes() -> Vec<PluginIndex> {
    PluginIndexes::of_user().map_or_else(Vec::new, |indexes| indexes.all())
}

/// Returns a plugin's description, prefixed with its stack.
fn about(plugin: &Descriptor) -> String {
    format!("{}: {}", plugin.stack, plugin.summary)
}

/// Returns the values that a JSON schema allows: the members of an `enum`, or `true` and `false`. Offers files for an option that takes
/// a file or folder.
pub(super) fn schema_values(schema: &Value) -> Candidates {
    let is = |key: &str, text: &str| schema.get(key).and_then(Value::as_str) == Some(text);
    let mut values = if is("format", "file") || is("format", "folder") {
        Candidates::files(Files::Any)
    } else {
        Candidates::default()
    };
    let listed = schema.get("enum").and_then(Value::as_array).cloned();
    let listed = listed.unwrap_or_else(|| {
        let truth_values = [Value::Bool(false), Value::Bool(true)];
        truth_values
            .into_iter()
            .filter(|_| is("type", "boolean"))
            .collect()
    });
    for value in listed {
        let is_default = schema.get("default") == Some(&value);
        let text = match value {
            Value::String(text) => text,
            other => other.to_string(),
        };
        values.add(text, if is_default { "default" } else { "" });
    }
    values
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Calls the function `question` with the built-in plugins, and returns the resulting candidates. If `stack` is set, passes only the
    /// plugins of that stack.
    fn ask(stack: Option<&str>, question: impl Fn(&Plugins<'_>) -> Candidates) -> Vec<String> {
        let catalog = Catalog::built_in().unwrap();
        let found = question(&Plugins::of(&catalog, stack));
        found.values().into_iter().map(ToOwned::to_owned).collect()
    }

    #[test]
    fn a_role_takes_its_plugins_and_an_option_what_its_schema_lists() {
        let flag = |stack, flag: &str| ask(stack, |plugins| plugins.flag(flag));
        assert_eq!(
            flag(Some("quorum"), "consensus"),
            ["clique", "istanbul", "qbft", "raft"]
        );
        assert!(flag(None, "consensus").contains(&"consensus_raft".to_owned()));
        let privacy = flag(Some("quorum"), "privacy");
        assert_eq!(privacy, ["constellation", "none", "tessera"]);
        assert_eq!(
            flag(None, "kms-log-level"),
            ["debug", "error", "info", "trace", "warn"]
        );
        assert_eq!(flag(None, "network-policy"), ["false", "true"]);
        assert!(flag(None, "super-admin").is_empty());
    }

    #[test]
    fn the_path_of_a_file_is_left_to_the_shell() {
        let catalog = Catalog::built_in().unwrap();
        let plugins = Plugins::of(&catalog, None);
        assert_eq!(plugins.flag("kms-password-file").answer(""), ":0\n");
        assert_eq!(plugins.flag("client-genesis").answer(""), ":0\n");
        assert!(plugins.stacks().answer("fab").starts_with("fabric\t"));
    }

    #[test]
    fn names_in_operations_stand_for_kinds() {
        let kinds = |name: &str| {
            let kinds = ask(None, |plugins| {
                let mut found = Candidates::default();
                for kind in plugins.kinds(name) {
                    found.add(kind, "");
                }
                found
            });
            kinds.join(" ")
        };
        assert_eq!(kinds("org"), "org");
        assert_eq!(kinds("channels"), "channel");
        assert_eq!(kinds("validator"), "node");
        assert_eq!(kinds("timeout"), "");
    }

    #[test]
    fn what_the_host_calls_in_a_change_is_not_offered() {
        let operations = ask(None, |plugins| {
            let mut found = Candidates::default();
            for operation in plugins.operations() {
                found.add(&operation.name, "");
            }
            found
        });
        assert!(operations.contains(&"add-validator".to_owned()));
        assert!(operations.contains(&"status".to_owned()));
        assert!(!operations.contains(&"after-ready".to_owned()));
    }
}
