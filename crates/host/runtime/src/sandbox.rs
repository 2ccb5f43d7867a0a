//! A sandbox: a wasmtime store with one component instance, and the calls into that instance.
//!
//! A plugin reads all data through the trait [`GuestView`], which the render pipeline implements. So this trait is the only place that
//! controls what a plugin may read. A plugin gets a separate stream of random bytes for each subject, so the order of calls does not affect
//! the results.

mod call_log;
mod entropy;
mod failure;

use std::sync::Arc;
use std::time::{Duration, Instant};

use chain_plugin_sdk::descriptor::Phase;
use chain_plugin_toolchain::guest_panic::panic_text;
use wasmtime::Store;
use wasmtime::component::{Instance, ResourceAny};

use super::base::{BaseSession, Output, options_for};
use super::component::Plugin;
use super::contract::{
    Call, Configured, Diagnostic, Provisioned, Ref, Rendered, Subject, Topology, convert, host,
    operate, service, stack, types,
};
use super::engine::Runtime;
use super::error::PluginError;
use super::limits::{Limits, MAX_LOG_LINES, MAX_OUTPUT_BYTES, MemoryUse, ticks};
use super::plugin_text;
use super::template::BUNDLE_SUBJECT;
use call_log::CallLog;
use chain_model::redact::known::{self, Author};
use failure::failed;

pub use entropy::{Entropy, EntropyRefusal};

/// The data that a plugin may read during a call. Each implementation must hide the data that the plugin may not read.
pub trait GuestView: Send + Sync {
    /// Returns the facts (public JSON) that the plugins of `role` published about `subject`. Each pair holds an instance name and the JSON
    /// text.
    fn facts(&self, subject: &str, role: &str) -> Result<Vec<(String, String)>, String>;
    /// Returns the content that the reference (`from`) points to. That content is a stored item, such as a key or certificate, or a file
    /// from the `configure` phase.
    fn kept(&self, from: &Ref) -> Result<Option<Vec<u8>>, String>;
    /// Returns the state that this plugin's operations stored for `subject`.
    fn state(&self, subject: &str) -> Option<String>;
    /// Receives a log line from the guest.
    fn log(&self, level: host::Level, message: &str);
}

/// A view that provides no data.
#[derive(Debug, Clone, Copy)]
pub struct EmptyView;

impl GuestView for EmptyView {
    fn facts(&self, _subject: &str, _role: &str) -> Result<Vec<(String, String)>, String> {
        Ok(Vec::new())
    }
    fn kept(&self, _from: &Ref) -> Result<Option<Vec<u8>>, String> {
        Ok(None)
    }
    fn state(&self, _subject: &str) -> Option<String> {
        None
    }
    fn log(&self, _level: host::Level, _message: &str) {}
}

/// The host state of a wasmtime store.
pub struct StoreData {
    limits: Limits,
    view: Arc<dyn GuestView>,
    /// The stream of random bytes for the plugin. It is set only during the `provision` phase.
    entropy: Option<Entropy>,
    lines: usize,
    call_log: CallLog,
    author: Author,
    /// The guest's panic message, if it panicked in the current call.
    panic: Option<String>,
    /// The templates that the precompiled template engine runs.
    bundle: Option<Arc<str>>,
}

impl StoreData {
    /// Forwards a log line, unless the line limit has been reached.
    fn line(&mut self, level: host::Level, message: &str) {
        if self.lines < MAX_LOG_LINES {
            self.lines += 1;
            self.call_log.add_line(level, message);
            self.view.log(level, message);
        }
    }
}

impl types::Host for StoreData {}

impl host::Host for StoreData {
    fn log(&mut self, level: host::Level, message: String) {
        if let Some(text) = panic_text(&message) {
            self.panic = Some(known::hide(&text, self.author));
        }
        self.line(level, &message);
    }

    fn entropy(&mut self, length: u32) -> wasmtime::Result<Vec<u8>> {
        let bytes = entropy::draw(self.entropy.as_mut(), length).map_err(wasmtime::Error::new)?;
        self.call_log.add_secret(&bytes);
        if self.author == Author::Plugin {
            known::remember(&bytes);
        }
        Ok(bytes)
    }

