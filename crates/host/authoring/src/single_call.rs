//! One call of a plugin by itself, with an input that its author wrote: `plugin run`.
//!
//! The input is JSON with what the function of the contract takes, and with what the host answers meanwhile. [`example`] makes one
//! that works.

mod answers;
mod example;
mod readable;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use self::answers::Answers;
use self::readable::{to_contract, to_people};
use chain_runtime::contract::{Blob, Call, Subject, Topology, host, operate};
use chain_runtime::{Entropy, PluginError, Runtime, Sandbox, SharedPlugin};

pub use example::{ExampleError, example};

/// A function of the contract, by its name there.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Function {
    /// The descriptor
    Describe,
    /// Open a session on a topology
    Open,
    /// Items and facts of one subject
    Provision,
    /// What never changes, of one subject
    Configure,
    /// Parts of pods and objects, and files, of one subject
    Render,
    /// For a stack: from the spec to subjects
    Expand,
    /// From another tool's files to a chain
    Read,
    /// From a chain to another tool's files
    Write,
    /// Begin an operation
    Start,
    /// Begin an operation, and go on with each list of outcomes
    Next,
}

impl Function {
    /// Its name in the contract.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

/// What a function takes; each takes a part of it.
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
    /// For `expand`.
    spec: Value,
    host: Answers,
}

/// What a call gave.
#[derive(Debug, Clone)]
pub struct CallOutput {
    /// The result as JSON, with text in the place of bytes where they are text.
    pub value: Value,
    /// What the plugin logged: `warning: …`.
    pub lines: Vec<String>,
    /// Bytes of memory that its sandbox had in the end.
    pub memory: usize,
}

/// Why there is no result.
#[derive(Debug, thiserror::Error)]
pub enum SingleCallError {
    /// The input does not have the form of the contract.
    #[error("invalid input: {0}")]
    Input(#[from] serde_json::Error),
    /// The input lacks what the function takes.
    #[error("`{function}` requires `{key}` in its input")]
    Missing {
        /// The function.
        function: String,
        /// The key.
        key: &'static str,
    },
    /// The plugin failed, or refused the input.
    #[error(transparent)]
    Plugin(#[from] PluginError),
}

impl CallInput {
    /// Reads an input.
    ///
    /// # Errors
    /// It is not JSON, or something in it has another form than in the contract.
    pub fn parse(text: &str) -> Result<Self, SingleCallError> {
        let mut all: Value = serde_json::from_str(text)?;
        // These two are JSON of their own, and not records of the contract.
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

    /// The input as JSON that [`CallInput::parse`] reads.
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

/// Calls a function of a plugin in a sandbox of its own. `seed` decides all random bytes.
///
/// # Errors
/// The input lacks something, or the plugin fails.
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

/// How a level of the contract is written.
fn level_name(level: host::Level) -> &'static str {
    match level {
        host::Level::Debug => "debug",
        host::Level::Info => "info",
        host::Level::Warning => "warning",
    }
}
