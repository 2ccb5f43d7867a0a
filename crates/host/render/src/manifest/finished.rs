//! Compact storage for final objects until they are applied or written.

use std::borrow::Cow;

use serde_json::Value;

use chain_model::object::{Object, set};
use chain_model::state::ObjectId;

/// A final object. The pod template is stored as text, because templates dominate a large chain and a JSON tree takes ten times the
/// memory.
#[derive(Debug, Clone, PartialEq)]
pub struct Finished {
    /// The object without its pod template.
    rest: Object,
    /// `spec.template` as JSON.
    template: Option<Box<str>>,
}

impl From<Object> for Finished {
    fn from(mut rest: Object) -> Self {
        let is_workload = matches!(rest.kind(), "StatefulSet" | "Deployment");
        let spec = rest.value.get_mut("spec").filter(|_| is_workload);
        let template = spec.and_then(|spec| spec.as_object_mut()?.remove("template"));
        // Use `serde_json::to_string`, which is faster than `Display`. Serializing a `Value` cannot fail.
        let text = template
            .as_ref()
            .map(|template| serde_json::to_string(template).unwrap_or_default());
        Self {
            // Copy the string into a `Box<str>` of the exact size, to free its unused capacity.
            template: text.as_deref().map(Box::from),
            rest,
        }
    }
}

impl Finished {
    /// See [`Object::id`].
    pub fn id(&self) -> ObjectId {
        self.rest.id()
    }

    /// See [`Object::cluster`].
    pub fn cluster(&self) -> &str {
        &self.rest.cluster
    }

    /// See [`Object::namespace`].
    pub fn namespace(&self) -> &str {
        self.rest.namespace()
    }

    /// See [`Object::display`].
    pub fn display(&self) -> String {
        self.rest.display()
    }

    /// Returns the object if it has the given kind.
    pub fn of_kind(&self, kind: &str) -> Option<Cow<'_, Object>> {
        (self.rest.kind() == kind).then(|| self.object())
    }

    /// Returns the size of a workload's pod template.
    pub(crate) fn template_bytes(&self) -> usize {
        self.template.as_deref().map_or(0, str::len)
    }

    /// The labels of a workload's pods.
    pub(crate) fn pod_labels(&self) -> Option<Value> {
        #[derive(serde::Deserialize)]
        struct Template {
            metadata: Value,
        }
        let mut template: Template = serde_json::from_str(self.template.as_ref()?).ok()?;
        template.metadata.get_mut("labels").map(Value::take)
    }

    /// Returns the complete object, including its pod template.
    pub fn object(&self) -> Cow<'_, Object> {
        match &self.template {
            None => Cow::Borrowed(&self.rest),
            Some(text) => Cow::Owned(with_template(self.rest.clone(), text)),
        }
    }

    /// Converts into the complete object, without cloning.
    pub fn into_object(self) -> Object {
        match self.template {
            None => self.rest,
            Some(text) => with_template(self.rest, &text),
        }
    }
}

fn with_template(mut object: Object, text: &str) -> Object {
    // Parsing cannot fail on the recursion limit. The template is nested no deeper than the plugin output and patches that it was built
    // from.
    let template: Value = serde_json::from_str(text).unwrap_or_default();
    set(&mut object.value, &["spec"], "template", template);
    object
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_object_comes_back_as_it_was() {
        let template = json!({"spec": {"containers": [{"args": ["a\n\"b\"", "链"], "n": -1}]}});
        for (kind, spec, is_text) in [
            ("StatefulSet", json!({"a": 1, "template": template}), true),
            ("Deployment", json!({"template": null}), true),
            ("Deployment", json!("no map"), false),
            ("Job", json!({"template": template}), false),
        ] {
            let object = Object {
                cluster: "west".to_owned(),
                value: json!({"kind": kind, "metadata": {"name": "a"}, "spec": spec}),
            };
            let finished = Finished::from(object.clone());
            assert_eq!(finished.template.is_some(), is_text, "{kind}");
            assert_eq!(finished.id(), object.id());
            assert_eq!(*finished.object(), object);
            assert_eq!(finished.into_object(), object);
        }
    }
}
