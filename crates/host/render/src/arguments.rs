//! Protects the command-line arguments that a plugin depends on. Users may not replace these arguments, either through the plugin's option
//! for extra arguments or through a patch.

/// Returns whether a plugin checks the variables of its main container itself.
pub(crate) fn is_read_by(service: &ResolvedService) -> bool {
    service.plugin.descriptor.options.get(container::KEYWORD) == Some(&Value::Bool(true))
}

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

use chain_diagnostic::{AsHints, Diagnostic, Suggestion, Text, text};
use chain_model::object::objects_with;
use chain_model::object::{list, text};
use chain_plugin_sdk::container::{self, INVALID_SETTING};
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::manifest::PATCHES;
use crate::options::properties;
use crate::resolve::{Resolved, ResolvedService};

/// The schema keyword that lists the command-line flags that users may not override, with a `Rule` for each flag. A plugin sets the
/// keyword on the option through which users pass extra arguments.
pub const KEYWORD: &str = "x-chain-reserved";

/// A shell script that copies the contents of the folder `$0` into the folder `$1`. It first moves existing files with the same names
/// out of the way, because a mix of old and new files would corrupt a database.
const COPY: &str = r#"cd "$0" && old=$(mktemp -d "$1/.replaced.XXXXXX") && for entry in *; do [ ! -e "$1/$entry" ] || mv "$1/$entry" "$old"; done && cp -R . "$1""#;

/// The restrictions on one command-line flag that a plugin depends on.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Rule {
    /// The flag values that the plugin itself uses. The user may also pass these values.
    values: Vec<String>,
    /// The plugin option that sets the flag. The user may repeat the flag with the same value as this option.
    #[serde(deserialize_with = "crate::options::deserialize_name")]
    option: Option<String>,
    /// Whether the flag is mandatory. If the user patches the container's `args`, the new list must still contain the flag.
    required: bool,
    /// Whether the flag sets where the ledger is stored.
    ledger: bool,
}

impl Rule {
    fn accepts(&self, value: &str, options: &Value) -> bool {
        let of_option = self.option.as_ref().and_then(|name| options.get(name));
        let of_option =
            of_option.map(|own| own.as_str().map_or_else(|| own.to_string(), str::to_owned));
        self.values
            .iter()
            .any(|own| own == value.trim_end_matches('/'))
            || of_option.is_some_and(|own| own.eq_ignore_ascii_case(value))
    }
}

/// Finds the plugin options through which users pass extra command-line arguments. Returns each option's name and its reserved flags.
fn declared(service: &ResolvedService) -> impl Iterator<Item = (&str, BTreeMap<String, Rule>)> {
    properties(&service.plugin.descriptor.options).filter_map(|(name, schema)| {
        Some((
            name.as_str(),
            BTreeMap::deserialize(schema.get(KEYWORD)?).ok()?,
        ))
    })
}

/// Returns the names of the plugin options through which users pass extra command-line arguments.
pub(crate) fn list_options(service: &ResolvedService) -> impl Iterator<Item = &str> {
    declared(service).map(|(name, _)| name)
}

/// Returns the flag that corresponds to an environment variable. By convention, the program `NAME` reads `--some-flag` from
/// `NAME_SOME_FLAG`.
fn conventional_flag(service: &ResolvedService, variable: &str) -> Option<String> {
    let name = variable.to_lowercase().replace('_', "-");
    let name = name.strip_prefix(&service.plugin.descriptor.container)?;
    name.starts_with('-').then(|| format!("-{name}"))
}

/// Checks whether an environment variable controls the same setting as a command-line flag, and returns that flag. Considers only flags
/// that the plugin reserves or that appear in `arguments`. Returns `None` if the plugin parses the variables itself, because the plugin
/// then resolves such conflicts.
pub(crate) fn flag_of_variable(
    service: &ResolvedService,
    arguments: &[Value],
    variable: &str,
) -> Option<String> {
    let flag = conventional_flag(service, variable)?;
    let is_reserved = declared(service).any(|(_, rules)| rules.contains_key(&flag));
    let is_set = is_reserved || !values(arguments, &flag).is_empty();
    (is_set && !is_read_by(service)).then_some(flag)
}

