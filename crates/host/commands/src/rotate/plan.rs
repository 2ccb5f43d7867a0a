//! Selects the key that a user names, and gets the plan for its rotation.

use anyhow::{Context as _, Result};
use chain_model::reasons::list;
use chain_model::state::head::name_of_id;
use chain_operate::inheritance::is_default;
use chain_operate::operate::{ROTATE, hooks};
use chain_plugin_sdk::rotate::{Action, Arguments, Key, Plan};
use chain_render::run::replace::keys_of;
use chain_runtime::addon::addon_of;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::Report;
use serde_json::json;

use super::{RotateError, Rotation, command};
use chain_engine::operate::ServiceOperation;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::{Event, Progress};

/// Finds the node or other subject that has this name or ID. Considers only the subjects for which a plugin declares a cryptographic key.
pub(super) fn subject<'a>(chain: &'a ChainContext, name: &str) -> Result<&'a Subject, RotateError> {
    let has_keys = |subject: &&Subject| {
        !subject.foreign && !keys_of(&chain.services, &chain.public, &subject.id).is_empty()
    };
    let subjects = || chain.topology.subjects.iter();
    subjects()
        .filter(|subject| [&subject.id, &subject.name, name_of_id(&subject.id)].contains(&name))
        .find(has_keys)
        .ok_or_else(|| {
            let known: Vec<&str> = subjects()
                .filter(has_keys)
                .map(|subject| subject.name.as_str())
                .collect();
            RotateError::NoKeys {
                name: name.to_owned(),
                known: if known.is_empty() {
                    "none".to_owned()
                } else {
                    list(&known)
                },
            }
        })
}

pub(super) fn show_notes((service, _): ServiceOperation<'_>, report: &Report, progress: &Progress) {
    for note in &report.notes {
        progress.emit(Event::PluginNote {
            plugin: service.plugin.name(),
            note: note.clone().into(),
        });
    }
}

/// Returns the subject's unfinished rotation, or plans a new one. Changes nothing.
pub(super) async fn make(
    chain: &ChainContext,
    subject: &Subject,
    wanted: Option<&str>,
    progress: &Progress,
) -> Result<Rotation> {
    let (head, name) = (&chain.head, subject.name.clone());
    // Look for an unfinished rotation of this subject, or of its ancestors or descendants. Related keys must not be rotated at the same
    // time. An example is the key of a CA and a certificate that the CA issues.
    if let Some((id, rotation)) = head
        .journal()
        .rotations
        .into_iter()
        .find(|(id, _)| head.is_within(id, &subject.id) || head.is_within(&subject.id, id))
    {
        if id == subject.id && wanted.is_none_or(|key| key == rotation.key) {
            return Ok(rotation);
        }
        return Err(RotateError::Unfinished(command(chain, name_of_id(&id), &rotation.key)).into());
    }
    let keys = keys_of(&chain.services, &chain.public, &subject.id);
    // Rank the subject's keys, to select a default if the user names no key. Prefer a key that can be rotated, then a key whose rotation
    // must be announced to the network, then a key that is named after the subject's kind.
    let rank = |(name, key): &(&String, &Key)| {
        (
            key.refusal.is_none(),
            key.coordinated,
            **name == subject.kind,
        )
    };
    let best = keys.iter().max_by_key(rank).filter(|best| {
        keys.iter()
            .filter(|other| rank(other) == rank(best))
            .count()
            == 1
    });
    let selected = wanted.map_or(best, |name| keys.get_key_value(name));
    let Some((key, declared)) = selected else {
        return Err(RotateError::SelectKey {
            name,
            known: keys.keys().cloned().collect::<Vec<_>>().join(", "),
        }
        .into());
    };
    let refuse = |reason: &str| {
        RotateError::Refused {
            name: name.clone(),
            key: key.clone(),
            reason: reason.to_owned(),
        }
        .into()
    };
    let rotation = |service: String, plan: Plan| Rotation {
        key: key.clone(),
        service,
        steps: plan.steps,
        done: 0,
    };
    if let Some(reason) = &declared.refusal {
        return Err(refuse(reason));
    }
    // Choose the `rotate` hooks that may plan this rotation. A plugin's own hook is asked only if the key is declared as `coordinated`,
    // which means that the network must be told about a new key. Inherited default hooks are always asked, after the others. A service with
    // such a hook does not know which of its keys the network must be told about, so the stack decides that.
    let (inherited, mut planners): (Vec<_>, Vec<_>) = hooks(&chain.services, ROTATE)
        .filter(|_| addon_of(subject).is_none())
        .partition(|(service, operation)| is_default(service, operation));
    planners.retain(|_| declared.coordinated);
    planners.extend(inherited);
    let network = NetworkHooks::new(chain)?;
    let arguments = json!(Arguments::<()> {
        subject: subject.id.clone(),
        key: key.clone(),
        step: None
    });
    for hook in planners {
        let secrets = network.secrets(hook, "chain").await?;
        let report = network
            .call(
                hook,
                "chain",
                arguments.clone(),
                secrets,
                &network.quiet_executor(),
            )
            .await?;
        let plan: Plan = serde_json::from_str(&report.table).context(format!(
            "the hook `{ROTATE}` of plugin `{}` returned an invalid plan",
            hook.0.plugin.name()
        ))?;
        if !plan.steps.is_empty() {
            show_notes(hook, &report, progress);
            return Ok(rotation(hook.0.key(), plan));
        }
    }
    if declared.coordinated {
        return Err(refuse("no plugin of this chain can update the network"));
    }
    let mut plan = Plan::generate();
    plan.add(
        "activate the new key, and restart the pods that use it",
        Action::Activate,
    );
    Ok(rotation(String::new(), plan))
}
