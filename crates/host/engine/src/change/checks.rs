//! Runs the preflight checks in each cluster before anything is written. They cover permissions, quotas, admission control, and
//! conflicts with other chains, such as node ports that are in use.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use anyhow::Result;
use chain_cluster::preflight::{self, ClaimChecks, Finding, NamespaceState, Severity};
use chain_cluster::{ClusterError, Connection, network_policy, platform};
use chain_diagnostic::{Diagnose, Diagnostic, text};
use chain_model::finding::Code;
use chain_model::state::{Head, Phase};
use chain_render::chain_update::Prepared;
use chain_render::exclusive::is_node_port;
use chain_runtime::flags::kebab;
use futures::future::{join3, try_join, try_join_all};
use tokio::task::JoinHandle;

use super::free_values;
use super::free_values::Replacement;
use super::part::Part;
use super::{ChangeError, Plan};
use crate::Progress;
use crate::event::change::ChangeEvent;
use crate::operate::hooks::pod_rights;

/// A background task that reads the state of the chain's primary namespace.
pub(super) type NamespaceTask = JoinHandle<Result<NamespaceState, ClusterError>>;

/// The state of each namespace, by (cluster, name).
pub(super) type NamespaceStates = BTreeMap<(String, String), NamespaceState>;

/// The checks of one plan.
pub(super) struct ClusterChecks<'a> {
    plan: &'a Plan,
    progress: &'a Progress,
    /// Findings about default values, such as node ports, that another chain already uses. The command may choose unused values
    /// instead.
    replaceable: Vec<Finding>,
}

impl<'a> ClusterChecks<'a> {
    pub fn new(plan: &'a Plan, progress: &'a Progress) -> Self {
        Self {
            plan,
            progress,
            replaceable: Vec::new(),
        }
    }

    /// Checks each cluster, and returns the state of the namespaces. Another chain may already use one of the plan's default values,
    /// such as a node port. In that case, also returns unused values to try instead.
    pub async fn run(
        mut self,
        primary: NamespaceTask,
    ) -> Result<(NamespaceStates, Option<Replacement>)> {
        let plan = self.plan;
        plan.request.attempts.report_choices(self.progress);
        let mut primary = Some(primary);
        let mut states = NamespaceStates::new();
        for part in &plan.parts {
            let primary = primary.take().filter(|_| part.cluster.is_empty());
            for (name, state) in self.check_part(part, primary).await? {
                states.insert((part.cluster.clone(), name), state);
            }
        }
        if self.replaceable.is_empty() {
            return Ok((states, None));
        }
        Ok((
            states,
            Some(free_values::choose_free_values(plan, &self.replaceable).await?),
        ))
    }

    /// Checks one cluster, and returns the state of its namespaces.
    async fn check_part(
        &mut self,
        part: &Part,
        primary: Option<NamespaceTask>,
    ) -> Result<BTreeMap<String, NamespaceState>> {
        let (prepared, connection) = (&self.plan.prepared, &part.connection);
        let plan = self.plan.apply_plan(part);
        let claims = new_claims(prepared);
        let makes_vaults = !prepared.outcome.vaults.is_empty();
        // The two groups of checks only read from the cluster, so run them concurrently. The findings of the first group are reported
        // first.
        let first = async {
            // Skip these checks for scheduled tasks, and for requests that only stop or start nodes. Such requests reserve no new
            // values, such as node ports. They also need fewer permissions than a full apply.
            if self.plan.request.is_scheduled || self.plan.request.scaled.is_some() {
                return Ok(Vec::new());
            }
            let (mut findings, isolation) = try_join(
                check_claims(
                    prepared,
                    connection,
                    &part.namespaces,
                    part.claims(&claims),
                    makes_vaults,
                ),
                Box::pin(network_policy::check_plan(connection, &plan)),
            )
            .await?;
            findings.extend(isolation);
            Ok::<_, ClusterError>(findings)
        };
        let second = async {
            let unread = part
                .namespaces
                .iter()
                .filter(|name| primary.is_none() || **name != connection.namespace);
            let mut states = namespace_states(connection, unread).await?;
            if let Some(primary) = primary {
                states.insert(
                    connection.namespace.clone(),
                    primary.await.map_err(io::Error::from)??,
                );
            }
            let findings = preflight::before_apply(connection, &plan, &states).await?;
            Result::<_>::Ok((states, findings))
        };
        let (first, second, of_platform) =
            join3(first, second, Box::pin(check_platform(prepared, part))).await;
        let first = first.map_err(|error| error.of_cluster(&part.cluster))?;
        // Hold back the node port conflicts that the first group of checks has found. The second group may find the same conflict,
        // and also name the Service that uses the port. In that case, only the second finding is reported.
        let (ports, first): (Vec<Finding>, Vec<Finding>) = first
            .into_iter()
            .partition(|finding| finding.claim.as_deref().is_some_and(is_node_port));
        self.report(&part.cluster, first).await?;
        let (states, mut findings) = second?;
        findings.extend(of_platform?);
        if findings.iter().all(|finding| finding.claim.is_none()) {
            findings.extend(ports);
        }
        self.report(&part.cluster, findings).await?;
        Ok(states)
    }

