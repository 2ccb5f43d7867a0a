//! Edits the revocation lists in a channel's configuration. An organization can be defined in several places, each with its own lists.
//! Orderers and peers reject a configuration in which those definitions differ.

use chain_plugin_sdk::Diagnostics;
use fabric_identity::revocation::RevocationList;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::msp::{FabricMspConfig, MSP_TYPE_FABRIC, MspConfig};

/// Parses revocation lists in PEM format. Skips lists in DER format, which other tools may write.
pub fn lists(all: &[Vec<u8>]) -> Vec<RevocationList> {
    all.iter()
        .filter_map(|text| RevocationList::parse_pem(str::from_utf8(text).ok()?).ok())
        .collect()
}

/// Adds the revocations in `wanted` to every definition of an organization. `sign` signs the merged list with the organization's CA.
/// Does nothing if all revocations are already present, or if the organization is not in the configuration.
pub fn revoke(
    root: &mut ConfigGroup,
    msp_id: &str,
    wanted: &RevocationList,
    sign: impl Fn(&RevocationList) -> Result<String, Diagnostics>,
) -> Result<(), Diagnostics> {
    let mut there = Vec::new();
    each_definition(root, msp_id, &mut |msp| {
        let own = lists(&msp.revocation_list);
        there.push(
            own.into_iter()
                .filter(|list| is_of_same(list, wanted))
                .reduce(|mut merged, list| {
                    merged.merge(&list);
                    merged
                }),
        );
    });
    let mut total = wanted.clone();
    for list in there.iter().flatten() {
        total.merge(list);
    }
    let is_complete =
        |list: &Option<RevocationList>| list.as_ref().is_some_and(|list| list.len() == total.len());
    if there.iter().all(is_complete) {
        return Ok(());
    }
    let text = sign(&total)?;
    each_definition(root, msp_id, &mut |msp| {
        msp.revocation_list.retain(|old| {
            let read = lists(std::slice::from_ref(old));
            !read.iter().any(|list| is_of_same(list, wanted))
        });
        msp.revocation_list.push(text.clone().into_bytes());
    });
    Ok(())
}

/// Returns whether two lists come from the same CA.
fn is_of_same(one: &RevocationList, other: &RevocationList) -> bool {
    one.key_id() == other.key_id()
}

/// Calls `change` on each definition of an organization, and writes back the definitions that changed.
pub fn each_definition(
    group: &mut ConfigGroup,
    msp_id: &str,
    change: &mut dyn FnMut(&mut FabricMspConfig),
) {
    if let Some(value) = group.values.get_mut("MSP")
        && let Ok(mut config) = MspConfig::decode(value.value.as_slice())
        && config.r#type == MSP_TYPE_FABRIC
        && let Ok(mut msp) = FabricMspConfig::decode(config.config.as_slice())
        && msp.name == msp_id
    {
        let before = msp.clone();
        change(&mut msp);
        if msp != before {
            config.config = msp.encode_to_vec();
            value.value = config.encode_to_vec();
        }
    }
    for below in group.groups.values_mut() {
        each_definition(below, msp_id, change);
    }
}

#[cfg(test)]
mod tests {
    use fabric_identity::PrivateKey;
    use fabric_identity::certificate::Certificate;
    use fabric_identity::issue::{CaProfile, authority};
    use fabric_identity::validity::Validity;

    use super::*;
    use crate::config::describe::differences;
    use crate::config::fixture::channel;

    const NOW: i64 = 1_795_195_560;

    fn ca(number: u8) -> (Certificate, PrivateKey) {
        let key = PrivateKey::from_scalar(&[number; 32]).unwrap();
        let profile = CaProfile {
            common_name: "ca.org1".to_owned(),
            ..CaProfile::default()
        };
        let validity = Validity::cryptogen(NOW).unwrap();
        let made = authority(&profile, &key, validity, &[number; 16]).unwrap();
        (made, key)
    }

    fn revoked(root: &mut ConfigGroup, ca: &(Certificate, PrivateKey), serial: u8) {
        let mut list = RevocationList::new(&ca.0).unwrap();
        list.revoke(&[serial], NOW);
        let sign = |all: &RevocationList| Ok(all.sign(&ca.0, &ca.1, NOW).unwrap());
        revoke(root, "Org1MSP", &list, sign).unwrap();
    }

    fn counts(root: &mut ConfigGroup, msp_id: &str) -> Vec<Vec<usize>> {
        let mut all = Vec::new();
        each_definition(root, msp_id, &mut |msp| {
            let lists = lists(&msp.revocation_list);
            all.push(lists.iter().map(RevocationList::len).collect());
        });
        all
    }

    #[test]
    fn one_list_for_each_authority_grows_and_is_the_same_everywhere() {
        let (one, two) = (ca(1), ca(2));
        let before = channel();
        let mut group = before.clone();
        // Make the organization an ordering organization too.
        let own = group.groups["Application"].groups["Org1MSP"].clone();
        let orderer = group.groups.get_mut("Orderer").unwrap();
        orderer.groups.insert("Org1MSP".to_owned(), own);
        revoked(&mut group, &one, 1);
        assert_eq!(counts(&mut group, "Org1MSP"), [[1], [1]]);
        revoked(&mut group, &one, 2);
        revoked(&mut group, &two, 1);
        assert_eq!(counts(&mut group, "Org1MSP"), [[2, 1], [2, 1]]);
        assert_eq!(counts(&mut group, "Org2MSP"), [[0; 0]]);
        let same = group.clone();
        revoked(&mut group, &one, 1);
        assert!(differences(&same, &group).is_empty());
        assert!(!differences(&before, &group).is_empty());
    }

    #[test]
    fn a_channel_without_the_organization_stays_as_it_is() {
        let mut group = channel();
        let application = group.groups.get_mut("Application").unwrap();
        application.groups.remove("Org1MSP");
        let before = group.clone();
        revoked(&mut group, &ca(1), 1);
        assert_eq!(group, before);
    }
}
