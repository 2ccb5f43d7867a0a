//! Replaces a key of a running chain. The plan and its progress are stored, so any user can resume an interrupted rotation.

mod plan;

use std::time::Duration;

use chain_cluster::volume_pod;
pub use chain_model::state::rotation::Rotation;
use chain_operate::operate::{ROTATE, hooks};
use chain_plugin_sdk::rotate::{Action, Arguments};
use chain_process::suggestion::{Suggestion, suggest};
use chain_render::run::replace::{ACTIVATE, GENERATE};
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use futures::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::backup::volumes;
use crate::change::{Options, apply_amendment_with};
use crate::operate::cluster_executor::{Amend, Amendment};
use crate::operate::network_hooks::NetworkHooks;
use crate::operate::{health, test_transaction};
use crate::repair::OperatorError;
use crate::stored::ChainContext;
use crate::transaction::{edit_head, exclusive};
use crate::{Engine, Progress, Result, stop};

/// Which key to replace.
pub struct Request<'a> {
    /// The name or ID of the subject that has the key.
    pub name: &'a str,
    /// The name of the key, if the subject has several.
    pub key: Option<&'a str>,
    /// Only makes the plan.
    pub dry_run: bool,
    /// How long a node may take to stop or to become ready.
    pub timeout: Duration,
    /// Receives the plan and the progress.
    pub observer: &'a dyn Fn(Update<'_>) -> Result<(), OperatorError>,
}

/// What a rotation reports.
#[derive(Debug, Clone, Copy)]
pub enum Update<'a> {
    /// The plan. Some steps are done if the rotation resumes.
    Planned(&'a Rotation),
    /// The next step starts.
    Step(&'a Rotation),
    /// A step waits for other parties. The report has their instructions and files.
    Pending(&'a Report),
    /// All steps are done.
    Finished(&'a Rotation),
}

/// Why a key was not replaced.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum RotateError {
    #[error("`{name}` has no replaceable key in this chain\nhint: these have one: {known}")]
    NoKeys { name: String, known: String },
    #[error("{name} has these keys: {known}\nhint: select one with --key")]
    SelectKey { name: String, known: String },
    #[error("key `{key}` of {name} cannot be replaced: {reason}")]
    Refused {
        name: String,
        key: String,
        reason: String,
    },
    #[error("a related rotation is unfinished\nhint: to finish it, run: {0}")]
    Unfinished(Box<Suggestion>),
    #[error("the rotation waits for other parties\nhint: when they have finished, run: {0}")]
    Pending(Box<Suggestion>),
    #[error("the rotation was planned by the service `{0}`, which no longer has the hook `rotate`")]
    HookMissing(String),
    #[error("operation `{0}` is part of a key rotation\nhint: see `kubectl chain rotate --help`")]
    PartOfRotation(String),
    #[error(transparent)]
    Observer(OperatorError),
}

fn command(chain: &ChainContext, name: &str, key: &str) -> Box<Suggestion> {
    Box::new(
        suggest!("rotate", name, "--key", key, "--chain", chain.head.chain)
            .in_namespace(&chain.resolved.namespace),
    )
}

impl Engine {
    /// Replaces a key, or resumes its rotation. If the network took part, checks afterward that it commits.
    pub async fn rotate(
        &self,
        chain: &ChainContext,
        request: &Request<'_>,
        progress: &Progress,
    ) -> Result<()> {
        let notify = |update: Update<'_>| (request.observer)(update).map_err(RotateError::Observer);
        exclusive(async {
            let mut chain = if request.dry_run {
                chain.clone()
            } else {
                self.own(chain, ROTATE, progress).await?
            };
            let subject = plan::subject(&chain, request.name)?.clone();
            let name = format!("{ROTATE} {}", subject.name);
            Box::pin(self.check_may_render(&chain, &name)).await?;
            let mut rotation =
                Box::pin(plan::make(&chain, &subject, request.key, progress)).await?;
            notify(Update::Planned(&rotation))?;
            if request.dry_run {
                return Ok(());
            }
            let options = Options {
                command: Some(name),
                timeout: request.timeout,
                ..Options::default()
            };
            while let Some(step) = rotation.steps.get(rotation.done) {
                notify(Update::Step(&rotation))?;
                let steps = Steps {
                    engine: self,
                    chain: &chain,
                    subject: &subject,
                    rotation: &rotation,
                    options: &options,
                    progress,
                };
                if let Some(report) = Box::pin(steps.run(&step.action)).await? {
                    notify(Update::Pending(&report))?;
                    return Err(RotateError::Pending(command(
                        &chain,
                        &subject.name,
                        &rotation.key,
                    ))
                    .into());
                }
                rotation.done += 1;
                let is_active = rotation
                    .steps
                    .iter()
                    .take(rotation.done)
                    .any(|step| step.action == Action::Activate);
                let recording = edit_head(&chain.store, |head| {
                    head.record_rotation(&subject.id, &rotation);
                    // A key of the whole chain, such as a shared password, certifies no subject.
                    if is_active && subject.parent.is_some() {
                        head.outdate_removed(&subject.id);
                    }
                });
                recording.await?;
                chain = chain.reload(self).await?;
            }
            notify(Update::Finished(&rotation))?;
            if !rotation.service.is_empty() {
                health::wait(&chain, request.timeout, progress).await?;
                Box::pin(test_transaction::wait(&chain, request.timeout, progress)).await?;
            }
            Ok(())
        })
        .await
    }
}

/// Runs the steps of one rotation.
struct Steps<'a> {
    engine: &'a Engine,
    chain: &'a ChainContext,
    subject: &'a Subject,
    rotation: &'a Rotation,
    options: &'a Options,
    progress: &'a Progress,
}

impl Amend for Steps<'_> {
    fn amend(&self, amendment: Amendment) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(self.apply(amendment, false))
    }
}

