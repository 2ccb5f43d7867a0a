//! What `doctor` learns from computing a chain: what would keep it from being applied, and which objects are not as they were
//! applied. Nothing is written.

use std::collections::BTreeMap;

use futures::future::try_join_all;

use super::ClusterRun;
use crate::commands::cluster_suffix;
use crate::commands::shared::change::Examined;
use crate::commands::shared::change::checks::kinds;
use crate::commands::shared::change::part::Part;
use crate::commands::shared::hooks;
use chain_cluster::apply::ApplyPlan;
use chain_cluster::preflight::{self, ClaimChecks, Finding, NamespaceState, Severity};
use chain_cluster::{ClusterError, capacity};
use chain_model::spec::changes;
use chain_process::suggestion::suggest;

/// Differences of one object that are named.
const MAX_NAMED: usize = 3;

impl ClusterRun<'_> {
    /// Adds what is found in each cluster to `found`.
    pub(super) async fn examine(&self, found: &Examined) -> anyhow::Result<bool> {
        for part in &self.parts {
            let mut findings = match self.examine_part(part).await {
                Ok(findings) => findings,
                // One cluster that does not answer does not hide the others.
                Err(error) => vec![Finding {
                    severity: Severity::Error,
                    hint: error.hint(),
                    message: chain_cluster::error::one_line(&error),
                    claim: None,
                }],
            };
            let place = cluster_suffix(&part.cluster);
            for finding in &mut findings {
                finding.message.push_str(&place);
            }
            let mut found = found
                .lock()
                .unwrap_or_else(std::sync::PoisonError::into_inner);
            found.extend(findings);
        }
        Ok(true)
    }

    async fn examine_part(&self, part: &Part) -> Result<Vec<Finding>, ClusterError> {
        let connection = &part.connection;
        let states = part.namespaces.iter().map(|namespace| async move {
            let state = preflight::namespace_state(connection, namespace).await?;
            Ok::<_, ClusterError>((namespace.clone(), state))
        });
        let states: BTreeMap<String, NamespaceState> =
            try_join_all(states).await?.into_iter().collect();
        let claims: Vec<String> = self.prepared.claims.iter().cloned().collect();
        let checks = ClaimChecks {
            chain: &self.request.resolved.chain,
            uid: &self.uid,
            namespaces: &part.namespaces,
            kinds: &kinds(&self.prepared),
            // The claims of other chains are in their heads, which are in the home cluster.
            claims: if part.cluster.is_empty() {
                &claims
            } else {
                &[]
            },
            makes_vaults: false,
            plugin_rights: &hooks::pod_rights(&self.prepared.outcome.services),
        };
        let mut findings = preflight::before_claim(connection, &checks).await?;
        let target = self.target();
        let plan: ApplyPlan<'_> = part.plan(&target, &self.options);
        findings.extend(preflight::before_apply(connection, &plan, &states).await?);
        findings.retain(|it| it.severity != Severity::Reserved);
        findings.extend(capacity::check(connection, &part.objects, &self.uid).await?);
        // What the server refuses was found above.
        let changed = self.changed_objects(part).await.unwrap_or_default();
        let chain = &self.request.resolved.chain;
        let diff = suggest!("diff", chain);
        let hint = if part.from_git {
            format!(
                "to see all differences, run `{diff}`; to revert them, sync the chain with Argo CD or Flux"
            )
        } else {
            let apply = suggest!("apply", chain);
            format!("to see all differences, run `{diff}`; to revert them, run `{apply}`")
        };
        for change in changed {
            let (Some(live), Some(merged)) = (&change.live, &change.merged) else {
                continue;
            };
            let fields = changes::summary(&changes::changes(live, merged), MAX_NAMED);
            findings.push(Finding {
                severity: Severity::Warning,
                message: format!(
                    "{} differs from the chain's configuration: {fields}",
                    change.id
                ),
                hint: Some(hint.clone()),
                claim: None,
            });
        }
        Ok(findings)
    }
}
