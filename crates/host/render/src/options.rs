//! Options of plugins: checked against the JSON schema of the descriptor, defaults filled in, secrets taken out.
//!
//! A property with `x-chain-secret` never stays in the spec: its value may stand under its own name, or come from a file
//! (`<name>File`, `-` for standard input) or from the environment (`<name>Env`). With `contentEncoding: base64` its file may
//! have any bytes. A property with `format: file` names a file whose text takes its place.

mod violations;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::Read as _;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use jsonschema::{PatternOptions, ValidationError, Validator};
use serde_json::{Map, Value};

use self::violations::violations;
use chain_model::spec::redact::hide_attached_value;
use chain_model::spec::text::decode_unicode;
use chain_runtime::nearest;

pub use violations::describe_violation;

/// Maximum size of a file that an option names: that of a `ConfigMap` or Secret.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Text that is never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// Options that fit their schema.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Options {
    /// What may be shown and stored; defaults filled in.
    pub public: Map<String, Value>,
    /// What may not, by property.
    pub secret: BTreeMap<String, Secret>,
    /// The names of the options that the user set.
    pub given: BTreeSet<String>,
}

impl Options {
    /// All of them as JSON, for `provision`, which makes secrets.
    pub fn with_secrets(&self) -> String {
        let mut all = self.public.clone();
        for (name, Secret(text)) in &self.secret {
            all.insert(name.clone(), Value::String(text.clone()));
        }
        Value::Object(all).to_string()
    }

    /// Those that may be shown, as JSON.
    pub fn without_secrets(&self) -> String {
        Value::Object(self.public.clone()).to_string()
    }
}

/// What is wrong with one option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptionFault {
    /// JSON pointer below the options.
    pub pointer: String,
    /// What is wrong.
    pub message: String,
    /// What to do.
    pub hint: Option<String>,
}

fn fault(pointer: impl Into<String>, message: impl Into<String>) -> OptionFault {
    OptionFault {
        pointer: pointer.into(),
        message: message.into(),
        hint: None,
    }
}

/// Whether a property's schema says that it is a secret.
pub fn is_secret(schema: &Value) -> bool {
    schema
        .get("x-chain-secret")
        .and_then(Value::as_bool)
        .unwrap_or(false)
}

/// The key in an option's schema for a hint: what to do when another chain has objects of the same names already. For stacks
/// whose object names do not begin with the chain's name.
pub const NAME_TAKEN: &str = "x-chain-name-taken";

/// The key in an option's schema for its default in earlier releases. A chain that has this value keeps it.
pub const PREVIOUS_DEFAULT: &str = "x-chain-previous-default";

/// The stack's hint under [`NAME_TAKEN`]; empty when it has none.
pub fn name_taken(schema: &Value) -> &str {
    properties(schema)
        .find_map(|(_, property)| property.get(NAME_TAKEN)?.as_str())
        .unwrap_or_default()
}

/// The properties of an options schema.
pub fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema
        .get("properties")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
}

