//! Fabric proposals, transactions and chaincode packages, and the calls that carry them.
//!
//! All functions are pure. They build request bodies and parse responses, and the stack's operations send the HTTP requests through the
//! host. The caller supplies nonces and times, so the same input always produces the same bytes.
//!
//! A transaction passes through [`proposal`], [`endorsement`], [`transaction`], [`broadcast`], [`deliver`] and [`commit`], in that
//! order. A query only uses the first two. [`failure`] identifies the temporary errors of Fabric nodes. [`definition`] determines the
//! next step of the chaincode lifecycle, so that a new run can resume an interrupted run.

pub mod broadcast;
pub mod commit;
pub mod config_block;
pub mod definition;
pub mod deliver;
pub mod endorsement;
pub mod failure;
pub mod grpc;
pub mod ledger;
pub mod metrics;
pub mod open;
pub mod package;
pub mod participation;
pub mod proposal;
pub mod transaction;
pub mod writes;

#[cfg(test)]
mod field_tests;
#[cfg(test)]
mod test_signer;
