//! Converts a config tree to JSON.

use fabric_proto::configuration::{ConfigGroup, ConfigPolicy, ConfigValue};
use serde_json::{Value, json};

use super::{map, policy_json, u64_text, value_json};
use crate::block::BlockError;

/// Converts a group and all its descendants to JSON.
pub fn group_json(group: &ConfigGroup) -> Result<Value, BlockError> {
    Ok(json!({
        "version": u64_text(group.version),
        "groups": map(&group.groups, |_, group| group_json(group))?,
        "values": map(&group.values, entry_json)?,
        "policies": map(&group.policies, |_, policy| config_policy_json(policy))?,
        "mod_policy": group.mod_policy,
    }))
}

fn entry_json(name: &str, value: &ConfigValue) -> Result<Value, BlockError> {
    Ok(json!({
        "version": u64_text(value.version),
        "value": value_json(name, &value.value)?,
        "mod_policy": value.mod_policy,
    }))
}

fn config_policy_json(policy: &ConfigPolicy) -> Result<Value, BlockError> {
    Ok(json!({
        "version": u64_text(policy.version),
        "policy": match &policy.policy {
            Some(policy) => policy_json(policy)?,
            None => Value::Null,
        },
        "mod_policy": policy.mod_policy,
    }))
}
