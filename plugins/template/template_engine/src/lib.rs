//! The engine of template plugins. It is not a plugin by itself: the host attaches a folder of templates to a copy of this
//! component. `docs/reference/templates.md` describes the folder.

mod bundle;
mod connect;
mod convert;
mod documents;
mod environment;
mod escaping;
mod filters;
mod keys;
mod objects;
mod operations;
mod policy;
mod stack;
mod variables;

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use chain_plugin_sdk::{
    Blob, CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Topology, error,
    export_plugin,
};
use minijinja::Value;
use serde::de::IgnoredAny;
use serde_json::{Map, Value as Json};
use sha2::{Digest as _, Sha256};

use crate::bundle::Bundle;
use crate::environment::Templates;
pub use crate::operations::Hook;
use crate::variables::{Scope, Variables};

/// An error message. If the location of the error is known, the message starts with the template's file name and line.
type Failure = String;

/// A running instance of a template plugin. The templates are compiled once, when the instance is created.
pub struct TemplatePlugin {
    bundle: Bundle,
    templates: Templates,
    variables: Variables,
    policy: Option<policy::Policy>,
}

fn diagnostics(message: Failure) -> Diagnostics {
    vec![error("template", "", message)]
}

impl TemplatePlugin {
    /// Returns the template variables, including the public keys. Use it only after the `provision` phase, which generates the keys.
    fn scope(&self, context: &CallContext<'_>) -> Result<Scope, Failure> {
        let public_keys = self.public_keys(context);
        let mut scope = self
            .variables
            .of_call(context, &self.bundle, &public_keys)?;
        if self.bundle.stack.is_some() {
            scope.insert("validators", self.variables.validators(context.host));
        }
        Ok(scope)
    }

    /// Computes the data (facts) that the plugin publishes about the current subject in the given phase. The templates for the facts come
    /// from `plugin.yaml`.
    fn facts(
        &self,
        context: &CallContext<'_>,
        phase: Phase,
        scope: impl FnOnce() -> Result<Scope, Failure>,
    ) -> Result<Map<String, Json>, Failure> {
        let kind = self.variables.kind(&context.call.subject);
        let declared = self.bundle.facts.get(&phase).and_then(|all| all.get(kind));
        let Some(declared) = declared else {
            return Ok(Map::new());
        };
        match self.evaluate(declared, &Value::from_pairs(scope()?))? {
            Json::Object(facts) => Ok(facts),
            _ => Err(format!("plugin.yaml: the facts of {kind} must be a map")),
        }
    }

    /// Replaces each `{"$template": NAME}` in `declared` with the value of that template.
    fn evaluate(&self, declared: &Json, variables: &Value) -> Result<Json, Failure> {
        if let Some(name) = declared.get("$template").and_then(Json::as_str) {
            return documents::scalar(&self.templates, name, variables);
        }
        match declared {
            Json::Array(items) => items
                .iter()
                .map(|item| self.evaluate(item, variables))
                .collect(),
            Json::Object(entries) => entries
                .iter()
                .map(|(key, value)| Ok((key.clone(), self.evaluate(value, variables)?)))
                .collect(),
            scalar => Ok(scalar.clone()),
        }
    }

    /// Renders a file. YAML is written in JSON syntax, which is valid YAML.
    fn file(&self, path: &str, scope: Scope) -> Result<Vec<u8>, Failure> {
        let variables = Value::from_pairs(scope);
        if !environment::is_yaml(path) {
            return Ok(self.templates.text(path, &variables)?.into_bytes());
        }
        let documents = documents::Documents::render(&self.templates, path, &variables)?;
        let print = |node| Ok(format!("{:#}\n", documents.json(node)?));
        let printed: Result<Vec<_>, Failure> = documents.nodes().iter().map(print).collect();
        Ok(printed?.join("---\n").into_bytes())
    }

    /// Computes the data that the host stores only once. This data is the subject's facts. For the chain itself, it also includes the
    /// rendered files from the `once/` folder.
    fn configured(&self, context: &CallContext<'_>) -> Result<Configured, Failure> {
        let mut facts = self.facts(context, Phase::Configure, || self.scope(context))?;
        let is_chain = context.call.subject == stack::CHAIN;
        let mut files = Vec::new();
        for path in self.bundle.files.keys().filter(|_| is_chain) {
            if let Some(name) = path.strip_prefix("once/") {
                let (name, bytes) = (name.to_owned(), self.file(path, self.scope(context)?)?);
                // Validate JSON now, because the file is generated once and no later version can correct it.
                let is_json = name.rsplit('.').next() == Some("json");
                if is_json && let Err(error) = serde_json::from_slice::<IgnoredAny>(&bytes) {
                    return Err(format!("{path}: the result is not JSON: {error}"));
                }
                files.push(Blob { name, bytes });
            }
        }
        let mut fingerprint = None;
        if is_chain && self.bundle.stack.is_some() {
            let ids = self.variables.nodes().map(|node| node.id.as_str());
            facts.insert(stack::VALIDATORS.to_owned(), ids.collect());
            let digest = files
                .iter()
                .fold(Sha256::new(), |hash, file| hash.chain_update(&file.bytes));
            fingerprint = (!files.is_empty()).then(|| hex::encode(digest.finalize()));
        }
        Ok(Configured {
            files,
            facts: Json::Object(facts).to_string(),
            fingerprint,
            notes: Vec::new(),
        })
    }

    fn public_keys(&self, context: &CallContext<'_>) -> keys::PublicKeys {
        keys::public_keys(&self.bundle.keys, &self.variables, context)
    }
}

impl Plugin for TemplatePlugin {
    fn descriptor() -> Descriptor {
        Bundle::embedded().unwrap_or_default().descriptor
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let bundle = Bundle::load().map_err(diagnostics)?;
        Ok(Self {
            templates: Templates::compile(&bundle.files).map_err(diagnostics)?,
            policy: policy::Policy::of(&topology),
            variables: Variables::new(topology),
            bundle,
        })
    }

    fn provision(&self, context: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let kind = self.variables.kind(&context.call.subject);
        let (keep, own) = keys::provision(&self.bundle.keys, kind, context).map_err(diagnostics)?;
        let mut visible = self.public_keys(context);
        visible.extend(own.clone());
        let scope = || self.variables.of_call(context, &self.bundle, &visible);
        let facts = self.facts(context, Phase::Provision, scope);
        let mut facts = facts.map_err(diagnostics)?;
        if !own.is_empty() {
            facts.insert("publicKeys".to_owned(), own.into_iter().collect());
        }
        Ok(Provisioned {
            keep,
            facts: Json::Object(facts).to_string(),
            notes: Vec::new(),
        })
    }

    fn configure(&self, context: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        self.configured(context).map_err(diagnostics)
    }

    fn render(&self, context: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        objects::render(self, context).map_err(diagnostics)
    }
}

export_plugin!(TemplatePlugin, stack = TemplatePlugin, operate = Hook);
