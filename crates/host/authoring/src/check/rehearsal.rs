//! Tests a plugin with a trial run (a rehearsal), which creates a small chain in memory.
//!
//! The chain is created several times: in the normal call order, with one session per call, and in shuffled orders. All runs must produce
//! the same bytes, because a host may reorder calls and reuse sessions.
//!
//! A run with a different random seed must produce different secrets. Applying the stored chain again must change nothing. The check also
//! validates the output against the Kubernetes schemas, searches the public output for secrets, and reports unused permissions.

mod connect;
mod features;
mod hooks;
mod leaks;
mod objects;
#[cfg(test)]
mod option_changes;
mod outputs;
mod permissions;
mod predictable;
mod role;
mod second_run;

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::{Diagnose, Diagnostic, diagnostic};
use chain_plugin_sdk::descriptor::Release;

use self::objects::SeenParts;
use self::outputs::{OutputKey, all_outputs, changed_outputs};
use super::{Check, CheckedPlugin};
use chain_model::spec::{ChainFile, ChainSpec, LoadedSpec, Nodes, Service, Services};
use chain_render::expand::expand;
use chain_render::resolve::split_key;
use chain_render::run::{CallOrder, Known, Renewal, RunInputs, run};
use chain_render::{Inputs, Resolved, resolve};
use chain_runtime::Runtime;

/// The creation time of the test chain, in Unix milliseconds. The value is arbitrary but fixed.
pub(crate) const CREATED_MS: u64 = 1_700_000_000_000;
/// The number of nodes in the test chain. Used if the author passes no chain file and the stack has no default node count.
const NODES: u64 = 3;
/// The namespace of the in-memory test chain.
pub(crate) const NAMESPACE: &str = "rehearsal";

/// An error that stopped the plugin's trial run (the rehearsal).
type RehearsalError = Box<dyn std::error::Error>;

/// Tests the plugin by creating an in-memory chain for each stack release that the plugin supports.
pub async fn check(subject: &CheckedPlugin<'_>, runtime: &Runtime) -> Check {
    let name = "rehearsal";
    let Some(stack) = subject.stack() else {
        let why = format!(
            "stack `{}` not found: pass its .wasm file too",
            subject.descriptor().stack
        );
        return Check::skipped(name, why);
    };
    let releases: Vec<Option<&str>> = if subject.chain.is_some() {
        vec![None]
    } else {
        let all = subject.releases(&stack.descriptor);
        all.into_iter().map(|(name, _)| Some(name)).collect()
    };
    if releases.is_empty() {
        return Check::skipped(name, "the stack has no release that this plugin supports");
    }
    let mut check = Check::new(name);
    let mut seen = Vec::new();
    // Collect the permissions that the plugin uses in any release. The value becomes `None` if the test of a release does not finish,
    // because the set would then be incomplete.
    let mut used_permissions = Some(BTreeSet::new());
    for release in releases {
        match rehearse(subject, runtime, release, &mut check).await {
            Ok(rehearsed) => {
                seen.push(rehearsed.summary);
                let both = used_permissions.zip(rehearsed.used_permissions);
                used_permissions = both.map(|(all, more)| &all | &more);
            }
            Err(fault) => {
                used_permissions = None;
                let of = release
                    .map(|release| format!("release {release}: "))
                    .unwrap_or_default();
                let Diagnostic { message, hints, .. } = fault.diagnose();
                let general = "the rehearsal used a small chain with default options; to use another chain, pass -f FILE";
                let mut lines = message
                    .lines()
                    .into_iter()
                    .map(|line| diagnostic!("{of}{}", line.replace('\n', "; ")));
                let last = lines.next_back().unwrap_or_default().hint(&hints);
                lines.for_each(|line| check.fault("", line, None));
                check.fault("", last, hints.is_empty().then_some(general));
            }
        }
    }
    if let Some(used) = used_permissions {
        permissions::check(subject, &used, &mut check);
    }
    check.detail = seen.join("; ");
    check
}

/// Returns the chain file on which to test the plugin. Uses the author's file if one was passed. Otherwise, generates a small chain that
/// uses the plugin.
fn chain_file(
    subject: &CheckedPlugin<'_>,
    release: Option<&str>,
) -> Result<LoadedSpec, RehearsalError> {
    if let Some(raw) = subject.chain {
        let mut loaded = LoadedSpec::parse(raw.clone())?;
        fill_in_plugin(subject, &mut loaded.file.spec);
        return Ok(loaded);
    }
    Ok(small_chain(subject, release))
}

