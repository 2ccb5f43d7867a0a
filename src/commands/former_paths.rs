//! Keeps the former import paths under `commands::shared` working. Use the new paths in new code.

pub use chain_engine::operate::{hooks, observed_chain};
pub use chain_engine::stored::{
    address_finder, chain_context, home_connection, key_check, stored_spec,
};
pub use chain_engine::{
    grants, network_graph, node_arguments, revision as earlier_revision,
    revision as revision_changes, run_inputs,
};

pub use super::node_pod;
pub use crate::cli::{arguments, files, number, passphrase, spec_flags};
pub use crate::ui::{external_diff, plugin_notes as notes, question};

/// The flags and the engine interface for changes.
pub mod change {
    pub use chain_engine::change::*;

    pub use crate::cli::change::{Change, DryRun, Output};
}

/// Former import paths for handling the interruption of a command.
pub mod interrupt {
    pub use chain_engine::Interrupt;
}

/// Former import paths for finding the nodes that have volumes.
pub mod node_volumes {
    pub use chain_engine::backup::volumes::NodeVolumes;

    /// Calls [`chain_engine::backup::volumes::find`].
    pub async fn find(
        chain: &super::chain_context::ChainContext,
        printer: &crate::ui::Printer,
    ) -> anyhow::Result<Vec<NodeVolumes>> {
        Ok(chain_engine::backup::volumes::find(chain, &crate::ui::events::to(printer)).await?)
    }
}

/// Former import paths for copying volumes.
pub mod volume_copy {
    use chain_cluster::copy::CopyError;
    pub use chain_engine::backup::volumes::remove_left_pods;

    pub use crate::ui::events::backup::size;

    /// Calls [`chain_engine::backup::volumes::explain`].
    pub fn explain(error: anyhow::Error, node: &str) -> anyhow::Error {
        match error.downcast::<CopyError>() {
            Ok(error) => chain_engine::backup::volumes::explain(error.into(), node).into(),
            Err(error) => error,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::commands::shared::volume_copy::{explain, size};

    #[test]
    fn the_former_functions_for_volumes_work() {
        assert_eq!(size(1536), "1.5 KiB");
        assert_eq!(
            explain(anyhow::anyhow!("other"), "node0").to_string(),
            "other"
        );
    }
}
