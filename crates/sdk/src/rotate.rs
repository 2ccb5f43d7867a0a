//! Key rotation: declares which cryptographic keys of a plugin can be replaced, and defines the hook `rotate`.
//!
//! To generate a new key, the host calls `provision` as if the key's items did not exist, and stores the result under the
//! [`staged`] names. It activates the key in a later step. The hook is needed only if the network must learn about the new key.
//!
//! ```
//! use chain_plugin_sdk::descriptor::Descriptor;
//! use chain_plugin_sdk::rotate::Key;
//!
//! let descriptor = Descriptor::default().with_key("password", &Key::new(&["password", "password-hash"]));
//! assert_eq!(descriptor.keys()["password"].items, ["password", "password-hash"]);
//! ```

use std::collections::BTreeMap;

#[cfg(feature = "guest")]
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::descriptor::{Descriptor, Operation};
#[cfg(feature = "guest")]
use crate::{Diagnostics, Report, Request, error};

/// The name of the hook.
pub const HOOK: &str = "rotate";
/// The keyword that declares a plugin's replaceable cryptographic keys. It is at the top level of the options schema.
pub const KEYWORD: &str = "x-chain-rotate";
/// The name prefix for staged items. During a rotation, the host stores the items of the newly generated key under this prefix.
pub const STAGED: &str = "@next/";

/// Returns the temporary name of an item's new value during a key rotation. The host stores the new value under this name. When the new key
/// is activated, the item itself gets the same value.
pub fn staged(item: &str) -> String {
    format!("{STAGED}{item}")
}

/// Returns the name under which a plugin can read the old value of a public item, such as a certificate. The plugin's `provision` can use
/// this name while it generates the new value during a key rotation.
pub fn previous(item: &str) -> String {
    format!("@previous/{item}")
}

/// A cryptographic key that can be rotated. It consists of stored items that are replaced together, such as a private key and its
/// certificate. If several plugins declare a key with the same name, they share one key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Key {
    /// The names of the key's items: the secret items, and the public items that are derived from them.
    pub items: Vec<String>,
    /// Whether the hook `rotate` must plan the steps that replace this key.
    pub coordinated: bool,
    /// Why the key cannot be replaced, and what to do instead.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
}

impl Key {
    /// Creates a key whose replacement only requires a restart of the pods that use it.
    pub fn new(items: &[&str]) -> Self {
        Self {
            items: items.iter().map(|item| (*item).to_owned()).collect(),
            ..Self::default()
        }
    }

    /// Creates a key whose replacement needs a plan from the hook `rotate`.
    pub fn coordinated(items: &[&str]) -> Self {
        Self {
            coordinated: true,
            ..Self::new(items)
        }
    }

    /// A key that cannot be replaced.
    pub fn refused(item: &str, reason: &str) -> Self {
        Self {
            refusal: Some(reason.to_owned()),
            ..Self::new(&[item])
        }
    }
}

impl Descriptor {
    /// Declares a key for `kubectl chain rotate`. Call this after you set `options`.
    #[must_use]
    pub fn with_key(mut self, name: &str, key: &Key) -> Self {
        let mut keys = self.keys();
        keys.insert(name.to_owned(), key.clone());
        if self.options.is_null() {
            self.options =
                json!({"type": "object", "additionalProperties": false, "properties": {}});
        }
        if let Some(schema) = self.options.as_object_mut() {
            schema.insert(KEYWORD.to_owned(), json!(keys));
        }
        self
    }

    /// Returns the declared keys by name.
    pub fn keys(&self) -> BTreeMap<String, Key> {
        self.options
            .get(KEYWORD)
            .and_then(|keys| Deserialize::deserialize(keys).ok())
            .unwrap_or_default()
    }
}

/// Returns the descriptor entry that declares the hook `rotate`. The hook runs on the whole chain, not on a single node.
pub fn operation(name: &str) -> Operation {
    Operation {
        name: name.to_owned(),
        summary: "plan and run the steps of `kubectl chain rotate`".to_owned(),
        hook: HOOK.to_owned(),
        ..Operation::default()
    }
}

/// The arguments of the hook. `T` is the plugin's type for its own steps.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Arguments<T = Value> {
    /// The ID of the subject that has the key.
    pub subject: String,
    /// The name of the key.
    pub key: String,
    /// The data of the plan step that the hook must perform now; see [`Action::Call`]. If this is `None`, the host is asking for a plan
    /// instead. The hook must then change nothing, and either return a [`Plan`] or fail.
    pub step: Option<T>,
}

#[cfg(feature = "guest")]
impl<T: DeserializeOwned> Arguments<T> {
    /// Parses the arguments of a request.
    pub fn of(request: &Request) -> Result<Self, Diagnostics> {
        serde_json::from_str(&request.args)
            .map_err(|cause| vec![error("args", "", cause.to_string())])
    }
}

/// What a step does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    /// Stores a new key under the [`staged`] names.
    Generate,
    /// Replaces the key with the staged key, and restarts the pods that use it.
    Activate,
    /// Stops the subject's pod.
    Stop,
    /// Starts the subject's pod, and waits until the network is healthy.
    Start,
    /// Calls the hook `rotate`, and passes this data as the argument `step`. The data must not be secret. The hook sees the results of
    /// all earlier steps, and must be idempotent.
    Call(Value),
}

/// One step of a [`Plan`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Step {
    /// The description of the step, as one line of the printed plan.
    pub says: String,
    /// What the step does.
    pub action: Action,
}

/// The steps of a key rotation. The host stores the steps, so that it can resume an interrupted rotation. If a plugin's hook does not
/// handle the requested key, it returns a plan without steps.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// The steps in order.
    pub steps: Vec<Step>,
}

impl Plan {
    /// Returns a plan whose first step generates the key.
    pub fn generate() -> Self {
        let mut plan = Self::default();
        plan.add("generate and store a new key", Action::Generate);
        plan
    }

    /// Adds a step.
    pub fn add(&mut self, says: impl Into<String>, action: Action) {
        self.steps.push(Step {
            says: says.into(),
            action,
        });
    }

    /// Adds a step that calls the hook.
    pub fn call(&mut self, says: impl Into<String>, step: &impl Serialize) {
        self.add(says, Action::Call(json!(step)));
    }
}

/// Marks a step's report as pending, which means that the step is waiting for other parties. The host shows the report, and repeats the
/// step in the next run.
#[cfg(feature = "guest")]
pub fn pending(report: Report) -> Report {
    Report {
        table: json!({"pending": true}).to_string(),
        ..report
    }
}
