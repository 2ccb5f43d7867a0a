//! The stages of [`prepare`](super::prepare), in their order.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicUsize, Ordering};

use chain_model::spec::Stopped;
use chain_model::state::store::public_digest;
use chain_model::state::{Head, Inventory, Phase, PublicData, Revision, Store};
use chain_runtime::Note;
use chain_runtime::Runtime;
use chain_runtime::contract::Subject;
use serde_json::Value;

use super::checks::{check_fixed, check_verb, new_secrets};
use super::head::{self, creation_time, record_clusters, update_subjects};
use super::known::{self, ancestor_secrets, find_vaults};
use super::party_update::{Update, check_conflicts};
use super::rendered_files::rendered_files;
use super::replacement::{self, Replacement};
use super::{
    ChainUpdateError, RunSettings, Verb, advice, copies, default_limits, defaults, differs,
    draining, entries, hosts, own_secrets, resets, returning, selectors, shared_claims,
    volume_sizes,
};
use crate::budget::Budget;
use crate::connect_secrets as connect_secret;
use crate::connect_secrets::users::SecretUsers;
use crate::exclusive::node_port_claims;
use crate::expand::expand;
use crate::manifest::{self, Finished};
use crate::parties::{self, PartyChange, join, leave};
use crate::quorum::{self, NodeChanges};
use crate::resolve::Resolved;
use crate::resolve::outside::check_record;
use crate::run::{Known, Outcome, PipelineError, run_within};
use crate::shape::{Identity, shape};
use crate::{cluster_addresses, isolation, release_images, stopped};
use chain_model::spec::schedule::{PUBLISHED_RECIPIENT, with_published_recipient};

/// Warnings, each with the name of its plugin.
pub(super) type Notes = Vec<(String, Note)>;

/// The inputs that all stages of a chain update share.
pub(super) struct Run<'a, S> {
    pub store: &'a S,
    pub settings: &'a RunSettings<'a>,
    pub verb: Verb,
    /// The chain's state before this update, or `None` for a new chain.
    pub before: Option<&'a Head>,
    pub last: Option<&'a Revision>,
    /// Whether Argo CD or Flux applies the chain.
    pub is_from_git: bool,
    pub budget: Budget,
}

/// The chain's subjects (nodes, organizations and so on) after the update, and which of them are stopped.
pub(super) struct Members {
    subjects: Vec<Subject>,
    /// The IDs of all subjects before the change, including other parties' subjects.
    known_ids: BTreeSet<String>,
    pub stopped: BTreeSet<String>,
    pub phase: Phase,
    /// The new spec as JSON, in the form that the revision stores.
    pub spec: Value,
    pub added_hosts: BTreeSet<String>,
    pub changes: NodeChanges,
    /// Lines that tell the user about planned changes to other parties.
    pub party_lines: Vec<String>,
}

/// The objects that a revision applies.
pub(super) struct Output {
    pub objects: Vec<Finished>,
    pub claims: BTreeSet<String>,
    pub inventory: Inventory,
    pub builds: Vec<Vec<u8>>,
}

