//! The traits that a plugin implements.

use std::collections::BTreeMap;

use crate::descriptor::Descriptor;
use crate::spec::ExpandSpec;
use crate::{
    Blob, CallContext, Configured, Diagnostic, Host, Outcome, Provisioned, Rendered, Request,
    Severity, Subject, Topology, Turn,
};

/// A list of diagnostics. When returned as `Err`, it must contain at least one error.
pub type Diagnostics = Vec<Diagnostic>;

/// The trait that every plugin implements. A plugin implements one role of a stack.
///
/// A value of the type is a session. A session may cache data, but must not hold state: the host can open any number of
/// sessions in each phase, and calls them for subjects in any order.
///
/// ```
/// use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase};
/// use chain_plugin_sdk::serde_json::json;
/// use chain_plugin_sdk::*;
///
/// struct Storage;
///
/// impl Plugin for Storage {
///     fn descriptor() -> Descriptor {
///         Descriptor {
///             name: "storage_example".into(),
///             stack: "cita-cloud".into(),
///             role: "storage".into(),
///             on: [(Phase::Render, vec!["node".into()])].into(),
///             container: "storage".into(),
///             images: vec![Image {
///                 name: "storage".into(),
///                 default: "example/storage:1.0".into(),
///             }],
///             ..Descriptor::default()
///         }
///     }
///
///     fn open(_: Topology) -> Result<Self, Diagnostics> {
///         Ok(Self)
///     }
///
///     fn render(&self, context: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
///         let container = json!({"name": "storage", "image": context.image("storage")});
///         Ok(RenderedBuilder::new().container(&container).build())
///     }
/// }
///
/// let host = TestHost::new();
/// let images = [("storage", "example/storage:2.0")];
/// let call = TestHost::call("node/node0", "storage", &json!({}), &images);
/// let rendered = Storage.render(&host.at(&call)).unwrap();
/// assert!(rendered.fragments[0].body.contains("example/storage:2.0"));
/// ```
pub trait Plugin: Sized + 'static {
    /// Returns the descriptor, which must be constant.
    fn descriptor() -> Descriptor;

    /// Precomputes data at build time. Statics that this function initializes, such as tables in a `LazyLock`, are
    /// saved in the component, so sessions do not recompute them. Host functions, including entropy, are not available.
    fn warm() {}

    /// Opens a session for the chain that `topology` describes.
    fn open(topology: Topology) -> Result<Self, Diagnostics>;

    /// Creates a subject's private keys and other stored items on the first run. On every run, derives the subject's facts from its
    /// public items.
    ///
    /// Entropy is available only in this phase. On later runs, the plugin can read the subject's public items but not
    /// its secrets.
    fn provision(&self, context: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let _ = context;
        Ok(Provisioned {
            keep: Vec::new(),
            facts: "{}".to_owned(),
            notes: Vec::new(),
        })
    }

    /// Creates a subject's immutable public files, such as a genesis block. Called once per subject; later runs reuse
    /// the stored result.
    fn configure(&self, context: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let _ = context;
        Ok(Configured {
            files: Vec::new(),
            facts: "{}".to_owned(),
            fingerprint: None,
            notes: Vec::new(),
        })
    }

    /// Renders a subject's files, their bindings, and fragments of its pod and of other Kubernetes objects. Called on
    /// every run. The same input must produce the same bytes.
    fn render(&self, context: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let _ = context;
        Ok(Rendered {
            files: Vec::new(),
            bindings: Vec::new(),
            fragments: Vec::new(),
            claims: Vec::new(),
            notes: Vec::new(),
        })
    }
}