/// Returns every value that `arguments` passes for `flag`. Accepts `--flag=value` and `--flag value`, with one dash or two.
fn values<'a>(arguments: &'a [Value], flag: &str) -> Vec<&'a str> {
    let mut words = arguments.iter().filter_map(Value::as_str).peekable();
    let mut found = Vec::new();
    while let Some(word) = words.next() {
        let (name, value) = word
            .split_once(['=', ' '])
            .map_or((word, None), |(name, value)| (name, Some(value)));
        if name.starts_with('-') && name.trim_start_matches('-') == flag.trim_start_matches('-') {
            let value = value.or_else(|| words.next_if(|next| !next.starts_with('-')));
            found.push(value.unwrap_or("true"));
        }
    }
    found
}

/// A reserved flag that the user has replaced or removed. `value` is `None` if the user has removed the flag.
struct Conflict<'a> {
    flag: &'a str,
    rule: &'a Rule,
    value: Option<&'a str>,
    /// Whether the chain's last revision already replaced or removed the flag in the same way.
    is_stored: bool,
}

/// Finds the reserved flags that the user's `arguments` replace or remove. `stored` holds the same role's argument lists from the
/// chain's last revision.
fn conflicts<'a>(
    rules: &'a BTreeMap<String, Rule>,
    (arguments, replaces_all): (&'a [Value], bool),
    options: &Value,
    stored: &[&[Value]],
) -> Vec<Conflict<'a>> {
    let mut found = Vec::new();
    for (flag, rule) in rules {
        let used = values(arguments, flag);
        let dropped = (replaces_all && rule.required && used.is_empty()).then_some(None);
        // Decide whether to check this flag's value. A patch (`replaces_all`) must repeat all generated arguments, including values
        // that differ between chains. So in a patch, check only the ledger flags and the flags that have a list of allowed values.
        let is_checked = !replaces_all || rule.ledger || !rule.values.is_empty();
        let replaced = used
            .into_iter()
            .filter(|value| is_checked && !rule.accepts(value, options));
        found.extend(replaced.map(Some).chain(dropped).map(|value| {
            let mut before = stored.iter().map(|arguments| values(arguments, flag));
            Conflict {
                flag,
                rule,
                value,
                is_stored: before
                    .any(|used| value.map_or(used.is_empty(), |value| used.contains(&value))),
            }
        }));
    }
    // Sort the conflicts that affect the ledger first, because they matter most.
    found.sort_by_key(|conflict| !conflict.rule.ledger);
    found
}

impl Conflict<'_> {
    /// Returns the message and the hint for this conflict. `option` names the option that has the arguments. It is `None` if the arguments
    /// come from a patch.
    fn describe(
        &self,
        service: &ResolvedService,
        option: Option<&str>,
        extra: &str,
    ) -> (String, String) {
        let (flag, plugin) = (self.flag, service.plugin.name());
        let source = option.map_or_else(
            || "a patch of `args`".to_owned(),
            |name| format!("`{name}`"),
        );
        let verb = if self.value.is_some() {
            "replaces"
        } else {
            "removes"
        };
        let effect = if self.rule.ledger {
            ", so the ledger can leave its volume"
        } else {
            ""
        };
        let message = format!(
            "{source} {verb} the argument {flag}, which plugin `{plugin}` depends on{effect}"
        );
        let hint = match (option, &self.rule.option) {
            (None, _) => format!(
                "a patch replaces the whole list; remove the patch, and add your arguments to `{extra}`"
            ),
            (_, Some(name)) => format!("remove {flag} from {source}, and use the option `{name}`"),
            (_, None) => format!("remove {flag} from {source}"),
        };
        (message, hint)
    }
}

fn warning(source: &str, message: String, hint: impl AsHints) -> (String, Note) {
    let note = Note::warning("reserved-argument", message).hint(hint);
    (source.to_owned(), note)
}

/// Builds a diagnostic about an invalid setting. The host later merges it with the plugin's own diagnostics, so that one error lists
/// all invalid settings.
fn invalid_setting(service: &ResolvedService, message: String, hint: String) -> (String, Note) {
    let (plugin, mut note) = warning(service.plugin.name(), message, hint);
    INVALID_SETTING.clone_into(&mut note.code);
    (plugin, note)
}