    /// Handles the findings of one cluster. Prints the warnings. Saves the conflicts that can be resolved by choosing another value,
    /// such as another node port. Fails if any other error remains.
    pub async fn report(&mut self, cluster: &str, findings: Vec<Finding>) -> Result<()> {
        let mut problems = Vec::new();
        let is_denied = |finding: &Finding| {
            finding.code == Code::Permissions && finding.severity == Severity::Error
        };
        let flag = single_namespace_flag(self.plan).filter(|_| findings.iter().any(is_denied));
        let narrowing =
            flag.map(|flag| text!("if you have permissions in one namespace only, add {flag}"));
        for mut finding in findings {
            if free_values::may_replace(self.plan, &finding) {
                self.replaceable.push(finding);
                continue;
            }
            if let (Some(claim), Severity::Error) = (&finding.claim, finding.severity) {
                finding.hints = vec![free_values::conflict_hint(self.plan, claim).await?.into()];
            }
            if !cluster.is_empty() {
                finding.message = text!("cluster {cluster:?}: {}", finding.message);
            }
            match finding.severity {
                Severity::Warning if self.plan.request.attempts.is_new_warning(&finding) => {
                    self.progress.emit(ChangeEvent::PreflightWarning(&finding));
                }
                // These findings do not block the change. In particular, the user is allowed to set a value that a deleted chain has
                // reserved.
                Severity::Reserved | Severity::Warning => {}
                Severity::Error => problems.push(
                    Diagnostic::from(finding.message)
                        .hint(&narrowing)
                        .hint(finding.hints),
                ),
            }
        }
        if problems.is_empty() {
            return Ok(());
        }
        Err(ChangeError::Preflight(problems).into())
    }
}

/// Returns the flag that creates the chain in a single namespace. Returns `None` if the chain already exists, or if the stack plugin
/// has no such option.
pub(super) fn single_namespace_flag(plan: &Plan) -> Option<String> {
    let mut options = plan.request.resolved.stack.plugin.keywords().options.iter();
    let (name, value) =
        options.find_map(|(name, option)| Some((name, option.single_namespace.as_ref()?)))?;
    (plan.prepared.stored.is_none() && plan.parts.iter().any(|part| part.namespaces.len() > 1))
        .then(|| {
            format!(
                "--{} {}",
                kebab(name),
                chain_diagnostic::suggestion::quote(value)
            )
        })
}

/// Checks the platform and the CPU architectures of one cluster.
async fn check_platform(prepared: &Prepared, part: &Part) -> Result<Vec<Finding>, ClusterError> {
    let configured = chain_render::platform::recorded(&prepared.revision, &part.cluster);
    let has_affinity = prepared.outcome.public.architecture_affinity;
    let objects = if has_affinity {
        part.objects.as_slice()
    } else {
        &[]
    };
    let (mismatch, unschedulable) = try_join(
        platform::check(&part.connection, configured),
        platform::check_architectures(&part.connection, objects),
    )
    .await?;
    Ok(mismatch.into_iter().chain(unschedulable).collect())
}

/// Reads the state of namespaces concurrently.
pub(super) async fn namespace_states(
    connection: &Connection,
    names: impl Iterator<Item = &String>,
) -> Result<BTreeMap<String, NamespaceState>, ClusterError> {
    let states = names.map(|name| async move {
        let state = preflight::namespace_state(connection, name).await?;
        Ok::<_, ClusterError>((name.clone(), state))
    });
    Ok(try_join_all(states).await?.into_iter().collect())
}

/// Checks the user's permissions in `namespaces`. Also checks that no other chain uses one of the exclusive values in `claims`.
pub(super) async fn check_claims(
    prepared: &Prepared,
    connection: &Connection,
    namespaces: &BTreeSet<String>,
    claims: &[String],
    makes_vaults: bool,
) -> Result<Vec<Finding>, ClusterError> {
    let ids = prepared.revision.inventory.iter().chain(&prepared.previous);
    let checks = ClaimChecks {
        chain: &prepared.head.chain,
        uid: &prepared.head.uid,
        namespaces,
        kinds: &ids.map(|id| (id.group.clone(), id.kind.clone())).collect(),
        claims,
        makes_vaults,
        plugin_rights: &pod_rights(&prepared.outcome.services),
    };
    preflight::before_claim(connection, &checks).await
}

/// Fails with a list of all permissions that the user lacks. Call this if the user is not even allowed to read whether the chain
/// exists.
pub(super) async fn check_permissions(connection: &Connection, prepared: &Prepared) -> Result<()> {
    let namespaces = BTreeSet::from([connection.namespace.clone()]);
    let findings = check_claims(prepared, connection, &namespaces, &[], true).await?;
    let Some(error) = findings
        .into_iter()
        .find(|finding| finding.severity == Severity::Error)
    else {
        return Ok(());
    };
    Err(ChangeError::Preflight(vec![error.diagnose()]).into())
}

/// Returns the values that the plan newly reserves for this chain (its claims), such as node ports. Values that the chain already
/// owns are left out.
fn new_claims(prepared: &Prepared) -> Vec<String> {
    let exists = |head: &&Head| head.revision > 0 && head.phase != Phase::Tombstone;
    let stored = prepared.stored.as_ref().map(|stored| &stored.head);
    let owned = stored.filter(exists).map(|head| head.claims.as_slice());
    let claims = prepared.claims.iter();
    claims
        .filter(|claim| !owned.unwrap_or_default().contains(claim))
        .cloned()
        .collect()
}
