//! The engine of template plugins. It is not a plugin by itself: the host attaches a folder of templates to a copy of this
//! component. `docs/reference/templates.md` describes the folder.

mod bundle;
mod connect;
mod convert;
mod documents;
mod environment;
mod filters;
mod keys;
mod objects;
mod variables;

use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Topology, error,
    export_plugin,
};
use minijinja::Value;
use serde_json::{Map, Value as Json};

use crate::bundle::Bundle;
pub use crate::connect::Connect;
use crate::environment::Templates;
use crate::variables::Variables;

/// An error message that starts with the template's file and line, if it has one.
type Failure = String;

/// A session. Its templates are compiled once, when it opens.
pub struct TemplatePlugin {
    bundle: Bundle,
    templates: Templates,
    variables: Variables,
}

fn diagnostics(message: Failure) -> Diagnostics {
    vec![error("template", "", message)]
}

impl TemplatePlugin {
    /// Evaluates the facts that `plugin.yaml` declares for the subject of a call, if they belong to `phase`.
    fn facts(
        &self,
        context: &CallContext<'_>,
        phase: Phase,
        public_keys: &keys::PublicKeys,
    ) -> Result<Map<String, Json>, Failure> {
        let kind = self.variables.kind(&context.call.subject);
        let declared = self.bundle.facts.get(&phase).and_then(|all| all.get(kind));
        let Some(declared) = declared else {
            return Ok(Map::new());
        };
        let variables = self.variables.of_call(context, &self.bundle, public_keys)?;
        match self.evaluate(declared, &Value::from_pairs(variables))? {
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

    fn public_keys(&self, context: &CallContext<'_>) -> keys::PublicKeys {
        keys::public_keys(&self.bundle.keys, &self.variables, context)
    }
}

impl Plugin for TemplatePlugin {
    fn descriptor() -> Descriptor {
        Bundle::embedded().unwrap_or_default().descriptor
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let bundle = Bundle::embedded().or_else(Bundle::from_host);
        let bundle = bundle.ok_or_else(|| diagnostics("no templates are attached".to_owned()))?;
        Ok(Self {
            templates: Templates::compile(&bundle.files).map_err(diagnostics)?,
            variables: Variables::new(topology),
            bundle,
        })
    }

    fn provision(&self, context: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let kind = self.variables.kind(&context.call.subject);
        let (keep, own) = keys::provision(&self.bundle.keys, kind, context).map_err(diagnostics)?;
        let mut visible = self.public_keys(context);
        visible.extend(own.clone());
        let facts = self.facts(context, Phase::Provision, &visible);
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
        let facts = self.facts(context, Phase::Configure, &self.public_keys(context));
        Ok(Configured {
            files: Vec::new(),
            facts: Json::Object(facts.map_err(diagnostics)?).to_string(),
            fingerprint: None,
            notes: Vec::new(),
        })
    }

    fn render(&self, context: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        objects::render(self, context).map_err(diagnostics)
    }
}

export_plugin!(TemplatePlugin, operate = Connect);
