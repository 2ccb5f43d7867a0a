//! Checks that the `resources` and the `env` of each service take effect in its main container.

mod rules;

use std::collections::BTreeSet;

use chain_diagnostic::{Diagnostic, Text, diagnostic, indented, suggest, text};
use chain_model::object::{list, text};
use chain_model::spec::env;
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use serde_json::Value;

use self::rules::Rule;
pub(crate) use self::rules::presets;
use crate::arguments::flag_of_variable;
use crate::manifest::Finished;
use crate::resolve::{Resolved, ResolvedService};
use crate::run::{Outcome, node_of};
use chain_model::object::objects_with;

/// A setting that has no effect, or that breaks the node.
struct Problem {
    /// The name of the variable or key.
    setting: String,
    message: String,
    hints: Vec<Text>,
    /// Whether the problem is only a warning, for example because the stored spec already has the setting.
    is_warning: bool,
}

/// Returns the identifier (`key()`) of each service that contributes to at least one pod.
pub(crate) fn services_with_pods(outcome: &Outcome) -> BTreeSet<String> {
    let pods = outcome
        .subjects
        .iter()
        .filter(|subject| subject.workload.is_some());
    let pods: BTreeSet<&String> = pods.map(|subject| &subject.id).collect();
    let parts = outcome
        .parts
        .iter()
        .filter(|part| pods.contains(&part.subject));
    let indexes: BTreeSet<usize> = parts.map(|part| part.service).collect();
    let services = indexes
        .into_iter()
        .filter_map(|index| outcome.services.get(index));
    services.map(ResolvedService::key).collect()
}

/// Checks the `resources` and `env` of each service. A new setting that cannot work is an error. If the stored spec (`stored`) already has
/// the setting, returns a warning instead.
pub(crate) fn check(
    resolved: &Resolved,
    stored: Option<&Value>,
    with_pods: &BTreeSet<String>,
    subjects: &[Subject],
    objects: &[Finished],
) -> Result<Vec<(String, Note)>, Diagnostic> {
    let (mut warnings, mut errors) = (Vec::new(), Vec::<Problem>::new());
    let stored = stored.unwrap_or(&Value::Null);
    let of_nodes = resolved.overrides.iter();
    let of_nodes = of_nodes.map(|((index, _), service)| (service, Some(*index)));
    for (service, node) in resolved
        .all()
        .map(|service| (service, None))
        .chain(of_nodes)
    {
        let mut names = service.env.iter().flat_map(env::references);
        if let Some((_, name)) = names.find(|(_, name)| crate::manifest::names::is_vault_name(name))
        {
            return Err(diagnostic!(
                "`env` of {} refers to {name}, which stores the keys of a chain",
                service.instance
            )
            .hint("create a Secret of your own for the variable"));
        }
        // Skip a plugin that declares a container but has no pods yet. Its pods may appear later, for example with the first chaincode.
        let is_known =
            service.plugin.descriptor.container.is_empty() || with_pods.contains(&service.key());
        if (service.resources.is_null() && service.env.is_empty()) || !is_known {
            continue;
        }
        let has_no_pod = |index: &usize| {
            let mut subjects_of_nodes = subjects.iter().map(|subject| node_of(subject, subjects));
            !subjects_of_nodes.any(|node| node == Some(*index))
        };
        let problems = match node.filter(has_no_pod) {
            Some(index) => of_unused_node(resolved, service, index, stored, subjects),
            None => problems(service, stored, objects),
        };
        for problem in problems {
            if problem.is_warning {
                let note = Note::warning("unused", problem.message).hint(problem.hints);
                warnings.push((service.plugin.name().to_owned(), note));
            } else if errors.iter().all(|other| other.message != problem.message) {
                errors.push(problem);
            }
        }
    }
    refusal(&errors).map_or(Ok(warnings), Err)
}

/// Combines all invalid settings into one error. Returns `None` if `problems` is empty.
fn refusal(problems: &[Problem]) -> Option<Diagnostic> {
    let message = match problems {
        [] => return None,
        [only] => Diagnostic::from(&only.message),
        _ => {
            let names: Vec<&str> = problems.iter().map(|problem| &*problem.setting).collect();
            let lines: Vec<&str> = problems.iter().map(|problem| &*problem.message).collect();
            let (count, names) = (names.len(), names.join(", "));
            let lines = indented(lines);
            diagnostic!("{count} settings cannot be used: {names}{lines}")
        }
    };
    let hinted = problems
        .iter()
        .fold(message, |message, problem| message.hint(&problem.hints));
    Some(hinted)
}

fn is_stored(stored: &Value, variable: &Value) -> bool {
    let mut owners = objects_with(stored, "env").into_iter();
    owners.any(|owner| list(owner, &["env"]).contains(variable))
}

/// Formats an example entry for `spec.patches`, to show in a hint. The patch sets the environment variable `name` in the service's main
/// container. `target` selects the workload.
fn patch(service: &ResolvedService, target: &str, name: &str) -> String {
    let container = &service.plugin.descriptor.container;
    let pod =
        format!("{{containers: [{{name: {container}, env: [{{name: {name}, value: 'VALUE'}}]}}]}}");
    format!("{{target: {{{target}}}, patch: {{spec: {{template: {{spec: {pod}}}}}}}}}")
}

