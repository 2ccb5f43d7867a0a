//! Derives the records of a copy from those of the original, without a cluster.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_engine::Engine;
use chain_engine::network_view::{NetworkView, Nodes};
use chain_engine::run_inputs::draw;
use chain_engine::stored::stored_spec::file_in_folder;
use chain_model::spec::{self, ChainFile, ChainSpec, Stopped};
use chain_model::state::copy::{self, CopyRecord};
use chain_model::state::head::name_of_id;
use chain_model::state::marks::RESETS;
use chain_model::state::store::public_digest;
use chain_model::state::{Head, PublicData, external_keys};
use chain_operate::chain_hook;
use chain_operate::operate::{CLONE, OperationScope, QUORUM};
use chain_operate::refusing::NOT_ASKED;
use chain_plugin_sdk::clone::{Answer, Arguments};
use chain_plugin_sdk::quorum::Group;
use chain_render::expand::{expand, topology};
use chain_render::migrate::node_files;
use chain_render::{ResolvedService, parties};
use chain_runtime::contract::Subject;
use serde_json::json;

use super::{CloneError, Request};
use crate::backup::Records;
use crate::restore::parties::can_commit;
use crate::restore::{RestoreError, checks};

/// A copy that does not exist yet.
pub(super) struct Design {
    pub head: Head,
    pub file: ChainFile,
    pub copy: CopyRecord,
    /// This party's nodes that vote in the original.
    pub voters: Vec<String>,
}

impl Design {
    /// Replaces the original's `records` with the copy's. `origin` and `home` are their primary namespaces.
    pub(super) async fn new(
        engine: &Engine,
        records: &mut Records,
        origin: &str,
        home: &str,
        request: &Request,
    ) -> Result<Self> {
        let saved = records.check()?.clone();
        let mut head = saved.clone();
        if let Some(id) = head.journal().rotations.keys().next() {
            return Err(CloneError::Rotation(name_of_id(id).to_owned()).into());
        }
        let missing = || RestoreError::RevisionMissing(head.revision);
        let mut revision = records
            .revisions
            .drain(..)
            .find(|revision| revision.number == head.revision)
            .ok_or_else(missing)?;
        let mut public = records
            .public
            .remove(&revision.public)
            .ok_or_else(missing)?;
        let mut file = file_in_folder(&head.chain, &revision)?;
        file.metadata.namespace = Some(origin.to_owned());
        node_files::omit_paths(&mut file.spec, &revision, &engine.catalog);
        let resolved = checks::plugins(
            engine,
            &request.accept_plugins,
            &mut file,
            &revision,
            &records.folders,
        )
        .await?;
        let resolved =
            chain_render::chain_update::keep_previous(&resolved, &revision).unwrap_or(resolved);

        let (runtime, services): (_, Vec<ResolvedService>) =
            (engine.runtime()?, resolved.all().cloned().collect());
        let topology = topology(
            &resolved,
            expand(
                &resolved,
                Some(&head),
                parties::subjects(&public.parties),
                head.born_ms,
                &runtime,
            )?,
        );
        let scope = OperationScope {
            topology: &topology,
            public: &public,
            head: Some(&head),
            granted: &BTreeMap::new(),
            consents: &BTreeSet::new(),
        };
        let answers = chain_hook::call::<Answer, _>(
            CLONE,
            &json!(Arguments::Plan),
            &services,
            &scope,
            &runtime,
            &NOT_ASKED,
        )
        .await?;
        let recorded = chain_hook::call(
            QUORUM,
            &json!({"ready": []}),
            &services,
            &scope,
            &runtime,
            &NOT_ASKED,
        )
        .await?;
        let quorums: Vec<Group> = head
            .quorums_at_backup()
            .unwrap_or_else(|| NetworkView::new(recorded, &topology.subjects).needs.quorums);
        let own: Nodes = head
            .subjects
            .iter()
            .filter(|(_, record)| !record.retired)
            .map(|(id, _)| id.clone())
            .collect();

        let earlier = head.copy();
        let mut copy = earlier
            .clone()
            .unwrap_or_else(|| places_of(&topology.subjects, origin));
        let declared = services
            .iter()
            .flat_map(|service| &service.plugin.descriptor.ports);
        copy.ports.extend(declared.map(|port| port.number));
        (copy.prefix, copy.is_complete) = (format!("{home}-"), false);
        for answer in answers {
            copy.routed_kinds.extend(answer.table.routed_kinds);
            copy.downloading_kinds
                .extend(answer.table.downloading_kinds);
            let Some(service) = services
                .iter()
                .find(|service| service.plugin.name() == answer.plugin)
            else {
                continue;
            };
            if let Some(result) = public
                .configured
                .get_mut("chain")
                .and_then(|results| results.get_mut(&service.key()))
            {
                json_patch::merge(&mut result.facts, &json!(answer.table.facts));
            }
            if answer.table.new_keys {
                copy.has_new_keys = true;
                forget_keys(
                    &mut head,
                    &mut public,
                    &service.key(),
                    request.keep_accounts,
                );
            }
        }
        if !copy.has_new_keys {
            if let Some(key) = external_keys::list(&public).first() {
                return Err(CloneError::ExternalKey(key.to_string()).into());
            }
            if let Some(group) = quorums
                .iter()
                .find(|group| !can_commit(std::slice::from_ref(group), &own))
            {
                return Err(CloneError::NoQuorum(group.called.clone()).into());
            }
        }

        head.uid = draw()?.uid;
        head.claims.clear();
        head.clusters.clear();
        head.mark_copy(&copy);
        for record in head.subjects.values_mut() {
            let original = earlier.as_ref().map_or(&*record.namespace, |earlier| {
                earlier.original_namespace(&record.namespace, origin)
            });
            let is_near = std::mem::take(&mut record.cluster).is_empty();
            record.namespace = if is_near {
                copy.namespace(original, home)
            } else {
                home.to_owned()
            };
        }
        adopt_keys(&mut head, records);
        crate::take_over::leftovers::use_own_claims(&mut file.spec, &saved);
        adapt(&mut file.spec, copy.has_new_keys);
        file.metadata.namespace = Some(home.to_owned());
        (revision.spec, revision.public) = (json!(file.spec), public_digest(&public)?);
        revision.inventory.clear();
        records
            .folders
            .retain(|digest, _| public.folders.contains(digest));
        records.public = [(revision.public.clone(), public)].into();
        records.revisions = vec![revision];
        let voters = own
            .into_iter()
            .filter(|id| quorums.iter().any(|group| group.voters.contains(id)));
        Ok(Self {
            head,
            file,
            copy,
            voters: voters.collect(),
        })
    }
}

