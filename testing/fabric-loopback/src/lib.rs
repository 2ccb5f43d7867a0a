//! Real orderers, peers and chaincode servers as child processes, for tests without Kubernetes.
//!
//! Every process listens on its usual ports at a loopback address of its own. Its root file system has
//! only what the test put there, so it finds its files where a container would, and resolves only the
//! names of the other processes. In the environment `0.0.0.0` and `127.0.0.1` are replaced by the
//! process's own address, so the environment that plugins render for a pod can be used unchanged.
//!
//! The environment variable [`VARIABLE`] lists the folders with Fabric's programs. Tests that need them are
//! ignored by default; `make test-real-programs` runs them. Linux only: it needs namespaces, and all of 127.0.0.0/8.

mod error;
mod health;
pub mod http;
mod loopback;
mod process;
mod programs;
mod root;

pub use error::Error;
pub use loopback::{Loopback, Node};
pub use process::{Kind, Process};
pub use programs::{Programs, VARIABLE};