/// Reports the environment variables that have no effect because they are set on an entry of `spec.nodes` that has no pod.
fn of_unused_node(
    resolved: &Resolved,
    service: &ResolvedService,
    index: usize,
    stored: &Value,
    subjects: &[Subject],
) -> Vec<Problem> {
    let entry = resolved.spec.node_entries().into_iter().nth(index);
    let entry = entry.unwrap_or_default();
    let node = entry.name.unwrap_or_else(|| index.to_string());
    let full_name = entry
        .org
        .map_or(node.clone(), |org| format!("{node}.{org}"));
    let meant = subjects.iter().find(|subject| subject.name == full_name);
    let workload =
        meant.and_then(|subject| subject.workload.as_ref()?.strip_prefix("statefulset/"));
    let target = format!("kind: StatefulSet, name: {}", workload.unwrap_or("NAME"));
    let own = entry.services.get(&service.key());
    let variables = own.into_iter().flat_map(|own| &own.env);
    let problem = |variable| {
        let (name, stack) = (text(variable, &["name"]), resolved.stack.plugin.name());
        Problem {
            setting: name.to_owned(),
            message: format!(
                "{name} in `env` of {node} has no effect, because stack `{stack}` does not use `nodes`"
            ),
            hints: vec![text!(
                "to set a variable of one node, add this to `spec.patches` instead: {}",
                patch(service, &target, name)
            )],
            is_warning: is_stored(stored, variable),
        }
    };
    variables.map(problem).collect()
}

fn problems(service: &ResolvedService, stored: &Value, objects: &[Finished]) -> Vec<Problem> {
    let (resources, variables) = (&service.resources, &service.env);
    let (name, plugin) = (&service.instance, service.plugin.name());
    let containers = || {
        objects.iter().filter_map(|object| {
            let workload = object
                .of_kind("StatefulSet")
                .or_else(|| object.of_kind("Deployment"))?;
            let mut containers =
                list(&workload.value, &["spec", "template", "spec", "containers"]).iter();
            let container = containers.find(|container| {
                text(container, &["name"]) == service.plugin.descriptor.container
            })?;
            Some((workload.kind().to_owned(), container.clone()))
        })
    };
    let Some((kind, _)) = containers().next() else {
        let key = if resources.is_null() {
            "env"
        } else {
            "resources"
        };
        let mut before = objects_with(stored, "resources").into_iter();
        return vec![Problem {
            setting: format!("{name}.{key}"),
            message: format!(
                "`{key}` of {name} reaches no pod, because plugin `{plugin}` has no main container"
            ),
            hints: vec![text!("remove `{key}` from {name}")],
            is_warning: variables.iter().all(|variable| is_stored(stored, variable))
                && (resources.is_null()
                    || before.any(|owner| owner.get("resources") == Some(resources))),
        }];
    };
    let find_option = text!(
        "to see whether an option has this effect, run: {}",
        suggest!("plugin", "info", plugin)
    );
    let problem = |variable: &Value| {
        let (variable_name, rule) = (text(variable, &["name"]), Rule::of(service, variable));
        let mut is_warning = is_stored(stored, variable);
        let container =
            containers().find(|(_, container)| list(container, &["env"]).contains(variable));
        let (effect, hints) = match (container, rule.objection(service, variable)) {
            (_, Some(reason)) => (
                format!("would break the node: {reason}"),
                vec![text!("remove {variable_name} from `env`")],
            ),
            (None, _) => (
                format!(
                    "would replace a variable that plugin `{plugin}` sets, by itself or from another setting"
                ),
                vec![
                    text!("remove the variable from `env`; {find_option}"),
                    text!(
                        "to replace the variable at your own risk, add this to `spec.patches`: {}",
                        patch(service, &format!("kind: {kind}"), "NAME")
                    ),
                ],
            ),
            (Some((_, container)), _) => {
                if let Some(path) = rule.missing_path(variable, &container) {
                    // Only warn, because the user's own image may contain the path.
                    is_warning = true;
                    (
                        format!(
                            "names {path}, which nothing mounts; the node cannot start unless its image has this path"
                        ),
                        vec![text!(
                            "remove {variable_name} from `env`, or mount the path with a patch"
                        )],
                    )
                } else {
                    let flag =
                        flag_of_variable(service, list(&container, &["args"]), variable_name)?;
                    (
                        format!(
                            "would replace the argument {flag} that plugin `{plugin}` depends on"
                        ),
                        vec![text!("remove the variable from `env`; {find_option}")],
                    )
                }
            }
        };
        Some(Problem {
            setting: variable_name.to_owned(),
            message: format!("{variable_name} in `env` of {name} {effect}"),
            hints: rule.option.map_or(hints, |option| {
                vec![text!(
                    "remove {variable_name} from `env`, and use the option `{option}`"
                )]
            }),
            is_warning,
        })
    };
    variables.iter().filter_map(problem).collect()
}
