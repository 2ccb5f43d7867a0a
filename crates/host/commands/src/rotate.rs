//! Replaces a key of a running chain. The plan and its progress are stored, so any user can resume an interrupted rotation.

pub mod erase;
mod external;
mod plan;

pub use self::erase::erase_key;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::volume_pod;
use chain_diagnostic::{Diagnose, Suggestion};
use chain_model::finding::rotate_command;
pub use chain_model::state::rotation::Rotation;
use chain_operate::operate::{ROTATE, hooks};
use chain_plugin_sdk::rotate::{Action, Arguments};
use chain_render::run::replace::{ACTIVATE, GENERATE};
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use futures::future::LocalBoxFuture;
use serde_json::{Value, json};

use crate::backup::volumes;
use chain_engine::change::{Options, apply_amendment_with, with_descendants};
use chain_engine::consent::OperatorError;
use chain_engine::consent::Step;
use chain_engine::journal::edit_journal;
use chain_engine::operate::cluster_executor::{Amend, Amendment};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::operate::{health, test_transaction};
use chain_engine::stored::ChainContext;
use chain_engine::transaction::{edit_head, exclusive};
use chain_engine::{Engine, Progress};

/// Which key to replace.
pub struct Request<'a> {
    /// The name or ID of the subject that has the key.
    pub name: &'a str,
    /// The name of the key, if the subject has several.
    pub key: Option<&'a str>,
    /// If true, only plans the rotation, and changes nothing.
    pub dry_run: bool,
    /// How long a node may take to stop or to become ready.
    pub timeout: Duration,
    /// Receives the plan and the progress.
    pub observer: &'a dyn Fn(Update<'_>) -> Result<(), OperatorError>,
    /// The plugin options that identify the next external key, as names and values. An empty value removes an option.
    pub key_options: &'a [(String, String)],
}

