//! Validates plugin options against the descriptor's JSON schema, fills in defaults, and separates out secrets.
//!
//! A property with `x-chain-secret` is never stored in the spec. Its value may be given directly, in a file (`<name>File`, with `-` for
//! standard input), or in an environment variable (`<name>Env`). With `contentEncoding: base64`, the file may be binary. A property
//! with `format: file` names a file, and the file's text replaces the path.

mod bulk;
mod file;
mod list_file;
pub mod private_fields;
mod typed;
mod violations;

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_runtime::keywords::is_secret;
use jsonschema::{PatternOptions, ValidationError, Validator};
use serde_json::{Map, Value};

use self::violations::violations;
use chain_model::spec::redact::hide_attached_value;
use chain_model::spec::{LoadedSpec, UserInput};
use chain_runtime::nearest;

pub use chain_operate::service::{Options, Secret};
pub(crate) use file::{read_base64, read_text};
pub use list_file::KEYWORD as LIST_FILE;
pub use typed::from_text;
pub use violations::describe_violation;

/// An error in one option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptionFault {
    /// The JSON pointer of the value, relative to the options.
    pub pointer: String,
    /// A description of the problem.
    pub message: String,
    /// A suggested fix.
    pub hint: Option<String>,
}

fn fault(pointer: impl Into<String>, message: impl Into<String>) -> OptionFault {
    OptionFault {
        pointer: pointer.into(),
        message: message.into(),
        hint: None,
    }
}

/// The schema keyword that holds an option's default from earlier releases. An existing chain that uses the old default keeps it.
pub const PREVIOUS_DEFAULT: &str = "x-chain-previous-default";

/// The schema keyword of a numeric option whose default the plugin decides when it configures the chain.
pub const DECIDED: &str = "x-chain-decided";

/// The key in an option's schema that lists its former names.
pub const ALIASES: &str = "x-chain-aliases";

/// Returns the former names of an option.
pub fn aliases(property: &Value) -> impl Iterator<Item = &str> {
    chain_model::object::list(property, &[ALIASES])
        .iter()
        .filter_map(Value::as_str)
}

/// Replaces former option names (aliases) with the current names. If an option is set under both names, keeps the value of the current
/// name.
pub(crate) fn rename(schema: &Value, options: &mut Map<String, Value>) {
    for (name, property) in properties(schema) {
        let suffixes: &[&str] = if is_secret(property) {
            &["", "File", "Env"]
        } else {
            &[""]
        };
        for (alias, suffix) in
            aliases(property).flat_map(|alias| suffixes.iter().map(move |suffix| (alias, suffix)))
        {
            let former = format!("{alias}{suffix}");
            // Move the value to the current name, unless the former name is itself still an option. Without this exception, a value that a
            // plugin chose for one option could move to another option and be read as a path.
            if chain_model::object::get(schema, &["properties", &former]).is_none()
                && let Some(value) = options.remove(&former)
            {
                options.entry(format!("{name}{suffix}")).or_insert(value);
            }
        }
    }
}

/// Whether an option is immutable after the chain is created.
pub(crate) fn is_fixed(property: &Value) -> bool {
    property.get("x-chain-fixed") == Some(&Value::Bool(true))
}

/// If an option holds the name of an existing Secret or `ConfigMap`, returns that Kubernetes kind.
pub(crate) fn existing_kind(schema: &Value, option: &str) -> Option<&'static str> {
    match chain_model::object::text(schema, &["properties", option, "format"]) {
        "existing-secret" => Some("Secret"),
        "existing-configmap" => Some("ConfigMap"),
        _ => None,
    }
}

/// Like [`existing_kind`], but also returns `Secret` for an option with `format: secret-ref`, such as the TLS Secret of an Ingress.
pub(crate) fn referenced_kind(schema: &Value, option: &str) -> Option<&'static str> {
    let is_secret =
        chain_model::object::text(schema, &["properties", option, "format"]) == "secret-ref";
    existing_kind(schema, option).or(is_secret.then_some("Secret"))
}

/// Reads the name of an option from a plugin's rule. Drops any other text, because the host quotes the name in its own hints.
pub(crate) fn deserialize_name<'de, D: serde::Deserializer<'de>>(
    from: D,
) -> Result<Option<String>, D::Error> {
    let name: Option<String> = serde::Deserialize::deserialize(from)?;
    Ok(name.filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')))
}

/// Returns the properties of an options schema.
pub fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema
        .get("properties")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
}