    fn facts(&mut self, subject: String, role: String) -> Vec<(String, String)> {
        self.view.facts(&subject, &role).unwrap_or_else(|why| {
            self.line(host::Level::Warning, &why);
            Vec::new()
        })
    }

    fn kept(&mut self, from: Ref) -> Option<Vec<u8>> {
        let bytes = self.view.kept(&from).unwrap_or_else(|why| {
            self.line(host::Level::Warning, &why);
            None
        })?;
        self.call_log.add_secret(&bytes);
        Some(bytes)
    }

    fn state(&mut self, subject: String) -> Option<String> {
        match &self.bundle {
            Some(bundle) if subject == BUNDLE_SUBJECT => Some(bundle.to_string()),
            _ => self.view.state(&subject),
        }
    }
}

/// An instance of a plugin.
pub struct Sandbox {
    plugin: Arc<Plugin>,
    store: Store<StoreData>,
    instance: Instance,
    time: Duration,
    /// The sandbox of the base plugin, if this plugin is derived from a built-in plugin.
    base: Option<Box<Self>>,
}

type Answer<T> = wasmtime::Result<Result<T, Vec<Diagnostic>>>;

impl Sandbox {
    /// Instantiates a plugin. This takes about 40 µs once the plugin is loaded.
    pub fn new(
        runtime: &Runtime,
        plugin: &Arc<Plugin>,
        view: Arc<dyn GuestView>,
    ) -> Result<Self, PluginError> {
        // Load the plugin first, so that compilation does not count toward the call's time limit.
        let prepared = plugin.prepared(runtime)?;
        let base = match &plugin.derivation {
            Some(derivation) => Some(Box::new(Self::new(
                runtime,
                &derivation.base,
                Arc::clone(&view),
            )?)),
            None => None,
        };
        let budget = plugin.budget();
        let time = budget.time.min(runtime.max_call_time);
        let limits = Limits {
            memory: budget.memory,
            used: MemoryUse::default(),
            exceeded: false,
        };
        let mut store = Store::new(
            &runtime.engine,
            StoreData {
                limits,
                view,
                entropy: None,
                lines: 0,
                call_log: CallLog::new(),
                author: if plugin.is_built_in() {
                    Author::Host
                } else {
                    Author::Plugin
                },
                panic: None,
                bundle: plugin.bundle(),
            },
        );
        store.limiter(|data| &mut data.limits);
        store.set_hostcall_fuel(MAX_OUTPUT_BYTES);
        store.set_epoch_deadline(ticks(time));
        let instance = prepared
            .instantiate(&mut store)
            .map_err(|source| failed(&store, plugin.name(), "start", time, source))?;
        Ok(Self {
            plugin: Arc::clone(plugin),
            store,
            instance,
            time,
            base,
        })
    }

    /// Returns a handle that tracks the sandbox's memory use.
    pub fn memory(&self) -> MemoryUse {
        self.store.data().limits.used.clone()
    }

    /// Calls `describe` and returns the descriptor JSON.
    pub fn describe(&mut self) -> Result<String, PluginError> {
        // If this sandbox runs the precompiled template engine, answer without calling it. The engine has no descriptor of its own, and it
        // may not call the host during `describe` to get one.
        if self.store.data().bundle.is_some() {
            return Ok(serde_json::to_string(self.plugin.declared()).unwrap_or_default());
        }
        let guest = self.service()?;
        self.call("describe", |store| guest.call_describe(store))
    }

    /// Opens a session on `topology`.
    pub fn open(mut self, topology: &Topology) -> Result<Session, PluginError> {
        let guest = self.service()?;
        let opened = self.call("open", |store| guest.session().call_open(store, topology))?;
        let session = self.check_answer("open", opened)?;
        // Also open a session in the base plugin, unless the topology has no subjects. `plugin build` uses such an empty topology, and the
        // base plugin may refuse it.
        let base = match self.base.take().zip(self.plugin.derivation.clone()) {
            Some((base, derivation)) if !topology.subjects.is_empty() => Some(Box::new(
                BaseSession::new(base.open(topology)?, derivation, topology),
            )),
            _ => None,
        };
        Ok(Session {
            base,
            sandbox: self,
            guest,
            session,
        })
    }

