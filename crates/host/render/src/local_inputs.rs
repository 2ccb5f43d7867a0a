//! Controls which of the user's files, environment variables and Kubernetes objects a plugin may receive.
//!
//! A plugin's schema decides which option values are references, such as file paths or Secret names. So a new build of the plugin could
//! turn a harmless value into a reference, even its own earlier default. To prevent that, the chain's state records each accepted
//! reference. It also records each value that a third-party plugin has received as plain text. Such a value becomes a reference only if
//! the user passes it as a flag or grants a permission.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::suggestion::quote;
use chain_diagnostic::{Diagnostic, diagnostic, text};
use chain_model::object::list;
use chain_model::spec::{Approvals, ChainSpec, LoadedSpec, LocalInput, env};
use chain_model::state::store::digest_of;
use chain_model::state::{Head, Revision};
use chain_plugin_sdk::folder::KindPaths;
use chain_runtime::Note;
use chain_runtime::Plugin;
use chain_runtime::contract::Severity;
use plugin_yaml::json_pointer::escape;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::options::{
    LIST_FILE, aliases, existing_kind, is_file, is_folder, is_key_folder, properties,
    referenced_kind,
};
use crate::{Resolved, ResolvedService};
use chain_runtime::keywords::is_secret;

/// The key in the chain's state under which its [`History`] is stored.
const MARK: &str = "chain.dev/references";

/// The maximum number of plain-text option values that the chain's state records. Beyond this limit, the host assumes that plugins have
/// already received every value as plain text.
const MAX_PLAIN_VALUES: usize = 1000;

/// The prefix of the permission to receive one file, folder, variable or object. A plugin cannot request this permission.
pub const PERMISSION: &str = "read:";

/// Returns the spec fields that make the host read a local file, folder or environment variable for this plugin. The map's value is
/// true if the content is secret. Includes inherited options, because the plugin's containers can read them.
pub fn path_keys(plugin: &Plugin) -> BTreeMap<String, bool> {
    let (descriptor, mut keys) = (&plugin.descriptor, BTreeMap::new());
    for (name, property) in properties(&descriptor.options) {
        for name in aliases(property).chain([name.as_str()]) {
            if is_secret(property) {
                keys.extend(["File", "Env"].map(|suffix| (format!("{name}{suffix}"), true)));
            }
            let is_read = is_file(property) || property.get(LIST_FILE).is_some();
            if is_folder(property) || (is_read && !is_secret(property)) {
                keys.insert(name.to_owned(), is_key_folder(property));
            }
        }
    }
    for kind in &descriptor.kinds {
        let paths = KindPaths::of(descriptor, &kind.key).keys;
        keys.extend(paths.into_iter().map(|path| (path.key, false)));
    }
    keys
}

/// The JSON pointer, name and value of a field.
type Field<'a> = (String, &'a str, &'a Value);

/// Lists all fields of a JSON value recursively.
fn fields<'a>(value: &'a Value, pointer: &str) -> Vec<Field<'a>> {
    let mut found = Vec::new();
    for (key, field) in value.as_object().into_iter().flatten() {
        let pointer = format!("{pointer}/{}", escape(key));
        found.extend(fields(field, &pointer));
        found.push((pointer, key.as_str(), field));
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        found.extend(fields(item, &format!("{pointer}/{index}")));
    }
    found
}

/// Returns `value` as a string if it could be a file path: a single non-empty line. A list with one item is treated as that item.
fn as_path(value: &Value) -> Option<&str> {
    let value = match value.as_array().map(Vec::as_slice) {
        Some([single]) => single,
        _ => value,
    };
    let text = value.as_str();
    text.filter(|text| !text.is_empty() && !text.contains('\n'))
}

/// Lists the existing Kubernetes objects that a spec refers to in built-in fields, such as `env` and `storage.claim`. Returns (field,
/// kind, name) for each object.
pub fn named_objects(spec: &ChainSpec) -> BTreeSet<(&'static str, &'static str, String)> {
    const PVC: &str = "PersistentVolumeClaim";
    let spec = json!(spec);
    let variables = env::references(&spec).into_iter();
    let mut found: BTreeSet<_> = variables
        .map(|(kind, name)| ("env", kind, name.to_owned()))
        .collect();
    for (_, key, value) in fields(&spec, "") {
        let (key, kind, names): (_, _, Vec<&Value>) = match key {
            "storage" => (
                "storage.claim",
                PVC,
                fields(value, "")
                    .into_iter()
                    .filter(|(_, key, _)| *key == "claim")
                    .map(|(.., name)| name)
                    .collect(),
            ),
            "nodeClaims" | "chain.dev/nodeClaims" => (
                "nodeClaims",
                PVC,
                fields(value, "")
                    .into_iter()
                    .map(|(.., name)| name)
                    .collect(),
            ),
            "pullSecrets" => (
                "images.pullSecrets",
                "Secret",
                list(value, &[]).iter().collect(),
            ),
            _ => continue,
        };
        found.extend(
            names
                .into_iter()
                .filter_map(|name| Some((key, kind, name.as_str()?.to_owned()))),
        );
    }
    found
}

