//! `kubectl chain repair`: brings back nodes that lost their data or whose data no longer matches the network.

mod node_steps;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use chain_plugin_sdk::repair::{Arguments, Plan};
use clap::Args;
use serde_json::json;
use tokio::time::Instant;

use self::node_steps::NodeSteps;
use super::Context;
use super::shared::chain_context::ChainContext;
use super::shared::change::{Change, ready_nodes, run_stored};
use super::shared::network_hooks::{NetworkHooks, ServiceOperation};
use super::shared::{health, lost_volumes, node_arguments, question};
use crate::commands::shared::cluster_executor::blocking_amend;
use crate::ui::{Printer, sanitize};
use chain_cluster::Connection;
use chain_cluster::status::repair_command;
use chain_cluster::wait::{WaitCondition, WaitTarget, wait};
use chain_model::state::store::update_head;
use chain_model::state::{Head, StoreError};
use chain_process::suggestion::suggest;
use chain_render::operate::{GATE, REPAIR, about, hooks};
use chain_render::secrets::Secrets;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;

/// How long a node gets to start on a new volume before plugins examine it. Some nodes cannot start until they are repaired.
const FIRST_START: Duration = Duration::from_secs(20);
/// How long the network gets to become healthy once the repaired nodes have caught up.
const SETTLE: Duration = Duration::from_mins(1);

/// Repair a node that lost its volume or whose data is unusable
///
/// The command recreates a missing PVC and then runs the steps that the
/// consensus requires. For example, the node rejoins its channels or gets a new
/// Raft ID. The command prints its plan first, and asks for confirmation if any
/// data cannot be recovered.
///
/// Unusable data is moved to the .discarded directory on its volume. The
/// command is idempotent: if it is interrupted, run it again. The exit code is
/// 1 if the network is still unhealthy after the repair.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Preview a repair
  kubectl chain repair node2 --dry-run

  # Repair two nodes, one at a time, without confirmation
  kubectl chain repair node2 node3 --chain test-chain -y")]
pub struct Repair {
    /// Nodes to repair, optionally after the chain name
    #[arg(value_name = "NODE", required = true)]
    pub nodes: Vec<String>,
    /// Name of the chain, if the namespace has more than one
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Print the plan and change nothing
    #[arg(long)]
    pub dry_run: bool,
    /// Accept the data loss that the plan lists
    #[arg(short, long)]
    pub yes: bool,
    /// How long a node may take to stop or to become ready, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = super::logs::parse_duration)]
    pub timeout: Duration,
    /// Stop the node for the repair even if the chain loses quorum
    #[arg(long)]
    pub allow_quorum_loss: bool,
    /// Image with sh, used to move data (default: the node's image)
    #[arg(long, value_name = "IMAGE")]
    pub image: Option<String>,
    /// Load a plugin from a .wasm file; may be repeated
    #[arg(long = "plugin", value_name = "FILE.wasm")]
    pub plugins: Vec<PathBuf>,
}

impl Repair {
    /// Repairs the nodes one after the other, and then checks the network.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        for path in &self.plugins {
            context.engine.catalog.add_file(path)?;
        }
        let connection = Connection::open(&context.engine.connect).await?;
        let name = self.chain.as_deref();
        let chain =
            ChainContext::read_for_arguments(context, &connection, name, &self.nodes).await?;
        for node in self.selected_nodes(&chain)? {
            let mut repair = NodeRepair {
                command: &self,
                context,
                node,
                chain: chain.reload(context).await?,
                printed: BTreeSet::new(),
            };
            Box::pin(repair.run()).await?;
        }
        if !self.dry_run {
            let chain = chain.reload(context).await?;
            health::wait(&chain, self.timeout.min(SETTLE), &context.printer).await?;
        }
        Ok(true)
    }

    fn selected_nodes<'a>(&self, chain: &'a ChainContext) -> anyhow::Result<Vec<&'a Subject>> {
        let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
        let status = suggest!("status", name).in_namespace(home);
        let hint = format!("to list the nodes, run: {status}");
        let words = node_arguments::without_chain(&self.nodes, &chain.head);
        if words.is_empty() {
            bail!("`{name}` is a chain; specify the node to repair\nhint: {hint}");
        }
        let find = |word: &String| {
            let id = chain_render::stopped::find(word, &chain.topology.subjects)?;
            let node = chain.nodes().find(|node| node.id == id);
            node.with_context(|| format!("`{word}` is not a node\nhint: {hint}"))
        };
        words.iter().map(find).collect()
    }
}