    /// Runs the stack's `expand`.
    pub fn expand(
        &mut self,
        spec: &str,
        existing: &[Subject],
        next: &[(String, u32)],
        now_ms: u64,
    ) -> Result<Vec<Subject>, PluginError> {
        let indices = self.exported_interface(stack::GuestIndices::new, "stack")?;
        let guest = indices
            .load(&mut self.store, &self.instance)
            .map_err(|source| self.call_failed("expand", source))?;
        let spec = spec.to_owned();
        let answer = self.call("expand", |store| {
            guest.call_expand(store, &spec, existing, next, now_ms)
        })?;
        self.check_answer("expand", answer)
    }

    /// Runs `convert.read`.
    pub fn convert_read(
        &mut self,
        format: &str,
        files: &[types::Blob],
    ) -> Result<(String, Vec<Diagnostic>), PluginError> {
        let indices = self.exported_interface(convert::GuestIndices::new, "convert")?;
        let guest = indices
            .load(&mut self.store, &self.instance)
            .map_err(|source| self.call_failed("read", source))?;
        let format = format.to_owned();
        self.add_secret_files(files);
        let answer = self.call("read", |store| guest.call_read(store, &format, files))?;
        let (spec, mut notes) = self.check_answer("read", answer)?;
        self.mark(&mut notes);
        Ok((spec, notes))
    }

    /// Runs `convert.write`.
    pub fn convert_write(
        &mut self,
        format: &str,
        topology: &Topology,
    ) -> Result<Vec<types::Blob>, PluginError> {
        let indices = self.exported_interface(convert::GuestIndices::new, "convert")?;
        let guest = indices
            .load(&mut self.store, &self.instance)
            .map_err(|source| self.call_failed("write", source))?;
        let format = format.to_owned();
        let answer = self.call("write", |store| guest.call_write(store, &format, topology))?;
        self.check_answer("write", answer)
    }

    /// Starts an operation.
    pub fn start(
        mut self,
        topology: &Topology,
        request: &operate::Request,
    ) -> Result<Run, PluginError> {
        if let Some(base) = self.base.take() {
            let is_own = self
                .plugin
                .declared()
                .operations
                .iter()
                .any(|own| own.name == request.operation);
            let part = if is_own { self } else { *base };
            let options = options_for(part.plugin.declared(), &request.options);
            return part.start(
                topology,
                &operate::Request {
                    options,
                    ..request.clone()
                },
            );
        }
        let indices = self.exported_interface(operate::GuestIndices::new, "operate")?;
        let guest = indices
            .load(&mut self.store, &self.instance)
            .map_err(|source| self.call_failed("start", source))?;
        self.add_secret_files(&request.files);
        // Keep the request's random seed out of the log, because offline operations derive private keys from it.
        let operations = &self.plugin.descriptor.operations;
        if operations
            .iter()
            .any(|operation| operation.offline && operation.name == request.operation)
        {
            self.store.data_mut().call_log.add_secret(&request.seed);
        }
        let started = self.call("start", |store| {
            guest.run().call_start(store, topology, request)
        })?;
        let run = self.check_answer("start", started)?;
        // Decide whether the operation's JSON result (its table) may contain messages that the host prints. This is true for every hook
        // except `connect`. The results of all other operations are plain data for the user's programs.
        let has_messages = self.plugin.descriptor.operations.iter().any(|operation| {
            operation.name == request.operation && !["", "connect"].contains(&&*operation.hook)
        });
        Ok(Run {
            has_messages: has_messages && !self.plugin.is_built_in(),
            sandbox: self,
            guest,
            run,
        })
    }

    /// Keeps the content of the user's files out of the log, because the files may contain private keys.
    fn add_secret_files(&mut self, files: &[types::Blob]) {
        for file in files {
            self.store.data_mut().call_log.add_secret(&file.bytes);
        }
    }

