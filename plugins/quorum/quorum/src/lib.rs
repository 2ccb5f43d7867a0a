//! The stack `quorum`: GoQuorum, release v24.4.1, and other clients that work with its consensus and privacy managers.
//!
//! The implementation is in the crate `quorum-stack`, shared with the `evm` stack. This plugin also reads and writes qubernetes files.

mod convert;
mod descriptor;

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Stack, Subject, Topology,
    export_plugin,
};
use quorum_service::STACK;
pub use quorum_stack::RunningOperation;
use quorum_stack::{Network, names};

pub use crate::convert::Converter;

/// A session of the `quorum` stack plugin.
#[derive(Debug)]
pub struct Quorum(Network);

impl Plugin for Quorum {
    fn descriptor() -> Descriptor {
        descriptor::descriptor()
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

impl Stack for Quorum {
    fn expand(
        spec: ExpandSpec,
        existing: Vec<Subject>,
        next: BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics> {
        Network::expand(STACK, &spec, &existing, &next, now_ms)
    }
}

export_plugin!(
    Quorum,
    stack = Quorum,
    operate = RunningOperation,
    convert = Converter
);
