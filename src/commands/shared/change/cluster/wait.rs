//! Waiting until all workloads are ready.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::try_join_all;

use super::disruption::workload;
use crate::commands::shared::hooks::subject_of;
use crate::ui::{Level, Message, Printer, Progress};
use chain_cluster::{Clusters, readiness, watch};
use chain_model::state::ObjectId;
use chain_render::chain_update::Prepared;
use chain_render::chain_update::draining::is_draining;
use chain_render::{Resolved, ResolvedService};
use chain_runtime::contract::Subject;
use chain_runtime::flags::image_flag;

/// Waits until all workloads of a chain are ready, and shows the progress.
///
/// # Errors
/// They are not ready within `timeout`, or a server does not answer.
pub(super) async fn wait(
    clusters: &Clusters,
    resolved: &Resolved,
    prepared: &Prepared,
    timeout: Duration,
    printer: &Printer,
) -> anyhow::Result<()> {
    // A draining workload that cannot start must not block the hook that removes it.
    let subjects = prepared.outcome.subjects.iter();
    let draining: BTreeSet<ObjectId> = subjects
        .filter(|subject| {
            prepared
                .head
                .subjects
                .get(&subject.id)
                .is_some_and(is_draining)
        })
        .filter_map(workload)
        .collect();
    let is_workload = |id: &&ObjectId| id.group == "apps" && !draining.contains(*id);
    let expected: Vec<ObjectId> = prepared
        .revision
        .inventory
        .iter()
        .filter(is_workload)
        .cloned()
        .collect();
    let node = |id: &ObjectId| name_of(&prepared.outcome.subjects, id);
    let progress = Progress::new(printer, expected.iter().map(&node));
    let show = |steps: &[watch::Progress]| {
        for step in steps {
            let name = node(&step.id);
            match &step.why {
                Some(why) if !step.ready => progress.set(&name, why.clone()),
                _ => progress.done(&name),
            }
        }
        progress.show();
    };
    let waits = clusters.all().map(|(name, connection)| {
        let here = expected.iter().filter(|id| id.cluster == name);
        let here: Vec<ObjectId> = here.cloned().collect();
        let show = &show;
        async move {
            watch::wait_ready(connection, &resolved.chain, &here, timeout, show)
                .await
                .map_err(|error| error.of_cluster(name))
        }
    });
    let result = try_join_all(waits).await;
    progress.finish();
    let Err(fault) = result else {
        return Ok(());
    };
    let fault = anyhow::Error::from(fault);
    for line in image_notes(&prepared.outcome.services, &format!("{fault:#}")) {
        printer.message(&Message::new(Level::Info, line));
    }
    Err(fault)
}

/// Which images the cluster could not pull, as the reason says, and what names others in their place.
fn image_notes(services: &[ResolvedService], why: &str) -> BTreeSet<String> {
    if !readiness::is_image_pull_error(why) {
        return BTreeSet::new();
    }
    let images = services
        .iter()
        .flat_map(|service| service.images.iter().map(move |it| (service, it)));
    images
        .filter(|(_, (_, image))| why.contains(image.as_str()))
        .map(|(service, (name, image))| {
            let role = &service.role;
            let by = if *name == service.plugin.descriptor.container {
                format!("--{}", image_flag(role))
            } else {
                format!("`services.{role}.images.{name}` in chain.yaml")
            };
            format!(
                "cannot pull image {image}; set another image with {by}, or a mirror with --image-prefix"
            )
        })
        .collect()
}

/// The name of the subject whose workload `id` is, else that of the workload.
fn name_of(subjects: &[Subject], id: &ObjectId) -> String {
    subject_of(subjects, id).map_or_else(|| id.name.clone(), |it| it.name.clone())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use chain_render::options::Options;
    use chain_runtime::Plugin;
    use chain_runtime::builtin::Code;

    fn peer(org: &str) -> Subject {
        Subject {
            id: format!("peer/peer0.{org}"),
            kind: "peer".to_owned(),
            name: format!("peer0.{org}"),
            parent: None,
            ordinal: 0,
            born_ms: 0,
            foreign: false,
            cluster: String::new(),
            namespace: org.to_owned(),
            workload: Some("statefulset/c-peer0".to_owned()),
            endpoints: Vec::new(),
            folder: String::new(),
            extra: "{}".to_owned(),
        }
    }

    #[test]
    fn an_image_that_cannot_be_pulled_is_named_with_the_flag_for_another() {
        let descriptor =
            r#"{"name": "p", "stack": "s", "role": "controller", "container": "controller"}"#;
        let plugin = Plugin::built_in(descriptor, "sha256:0", Code::Ready(b"")).unwrap();
        let image = |name: &str, image: &str| (name.to_owned(), image.to_owned());
        let services = [ResolvedService {
            role: "controller".to_owned(),
            instance: "controller".to_owned(),
            plugin: Arc::new(plugin),
            options: Options::default(),
            images: vec![
                image("controller", "old/controller:4"),
                image("tool", "t:1"),
            ],
            resources: serde_json::Value::Null,
        }];
        let why = "pod c-0-0: container controller: ImagePullBackOff: Back-off pulling image \"old/controller:4\"";
        let notes = image_notes(&services, why);
        assert_eq!(notes.len(), 1);
        let note = notes.first().unwrap();
        assert!(
            note.contains("old/controller:4") && note.contains("--controller-image"),
            "{note}"
        );
        assert!(image_notes(&services, "CrashLoopBackOff of old/controller:4").is_empty());
    }

    #[test]
    fn workloads_of_one_name_are_told_apart_by_their_namespace() {
        let subjects = [peer("org1"), peer("org2")];
        let id = |namespace: &str, name: &str| ObjectId {
            group: "apps".to_owned(),
            kind: "StatefulSet".to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            cluster: String::new(),
        };
        assert_eq!(name_of(&subjects, &id("org2", "c-peer0")), "peer0.org2");
        assert_eq!(name_of(&subjects, &id("org1", "c-peer0")), "peer0.org1");
        assert_eq!(name_of(&subjects, &id("org3", "c-peer0")), "c-peer0");
    }
}
