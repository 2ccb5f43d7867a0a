//! A small Fabric client. It describes the organizations, orderers and peers of an operation, calls them, and submits transactions.

pub mod blocks;
pub mod ca_server;
pub mod committed_call;
pub mod context;
pub mod dial;
pub mod discovery;
pub mod error;
pub mod external;
pub mod gateway;
pub mod hint;
pub mod journal;
pub mod leader;
pub mod metrics;
pub mod probe;
pub mod retry;
pub mod submit;
pub mod transport;
pub mod version;