    fn service(&mut self) -> Result<service::Guest, PluginError> {
        let indices = self.exported_interface(service::GuestIndices::new, "plugin")?;
        indices
            .load(&mut self.store, &self.instance)
            .map_err(|source| self.call_failed("open", source))
    }

    fn exported_interface<I>(
        &self,
        find: impl FnOnce(&wasmtime::component::InstancePre<StoreData>) -> wasmtime::Result<I>,
        interface: &str,
    ) -> Result<I, PluginError> {
        let prepared = self.plugin.loaded().ok_or_else(|| PluginError::Foreign {
            plugin: self.plugin.name().to_owned(),
            cause: "the plugin is not loaded".to_owned(),
        })?;
        find(prepared).map_err(|source| PluginError::Foreign {
            plugin: self.plugin.name().to_owned(),
            cause: format!("it does not export the interface `{interface}`: {source}"),
        })
    }

    fn call<T>(
        &mut self,
        name: &str,
        run: impl FnOnce(&mut Store<StoreData>) -> wasmtime::Result<T>,
    ) -> Result<T, PluginError> {
        self.store.set_epoch_deadline(ticks(self.time));
        self.store.data_mut().panic = None;
        let start = Instant::now();
        let result = run(&mut self.store);
        let log = &mut self.store.data_mut().call_log;
        log.finish(self.plugin.name(), name, result.is_ok(), start.elapsed());
        result.map_err(|source| self.call_failed(name, source))
    }

    fn call_failed(&self, call: &str, source: wasmtime::Error) -> PluginError {
        failed(&self.store, self.plugin.name(), call, self.time, source)
    }

    fn check_answer<T>(
        &self,
        about: &str,
        answer: Result<T, Vec<Diagnostic>>,
    ) -> Result<T, PluginError> {
        answer.map_err(|mut diagnostics| {
            self.mark(&mut diagnostics);
            PluginError::Diagnosed {
                plugin: self.plugin.name().to_owned(),
                about: about.to_owned(),
                diagnostics: diagnostics.into_iter().map(Into::into).collect(),
            }
        })
    }

    /// Removes secrets from `notes`. If the plugin is a third-party plugin, also adds its name to each hint.
    fn mark(&self, notes: &mut [Diagnostic]) {
        for note in &mut *notes {
            for text in [&mut note.message, &mut note.path, &mut note.code]
                .into_iter()
                .chain(&mut note.hint)
            {
                *text = known::hide(text, self.store.data().author);
            }
        }
        if !self.plugin.is_built_in() {
            plugin_text::mark_notes(self.plugin.name(), notes);
        }
    }
}

/// An open plugin session. Its calls for different subjects may be made in any order.
pub struct Session {
    sandbox: Sandbox,
    guest: service::Guest,
    session: ResourceAny,
    base: Option<Box<BaseSession>>,
}

impl Session {
    /// Replaces the data that the plugin may read, so that one session can serve several phases.
    pub fn set_view(&mut self, view: Arc<dyn GuestView>) {
        if let Some(base) = &mut self.base {
            base.session.set_view(Arc::clone(&view));
        }
        self.sandbox.store.data_mut().view = view;
    }

    /// Returns the linear memory of the session and of its base.
    pub fn memory_bytes(&self) -> usize {
        let base = self.base.as_ref().map(|base| base.session.memory_bytes());
        self.sandbox.memory().bytes() + base.unwrap_or(0)
    }

    /// Generates the secrets and facts of one subject. `entropy` is this plugin's stream for the subject.
    pub fn provision(&mut self, call: &Call, entropy: Entropy) -> Result<Provisioned, PluginError> {
        let mut entropy = Some(entropy);
        self.call_parts(Phase::Provision, call, |part, call| {
            part.provision_part(call, &mut entropy)
        })
    }

