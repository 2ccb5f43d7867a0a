//! Calls plugin hooks during `create` and `apply`.
//!
//! Hooks run before a subject (such as a node) is added, after it is ready, and before it is removed. Hooks also run during a rolling
//! restart, before and between the restarts of the nodes in a disruption group.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use anyhow::Result;
use chain_operate::operate::ROTATE;
use chain_plugin_sdk::descriptor::Operation;
use futures::future::{join_all, try_join_all};
use serde_json::Value;
use tokio::time::Instant;

use super::cluster_executor::ClusterExecutor;
use crate::event::operation::HookCall;
use crate::event::operation::OperationEvent;
use crate::grants::Grants;
use crate::transaction::edit_head;
use crate::{Event, Progress};
use chain_cluster::Clusters;
use chain_cluster::rights::Right;
use chain_model::state::{Head, ObjectId, Store, StoreError};
use chain_operate::operate::{
    AFTER_CHANGE, AFTER_START, BACKUP, BEFORE_APPLY, BEFORE_CHANGE, BEFORE_RESTART, CHOOSE_OPTIONS,
    CLONE, GATE, HEALTH, HOOKS, METRICS, OBSERVE, OperateError, OperationCall, OperationScope,
    QUORUM, READY, REPAIR, STATUS, TEST, about, hooks, run_operation, serves,
};
use chain_operate::secrets::{Consents, Secrets, SecretsUser};
use chain_render::chain_update::Prepared;
use chain_render::expand::topology;
use chain_render::{Resolved, ResolvedService};
use chain_runtime::Runtime;
use chain_runtime::contract::operate::Report;
use chain_runtime::contract::{Subject, Topology};

impl HookCall {
    fn new((service, operation, subject): (&ResolvedService, &Operation, &str)) -> Self {
        Self {
            operation: operation.name.clone(),
            plugin: service.plugin.name().to_owned(),
            subject: subject.to_owned(),
        }
    }
}

impl fmt::Display for HookCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            operation,
            plugin,
            subject,
        } = self;
        write!(f, "{operation} (plugin {plugin}) for {subject}")
    }
}

/// Everything that is needed to call plugin hooks during one `create` or `apply`.
pub struct HookRun<'a, S> {
    /// The connections to the chain's clusters.
    pub clusters: &'a Clusters,
    /// Where the chain's state is stored.
    pub store: &'a S,
    /// The resolved spec.
    pub resolved: &'a Resolved,
    /// The computed update of the chain.
    pub prepared: &'a Prepared,
    /// The WebAssembly runtime.
    pub runtime: &'a Runtime,
    /// Receives a progress event for each hook call.
    pub progress: &'a Progress,
    /// The granted permissions, by plugin.
    pub granted: &'a Grants,
    /// The user's permissions for plugins to read the secrets of other plugins.
    pub consents: &'a Consents,
    /// The random seed of this command. The random bytes that plugins receive are derived from it.
    pub seed: [u8; 32],
    /// The time limit for each hook call. If set, it overrides the limit that the plugin declares.
    pub timeout: Option<Duration>,
}