/// The repair of one node.
struct NodeRepair<'a> {
    command: &'a Repair,
    context: &'a Context,
    node: &'a Subject,
    /// Read again after each change.
    chain: ChainContext,
    /// The lines of the plan that the user has seen.
    printed: BTreeSet<String>,
}

impl NodeRepair<'_> {
    async fn run(&mut self) -> anyhow::Result<()> {
        let (node, printer) = (self.node, &self.context.printer);
        let missing = lost_volumes::of_node(&self.chain, &node.id).await?;
        if !missing.is_empty() {
            // The user sees the losses before the node starts on an empty volume.
            self.review(&missing).await?;
            if self.command.dry_run {
                return Ok(());
            }
            self.create_volumes().await?;
        }
        let needed = self.review(&BTreeSet::new()).await?;
        if self.command.dry_run {
            if self.printed.is_empty() {
                printer.line(&format!("{} needs no repair", node.name))?;
            }
            return Ok(());
        }
        let has_actions = !needed.is_empty();
        for index in needed {
            let report = self.call(index, false, &BTreeSet::new()).await?;
            let table = String::new();
            let is_unfinished = !report.files.is_empty();
            super::run::show(&Report { table, ..report }, printer)?;
            if is_unfinished {
                bail!(
                    "the repair of {} cannot continue until other parties act on that file\nhint: when they are done, run: {}",
                    node.name,
                    self.command_line()
                );
            }
            self.chain = self.chain.reload(self.context).await?;
        }
        self.steps().start(&self.chain).await?;
        if has_actions {
            self.steps().apply_remembered_state(&self.chain).await?;
        }
        self.chain = self.chain.reload(self.context).await?;
        self.wait_until_ready(self.command.timeout).await?;
        self.wait_until_caught_up().await?;
        if !self.chain.head.lost_volumes(&node.id).is_empty() {
            let marking = update_head(&self.chain.store, |head: &mut Head| {
                head.mark_repaired(&node.id);
                Ok::<(), StoreError>(())
            });
            marking.await?;
        }
        let outcome = if self.printed.is_empty() {
            "needs no repair"
        } else {
            "repaired"
        };
        Ok(printer.line(&format!("{} {outcome}", node.name))?)
    }

    /// The hooks of one name for this node.
    fn hooks<'b>(&'b self, hook: &'b str) -> impl Iterator<Item = ServiceOperation<'b>> {
        let all = hooks(&self.chain.services, hook);
        all.filter(|(_, operation)| about(operation) == self.node.kind)
    }

    fn steps(&self) -> NodeSteps<'_> {
        NodeSteps {
            command: self.command,
            context: self.context,
            node: self.node,
        }
    }

    /// Prints the plan, and asks the user to accept its losses. Returns the positions of the `repair` hooks that have actions.
    async fn review(&mut self, missing: &BTreeSet<String>) -> anyhow::Result<Vec<usize>> {
        let volumes = missing.iter();
        let mut whole = Plan {
            actions: volumes
                .map(|name| format!("create an empty PVC for volume {name}"))
                .collect(),
            losses: Vec::new(),
        };
        let mut needed = Vec::new();
        for index in 0..self.hooks(REPAIR).count() {
            let report = self.call(index, true, missing).await?;
            let plan: Plan = serde_json::from_str(&report.table)
                .context("a plugin returned an invalid repair plan")?;
            if !plan.actions.is_empty() {
                needed.push(index);
            }
            whole.actions.extend(plan.actions);
            whole.losses.extend(plan.losses);
        }
        if self.chain.stopped()?.contains(&self.node.id) {
            whole.actions.push("start the node".to_owned());
        }
        let has_new_losses = self.print_new("cannot be recovered", &whole.losses)?;
        self.print_new("plan", &whole.actions)?;
        if has_new_losses && !self.command.yes && !self.command.dry_run {
            self.confirm()?;
        }
        Ok(needed)
    }

    /// Prints the lines that the user has not seen. Returns whether there were any.
    fn print_new(&mut self, label: &str, lines: &[String]) -> anyhow::Result<bool> {
        let before = self.printed.len();
        for line in lines {
            let line = format!("{}: {label}: {}", self.node.name, sanitize::one_line(line));
            if self.printed.insert(line.clone()) {
                self.context.printer.line(&line)?;
            }
        }
        self.context.printer.flush()?;
        Ok(self.printed.len() > before)
    }

    fn command_line(&self) -> String {
        let chain = &self.chain;
        repair_command(
            &self.node.name,
            &chain.head.chain,
            &chain.resolved.namespace,
        )
    }

    fn confirm(&self) -> anyhow::Result<()> {
        let (name, command) = (&self.node.name, self.command_line());
        let refusal =
            format!("{name} was not repaired\nhint: to accept the data loss, run: {command} -y");
        let question = format!("Repair {name} and accept this loss? [y/N]");
        let answer = question::ask(&self.context.printer, &question, &refusal)?;
        if !["y", "yes"].contains(&answer.to_lowercase().as_str()) {
            bail!(refusal);
        }
        Ok(())
    }

    /// Applies the stored spec, which creates the missing PVCs and records the loss.
    async fn create_volumes(&mut self) -> anyhow::Result<()> {
        let change = Change {
            timeout: self.command.timeout,
            command: self.steps().revision_name(),
            ..Change::plain()
        };
        Box::pin(run_stored(self.context, self.chain.file().await?, &change)).await?;
        self.chain = self.chain.reload(self.context).await?;
        // The plugins examine a node that does not start, too.
        let _ = self.wait_until_ready(FIRST_START).await;
        Ok(())
    }

    /// Calls the `repair` hook at `index`. Only a call without `plan` may change the chain.
    async fn call(
        &self,
        index: usize,
        plan: bool,
        missing: &BTreeSet<String>,
    ) -> anyhow::Result<Report> {
        let (chain, id) = (&self.chain, &self.node.id);
        let hook = self.hooks(REPAIR).nth(index);
        let hook = hook.context("the chain's plugins changed during the repair")?;
        let nodes: Vec<Subject> = chain.nodes().cloned().collect();
        let ready = ready_nodes(&chain.clusters, &chain.head.chain, &nodes).await?;
        let args = Arguments {
            plan,
            ready: ready.into_iter().collect(),
            lost_volumes: chain
                .head
                .lost_volumes(id)
                .union(missing)
                .cloned()
                .collect(),
        };
        let network = NetworkHooks::new(chain)?;
        let secrets = network.secrets(hook, id).await?;
        let (steps, silent) = (self.steps(), Printer::silent());
        let executor = if plan {
            network.executor(&silent, None)
        } else {
            let amend = blocking_amend(|amendment| steps.carry_out(chain, amendment));
            network.executor(&self.context.printer, Some(amend))
        };
        network
            .call(hook, id, json!(args), secrets, &executor)
            .await
    }

    async fn wait_until_ready(&self, timeout: Duration) -> anyhow::Result<()> {
        let node = self.node;
        let workload = node.workload.as_deref().unwrap_or_default();
        let Some(name) = workload.strip_prefix("statefulset/") else {
            return Ok(());
        };
        let connection = self.chain.clusters.of(&node.cluster)?;
        let target = WaitTarget::StatefulSet(name.to_owned());
        let ready = wait(
            connection,
            &node.namespace,
            &target,
            WaitCondition::Ready,
            timeout,
        );
        ready.await.map_err(|error| {
            anyhow::anyhow!(
                "{error}\nhint: to see the logs, run: {}",
                suggest!(
                    "logs",
                    node.name,
                    "--chain",
                    self.chain.head.chain,
                    "--tail",
                    "20"
                )
                .in_namespace(&self.chain.resolved.namespace)
            )
        })
    }

    /// Runs the health checks that follow a restart. They wait until the node has the blocks of the others.
    async fn wait_until_caught_up(&self) -> anyhow::Result<()> {
        let network = NetworkHooks::new(&self.chain)?;
        let executor = network.executor(&self.context.printer, None);
        // Syncing a whole ledger can take long, so the plugin's own limit applies unless the user typed one.
        let deadline = self
            .context
            .engine
            .hook_timeout
            .map(|limit| Instant::now() + limit);
        for hook in self.hooks(GATE) {
            let call = network.call(
                hook,
                &self.node.id,
                json!({}),
                Secrets::default(),
                &executor,
            );
            match deadline {
                None => call.await?,
                Some(deadline) => tokio::time::timeout_at(deadline, call)
                    .await
                    .with_context(|| {
                        format!("{} has not caught up with the other nodes", self.node.name)
                    })??,
            };
        }
        Ok(())
    }
}