/// Returns a note for each environment variable that would replace a reserved argument. Used for plugins that treat variables as arguments.
fn of_variables(
    service: &ResolvedService,
    rules: &BTreeMap<String, Rule>,
    options: &Value,
) -> Vec<(String, Note)> {
    let notes = service.env.iter().filter_map(|variable| {
        let name = text(variable, &["name"]);
        let flag = conventional_flag(service, name)?;
        let rule = rules.get(&flag);
        let rule = rule.filter(|rule| !rule.accepts(text(variable, &["value"]), options))?;
        let plugin = service.plugin.name();
        let message = format!(
            "{name} in `env` would replace the argument {flag} that plugin `{plugin}` depends on"
        );
        let option = rule
            .option
            .as_ref()
            .map(|option| format!(", and use the option `{option}`"));
        let hint = format!("remove {name} from `env`{}", option.unwrap_or_default());
        Some(invalid_setting(service, message, hint))
    });
    notes.collect()
}

/// Checks that the user's settings do not override command-line arguments that a plugin depends on. A new conflict is an error. A
/// conflict that the last revision's spec (`stored`) already has is only a warning.
pub(crate) fn check(
    resolved: &Resolved,
    stored: Option<&Value>,
    subjects: &[Subject],
) -> Result<Vec<(String, Note)>, Diagnostic> {
    let (patches, stored) = (json!(resolved.spec.patches), stored.unwrap_or(&Value::Null));
    let replacements = objects_with(&patches, "args");
    let patched_before = objects_with(stored.get("patches").unwrap_or(&Value::Null), "args");
    let new = replacements.iter().filter(|container| {
        container.get("image").is_none() && !patched_before.contains(container)
    });
    let mut warnings: Vec<_> = new
        .map(|container| {
            let message = format!(
                "`args` replaces all arguments of container `{}`",
                text(container, &["name"])
            );
            warning(
                PATCHES,
                message,
                "make sure that the list keeps the node's data on its volume".to_owned(),
            )
        })
        .collect();
    let node = subjects
        .iter()
        .find(|node| !node.foreign && node.workload.is_some());
    for service in resolved.all().chain(resolved.overrides.values()) {
        let (container, options) = (
            &service.plugin.descriptor.container,
            json!(service.options.public),
        );
        let is_own = |patch: &&&Value| text(patch, &["name"]) == container;
        let is_collected = is_read_by(service);
        for (name, rules) in declared(service) {
            if is_collected {
                warnings.extend(of_variables(service, &rules, &options));
            }
            let before: Vec<_> = objects_with(stored, name)
                .into_iter()
                .map(|options| list(options, &[name]))
                .collect();
            let of_option = conflicts(&rules, (list(&options, &[name]), false), &options, &before);
            let before: Vec<_> = patched_before
                .iter()
                .filter(is_own)
                .map(|patch| list(patch, &["args"]))
                .collect();
            let of_patches = replacements.iter().filter(is_own);
            let of_patches = of_patches.flat_map(|patch| {
                conflicts(&rules, (list(patch, &["args"]), true), &options, &before)
            });
            let all = of_option.into_iter().map(|conflict| (conflict, Some(name)));
            for (conflict, option) in all.chain(of_patches.map(|conflict| (conflict, None))) {
                let (message, hint) = conflict.describe(service, option, name);
                if !conflict.is_stored && is_collected && option.is_some() {
                    warnings.push(invalid_setting(service, message, hint));
                    continue;
                }
                if !conflict.is_stored {
                    return Err(Diagnostic::from(message).hint(hint));
                }
                let mut hints = vec![Text::from(hint)];
                if let Some(node) = node.filter(|_| conflict.rule.ledger) {
                    let cluster = resolved.spec.clusters.get(&node.cluster);
                    let context = cluster.map_or("", |cluster| &cluster.context);
                    let ledger = MisplacedLedger::new(
                        container,
                        conflict.flag,
                        conflict.rule,
                        conflict.value,
                    );
                    hints = ledger.steps(node, context);
                }
                warnings.push(warning(service.plugin.name(), message, hints));
            }
        }
    }
    Ok(warnings)
}

