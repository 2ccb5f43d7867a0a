//! Guards version changes of node software that cannot be downgraded. Once a newer version of such software has opened a node's
//! data, older versions refuse that data. A plugin declares this with the schema keyword `x-chain-one-way`.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_cluster::crash_logs::CrashLogs;
use chain_cluster::live::LiveObjects;
use chain_cluster::object_api::ApiKind;
use chain_cluster::{Clusters, readiness};
use chain_diagnostic::{Diagnostic, Text, diagnostic, suggest, text};
use chain_model::finding::Remedy;
use chain_model::object::{list, text};
use chain_model::reasons;
use chain_model::spec::image::versions;
use chain_model::state::{Head, Revision, Store};
use chain_render::chain_update::Prepared;
use chain_render::node_history::{NodeService, NodeSpecs};
use chain_render::run::node_of;
use chain_render::{Resolved, ResolvedService};
use chain_runtime::contract::Subject;
use chain_runtime::flags::{image_flag, kebab};
use serde_json::Value;

use crate::consent::Step;
use crate::stored::ChainContext;
use crate::workloads::workload_id;

/// The schema keyword with which a plugin declares that its node software cannot be downgraded. It appears at the top level of the
/// `options` schema, and its value is an object with four fields.
///
/// `argument` is the command-line argument that lets an older version start anyway. `option` names the plugin option for extra
/// arguments. `versionOption` names the plugin option that states the image's version. `barriers` lists the versions that changed
/// the data format. A downgrade below such a version is impossible, even with the argument.
const KEYWORD: &str = "x-chain-one-way";

/// The upgrade or downgrade of node software that a revision would cause. Each node's new version is compared with the last version
/// that ran on the node's data.
#[derive(Default)]
pub struct Moves {
    /// The step for the guard, if the change upgrades data irreversibly.
    pub upgrade: Option<Step>,
    /// The message and the hints of a downgrade.
    pub downgrade: Option<Diagnostic>,
}

/// The data that is needed to compare a chain's software versions across its revisions.
pub(crate) struct Versions<'a, S> {
    pub resolved: &'a Resolved,
    pub head: &'a Head,
    pub subjects: &'a [Subject],
    pub store: &'a S,
    /// The connections to the chain's clusters. If this is `None`, as for an output folder, each stored revision is assumed to have
    /// been rolled out.
    pub clusters: Option<&'a Clusters>,
}

fn is_older(image: &str, other: &str) -> bool {
    versions(image, other).is_some_and(|(own, other)| {
        // Compare only major and minor numbers if a tag has no patch number, because such a tag may be any patch release.
        let length = if own.contains(&u32::MAX) || other.contains(&u32::MAX) {
            2
        } else {
            3
        };
        own.iter().take(length).lt(other.iter().take(length))
    })
}

fn rule<'a>(service: &'a ResolvedService, field: &str) -> &'a str {
    text(&service.plugin.descriptor.options, &[KEYWORD, field])
}

fn services(resolved: &Resolved) -> impl Iterator<Item = &ResolvedService> {
    let all = resolved.services.iter();
    all.filter(|service| service.plugin.descriptor.options.get(KEYWORD).is_some())
}

fn image_of(entry: NodeService<'_>) -> Option<&str> {
    entry.get(|entry| entry.image.as_deref())
}

/// Returns the image reference to use when comparing a node's versions. If the user has set the version in a plugin option, that
/// version replaces the image tag.
fn release_of(entry: NodeService<'_>, service: &ResolvedService) -> Option<String> {
    let stated = entry.get(|entry| entry.options.get(rule(service, "versionOption"))?.as_str());
    let stated = stated.map(|version| format!("{}:{version}", service.plugin.descriptor.container));
    stated.or_else(|| image_of(entry).map(str::to_owned))
}

