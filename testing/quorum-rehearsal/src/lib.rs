//! Tests the operations of the `quorum` stack without Kubernetes or Quorum clients.
//!
//! [`network`] is a model of a network, whose nodes answer JSON-RPC and console commands. It is built from four state machines that do not
//! use the plugins' code: [`ledger`], [`voters`], [`cluster`] and [`store`]. [`driver`] runs an operation against the model, and injects
//! failures at every request. A failure either drops the request or its response, or kills the process before or after the request.

pub mod cluster;
pub mod driver;
pub mod ledger;
pub mod network;
pub mod pool;
pub mod store;
pub mod voters;
