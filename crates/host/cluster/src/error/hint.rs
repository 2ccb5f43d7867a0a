//! Hints that suggest the next step after an error.

use super::ClusterError;
use super::conflict::conflict_hint;
use chain_process::suggestion::{Suggestion, suggest};
use chain_process::text::{LINE, compose};

impl ClusterError {
    /// Returns a hint that tells the user what to do next. Returns `None` if no advice fits all cases of this error. The hint has one or
    /// more lines and no final period.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::NoKubeconfig { .. } => {
                Some("set KUBECONFIG or pass --kubeconfig; to render without a cluster, use --dry-run=client".into())
            }
            Self::UnknownContext { .. } | Self::NoCurrentContext { .. } => {
                Some(format!("pass --context; to list the contexts, run: {}", Suggestion::kubectl(["config", "get-contexts"])))
            }
            Self::Unreachable { server, .. } | Self::Timeout { server, .. } => Some(format!(
                "check that {server} is the right server (see --context, --server); to test the connection, run: {}",
                Suggestion::kubectl(["version"])
            )),
            Self::CredentialPlugin { command, install_hint, source } if source.is_missing_executable() => {
                let fallback = || format!("install {command:?}, or correct `exec.command` in the kubeconfig");
                Some(install_hint.clone().unwrap_or_else(fallback))
            }
            Self::Unauthorized { .. } => {
                Some("log in again (the token or certificate may have expired), or pass --context or --token".into())
            }
            Self::Forbidden(denial) => Some(compose!(
                "ask an administrator for these permissions:{LINE}{}",
                crate::rights::role_yaml("kubectl-chain", &denial.namespace, [denial.right()])
            )),
            Self::FieldConflict { conflicts, .. } => Some(conflict_hint(conflicts)),
            Self::UnknownCluster { cluster } => {
                Some(format!("add the cluster to chain.yaml: clusters: {{{cluster}: {{context: NAME}}}}"))
            }
            Self::InCluster { source, .. } | Self::HomeForbidden { source, .. } => source.hint(),
            Self::HomeInOtherCluster { home, .. } => Some(home.hint()),
            Self::HomeMissing { chain, home, .. } => Some(chain_model::state::Head::lost_state_hint(chain, home)),
            Self::WrongCluster { context, .. } => Some(format!(
                "change context {context:?} in the kubeconfig so that it points to the original cluster"
            )),
            Self::DuplicateCluster { .. } => Some(
                "give each cluster its own context or namespace; a chain in a single cluster needs no entry under `clusters`".into(),
            ),
            Self::NotOwnedByChain { .. } => Some(
                "choose another name for the chain, delete the object, or pass --adopt to take it over".into(),
            ),
            Self::OwnedByOtherChain { hint, .. } => Some(hint.clone()),
            Self::Terminating { what, namespace, .. } => Some(format!(
                "find what blocks the deletion with `{}`, then run the same command again",
                Suggestion::kubectl(["describe", what]).in_namespace(namespace)
            )),
            Self::NotReady { .. } | Self::ManyNotReady { .. } | Self::GroupStopped { .. } | Self::HealthGate { .. } => {
                Some("fix the cause, then run the same command again to resume".into())
            }
            Self::ContainerFailed(failed) => Some(format!(
                "fix the cause, then run the same command again; for the full output, run: {}",
                Suggestion::kubectl(["logs", &failed.pod, "-c", &failed.container]).in_namespace(&failed.namespace)
            )),
            Self::DeletedWhileWaiting { chain, .. } => Some(format!("to recreate the workload, run: {}", suggest!("apply", chain))),
            Self::Conflict { .. } | Self::ServerFailure { .. } => Some("run the same command again".into()),
            Self::Refused { .. } if self.is_about_node_ports() => {
                Some("choose another first port with --expose-port".into())
            }
            Self::Lock(error) => error.hint(),
            Self::Store(error) => error.hint(),
            Self::Multiple(errors) => {
                let mut hints: Vec<String> = errors.iter().filter_map(Self::hint).collect();
                hints.sort();
                hints.dedup();
                (!hints.is_empty()).then(|| LINE.join(hints))
            }
            _ => None,
        }
    }
}
