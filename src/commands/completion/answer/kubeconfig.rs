//! Completion candidates from the kubeconfig. This module never contacts a cluster.

use std::path::PathBuf;

use kube::config::{Context, ExecInteractiveMode, Kubeconfig};

use super::candidates::Candidates;
use chain_cluster::{ConnectFlags, read_kubeconfig_file};

/// Reads the kubeconfig that the flags or the environment select. Skips missing and unreadable files.
pub(super) fn read(flags: &ConnectFlags) -> Kubeconfig {
    let named = std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty());
    let paths: Vec<PathBuf> = match (&flags.kubeconfig, named) {
        (Some(path), _) => vec![path.clone()],
        (None, Some(list)) => std::env::split_paths(&list).collect(),
        (None, None) => {
            let home = std::env::home_dir();
            home.map(|home| home.join(".kube/config"))
                .into_iter()
                .collect()
        }
    };
    let mut files = paths
        .into_iter()
        .filter_map(|path| read_kubeconfig_file(&path).ok());
    files
        .try_fold(Kubeconfig::default(), Kubeconfig::merge)
        .unwrap_or_default()
}

/// Returns the context names, each with its cluster as the description.
pub(super) fn contexts(kubeconfig: &Kubeconfig) -> Candidates {
    let mut candidates = Candidates::default();
    for entry in &kubeconfig.contexts {
        let cluster = entry
            .context
            .as_ref()
            .map(|context| context.cluster.as_str());
        candidates.add(&entry.name, cluster.unwrap_or_default());
    }
    candidates
}

pub(super) fn clusters(kubeconfig: &Kubeconfig) -> Candidates {
    let mut candidates = Candidates::default();
    for cluster in &kubeconfig.clusters {
        candidates.add(&cluster.name, "");
    }
    candidates
}

pub(super) fn users(kubeconfig: &Kubeconfig) -> Candidates {
    let mut candidates = Candidates::default();
    for user in &kubeconfig.auth_infos {
        candidates.add(&user.name, "");
    }
    candidates
}

/// Returns the namespaces of the contexts that point to the current cluster. This helps users who may not list namespaces.
pub(super) fn namespaces(kubeconfig: &Kubeconfig, flags: &ConnectFlags) -> Candidates {
    let cluster = current(kubeconfig, flags).map(|context| &context.cluster);
    let mut candidates = Candidates::default();
    let contexts = kubeconfig.contexts.iter();
    for context in contexts.filter_map(|entry| entry.context.as_ref()) {
        if let Some(namespace) = context
            .namespace
            .as_ref()
            .filter(|_| Some(&context.cluster) == cluster)
        {
            candidates.add(namespace, "");
        }
    }
    candidates
}

/// How the user authenticates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Login {
    /// With credentials stored in the kubeconfig.
    Direct,
    /// With an exec credential plugin.
    Program,
    /// With an interactive exec credential plugin, which must not run during completion.
    Dialogue,
}

/// Returns how the user of the current context authenticates.
pub(super) fn login(kubeconfig: &Kubeconfig, flags: &ConnectFlags) -> Login {
    if flags.token.is_some() {
        return Login::Direct;
    }
    let of_context = current(kubeconfig, flags).and_then(|context| context.user.as_ref());
    let user = flags.user.as_ref().or(of_context);
    let mut users = kubeconfig.auth_infos.iter();
    let found = users.find(|entry| Some(&entry.name) == user);
    match found.and_then(|entry| entry.auth_info.as_ref()) {
        Some(user) if user.exec.is_some() => {
            let mode = user
                .exec
                .as_ref()
                .and_then(|exec| exec.interactive_mode.as_ref());
            if matches!(mode, Some(ExecInteractiveMode::Always)) {
                Login::Dialogue
            } else {
                Login::Program
            }
        }
        Some(user) if user.auth_provider.is_some() => Login::Program,
        _ => Login::Direct,
    }
}

/// Returns the context that `--context` selects, or else the kubeconfig's current context.
fn current<'k>(kubeconfig: &'k Kubeconfig, flags: &ConnectFlags) -> Option<&'k Context> {
    let name = flags.context.as_ref();
    let name = name.or(kubeconfig.current_context.as_ref())?;
    let found = kubeconfig
        .contexts
        .iter()
        .find(|entry| entry.name == *name)?;
    found.context.as_ref()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = "
current-context: plain
contexts:
- {name: plain, context: {cluster: east, user: key, namespace: team}}
- {name: cloud, context: {cluster: east, user: program, namespace: other}}
- {name: far, context: {cluster: west, user: key, namespace: away}}
- {name: ask, context: {cluster: west, user: asks}}
clusters:
- {name: east, cluster: {server: 'https://east.example'}}
users:
- {name: key, user: {token: t}}
- {name: program, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: login}}}
- {name: asks, user: {exec: {apiVersion: client.authentication.k8s.io/v1, command: login, interactiveMode: Always}}}
";

    fn flags(context: &str) -> ConnectFlags {
        ConnectFlags {
            context: Some(context.to_owned()),
            ..ConnectFlags::default()
        }
    }

    #[test]
    fn names_are_those_of_the_file() {
        let config = Kubeconfig::from_yaml(CONFIG).unwrap();
        assert_eq!(contexts(&config).values(), ["ask", "cloud", "far", "plain"]);
        assert_eq!(clusters(&config).values(), ["east"]);
        assert_eq!(users(&config).values(), ["asks", "key", "program"]);
        let none = ConnectFlags::default();
        assert_eq!(namespaces(&config, &none).values(), ["other", "team"]);
        assert_eq!(namespaces(&config, &flags("far")).values(), ["away"]);
    }

    #[test]
    fn a_login_by_a_program_is_known_before_it_runs() {
        let config = Kubeconfig::from_yaml(CONFIG).unwrap();
        assert_eq!(login(&config, &ConnectFlags::default()), Login::Direct);
        assert_eq!(login(&config, &flags("cloud")), Login::Program);
        assert_eq!(login(&config, &flags("ask")), Login::Dialogue);
        let mut flags = flags("cloud");
        flags.token = "t".parse().ok();
        assert_eq!(login(&config, &flags), Login::Direct);
        flags.token = None;
        flags.user = Some("key".to_owned());
        assert_eq!(login(&config, &flags), Login::Direct);
    }
}
