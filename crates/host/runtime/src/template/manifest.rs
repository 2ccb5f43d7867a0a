//! Parses `plugin.yaml`, and expands its short forms into a descriptor.

use std::collections::BTreeMap;

use chain_diagnostic::{diagnostic, text};
use chain_plugin_sdk::descriptor::{
    Budget, Descriptor, Image, Need, Phase, Port, SecretRequest, Volume,
};
use chain_plugin_sdk::quorum::Rule;
use plugin_yaml::json_pointer::escape;
use plugin_yaml::{DeserializeError, Fault, Kind, Node};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::MANIFEST;
use super::connect::Connect;
use super::files::{Templates, has_file, is_valid_name, names_in};
use super::keys::Key;
use super::requests::Requests;
use super::stack;

/// A validated `plugin.yaml`.
pub struct Manifest {
    pub descriptor: Descriptor,
    pub keys: BTreeMap<String, Key>,
    /// Facts by phase and subject kind. `{"$template": NAME}` refers to an entry of `inline_templates`.
    pub facts: BTreeMap<Phase, BTreeMap<String, Value>>,
    pub connect: Connect,
    /// The strings of `plugin.yaml` that are templates.
    pub inline_templates: Templates,
    pub exports: Vec<String>,
    /// The stack's settings for the template engine. Null if the plugin is not a stack.
    pub stack: Value,
}

