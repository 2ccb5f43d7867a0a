//! Checks that a new plugin can use the data and private keys of the plugin that it replaces.
//!
//! A stack lists the plugins that have their own on-disk data format. A plugin can also declare its data format itself. Each revision
//! stores the declared formats, because the old plugin may no longer be available when the user replaces it.

use std::collections::BTreeMap;

use chain_diagnostic::{diagnostic, text};
use chain_model::object::text;
use chain_model::state::revision::Setting;
use chain_model::state::{Head, PublicData, Revision, Store};
use chain_runtime::Note;
use chain_runtime::contract::Subject;
use chain_runtime::recorded::was_built_in;
use serde::Deserialize;
use serde_json::Value;

use super::ChainUpdateError;
use crate::node_history::NodeSpecs;
use crate::resolve::service::place;
use crate::resolve::{Resolved, ResolvedService};
use crate::run::{Outcome, node_of};
use crate::settings::is_named;
use crate::settings::{FORMAT, replaced_plugin};
use chain_operate::run_state::kept_spec;

const STACK_FORMATS: &str = "x-chain-data-formats";

/// A service whose plugin is being replaced, on all nodes or on some nodes.
pub(super) struct Replacement<'a> {
    service: &'a ResolvedService,
    old: String,
    old_format: Option<String>,
    new_format: Option<String>,
    has_third_party: bool,
    /// Whether the user, or an operation of the stack, has converted the data.
    is_accepted: bool,
}

/// Returns (old index, new index) in `spec.nodes` for each node that stays in the chain.
///
/// If the node names have changed, expands both specs into subjects and matches the nodes by subject ID. This is needed because only
/// the stack knows the name of an unnamed node. If the stack returns no subjects, each node keeps its index.
fn remaining_nodes(
    resolved: &Resolved,
    old_nodes: &Value,
    expand: impl Fn(&Resolved) -> Vec<Subject>,
) -> Vec<(usize, usize)> {
    let mut earlier = resolved.clone();
    earlier.spec.nodes = Deserialize::deserialize(old_nodes).ok();
    let [old, new] = [&earlier, resolved].map(|resolved| {
        let entries = resolved.spec.node_entries().into_iter();
        entries.map(|entry| entry.name).collect::<Vec<_>>()
    });
    if old != new && old.iter().chain(&new).any(Option::is_some) {
        let [old, new] = [&earlier, resolved].map(|resolved| {
            let subjects = expand(resolved);
            let own = subjects.iter().filter(|subject| !subject.foreign);
            own.filter_map(|subject| Some((subject.id.clone(), node_of(subject, &subjects)?)))
                .collect::<BTreeMap<_, _>>()
        });
        if !old.is_empty() && !new.is_empty() {
            let pairs = old
                .iter()
                .filter_map(|(id, index)| Some((*index, *new.get(id)?)));
            return pairs.collect();
        }
    }
    (0..old.len()).zip(0..new.len()).collect()
}

/// Finds the services whose plugin is being replaced. Fails if a new plugin uses a different data format than the old plugin. New nodes
/// have no data, so they can use any plugin.
pub(super) fn check<'a>(
    resolved: &'a Resolved,
    last: Option<&Revision>,
    expand: impl Fn(&Resolved) -> Vec<Subject>,
) -> Result<Vec<Replacement<'a>>, ChainUpdateError> {
    let Some(last) = last else {
        return Ok(Vec::new());
    };
    let nodes: &Value = last.spec.get("nodes").unwrap_or_default();
    let mut found = BTreeMap::new();
    for (old_index, index) in remaining_nodes(resolved, nodes, expand) {
        let entry: &Value = nodes.get(old_index).unwrap_or_default();
        for service in &resolved.services {
            let key = service.key();
            let service = resolved
                .overrides
                .get(&(index, key.clone()))
                .unwrap_or(service);
            let old = match text(entry, &["services", &key, "plugin"]) {
                "" => replaced_plugin(last, service),
                own => Some(own).filter(|own| !is_named(service, own)),
            };
            found.extend(old.map(|old| ((key, old, service.plugin.name()), service)));
        }
    }
    let replacements = found.into_iter().map(|((_, old, _), service)| {
        Replacement::new(resolved, last, service, old).check_format()
    });
    replacements.collect()
}

/// Checks the nodes that were removed earlier and are now added again. They reuse their old volumes, so their plugins must support the
/// old data format. See also [`check`].
pub(super) async fn check_returning<S: Store>(
    store: &S,
    resolved: &Resolved,
    before: Option<&Head>,
    subjects: &[Subject],
) -> Result<(), ChainUpdateError> {
    let is_retired = |node: &&Subject| {
        before
            .and_then(|head| head.subjects.get(&node.id))
            .is_some_and(|record| record.retired && record.pod)
    };
    let returning: Vec<&Subject> = subjects.iter().filter(is_retired).collect();
    let Some(head) = before.filter(|_| !returning.is_empty()) else {
        return Ok(());
    };
    let history = NodeSpecs::read_all(store, head.revision).await?;
    for node in returning {
        let index = node_of(node, subjects);
        for shared in &resolved.services {
            let own = index.and_then(|index| resolved.overrides.get(&(index, shared.key())));
            let service = own.unwrap_or(shared);
            let earlier = history.iter().find_map(|specs| {
                let old = specs
                    .service(node, index, service)?
                    .get(|entry| entry.plugin.as_deref())?;
                Some((&specs.revision, old))
            });
            if let Some((revision, old)) = earlier.filter(|(_, old)| !is_named(service, old)) {
                Replacement::new(resolved, revision, service, old).check_format()?;
            }
        }
    }
    Ok(())
}

