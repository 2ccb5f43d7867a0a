//! Runs real orderers, peers and chaincode servers as child processes, for tests without Kubernetes.
//!
//! Each process listens on its default ports at a dedicated loopback address. Its root file system contains only what the test put there.
//! So the process finds its files at the same paths as in a container, and it can resolve only the names of the other processes. In
//! environment variables, `0.0.0.0` and `127.0.0.1` are replaced with the process's address. Tests can therefore use the variables that
//! plugins render for a pod, without changes.
//!
//! The environment variable [`VARIABLE`] lists the folders with the Fabric binaries. Tests that need the binaries are ignored by default,
//! and `make test-real-programs` runs them. The crate works only on Linux, because it needs namespaces and all of 127.0.0.0/8.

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