/// An error in `plugin.yaml`.
pub struct ManifestError {
    pub line: usize,
    pub message: chain_diagnostic::Diagnostic,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Fields {
    name: String,
    aliases: Vec<String>,
    version: String,
    summary: String,
    license: String,
    notice: String,
    stack: String,
    role: String,
    series: Vec<String>,
    base: Option<String>,
    #[serde(rename = "dataFormat")]
    data_format: Option<String>,
    on: BTreeMap<String, Vec<String>>,
    container: String,
    images: BTreeMap<String, String>,
    architectures: BTreeMap<String, Vec<String>>,
    ports: Vec<Port>,
    volumes: Vec<Volume>,
    resources: Value,
    permissions: Vec<String>,
    budget: BTreeMap<String, Budget>,
    needs: Vec<NeedEntry>,
    takes: Vec<SecretRequest>,
    options: BTreeMap<String, Map<String, Value>>,
    keys: BTreeMap<String, Key>,
    facts: BTreeMap<String, Map<String, Value>>,
    connect: Connect,
    exports: Vec<String>,
    nodes: Option<stack::Nodes>,
    quorum: Option<Rule>,
    #[serde(rename = "blockTimeout")]
    block_timeout: Option<Value>,
    requests: Option<Requests>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NeedEntry {
    /// The name of the role. The alias `name` allows a short form: the YAML reader treats a single word as a map with the key `name`.
    #[serde(alias = "name")]
    role: String,
    phase: Option<Phase>,
    from: Option<Phase>,
    kind: Option<String>,
    #[serde(default)]
    optional: bool,
}

/// The valid field names of several SDK types. They are listed here because the SDK types silently ignore unknown fields.
const KNOWN_FIELDS: [(&str, &[&str]); 3] = [
    (
        "ports",
        &[
            "name",
            "number",
            "protocol",
            "reach",
            "purpose",
            "path",
            "operators",
        ],
    ),
    ("volumes", &["name", "size", "medium", "kinds"]),
    ("takes", &["role", "item", "phases"]),
];

/// Parses the text of `plugin.yaml`. `templates` are the plugin's other files.
pub fn parse(text: &str, templates: &Templates) -> Result<Manifest, ManifestError> {
    let root = Node::parse(text).map_err(|error| ManifestError {
        line: error.mark.line,
        message: match error.fault {
            Fault::Key => "a value that starts with `{{` must be quoted".into(),
            fault => fault.to_string().into(),
        },
    })?;
    let mut fields: Fields = root.read().map_err(|error| invalid(&error, ""))?;
    let is_stack = fields.role == stack::ROLE;
    if is_stack && fields.stack.is_empty() {
        fields.stack.clone_from(&fields.name);
    }
    check_fields(&root, &fields, templates)?;
    let mut on = by_phase(&root, "on", std::mem::take(&mut fields.on))?;
    let rendered = on.entry(Phase::Render).or_default();
    if rendered.is_empty() {
        let kind = if fields.role == crate::addon::ROLE {
            "addon"
        } else {
            "node"
        };
        rendered.push(kind.to_owned());
    }
    let default_kind = rendered.first().cloned().unwrap_or_default();
    if is_stack || names_in(templates, "once").next().is_some() {
        add_kind(&mut on, Phase::Configure, "chain");
    }
    let (mut kept, mut provisioned) = (Vec::new(), Vec::new());
    for (name, key) in &mut fields.keys {
        let items = key.complete(name, &default_kind);
        kept.extend(items.map_err(|message| error_at(&root, "keys", name, &message))?);
        provisioned.extend(key.kinds.iter().cloned());
    }
    let mut facts: BTreeMap<Phase, BTreeMap<String, Value>> = BTreeMap::new();
    let mut inline_templates = Templates::new();
    for entry in root.get("facts").map(Node::entries).unwrap_or_default() {
        let configured = on.get(&Phase::Configure);
        let phase = if configured.is_some_and(|kinds| kinds.contains(&entry.key)) {
            Phase::Configure
        } else {
            provisioned.push(entry.key.clone());
            Phase::Provision
        };
        let value = extract_templates(&entry.value, &mut inline_templates);
        facts
            .entry(phase)
            .or_default()
            .insert(entry.key.clone(), value);
    }
    for kind in provisioned {
        add_kind(&mut on, Phase::Provision, &kind);
    }
    let variables = root
        .get("connect")
        .and_then(|connect| connect.get("variables"));
    for entry in variables.map(Node::entries).unwrap_or_default() {
        let value = extract_templates(&entry.value, &mut inline_templates);
        fields.connect.variables.insert(entry.key.clone(), value);
    }
    let hook = fields.connect.operation(&fields.ports, &fields.keys);
    let hook = hook.map_err(|(field, message)| error_at(&root, "connect", field, &message))?;
    if fields.container.is_empty() {
        let first = root.get("images").and_then(|node| node.entries().first());
        fields.container = first.map(|entry| entry.key.clone()).unwrap_or_default();
    }
    let images = fields.images.into_iter();
    let mut descriptor = Descriptor {
        name: fields.name,
        aliases: fields.aliases,
        architectures: fields.architectures,
        version: fields.version,
        summary: fields.summary,
        license: fields.license,
        notice: fields.notice,
        stack: fields.stack,
        role: fields.role,
        series: fields.series,
        on,
        container: fields.container,
        images: images
            .map(|(name, default)| Image { name, default })
            .collect(),
        ports: fields.ports,
        volumes: fields.volumes,
        resources: fields.resources,
        permissions: fields.permissions,
        budget: by_phase(&root, "budget", fields.budget)?,
        needs: fields.needs.into_iter().map(Need::from).collect(),
        takes: fields.takes,
        options: options_schema(fields.options, fields.data_format, fields.base),
        kept,
        operations: hook.into_iter().collect(),
        ..Descriptor::default()
    };
    let mut settings = Value::Null;
    if is_stack {
        let declared = stack::Declared {
            nodes: fields.nodes.unwrap_or_default(),
            quorum: fields.quorum,
            requests: fields.requests.unwrap_or_default(),
            keys: &fields.keys,
        };
        settings = declared.complete(&root, &mut descriptor, &mut inline_templates)?;
    }
    let replaceable = fields
        .keys
        .iter()
        .filter_map(|(name, key)| Some((name, key.rotation(name)?)));
    Ok(Manifest {
        descriptor: replaceable.fold(descriptor, |descriptor, (name, key)| {
            descriptor.with_key(name, &key)
        }),
        keys: fields.keys,
        facts,
        connect: fields.connect,
        inline_templates,
        exports: fields.exports,
        stack: settings,
    })
}

/// Converts a deserialization error to a manifest error. `prefix` is the path of the YAML node that was being read.
pub(super) fn invalid(error: &DeserializeError, prefix: &str) -> ManifestError {
    ManifestError {
        line: error.mark.line,
        message: if let Some(near) = &error.near {
            diagnostic!("{prefix}{error}").hint(text!("did you mean `{near}`?"))
        } else {
            diagnostic!("{prefix}{error}")
        },
    }
}

pub(super) fn add_kind(on: &mut BTreeMap<Phase, Vec<String>>, phase: Phase, kind: &str) {
    let kinds = on.entry(phase).or_default();
    if kinds.iter().all(|listed| listed != kind) {
        kinds.push(kind.to_owned());
    }
}

impl From<NeedEntry> for Need {
    fn from(entry: NeedEntry) -> Self {
        Self {
            phase: entry.phase.unwrap_or(Phase::Render),
            role: entry.role,
            from: entry.from.unwrap_or(Phase::Provision),
            kind: entry.kind,
            optional: entry.optional,
        }
    }
}

pub(super) fn error_at(root: &Node, field: &str, key: &str, message: &str) -> ManifestError {
    let mark = root.find(&format!("/{field}/{}", escape(key)));
    ManifestError {
        line: mark.unwrap_or(root.mark).line,
        message: diagnostic!("{field}.{key:.80}: {message}"),
    }
}

/// Checks the rules that the Rust types in [`Fields`] cannot enforce.
fn check_fields(root: &Node, fields: &Fields, templates: &Templates) -> Result<(), ManifestError> {
    for (field, value) in [
        ("name", &fields.name),
        ("stack", &fields.stack),
        ("role", &fields.role),
    ] {
        if value.is_empty() {
            let (line, message) = (root.mark.line, format!("`{field}` is missing"));
            return Err(ManifestError {
                line,
                message: message.into(),
            });
        }
    }
    let is_stack = fields.role == stack::ROLE;
    let of_stack = "only a plugin with `role: stack` has this field";
    for (field, is_wrong, message) in [
        ("nodes", !is_stack && fields.nodes.is_some(), of_stack),
        ("quorum", !is_stack && fields.quorum.is_some(), of_stack),
        ("requests", !is_stack && fields.requests.is_some(), of_stack),
        (
            "blockTimeout",
            fields.block_timeout.is_some() && fields.requests.is_none(),
            "the field requires `requests`",
        ),
        (
            "base",
            is_stack && fields.base.is_some(),
            "a stack has no base",
        ),
        (
            "role",
            fields.role == crate::addon::ROLE && names_in(templates, "once").next().is_some(),
            "an add-on cannot have files in once/",
        ),
    ] {
        if is_wrong {
            return Err(ManifestError {
                line: root.find(&format!("/{field}")).unwrap_or(root.mark).line,
                message: diagnostic!("{field}: {message}"),
            });
        }
    }
    if is_stack && (fields.facts.get("chain")).is_some_and(|facts| facts.contains_key("validators"))
    {
        let message = "the fact `validators` is reserved for the IDs of the initial nodes";
        return Err(error_at(root, "facts", "chain", message));
    }
    for (field, known) in KNOWN_FIELDS {
        let items = root.get(field).map(Node::items).unwrap_or_default();
        let mut entries = items.iter().flat_map(|item| item.entries());
        if let Some(entry) = entries.find(|entry| !known.contains(&entry.key.as_str())) {
            let (key, known) = (&entry.key, known.join(", "));
            return Err(ManifestError {
                line: entry.mark.line,
                message: diagnostic!("{field}: unknown field `{key:.80}`; valid fields: {known}"),
            });
        }
    }
    check_keys(root, fields, templates)?;
    if let Some(kind) = fields
        .facts
        .iter()
        .find_map(|(kind, facts)| facts.contains_key("publicKeys").then_some(kind))
    {
        return Err(error_at(
            root,
            "facts",
            kind,
            "the fact `publicKeys` is reserved for key pairs",
        ));
    }
    match fields
        .exports
        .iter()
        .find(|name| !has_file(templates, name))
    {
        Some(name) => Err(error_at(
            root,
            "exports",
            name,
            "no such file in files/ or secrets/",
        )),
        None => Ok(()),
    }
}

/// Validates the section `keys`. Also validates the secret options with which a user can supply a key instead of generating it.
fn check_keys(root: &Node, fields: &Fields, templates: &Templates) -> Result<(), ManifestError> {
    let is_secret = |option: &String| {
        let keyword = fields
            .options
            .get(option)
            .and_then(|schema| schema.get("x-chain-secret"));
        keyword == Some(&Value::Bool(true))
    };
    for (name, key) in &fields.keys {
        let message = if !name.split('/').all(is_valid_name) {
            "a name can contain only letters, digits, `.`, `_`, `-`, `@`, `+` and `/`"
        } else if has_file(templates, name) || names_in(templates, "once").any(|file| file == name)
        {
            "a file has the same name"
        } else if key.is_replaceable_pair() && names_in(templates, "once").next().is_some() {
            "a key pair cannot be `replaceable`, because the files in once/ may keep the old public key"
        } else if !key.option.as_ref().is_none_or(is_secret) {
            "`option` must name an option with `x-chain-secret: true`"
        } else {
            continue;
        };
        return Err(error_at(root, "keys", name, message));
    }
    let is_used = |option: &String| {
        fields
            .keys
            .values()
            .any(|key| key.option.as_ref() == Some(option))
    };
    if let Some(name) = fields
        .options
        .keys()
        .find(|option| is_secret(option) && !is_used(option))
    {
        let message =
            "a secret option is stored only as a key; add an entry with `option` to `keys`";
        return Err(error_at(root, "options", name, message));
    }
    Ok(())
}

fn by_phase<T>(
    root: &Node,
    field: &str,
    entries: BTreeMap<String, T>,
) -> Result<BTreeMap<Phase, T>, ManifestError> {
    let parse = |(key, value): (String, T)| match serde_json::from_value(json!(key)) {
        Ok(Phase::Operate) | Err(_) => Err(error_at(
            root,
            field,
            &key,
            "expected provision, configure or render",
        )),
        Ok(phase) => Ok((phase, value)),
    };
    entries.into_iter().map(parse).collect()
}

/// Builds a JSON Schema from its properties. If a property has `required: true`, removes that entry and adds the property to the schema's
/// `required` list.
fn options_schema(
    mut properties: BTreeMap<String, Map<String, Value>>,
    data_format: Option<String>,
    base: Option<String>,
) -> Value {
    if properties.is_empty() && data_format.is_none() && base.is_none() {
        return Value::Null;
    }
    let mut required = Vec::new();
    for (name, property) in &mut properties {
        if let Some(is_required) = property.get("required").and_then(Value::as_bool) {
            property.remove("required");
            required.extend(is_required.then(|| name.clone()));
        }
    }
    let mut schema = Map::new();
    schema.insert("type".to_owned(), json!("object"));
    schema.insert("additionalProperties".to_owned(), json!(false));
    schema.insert("properties".to_owned(), json!(properties));
    if !required.is_empty() {
        schema.insert("required".to_owned(), json!(required));
    }
    schema.extend(data_format.map(|format| ("x-chain-data-format".to_owned(), json!(format))));
    schema.extend(base.map(|base| (crate::base::KEYWORD.to_owned(), json!(base))));
    Value::Object(schema)
}

/// Converts a YAML node to JSON. Moves each string that uses template syntax into `templates`, under the name `plugin.yaml:LINE:COLUMN`.
pub(super) fn extract_templates(node: &Node, templates: &mut Templates) -> Value {
    match &node.kind {
        Kind::Scalar { text, .. } if text.contains("{{") || text.contains("{%") => {
            let name = format!("{MANIFEST}:{}:{}", node.mark.line, node.mark.column);
            templates.insert(name.clone(), text.clone());
            json!({"$template": name})
        }
        Kind::Scalar { .. } => node.words(),
        Kind::List(items) => items
            .iter()
            .map(|item| extract_templates(item, templates))
            .collect(),
        Kind::Map(entries) => entries
            .iter()
            .map(|entry| {
                (
                    entry.key.clone(),
                    extract_templates(&entry.value, templates),
                )
            })
            .collect(),
    }
}
