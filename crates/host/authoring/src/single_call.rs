//! Implements `plugin run`, which calls one plugin function with a hand-written input.
//!
//! The input is JSON. It holds the function's arguments and the host's answers to the plugin's queries. [`example`] generates a working
//! input.

mod answers;
mod example;
mod readable;

use std::sync::Arc;

use chain_diagnostic::Diagnose;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::answers::Answers;
use self::readable::{to_contract, to_people};
use chain_runtime::contract::{Blob, Call, Subject, Topology, host, operate};
use chain_runtime::{Entropy, PluginError, Runtime, Sandbox, SharedPlugin};

pub use example::{ExampleError, example};

/// A function of the plugin contract.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Function {
    /// Return the descriptor
    Describe,
    /// Open a session on a topology
    Open,
    /// Generate the items and facts of one subject
    Provision,
    /// Generate the immutable configuration of one subject
    Configure,
    /// Render the pod parts, objects and files of one subject
    Render,
    /// Expand the spec into subjects (stacks only)
    Expand,
    /// Convert another tool's files to a chain
    Read,
    /// Convert a chain to another tool's files
    Write,
    /// Start an operation
    Start,
    /// Start an operation, and continue it with each list of outcomes
    Next,
}

impl Function {
    /// Returns the function's name in the contract.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// The arguments of all functions. Each function uses a subset.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Arguments {
    #[serde(skip_serializing_if = "Option::is_none")]
    topology: Option<Topology>,
    #[serde(skip_serializing_if = "Option::is_none")]
    call: Option<Call>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    born: Vec<Subject>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    next: Vec<(String, u32)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    now_ms: Option<u64>,
    #[serde(skip_serializing_if = "String::is_empty")]
    format: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    files: Vec<Blob>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request: Option<operate::Request>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    outcomes: Vec<Vec<(u32, operate::Outcome)>>,
}

/// The input of a call.
#[derive(Debug, Clone, Default)]
pub struct CallInput {
    arguments: Arguments,
    /// The chain spec, for `expand`.
    spec: Value,
    host: Answers,
}

/// The output of a call.
#[derive(Debug, Clone)]
pub struct CallOutput {
    /// The result as JSON. Bytes are shown as text where possible.
    pub value: Value,
    /// The plugin's log lines, such as `warning: …`.
    pub lines: Vec<String>,
    /// The sandbox's memory size after the call, in bytes.
    pub memory: usize,
}

/// An error from a single call.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum SingleCallError {
    /// The input does not match the contract's types.
    #[error("invalid input: {0}")]
    Input(#[from] serde_json::Error),
    /// The input lacks an argument that the function requires.
    #[error("`{function}` requires `{key}` in its input")]
    Missing {
        /// The function's name.
        function: String,
        /// The missing key.
        key: &'static str,
    },
    /// The plugin failed, or refused the input.
    #[error(transparent)]
    Plugin(#[from] PluginError),
}

impl CallInput {
    /// Parses an input. Fails if it is not valid JSON or does not match the contract's types.
    pub fn parse(text: &str) -> Result<Self, SingleCallError> {
        let mut all: Value = serde_json::from_str(text)?;
        // Take `spec` and `host` out of the input before it is converted. Both are plain JSON, not types of the plugin contract.
        let mut take = |key: &str| match all.as_object_mut() {
            Some(map) => map.remove(key).unwrap_or_default(),
            None => Value::Null,
        };
        let (spec, host) = (take("spec"), take("host"));
        Ok(Self {
            spec,
            host: Answers::read(host)?,
            arguments: serde_json::from_value(to_contract(all))?,
        })
    }

    /// Returns the input as JSON that [`CallInput::parse`] accepts.
    pub fn to_json(&self) -> Value {
        let mut all = to_people(json!(self.arguments));
        if let Some(map) = all.as_object_mut() {
            for (key, value) in [("spec", &self.spec), ("host", &json!(self.host))] {
                if !value.is_null() && *value != json!({}) {
                    map.insert(key.to_owned(), value.clone());
                }
            }
        }
        all
    }
}

/// Calls a plugin function in a new sandbox. `seed` determines all random bytes. Fails if an argument is missing or the plugin fails.
pub fn call(
    plugin: &SharedPlugin,
    function: Function,
    input: &CallInput,
    seed: u8,
    runtime: &Runtime,
) -> Result<CallOutput, SingleCallError> {
    let view = Arc::new(input.host.clone());
    let sandbox = Sandbox::new(runtime, plugin, Arc::clone(&view) as _)?;
    let memory = sandbox.memory();
    let value = Invocation {
        plugin,
        function,
        input,
        seed,
    }
    .run(sandbox)?;
    Ok(CallOutput {
        value: to_people(value),
        lines: view.lines(),
        memory: memory.bytes(),
    })
}

struct Invocation<'a> {
    plugin: &'a SharedPlugin,
    function: Function,
    input: &'a CallInput,
    seed: u8,
}