/// Records where the original and its partners listen.
fn places_of(subjects: &[Subject], origin: &str) -> CopyRecord {
    let mut copy = CopyRecord {
        original: origin.to_owned(),
        ..CopyRecord::default()
    };
    for subject in subjects {
        for endpoint in &subject.endpoints {
            copy.ports.insert(endpoint.number);
            let Some(address) = &endpoint.outside else {
                continue;
            };
            copy.ports.extend(
                address
                    .rsplit(':')
                    .next()
                    .and_then(|port| port.parse::<u16>().ok()),
            );
            if !subject.foreign {
                copy.addresses
                    .entry(subject.id.clone())
                    .or_default()
                    .insert(endpoint.port.clone(), address.clone());
                copy.routes.insert(
                    address.clone(),
                    format!(
                        "{}.{}:{}",
                        endpoint.service, subject.namespace, endpoint.number
                    ),
                );
            }
        }
    }
    copy
}

/// Removes the other parties, and the keys of each subject for which `service` keeps any. The next render generates new keys.
fn forget_keys(head: &mut Head, public: &mut PublicData, service: &str, keeps_chain: bool) {
    public.parties.clear();
    head.subjects.retain(|_, record| !record.retired);
    public.facts.retain(|id, _| head.subjects.contains_key(id));
    for (id, record) in head
        .subjects
        .iter_mut()
        .filter(|(id, _)| !(keeps_chain && *id == "chain"))
    {
        if [&public.items, &public.sealed].iter().any(|kept| {
            kept.get(id)
                .is_some_and(|services| services.contains_key(service))
        }) {
            public.items.remove(id);
            public.sealed.remove(id);
            public.facts.remove(id);
            record.vaults.clear();
            record.pending = true;
            // The host's marks of a node describe its old keys and volumes.
            record
                .state
                .retain(|key, _| id == "chain" || key == RESETS || !key.starts_with("chain.dev/"));
        }
    }
    for kept in [&mut public.items, &mut public.sealed] {
        kept.retain(|id, _| head.subjects.contains_key(id));
    }
    head.edit_journal(|journal| journal.repairing.clear());
}

/// Moves the keys that the copy keeps to its UID, and drops all others from `records`.
fn adopt_keys(head: &mut Head, records: &mut Records) {
    let mut original = std::mem::take(&mut records.vaults);
    for listed in head
        .subjects
        .values_mut()
        .flat_map(|record| &mut record.vaults)
    {
        if let Some(mut vault) = original.remove(&listed.name) {
            vault.chain_uid.clone_from(&head.uid);
            listed.digest = vault.digest();
            records.vaults.insert(listed.name.clone(), vault);
        }
    }
}

/// Adapts the original's spec to a copy, which runs in one cluster.
fn adapt(spec: &mut ChainSpec, starts_all: bool) {
    copy::detach(spec);
    spec.clusters.clear();
    if let Some(spec::Nodes::List(nodes)) = &mut spec.nodes {
        for node in nodes {
            node.cluster = None;
        }
    }
    spec.stopped
        .take_if(|stopped| starts_all || *stopped == Stopped::All(true));
}
