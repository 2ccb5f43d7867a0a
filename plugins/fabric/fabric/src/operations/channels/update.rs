//! The `channel-update` operation, which changes the settings of a channel.

use std::collections::BTreeMap;

use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{Diagnostics, Report};
use fabric_channel::edit::{self, Level};
use fabric_channel::model::BatchSize;
use fabric_channel::policy;
use fabric_channel::tree::{APPLICATION, CHANNEL, ORDERER, guarded};
use fabric_proto::Message as _;
use fabric_proto::configuration::{self, ConfigGroup};
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use serde::Deserialize;
use serde_json::Value;

use crate::client::context::OperationContext;
use crate::client::hint;
use crate::config::bft_batches::Batches;
use crate::config::change::{self, change_report};
use crate::config::consenters::BFT;
use crate::config::pinned;

/// The settings to change; all others stay as they are.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
#[schemars(extend("minProperties" = 1))]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub struct ChannelSettings {
    /// how long an orderer waits for more transactions before it cuts a block
    #[schemars(pattern(r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$"))]
    batch_timeout: Option<String>,
    /// maximum number of transactions in a block
    #[schemars(range(min = 1, max = 1_000_000))]
    max_message_count: Option<u32>,
    /// maximum size of a block, in bytes
    #[schemars(range(min = 1024, max = 102_760_448))]
    absolute_max_bytes: Option<u32>,
    /// preferred size of a block, in bytes; no transaction is added beyond it
    #[schemars(range(min = 1024, max = 102_760_448))]
    preferred_max_bytes: Option<u32>,
    /// capabilities of the channel, such as V2_5; all nodes must already support them
    #[schemars(length(min = 1), inner(length(min = 1)))]
    channel_capabilities: Option<Vec<String>>,
    /// capabilities of orderers, such as V2_5; all nodes must already support them
    #[schemars(length(min = 1), inner(length(min = 1)))]
    orderer_capabilities: Option<Vec<String>>,
    /// capabilities of peers, such as V2_5; all nodes must already support them
    #[schemars(length(min = 1), inner(length(min = 1)))]
    application_capabilities: Option<Vec<String>>,
    /// policies by name or path, as JSON: {"Endorsement": "MAJORITY Endorsement", "/Channel/Orderer/Writers": "ANY Writers"}; an
    /// empty string removes a policy
    #[schemars(extend("default" = null))]
    policies: BTreeMap<String, String>,
    /// maintenance mode, in which orderers accept only configuration updates
    maintenance: Option<bool>,
}

/// Returns the argument schema of `channel-update`.
pub fn args() -> Value {
    schema::of::<ChannelSettings>()
}

/// Applies the settings in the arguments to a channel.
pub async fn update(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let settings = ChannelSettings::read(args)?;
    let changed = change::apply(context, channel, |group| settings.apply(group)).await?;
    Ok(change_report(channel, changed))
}

impl ChannelSettings {
    fn read(args: &Value) -> Result<Self, Diagnostics> {
        if args.as_object().is_none_or(serde_json::Map::is_empty) {
            let hint =
                "pass settings such as `batchTimeout=1s maxMessageCount=100` or `policies={...}`";
            return Err(refuse_with("args", "", "no change was specified", hint));
        }
        serde_json::from_value(args.clone()).map_err(fault_at("args", ""))
    }

