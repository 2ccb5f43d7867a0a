//! The stack `evm`: Ethereum networks with a known validator set. It defaults to Besu and QBFT.
//!
//! The implementation is in the crate `quorum-stack`, shared with the `quorum` stack. `evm` also accepts that stack's plugins.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    Blob, CallContext, Configured, Convert, Diagnostics, Host, Plugin, Provisioned, Rendered,
    Stack, Subject, Topology, export_plugin,
};
use quorum_service::{EVM, EVM_RELEASE, RELEASE, STACK};
pub use quorum_stack::RunningOperation;
use quorum_stack::convert::{Client, static_nodes};
use quorum_stack::{Network, StackProfile};

/// The settings that distinguish this stack from `quorum`.
const PROFILE: StackProfile = StackProfile {
    name: EVM,
    summary: "permissioned Ethereum: Besu with QBFT, one pod per node",
    release: EVM_RELEASE,
    client: "besu",
};

/// A session of the `evm` stack plugin.
#[derive(Debug)]
pub struct Evm(Network);

impl Plugin for Evm {
    fn descriptor() -> Descriptor {
        Descriptor {
            extends: [(STACK.to_owned(), vec![RELEASE.to_owned()])].into(),
            formats: Client::Besu.formats(),
            beside: Client::Besu.key_locations(),
            ..PROFILE.descriptor()
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Network::open(topology).map(Self)
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        self.0.provision(at)
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        self.0.configure(at)
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        self.0.render(at)
    }
}

impl Stack for Evm {
    fn expand(
        spec: ExpandSpec,
        existing: Vec<Subject>,
        next: BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics> {
        Network::expand(EVM, &spec, &existing, &next, now_ms)
    }
}

impl Convert for Evm {
    fn read(format: &str, files: Vec<Blob>) -> Result<(String, Diagnostics), Diagnostics> {
        Client::Besu.convert(format, files)
    }

    fn write(_format: &str, all: Topology, host: &dyn Host) -> Result<Vec<Blob>, Diagnostics> {
        static_nodes::write(all, host)
    }
}

export_plugin!(Evm, stack = Evm, operate = RunningOperation, convert = Evm);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_the_stack_quorum_with_another_client() {
        let stack = Evm::descriptor();
        let release = stack.releases.get(&stack.default_release).cloned();
        let roles = release.unwrap_or_default().roles;
        let usual: Vec<&str> = roles.iter().map(|role| role.default.as_str()).collect();
        assert_eq!(usual, ["", "besu", "qbft", "", ""]);
        assert_eq!(stack.extends["quorum"], ["v24.4.1"]);
    }
}