impl Invocation<'_> {
    fn run(&self, mut sandbox: Sandbox) -> Result<Value, SingleCallError> {
        let arguments = &self.input.arguments;
        Ok(match self.function {
            Function::Describe => serde_json::from_str(&sandbox.describe()?)?,
            Function::Open => {
                sandbox.open(self.topology()?)?;
                Value::Null
            }
            Function::Provision => {
                let call = self.call()?;
                let seed = [self.seed; 32];
                let name = self.plugin.name();
                let entropy = Entropy::stream(&seed, name, &call.instance, &call.subject);
                json!(sandbox.open(self.topology()?)?.provision(call, entropy)?)
            }
            Function::Configure => {
                json!(sandbox.open(self.topology()?)?.configure(self.call()?)?)
            }
            Function::Render => json!(sandbox.open(self.topology()?)?.render(self.call()?)?),
            Function::Expand => {
                if self.input.spec.is_null() {
                    return Err(self.missing("spec"));
                }
                let (spec, now_ms) = (self.input.spec.to_string(), arguments.now_ms);
                let (born, next) = (&arguments.born, &arguments.next);
                json!(sandbox.expand(&spec, born, next, now_ms.unwrap_or_default())?)
            }
            Function::Read => {
                let (chain, notes) = sandbox.convert_read(&arguments.format, &arguments.files)?;
                let chain: Value = serde_json::from_str(&chain)?;
                json!({"chain": chain, "notes": notes})
            }
            Function::Write => json!(sandbox.convert_write(&arguments.format, self.topology()?)?),
            Function::Start => {
                sandbox.start(self.topology()?, self.request()?)?;
                Value::Null
            }
            Function::Next => {
                let mut run = sandbox.start(self.topology()?, self.request()?)?;
                let mut turn = run.next(&[])?;
                for outcomes in &arguments.outcomes {
                    turn = run.next(outcomes)?;
                }
                json!(turn)
            }
        })
    }

    fn topology(&self) -> Result<&Topology, SingleCallError> {
        let topology = self.input.arguments.topology.as_ref();
        topology.ok_or_else(|| self.missing("topology"))
    }

    fn call(&self) -> Result<&Call, SingleCallError> {
        let call = self.input.arguments.call.as_ref();
        call.ok_or_else(|| self.missing("call"))
    }

    fn request(&self) -> Result<&operate::Request, SingleCallError> {
        let request = self.input.arguments.request.as_ref();
        request.ok_or_else(|| self.missing("request"))
    }

    fn missing(&self, key: &'static str) -> SingleCallError {
        SingleCallError::Missing {
            function: self.function.name(),
            key,
        }
    }
}

/// Returns the name of a log level.
fn level_name(level: host::Level) -> &'static str {
    match level {
        host::Level::Debug => "debug",
        host::Level::Info => "info",
        host::Level::Warning => "warning",
    }
}
