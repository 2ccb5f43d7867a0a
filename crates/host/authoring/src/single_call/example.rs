//! Generates an example input for `plugin run`. The input contains the arguments and the data that the host would give the plugin in a
//! sample chain.

use std::collections::BTreeMap;

use chain_diagnostic::Diagnose;
use chain_plugin_sdk::descriptor::{Descriptor, Operation, Phase};
use serde_json::{Value, json};

use super::answers::Answers;
use super::readable::text_of;
use super::{Arguments, CallInput, Function};
use crate::check::rehearsal::CREATED_MS;
use crate::role_example;
use crate::sample_chain::{SEED, SampleChain, SampleChainError};
use chain_operate::run_state::covers;
use chain_operate::view::topology_for;
use chain_render::expand::{spec_for_stack, topology};
use chain_render::resolve::{ResolvedService, service_key, split_key};
use chain_runtime::contract::{Blob, Call, Subject, operate};
use chain_runtime::{Catalog, Runtime, SharedPlugin};

/// An error while generating an example input.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum ExampleError {
    /// The sample chain cannot be rendered.
    #[error(transparent)]
    Chain(#[from] SampleChainError),
    /// The host never calls this function of the plugin.
    #[error("plugin {plugin} is not called for `{function}`")]
    #[hint(hint)]
    NeverCalled {
        /// The plugin's name.
        plugin: String,
        /// The function's name.
        function: String,
        /// A hint that says what is missing from the plugin's descriptor.
        hint: &'static str,
    },
}

/// Generates an input for a plugin function. For `read`, the author must fill in the content of the other tool's files.
///
/// Fails if the host never calls the function, or if the sample chain cannot be rendered.
pub fn example(
    plugin: &SharedPlugin,
    function: Function,
    catalog: &Catalog,
    runtime: &Runtime,
) -> Result<CallInput, ExampleError> {
    let descriptor = &plugin.descriptor;
    let never = |hint| ExampleError::NeverCalled {
        plugin: descriptor.name.clone(),
        function: function.name(),
        hint,
    };
    let no_format = || never("the descriptor lists no matching format under `formats`");
    if function == Function::Describe {
        return Ok(CallInput::default());
    }
    if function == Function::Read {
        let format = descriptor.formats.iter().find(|format| format.read);
        let format = format.ok_or_else(no_format)?;
        let file = format.detect.first().unwrap_or(&format.name);
        return Ok(CallInput {
            arguments: Arguments {
                format: format.name.clone(),
                files: vec![Blob {
                    name: file.clone(),
                    bytes: Vec::new(),
                }],
                ..Arguments::default()
            },
            ..CallInput::default()
        });
    }
    let file = SampleChain::file(plugin, catalog, release(descriptor, catalog));
    let chain = SampleChain::make(file, catalog, SEED, runtime)?;
    let mut services = chain.resolved.all();
    let service = services.find(|service| service.plugin.digest == plugin.digest);
    let service =
        service.ok_or_else(|| never("the sample chain uses another plugin for this role"))?;
    let example = Example {
        chain: &chain,
        service,
    };
    let whole = topology(&chain.resolved, chain.outcome.subjects.clone());
    let connect = chain.outcome.connect.get(&service.instance);
    let mut input = CallInput {
        arguments: Arguments {
            topology: Some(topology_for(service, &whole, connect).into_owned()),
            ..Arguments::default()
        },
        ..CallInput::default()
    };
    let phase = match function {
        Function::Provision => Phase::Provision,
        Function::Configure => Phase::Configure,
        Function::Render => Phase::Render,
        Function::Expand if !descriptor.role.is_empty() => {
            return Err(never("only a stack plugin implements `expand`"));
        }
        Function::Expand => {
            return Ok(CallInput {
                arguments: Arguments {
                    now_ms: Some(CREATED_MS),
                    ..Arguments::default()
                },
                spec: json!(spec_for_stack(&chain.resolved, &[])),
                ..CallInput::default()
            });
        }
        Function::Write => {
            let format = descriptor.formats.iter().find(|format| format.write);
            input.arguments.format = format.ok_or_else(no_format)?.name.clone();
            input.host = example.answers(Phase::Render, None);
            return Ok(input);
        }
        Function::Start | Function::Next => {
            let by_name = descriptor
                .operations
                .iter()
                .find(|operation| operation.hook.is_empty());
            let operation = by_name.or(descriptor.operations.first());
            let operation = operation.ok_or_else(|| never("the descriptor has no `operations`"))?;
            let request = example.request(operation);
            input.host = example.answers(Phase::Operate, None);
            input.arguments.request = Some(request);
            return Ok(input);
        }
        Function::Open | Function::Describe | Function::Read => return Ok(input),
    };
    let subject = example.subject(phase);
    let subject = subject.ok_or_else(|| {
        never("the host only calls the phases that the descriptor lists under `on`")
    })?;
    input.host = example.answers(phase, Some(&subject.id));
    input.arguments.call = Some(example.call(phase, subject));
    Ok(input)
}

