//! Adapts a Fabric 1.4 channel after its nodes are upgraded. Adds the policies that chaincode approval requires, and keeps orderer
//! addresses only at the organization level.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use fabric_channel::model::{Release, application_organization_policies, application_policies};
use fabric_channel::policy;
use fabric_channel::read::{capability_names, channel_model};
use fabric_channel::tree::{APPLICATION, ORDERER, guarded};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::at as fault_at;

/// The policy that defines which peers may endorse for an organization, or for the channel.
const ENDORSEMENT: &str = "Endorsement";
/// The policy that defines who must endorse a chaincode definition.
const LIFECYCLE_ENDORSEMENT: &str = "LifecycleEndorsement";
/// The channel-level list of orderer addresses. Capability `V3_0` forbids it.
const COMMON_ADDRESSES: &str = "OrdererAddresses";

/// Returns whether a channel still uses the 1.4 chaincode lifecycle. Later releases keep that lifecycle until the channel enables a
/// `V2_` application capability.
pub fn has_old_lifecycle(root: &ConfigGroup) -> bool {
    let names = root.groups.get(APPLICATION).map(capability_names);
    !names
        .unwrap_or_default()
        .iter()
        .any(|name| name.starts_with("V2_"))
}

/// Prepares a channel for the Fabric 2.0 chaincode lifecycle by adding the endorsement policies.
/// The channel was created without them, because Fabric 1.4 does not use them.
/// The argument `said` maps policy names to the rules in the user's file.
pub fn adapt(root: &mut ConfigGroup, said: &BTreeMap<String, String>) -> Result<(), Diagnostics> {
    let model = channel_model("", root).map_err(fault_at("channel", ""))?;
    let release = Release::V2_5;
    let usual = application_policies(release);
    if let Some(application) = root.groups.get_mut(APPLICATION) {
        for name in [ENDORSEMENT, LIFECYCLE_ENDORSEMENT] {
            let own = said.get(name).filter(|rule| !rule.is_empty());
            add_policy(application, name, own.or_else(|| usual.get(name)))?;
        }
        for org in model.application_organizations() {
            if let Some(group) = application.groups.get_mut(&org.name) {
                let usual = application_organization_policies(release, org);
                add_policy(group, ENDORSEMENT, usual.get(ENDORSEMENT))?;
            }
        }
    }
    // Once any organization lists an endpoint, peers use only the per-organization endpoints.
    let orderers = root.groups.get(ORDERER).map(|section| &section.groups);
    let has_own = |org: &ConfigGroup| org.values.contains_key("Endpoints");
    if orderers.is_some_and(|all| !all.is_empty() && all.values().all(has_own)) {
        root.values.remove(COMMON_ADDRESSES);
    }
    Ok(())
}

/// Adds a policy, unless the group already has a policy with that name.
fn add_policy(
    group: &mut ConfigGroup,
    name: &str,
    rule: Option<&String>,
) -> Result<(), Diagnostics> {
    if let (false, Some(rule)) = (group.policies.contains_key(name), rule) {
        let rule = policy::parse(rule).map_err(fault_at("policy", ""))?;
        group.policies.insert(name.to_owned(), guarded(rule));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use fabric_channel::edit::{self, Level};

    use super::*;
    use crate::config::describe::differences;
    use crate::config::fixture::channel;

    /// Returns a channel with a Fabric 1.4 configuration.
    fn old() -> ConfigGroup {
        let mut root = channel();
        for (level, name) in [
            (Level::Channel, "V1_4_3"),
            (Level::Orderer, "V1_4_2"),
            (Level::Application, "V1_4_2"),
        ] {
            edit::set_capabilities(&mut root, level, &[name]).unwrap();
        }
        let application = root.groups.get_mut(APPLICATION).unwrap();
        application.policies.remove(ENDORSEMENT);
        application.policies.remove(LIFECYCLE_ENDORSEMENT);
        for org in application.groups.values_mut() {
            org.policies.remove(ENDORSEMENT);
        }
        let addresses =
            fabric_channel::tree::addresses(&["orderer0.orderer:7050".to_owned()], "Admins");
        root.values.insert(COMMON_ADDRESSES.to_owned(), addresses);
        root
    }

    #[test]
    fn a_channel_of_1_4_gets_what_approvals_need_and_nothing_twice() {
        let before = old();
        assert!(has_old_lifecycle(&before) && !has_old_lifecycle(&channel()));
        let mut after = before.clone();
        adapt(&mut after, &BTreeMap::new()).unwrap();
        let lines = differences(&before, &after);
        for part in [
            "sets policy /Channel/Application/Endorsement to MAJORITY Endorsement",
            "sets policy /Channel/Application/LifecycleEndorsement to MAJORITY Endorsement",
            "sets policy /Channel/Application/Org1MSP/Endorsement",
            "sets policy /Channel/Application/Org2MSP/Endorsement",
            "removes /Channel/OrdererAddresses",
        ] {
            assert!(
                lines.iter().any(|line| line.starts_with(part)),
                "{part}: {lines:#?}"
            );
        }
        assert_eq!(lines.len(), 5, "{lines:#?}");
        let once = after.clone();
        adapt(&mut after, &BTreeMap::new()).unwrap();
        assert_eq!(after, once);
    }

    #[test]
    fn the_users_rules_hold_and_addresses_stay_where_there_are_no_others() {
        let mut root = old();
        for org in root.groups.get_mut(ORDERER).unwrap().groups.values_mut() {
            org.values.remove("Endpoints");
        }
        let said = [(ENDORSEMENT.to_owned(), "ANY Endorsement".to_owned())].into();
        let before = root.clone();
        adapt(&mut root, &said).unwrap();
        let lines = differences(&before, &root);
        let wanted = "sets policy /Channel/Application/Endorsement to ANY Endorsement";
        assert!(lines.iter().any(|line| line == wanted), "{lines:#?}");
        assert!(root.values.contains_key(COMMON_ADDRESSES));
    }
}