/// Implemented by stack plugins: turns the user's spec into the subjects of a chain.
///
/// ```
/// use std::collections::BTreeMap;
///
/// use chain_plugin_sdk::spec::ExpandSpec;
/// use chain_plugin_sdk::*;
///
/// struct Brook;
///
/// impl Stack for Brook {
///     fn expand(
///         spec: ExpandSpec,
///         born: Vec<Subject>,
///         _next: BTreeMap<String, u32>,
///         now_ms: u64,
///     ) -> Result<Vec<Subject>, Diagnostics> {
///         // A real stack also returns a subject for each node, with a parent, a workload and an ordinal.
///         let known = born.iter().find(|subject| subject.id == "chain");
///         Ok(vec![Subject {
///             id: "chain".into(),
///             kind: "chain".into(),
///             name: spec.chain.clone(),
///             parent: None,
///             ordinal: 0,
///             born_ms: known.map_or(now_ms, |subject| subject.born_ms),
///             foreign: false,
///             cluster: String::new(),
///             namespace: spec.namespace,
///             workload: None,
///             endpoints: vec![],
///             folder: spec.chain,
///             extra: "{}".into(),
///         }])
///     }
/// }
///
/// let spec = ExpandSpec { chain: "demo".into(), ..ExpandSpec::default() };
/// let subjects = Brook::expand(spec, vec![], BTreeMap::new(), 1_700_000_000_000).unwrap();
/// assert_eq!(subjects[0].name, "demo");
/// ```
pub trait Stack {
    /// Returns all subjects that the spec describes. Must be a pure function.
    ///
    /// The parameter `born` lists the existing subjects. They must keep their `id`, `ordinal` and `born_ms`. The parameter `next` holds
    /// the next free ordinal of each kind. A new subject gets that ordinal, and gets `now_ms` as its `born_ms`.
    fn expand(
        spec: ExpandSpec,
        born: Vec<Subject>,
        next: BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics>;
}

/// Reads and writes the files of other tools.
///
/// ```
/// use chain_plugin_sdk::serde_json::{Value, json};
/// use chain_plugin_sdk::*;
///
/// /// Reads files that have one node name per line.
/// struct Names;
///
/// impl Convert for Names {
///     fn read(_format: &str, files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
///         let mut nodes: Vec<Value> = Vec::new();
///         for file in files {
///             let text = String::from_utf8_lossy(&file.bytes);
///             nodes.extend(text.lines().map(|name| json!({"name": name})));
///         }
///         Ok((json!({"spec": {"nodes": nodes}}).to_string(), vec![]))
///     }
/// }
///
/// let file = Blob { name: "names.txt".into(), bytes: b"anna\nbert\n".to_vec() };
/// let (chain, _) = Names::read("names", vec![file]).unwrap();
/// assert_eq!(chain, r#"{"spec":{"nodes":[{"name":"anna"},{"name":"bert"}]}}"#);
/// ```
pub trait Convert {
    /// Converts files of `format`. Returns JSON, and notes about any settings that were not converted.
    ///
    /// The JSON is a chain spec (`{"metadata": …, "spec": …}`), or a bundle (`"kind": "Bundle"`) if the files describe
    /// another party's subjects.
    fn read(format: &str, files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics>;

    /// Exports the chain as files of `format`. The topology has this party's subjects with their external addresses.
    /// The host provides the same facts as in `render`.
    fn write(format: &str, all: Topology, host: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
        let _ = (all, host);
        Err(vec![error(
            "format",
            "",
            format!("writing the format {format} is not supported"),
        )])
    }
}

/// Runs a plugin's operations: `kubectl chain run`, hooks and probes. An operation must be a pure function of the
/// request and of all outcomes so far. Use [`AsyncOperation`](crate::async_operation::AsyncOperation) to write it as an
/// `async` function.
///
/// ```
/// use chain_plugin_sdk::*;
///
/// /// Reads the client version of one node.
/// struct Version {
///     node: String,
/// }
///
/// impl Operate for Version {
///     fn start(_: Topology, what: Request, _: &dyn Host) -> Result<Self, Diagnostics> {
///         Ok(Self { node: what.subject })
///     }
///
///     fn next(&mut self, outcomes: Vec<Outcome>, _: &dyn Host) -> Turn {
///         let Some(outcome) = outcomes.into_iter().next() else {
///             return Turn::Steps(vec![Step {
///                 on: self.node.clone(),
///                 says: "reading the version".into(),
///                 sensitive: false,
///                 timeout_ms: 5000,
///                 act: Act::Exec(Exec {
///                     container: "client".into(),
///                     command: vec!["client".into(), "--version".into()],
///                     stdin: vec![],
///                     tty: false,
///                 }),
///             }]);
///         };
///         match outcome.answer {
///             Ok(response) => Turn::Done(Report {
///                 text: String::from_utf8_lossy(&response.body).into_owned(),
///                 table: String::new(),
///                 files: vec![],
///                 notes: vec![],
///             }),
///             Err(failure) => Turn::Failed(vec![error("version", "", failure.message)]),
///         }
///     }
/// }
///
/// let mut run = Version { node: "node/node0".into() };
/// assert!(matches!(run.next(vec![], &TestHost::new()), Turn::Steps(steps) if steps.len() == 1));
/// ```
pub trait Operate: Sized + 'static {
    /// Starts an operation. After a crash, the operation starts again from the beginning. It then has only the state that it stored with
    /// `Act::Remember`. So make the operation idempotent: check first which work is already done.
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics>;

    /// Returns what the operation does next: more steps, or its final result. `outcomes` holds the outcome of each step that the previous
    /// call returned, in the same order. It is empty in the first call.
    fn next(&mut self, outcomes: Vec<Outcome>, host: &dyn Host) -> Turn;

    /// Returns the next turn as soon as any step finishes. Implement this instead of [`next`](Self::next) if one slow
    /// node must not delay the others. Each outcome comes with the number of its step, counted from 0 across the whole
    /// run.
    ///
    /// # Errors
    /// Return the outcomes unchanged as `Err` to receive a whole turn at once through [`next`](Self::next). The default
    /// implementation does this.
    fn ended(
        &mut self,
        outcomes: Vec<(u32, Outcome)>,
        host: &dyn Host,
    ) -> Result<Turn, Vec<(u32, Outcome)>> {
        let _ = host;
        Err(outcomes)
    }
}

/// Creates an error about the value at `path`, a JSON pointer into the input of the call.
pub fn error(code: &str, path: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic {
        severity: Severity::Error,
        code: code.to_owned(),
        path: path.to_owned(),
        message: message.into(),
        hint: None,
    }
}

/// Creates a warning about the value at `path`.
pub fn warning(code: &str, path: &str, message: impl Into<String>) -> Diagnostic {
    Diagnostic {
        severity: Severity::Warning,
        ..error(code, path, message)
    }
}

impl Diagnostic {
    /// Adds a hint that tells the user how to fix the problem.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }
}