/// Generates the chain file for a small test chain. The chain uses the checked plugin, the given release, and default settings.
pub(crate) fn small_chain(subject: &CheckedPlugin<'_>, release: Option<&str>) -> LoadedSpec {
    let stack = subject.stack();
    let count = stack.and_then(|stack| chain_runtime::default_nodes(&stack.descriptor));
    let mut spec = ChainSpec {
        release: release.map(ToOwned::to_owned),
        nodes: Some(Nodes::Count(count.unwrap_or(NODES))),
        ..ChainSpec::default()
    };
    fill_in_plugin(subject, &mut spec);
    LoadedSpec {
        file: ChainFile {
            spec,
            ..ChainFile::default()
        },
        ..LoadedSpec::default()
    }
}

/// Selects the checked plugin in `spec`, unless the spec already names a plugin for that role.
pub(crate) fn fill_in_plugin(subject: &CheckedPlugin<'_>, spec: &mut ChainSpec) {
    let descriptor = subject.descriptor();
    if subject.catalog.is_addon(descriptor) {
        super::addon::fill_in(subject, spec);
        return;
    }
    spec.stack.get_or_insert_with(|| descriptor.stack.clone());
    if subject.is_stack() {
        return;
    }
    let one = |name: &str| {
        let plugin = Service {
            plugin: Some(name.to_owned()),
            ..Service::default()
        };
        Services::One(Box::new(plugin))
    };
    spec.services
        .entry(descriptor.role.clone())
        .or_insert_with(|| one(&descriptor.name));
    // If the plugin depends on an optional role, select a plugin for that role too.
    let Some(stack) = subject.stack() else { return };
    for need in descriptor.needs.iter().filter(|need| !need.optional) {
        let empty = |release: &Release| {
            let mut roles = release.roles.iter();
            roles.any(|role| role.name == need.role && role.default.is_empty())
        };
        let releases = subject.releases(&stack.descriptor);
        let plugin = subject.of_role(&need.role).next();
        if let (true, Some(plugin)) = (releases.iter().any(|(_, release)| empty(release)), plugin) {
            spec.services
                .entry(need.role.clone())
                .or_insert_with(|| one(&plugin.name));
        }
    }
}

pub(super) fn resolved(
    subject: &CheckedPlugin<'_>,
    release: Option<&str>,
) -> Result<Resolved, RehearsalError> {
    let inputs = Inputs {
        loaded: chain_file(subject, release)?,
        namespace: NAMESPACE.to_owned(),
    };
    Ok(resolve(inputs, &mut subject.catalog.clone())?)
}

/// Returns all permissions that the chain's plugins request, as if the user had granted them.
pub(crate) fn all_permissions(resolved: &Resolved) -> BTreeMap<String, BTreeSet<String>> {
    let plugins = resolved.all().map(|service| &service.plugin);
    plugins
        .map(|plugin| {
            let asked = plugin.descriptor.permissions.iter().cloned();
            (plugin.name().to_owned(), asked.collect())
        })
        .collect()
}

/// Builds the inputs for one test run of the plugins. If a plugin asks to read another plugin's secret, the request is approved
/// automatically.
pub(crate) fn run_inputs(
    resolved: &Resolved,
    seed: u8,
    now_ms: u64,
    threads: usize,
    call_order: CallOrder,
) -> RunInputs {
    let services = || resolved.all();
    let consents = services()
        .flat_map(|taker| {
            let takes = taker.plugin.descriptor.takes.iter();
            takes.map(|take| (take.role.clone(), taker.role.clone(), take.item.clone()))
        })
        .collect();
    RunInputs {
        now_ms,
        seed: [seed; 32],
        consents,
        threads,
        renew: Renewal::new(),
        call_order,
    }
}

/// The result of testing the plugin with one stack release.
struct Rehearsed {
    /// A summary for the check's details.
    summary: String,
    /// The permissions that the plugin used, or `None` if earlier errors prevented that check.
    used_permissions: Option<BTreeSet<String>>,
}

