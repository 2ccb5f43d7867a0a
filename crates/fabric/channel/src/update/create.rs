//! Builds config updates from a channel description alone, as in the Fabric 1.4 workflow.

use std::collections::BTreeMap;

use fabric_proto::configuration::{
    ConfigGroup, ConfigPolicy, ConfigUpdate, ConfigValue, Consortium,
};

use super::{UpdateError, compute_update};
use crate::model::Channel;
use crate::tree::{
    ADMINS, APPLICATION, anchor_peers, application_organization, channel_group, value,
};

fn incomplete(channel: &Channel, what: impl Into<String>) -> UpdateError {
    UpdateError::Incomplete {
        channel: channel.id.clone(),
        what: what.into(),
    }
}

/// Builds the update that creates an application channel through a system channel (`channel.tx`).
///
/// The update names the consortium and the organizations, and the system channel supplies their certificates. So the description needs
/// no orderer section, and only the names of its organizations matter.
pub fn channel_creation(channel: &Channel) -> Result<ConfigUpdate, UpdateError> {
    let name = channel
        .consortium
        .clone()
        .ok_or_else(|| incomplete(channel, "consortium"))?;
    if channel.application_organizations().next().is_none() {
        return Err(incomplete(channel, "peer organization"));
    }
    let profile = channel_group(channel)?;
    // The orderer's template has only the organizations. The update supplies the Application values and policies.
    let mut template = profile.clone();
    if let Some(application) = template.groups.get_mut(APPLICATION) {
        application.values.clear();
        application.policies.clear();
    }
    let mut update = compute_update(&channel.id, &template, &profile)?;
    let consortium = "Consortium".to_owned();
    if let Some(read) = &mut update.read_set {
        read.values
            .insert(consortium.clone(), ConfigValue::default());
    }
    if let Some(write) = &mut update.write_set {
        write
            .values
            .insert(consortium, value(&Consortium { name }, ""));
    }
    Ok(update)
}

/// Builds the update that first sets an organization's anchor peers, without reading the channel's config. This matches `configtxgen`
/// 2.5 and earlier.
///
/// The update assumes the versions of a channel that was just created from a `channel.tx`. In any other case, use [`compute_update`]
/// with the current config.
pub fn first_anchor_update(
    channel: &Channel,
    organization: &str,
) -> Result<ConfigUpdate, UpdateError> {
    let found = channel
        .application_organizations()
        .find(|one| one.name == organization)
        .ok_or_else(|| incomplete(channel, format!("peer organization `{organization}`")))?;
    if found.anchor_peers.is_empty() {
        let what = format!("anchor peer for organization `{organization}`");
        return Err(incomplete(channel, what));
    }
    let policies: BTreeMap<String, ConfigPolicy> =
        application_organization(channel.release, found)?
            .policies
            .into_keys()
            .map(|name| (name, ConfigPolicy::default()))
            .collect();
    let values = BTreeMap::from([("MSP".to_owned(), ConfigValue::default())]);
    let read = ConfigGroup {
        values: values.clone(),
        policies: policies.clone(),
        ..ConfigGroup::default()
    };
    let mut write = ConfigGroup {
        version: 1,
        values,
        policies,
        mod_policy: ADMINS.to_owned(),
        ..ConfigGroup::default()
    };
    write
        .values
        .insert("AnchorPeers".to_owned(), anchor_peers(&found.anchor_peers));
    let root = |below: ConfigGroup| ConfigGroup {
        groups: BTreeMap::from([(
            APPLICATION.to_owned(),
            ConfigGroup {
                version: 1,
                groups: BTreeMap::from([(organization.to_owned(), below)]),
                mod_policy: ADMINS.to_owned(),
                ..ConfigGroup::default()
            },
        )]),
        ..ConfigGroup::default()
    };
    Ok(ConfigUpdate {
        channel_id: channel.id.clone(),
        read_set: Some(root(read)),
        write_set: Some(root(write)),
        isolated_data: BTreeMap::new(),
    })
}
