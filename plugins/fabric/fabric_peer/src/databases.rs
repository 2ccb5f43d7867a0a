//! Upgrades the databases of a peer that ran Fabric 1.4. Their format changed in 2.0, and the peer refuses to start until `peer node
//! upgrade-dbs` has dropped them. The peer then rebuilds them from its blocks, which can take hours.
//!
//! The command does not touch databases in the new format. It runs on every start, because a volume may be restored from a backup.

use chain_plugin_sdk::{CallContext, reference};
use fabric_service::{CHAIN, Release, item, role};

/// Drops 1.4 databases. Errors are ignored: the command fails if there are none, and a peer that cannot start logs its own error.
const UPGRADE: &str = "{ peer node upgrade-dbs || true; }";

/// The command that starts a peer.
pub const START: &str = "exec peer node start";

/// Returns the command that upgrades the databases before the peer starts. Only a Fabric 2.5 chain that was upgraded from 1.4 needs it.
/// Such a chain is recognized by its stored system channel block. Returns `None` for other chains.
pub fn upgrade(at: &CallContext<'_>, release: Release) -> Option<&'static str> {
    let genesis = reference(role::STACK, CHAIN, item::GENESIS);
    (release == Release::V2_5 && at.host.kept(&genesis).is_some()).then_some(UPGRADE)
}

/// Returns the container's command, or `None` to use the image's default. `without_docker` is the command that starts a peer without a
/// Docker endpoint.
pub fn command(
    without_docker: String,
    is_without_docker: bool,
    upgrade: Option<&str>,
) -> Option<String> {
    let usual = if is_without_docker {
        without_docker
    } else {
        START.to_owned()
    };
    match upgrade {
        Some(first) => Some(usual.replace(START, &format!("{first} && {START}"))),
        None => is_without_docker.then_some(usual),
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Item, TestHost};
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_peer_of_2_5_whose_chain_ran_1_4_looks_for_old_databases() {
        let block = Item {
            name: item::GENESIS.to_owned(),
            bytes: vec![1],
            secret: false,
            media: String::new(),
        };
        let old = TestHost::new().kept(CHAIN, role::STACK, &[block]);
        let call = TestHost::call("peer/peer0.org1", role::PEER, &json!({}), &[]);
        assert!(upgrade(&old.at(&call), Release::V2_5).is_some());
        for release in [Release::V1_4, Release::V3_1] {
            assert_eq!(upgrade(&old.at(&call), release), None);
        }
        let fresh = TestHost::new();
        assert_eq!(upgrade(&fresh.at(&call), Release::V2_5), None);
    }

    #[test]
    fn what_other_peers_start_with_stays_as_it_is() {
        let usual = || crate::start_command();
        assert_eq!(command(usual(), true, None), Some(usual()));
        assert_eq!(command(usual(), false, None), None);
    }

    /// The upgrade command fails if there is nothing to upgrade.
    #[test]
    fn the_peer_starts_after_it_whatever_it_says() {
        let folder = std::env::temp_dir().join(format!("fabric-peer-dbs-{}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        pod_shell::stub(folder.join("peer"), "echo $*\n[ $2 = start ]");
        let script = command(String::new(), false, Some(UPGRADE)).unwrap();
        let output = pod_shell::inline(&script)
            .env("PATH", pod_shell::path_with(&folder))
            .output()
            .unwrap();
        let said = String::from_utf8(output.stdout).unwrap();
        assert_eq!(said, "node upgrade-dbs\nnode start\n");
        assert!(output.status.success());
        let both = command(crate::start_command(), true, Some(UPGRADE)).unwrap();
        assert!(
            both.ends_with(&format!("/cfg && {UPGRADE} && {START}")),
            "{both}"
        );
        std::fs::remove_dir_all(&folder).unwrap();
    }
}