/// Validates option values (`given`) against `schema`. The values must come from the user, because this function reads the files that they
/// name. Relative paths are resolved against `folder`.
pub fn check(
    schema: &Value,
    given: &Map<String, Value>,
    folder: &Path,
) -> Result<Options, Vec<OptionFault>> {
    let source = LoadedSpec {
        path: Some(folder.join("chain.yaml")),
        ..LoadedSpec::default()
    };
    check_in(schema, given, &source)
}

/// Removes file paths from a node's stored options, so that the node uses the chain-wide value instead. The first release of this program
/// stored the path, not the content, of a node's immutable file options.
pub(crate) fn remove_stored_paths(
    schema: &Value,
    of_node: &mut Map<String, Value>,
    loaded: &LoadedSpec,
) {
    for (name, _) in
        properties(schema).filter(|(_, property)| is_file(property) && is_fixed(property))
    {
        let text = of_node.get(name).and_then(Value::as_str);
        if text.is_some_and(|text| !text.contains('\n') && loaded.user_input(name, text).is_none())
        {
            of_node.remove(name);
        }
    }
}

/// Like [`check`], for options that come from a loaded spec. `loaded` records where each value came from.
pub(crate) fn check_in(
    schema: &Value,
    given: &Map<String, Value>,
    loaded: &LoadedSpec,
) -> Result<Options, Vec<OptionFault>> {
    let mut options = Options {
        given: given.keys().cloned().collect(),
        ..Options::default()
    };
    let mut faults: Vec<OptionFault> = Vec::new();
    let known: BTreeMap<&str, &Value> = properties(schema)
        .map(|(name, schema)| (name.as_str(), schema))
        .collect();
    for (name, value) in given {
        match parse_option(name, value, &known, loaded) {
            Ok(ParsedOption::Public(mut value)) => {
                let property = known.get(name.as_str()).copied().unwrap_or(&Value::Null);
                typed::unquote(schema, property, &mut value);
                if let Some(text) = value
                    .as_str()
                    .and_then(|content| bulk::abridge(property, content))
                {
                    options.abridged.insert(name.clone(), text.into());
                }
                options.public.insert(name.clone(), value);
            }
            Ok(ParsedOption::Secret(property, text)) => {
                chain_model::redact::known::remember(text.as_bytes());
                if options
                    .secret
                    .insert(property.clone(), Secret(text))
                    .is_some()
                {
                    faults.push(fault(
                        format!("/{name}"),
                        format!("option `{property}` is set twice"),
                    ));
                }
            }
            Err(problem) => faults.push(problem),
        }
    }
    for (name, default) in defaults(schema) {
        options.public.entry(name).or_insert(default);
    }
    if faults.is_empty() && !schema.is_null() {
        faults.extend(violations(schema, &options.to_value(true, true)));
    }
    // Remove private fields, such as private keys, from the error messages. A message may quote the invalid value.
    for OptionFault { message, .. } in &mut faults {
        if let Some(stripped) = private_fields::strip_all(schema, message) {
            *message = stripped;
        }
    }
    if faults.is_empty() {
        Ok(options)
    } else {
        Err(faults)
    }
}

/// A fast path for [`check`] that skips the slow schema compilation.
///
/// Returns `None` if any option differs from its default, or if the schema has rules that span several options. Assumes that the defaults
/// are valid, because `plugin check` verifies them.
pub(crate) fn unchanged_defaults(schema: &Value, given: &Map<String, Value>) -> Option<Options> {
    let is_simple = |key: &String| matches!(&**key, "type" | "additionalProperties" | "properties");
    let has_file_default =
        |(_, property): (_, &Value)| is_file(property) && property.get("default").is_some();
    let public: Map<String, Value> = defaults(schema).collect();
    let is_unchanged = schema.as_object()?.keys().all(is_simple)
        && !properties(schema).any(has_file_default)
        && given
            .iter()
            .all(|(name, value)| public.get(name) == Some(value));
    is_unchanged.then(|| Options {
        public,
        given: given.keys().cloned().collect(),
        ..Options::default()
    })
}

/// Returns the default value of each option that has one. Secrets have no defaults.
fn defaults(schema: &Value) -> impl Iterator<Item = (String, Value)> {
    let public = properties(schema).filter(|(_, property)| !is_secret(property));
    public.filter_map(|(name, property)| {
        Some((
            name.clone(),
            without_path(property, property.get("default")?)?,
        ))
    })
}

