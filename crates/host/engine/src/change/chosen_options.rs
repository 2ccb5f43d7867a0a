//! Lets plugins set options whose values depend on the running chain, such as the time of an upgrade.

use anyhow::Result;
use chain_model::state::marks::OldDefaultsAnswer;
use chain_model::state::{Head, Store};
use chain_operate::operate::{CHOOSE_OPTIONS, ChosenOptions, StepExecutor, about};
use chain_plugin_sdk::change::{ChooseArguments, NodeArguments, NodeChange};
use chain_plugin_sdk::container;
use chain_render::chain_update::Verb;
use chain_render::exclusive::place_of;
use chain_render::node_history::NodeSpecs;
use chain_render::options::{properties, validator};
use chain_render::profile::access::Access;
use chain_render::run::node_of;
use chain_render::{ResolvedService, main_container};
use chain_runtime::keywords::is_secret;
use serde_json::{Value, json};

use super::safety;
use super::{ChangeError, OptionHooks, Plan, ResolvedRequest};
use crate::Progress;

impl ResolvedRequest {
    /// Prepares the request to be applied a second time, as a new revision, if a plugin hook has asked for that. A request is never applied
    /// a third time.
    pub(super) fn prepare_follow_up(&mut self) -> bool {
        let attempts = &mut self.attempts;
        if !attempts.needs_follow_up || std::mem::replace(&mut attempts.is_follow_up, true) {
            return false;
        }
        attempts.has_chosen_options = false;
        self.options.party = None;
        self.options.renew.clear();
        true
    }

    /// Returns whether the user expects this command to restart nodes with new settings, as `apply` does. Returns false for an
    /// operation that changes only one thing.
    fn may_restart(&self) -> bool {
        let options = &self.options;
        let is_apply =
            options.command.is_none() && !options.refuse_pending && options.party.is_none();
        is_apply || self.attempts.is_follow_up || self.command.name.starts_with("set image")
    }
}

/// Calls the hook `choose-options` once per request. Returns whether the request has changed and must be planned again.
pub(super) async fn choose_options(plan: &mut Plan, progress: &Progress) -> Result<bool> {
    if std::mem::replace(&mut plan.request.attempts.has_chosen_options, true) {
        return Ok(false);
    }
    let (values, again) = safety::option_hooks(plan, progress)
        .choose(&plan.chain.store, plan.chain.verb)
        .await?;
    for (place, value) in &values {
        plan.request.resolved.choose(place, value);
    }
    plan.request.attempts.needs_follow_up = again;
    plan.request.options.wait |= again;
    Ok(!values.is_empty())
}