/// Returns the release for the sample chain, or `None` if the plugin supports the default release.
fn release<'a>(descriptor: &'a Descriptor, catalog: &Catalog) -> Option<&'a str> {
    let mut stacks = catalog.stacks().map(|stack| &stack.descriptor);
    let stack = stacks.find(|stack| stack.stack == descriptor.stack)?;
    if descriptor.series.contains(&stack.default_release) {
        return None;
    }
    descriptor.series.first().map(String::as_str)
}

/// A sample chain, and the service in that chain that uses the author's plugin.
struct Example<'a> {
    chain: &'a SampleChain,
    service: &'a ResolvedService,
}

impl<'a> Example<'a> {
    /// Picks the subject for a call in a phase, preferring a subject with a pod.
    fn subject(&self, phase: Phase) -> Option<&'a Subject> {
        let kinds = self.service.plugin.descriptor.on.get(&phase)?;
        let subjects = self.chain.outcome.subjects.iter();
        let called: Vec<&Subject> = subjects
            .filter(|subject| kinds.contains(&subject.kind))
            .collect();
        let with_pod = called.iter().find(|subject| subject.workload.is_some());
        with_pod.or_else(|| called.first()).copied()
    }

    fn call(&self, phase: Phase, subject: &Subject) -> Call {
        let provisions = phase == Phase::Provision;
        let service = self.service;
        Call {
            subject: subject.id.clone(),
            role: service.role.clone(),
            instance: service.instance.clone(),
            options: service.options.for_call(phase, &subject.kind),
            images: service.images.clone(),
            now_ms: if provisions { CREATED_MS } else { 0 },
            renew: Vec::new(),
        }
    }

    fn request(&self, operation: &Operation) -> operate::Request {
        let kind = match operation.kind.as_str() {
            "" => "chain",
            kind => kind,
        };
        let mut subjects = self.chain.outcome.subjects.iter();
        let subject = subjects.find(|subject| subject.kind == kind);
        let args = match role_example::example(&operation.args) {
            Value::Object(args) => args,
            _ => serde_json::Map::new(),
        };
        operate::Request {
            operation: operation.name.clone(),
            subject: subject.map_or_else(|| "chain".to_owned(), |subject| subject.id.clone()),
            role: self.service.role.clone(),
            instance: self.service.instance.clone(),
            options: self.service.options.without_secrets(),
            args: Value::Object(args).to_string(),
            files: Vec::new(),
            now_ms: CREATED_MS,
            seed: vec![SEED; 32],
        }
    }

    /// Returns the data that the plugin may read from the host in a phase. This includes the plugin's own facts, and the facts that it
    /// needs from other plugins. It also includes the stored keys and files of `subject` and its ancestors. If `subject` is `None`,
    /// includes the keys and files of all subjects.
    fn answers(&self, phase: Phase, subject: Option<&str>) -> Answers {
        let outcome = &self.chain.outcome;
        let (mut answers, own) = (Answers::default(), self.service.key());
        let near = subject.map(|id| self.with_ancestors(id));
        let is_near = |about: &str| {
            // During `provision`, omit the data about the call's own subject. That call creates the data, so the data does not exist yet.
            let is_there = phase != Phase::Provision || subject != Some(about);
            is_there && near.as_ref().is_none_or(|near| near.contains(&about))
        };
        for about in &outcome.subjects {
            for (key, facts) in outcome.public.facts.get(&about.id).into_iter().flatten() {
                let is_own = *key == own && (phase != Phase::Provision || is_near(&about.id));
                if is_own || self.needs(phase, split_key(key).0, &about.kind) {
                    let services = answers.facts.entry(about.id.clone()).or_default();
                    services.insert(key.clone(), facts.clone());
                }
            }
        }
        let kept = outcome.items.iter().filter_map(|(address, item)| {
            let bytes = item.bytes.as_ref()?;
            Some((address, bytes))
        });
        for (address, bytes) in kept.chain(&outcome.configured) {
            let key = service_key(&address.role, &address.instance);
            let is_read = key == own || self.takes(phase, &address.role, &address.name);
            if is_read && is_near(&address.subject) {
                let services = answers.kept.entry(address.subject.clone()).or_default();
                let items: &mut BTreeMap<String, Value> = services.entry(key).or_default();
                items.insert(address.name.clone(), text_of(bytes));
            }
        }
        answers
    }

    fn with_ancestors(&self, subject: &str) -> Vec<&'a str> {
        let subjects = &self.chain.outcome.subjects;
        let find = |id: &str| subjects.iter().find(|candidate| candidate.id == id);
        let line = std::iter::successors(find(subject), |child| find(child.parent.as_deref()?));
        line.map(|ancestor| ancestor.id.as_str()).take(16).collect()
    }

    fn takes(&self, phase: Phase, role: &str, item: &str) -> bool {
        let mut takes = self.service.plugin.descriptor.takes.iter();
        takes.any(|take| {
            take.role == role && covers(&take.item, item) && take.phases.contains(&phase)
        })
    }

    fn needs(&self, phase: Phase, role: &str, kind: &str) -> bool {
        let needs = &self.service.plugin.descriptor.needs;
        needs.iter().any(|need| {
            let is_about = need.kind.as_deref().is_none_or(|needed| needed == kind);
            need.phase == phase && need.role == role && is_about
        })
    }
}