/// Checks whether the data format changed between the releases `older` and `newer`. If so, returns the plugin's instructions for
/// converting the data back.
fn barrier<'a>(
    service: &'a ResolvedService,
    entry: NodeService<'_>,
    [newer, older]: [&str; 2],
) -> Option<&'a str> {
    let (program, _) = older.split('@').next()?.rsplit_once(':')?;
    let mut barriers = list(&service.plugin.descriptor.options, &[KEYWORD, "barriers"]).iter();
    let crossed = barriers.find(|barrier| {
        let release = format!("{program}:{}", text(barrier, &["version"]));
        let mut conditions = barrier
            .get("when")
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        is_older(older, &release)
            && !is_older(newer, &release)
            && conditions
                .all(|(name, value)| entry.get(|entry| entry.options.get(name)) == Some(value))
    });
    crossed.map(|barrier| text(barrier, &["remedy"]))
}

fn arguments<'a>(
    entry: NodeService<'a>,
    service: &ResolvedService,
) -> impl Iterator<Item = &'a str> {
    let list = entry.get(|entry| entry.options.get(rule(service, "option"))?.as_array());
    list.into_iter().flatten().filter_map(Value::as_str)
}

/// The main container of a service in a node's pod.
struct Container<'a> {
    image: &'a str,
    /// Whether the program has started, and has not rejected its arguments.
    has_started: bool,
    /// Whether the program has exited, and has not become ready since.
    is_crashing: bool,
    is_unpulled: bool,
}

impl<'a> Container<'a> {
    fn of(pod: &'a Value, logs: &CrashLogs, name: &str) -> Option<Self> {
        let is_main = |entry: &&Value| text(entry, &["name"]) == name;
        let status = list(pod, &["status", "containerStatuses"])
            .iter()
            .find(is_main)
            .unwrap_or_default();
        let is_running = status.pointer("/state/running").is_some();
        let exit = status
            .pointer("/state/terminated")
            .or_else(|| status.pointer("/lastState/terminated"));
        let is_crashing = exit.is_some() && status.get("ready") != Some(&Value::Bool(true));
        let is_rejected = is_crashing && logs.rejected_arguments();
        Some(Self {
            image: text(
                list(pod, &["spec", "containers"]).iter().find(is_main)?,
                &["image"],
            ),
            has_started: (is_running || exit.is_some()) && !is_rejected,
            is_crashing,
            is_unpulled: readiness::is_image_pull_error(text(
                status,
                &["state", "waiting", "reason"],
            )),
        })
    }
}

/// Finds the upgrades and downgrades of node software that a planned change causes. Reads the full revision history only if the
/// spec's `services` or `nodes` have changed.
pub async fn of_change<S: Store>(
    resolved: &Resolved,
    prepared: &Prepared,
    store: &S,
    clusters: Option<&Clusters>,
) -> Result<Moves> {
    let stored = prepared.stored.as_ref().map(|stored| &stored.head);
    let Some(head) = stored.filter(|head| {
        head.revision > 0 && prepared.changed && services(resolved).next().is_some()
    }) else {
        return Ok(Moves::default());
    };
    let (last, planned) = (
        store.read_revision(head.revision).await?,
        &prepared.revision,
    );
    if ["services", "nodes"]
        .iter()
        .all(|key| last.spec.get(key) == planned.spec.get(key))
    {
        return Ok(Moves::default());
    }
    let subjects = &prepared.outcome.subjects;
    Versions {
        resolved,
        head,
        subjects,
        store,
        clusters,
    }
    .compare(planned.clone())
    .await
}

/// Checks whether a rollback is impossible, because the failed revision has already upgraded a node. If so, returns the advice to
/// show instead of [`Remedy::Rollback`].
pub async fn instead_of_rollback(chain: &ChainContext) -> Option<Vec<Text>> {
    let versions = Versions {
        resolved: &chain.resolved,
        head: &chain.head,
        subjects: &chain.topology.subjects,
        store: &chain.store,
        clusters: Some(&chain.clusters),
    };
    Box::pin(versions.refusal_of_rollback(chain.head.rollback_target()?)).await
}

