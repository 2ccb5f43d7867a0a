//! What a channel of 1.4 gets when its nodes run a later release: the policies without which no chaincode can be approved, and
//! addresses of orderers at their organisations alone.

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use fabric_channel::model::{Release, application_organization_policies, application_policies};
use fabric_channel::policy;
use fabric_channel::read::{capability_names, channel_model};
use fabric_channel::tree::{APPLICATION, ORDERER, guarded};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::at as fault_at;

/// Whose peers may endorse for an organisation, and who endorses for the channel.
const ENDORSEMENT: &str = "Endorsement";
/// Who endorses the definition of a chaincode.
const LIFECYCLE_ENDORSEMENT: &str = "LifecycleEndorsement";
/// Addresses of orderers for all organisations. Capability `V3_0` forbids them.
const COMMON_ADDRESSES: &str = "OrdererAddresses";

/// Whether chaincodes of a channel follow the lifecycle of 1.4, which later releases leave alone until a capability says
/// otherwise.
pub fn has_old_lifecycle(root: &ConfigGroup) -> bool {
    let names = root.groups.get(APPLICATION).map(capability_names);
    !names
        .unwrap_or_default()
        .iter()
        .any(|it| it.starts_with("V2_"))
}

/// Prepares a channel for the lifecycle of 2.0. `said` are the policies in the user's file, by name: nothing in 1.4 reads those
/// of endorsement, so the channel was made without them.
pub fn adapt(root: &mut ConfigGroup, said: &BTreeMap<String, String>) -> Result<(), Diagnostics> {
    let model = channel_model("", root).map_err(fault_at("channel", ""))?;
    let release = Release::V2_5;
    let usual = application_policies(release);
    if let Some(application) = root.groups.get_mut(APPLICATION) {
        for name in [ENDORSEMENT, LIFECYCLE_ENDORSEMENT] {
            let own = said.get(name).filter(|it| !it.is_empty());
            add_policy(application, name, own.or_else(|| usual.get(name)))?;
        }
        for org in model.application_organizations() {
            if let Some(group) = application.groups.get_mut(&org.name) {
                let usual = application_organization_policies(release, org);
                add_policy(group, ENDORSEMENT, usual.get(ENDORSEMENT))?;
            }
        }
    }
    // Peers look for orderers at organisations as soon as one has an address there.
    let orderers = root.groups.get(ORDERER).map(|it| &it.groups);
    let has_own = |it: &ConfigGroup| it.values.contains_key("Endpoints");
    if orderers.is_some_and(|all| !all.is_empty() && all.values().all(has_own)) {
        root.values.remove(COMMON_ADDRESSES);
    }
    Ok(())
}

/// Adds a policy, unless there is one of that name.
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

    /// A channel as 1.4 has it.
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
                lines.iter().any(|it| it.starts_with(part)),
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
        assert!(lines.iter().any(|it| it == wanted), "{lines:#?}");
        assert!(root.values.contains_key(COMMON_ADDRESSES));
    }
}
