//! Connects to API servers and sends requests.

pub mod clock;
pub mod clusters;
pub mod connect;
pub(crate) mod kubeconfig;
pub mod object_api;
pub mod request;
pub(crate) mod request_log;
pub(crate) mod server_warnings;
pub mod silence;
pub(crate) mod token_file;
pub(crate) mod transport;
pub mod write_guard;
