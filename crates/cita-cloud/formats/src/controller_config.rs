//! Renders `controller-config.toml`, which holds the ports of the other five services.

use thiserror::Error;

use crate::service::Service;

/// The only value of `block_delay_number` with which the controller of these releases produces blocks.
///
/// With any other value `d`, the controller computes `height - d - 1`, which underflows for heights up to `d`. Block 1 is then never
/// produced, and a release build logs no error. The bug was introduced on 2021-03-30 and still exists in v6.0.0.
pub const BLOCK_DELAY_NUMBER: u32 = 0;

/// The error for a block delay that would keep the chain at height 0.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error(
    "block delay number {0} would keep the chain at height 0: this controller requires {BLOCK_DELAY_NUMBER}"
)]
pub struct BlockDelayError(pub u32);

/// Rejects any block delay other than 0. See [`BLOCK_DELAY_NUMBER`] for the reason.
pub const fn check_block_delay_number(number: u32) -> Result<(), BlockDelayError> {
    if number == BLOCK_DELAY_NUMBER {
        Ok(())
    } else {
        Err(BlockDelayError(number))
    }
}

/// The content of `controller-config.toml`: the gRPC ports of the other services.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerConfig {
    /// gRPC port of the network service.
    pub network_port: u16,
    /// gRPC port of the consensus service.
    pub consensus_port: u16,
    /// gRPC port of the storage service.
    pub storage_port: u16,
    /// gRPC port of the KMS.
    pub kms_port: u16,
    /// gRPC port of the executor.
    pub executor_port: u16,
    /// The number of blocks between the proposal of a block and its finalization. See [`BLOCK_DELAY_NUMBER`].
    pub block_delay_number: u32,
}

impl ControllerConfig {
    /// The name of the file.
    pub const FILE_NAME: &str = "controller-config.toml";

    /// Renders the file, byte for byte as `runner_k8s` writes it.
    #[must_use]
    pub fn render(&self) -> String {
        format!(
            "network_port = {}\nconsensus_port = {}\nstorage_port = {}\nkms_port = {}\n\
             executor_port = {}\nblock_delay_number = {}\n",
            self.network_port,
            self.consensus_port,
            self.storage_port,
            self.kms_port,
            self.executor_port,
            self.block_delay_number
        )
    }
}

impl Default for ControllerConfig {
    /// Returns the standard ports and a block delay of 0.
    fn default() -> Self {
        Self {
            network_port: Service::Network.grpc_port(),
            consensus_port: Service::Consensus.grpc_port(),
            storage_port: Service::Storage.grpc_port(),
            kms_port: Service::Kms.grpc_port(),
            executor_port: Service::Executor.grpc_port(),
            block_delay_number: BLOCK_DELAY_NUMBER,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vectors::golden_files;

    #[test]
    fn vector_golden_files() {
        for golden in golden_files(ControllerConfig::FILE_NAME) {
            assert_eq!(ControllerConfig::default().render(), golden.text);
        }
    }

    #[test]
    fn a_delay_is_refused_with_the_reason() {
        assert_eq!(check_block_delay_number(0), Ok(()));
        let error = check_block_delay_number(1).unwrap_err().to_string();
        assert_eq!(
            error,
            "block delay number 1 would keep the chain at height 0: \
             this controller requires 0"
        );
    }
}