    /// Writes the settings into a configuration.
    fn apply(&self, group: &mut ConfigGroup) -> Result<(), Diagnostics> {
        let fault = fault_at("args", "");
        if is_bft(group) {
            let batches = Batches {
                timeout: self.batch_timeout.as_deref(),
                count: self.max_message_count,
                preferred_bytes: self.preferred_max_bytes,
            };
            batches.apply(group)?;
        } else if let Some(timeout) = &self.batch_timeout {
            edit::set_batch_timeout(group, timeout).map_err(&fault)?;
        }
        self.batch_size(group)?;
        for (level, names) in [
            (Level::Channel, &self.channel_capabilities),
            (Level::Orderer, &self.orderer_capabilities),
            (Level::Application, &self.application_capabilities),
        ] {
            if let Some(names) = names {
                let names: Vec<&str> = names.iter().map(String::as_str).collect();
                edit::set_capabilities(group, level, &names).map_err(&fault)?;
            }
        }
        for (name, text) in &self.policies {
            set_policy(group, name, text)?;
        }
        if let Some(on) = self.maintenance {
            edit::set_maintenance(group, on).map_err(&fault)?;
        }
        Ok(())
    }

    fn batch_size(&self, group: &mut ConfigGroup) -> Result<(), Diagnostics> {
        let said = [
            self.max_message_count,
            self.absolute_max_bytes,
            self.preferred_max_bytes,
        ];
        if said.iter().all(Option::is_none) {
            return Ok(());
        }
        let fault = fault_at("args", "");
        let value = group
            .groups
            .get(ORDERER)
            .and_then(|section| section.values.get("BatchSize"))
            .ok_or_else(|| refuse("args", "", "the channel has no BatchSize"))?;
        let size = configuration::BatchSize::decode(value.value.as_slice())
            .map_err(|error| fault_at("args", "")(error))?;
        let size = BatchSize {
            max_message_count: self.max_message_count.unwrap_or(size.max_message_count),
            absolute_max_bytes: self.absolute_max_bytes.unwrap_or(size.absolute_max_bytes),
            preferred_max_bytes: self.preferred_max_bytes.unwrap_or(size.preferred_max_bytes),
        };
        edit::set_batch_size(group, size).map_err(&fault)
    }
}