impl<'a> Replacement<'a> {
    fn new(resolved: &Resolved, last: &Revision, service: &'a ResolvedService, old: &str) -> Self {
        let listed = resolved.stack.plugin.descriptor.options.get(STACK_FORMATS);
        let format = |name: &str, declared: Option<&Value>| {
            let own = || listed?.as_array()?.iter().find(|listed| *listed == name);
            declared.or_else(own)?.as_str().map(str::to_owned)
        };
        let recorded = last
            .settings
            .as_ref()
            .and_then(|all| all.get(&place(&service.key(), old, FORMAT)));
        let recorded = recorded.map(|(Setting::Default(format) | Setting::User(format))| format);
        let new = &service.plugin;
        Self {
            service,
            old: old.to_owned(),
            old_format: format(old, recorded),
            new_format: format(new.name(), new.descriptor.options.get(FORMAT)),
            has_third_party: !new.is_built_in() || !was_built_in(last, old),
            is_accepted: resolved.has_converted_data(new.name()),
        }
    }

    fn check_format(self) -> Result<Self, ChainUpdateError> {
        if self.changes_format() && !self.is_accepted {
            return Err(self.refusal("its data and keys have another format"));
        }
        Ok(self)
    }

    fn are_formats_known(&self) -> bool {
        self.old_format.is_some() && self.new_format.is_some()
    }

    fn changes_format(&self) -> bool {
        self.are_formats_known() && self.old_format != self.new_format
    }

    fn refusal(&self, reason: &str) -> ChainUpdateError {
        let (old, new) = (&self.old, self.service.plugin.name());
        ChainUpdateError::Fixed(diagnostic!("{new} cannot replace {old} on existing nodes: {reason}").hint(text!("keep {old}, run the stack's migration if it has one, or create a new chain with {new}")).hint(text!("if you have converted the data and keys yourself, add --accept-plugin {new}")))
    }

    /// Describes the plugin replacement in one line, for the list of planned changes that the user sees.
    pub(super) fn describe(&self) -> String {
        let (name, old, new) = (
            &self.service.instance,
            &self.old,
            self.service.plugin.name(),
        );
        let format = if self.changes_format() {
            ", which has another data format"
        } else {
            ""
        };
        format!("replace the plugin of {name}: {old} -> {new}{format}")
    }

    /// Detects a new plugin that generates a new private key instead of using the stored key. Returns a message that names both keys.
    fn replaced_key(&self, stored: &PublicData, outcome: &Outcome) -> Option<String> {
        let service = self.service;
        outcome.vaults.iter().find_map(|vault| {
            let subject = outcome
                .subjects
                .iter()
                .find(|subject| subject.id == vault.subject)?;
            let mut names = stored.sealed.get(&subject.id)?.get(&service.key())?.keys();
            let ignored = names.find(|name| {
                kept_spec(&service.plugin.descriptor.kept, name, &subject.kind).is_none()
            })?;
            let ((_, _, generated), _) =
                vault.items.iter().find(|((role, instance, _), item)| {
                    item.secret && *role == service.role && *instance == service.instance
                })?;
            Some(format!(
                "it ignores the key `{ignored}` of {}, and generates the key `{generated}`",
                subject.name
            ))
        })
    }

    /// Checks that the new plugin's output is compatible with the existing data. Fails if the plugin generates new private keys, but
    /// the data depends on the old keys. Adds a warning to `outcome` if a plugin does not declare its data format.
    pub(super) fn check_outcome(
        &self,
        stored: &PublicData,
        outcome: &mut Outcome,
    ) -> Result<(), ChainUpdateError> {
        let (old, new) = (&self.old, self.service.plugin.name());
        let reason = match self.replaced_key(stored, outcome) {
            Some(reason) if self.old_format.is_some() && !self.is_accepted => {
                return Err(self.refusal(&reason));
            }
            Some(reason) => reason,
            None if self.has_third_party && !self.are_formats_known() => {
                let undeclared = if self.new_format.is_none() { new } else { old };
                format!("{undeclared} does not declare its data format")
            }
            None => return Ok(()),
        };
        let warning = Note::warning(
            "data-format",
            format!("the plugin may be unable to use the data of {old}: {reason}"),
        )
        .hint("back up the chain first; a rollback restores the plugin, but not the data");
        outcome.notes.push((new.to_owned(), warning));
        Ok(())
    }
}
