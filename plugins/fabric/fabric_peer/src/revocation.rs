//! Mounts the revocation list of a peer's organization. Channels also have this list, but a peer checks requests outside channels, such
//! as chaincode installation, against its local `msp` folder.

use chain_plugin_sdk::{CallContext, Diagnostics};
use chain_plugin_sdk::{Change, Delivery, RenderedBuilder, reference};
use fabric_service::container::IDENTITY;
use fabric_service::facts::{self, RevokedAdministrators};
use fabric_service::{Network, item, role};
use serde_json::Value;

use crate::CONTAINER;

/// The stack option that enables the local revocation list.
const OPTION: &str = "revocationLists";

/// Mounts the list in the `msp` folder if the option is set. A peer reads the folder only at startup, and a change to the list does not
/// restart it.
pub fn list(builder: RenderedBuilder, network: &Network, org: &str) -> RenderedBuilder {
    if network.session.options.get(OPTION) != Some(&Value::Bool(true)) {
        return builder;
    }
    let path = format!("{IDENTITY}/msp/crls/{}", item::REVOKED);
    let from = reference(role::STACK, org, item::REVOKED);
    builder.bind(CONTAINER, &path, from, Delivery::Mounted, Change::Wait)
}

/// Adds the revocation list that covers the organization's revoked administrators, if there are any.
/// A change to this list restarts the peer.
pub fn administrators(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    org: &str,
) -> Result<RenderedBuilder, Diagnostics> {
    const FILE: &str = "revoked-administrators.pem";
    let revoked: Option<RevokedAdministrators> =
        facts::optional(at, fabric_service::CHAIN, role::STACK)?;
    Ok(
        match revoked.unwrap_or_default().revocation_lists.remove(org) {
            Some(list) => builder.file(FILE, list).bind(
                CONTAINER,
                &format!("{IDENTITY}/msp/crls/{FILE}"),
                at.own(FILE),
                Delivery::Mounted,
                Change::Roll,
            ),
            None => builder,
        },
    )
}

#[cfg(test)]
mod tests {
    use fabric_service::Release;
    use fabric_service::fixture::{self, ROLES, Size};
    use serde_json::json;

    use super::*;

    #[test]
    fn only_who_asks_for_it_has_a_list_beside_the_certificates() {
        let topology = fixture::topology(Release::V2_5, Size::default(), &ROLES);
        let mut network = Network::new(topology).unwrap();
        let files = |network: &Network| {
            let rendered = list(RenderedBuilder::new(), network, "org/org1").build();
            fixture::bindings(&rendered, CONTAINER)
        };
        assert!(files(&network).is_empty());
        network.session.options = json!({OPTION: true});
        assert_eq!(
            files(&network),
            ["/etc/hyperledger/id/msp/crls/crl.pem <- stack org/org1 crl.pem"]
        );
    }
}
