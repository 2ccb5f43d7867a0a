//! Orders the `provision` and `configure` calls by a dependency graph of (phase, service), built from each descriptor's `needs`.
//!
//! The order of a stack's roles affects only the order of containers and help text. Independent services run in parallel. A cycle is an
//! error that names the plugins involved.

use chain_diagnostic::Diagnose;
use chain_plugin_sdk::descriptor::Phase;

use super::resolve::{ResolvedService, STACK_ROLE};

/// A node of the graph: a phase and the index of a service.
pub type Task = (Phase, usize);

/// An error from ordering the services.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Diagnose)]
pub enum GraphError {
    /// The dependencies form a cycle.
    #[error("dependency cycle between plugins: {}", path.join(" -> "))]
    Loop {
        /// The tasks in the cycle, each as `plugin (phase)`. The first task is repeated at the end.
        path: Vec<String>,
    },
    /// A plugin needs a role that has no plugin in this chain.
    #[error("plugin {plugin} needs role `{role}` in {phase}, but no service fills that role")]
    #[hint(
        "choose a plugin with `--{role} PLUGIN` or `spec.services.{role}`; to list the plugins, run: kubectl chain plugin list"
    )]
    Missing {
        /// The plugin that needs the role.
        plugin: String,
        /// The missing role.
        role: String,
        /// The phase in which the role is needed.
        phase: String,
    },
}

/// Groups the tasks into levels. The tasks of a level may run in parallel once all earlier levels have finished.
pub fn levels(services: &[ResolvedService]) -> Result<Vec<Vec<Task>>, GraphError> {
    let phases = [Phase::Provision, Phase::Configure];
    let mut pending: Vec<(Task, Vec<Task>)> = Vec::new();
    for phase in phases {
        for (index, service) in services.iter().enumerate() {
            if service
                .plugin
                .descriptor
                .on
                .get(&phase)
                .is_some_and(|kinds| !kinds.is_empty())
            {
                pending.push(((phase, index), needs(services, phase, index)?));
            }
        }
    }
    let present: Vec<Task> = pending.iter().map(|(task, _)| *task).collect();
    for (_, needs) in &mut pending {
        needs.retain(|need| present.contains(need));
    }
    let mut levels: Vec<Vec<Task>> = Vec::new();
    while !pending.is_empty() {
        let ready: Vec<Task> = pending
            .iter()
            .filter(|(_, needs)| needs.is_empty())
            .map(|(task, _)| *task)
            .collect();
        if ready.is_empty() {
            return Err(GraphError::Loop {
                path: find_cycle(&pending, services),
            });
        }
        pending.retain(|(task, _)| !ready.contains(task));
        for (_, needs) in &mut pending {
            needs.retain(|need| !ready.contains(need));
        }
        levels.push(ready);
    }
    Ok(levels)
}

fn needs(
    services: &[ResolvedService],
    phase: Phase,
    index: usize,
) -> Result<Vec<Task>, GraphError> {
    let Some(service) = services.get(index) else {
        return Ok(Vec::new());
    };
    let mut tasks = Vec::new();
    // A plugin's `configure` always depends on the same plugin's `provision`, because it may read that output.
    if phase == Phase::Configure {
        tasks.push((Phase::Provision, index));
    }
    for need in service
        .plugin
        .descriptor
        .needs
        .iter()
        .filter(|need| need.phase == phase)
    {
        let providers: Vec<usize> = services
            .iter()
            .enumerate()
            .filter(|(_, other)| other.role == need.role)
            .map(|(place, _)| place)
            .collect();
        if providers.is_empty() && !need.optional && need.role != STACK_ROLE {
            return Err(GraphError::Missing {
                plugin: service.plugin.name().to_owned(),
                role: need.role.clone(),
                phase: phase_name(phase).to_owned(),
            });
        }
        tasks.extend(providers.into_iter().map(|provider| (need.from, provider)));
    }
    Ok(tasks)
}

/// Returns the task names along a cycle, found by following each task's first unmet dependency until a task repeats.
fn find_cycle(pending: &[(Task, Vec<Task>)], services: &[ResolvedService]) -> Vec<String> {
    let shown = |(phase, index): Task| {
        let plugin = services
            .get(index)
            .map_or("?", |service| service.plugin.name());
        format!("{plugin} ({})", phase_name(phase))
    };
    let mut path: Vec<Task> = Vec::new();
    let mut at = pending.first().map(|(task, _)| *task);
    while let Some(task) = at {
        if let Some(place) = path.iter().position(|seen| *seen == task) {
            let mut names: Vec<String> = path.iter().skip(place).map(|task| shown(*task)).collect();
            names.push(shown(task));
            return names;
        }
        path.push(task);
        at = pending
            .iter()
            .find(|(other, _)| *other == task)
            .and_then(|(_, needs)| needs.first().copied());
    }
    path.into_iter().map(shown).collect()
}

/// Returns the name of a phase as written in a descriptor.
pub fn phase_name(phase: Phase) -> &'static str {
    match phase {
        Phase::Provision => "provision",
        Phase::Configure => "configure",
        Phase::Render => "render",
        Phase::Operate => "operate",
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use chain_plugin_sdk::descriptor::{Descriptor, Need};

    use super::*;
    use crate::options::Options;
    use chain_runtime::Plugin;

    fn service(role: &str, needs: &[(Phase, &str, Phase)]) -> ResolvedService {
        let descriptor = Descriptor {
            name: role.to_owned(),
            role: role.to_owned(),
            on: BTreeMap::from([
                (Phase::Provision, vec!["node".into()]),
                (Phase::Configure, vec!["chain".into()]),
            ]),
            needs: needs
                .iter()
                .map(|(phase, role, from)| Need {
                    phase: *phase,
                    role: (*role).to_owned(),
                    from: *from,
                    kind: None,
                    optional: false,
                })
                .collect(),
            ..Descriptor::default()
        };
        let text = serde_json::to_string(&descriptor).unwrap();
        ResolvedService {
            is_addon: false,
            role: role.to_owned(),
            instance: role.to_owned(),
            plugin: Arc::new(Plugin::built_in(&text, "sha256:0", &[]).unwrap()),
            options: Options::default(),
            images: Vec::new(),
            resources: serde_json::Value::Null,
            env: Vec::new(),
        }
    }

    #[test]
    fn client_to_consensus_to_client_is_no_loop() {
        use Phase::{Configure, Provision};
        let services = [
            service("client", &[(Configure, "consensus", Configure)]),
            service("consensus", &[(Configure, "client", Provision)]),
        ];
        let levels = levels(&services).unwrap();
        assert_eq!(
            levels,
            vec![
                vec![(Provision, 0), (Provision, 1)],
                vec![(Configure, 1)],
                vec![(Configure, 0)]
            ]
        );
    }

    #[test]
    fn a_loop_is_named() {
        use Phase::Configure;
        let services = [
            service("client", &[(Configure, "consensus", Configure)]),
            service("consensus", &[(Configure, "client", Configure)]),
        ];
        let fault = levels(&services).unwrap_err().to_string();
        assert_eq!(
            fault,
            "dependency cycle between plugins: client (configure) -> consensus (configure) -> client (configure)"
        );
    }

    #[test]
    fn a_need_that_nobody_meets_is_named() {
        let services = [service(
            "client",
            &[(Phase::Provision, "oracle", Phase::Provision)],
        )];
        assert!(
            levels(&services)
                .unwrap_err()
                .to_string()
                .contains("needs role `oracle`")
        );
    }
}