/// Returns whether a channel uses BFT consensus.
fn is_bft(group: &ConfigGroup) -> bool {
    let orderer = group.groups.get(ORDERER);
    let value = orderer.and_then(|section| section.values.get("ConsensusType"));
    value.is_some_and(|entry| {
        configuration::ConsensusType::decode(entry.value.as_slice())
            .is_ok_and(|consensus| consensus.r#type == BFT)
    })
}

/// Sets the rule of a policy, keeping its version and `mod_policy`.
pub fn set_policy(root: &mut ConfigGroup, name: &str, text: &str) -> Result<(), Diagnostics> {
    let mut parts: Vec<&str> = match name.strip_prefix('/') {
        Some(path) => path.split('/').collect(),
        None if name.contains('/') => std::iter::once(CHANNEL).chain(name.split('/')).collect(),
        None => vec![CHANNEL, APPLICATION, name],
    };
    let last = parts.pop().unwrap_or_default();
    let absent = || {
        let hint =
            "use the name of an Application policy, or a path such as /Channel/Orderer/Writers";
        refuse_with(
            "policies",
            "/policies",
            format!("invalid policy path {name:?}"),
            hint,
        )
    };
    let Some((first, groups)) = parts.split_first() else {
        return Err(absent());
    };
    if *first != CHANNEL || last.is_empty() {
        return Err(absent());
    }
    let mut group = root;
    for part in groups {
        group = group.groups.get_mut(*part).ok_or_else(absent)?;
    }
    // Remove the saved original rule of this policy.
    // It would be restored when a new member finishes joining, which would undo this change.
    group.policies.remove(&format!("{last}{}", pinned::SUFFIX));
    if text.is_empty() {
        group.policies.remove(last);
        return Ok(());
    }
    let policy = policy::parse(text).map_err(fault_at("policies", "/policies"))?;
    match group.policies.get_mut(last) {
        Some(there) => there.policy = Some(policy),
        None => {
            group.policies.insert(last.to_owned(), guarded(policy));
        }
    }
    Ok(())
}

/// Returns whether a policy already has the given rule, so that [`set_policy`] would change nothing.
/// If the policy is temporarily pinned to the existing members, compares its original rule.
pub fn has_policy(root: &ConfigGroup, name: &str, text: &str) -> bool {
    let root = &pinned::unpinned(root);
    let mut changed = root.clone();
    set_policy(&mut changed, name, text).is_ok() && changed == *root
}

/// Returns the arguments of `kubectl chain` that set policies, quoted for a shell.
pub fn policies_command(channel: &str, policies: &BTreeMap<String, String>) -> String {
    let argument = format!("policies={}", serde_json::json!(policies));
    format!("run channel-update {channel} {}", hint::quote(&argument))
}

#[cfg(test)]
mod tests {
    use fabric_channel::read::channel_model;
    use fabric_channel::update::compute_update;
    use serde_json::json;

    use super::*;
    use crate::config::fixture::channel;

    fn changed(args: &Value) -> Vec<String> {
        let before = channel();
        let mut after = before.clone();
        ChannelSettings::read(args)
            .unwrap()
            .apply(&mut after)
            .unwrap();
        crate::config::describe::differences(&before, &after)
    }

    #[test]
    fn what_is_said_changes_and_nothing_else() {
        let lines = changed(&json!({"maxMessageCount": 7}));
        assert_eq!(lines.len(), 1);
        let model = |args: &Value| {
            let mut group = channel();
            ChannelSettings::read(args)
                .unwrap()
                .apply(&mut group)
                .unwrap();
            channel_model("mychannel", &group).unwrap().orderer.unwrap()
        };
        let usual = model(&json!({"maxMessageCount": 7})).batch_size;
        let before = channel_model("mychannel", &channel())
            .unwrap()
            .orderer
            .unwrap()
            .batch_size;
        assert_eq!(usual.max_message_count, 7);
        assert_eq!(usual.absolute_max_bytes, before.absolute_max_bytes);
        assert!(model(&json!({"maintenance": true})).maintenance);
        assert_eq!(
            changed(&json!({"applicationCapabilities": ["V2_0"], "batchTimeout": "3s"})).len(),
            2
        );
        assert!(ChannelSettings::read(&json!({})).is_err());
    }

    #[test]
    fn policies_are_named_or_have_a_path_and_keep_their_guard() {
        let before = channel();
        for (name, path) in [
            ("Endorsement", "/Channel/Application/Endorsement"),
            ("Orderer/Writers", "/Channel/Orderer/Writers"),
            (
                "/Channel/Application/Org1MSP/Admins",
                "/Channel/Application/Org1MSP/Admins",
            ),
            ("/Channel/Admins", "/Channel/Admins"),
            ("New", "/Channel/Application/New"),
        ] {
            let lines =
                changed(&json!({"policies": {name: "OR('Org1MSP.admin', 'Org9MSP.peer')"}}));
            assert_eq!(lines.len(), 1, "{lines:?}");
            assert!(lines[0].contains(&format!("policy {path} ")), "{lines:?}");
        }
        let lines = changed(&json!({"policies": {"LifecycleEndorsement": ""}}));
        assert!(lines[0].starts_with("removes policy"), "{lines:?}");
        for bad in ["/Other/Admins", "Nowhere/Admins", "/", "/Channel/"] {
            let settings =
                ChannelSettings::read(&json!({"policies": {bad: "ANY Readers"}})).unwrap();
            assert!(settings.apply(&mut before.clone()).is_err(), "{bad}");
        }
        // The resulting update raises the version of only that policy.
        let mut after = before.clone();
        ChannelSettings::read(&json!({"policies": {"Endorsement": "ANY Endorsement"}}))
            .unwrap()
            .apply(&mut after)
            .unwrap();
        let update = compute_update("mychannel", &before, &after).unwrap();
        let written = &update.write_set.unwrap().groups[APPLICATION];
        assert_eq!(written.policies.len(), 1);
        assert_eq!(written.policies["Endorsement"].version, 1);
    }
}