impl<S: Store> HookRun<'_, S> {
    /// Returns the IDs of the subjects for which a call of the plugin hook `hook` is still pending.
    pub fn due(&self, hook: &str) -> Vec<String> {
        due(&self.prepared.head, hook)
    }

    /// Calls the plugin hook `hook` for every subject that is waiting for it, and records each finished call in the state record. First
    /// runs the operations that handle many subjects at once. Then runs the operations for single subjects, one at a time. Returns the
    /// number of subjects.
    pub async fn run(&self, hook: &str) -> Result<usize> {
        let due = self.due(hook);
        for (service, operation, whole) in self.covering_operations(hook, &due) {
            self.call(hook, service, operation, whole).await?;
        }
        for subject in &due {
            self.call_about(hook, subject).await?;
            edit_head(self.store, |head| {
                if let Some(record) = head.subjects.get_mut(subject) {
                    record.due.remove(hook);
                }
            })
            .await?;
        }
        Ok(due.len())
    }

    /// Calls the plugin hook `after-start` for each new node that is not stopped. Returns whether any of these nodes has that hook. If the
    /// hook fails, only logs the error, because the hook `after-ready` later does the same work again.
    pub(crate) async fn prepare_new_nodes(
        &self,
        workloads: &[&ObjectId],
        timeout: Duration,
    ) -> bool {
        let nodes = workloads.iter().filter_map(|id| self.subject_of(id));
        let nodes = nodes.filter(|node| {
            !self.prepared.changes.stopped.contains(&node.id)
                && self
                    .operations_about(AFTER_START, &node.id)
                    .next()
                    .is_some()
        });
        let deadline = Instant::now() + timeout.min(Duration::from_hours(1));
        let calls = nodes.map(|node| async move {
            loop {
                let start = Instant::now();
                let Err(error) = self.call_about(AFTER_START, &node.id).await else {
                    return;
                };
                tracing::info!(target: chain_process::log_target::STEP, "{AFTER_START} has failed: {error}");
                // Retry only if the failed call took at least a minute and the deadline has not passed. Such a slow call was probably
                // waiting for a pod that is still pulling its image.
                if start.elapsed() < Duration::from_mins(1) || Instant::now() >= deadline {
                    return;
                }
            }
        });
        !join_all(calls).await.is_empty()
    }

    /// Waits until the chain itself works, which can be later than the moment when its pods are ready. To do so, calls the plugin hook
    /// `ready` for every subject that has this hook.
    pub(crate) async fn wait_until_working(&self) -> Result<(), OperateError> {
        for (service, operation) in self.operations(READY) {
            let own = self.prepared.outcome.subjects.iter();
            for subject in own.filter(|own| !own.foreign && own.kind == about(operation)) {
                self.call(READY, service, operation, &subject.id).await?;
            }
        }
        Ok(())
    }

    /// Calls the plugin hook `after-change` of each service whose options have changed since the last complete rollout.
    pub(crate) async fn await_options(&self) -> Result<(), OperateError> {
        for (service, operation) in self.operations(AFTER_CHANGE) {
            if let Some(before) = self.prepared.applied_options.get(&service.key()) {
                let args = serde_json::json!({"before": before});
                self.call_with(AFTER_CHANGE, (service, operation), "chain", args)
                    .await?;
            }
        }
        Ok(())
    }

    /// The calls that [`run`](Self::run) would make.
    pub fn planned(&self, hook: &str) -> Vec<HookCall> {
        let due = self.due(hook);
        let of_one = due.iter().flat_map(|subject| {
            let calls = self.operations_about(hook, subject);
            calls.map(move |(service, operation)| (service, operation, subject.as_str()))
        });
        let many = self.covering_operations(hook, &due);
        many.into_iter().chain(of_one).map(HookCall::new).collect()
    }

    /// Runs the health check for a workload (`member`) that was just restarted, and records that the check passed. The check is the plugin
    /// hook `gate`.
    pub async fn gate(&self, member: &ObjectId) -> Result<(), OperateError> {
        let Some(subject) = self.subject_of(member) else {
            return Ok(());
        };
        self.call_about(GATE, &subject.id).await?;
        Ok(self.set_gate_due(subject, false).await?)
    }

    /// Records in the chain's state that a workload (`member`) is about to restart and still needs a health check. If this command is
    /// interrupted, the next command finds this record and runs the check.
    pub(crate) async fn record_restart(&self, member: &ObjectId) -> Result<(), StoreError> {
        match self.subject_of(member) {
            Some(subject) => self.set_gate_due(subject, true).await,
            None => Ok(()),
        }
    }

    /// Returns whether an earlier run restarted `member` and was interrupted before the health check passed.
    pub fn is_gate_pending(&self, member: &ObjectId) -> bool {
        let record = self
            .subject_of(member)
            .and_then(|subject| self.prepared.head.subjects.get(&subject.id));
        record.is_some_and(|record| record.due.contains(GATE))
    }

    /// Asks the plugins which of these workloads should restart after all others, such as the current leader. Returns those workloads.
    pub(crate) async fn restarts_last(
        &self,
        members: &[ObjectId],
    ) -> Result<BTreeSet<ObjectId>, OperateError> {
        let asked = members.iter().map(|member| async move {
            let Some(subject) = self.subject_of(member) else {
                return Ok(None);
            };
            for (service, operation) in self.operations_about(BEFORE_RESTART, &subject.id) {
                let report = self
                    .call(BEFORE_RESTART, service, operation, &subject.id)
                    .await?;
                let answer: Value = serde_json::from_str(&report.table).unwrap_or_default();
                if let Some(reason) = answer.get("later").and_then(Value::as_str) {
                    let name = &subject.name;
                    self.progress
                        .emit(OperationEvent::RestartLast { name, reason });
                    return Ok(Some(member.clone()));
                }
            }
            Ok::<_, OperateError>(None)
        });
        let answers = try_join_all(asked).await?;
        Ok(answers.into_iter().flatten().collect())
    }

    async fn set_gate_due(&self, subject: &Subject, is_due: bool) -> Result<(), StoreError> {
        if self.operations_about(GATE, &subject.id).next().is_none() {
            return Ok(());
        }
        edit_head(self.store, |head| {
            if let Some(record) = head.subjects.get_mut(&subject.id) {
                if is_due {
                    record.due.insert(GATE.to_owned());
                } else {
                    record.due.remove(GATE);
                }
            }
        })
        .await?;
        Ok(())
    }

    fn subject_of(&self, workload: &ObjectId) -> Option<&Subject> {
        subject_of(&self.prepared.outcome.subjects, workload)
    }

    /// Returns the operations of a hook, each with its service.
    fn operations<'b>(
        &'b self,
        hook: &'b str,
    ) -> impl Iterator<Item = (&'b ResolvedService, &'b Operation)> {
        hooks(&self.prepared.outcome.services, hook)
    }

    /// Returns the batch operations of a plugin hook. A batch operation handles many subjects, such as nodes, in one call. Skips an
    /// operation if it handles none of the pending subjects in `due`.
    ///
    /// Each entry contains the service, the operation, and the ID of the subject to call the operation on, such as the chain.
    fn covering_operations<'b>(
        &'b self,
        hook: &'b str,
        due: &[String],
    ) -> Vec<(&'b ResolvedService, &'b Operation, &'b str)> {
        self.operations(hook)
            .filter(|(_, operation)| !operation.covers.is_empty())
            .filter(|(_, operation)| due.iter().any(|id| serves(operation, self.kind(id))))
            .filter_map(|(service, operation)| {
                Some((service, operation, self.of_kind(about(operation))?))
            })
            .collect()
    }

    /// Returns the operations of a plugin hook that must be called separately for this subject. Omits the operations that handle many
    /// subjects in one call.
    fn operations_about<'b>(
        &'b self,
        hook: &'b str,
        subject: &'b str,
    ) -> impl Iterator<Item = (&'b ResolvedService, &'b Operation)> {
        self.operations(hook).filter(move |(_, operation)| {
            operation.covers.is_empty() && about(operation) == self.kind(subject)
        })
    }

    /// Returns the kind of a subject, such as `node`. Also works for a subject that was removed from the chain.
    fn kind(&self, subject: &str) -> &str {
        let record = self.prepared.head.subjects.get(subject);
        record.map_or("", |record| record.kind.as_str())
    }

    /// Returns the ID of the only subject of a kind, such as the chain.
    fn of_kind(&self, kind: &str) -> Option<&str> {
        let subjects = &self.prepared.outcome.subjects;
        let found = subjects.iter().find(|subject| subject.kind == kind);
        found.map(|subject| subject.id.as_str())
    }

    /// Calls a plugin hook for one subject. Skips the operations that handle many subjects in one call.
    async fn call_about(&self, hook: &str, subject: &str) -> Result<(), OperateError> {
        for (service, operation) in self.operations_about(hook, subject) {
            self.call(hook, service, operation, subject).await?;
        }
        Ok(())
    }

    /// Calls one operation, and reports its notes.
    async fn call(
        &self,
        hook: &str,
        service: &ResolvedService,
        operation: &Operation,
        subject: &str,
    ) -> Result<Report, OperateError> {
        self.call_with(hook, (service, operation), subject, serde_json::json!({}))
            .await
    }

    async fn call_with(
        &self,
        hook: &str,
        (service, operation): (&ResolvedService, &Operation),
        subject: &str,
        args: Value,
    ) -> Result<Report, OperateError> {
        let head = self
            .store
            .load_head()
            .await
            .ok()
            .flatten()
            .map(|stored| stored.head);
        let topology = self.topology();
        let scope = OperationScope {
            topology: &topology,
            public: &self.prepared.outcome.public,
            head: head.as_ref(),
            granted: self.granted,
            consents: self.consents,
        };
        let executor = ClusterExecutor::new(self.clusters, self.store, self.progress);
        let found = topology.subjects.iter().find(|found| found.id == subject);
        self.progress.emit(OperationEvent::Hook {
            hook,
            call: HookCall::new((service, operation, subject)),
            name: found.map_or(subject, |found| found.name.as_str()),
        });
        let start = OperationCall {
            service,
            services: &self.prepared.outcome.services,
            operation,
            subject,
            args,
            files: Vec::new(),
            seed: self.seed,
            secrets: self
                .secrets(hook, service, operation, head.as_ref(), subject)
                .await?,
        };
        let running = run_operation(start, &scope, self.runtime, &executor);
        // Cancel the operation if it exceeds the time limit. This is safe at any step, because the hook remains pending in the chain's
        // state and runs again later.
        let timeout = self.timeout.unwrap_or(Duration::MAX);
        let report =
            tokio::time::timeout(timeout, running)
                .await
                .map_err(|_| OperateError::Timeout {
                    operation: operation.name.clone(),
                    plugin: service.plugin.name().to_owned(),
                    subject: subject.to_owned(),
                    after: timeout,
                })??;
        for note in &report.notes {
            let plugin = service.plugin.name();
            self.progress.emit(Event::PluginNote {
                plugin,
                note: note.clone().into(),
            });
        }
        Ok(report)
    }

    /// Reads the secrets that a plugin hook may use. The hooks `gate`, `before-restart` and `ready` get no secrets, so that `apply` does
    /// not need to read private keys.
    async fn secrets(
        &self,
        hook: &str,
        service: &ResolvedService,
        operation: &Operation,
        head: Option<&Head>,
        subject: &str,
    ) -> Result<Secrets, StoreError> {
        let Some(head) = head.filter(|_| ![GATE, BEFORE_RESTART, READY].contains(&hook)) else {
            return Ok(Secrets::default());
        };
        Secrets::of_operation(
            self.store,
            head,
            &self.prepared.outcome.public,
            &self.prepared.outcome.subjects,
            &SecretsUser {
                service,
                operation,
                subject,
                consents: self.consents,
            },
        )
        .await
    }

    /// Returns the chain's topology without the subjects that were removed. So a plugin hook that is called for a removed node sees only
    /// the remaining subjects.
    fn topology(&self) -> Topology {
        topology(self.resolved, self.prepared.outcome.subjects.clone())
    }
}

