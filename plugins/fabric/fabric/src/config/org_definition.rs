//! Reads an organization's definition from the output of `configtxgen -printOrg` or of the operation `org-definition`.

use chain_plugin_sdk::{Blob, Diagnostic, Diagnostics, warning};
use fabric_channel::json::organization_from_json;
use fabric_channel::model::{Organization, Release};
use fabric_channel::read::{msp_of, subgroup};
use fabric_channel::tree::{application_organization, orderer_organization};
use fabric_proto::configuration::ConfigGroup;
use fabric_service::fault::{at as fault_at, refuse_with};
use serde_json::Value;

/// An organization as a channel stores it.
#[derive(Debug, PartialEq, Eq)]
pub struct OrgDefinition {
    /// The name of the organization's config group in the channel configuration.
    pub name: String,
    /// The MSP, policies and addresses.
    pub group: ConfigGroup,
}

impl OrgDefinition {
    /// Encodes an ordering organization or a peer organization.
    pub fn new(org: &Organization, release: Release, ordering: bool) -> Result<Self, Diagnostics> {
        let group = if ordering {
            orderer_organization(org)
        } else {
            application_organization(release, org)
        };
        Ok(Self {
            name: org.name.clone(),
            group: group.map_err(fault_at("org", "/org"))?,
        })
    }

    /// Adds the organization to the config group `Application` or `Orderer`. Does nothing if that group already contains the organization.
    pub fn add_to(&self, root: &mut ConfigGroup, section: &str) {
        let section = root.groups.entry(section.to_owned()).or_default();
        if subgroup(section, &self.name).is_none() {
            section.groups.insert(self.name.clone(), self.group.clone());
        }
    }

    /// Checks whether the channel already has a member with the same name or MSP ID.
    /// [`Self::add_to`] would leave such a member unchanged. Fails if that member and this organization have no CA in common.
    /// Returns any warnings.
    pub fn check(&self, root: &ConfigGroup, section: &str) -> Result<Vec<Diagnostic>, Diagnostics> {
        let Some(msp) = msp_of(&self.group) else {
            return Ok(Vec::new());
        };
        let mut notes = Vec::new();
        let groups = root
            .groups
            .get(section)
            .into_iter()
            .flat_map(|parent| &parent.groups);
        let mut members = groups.filter_map(|(name, group)| Some((name, msp_of(group)?)));
        match members.find(|(name, member)| **name == self.name || member.name == msp.name) {
            Some((_, member))
                if !member.root_certs.iter().any(|ca| {
                    msp.root_certs
                        .iter()
                        .any(|certificate| certificate.trim_ascii() == ca.trim_ascii())
                }) =>
            {
                let message = format!(
                    "the channel already has an organization {} with another CA",
                    member.name
                );
                let hint = "a new organization needs its own MSP ID; a member replaces its CA with a channel update that it signs";
                return Err(refuse_with("org", "/org", message, hint));
            }
            Some((_, member))
                if (
                    &member.root_certs,
                    &member.tls_root_certs,
                    &member.intermediate_certs,
                ) != (
                    &msp.root_certs,
                    &msp.tls_root_certs,
                    &msp.intermediate_certs,
                ) =>
            {
                let message = format!(
                    "{} is already a member, and keeps its CA certificates, which differ from this definition",
                    msp.name
                );
                notes.push(
                    warning("org", "/org", message)
                        .hint("only the organization's own party can update its definition"),
                );
            }
            None if msp.tls_root_certs.is_empty() => {
                let message = format!(
                    "{} has no TLS root certificate, so no node will accept a connection with its nodes",
                    msp.name
                );
                let hint = "ask its party to copy the TLS CA's certificate to `tlscacerts` in the MSP folder, and to send a new definition";
                notes.push(warning("org", "/org", message).hint(hint));
            }
            _ => {}
        }
        Ok(notes)
    }

    /// Reads a file in either format.
    pub fn read(file: &Blob, release: Release, ordering: bool) -> Result<Self, Diagnostics> {
        let invalid = |message: String| {
            let hint = "create the file with `configtxgen -printOrg`, or ask the organization's party to run: kubectl chain run \
                        org-definition ORG -n NAMESPACE";
            refuse_with("file", "", format!("{}: {message}", file.name), hint)
        };
        let json: Value = serde_json::from_slice(&file.bytes)
            .map_err(|error| invalid(format!("invalid JSON: {error}")))?;
        if json.pointer("/values/MSP").is_none() {
            let org = serde_json::from_value(json)
                .map_err(|error| invalid(format!("invalid organization definition: {error}")))?;
            return Self::new(&org, release, ordering);
        }
        let mut group =
            organization_from_json(&json).map_err(|error| invalid(error.to_string()))?;
        // One file may describe an organization both as a peer organization and as an ordering organization.
        // Keep only the addresses for the requested role, because Fabric rejects the others.
        group
            .values
            .remove(if ordering { "AnchorPeers" } else { "Endpoints" });
        match msp_of(&group) {
            Some(msp) if !msp.name.is_empty() && !msp.root_certs.is_empty() => Ok(Self {
                name: msp.name,
                group,
            }),
            _ => Err(invalid(
                "the MSP value has no name or no root certificate".to_owned(),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::json::group_json;
    use serde_json::json;

    use super::*;
    use crate::config::fixture::org3;

    fn read(text: &str) -> Result<OrgDefinition, Diagnostics> {
        let file = Blob {
            name: "org3.json".to_owned(),
            bytes: text.into(),
        };
        OrgDefinition::read(&file, Release::V2_5, false)
    }

    #[test]
    fn both_formats_keep_custom_policies() {
        let mut org = org3();
        org.policies
            .insert("Writers".to_owned(), "OR('Org3MSP.admin')".to_owned());
        let expected = OrgDefinition::new(&org, Release::V2_5, false).unwrap();
        for json in [json!(org), group_json(&expected.group).unwrap()] {
            assert_eq!(read(&json.to_string()).unwrap(), expected);
        }
    }

    #[test]
    fn a_definition_is_compared_with_the_member_of_the_same_id() {
        let define = |edit: fn(&mut Organization)| {
            let mut org = org3();
            edit(&mut org);
            OrgDefinition::new(&org, Release::V2_5, false).unwrap()
        };
        let messages = |notes: Vec<Diagnostic>| {
            notes
                .into_iter()
                .map(|note| note.message)
                .collect::<String>()
        };
        let (member, mut root) = (define(|_| {}), ConfigGroup::default());
        let without_tls = define(|org| org.msp.tls_root_certs.clear());
        assert!(messages(without_tls.check(&root, "Application").unwrap()).contains("no TLS root"));

        member.add_to(&mut root, "Application");
        assert_eq!(messages(member.check(&root, "Application").unwrap()), "");
        assert!(
            messages(without_tls.check(&root, "Application").unwrap()).contains("keeps its CA")
        );
        let stranger = define(|org| org.msp.root_certs.clone_from(&org.msp.tls_root_certs));
        assert!(messages(stranger.check(&root, "Application").unwrap_err()).contains("another CA"));
    }

    #[test]
    fn an_invalid_file_is_refused_by_name() {
        for text in [
            "{",
            "{}",
            "[]",
            r#"{"values": {"MSP": {"value": {"config": {"name": "x"}}}}}"#,
        ] {
            assert!(
                read(text).unwrap_err()[0].message.contains("org3.json"),
                "{text}"
            );
        }
    }
}