/// What a rotation reports.
#[derive(Debug, Clone, Copy)]
pub enum Update<'a> {
    /// The rotation has been planned. If an interrupted rotation is being resumed, some steps of the plan are already done.
    Planned(&'a Rotation),
    /// The next step starts.
    Step(&'a Rotation),
    /// A step has produced instructions or files for other parties. If the rotation must wait for these parties, the call then fails with
    /// [`RotateError::Pending`].
    Pending(&'a Report),
    /// All steps are done.
    Finished(&'a Rotation),
}

/// Why a key was not replaced.
#[derive(Debug, thiserror::Error, Diagnose)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum RotateError {
    #[error("`{name}` has no replaceable key in this chain")]
    #[hint("nodes and services with a replaceable key: {known}")]
    NoKeys { name: String, known: String },
    #[error("{name} has these keys: {known}")]
    #[hint("select one with --key")]
    SelectKey { name: String, known: String },
    #[error("key `{key}` of {name} cannot be replaced: {reason}")]
    Refused {
        name: String,
        key: String,
        reason: String,
    },
    #[error("a related rotation is unfinished")]
    #[hint("to finish it, run: {0}")]
    Unfinished(Box<Suggestion>),
    #[error("the rotation waits for other parties")]
    #[hint("when they have finished, run: {0}")]
    Pending(Box<Suggestion>),
    #[error("the rotation was planned by the service `{0}`, which no longer has the hook `rotate`")]
    HookMissing(String),

    #[error(transparent)]
    Observer(OperatorError),
    #[error("the key of {name} is external: {location}")]
    #[hint("create the next key there, and run: {command}")]
    NeedsNextKey {
        name: String,
        location: String,
        command: Box<Suggestion>,
    },
}

fn command(chain: &ChainContext, name: &str, key: &str) -> Box<Suggestion> {
    Box::new(rotate_command(name, key, &chain.head.chain).in_namespace(&chain.resolved.namespace))
}

/// Replaces a key with a new key, or resumes an interrupted rotation. If a plugin took part in the rotation, finally checks that the
/// network can still commit transactions.
pub async fn run(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request<'_>,
    progress: &Progress,
) -> Result<()> {
    let notify = |update: Update<'_>| (request.observer)(update).map_err(RotateError::Observer);
    exclusive(async {
        let mut chain = if request.dry_run {
            chain.clone()
        } else {
            engine.own(chain, ROTATE, progress).await?
        };
        let subject = plan::subject(&chain, request.name)?.clone();
        let name = format!("{ROTATE} {}", subject.name);
        Box::pin(engine.check_may_render(&chain, &name)).await?;
        let mut rotation = Box::pin(plan::make(&chain, &subject, request.key, progress)).await?;
        let next_key = Box::pin(external::next_key(
            engine,
            &chain,
            &subject,
            request.key_options,
            &mut rotation,
        ))
        .await?;
        if next_key.is_some() {
            for step in rotation
                .steps
                .iter_mut()
                .filter(|step| step.action == Action::Generate)
            {
                "store the new public key".clone_into(&mut step.says);
            }
        }
        notify(Update::Planned(&rotation))?;
        if rotation.done == 0 {
            let action = format!("the rotation of key `{}` of {}", rotation.key, subject.name);
            let effect = "retires the old key; your existing backups lack the new key";
            let step = Step::one_way(action, vec![effect.to_owned()]);
            engine.consent.guard(step, progress).await?;
        }
        if request.dry_run {
            return Ok(());
        }
        let options = Options {
            command: Some(name),
            timeout: request.timeout,
            ..Options::default()
        };
        if chain.head.next_key(&subject.id) != next_key {
            let recording = edit_head(&chain.store, |head| {
                head.set_next_key(&subject.id, next_key.as_ref());
                // If a rotation is unfinished, restart it with the newly selected key.
                if head.rotations().any(|(id, _)| id == subject.id) {
                    head.record_rotation(&subject.id, &rotation);
                }
            });
            recording.await?;
            chain = chain.reload(engine).await?;
        }
        let (resumed_at, mut files) = (rotation.done, None);
        while let Some(step) = rotation.steps.get(rotation.done) {
            notify(Update::Step(&rotation))?;
            let steps = Steps {
                engine,
                chain: &chain,
                subject: &subject,
                rotation: &rotation,
                options: &options,
                progress,
            };
            if let Some(report) = Box::pin(steps.run(&step.action)).await? {
                if is_pending(&report) {
                    notify(Update::Pending(&report))?;
                    return Err(RotateError::Pending(command(
                        &chain,
                        &subject.name,
                        &rotation.key,
                    ))
                    .into());
                }
                files = Some(report);
            }
            if matches!(step.action, Action::Call(_)) {
                Box::pin(steps.update_budgets(rotation.done == resumed_at)).await?;
            }
            let next = Rotation {
                done: rotation.done + 1,
                ..rotation.clone()
            };
            let is_last = next.done == next.steps.len();
            if is_last && next.keeps_stopped() {
                // The plugin's plan ends with the node still stopped. Add the node to the spec's list of stopped nodes, so that it
                // stays stopped.
                steps.amend(Amendment::Stop(steps.stopped(true)?)).await?;
            }
            rotation = next;
            let recording = edit_head(&chain.store, |head| {
                head.edit_journal(|journal| {
                    journal
                        .rotations
                        .insert(subject.id.clone(), rotation.clone());
                });
                if is_last {
                    head.set_next_key(&subject.id, None);
                }
                // Once the new key is active, mark the keys of this subject's removed children as outdated, because the old key
                // certified them. Skip this for a chain-wide key, such as a shared password, which does not certify other keys.
                if rotation.is_active() && subject.parent.is_some() {
                    head.outdate_removed(&subject.id);
                }
            });
            recording.await?;
            chain = chain.reload(engine).await?;
        }
        if let Some(report) = &files {
            notify(Update::Pending(report))?;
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

    /// Runs one step of the rotation. Returns the plugin's report if the step must wait for other parties, or has produced files for them.
    async fn run(&self, action: &Action) -> Result<Option<Report>> {
        let id = &self.subject.id;
        let replace = |prefix: &str| {
            Amendment::Renew(
                [(
                    id.clone(),
                    [format!("{prefix}{}", self.rotation.key)].into(),
                )]
                .into(),
            )
        };
        // Stop the node again, because the user may have started it since an earlier run.
        if self.rotation.keeps_stopped() && !self.chain.head.journal().rotating.contains(id) {
            Box::pin(self.stop()).await?;
        }
        match action {
            Action::Generate => self.amend(replace(GENERATE)).await?,
            Action::Activate => match self.chain.head.next_key(id) {
                Some(next) => {
                    let entries = [format!("{ACTIVATE}{}", self.rotation.key)];
                    let request = external::activation(
                        self.chain,
                        self.subject,
                        &next,
                        &entries,
                        self.options.clone(),
                    )
                    .await?;
                    let plan = Box::pin(self.engine.plan(request, self.progress)).await?;
                    Box::pin(self.engine.apply(plan, self.progress)).await?;
                }
                None => self.amend(replace(ACTIVATE)).await?,
            },
            Action::Stop => Box::pin(self.stop()).await?,
            Action::Start => self.start().await?,
            Action::Call(step) => return self.call(step).await,
        }
        Ok(None)
    }

    /// Returns a merge patch for the spec's list of stopped nodes. The patch adds this node to the list if `stop` is true, and removes the
    /// node if `stop` is false.
    fn stopped(&self, stop: bool) -> Result<Value> {
        let current = self.chain.resolved.spec.stopped.clone().unwrap_or_default();
        let stopped = chain_engine::stop_list::changed(
            std::slice::from_ref(&self.subject.id),
            stop,
            &current,
            &self.chain.topology.subjects,
        )?;
        Ok(json!({"stopped": stopped}))
    }

    /// Stops the node for the rotation. Also records this in the chain's journal, so that no cleanup or rollout starts the node too early.
    async fn stop(&self) -> Result<()> {
        let (chain, id) = (self.chain, &self.subject.id);
        self.engine
            .pause(
                chain,
                std::slice::from_ref(id),
                None,
                self.options.clone(),
                self.progress,
            )
            .await?;
        let nodes = with_descendants(chain, id)?;
        let holding = edit_journal(&chain.store, |journal| {
            journal.paused.retain(|id, _| !nodes.contains(id));
            journal.rotating.extend(nodes.clone());
            journal.rotations.insert(id.clone(), self.rotation.clone());
        });
        holding.await?;
        let (connection, workload) = volumes::workload(chain, self.subject).await?;
        Ok(volume_pod::wait_stopped(&connection, &workload, self.options.timeout).await?)
    }

    /// Starts the node with its new configuration. Also removes the node from the spec's list of stopped nodes. The user may have added it
    /// to that list.
    async fn start(&self) -> Result<()> {
        let nodes = with_descendants(self.chain, &self.subject.id)?;
        let releasing = edit_journal(&self.chain.store, |journal| {
            journal
                .awaiting_rollout
                .extend(journal.rotating.extract_if(.., |id| nodes.contains(id)));
        });
        releasing.await?;
        self.apply(Amendment::Spec(self.stopped(false)?), true)
            .await
    }

    /// Updates the disruption budgets if a plugin hook has changed the voters. `is_repeated` means that an interrupted command may already
    /// have run this step and changed the voters. In that case, the budgets are updated even if no change is detected.
    ///
    /// Does nothing while the new key is not active yet, or while the node must stay stopped. A later step then updates the budgets.
    async fn update_budgets(&self, is_repeated: bool) -> Result<()> {
        let mut remaining = self.rotation.steps.iter().skip(self.rotation.done);
        if self.rotation.keeps_stopped()
            || (!self.rotation.is_active() && remaining.any(|step| step.action == Action::Activate))
        {
            return Ok(());
        }
        let after = self.chain.reload(self.engine).await?;
        let old = NetworkHooks::new(self.chain)?.quorums(&[]).await?;
        if is_repeated || old != NetworkHooks::new(&after)?.quorums(&[]).await? {
            self.amend(Amendment::Spec(json!({}))).await?;
        }
        Ok(())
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
        if is_pending(&report) {
            return Ok(Some(report));
        }
        plan::show_notes(hook, &report, self.progress);
        Ok((!report.files.is_empty()).then(|| Report {
            text: String::new(),
            table: String::new(),
            notes: Vec::new(),
            files: report.files,
        }))
    }
}

fn is_pending(report: &Report) -> bool {
    serde_json::from_str::<Value>(&report.table)
        .is_ok_and(|table| table.get("pending") == Some(&Value::Bool(true)))
}