/// Returns an error message if the default content of a file option is too large. Defaults have the same size limit as the user's files.
pub(crate) fn oversized_default(property: &Value) -> Option<String> {
    let defaults = ["default", PREVIOUS_DEFAULT].into_iter();
    let sizes = defaults.filter_map(|key| Some(property.get(key)?.as_str()?.len()));
    let size = sizes.max().filter(|_| is_file(property))?;
    let checked = file::check_size(size, bulk::size_limit(property));
    checked.err().map(|error| error.to_string())
}

/// Makes a plugin-supplied option value safe to store, so that no later command reads the value as a local path.
///
/// For a file option, adds a line break if needed, which marks the string as file content. For a folder option, returns `None` if the value
/// is a non-empty string or a list.
pub(crate) fn without_path(property: &Value, value: &Value) -> Option<Value> {
    match value {
        Value::String(text) if text.is_empty() => Some(value.clone()),
        Value::String(_) | Value::Array(_) if is_folder(property) => None,
        Value::String(text) if is_file(property) => {
            Some(file::with_line_break(text.clone()).into())
        }
        _ => Some(value.clone()),
    }
}

fn user_input<'a>(
    loaded: &LoadedSpec,
    name: &str,
    text: &'a str,
) -> Result<UserInput<'a>, OptionFault> {
    loaded.user_input(name, text).ok_or_else(|| {
        let message = format!("option `{name}`: `{:.200}` comes from stored state or a plugin, but only your flags or chain file can name a local file or variable", text.escape_debug().to_string());
        fault(format!("/{name}"), message)
    })
}

/// Whether a property's schema says that its value is the path of a file.
pub fn is_file(property: &Value) -> bool {
    property.get("format").and_then(Value::as_str) == Some("file")
}

/// Whether a property's schema says that its value is the path of a folder.
pub fn is_folder(property: &Value) -> bool {
    property.get("format").and_then(Value::as_str) == Some("folder")
}

/// The schema keyword that marks a folder option as containing private keys. Its value lists glob patterns for the files to read.
pub const KEY_FILES: &str = "x-chain-keys";

/// Returns whether an option names a folder that contains private keys. The host treats the files as secret: it passes them only to the
/// plugin's `provision` function, and does not store them.
pub fn is_key_folder(property: &Value) -> bool {
    is_folder(property) && property.get(KEY_FILES).is_some()
}

/// Reads a folder that contains private keys. Returns a JSON object that maps each file's path to its content.
fn read_key_folder(
    name: &str,
    value: &Value,
    property: &Value,
    loaded: &LoadedSpec,
) -> Result<String, OptionFault> {
    let refuse = |why: String| fault(format!("/{name}"), format!("option `{name}`: {why}"));
    let path = value
        .as_str()
        .filter(|path| !path.is_empty() && !path.contains('\n'));
    let path = path.ok_or_else(|| refuse("expected a path".to_owned()))?;
    let patterns = property.get(KEY_FILES).cloned().unwrap_or_default();
    let patterns: Vec<String> = serde_json::from_value(patterns).unwrap_or_default();
    match chain_pack::read_keys(&user_input(loaded, name, path)?.path(), &patterns) {
        Ok(files) => Ok(Value::from_iter(files).to_string()),
        Err(error) => Err(OptionFault {
            hint: error.hint(),
            ..refuse(format!("cannot read `{path}`: {error}"))
        }),
    }
}

/// An option's value, after files and environment variables have been read.
enum ParsedOption {
    Public(Value),
    Secret(String, String),
}