/// Returns the RBAC permissions on pods that the plugin hooks of these services need during an apply. Hooks forward ports, run commands in
/// containers, read logs and wait for pods. A stream into a pod starts with an HTTP GET. Depending on the API server, that request needs
/// `get`, `create` or both.
pub fn pod_rights(services: &[ResolvedService]) -> BTreeSet<Right> {
    let mut rights = BTreeSet::new();
    // Skip the following plugin hooks, because an apply can succeed without them and so needs no permissions for them. For example, if the
    // nodes cannot be queried, the list of voters is read from the stored state. The result of such a hook can be required only when
    // options change.
    let optional = [
        AFTER_CHANGE,
        BACKUP,
        BEFORE_APPLY,
        BEFORE_CHANGE,
        CHOOSE_OPTIONS,
        CLONE,
        HEALTH,
        METRICS,
        OBSERVE,
        QUORUM,
        REPAIR,
        ROTATE,
        STATUS,
        TEST,
    ];
    for hook in HOOKS.into_iter().filter(|hook| !optional.contains(hook)) {
        for (_, operation) in hooks(services, hook) {
            rights.extend(Right::each("", "pods", &["get"]));
            rights.extend(Right::each("", "pods/portforward", &["get", "create"]));
            if !operation.exec.is_empty() {
                rights.extend(Right::each("", "pods/exec", &["get", "create"]));
                rights.extend(Right::each("", "pods/log", &["get"]));
            }
        }
    }
    rights
}

/// Returns the subject that owns a workload. Workloads in different namespaces may have the same name.
pub fn subject_of<'a>(subjects: &'a [Subject], workload: &ObjectId) -> Option<&'a Subject> {
    let name = format!("{}/{}", workload.kind.to_lowercase(), workload.name);
    subjects.iter().find(|subject| {
        subject.namespace == workload.namespace
            && subject.workload.as_deref() == Some(name.as_str())
    })
}

/// Returns the IDs of the subjects for which a call of the plugin hook `hook` is still pending.
pub fn due(head: &Head, hook: &str) -> Vec<String> {
    head.subjects
        .iter()
        .filter(|(_, record)| record.due.contains(hook))
        .map(|(id, _)| id.clone())
        .collect()
}
