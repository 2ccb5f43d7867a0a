//! Validates chaincode that runs in a Docker daemon (the `dind` plugin).
//! In Fabric 1.4, this stack's operations install and instantiate such chaincode.
//! Since Fabric 2.0, the user must install it with `peer lifecycle`, because this stack cannot
//! create the source packages that peers build.

use chain_plugin_sdk::spec::ServiceSpec;
use chain_plugin_sdk::{Diagnostic, Diagnostics, error};
use fabric_service::{Network, Release, port, role};

/// The hint that lists the alternatives.
const HINT: &str = "use `--chaincode ccaas` for an image that runs as a server, or `--chaincode k8s_builder` for an image that \
 peers start; with `dind`, remove the entry from `chaincodes` and run Fabric's `peer lifecycle` in the pod of \
 `--cli fabric_cli`";

/// Returns whether users must install chaincode themselves. This is true if chaincode runs in a Docker daemon in Fabric 2.0 or later.
fn is_installed_by_users(services: &[ServiceSpec], release: Release) -> bool {
    let runs_docker = |service: &ServiceSpec| {
        service.role == role::CHAINCODE
            && service.ports.iter().any(|port| port.name == port::DOCKER)
    };
    !release.system_channel() && services.iter().any(runs_docker)
}

/// Returns the reason why operations cannot deploy a chaincode from the user's file, or `None` if they can.
pub fn fault(
    services: &[ServiceSpec],
    release: Release,
    name: &str,
    path: &str,
) -> Option<Diagnostic> {
    is_installed_by_users(services, release).then(|| {
        let message = format!(
            "chaincode {name}: with `dind` in {}, this plugin cannot package, install or approve chaincode",
            release.name()
        );
        error("chaincode", path, message).hint(HINT)
    })
}

/// Fails if operations cannot deploy the chaincode; see [`fault`].
pub fn check(network: &Network, name: &str) -> Result<(), Diagnostics> {
    match fault(&network.session.services, network.release, name, "") {
        Some(fault) => Err(vec![fault]),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use fabric_service::descriptor::port as listener;

    use super::*;

    #[test]
    fn only_chaincode_that_nothing_would_deploy_is_refused() {
        let service = |port: &str| ServiceSpec {
            role: role::CHAINCODE.to_owned(),
            ports: vec![listener(port, 1, "peers", "")],
            ..ServiceSpec::default()
        };
        let (docker, server) = ([service(port::DOCKER)], [service(port::CHAINCODE)]);
        let said =
            |services: &[ServiceSpec], release| fault(services, release, "basic", "/chaincodes/0");
        assert_eq!(said(&docker, Release::V1_4), None);
        assert_eq!(said(&server, Release::V2_5), None);
        let fault = said(&docker, Release::V2_5).unwrap();
        assert!(
            fault.message.contains("basic: with `dind` in 2.5"),
            "{fault:?}"
        );
        assert!(fault.hint.unwrap().contains("ccaas"));
        assert_eq!(fault.path, "/chaincodes/0");
    }
}