/// Creates the test chain for one stack release, and runs all checks on its output.
async fn rehearse(
    subject: &CheckedPlugin<'_>,
    runtime: &Runtime,
    release: Option<&str>,
    check: &mut Check,
) -> Result<Rehearsed, RehearsalError> {
    let resolved = resolved(subject, release)?;
    let subjects = expand(&resolved, None, Vec::new(), CREATED_MS, runtime)?;
    if expand(&resolved, None, Vec::new(), CREATED_MS, runtime)? != subjects {
        report(
            subject,
            check,
            &resolved.stack.plugin.descriptor.name,
            "expand: returned different subjects on the second call",
        );
    }
    let variants = [
        (1, CallOrder::BySubject, "in the usual order"),
        (
            1,
            CallOrder::OneSessionPerCall,
            "with a separate session for each call",
        ),
        (1, CallOrder::Shuffled(1), "in a different order"),
        (
            2,
            CallOrder::Shuffled(2),
            "in a different order on two threads",
        ),
    ];
    let mut first: Option<BTreeMap<OutputKey, String>> = None;
    let mut vaults = Vec::new();
    let mut seen = SeenParts::default();
    let mut leaks = 0;
    let mut effects = BTreeSet::new();
    for (threads, call_order, variant) in variants {
        let run_inputs = run_inputs(&resolved, 7, CREATED_MS, threads, call_order);
        let outcome = run(
            &resolved,
            subjects.clone(),
            &Known::default(),
            &run_inputs,
            runtime,
        )?;
        let made = all_outputs(&outcome);
        match &first {
            None => {
                features::check(subject, &resolved, &outcome.public, check);
                first = Some(made);
                let notes =
                    chain_render::undeclared::warnings(&resolved, &outcome, &BTreeMap::new());
                effects = permissions::check_effects(subject, notes, check);
                let images = chain_render::undeclared::unused_images(&resolved, &outcome);
                let volumes = chain_render::undeclared::unused_volumes(&resolved, &outcome);
                for (path, notes) in [("/images", images), ("/volumes", volumes)] {
                    let own = notes
                        .into_iter()
                        .filter(|(plugin, _)| *plugin == subject.descriptor().name);
                    own.for_each(|(_, note)| check.warn(path, note.diagnose(), None));
                }
                seen = objects::check_parts(subject, &outcome, check);
                leaks = leaks::check(subject, &resolved, &outcome, &run_inputs.seed, check);
                role::check(subject, &resolved, &outcome, runtime, check)?;
                vaults = outcome.vaults;
            }
            Some(first) => {
                for (plugin, what) in changed_outputs(&resolved, first, &made) {
                    let message = format!("{what} changed when called {variant}");
                    report(subject, check, &plugin, &message);
                }
            }
        }
    }
    // Skip the remaining checks if schema errors or leaks were found. Those checks merge the rendered output, and would report the same
    // errors less clearly.
    let mut used_permissions = None;
    if seen.mistakes == 0 && leaks == 0 {
        second_run::check(subject, runtime, &resolved, &vaults, &seen, check).await?;
        effects.extend(permissions::used(subject, runtime, &resolved).await?);
        used_permissions = Some(effects);
    }
    let calls = first.map_or(0, |made| {
        made.keys()
            .filter(|key| key.what == "the rendered output")
            .count()
    });
    let mut summary = format!(
        "{} {}: {} subjects, {calls} rendered",
        resolved.stack.plugin.descriptor.stack,
        resolved.release,
        subjects.len()
    );
    if !seen.unknown_kinds.is_empty() {
        let kinds: Vec<String> = seen.unknown_kinds.into_iter().collect();
        let kinds = kinds.join(", ");
        summary = format!("{summary}, fields of {kinds} not checked");
    }
    Ok(Rehearsed {
        summary,
        used_permissions,
    })
}

/// Adds a finding about a plugin with nondeterministic results.
fn report(subject: &CheckedPlugin<'_>, check: &mut Check, plugin: &str, message: &str) {
    let hint = "use a session only as a cache, and use ordered maps; see \"Rules\" in docs/reference/contract.md";
    report_with_hint(subject, check, plugin, message, hint);
}

/// Adds a finding about `plugin`. The finding is an error if `plugin` is the plugin under test, and a warning for any other plugin.
fn report_with_hint(
    subject: &CheckedPlugin<'_>,
    check: &mut Check,
    plugin: &str,
    message: &str,
    hint: &str,
) {
    if plugin == subject.descriptor().name {
        check.fault("", message, Some(hint));
    } else {
        let message = format!("other plugin {plugin}: {message}");
        check.warn("", message, None);
    }
}

/// Returns the name of the plugin that implements the service with this key.
fn plugin_of(resolved: &Resolved, key: &str) -> String {
    let (role, _) = split_key(key);
    resolved
        .all()
        .find(|service| service.key() == key || service.role == role)
        .map_or_else(
            || key.to_owned(),
            |service| service.plugin.name().to_owned(),
        )
}