/// If `remedy` suggests a rollback, replaces `hints` with `advice`, and marks the problem as needing a manual fix.
pub fn replace_rollback(advice: &[Text], hints: &mut Vec<Text>, remedy: &mut Remedy) {
    if matches!(remedy, Remedy::Rollback { .. }) {
        (*hints, *remedy) = (advice.to_vec(), Remedy::Manual);
    }
}

impl<S: Store> Versions<'_, S> {
    /// Checks whether a rollback to revision `target` would be refused because it downgrades a node. If so, returns the error
    /// message with hints. Also returns `None` if the cluster cannot be read. That is safe, because the rollback repeats this check.
    pub(crate) async fn refusal_of_rollback(&self, target: u32) -> Option<Vec<Text>> {
        services(self.resolved).next()?;
        let target = self.store.read_revision(target).await.ok()?;
        let refusal = self.compare(target).await.ok()?.downgrade?;
        Some(
            [text!("a rollback is not possible: {refusal}")]
                .into_iter()
                .chain(refusal.hints)
                .collect(),
        )
    }

    async fn compare(&self, planned: Revision) -> Result<Moves> {
        let planned = NodeSpecs::new(planned);
        let history = NodeSpecs::read_all(self.store, self.head.revision).await?;
        let is_known = |node: &&Subject| {
            !node.foreign && node.workload.is_some() && self.head.subjects.contains_key(&node.id)
        };
        let nodes: Vec<&Subject> = self.subjects.iter().filter(is_known).collect();
        let pods = self.pods(&nodes).await?;
        let (mut effects, mut refused, mut first) = (BTreeSet::new(), Vec::new(), None);
        let mut is_certain = false;
        for service in services(self.resolved) {
            for node in &nodes {
                let index = node_of(node, self.subjects);
                let entry = planned.service(node, index, service);
                let Some((entry, to)) = entry.zip(entry.and_then(image_of)) else {
                    continue;
                };
                let target = release_of(entry, service).unwrap_or_default();
                let container = pods.get(&node.id).and_then(|(pod, logs)| {
                    Container::of(pod, logs, &service.plugin.descriptor.container)
                });
                let earlier = history.iter().filter(|specs| !specs.stops(node));
                let mut earlier = earlier.filter_map(|specs| {
                    let entry = specs.service(node, index, service)?;
                    let (image, release) = image_of(entry).zip(release_of(entry, service))?;
                    versions(&release, &target)?;
                    self.has_run(&specs.revision, image, container.as_ref())
                        .then_some((image, release, entry.has_own_image()))
                });
                let Some((from, release, was_own)) = earlier.next() else {
                    continue;
                };
                if from == to {
                    continue;
                }
                if is_older(&release, &target) {
                    effects.insert(format!(
                        "{from} refuses a node's data once {to} has opened it"
                    ));
                } else if is_older(&target, &release)
                    && arguments(entry, service)
                        .all(|argument| argument != rule(service, "argument"))
                {
                    let is_own = was_own || entry.has_own_image();
                    let barrier = barrier(service, entry, [&release, &target]);
                    first.get_or_insert((service, entry, [from, to], is_own, barrier));
                    is_certain |= !container.as_ref().is_some_and(|found| found.is_crashing)
                        || history.iter().any(|specs| {
                            let image = specs.service(node, index, service).and_then(image_of);
                            image == Some(from) && self.has_worked(&specs.revision)
                        });
                    refused.push(node.name.as_str());
                }
            }
        }
        let remedy = "a rollback is then refused; keep a backup from before the upgrade";
        Ok(Moves {
            upgrade: (!effects.is_empty()).then(|| {
                Step::one_way("this upgrade", Vec::from_iter(effects)).with_remedy(remedy)
            }),
            downgrade: first.map(|(service, entry, [from, to], is_own, barrier)| {
                let nodes = reasons::list(&refused);
                // A version that only crashed may have left the data unchanged, so a barrier does not rule out the older version.
                let hints = self.hints(service, entry, [from, to], is_own, barrier.filter(|_| is_certain));
                let refusal = if is_certain {
                    diagnostic!("{to} would not start on {nodes}, because {from} has opened the data")
                } else {
                    diagnostic!("{to} would not start on {nodes} if {from} opened the data before it crashed; the data may be unchanged")
                };
                refusal.hint(hints)
            }),
        })
    }

    fn has_worked(&self, revision: &Revision) -> bool {
        revision.number <= self.head.applied && !self.head.has_failed(revision.number)
    }

    /// Returns whether a node has ever started with `image`, which `revision` specifies. The status of the node's `container` is the
    /// best evidence. Without that evidence, the answer is true if the revision was applied successfully.
    fn has_run(&self, revision: &Revision, image: &str, container: Option<&Container<'_>>) -> bool {
        let has_worked = self.has_worked(revision);
        match container {
            Some(container) if container.image == image => {
                container.has_started || (has_worked && !container.is_unpulled)
            }
            Some(container)
                if container.has_started && versions(container.image, image).is_some() =>
            {
                false
            }
            _ => has_worked,
        }
    }

    /// Returns the pods of nodes and the logs of their crashed containers, by the nodes' IDs.
    async fn pods(&self, nodes: &[&Subject]) -> Result<BTreeMap<String, (Value, CrashLogs)>> {
        let mut found = BTreeMap::new();
        for (cluster, connection) in self.clusters.into_iter().flat_map(Clusters::all) {
            let here = || nodes.iter().filter(|node| node.cluster == cluster);
            let wanted = here()
                .filter_map(|node| Some((ApiKind::known("", "Pod")?, node.namespace.clone())))
                .collect();
            let pods = LiveObjects::list(connection, cluster, &self.head.chain, &wanted).await?;
            let readings = here().filter_map(|node| {
                let pod = pods.pod_of(&workload_id(node)?)?;
                Some(async move {
                    (
                        node.id.clone(),
                        (pod.clone(), CrashLogs::read(connection, pod).await),
                    )
                })
            });
            found.extend(futures::future::join_all(readings.collect::<Vec<_>>()).await);
        }
        Ok(found)
    }

    /// Returns the hints for a refused downgrade. The first hint is the safe option, which is to keep the newer version. `is_own` is
    /// true if the spec sets the image on an individual node. The hints then say to edit the chain file, because no flag can change
    /// such an image.
    fn hints(
        &self,
        service: &ResolvedService,
        entry: NodeService<'_>,
        [newer, older]: [&str; 2],
        is_own: bool,
        barrier: Option<&str>,
    ) -> Vec<Text> {
        let (role, option, argument) = (
            &service.role,
            rule(service, "option"),
            rule(service, "argument"),
        );
        let apply = |image: &str| {
            suggest!(
                "apply",
                self.head.chain,
                format!("--{}", image_flag(role)),
                image
            )
            .in_namespace(&self.resolved.namespace)
        };
        let (keep, allow) = if is_own {
            (
                text!(
                    "set `nodes[].services.{role}.image` of these nodes to {newer} in the chain file"
                ),
                text!(
                    "add {argument} to `nodes[].services.{role}.options.{option}` of these nodes"
                ),
            )
        } else {
            // Repeat the existing arguments, because the flag replaces the whole list.
            let all = arguments(entry, service).chain([argument]);
            let flags =
                all.map(|argument| format!("--{}-{}={argument}", kebab(role), kebab(option)));
            (
                text!("run: {}", apply(newer)),
                text!("run: {}", apply(older).with(flags)),
            )
        };
        let keep = text!("to keep the newer version, fix the cause of any failure, and {keep}");
        if option.is_empty() || barrier.is_some() {
            let revert = barrier.map(|remedy| {
                let advice = format!("{newer} has converted the data, which {older} cannot read unless you first {remedy}");
                service.plugin.hint(&advice).text(|advice| advice.into())
            });
            let restore =
                text!("to return to the older version, restore a backup from before the upgrade");
            return [keep, restore].into_iter().chain(revert).collect();
        }
        vec![
            keep,
            text!("to run the older version on the newer data, back up the chain, and {allow}"),
            text!(
                "if a node then cannot read its data, `repair` downloads its blocks from the other nodes"
            ),
        ]
    }
}