fn third_party(resolved: &Resolved) -> impl Iterator<Item = &ResolvedService> {
    let services = resolved.all().chain(resolved.overrides.values());
    services.filter(|service| !service.plugin.is_built_in())
}

/// Returns the Kubernetes objects that a service's options refer to, as (option, kind, name). These options are references only because the
/// plugin's schema marks them as such.
fn declared_objects<'a>(
    resolved: &'a Resolved,
    service: &'a ResolvedService,
) -> Vec<(&'a str, &'static str, &'a str)> {
    let schema = &service.plugin.descriptor.options;
    let options = properties(schema).filter_map(|(option, property)| {
        // Skip an option that has a default. Pods are not allowed to use an existing object that such an option names.
        let is_unusable =
            property.get("default").is_some() && existing_kind(schema, option).is_some();
        let kind = referenced_kind(schema, option).filter(|_| !is_unusable)?;
        Some((
            option.as_str(),
            kind,
            as_path(service.options.public.get(option)?)?,
        ))
    });
    let entries = resolved.entries_for(service).flat_map(env::references);
    options
        .chain(entries.map(|(kind, name)| ("env", kind, name)))
        .collect()
}

/// Describes the reference `source` in the field `key`. `all` has the fields of the spec.
fn input_of(
    (loaded, all): (&LoadedSpec, &[Field<'_>]),
    plugin: &Plugin,
    (key, kind, source): (&str, &'static str, &str),
) -> LocalInput {
    let mut pins = (loaded.file.spec.plugins.iter()).filter(|pin| pin.name == plugin.name());
    let mut input = LocalInput::default();
    (input.plugin, input.key) = (plugin.name().to_owned(), key.to_owned());
    (input.source, input.kind) = (source.to_owned(), kind);
    let mut written = all
        .iter()
        .filter(|(.., value)| as_path(value) == Some(source));
    let is_written = key == "env" || written.clone().next().is_some();
    input.is_foreign = !is_written || loaded.user_input(key, source).is_none();
    let digest = pins.find_map(|pin| pin.digest.as_ref());
    input.is_for_other_build = digest.is_some_and(|digest| *digest != plugin.digest);
    // A reference needs no further approval if the user typed it. In a spec that does not come from a file, it also needs none if an
    // earlier revision passed this check with the same plugin build.
    let is_typed =
        written.any(|(pointer, name, _)| *name == key && loaded.flags.contains_key(pointer));
    let is_checked = is_written && digest == Some(&plugin.digest);
    input.is_flag = is_typed || (loaded.path.is_none() && (is_checked || !input.is_foreign));
    input
}

/// Finds the local files and environment variables that the spec would give to `plugin`.
fn files_of((loaded, all): (&LoadedSpec, &[Field<'_>]), plugin: &Plugin) -> Vec<LocalInput> {
    let keys = path_keys(plugin);
    let files = all.iter().filter_map(|(_, key, value)| {
        let (is_secret, source) = (*keys.get(*key)?, as_path(value)?);
        loaded.user_input(key, source)?;
        let mut input = input_of((loaded, all), plugin, (key, "", source));
        input.is_secret = is_secret;
        Some(input)
    });
    files.collect()
}

/// Checks that the user has approved each local file and environment variable that `plugin` would receive. Call it before any of them
/// is read.
pub(crate) fn check_files(loaded: &LoadedSpec, plugin: &Plugin) -> Result<(), Diagnostic> {
    if plugin.is_built_in() {
        return Ok(());
    }
    let (tree, Approvals { state, grants }) = (json!(loaded.file.spec), &loaded.approvals);
    let granted = [plugin.name(), &plugin.digest]
        .into_iter()
        .filter_map(|key| grants.get(key));
    let granted = granted
        .chain(plugin.accepted_permissions())
        .flatten()
        .cloned()
        .collect();
    let last = state.as_ref().map(|state| &state.1);
    let history = (state.as_ref()).and_then(|state| state.0.parsed_mark("chain", MARK));
    let past = Past::new(history, last);
    let is_same_build =
        last.is_some_and(|last| last.lock.values().any(|pin| pin.digest == plugin.digest));
    for input in files_of((loaded, &fields(&tree, "/spec")), plugin) {
        past.approve(&input, is_same_build, Some(&granted))?;
    }
    Ok(())
}

/// Finds the local files, environment variables and Kubernetes objects that the spec would give to third-party plugins. The user must
/// approve each of them.
pub(crate) fn find(loaded: &LoadedSpec, resolved: &Resolved) -> Vec<LocalInput> {
    let (spec, mut inputs) = (&loaded.file.spec, Vec::new());
    let is_converted = loaded.path.is_some() && spec.has_foreign_texts();
    if !is_converted && third_party(resolved).next().is_none() {
        return Vec::new();
    }
    let tree = json!(spec);
    let all = fields(&tree, "/spec");
    let mut seen = BTreeSet::new();
    for service in third_party(resolved) {
        let plugin = &*service.plugin;
        let objects = declared_objects(resolved, service).into_iter();
        inputs.extend(objects.map(|object| input_of((loaded, &all), plugin, object)));
        if seen.insert(plugin.name()) {
            inputs.extend(files_of((loaded, &all), plugin));
        }
    }
    // If a third-party plugin converted the spec from another tool's files, it may have invented names of Kubernetes objects. Require
    // approval for each name that does not appear in the user's files.
    for (key, kind, name) in is_converted
        .then(|| named_objects(spec))
        .into_iter()
        .flatten()
    {
        if loaded.user_input(key, &name).is_none() {
            inputs.push(input_of(
                (loaded, &all),
                &resolved.stack.plugin,
                (key, kind, &name),
            ));
        }
    }
    let unique: BTreeMap<_, _> = inputs
        .into_iter()
        .map(|input| (id(&input), input))
        .collect();
    unique.into_values().collect()
}

/// Returns the first `length` characters of the digest of `text`. The chain's state stores digests instead of values, because other
/// users can read the state.
fn short_digest(text: &str, length: usize) -> String {
    digest_of(text.as_bytes()).chars().take(length).collect()
}

fn id(input: &LocalInput) -> String {
    short_digest(
        &json!([input.plugin, input.key, input.kind, input.source]).to_string(),
        32,
    )
}

/// Returns a short digest of each scalar value in `tree`. Skips multi-line strings, because they cannot be file paths or object names.
fn values(tree: &Value) -> Vec<String> {
    match tree {
        Value::Array(items) => items.iter().flat_map(values).collect(),
        Value::Object(fields) => fields.values().flat_map(values).collect(),
        Value::String(text) if text.trim_end_matches('\n').contains('\n') => Vec::new(),
        Value::String(text) => vec![short_digest(text.trim_end_matches('\n'), 8)],
        scalar => vec![short_digest(&scalar.to_string(), 8)],
    }
}

/// The values that the chain's earlier revisions have passed to third-party plugins.
#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct History {
    accepted: BTreeSet<String>,
    plain: BTreeSet<String>,
}

impl History {
    /// Records in the chain's state which values this spec passes to third-party plugins, either as references or as plain text. The
    /// spec must have passed [`check`].
    pub(crate) fn record(resolved: &Resolved, head: &mut Head, last: Option<&Revision>) {
        let mut history: Self = head.parsed_mark("chain", MARK).unwrap_or_default();
        // If there is no history yet, also record the values of the last revision. An older release may have written that revision without
        // a history.
        let earlier =
            last.filter(|_| history == Self::default() && third_party(resolved).next().is_some());
        let earlier = earlier.map(|last| json!(last.settings));
        let inputs = resolved.spec.local_inputs();
        history.accepted.extend(inputs.iter().map(id));
        let entries = (!resolved.stack.plugin.is_built_in()).then(|| json!(resolved.spec.kinds));
        let options = third_party(resolved).map(|service| json!(service.options.public));
        let references: BTreeSet<String> = inputs
            .iter()
            .map(|input| short_digest(&input.source, 8))
            .collect();
        for value in options
            .chain(entries)
            .chain(earlier)
            .flat_map(|tree| values(&tree))
        {
            if history.plain.len() < MAX_PLAIN_VALUES && !references.contains(&value) {
                history.plain.insert(value);
            }
        }
        if history != Self::default() {
            head.set_mark("chain", MARK, Some(json!(history)));
        }
    }
}

/// Returns what a reference names, and the permission to receive it.
fn permission_of(input: &LocalInput) -> (&'static str, String) {
    let LocalInput {
        key, source, kind, ..
    } = input;
    match *kind {
        "" if input.is_secret && key.ends_with("Env") => {
            ("variable", format!("{PERMISSION}{source}"))
        }
        "" => ("file", format!("{PERMISSION}{source}")),
        kind => (
            kind,
            format!("{PERMISSION}{}/{source}", kind.to_lowercase()),
        ),
    }
}

/// The chain's [`History`], and the fields of its last revision.
struct Past<'a> {
    history: Option<History>,
    stored: Vec<Field<'a>>,
}

impl<'a> Past<'a> {
    fn new(history: Option<History>, last: Option<&'a Revision>) -> Self {
        let stored = last.map(|last| fields(&last.spec, "")).unwrap_or_default();
        Self { history, stored }
    }

    /// Returns whether the user has accepted the reference, or false if it is new in the chain file. Fails if it needs a grant.
    fn approve(
        &self,
        input: &LocalInput,
        is_same_build: bool,
        granted: Option<&BTreeSet<String>>,
    ) -> Result<bool, Diagnostic> {
        let Self { history, stored } = self;
        let LocalInput {
            plugin,
            key,
            source,
            kind,
            ..
        } = input;
        let digest = short_digest(source, 8);
        let was_stored = stored
            .iter()
            .any(|(_, name, value)| name == key && values(value).contains(&digest));
        // Decide whether the user accepted this reference earlier. Releases up to 0.4.0 kept no history, so for their chains, infer the
        // answer from the last revision. That revision stores object names and file contents, but no secrets.
        let was_accepted = match history {
            _ if !kind.is_empty() && is_same_build && was_stored => true,
            Some(history) => history.accepted.contains(&id(input)),
            None if !kind.is_empty() => false,
            None if input.is_secret => is_same_build && !input.is_for_other_build && !was_stored,
            None => {
                !was_stored
                    && stored
                        .iter()
                        .any(|(_, name, value)| name == key && as_path(value).is_none())
            }
        };
        let was_plain = match history {
            Some(history) => {
                history.plain.len() >= MAX_PLAIN_VALUES || history.plain.contains(&digest)
            }
            None => was_stored,
        };
        let (what, permission) = permission_of(input);
        let is_granted = granted.is_some_and(|all| all.contains(&permission));
        let is_accepted = input.is_flag || is_granted || was_accepted;
        if !is_accepted && (was_plain || input.is_for_other_build || input.is_foreign) {
            let origin = if was_plain || input.is_for_other_build {
                "was written for another build of the plugin"
            } else {
                "comes from a plugin"
            };
            return Err(diagnostic!(
                    "plugin {plugin} would receive your {what} {source}, but `{key}` {origin}"
                ).hint(text!(
                    "remove `{key}` from the chain file, or to let the plugin read the {what}, add: --grant {}",
                    quote(&format!("{plugin}={permission}"))
                )));
        }
        Ok(is_accepted)
    }
}

/// Checks that the user has approved each local file, environment variable and Kubernetes object that a plugin would receive. Returns a
/// note for each such reference. The note is a warning if the reference is new in the chain file.
///
/// # Errors
/// Fails if the user has neither chosen a reference nor granted permission for it.
pub(crate) fn check(
    resolved: &Resolved,
    (head, last): (&Head, Option<&Revision>),
    granted: &BTreeMap<String, BTreeSet<String>>,
) -> Result<Vec<(String, Note)>, Diagnostic> {
    let inputs = resolved.spec.local_inputs();
    let last = last.filter(|_| !inputs.is_empty());
    let past = Past::new(head.parsed_mark("chain", MARK), last);
    let mut notes = Vec::new();
    for input in inputs {
        let LocalInput {
            plugin,
            key,
            source,
            kind,
            ..
        } = input;
        let mut services = resolved.all().chain(resolved.overrides.values());
        let Some(service) = services.find(|service| service.plugin.name() == plugin) else {
            continue;
        };
        let is_same_build =
            last.is_some_and(|last| !crate::resolve::service::is_upgraded(last, service));
        let is_accepted = past.approve(input, is_same_build, granted.get(plugin))?;
        let (what, permission) = permission_of(input);
        let effect = format!("receives your {what} {source}, from `{key}`");
        let (plugin, mut note) =
            crate::missing_permission::warning(&service.plugin, permission, &effect);
        if is_accepted || !kind.is_empty() {
            (note.severity, note.hints) = (Severity::Info, Vec::new());
            "local-input".clone_into(&mut note.code);
        }
        notes.push((plugin, note));
    }
    Ok(notes)
}