impl<S: Store> Run<'_, S> {
    fn stored_spec(&self) -> Option<&Value> {
        self.last.map(|last| &last.spec)
    }

    /// Fills in the spec with values that carry over from the last revision, such as earlier defaults and immutable fields. Also
    /// removes private keys from options that are stored publicly.
    pub(crate) fn complete_spec<'r>(
        &self,
        resolved: &'r Resolved,
        head: &Head,
        public: &PublicData,
    ) -> Result<(Cow<'r, Resolved>, Notes), ChainUpdateError> {
        let (mut resolved, mut notes, last) = (Cow::Borrowed(resolved), Notes::new(), self.last);
        let mut update = |step: &mut dyn FnMut(&Resolved) -> Option<Resolved>| {
            if let Some(changed) = step(&resolved) {
                resolved = Cow::Owned(changed);
            }
        };
        update(&mut |spec| release_images::follow_release(spec, last?));
        update(&mut |spec| crate::settings::keep_defaults(spec, last?));
        update(&mut |spec| crate::platform::with_recorded(spec, last));
        update(&mut |spec| defaults::keep_previous(spec, last?));
        update(&mut crate::resolve::selected::with_options);
        update(&mut |spec| {
            let (fixed, warnings) = entries::keep_fixed_keys(spec, head, last?, public)?;
            notes.extend(warnings);
            Some(fixed)
        });
        update(&mut |spec| connect_secret::with_effective_entries(spec, last));
        update(&mut |spec| {
            let (changed, warnings) = crate::options::private_fields::remove(spec, last, public);
            notes.extend(warnings);
            changed
        });
        notes.extend(super::folders::check_keys(&resolved, public)?);
        if head.copy().is_some() {
            copies::detach(&mut resolved, self.settings, &mut notes)?;
        }
        Ok((resolved, notes))
    }

    /// Validates the new spec, and fails if it is incompatible with the last revision. Returns the services whose plugin is being
    /// replaced.
    pub(crate) fn check_spec<'r>(
        &self,
        resolved: &'r Resolved,
        head: &Head,
        public: &PublicData,
    ) -> Result<Vec<Replacement<'r>>, ChainUpdateError> {
        let (settings, last) = (self.settings, self.last);
        check_verb(self.verb, resolved, self.before, last)?;
        release_images::check(resolved, last)?;
        default_limits::check(resolved, last)?;
        // A stored schedule must not block other changes. `doctor` reports it, and its runs fail.
        let is_stored =
            last.is_some_and(|last| last.spec.to_string().contains(PUBLISHED_RECIPIENT));
        if let Some(name) = with_published_recipient(&resolved.spec.schedules)
            .next()
            .filter(|_| !is_stored)
        {
            return Err(ChainUpdateError::PublishedRecipient(name.clone()));
        }
        volume_sizes::check(&resolved.spec, self.stored_spec())?;
        let replacements = replacement::check(resolved, last, |resolved| {
            let (foreign, now_ms) = (
                parties::subjects(&public.parties),
                settings.run_inputs.now_ms,
            );
            expand(resolved, Some(head), foreign, now_ms, settings.runtime).unwrap_or_default()
        })?;
        if let Some(last) = last {
            check_record(resolved, last)?;
            check_fixed(resolved, last)?;
        }
        Ok(replacements)
    }

    /// Computes the chain's members after the update. First adds or removes another party, if requested. Then expands the spec into
    /// subjects, such as nodes, and records them in the chain's state (`head`).
    pub(crate) async fn update_members(
        &self,
        resolved: &Resolved,
        head: &mut Head,
        public: &mut PublicData,
        notes: &mut Notes,
    ) -> Result<Members, ChainUpdateError> {
        let Self {
            settings,
            before,
            last,
            ..
        } = *self;
        head.release.clone_from(&resolved.release);
        let sender = Update::new(settings.party, public, &head.chain)?;
        let stack = resolved.stack.plugin.name();
        notes.extend((sender.warnings.into_iter()).map(|note| (stack.to_owned(), note)));
        let leaving = quorum::leaving(public, settings.party);
        let known_foreign = parties::subjects(&public.parties);
        let own = before.iter().flat_map(|head| head.subjects.keys());
        let known_ids = own.chain(known_foreign.iter().map(|subject| &subject.id));
        let known_ids: BTreeSet<String> = known_ids.cloned().collect();
        match &sender.change {
            Some(PartyChange::Joins(bundle)) => join(public, head, resolved, bundle)?,
            Some(PartyChange::Leaves(party)) => leave(public, party, head.applied < head.revision)?,
            None => {}
        }
        let mut subjects = self.expand(resolved, head, public)?;
        if let Some(PartyChange::Joins(bundle)) = &sender.change {
            let now_ms = settings.run_inputs.now_ms;
            let without_bundle = match last {
                Some(_) => expand(
                    resolved,
                    Some(head),
                    known_foreign,
                    now_ms,
                    settings.runtime,
                )?,
                None => subjects.clone(),
            };
            super::party_guard::check(bundle, &without_bundle, &subjects)?;
        }
        Box::pin(replacement::check_returning(
            self.store, resolved, before, &subjects,
        ))
        .await?;
        if settings.placeholder_addresses {
            cluster_addresses::add_placeholders(&mut subjects, resolved.all());
        }

        let effective_stopped = stopped::effective_stopped(resolved, before, last, &subjects);
        let mut stopped = stopped::stopped(&effective_stopped, &subjects)?;
        if let Some(before) = before {
            copies::hold_new_nodes(head, before, resolved, &subjects);
        }
        stopped.extend(head.journal().held_down().cloned());
        head.cancel_health_checks(&stopped);
        let phase = if effective_stopped == Stopped::All(true) {
            Phase::Stopped
        } else {
            Phase::Formed
        };
        let spec = stopped::spec_with_stopped(resolved, effective_stopped);
        let added_hosts = hosts::added(&spec, self.stored_spec());
        hosts::check_parties(&subjects, &added_hosts)?;
        notes.extend(crate::arguments::check(
            resolved,
            self.stored_spec(),
            &subjects,
        )?);
        notes.extend(crate::node_claims::check(resolved, &subjects)?);
        let earlier = last.map(|last| (last, &*public));
        let changes = NodeChanges::new(before, earlier, &leaving, &subjects, &stopped);
        update_subjects(head, &subjects, resolved, public);
        draining::record_extras(head, &subjects, resolved);
        crate::local_inputs::History::record(resolved, head, last);
        head.chosen.clone_from(&resolved.chosen);
        head.chosen.retain(|_, value| !value.is_null());
        record_clusters(head, settings.clusters);
        Ok(Members {
            subjects,
            known_ids,
            stopped,
            phase,
            spec,
            added_hosts,
            changes,
            party_lines: sender.lines,
        })
    }

    /// Returns all subjects of the chain. Includes the subjects of other parties, and old subjects that keep running until their
    /// replacements take over.
    fn expand(
        &self,
        resolved: &Resolved,
        head: &mut Head,
        public: &PublicData,
    ) -> Result<Vec<Subject>, ChainUpdateError> {
        let (runtime, foreign) = (self.settings.runtime, parties::subjects(&public.parties));
        if head.phase == Phase::Tombstone {
            head.phase = Phase::Formed;
        }
        load_plugins(resolved, runtime);
        if let Some(last) = self.last {
            crate::migrate::extras::recover_extras(head, last, resolved, foreign.clone(), runtime);
            // Drop the subjects whose replacement is complete. Skip this for a GitOps chain, because the files in Git determine its
            // subjects.
            if !self.is_from_git {
                draining::forget_drained(head);
            }
        }
        let created_ms = creation_time(self.before, self.settings.run_inputs.now_ms);
        Ok(expand(resolved, Some(head), foreign, created_ms, runtime)?)
    }

    /// Loads the private keys that the plugins need, and runs the plugins. The warnings in `notes` are added to the returned `Outcome`.
    pub(crate) async fn call_plugins(
        &self,
        resolved: &Resolved,
        head: &Head,
        public: PublicData,
        members: &Members,
        notes: Notes,
    ) -> Result<(Outcome, Known), ChainUpdateError> {
        let Self {
            store,
            settings,
            before,
            last,
            ..
        } = *self;
        let subjects = &members.subjects;
        let vaults = find_vaults(store, resolved, head, before).await?;
        known::check_original_keys(last, &vaults)?;
        let (inputs, old_keys) =
            returning::keys(resolved, before, &public, subjects, settings.run_inputs);
        let secrets = ancestor_secrets(store, head, subjects, &vaults, &inputs.renew).await?;
        let mut known = Known {
            head: Some(head.clone()),
            public,
            secrets: None,
            vaults,
        };
        let run_once = |known: &Known| {
            self.budget.reset();
            run_within(
                resolved,
                subjects.clone(),
                known,
                &inputs,
                settings.runtime,
                &self.budget,
            )
        };
        let running = own_secrets::run_with_secrets(store, resolved, &mut known, secrets, run_once);
        let mut outcome = Box::pin(running).await?;
        // The new key Secrets have the same bytes. For a large chain, a second copy would add much to the peak memory.
        for item in outcome.items.values_mut().filter(|item| item.secret) {
            item.bytes = None;
        }
        outcome.notes.extend(notes.into_iter().chain(old_keys));
        outcome
            .notes
            .extend(advice::limited_effects(resolved, last));
        check_conflicts(&outcome, &members.known_ids)?;
        super::checks::refuse_invalid(&outcome, &members.spec, self.stored_spec())?;
        Ok((outcome, known))
    }

    /// Merges the output of the plugins into Kubernetes objects, and validates the objects.
    pub async fn assemble(
        &self,
        resolved: &Resolved,
        (head, stored): (&mut Head, &PublicData),
        outcome: &mut Outcome,
        identity: &Identity,
        phase: Phase,
    ) -> Result<Output, ChainUpdateError> {
        let Self {
            store,
            settings,
            before,
            last,
            ..
        } = *self;
        let refusal = |problems| ChainUpdateError::Objects {
            problems,
            files: resolved.plugin_files(),
        };
        if settings.keep_files {
            outcome.files = rendered_files(outcome);
        }
        let users = SecretUsers {
            resolved,
            head,
            outcome,
            settings,
        };
        let users = Box::pin(users.find(last, stored)).await?;
        head.set_connect_users(&users);
        let rendering = connect_secret::render(store, resolved, outcome, (head, last), settings);
        let connect_secrets = Box::pin(rendering).await?;
        let describing =
            super::addon_settings::bindable_settings(store, resolved, outcome, head, settings);
        let for_addons = Box::pin(describing).await.map_err(PipelineError::from)?;
        let problems =
            crate::undeclared::problems_of_node_plugins(resolved, outcome, settings.granted);
        if !problems.is_empty() {
            return Err(refusal(problems));
        }
        let mut notes = crate::undeclared::warnings(resolved, outcome, settings.granted);
        notes.extend(crate::undeclared::unused_images(resolved, outcome));
        notes.extend(crate::undeclared::unused_volumes(resolved, outcome));
        outcome.notes.append(&mut notes);
        let with_pods = crate::container_settings::services_with_pods(outcome);

        let (mut shape, mut parts) = shape(resolved, outcome, identity);
        let is_stopped = phase == Phase::Stopped;
        super::addon_layout::add(&mut shape, &mut parts, resolved, &for_addons);
        crate::growing_volumes::size(&mut shape, resolved, head, before.zip(last));
        shared_claims::add_checks(&mut shape, head, before, last);
        resets::add_scripts(&mut shape, head);
        shape.connect_secrets = connect_secrets.objects;
        shape.schedules = crate::schedules::objects(&resolved.spec, &shape, is_stopped);
        (shape.is_stopped, shape.removed) = (is_stopped, head::removed_pods(head));
        super::folders::load_stored(store, resolved, head, &outcome.public, &mut shape).await?;
        let builds =
            crate::stored_builds::add(resolved, &stored.folders, !self.is_from_git, outcome)?;
        let assembled =
            manifest::assemble_within(&shape, parts, &new_secrets(outcome), &self.budget)
                .map_err(refusal)?;
        tracing::debug!("the render holds about {} MiB", self.budget.used() >> 20);
        let (mut objects, mut claims) = (assembled.objects, assembled.claims);
        selectors::make_distinct(&mut objects, head);

        let subjects = &outcome.subjects;
        notes.extend(crate::unused::warnings(
            resolved,
            head,
            subjects,
            &objects,
            settings.runtime,
        ));
        if !shape.is_partial {
            let spec = self.stored_spec();
            notes.extend(crate::container_settings::check(
                resolved, spec, &with_pods, subjects, &objects,
            )?);
        }

        notes.extend(
            crate::platform::unused_routes(resolved, &objects).filter(|_| !shape.is_partial),
        );
        if let Some(copy) = head.copy() {
            objects = isolation::isolate(objects, &copy, &shape, &isolation::image(&resolved.spec))
                .map_err(refusal)?;
            claims.clear();
        } else {
            notes.extend(advice::exposed_nodes(resolved, subjects));
        }
        outcome.notes.extend(notes);
        claims.extend(node_port_claims(&objects));
        let mut inventory: Inventory = objects.iter().map(Finished::id).collect();
        inventory.extend(connect_secrets.unchanged);
        if let Some(last) = last.filter(|_| shape.is_partial) {
            inventory.clone_from(&last.inventory);
        }
        Ok(Output {
            objects,
            claims,
            inventory,
            builds,
        })
    }

    /// Builds the revision for this update. The returned flag is true if it differs from the last revision and must be stored.
    pub fn revision(
        &self,
        resolved: &Resolved,
        head: &mut Head,
        outcome: &Outcome,
        spec: Value,
        inventory: Inventory,
    ) -> Result<(Revision, bool), ChainUpdateError> {
        let (settings, last) = (self.settings, self.last);
        let mut revision = Revision {
            number: head.revision,
            created_ms: settings.run_inputs.now_ms,
            by: settings.by.clone(),
            tool: env!("CARGO_PKG_VERSION").to_owned(),
            command: None,
            spec,
            settings: Some(crate::settings::record(resolved, last)),
            metadata: Some(differs::metadata(resolved)),
            lock: resolved.lock.clone(),
            public: public_digest(&outcome.public)?,
            inventory,
            omitted: BTreeMap::new(),
        };
        let changes_output = last.is_none_or(|last| {
            let metadata = |of: &Revision| of.metadata.clone().unwrap_or_default();
            last.spec != revision.spec
                || metadata(last) != metadata(&revision)
                || last.public != revision.public
                || last.inventory != revision.inventory
        });
        // Also create a revision if the user explicitly sets a value to its current default. The output stays the same, but a later upgrade
        // must keep that value.
        let pins_value = self.verb == Verb::Apply
            && !self.is_from_git
            && last
                .is_some_and(|last| last.settings.is_some() && last.settings != revision.settings);
        let is_new =
            changes_output || pins_value || last.is_some_and(|last| last.lock != revision.lock);
        if is_new {
            revision.number = head.revision.saturating_add(1);
        }
        // Record that the chain now requires this version of the program, if the generated objects may have changed. With
        // `--output-dir` (`keep_files`), assume that every new revision changes them. A new plugin build may change the objects, and
        // there are no live objects to compare with.
        if changes_output || (is_new && settings.keep_files) {
            head.require_this_host();
        }
        Ok((revision, is_new))
    }

    /// Returns whether this update changes the stack's options, `expose`, the other parties, or a list in the spec such as `nodes`.
    pub fn changes_entries(&self, resolved: &Resolved, revision: &Revision) -> bool {
        let kinds = resolved.stack.plugin.descriptor.kinds.iter();
        let keys = kinds.map(|kind| kind.key.as_str());
        let mut keys = keys.chain(["nodes", "options", "expose"]);
        self.stored_spec().is_some_and(|stored| {
            self.settings.party.is_some()
                || keys.any(|key| stored.get(key) != revision.spec.get(key))
        })
    }
}

/// Loads the built-in and installed plugins in advance, in parallel. Without this step, most plugin calls would wait for the same
/// plugin to load. Errors are ignored here, because the first call to the plugin reports them.
fn load_plugins(resolved: &Resolved, runtime: &Runtime) {
    let plugins = resolved.all().map(|service| &service.plugin);
    let compiled = plugins.filter(|plugin| plugin.is_built_in() || plugin.is_installed());
    let mut compiled: Vec<_> = compiled.collect();
    // Compile installed plugins first, because they take ten times as long to load as built-in plugins.
    compiled.sort_by_key(|plugin| plugin.is_built_in());
    let next = AtomicUsize::new(0);
    chain_process::parallel::on_threads(
        chain_process::parallel::threads().min(compiled.len()),
        &|| {
            while let Some(plugin) = compiled.get(next.fetch_add(1, Ordering::Relaxed)) {
                let _ = plugin.compile(runtime);
            }
        },
    );
}