/// Returns whether any plugin has an argument that sets where its ledger is stored.
pub fn can_move_ledger(services: &[ResolvedService]) -> bool {
    let mut all = services.iter().flat_map(declared);
    all.any(|(_, rules)| rules.values().any(|rule| rule.ledger))
}

/// A ledger that is stored outside the pod's volumes, because a command-line argument points elsewhere. `Display` prints that argument.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MisplacedLedger {
    /// The container that stores the ledger.
    pub container: String,
    flag: String,
    /// The path that the flag sets, or `None` if the flag is missing.
    path: Option<String>,
    /// The path at which the plugin expects the ledger.
    intended: String,
}

impl MisplacedLedger {
    fn new(container: &str, flag: &str, rule: &Rule, path: Option<&str>) -> Self {
        Self {
            container: container.to_owned(),
            flag: flag.to_owned(),
            path: path.map(str::to_owned),
            intended: rule.values.first().cloned().unwrap_or_default(),
        }
    }

    /// Checks whether a pod or pod template stores its ledger outside its volumes. Returns the details if it does.
    pub fn of(services: &[ResolvedService], pod: &Value) -> Option<Self> {
        services.iter().find_map(|service| {
            let container = &service.plugin.descriptor.container;
            declared(service).find_map(|(_, rules)| Self::in_container(pod, container, &rules))
        })
    }

    fn in_container(pod: &Value, name: &str, rules: &BTreeMap<String, Rule>) -> Option<Self> {
        let mut containers = list(pod, &["spec", "containers"]).iter();
        let container = containers.find(|container| text(container, &["name"]) == name)?;
        let is_persistent = |path: &str| {
            let mounts = list(container, &["volumeMounts"]).iter();
            let mounts =
                mounts.filter(|mount| Path::new(path).starts_with(text(mount, &["mountPath"])));
            let mount = mounts.max_by_key(|mount| text(mount, &["mountPath"]).len());
            let mut volumes = list(pod, &["spec", "volumes"]).iter();
            let volume = mount
                .and_then(|mount| volumes.find(|volume| volume.get("name") == mount.get("name")));
            !path.contains("..")
                && volume.is_some_and(|volume| volume.get("persistentVolumeClaim").is_some())
        };
        rules
            .iter()
            .filter(|(_, rule)| rule.ledger)
            .find_map(|(flag, rule)| {
                let path = values(list(container, &["args"]), flag).pop();
                let is_safe = path.map_or(!rule.required, |path| {
                    rule.accepts(path, &Value::Null) || is_persistent(path)
                });
                (!is_safe).then(|| Self::new(name, flag, rule, path))
            })
    }

    /// Returns instructions for moving the ledger to the pod's volume. The example commands in the instructions target `node`. `context` is
    /// the kubeconfig context of the node's cluster.
    pub fn steps(&self, node: &Subject, context: &str) -> Vec<Text> {
        let cause = if self.path.is_some() {
            &self.flag
        } else {
            "the patch of `args`"
        };
        let resync = text!(
            "to move the ledger, remove {cause} from the chain's settings, and apply them; the nodes restart one at a time, and \
             each downloads the blocks from the others"
        );
        let pod = node
            .workload
            .as_deref()
            .and_then(|workload| workload.strip_prefix("statefulset/"));
        let path = self
            .path
            .as_deref()
            .filter(|path| path.starts_with('/') && self.intended.starts_with('/'));
        let Some((pod, path)) = pod
            .zip(path)
            .filter(|(_, path)| !Path::new(path).starts_with(&self.intended))
        else {
            return vec![resync];
        };
        let copy = Suggestion::kubectl([
            "exec",
            &format!("{pod}-0"),
            "-c",
            &self.container,
            "--",
            "sh",
            "-c",
            COPY,
            path,
            &self.intended,
        ]);
        vec![
            resync,
            text!(
                "if the chain has only one node, or began with only one voter, first stop your applications and copy \
             that node's ledger to its volume: {}",
                copy.in_context(context).in_namespace(&node.namespace)
            ),
            text!("the copy cannot be verified, so then apply with --allow-data-loss"),
        ]
    }
}

impl fmt::Display for MisplacedLedger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.path {
            Some(path) => write!(f, "the argument {}={path}", self.flag),
            None => write!(f, "the missing argument {}", self.flag),
        }
    }
}