impl<E: StepExecutor> OptionHooks<'_, E> {
    /// Asks the plugins to choose option values. Returns the values, each with the JSON pointer of its field in the spec. The
    /// returned boolean is true if any value is needed only during this rollout.
    pub async fn choose(
        &self,
        store: &impl Store,
        verb: Verb,
    ) -> Result<(Vec<(String, Value)>, bool)> {
        let (request, prepared) = (&self.request, &self.prepared);
        let outcome = &prepared.outcome;
        let (mut values, mut again) = (Vec::new(), false);
        let open = self.left_to_hooks();
        // Call the hook for each service plugin, but not for the stack plugin. The spec stores a chosen value under the plugin's
        // role name, and the stack plugin has no role name.
        let due = self.hooks(CHOOSE_OPTIONS);
        for (service, operation) in due.filter(|(service, _)| !service.role.is_empty()) {
            let before = prepared.changed_options.get(&service.key());
            let applied = prepared.applied_options.get(&service.key());
            let nodes = match operation.args.pointer("/properties/nodes") {
                Some(_) if verb == Verb::Apply => {
                    Box::pin(self.node_arguments(service, store)).await?
                }
                _ => None,
            };
            let prefix = place_of(service, "");
            let closing: Vec<String> = open
                .iter()
                .filter_map(|path| Some(path.strip_prefix(&prefix)?.to_owned()))
                .collect();
            let is_due =
                before.is_some() || applied.is_some() || nodes.is_some() || !closing.is_empty();
            let mut subjects = outcome.subjects.iter().filter(|_| is_due);
            let Some(subject) = subjects.find(|subject| subject.kind == about(operation)) else {
                continue;
            };
            let current = json!(service.options.public);
            let mut arguments = json!(ChooseArguments {
                before: before.unwrap_or(&current).clone(),
                applied: applied.unwrap_or(&current).clone(),
                allow_quorum_loss: request.options.allow_quorum_loss,
                offline: self.is_offline,
                closing,
            });
            if let (Some(fields), Value::Object(more)) = (arguments.as_object_mut(), json!(nodes)) {
                fields.extend(more);
            }
            let report = self.call(service, operation, subject, arguments).await?;
            let answer: ChosenOptions = serde_json::from_str(&report.table)?;
            again |= answer.again && nodes.is_some();
            for (option, value) in answer.chosen.options {
                if !is_allowed(&service.plugin.descriptor.options, &option, &value) {
                    let plugin = service.plugin.name().to_owned();
                    return Err(ChangeError::InvalidChosenOption { plugin, option }.into());
                }
                values.push((place_of(service, &option), value));
            }
        }
        Ok((values, again))
    }

    /// Returns the paths of the old defaults that the hooks should close, if this change records the answer "close".
    fn left_to_hooks(&self) -> Vec<String> {
        let closes = |head: &Head, newest| {
            head.old_defaults_answer(newest) == Some(OldDefaultsAnswer::Close)
        };
        let (prepared, resolved) = (self.prepared, &self.request.resolved);
        let was_open = prepared
            .stored
            .as_ref()
            .is_some_and(|stored| !closes(&stored.head, stored.head.revision));
        if !was_open || !closes(&prepared.head, prepared.revision.number) {
            return Vec::new();
        }
        Access::of(&resolved.stack.plugin.descriptor)
            .unwrap_or_default()
            .left_to_hooks(resolved)
    }

    /// Builds the `nodes` argument of the plugin hook `choose-options`. For each node, the argument says how the plan differs from
    /// the last fully applied revision. Returns `None` if the chain is new, or if the request only stops nodes.
    async fn node_arguments(
        &self,
        shared: &ResolvedService,
        store: &impl Store,
    ) -> Result<Option<NodeArguments>> {
        let (request, prepared) = (&self.request, &self.prepared);
        let is_change = !request.options.only_stops;
        let stored = prepared.stored.as_ref().map(|stored| &stored.head);
        let Some(head) = stored.filter(|head| is_change && head.applied > 0) else {
            return Ok(None);
        };
        let planned = NodeSpecs::new(prepared.revision.clone());
        let applied = if prepared.revision.number == head.applied {
            None
        } else {
            // Read the last applied revision. After many failed revisions, the history may no longer contain that revision. In that
            // case, read the oldest revision after it.
            let kept = store.list_revisions().await?;
            let number = kept.range(head.applied..).next().unwrap_or(&head.revision);
            Some(NodeSpecs::new(store.read_revision(*number).await?))
        };
        let mut arguments = NodeArguments::default();
        for node in prepared
            .outcome
            .subjects
            .iter()
            .filter(|node| !node.foreign && node.workload.is_some())
        {
            let index = node_of(node, &prepared.outcome.subjects);
            if index.is_none() && node.kind != "node" {
                continue;
            }
            let own =
                index.and_then(|index| request.resolved.overrides.get(&(index, shared.key())));
            let service = own.unwrap_or(shared);
            if service.plugin.name() != shared.plugin.name() {
                continue;
            }
            let [now, before] = [&planned, applied.as_ref().unwrap_or(&planned)]
                .map(|specs| specs.service(node, index, service));
            let mut change = NodeChange::default();
            change.id.clone_from(&node.id);
            change.image = now
                .and_then(|now| now.get(|entry| entry.image.clone()))
                .unwrap_or_default();
            change.previous_image =
                before.and_then(|before| before.get(|entry| entry.image.clone()));
            change.is_changed = !now
                .zip(before)
                .is_some_and(|(now, before)| now.is_same(before));
            change.is_stopped = planned.stops(node);
            let options = own.iter().flat_map(|own| &own.options.public);
            let options =
                options.filter(|(name, value)| shared.options.public.get(*name) != Some(value));
            change.options = options
                .map(|(name, value)| (name.clone(), value.clone()))
                .collect();
            change.options.extend(
                main_container::of(service).map(|value| (container::KEYWORD.to_owned(), value)),
            );
            arguments.nodes.push(change);
        }
        let has_file = request.resolved.source.path.is_some();
        let given = shared
            .options
            .listed
            .iter()
            .filter(|(_, is_flag)| **is_flag || has_file);
        arguments.given = given
            .filter_map(|(path, _)| Some(path.strip_prefix("options/")?.to_owned()))
            .collect();
        arguments.may_restart = request.may_restart();
        Ok(Some(arguments))
    }
}

/// Returns whether `schema` declares `option` as a non-secret option, and whether `value` is valid for that option.
fn is_allowed(schema: &Value, option: &str, value: &Value) -> bool {
    let fits =
        |property| value.is_null() || validator(property).is_ok_and(|check| check.is_valid(value));
    properties(schema)
        .any(|(name, property)| name == option && !is_secret(property) && fits(property))
}
