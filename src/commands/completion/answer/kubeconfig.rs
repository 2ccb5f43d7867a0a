//! What the kubeconfig says. No cluster is asked for it.

use std::path::PathBuf;

use kube::config::{Context, ExecInteractiveMode, Kubeconfig};

use super::candidates::Candidates;
use chain_cluster::{ConnectFlags, read_kubeconfig_file};

/// Reads the kubeconfig that the flags or the environment name. A file that is missing or cannot be read is passed over.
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

/// The contexts, each with its cluster.
pub(super) fn contexts(kubeconfig: &Kubeconfig) -> Candidates {
    let mut candidates = Candidates::default();
    for it in &kubeconfig.contexts {
        let cluster = it.context.as_ref().map(|it| it.cluster.as_str());
        candidates.add(&it.name, cluster.unwrap_or_default());
    }
    candidates
}

/// The clusters.
pub(super) fn clusters(kubeconfig: &Kubeconfig) -> Candidates {
    let mut candidates = Candidates::default();
    for it in &kubeconfig.clusters {
        candidates.add(&it.name, "");
    }
    candidates
}

/// The users.
pub(super) fn users(kubeconfig: &Kubeconfig) -> Candidates {
    let mut candidates = Candidates::default();
    for it in &kubeconfig.auth_infos {
        candidates.add(&it.name, "");
    }
    candidates
}

/// The namespaces of the contexts that lead to the cluster in use: for those who may not list the cluster's.
pub(super) fn namespaces(kubeconfig: &Kubeconfig, flags: &ConnectFlags) -> Candidates {
    let cluster = current(kubeconfig, flags).map(|it| &it.cluster);
    let mut candidates = Candidates::default();
    let contexts = kubeconfig.contexts.iter();
    for it in contexts.filter_map(|it| it.context.as_ref()) {
        if let Some(namespace) = it
            .namespace
            .as_ref()
            .filter(|_| Some(&it.cluster) == cluster)
        {
            candidates.add(namespace, "");
        }
    }
    candidates
}

/// How the user logs in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Login {
    /// By what the kubeconfig holds.
    Direct,
    /// By a program that is run first.
    Program,
    /// By a program that has to ask the user something: not at a key that completes words.
    Dialogue,
}

/// How the user of the context in use logs in.
pub(super) fn login(kubeconfig: &Kubeconfig, flags: &ConnectFlags) -> Login {
    if flags.token.is_some() {
        return Login::Direct;
    }
    let of_context = current(kubeconfig, flags).and_then(|it| it.user.as_ref());
    let user = flags.user.as_ref().or(of_context);
    let mut users = kubeconfig.auth_infos.iter();
    let found = users.find(|it| Some(&it.name) == user);
    match found.and_then(|it| it.auth_info.as_ref()) {
        Some(user) if user.exec.is_some() => {
            let mode = user
                .exec
                .as_ref()
                .and_then(|it| it.interactive_mode.as_ref());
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

/// The context in use.
fn current<'k>(kubeconfig: &'k Kubeconfig, flags: &ConnectFlags) -> Option<&'k Context> {
    let name = flags.context.as_ref();
    let name = name.or(kubeconfig.current_context.as_ref())?;
    let found = kubeconfig.contexts.iter().find(|it| it.name == *name)?;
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