impl Steps<'_> {
    async fn apply(&self, amendment: Amendment, wait: bool) -> Result<()> {
        let options = Options {
            wait,
            ..self.options.clone()
        };
        Box::pin(apply_amendment_with(
            self.engine,
            self.chain,
            &amendment,
            options,
            self.progress,
        ))
        .await
    }

    /// Returns the hook's report if the step waits for other parties.
    async fn run(&self, action: &Action) -> Result<Option<Report>> {
        let (chain, id) = (self.chain, &self.subject.id);
        let replace = |prefix: &str| {
            Amendment::Renew(
                [(
                    id.clone(),
                    [format!("{prefix}{}", self.rotation.key)].into(),
                )]
                .into(),
            )
        };
        let stopped = |stop: bool| {
            let current = chain.resolved.spec.stopped.clone().unwrap_or_default();
            stop::changed(
                std::slice::from_ref(id),
                stop,
                &current,
                &chain.topology.subjects,
            )
            .map(|stopped| json!({"stopped": stopped}))
        };
        match action {
            Action::Generate => self.amend(replace(GENERATE)).await?,
            Action::Activate => self.amend(replace(ACTIVATE)).await?,
            Action::Stop => {
                self.amend(Amendment::Stop(stopped(true)?)).await?;
                let (connection, workload) = volumes::workload(chain, self.subject).await?;
                volume_pod::wait_stopped(&connection, &workload, self.options.timeout).await?;
            }
            Action::Start => self.apply(Amendment::Spec(stopped(false)?), true).await?,
            Action::Call(step) => return self.call(step).await,
        }
        Ok(None)
    }

    async fn call(&self, step: &Value) -> Result<Option<Report>> {
        let Rotation { key, service, .. } = self.rotation;
        let hook = hooks(&self.chain.services, ROTATE).find(|(owner, _)| owner.key() == *service);
        let hook = hook.ok_or_else(|| RotateError::HookMissing(service.clone()))?;
        let arguments = json!(Arguments {
            subject: self.subject.id.clone(),
            key: key.clone(),
            step: Some(step)
        });
        let network = NetworkHooks::new(self.chain)?;
        let (secrets, executor) = (
            network.secrets(hook, "chain").await?,
            network.executor(self.progress, Some(self)),
        );
        let report = network
            .call(hook, "chain", arguments, secrets, &executor)
            .await?;
        if serde_json::from_str::<Value>(&report.table)
            .is_ok_and(|table| table.get("pending") == Some(&Value::Bool(true)))
        {
            return Ok(Some(report));
        }
        plan::show_notes(hook, &report, self.progress);
        Ok(None)
    }
}
