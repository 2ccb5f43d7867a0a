//! Builds the update that creates a channel from its description alone, as in the Fabric 1.4 workflow.

use fabric_proto::configuration::{ConfigUpdate, ConfigValue, Consortium};

use super::{UpdateError, compute_update};
use crate::model::Channel;
use crate::tree::{APPLICATION, channel_group, value};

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
    // Build the initial config that the orderer uses as a template for a new channel. The template contains only the organizations. So the
    // update must add the values and policies of the Application group.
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