    /// Runs `provision` in one plugin: either the derived plugin or its base plugin. Afterward, `entropy` holds the unused part of the
    /// random stream. The other plugin continues from there, so it gets different random bytes.
    fn provision_part(
        &mut self,
        call: &Call,
        entropy: &mut Option<Entropy>,
    ) -> Result<Provisioned, PluginError> {
        let data = self.sandbox.store.data_mut();
        data.entropy = entropy.take();
        data.call_log
            .add_secret_options(&self.sandbox.plugin.descriptor.options, &call.options);
        let (guest, session) = (self.guest.clone(), self.session);
        let answer = self.about(call, "provision", |store| {
            let answer = guest.session().call_provision(&mut *store, session, call)?;
            let items = answer.iter().flat_map(|provisioned| &provisioned.keep);
            for item in items.filter(|item| item.secret) {
                store.data_mut().call_log.add_secret(&item.bytes);
                known::remember(&item.bytes);
            }
            Ok(answer)
        });
        *entropy = self.sandbox.store.data_mut().entropy.take();
        answer
    }

    /// Generates the immutable configuration of one subject.
    pub fn configure(&mut self, call: &Call) -> Result<Configured, PluginError> {
        self.call_parts(Phase::Configure, call, |part, call| {
            let (guest, session) = (part.guest.clone(), part.session);
            part.about(call, "configure", |store| {
                guest.session().call_configure(store, session, call)
            })
        })
    }

    /// Renders the files, bindings and fragments of one subject.
    pub fn render(&mut self, call: &Call) -> Result<Rendered, PluginError> {
        self.call_parts(Phase::Render, call, |part, call| {
            let (guest, session) = (part.guest.clone(), part.session);
            part.about(call, "render", |store| {
                guest.session().call_render(store, session, call)
            })
        })
    }

    /// Runs a phase in this session, and in the session of the plugin's base.
    fn call_parts<T: Output>(
        &mut self,
        phase: Phase,
        call: &Call,
        mut run: impl FnMut(&mut Self, &Call) -> Result<T, PluginError>,
    ) -> Result<T, PluginError> {
        let Some(mut base) = self.base.take() else {
            return run(self, call);
        };
        let output = base.call(self, phase, call, run);
        self.base = Some(base);
        output
    }

    fn about<T: Output>(
        &mut self,
        call: &Call,
        phase: &str,
        run: impl FnOnce(&mut Store<StoreData>) -> Answer<T>,
    ) -> Result<T, PluginError> {
        let about = format!("{phase} {}", call.subject);
        let answer = self.sandbox.call(&about, run)?;
        let mut output = self.sandbox.check_answer(&about, answer)?;
        self.sandbox.mark(output.notes());
        Ok(output)
    }
}

/// A running operation.
pub struct Run {
    sandbox: Sandbox,
    guest: operate::Guest,
    run: ResourceAny,
    /// Whether the operation's JSON result contains third-party text that the host prints as messages.
    has_messages: bool,
}

impl Run {
    /// Registers a secret, so that it is removed from the plugin's log lines and from the result of [`Run::redact`].
    pub fn add_secret(&mut self, secret: &[u8]) {
        self.sandbox.store.data_mut().call_log.add_secret(secret);
    }

    /// Removes from `text` every secret that the plugin has received. Secrets are tracked only at `-v=4` and above.
    pub fn redact(&self, text: &[u8]) -> String {
        self.sandbox.store.data().call_log.redact(text)
    }

    /// Passes the finished steps to the operation, and returns what the operation does next: more steps, or its final result. `outcomes`
    /// holds the number and the outcome of each finished step.
    pub fn next(
        &mut self,
        outcomes: &[(u32, operate::Outcome)],
    ) -> Result<operate::Turn, PluginError> {
        let (guest, run) = (self.guest.clone(), self.run);
        let call = |store: &mut Store<StoreData>| guest.run().call_next(store, run, outcomes);
        let mut turn = self.sandbox.call("next", call)?;
        match &mut turn {
            operate::Turn::Steps(_) => {}
            operate::Turn::Failed(notes) => self.sandbox.mark(notes),
            operate::Turn::Done(report) => {
                self.sandbox.mark(&mut report.notes);
                if self.has_messages {
                    report.text = plugin_text::message(&known::hide(&report.text, Author::Plugin));
                    report.table = known::hide(&report.table, Author::Host);
                    plugin_text::mark_table(self.sandbox.plugin.name(), &mut report.table);
                }
            }
        }
        Ok(turn)
    }
}
