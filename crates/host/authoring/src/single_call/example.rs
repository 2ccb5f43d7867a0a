//! An input that works: what the host gives and answers when it calls the plugin for a small chain.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Operation, Phase};
use serde_json::{Value, json};

use super::answers::Answers;
use super::readable::text_of;
use super::{Arguments, CallInput, Function};
use crate::check::rehearsal::CREATED_MS;
use crate::role_example;
use crate::sample_chain::{SEED, SampleChain, SampleChainError};
use chain_render::addons::view::topology_for;
use chain_render::expand::{spec_for_stack, topology};
use chain_render::resolve::{ResolvedService, service_key, split_key};
use chain_render::run_state::covers;
use chain_runtime::contract::{Blob, Call, Subject, operate};
use chain_runtime::{Catalog, Runtime, SharedPlugin};

/// Why there is no example.
#[derive(Debug, thiserror::Error)]
pub enum ExampleError {
    /// The small chain cannot be made.
    #[error(transparent)]
    Chain(#[from] SampleChainError),
    /// No host calls the function of this plugin.
    #[error("plugin {plugin} is not called for `{function}`\nhint: {hint}")]
    NeverCalled {
        /// The plugin.
        plugin: String,
        /// The function.
        function: String,
        /// Where in the descriptor that stands.
        hint: &'static str,
    },
}

/// Makes an input for a function of a plugin. The text of another tool's files is left to the author.
///
/// # Errors
/// A host never calls the function, or the small chain cannot be made.
pub fn example(
    plugin: &SharedPlugin,
    function: Function,
    catalog: &Catalog,
    runtime: &Runtime,
) -> Result<CallInput, ExampleError> {
    let it = &plugin.descriptor;
    let never = |hint| ExampleError::NeverCalled {
        plugin: it.name.clone(),
        function: function.name(),
        hint,
    };
    let no_format = || never("the descriptor lists no matching format under `formats`");
    if function == Function::Describe {
        return Ok(CallInput::default());
    }
    if function == Function::Read {
        let format = it.formats.iter().find(|it| it.read);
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
    let file = SampleChain::file(plugin, catalog, release(it, catalog));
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
        Function::Expand if !it.role.is_empty() => {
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
            let format = it.formats.iter().find(|it| it.write);
            input.arguments.format = format.ok_or_else(no_format)?.name.clone();
            input.host = example.answers(Phase::Render, None);
            return Ok(input);
        }
        Function::Start | Function::Next => {
            let by_name = it.operations.iter().find(|it| it.hook.is_empty());
            let operation = by_name.or(it.operations.first());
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

/// The release of the small chain: none for the default one, if the plugin is for it.
fn release<'a>(it: &'a Descriptor, catalog: &Catalog) -> Option<&'a str> {
    let mut stacks = catalog.stacks().map(|stack| &stack.descriptor);
    let stack = stacks.find(|stack| stack.stack == it.stack)?;
    if it.series.contains(&stack.default_release) {
        return None;
    }
    it.series.first().map(String::as_str)
}

/// The plugin in its small chain.
struct Example<'a> {
    chain: &'a SampleChain,
    service: &'a ResolvedService,
}

impl<'a> Example<'a> {
    /// The subject of a call in a phase: one with a pod, if there is any.
    fn subject(&self, phase: Phase) -> Option<&'a Subject> {
        let kinds = self.service.plugin.descriptor.on.get(&phase)?;
        let subjects = self.chain.outcome.subjects.iter();
        let called: Vec<&Subject> = subjects.filter(|it| kinds.contains(&it.kind)).collect();
        let with_pod = called.iter().find(|it| it.workload.is_some());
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
        let subject = subjects.find(|it| it.kind == kind);
        let args = match role_example::example(&operation.args) {
            Value::Object(args) => args,
            _ => serde_json::Map::new(),
        };
        operate::Request {
            operation: operation.name.clone(),
            subject: subject.map_or_else(|| "chain".to_owned(), |it| it.id.clone()),
            role: self.service.role.clone(),
            instance: self.service.instance.clone(),
            options: self.service.options.without_secrets(),
            args: Value::Object(args).to_string(),
            files: Vec::new(),
            now_ms: CREATED_MS,
            seed: vec![SEED; 32],
        }
    }

    /// What the plugin may read in a phase: facts that it needs, its own, and items of the subject and its ancestors. Without a
    /// subject it is items of all.
    fn answers(&self, phase: Phase, subject: Option<&str>) -> Answers {
        let outcome = &self.chain.outcome;
        let (mut answers, own) = (Answers::default(), self.service.key());
        let near = subject.map(|it| self.with_ancestors(it));
        let is_near = |about: &str| {
            // `provision` makes what there is about its subject.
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
        let find = |id: &str| subjects.iter().find(|it| it.id == id);
        let line = std::iter::successors(find(subject), |it| find(it.parent.as_deref()?));
        line.map(|it| it.id.as_str()).take(16).collect()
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
            let is_about = need.kind.as_deref().is_none_or(|it| it == kind);
            need.phase == phase && need.role == role && is_about
        })
    }
}