/// Checks `given` against `schema`. Relative files count from `folder`.
pub fn check(
    schema: &Value,
    given: &Map<String, Value>,
    folder: &Path,
) -> Result<Options, Vec<OptionFault>> {
    let mut options = Options {
        given: given.keys().cloned().collect(),
        ..Options::default()
    };
    let mut faults = Vec::new();
    let known: BTreeMap<&str, &Value> = properties(schema)
        .map(|(name, schema)| (name.as_str(), schema))
        .collect();
    for (name, value) in given {
        match parse_option(name, value, &known, folder) {
            Ok(ParsedOption::Public(value)) => {
                options.public.insert(name.clone(), value);
            }
            Ok(ParsedOption::Secret(property, text)) => {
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
        let all: Value = serde_json::from_str(&options.with_secrets()).unwrap_or_default();
        faults.extend(violations(schema, &all));
    }
    if faults.is_empty() {
        Ok(options)
    } else {
        Err(faults)
    }
}

/// What [`check`] gives, without compiling the schema, which takes most of its time. None unless `given` says no more than the
/// defaults and the schema has no rule beyond single options. The defaults are taken to fit: `plugin check` sees to that.
pub fn unchanged_defaults(schema: &Value, given: &Map<String, Value>) -> Option<Options> {
    let is_simple = |key: &String| matches!(&**key, "type" | "additionalProperties" | "properties");
    let has_file_default = |(_, it): (_, &Value)| is_file(it) && it.get("default").is_some();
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

/// The options that have a default, with it. A secret has none.
fn defaults(schema: &Value) -> impl Iterator<Item = (String, Value)> {
    let public = properties(schema).filter(|(_, property)| !is_secret(property));
    public.filter_map(|(name, property)| Some((name.clone(), property.get("default")?.clone())))
}

/// Whether a property's schema says that its value is the path of a file.
pub fn is_file(property: &Value) -> bool {
    property.get("format").and_then(Value::as_str) == Some("file")
}

/// Whether a property's schema says that its value is the path of a folder.
pub fn is_folder(property: &Value) -> bool {
    property.get("format").and_then(Value::as_str) == Some("folder")
}

/// Reads a text file that replaces its path in the spec. The result contains a line break, unlike any path.
pub(crate) fn read_text(path: &Path) -> std::io::Result<String> {
    let bytes = read_limited(std::fs::File::open(path)?)?;
    let Ok(Ok(mut text)) = decode_unicode(bytes) else {
        return Err(std::io::Error::other(
            "the file is not valid UTF-8; save it as UTF-8",
        ));
    };
    if !text.contains('\n') {
        text.push('\n');
    }
    Ok(text)
}

fn read_limited(source: impl std::io::Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES {
        return Err(std::io::Error::other("the file is larger than 1 MiB"));
    }
    Ok(bytes)
}

/// An option as it was given, after files and variables were read.
enum ParsedOption {
    Public(Value),
    Secret(String, String),
}

fn parse_option(
    name: &str,
    value: &Value,
    known: &BTreeMap<&str, &Value>,
    folder: &Path,
) -> Result<ParsedOption, OptionFault> {
    let pointer = format!("/{name}");
    if let Some(property) = known.get(name) {
        if is_secret(property) {
            let text = value
                .as_str()
                .ok_or_else(|| fault(&pointer, format!("option `{name}`: expected a string")))?;
            return Ok(ParsedOption::Secret(name.to_owned(), text.to_owned()));
        }
        if is_file(property) {
            let path = value
                .as_str()
                .ok_or_else(|| fault(&pointer, format!("option `{name}`: expected a path")))?;
            // A spec that was stored or printed holds the text: no path has a line end.
            if path.contains('\n') {
                return Ok(ParsedOption::Public(value.clone()));
            }
            return read(path, folder, name, &pointer).map(|mut text| {
                if !text.contains('\n') {
                    text.push('\n');
                }
                ParsedOption::Public(Value::String(text))
            });
        }
        return Ok(ParsedOption::Public(value.clone()));
    }
    for (suffix, from_file) in [("File", true), ("Env", false)] {
        let Some(property) = name
            .strip_suffix(suffix)
            .filter(|base| known.get(base).is_some_and(|it| is_secret(it)))
        else {
            continue;
        };
        let source = value
            .as_str()
            .ok_or_else(|| fault(&pointer, format!("option `{name}`: expected a string")))?;
        let is_encoded = known
            .get(property)
            .and_then(|it| it.get("contentEncoding"))
            .is_some_and(|it| it == "base64");
        let text = if from_file && is_encoded {
            BASE64.encode(read_bytes(source, folder, name, &pointer)?)
        } else if from_file {
            read(source, folder, name, &pointer)?
        } else {
            std::env::var(source).map_err(|_| {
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

fn cannot_read(path: &str, name: &str, pointer: &str, cause: &dyn fmt::Display) -> OptionFault {
    let message = format!("option `{name}`: cannot read `{path}`: {cause}");
    fault(pointer, message)
}

fn read(path: &str, folder: &Path, name: &str, pointer: &str) -> Result<String, OptionFault> {
    let refuse = |cause: &dyn fmt::Display| cannot_read(path, name, pointer, cause);
    let bytes = read_bytes(path, folder, name, pointer)?;
    // The content is never shown in messages: it may be a password.
    let text = decode_unicode(bytes).map_err(|cause| refuse(&cause))?;
    let text = text.map_err(|_| refuse(&"the file is not valid UTF-8; save it as UTF-8"))?;
    if text.trim().is_empty() {
        return Err(fault(
            pointer,
            format!("option `{name}`: `{path}` is empty"),
        ));
    }
    Ok(text)
}

fn read_bytes(
    path: &str,
    folder: &Path,
    name: &str,
    pointer: &str,
) -> Result<Vec<u8>, OptionFault> {
    let result = if path == "-" {
        read_limited(std::io::stdin())
    } else {
        std::fs::File::open(folder.join(path)).and_then(read_limited)
    };
    result.map_err(|cause| cannot_read(path, name, pointer, &cause))
}

/// Compiles a schema. Its patterns run in linear time, and remote references are not fetched.
///
/// # Errors
/// It is no schema.
pub fn validator(schema: &Value) -> Result<Validator, ValidationError<'static>> {
    jsonschema::options()
        .with_pattern_options(PatternOptions::regex())
        .build(schema)
}

/// Has another thread do what the first [`validator`] would: compiling the schema of schemas takes as long as reading the command
/// line. Without a thread it is done when it is needed.
pub fn prepare_validators() {
    // An empty schema would not do: it is taken as valid without a look.
    let schema = serde_json::json!({"type": "object"});
    let _ = std::thread::Builder::new().spawn(move || validator(&schema).is_ok());
}

/// The text of a flag, as the type that the option's schema has: a number, a boolean, or a list, as JSON or of the parts between
/// commas.
pub fn from_text(schema: &Value, text: &str) -> Value {
    match schema.get("type").and_then(Value::as_str) {
        Some("integer") => text
            .parse::<i64>()
            .map_or_else(|_| text.into(), Value::from),
        Some("number") => text
            .parse::<f64>()
            .map_or_else(|_| text.into(), Value::from),
        Some("boolean") => text
            .parse::<bool>()
            .map_or_else(|_| text.into(), Value::from),
        Some("array") => {
            // Entries that are objects have commas of their own.
            if let Ok(Value::Array(list)) = serde_json::from_str(text) {
                return Value::Array(list);
            }
            let items = schema.get("items").cloned().unwrap_or_default();
            text.split(',')
                .filter(|part| !part.is_empty())
                .map(|part| from_text(&items, part.trim()))
                .collect()
        }
        Some("object") => serde_json::from_str(text).unwrap_or_else(|_| text.into()),
        _ => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn schema() -> Value {
        json!({"type": "object", "properties": {
            "port": {"type": "integer", "default": 7, "minimum": 1},
            "password": {"type": "string", "x-chain-secret": true},
        }})
    }

    fn given(value: Value) -> Map<String, Value> {
        value.as_object().cloned().unwrap()
    }

    #[test]
    fn a_file_that_was_read_stands_for_itself() {
        let folder = tempfile::tempdir().unwrap();
        let schema =
            serde_json::json!({"properties": {"seed": {"type": "string", "format": "file"}}});
        for (content, text) in [("a\nb", "a\nb"), ("one", "one\n")] {
            std::fs::write(folder.path().join("seed.txt"), content).unwrap();
            let given = serde_json::json!({"seed": "seed.txt"});
            let read = check(&schema, given.as_object().unwrap(), folder.path()).unwrap();
            assert_eq!(read.public["seed"], text);
            assert_eq!(check(&schema, &read.public, folder.path()).unwrap(), read);
        }
    }

    #[test]
    fn defaults_are_filled_in_and_secrets_taken_out() {
        let options = check(
            &schema(),
            &given(json!({"password": "hush"})),
            Path::new(""),
        )
        .unwrap();
        assert_eq!(options.without_secrets(), r#"{"port":7}"#);
        assert!(options.with_secrets().contains("hush"));
        assert!(!format!("{options:?}").contains("hush"));
    }

    #[test]
    fn a_list_is_typed_with_commas_or_as_json() {
        let words = json!({"type": "array", "items": {"type": "string"}});
        assert_eq!(from_text(&words, "a, b"), json!(["a", "b"]));
        assert_eq!(from_text(&words, r#"["a,b"]"#), json!(["a,b"]));
        let entries = json!({"type": "array", "items": {"type": "object"}});
        assert_eq!(
            from_text(&entries, r#"[{"a": 1, "b": 2}]"#),
            json!([{"a": 1, "b": 2}])
        );
    }

    #[test]
    fn a_slip_of_the_hand_is_met_with_the_nearest_name() {
        let faults = check(&schema(), &given(json!({"pord": 1})), Path::new("")).unwrap_err();
        assert_eq!(faults[0].hint.as_deref(), Some("did you mean `port`?"));
    }

    #[test]
    fn the_wrong_type_is_refused_at_its_place() {
        let faults = check(&schema(), &given(json!({"port": "many"})), Path::new("")).unwrap_err();
        assert_eq!(faults[0].pointer, "/port");
    }

    #[test]
    fn a_file_of_any_bytes_comes_encoded() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("db"), [0, 255, 7]).unwrap();
        let schema = json!({"properties": {"database": {
            "type": "string", "x-chain-secret": true, "contentEncoding": "base64",
        }}});
        let given = given(json!({"databaseFile": "db"}));
        let options = check(&schema, &given, folder.path()).unwrap();
        assert_eq!(options.secret["database"], Secret("AP8H".to_owned()));
    }

    #[test]
    fn a_secret_comes_from_a_file_and_an_empty_one_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("pw"), "hush\n").unwrap();
        std::fs::write(folder.path().join("empty"), "\n").unwrap();
        let options = check(
            &schema(),
            &given(json!({"passwordFile": "pw"})),
            folder.path(),
        )
        .unwrap();
        assert_eq!(options.secret["password"], Secret("hush\n".to_owned()));
        let faults = check(
            &schema(),
            &given(json!({"passwordFile": "empty"})),
            folder.path(),
        )
        .unwrap_err();
        assert!(faults[0].message.contains("is empty"));
        let faults = check(
            &schema(),
            &given(json!({"passwordFile": "none"})),
            folder.path(),
        )
        .unwrap_err();
        assert!(faults[0].message.contains("cannot read `none`"));
    }

    #[test]
    fn the_defaults_of_built_in_plugins_are_what_a_check_gives() {
        let catalog = chain_runtime::Catalog::built_in().unwrap();
        for plugin in catalog.all() {
            let schema = &plugin.descriptor.options;
            if let Some(short) = unchanged_defaults(schema, &Map::new()) {
                for given in [&Map::new(), &short.public] {
                    let checked = check(schema, given, Path::new("")).unwrap();
                    assert_eq!(Some(checked), unchanged_defaults(schema, given));
                }
            }
        }
    }

    #[test]
    fn a_changed_option_or_a_rule_over_several_needs_the_check() {
        let mut schema = json!({"properties": {"port": {"type": "integer", "default": 1}}});
        assert!(unchanged_defaults(&schema, &given(json!({"port": 1}))).is_some());
        for changed in [json!({"port": 2}), json!({"pord": 1})] {
            assert_eq!(unchanged_defaults(&schema, &given(changed)), None);
        }
        schema["required"] = json!(["host"]);
        assert_eq!(unchanged_defaults(&schema, &Map::new()), None);
    }
}