fn parse_option(
    name: &str,
    value: &Value,
    known: &BTreeMap<&str, &Value>,
    loaded: &LoadedSpec,
) -> Result<ParsedOption, OptionFault> {
    let pointer = format!("/{name}");
    if let Some(property) = known.get(name) {
        if is_key_folder(property) {
            let files = read_key_folder(name, value, property, loaded)?;
            return Ok(ParsedOption::Secret(name.to_owned(), files));
        }
        if is_secret(property) {
            let text = value
                .as_str()
                .ok_or_else(|| fault(&pointer, format!("option `{name}`: expected a string")))?;
            return Ok(ParsedOption::Secret(name.to_owned(), text.to_owned()));
        }
        if property.get(LIST_FILE).is_some() {
            return list_file::entries(name, value, property, loaded).map(ParsedOption::Public);
        }
        if is_file(property) {
            let path = value
                .as_str()
                .ok_or_else(|| fault(&pointer, format!("option `{name}`: expected a path")))?;
            // If the value contains a line break, it is already the file's content, so do not open a file. A stored or printed spec holds
            // the content instead of the path.
            if path.contains('\n') {
                // Check the size of the content. Subtract one byte, because the host may have appended a line break.
                file::check_size(path.len() - 1, bulk::MAX_BYTES)
                    .map_err(|cause| fault(&pointer, format!("option `{name}`: {cause}")))?;
                return Ok(ParsedOption::Public(value.clone()));
            }
            let input = user_input(loaded, name, path);
            // If the value equals the option's default and the user did not type it, treat the value as file content, not as a path.
            // Earlier releases stored the default without the line break that marks file content.
            if (input.is_err() || path.is_empty()) && property.get("default") == Some(value) {
                return Ok(ParsedOption::Public(
                    without_path(property, value).unwrap_or_default(),
                ));
            }
            let text = read(&input?, name, property)?;
            return Ok(ParsedOption::Public(file::with_line_break(text).into()));
        }
        return Ok(ParsedOption::Public(value.clone()));
    }
    for (suffix, from_file) in [("File", true), ("Env", false)] {
        let Some(property) = name
            .strip_suffix(suffix)
            .filter(|base| known.get(base).is_some_and(|declared| is_secret(declared)))
        else {
            continue;
        };
        let source = value
            .as_str()
            .ok_or_else(|| fault(&pointer, format!("option `{name}`: expected a string")))?;
        let input = user_input(loaded, name, source)?;
        let schema = known.get(property).copied().unwrap_or(&Value::Null);
        let is_encoded = schema
            .get("contentEncoding")
            .is_some_and(|encoding| encoding == "base64");
        let text = if from_file && is_encoded {
            let bytes = file::read(&input, file::MAX_BYTES);
            BASE64.encode(bytes.map_err(|cause| cannot_read(source, name, &cause))?)
        } else if from_file {
            read(&input, name, schema)?
        } else {
            input.variable().ok_or_else(|| {
                fault(
                    &pointer,
                    format!("option `{name}`: environment variable `{source}` is not set"),
                )
            })?
        };
        return Ok(ParsedOption::Secret(property.to_owned(), text));
    }
    let mut names: Vec<String> = known.keys().map(|name| (*name).to_owned()).collect();
    for (name, _) in known.iter().filter(|(_, property)| is_secret(property)) {
        names.extend([format!("{name}File"), format!("{name}Env")]);
    }
    let hint = nearest(name, names.iter().map(String::as_str))
        .map(|near| format!("did you mean `{near}`?"));
    let list = if names.is_empty() {
        "the plugin has no options".to_owned()
    } else {
        format!("known options: {}", names.join(", "))
    };
    Err(OptionFault {
        pointer,
        message: format!("unknown option `{}`; {list}", hide_attached_value(name)),
        hint,
    })
}

fn cannot_read(path: &str, name: &str, cause: &std::io::Error) -> OptionFault {
    let message = format!("option `{name}`: cannot read `{path}`: {cause}");
    fault(format!("/{name}"), message)
}

fn read(input: &UserInput<'_>, name: &str, property: &Value) -> Result<String, OptionFault> {
    let (path, limit) = (input.text(), bulk::size_limit(property));
    let text =
        file::read(input, limit).and_then(|bytes| Ok(chain_model::spec::text::decode(&bytes)?));
    let text = text.map_err(|cause| cannot_read(path, name, &cause))?;
    if text.trim().is_empty() && property.get("x-chain-allow-empty") != Some(&Value::Bool(true)) {
        let message = format!("option `{name}`: `{path}` is empty");
        return Err(fault(format!("/{name}"), message));
    }
    Ok(text)
}

/// Compiles a JSON schema, or fails if it is invalid. Patterns run in linear time, and remote references are not fetched.
pub fn validator(schema: &Value) -> Result<Validator, ValidationError<'static>> {
    jsonschema::options()
        .with_pattern_options(PatternOptions::regex())
        .build(schema)
}

/// Starts compiling the JSON Schema meta-schema on a background thread. The main thread parses the command line in the meantime, which
/// takes about as long. If no thread can be spawned, the first call to [`validator`] compiles the meta-schema.
pub fn prepare_validators() {
    // Use a non-empty schema. For an empty schema, the library would skip compiling the meta-schema.
    let schema = serde_json::json!({"type": "object"});
    let _ = std::thread::Builder::new().spawn(move || validator(&schema).is_ok());
}

#[cfg(test)]
mod tests;
